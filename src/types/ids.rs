//! The ids and numbers of the protocol. Each is a separate type, so they cannot be confused.
//!
//! Decoding limits indexes, terms and sequence numbers to 2⁶², so that later additions cannot
//! overflow.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::recent_map::Sequential;

/// The id of a node, chosen by the embedder. It must be unique in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(u64);

/// A random number that identifies a node together with its stored data.
///
/// A node that starts without its stored data is a new incarnation. The group treats it as a new
/// member, because it no longer has the votes and entries that it had acknowledged. Use a fresh
/// random number for every [`Node::new`](crate::Node::new).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(u64);

/// One run of an incarnation, from its start to its end.
///
/// Its number is 1 after [`Node::new`](crate::Node::new), and increases with each
/// [`Node::restore`](crate::Node::restore). Its mark is a random number that distinguishes it from
/// another life with the same number. Such a life exists if the node was restored from an old copy
/// of its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Life {
    number: u32,
    mark: u32,
}

/// A node id and an incarnation. This is how a [`Configuration`](crate::operating::Configuration) identifies
/// members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// The id of the node.
    pub id: NodeId,
    /// The incarnation of the node.
    pub incarnation: Incarnation,
}

/// A node between two starts: its id, incarnation and life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    /// The id and incarnation.
    pub peer: Peer,
    /// The life.
    pub life: Life,
}

/// The id of a group, chosen at random when the group is founded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(u64);

/// A position in the log. The first entry has index 1.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(try_from = "u64")]
pub struct Index(u64);

/// A term (Raft §5.1). Each has at most one leader.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(try_from = "u64")]
pub struct Term(u64);

/// The index and term of a log entry.
///
/// If two logs contain an entry with the same id, they are identical up to that entry (Raft §5.3).
/// Index 7 in term 3 is displayed as `7@3`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EntryId {
    /// The index of the entry.
    pub index: Index,
    /// The term in which the entry was created.
    pub term: Term,
}

/// A duration in ticks. The embedder decides how long a tick is.
///
/// On a server, a tick takes 50 ms by default, and `node.ticks(Duration::from_secs(3600))` converts a duration.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Ticks(u64);

/// The id of a request, chosen by the embedder. Its reply has the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(u64);

/// The id of a [`RemoteCall`](crate::stores::RemoteCall). It is unique within one life of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RemoteCallId(u64);

/// The id of a [`Write`](crate::embedding::Write). Writes must be performed in the order of their ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct WriteId {
    pub(crate) life: Life,
    pub(crate) number: u64,
}

/// The id of a client session. See [`open_session`](crate::embedding::open_session).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId(Index);

/// A sequence number of a command in a session, or of an event that one node sends to another.
///
/// It is used to detect duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u64")]
pub struct Sequence(u64);

/// A number is greater than 2⁶².
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfRange(u64);

/// The maximum of bounded numbers. No group reaches it, and it leaves room for additions.
const LARGEST: u64 = 1 << 62;

macro_rules! number {
    ($name:ident, $inner:ty) => {
        impl $name {
            /// Creates a value from a number.
            #[must_use]
            pub const fn new(number: $inner) -> Self {
                Self(number)
            }

            /// Returns the number.
            #[must_use]
            pub const fn get(self) -> $inner {
                self.0
            }
        }

        impl From<$inner> for $name {
            fn from(number: $inner) -> Self {
                Self(number)
            }
        }
    };
}

macro_rules! bounded_number {
    ($name:ident) => {
        impl $name {
            /// The maximum value: 2⁶².
            pub const MAX: Self = Self(LARGEST);

            /// Creates a value from a number.
            ///
            /// # Panics
            /// If the number is greater than [`Self::MAX`].
            #[must_use]
            pub const fn new(number: u64) -> Self {
                assert!(number <= LARGEST, "number is greater than 2^62");
                Self(number)
            }

            /// Returns the number.
            #[must_use]
            pub const fn get(self) -> u64 {
                self.0
            }

            /// Returns the next value.
            #[must_use]
            pub const fn next(self) -> Self {
                Self(self.0 + 1)
            }
        }

        impl TryFrom<u64> for $name {
            type Error = OutOfRange;

            fn try_from(number: u64) -> Result<Self, OutOfRange> {
                if number <= LARGEST { Ok(Self(number)) } else { Err(OutOfRange(number)) }
            }
        }
    };
}

number!(NodeId, u64);
number!(Incarnation, u64);
number!(GroupId, u64);
number!(Ticks, u64);
number!(RequestId, u64);
number!(RemoteCallId, u64);
bounded_number!(Index);
bounded_number!(Term);
bounded_number!(Sequence);

impl Sequential for Index {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}

impl Sequential for Sequence {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}

impl Sequential for SessionId {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}

impl Sequential for RequestId {
    fn distance(self, first: Self) -> usize {
        self.0.distance(first.0)
    }
}

impl Life {
    /// The first life of an incarnation, with mark 0.
    pub const FIRST: Self = Self::new(1);

    /// Creates a life with this number and mark 0.
    #[must_use]
    pub const fn new(number: u32) -> Self {
        Self { number, mark: 0 }
    }

    /// Returns the life with the same number and this mark.
    #[must_use]
    pub const fn with_mark(self, mark: u32) -> Self {
        Self { mark, ..self }
    }

    /// Returns how many times the incarnation had started, this start included.
    #[must_use]
    pub const fn number(self) -> u32 {
        self.number
    }

    /// Returns the random mark.
    #[must_use]
    pub const fn mark(self) -> u32 {
        self.mark
    }
}

impl Index {
    /// The index before the first entry.
    pub const ZERO: Self = Self(0);

    /// Returns the previous index, or [`Index::ZERO`] for itself.
    #[must_use]
    pub const fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// Returns the index `count` entries later.
    #[must_use]
    pub const fn plus(self, count: u64) -> Self {
        Self(self.0 + count)
    }

    /// Returns the number of entries after `earlier`, up to and including this index. Returns 0 if
    /// `earlier` is not less than this index.
    #[must_use]
    pub const fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}

impl Term {
    /// The term before the first one.
    pub const ZERO: Self = Self(0);
}

impl EntryId {
    /// The id before the first entry.
    pub const ZERO: Self = Self { index: Index::ZERO, term: Term::ZERO };

    /// Creates an id from an index and a term.
    #[must_use]
    pub const fn new(index: Index, term: Term) -> Self {
        Self { index, term }
    }
}

impl Ticks {
    /// Zero ticks.
    pub const ZERO: Self = Self(0);
    /// An unlimited duration.
    pub const FOREVER: Self = Self(u64::MAX);
}

impl WriteId {
    /// Returns the life of the node that issued the write.
    #[must_use]
    pub const fn life(self) -> Life {
        self.life
    }

    /// Returns the number of the write in its life. The first write has number 1.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.number
    }
}

impl SessionId {
    /// Creates the id of the session that the entry at `index` opened.
    #[must_use]
    pub const fn new(index: Index) -> Self {
        Self(index)
    }

    /// Returns the index of the entry that opened the session.
    #[must_use]
    pub const fn opened_at(self) -> Index {
        self.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl fmt::Display for Life {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.number)
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.id, self.incarnation)
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.peer, self.life)
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{:016x}", self.0)
    }
}

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}", self.0)
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index.0, self.term.0)
    }
}

impl fmt::Display for Ticks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::FOREVER { f.write_str("forever") } else { write!(f, "{}", self.0) }
    }
}

impl fmt::Display for RemoteCallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "x{}", self.0)
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0)
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "w{}.{}", self.life, self.number)
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}", self.0)
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl fmt::Display for OutOfRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is greater than 2^62", self.0)
    }
}

impl core::error::Error for OutOfRange {}
