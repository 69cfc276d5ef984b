//! The error of an external store.

use alloc::string::String;
use core::fmt;

use serde::{Deserialize, Serialize};

/// The error message of an external store. At most 1 KiB long.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct StoreError(String);

const MAX_ERROR_BYTES: usize = 1 << 10;
/// Problems travel in handshakes, whose size is limited.
const MAX_PROBLEM_BYTES: u64 = 300;

impl StoreError {
    // The beginnings of the errors that hamok itself reports for a store. Only that text reaches the other members, which
    // choose the remedy by it. So keep it as the releases have it.
    pub(crate) const STALE_TERM: &str = "stale term: the store has executed calls of";
    pub(crate) const OTHER_GROUP: &str = "the entries belong to";
    pub(crate) const OUT_OF_ORDER: &str = "out of order: the last executed operation is";
    pub(crate) const WRONG_RESULT: &str = "the store returns a wrong kind of result";
    #[doc(hidden)]
    pub const NO_STORE: &str = "this server was started without a store";
    /// `js/src/engine/driver.ts` reports this.
    const NO_STORE_IN_TYPESCRIPT: &str = "it has not called createRemoteMap";

    /// Creates an error from a message, of which it keeps the first 1 KiB.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let mut end = text.len().min(MAX_ERROR_BYTES);
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        Self(text[..end].into())
    }

    /// Returns the error with at least `by` bytes removed from the end of its message.
    pub(crate) fn shortened(&self, by: u64) -> Self {
        let by = usize::try_from(by).unwrap_or(usize::MAX);
        let mut end = self.0.len().saturating_sub(by);
        while !self.0.is_char_boundary(end) {
            end -= 1;
        }
        Self(self.0[..end].into())
    }

    /// Returns the cause of a wait for which the store has given none.
    pub(crate) fn silence() -> Self {
        Self::new("the store has not responded")
    }

    /// Returns what to do if the cause is neither the store's condition nor one change. `give_up` does not help then.
    pub(crate) fn remedy(&self) -> Option<&'static str> {
        const REMEDIES: [(&str, &str); 6] = [
            (
                StoreError::OTHER_GROUP,
                "if this group replaces that one, as after a restore, call `adopt` on the map; \
                 if that group still runs, use another store or another name for the map",
            ),
            (
                StoreError::OUT_OF_ORDER,
                "but first check that all servers use the store's current primary",
            ),
            (
                StoreError::STALE_TERM,
                "this server is no longer the leader, or the group runs on old copies of its folders; \
                 in that case, restore a backup as a new group, and call `adopt` on the map",
            ),
            (StoreError::WRONG_RESULT, "correct the adapter of the store"),
            (
                StoreError::NO_STORE,
                "start it with the store, or let only servers with the store lead and read the map",
            ),
            (
                StoreError::NO_STORE_IN_TYPESCRIPT,
                "call it on each node that can lead, or transfer the leadership",
            ),
        ];
        let (_, remedy) = REMEDIES.iter().find(|(cause, _)| self.0.starts_with(cause))?;
        Some(remedy)
    }

    /// Returns the message as one short line without secrets.
    pub(crate) fn for_problem(&self) -> Self {
        let line = self.without_secrets();
        line.shortened((line.0.len() as u64).saturating_sub(MAX_PROBLEM_BYTES))
    }

    /// Returns the message as one line for a log. Many libraries quote their connection string, so this leaves out the
    /// credentials and the query of each URL, and all that follows `password=` and the like.
    #[must_use]
    pub fn without_secrets(&self) -> Self {
        let mut line = String::new();
        for word in self.0.split_ascii_whitespace() {
            if !line.is_empty() {
                line.push(' ');
            }
            push_without_credentials(&mut line, word);
        }

        // A password may contain spaces, so its end is not known. Redis quotes the arguments of an unknown `HELLO`.
        for start in ["password=", "password:", "password\"", "pwd=", ", with args"] {
            if let Some(at) = line.to_ascii_lowercase().find(start) {
                line.truncate(at + start.len());
                line.push('…');
            }
        }
        Self::new(&line)
    }

    /// Returns the message.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Appends a word. Of a URL, leaves out the user, the password and the query.
fn push_without_credentials(line: &mut String, word: &str) {
    let Some((scheme, mut rest)) = word.split_once("://") else { return line.push_str(word) };
    line.push_str(scheme);
    line.push_str("://");

    if let Some((_, host)) = rest.rsplit_once('@') {
        line.push_str("…@");
        rest = host;
    }
    match rest.split_once('?') {
        Some((path, _)) => line.extend([path, "?…"]),
        None => line.push_str(rest),
    }
}

impl From<String> for StoreError {
    fn from(text: String) -> Self {
        Self::new(&text)
    }
}

impl From<StoreError> for String {
    fn from(error: StoreError) -> Self {
        error.0
    }
}

impl core::error::Error for StoreError {}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_has_one_short_line_without_passwords() {
        for (error, shown) in [
            ("no route to\n  db:5432", "no route to db:5432"),
            ("at postgres://ada:p@ss/w@db/game: refused", "at postgres://…@db/game: refused"),
            ("GET https://db/users?token=abc failed", "GET https://db/users?… failed"),
            ("host=db Password='a b' user=ada", "host=db Password=…"),
            (r#"{"password":"a"}"#, r#"{"password"…"#),
            ("unknown command 'HELLO', with args 'a'", "unknown command 'HELLO', with args…"),
            ("Uid=ada;Pwd=a", "Uid=ada;Pwd=…"),
            ("password authentication failed", "password authentication failed"),
        ] {
            assert_eq!(StoreError::new(error).for_problem().as_str(), shown);
        }
        assert_eq!(StoreError::new(&"é ".repeat(500)).for_problem().as_str().len(), 300);
    }
}
