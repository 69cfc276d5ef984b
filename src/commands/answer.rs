//! The results of commands and queries.

use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use super::remote_operation::{RemoteAnswer, RemoteOutcome};
use super::size::{size_of_entries, size_of_values};
use crate::types::{Bytes, Digest, Element, Index, KeyValue, List, NodeId, SessionId};

/// The encoded result of a command or a query. A [`Ticket`](crate::embedding::Ticket) decodes it.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct Answer(pub(crate) AnswerData);

/// The data of an answer. Encoded in snapshots: append only.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Hash)]
pub(crate) enum AnswerData {
    Nothing,
    Entries(List<KeyValue>),
    Keys(List<Bytes>),
    Flag(bool),
    Count(u64),
    Session(SessionId),
    Values(List<Bytes>),
    Index(Index),
    Remote(RemoteOutcome),
    Delivered {
        received: Vec<NodeId>,
        unanswered: Vec<NodeId>,
    },
    /// The encoded answers of the commands in a transaction.
    Results(List<Bytes>),
    /// The position of a condition of a transaction.
    ConditionFailed(u64),
}

impl Answer {
    /// Returns the size that counts towards
    /// [`SessionLimits::max_reply_bytes`](crate::embedding::SessionLimits).
    #[inline(always)]
    pub(crate) fn size(&self) -> u64 {
        let content = match &self.0 {
            AnswerData::Nothing
            | AnswerData::Flag(_)
            | AnswerData::Count(_)
            | AnswerData::Session(_)
            | AnswerData::Index(_)
            | AnswerData::ConditionFailed(_) => 0,
            AnswerData::Entries(entries) if entries.len() == 1 => {
                return entries[0].len_u64() + 2 * OVERHEAD;
            }
            AnswerData::Entries(entries) => size_of_entries(entries),
            AnswerData::Keys(values) | AnswerData::Values(values) | AnswerData::Results(values) => {
                size_of_values(values)
            }
            AnswerData::Remote(RemoteOutcome::Done(answer)) => answer.size(),
            AnswerData::Remote(RemoteOutcome::Failed(error)) => error.as_str().len() as u64,
            AnswerData::Delivered { .. } => 0,
        };
        content + OVERHEAD * self.items()
    }

    /// Copies the parts that keep much more memory than their size, like a key in a large command or
    /// an entry in a snapshot.
    #[inline]
    pub(crate) fn detach(&mut self) {
        match &mut self.0 {
            AnswerData::Entries(entries) => {
                entries.iter_mut().for_each(|entry| entry.detach(MOST_WASTE))
            }
            AnswerData::Keys(values) | AnswerData::Values(values) | AnswerData::Results(values) => {
                values.iter_mut().for_each(|value| value.detach(MOST_WASTE));
            }
            AnswerData::Nothing
            | AnswerData::Flag(_)
            | AnswerData::Count(_)
            | AnswerData::Session(_)
            | AnswerData::Index(_)
            | AnswerData::ConditionFailed(_)
            | AnswerData::Remote(_)
            | AnswerData::Delivered { .. } => {}
        }
    }

    /// Returns whether this answer to a command contains popped values, which exist nowhere else.
    ///
    /// A new lease has the same form, and is treated alike.
    pub(crate) fn has_popped_values(&self) -> bool {
        if let AnswerData::Results(results) = &self.0 {
            return results.iter().any(|result| matches!(**result, [VALUES, 1..=u8::MAX, ..]));
        }
        matches!(&self.0, AnswerData::Values(values) if !values.is_empty())
    }

    /// Removes the entries of maps and records from the results of a transaction.
    pub(crate) fn drop_entries(&mut self) {
        let AnswerData::Results(results) = &mut self.0 else { return };
        for result in results.iter_mut() {
            if matches!(**result, [ENTRIES, 1..=u8::MAX, ..]) {
                *result = AnswerData::Nothing.encode();
            }
        }
    }

    /// Returns the number of its items, plus one for itself.
    #[inline]
    pub(crate) fn items(&self) -> u64 {
        1 + match &self.0 {
            AnswerData::Nothing
            | AnswerData::Flag(_)
            | AnswerData::Count(_)
            | AnswerData::Session(_)
            | AnswerData::Index(_)
            | AnswerData::ConditionFailed(_) => 0,
            AnswerData::Entries(entries) => entries.len() as u64,
            AnswerData::Keys(values) | AnswerData::Values(values) | AnswerData::Results(values) => {
                values.len() as u64
            }
            AnswerData::Remote(RemoteOutcome::Done(RemoteAnswer::Values(values))) => {
                values.len() as u64
            }
            AnswerData::Remote(_) => 0,
            AnswerData::Delivered { received, unanswered } => {
                (received.len() + unanswered.len()) as u64
            }
        }
    }

    pub(crate) fn digest(&self) -> u64 {
        let kind = |code| Digest::of(Element::Answer).number(code);
        match &self.0 {
            AnswerData::Nothing => kind(0),
            AnswerData::Entries(entries) => {
                entries.iter().fold(kind(1), |digest, entry| digest.bytes(entry.encoded()))
            }
            AnswerData::Keys(keys) => keys.iter().fold(kind(2), |digest, key| digest.bytes(key)),
            AnswerData::Flag(flag) => kind(3).number(u64::from(*flag)),
            AnswerData::Count(count) => kind(4).number(*count),
            AnswerData::Session(session) => kind(5).number(session.opened_at().get()),
            AnswerData::Values(values) => {
                values.iter().fold(kind(6), |digest, value| digest.bytes(value))
            }
            AnswerData::Index(index) => kind(7).number(index.get()),
            AnswerData::Remote(outcome) => kind(8).bytes(&outcome.encode()),
            AnswerData::Delivered { received, unanswered } => {
                let nodes = received.iter().chain(unanswered);
                nodes.fold(kind(9).number(received.len() as u64), |digest, node| {
                    digest.number(node.get())
                })
            }
            AnswerData::Results(results) => {
                results.iter().fold(kind(10), |digest, result| digest.bytes(result))
            }
            AnswerData::ConditionFailed(position) => kind(11).number(*position),
        }
        .get()
    }
}

impl AnswerData {
    /// Encodes the answer of a command in a transaction.
    pub(crate) fn encode(&self) -> Bytes {
        postcard::to_vec(self).expect("an answer serialises into memory").into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            AnswerData::Nothing => f.write_str("nothing"),
            AnswerData::Entries(entries) => list(f, "{}", entries, |f, entry| write!(f, "{entry}")),
            AnswerData::Keys(keys) => list(f, "{}", keys, |f, key| write!(f, "{key}")),
            AnswerData::Values(values) => list(f, "[]", values, |f, value| write!(f, "{value}")),
            AnswerData::Index(index) => write!(f, "{index}"),
            AnswerData::Remote(outcome) => write!(f, "{outcome}"),
            AnswerData::Delivered { received, unanswered } => {
                f.write_str("received by ")?;
                list(f, "[]", received, |f, node| write!(f, "{node}"))?;
                f.write_str(", unanswered by ")?;
                list(f, "[]", unanswered, |f, node| write!(f, "{node}"))
            }
            AnswerData::Results(results) => write!(f, "{} results", results.len()),
            AnswerData::ConditionFailed(position) => write!(f, "condition {position} failed"),
            AnswerData::Flag(flag) => write!(f, "{flag}"),
            AnswerData::Count(count) => write!(f, "{count}"),
            AnswerData::Session(session) => write!(f, "{session}"),
        }
    }
}

pub(crate) fn list<T>(
    f: &mut fmt::Formatter<'_>,
    brackets: &str,
    items: &[T],
    show: impl Fn(&mut fmt::Formatter<'_>, &T) -> fmt::Result,
) -> fmt::Result {
    let (open, close) = brackets.split_at(1);
    f.write_str(open)?;
    for (position, item) in items.iter().enumerate() {
        if position > 0 {
            f.write_str(", ")?;
        }
        show(f, item)?;
    }
    f.write_str(close)
}

// The first byte of these encoded variants of `AnswerData`. The length of their list follows.
const ENTRIES: u8 = 1;
const VALUES: u8 = 6;

/// The most bytes besides its own that a part of a stored answer keeps in memory.
const MOST_WASTE: usize = 512;
/// What an answer, and each item in it, adds to its size besides the bytes.
pub(crate) const OVERHEAD: u64 = 16;

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::super::store_error::StoreError;
    use super::*;

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn remote(answer: RemoteAnswer) -> AnswerData {
        AnswerData::Remote(RemoteOutcome::Done(answer))
    }

    fn delivered(received: &[u64], unanswered: &[u64]) -> AnswerData {
        let nodes = |ids: &[u64]| ids.iter().map(|id| NodeId::new(*id)).collect();
        AnswerData::Delivered { received: nodes(received), unanswered: nodes(unanswered) }
    }

    fn one_of_each() -> Vec<(AnswerData, u64, &'static str)> {
        let entry = |key: &str, value: &str| KeyValue::new(key.as_bytes(), value.as_bytes());
        vec![
            (AnswerData::Nothing, 16, "nothing"),
            (AnswerData::Entries(vec![].into()), 16, "{}"),
            (AnswerData::Entries(vec![entry("", "")].into()), 34, r#"{"" = ""}"#),
            (
                AnswerData::Entries(vec![entry("a", "1"), entry("b", "22")].into()),
                57,
                r#"{"a" = "1", "b" = "22"}"#,
            ),
            (AnswerData::Keys(vec![].into()), 16, "{}"),
            (AnswerData::Keys(vec![bytes("a"), bytes("bc")].into()), 51, r#"{"a", "bc"}"#),
            (AnswerData::Keys(vec![bytes("ab"), bytes("c")].into()), 51, r#"{"ab", "c"}"#),
            (AnswerData::Flag(false), 16, "false"),
            (AnswerData::Flag(true), 16, "true"),
            (AnswerData::Count(0), 16, "0"),
            (AnswerData::Session(SessionId::new(Index::new(3))), 16, "s3"),
            (AnswerData::Values(vec![].into()), 16, "[]"),
            (AnswerData::Values(vec![bytes("a"), bytes("bc")].into()), 51, r#"["a", "bc"]"#),
            (AnswerData::Index(Index::new(3)), 16, "3"),
            (remote(RemoteAnswer::Values(vec![None, Some(bytes("abc"))])), 51, r#"[none, "abc"]"#),
            (
                AnswerData::Remote(RemoteOutcome::Failed(StoreError::new("full"))),
                20,
                "failed: full",
            ),
            (AnswerData::Results(vec![bytes("ab")].into()), 34, "1 results"),
            (AnswerData::ConditionFailed(2), 16, "condition 2 failed"),
            (delivered(&[1], &[2]), 48, "received by [n1], unanswered by [n2]"),
            (delivered(&[1, 2], &[]), 48, "received by [n1, n2], unanswered by []"),
        ]
    }

    #[test]
    fn a_stored_answer_does_not_keep_a_large_command_in_memory() {
        let command = Bytes::from(alloc::vec![1; 5000]);
        let mut answer = Answer(AnswerData::Keys([command.slice(1..3)].into()));
        answer.detach();
        let AnswerData::Keys(keys) = &answer.0 else { panic!("{answer}") };
        assert_eq!(keys[0].memory().len(), 2);
    }

    #[test]
    fn answers_have_a_size_and_a_display_text() {
        for (content, size, text) in one_of_each() {
            let answer = Answer(content);
            assert_eq!((answer.size(), &*answer.to_string()), (size, text));
        }
    }

    #[test]
    fn different_answers_have_different_digests() {
        let answers: Vec<Answer> = one_of_each().into_iter().map(|(c, ..)| Answer(c)).collect();
        for (position, answer) in answers.iter().enumerate() {
            for other in &answers[position + 1..] {
                assert_ne!(answer.digest(), other.digest(), "{answer:?} and {other:?}");
            }
            assert_eq!(answer.digest(), answer.clone().digest());
        }
    }
}
