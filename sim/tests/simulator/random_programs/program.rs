//! A random program. It asserts nothing, so every failure of its run is a false alarm or a bug in hamok.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::{join, join_all};
use hamok::Collection;
use hamok::embedding::Sequence;
use hamok_sim::{AppNode, Job};

use super::calls::{
    self, AnyCall, EMITTER, FAMILIES, Family, JOBS, LEASES, LOCK, MAP, Manner, QUEUE, RECORD,
    SCHEDULE, one_of,
};
use super::dice::Dice;

/// What all processes of a run do. Each program uses only a part of the API, so that its calls meet often.
pub(super) struct Program {
    dice: Dice,
    families: Vec<Family>,
    actions: Vec<Action>,
    /// Ends the bursts and series, so that a run stays short.
    calls_left: Cell<u64>,
    succeeded: &'static AtomicU64,
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Call,
    Series,
    Burst,
    Guard,
    Work,
    Claim,
    Lease,
    Session,
    Streams,
    Import,
    Administer,
    End,
}

impl Program {
    /// `succeeded` counts the calls that succeed.
    pub(super) fn new(seed: u64, succeeded: &'static AtomicU64) -> Self {
        use Action::*;

        let dice = Dice::new(seed);
        let families = (0..dice.pick(&[1, 2, 4, 12])).map(|_| dice.pick(&FAMILIES)).collect();
        let mut actions = vec![
            Series, Burst, Guard, Work, Claim, Lease, Session, Streams, Import, Administer, End,
        ];
        actions.retain(|_| dice.one_in(3));
        actions.push(Call);
        Self { dice, families, actions, calls_left: Cell::new(600), succeeded }
    }

    /// Runs in one process, and never returns.
    pub(super) async fn run(&self, node: &AppNode) {
        join(self.run_task(node), self.run_task(node)).await;
    }

    async fn run_task(&self, node: &AppNode) {
        let dice = &self.dice;
        loop {
            // The future is dropped at any point.
            let patience = if dice.one_in(4) { dice.time() } else { Duration::from_secs(20) };
            node.timeout(patience, self.act(node, dice.pick(&self.actions))).await;
            node.sleep(Duration::from_millis(1 + dice.below(4_000))).await;
        }
    }

    /// Returns `None` if a call fails whose result the action needs.
    async fn act(&self, node: &AppNode, action: Action) -> Option<()> {
        let dice = &self.dice;
        let family = dice.pick(&self.families);
        match action {
            Action::Call => self.make(node, family(dice)).await,
            Action::Series => {
                for _ in 0..self.many() {
                    self.make(node, family(dice)).await;
                }
            }
            Action::Burst => {
                join_all((0..self.many()).map(|_| self.make(node, family(dice)))).await;
            }
            Action::Guard => self.guard(node).await?,
            Action::Work => self.work(node).await?,
            Action::Claim => self.claim(node).await?,
            Action::Lease => self.lease(node).await?,
            Action::Session => self.session(node, family).await?,
            Action::Streams => self.streams(node).await,
            Action::Import => self.import(node).await?,
            Action::Administer if dice.one_in(3) => {
                self.make(node, calls::administration(dice, node)).await
            }
            Action::End if dice.one_in(20) => {
                _ = node.wind_down(dice.time()).await;
                self.make(
                    node,
                    one_of!(
                        dice,
                        hamok::embedding::stop(),
                        hamok::operating::leave(),
                        hamok::sync()
                    ),
                )
                .await;
            }
            Action::Administer | Action::End => node.ready().await.ok()?,
        }
        Some(())
    }

    fn many(&self) -> u64 {
        let count = self.dice.pick(&[5, 60, 60, 300]).min(self.calls_left.get());
        self.calls_left.set(self.calls_left.get() - count);
        count
    }

    fn manner(&self) -> Manner {
        let timeout = self.dice.one_in(5).then(|| self.dice.ticks());
        Manner { retries: self.dice.one_in(2), timeout, session: None }
    }

    async fn make(&self, node: &AppNode, call: Box<dyn AnyCall>) {
        if call.make(node, self.manner()).await {
            self.succeeded.fetch_add(1, Ordering::Relaxed);
        }
    }

    async fn guard(&self, node: &AppNode) -> Option<()> {
        let dice = &self.dice;
        let lock = dice.pick(&[LOCK, LOCK, LOCK.with_permits(2)]);
        let guard = match dice.below(5) {
            0 => {
                let request = node.call(lock.acquire(dice.key())).await.ok()?;
                return node.retry(lock.release(request)).await.ok().map(drop);
            }
            1 => node.try_lock(&lock, dice.key()).await.ok()??,
            _ => node.lock(&lock, dice.key()).await.ok()?,
        };

        let mut transaction = calls::transaction(dice);
        transaction.require(lock.is_held_by(guard.request()));
        self.make(node, Box::new(transaction.commit())).await;

        node.timeout(dice.time(), guard.lost()).await;
        guard.fence()?;
        if dice.one_in(2) {
            guard.release().await.ok()?;
        }
        Some(())
    }

    async fn work(&self, node: &AppNode) -> Option<()> {
        let dice = &self.dice;
        self.make(node, calls::job(dice)).await;

        let execute = async |job: Job<String>| {
            node.sleep(dice.time()).await;
            if node.has_job(job.receipt) && dice.one_in(3) {
                let mut transaction = calls::transaction(dice);
                transaction.require(JOBS.is_valid(job.receipt));
                transaction.add(JOBS.complete(job.receipt));
                self.make(node, Box::new(transaction.commit())).await;
            }
            if dice.one_in(3) { Err(dice.value()) } else { Ok(()) }
        };

        if dice.one_in(4) {
            node.work(&JOBS, execute).await.ok()
        } else {
            node.work_until(&JOBS, node.sleep(dice.time()), execute).await.ok()
        }
    }

    /// Takes jobs without a worker.
    async fn claim(&self, node: &AppNode) -> Option<()> {
        let dice = &self.dice;
        self.make(node, calls::job(dice)).await;

        let limit = dice.count() as usize;
        let claim = if dice.one_in(2) {
            node.call(JOBS.claim(limit, dice.ticks())).await.ok()?
        } else {
            node.retry(JOBS.try_claim(limit, dice.ticks())).await.ok()??
        };

        let receipt = node.read(|view| view.jobs(&JOBS).claimed(claim).next())?.receipt;
        for _ in 0..dice.below(4) {
            let call = one_of!(
                dice,
                JOBS.complete(receipt),
                JOBS.retry(receipt, dice.ticks(), &dice.value()),
                JOBS.extend(receipt, dice.ticks()),
                JOBS.remove(receipt.job()),
                JOBS.retry_failed(receipt.job()),
                JOBS.release(claim),
            );
            self.make(node, call).await;
        }
        Some(())
    }

    async fn lease(&self, node: &AppNode) -> Option<()> {
        let dice = &self.dice;
        let lease = node.retry(LEASES.open(dice.key(), dice.ticks())).await.ok()?;

        for _ in 0..dice.below(6) {
            let call = one_of!(
                dice,
                LEASES.renew(lease),
                LEASES.end(lease),
                MAP.owned_by(lease).set(dice.key(), dice.value()),
                SCHEDULE.when_lease_ends(dice.key(), lease, calls::transaction(dice)),
            );
            self.make(node, call).await;
            node.sleep(dice.time()).await;
        }
        Some(())
    }

    /// Makes calls in any order of their numbers. Equal numbers have equal calls, as a session requires.
    async fn session(&self, node: &AppNode, family: Family) -> Option<()> {
        let session = node.retry(hamok::embedding::open_session()).await.ok()?;
        let seed = self.dice.below(1 << 60);

        for position in 0..6 {
            let number = position + self.dice.below(3);
            let manner =
                Manner { session: Some((session, Sequence::new(number))), ..self.manner() };
            family(&Dice::new(seed + number)).make(node, manner).await;
        }
        Some(())
    }

    async fn streams(&self, node: &AppNode) {
        let before = node.status().applied;
        let mut changes = node.changes(&MAP);
        let mut emitted = node.emitted(&EMITTER);
        let mut events = node.events();
        self.make(node, Box::new(MAP.follow())).await;
        self.make(node, Box::new(EMITTER.subscribe("a", 0))).await;

        node.timeout(self.dice.time(), changes.next()).await;
        node.timeout(self.dice.time(), emitted.next()).await;
        node.timeout(self.dice.time(), events.next()).await;

        changes.catch_up(|view| view.map(&MAP).len());
        node.changes_after(&QUEUE, before).try_take();
        node.keep_alive();
    }

    async fn import(&self, node: &AppNode) -> Option<()> {
        let events = self.dice.one_in(2);
        let call = node.read(|view| match self.dice.below(3) {
            0 => MAP.import(&view.map(&MAP).export().ok()?, events).ok(),
            1 => QUEUE.import(&view.queue(&QUEUE).export().ok()?, events).ok(),
            _ => RECORD.import(&view.record(&RECORD).export().ok()?, events).ok(),
        })?;

        node.sleep(self.dice.time()).await;
        self.make(node, Box::new(call)).await;
        Some(())
    }
}
