//! The sessions of clients. They have separate tables, so that they never evict the session of a member, and
//! limited clients never evict that of a trusted one.
//!
//! A client closes its session when it ends. Otherwise a session is only dropped when another one opens: if it is older
//! than the lifetime of sessions, or the oldest in a full table. So the table costs the commands of members nothing.

use super::session::Session;
use super::sessions::{ClientSessions, Sessions};
use crate::config::SessionLimits;
use crate::types::{Bytes, Index, Sequence, SessionId, SetDigest};

impl Sessions {
    #[cold]
    pub(super) fn open_for_client(&mut self, index: Index, user: Option<&[u8]>) -> SessionId {
        let (used, lifetime) = (self.without_time_entries(index), self.limits.lifetime_entries);
        let clients = self.clients_mut(user.is_some());
        for _ in 0..MAX_DROPPED {
            let Some((last_used, oldest)) = clients.table.unused_for_longest() else { break };
            if used.since(last_used) > lifetime || clients.table.len() >= MAX_CLIENT_SESSIONS {
                clients.close(oldest);
            }
        }
        let id = SessionId::new(index);
        clients.settle(None);
        clients.table.add(id, Session::of_client(user, used, Sequence::new(0)));
        clients.changed = Some(id);
        id
    }

    /// Closes a session, if it is that of a client. Late copies of its commands then find none, and do not run.
    #[cold]
    pub(super) fn close_for_client(&mut self, id: SessionId) {
        for clients in &mut self.clients {
            if clients.table.get(id).is_some() {
                clients.close(id);
            }
        }
    }

    /// Adds a session from a snapshot. Returns whether it is valid.
    pub(super) fn load_for_client(&mut self, id: SessionId, session: Session) -> bool {
        let (is_unique, time_entries) = (self.get(id).is_none(), self.time_entries());
        let is_in_order = session.user.is_some() || self.clients.len() < 2;
        let clients = self.clients_mut(session.user.is_some());
        clients.settle(None);
        clients.table.set_time_entries(time_entries);
        let is_valid = is_unique && is_in_order && clients.table.load(id, session);
        clients.changed = is_valid.then_some(id);
        is_valid
    }

    fn clients_mut(&mut self, are_limited: bool) -> &mut ClientSessions {
        let limits = SessionLimits { max_sessions: MAX_CLIENT_SESSIONS, ..self.limits };
        while self.clients.len() <= usize::from(are_limited) {
            let (table, settled) = (Self::new(limits), SetDigest::default());
            self.clients.push(ClientSessions { table, settled, settled_bytes: 0, changed: None });
        }
        &mut self.clients[usize::from(are_limited)]
    }
}

impl ClientSessions {
    pub(super) fn digest(&self) -> SetDigest {
        let mut digest = self.settled;
        if let Some(id) = self.changed
            && let Some(session) = self.table.get(id)
        {
            digest.add(session.digest(id));
        }
        digest
    }

    #[inline(never)]
    pub(super) fn get_mut(all: &mut [Self], id: SessionId) -> Option<&mut Session> {
        let clients =
            all.iter_mut().find(|it| it.changed == Some(id) || it.table.get(id).is_some())?;
        clients.settle(Some(id));
        clients.table.get_mut(id)
    }

    /// Returns the session that was loaded last.
    pub(super) fn last_mut(&mut self) -> Option<&mut Session> {
        self.table.get_mut(self.changed?)
    }

    /// Returns the size of the keys and values in all kept results.
    pub(super) fn data_bytes(&self) -> u64 {
        let changed = self.changed.and_then(|id| self.table.get(id));
        self.settled_bytes + changed.map_or(0, |session| session.data_bytes)
    }

    fn close(&mut self, id: SessionId) {
        self.settle(Some(id));
        self.table.close(id);
        self.changed = None;
    }

    /// Moves the last changed session into the sums, and takes the `next` one out of them.
    pub(super) fn settle(&mut self, next: Option<SessionId>) {
        if self.changed == next {
            return;
        }

        if let Some(id) = self.changed
            && let Some(session) = self.table.get(id)
        {
            self.settled.add(session.digest(id));
            self.settled_bytes += session.data_bytes;
        }

        self.changed = next;
        if let Some(id) = next
            && let Some(session) = self.table.get(id)
        {
            self.settled.remove(session.digest(id));
            self.settled_bytes -= session.data_bytes;
        }
    }
}

impl Session {
    pub(super) fn of_client(
        user: Option<&[u8]>,
        last_used: Index,
        answered_below: Sequence,
    ) -> Self {
        let mut session = Self::new(None, last_used, answered_below);
        (session.is_of_client, session.user) = (true, user.map(Bytes::copy_from));
        session
    }
}

pub(super) const MAX_CLIENT_SESSIONS: u64 = 65_536;

/// The most sessions that are dropped when one opens.
const MAX_DROPPED: usize = 16;
