//! Checks in debug builds that each counter of a gateway equals the sum of what it counts, and that its lists
//! are complete. So all counters are zero at rest.

use super::Gateway;
use super::access::Tier;
use super::connection::{Stage, Turn};
use super::pending::{CallKind, Load, Loads, Purpose, RENEWAL_BYTES};

impl Gateway {
    /// Takes linear time, so it skips a gateway with many connections.
    pub(super) fn assert_sums(&self) {
        if self.connections.len() > MAX_CHECKED_CONNECTIONS {
            return;
        }

        self.assert_waiting_bytes();
        self.assert_pending_requests();
        self.assert_room();
        self.assert_users();
        self.assert_lists();
    }

    /// A connection that is missing from a list would wait for ever.
    fn assert_lists(&self) {
        let mut anonymous = 0;
        let mut follows = 0;
        for (id, connection) in &self.connections {
            assert_eq!(self.ids.get(&connection.number), Some(id), "the number of a connection");
            anonymous += usize::from(connection.stage < Stage::Admitted);
            follows += connection.follows.len() as u64;

            let turns = self.calls.turns(connection.access.tier());
            let inbox = &connection.inbox;
            assert!(
                inbox.calls.is_empty()
                    || turns.callers.contains(id)
                    || turns.pool.poppers.contains(id),
                "calls wait without a turn"
            );
            assert!(
                inbox.reads.is_empty()
                    || turns.readers.contains(id)
                    || turns.pool.readers.contains(id),
                "reads wait without a turn"
            );
            assert!(
                (connection.turn == Turn::Never && !connection.queue.is_sending())
                    || connection.writing_since.is_some()
                    || connection.link.sender.has_waiting()
                    || self.due.contains(id)
                    || self.batch.connections.contains(id)
                    || self.batch.on_slow_links.contains(id),
                "an update waits without a turn"
            );

            let link = &connection.link;
            let can_send =
                link.sender.has_waiting() && link.sender.unacknowledged_since().is_none();
            assert!(
                !(can_send || link.has_overtaking())
                    || connection.writing_since.is_some()
                    || self.due.contains(id),
                "a frame waits without a turn"
            );
        }

        assert_eq!(self.ids.len(), self.connections.len(), "numbers of connections");
        assert_eq!(self.anonymous.len(), anonymous, "anonymous connections");
        assert_eq!(self.routes.len(), self.routes.count(), "follows");
        // A trusted client may resume with the same follow twice.
        assert!(self.routes.len() <= follows, "routes outlast their follows");
        for (lease, id) in &self.owners {
            let owned = self.connections.get(id).and_then(|connection| connection.lease);
            assert_eq!(owned, Some(*lease), "the owner of a lease");
        }
    }

    fn assert_waiting_bytes(&self) {
        let mut waiting_bytes = 0;
        for connection in self.connections.values() {
            waiting_bytes += connection.queue.share();

            let inbox = &connection.inbox;
            let calls: u64 = inbox.calls.iter().map(|call| call.request.demand().bytes).sum();
            let reads: u64 = inbox.reads.iter().map(|read| read.query.size()).sum();
            assert_eq!(inbox.bytes, calls + reads, "bytes in an inbox");
        }
        assert_eq!(self.status.waiting_bytes, waiting_bytes, "bytes that wait for clients");
    }

    fn assert_pending_requests(&self) {
        let mut trusted = Loads::default();
        let mut limited = Loads::default();
        let mut renewals = 0;
        let mut shared_reads = 0;
        let mut total = Load::default();
        for (_, purpose) in self.calls.pending.iter() {
            total.requests += 1;
            match purpose {
                Purpose::Call(call) => {
                    total.bytes += call.demand.bytes;
                    match call.tier {
                        Tier::Trusted => trusted.add(&call.demand),
                        Tier::Limited => limited.add(&call.demand),
                    }
                }
                Purpose::Renewal(_) => {
                    total.bytes += RENEWAL_BYTES;
                    renewals += 1;
                }
                Purpose::SharedRead(_) => shared_reads += 1,
                Purpose::Cancellation | Purpose::Subscription(_) => {}
            }
        }

        assert_eq!(self.calls.load(), total, "the load of the node");
        assert_eq!(u64::from(self.calls.is_reading), shared_reads, "shared reads");
        assert_eq!(self.calls.turns(Tier::Trusted).loads, trusted, "calls of trusted clients");
        assert_eq!(self.calls.turns(Tier::Limited).loads, limited, "calls of limited clients");
        assert_eq!(self.calls.renewals, renewals, "pending renewals");
    }

    fn assert_room(&self) {
        for tier in Tier::ALL {
            let of_tier =
                self.connections.values().filter(|connection| connection.access.tier() == tier);
            let used: u64 = of_tier.map(|connection| connection.room.used()).sum();
            assert_eq!(self.calls.turns(tier).pool.used(), used, "room for results");
        }

        let mut reserved = 0;
        for connection in self.connections.values() {
            reserved += connection.room.used() - connection.room.unwritten();
            assert!(
                connection.room.unwritten() == 0
                    || connection.queue.bytes() > 0
                    || connection.is_sending()
                    || connection.writing_since.is_some(),
                "written results take room"
            );
        }

        // A closed connection frees its room while its pops are still pending.
        let mut for_pops = 0;
        for (_, purpose) in self.calls.pending.iter() {
            if let Purpose::Call(call) = purpose
                && let CallKind::Pop(reservation) = &call.kind
                && self.connections.contains_key(&call.connection)
            {
                for_pops += reservation.bytes;
            }
        }
        assert_eq!(reserved, for_pops, "room for pops");
    }

    fn assert_users(&self) {
        let limited =
            self.connections.values().filter_map(|connection| connection.access.limited());
        assert_eq!(self.users.connections(), limited.count(), "limited connections");

        for (name, user) in self.users.iter() {
            let mut connections = 0;
            let mut backlog_bytes = 0;
            for (id, connection) in &self.connections {
                if connection.access.limited().is_some_and(|rights| rights.user == *name) {
                    connections += 1;
                    backlog_bytes += connection.inbox.backlog_bytes();
                    assert_eq!(
                        user.callers.contains(id),
                        !connection.inbox.backlog.is_empty(),
                        "a backlog has a turn"
                    );
                }
            }
            assert_eq!(user.connections, connections, "connections of a user");
            assert_eq!(user.backlog_bytes, backlog_bytes, "backlogs of a user");
        }
    }
}

const MAX_CHECKED_CONNECTIONS: usize = 64;
