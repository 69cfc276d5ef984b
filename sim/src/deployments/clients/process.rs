//! A client, its clock, and the tasks of its application.

use std::sync::Arc;
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok::events::Event;
use hamok::operating::Index;
use hamok_app::{AppNode, ClientRunner, Events, Platform};

use super::permits::POLITE;
use super::protocol::ClientModel;
use super::rules::{CAUSES, INFORMED};
use crate::deployments::process::{Clock, STEP, Tasks, Wakeup};
use crate::observation::Violation;

pub(super) struct ClientProcess {
    /// `None` once the process has ended.
    pub(super) runner: Option<ClientRunner>,
    pub(super) node: Option<AppNode>,
    pub(super) events: Option<Events>,
    /// `None` if it is trusted.
    pub(super) user: Option<usize>,
    /// `None` if its frames are altered.
    pub(super) model: Option<ClientModel>,
    /// The configured ones, and then those that it has learned.
    pub(super) addresses: Vec<String>,
    pub(super) link: Option<usize>,
    pub(super) cut_until: Duration,
    pub(super) paused_until: Duration,
    /// The time that its clock misses while it sleeps.
    pub(super) sleep: Option<Duration>,
    /// That of its last checked view.
    pub(super) index: Index,
    pub(super) tasks: Tasks,
    pub(super) inputs: Vec<ClientInput>,
    pub(super) due: Duration,
    pub(super) clock: Arc<Clock>,
    pub(super) wakeup: Arc<Wakeup>,
    /// The second of its last step.
    pub(super) second: u64,
    /// The number of its steps in that second.
    pub(super) steps: usize,
}

impl ClientProcess {
    pub(super) fn new(addresses: Vec<String>, seed: u64, clock: Arc<Clock>) -> Self {
        let client = Client::with_addresses(addresses.clone(), seed);
        let wakeup = Arc::new(Wakeup::default());
        let runner = ClientRunner::new(client, None, clock.clone(), Arc::clone(&wakeup).into());
        Self {
            runner: Some(runner),
            node: None,
            events: None,
            user: None,
            model: None,
            addresses,
            link: None,
            cut_until: Duration::ZERO,
            paused_until: Duration::ZERO,
            sleep: None,
            index: Index::ZERO,
            tasks: Tasks::default(),
            inputs: Vec::new(),
            due: clock.world_time(),
            clock,
            wakeup,
            second: 0,
            steps: 0,
        }
    }

    pub(super) fn next_step(&self) -> Option<Duration> {
        self.runner.as_ref().map(|_| self.due.max(self.paused_until))
    }

    pub(super) fn pass(&mut self, now: Duration, input: ClientInput) {
        self.inputs.push(input);
        self.wake(now);
    }

    pub(super) fn wake(&mut self, now: Duration) {
        self.due = self.due.min(now + STEP);
    }

    /// Makes one step with the collected inputs. Returns the verdict of the model.
    ///
    /// The outputs include the reports that have reached the application.
    pub(super) fn step(
        &mut self,
        now: Duration,
        outputs: &mut Vec<ClientOutput>,
    ) -> Result<(), Violation> {
        if let Some(sleep) = self.sleep.take() {
            self.clock.miss(sleep);
            self.inputs.insert(0, ClientInput::Resumed);
        }
        self.wakeup.take();

        let of_inputs = self
            .model
            .as_mut()
            .map_or(Ok(()), |model| model.on_inputs(self.clock.now(), &self.inputs));
        let deadline = self.runner.as_mut().expect("it runs").step(&mut self.inputs, outputs);
        let wait = deadline.saturating_sub(self.clock.now()).min(LONGEST_WAIT);
        self.due = now + self.clock.real(wait).max(STEP);

        if self.second != now.as_secs() {
            self.second = now.as_secs();
            self.steps = 0;
        }
        self.steps += 1;

        while let Some(event) = self.events.as_mut().and_then(Events::try_take) {
            if let Ok(Event::Client(report)) = event {
                outputs.push(ClientOutput::Report(report));
            }
        }

        let Some(model) = &mut self.model else { return Ok(()) };
        let conduct = of_inputs.and_then(|()| model.on_outputs(outputs, deadline));
        conduct.map_err(|text| CAUSES.violated(None, text))?;
        model.check_reports(outputs).map_err(|text| INFORMED.violated(None, text))
    }

    /// Returns the handle of the application once, after the client was ready for the first time.
    pub(super) fn take_node(&mut self) -> Option<AppNode> {
        let node = self.runner.as_mut().expect("it runs").take_node()?;
        self.events = Some(node.events());
        self.node = Some(node.clone());
        Some(node)
    }

    /// Returns whether a clock of this speed has counted the TTL since the last confirmed ping.
    pub(super) fn may_lose_lease(&self, speed: u32) -> bool {
        let renewal = self.model.as_ref().and_then(ClientModel::last_renewal);
        renewal.is_none_or(|(sent_at, ttl)| {
            self.clock.real(self.clock.now() - sent_at) * speed >= ttl * 1_000
        })
    }

    /// Lets the application continue until it waits.
    pub(super) fn run_tasks(&mut self, now: Duration) {
        self.tasks.run();
        if self.wakeup.is_set() {
            self.wake(now);
        }
    }

    /// Returns whether it makes forbidden calls, so that it cannot expect any service.
    pub(super) fn is_unruly(&self) -> bool {
        self.user.is_some_and(|user| user != POLITE)
    }

    pub(super) fn is_running(&self) -> bool {
        self.runner.is_some()
    }
}

const LONGEST_WAIT: Duration = Duration::from_secs(3600);
