//! Basic types: ids, log indexes, fences, names, bytes, digests, how data is encoded, and the members
//! of a group with their quorums.
//!
//! They depend on no other folder. Begin with `ids.rs`.
//!
//! - Members: `configuration.rs`, `member.rs`, `member_change.rs`, `absent.rs` and `lobby_policy.rs`. `quorum.rs`
//!   counts their majority.
//! - Values: `name.rs`, `bytes.rs`, `key_value.rs`, `lifetime.rs`, `shape.rs`, `fence.rs`, `versions.rs` and
//!   `limits.rs`.
//! - Encoding: `writer.rs`, `reader.rs`, `varint.rs`, `checksum.rs` and `digest.rs`.
//! - Containers with a repeatable order: `sorted_map/`, `sorted_set.rs`, `recent_map.rs`, `small_map.rs` and
//!   `list.rs`.

mod absent;
mod bytes;
mod checksum;
mod configuration;
mod digest;
mod fence;
mod handle_types;
mod ids;
mod key_value;
mod lifetime;
mod limits;
mod list;
mod lobby_policy;
mod member;
mod member_change;
mod name;
pub(crate) mod quorum;
mod reader;
mod recent_map;
mod shape;
mod small_map;
mod sorted_map;
mod sorted_set;
mod varint;
mod versions;
mod writer;

pub(crate) use self::checksum::checksum;
pub(crate) use self::digest::{Digest, Element, SetDigest};
pub(crate) use self::handle_types::{CodecTraits, HandleTypes, KnownShapes};
pub(crate) use self::key_value::KeyValue;
pub use self::lifetime::Lease;
pub(crate) use self::lifetime::{Lifetime, Owner};
pub(crate) use self::limits::{
    FILE_VERSION, MAX_ENTRY_BYTES, MAX_MEMBERS, MAX_METADATA_BYTES, OLDEST_RUNNING_VERSION,
    OLDEST_VERSION,
};
pub(crate) use self::list::List;
pub(crate) use self::name::Name;
pub(crate) use self::reader::{Malformed, Reader};
pub use self::recent_map::{RecentMap, Sequential};
pub(crate) use self::shape::Fit;
pub(crate) use self::small_map::small_map;
pub use self::sorted_map::SortedMap;
pub(crate) use self::sorted_map::{PagedMap, make_mut};
pub use self::sorted_set::SortedSet;
pub(crate) use self::versions::Versions;
pub(crate) use self::writer::Writer;

pub use self::bytes::Bytes;
pub use self::configuration::Configuration;
pub use self::fence::{Fence, FenceCheck};
pub use self::ids::{
    EntryId, GroupId, Identity, Incarnation, Index, Life, NodeId, OutOfRange, Peer, RemoteCallId,
    RequestId, Sequence, SessionId, Term, Ticks, WriteId,
};
pub use self::lobby_policy::LobbyPolicy;
pub use self::member::{Member, MemberRole, NextRole};
pub use self::member_change::{ChangeRefusal, MemberChange};
pub use self::name::NameTooLong;
pub use self::shape::Shape;
pub use self::versions::GroupVersion;
