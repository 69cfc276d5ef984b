//! The entries of a map that `--prefix` selects.
//!
//! A server selects keys by their first bytes, but an array or a string in CBOR begins with its length.
//! So the client follows one prefix of bytes for each possible length. Without an index, the server reads all keys for
//! each of them. Loading all longer strings is then several times faster than following their 232 further lengths.

use clap::Args;
use futures_util::future::join_all;
use hamok::codecs::TupleCodec;
use hamok::results::Denial;
use hamok::{Cbor, Collection, MapPrefix, NotExecuted, ViewError};

use super::absence::require_recorded_codec;
use super::target::Target;
use crate::connection::{Connection, Outcome};
use crate::console::Console;
use crate::encoded::{Data, DataMap, Encoded, Key};
use crate::exit::{Code, Result};

pub(super) struct Selection {
    pub(super) map: DataMap,
    /// Empty for the whole map.
    arrays: Vec<Part>,
    /// Only strings that begin with `text`.
    strings: Vec<Part>,
    /// All strings with some lengths. The client filters them.
    long_strings: Vec<Part>,
    text: String,
    /// Whether the prefix is a string, and not other JSON.
    is_text: bool,
    strings_are: Strings,
    /// A key that no map of CBOR has, within the rights that the selection needs. A read of it checks the kind and the types.
    pub(super) probe: Key,
}

type Part = MapPrefix<Key, Data, Encoded>;

/// Whether a prefix also selects strings. A script that works with arrays must get no further keys.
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
    ///
    /// If it finds arrays, a note counts the strings that it leaves out. With --string, it selects both.
    #[arg(
        long = "prefix",
        value_name = "PREFIX",
        allow_negative_numbers = true,
        conflicts_with = "hex"
    )]
    pub(super) elements: Vec<String>,
}

/// RFC 8949 §3: the first byte of a string is this plus its length, up to `MAX_SHORT_LEN` bytes.
const SHORT_STRING: u8 = 0x60;
const MAX_SHORT_LEN: u8 = 23;
/// The first bytes of longer strings, whose length follows in one, two or four bytes.
const LONG_STRINGS: [u8; 3] = [0x78, 0x79, 0x7a];
/// No item of CBOR begins with this byte.
const NO_KEY: u8 = 0xff;
/// A map of this size is loaded faster than it is searched.
const SMALL_MAP: u64 = 1024;
/// Loading this many entries in vain causes a note.
const MANY_ENTRIES: usize = 10_000;

impl Selection {
    pub(super) fn new(target: &Target, Prefix { elements }: &Prefix) -> Result<Self> {
        if elements.len() > 4 {
            return Err(Code::Usage.with("a prefix has at most four elements"));
        }
        let strings_are = if target.syntax.takes_strings() {
            Strings::Selected
        } else {
            Strings::SelectedWithoutArrays
        };
        let mut selection = Self {
            map: target.map()?,
            arrays: vec![],
            strings: vec![],
            long_strings: vec![],
            text: String::new(),
            strings_are,
            is_text: false,
            probe: (Data(vec![NO_KEY]), ()),
        };
        if elements.is_empty() {
            return Ok(selection);
        }

        let mut start = Vec::new();
        for element in elements {
            start.extend(target.syntax.key("prefix", element)?.data.0);
        }
        for len in (2..=4).filter(|len| usize::from(*len) >= elements.len()) {
            selection.arrays.push(selection.prefix(&Cbor::tuple_header(len), &start));
        }
        selection.probe = (Data([&Cbor::tuple_header(4), &start[..], &[NO_KEY]].concat()), ());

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
        match self.follow_strings(connection).await? {
            Err(hamok::Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight))) => {
                console.note("note: the token has no right to the keys that are strings");
                self.strings.clear();
                self.long_strings.clear();
            }
            outcome => outcome?,
        }

        let (matches, loaded) =
            connection.client.read(|view| (self.matches(view), self.count_long_strings(view)));
        let matches = matches?;
        self.confirm_if_empty(connection, &matches).await?;
        self.note_cost(console, connection, loaded.saturating_sub(matches.len())).await?;

        let left_out = self.choose_strings(&matches);
        if left_out > 0 {
            self.note_strings(console, &format!(", {left_out} in all"));
        }
        Ok(())
    }

    /// Returns the first entries. They are from several moments if the map has an index.
    pub(super) async fn read_first(
        &mut self,
        console: Console,
        connection: &Connection,
        limit: usize,
    ) -> Result<Vec<(Key, Data)>> {
        let mut entries = match self.read_pages(connection, limit).await? {
            Some(mut entries) => {
                self.confirm_if_empty(connection, &entries).await?;
                if self.choose_strings(&entries) > 0 {
                    self.note_strings(console, "");
                }
                entries.retain(|(key, _)| self.includes(key));
                entries
            }
            None => self.read(console, connection).await?,
        };

        if self.arrays.is_empty() {
            self.note_cost(console, connection, entries.len().saturating_sub(limit)).await?;
        }
        entries.truncate(limit);
        Ok(entries)
    }

    /// Fails if the codec of the map may be the reason why the prefix has no matches.
    async fn confirm_if_empty(
        &self,
        connection: &Connection,
        matches: &[(Key, Data)],
    ) -> Result<()> {
        if !matches.is_empty() || self.arrays.is_empty() {
            return Ok(());
        }
        // A follow compares no types, and a client only receives them with an entry.
        connection.call(self.map.read(&self.probe)).await?;
        require_recorded_codec(connection, &self.map, &self.probe).await
    }

    async fn follow_strings(&mut self, connection: &Connection) -> Result<Outcome<()>> {
        let mut remaining = self.strings.clone();
        if !self.long_strings.is_empty() && self.is_large_with_index(connection).await? {
            self.follow_each_length(connection).await?;
        }

        remaining.extend(self.long_strings.clone());
        for part in remaining {
            if let failed @ Err(_) = connection.outcome(part.follow()).await? {
                return Ok(failed);
            }
        }
        Ok(Ok(()))
    }

    /// Replaces the first of `long_strings`, unless the limits of the token prevent that.
    async fn follow_each_length(&mut self, connection: &Connection) -> Result<()> {
        let parts = self.each_length();
        let follows = parts.iter().map(|part| connection.client.call(part.follow()));
        let outcomes = connection.in_time(join_all(follows)).await?;

        if outcomes.iter().all(Outcome::is_ok) {
            self.long_strings.remove(0);
            self.strings.extend(parts);
            return Ok(());
        }
        for (part, _) in parts.iter().zip(outcomes).filter(|(_, outcome)| outcome.is_ok()) {
            connection.call(part.unfollow()).await?;
        }
        Ok(())
    }

    /// Returns sorted matches that include the first `limit`, or `None` if the server cannot send pages.
    async fn read_pages(
        &self,
        connection: &Connection,
        limit: usize,
    ) -> Result<Option<Vec<(Key, Data)>>> {
        if !self.is_large_with_index(connection).await? {
            return Ok(None);
        }

        let mut parts = [self.arrays.as_slice(), &self.strings].concat();
        if parts.is_empty() {
            parts.push(self.prefix(&[], &[]));
        } else if !self.long_strings.is_empty() {
            parts.extend(self.each_length());
        }
        // The order of the longest strings is not that of their texts.
        let longest = self.long_strings.iter().skip(1).map(|part| (part, usize::MAX));
        let all = parts.iter().map(|part| (part, limit)).chain(longest);
        let reads = all.map(|(part, limit)| read_part(connection, part, limit));

        let mut entries = Vec::new();
        for outcome in connection.in_time(join_all(reads)).await? {
            let Ok(found) = outcome else { return Ok(None) };
            entries.extend(found);
        }
        if !self.arrays.is_empty() {
            entries.retain(|(key, _)| self.is_match(key));
            sort(&mut entries);
        }
        Ok(Some(entries))
    }

    async fn is_large_with_index(&self, connection: &Connection) -> Result<bool> {
        let is_large =
            connection.outcome(self.map.read_len()).await?.is_ok_and(|it| it > SMALL_MAP);
        Ok(is_large && connection.outcome(self.prefix(&[NO_KEY], &[]).read()).await?.is_ok())
    }

    /// Decides whether the strings are selected. Returns how many are left out.
    fn choose_strings(&mut self, matches: &[(Key, Data)]) -> usize {
        let strings = matches.iter().filter(|(key, _)| key.0.as_text().is_some()).count();
        let has_arrays = !self.arrays.is_empty() && strings < matches.len();
        if self.strings_are == Strings::SelectedWithoutArrays && has_arrays {
            self.strings_are = Strings::LeftOut;
        }
        if self.strings_are == Strings::LeftOut { strings } else { 0 }
    }

    fn note_strings(&self, console: Console, count: &str) {
        console.note(format_args!(
            "note: this leaves out the strings that begin with {:?}{count}; --string selects them",
            self.text
        ));
    }

    async fn note_cost(
        &self,
        console: Console,
        connection: &Connection,
        unused: usize,
    ) -> Result<()> {
        if unused >= MANY_ENTRIES && !self.is_large_with_index(connection).await? {
            console.note(format_args!(
                "note: this has loaded {unused} other entries; `hamok index` avoids that"
            ));
        }
        Ok(())
    }

    fn count_long_strings(&self, view: &hamok::Node) -> usize {
        let map = view.map(&self.map);
        self.long_strings.iter().flat_map(|part| map.with_prefix(part)).map(Iterator::count).sum()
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

        for part in [&self.arrays, &self.strings, &self.long_strings].into_iter().flatten() {
            for entry in map.with_prefix(part)? {
                let (key, value) = entry.map_err(ViewError::Value)?;
                if self.is_match(&key) {
                    entries.push((key, value));
                }
            }
        }
        sort(&mut entries);
        Ok(entries)
    }

    fn is_match(&self, key: &Key) -> bool {
        key.0.as_text().is_none_or(|text| text.starts_with(&self.text))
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
            self.long_strings.push(self.prefix(&[header], &[]));
        }
        self.text = text.into();
    }

    /// Returns the matching parts of the first of `long_strings`.
    fn each_length(&self) -> Vec<Part> {
        let lengths =
            (MAX_SHORT_LEN + 1..=u8::MAX).filter(|len| usize::from(*len) >= self.text.len());
        lengths.map(|len| self.prefix(&[LONG_STRINGS[0], len], self.text.as_bytes())).collect()
    }

    fn prefix(&self, header: &[u8], start: &[u8]) -> Part {
        self.map.prefix(Data([header, start].concat())).expect("it is encoded")
    }
}

/// The arrays come first, and keep their order.
fn sort(entries: &mut [(Key, Data)]) {
    entries.sort_by_cached_key(|(key, _)| key.0.as_text().map(str::to_owned));
}

/// Reads whole pages, until it has `limit` entries.
async fn read_part(
    connection: &Connection,
    part: &Part,
    limit: usize,
) -> Outcome<Vec<(Key, Data)>> {
    let mut entries: Vec<(Key, Data)> = Vec::new();
    loop {
        let read = entries.last().map_or_else(|| part.read(), |(key, _)| part.read_after(key));
        let page = connection.client.call(read).await?;
        entries.extend(page.entries);
        if !page.has_more || entries.len() >= limit {
            entries.truncate(limit);
            return Ok(entries);
        }
    }
}
