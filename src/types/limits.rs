//! Fixed limits.

/// The upper bound for [`Config::max_entry_bytes`](crate::Config::max_entry_bytes).
pub(crate) const MAX_ENTRY_BYTES: u64 = 16 << 20;
/// The maximum number of members of a group, including those that are leaving.
pub(crate) const MAX_MEMBERS: usize = 63;
/// The maximum size of the metadata of a member.
pub(crate) const MAX_METADATA_BYTES: u64 = 1 << 10;
/// The format version of the file that a node writes.
pub(crate) const FILE_VERSION: u8 = 1;
/// The oldest format version that a log can have.
pub(crate) const OLDEST_VERSION: u8 = 1;
/// The oldest format version in which a group accepts calls. A new group begins with it, and an older one switches to it.
pub(crate) const OLDEST_RUNNING_VERSION: u8 = 8;
