//! The parts of a server.

pub(crate) mod clients;
pub(crate) mod finding;
pub(crate) mod health;
pub(crate) mod identity;
pub(crate) mod io;
pub(crate) mod lobby;
pub(crate) mod members;
pub(crate) mod network;
pub(crate) mod problems;
pub(crate) mod running;
pub(crate) mod start;
pub(crate) mod storage;
