//! Any frames for a client and for a gateway.
//!
//! A real client uses a group of one member. The input decides which calls it makes, when the frames arrive, and
//! which of them are altered or invented. It also decides which rights the client has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::clients::{
    AtMost, Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput,
    GatewaySettings, Goodbye, Rights,
};
use hamok::codecs::Bytes;
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Request, RequestId};
use hamok::events::Event;
use hamok::operating::Index;
use hamok::{
    Call, Collection, Config, Emitter, Jobs, Leases, Lock, Map, Node, NodeId, Queue, Ticks,
    Transaction,
};

/// What happens to the client and its member.
#[derive(Debug)]
pub struct Script {
    user: User,
    /// The actions, in their order.
    pub actions: Vec<Action>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum User {
    Trusted,
    Limited,
    /// It may also read the prefix `HIDDEN`, and becomes `Limited` with the first [`Action::Disconnect`].
    Privileged,
}

/// One step of a script.
#[derive(Debug, PartialEq)]
#[expect(missing_docs, reason = "it is only public for the generator of the seeds")]
pub enum Action {
    /// Time passes, and all frames arrive.
    Pass(u8),
    Request(u8, u8),
    /// The next frame in this direction arrives with a change.
    Alter(Side, Edit),
    Invent(Side, Vec<u8>),
    Disconnect,
    Resume,
}

/// Replaces this number of bytes at a position of a frame.
#[derive(Clone, Debug, PartialEq)]
pub struct Edit {
    at: usize,
    removed: usize,
    bytes: Vec<u8>,
}

/// The receiver of a frame.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Side {
    /// The gateway of the member.
    Gateway,
    /// The client.
    Client,
}

impl<'a> Arbitrary<'a> for Script {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let user = *u.choose(&[User::Limited, User::Privileged, User::Trusted])?;
        let mut actions = Vec::new();
        while !u.is_empty() && actions.len() < MAX_ACTIONS {
            actions.push(action(u)?);
        }
        Ok(Self { user, actions })
    }
}

impl<'a> Arbitrary<'a> for Edit {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let (at, removed) = (u.int_in_range(0..=255)?, u.int_in_range(0..=9)?);
        Ok(Self { at, removed, bytes: bytes(u, 12)? })
    }
}

impl Edit {
    pub(crate) fn apply(&self, frame: &mut Vec<u8>) {
        let at = self.at % (frame.len() + 1);
        frame.splice(at..frame.len().min(at + self.removed), self.bytes.iter().copied());
    }
}

pub(crate) fn bytes(u: &mut Unstructured<'_>, most: usize) -> Result<Vec<u8>> {
    let length = u.int_in_range(0..=most)?.min(u.len());
    u.bytes(length).map(<[u8]>::to_vec)
}

fn action(u: &mut Unstructured<'_>) -> Result<Action> {
    let (kind, to) = (u.int_in_range(0..=15_u8)?, *u.choose(&[Side::Gateway, Side::Client])?);
    Ok(match kind {
        0..=3 => Action::Alter(to, u.arbitrary()?),
        4 => Action::Invent(to, bytes(u, 80)?),
        5..=7 => Action::Pass(*u.choose(&PASSING_TICKS)?),
        8..=13 => Action::Request(u.int_in_range(0..=LAST_REQUEST)?, u.int_in_range(0..=3)?),
        14 => Action::Disconnect,
        _ => Action::Resume,
    })
}

/// Runs the script. Then all requests must be answered, and the gateway must forget the client. A limited
/// client must neither get nor change a secret.
///
/// # Panics
/// If one of the two violates a rule.
pub fn run(script: &Script) {
    let mut pair = Pair::new(script.user);
    script.actions.iter().for_each(|action| pair.act(action));
    pair.pass(2);
    if script.user != User::Trusted {
        pair.check_state();
    }
    pair.disconnect();
    pair.now += Duration::from_secs(1 << 40);
    pair.step_client(None);
    assert!(pair.unanswered.is_empty(), "no reply to {:?}", pair.unanswered);
    let status = pair.gateway.status();
    assert_eq!((status.clients, status.leases, status.follows, status.waiting_bytes), (0, 0, 0, 0));
}

/// Returns the frames of a trusted client that makes each request, and those of its gateway.
pub(crate) fn sample_frames() -> Vec<Vec<u8>> {
    let mut pair = Pair::new(User::Trusted);
    for kind in (0..=LAST_REQUEST).chain(0..=6) {
        pair.act(&Action::Request(kind, 1));
        pair.pass(1);
    }
    pair.delivered.iter().map(|frame| frame.to_vec()).collect()
}

pub(crate) fn config() -> Config {
    let id = NodeId::new(1);
    let mut config =
        Config::latest(id, Incarnation::new(1), Bootstrap::Discover { peers: vec![id] });
    (config.election_timeout, config.heartbeat_interval) = (Ticks::new(3), Ticks::new(1));
    config
}

impl User {
    fn rights(self) -> Rights {
        match self {
            Self::Trusted => Rights::trusted(""),
            Self::Limited => limited_rights(),
            Self::Privileged => limited_rights().read(&MAP.prefix(HIDDEN).expect("it is a number")),
        }
    }
}

/// Permits no access to the prefix `HIDDEN`, and no write outside the prefix 0.
fn limited_rights() -> Rights {
    let ([own, other], few) = ([0, 1].map(|it| MAP.prefix(it).expect("it is a number")), AtMost(3));
    let rights = Rights::user("ada").write(&own, few).read(&other).push(&QUEUE, few).pop(&QUEUE);
    let rights = rights.lock(&LOCK, few).push(&JOBS, few).work(&JOBS, few).publish(&NEWS);
    rights.valid_for(VALIDITY)
}

struct Pair {
    user: User,
    /// Until when the rights of each connection hold.
    rights_ends: BTreeMap<u64, Duration>,
    /// Whether the client is limited, and has not sent the secret itself.
    has_secret: bool,
    /// The last value that the member has written under the prefix `HIDDEN`.
    secret: String,
    /// The last entry whose changes the client has reported. `None` once a frame was altered or invented.
    last_change: Option<Index>,
    delivered: Vec<Bytes>,
    now: Duration,
    node: Node,
    gateway: Gateway,
    client: Client,
    connection: u64,
    /// The frames under way to each [`Side`].
    frames: [VecDeque<Vec<u8>>; 2],
    requests: u64,
    unanswered: BTreeSet<RequestId>,
}

impl Pair {
    fn new(user: User) -> Self {
        let (config, mut settings) = (config(), GatewaySettings::default());
        settings.lease_time = 20 * TICK;
        settings.max_waiting_bytes = 20_000;
        let gateway = Gateway::new(settings, &config, TICK);
        let mut node = Node::new(config).expect("the configuration is valid");
        node.keep_history(2_000);
        let (now, connection, frames, requests, unanswered, secret, delivered) = Default::default();
        let client = Client::new(1, 0);
        let mut pair = Self {
            user,
            rights_ends: BTreeMap::new(),
            has_secret: user != User::Trusted,
            secret,
            last_change: Some(Index::ZERO),
            delivered,
            now,
            node,
            gateway,
            client,
            connection,
            frames,
            requests,
            unanswered,
        };
        (0..10).for_each(|_| pair.step_member(Some(Input::Tick(Ticks::new(1)))));
        pair.call_on_member(MAP.build_index());
        pair.pass(1);
        pair
    }

    fn call_on_member<R>(&mut self, call: Call<R>) {
        self.requests += 1;
        self.step_member(Some(Input::Request(RequestId::new(self.requests), of(call))));
    }

    fn check_state(&self) {
        let entries =
            self.node.map(&MAP).iter().map(|it| it.expect("it has the types of the right"));
        let others = Vec::from_iter(entries.filter(|((prefix, _), _)| *prefix != 0));
        assert_eq!(others, [((HIDDEN, 7), self.secret.clone())]);
        assert!(self.node.queue(&QUEUE).iter().all(|it| it.is_ok()));
        assert!(self.node.jobs(&JOBS).iter().all(|it| it.value.is_ok()));
        let names = ["map", "queue", "lock", "jobs", "\0clients"];
        assert_eq!(self.node.collections().map(|it| it.name).find(|it| !names.contains(it)), None);
    }

    fn act(&mut self, action: &Action) {
        match action {
            Action::Pass(ticks) => self.pass(*ticks),
            Action::Request(kind, detail) => {
                self.requests += 1;
                let id = RequestId::new(self.requests);
                self.unanswered.insert(id);
                let request = request(*kind, *detail, &self.client.view(self.now));
                self.step_client(Some(ClientInput::Request(id, request)));
            }
            Action::Alter(to, edit) => {
                if let Side::Client = to {
                    self.deliver_next(Side::Gateway);
                }
                if let Some(mut frame) = self.frames[*to as usize].pop_front() {
                    edit.apply(&mut frame);
                    self.last_change = None;
                    self.deliver(*to, frame);
                }
            }
            Action::Invent(to, frame) => {
                self.last_change = None;
                self.deliver(*to, frame.clone());
            }
            Action::Disconnect if self.user == User::Privileged => {
                self.gateway.accept(self.now, GatewayInput::Closed(self.connection));
                self.user = User::Limited;
                self.disconnect();
            }
            Action::Disconnect => self.disconnect(),
            Action::Resume => self.step_client(Some(ClientInput::Resumed)),
        }
    }

    fn pass(&mut self, ticks: u8) {
        let text = if self.user == User::Privileged { "a permitted value" } else { SECRET };
        self.secret = format!("{text} {}", self.requests);
        self.call_on_member(MAP.set((HIDDEN, 7), self.secret.clone()));
        for _ in 0..ticks {
            self.now += TICK;
            self.step_member(Some(Input::Tick(Ticks::new(1))));
            self.step_client(None);
            let rounds = (0..MAX_ROUNDS)
                .take_while(|_| self.deliver_next(Side::Gateway) | self.deliver_next(Side::Client));
            assert!(rounds.count() < MAX_ROUNDS, "the exchange does not end");
        }
    }

    fn deliver_next(&mut self, to: Side) -> bool {
        self.frames[to as usize].pop_front().map(|frame| self.deliver(to, frame)).is_some()
    }

    fn deliver(&mut self, to: Side, frame: Vec<u8>) {
        self.has_secret &= !contains_secret(&frame);
        let (number, frame) = (self.connection, Bytes::from(frame));
        self.delivered.push(frame.clone());
        if let Side::Client = to {
            self.gateway.accept(self.now, GatewayInput::Sent(number));
            self.step_client(Some(ClientInput::Received(number, frame)));
        } else {
            self.gateway.accept(self.now, GatewayInput::Received(number, frame));
        }
        self.step_member(None);
    }

    fn disconnect(&mut self) {
        self.step_client(Some(ClientInput::Closed(self.connection, String::new())));
    }

    fn step_client(&mut self, input: Option<ClientInput>) {
        let mut outputs = Vec::new();
        self.client.step(self.now, input, &mut outputs);
        self.check_changes(&outputs);

        for output in outputs {
            if let ClientOutput::Connect { connection, .. } = output {
                // The last step of a run only ends the requests.
                if self.now.as_secs() < 1 << 40 {
                    self.connection = connection;
                    self.gateway.accept(self.now, GatewayInput::Opened(connection));
                    self.step_client(Some(ClientInput::Opened(connection, String::new())));
                }
            } else if let ClientOutput::Send(frame) = output {
                self.frames[Side::Gateway as usize].push_back(frame.to_vec());
            } else if let ClientOutput::TokenNeeded(connection) = output
                && self.requests.is_multiple_of(2)
            {
                self.step_client(Some(ClientInput::Token(connection, String::new())));
            } else if let ClientOutput::Close(_) = output {
                self.frames = Default::default();
                self.gateway.accept(self.now, GatewayInput::Closed(self.connection));
            } else if let ClientOutput::Reply(reply) = output {
                assert!(self.unanswered.remove(&reply.id()), "a second reply: {reply}");
            }
        }
    }

    /// Checks that the client reports each entry once, and in order.
    fn check_changes(&mut self, outputs: &[ClientOutput]) {
        let Some(last) = &mut self.last_change else { return };
        let earlier_steps = *last;
        for output in outputs {
            if let ClientOutput::Event(Event::Changed(change)) = output {
                let index = change.index();
                assert!(index > earlier_steps && index >= *last, "{change} follows entry {last}");
                *last = index;
            }
        }
    }

    fn step_member(&mut self, input: Option<Input>) {
        let mut inputs = Vec::from_iter(input);
        for _ in 0..MAX_ROUNDS {
            let (mut outputs, mut sent) = (Vec::new(), Vec::new());
            self.gateway.requests(&mut self.node, &mut |request| inputs.push(request));
            self.node.step_all(inputs.drain(..), &mut outputs);
            for output in outputs.into_iter().filter_map(|it| self.gateway.observe(it)) {
                if let Output::Persist(write) = output {
                    inputs.push(Input::Persisted(write.id()));
                }
            }
            let next = self.gateway.flush(self.now, &mut self.node, &mut sent);
            if inputs.is_empty() && sent.is_empty() && next > self.now {
                return;
            }
            for output in sent {
                if let GatewayOutput::Send(_, frame) = output {
                    let is_leaked = self.has_secret && contains_secret(&frame);
                    assert!(!is_leaked, "a limited client gets {}", frame.escape_ascii());
                    self.frames[Side::Client as usize].push_back(frame.to_vec());
                } else if let GatewayOutput::Authenticate(id, _) = output {
                    self.authenticate(id);
                } else if let GatewayOutput::Close(id, Goodbye::Expired) = output {
                    let is_early = self.rights_ends.get(&id).is_some_and(|end| self.now < *end);
                    let is_genuine = self.last_change.is_some();
                    assert!(!(is_early && is_genuine), "valid rights count as expired");
                }
            }
        }
        panic!("the steps of the member do not end");
    }

    /// Accepts a token. It extends the rights of its connection, unless they have expired.
    fn authenticate(&mut self, connection: u64) {
        let end = self.rights_ends.entry(connection).or_insert(Duration::MAX);
        if self.now < *end {
            *end = self.now + VALIDITY;
        }

        let rights = self.user.rights();
        self.gateway.accept(self.now, GatewayInput::Authenticated(connection, Some(rights)));
    }
}

fn contains_secret(frame: &[u8]) -> bool {
    memchr::memmem::find(frame, SECRET.as_bytes()).is_some()
}

fn of<R>(call: Call<R>) -> Request {
    call.into_parts().expect("the arguments can be encoded").0
}

/// Returns a request, and reads what the client has for it.
fn request(kind: u8, detail: u8, view: &Node) -> Request {
    let (key, ticks) = ((detail, kind), Ticks::new(detail.into()));
    let prefix = MAP.prefix(detail).expect("it is a number");
    let _ = (view.map(&MAP).iter().count(), view.queue(&QUEUE).iter().count());
    let _ = (view.lock(&LOCK).holders().count(), view.leases(&LEASES).iter().count());
    let _ = (view.map(&MAP).with_prefix(&prefix).map(Iterator::count), view.jobs(&JOBS).counts());
    match kind {
        0 => of(MAP.follow()),
        1 => of(prefix.follow()),
        2 => of(prefix.unfollow()),
        3 => of(QUEUE.follow()),
        4 => of(LOCK.follow()),
        5 => of(LEASES.follow()),
        6 => of(JOBS.follow()),
        // It takes several pieces.
        7 if detail == 3 => of(MAP.set((0, kind), "long".repeat(2_250))),
        7 => of(MAP.set(key, detail.to_string().repeat(40))),
        8 => of(MAP.owned().set(key, "")),
        9 => of(MAP.expires_after(ticks).renew((detail, 7))),
        10 => of(MAP.read((detail, 7))),
        11 => of(MAP.build_index()),
        12 => of(MAP.drop_collection()),
        13 => of(QUEUE.push(detail)),
        14 => of(QUEUE.pop()),
        15 => of(LOCK.acquire(detail)),
        16 => of(JOBS.push(detail)),
        17 => of(JOBS.claim(detail.into(), ticks)),
        18 => of(LEASES.open(detail, ticks)),
        19 => of(NEWS.publish("news", detail)),
        20 => of(hamok::embedding::end_process()),
        21 => of(prefix.read()),
        22 => of(MAP.remove((detail, 7))),
        23 => of(prefix.delete_up_to(2)),
        _ => {
            let mut both = Transaction::new();
            both.require(MAP.lacks(key));
            both.add(MAP.set(key, ""));
            both.add(QUEUE.push(detail));
            of(both.commit())
        }
    }
}

/// A text is encoded at once, and a `Vec<u8>` byte by byte, which is far slower.
const MAP: Map<(u8, u8), String> = Map::new("map");
const QUEUE: Queue<u8> = Queue::new("queue");
const LOCK: Lock<u8> = Lock::new("lock");
const JOBS: Jobs<u8> = Jobs::new("jobs");
const LEASES: Leases<u8> = Leases::new("leases");
const NEWS: Emitter<u8, ()> = Emitter::new("news");
/// The highest kind of request.
pub const LAST_REQUEST: u8 = 24;
/// The durations of [`Action::Pass`].
pub const PASSING_TICKS: [u8; 8] = [1, 1, 1, 1, 2, 2, 4, 12];
const HIDDEN: u8 = 3;
const SECRET: &str = "a secret value";
pub(crate) const TICK: Duration = Duration::from_millis(50);
/// How long the rights of a limited client hold.
const VALIDITY: Duration = TICK.saturating_mul(30);
/// Longer scripts take too much time.
pub const MAX_ACTIONS: usize = 200;
const MAX_ROUNDS: usize = 2_000;
