//! The problems of a server and its group, as [`Server::findings`](crate::Server::findings) returns them.
//!
//! [`ProblemKind`](hamok::operating::ProblemKind) lists them. A server logs its own problems and those of its group with
//! [`Output::Problem`](crate::Output::Problem). It sends its own ones to the other members, so each member can show all of them.
//!
//! The adapter measures what needs IO: the [space on the disk](crate::Server::set_disk_space), and the
//! [certificates](crate::Server::set_certificates).

pub use crate::machine::finding::Finding;
pub use crate::machine::health::{
    Certificate, CertificateRole, DiskSpace, highest_state_limit, is_changing, spare_voters,
};
