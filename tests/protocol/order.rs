//! The calls of one node take effect in their order, and its reads see them.

use std::collections::BTreeMap;

use hamok::{
    Bootstrap, Call, Config, Envelope, Failure, Incarnation, Input, Map, Node, NodeId, NotExecuted,
    Output, Queue, Reply, Request, RequestId, Ticket, Ticks, Unknown, WriteId, cancel,
};

const MOVES: Queue<u32> = Queue::new("moves");
const POSITION: Map<(), u32> = Map::new("position");
const LEADER: usize = 0;
const FOLLOWER: usize = 1;

#[test]
fn a_lost_proposal_delays_the_later_calls_which_are_logged_twice() {
    let mut group = Group::new(|_| {});
    let before = group.entries();
    group.lose = vec!["Propose"];
    let calls: Vec<_> = (1..=5).map(|step| group.call(MOVES.push(step))).collect();
    group.run(5);
    // It is held, since it would be skipped.
    group.call(MOVES.push(6));
    group.run(20);
    assert!(calls.into_iter().all(|call| group.result(call).is_ok()));
    assert_eq!(group.moves(), [1, 2, 3, 4, 5, 6]);
    assert_eq!(group.entries() - before, 6 + 4);
}

#[test]
fn a_group_with_an_older_member_skips_nothing() {
    let mut group = Group::new(|config| config.newest_version -= u8::from(config.id.get() == 1));
    group.lose = vec!["Propose"];
    (1..=3).for_each(|step| drop(group.call(MOVES.push(step))));
    let read = group.call(MOVES.read_len());
    group.run(25);
    assert_eq!((group.moves(), group.result(read)), (vec![2, 3, 1], Ok(2)));
}

#[test]
fn a_steady_stream_of_calls_recovers_from_one_loss() {
    let mut group = Group::new(|_| {});
    let before = group.entries();
    group.lose = vec!["Propose"];
    for step in 0..200 {
        group.call(MOVES.push(step));
        group.run(1);
    }
    group.run(10);
    assert_eq!(group.moves(), Vec::from_iter(0..200));
    assert!(group.entries() - before < 210, "{} entries", group.entries() - before);
}

#[test]
fn a_read_sees_the_earlier_call() {
    for lose in [vec![], vec!["Propose"]] {
        let mut group = Group::new(|_| {});
        group.lose = lose;
        group.call(POSITION.set((), 1));
        let read = group.call(POSITION.read(()));
        group.run(25);
        assert_eq!(group.result(read), Ok(Some(1)));
    }
}

#[test]
fn a_read_succeeds_although_its_two_round_trips_exceed_the_election_timeout() {
    let mut group = Group::new(|config| {
        (config.heartbeat_interval, config.election_timeout) = (Ticks::new(1), Ticks::new(3));
    });
    let read = group.call(POSITION.read(()));
    group.run(10);
    assert_eq!(group.result(read), Ok(Some(0)));
}

#[test]
fn a_call_that_has_timed_out_never_runs_after_a_later_one() {
    let mut group = Group::new(|_| {});
    group.lose = vec!["Propose"];
    let first = group.call(MOVES.push(1).with_timeout(Ticks::new(6)));
    group.call(MOVES.push(2));
    group.run(12);
    assert_eq!(group.result(first), Err(Failure::Unknown(Unknown::TimedOut)));
    assert_eq!(group.moves(), [2]);
    group.wire.append(&mut group.lost);
    group.run(10);
    assert_eq!(group.moves(), [2]);
}

#[test]
fn a_skipped_call_that_times_out_was_not_executed() {
    let mut group = Group::new(|_| {});
    group.lose = vec!["Propose"];
    group.call(MOVES.push(1));
    let second = group.call(MOVES.push(2).with_timeout(Ticks::new(8)));
    group.call(MOVES.push(3));
    group.run(30);
    assert_eq!(group.result(second), Err(Failure::NotExecuted(NotExecuted::TimedOut)));
    assert_eq!(group.moves(), [1, 3]);
}

#[test]
fn a_refused_call_leaves_no_gap() {
    let mut group = Group::new(|config| config.max_entry_bytes = 500);
    let before = group.entries();
    group.call(MOVES.push(1));
    let large = group.call(MOVES.push_all([u32::MAX; 200]));
    group.call(MOVES.push(2));
    group.run(10);
    assert!(matches!(group.result(large), Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))));
    assert_eq!((group.moves(), group.entries() - before), (vec![1, 2], 2));
}

#[test]
fn calls_that_wait_for_room_keep_their_order() {
    let limits: [fn(&mut Config); 3] = [
        |config| config.max_uncommitted_bytes = 200,
        |config| (config.sessions.window, config.max_pending_requests) = (2, 2),
        |config| config.max_pending_requests = 2,
    ];
    for limit in limits {
        let mut group = Group::new(limit);
        (0..8).for_each(|step| drop(group.give(MOVES.push(step), Request::while_busy)));
        group.run(49);
        assert_eq!(group.moves(), Vec::from_iter(0..8));
    }
}

#[test]
fn a_call_without_a_timeout_outlasts_a_stalled_disk() {
    let mut group = Group::new(|config| config.max_inflight_messages = 1);
    group.stalled = Some(Vec::new());
    for _ in 0..70 {
        group.step(
            LEADER,
            Input::Request(RequestId::new(0), POSITION.set((), 0).into_parts().unwrap().0),
        );
        group.run(1);
    }
    group.give(MOVES.push(1), Request::until_known);
    let impatient = group.call(MOVES.push(2));
    group.give(MOVES.push(3), Request::until_known);
    group.run(100);
    assert_eq!(group.result(impatient), Err(Failure::NotExecuted(NotExecuted::DiskStalled)));
    assert_eq!(group.moves(), []);
    for write in group.stalled.take().unwrap() {
        group.step(FOLLOWER, Input::Persisted(write));
    }
    group.run(30);
    assert_eq!(group.moves(), [1, 3]);
}

#[test]
fn calls_complete_although_each_burst_lets_the_session_of_another_node_expire() {
    let mut group = Group::new(|config| config.sessions.lifetime_entries = 10);
    for step in 0..30 {
        let request = || MOVES.push(step).into_parts().unwrap().0.until_known();
        for node in [FOLLOWER, 2] {
            group.step(node, Input::Request(RequestId::new(100 + u64::from(step)), request()));
        }
    }
    group.run(200);
    assert_eq!(group.moves().len(), 60);
}

#[test]
fn a_cancelled_call_reports_whether_it_may_have_run() {
    let mut group = Group::new(|_| {});
    group.lose = vec!["Propose"];
    let [lost, skipped, _] = [1, 2, 3].map(|it| group.give(MOVES.push(it), Request::until_known));
    group.run(6);
    group.call(cancel(skipped.0));
    group.call(cancel(lost.0));
    let unknown = group.call(cancel(RequestId::new(999)));
    group.run(10);
    assert_eq!(group.result(lost), Err(Failure::Unknown(Unknown::Cancelled)));
    assert_eq!(group.result(skipped), Err(Failure::NotExecuted(NotExecuted::Cancelled)));
    assert_eq!((group.result(unknown), group.moves()), (Ok(()), vec![3]));
}

/// A call that was made.
struct Made<R>(RequestId, Ticket<R>);

/// Three nodes. A message takes a tick, and the follower makes the calls.
#[derive(Default)]
struct Group {
    nodes: Vec<Node>,
    wire: Vec<Envelope>,
    /// The next message of each of these kinds is lost.
    lose: Vec<&'static str>,
    lost: Vec<Envelope>,
    /// The writes of the follower, while its disk confirms none.
    stalled: Option<Vec<WriteId>>,
    replies: BTreeMap<RequestId, Reply>,
    calls: u64,
}

impl Group {
    fn new(configure: fn(&mut Config)) -> Self {
        let mut group = Self::default();
        for id in 1..=3 {
            let join = Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: true };
            let bootstrap = if id == 1 { Bootstrap::Found } else { join };
            let mut config = Config::latest(NodeId::new(id), Incarnation::new(id), bootstrap);
            configure(&mut config);
            group.nodes.push(Node::new(config).unwrap());
        }
        group.run(100);
        // This opens the session of the follower.
        group.call(POSITION.set((), 0));
        group.run(20);
        group
    }

    fn step(&mut self, at: usize, input: Input) {
        for output in self.nodes[at].step(input) {
            match output {
                Output::Persist(write) => match &mut self.stalled {
                    Some(writes) if at == FOLLOWER => writes.push(write.id()),
                    Some(_) | None => self.step(at, Input::Persisted(write.id())),
                },
                Output::Send(it) if self.lose.pop_if(|kind| *kind == it.kind()).is_some() => {
                    self.lost.push(it);
                }
                Output::Send(envelope) => self.wire.push(envelope),
                Output::Reply(reply) => drop(self.replies.insert(reply.id(), reply)),
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }

    fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for envelope in std::mem::take(&mut self.wire) {
                self.step(
                    usize::try_from(envelope.to().get()).unwrap() - 1,
                    Input::Receive(envelope),
                );
            }
            (0..3).for_each(|at| self.step(at, Input::Tick(Ticks::new(1))));
        }
    }

    fn call<R>(&mut self, call: Call<R>) -> Made<R> {
        self.give(call, |request| request)
    }

    fn give<R>(&mut self, call: Call<R>, change: fn(Request) -> Request) -> Made<R> {
        self.calls += 1;
        let (id, (request, ticket)) = (RequestId::new(self.calls), call.into_parts().unwrap());
        self.step(FOLLOWER, Input::Request(id, change(request)));
        Made(id, ticket)
    }

    fn result<R>(&mut self, Made(id, ticket): Made<R>) -> Result<R, Failure> {
        ticket.redeem(self.replies.remove(&id).expect("the call has a reply"))
    }

    fn moves(&self) -> Vec<u32> {
        self.nodes[LEADER].queue(&MOVES).iter().flatten().collect()
    }

    fn entries(&self) -> u64 {
        self.nodes[LEADER].status().last.index.get()
    }
}
