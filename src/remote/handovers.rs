//! Lets a leader without the store of a map hand over, until a voter with that store leads.
//!
//! A node does not know the stores of the others. So it tries each voter once, and again after that voter's restart.
//! If no voter has all the stores, the leadership therefore comes to rest. A transfer can fail, so the node forgets its
//! attempts after a time. That time doubles whenever they were all in vain.

use alloc::vec::Vec;

use crate::config::Config;
use crate::raft::Raft;
use crate::types::Identity;

#[derive(Debug)]
pub(super) struct Handovers {
    tried: Vec<Identity>,
    /// How long it remembers them after the last one.
    memory: u64,
    forgets_at: u64,
    /// Whether it has lacked a store, and has had no voter left to try.
    is_exhausted: bool,
}

/// As a multiple of the patience with a store.
const FIRST_MEMORY: u64 = 4;

impl Handovers {
    pub(super) fn new(config: &Config) -> Self {
        let memory = config.store_patience().saturating_mul(FIRST_MEMORY);
        Self { tried: Vec::new(), memory, forgets_at: 0, is_exhausted: false }
    }

    pub(super) fn on_missing_store(&mut self, raft: &mut Raft, now: u64) {
        if raft.transferring_to().is_some() {
            return;
        }
        if now >= self.forgets_at {
            if self.is_exhausted && !self.tried.is_empty() {
                self.memory = self.memory.saturating_mul(2);
            }
            self.tried.clear();
        }

        let successor = raft.hand_over_to(|voter| !self.tried.contains(&voter));
        self.is_exhausted = successor.is_none();
        if let Some(successor) = successor {
            self.tried.push(successor);
            self.forgets_at = now.saturating_add(self.memory);
        }
    }
}
