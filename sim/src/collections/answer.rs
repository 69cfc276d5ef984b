//! The results of sequential models.

use std::fmt;

use super::result::CallResult;

/// A [`CallResult`] with borrowed values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Answer<'a> {
    Value(Option<&'a str>),
    Values(Vec<&'a str>),
    Entries(Vec<(&'a str, &'a str)>),
    Keys(Vec<&'a str>),
    Flag(bool),
    Count(u64),
    Nothing,
}

impl PartialEq<CallResult> for Answer<'_> {
    fn eq(&self, result: &CallResult) -> bool {
        match (self, result) {
            (Self::Value(ours), CallResult::Value(theirs)) => *ours == theirs.as_deref(),
            (Self::Values(ours), CallResult::Values(theirs))
            | (Self::Keys(ours), CallResult::Keys(theirs)) => ours == theirs,
            (Self::Entries(ours), CallResult::Entries(theirs)) => {
                let theirs = theirs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
                theirs.eq(ours.iter().copied())
            }
            (Self::Flag(ours), CallResult::Flag(theirs)) => ours == theirs,
            (Self::Count(ours), CallResult::Count(theirs)) => ours == theirs,
            (Self::Nothing, CallResult::Nothing) => true,
            _ => false,
        }
    }
}

impl From<&Answer<'_>> for CallResult {
    fn from(answer: &Answer<'_>) -> Self {
        let owned = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect();
        match answer {
            Answer::Value(value) => Self::Value(value.map(str::to_owned)),
            Answer::Values(values) => Self::Values(owned(values)),
            Answer::Entries(entries) => {
                let owned = |&(key, value): &(&str, &str)| (key.to_owned(), value.to_owned());
                Self::Entries(entries.iter().map(owned).collect())
            }
            Answer::Keys(keys) => Self::Keys(owned(keys)),
            Answer::Flag(flag) => Self::Flag(*flag),
            Answer::Count(count) => Self::Count(*count),
            Answer::Nothing => Self::Nothing,
        }
    }
}

impl fmt::Display for Answer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        CallResult::from(self).fmt(f)
    }
}
