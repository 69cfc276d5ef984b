//! The permitted and forbidden calls of limited clients, and the secrets that members write beside them.

use std::mem::take;
use std::rc::Rc;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use hamok::{
    Call, Codec, Collection, Denial, EncodeError, Failure, Index, Leases, Map, NotExecuted, Queue,
    Schedule, Sequence, SessionId, Ticks, Transaction, ValueError,
};

use super::actor::{Actor, CALLS, Owner, Task};
use super::permits::Verb::{Read, Take, Write};
use super::permits::{
    Area, BIN, CHAT, FORGER, GATE, MAIL, NOTES, RATE, SEEN, TALLY, TASKS, VAULT, Verb, notes,
};
use super::rules::{CONFINED, LIMITED, SERVED};

/// Makes the calls of a limited client, or of a member if it has no user.
pub(super) struct Attempts {
    actor: Rc<Actor>,
    rng: crate::setup::Rng,
    user: Option<usize>,
    /// Makes each value unique.
    number: u64,
    /// The rights that the next call needs, and its values.
    needs: Vec<(Verb, Area)>,
    values: Vec<(String, Area)>,
}

/// Sends any bytes, and states no shape.
enum Raw {}

const TIME: Ticks = Ticks::new(100);
/// Nobody has this right.
const NEVER: (Verb, Area) = (Write, Area::Vault);

impl Attempts {
    pub(super) fn new(mut actor: Actor, user: Option<usize>) -> Self {
        let (rng, (number, needs, values)) = (actor.rng.fork(), Default::default());
        Self { actor: Rc::new(actor), rng, user, number, needs, values }
    }

    pub(super) async fn run(mut self) {
        if self.user.is_none() {
            self.prepare().await;
        }
        while !self.actor.book.borrow().is_over {
            let pause = self.rng.magnitude(50, if self.user.is_some() { 1_500 } else { 3_000 });
            self.actor.node.sleep(std::time::Duration::from_millis(pause)).await;
            let calls = Vec::from_iter((0..self.rng.magnitude(1, 4)).map(|_| self.choose()));
            join_all(calls).await;
        }
    }

    async fn prepare(&mut self) {
        let actor = Rc::clone(&self.actor);
        let mut all = Transaction::new();
        all.add(NOTES.set_all([0, 1, 2, 3].map(|it| ((it, 0), self.value(Area::Notes(it))))));
        all.add(VAULT.set(0, self.value(Area::Vault)));
        actor.book.borrow_mut().users.values.extend(take(&mut self.values));
        let (node, all) = (&actor.node, all.commit());
        while node.retry(NOTES.build_index()).await.is_err()
            || node.retry(TALLY.build_index()).await.is_err()
            || node.retry(all.clone()).await.is_err()
        {
            node.sleep(std::time::Duration::from_millis(200)).await;
        }
        actor.book.borrow_mut().users.is_prepared = true;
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
            _ => self.use_holding(),
        }
    }

    fn write(&mut self) -> Task {
        let (prefix, number) = (self.rng.below(4) as u8, self.rng.between(0, 2));
        let (key, area) = ((prefix, number), Area::Notes(prefix));
        match self.rng.between(0, 12) {
            0..3 => self.command(|it| NOTES.set(key, it.value(area))),
            3 => self.command(|it| {
                NOTES.set_all([(key, it.value(area)), ((0, 1), it.value(Area::Notes(0)))])
            }),
            4 if self.user.is_some() => self.command(|it| it.needs(Write, area, NOTES.remove(key))),
            5 if self.user.is_some() => {
                self.command(|it| it.needs(Write, area, notes(prefix).delete_up_to(2)))
            }
            4 | 5 => self.command(|it| VAULT.set(0, it.value(Area::Vault))),
            6 => self.command(|it| SEEN.owned().set(prefix % 2, it.value(Area::Seen(prefix % 2)))),
            7 => self.command(|it| MAIL.push(it.value(Area::Mail))),
            8 => self.command(|it| TASKS.push(it.value(Area::Tasks))),
            9 => self.plain(|it| CHAT.publish("chat", it.value(Area::Chat))),
            10 => self.command(|it| BIN.push(it.value(Area::Bin))),
            11 => self.command(|it| TALLY.add((0, it.value(Area::Tally)), 1)),
            _ => self.use_holding(),
        }
    }

    fn read(&mut self) -> Task {
        let prefix = self.rng.below(4) as u8;
        let (keys, area) = (notes(prefix), Area::Notes(prefix));
        match self.rng.between(0, 12) {
            0 => self.plain(|it| it.needs(Read, area, keys.read())),
            1 => self.plain(|it| {
                it.needs.push((Read, Area::Notes(0)));
                it.needs(Read, area, NOTES.read_all([(0, 0), (prefix, 0)]))
            }),
            2..6 => self.plain(|it| it.needs(Read, area, keys.follow())),
            6 => self.plain(|_| keys.unfollow()),
            7 => self.plain(|it| it.needs(Read, Area::Mail, MAIL.follow())),
            8 => self.plain(|it| it.needs(Read, Area::Bin, BIN.read_front())),
            9 => self.plain(|it| it.needs(Read, Area::Chat, CHAT.follow())),
            10 => self.plain(|it| it.needs(Read, Area::Gate, GATE.follow())),
            11 => self.plain(|it| it.needs(Read, Area::Tasks, TASKS.follow())),
            _ => self.command(|it| it.needs(Take, Area::Mail, MAIL.pop())),
        }
    }

    /// Makes a call that no right permits.
    fn break_rule(&mut self) -> Task {
        self.needs.push(NEVER);
        let (raw, prefix) = (Map::<Vec<u8>, Vec<u8>, Raw>::new("notes"), self.rng.below(3) as u8);
        let others = Vec::from_iter(
            (self.actor.book.borrow().users.sessions.iter())
                .filter(|(_, user)| **user != self.user)
                .map(|(index, _)| SessionId::new(Index::new(*index))),
        );
        match self.rng.between(0, 17) {
            0..3 if !others.is_empty() => {
                let (session, number) = (*self.rng.pick(&others), Sequence::new(10_000));
                self.plain(|it| {
                    let call = NOTES.set((prefix, 1), it.value(Area::Notes(prefix)));
                    call.in_session(session, number, number)
                })
            }
            // A value that is no text, and a key with a needless byte.
            3 | 4 => self.command(|_| raw.set(vec![prefix, 1], vec![1, 0xff])),
            5 | 6 => self.command(|_| raw.set(vec![prefix, 0x81, 0], vec![0])),
            7 => self.command(|_| Queue::<Vec<u8>, Raw>::new("mail").push(vec![9])),
            8 | 9 => self.command(|it| SEEN.set(prefix % 2, it.value(Area::Seen(prefix % 2)))),
            10 => self.command(|_| Queue::<String>::new("seen").push("")),
            11 => self.command(|_| NOTES.clear()),
            12 => self.plain(|_| NOTES.drop_collection()),
            13 => self.plain(|_| NOTES.follow()),
            14 => self.plain(|_| VAULT.read(0)),
            15 => self.plain(|_| Leases::<()>::new("other").open((), TIME)),
            16 => self.plain(|_| Schedule::<u8>::new("other").after(0, TIME, Transaction::new())),
            _ => self.plain(|_| hamok::submit(Vec::new())),
        }
    }

    /// Makes a claim or a lock request, or ends that of anybody.
    fn use_holding(&mut self) -> Task {
        let (actor, user) = (Rc::clone(&self.actor), self.user);
        let (receipts, holder) = {
            let users = &actor.book.borrow().users;
            (users.receipts.clone(), users.holder)
        };
        let (index, call) = match (self.rng.below(5), holder) {
            (0 | 1, _) if user.is_some() && !receipts.is_empty() => {
                let receipt = *self.rng.pick(&receipts);
                let calls = [TASKS.complete(receipt), TASKS.release(receipt.claim())];
                (receipt.claim().index(), self.rng.pick(&calls).clone())
            }
            (2, Some(request)) if user.is_some() => (request.index(), GATE.release(request)),
            (0 | 3, _) => {
                self.needs.push((Take, Area::Tasks));
                let claim = self.judged(TASKS.claim(1, TIME));
                return self.own(claim.map(|it| it.ok().map(|it| it.index())));
            }
            _ => {
                let value = self.value(Area::Gate);
                let request = self.judged(GATE.with_permits(1).acquire(value));
                return self.own(request.map(|it| it.ok().map(|it| it.index())));
            }
        };
        async move {
            let has_ended = actor.node.call(call).await == Ok(true);
            let owner = actor.book.borrow().users.owners.get(&index).copied();
            let is_own = user == Some(FORGER) || owner.is_none_or(|it| it == user);
            actor.require(
                is_own || !has_ended,
                CONFINED,
                format_args!("it has ended the holding {index} of user {owner:?}"),
            );
        }
        .boxed_local()
    }

    fn own(&self, call: impl Future<Output = Option<Index>> + 'static) -> Task {
        let (book, user) = (Rc::clone(&self.actor.book), self.user);
        let is_real = move |_: &Index| user != Some(FORGER);
        call.map(move |it| {
            book.borrow_mut().users.owners.extend(it.filter(is_real).map(|it| (it, user)))
        })
        .boxed_local()
    }

    /// The end of the run compares the queue with the results.
    fn push_in_order(&mut self) -> Task {
        let Owner::Client(client) = self.actor.owner else { return self.write() };
        self.number += 1;
        let (book, call) = (Rc::clone(&self.actor.book), (client, self.number));
        let is_forged = self.user == Some(FORGER);
        self.needs.push((Write, Area::Calls));
        let record = move |result: Result<(), Failure>| {
            if is_forged || !matches!(result, Err(Failure::Unknown(_))) {
                book.borrow_mut().calls.insert(call, result.is_ok() && !is_forged);
            }
        };
        self.judged(CALLS.push(call)).map(record).boxed_local()
    }

    fn exceed_rate(&mut self) -> Task {
        let (actor, prefix) = (Rc::clone(&self.actor), self.rng.below(3) as u8);
        let is_forged = self.user == Some(FORGER);
        async move {
            let moment = || {
                let book = actor.book.borrow();
                (book.users.now, book.connections.get(&actor.owner).copied())
            };
            let (before, keys) = (moment(), NOTES.read_all((0..10).map(|it| (prefix, it))));
            let results = join_all((0..12).map(|_| actor.node.call(keys.clone()))).await;
            let (after, keys) = (moment(), 10 * results.iter().flatten().count());
            // The clock of a server may be 30 % fast.
            let most = f64::from(RATE) * (2.0 + 1.3 * (after.0 - before.0).as_secs_f64());
            let holds = is_forged || after.1 != before.1 || keys as f64 <= most;
            actor.require(holds, LIMITED, format_args!("it has read {keys} keys, not {most:.0}"));
        }
        .boxed_local()
    }

    fn value(&mut self, area: Area) -> String {
        self.number += 1;
        let (marker, owner, number) = (area.marker(), self.actor.owner, self.number);
        if self.user == Some(FORGER) {
            return format!("forged {number}");
        }
        let value = format!("{} {owner:?} {number}", marker.escape_ascii());
        self.values.push((value.clone(), area));
        self.needs(Write, area, value)
    }

    fn needs<T>(&mut self, verb: Verb, area: Area, call: T) -> T {
        self.needs.push((verb, area));
        call
    }

    fn plain<R: 'static>(&mut self, call: impl FnOnce(&mut Self) -> Call<R>) -> Task {
        let call = call(self);
        self.judged(call).map(drop).boxed_local()
    }

    /// Sometimes makes the command the last part of a transaction.
    fn command<R: 'static>(&mut self, call: impl FnOnce(&mut Self) -> Call<R>) -> Task {
        let (mut all, prefix) = (Transaction::new(), self.rng.below(4) as u8);
        match self.rng.below(8) {
            0 => drop(all.add(NOTES.set((prefix, 2), self.value(Area::Notes(prefix))))),
            1 => all.require(self.needs(Read, Area::Notes(prefix), NOTES.has_key((prefix, 0)))),
            _ => return self.plain(call),
        }
        all.add(call(self));
        self.plain(|_| all.commit())
    }

    /// Makes a call, and compares its result with the model.
    fn judged<R: 'static>(&mut self, call: Call<R>) -> LocalBoxFuture<'static, Result<R, Failure>> {
        let (actor, needs, values) =
            (Rc::clone(&self.actor), take(&mut self.needs), take(&mut self.values));
        let user = self.user;
        async move {
            let (Some(user), Owner::Client(client)) =
                (user.filter(|it| *it != FORGER), actor.owner)
            else {
                actor.book.borrow_mut().users.values.extend(values);
                return actor.node.call(call).await;
            };
            let applied = actor.node.read(|it| it.status().applied);
            let (has_right, has_room) = {
                let users = &mut actor.book.borrow_mut().users;
                let most = users.admitted.get(&client).unwrap_or(&users.permits[user]);
                let has_right = needs.iter().all(|it| most.allows(*it));
                let has_room =
                    values.iter().all(|it| users.full_at.get(&it.1).is_none_or(|at| applied < *at));
                users.values.extend(values.into_iter().filter(|_| has_right && has_room));
                (has_right, has_room)
            };
            let result = actor.node.call(call).await;
            let failure = result.as_ref().err();
            let text = &format!("a call that needs {needs:?} has ended with {failure:?}");
            let is_stopped = matches!(failure, Some(Failure::NotExecuted(_) | Failure::Unknown(_)));
            actor.require(has_right || is_stopped, CONFINED, text);
            actor.require(has_room || is_stopped, LIMITED, text);
            let Some(Failure::NotExecuted(NotExecuted::Denied(reason))) = failure else {
                return result;
            };
            let has_cause = {
                let users = &actor.book.borrow().users;
                let is_full = needs.iter().any(|it| users.full_at.contains_key(&it.1));
                !needs.iter().all(|it| users.permits[user].allows(*it))
                    || *reason == Denial::TooFast
                    || is_full && matches!(reason, Denial::Full { .. })
            };
            actor.require(has_cause, SERVED, text);
            result
        }
        .boxed_local()
    }
}

impl Codec<Vec<u8>> for Raw {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }
}
