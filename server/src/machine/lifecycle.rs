//! The step of a server, and its phases from the start to the end.
//!
//! ```text
//! Opening -> Claiming -> Running -> (Leaving) -> Closing -> Stopped
//!    ^          ^           |
//!    +----------+-----------+  the recovery of a lobby; if that fails, the player reads its folder again
//! ```
//!
//! A failure or [`Command::Stop`] leads from any phase to `Closing`. A founder that gives up its group remains in
//! `Running`, with another node.

use std::collections::VecDeque;
use std::mem;
use std::time::Duration;

use hamok::clients::Gateway;
use hamok::embedding::{Request, RequestId, Stored};
use hamok::operating::Role;
use hamok::{Config, Ticks};

use super::health::Checks;
use super::identity::card::Progress;
use super::identity::survey::Survey;
use super::io::{Command, Input, Level, Output, Rejection};
use super::lobby::{self, Press};
use super::network::{Endpoint, Network, Probes};
use super::player_driver::Succession;
use super::running::Running;
use super::slot::Slot;
use super::start::{self, Claim, Contents};
use super::stepper::{Stepper, turn_away};
use super::storage::Storage;
use crate::disk::{Ending, Job, Outcome};
use crate::error::Error;
use crate::lobby::{LobbyPhase, MatchId};
use crate::settings::Settings;

/// The state machine behind [`Machine`](super::Machine) and [`Server`](crate::Server). They differ in their slot.
pub(crate) struct Lifecycle<S> {
    pub(crate) settings: Settings,
    pub(crate) slot: S,
    pub(crate) endpoint: Endpoint,
    pub(crate) storage: Storage,
    pub(crate) checks: Checks,
    pub(crate) phase: Phase,
    /// Set from the first start of a node on. The slot then has a node.
    pub(crate) running: Option<Running>,
    /// The data of the former node of a player without a disk, until that of another group has arrived.
    pub(super) former_data: Option<Box<Stored>>,
    /// The calls that discard a kept match, in the order of their disk jobs.
    pub(super) discards: VecDeque<RequestId>,
    /// The deadline of [`Command::StopAfterTimeout`] or [`Command::StopSoon`].
    pub(super) stops_at: Option<Duration>,
    /// Whether the server has set its log aside, or does so when it stops.
    pub(crate) has_left: bool,
}

pub(crate) enum Phase {
    /// Waits for the contents of the folder, at the start or for a player that returns to its data.
    Opening(Option<Succession>),
    Claiming(Box<Claim>),
    Running,
    /// The node has left its group, and sends its last messages.
    Leaving {
        until: Duration,
    },
    /// Waits for the disk to close the folder.
    Closing {
        result: Result<(), Error>,
        until: Duration,
    },
    Stopped,
}

/// The time in which a node that has left transfers its leadership, and its last messages arrive.
const MAX_LEAVE_TIME: Duration = Duration::from_secs(1);
/// A server that stops does not wait longer for a disk that does not respond.
const MAX_CLOSE_TIME: Duration = Duration::from_secs(5);
/// It steps this often meanwhile. In one long wait, a pause of the process would count as the time of its disk.
const CLOSE_INTERVAL: Duration = Duration::from_secs(1);
/// The longest time between two steps.
const MAX_WAIT: Duration = Duration::from_secs(60 * 60);

impl<S: Slot> Lifecycle<S> {
    pub(crate) fn new(mut settings: Settings, random: [u8; 32], slot: S) -> Result<Self, Error> {
        start::check(&mut settings)?;
        if !settings.has_disk && !settings.is_in_memory {
            return Err(Error::NoStorage);
        }

        let mut network = Network::new(settings.address.clone(), settings.cluster.clone(), random);
        if let Some(lobby) = &mut settings.lobby {
            if lobby.is_new {
                lobby.name = network.context.random();
            }
            settings.cluster = lobby.invitation(Vec::new(), None).name();
            network.cluster.clone_from(&settings.cluster);
            network.further_addresses.clone_from(&settings.further_addresses);
            network.invited.clone_from(&settings.seeds);
        }

        let mut storage = Storage::new(settings.has_disk);
        storage.submit(&mut network.context, Job::Open);
        if settings.lobby.is_some() {
            storage.submit(&mut network.context, Job::ListKept);
        }
        Ok(Self {
            settings,
            slot,
            endpoint: Endpoint::new(network),
            storage,
            checks: Checks::default(),
            phase: Phase::Opening(None),
            running: None,
            former_data: None,
            discards: VecDeque::new(),
            stops_at: None,
            has_left: false,
        })
    }

    /// Takes all inputs at the time `clock`.
    ///
    /// A step continues with [`next_round`](Self::next_round) while it [needs one](Self::needs_round), and then
    /// [ends](Self::end_step). The caller may [take the outputs](Self::take_outputs) after each of these parts.
    pub(crate) fn begin_step(&mut self, clock: Duration, inputs: &mut dyn Iterator<Item = Input>) {
        self.endpoint.network.context.begin_step(clock);
        let clock = self.endpoint.network.context.clock;
        if let Some(Running { stepper: Some(stepper), .. }) = &mut self.running {
            stepper.tick(clock, &self.slot);
            stepper.on_pause(self.endpoint.network.context.pause);
        }

        for input in inputs {
            self.take_input(input);
        }
        if let Err(error) = self.prepare_rounds() {
            self.close(Err(error));
        }
    }

    pub(crate) fn needs_round(&self) -> bool {
        self.running.as_ref().is_some_and(Running::needs_round)
    }

    /// Steps the node, with further requests. They share the messages of this step.
    pub(crate) fn next_round(&mut self, requests: &mut dyn Iterator<Item = Input>) {
        for request in requests {
            debug_assert!(matches!(request, Input::Request(..)), "other inputs begin a step");
            self.take_input(request);
        }

        let running = self.running.as_mut().expect("only a node needs a round");
        if let Err(error) =
            running.make_round(&mut self.slot, &mut self.endpoint, &mut self.storage)
        {
            self.close(Err(error));
        }
    }

    /// Returns the time of the next step.
    pub(crate) fn end_step(&mut self) -> Duration {
        if let Err(error) = self.advance() {
            self.close(Err(error));
        }
        let ending = self.finish_closing();

        let clock = self.endpoint.network.context.clock;
        let node_due = self.stepper().map_or(Duration::MAX, |stepper| stepper.next_step());
        let wait = self.endpoint.end_step(node_due.saturating_sub(clock).min(MAX_WAIT));
        self.endpoint.network.context.outputs.extend(ending.map(Output::Stopped));

        if cfg!(debug_assertions) {
            self.assert_phase();
        }
        clock.saturating_add(wait)
    }

    pub(crate) fn has_outputs(&self) -> bool {
        !self.endpoint.network.context.outputs.is_empty()
    }

    /// Moves the outputs so far to the end of `outputs`.
    pub(crate) fn take_outputs(&mut self, outputs: &mut Vec<Output>) {
        let new = &mut self.endpoint.network.context.outputs;
        if outputs.is_empty() {
            mem::swap(outputs, new);
        } else {
            outputs.append(new);
        }
    }

    /// Checks after a step that the server holds only what its phase needs.
    fn assert_phase(&self) {
        let has_node = self.running.as_ref().is_some_and(|running| running.stepper.is_some());
        match self.phase {
            Phase::Opening(_) | Phase::Claiming(_) => {
                assert!(!has_node, "no node runs before its claim")
            }
            Phase::Running | Phase::Leaving { .. } => {
                assert!(has_node, "a node runs in this phase");
                assert!(!self.storage.has_open_jobs(), "a node only runs once its id is stored");
            }
            Phase::Closing { .. } | Phase::Stopped => {
                assert!(!has_node, "the node ends before its folder is closed");
                assert!(self.endpoint.is_closed(), "no connection or lookup remains");
            }
        }
    }

    /// Ends the node and its connections, and closes the folder. The first failure is the result.
    pub(crate) fn close(&mut self, result: Result<(), Error>) {
        match &mut self.phase {
            Phase::Stopped | Phase::Closing { result: Err(_), .. } => return,
            Phase::Closing { result: first, .. } => {
                *first = result;
                return;
            }
            Phase::Opening(_) | Phase::Claiming(_) | Phase::Running | Phase::Leaving { .. } => {}
        }

        if let Some(running) = &mut self.running {
            running.stop(&mut self.endpoint.network.context);
            running.probes.clear();
        }
        self.endpoint.close();

        // The locks end first, since the next process may start as soon as this one has closed the folder.
        let context = &mut self.endpoint.network.context;
        context.outputs.push(Output::Stopping);
        // The log of a player that is still joining has its former match, which has not ended.
        self.has_left &= !self.storage.holds_writes();
        let ending = if self.has_left { Ending::Left } else { Ending::Stopped };
        self.storage.submit(context, Job::Close(ending));
        self.phase = Phase::Closing { result, until: context.now + MAX_CLOSE_TIME };
    }

    /// Returns the stepper while a node runs.
    fn stepper(&mut self) -> Option<&mut Stepper> {
        self.running.as_mut()?.stepper.as_mut()
    }

    fn take_input(&mut self, input: Input) {
        let Some(input) = self.endpoint.take_input(input) else { return };
        match input {
            Input::Request(id, request) => self.on_request(id, request),
            Input::Disk(done) => self.on_disk(done.0),
            Input::Remote(id, result) => {
                self.push_to_node(hamok::embedding::Input::Remote(id, result))
            }
            Input::Slept => self.on_slept(),
            Input::Node(input) => self.push_to_node(input),
            Input::Client(input) => {
                let context = &mut self.endpoint.network.context;
                match &mut self.running {
                    Some(Running { stepper: Some(stepper), .. }) => stepper.accept(input, context),
                    Some(_) | None => turn_away(&input, context),
                }
            }
            Input::DiskSpace(space) => self.checks.measured.space = Some(space),
            Input::Certificates(certificates) => {
                self.checks.measured.certificates = certificates;
                self.checks.measured.certificates_set_at = self.endpoint.network.context.clock;
            }
            Input::TokenDigest(digest) => self.endpoint.network.token_digest = Some(digest),
            Input::Command(Command::Survey) => self.begin_survey(),
            Input::Command(Command::Stop) => self.close(Ok(())),
            Input::Command(Command::StopAfterTimeout) => {
                _ = self.stop_after(|config| config.request_timeout)
            }
            Input::Command(Command::StopSoon) => self.stop_soon(),
            Input::Lobby(id, call) => self.on_lobby_call(id, call),
            Input::StopAfterLeaving => self.begin_to_leave(),
            Input::Recover => self.on_press(Press::Recover),
            Input::SwitchGroup => self.on_press(Press::SwitchGroup),
            Input::ContinueMatch(id) => self.on_press(Press::Continue(id)),
            Input::CancelRecovery => self.pass_press(None),
            Input::Wakeup
            | Input::Resolved(..)
            | Input::Accepted(..)
            | Input::Opened(..)
            | Input::Received(..)
            | Input::Sent(..)
            | Input::Closed(..) => {}
        }
    }

    fn push_to_node(&mut self, input: hamok::embedding::Input) {
        if let Some(stepper) = self.stepper() {
            stepper.push(input);
        }
    }

    fn on_slept(&mut self) {
        self.push_to_node(hamok::embedding::Input::Resumed);
        if let Some(stepper) = self.stepper() {
            stepper.on_pause(Duration::MAX);
        }
    }

    fn on_request(&mut self, id: RequestId, request: Request) {
        let rejection = if Gateway::owns(id) {
            Rejection::ReservedId
        } else if let Some(stepper) = self.stepper() {
            return stepper.request(id, request);
        } else {
            Rejection::NotRunning
        };
        self.endpoint.network.context.outputs.push(Output::Rejected(id, rejection));
    }

    fn on_disk(&mut self, outcome: Outcome) {
        let context = &mut self.endpoint.network.context;
        match outcome {
            Outcome::Opened { path, id, log, can_append } => {
                self.storage.path = path;
                self.storage.on_finished();
                if let Err(error) = self.claim(Contents { id, log, can_append }) {
                    self.close(Err(error));
                }
            }
            Outcome::Finished => self.storage.on_finished(),
            Outcome::Persisted { id, .. } => {
                self.storage.on_persisted(id, context.now);
                self.push_to_node(hamok::embedding::Input::Persisted(id));
                if !self.storage.holds_writes()
                    && let Some(lobby) = self.running_player()
                {
                    lobby.on_persisted();
                }
            }
            Outcome::Kept(labels) => self.on_kept(labels),
            Outcome::Loaded(id, data) => self.on_loaded(MatchId(id), data),
            Outcome::Discarded { is_gone } => self.on_discarded(is_gone),
            Outcome::NoSpace => self.on_no_space(),
            Outcome::Warning(text) => context.log(Level::Warn, text),
            Outcome::Debug(text) => context.log(Level::Debug, text),
            Outcome::Failed(error) => self.close(Err(Error::Disk(error))),
            Outcome::Closed => self.storage.on_closed(),
        }
    }

    fn begin_survey(&mut self) {
        if let Some(running) = &mut self.running
            && matches!(self.phase, Phase::Running | Phase::Claiming(_))
        {
            running.probes.push_back(Probes::new(&mut self.endpoint.network));
        }
    }

    fn begin_to_leave(&mut self) {
        let has_left = self.stepper().is_some_and(|stepper| stepper.departure.has_left);
        match self.phase {
            Phase::Running if has_left => self.enter_leaving(),
            Phase::Opening(_) | Phase::Claiming(_) | Phase::Running => {
                self.close(Err(Error::NotLeft))
            }
            Phase::Leaving { .. } | Phase::Closing { .. } | Phase::Stopped => {}
        }
    }

    fn enter_leaving(&mut self) {
        self.has_left = true;
        self.phase = Phase::Leaving { until: self.endpoint.network.context.now + MAX_LEAVE_TIME };
    }

    /// Sets the deadline for a server that tries to leave, unless it has an earlier one. Returns the deadline.
    fn stop_after(&mut self, timeout: impl Fn(&Config) -> Ticks) -> Option<Duration> {
        if let Some(Running { lobby: Some(lobby), .. }) = &mut self.running {
            lobby.follows_recovery = false;
        }

        match (&self.phase, &self.running) {
            // A player that has not asked to join has nothing to leave.
            (Phase::Running, Some(Running { lobby: Some(_), watch, .. }))
                if !watch.has_begun_to_join && self.slot.status().group.is_none() =>
            {
                self.close(Ok(()))
            }
            (Phase::Running | Phase::Leaving { .. }, Some(running)) => {
                let timeout = self.settings.duration(timeout(&running.config));
                let deadline = self.endpoint.network.context.now + timeout;
                self.stops_at = Some(self.stops_at.map_or(deadline, |at| at.min(deadline)));
            }
            _ => self.close(Ok(())),
        }
        self.stops_at
    }

    fn stop_soon(&mut self) {
        let is_player = self.lobby().is_some();
        let Some(latest) = self.stop_after(|config| {
            let elections = if is_player { 4 } else { 2 };
            Ticks::new(config.election_timeout.get().saturating_mul(elections))
        }) else {
            return;
        };
        let Some(Running { lobby: Some(lobby), config, .. }) = &mut self.running else { return };

        // A superseded group may play on, and then needs the handover.
        let has_company = self.endpoint.network.own.profile.has_leader
            && lobby.status.split.is_some_and(|split| split.players > 1);
        if matches!(lobby.status.phase, LobbyPhase::Stranded { .. } | LobbyPhase::Superseded)
            && !has_company
        {
            self.close(Ok(()));
        } else {
            let soon = self.settings.duration(config.election_timeout).saturating_mul(2);
            let soon = self.endpoint.network.context.now + soon;
            lobby.events.push(lobby::Event::StopsAt(soon.min(latest)));
        }
    }

    /// Whether a server that tries to leave has had its time.
    fn must_give_up(&mut self) -> bool {
        let of_player = self.lobby().and_then(|lobby| lobby.gives_up_at());
        let earliest = self.stops_at.into_iter().chain(of_player).min();
        earliest.is_some_and(|at| self.endpoint.network.context.is_due(at))
    }

    /// Creates a node from the contents of the folder.
    pub(super) fn claim(&mut self, contents: Contents) -> Result<(), Error> {
        if let Phase::Opening(succession) = self.phase {
            let Self { endpoint, storage, settings, .. } = self;
            let mut claim = Claim::new(&mut endpoint.network, storage, settings, contents)?;
            claim.succession = succession;
            self.phase = Phase::Claiming(Box::new(claim));
        }
        Ok(())
    }

    /// Starts the node once that is possible, and passes to it what has arrived.
    fn prepare_rounds(&mut self) -> Result<(), Error> {
        if !self.storage.has_disk {
            self.claim(Contents::default())?;
        }

        if let Phase::Claiming(claim) = &mut self.phase {
            self.endpoint.greet(&Progress::default);
            match claim.poll(&mut self.endpoint.network, &mut self.storage, &mut self.settings)? {
                Some(survey) => self.start_node(&survey),
                None => self.endpoint.receive(&mut drop),
            }
        }

        if let Phase::Running | Phase::Leaving { .. } = self.phase {
            self.endpoint.read_trunks();
            self.check_health();
            let running = self.running.as_mut().expect("a node runs in this phase");
            running.receive(&mut self.slot, &mut self.endpoint, &mut self.storage)?;
        }
        Ok(())
    }

    /// Does what follows from the rounds and from the time.
    fn advance(&mut self) -> Result<(), Error> {
        match self.phase {
            Phase::Opening(_) | Phase::Claiming(_) => {
                self.storage.warn_if_start_waits(&mut self.endpoint.network.context);
            }
            Phase::Running => {
                self.flush();
                if let Some(stops_at) = self.lobby().and_then(|lobby| lobby.player.stops_at()) {
                    self.has_left = true;
                    if self.endpoint.network.context.is_due(stops_at) {
                        self.enter_leaving();
                        self.endpoint.network.context.step_again();
                    }
                } else if self.must_give_up() {
                    self.close(Ok(()));
                } else {
                    self.recover_if_decided()?;
                    self.give_up_abandoned_group()?;
                }
            }
            Phase::Leaving { until } => {
                self.flush();
                let has_ended = self.lobby().is_some_and(|lobby| lobby.status.has_ended);
                let is_done = (has_ended || self.slot.status().role != Role::Leader)
                    && self.endpoint.is_drained();
                if is_done || self.endpoint.network.context.is_due(until) {
                    self.close(Ok(()));
                }
            }
            Phase::Closing { .. } | Phase::Stopped => self.endpoint.close(),
        }
        Ok(())
    }

    fn start_node(&mut self, survey: &Survey) {
        let Phase::Claiming(claim) = mem::replace(&mut self.phase, Phase::Running) else {
            unreachable!("only a claim starts a node");
        };

        let Self { slot, endpoint, settings, storage, .. } = self;
        let shelf = storage.shelf.clone();
        let mut running = Running::start(*claim, survey, shelf, slot, S::start, endpoint, settings);
        endpoint.network.context.outputs.push(Output::Started);
        if let Some(former) = self.running.take() {
            running.probes = former.probes;
        }
        self.running = Some(running);
    }

    fn flush(&mut self) {
        let running = self.running.as_mut().expect("a node runs in this phase");
        running.flush(&mut self.slot, &mut self.endpoint, &self.storage);
        // The step may have taken a snapshot that is too large.
        self.check_health();
    }

    /// Logs problems about once a second, and after a snapshot that is too large. Keeps those in the replies to
    /// other servers current.
    ///
    /// It needs no timer, since the surveys cause a step each second.
    fn check_health(&mut self) {
        let running = self.running.as_mut().expect("a node runs in this phase");
        let is_oversized = mem::take(&mut running.is_oversized);
        let now = self.endpoint.network.context.now;
        let is_due = self.checks.is_due(now);
        if !is_due && !is_oversized && !self.endpoint.has_visitors() {
            return;
        }

        let running = self.running.as_ref().expect("a node runs in this phase");
        let facts = self.facts(running);
        let clients = self.clients().map(|gateway| gateway.clients);
        self.endpoint.network.own.condition = Some(self.checks.condition(&facts, clients));

        if is_due {
            self.checks.measured.record_disk_wait(self.storage.take_longest_wait(now));
        }
        if is_due || is_oversized {
            let lines = self.checks.lines(&facts, &self.members(), &self.endpoint.network);
            self.endpoint.network.context.outputs.extend(lines);
        }
    }

    /// Returns the result once the folder is closed. It remains locked while the disk does not respond.
    fn finish_closing(&mut self) -> Option<Result<(), Error>> {
        let Phase::Closing { result, until } = &self.phase else { return None };

        let mut result = result.clone();
        if self.storage.is_busy() {
            let context = &mut self.endpoint.network.context;
            if !context.is_due(*until) {
                context.wake_at(context.now + CLOSE_INTERVAL);
                return None;
            }
            result = result.and(Err(self.storage.timeout_error()));
        }

        self.phase = Phase::Stopped;
        Some(result)
    }
}
