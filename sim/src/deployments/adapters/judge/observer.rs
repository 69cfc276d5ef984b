//! Follows one node from its start to its end, and applies the rules to its steps.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::embedding::{Envelope, Input, Output, Reply, Request, RequestId};
use hamok::operating::Status;
use hamok::{Config, Failure, Node, Ticks};
use hamok_server::internal::{NodeStart, NodeStep};
use xxhash_rust::xxh3::xxh3_64;

use super::ledger::Ledger;
use super::probe::Probe;
use super::rules::ONE_GROUP;
use super::starts::{check_start, record_promise};
use super::ticks::{Pace, length};
use super::writes::Writes;
use crate::deployments::adapters::system::Line;
use crate::deployments::adapters::system::clocks::Clocks;
use crate::deployments::adapters::system::disk::Disk;
use crate::observation::Violation;
use crate::setup::Rng;

pub(crate) struct Observer {
    /// That after the last step.
    pub(crate) status: Status,
    pub(crate) probe: Probe,
    pub(crate) created_at: Line,
    pub(crate) stepped_at: Duration,
    pub(crate) config: Config,
    machine: u64,
    tick: Duration,
    ledger: Rc<RefCell<Ledger>>,
    writes: Writes,
    pace: Pace,
    /// Whether a bare node has work left. A server does that work within its step.
    has_work_left: bool,
    /// The end of the adapter's last sleep.
    woke_at: Option<Duration>,
}

/// What an observer needs of its process.
pub(crate) struct Surroundings<'a> {
    pub(crate) machine: u64,
    pub(crate) ledger: &'a Rc<RefCell<Ledger>>,
    pub(crate) clocks: &'a Clocks,
    pub(crate) line: Line,
}

impl Observer {
    pub(crate) fn new(
        start: &NodeStart,
        tick: Duration,
        around: &Surroundings<'_>,
        rng: Rng,
    ) -> Self {
        Self {
            status: start.status.clone(),
            probe: Probe::new(around.machine, start.config.clone(), tick, rng),
            created_at: around.line,
            stepped_at: around.clocks.world(),
            config: start.config.clone(),
            machine: around.machine,
            tick,
            ledger: Rc::clone(around.ledger),
            writes: Writes::default(),
            pace: Pace::new(&start.config, tick, around.clocks),
            has_work_left: false,
            woke_at: None,
        }
    }

    pub(crate) fn check_start(&self) -> Result<(), Violation> {
        check_start(
            &mut self.ledger.borrow_mut(),
            self.machine,
            &self.config,
            &self.status,
            self.created_at,
        )
    }

    pub(crate) fn duration(&self, ticks: Ticks) -> Duration {
        length(ticks, self.tick)
    }

    pub(crate) fn holds_lock(&self) -> bool {
        self.probe.turns.fence.is_some()
    }

    /// Returns the simulator's requests for the next step.
    pub(crate) fn requests(&mut self, node: &Node, now: Duration) -> Vec<(RequestId, Request)> {
        self.probe.requests(node, &self.status, now, &mut self.ledger.borrow_mut())
    }

    pub(crate) fn on_result(
        &mut self,
        id: RequestId,
        result: Result<Reply, Failure>,
        node: &Node,
        now: Duration,
    ) -> Result<(), Violation> {
        self.probe.on_result(id, result, node, now, &mut self.ledger.borrow_mut())
    }

    /// Checks what the adapter has passed to its node. No time has passed since, and the disk has not changed.
    #[expect(clippy::wildcard_enum_match_arm, reason = "no rule concerns the others")]
    pub(crate) fn on_step(
        &mut self,
        step: &NodeStep,
        disk: &Disk,
        clocks: &Clocks,
        line: Line,
    ) -> Result<(), Violation> {
        let ledger = &mut *self.ledger.borrow_mut();
        self.status = step.after.clone();

        for input in &step.inputs {
            match input {
                Input::Tick(ticks) => self.pace.on_ticks(*ticks, clocks, line)?,
                Input::Resumed => self.pace.on_resumed(clocks),
                Input::Persisted(id) => self.writes.on_confirmed(*id, disk, ledger, line)?,
                Input::Receive(envelope) => {
                    ledger
                        .traffic
                        .entry((envelope.from().peer.id, self.config.id))
                        .or_default()
                        .arrived += 1;
                    if let Some(sent_at) = key_of(envelope).and_then(|key| ledger.sent_at.get(&key))
                    {
                        self.pace.on_message(*sent_at, clocks, line)?;
                    }
                }
                _ => {}
            }
        }
        for output in &step.outputs {
            match output {
                Output::Persist(write) => self.writes.on_emitted(write, disk),
                Output::Send(envelope) => {
                    ledger.traffic.entry((self.config.id, envelope.to())).or_default().sent += 1;
                    if let Some(key) = key_of(envelope) {
                        ledger.sent_at.entry(key).or_insert(clocks.world());
                    }
                }
                _ => {}
            }
        }

        if let (Some(own), Some(first)) = (self.status.group, ledger.group)
            && own != first
        {
            let text = format!(
                "the node has founded a second group; found a group only at the first start, and never because a \
                 file is missing\nthe node is created at {}",
                self.created_at
            );
            return Err(ONE_GROUP.violated(None, text));
        }
        record_promise(ledger, self.machine, &self.status);
        Ok(())
    }

    /// Follows each call of `step`, also one that has changed nothing.
    pub(crate) fn after_step(&mut self, node: &Node, now: Duration) -> Result<(), Violation> {
        self.stepped_at = now;
        self.probe.after_step(node, &self.status, now, &mut self.ledger.borrow_mut())
    }

    pub(crate) fn set_work_left(&mut self, has_work_left: bool) {
        self.has_work_left = has_work_left;
        if !has_work_left {
            self.pace.on_no_work_left();
        }
    }

    /// The adapter has ended a round of its loop. If it has stepped, it has read its clock since it woke. So what its node
    /// reports about the lock must be true for that moment.
    pub(crate) fn on_sleep(&mut self, time: Duration, line: Line) -> Result<(), Violation> {
        if let Some(woke_at) = self.woke_at.filter(|woke_at| *woke_at <= self.stepped_at) {
            self.probe.turns.check_use(woke_at, &self.ledger.borrow())?;
        }
        if self.has_work_left { self.pace.on_sleep_with_work(time, line) } else { Ok(()) }
    }

    pub(crate) fn on_woken(&mut self, now: Duration) {
        self.woke_at = Some(now);
    }
}

/// Identifies a heartbeat or another small envelope. Those suffice, and the others would take long to hash.
fn key_of(envelope: &Envelope) -> Option<u64> {
    envelope.may_overtake().then(|| xxh3_64(&envelope.encode()))
}
