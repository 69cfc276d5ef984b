//! Checks in debug builds that each counter of a gateway equals the sum of what it counts.

use super::Gateway;
use super::access::Tier;
use super::requests::{CallKind, Loads, Purpose};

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
        assert_eq!(self.routes.len(), self.routes.count(), "follows");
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
        for (_, purpose) in self.requests.pending.iter() {
            match purpose {
                Purpose::Call(call) => match call.tier {
                    Tier::Trusted => trusted.add(&call.demand),
                    Tier::Limited => limited.add(&call.demand),
                },
                Purpose::Renewal(_) => renewals += 1,
                Purpose::Cancellation | Purpose::SharedRead(_) => {}
            }
        }

        assert_eq!(self.requests.turns(Tier::Trusted).loads, trusted, "calls of trusted clients");
        assert_eq!(self.requests.turns(Tier::Limited).loads, limited, "calls of limited clients");
        assert_eq!(self.requests.renewals, renewals, "pending renewals");
    }

    fn assert_room(&self) {
        let mut used = 0;
        let mut reserved = 0;
        for connection in self.connections.values() {
            used += connection.room.used();
            reserved += connection.room.used() - connection.room.unwritten();
        }

        // If an adapter reuses the number of a connection, a result may be counted for the other tier.
        let pooled: u64 = Tier::ALL.iter().map(|&tier| self.requests.turns(tier).pool.used()).sum();
        assert_eq!(pooled, used, "room for results");

        // A closed connection frees its room while its pops are still pending.
        let mut for_pops = 0;
        for (_, purpose) in self.requests.pending.iter() {
            if let Purpose::Call(call) = purpose
                && let CallKind::Pop(reservation) = &call.kind
            {
                for_pops += reservation.bytes;
            }
        }
        assert!(reserved <= for_pops, "{reserved} bytes are reserved for pops of {for_pops}");
    }

    fn assert_users(&self) {
        let limited =
            self.connections.values().filter_map(|connection| connection.access.limited());
        assert_eq!(self.users.connections(), limited.clone().count(), "limited connections");

        for (user, counted) in self.users.connections_by_user() {
            let connections = limited.clone().filter(|rights| rights.user == *user).count();
            assert_eq!(counted as usize, connections, "connections of a user");
        }
    }
}

const MAX_CHECKED_CONNECTIONS: usize = 64;
