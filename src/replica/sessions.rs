//! Client sessions, which store the replies to executed commands (Raft thesis §6.3).
//!
//! Each command has a sequence number in its session. `duplicates.rs` looks up the reply if the
//! command is sent again. Three limits bound the memory: the window of sequence numbers, the bytes
//! of stored replies, and the number of log entries after which an unused session expires.
//! `kept_results.rs` has further limits for the results of clients.

use alloc::vec::Vec;

use super::session::{Session, StoredReply, StoredResult};
use crate::commands::Answer;
use crate::config::SessionLimits;
use crate::interface::CommandId;
use crate::tables::Discarded;
use crate::types::{Identity, Index, NodeId, Sequence, SessionId, SetDigest, SortedMap, SortedSet};

/// All open sessions.
#[derive(Debug)]
pub(super) struct Sessions {
    pub(super) limits: SessionLimits,
    /// The number of log entries with time. They do not bring the end of a session nearer.
    time_entries: u64,
    pub(super) open: SortedMap<SessionId, Session>,
    frozen: Option<Frozen>,
    /// Closed sessions, whose replies are freed in later steps.
    closed: Vec<Session>,
    /// All open sessions, by a time when each was used. Updated only when a session seems to be
    /// the one that is unused for longest.
    by_last_use: SortedSet<(Index, SessionId)>,
    /// The session that each node has opened for itself, with the life of the node that opened it.
    by_node: SortedMap<NodeId, (Identity, SessionId)>,
    /// The sessions of trusted clients, and then those of limited ones. Empty until a client opens one.
    pub(super) clients: Vec<ClientSessions>,
    /// Whether the format version of the group has the rules of `kept_results.rs`.
    pub(super) limits_results: bool,
}

/// The frozen sessions that were not returned yet.
#[derive(Debug)]
struct Frozen {
    /// The lowest id that was not returned.
    next: SessionId,
    /// Sessions from this id on were opened later.
    end: SessionId,
    /// The sessions that have changed since, as they were.
    changed: SortedMap<SessionId, Session>,
}

/// The result of opening a session for a process run of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OpenResult {
    Opened(SessionId),
    /// A later process run of the same incarnation has a session.
    Superseded,
}

/// `client_sessions.rs` has its rules.
#[derive(Debug)]
pub(super) struct ClientSessions {
    pub(super) table: Sessions,
    /// The digests of all sessions but `changed`. There are too many to compute them for each status.
    pub(super) settled: SetDigest,
    /// The sum of [`Session::data_bytes`] for the same sessions.
    pub(super) settled_bytes: u64,
    pub(super) changed: Option<SessionId>,
}

impl Sessions {
    pub(super) fn new(limits: SessionLimits) -> Self {
        Self {
            limits,
            time_entries: 0,
            open: SortedMap::new(),
            frozen: None,
            closed: Vec::new(),
            by_last_use: SortedSet::new(),
            by_node: SortedMap::new(),
            clients: Vec::new(),
            limits_results: false,
        }
    }

    pub(super) fn set_limits(&mut self, limits: SessionLimits) {
        self.limits = SessionLimits { window: limits.window.min(MAX_WINDOW), ..limits };
    }

    pub(super) fn limits(&self) -> SessionLimits {
        self.limits
    }

    pub(super) fn len(&self) -> u64 {
        self.open.len() as u64
    }

    /// Counts a log entry with time.
    pub(super) fn on_time_entry(&mut self) {
        self.time_entries += 1;
    }

    pub(super) fn time_entries(&self) -> u64 {
        self.time_entries
    }

    pub(super) fn set_time_entries(&mut self, time_entries: u64) {
        self.time_entries = time_entries;
    }

    /// Returns the index of an entry if entries with time had none.
    pub(super) fn without_time_entries(&self, index: Index) -> Index {
        Index::new(index.get().saturating_sub(self.time_entries))
    }

    /// Returns the size of all stored replies. O(n) for *n* sessions.
    pub(super) fn reply_bytes(&self) -> u64 {
        let of_clients: u64 = self.clients.iter().map(|it| it.table.reply_bytes()).sum();
        self.open.values().map(|session| session.reply_bytes).sum::<u64>() + of_clients
    }

    /// Returns a digest of all sessions. O(n) for *n* sessions.
    pub(super) fn digest(&self) -> u64 {
        let mut digest = SetDigest::default();
        self.clients.iter().for_each(|it| digest.merge(it.digest()));
        self.open.iter().for_each(|(id, session)| digest.add(session.digest(*id)));
        digest.get()
    }

    /// Closes the sessions that are unused for too long at `index`. Returns them.
    ///
    /// An entry uses one session and may open another, so each entry lets at most two sessions
    /// expire.
    pub(super) fn expire(&mut self, index: Index) -> Vec<SessionId> {
        let mut dropped = Vec::new();
        while self.may_expire(index)
            && let Some((last_used, oldest)) = self.unused_for_longest()
            && self.without_time_entries(index).since(last_used) > self.limits.lifetime_entries
        {
            self.close(oldest);
            dropped.push(oldest);
        }
        dropped
    }

    /// Returns false if no session expires at `index`.
    #[inline]
    pub(super) fn may_expire(&self, index: Index) -> bool {
        let index = self.without_time_entries(index);
        self.by_last_use
            .first()
            .is_some_and(|(used, _)| index.since(*used) > self.limits.lifetime_entries)
    }

    /// Returns the session that is unused for longest, and when it was used.
    pub(super) fn unused_for_longest(&mut self) -> Option<(Index, SessionId)> {
        loop {
            let first = *self.by_last_use.first()?;
            let session = self.open.get_mut(&first.1).expect("indexed sessions are open");
            if session.last_used == first.0 {
                return Some(first);
            }
            session.listed_at = session.last_used;
            self.by_last_use.remove(&first);
            self.by_last_use.insert((session.listed_at, first.1));
        }
    }

    /// Opens the session of one process run of a node, or returns the open one.
    ///
    /// The session of an earlier process run is closed, which also rejects its commands that are
    /// still in flight. Incarnations are ordered only by the log.
    pub(super) fn open_for_node(
        &mut self,
        index: Index,
        owner: Identity,
        dropped: &mut Vec<SessionId>,
    ) -> OpenResult {
        if let Some(&(holder, session)) = self.by_node.get(&owner.peer.id) {
            if holder == owner {
                let used = self.without_time_entries(index);
                if let Some(session) = self.get_mut(session) {
                    session.last_used = used;
                }
                return OpenResult::Opened(session);
            }
            if holder.peer == owner.peer && holder.life > owner.life {
                return OpenResult::Superseded;
            }
            self.close(session);
            dropped.push(session);
        }
        OpenResult::Opened(self.open(index, Some(owner), dropped))
    }

    /// Opens a session. If there are too many, evicts the one that is unused for longest.
    pub(super) fn open(
        &mut self,
        index: Index,
        owner: Option<Identity>,
        dropped: &mut Vec<SessionId>,
    ) -> SessionId {
        while self.len() >= self.limits.max_sessions
            && let Some((_, oldest)) = self.unused_for_longest()
        {
            self.close(oldest);
            dropped.push(oldest);
        }
        let id = SessionId::new(index);
        let used = self.without_time_entries(index);
        self.add(id, Session::new(owner, used, Sequence::new(0)));
        id
    }

    pub(super) fn get(&self, session: SessionId) -> Option<&Session> {
        let of_client = || self.clients.iter().find_map(|it| it.table.open.get(&session));
        self.open.get(&session).or_else(of_client)
    }

    /// Returns an open session, to change it.
    #[inline(always)]
    pub(super) fn get_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        let Some(session) = self.open.get_mut(&id) else {
            return ClientSessions::get_mut(&mut self.clients, id);
        };
        if let Some(frozen) = &mut self.frozen {
            frozen.preserve(id, session);
        }
        Some(session)
    }

    /// Returns the session of this process run.
    pub(super) fn session_of(&self, owner: Identity) -> Option<SessionId> {
        let &(holder, session) = self.by_node.get(&owner.peer.id)?;
        (holder == owner).then_some(session)
    }

    /// Stores the reply to a command, unless its session is closed: opening a session may evict the
    /// session that executes the command.
    #[inline(always)]
    pub(super) fn store_reply(&mut self, command: CommandId, index: Index, result: StoredResult) {
        let mut max_bytes = self.limits.max_reply_bytes;
        let limits_results = self.limits_results;
        let Some(session) = self.get_mut(command.session) else { return };
        let has_result_limits = session.is_of_client && limits_results;
        if session.user.is_some() {
            max_bytes = max_bytes.min(USER_REPLY_BYTES);
        }

        session.store(command.sequence, StoredReply::new(index, result));
        if session.reply_bytes > max_bytes {
            if has_result_limits {
                session.drop_by_rank(command, max_bytes);
            }
            session.drop_lowest(max_bytes);
        }

        if has_result_limits {
            self.limit_client_results();
        }
    }

    /// Stores the result of a queued operation, if its session still expects it.
    pub(super) fn complete_queued(&mut self, command: CommandId, operation: Index, answer: Answer) {
        if self.queued_operation_of(command) == Some(operation) {
            self.store_reply(command, operation, StoredResult::Answer(answer));
        }
    }

    /// Frees replies of closed sessions, reducing `budget` by their weight. Returns whether any are
    /// left.
    #[inline]
    pub(super) fn free_closed(&mut self, budget: &mut u64) -> bool {
        // Every step asks, and mostly there are none.
        (!self.closed.is_empty() || !self.clients.is_empty()) && self.free_some(budget)
    }

    #[inline(never)]
    fn free_some(&mut self, budget: &mut u64) -> bool {
        while *budget > 0
            && let Some(session) = self.closed.last_mut()
        {
            match session.free_last() {
                Some(weight) => *budget = budget.saturating_sub(weight),
                None => drop(self.closed.pop()),
            }
        }
        !self.closed.is_empty()
            || self.clients.iter_mut().any(|clients| clients.table.free_closed(budget))
    }

    pub(super) fn discard(mut self, discarded: &mut Discarded) {
        self.unfreeze();
        for clients in self.clients {
            clients.table.discard(discarded);
        }
        let sessions = self.open.into_values().chain(self.closed);
        discarded.add_costs(
            sessions.flat_map(|mut session| {
                core::iter::from_fn(move || session.free_last()).chain([1])
            }),
        );
        discarded.add(self.by_last_use);
        discarded.add(self.by_node);
    }

    /// Freezes the current state for [`next_frozen`](Self::next_frozen). O(1).
    ///
    /// # Panics
    /// If the sessions are frozen.
    pub(super) fn freeze(&mut self) {
        assert!(self.frozen.is_none(), "the sessions are already frozen");
        self.clients.iter_mut().for_each(|it| it.table.freeze());
        let last = self.open.last().map(|(id, _)| id.opened_at());
        self.frozen = Some(Frozen {
            next: SessionId::new(Index::ZERO),
            end: SessionId::new(last.unwrap_or_default().next()),
            changed: SortedMap::new(),
        });
    }

    /// Returns the next frozen session, ordered by id.
    pub(super) fn next_frozen(&mut self) -> Option<(SessionId, Session)> {
        let own = self.next_own_frozen();
        own.or_else(|| self.clients.iter_mut().find_map(|it| it.table.next_own_frozen()))
    }

    fn next_own_frozen(&mut self) -> Option<(SessionId, Session)> {
        let frozen = self.frozen.as_mut()?;
        let unchanged = self.open.range(&frozen.next..).next();
        let unchanged = unchanged.filter(|(id, _)| **id < frozen.end);
        let changed = frozen.changed.first().map(|(id, _)| *id);
        let (id, session) = match unchanged {
            Some((id, session)) if changed.is_none_or(|changed| *id < changed) => {
                (*id, session.clone())
            }
            Some(_) | None => frozen.changed.pop_first()?,
        };
        frozen.next = SessionId::new(id.opened_at().next());
        Some((id, session))
    }

    pub(super) fn unfreeze(&mut self) {
        self.clients.iter_mut().for_each(|it| it.table.unfreeze());
        let changed = self.frozen.take().map(|frozen| frozen.changed);
        self.closed.extend(changed.into_iter().flat_map(SortedMap::into_values));
    }

    /// Adds a session from a snapshot, which contains them ordered by id. Returns whether it is
    /// valid.
    #[must_use]
    pub(super) fn load(&mut self, id: SessionId, session: Session) -> bool {
        let has_room = self.len() < self.limits.max_sessions.max(1);
        let is_next =
            self.clients.is_empty() && self.open.last().is_none_or(|(last, _)| *last < id);
        let is_only_of_node =
            session.owner.is_none_or(|owner| !self.by_node.contains_key(&owner.peer.id));
        let is_used = session.last_used >= self.without_time_entries(id.opened_at());
        let is_valid = has_room && is_next && is_only_of_node && is_used;
        if is_valid {
            self.add(id, session);
        }
        is_valid
    }

    /// Adds an executed command to the session that was loaded last, ordered by sequence number.
    /// Its reply is `None` if it was dropped. Returns whether it is valid.
    #[must_use]
    pub(super) fn load_executed(&mut self, sequence: Sequence, reply: Option<StoredReply>) -> bool {
        let SessionLimits { window, max_reply_bytes, .. } = self.limits;
        let last = match self.clients.last_mut() {
            Some(clients) => clients.last_mut(),
            None => self.open.last_mut().map(|(_, session)| session),
        };
        let Some(session) = last else { return false };
        let bytes = reply.as_ref().map_or(0, StoredReply::size);
        let is_valid = (session.end()..Sequence::MAX).contains(&sequence)
            && sequence.get() - session.answered_below().get() < window
            && session.reply_bytes().saturating_add(bytes) <= max_reply_bytes;
        if is_valid {
            match reply {
                Some(reply) => session.store(sequence, reply),
                None => session.store_forgotten(sequence),
            }
        }
        is_valid
    }

    pub(super) fn add(&mut self, id: SessionId, session: Session) {
        self.by_last_use.insert((session.listed_at, id));
        if let Some(owner) = session.owner {
            self.by_node.insert(owner.peer.id, (owner, id));
        }
        let before = self.open.insert(id, session);
        assert!(before.is_none(), "session {id} exists already");
    }

    pub(super) fn close(&mut self, id: SessionId) {
        let session = self.open.remove(&id).expect("indexed sessions are open");
        if let Some(frozen) = &mut self.frozen {
            frozen.preserve(id, &session);
        }
        self.by_last_use.remove(&(session.listed_at, id));
        if let Some(owner) = session.owner {
            self.by_node.remove(&owner.peer.id);
        }
        self.closed.push(session);
    }
}

impl Frozen {
    /// Saves a session before its first change.
    #[cold]
    fn preserve(&mut self, id: SessionId, session: &Session) {
        if (self.next..self.end).contains(&id) && !self.changed.contains_key(&id) {
            self.changed.insert(id, session.clone());
        }
    }
}

/// The largest window. A session takes memory for each number up to the highest one it has executed.
const MAX_WINDOW: u64 = 1 << 16;
/// The most bytes of results in the session of a limited client.
const USER_REPLY_BYTES: u64 = 4 << 10;

#[cfg(test)]
impl Sessions {
    /// Asserts that the indexes are consistent with the sessions, and that the limits hold.
    pub(super) fn check(&self) {
        for (id, session) in &self.open {
            session.check(self.limits.window, self.limits.max_reply_bytes);
            assert!(session.listed_at <= session.last_used, "{id}");
            assert!(self.by_last_use.contains(&(session.listed_at, *id)), "{id}");
            let own = session.owner.map(|owner| (owner.peer.id, (owner, *id)));
            assert!(own.is_none_or(|(node, it)| self.by_node.get(&node) == Some(&it)), "{id}");
        }
        assert_eq!(self.by_last_use.len() as u64, self.len());
        let with_owner = self.open.values().filter(|session| session.owner.is_some());
        assert_eq!(self.by_node.len(), with_owner.count());
        assert!(self.len() <= self.limits.max_sessions.max(1));
    }
}

#[cfg(test)]
mod tests {
    use super::super::duplicates::CommandCheck;
    use super::*;
    use crate::commands::AnswerData;
    use crate::commands::Refusal;
    use crate::interface::{Outcome, Unknown};
    use crate::tables::testing::Draws;
    use crate::types::{Incarnation, Life, Peer};

    fn limits(max_sessions: u64, window: u64, reply_bytes: u64, lifetime: u64) -> SessionLimits {
        SessionLimits {
            max_sessions,
            window,
            max_reply_bytes: reply_bytes,
            lifetime_entries: lifetime,
        }
    }

    fn sessions_with_ample_limits() -> Sessions {
        Sessions::new(limits(8, 10, 1000, 1000))
    }

    fn owner(id: u64, incarnation: u64, life: u32) -> Identity {
        let incarnation = Incarnation::new(incarnation);
        Identity { peer: Peer { id: NodeId::new(id), incarnation }, life: Life::new(life) }
    }

    fn session(index: u64) -> SessionId {
        SessionId::new(Index::new(index))
    }

    fn command(opened: u64, sequence: u64, answered_below: u64) -> CommandId {
        CommandId {
            session: session(opened),
            sequence: Sequence::new(sequence),
            answered_below: Sequence::new(answered_below),
        }
    }

    /// Executes a command that returns its own index.
    fn run(sessions: &mut Sessions, index: u64, command: CommandId) -> CommandCheck {
        let check =
            sessions.begin_command(Index::new(index), command, crate::replica::rules::Rules::of(1));
        if check == CommandCheck::Execute {
            let answer = Answer(AnswerData::Count(index));
            sessions.store_reply(command, Index::new(index), StoredResult::Answer(answer));
        }
        sessions.check();
        check
    }

    fn duplicate_of(index: u64) -> CommandCheck {
        let answer = Answer(AnswerData::Count(index));
        let outcome = Outcome::Done { index: Index::new(index), answer };
        CommandCheck::Reply { outcome, duplicate: true }
    }

    fn forgotten_result() -> CommandCheck {
        let outcome = Outcome::Unknown(Unknown::ResultUnavailable);
        CommandCheck::Reply { outcome, duplicate: true }
    }

    fn expired() -> CommandCheck {
        let outcome = Outcome::Unknown(Unknown::SessionExpired);
        CommandCheck::Reply { outcome, duplicate: false }
    }

    fn refused(index: u64, window: u64) -> CommandCheck {
        let reason = Refusal::OutsideWindow { window };
        let outcome = Outcome::Refused { index: Index::new(index), reason };
        CommandCheck::Reply { outcome, duplicate: false }
    }

    /// Otherwise one command with a high number would take as much memory as the numbers before it.
    #[test]
    fn the_window_has_an_upper_limit() {
        let mut sessions = Sessions::new(SessionLimits::default());
        sessions.set_limits(SessionLimits { window: 1 << 40, ..SessionLimits::default() });
        assert_eq!(sessions.limits().window, 65_536);
    }

    #[test]
    fn a_command_is_executed_once_and_duplicates_return_the_first_result() {
        let mut sessions = sessions_with_ample_limits();
        sessions.open(Index::new(1), None, &mut Vec::new());
        let script = [
            (command(1, 0, 0), CommandCheck::Execute),
            (command(1, 0, 0), duplicate_of(2)),
            (command(1, 2, 0), CommandCheck::Execute),
            (command(1, 1, 0), CommandCheck::Execute),
            (command(1, 2, 0), duplicate_of(4)),
            (command(1, 1, 1), duplicate_of(5)),
            (command(1, 0, 0), forgotten_result()),
            (command(1, 3, 3), CommandCheck::Execute),
            (command(1, 2, 0), forgotten_result()),
            // A delayed copy does not lower `answered_below` again.
            (command(1, 3, 0), duplicate_of(9)),
            (command(1, 1, 0), forgotten_result()),
            // Number 8 was never executed, but is below `answered_below`.
            (command(1, 9, 9), CommandCheck::Execute),
            (command(1, 8, 3), forgotten_result()),
        ];
        for (index, (command, check)) in (2..).zip(script) {
            assert_eq!(run(&mut sessions, index, command), check, "{index}: {command:?}");
        }
    }

    #[test]
    fn commands_outside_the_window_are_refused_without_changes() {
        let mut sessions = sessions_with_ample_limits();
        sessions.open(Index::new(1), None, &mut Vec::new());
        run(&mut sessions, 2, command(1, 0, 0));
        let before = sessions.digest();
        for outside in [
            command(1, 10, 0),
            command(1, 4, 5),
            command(1, Sequence::MAX.get(), 0),
            command(1, 0, Sequence::MAX.get()),
            command(7, 10, 0),
        ] {
            assert_eq!(run(&mut sessions, 3, outside), refused(3, 10), "{outside:?}");
            assert_eq!(sessions.digest(), before, "{outside:?}");
        }
        assert_eq!(run(&mut sessions, 4, command(1, 9, 0)), CommandCheck::Execute);
        assert_eq!(run(&mut sessions, 5, command(1, 0, 0)), duplicate_of(2));
    }

    #[test]
    fn stored_replies_are_bounded_and_the_lowest_numbers_are_forgotten_first() {
        // Each reply has a size of 16 bytes, so two fit.
        let mut sessions = Sessions::new(limits(8, 10, 40, 1000));
        sessions.open(Index::new(1), None, &mut Vec::new());
        let script = [
            (command(1, 0, 0), CommandCheck::Execute),
            (command(1, 1, 0), CommandCheck::Execute),
            (command(1, 0, 0), duplicate_of(2)),
            (command(1, 3, 0), CommandCheck::Execute),
            (command(1, 0, 0), forgotten_result()),
            (command(1, 1, 0), duplicate_of(3)),
            // The lowest of the three is the new one.
            (command(1, 2, 0), CommandCheck::Execute),
            (command(1, 1, 0), forgotten_result()),
            (command(1, 2, 0), duplicate_of(8)),
            (command(1, 3, 0), duplicate_of(5)),
        ];
        for (index, (command, check)) in (2..).zip(script) {
            assert_eq!(run(&mut sessions, index, command), check, "{index}: {command:?}");
        }
        assert_eq!(sessions.get(session(1)).map(Session::reply_bytes), Some(32));
        run(&mut sessions, 12, command(1, 9, 9));
        assert_eq!(sessions.get(session(1)).map(Session::reply_bytes), Some(16));
    }

    #[test]
    fn a_reply_that_exceeds_the_limit_is_forgotten_at_once() {
        let mut sessions = Sessions::new(limits(8, 10, 15, 1000));
        sessions.open(Index::new(1), None, &mut Vec::new());
        assert_eq!(run(&mut sessions, 2, command(1, 0, 0)), CommandCheck::Execute);
        assert_eq!(run(&mut sessions, 3, command(1, 0, 0)), forgotten_result());
    }

    #[test]
    fn an_unused_session_expires_after_a_number_of_entries() {
        let mut sessions = Sessions::new(limits(8, 10, 1000, 5));
        sessions.open(Index::new(1), None, &mut Vec::new());
        sessions.open(Index::new(2), None, &mut Vec::new());
        assert_eq!(sessions.expire(Index::new(6)), []);
        // Duplicates count as use, refused commands do not.
        run(&mut sessions, 6, command(1, 10, 0));
        run(&mut sessions, 6, command(2, 0, 0));
        assert_eq!(sessions.expire(Index::new(7)), [session(1)]);
        run(&mut sessions, 8, command(2, 0, 0));
        assert_eq!(sessions.expire(Index::new(13)), []);
        assert_eq!(sessions.expire(Index::new(14)), [session(2)]);
        assert_eq!(sessions.len(), 0);
        assert_eq!(run(&mut sessions, 14, command(2, 1, 0)), expired());
        assert_eq!(sessions.digest(), SetDigest::default().get());
        assert!(sessions.by_last_use.is_empty());
    }

    #[test]
    fn the_session_unused_for_longest_is_evicted() {
        let mut sessions = Sessions::new(limits(2, 10, 1000, 1000));
        let mut dropped = Vec::new();
        sessions.open(Index::new(1), None, &mut dropped);
        sessions.open(Index::new(2), None, &mut dropped);
        run(&mut sessions, 3, command(1, 0, 0));
        sessions.open(Index::new(4), None, &mut dropped);
        assert_eq!(dropped, [session(2)]);
        assert_eq!(sessions.len(), 2);
        assert_eq!(run(&mut sessions, 5, command(2, 0, 0)), expired());
        assert_eq!(run(&mut sessions, 6, command(1, 0, 0)), duplicate_of(3));
    }

    #[test]
    fn opening_a_session_closes_those_of_earlier_process_runs() {
        let mut sessions = sessions_with_ample_limits();
        let script = [
            (owner(7, 1, 1), OpenResult::Opened(session(1))),
            (owner(7, 1, 1), OpenResult::Opened(session(1))),
            (owner(8, 1, 1), OpenResult::Opened(session(3))),
            (owner(7, 1, 2), OpenResult::Opened(session(4))),
            (owner(7, 1, 1), OpenResult::Superseded),
            (owner(7, 2, 1), OpenResult::Opened(session(6))),
            (owner(7, 2, 1), OpenResult::Opened(session(6))),
        ];
        let mut dropped = Vec::new();
        for (index, (owner, result)) in (1..).zip(script) {
            let opened = sessions.open_for_node(Index::new(index), owner, &mut dropped);
            assert_eq!(opened, result, "{index}: {owner}");
            sessions.check();
        }
        assert_eq!(dropped, [session(1), session(4)]);
        assert!(sessions.open.keys().copied().eq([session(3), session(6)]));
        assert_eq!(run(&mut sessions, 8, command(4, 0, 0)), expired());
    }

    #[test]
    fn a_process_run_may_open_another_session_after_the_first_expired() {
        let mut sessions = Sessions::new(limits(8, 10, 1000, 5));
        let me = owner(7, 1, 1);
        sessions.open_for_node(Index::new(1), me, &mut Vec::new());
        assert_eq!(sessions.expire(Index::new(7)), [session(1)]);
        assert!(sessions.by_node.is_empty());
        let result = sessions.open_for_node(Index::new(7), me, &mut Vec::new());
        assert_eq!(result, OpenResult::Opened(session(7)));
    }

    #[test]
    fn digests_and_limits_hold_after_random_commands() {
        let mut sessions = Sessions::new(limits(4, 6, 60, 30));
        let mut draws = Draws::new(2);
        for index in 1..4000 {
            let at = Index::new(index);
            sessions.expire(at);
            match draws.below(8) {
                0 => {
                    let life = u32::try_from(draws.below(5)).expect("less than 5");
                    sessions.open_for_node(at, owner(draws.below(4), 1, life), &mut Vec::new());
                }
                1 => {
                    sessions.open(at, None, &mut Vec::new());
                }
                _ => {
                    let opened = at.get().saturating_sub(draws.below(12));
                    let sequence = draws.below(12);
                    run(&mut sessions, index, command(opened, sequence, draws.below(12)));
                }
            }
            sessions.free_closed(&mut draws.below(5));
            sessions.check();
        }
        while sessions.free_closed(&mut 1) {}
        sessions.check();
    }
}
