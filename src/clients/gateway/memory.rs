//! Bounds the memory that limited clients hold by reading slowly.
//!
//! An update is *overdue* once it has taken longer than a lease. That is normal on a slow link, so it ends no connection.
//!
//! - Contents keep an old version of their whole collection in memory, even for a small prefix. If that version is larger
//!   than what may wait for the client, the rest of overdue contents is copied.
//! - Each user has a *share* of memory. While memory is short, the users above their shares lose connections.

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::Gateway;
use super::connection::Connection;
use super::work::STEP_WORK;
use crate::clients::ids::ConnectionId;
use crate::clients::rights::UserLimits;
use crate::node::Serving;
use crate::protocol::Goodbye;
use crate::types::{Bytes, SortedMap};

/// A limited connection that holds memory.
struct Holder {
    id: ConnectionId,
    user: Bytes,
    /// The share of its user.
    share: u64,
    bytes: u64,
    is_overdue: bool,
}

impl Gateway {
    /// Runs at each sweep, and after work that may have taken much memory.
    pub(super) fn limit_memory(&mut self, node: &Serving<'_>) {
        self.next_memory_check = self.work.bytes + CHECK_BYTES;
        let mut holders = self.measure_memory(node);

        // From the first limit on, large reads wait. Slow readers could prolong that for minutes.
        let limit_if_overdue = self.settings.max_total_waiting_bytes / 8 * 3;
        let limit = self.settings.max_total_waiting_bytes / 2;
        let mut total: u64 = holders.iter().map(|holder| holder.bytes).sum();
        if total <= limit_if_overdue {
            return;
        }

        let mut by_user: SortedMap<Bytes, u64> = SortedMap::new();
        for holder in &holders {
            *by_user.entry(holder.user.clone()).or_default() += holder.bytes;
        }
        holders.sort_by_key(|holder| Reverse((by_user.get(&holder.user).copied(), holder.bytes)));

        for holder in holders {
            let of_user = by_user.get_mut(&holder.user).expect("it was just counted");
            let is_short = total > if holder.is_overdue { limit_if_overdue } else { limit };
            if is_short && *of_user > holder.share {
                *of_user -= holder.bytes;
                total -= holder.bytes;
                self.close(holder.id, Goodbye::TooSlow);
            }
        }
    }

    /// Copies overdue contents, within the budget of a step.
    pub(super) fn copy_contents(&mut self) {
        let end = self.work.total() + STEP_WORK;
        while self.work.total() < end
            && let Some(id) = self.copiers.pop()
        {
            let Some(connection) = self.connections.get_mut(&id) else { continue };

            self.status.waiting_bytes -= connection.queue.share();
            if let Some(work) = connection.queue.copy_contents(&mut self.buffer) {
                self.work.bytes += work as u64;
                self.copiers.push(id);
            }
            self.status.waiting_bytes += connection.queue.share();
        }
    }

    /// Also lists the connections whose contents must be copied.
    fn measure_memory(&mut self, node: &Serving<'_>) -> Vec<Holder> {
        self.copiers.clear();
        let mut holders = Vec::new();
        if self.users.connections() == 0 {
            return holders;
        }

        for (&id, connection) in &self.connections {
            let Some(rights) = connection.access.limited() else { continue };
            let is_overdue = connection.is_sending()
                && connection.sealed_at + self.settings.lease_time < self.now;

            let mut bytes = held_bytes(connection);
            if is_overdue {
                let pinned = connection.queue.pinned_bytes(node.state.directory());
                if pinned > rights.limits.waiting_bytes.into() {
                    self.copiers.push(id);
                } else {
                    bytes += pinned;
                }
            }

            if bytes > 0 {
                let share = share(&rights.limits);
                holders.push(Holder { id, user: rights.user.clone(), share, bytes, is_overdue });
            }
        }
        holders
    }
}

fn held_bytes(connection: &Connection) -> u64 {
    let is_writing = connection.is_sending() || connection.writing_since.is_some();
    let frame = if is_writing { connection.link.frame_bytes } else { 0 };
    // The results of an update keep their room until all of it is written.
    let outgoing = connection.room.unwritten().max(connection.queue.share() + frame);

    let prefixes: u64 = connection.follow_calls.iter().map(|call| call.follow.size()).sum();
    outgoing + connection.inbox.bytes + prefixes
}

/// Returns what may wait for an eighth of the connections of a user, and at least for two.
fn share(limits: &UserLimits) -> u64 {
    u64::from(limits.waiting_bytes) * u64::from(limits.connections / 8).max(2)
}

const CHECK_BYTES: u64 = 16 << 20;
