//! Reads keys and values from arguments and the standard input, and reports whatever changes on the way.

use std::io::{ErrorKind, stdin};

use clap::Args;
use serde_json::Value;

use crate::console::note;
use crate::encoded::Data;
use crate::exit::{Code, Failure, Result};
use crate::limited;
use crate::lookalikes::GivenKey;
use crate::text::{self, BYTE_ORDER_MARK};

#[derive(Args, Clone, Copy, Default)]
pub(crate) struct Syntax {
    /// Take all keys and values as strings, also those that are JSON, such as 1.10 or true. The value - reads standard input
    #[arg(long)]
    string: bool,
    /// Like --string, but - is a text, too. With -- before the arguments, it takes any text unchanged
    #[arg(long)]
    literal: bool,
    /// Take and print all keys and values as the hexadecimal digits of their CBOR, which is exact
    #[arg(long, conflicts_with_all = ["string", "literal"])]
    pub(crate) hex: bool,
}

/// The flag of the subcommands that write values.
#[derive(Args, Clone, Copy, Default)]
pub(crate) struct Binary {
    /// Store the value as a byte string, unchanged. For a file, pass - as the value
    #[arg(long)]
    bytes: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Role {
    Key,
    Value,
}

/// JSON whose numbers keep their values.
pub(crate) struct Checked {
    pub(crate) value: Value,
    /// Describes a number that is stored with other digits.
    pub(crate) respelled: Option<String>,
    pub(crate) repeats_name: bool,
}

/// Why a text is refused as JSON.
pub(crate) enum Mistake {
    Invalid(serde_json::Error),
    /// The text describes the number that would lose its value.
    Number(String),
}

impl Syntax {
    pub(crate) fn takes_strings(self) -> bool {
        self.string || self.literal
    }

    /// Encodes a key. `what` names it in messages.
    pub(crate) fn key(self, what: &str, text: &str) -> Result<GivenKey> {
        if self.hex {
            return Ok(GivenKey { data: from_hex(what, text)?, printed: None });
        }
        let value = self.argument(Role::Key, what, text)?;
        let printed = (!self.takes_strings()).then(|| value.clone());
        Ok(GivenKey { data: Data::of_value(value), printed })
    }

    /// Encodes a value, or the standard input for `-`.
    pub(crate) fn value(self, binary: Binary, what: &str, text: &str) -> Result<Data> {
        if text == "-" && !self.literal {
            self.standard_input(binary)
        } else if binary.bytes {
            Ok(Data::of_bytes(text.as_bytes()))
        } else if self.hex {
            from_hex(what, text)
        } else {
            self.argument(Role::Value, what, text).map(Data::of_value)
        }
    }

    /// Sets the field `name` of an object, or `name_hex`.
    pub(crate) fn add_to(self, object: &mut Value, name: &str, data: &Data) {
        if self.hex {
            object[format!("{name}_hex")] = hex::encode(&data.0).into();
        } else {
            data.add_to(object, name);
        }
    }

    fn standard_input(self, binary: Binary) -> Result<Data> {
        let limit = if binary.bytes { MAX_VALUE_BYTES } else { MAX_TEXT_BYTES };
        let bytes = limited::read_all(stdin().lock(), limit).map_err(|error| {
            if error.kind() != ErrorKind::FileTooLarge {
                return Failure::from(error);
            }
            Code::Refused.with(format!("{INPUT}: {error}; no server accepts a value above 16 MiB"))
        })?;

        if binary.bytes {
            return Ok(Data::of_bytes(&bytes));
        }
        if self.string
            && let Ok(text) = str::from_utf8(&bytes)
        {
            return Ok(Data::of_text(text));
        }

        let text = text::decode(&bytes).map_err(|error| {
            Code::Failed.with(format!("{INPUT}: {error}, or pass --bytes for a binary file"))
        })?;
        if self.string {
            Ok(Data::of_text(&text))
        } else if self.hex {
            from_hex(INPUT, text.trim())
        } else {
            json(Role::Value, INPUT, &text).map(Data::of_value)
        }
    }

    /// An argument is a string unless it is JSON, or begins like JSON.
    fn argument(self, role: Role, what: &str, text: &str) -> Result<Value> {
        if self.takes_strings() {
            return Ok(text.into());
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
        Ok(text.into())
    }
}

fn from_hex(what: &str, digits: &str) -> Result<Data> {
    let bytes = hex::decode(digits);
    bytes
        .map(Data)
        .map_err(|error| Code::Usage.with(format!("--hex: the {what} is invalid: {error}")))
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

fn json(role: Role, what: &str, text: &str) -> Result<Value> {
    let checked = check_json(role, what, text).map_err(|mistake| {
        Code::Usage.with(match mistake {
            Mistake::Invalid(error) => format!(
                "the {what} is not valid JSON: {error}; JSON needs double quotes, and has no comments and \
                 no NaN; for a string, pass --string"
            ),
            Mistake::Number(change) => format!(
                "{change}; write that number, or keep the digits in a string: pass --string, or put them in \
                 double quotes within JSON"
            ),
        })
    })?;

    if let Some(change) = checked.respelled {
        note(format!("note: {change}; to keep the text, pass --string"));
    }
    if checked.repeats_name {
        note(format!(
            "warning: an object in the {what} repeats a name; only its last value is kept"
        ));
    }
    Ok(checked.value)
}

pub(crate) fn check_json(
    role: Role,
    what: &str,
    text: &str,
) -> std::result::Result<Checked, Mistake> {
    let value: Value = text.parse().map_err(Mistake::Invalid)?;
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
            let change = format!("the number {number} in the {what} would become {stored}");
            return Err(Mistake::Number(change));
        }
        // Within an array or an object, 1.10 is certainly meant as a number.
        if respelled.is_none() && (value.is_number() || !is_equal) {
            respelled = Some(format!("{number} in the {what} is taken as the number {stored}"));
        }
    }
    Ok(Checked { repeats_name: written.fields > count_fields(&value), value, respelled })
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
/// The highest `--max-entry-bytes` of a server.
pub(crate) const MAX_VALUE_BYTES: usize = 16 << 20;
/// Leaves room for UTF-16, escapes and spaces.
const MAX_TEXT_BYTES: usize = 4 * MAX_VALUE_BYTES;
/// No `f64` has more significant digits.
const MAX_FLOAT_DIGITS: usize = 767;
