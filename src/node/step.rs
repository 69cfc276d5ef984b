//! One step of a node: passes the input to the component that it concerns, then lets all components
//! continue.

use alloc::vec::Vec;

use super::engine::Engine;
use crate::commands::RemoteResult;
use crate::delivery::{PublishedEvent, RELAYS, Received};
use crate::interface::{Event, Input, NodeRequest, Output, RequestKind, Role};
use crate::raft::Notice;
use crate::types::{Identity, RemoteCallId, Ticks};
use crate::wire::EventMessage;

/// What lets the components continue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    Tick,
    OtherInputs,
}

impl Engine {
    /// Passes an input to its component. [`advance`](Self::advance) must follow.
    #[inline(always)]
    pub(super) fn accept(&mut self, input: Input) {
        match input {
            Input::Tick(_) => unreachable!("ticks are processed by `tick`"),
            Input::Resumed => self.raft.on_resumed(),
            Input::PeerEnded(id) => self.raft.on_peer_ended(id),
            Input::Receive(envelope) => self.raft.receive(envelope),
            Input::Persisted(id) => self.raft.on_persisted(id),
            Input::PersistFailed(id) => self.raft.on_persist_failed(id),
            Input::Remote(call, result) => self.on_remote_result(call, result),
            Input::Request(id, request) => {
                if matches!(*request.kind, RequestKind::NodeRequest(NodeRequest::Snapshot)) {
                    self.machine.request_snapshot();
                }
                let is_halted = self.machine.is_halted();
                let state = self.machine.state();
                self.pending.on_request(id, request, state, self.now, is_halted);
            }
        }
    }

    pub(super) fn idle_ticks(&self) -> Ticks {
        if self.remaining_ticks > 0 { Ticks::ZERO } else { Ticks::new(self.ticks_to_next()) }
    }

    /// Returns the number of ticks until one has an effect, not counting `remaining_ticks`.
    fn ticks_to_next(&self) -> u64 {
        if self.machine.has_work_left(self.raft.committed())
            || self.raft.has_entries_to_discard()
            || self.raft.has_unwritten_changes()
            || self.execution.has_work_left(self.machine.state(), self.now)
        {
            return 0;
        }

        // A leader changes the members, and answers itself, after the forwarding of a step.
        if self.pending.has_due(&self.raft) {
            return 1;
        }

        let timer = self.pending.next_timer().min(self.execution.next_alarm());
        let timer = timer.min(self.raft.next_time_entry(self.machine.state().time_to_deadline()));
        match self.raft.next_tick().min(timer).min(self.next_lock_report()) {
            u64::MAX => u64::MAX,
            next => next.saturating_sub(self.now).max(1),
        }
    }

    /// Has the effect of as many single ticks, but skips those without an effect. After
    /// [`MAX_EFFECTIVE_TICKS`], the remaining ticks are left to the next step.
    pub(super) fn tick(&mut self, ticks: Ticks, outputs: &mut Vec<Output>) {
        self.remaining_ticks =
            self.remaining_ticks.saturating_add(ticks.get()).min(MAX_REMAINING_TICKS);
        self.raft.set_elapsed(self.now.saturating_add(self.remaining_ticks));
        if self.remaining_ticks == 0 {
            self.advance(Trigger::Tick, outputs);
        }
        for _ in 0..MAX_EFFECTIVE_TICKS {
            if self.remaining_ticks == 0 {
                break;
            }
            let passed = self.ticks_to_next().clamp(1, self.remaining_ticks);
            self.remaining_ticks -= passed;
            self.now = self.now.saturating_add(passed);
            self.raft.tick(self.now);
            self.pending.on_tick(self.now, &self.raft);
            self.advance(Trigger::Tick, outputs);
        }
    }

    fn on_remote_result(&mut self, call: RemoteCallId, result: RemoteResult) {
        if let Some(result) = self.pending.on_remote_result(
            call,
            result,
            self.raft.group(),
            self.machine.state(),
            self.now,
        ) {
            let state = self.machine.state();
            self.execution.on_result(call, result, &mut self.raft, state, self.now);
        }
    }

    /// Applies what was committed, sends what is due, and collects the outputs.
    pub(super) fn advance(&mut self, trigger: Trigger, outputs: &mut Vec<Output>) {
        if self.raft.has_notices() {
            self.handle_notices();
        }
        if self.raft.has_installed_snapshot()
            || self.machine.has_work_left(self.raft.committed()) && !self.applies_later(trigger)
        {
            self.advance_state();
        }

        let state = self.machine.state();
        let applied = self.machine.applied();
        let accepts_calls = state.accepts_calls();
        let may_call = accepts_calls && !self.machine.is_halted();
        self.execution.advance(&mut self.raft, state, applied, &mut self.calls, self.now, may_call);
        self.pending.forward(&mut self.raft, state, self.now);
        self.raft.commit_time(state.time_to_deadline());
        if accepts_calls && self.raft.is_owner_check_due() {
            self.end_silent_owners();
        }
        if let Some(write) = self.raft.flush() {
            outputs.push(Output::Persist(write));
        }
        // A leader may have answered its own request.
        if self.raft.has_notices() {
            self.handle_notices();
        }
        let (state, applied) = (self.machine.state(), self.machine.applied());
        self.pending.serve_reads(applied, state);
        if self.pending.has_remote_reads() {
            self.pending.read_stores(applied, state, &mut self.calls, self.now);
        }
        self.report_locks();
        self.raft.take_outputs(outputs);
        self.execution.take_outputs(outputs);
        self.pending.take_outputs(outputs);
    }

    /// Returns whether the outputs of this step should not wait for the committed entries. A tick always applies.
    fn applies_later(&self, trigger: Trigger) -> bool {
        self.sends_first
            && trigger == Trigger::OtherInputs
            && self.raft.committed().since(self.machine.applied()) >= LONG_RUN
            && (self.raft.role() == Role::Leader || self.raft.has_unwritten_changes())
    }

    fn handle_notices(&mut self) {
        for notice in self.raft.take_notices() {
            if matches!(notice, Notice::MembersChanged) {
                self.receive_windows.on_members_changed(self.raft.configuration());
                self.raft.greet_unknown_members();
            }
            if matches!(notice, Notice::SnapshotRefused) {
                self.machine.request_smaller_snapshot();
            }
            self.pending.on_notice(notice, &self.raft, self.now);
        }
        for (from, message) in self.raft.take_event_messages() {
            if let EventMessage::AwaitApplied { index } = message {
                self.pending.on_await_applied(from, index, &self.raft);
            } else if let EventMessage::Applied { index } = message {
                self.pending.on_member_applied(from.peer, index, self.now);
            } else {
                self.receive_event_message(from, message);
            }
        }
    }

    fn receive_event_message(&mut self, from: Identity, message: EventMessage) {
        let (machine, pending, me) = (&self.machine, &self.pending, self.raft.identity().peer);
        let supports_group = self.raft.supports_group();
        let is_subscribed = |PublishedEvent { emitter, event, as_of, .. }: &PublishedEvent| {
            // The publisher has applied more than this node, and so has newer subscriptions.
            let is_behind = machine.applied() < *as_of;
            let mut subscribers = machine.state().subscribers(emitter, event);
            (is_behind || subscribers.any(|peer| peer == me))
                && !pending.is_closed(emitter)
                && !pending.may_be_of_former_run(emitter, event)
                && *emitter != RELAYS
                && supports_group
        };
        let members = |peer, as_of| self.raft.may_be_member(peer, as_of);
        for received in self.receive_windows.receive(from, message, is_subscribed, &members) {
            match received {
                Received::Event(emission) => {
                    self.pending.pass_to_gateway(&emission);
                    self.raft.output(Output::Event(Event::Emitted(emission)));
                }
                Received::Unwanted(emission) => self.pending.pass_to_gateway(&emission),
                Received::Reply(reply) => self.raft.reply_event_message(from, reply),
                Received::Acknowledgement { sequence, delivered } => {
                    self.pending.on_acknowledged(from.peer, sequence, delivered, self.now);
                }
            }
        }
    }
}

/// To apply fewer entries takes too little time to be worth another step.
const LONG_RUN: u64 = 64;
/// The most ticks that are left to later steps. Further ticks are dropped.
const MAX_REMAINING_TICKS: u64 = 1 << 32;
/// The most ticks with an effect in one step.
const MAX_EFFECTIVE_TICKS: usize = 64;

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;
    use alloc::sync::Arc;
    use alloc::vec;
    use std::sync::LazyLock;

    use proptest::prelude::*;

    use super::*;
    use crate::collections::Map;
    use crate::config::{Bootstrap, Config};
    use crate::interface::Diagnostic;
    use crate::interface::{DropReason, Role};
    use crate::log::testing::snapshot;
    use crate::log::{LogSlice, OutgoingSnapshot, Payload, Record, Stored, Write};
    use crate::node::Node;
    use crate::types::{EntryId, GroupId, Incarnation, Index, NodeId, RequestId, Term};
    use crate::wire::testing::any_message;
    use crate::wire::{Address, Envelope, Header, Message};

    const SCORES: Map<u8, u64> = Map::new("scores");

    fn config(id: u64) -> Config {
        let peers = (1..=3).map(NodeId::new).collect();
        Config::latest(NodeId::new(id), Incarnation::new(id), Bootstrap::Discover { peers })
    }

    /// The group that the three nodes found. It is the same in every run.
    static GROUP: LazyLock<GroupId> =
        LazyLock::new(|| group_of_three()[0].status().group.expect("the group was founded"));

    fn group_of_three() -> Vec<Node> {
        let mut nodes: Vec<Node> =
            (1..=3).map(|id| Node::new(config(id)).expect("the configuration is valid")).collect();
        for _ in 0..40 {
            tick_all(&mut nodes);
        }
        nodes
    }

    /// Passes one tick to every node, and delivers all messages.
    fn tick_all(nodes: &mut [Node]) {
        let ticks = (0..nodes.len()).map(|at| (at, Input::Tick(Ticks::new(1))));
        let mut inputs: VecDeque<(usize, Input)> = ticks.collect();
        while let Some((at, input)) = inputs.pop_front() {
            for output in nodes[at].step(input) {
                match output {
                    Output::Persist(write) => inputs.push_back((at, Input::Persisted(write.id()))),
                    Output::Send(envelope) => {
                        let to = usize::try_from(envelope.to().get() - 1).expect("the id is small");
                        inputs.push_back((to, Input::Receive(envelope)));
                    }
                    Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
                }
            }
        }
    }

    /// A message, its sender, and whether it has the right group.
    fn forged() -> impl Strategy<Value = (Message, u64, bool)> {
        (any_message(3, *GROUP), 1..=4_u64, prop::bool::weighted(0.95))
    }

    fn envelope(node: &Node, (message, from, is_ours): (Message, u64, bool)) -> Envelope {
        let group = if is_ours { node.status().group } else { Some(GroupId::new(5)) };
        let from = Node::new(config(from)).expect("the configuration is valid").status().identity;
        let to = Address::of(node.status().identity);
        Envelope { header: Header { group, from, to }, message }
    }

    #[derive(Clone, Debug)]
    enum Action {
        Forge((Message, u64, bool)),
        Tick(u64),
        Confirm,
        Set(u8),
        Read(u8),
    }

    fn action() -> impl Strategy<Value = Action> {
        prop_oneof![
            8 => forged().prop_map(Action::Forge),
            2 => (0..30_u64).prop_map(Action::Tick),
            3 => Just(Action::Confirm),
            1 => any::<u8>().prop_map(Action::Set),
            1 => any::<u8>().prop_map(Action::Read),
        ]
    }

    /// Runs actions on one node. Its writes become durable only with [`Action::Confirm`].
    struct Driver {
        node: Node,
        unconfirmed: VecDeque<Write>,
        requests: u64,
        replies: u64,
    }

    impl Driver {
        fn input(&mut self, action: &Action) -> Option<Input> {
            let request = |number: u64| RequestId::new(number);
            Some(match action {
                Action::Forge(forged) => Input::Receive(envelope(&self.node, forged.clone())),
                Action::Tick(ticks) => Input::Tick(Ticks::new(*ticks)),
                Action::Confirm => Input::Persisted(self.unconfirmed.pop_front()?.id()),
                Action::Set(key) => {
                    self.requests += 1;
                    let call = SCORES.set(key, 1);
                    Input::Request(
                        request(self.requests),
                        call.into_parts().expect("the arguments can be encoded").0,
                    )
                }
                Action::Read(key) => {
                    self.requests += 1;
                    let call = SCORES.read(key);
                    Input::Request(
                        request(self.requests),
                        call.into_parts().expect("the arguments can be encoded").0,
                    )
                }
            })
        }

        fn run(&mut self, action: &Action) -> Vec<Output> {
            let Some(input) = self.input(action) else { return Vec::new() };
            let outputs = self.node.step(input);
            for output in &outputs {
                match output {
                    Output::Persist(write) => self.unconfirmed.push_back(write.clone()),
                    Output::Reply(_) => self.replies += 1,
                    Output::Send(_) | Output::Event(_) | Output::Remote(_) => {}
                }
            }
            outputs
        }
    }

    fn driver() -> Driver {
        let node = group_of_three().swap_remove(0);
        Driver { node, unconfirmed: VecDeque::new(), requests: 0, replies: 0 }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(3000))]

        /// Every request is answered, too.
        #[test]
        fn forged_messages_cause_no_panic(actions in prop::collection::vec(action(), 1..40)) {
            let mut driver = driver();
            for action in &actions {
                driver.run(action);
            }
            driver.run(&Action::Tick(200));
            prop_assert_eq!(driver.replies, driver.requests);
            prop_assert_eq!(driver.node.status().load.pending_requests, 0);
        }

        #[test]
        fn dropped_messages_are_counted_by_reason(
            actions in prop::collection::vec(action(), 1..40),
        ) {
            let mut driver = driver();
            let before = driver.node.status().counters.drops;
            let outputs: Vec<Output> =
                actions.iter().flat_map(|action| driver.run(action)).collect();
            let reasons: Vec<DropReason> = outputs
                .iter()
                .filter_map(|output| match output {
                    Output::Event(Event::Diagnostic(Diagnostic::EnvelopeDropped { reason, .. })) => Some(*reason),
                    Output::Event(_)
                    | Output::Persist(_)
                    | Output::Send(_)
                    | Output::Reply(_)
                    | Output::Remote(_) => None,
                })
                .collect();
            let count = |matches: fn(&DropReason) -> bool| {
                reasons.iter().filter(|reason| matches(reason)).count() as u64
            };
            let after = driver.node.status().counters.drops;
            prop_assert_eq!(after.total() - before.total(), count(|_| true));
            let stale = count(|it| matches!(it, DropReason::StaleTerm { .. }));
            prop_assert_eq!(after.stale_term - before.stale_term, stale);
            let unexpected = count(|it| matches!(it, DropReason::Unexpected));
            prop_assert_eq!(after.unexpected - before.unexpected, unexpected);
            let impossible = count(|it| matches!(it, DropReason::ProtocolViolation(_)));
            prop_assert_eq!(after.protocol_violations - before.protocol_violations, impossible);
            let other_group = count(|it| matches!(it, DropReason::WrongGroup));
            prop_assert_eq!(after.wrong_group - before.wrong_group, other_group);
        }

        #[test]
        fn many_ticks_equal_as_many_single_ticks(
            actions in prop::collection::vec(action(), 1..20),
            ticks in 1..60_u64,
        ) {
            let (mut together, mut one_by_one) = (driver(), driver());
            for action in &actions {
                prop_assert_eq!(together.run(action), one_by_one.run(action));
            }
            let expected: Vec<Output> =
                (0..ticks).flat_map(|_| one_by_one.run(&Action::Tick(1))).collect();
            let mut outputs = together.run(&Action::Tick(ticks));
            while together.node.idle_ticks() == Ticks::ZERO {
                outputs.extend(together.run(&Action::Tick(0)));
            }
            prop_assert_eq!(outputs, expected);
            prop_assert_eq!(together.node.status(), one_by_one.node.status());
        }
    }

    #[test]
    fn messages_are_neither_sent_nor_accepted_before_the_first_write_is_durable() {
        let mut node = Node::new(config(2)).expect("the configuration is valid");
        let outputs = node.step(Input::Tick(Ticks::new(100)));
        assert!(matches!(outputs.as_slice(), [Output::Persist(_)]), "{outputs:?}");
        let hello = envelope(&node, (Message::Hello { attempt: 1 }, 1, true));
        let outputs = node.step(Input::Receive(hello));
        assert_eq!(outputs.len(), 1, "{outputs:?}");
        assert!(matches!(
            outputs[0],
            Output::Event(Event::Diagnostic(Diagnostic::EnvelopeDropped { .. }))
        ));
        assert_eq!(node.idle_ticks(), Ticks::FOREVER);
        let counters = node.status().counters;
        assert_eq!((counters.drops.starting, counters.drops.total()), (1, 1));
    }

    #[test]
    fn a_leader_cannot_replace_its_own_entries() {
        let mut driver = driver();
        let last = driver.node.status().last;
        let (term, older) = (Term::new(9), Term::new(8));
        let noops = |term, count| LogSlice::new(last, vec![(term, Payload::Noop); count]);
        let append = |run: Result<LogSlice, _>, commit| {
            let run = run.expect("the terms do not decrease");
            Action::Forge((Message::AppendEntries { term, entries: run, commit }, 2, true))
        };
        driver.run(&append(noops(term, 5), last.index));
        assert_eq!(driver.node.status().last, EntryId::new(last.index.plus(5), term));
        driver.run(&append(noops(older, 1), last.index.plus(5)));
        let status = driver.node.status();
        assert_eq!(status.last, EntryId::new(last.index.plus(5), term));
        assert_eq!((status.committed, status.counters.drops.protocol_violations), (last.index, 1));
    }

    /// Lets a follower store an entry of node 2 in term 8, and returns its index.
    fn store_uncommitted_entry(driver: &mut Driver) -> Index {
        let status = driver.node.status();
        let term = Term::new(8);
        let entries = LogSlice::new(status.last, [(term, Payload::Noop)]).unwrap();
        let append = Message::AppendEntries { term, entries, commit: status.committed };
        driver.run(&Action::Forge((append, 2, true)));
        driver.run(&Action::Confirm);

        assert_eq!(driver.node.status().durable, status.last.index.next());
        status.last.index.next()
    }

    #[test]
    fn an_announcement_commits_no_entry_of_another_leader() {
        let mut driver = driver();
        let stored = store_uncommitted_entry(&mut driver);

        let announcement = Message::Stored { term: Term::new(9), commit: Index::ZERO, stored };
        driver.run(&Action::Forge((announcement, 3, true)));
        driver.run(&Action::Confirm);

        let status = driver.node.status();
        assert_eq!(status.leader, Some(NodeId::new(3)));
        assert_eq!(status.committed, stored.previous());
    }

    #[test]
    fn a_heartbeat_reply_reports_an_own_commit_while_a_vote_is_written() {
        let mut driver = driver();
        let stored = store_uncommitted_entry(&mut driver);
        let term = Term::new(8);
        driver.run(&Action::Forge((
            Message::Stored { term, commit: Index::ZERO, stored },
            2,
            true,
        )));
        assert_eq!(driver.node.status().committed, stored);

        let request =
            Message::RequestVote { term, last: EntryId::new(stored, term), transfer: true };
        driver.run(&Action::Forge((request, 3, true)));
        assert_eq!(driver.unconfirmed.len(), 1, "it writes its vote");

        let heartbeat = Message::Heartbeat { term, commit: Index::ZERO, round: 1, confirmed: 0 };
        let outputs = driver.run(&Action::Forge((heartbeat, 2, true)));
        let [Output::Send(reply)] = &outputs[..] else { panic!("{outputs:?}") };
        assert!(
            matches!(reply.message, Message::HeartbeatReply { durable, .. } if durable == stored),
            "{reply}"
        );
    }

    #[test]
    fn an_unreadable_snapshot_stops_only_applying() {
        let mut driver = driver();
        let (term, last) = (Term::new(9), EntryId::new(Index::new(50), Term::new(8)));
        let unreadable = snapshot(*GROUP, last, &[b"one", b"two"]);
        let outgoing = OutgoingSnapshot::new(Arc::new(unreadable));
        let mut events = Vec::new();
        for chunk in 0..outgoing.chunk_count() {
            let bytes = outgoing.chunk(chunk).expect("the chunk exists");
            let snapshot = outgoing.id();
            let message =
                Message::InstallSnapshot { term, snapshot: snapshot.into(), chunk, bytes };
            events.extend(driver.run(&Action::Forge((message, 2, true))));
        }
        for event in [
            Event::Diagnostic(Diagnostic::SnapshotInstalled { last }),
            Event::SnapshotRefused { last },
        ] {
            assert!(events.contains(&Output::Event(event.clone())), "{event}");
        }
        let status = driver.node.status();
        assert_eq!((status.committed, status.snapshot), (last.index, last));
        assert!(status.applied < last.index);
        driver.run(&Action::Set(1));
        driver.run(&Action::Tick(200));
        assert_eq!(driver.replies, driver.requests);
    }

    #[test]
    fn a_large_tick_is_processed_in_bounded_steps() {
        let mut driver = driver();
        let outputs = driver.run(&Action::Tick(u64::MAX));
        assert!(outputs.len() <= 10 * MAX_EFFECTIVE_TICKS, "{} outputs", outputs.len());
        assert_eq!(driver.node.idle_ticks(), Ticks::ZERO, "some ticks are left");
        assert!(driver.node.uptime().get() < MAX_REMAINING_TICKS);
    }

    #[test]
    fn the_highest_term_ends_elections_and_can_be_restored() {
        let mut driver = driver();
        let forged = (Message::PreVoteRefused { term: Term::MAX }, 2, true);
        driver.run(&Action::Forge(forged));
        driver.run(&Action::Tick(200));
        assert_eq!(driver.node.status().term, Term::MAX);
        assert_eq!(driver.node.status().role, Role::Follower);
        let write = driver.unconfirmed.back().expect("the new term is written");
        let identity = Record::Identity(driver.node.status().identity.peer);
        let image = [identity].into_iter().chain(write.records.clone()).collect();
        let image = Write { starts_file: true, records: image, appended: None, ..write.clone() };
        let stored = Stored::decode(&image.encode()).expect("the image is valid");
        assert_eq!(stored.term(), Term::MAX);
    }

    #[test]
    fn nodes_inputs_and_outputs_can_be_sent_between_threads_and_are_small() {
        fn sendable<T: Send>() -> usize {
            size_of::<T>()
        }
        assert!(sendable::<Node>() > 0);
        assert!(sendable::<Input>() <= 200, "{}", size_of::<Input>());
        assert!(sendable::<Output>() <= 200, "{}", size_of::<Output>());
    }
}
