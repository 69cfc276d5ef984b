//! The permitted and forbidden calls of limited clients, and the secrets that members write beside them.

use std::mem::take;
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use hamok::codecs::Codec;
use hamok::embedding::{Sequence, SessionId};
use hamok::operating::Index;
use hamok::{
    Call, Collection, EncodeError, Failure, Leases, Map, NotExecuted, Queue, Schedule, Ticks,
    Transaction, ValueError,
};

use super::actor::{Actor, CALLS, Owner, Task};
use super::forger::FORGED;
use super::permits::Verb::{Read, Take, Write};
use super::permits::{
    Area, BIN, CHAT, FORGER, GATE, MAIL, NOTES, RATE, Right, SEEN, TALLY, TASKS, VAULT, notes,
};
use super::rules::{CONFINED, LIMITED, SERVED};
use crate::setup::Rng;

/// Makes the calls of a limited client, or of a member if it has no user.
pub(super) struct Attempts {
    actor: Rc<Actor>,
    rng: Rng,
    user: Option<usize>,
    /// Makes each value unique.
    number: u64,
    /// What the next call needs. It is collected while the call is built.
    demand: Demand,
}

/// The rights that a call needs, and the values that it stores.
#[derive(Default)]
struct Demand {
    rights: Vec<Right>,
    values: Vec<(String, Area)>,
}

/// Sends any bytes, and states no shape.
pub(super) enum Raw {}

impl Attempts {
    pub(super) fn new(mut actor: Actor, user: Option<usize>) -> Self {
        let rng = actor.rng.fork();
        Self { actor: Rc::new(actor), rng, user, number: 0, demand: Demand::default() }
    }

    pub(super) async fn run(mut self) {
        if self.user.is_none() {
            self.prepare().await;
        }

        let longest_pause = if self.user.is_some() { 1_500 } else { 3_000 };
        while !self.actor.book.borrow().is_over {
            let pause = self.rng.magnitude(50, longest_pause);
            self.actor.node.sleep(Duration::from_millis(pause)).await;

            let mut calls = Vec::new();
            for _ in 0..self.rng.magnitude(1, 4) {
                calls.push(self.choose());
            }
            join_all(calls).await;
        }
    }

    /// Builds the indexes of the maps, and writes their first entries.
    async fn prepare(&mut self) {
        let mut entries = Vec::new();
        for prefix in 0..4 {
            entries.push(((prefix, 0), self.value(Area::Notes(prefix))));
        }
        let mut secrets = Transaction::new();
        secrets.add(NOTES.set_all(entries));
        secrets.add(VAULT.set(0, self.value(Area::Vault)));
        let secrets = secrets.commit();

        let Actor { node, book, .. } = &*self.actor;
        book.borrow_mut().users.values.extend(take(&mut self.demand.values));
        let write_all = async || -> Result<(), Failure> {
            node.retry(NOTES.build_index()).await?;
            node.retry(TALLY.build_index()).await?;
            node.retry(secrets.clone()).await.map(drop)
        };
        while write_all().await.is_err() {
            node.sleep(Duration::from_millis(200)).await;
        }

        book.borrow_mut().users.is_prepared = true;
        drop(node.retry(CHAT.subscribe("chat", ())).await);
    }

    fn choose(&mut self) -> Task {
        match self.rng.between(0, 19) {
            _ if self.user.is_none() => self.write(),
            0..7 => self.write(),
            7..12 => self.read(),
            12..14 => self.break_rule(),
            14..16 => self.push_in_order(),
            16 if self.rng.chance(300_000) => self.exceed_rate(),
            17 if self.rng.chance(100_000) => self.send_backlog(),
            _ => self.use_holding(),
        }
    }

    fn write(&mut self) -> Task {
        let prefix = self.rng.below(4) as u8;
        let key = (prefix, self.rng.between(0, 2));
        let area = Area::Notes(prefix);
        let is_limited = self.user.is_some();

        match self.rng.between(0, 12) {
            0..3 => self.store(area, |value| NOTES.set(key, value)),
            3 => self.command(|attempts| {
                let first = attempts.value(area);
                let second = attempts.value(Area::Notes(0));
                NOTES.set_all([(key, first), ((0, 1), second)])
            }),
            4 if is_limited => self.command_with((Write, area), NOTES.remove(key)),
            5 if is_limited => self.command_with((Write, area), notes(prefix).delete_up_to(2)),
            4 | 5 => self.store(Area::Vault, |value| VAULT.set(0, value)),
            6 => self.store(Area::Seen(prefix % 2), |value| SEEN.owned().set(prefix % 2, value)),
            7 => self.store(Area::Mail, |value| MAIL.push(value)),
            8 => self.store(Area::Tasks, |value| TASKS.push(value)),
            9 => {
                let value = self.value(Area::Chat);
                // The members only subscribe to the first event, so they relay the second one.
                let event = *self.rng.pick(&["chat", "aside"]);
                self.plain(CHAT.publish(event, value))
            }
            10 => self.store(Area::Bin, |value| BIN.push(value)),
            11 => self.store(Area::Tally, |value| TALLY.add((0, value), 1)),
            _ => self.use_holding(),
        }
    }

    fn read(&mut self) -> Task {
        let prefix = self.rng.below(4) as u8;
        let keys = notes(prefix);
        let area = Area::Notes(prefix);

        match self.rng.between(0, 12) {
            0 => self.query(area, keys.read()),
            1 => {
                self.demand.rights.push((Read, Area::Notes(0)));
                self.query(area, NOTES.read_all([(0, 0), (prefix, 0)]))
            }
            2..6 => self.query(area, keys.follow()),
            6 => self.plain(keys.unfollow()),
            7 => self.query(Area::Mail, MAIL.follow()),
            8 => self.query(Area::Bin, BIN.read_front()),
            9 => self.query(Area::Chat, CHAT.follow()),
            10 => self.query(Area::Gate, GATE.follow()),
            11 => self.query(Area::Tasks, TASKS.follow()),
            _ => self.command_with((Take, Area::Mail), MAIL.pop()),
        }
    }

    /// Makes a call that no right permits.
    fn break_rule(&mut self) -> Task {
        self.demand.rights.push(NEVER);
        let raw = Map::<Vec<u8>, Vec<u8>, Raw>::new("notes");
        let prefix = self.rng.below(3) as u8;
        let sessions = self.sessions_of_others();

        match self.rng.between(0, 17) {
            0..3 if !sessions.is_empty() => {
                let session = *self.rng.pick(&sessions);
                let number = Sequence::new(10_000);
                let call = NOTES.set((prefix, 1), self.value(Area::Notes(prefix)));
                self.plain(call.in_session(session, number, number))
            }
            // A value that is no text, and a key with a needless byte.
            3 | 4 => self.command(|_| raw.set(vec![prefix, 1], vec![1, 0xff])),
            5 | 6 => self.command(|_| raw.set(vec![prefix, 0x81, 0], vec![0])),
            7 => self.command(|_| Queue::<Vec<u8>, Raw>::new("mail").push(vec![9])),
            8 | 9 => self.store(Area::Seen(prefix % 2), |value| SEEN.set(prefix % 2, value)),
            10 => self.command(|_| Queue::<String>::new("seen").push("")),
            11 => self.command(|_| NOTES.clear()),
            12 => self.plain(NOTES.drop_collection()),
            13 => self.plain(NOTES.follow()),
            14 => self.plain(VAULT.read(0)),
            15 => self.plain(Leases::<()>::new("other").open((), TIME)),
            16 => self.plain(Schedule::<u8>::new("other").after(0, TIME, Transaction::new())),
            _ => self.plain(hamok::embedding::submit(Vec::new())),
        }
    }

    fn sessions_of_others(&self) -> Vec<SessionId> {
        let mut sessions = Vec::new();
        for (index, user) in &self.actor.book.borrow().users.sessions {
            if *user != self.user {
                sessions.push(SessionId::new(Index::new(*index)));
            }
        }
        sessions
    }

    /// Makes a claim or a lock request, or ends that of anybody.
    fn use_holding(&mut self) -> Task {
        let receipts = self.actor.book.borrow().users.receipts.clone();
        let holder = self.actor.book.borrow().users.holder;
        let is_limited = self.user.is_some();

        match (self.rng.below(5), holder) {
            (0 | 1, _) if is_limited && !receipts.is_empty() => {
                let receipt = *self.rng.pick(&receipts);
                let calls = [TASKS.complete(receipt), TASKS.release(receipt.claim())];
                let call = self.rng.pick(&calls).clone();
                self.end_holding(receipt.claim().index(), call)
            }
            (2, Some(request)) if is_limited => {
                self.end_holding(request.index(), GATE.release(request))
            }
            (0 | 3, _) => {
                self.demand.rights.push((Take, Area::Tasks));
                self.begin_holding(TASKS.claim(1, TIME), |claim| claim.index())
            }
            _ => {
                let value = self.value(Area::Gate);
                self.begin_holding(GATE.with_permits(1).acquire(value), |request| request.index())
            }
        }
    }

    /// Makes a claim or a lock request, and notes its user.
    fn begin_holding<R: 'static>(&mut self, call: Call<R>, index_of: fn(R) -> Index) -> Task {
        let book = Rc::clone(&self.actor.book);
        let user = self.user;
        let result = self.judged(call);

        Box::pin(async move {
            if let Ok(holding) = result.await
                && user != Some(FORGER)
            {
                book.borrow_mut().users.owners.insert(index_of(holding), user);
            }
        })
    }

    /// Checks that a user cannot end the claim or the lock request of another user.
    fn end_holding(&self, index: Index, call: Call<bool>) -> Task {
        let actor = Rc::clone(&self.actor);
        let user = self.user;

        Box::pin(async move {
            let has_ended = actor.node.call(call).await == Ok(true);
            let owner = actor.book.borrow().users.owners.get(&index).copied();
            let is_own = user == Some(FORGER) || owner.is_none_or(|owner| owner == user);
            let text = format!("it has ended the holding {index} of user {owner:?}");
            actor.require(is_own || !has_ended, CONFINED, text);
        })
    }

    /// The end of the run compares the queue with the results.
    fn push_in_order(&mut self) -> Task {
        let Owner::Client(client) = self.actor.owner else { return self.write() };
        let book = Rc::clone(&self.actor.book);
        let is_forged = self.user == Some(FORGER);

        self.number += 1;
        let call = (client, self.number);
        self.demand.rights.push((Write, Area::Calls));
        let result = self.judged(CALLS.push(call));

        Box::pin(async move {
            let has_run = match result.await {
                // The forger never has this right.
                _ if is_forged => false,
                Ok(()) => true,
                Err(Failure::Unknown(_)) => return,
                Err(_) => false,
            };
            book.borrow_mut().calls.insert(call, has_run);
        })
    }

    /// Makes more commands at once than a burst has.
    fn send_backlog(&mut self) -> Task {
        let calls = Vec::from_iter((0..3 * RATE).map(|_| self.push_in_order()));
        join_all(calls).map(drop).boxed_local()
    }

    fn exceed_rate(&mut self) -> Task {
        let actor = Rc::clone(&self.actor);
        let prefix = self.rng.below(3) as u8;
        let is_forged = self.user == Some(FORGER);

        Box::pin(async move {
            let began = actor.book.borrow().users.now;
            let connection = actor.connection();
            let read = NOTES.read_all((0..10).map(|key| (prefix, key)));
            let results = join_all((0..12).map(|_| actor.node.call(read.clone()))).await;
            // Each connection has its own rate.
            if is_forged || actor.connection() != connection {
                return;
            }

            let keys = 10 * results.iter().flatten().count();
            let seconds = (actor.book.borrow().users.now - began).as_secs_f64();
            // The clock of a server may be 30 % fast.
            let most = f64::from(RATE) * (2.0 + 1.3 * seconds);
            let text = format!("it has read {keys} keys, not {most:.0}");
            actor.require(keys as f64 <= most, LIMITED, text);
        })
    }

    /// Returns a new value, which the next call stores in an area.
    fn value(&mut self, area: Area) -> String {
        self.number += 1;
        if self.user == Some(FORGER) {
            return format!("{FORGED} {:?} {}", self.actor.owner, self.number);
        }

        let value =
            format!("{} {:?} {}", area.marker().escape_ascii(), self.actor.owner, self.number);
        self.demand.values.push((value.clone(), area));
        self.demand.rights.push((Write, area));
        value
    }

    /// Makes a command that stores a new value in an area.
    fn store<R: 'static>(&mut self, area: Area, call: impl FnOnce(String) -> Call<R>) -> Task {
        self.command(|attempts| call(attempts.value(area)))
    }

    fn command_with<R: 'static>(&mut self, right: Right, call: Call<R>) -> Task {
        self.demand.rights.push(right);
        self.command(|_| call)
    }

    fn query<R: 'static>(&mut self, area: Area, call: Call<R>) -> Task {
        self.demand.rights.push((Read, area));
        self.plain(call)
    }

    /// Sometimes makes the command the last part of a transaction.
    fn command<R: 'static>(&mut self, build: impl FnOnce(&mut Self) -> Call<R>) -> Task {
        let prefix = self.rng.below(4) as u8;
        let mut transaction = Transaction::new();
        match self.rng.below(8) {
            0 => {
                let value = self.value(Area::Notes(prefix));
                transaction.add(NOTES.set((prefix, 2), value));
            }
            1 => {
                self.demand.rights.push((Read, Area::Notes(prefix)));
                transaction.require(NOTES.has_key((prefix, 0)));
            }
            _ => {
                let call = build(self);
                return self.plain(call);
            }
        }

        transaction.add(build(self));
        self.plain(transaction.commit())
    }

    fn plain<R: 'static>(&mut self, call: Call<R>) -> Task {
        self.judged(call).map(drop).boxed_local()
    }

    /// Makes a call. If its client is limited and its frames are not altered, compares its result with the model.
    fn judged<R: 'static>(&mut self, call: Call<R>) -> LocalBoxFuture<'static, Result<R, Failure>> {
        let actor = Rc::clone(&self.actor);
        let demand = take(&mut self.demand);

        match (self.user, actor.owner) {
            (Some(user), Owner::Client(client)) if user != FORGER => {
                Box::pin(async move { judge(&actor, user, client, demand, call).await })
            }
            _ => Box::pin(async move {
                actor.book.borrow_mut().users.values.extend(demand.values);
                actor.node.call(call).await
            }),
        }
    }
}

/// Makes the call of a limited client, and compares its result with the model.
async fn judge<R>(
    actor: &Actor,
    user: usize,
    client: usize,
    demand: Demand,
    call: Call<R>,
) -> Result<R, Failure> {
    let applied = actor.node.read(|view| view.status().applied);
    let has_right = actor.book.borrow().users.may_have(user, client, &demand.rights);
    let has_room =
        demand.values.iter().all(|(_, area)| actor.book.borrow().users.has_room(*area, applied));
    if has_right && has_room {
        actor.book.borrow_mut().users.values.extend(demand.values);
    }

    let result = actor.node.call(call).await;

    let failure = result.as_ref().err();
    let text = format!("a call that needs {:?} has ended with {failure:?}", demand.rights);
    let is_stopped = matches!(failure, Some(Failure::NotExecuted(_) | Failure::Unknown(_)));
    actor.require(has_right || is_stopped, CONFINED, &text);
    actor.require(has_room || is_stopped, LIMITED, &text);

    if let Some(Failure::NotExecuted(NotExecuted::Denied(reason))) = failure {
        let has_cause = actor.book.borrow().users.explains_denial(user, &demand.rights, reason);
        actor.require(has_cause, SERVED, &text);
    }
    result
}

impl Codec<Vec<u8>> for Raw {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }
}

const TIME: Ticks = Ticks::new(100);
/// Nobody has this right.
const NEVER: Right = (Write, Area::Vault);
