//! Reads keys and values from arguments and the standard input, and refuses those that would change on the way.

use std::io::{ErrorKind, stdin};
use std::iter;

use clap::Args;
use serde::de::DeserializeSeed;
use serde_json::Value;

use crate::cbor::{Converter, Numbers};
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

/// Why a text is refused as JSON.
pub(crate) enum Mistake {
    Invalid(serde_json::Error),
    /// The text describes the number that would change.
    Number(String),
    RepeatedName,
    /// Its CBOR exceeds [`MAX_VALUE_BYTES`].
    TooLarge,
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
        let data = self.argument(Role::Key, what, text)?;
        let printed =
            text.trim_start_matches(BYTE_ORDER_MARK).parse().unwrap_or_else(|_| text.into());
        Ok(GivenKey { data, printed: (!self.takes_strings()).then_some(printed) })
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
            self.argument(Role::Value, what, text)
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
            Code::Refused.with(format!("{INPUT}: {error}; {NO_LARGER_VALUE}"))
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
            json(Role::Value, INPUT, &text)
        }
    }

    /// An argument is a string unless it is JSON, or begins like JSON.
    fn argument(self, role: Role, what: &str, text: &str) -> Result<Data> {
        if self.takes_strings() {
            return Ok(Data::of_text(text));
        }
        let content = text.trim_start_matches(BYTE_ORDER_MARK);
        if begins_like_json(content) {
            return json(role, what, content);
        }
        if content.parse::<Value>().is_ok() {
            let word = content.trim();
            if word != text {
                return Err(Code::Usage.with(format!(
                    "the {what} {text:?} would become {word}; write it without the characters around \
                     it, or keep them in a string: pass --string"
                )));
            }
            return json(role, what, word);
        }

        if let Some(doubt) = doubt_about(text) {
            note(format!(
                "warning: the {what} is taken as a string, but {doubt}; pass --string if you mean that"
            ));
        }
        Ok(Data::of_text(text))
    }
}

fn from_hex(what: &str, digits: &str) -> Result<Data> {
    let bytes = hex::decode(digits);
    bytes
        .map(Data)
        .map_err(|error| Code::Usage.with(format!("--hex: the {what} is invalid: {error}")))
}

fn begins_like_json(text: &str) -> bool {
    text.trim_start().starts_with(['[', '{', '"'])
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
    // Within a value such as {"price": 2.50}, the writer has chosen a number, and other programs spell it in many ways.
    let is_within_value = role == Role::Value && begins_like_json(text);
    let numbers = if is_within_value { Numbers::ByValue } else { Numbers::AsTyped };

    check_json(numbers, what, text).map_err(|mistake| match mistake {
        Mistake::Invalid(error) => Code::Usage.with(format!(
            "the {what} is not valid JSON: {error}; JSON needs double quotes, and has no comments and \
             no NaN; for a string, pass --string"
        )),
        Mistake::Number(change) => Code::Usage.with(format!(
            "{change}; write that number, or keep the digits in a string: pass --string, or put them in \
             double quotes within JSON"
        )),
        Mistake::RepeatedName => Code::Usage.with(format!(
            "an object in the {what} repeats a name; remove one of those fields, or pass --string"
        )),
        Mistake::TooLarge => Code::Refused.with(format!("the {what} is too large; {NO_LARGER_VALUE}")),
    })
}

pub(crate) fn check_json(
    numbers: Numbers,
    what: &str,
    text: &str,
) -> std::result::Result<Data, Mistake> {
    let mut converter = Converter::new(MAX_VALUE_BYTES, numbers);
    let mut parser = serde_json::Deserializer::from_str(text);
    if let Err(error) = converter.deserialize(&mut parser).and_then(|()| parser.end()) {
        return Err(if converter.is_too_large {
            Mistake::TooLarge
        } else {
            Mistake::Invalid(error)
        });
    }
    if converter.repeats_name {
        return Err(Mistake::RepeatedName);
    }

    // An integer with fewer than 19 digits is stored as it is written.
    let is_plain =
        |number: &&str| number.len() < 19 && number.bytes().all(|byte| byte.is_ascii_digit());
    for number in numbers_in(text).filter(|number| !is_plain(number)) {
        let stored = stored_number(number, numbers);
        let is_kept = match numbers {
            Numbers::AsTyped => stored == number,
            Numbers::ByValue => significant_digits(&stored) == significant_digits(number),
        };
        if !is_kept {
            // The remedy for 1e3 is 1000, and not the float 1000.0.
            let plain = stored_number(number, Numbers::ByValue);
            let change = format!("the number {number} in the {what} would become {plain}");
            return Err(Mistake::Number(change));
        }
    }
    Ok(Data(converter.bytes))
}

/// Returns the numbers of a text as they are written. It must be valid JSON.
fn numbers_in(text: &str) -> impl Iterator<Item = &str> {
    let bytes = text.as_bytes();
    let mut position = 0;
    let mut is_in_string = false;
    iter::from_fn(move || {
        loop {
            let start = position;
            position += 1;
            match bytes.get(start)? {
                b'"' => is_in_string = !is_in_string,
                b'\\' => position += 1,
                b'-' | b'0'..=b'9' if !is_in_string => {
                    position += bytes[position..]
                        .iter()
                        .take_while(|byte| b"0123456789+-.eE".contains(byte))
                        .count();
                    return Some(&text[start..position]);
                }
                _ => {}
            }
        }
    })
}

/// Returns what `get` prints for a number.
fn stored_number(number: &str, numbers: Numbers) -> String {
    let data = Data::of_value(&number.parse().expect("it is a part of valid JSON"), numbers);
    data.to_json().expect("it was JSON").to_string()
}

/// A number and its nearest float are too close to differ only in their exponents.
fn significant_digits(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['-', '.'], "").trim_matches('0').into()
}

const INPUT: &str = "standard input";
const NO_LARGER_VALUE: &str = "no server accepts a value above 16 MiB";
/// The highest `--max-entry-bytes` of a server.
pub(crate) const MAX_VALUE_BYTES: usize = 16 << 20;
/// Leaves room for UTF-16, escapes and spaces.
const MAX_TEXT_BYTES: usize = 4 * MAX_VALUE_BYTES;
