//! The entries of a map that `--prefix` selects.
//!
//! A server selects keys by their first bytes, but an array or a string in CBOR begins with its length.
//! So the client follows one prefix of bytes for each possible first byte.

use clap::Args;
use hamok::{Cbor, Collection, Denial, MapPrefix, NotExecuted, TupleCodec, ViewError};

use super::target::{DataMap, Target};
use crate::connection::Connection;
use crate::console::Console;
use crate::encoded::{Data, Encoded, Key};
use crate::exit::{Code, Result};

pub(super) struct Selection {
    pub(super) map: DataMap,
    /// Empty for the whole map.
    arrays: Vec<MapPrefix<Key, Data, Encoded>>,
    /// The server also sends long strings that do not begin with `text`.
    strings: Vec<MapPrefix<Key, Data, Encoded>>,
    text: String,
    /// Whether the prefix is a string, and not other JSON.
    is_text: bool,
    strings_are: Strings,
}

/// Release 0.1.2 selects only arrays, so the scripts that use arrays must get no further keys.
#[derive(Clone, Copy, PartialEq)]
enum Strings {
    /// By `--string`.
    Selected,
    SelectedWithoutArrays,
    LeftOut,
}

#[derive(Args)]
pub(super) struct Prefix {
    /// Only arrays of two to four elements that begin with this element, or else strings that begin with this text. Repeat it for the next element
    #[arg(long = "prefix", value_name = "PREFIX", allow_negative_numbers = true)]
    pub(super) elements: Vec<String>,
}

/// RFC 8949 §3: the first byte of a string is this plus its length, up to `MAX_SHORT_LEN` bytes.
const SHORT_STRING: u8 = 0x60;
const MAX_SHORT_LEN: u8 = 23;
/// The first bytes of longer strings, whose length follows in one, two or four bytes.
const LONG_STRINGS: [u8; 3] = [0x78, 0x79, 0x7a];

impl Selection {
    pub(super) fn new(target: &Target, Prefix { elements }: &Prefix) -> Result<Self> {
        if elements.len() > 4 {
            return Err(Code::Usage.with("a prefix has at most four elements"));
        }
        let strings_are =
            if target.syntax.string { Strings::Selected } else { Strings::SelectedWithoutArrays };
        let mut selection = Self {
            map: target.map()?,
            arrays: vec![],
            strings: vec![],
            text: String::new(),
            strings_are,
            is_text: false,
        };
        if elements.is_empty() {
            return Ok(selection);
        }

        let mut start = Vec::new();
        for element in elements {
            start.extend(target.syntax.key("prefix", element)?.0);
        }
        for len in (2..=4).filter(|len| usize::from(*len) >= elements.len()) {
            selection.arrays.push(selection.prefix(&Cbor::tuple_header(len), &start));
        }

        if let [element] = elements.as_slice() {
            // `2026` is a number, and also the beginning of the string "2026-01".
            let start = Data(start);
            selection.is_text = start.as_text().is_some();
            selection.add_strings(start.as_text().unwrap_or(element));
        }
        Ok(selection)
    }

    /// Does not guess that a number means a text. Deleting the arrays of user 1 must not delete the string "10".
    pub(super) fn for_deletion(mut self) -> Self {
        if !self.is_text {
            self.strings_are = Strings::LeftOut;
        }
        self
    }

    /// Loads the entries, and keeps them up to date.
    pub(super) async fn follow(&mut self, console: Console, connection: &Connection) -> Result<()> {
        if self.arrays.is_empty() {
            return connection.call(self.map.follow()).await;
        }

        for prefix in &self.arrays {
            connection.call(prefix.follow()).await?;
        }
        for prefix in &self.strings {
            let outcome = connection.outcome(prefix.follow()).await?;
            if outcome == Err(hamok::Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight))) {
                console.note("note: the token has no right to the keys that are strings");
                self.strings.clear();
                break;
            }
            outcome?;
        }

        let matches = connection.client.read(|view| self.matches(view))?;
        let strings = matches.iter().filter(|(key, _)| key.0.as_text().is_some()).count();
        if self.strings_are == Strings::SelectedWithoutArrays && strings < matches.len() {
            self.strings_are = Strings::LeftOut;
        }
        if self.strings_are == Strings::LeftOut && strings > 0 {
            console.note(format_args!(
                "note: this leaves out the strings that begin with {:?}, {strings} in all; --string selects them",
                self.text
            ));
        }
        Ok(())
    }

    /// Returns whether a key that the client has received is selected.
    pub(super) fn includes(&self, key: &Key) -> bool {
        let Some(text) = key.0.as_text() else { return true };
        self.strings_are != Strings::LeftOut && text.starts_with(&self.text)
    }

    /// Returns a whole map in insertion order. Otherwise it returns the arrays, and then the sorted strings.
    pub(super) fn entries(&self, view: &hamok::Node) -> Result<Vec<(Key, Data)>> {
        let mut entries = self.matches(view)?;
        entries.retain(|(key, _)| self.includes(key));
        Ok(entries)
    }

    /// Also returns the strings that are left out.
    fn matches(&self, view: &hamok::Node) -> Result<Vec<(Key, Data)>> {
        let map = view.map(&self.map);
        let mut entries = Vec::new();
        if self.arrays.is_empty() {
            for entry in map.iter() {
                entries.push(entry.map_err(ViewError::Value)?);
            }
            return Ok(entries);
        }

        for prefix in self.arrays.iter().chain(&self.strings) {
            for entry in map.with_prefix(prefix)? {
                let (key, value) = entry.map_err(ViewError::Value)?;
                if key.0.as_text().is_none_or(|text| text.starts_with(&self.text)) {
                    entries.push((key, value));
                }
            }
        }
        entries.sort_by_cached_key(|(key, _)| key.0.as_text().map(str::to_owned));
        Ok(entries)
    }

    /// Returns the entries as of one log index.
    pub(super) async fn read(
        &mut self,
        console: Console,
        connection: &Connection,
    ) -> Result<Vec<(Key, Data)>> {
        self.follow(console, connection).await?;
        connection.client.read(|view| self.entries(view))
    }

    fn add_strings(&mut self, text: &str) {
        for len in (0..=MAX_SHORT_LEN).skip(text.len()) {
            self.strings.push(self.prefix(&[SHORT_STRING + len], text.as_bytes()));
        }
        for header in LONG_STRINGS {
            self.strings.push(self.prefix(&[header], &[]));
        }
        self.text = text.into();
    }

    fn prefix(&self, header: &[u8], start: &[u8]) -> MapPrefix<Key, Data, Encoded> {
        self.map.prefix(Data([header, start].concat())).expect("it is encoded")
    }
}
