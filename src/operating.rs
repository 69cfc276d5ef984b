//! For programs that watch or administer a group: its status, its members and its limits.
//!
//! Each function returns a [`Call`](crate::Call), which a node executes like a call of a collection.
//!
//! | to | use |
//! |---|---|
//! | find out whether a node is healthy | [`Status`], and its [`Problem`] |
//! | see the leader and the members | [`Status`], and its [`Configuration`] |
//! | add, promote or remove a member | [`change_members`] with a [`MemberChange`] |
//! | make another member the leader | [`transfer_leadership`] |
//! | limit the size of the data | [`set_state_limit`] |
//! | empty or drop a collection without its types | [`clear_collection`], [`drop_collection`] |
//! | copy one collection to another group | [`Export`] |
//!
//! [The group](crate::manual::group) and [Troubleshooting](crate::manual::troubleshooting) describe these tasks. For a
//! copy of all data, see [`backup`](crate::backup).

pub use crate::collections::{
    Export, ImportError, change_members, clear_collection, drop_collection, join, leave,
    set_state_limit, take_snapshot, transfer_leadership,
};
pub use crate::commands::CollectionKind;
pub use crate::interface::{
    CollectionStatus, Counters, DropCounts, Load, Membership, Problem, ProblemKind, Role, Severity,
    Status,
};
pub use crate::types::{
    ChangeRefusal, Configuration, EntryId, GroupId, GroupVersion, Index, Member, MemberChange,
    MemberRole, NextRole, Term,
};
pub use crate::wire::{AdminRefusal, JoinRefusal};
