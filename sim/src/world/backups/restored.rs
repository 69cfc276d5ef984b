//! A new group of one node that starts from a backup. It continues with each kind of owner, and is then
//! restored and recovered again.

use std::collections::VecDeque;

use hamok::backup::Image;
use hamok::embedding::{
    Bootstrap, Incarnation, Input, Output, Peer, Reply, RequestId, Stored, ready,
};
use hamok::internal::SortedMap;
use hamok::operating::{CollectionKind as Kind, GroupId, set_state_limit};
use hamok::results::JobState;
use hamok::stores::{RemoteAnswer, RemoteOutcome, RemoteResult};
use hamok::{
    Call, Config, Emitter, Failure, Fence, JobId, Jobs, Leases, Lock, Map, Node, Queue, Refusal,
    RemoteMap, Schedule, Ticks, Transaction, Unknown,
};

use super::backup::Backup;
use super::listing::{Listing, equal, is_due};
use crate::setup::{Rng, parts_of, request_of};
use crate::world::external_store::ExternalStore;

/// A restore does not leave out the collections whose names begin with `kept`.
const NOTES: Map<u64, String> = Map::new("kept notes");
const JOBS: Jobs<u64> = Jobs::new("kept jobs").with_max_attempts(1);
const PLANS: Schedule<u64> = Schedule::new("kept plans");
const FAR_NAME: &str = "kept far";
const FAR: RemoteMap<u64, String> = RemoteMap::new(FAR_NAME);
const LOCK: Lock<u64> = Lock::new("restored lock");
const EVENTS: Emitter<(), ()> = Emitter::new("restored events");
/// What the scheduled transactions write.
const ENDS: Queue<u64> = Queue::new("restored ends");
const LONG: Ticks = Ticks::new(10_000);
/// The entries that a restore or a recovery skips.
const SKIPPED: u64 = 1_000_000_000_000;

pub(super) struct Group {
    node: Node,
    /// `None` while it does not reply.
    store: Option<ExternalStore>,
    /// Replaces the next answer of the store.
    answer: Option<RemoteAnswer>,
    /// The uptimes at which the node has called the store.
    calls: Vec<u64>,
    replies: SortedMap<RequestId, Reply>,
    requests: u64,
}

impl Group {
    /// Restores a backup without some collections, and checks the rules of a restore.
    pub(super) fn restore(backup: &Backup, stored: Stored, rng: &mut Rng) -> Result<Self, String> {
        let (old, mut expected) = (&backup.status, backup.listing.clone());
        let copy = Node::restore(config(old.identity.peer, old.schema_version), stored.clone());
        equal("whether a node starts from the backup itself", copy.is_ok(), false)?;
        // The effects of the workload's scheduled transactions are not known here.
        let (left_out, kept): (SortedMap<_, _>, _) =
            expected.0.into_iter().partition(|(name, (kind, _, items))| {
                let is_unknown = *kind == Kind::Schedule && items.iter().any(is_due);
                !name.starts_with("kept") && (is_unknown || rng.chance(150_000))
            });
        expected.0 = kept;
        let names = Vec::from_iter(left_out.keys().map(String::as_str));
        let first = Peer { incarnation: Incarnation::new(rng.raw()), ..old.identity.peer };
        let id = GroupId::new(rng.raw());
        let image = match names[..] {
            [] => Image::for_new_group(stored, id, first),
            _ => Image::for_new_group_without(stored, id, first, &names),
        };
        let file: Vec<u8> = image.map_err(|it| it.to_string())?.frames().flatten().collect();
        let stored = Stored::decode(&file).map_err(|it| it.to_string())?;
        let (group, mut found) = Self::start(stored, old.schema_version)?;
        let ends = [&mut expected, &mut found].map(|it| it.0.remove("restored ends"));
        equal("the ends", ends[1].as_ref().map(|it| it.2.len()), ends[0].as_ref().map(|_| 3))?;
        expected.restored().without_details().compare(&found.without_details())?;
        let new = group.node.status();
        let voters = Vec::from_iter(new.configuration.peers());
        equal("the group", (new.group, voters), (Some(id), vec![first]))?;
        equal("the time", new.time.get(), old.time.get() + 1)?;
        equal(
            "whether entries were skipped",
            new.applied.get() > old.applied.get() + SKIPPED,
            true,
        )?;
        let subscribed = group.node.collections().find(|it| it.kind == Kind::Emitter && it.len > 0);
        equal(
            "what remains",
            (new.load.sessions, new.load.queued_operations, subscribed),
            (0, 0, None),
        )?;
        Ok(group)
    }

    /// Starts the node, and lists its collections before any time passes.
    fn start(stored: Stored, schema: u32) -> Result<(Self, Listing), String> {
        let config = config(stored.peer().ok_or("the file has no node")?, schema);
        let mut group = Self::of(Node::restore(config, stored).map_err(|it| it.to_string())?);
        group.step(Input::Tick(Ticks::ZERO));
        let listing = Listing::of(&group.node.image().ok_or("the new group has no data")?);
        Ok((group, listing))
    }

    fn of(node: Node) -> Self {
        let (store, answer, calls, replies) = Default::default();
        Self { node, store, answer, calls, replies, requests: 0 }
    }

    pub(super) fn continue_from_backup(mut self, rng: &mut Rng) -> Result<(), String> {
        Self::fill_queue(self.node.status().identity.peer, rng)?;
        let job = self.add_owners(rng).map_err(|it| format!("a call of the new group: {it}"))?;
        self.check_owners()?;
        let store = self.store.take();
        self.send(FAR.set(1, "x".repeat(500)));
        let backup = Backup::begin(&self.node, rng)?.ok_or("the new group has no image")?;
        self = Self::restore(&backup, backup.read(rng)?, rng)?;
        let returned = self.node.jobs(&JOBS).get(job).map(|it| (it.state, it.attempts));
        equal("the job that was claimed", returned, Some((JobState::Ready, 0)))?;
        self.store = store;
        self.adopt()?;
        self.get_large_results(rng)?;
        let job = self.push_after(job)?;
        let (old, image) = (self.node.status(), self.node.image().expect("it has data"));
        let stored = Node::recover(self.node.stored(), [old.identity.peer]);
        let (mut group, found) =
            Self::start(stored.map_err(|it| it.to_string())?, old.schema_version)?;
        Listing::of(&image).compare(&found)?;
        equal(
            "the sessions after a recovery",
            group.node.status().load.sessions,
            old.load.sessions,
        )?;
        group.push_after(job).map(drop)
    }

    /// Creates each thing that ends with a restore, and some that remain. Returns a job in its last attempt.
    fn add_owners(&mut self, rng: &mut Rng) -> Result<JobId, Failure> {
        self.store = Some(ExternalStore::default());
        self.call(ready())?;
        self.wait(3);
        self.call(set_state_limit(None))?;
        let lease = self.call(Leases::<u64>::new("restored leases").open(1, LONG))?;
        // One entry of the log removes at most 256 entries.
        let keys = (10..10 + rng.magnitude(1, 600)).map(|key| (key, String::new()));
        self.call(rng.pick(&[NOTES.owned(), NOTES.owned_by(lease)]).set_all(keys))?;
        self.call(NOTES.owned().set(0, ""))?;
        self.call(NOTES.owned_by(lease).set(1, ""))?;
        self.call(NOTES.expires_after(LONG).set(2, "x".repeat(rng.magnitude(1, 50_000) as usize)))?;
        let end = |number| {
            let mut transaction = Transaction::new();
            _ = transaction.add(ENDS.push(number));
            transaction
        };
        self.call(ENDS.push(0))?;
        self.call(PLANS.when_process_ends(1, end(1)))?;
        self.call(PLANS.when_lease_ends(2, lease, end(2)))?;
        self.call(PLANS.after(3, LONG, end(3)))?;
        self.call(LOCK.acquire(1))?;
        self.call(EVENTS.subscribe("any", ()))?;
        self.call(FAR.set(0, "old"))?;
        let job = self.call(JOBS.push(1))?;
        // The second claim waits.
        (0..2).try_for_each(|_| self.call(JOBS.claim(1, LONG)).map(drop))?;
        Ok(job)
    }

    fn check_owners(&mut self) -> Result<(), String> {
        let (me, notes) = (self.node.status().identity, self.node.map(&NOTES));
        equal("the owners", [0, 1, 2].map(|it| notes.owner(it)), [Some(me), None, None].map(Ok))?;
        let subscribers = ["any", "other"].map(|it| self.node.emitter(&EVENTS).subscribers(it));
        equal("the subscribers", subscribers, [vec![me.peer.id], Vec::new()])?;
        let lock = self.node.lock(&LOCK);
        let fence = lock.own_requests().find_map(|it| lock.fence(it)).ok_or("there is no fence")?;
        equal("the decoded fence", Fence::from_bytes(fence.to_bytes()), Ok(fence))
    }

    /// A write whose result does not fit into an entry completes without it, and the next one is executed.
    fn get_large_results(&mut self, rng: &mut Rng) -> Result<(), String> {
        let large = RemoteAnswer::Values(vec![Some(vec![0; 1 << 20].into())]);
        self.answer = Some(rng.pick(&[large, RemoteAnswer::TooLarge { bytes: 9 }]).clone());
        let unknown = Err(Failure::Unknown(Unknown::ResultUnavailable));
        equal("a large result", self.call(FAR.set(0, "new")), unknown)?;
        equal("the next result", self.call(FAR.remove(0)), Ok(Some("new".into())))
    }

    /// The store belongs to the former group, so it refuses all calls until the map is adopted.
    fn adopt(&mut self) -> Result<(), String> {
        equal("a direct read", self.call(FAR.get(0)), Ok(Some("old".into())))?;
        for call in [FAR.read(0), FAR.set(2, "x".repeat(100))] {
            self.calls.clear();
            equal("whether a call succeeds before the adoption", self.call(call).is_ok(), false)?;
            let pauses = Vec::from_iter(self.calls.windows(2).take(4).map(|it| it[1] - it[0]));
            equal("the pauses between calls", pauses, vec![1, 2, 4, 4])?;
        }
        equal("the adoption", self.call(FAR.adopt()), Ok(()))?;
        equal("the queue", self.node.remote_map(&FAR).queued(), 0)?;
        equal("the keys", self.call(FAR.read_keys(None, 9)).map(|it| it.items), Ok(vec![0, 2]))
    }

    /// Fills the queue of a remote map in a new group. A restored one has the limits of the backup.
    fn fill_queue(peer: Peer, rng: &mut Rng) -> Result<(), String> {
        let mut group = Self::of(Node::new(config(peer, 0)).map_err(|it| it.to_string())?);
        equal("the founding", group.call(ready()), Ok(()))?;
        group.send(FAR.set(2, "x".repeat(rng.between(100, 400) as usize)));
        let full = |operations| {
            Err::<Option<String>, _>(Failure::Refused(Refusal::RemoteQueueFull { operations }))
        };
        equal(
            "a write above the limit of bytes",
            group.call(FAR.set(3, "x".repeat(500))),
            full(1),
        )?;
        group.send(FAR.set(4, ""));
        equal("a write above the limit of operations", group.call(FAR.set(5, "")), full(2))?;
        // This group has not changed the map yet.
        let named = RemoteMap::<u64, String, hamok::Cbor>::new(FAR_NAME);
        group.send(named.adopt());
        equal("a second adoption", group.call(named.adopt()).err(), full(3).err())
    }

    /// Pushes a job. Its id must be far from those that the former group has used after `former`.
    fn push_after(&mut self, former: JobId) -> Result<JobId, String> {
        let job = self.call(JOBS.push(2)).map_err(|it| it.to_string())?;
        let skips = |id| serde_json::json!(id).as_u64().expect("it is a number") / SKIPPED;
        equal("the skips of the job ids", skips(job), skips(former) + 1).map(|()| job)
    }

    fn call<R>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = parts_of(call);
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.step(Input::Request(id, request));
        while !self.replies.contains_key(&id) {
            assert!(self.node.uptime() < LONG, "a call of the new group has no reply");
            self.wait(1);
        }
        ticket.redeem(self.replies.remove(&id).expect("it has arrived"))
    }

    fn send<R>(&mut self, call: Call<R>) {
        self.requests += 1;
        self.step(Input::Request(RequestId::new(self.requests), request_of(call)));
    }

    fn wait(&mut self, ticks: u64) {
        (0..ticks).for_each(|_| self.step(Input::Tick(Ticks::new(1))));
    }

    fn step(&mut self, input: Input) {
        let mut inputs = VecDeque::from([input]);
        for _ in 0..10_000 {
            let has_work =
                || (self.node.idle_ticks() == Ticks::ZERO).then_some(Input::Tick(Ticks::ZERO));
            let Some(input) = inputs.pop_front().or_else(has_work) else { return };
            for output in self.node.step(input) {
                match (output, &mut self.store) {
                    (Output::Persist(write), _) => inputs.push_back(Input::Persisted(write.id())),
                    (Output::Reply(reply), _) => _ = self.replies.insert(reply.id(), reply),
                    (Output::Remote(call), Some(store)) => {
                        self.calls.push(self.node.uptime().get());
                        let result = store.execute(&call, false);
                        let other = self.answer.take().map(RemoteOutcome::Done);
                        let result = other.map_or(result, RemoteResult::Completed);
                        inputs.push_back(Input::Remote(call.id(), result));
                    }
                    (Output::Remote(_) | Output::Send(_) | Output::Event(_), _) => {}
                }
            }
        }
        panic!("the new group never becomes idle");
    }
}

fn config(peer: Peer, schema_version: u32) -> Config {
    let mut config =
        Config::latest(peer.id, Incarnation::new(!peer.incarnation.get()), Bootstrap::Found);
    (config.schema_version, config.request_timeout) = (schema_version, Ticks::new(20));
    (config.remote_retry, config.max_remote_retry) = (Ticks::new(1), Ticks::new(4));
    (config.remote_queue.operations, config.remote_queue.bytes) = (2, 600);
    config
}
