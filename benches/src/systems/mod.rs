//! The systems that are compared. Each runs three nodes in one thread, and applies every write to a
//! map on all three.
//!
//! `hamok.rs`, `omnipaxos.rs` and `raft_rs.rs` each have one system.

mod hamok;
mod omnipaxos;
mod raft_rs;

use std::fmt;

use clap::ValueEnum;

pub(crate) use self::hamok::HamokGroup;
pub(crate) use self::omnipaxos::OmniPaxosGroup;
pub(crate) use self::raft_rs::RaftGroup;

/// A group of three nodes.
pub(crate) trait Group {
    /// Requests a write from the leader.
    fn write(&mut self, key: u64, value: &[u8]);

    /// Lets each node process everything that has arrived, and delivers what it sends.
    fn turn(&mut self);

    /// Returns the number of writes that the leader has applied and answered.
    fn completed(&self) -> u64;

    /// Returns whether node `at` has applied as many writes, and its value of a key.
    fn state(&self, at: usize, writes: u64, key: u64) -> (bool, Option<Vec<u8>>);
}

/// A compared system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum System {
    Hamok,
    RaftRs,
    Omnipaxos,
}

/// How messages travel between the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Transport {
    /// As values in memory.
    Structs,
    /// Encoded and decoded.
    Wire,
}

impl System {
    pub(crate) const ALL: [Self; 3] = [Self::Hamok, Self::RaftRs, Self::Omnipaxos];

    pub(crate) fn start(self, transport: Transport) -> Box<dyn Group> {
        match self {
            Self::Hamok => Box::new(HamokGroup::new(transport)),
            Self::RaftRs => Box::new(RaftGroup::new(transport)),
            Self::Omnipaxos => Box::new(OmniPaxosGroup::new(transport)),
        }
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Hamok => "hamok",
            Self::RaftRs => "raft-rs",
            Self::Omnipaxos => "omnipaxos",
        })
    }
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Structs => "structs",
            Self::Wire => "wire",
        })
    }
}

/// The number of nodes.
const NODES: u64 = 3;
