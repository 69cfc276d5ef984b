//! The replicated state: sessions and collections.
//!
//! It is a function of the applied entries alone, and does not depend on terms or on the state of
//! consensus.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::expired_requests::ExpiredRequests;
use super::marks::Marks;
use super::sessions::Sessions;
use super::snapshot_chunks::SnapshotWriter;
use super::snapshot_items::{Item, Stall, StateLimit};
use crate::collections;
use crate::collections::emitter::state as emitter;
use crate::collections::remote_map::state as remote_map;
use crate::collections::{QueuedOperation, QueuedOperations};
use crate::commands::{Answer, CollectionKind, MapQuery, Query, Refusal};
use crate::config::{DEFAULT_LOCK_TIMEOUT, RemoteQueueLimits, SessionLimits};
use crate::interface::{CommandId, Outcome};
use crate::tables::{CollectionRef, Collections, Directory, Discarded, Next, Slot};
use crate::types::Owner;
use crate::types::{
    Bytes, Configuration, Digest, Element, Identity, Index, Name, Peer, Sequence, SessionId,
    SortedMap, SortedSet,
};

/// The replicated state.
#[derive(Debug)]
pub(crate) struct ReplicatedState {
    pub(super) sessions: Sessions,
    pub(super) collections: Collections,
    pub(super) remote_queue: RemoteQueueLimits,
    /// The silence in ticks after which a process loses its locks.
    pub(super) lock_timeout: u64,
    pub(super) limit: Option<StateLimit>,
    /// The committed time in ticks. Deadlines refer to it.
    pub(super) time: u64,
    /// The process runs that have ended and still own entries.
    pub(super) ended: SortedSet<Identity>,
    /// The members of the group, as of the last applied entry. Snapshots contain them in their
    /// head.
    pub(super) members: Arc<Configuration>,
    /// The operations that external stores have not completed.
    pub(super) queued: QueuedOperations,
    /// The members that have announced that their stores execute batches, in the order of that.
    pub(super) batch_members: Vec<Peer>,
    /// By operation.
    pub(super) stalls: SortedMap<Index, Stall>,
    /// The progress of the snapshot, while one is written.
    writer: Option<SnapshotWriter>,
    pub(crate) marks: Marks,
    /// Those of the last entry with time.
    pub(super) expired_requests: ExpiredRequests,
    discarded: Discarded,
}

impl ReplicatedState {
    /// Creates the state before the first entry.
    ///
    /// The hash tables depend on the seed, but nothing that can be observed does.
    pub(crate) fn new(hash_seed: u64) -> Self {
        Self {
            sessions: Sessions::new(SessionLimits::default()),
            collections: Collections::new(hash_seed),
            remote_queue: RemoteQueueLimits::default(),
            lock_timeout: DEFAULT_LOCK_TIMEOUT.get(),
            limit: None,
            time: 0,
            ended: SortedSet::new(),
            members: Arc::default(),
            queued: QueuedOperations::default(),
            batch_members: Vec::new(),
            stalls: SortedMap::new(),
            writer: None,
            marks: Marks::default(),
            expired_requests: ExpiredRequests::default(),
            discarded: Discarded::default(),
        }
    }

    /// Applies the limits of the founding entry.
    pub(crate) fn set_limits(&mut self, sessions: SessionLimits, remote_queue: RemoteQueueLimits) {
        self.sessions.set_limits(sessions);
        self.remote_queue = remote_queue;
    }

    /// Applies the timeout of the founding entry.
    pub(crate) fn set_lock_timeout(&mut self, ticks: u64) {
        self.lock_timeout = ticks;
    }

    /// Returns the silence in ticks after which a process loses its locks.
    pub(crate) fn lock_timeout(&self) -> u64 {
        self.lock_timeout
    }

    /// Returns whether a process run owns entries.
    #[inline]
    pub(crate) fn is_owner(&self, process: Identity) -> bool {
        self.collections.owners().contains(Owner::Process(process))
    }

    /// Returns the collections in which an owner has something.
    pub(crate) fn owned_by(
        &self,
        owner: Owner,
    ) -> impl Iterator<Item = (&Name, CollectionRef<'_>)> {
        let names = self.collections.owners().collections(owner);
        names.filter_map(|name| Some((name, self.collections.get(name)?)))
    }

    /// Returns the collections of one kind in which this owner has entries.
    pub(crate) fn collections_with_entries(
        &self,
        owner: Owner,
        kind: CollectionKind,
    ) -> impl Iterator<Item = &Name> {
        self.collections.owners().collections_of_kind(owner, kind)
    }

    /// Returns whether a process run has a claim of jobs, which may be waiting.
    pub(crate) fn is_worker(&self, process: Identity) -> bool {
        self.collections.owners().first_collection(process.into(), CollectionKind::Jobs).is_some()
    }

    /// Returns whether the group removes what a process run owns.
    pub(crate) fn has_ended(&self, process: Identity) -> bool {
        self.ended.contains(&process)
    }

    /// Returns the process runs that own entries, each once.
    pub(crate) fn owners(&self) -> impl Iterator<Item = Identity> + Clone {
        self.collections.owners().processes()
    }

    /// Applies an entry without a command, which only expires sessions. Returns the expired ones.
    pub(crate) fn advance(&mut self, index: Index) -> Vec<SessionId> {
        self.sessions.expire(index)
    }

    /// Reads the applied state.
    ///
    /// # Errors
    /// If the collection has another kind than the query expects, or lacks an index that it needs.
    pub(crate) fn query(&self, query: &Query) -> Result<Answer, Refusal> {
        let mut answer = self.query_in_place(query)?;
        answer.detach();
        Ok(answer)
    }

    /// Like [`query`](Self::query), but copies no value. The answer may keep whole chunks of a snapshot in memory.
    pub(crate) fn query_in_place(&self, query: &Query) -> Result<Answer, Refusal> {
        let collection = query.collection().and_then(|name| self.collection(name.as_str()));
        if let (Some(found), Some(kind)) = (collection.map(CollectionRef::kind), query.kind())
            && found != kind
        {
            return Err(Refusal::WrongKind { actual: found });
        }
        if matches!(query, Query::Map { query: MapQuery::Range(_), .. })
            && collection.is_some_and(|map| !map.has_complete_index())
        {
            return Err(Refusal::NoIndex);
        }
        if let Query::JobRoom { name, subject, pusher } = query {
            self.read_room(name, *subject, pusher.as_deref())?;
        }
        Ok(collections::query(collection, &self.members, self.time, query))
    }

    /// Returns a digest of the state. It is equal on all nodes that have applied the same entries.
    pub(crate) fn digest(&self) -> u64 {
        self.digest_with(self.sessions.digest())
    }

    /// Returns the digest of the state if its sessions have this one.
    pub(super) fn digest_with(&self, sessions: u64) -> u64 {
        let SessionLimits { max_sessions, window, max_reply_bytes, lifetime_entries } =
            self.sessions.limits();
        let RemoteQueueLimits { operations, bytes } = self.remote_queue;
        let state = Digest::of(Element::State).number(self.ended.len() as u64);
        let state = self.ended.iter().fold(state, |state, process| state.identity(*process));
        let state = self.batch_members.iter().fold(state, |state, member| {
            state.number(member.id.get()).number(member.incarnation.get())
        });
        let state = if self.stalls.is_empty() { state } else { self.add_stalls(state) };
        let state = self.limit.map_or(state, |StateLimit { bytes, last_refusal }| {
            state
                .number(bytes.is_some().into())
                .number(bytes.unwrap_or(0))
                .number(last_refusal.get())
        });
        state
            .number(operations)
            .number(bytes)
            .number(max_sessions)
            .number(window)
            .number(max_reply_bytes)
            .number(lifetime_entries)
            .number(self.lock_timeout)
            .number(self.time)
            .number(self.sessions.time_entries())
            .number(sessions)
            .number(self.collections.digest())
            .get()
    }

    /// Returns the committed time in ticks.
    pub(crate) fn time(&self) -> u64 {
        self.time
    }

    /// Returns the time until the next deadline has passed. 0 if entries remain to be removed.
    #[inline]
    pub(crate) fn time_to_deadline(&self) -> Option<u64> {
        if !self.ended.is_empty() {
            return Some(0);
        }
        // Every step asks, and mostly there are none.
        if self.collections.deadlines().is_empty() {
            return None;
        }
        let (deadline, _) =
            self.next_deadline(true).filter(|(deadline, _)| *deadline < u64::MAX)?;
        Some(deadline.saturating_add(1).saturating_sub(self.time))
    }

    /// Returns the number of open sessions.
    pub(crate) fn sessions(&self) -> u64 {
        self.sessions.len()
    }

    /// Returns how many sequence numbers, counted from `answered_below`, a session may use.
    pub(crate) fn session_window(&self) -> u64 {
        self.sessions.limits().window
    }

    /// Returns how many commands each member can propose, so that all together take half of a session's lifetime.
    pub(crate) fn portion_within_session_lifetime(&self) -> usize {
        let members = self.members.peers().count().max(1) as u64;
        let portion = self.sessions.limits().lifetime_entries / (2 * members);
        usize::try_from(portion).unwrap_or(usize::MAX).max(1)
    }

    /// Returns the outcome of a command, if it was executed and its session is open.
    pub(crate) fn outcome_of(&self, command: CommandId) -> Option<Outcome> {
        self.sessions.outcome_of(command)
    }

    /// Returns the operation that a command has queued, if the external store has not completed it.
    pub(crate) fn queued_operation_of(&self, command: CommandId) -> Option<Index> {
        self.sessions.queued_operation_of(command)
    }

    /// Returns the number that an ordered session executes next.
    pub(crate) fn next_of(&self, session: SessionId) -> Option<Sequence> {
        self.sessions.next_of(session)
    }

    /// Returns whether a session is open.
    pub(crate) fn has_session(&self, session: SessionId) -> bool {
        self.sessions.get(session).is_some()
    }

    /// Returns the session of this process run.
    pub(crate) fn session_of(&self, owner: Identity) -> Option<SessionId> {
        self.sessions.session_of(owner)
    }

    pub(crate) fn collection(&self, name: &str) -> Option<CollectionRef<'_>> {
        self.collections.get(name)
    }

    /// Returns the first collection after `name`, or the first of all.
    pub(crate) fn collection_after(
        &self,
        name: Option<&Name>,
    ) -> Option<(&Name, CollectionRef<'_>)> {
        self.collections.next_after(name)
    }

    /// Returns the members of the group, as of the last applied entry.
    pub(crate) fn members(&self) -> &Arc<Configuration> {
        &self.members
    }

    /// Returns the members that subscribe to an event of an emitter.
    pub(crate) fn subscribers<'a>(
        &'a self,
        name: &Name,
        event: &'a Bytes,
    ) -> impl Iterator<Item = Peer> + use<'a> {
        let emitter = self.collection(name.as_str());
        let emitter = emitter.filter(|found| found.kind() == CollectionKind::Emitter);
        emitter::subscribers(emitter, &self.members, event)
    }

    /// Returns the first queued operation after `after`, on any map.
    pub(crate) fn next_queued(&self, after: Index) -> Option<(Index, &Name)> {
        self.queued.next(after)
    }

    /// Returns the queued operations of a remote map, in order.
    pub(crate) fn queue_of(&self, name: &Name) -> impl Iterator<Item = (Index, QueuedOperation)> {
        let map = self.collection(name.as_str());
        map.filter(|map| map.kind() == CollectionKind::RemoteMap)
            .into_iter()
            .flat_map(remote_map::queue)
    }

    /// Returns the index of the first queued operation of a remote map, without decoding it.
    pub(crate) fn first_queued_index(&self, name: &Name) -> Option<Index> {
        let map = self.collection(name.as_str())?;
        let is_remote = map.kind() == CollectionKind::RemoteMap;
        is_remote.then(|| map.first()).flatten().map(|slot| slot.version)
    }

    /// Returns the number of queued operations.
    pub(crate) fn queued_operations(&self) -> u64 {
        self.queued.len()
    }

    /// Returns whether an operation is queued.
    pub(crate) fn is_queued(&self, operation: Index) -> bool {
        self.queued.map_of(operation).is_some()
    }

    /// Returns whether a member has announced that its store executes batches.
    pub(crate) fn executes_batches(&self, member: Peer) -> bool {
        self.batch_members.contains(&member)
    }

    #[cold]
    pub(super) fn on_store_announced(&mut self, member: Peer, executes_batches: bool) {
        self.batch_members.retain(|listed| *listed != member);
        if executes_batches && self.members.contains(member) {
            self.batch_members.push(member);
        }
    }

    /// Returns the names, kinds and numbers of slots of all collections, ordered by name.
    pub(crate) fn collections(&self) -> impl Iterator<Item = (&Name, CollectionKind, u64)> {
        self.collections.iter()
    }

    pub(crate) fn directory(&self) -> &Directory {
        self.collections.directory()
    }

    /// Whether a slot is part of the contents of its collection. The subscriptions of absent
    /// members are not.
    pub(super) fn is_active(&self, kind: CollectionKind, slot: &Slot) -> bool {
        kind != CollectionKind::Emitter || emitter::is_active(slot, &self.members)
    }

    /// Frees about `elements` elements of cleared, closed or discarded data. Returns whether any
    /// are left.
    #[inline]
    pub(crate) fn free_discarded(&mut self, mut elements: u64) -> bool {
        let budget = &mut elements;
        let sessions = self.sessions.free_closed(budget);
        let collections = self.collections.free_discarded(budget);
        let discarded = self.discarded.free(budget);
        sessions || collections || discarded
    }

    /// Adds data to be freed by [`free_discarded`](Self::free_discarded). O(1).
    pub(crate) fn discard(&mut self, discarded: Discarded) {
        self.discarded.append(discarded);
    }

    /// Discards the state. O(1).
    pub(crate) fn into_discarded(self) -> Discarded {
        let Self { sessions, collections, queued, mut discarded, .. } = self;
        queued.discard(&mut discarded);
        sessions.discard(&mut discarded);
        collections.discard(&mut discarded);
        discarded
    }

    /// Freezes the current state, which contains the entries up to `at`, for a snapshot. O(1), plus
    /// the digest of the sessions.
    ///
    /// # Panics
    /// If a snapshot is being written.
    pub(crate) fn freeze(&mut self, at: Index) {
        assert!(!self.is_frozen(), "a snapshot is already being written");
        self.writer = Some(SnapshotWriter::new(self.first_items(), self.digest()));
        self.sessions.freeze();
        self.collections.freeze(at);
    }

    /// Returns the items with which a snapshot begins.
    pub(super) fn first_items(&self) -> Vec<Item> {
        let limits = Item::Limits(self.sessions.limits(), self.remote_queue, self.lock_timeout);
        let time = Item::Time {
            time: self.time,
            entries: self.sessions.time_entries(),
            ended: self.ended.iter().copied().collect(),
        };
        let mut items = Vec::from([limits, time]);
        items.extend(self.limit.map(Item::StateLimit));
        if !self.batch_members.is_empty() {
            items.push(Item::BatchMembers(self.batch_members.clone()));
        }
        for (operation, stall) in self.stalls.iter() {
            items.push(Item::Stall(*operation, stall.clone()));
        }
        items
    }

    /// Returns whether a snapshot is being written.
    pub(crate) fn is_frozen(&self) -> bool {
        self.writer.is_some()
    }

    /// Returns the next chunk of the snapshot. A chunk has about `bytes` bytes, or more if it
    /// contains a single larger item. Skipping later changes reduces `budget`.
    ///
    /// The chunks depend only on the frozen state and on `bytes`.
    pub(crate) fn next_chunk(&mut self, bytes: u64, budget: &mut u64) -> Next<Bytes> {
        let Self { writer, sessions, collections, .. } = self;
        let Some(writer) = writer else { return Next::End };
        let chunk = writer.next_chunk(bytes, budget, sessions, collections);
        if matches!(chunk, Next::End) {
            self.unfreeze();
        }
        chunk
    }

    /// Abandons the snapshot that is being written, if any. O(1).
    pub(crate) fn unfreeze(&mut self) {
        self.writer = None;
        self.sessions.unfreeze();
        self.collections.unfreeze();
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;
    use alloc::vec;

    use super::super::effects::{Applied, Effect};
    use super::*;
    use crate::commands::{
        AnswerData, CollectionCommand, Command, Expiry, JobOptions, JobsCommand, LeaseCommand,
        MapCommand, MapQuery, Operation, ScheduleCommand, TransactionCommand,
    };
    use crate::interface::Unknown;
    use crate::tables::testing::Draws;
    use crate::types::{Incarnation, KeyValue, Life, NodeId, Sequence};

    fn owner(id: u64) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(1) };
        Identity { peer, life: Life::FIRST }
    }

    fn open(id: u64) -> Command {
        Command::OpenSession { owner: owner(id) }
    }

    fn execute(session: u64, sequence: u64, operation: Operation) -> Command {
        Command::Execute {
            session: SessionId::new(Index::new(session)),
            sequence: Sequence::new(sequence),
            answered_below: Sequence::new(0),
            operation,
        }
    }

    fn set(name: &str, key: &str, value: &str) -> Operation {
        let entry = KeyValue::new(key.as_bytes(), value.as_bytes());
        on(name, CollectionCommand::Map(MapCommand::Set([entry].into())))
    }

    fn on(name: &str, command: CollectionCommand) -> Operation {
        Operation::Collection { name: Name::new(name).expect("short"), command }
    }

    fn apply(state: &mut ReplicatedState, index: u64, command: &Command) -> Applied {
        state.applied(Index::new(index), command.clone())
    }

    fn outcome(applied: &Applied) -> (&Outcome, bool) {
        match &applied.effect {
            Some(Effect::Executed { outcome, duplicate, .. }) => (outcome, *duplicate),
            _ => panic!("{applied:?}"),
        }
    }

    #[test]
    fn a_duplicate_returns_the_first_result_and_has_no_effect() {
        let mut state = ReplicatedState::new(0);
        let opened = apply(&mut state, 2, &open(7));
        let session = SessionId::new(Index::new(2));
        assert_eq!(opened.effect, Some(Effect::Opened { owner: owner(7), session }));
        let first = apply(&mut state, 3, &execute(2, 1, set("scores", "k", "1")));
        assert_eq!(first.changes[0].to_string(), r#"map "scores" at 3: insert "k" = "1""#);
        apply(&mut state, 4, &execute(2, 2, set("scores", "k", "2")));
        let duplicate = apply(&mut state, 5, &execute(2, 1, set("scores", "k", "1")));
        assert_eq!(outcome(&duplicate), (outcome(&first).0, true));
        assert!(duplicate.changes.is_empty());
        let map = state.collection("scores").expect("a command created it");
        let slot = map.get(b"k");
        assert_eq!(slot.map(|slot| slot.value), Some(b"2".as_slice().into()));
    }

    #[test]
    fn a_collection_contains_a_limited_number_of_leases() {
        let mut state = ReplicatedState::new(0);
        apply(&mut state, 1, &open(7));
        let mut open_lease = |index| {
            let lease = LeaseCommand::Open { value: Bytes::default(), time: 100, mark: index };
            let command = Command::Execute {
                session: SessionId::new(Index::new(1)),
                sequence: Sequence::new(index),
                answered_below: Sequence::new(index),
                operation: on("players", CollectionCommand::Lease(lease)),
            };
            let refused =
                Outcome::Refused { index: Index::new(index), reason: Refusal::TooManyLeases };
            outcome(&apply(&mut state, index, &command)).0 == &refused
        };
        let first_refused = (2..70_000).find(|index| open_lease(*index));
        assert_eq!(first_refused, Some(2 + 65_536));
    }

    #[test]
    fn a_command_of_an_unknown_session_has_no_effect() {
        let mut state = ReplicatedState::new(0);
        let before = state.digest();
        let applied = apply(&mut state, 2, &execute(1, 1, set("scores", "k", "1")));
        let expired = Outcome::Unknown(Unknown::SessionExpired);
        assert_eq!(outcome(&applied), (&expired, false));
        assert!(applied.changes.is_empty() && state.collection("scores").is_none());
        assert_eq!(state.digest(), before);
    }

    #[test]
    fn sessions_also_expire_by_entries_without_commands() {
        let mut state = ReplicatedState::new(0);
        let limits = SessionLimits { lifetime_entries: 10, ..SessionLimits::default() };
        state.set_limits(limits, RemoteQueueLimits::default());
        apply(&mut state, 2, &open(7));
        let before = state.digest();
        let far = Index::new(1000);
        assert_eq!(state.advance(far), [SessionId::new(Index::new(2))]);
        assert_ne!(state.digest(), before);
    }

    #[test]
    fn a_session_may_be_evicted_by_one_that_it_opens() {
        let mut state = ReplicatedState::new(0);
        let limits = SessionLimits { max_sessions: 1, ..SessionLimits::default() };
        state.set_limits(limits, RemoteQueueLimits::default());
        apply(&mut state, 2, &open(7));
        let applied = apply(&mut state, 3, &execute(2, 1, Operation::OpenSession));
        let answer = Answer(AnswerData::Session(SessionId::new(Index::new(3))));
        let done = Outcome::Done { index: Index::new(3), answer };
        assert_eq!(outcome(&applied), (&done, false));
        assert_eq!(applied.expired, [SessionId::new(Index::new(2))]);
        assert_eq!(state.sessions(), 1);
        let duplicate = apply(&mut state, 4, &execute(2, 1, Operation::OpenSession));
        let expired = Outcome::Unknown(Unknown::SessionExpired);
        assert_eq!(outcome(&duplicate), (&expired, false));
    }

    #[test]
    fn a_missing_map_reads_as_empty_and_any_command_creates_it() {
        let mut state = ReplicatedState::new(0);
        let name = || Name::new("m").expect("short");
        let query = Query::Map { name: name(), query: MapQuery::Len };
        assert_eq!(state.query(&query), Ok(Answer(AnswerData::Count(0))));
        apply(&mut state, 2, &open(7));
        let before = state.collections.digest();
        let clear = on("m", CollectionCommand::Map(MapCommand::Clear));
        let applied = apply(&mut state, 3, &execute(2, 1, clear));
        assert!(applied.changes.is_empty());
        assert!(state.collection("m").is_some());
        assert_ne!(state.collections.digest(), before);
        assert!(state.collections().eq([(&name(), CollectionKind::Map, 0)]));
        assert_eq!(state.query(&Query::Nothing), Ok(Answer(AnswerData::Nothing)));
    }

    #[test]
    fn two_stores_are_equal_after_every_entry() {
        let mut draws = Draws::new(3);
        let mut stores = [ReplicatedState::new(0), ReplicatedState::new(0)];
        for index in 2..2000 {
            let command = match draws.below(10) {
                0 => open(draws.below(5)),
                1 => execute(index - draws.below(index), 0, Operation::OpenSession),
                _ => {
                    let name = ["a", "b", ""][usize::try_from(draws.below(3)).expect("small")];
                    let operation = set(name, &draws.below(9).to_string(), "v");
                    let session = index - draws.below(index.min(30));
                    execute(session, draws.below(1100), operation)
                }
            };
            let [left, right] = &mut stores;
            assert_eq!(apply(left, index, &command), apply(right, index, &command), "at {index}");
            assert_eq!(left.digest(), right.digest(), "at {index}");
            left.collections.check();
            left.sessions.check();
        }
    }

    #[test]
    fn a_process_loses_all_its_entries_although_it_continues_to_run() {
        let mut state = ReplicatedState::new(0);
        state.set_members(Index::ZERO, Configuration::latest([owner(1).peer]));
        state.applied(Index::new(1), open(1));
        let write = |number: u64| {
            let entry = KeyValue::new(&number.to_be_bytes(), b"");
            let expiry = Expiry::WithOwner(Some(owner(1).into()));
            let command = MapCommand::Set([entry].into());
            on("m", CollectionCommand::ExpiringMap { expiry, command })
        };
        for number in 0..600 {
            state.applied(Index::new(number + 2), execute(1, number, write(number)));
        }
        state.applied(Index::new(602), Command::EndOwners(vec![owner(1).into()]));
        assert!(state.has_ended(owner(1)));
        assert_eq!(state.time_to_deadline(), Some(0));
        let refused = state.applied(Index::new(603), execute(1, 600, write(600)));
        let Some(Effect::Executed { outcome, .. }) = refused.effect else { panic!("{refused:?}") };
        assert!(matches!(outcome, Outcome::Refused { reason: Refusal::ProcessEnded, .. }));
        let removed: Vec<usize> =
            (604..607).map(|index| state.pass_time(Index::new(index), 0).len()).collect();
        assert_eq!(removed, [256, 88, 0]);
        assert!(!state.has_ended(owner(1)) && !state.is_owner(owner(1)));
        assert_eq!(state.time_to_deadline(), None);
    }

    #[test]
    fn the_job_of_a_process_that_has_ended_goes_to_no_other_that_has_ended() {
        let mut state = ReplicatedState::new(0);
        state.set_members(Index::ZERO, Configuration::latest([1, 2, 3].map(|id| owner(id).peer)));
        state.applied(Index::new(1), open(1));
        let options = JobOptions { delay: 0, priority: 0, max_attempts: 2, ordering_key: None };
        let push = JobsCommand::Push { value: Bytes::default(), options };
        let claim = |id| {
            let owner = Some(owner(id));
            JobsCommand::Claim { owner, limit: 1, ticks: 99, waits: true }
        };
        for (number, command) in (0..).zip([push, claim(1), claim(2), claim(3)]) {
            let command = on("jobs", CollectionCommand::Jobs(command));
            state.applied(Index::new(number + 2), execute(1, number, command));
        }
        let owners = [1, 2, 3].map(|id| owner(id).into()).to_vec();
        let ended = state.applied(Index::new(6), Command::EndOwners(owners));
        let changes: Vec<_> = ended.changes.iter().map(|change| change.kind.to_string()).collect();
        assert_eq!(changes.len(), 1, "{changes:?}");
        assert!(!state.is_owner(owner(1)) && !state.is_owner(owner(2)));
    }

    #[test]
    fn a_repeated_transaction_skips_missed_periods() {
        let mut state = ReplicatedState::new(0);
        state.applied(Index::new(1), open(1));
        let set = ScheduleCommand::Set {
            key: Bytes::default(),
            expiry: Expiry::After(2),
            period: 2,
            transaction: TransactionCommand::default().encode(),
        };
        state.applied(Index::new(2), execute(1, 0, on("s", CollectionCommand::Schedule(set))));
        let mut executed = |ticks| state.pass_time(Index::new(3), ticks).len();
        assert_eq!([2, 1, 1, 10, 0, 2, 1].map(&mut executed), [0, 1, 0, 1, 0, 0, 1]);
    }
}
