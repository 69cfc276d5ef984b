//! Machines on a perfect network. The simulator runs the same code with faults.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hamok::clients::{GatewayInput, GatewaySettings, Rights};
use hamok::codecs::Bytes;
use hamok::embedding::{Reply, RequestId};
use hamok::operating::{ProblemKind, Role};
use hamok::{Call, Lock, Map};

use super::{Input, Machine, Output, Rejection, Trace};
use crate::health::{Certificate, CertificateRole};
use crate::{Access, Cause, Command, Connection, Level, RecoverError, Settings};

const SCORES: Map<String, u64> = Map::new("scores");
const ADDRESSES: [&str; 3] = ["ada", "bob", "eve"];

struct Group {
    machines: Vec<Machine>,
    now: Duration,
    queue: VecDeque<(usize, Input)>,
    /// The other end of each connection.
    ends: BTreeMap<(usize, Connection), (usize, Connection)>,
    /// Servers that make no steps.
    silent: Vec<usize>,
    replies: Vec<Reply>,
    requests: u64,
    steps: Vec<Recorded>,
}

struct Recorded {
    server: usize,
    now: Duration,
    input: Input,
    outputs: String,
    next_step: Duration,
}

fn in_memory(address: &str) -> Settings {
    let mut settings = Settings::new(address);
    settings.is_in_memory = true;
    settings
}

fn server(number: usize) -> Machine {
    let mut settings = in_memory(ADDRESSES[number]);
    settings.seeds = ADDRESSES.map(String::from).to_vec();
    Machine::new(settings, [number as u8; 32]).expect("the settings are valid")
}

fn request(id: u64) -> Input {
    let (request, _) = SCORES.set("ada", 7).into_parts().expect("it can be encoded");
    Input::Request(RequestId::new(id), request)
}

impl Group {
    fn new(machines: Vec<Machine>) -> Self {
        let mut group = Self {
            machines,
            // The clock of a computer that has run for long.
            now: Duration::from_secs(1 << 20),
            queue: VecDeque::new(),
            ends: BTreeMap::new(),
            silent: Vec::new(),
            replies: Vec::new(),
            requests: 0,
            steps: Vec::new(),
        };
        group.run_for(3);
        group
    }

    fn of_servers() -> Self {
        Self::new((0..3).map(server).collect())
    }

    fn lobby() -> Self {
        let mut settings = in_memory(ADDRESSES[0]);
        settings.host();
        let mut machines = vec![Machine::new(settings, [0; 32]).expect("the settings are valid")];
        for number in [1, 2] {
            let mut settings = in_memory(ADDRESSES[usize::from(number)]);
            settings.join(machines[0].invitation().expect("it hosts a lobby"));
            machines.push(Machine::new(settings, [number; 32]).expect("the settings are valid"));
        }
        Self::new(machines)
    }

    /// Wakes each machine only at the time that it asks for.
    fn run_for(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            while let Some((server, input)) = self.queue.pop_front() {
                if !self.silent.contains(&server) {
                    self.step(server, input);
                }
            }

            let awake = (0..self.machines.len()).filter(|server| !self.silent.contains(server));
            let next = awake.map(|server| (self.machines[server].next_step(), server)).min();
            let Some((due, server)) = next.filter(|(due, _)| *due <= end) else { break };
            self.now = self.now.max(due);
            self.queue.push_back((server, Input::Wakeup));
        }
        self.now = end;
    }

    fn call<R>(&mut self, server: usize, call: Call<R>) -> R {
        let (request, ticket) = call.into_parts().expect("it can be encoded");
        self.requests += 1;
        self.queue.push_back((server, Input::Request(RequestId::new(self.requests), request)));
        self.run_for(1);
        ticket.redeem(self.replies.pop().expect("it has a reply")).expect("it succeeds")
    }

    fn step(&mut self, server: usize, input: Input) {
        let machine = &mut self.machines[server];
        let outputs = machine.step(self.now, input.clone());
        self.steps.push(Recorded {
            server,
            now: self.now,
            input,
            outputs: format!("{outputs:?}"),
            next_step: machine.next_step(),
        });

        for output in outputs {
            self.carry_out(server, output);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn carry_out(&mut self, server: usize, output: Output) {
        match output {
            Output::Reply(reply) => self.replies.push(reply),
            Output::Resolve(lookup, address) => {
                self.queue.push_back((server, Input::Resolved(lookup, Ok(vec![address]))));
            }
            Output::Connect { connection, target, .. } => {
                let peer = ADDRESSES.iter().position(|name| *name == target).expect("it exists");
                let accepted = Connection::accepted(self.ends.len() as u64);
                self.ends.insert((server, connection), (peer, accepted));
                self.ends.insert((peer, accepted), (server, connection));
                self.queue.push_back((peer, Input::Accepted(accepted, ADDRESSES[server].into())));
                self.queue.push_back((peer, Input::Opened(accepted, Access::Member)));
                self.queue.push_back((server, Input::Opened(connection, Access::Member)));
            }
            Output::Send(connection, bytes) => {
                let (peer, other_end) = self.ends[&(server, connection)];
                self.queue.push_back((server, Input::Sent(connection, bytes.len())));
                self.queue.push_back((peer, Input::Received(other_end, bytes)));
            }
            Output::Close(connection) => {
                let (peer, other_end) = self.ends[&(server, connection)];
                let cause = Cause::Unreachable("closed".into());
                self.queue.push_back((peer, Input::Closed(other_end, cause)));
            }
            _ => {}
        }
    }

    fn count(&self, server: usize, output: &str) -> usize {
        let steps = self.steps.iter().filter(|step| step.server == server);
        steps.map(|step| step.outputs.matches(output).count()).sum()
    }

    fn leader(&self) -> usize {
        let leads = |server: &usize| {
            self.machines[*server].status().is_some_and(|status| status.role == Role::Leader)
        };
        (0..3).filter(|server| !self.silent.contains(server)).find(leads).expect("one leads")
    }
}

#[test]
fn recorded_inputs_give_the_same_outputs_again() {
    let mut group = Group::of_servers();
    group.call(0, SCORES.set("ada", 7));
    group.silent = vec![group.leader()];
    group.run_for(5);
    assert_eq!(group.call(group.leader(), SCORES.set("ada", 8)), Some(7));
    group.silent.clear();
    group.run_for(5);

    let mut machines = [0, 1, 2].map(server);
    for Recorded { server, now, input, outputs, next_step } in group.steps {
        assert_eq!(format!("{:?}", machines[server].step(now, input)), outputs);
        assert_eq!(machines[server].next_step(), next_step);
    }
    for machine in machines {
        assert_eq!(machine.node().expect("it runs").map(&SCORES).get("ada"), Ok(Some(8)));
    }
}

#[test]
fn a_trace_has_the_status_between_the_ticks_and_the_other_inputs() {
    let Group { mut machines, now, .. } = Group::of_servers();
    machines[0].observe();

    let mut steps = Vec::new();
    for output in machines[0].step(now + Duration::from_millis(100), request(1)) {
        if let Output::Trace(trace) = output
            && let Trace::Stepped(step) = *trace
        {
            steps.push(step.inputs);
        }
    }
    assert!(matches!(steps[0][..], [hamok::embedding::Input::Tick(_)]), "{steps:?}");
    assert!(matches!(steps[1][..], [hamok::embedding::Input::Request(..)]), "{steps:?}");
}

#[test]
fn a_request_that_cannot_reach_the_node_is_rejected() {
    let rejections = |outputs: Vec<Output>| -> Vec<(u64, Rejection)> {
        let rejection = |output| {
            let Output::Rejected(id, reason) = output else { return None };
            Some((id.get(), reason))
        };
        outputs.into_iter().filter_map(rejection).collect()
    };
    assert_eq!(
        rejections(server(0).step(Duration::ZERO, request(1))),
        [(1, Rejection::NotRunning)]
    );

    let Group { mut machines, now, .. } = Group::of_servers();
    let outputs = machines[0].step(now, request(1 << 63));
    assert_eq!(rejections(outputs), [(1 << 63, Rejection::ReservedId)]);

    let mut outputs = Vec::new();
    machines[0].step_all(
        now,
        [request(1), Input::Command(Command::Stop), request(2)],
        &mut outputs,
    );
    assert!(matches!(
        outputs[..],
        [Output::Rejected(..), Output::Stopping, .., Output::Stopped(Ok(()))]
    ));
    assert_eq!(rejections(outputs), [(1, Rejection::NotRunning), (2, Rejection::NotRunning)]);
}

#[test]
fn locks_end_with_a_sleep_and_with_the_node() {
    const TURN: Lock<()> = Lock::new("turn");

    for input in [Input::Slept, Input::Command(Command::Stop)] {
        let mut group = Group::of_servers();
        let holder = (group.leader() + 1) % 3;
        group.call(holder, TURN.acquire(()));
        assert!(group.machines[holder].locks_until() > group.now);

        group.step(holder, input);
        assert!(group.machines[holder].locks_until() <= group.now);
    }
}

#[test]
fn a_time_that_decreases_counts_as_the_last_one() {
    let mut group = Group::of_servers();
    let now = std::mem::take(&mut group.now);
    for server in 0..3 {
        group.step(server, Input::Wakeup);
        assert!(group.machines[server].next_step() > now - Duration::from_secs(1));
    }

    group.now = now;
    assert_eq!(group.call(0, SCORES.set("ada", 7)), None);
}

#[test]
fn a_connection_whose_number_is_reused_is_closed_and_replaced() {
    let mut group = Group::of_servers();
    let connections = Vec::from_iter(group.ends.keys().copied());
    for (server, connection) in connections {
        group.step(server, Input::Accepted(connection, "elsewhere".into()));
    }
    group.run_for(5);

    assert!(group.count(0, "the adapter has reused its number") > 0);
    assert_eq!(group.call(0, SCORES.set("ada", 7)), None);
}

#[test]
fn a_leader_that_has_left_stops_and_the_others_continue() {
    let mut group = Group::of_servers();
    let leader = group.leader();
    group.call(leader, hamok::operating::leave());
    group.step(leader, Input::StopAfterLeaving);
    group.run_for(2);

    assert_eq!(group.count(leader, "Stopped(Ok(()))"), 1);
    group.silent = vec![leader];
    assert_eq!(group.call(group.leader(), SCORES.set("ada", 7)), None);
}

#[test]
fn a_server_that_has_not_left_stops_with_an_error() {
    let never_leaves: fn(&mut Group) = |_| {};
    let fails_to_leave = |group: &mut Group| {
        let (request, _) = hamok::operating::leave().into_parts().expect("it can be encoded");
        group.silent = vec![1, 2];
        group.step(0, Input::Request(RequestId::new(1), request));
        group.run_for(20);
        assert_eq!(group.replies.len(), 1);
    };
    let returns = |group: &mut Group| {
        group.call(0, hamok::operating::leave());
        group.call(0, hamok::operating::join(true));
    };

    for prepare in [never_leaves, fails_to_leave, returns] {
        let mut group = Group::of_servers();
        prepare(&mut group);
        group.step(0, Input::StopAfterLeaving);
        assert_eq!(group.count(0, "Stopped(Err(NotLeft))"), 1);
    }
}

#[test]
fn a_machine_starts_with_a_tick_of_any_length() {
    for tick in [Duration::ZERO, Duration::MAX] {
        let mut settings = in_memory("ada");
        settings.tick = tick;
        let mut machine = Machine::new(settings, [0; 32]).expect("the settings are valid");
        for second in 0..3 {
            machine.step(Duration::from_secs(second), Input::Wakeup);
        }
        assert!(machine.node().is_some());
    }
}

#[test]
fn a_machine_survives_a_pause_of_any_length() {
    for pause in [Duration::MAX, Duration::MAX - Duration::from_millis(50)] {
        let mut machine = Machine::new(in_memory("ada"), [0; 32]).expect("they are valid");
        machine.step(Duration::ZERO, Input::Wakeup);
        assert!(machine.node().is_some());

        machine.step(pause, Input::Wakeup);
        machine.step(Duration::MAX, Input::Wakeup);
        assert!(machine.node().is_some());
    }
}

#[test]
fn a_lobby_is_only_recovered_without_a_majority_and_while_that_is_wanted() {
    let refusal = |error: RecoverError| format!("RecoveryRefused({error:?})");
    let mut servers = Group::of_servers();
    servers.step(0, Input::Recover);
    assert_eq!(servers.count(0, &refusal(RecoverError::NoLobby)), 1);

    let mut group = Group::lobby();
    group.call(1, SCORES.set("ada", 7));
    assert_eq!(group.machines[1].invitation().expect("it has one").addresses().len(), 3);
    group.step(1, Input::Recover);
    assert_eq!(group.count(1, &refusal(RecoverError::HasMajority)), 1);

    group.silent = vec![0, 2];
    group.run_for(15);
    group.step(1, Input::Recover);
    group.step(1, Input::CancelRecovery);
    group.run_for(10);
    assert_eq!(group.count(1, "Recovering"), 0);

    group.step(1, Input::Recover);
    group.run_for(10);
    assert_eq!(group.count(1, "Recovering"), 1);
    assert_eq!(group.call(1, SCORES.set("ada", 8)), Some(7));
}

#[test]
fn a_certificate_ages_by_the_clock_of_the_adapter() {
    let mut group = Group::of_servers();
    let has_expired = |group: &Group| {
        let findings = group.machines[0].findings(&[]);
        findings.iter().any(|finding| finding.is(ProblemKind::CertificateExpired))
    };

    let certificate = Certificate::new(CertificateRole::Own, "CN=ada".into(), (0, 100), 97);
    group.step(0, Input::Certificates(vec![certificate]));
    assert!(!has_expired(&group));
    group.run_for(6);
    assert!(has_expired(&group));
}

#[test]
fn rights_expire_on_time_if_the_server_steps_slowly_or_sleeps() {
    for (seconds, input, expires) in
        [(8, Input::Wakeup, false), (10, Input::Wakeup, true), (1, Input::Slept, true)]
    {
        let mut settings = in_memory(ADDRESSES[0]);
        settings.clients = Some(GatewaySettings::default());
        let mut group =
            Group::new(vec![Machine::new(settings, [0; 32]).expect("the settings are valid")]);

        let rights = Rights::user("ada").valid_for(Duration::from_secs(10));
        for admission in [
            GatewayInput::Opened(1),
            GatewayInput::Received(1, Bytes::copy_from(b"\x83\x65Hello\x81\x01\x60")),
            GatewayInput::Authenticated(1, Some(rights)),
        ] {
            group.step(0, Input::Client(admission));
        }

        group.now += Duration::from_secs(seconds);
        group.step(0, input);
        group.run_for(1);
        assert_eq!(group.count(0, "Close(1, Expired)"), usize::from(expires), "{seconds} s");
    }
}

/// Returns the warnings of a single server in its first seconds, whose adapter ignores all outputs.
fn warnings(seconds: u64, change: fn(&mut Settings)) -> Vec<String> {
    let mut settings = Settings::new("ada");
    change(&mut settings);
    let mut machine = Machine::new(settings, [0; 32]).expect("the settings are valid");

    let mut lines = Vec::new();
    for tenth in 0..=10 * seconds {
        for output in machine.step(Duration::from_millis(100 * tenth), Input::Wakeup) {
            if let Output::Notice(Level::Warn, line) = output {
                lines.push(line);
            }
        }
    }
    lines
}

#[test]
fn a_server_needs_a_choice_of_its_storage() {
    assert!(matches!(Machine::new(Settings::new("ada"), [0; 32]), Err(crate::Error::NoStorage)));
    assert_eq!(warnings(2, |settings| settings.is_in_memory = true), [""; 0]);
}

#[test]
fn a_start_warns_once_if_the_adapter_does_not_answer_for_its_disk() {
    assert_eq!(warnings(9, |settings| settings.has_disk = true), [""; 0]);
    let lines = warnings(30, |settings| settings.has_disk = true);
    assert!(matches!(&lines[..], [line] if line.contains("`Output::Disk`")), "{lines:?}");
}
