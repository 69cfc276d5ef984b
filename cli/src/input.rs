//! Reads keys and values from arguments and the standard input, and reports whatever changes on the way.

use std::io::{Read, stdin};

use clap::Args;
use serde_json::Value;

use crate::console::note;
use crate::encoded::Data;
use crate::exit::{Code, Result};
use crate::text::{self, BYTE_ORDER_MARK};

#[derive(Args, Clone, Copy, Default)]
pub(crate) struct Syntax {
    /// Take all keys and values as strings, also those that are JSON, such as 1.10 or true
    #[arg(long)]
    pub(crate) string: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Key,
    Value,
}

impl Syntax {
    /// Encodes a key. `what` names it in messages.
    pub(crate) fn key(self, what: &str, text: &str) -> Result<Data> {
        self.argument(Role::Key, what, text)
    }

    /// Encodes a value, or the standard input for `-`.
    pub(crate) fn value(self, what: &str, text: &str) -> Result<Data> {
        if text != "-" {
            return self.argument(Role::Value, what, text);
        }

        let mut bytes = Vec::new();
        stdin().read_to_end(&mut bytes)?;
        if self.string
            && let Ok(text) = str::from_utf8(&bytes)
        {
            return Ok(Data::of_text(text));
        }
        let text = text::decode(&bytes).map_err(|error| Code::Failed.with(error).at(INPUT))?;
        if self.string { Ok(Data::of_text(&text)) } else { json(Role::Value, INPUT, &text) }
    }

    /// An argument is a string unless it is JSON, or begins like JSON.
    fn argument(self, role: Role, what: &str, text: &str) -> Result<Data> {
        if self.string {
            return Ok(Data::of_text(text));
        }
        let content = text.trim_start_matches(BYTE_ORDER_MARK);
        if content.trim_start().starts_with(['[', '{', '"']) || content.parse::<Value>().is_ok() {
            return json(role, what, content);
        }

        if let Some(doubt) = doubt_about(text) {
            note(format!(
                "warning: the {what} is taken as a string, but {doubt}; pass --string if you mean that"
            ));
        }
        Ok(Data::of_text(text))
    }
}

/// Returns why a text that is not JSON is probably a mistake.
fn doubt_about(text: &str) -> Option<&'static str> {
    // cmd.exe passes single quotes on, and word processors replace double quotes.
    let unquoted = text.trim().trim_matches(['\'', '`', '‘', '’', '\\', '\u{200b}']);
    let has_comment = unquoted.starts_with(['/', '#']) && unquoted.contains(char::is_whitespace);
    let resembles_json = unquoted.starts_with(['[', '{', '"', '“'])
        || unquoted.contains("\":")
        || has_comment && unquoted.ends_with([']', '}'])
        || ["True", "False", "None", "TRUE", "FALSE", "NULL", "NaN"].contains(&unquoted);

    if resembles_json {
        Some("it looks like broken JSON")
    } else if text.starts_with(BYTE_ORDER_MARK) {
        Some("it begins with a byte order mark")
    } else {
        text.ends_with('\r').then_some("it ends with a carriage return")
    }
}

fn json(role: Role, what: &str, text: &str) -> Result<Data> {
    let value: Value = text.parse().map_err(|error| {
        Code::Usage.with(format!(
            "the {what} is not valid JSON: {error}; JSON needs double quotes, and has no comments and \
             no NaN; for a string, pass --string"
        ))
    })?;
    let written = Written::scan(text);

    let mut respelled = None;
    for number in written.numbers {
        let stored = stored_number(number);
        if stored == number {
            continue;
        }
        let is_equal = significant_digits(&stored) == significant_digits(number);
        // As keys, two such numbers would overwrite each other.
        if !(is_equal || role == Role::Value && is_printed_float(number)) {
            return Err(Code::Usage.with(format!(
                "the number {number} in the {what} would become {stored}; write that number, or keep the \
                 digits in a string: pass --string, or put them in double quotes within JSON"
            )));
        }
        // Within an array or an object, 1.10 is certainly meant as a number.
        if respelled.is_none() && (value.is_number() || !is_equal) {
            respelled = Some(format!("{number} in the {what} is taken as the number {stored}"));
        }
    }

    if let Some(change) = respelled {
        note(format!("note: {change}; to keep the text, pass --string"));
    }
    if written.fields > count_fields(&value) {
        note(format!(
            "warning: an object in the {what} repeats a name; only its last value is kept"
        ));
    }
    Ok(Data::of_value(value))
}

/// What a parsed value does not show of its JSON text.
#[derive(Default)]
struct Written<'a> {
    numbers: Vec<&'a str>,
    fields: usize,
}

impl<'a> Written<'a> {
    /// The text must be valid JSON.
    fn scan(text: &'a str) -> Self {
        let mut written = Self::default();
        let mut is_in_string = false;
        let mut rest = text.as_bytes();
        while let Some(first) = rest.first() {
            let mut length = 1;
            match first {
                b'"' => is_in_string = !is_in_string,
                b'\\' => length = 2,
                b':' if !is_in_string => written.fields += 1,
                b'-' | b'0'..=b'9' if !is_in_string => {
                    length =
                        rest.iter().take_while(|byte| b"0123456789+-.eE".contains(byte)).count();
                    written.numbers.push(&text[text.len() - rest.len()..][..length]);
                }
                _ => {}
            }
            rest = &rest[length..];
        }
        written
    }
}

fn count_fields(value: &Value) -> usize {
    match value {
        Value::Array(values) => values.iter().map(count_fields).sum(),
        Value::Object(fields) => fields.values().map(|field| 1 + count_fields(field)).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

/// Returns what `get` prints for a number.
fn stored_number(number: &str) -> String {
    let data = Data::of_value(number.parse().expect("it is a part of valid JSON"));
    data.to_json().expect("it was JSON").to_string()
}

/// A number and its nearest float are too close to differ only in their exponents.
fn significant_digits(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['-', '.'], "").trim_matches('0').into()
}

/// Whether a number is a float with more digits than it needs. C prints 0.1 as 0.10000000000000001.
fn is_printed_float(number: &str) -> bool {
    let digits = significant_digits(number);
    let Ok(float) = number.parse::<f64>() else { return false };
    let decimals = digits.len().clamp(1, MAX_FLOAT_DIGITS) - 1;
    number.contains('.') && significant_digits(&format!("{float:.decimals$e}")) == digits
}

const INPUT: &str = "standard input";
/// No `f64` has more significant digits.
const MAX_FLOAT_DIGITS: usize = 767;
