//! Situations that have shown a bug in the library or in the simulator.
//!
//! Each test makes its situation likely, and runs seeds until one reaches it. All of these runs must pass.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use hamok::embedding::{
    Bootstrap, Envelope, Input, Outcome, Output, Reply, Request, RequestId, Sequence, SessionId,
};
use hamok::events::{Diagnostic, Event, JobsEvent};
use hamok::internal::{Entry, EntryContent, LogPart};
use hamok::operating::{CollectionKind, Index, MemberRole, Membership, NextRole, Role};
use hamok::results::JobFailure;
use hamok::{
    Call, Config, Emitter, Jobs, Leases, Map, Node, NodeId, NotExecuted, Queue, Refusal, Ticks,
    Unknown,
};
use hamok_sim::searches::{Options, Plan};
use hamok_sim::workloads::{
    Checker, Clients, Cluster, Context, Invariant, Moment, Phase, Step, Workload,
};
use hamok_sim::{Fault, Profile, Settings, SimTime, Simulation, Violation, checkers};

/// A step, with what a mark needs to recognize its situation.
struct Seen<'a> {
    step: &'a Step<'a>,
    cluster: &'a Cluster<'a>,
    phase: Phase,
    /// The last step that a crash of its node has followed.
    crashed: Option<u64>,
}

struct Watch<M> {
    mark: M,
    phase: Phase,
    last: Option<(NodeId, u64)>,
    crashed: Option<u64>,
    is_reached: Rc<Cell<bool>>,
}

impl<M: FnMut(&Seen<'_>) -> bool> Checker for Watch<M> {
    fn invariant(&self) -> Invariant {
        Invariant::APPLICATION
    }

    fn on_phase(&mut self, _: &Cluster<'_>, phase: Phase, _: Moment) {
        self.phase = phase;
    }

    fn on_crash(&mut self, _: &Cluster<'_>, node: NodeId) {
        self.crashed = self.last.filter(|it| it.0 == node).map(|it| it.1);
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let seen = Seen { step, cluster, phase: self.phase, crashed: self.crashed };
        self.is_reached.set(self.is_reached.get() || (self.mark)(&seen));
        self.last = Some((step.node, step.moment.step));
        Ok(())
    }
}

impl Seen<'_> {
    fn events(&self) -> impl Iterator<Item = &Event> {
        self.step
            .outputs
            .iter()
            .filter_map(|it| if let Output::Event(it) = it { Some(it) } else { None })
    }

    fn outcomes(&self) -> impl Iterator<Item = &Outcome> {
        let outputs = self.step.outputs.iter();
        outputs.filter_map(|it| if let Output::Reply(it) = it { Some(it.outcome()) } else { None })
    }

    fn sent(&self, kind: &str) -> impl Iterator<Item = &Envelope> {
        let outputs = self.step.outputs.iter();
        let envelopes =
            outputs.filter_map(|it| if let Output::Send(it) = it { Some(it) } else { None });
        envelopes.filter(move |it| it.kind() == kind)
    }

    fn leads(&self) -> bool {
        self.step.before.role == Role::Leader && self.step.after.role == Role::Leader
    }

    /// Returns the contents of the entries that a leader appends.
    fn appended(&self) -> impl Iterator<Item = EntryContent> {
        let entries = self.cluster.node(self.step.node).issued.entries().iter().rev();
        entries
            .take_while(|it| self.leads() && it.id().index > self.step.before.last.index)
            .filter_map(Entry::content)
    }

    /// Returns whether a leader keeps a proposal for later, to restore the order.
    fn sorts_proposals(&self) -> bool {
        let proposals = self.step.received().filter(|it| it.kind() == "Propose").count();
        let drops = self.step.after.counters.drops != self.step.before.counters.drops;
        self.leads() && !drops && self.sent("ProposeReply").count() < proposals
    }
}

/// Runs a group with only these faults, at these rates.
#[track_caller]
fn assert_reaches(
    faults: &[(Fault, u32)],
    change: fn(&mut Plan),
    mark: impl FnMut(&Seen<'_>) -> bool + Clone + 'static,
) {
    assert_workload_reaches(Clients::new, faults, change, mark);
}

fn calm(faults: &[(Fault, u32)]) -> Settings {
    let mut settings = Settings::new();
    (settings.profile, settings.time, settings.operations) =
        (Profile::Calm, SimTime::from_secs(30), 0);
    settings.faults.extend(faults.iter().copied());
    settings
}

#[track_caller]
fn assert_workload_reaches<W: Workload>(
    workload: impl Fn() -> W,
    faults: &[(Fault, u32)],
    change: fn(&mut Plan),
    mark: impl FnMut(&Seen<'_>) -> bool + Clone + 'static,
) {
    let settings = calm(faults);
    for seed in 0..SEEDS {
        let (mut plan, is_reached) = (Plan::draw(&settings, seed), Rc::new(Cell::new(false)));
        plan.options = Options::default();
        change(&mut plan);
        let (mark, phase, mut all) = (mark.clone(), Phase::Safety, checkers::all());
        all.push(Box::new(Watch {
            mark,
            phase,
            last: None,
            crashed: None,
            is_reached: is_reached.clone(),
        }));
        let report = Simulation::new(seed).plan(plan).run_checked(&mut workload(), all);
        assert!(report.passed(), "{report}");
        if is_reached.get() {
            return println!("seed {seed} has reached the situation");
        }
    }
    panic!("none of {SEEDS} seeds has reached the situation");
}

const SEEDS: u64 = 100;
const OFTEN: u32 = 200_000;
const ALWAYS: u32 = 900_000;
const CHURN: [(Fault, u32); 2] = [(Fault::RemoveNode, 400_000), (Fault::AddNode, ALWAYS)];

fn with_five_voters(plan: &mut Plan) {
    (plan.nodes, plan.clients) = (5, 1);
}

fn with_short_log(plan: &mut Plan) {
    let knobs = &mut plan.knobs;
    (knobs.max_log_entries, knobs.trailing_log_bytes, knobs.snapshot_chunk_bytes) = (10, 0, 64);
}

fn with_ordered_calls(plan: &mut Plan) {
    (plan.options.order, plan.application, plan.latency) = (true, true, (500, 100_000));
}

/// A promotion waited until a voter was silent, but `idle_ticks` did not announce that time.
#[test]
fn a_leader_announces_when_a_seat_becomes_free() {
    let change = |plan: &mut Plan| {
        with_five_voters(plan);
        plan.knobs.remove_after = Some(100);
    };
    assert_reaches(&[CHURN[0], CHURN[1], (Fault::Crash, 80_000)], change, |it| {
        let Step { before, after, inputs, .. } = it.step;
        let loses_seat = MemberRole::Outgoing { next: NextRole::Absent };
        after.counters.promotions > before.counters.promotions
            && matches!(inputs, [Input::Tick(_)])
            && after.configuration.members().any(|(_, member)| member.role == loses_seat)
    });
}

/// The leader's disk is still slow after the recovery, so the leader rightly transfers its leadership.
#[test]
fn the_last_stage_waits_for_delayed_writes() {
    assert_reaches(
        &[(Fault::SlowDisk, OFTEN)],
        |plan| plan.options.hanging_disks = true,
        |it| {
            it.phase == Phase::Settled
                && it.leads()
                && it.step.after.committed.since(it.step.after.durable) > 3
        },
    );
}

#[test]
fn a_follower_gets_entries_and_then_a_snapshot_while_its_disk_hangs() {
    let change = |plan: &mut Plan| {
        with_short_log(plan);
        plan.knobs.snapshot_chunk_bytes = 64_000;
    };
    assert_reaches(&[(Fault::SlowDisk, OFTEN)], change, |it| {
        let before = it.step.before;
        // No slow write takes so long that a follower is cut off and returns meanwhile.
        let has_missed_entries = it.step.after.last.index.since(before.last.index) > 10;
        before.last.index > before.durable
            && has_missed_entries
            && it.events().any(|event| matches!(event, Event::SnapshotLoaded { .. }))
    });
}

#[test]
fn a_late_snapshot_ends_within_a_conflicting_tail() {
    let mut receiver = None;
    assert_reaches(&[(Fault::IsolateLeader, OFTEN)], with_short_log, move |it| {
        let Step { node, before, after, moment, .. } = *it.step;
        for (envelope, sent) in it.step.received_with_origin() {
            if envelope.kind() == "InstallSnapshot" {
                let is_late = sent.is_some_and(|sent| moment.step > sent + 30);
                receiver = receiver.or(is_late.then_some(node));
            }
        }

        let is_installed = after.snapshot.term > before.last.term;
        let was_late = receiver.take_if(|it| *it == node && is_installed).is_some();
        was_late && after.snapshot.index < before.last.index
    });
}

/// A workload with its own state machine decodes each submitted command.
#[test]
fn faults_make_no_calls_beside_another_workload() {
    struct Idle;
    impl Workload for Idle {
        fn on_start(&mut self, _: &mut Context<'_>) {}
        fn on_reply(&mut self, _: &mut Context<'_>, _: u64, _: u64, _: Reply) {}
    }

    let faults = [(Fault::IsolateLeader, ALWAYS), (Fault::SlowDisk, OFTEN)];
    assert_workload_reaches(
        || Idle,
        &faults,
        with_short_log,
        |it| {
            let has_call = it.step.inputs.iter().any(|input| matches!(input, Input::Request(..)));
            assert!(!has_call || it.phase != Phase::Safety, "{:?}", it.step.inputs);
            it.phase == Phase::Liveness && it.step.after.term.get() > 3
        },
    );
}

#[test]
fn one_command_and_its_time_entry_may_exceed_the_limit_of_uncommitted_bytes() {
    let change =
        |plan: &mut Plan| (plan.application, plan.knobs.max_uncommitted_bytes) = (true, 150);
    assert_reaches(&[], change, |it| {
        it.step.after.load.uncommitted_bytes > 150
            && matches!(
                it.appended().collect::<Vec<_>>()[..],
                [EntryContent::Call { .. }, EntryContent::Time(_)]
            )
    });
}

/// Only one node applies a change, and it crashes between its snapshot and its events.
#[test]
fn workloads_see_changes_that_only_a_snapshot_contains() {
    let change = |plan: &mut Plan| {
        (plan.nodes, plan.options.model, plan.knobs.max_log_entries) = (1, true, 1);
        plan.longest_fault = 100_000;
    };
    let mut step = u64::MAX;
    assert_reaches(&[(Fault::CrashMidway, 100_000)], change, move |it| {
        let has_crashed = it.crashed == Some(step);
        if it.step.replaced.is_some() && it.events().any(|it| matches!(it, Event::Changed(_))) {
            step = it.step.moment.step;
        }
        has_crashed
    });
}

/// The leader keeps no entries, so a follower needs many chunks.
#[test]
fn a_write_that_waits_for_a_snapshot_is_no_fault_of_a_transfer() {
    let change = |plan: &mut Plan| {
        with_short_log(plan);
        (plan.knobs.max_inflight_messages, plan.clients, plan.time) = (1, 0, SimTime::from_secs(3));
    };
    assert_reaches(&[], change, |it| {
        it.phase == Phase::Transfer && it.sent("InstallSnapshot").next().is_some()
    });
}

#[test]
fn an_old_chunk_of_a_snapshot_does_not_make_a_node_ready() {
    assert_reaches(&[(Fault::Crash, OFTEN), (Fault::Duplicate, OFTEN)], with_short_log, |it| {
        let is_old = |part| matches!(part, LogPart::SnapshotChunk { last, .. } if last.index <= it.step.before.committed);
        let is_accepted = it.step.after.counters.drops == it.step.before.counters.drops;
        !it.step.before.ready
            && is_accepted
            && it.step.received().filter_map(Envelope::log_part).any(is_old)
    });
}

#[test]
fn a_node_that_restarts_during_its_admission_announces_its_metadata() {
    let change = |plan: &mut Plan| {
        (plan.spares, plan.options.metadata, plan.clients, plan.longest_fault) =
            (3, true, 1, 300_000);
    };
    assert_reaches(&[CHURN[0], CHURN[1], (Fault::CrashMidway, 50_000)], change, |it| {
        let (after, own) = (it.step.after, &it.cluster.node(it.step.node).config.metadata);
        let has_old_metadata =
            after.configuration.member(after.identity.peer).is_some_and(|it| it.metadata != *own);
        after.membership == Membership::Learner
            && after.identity.life.number() > 1
            && has_old_metadata
    });
}

#[test]
fn a_jump_of_the_leaders_clock_may_end_the_attempts_of_other_nodes() {
    let (jobs, mut jumped) = (Jobs::<usize>::new("application jobs"), SimTime::ZERO);
    assert_reaches(
        &[(Fault::ClockJump, 1_000_000)],
        |plan| plan.application = true,
        move |it| {
            if it.step.before.role == Role::Leader
                && matches!(it.step.inputs, [Input::Tick(it)] if it.get() > 50)
            {
                jumped = it.step.moment.at;
            }
            let times_out = |event: &Event| {
                let event =
                    if let Event::Changed(change) = event { jobs.event(change) } else { None };
                matches!(event, Some(Ok(JobsEvent::Returned { failure: JobFailure::TimedOut, .. })))
            };
            it.step.moment.at.since(jumped) < 3_000_000 && it.events().any(times_out)
        },
    );
}

#[test]
fn a_script_ends_after_a_partial_call() {
    let change = |plan: &mut Plan| {
        (plan.options.scripts, plan.options.max_keys, plan.options.max_values) = (true, 4, 4);
        plan.latency = (20_000, 80_000);
    };
    assert_reaches(&[], change, |it| it.outcomes().any(|it| matches!(it, Outcome::Partial { .. })));
}

#[test]
fn a_leader_stays_in_a_joint_configuration_while_its_successor_campaigns() {
    let change = |plan: &mut Plan| {
        with_five_voters(plan);
        (plan.latency, plan.options.low_priorities) = ((20_000, 200_000), true);
    };
    assert_reaches(&[CHURN[0], CHURN[1], (Fault::Transfer, ALWAYS)], change, |it| {
        let after = it.step.after;
        after.configuration.is_joint()
            && after.committed >= after.configuration_index
            && after.transferring_to.is_some()
    });
}

/// The leader appends a configuration whose new voters do not respond, and steps down at its next check.
#[test]
fn a_leader_has_an_election_timeout_to_check_the_quorum_of_a_new_configuration() {
    let mut appended = None;
    assert_reaches(
        &[CHURN[0], CHURN[1], (Fault::IsolateOnChange, 500_000)],
        with_five_voters,
        move |it| {
            let Step { before, after, node, .. } = *it.step;
            if it.leads() && before.configuration_index != after.configuration_index {
                appended = Some((node, after.term));
            }
            let resigns = before.role == Role::Leader && after.role != Role::Leader;
            resigns
                && appended == Some((node, after.term))
                && after.committed < after.configuration_index
        },
    );
}

#[test]
fn a_leader_with_a_slow_disk_may_transfer_its_leadership() {
    let change = |plan: &mut Plan| {
        (plan.options.hanging_disks, plan.knobs.max_uncommitted_bytes) = (true, 3_000)
    };
    assert_reaches(&[(Fault::SlowDisk, OFTEN)], change, |it| {
        it.phase == Phase::Safety
            && it
                .events()
                .any(|it| matches!(it, Event::Diagnostic(Diagnostic::TransferStarted { .. })))
    });
}

#[test]
fn a_leader_cannot_know_of_a_restart_while_the_first_write_hangs() {
    let change = |plan: &mut Plan| {
        (plan.options.hanging_disks, plan.locks, plan.knobs.lock_timeout, plan.nodes) =
            (true, true, 20, 5);
    };
    assert_reaches(&[(Fault::SlowDisk, 100_000), (Fault::Crash, 100_000)], change, |it| {
        let is_starting = |ended: &hamok::embedding::Identity| {
            let status = it.cluster.node(ended.peer.id).status.as_ref();
            status
                .is_some_and(|it| it.identity.life > ended.life && it.counters.envelopes_sent == 0)
        };
        it.appended().any(|it| matches!(it, EntryContent::End { processes, .. } if processes.iter().any(is_starting)))
    });
}

#[test]
fn a_publisher_may_be_stopped_before_its_time_limit() {
    assert_reaches(
        &[(Fault::Stop, OFTEN)],
        |plan| plan.load.emitters = true,
        |it| it.step.before.load.pending_events > 0 && it.events().any(|it| *it == Event::Stopped),
    );
}

/// The leader once ended all leases with one command, which was too large.
#[test]
fn a_leader_ends_many_leases_with_several_commands() {
    let leases = Leases::<()>::new("leases");
    let mut cluster =
        hamok::Cluster::with_config(1, |it| it.max_entry_bytes = 200).expect("it is valid");
    for _ in 0..300 {
        cluster.call(leases.open((), Ticks::new(50))).expect("it is a correct call");
    }
    let (open, before) = (cluster.node(1).leases(&leases).iter().count(), cluster.node(1).status());
    cluster.advance(Ticks::new(300));
    let after = cluster.node(1).status();
    assert_eq!((open, cluster.node(1).leases(&leases).iter().count()), (300, 0));
    // An entry with time and a command follow each other. One command has room for fewer than 100 leases.
    assert!(after.last.index.since(before.last.index) > 6, "{after:?}");
}

/// A retry acknowledges more results than its first copy. The node ignored the refusal of that copy,
/// and the session had dropped the result before the next one.
#[test]
fn the_refusal_of_an_earlier_copy_completes_a_retry() {
    let mut config = Config::latest(NodeId::new(1), 1.into(), Bootstrap::Found);
    config.sessions.max_reply_bytes = 1;
    let (mut node, mut ids) = (Node::new(config).expect("it is valid"), (0..).map(RequestId::new));
    let mut outcomes = |requests: Vec<Request>| {
        let requests = requests.into_iter().zip(&mut ids).map(|(it, id)| Input::Request(id, it));
        let mut inputs = VecDeque::from_iter(requests.chain(vec![Input::Tick(Ticks::new(1)); 25]));
        let mut outcomes = Vec::new();
        while let Some(input) = inputs.pop_front() {
            for output in node.step(input) {
                if let Output::Persist(write) = output {
                    inputs.push_back(Input::Persisted(write.id()));
                } else if let Output::Reply(reply) = output {
                    outcomes.push(reply.outcome().clone());
                }
            }
        }
        outcomes
    };
    outcomes(Vec::new());
    outcomes(vec![request(Map::<u8, u8>::new("map").set(0, 0))]);
    let [Outcome::Done { index, .. }] =
        outcomes(vec![request(hamok::embedding::open_session())])[..]
    else {
        panic!("the session opens")
    };
    let pop = |below| {
        let (number, below) = (Sequence::new(2), Sequence::new(below));
        request(Queue::<u8>::new("map").pop().in_session(SessionId::new(index), number, below))
    };
    let reason = Refusal::WrongKind { actual: CollectionKind::Map };
    let refused = Outcome::Refused { index: index.next(), reason };
    assert_eq!(outcomes(vec![pop(1), pop(2)]), [refused.clone(), refused]);
}

fn request<R>(call: Call<R>) -> Request {
    call.into_parts().expect("it can be encoded").0
}

/// All nodes repeated all of their commands in new sessions, which expired behind each other's entries.
#[test]
fn commands_without_a_timeout_complete_although_sessions_are_short() {
    let change = |plan: &mut Plan| {
        with_ordered_calls(plan);
        (plan.nodes, plan.knobs.session_lifetime_entries) = (5, 20);
    };
    assert_reaches(&[(Fault::IsolateLeader, OFTEN)], change, |it| {
        let expires = it
            .events()
            .any(|it| matches!(it, Event::Diagnostic(Diagnostic::SessionExpired { .. })));
        expires && it.step.after.load.pending_requests > 5 && it.sent("Propose").next().is_some()
    });
}

/// The first of many repeated commands was always outside the leader's window of message numbers.
#[test]
fn many_ordered_commands_complete_at_a_slow_leader() {
    let change = |plan: &mut Plan| {
        with_ordered_calls(plan);
        (plan.clients, plan.load.sessionless, plan.load.timeout) = (30, 1_000_000, 500_000);
    };
    assert_reaches(&[(Fault::IsolateLeader, OFTEN)], change, |it| it.sent("Propose").count() > 32);
}

/// Checker AD expected a separate reply to each copy of a request.
#[test]
fn one_refusal_answers_all_copies_of_a_request() {
    let (mut last, mut copied) = (BTreeMap::new(), BTreeMap::new());
    assert_reaches(&[CHURN[1], (Fault::Drop, OFTEN)], with_five_voters, move |it| {
        for text in it.sent("Admin").map(Envelope::to_string) {
            copied.insert(it.step.node, last.insert(it.step.node, text.clone()) == Some(text));
        }
        let is_declined =
            |it: &Outcome| matches!(it, Outcome::NotExecuted(NotExecuted::Declined(_)));
        copied.get(&it.step.node) == Some(&true) && !it.leads() && it.outcomes().any(is_declined)
    });
}

/// An entry with time was in transit when the run looked at a group that had recovered.
#[test]
fn a_distant_deadline_does_not_count_as_a_disagreement() {
    assert_reaches(&[], with_ordered_calls, |it| {
        it.phase == Phase::Settled
            && matches!(it.appended().collect::<Vec<_>>()[..], [EntryContent::Time(_)])
    });
}

/// A leader that sorted proposals appended copies, and commands that were skipped after a gap.
#[test]
fn an_overloaded_group_works_off_its_ordered_commands() {
    let change = |plan: &mut Plan| {
        with_ordered_calls(plan);
        plan.knobs.max_uncommitted_bytes = 500;
    };
    assert_reaches(&[(Fault::Drop, 50_000)], change, |it| {
        it.sorts_proposals() && it.step.after.counters.refused_busy > 0
    });
}

/// Checker EN missed the message with which a leader learned of its successor.
#[test]
fn a_deposed_leader_refuses_a_vote_for_its_successor() {
    let mut deposed = BTreeMap::new();
    let faults = [Fault::IsolateLeader, Fault::ClockStall, Fault::PartialMesh, Fault::Drop]
        .map(|it| (it, OFTEN));
    let change = |plan: &mut Plan| {
        (plan.nodes, plan.clients, plan.latency) = (7, 1, (500, 100_000));
        (plan.knobs.election_timeout, plan.knobs.heartbeat_interval) = (5, 2);
        plan.time = SimTime::from_secs(100);
    };
    assert_reaches(&faults, change, move |it| {
        let Step { node, before, after, .. } = *it.step;
        if it.step.received().any(|it| Some(it.from().peer.id) == after.leader) {
            deposed.insert(node, before.role == Role::Leader);
        }
        deposed.get(&node) == Some(&true) && it.events().any(is_refusal_for_leader)
    });
}

fn is_refusal_for_leader(event: &Event) -> bool {
    matches!(
        event,
        Event::Diagnostic(Diagnostic::VoteRefused {
            reason: hamok::events::VoteRefusal::LeaderAlive { .. },
            ..
        })
    )
}

/// Checker AD expected a leader to repeat its own request for a transfer as soon as another transfer had failed.
#[test]
fn a_second_transfer_waits_after_the_first_has_failed() {
    let change = |plan: &mut Plan| (plan.transfers, plan.clients) = (true, 5);
    let mut asked = None;
    assert_reaches(&[(Fault::Transfer, ALWAYS), (Fault::Drop, 2 * OFTEN)], change, move |it| {
        let is_transfer = |input: &Input| {
            let Input::Request(_, request) = input else { return false };
            matches!(request.administration(), Some(hamok::internal::AdminRequest::Transfer(_)))
        };
        if it.step.before.transferring_to.is_some() && it.step.inputs.iter().any(is_transfer) {
            asked = Some((it.step.node, it.step.after.term));
        }
        let Step { node, after, .. } = *it.step;
        asked == Some((node, after.term)) && it.leads() && after.transferring_to.is_none()
    });
}

/// The checker did not count the reads that had waited for the first entry. Step 43 applies that entry.
#[cfg(feature = "command")]
#[test]
fn more_reads_wait_for_the_first_entry_than_the_leader_accepts() {
    let (code, out, _) =
        crate::command::output("run --seed 110 --profile swarm --steps 43 --trace");
    assert!(code == Some(0) && out.contains("reply to r5 not executed: busy"), "{out}");
}

/// The model dropped the empty collections that a schedule had created at the end of a process.
#[test]
fn a_call_starts_a_schedule_while_the_state_is_full() {
    let change = |plan: &mut Plan| {
        (plan.options.model, plan.options.state_limit) = (true, Some(2_000));
        (plan.latest_format, plan.leases, plan.jobs, plan.clients) = (true, false, false, 1);
        plan.time = SimTime::from_secs(100);
    };
    assert_reaches(&[], change, |it| {
        let load = &it.step.before.load;
        let is_run = |event: &Event| {
            let text = event.to_string();
            text.contains("model schedule") && text.contains("executed")
        };
        load.state_limit.is_some_and(|limit| load.data_bytes > limit)
            && it.outcomes().any(|it| matches!(it, Outcome::Done { .. }))
            && it.events().any(is_run)
    });
}

/// The entry with time was in transit, and already in the leader's snapshot.
#[test]
fn a_snapshot_of_an_entry_with_time_does_not_count_as_a_disagreement() {
    let change = |plan: &mut Plan| {
        with_ordered_calls(plan);
        (plan.knobs.max_log_entries, plan.knobs.trailing_log_bytes) = (1, 0);
    };
    let mut time = None;
    assert_reaches(&[], change, move |it| {
        if it.appended().any(|it| matches!(it, EntryContent::Time(_))) {
            time = Some(it.step.after.last);
        }
        let is_compacted = it.cluster.node(it.step.node).issued.entries().is_empty();
        it.phase == Phase::Settled && it.leads() && is_compacted && time == Some(it.step.after.last)
    });
}

/// Calls a function every 25 ms, with the number of the call and the index of the first completed request.
struct Script(fn(&mut Context<'_>, u64, Option<Index>), Option<Index>);

impl Workload for Script {
    fn on_start(&mut self, context: &mut Context<'_>) {
        // A run examines its group every 50 ms. One call comes just before that.
        context.timer(1, 0, 24_990);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, round: u64) {
        self.0(context, round, self.1);
        context.timer(client, round + 1, 25_000);
    }

    fn on_reply(&mut self, _: &mut Context<'_>, _: u64, _: u64, reply: Reply) {
        if let Outcome::Done { index, .. } = reply.outcome() {
            self.1.get_or_insert(*index);
        }
    }
}

fn call_at<T>(context: &mut Context<'_>, node: u64, call: Call<T>) {
    context.request_here(1, 0, NodeId::new(node), request(call));
}

/// The workers of an application never left the nodes a moment to agree.
#[test]
fn a_group_recovers_while_its_workers_write() {
    let write = |context: &mut Context<'_>, round, _| {
        if context.now() < SimTime::from_secs(35) {
            for node in 1..=3 {
                call_at(context, node, Map::<u64, u64>::new("map").set(0, round));
            }
        }
    };
    let run = |has_workers| {
        let mut plan = Plan::draw(&calm(&[]), 0);
        (plan.options, plan.time) = (Options::default(), SimTime::from_secs(5));
        (plan.knobs.election_timeout, plan.knobs.heartbeat_interval) = (5, 2);
        plan.application = has_workers;
        Simulation::new(0).plan(plan).run(&mut Script(write, None))
    };
    let (with, without) = (run(true), run(false));
    assert!(with.passed(), "{with}");
    // Only runs with workers get the longer wait.
    assert!(without.to_string().contains("they do not agree"), "{without}");
}

/// Checker TX counted these replies as an endless exchange, since the receiver delivers nothing.
#[test]
fn a_publisher_sends_many_events_to_a_node_that_has_unsubscribed() {
    let publish = |context: &mut Context<'_>, round, _| {
        let news = Emitter::<u8, ()>::new("news");
        if round == 300 {
            call_at(context, 2, news.subscribe("a", ()));
        } else if round == 400 {
            call_at(context, 2, news.unsubscribe("a"));
            (0..100).for_each(|payload| call_at(context, 1, news.publish("a", payload)));
        }
    };
    let change = |plan: &mut Plan| {
        (plan.knobs.max_inflight_bytes, plan.latency, plan.disk) = (1, (100, 500), (100, 500));
    };
    let mut refusals = BTreeMap::new();
    assert_workload_reaches(
        || Script(publish, None),
        &[],
        change,
        move |it| {
            let in_tick = refusals.entry(it.cluster.node(it.step.node).ticks).or_insert(0);
            let is_refusal = |it: &&Envelope| it.to_string().contains("not subscribed");
            *in_tick += it.sent("PublishReply").filter(is_refusal).count();
            *in_tick > 40
        },
    );
}

/// Checker AN did not know the entries that a leader commits in the step in which its disk fails.
#[test]
fn a_leader_replies_in_the_step_in_which_its_disk_fails() {
    let write = |context: &mut Context<'_>, round: u64, opened: Option<Index>| {
        let node = 1 + round % 3;
        let Some(session) = opened.map(SessionId::new) else {
            return call_at(context, node, hamok::embedding::open_session());
        };
        // The number of the second command is below the `answered_below` of the first.
        for number in [round + 1, round].map(Sequence::new) {
            let call = Map::<u8, u8>::new("map").set(0, 0);
            call_at(context, node, call.in_session(session, number, number));
        }
    };
    let change = |plan: &mut Plan| (plan.collects, plan.longest_fault) = (20_000, 100_000);
    assert_workload_reaches(
        || Script(write, None),
        &[(Fault::WriteFails, 20_000)],
        change,
        |it| {
            let Step { node, before, after, .. } = *it.step;
            let mut others = (1..=3).map(NodeId::new).filter(|it| *it != node);
            let committed = |id| it.cluster.node(id).status.as_ref().map(|it| it.committed);
            after.membership == Membership::OutOfService
                && before.role == Role::Leader
                && others.all(|id| committed(id) < Some(after.committed))
                && after.committed > before.committed
                && it.outcomes().any(|it| *it == Outcome::Unknown(Unknown::ResultUnavailable))
        },
    );
}
