//! The machine with a clock, and with the application layer.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Waker;
use std::time::Duration;
use std::{fmt, mem};

use hamok::NodeId;
use hamok::clients::GatewayStatus;
use hamok::embedding::{Envelope, RequestId};
use hamok::internal::SortedMap;
use hamok_app::internal::panics::shield;
use hamok_app::{Platform, Runner};

use super::handle::Handle;
use super::io::{Input, Output, for_adapter};
use super::overview::{LobbyCaller, Overview, Stop, Successor};
use super::runners::Runners;
use crate::address::NO_ADDRESS;
use crate::error::Error;
use crate::limits::Limits;
use crate::lobby::{LobbyPhase, RecoverError};
use crate::machine::finding::Finding;
use crate::machine::health::{Certificate, DiskSpace};
use crate::machine::io::Command;
use crate::machine::lifecycle::{Lifecycle, Phase};
use crate::machine::lobby::Press;
use crate::machine::members::MemberReport;
use crate::machine::{self, Trace};
use crate::settings::Settings;

/// A member of a group, without IO. [The crate's documentation](crate) explains how to run it.
///
/// It is a [machine](crate::machine) whose calls come from a [`Handle`].
pub struct Server {
    pub(super) machine: Lifecycle<Runners>,
    /// The inputs of the machine's next step.
    pub(super) inputs: Vec<machine::Input>,
    /// It is empty between two steps.
    outputs: Vec<machine::Output>,
    /// The press that the machine has got, and has not answered.
    press: Option<Press>,
    /// During a recovery: the overview of the former node, whose handles wait for the next one.
    former: Option<Arc<Overview>>,
    /// The calls on the lobby that the machine has got, and the number of all so far.
    lobby_callers: SortedMap<RequestId, LobbyCaller>,
    lobby_calls: u64,
    /// The mutex only makes the server `Sync`.
    observer: Mutex<Option<Observer>>,
}

/// Sees each envelope, and whether it is sent or received.
type Observer = Box<dyn FnMut(&Envelope, bool) + Send>;

impl Server {
    /// Returns a server that starts with its first step. Listen for its connections before that.
    ///
    /// `random` must differ at each start, and come from the operating system except in tests. `platform`
    /// is the clock. The server wakes `waker` when the application has made a call; an adapter that steps
    /// in each frame passes [`Waker::noop`].
    ///
    /// # Errors
    /// If an address or the seeds are not valid. [`Output::Stopped`] reports other reasons.
    pub fn new(
        settings: Settings,
        random: [u8; 32],
        platform: Arc<dyn Platform>,
        waker: Waker,
    ) -> Result<Self, Error> {
        let runners = Runners::new(Overview::new(platform, shield(waker)));
        Ok(Self {
            machine: Lifecycle::new(settings, random, runners)?,
            inputs: Vec::new(),
            outputs: Vec::new(),
            press: None,
            former: None,
            lobby_callers: SortedMap::new(),
            lobby_calls: 0,
            observer: Mutex::new(None),
        })
    }

    /// Reads the clock, takes all inputs, and adds to the outputs. Returns the time until the next step,
    /// unless there is another input or the waker is woken before that.
    ///
    /// Pass everything that has arrived, so that it shares one write to the disk. No code of the
    /// application runs within a step, except for codecs and [`Settings::configure`].
    pub fn step(&mut self, inputs: &mut Vec<Input>, outputs: &mut Vec<Output>) -> Duration {
        let now = self.overview().now();
        let next_step = match catch_unwind(AssertUnwindSafe(|| self.advance(now, inputs, outputs)))
        {
            Ok(next_step) => next_step,
            // Before the start, the panic may be that of the function that configures the node.
            Err(panic) if self.runner().is_none() => resume_unwind(panic),
            Err(_) => {
                self.machine.close(Err(Error::Panicked));
                self.step_machine(now, outputs)
            }
        };

        let next_timer = self.machine.slot.next_timer(now);
        next_step.min(next_timer).saturating_sub(self.overview().now())
    }

    /// Returns the runner of the node, from [`Output::Started`] on.
    #[must_use]
    pub fn runner(&self) -> Option<&Runner> {
        self.machine.slot.current.as_ref()
    }

    /// Returns the load of the gateway, while the server [serves clients](Settings::clients).
    #[must_use]
    pub fn clients(&self) -> Option<GatewayStatus> {
        self.machine.clients()
    }

    /// Returns the name of the cluster. That of a [host](Settings::host) is random.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.machine.settings.cluster
    }

    /// Returns the last known address of a node.
    #[must_use]
    pub fn address_of(&self, id: NodeId) -> Option<&str> {
        self.machine.address_of(id)
    }

    /// Returns the state of the members at the last regular survey. That takes place every five seconds.
    ///
    /// In a lobby, a learner does not ask a healthy learner again if that needs a relay. The report still shows whether
    /// that player is missing, but it has no index and no later findings. A [survey](Command::Survey) asks all members.
    #[must_use]
    pub fn members(&self) -> Vec<MemberReport> {
        self.machine.members()
    }

    /// Returns whether the result of a [disk job](Output::Disk) is outstanding.
    #[must_use]
    pub fn awaits_disk(&self) -> bool {
        self.machine.storage.is_busy()
    }

    /// Returns the longest wait for a write in about the last second, including one that has not ended.
    #[must_use]
    pub fn disk_wait(&self) -> Duration {
        self.machine.checks.measured.disk_wait
    }

    /// Returns the problems of this server, of its group, and of the other members. The gravest is first.
    ///
    /// `members` is the result of [`Server::members`] or of a [survey](Command::Survey).
    #[must_use]
    pub fn findings(&self, members: &[MemberReport]) -> Vec<Finding> {
        self.machine.findings(members)
    }

    /// Sets the space for the data folder. Call it about once a second, so that a full disk is reported.
    pub fn set_disk_space(&mut self, space: DiskSpace) {
        self.machine.checks.measured.space = Some(space);
    }

    /// Sets the certificates of the transport, so that their expiry is reported. Call it after each renewal.
    pub fn set_certificates(&mut self, certificates: Vec<Certificate>) {
        self.machine.checks.measured.certificates = certificates;
        self.machine.checks.measured.certificates_set_at = self.overview().now();
    }

    /// Returns whether the server has stopped, and the application has dropped its handles. Until then,
    /// steps run the timers of the application.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        matches!(self.machine.phase, Phase::Stopped) && self.machine.slot.are_unused()
    }

    /// Shows each envelope to `observe`, and whether it is sent or received. The steps of the node become
    /// outputs. Only for the simulator, and before the first step.
    #[doc(hidden)]
    pub fn observe(
        &mut self,
        observe: impl FnMut(&hamok::embedding::Envelope, bool) + Send + 'static,
    ) {
        self.observer = Mutex::new(Some(Box::new(observe)));
        self.machine.endpoint.network.context.is_traced = true;
    }

    /// Changes the limits of its connections. Only for the simulator.
    #[doc(hidden)]
    pub fn set_limits(&mut self, limits: Limits) {
        self.machine.endpoint.network.context.limits = limits;
    }

    pub(super) fn overview(&self) -> &Arc<Overview> {
        &self.machine.slot.overview
    }

    /// Passes what the handles ask for to the machine. Returns the time of its next step.
    fn advance(
        &mut self,
        now: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        // If another input ends the node, the machine then rejects the requests before it emits `Stopping`.
        self.machine.slot.take_requests(&mut self.inputs);
        self.inputs.extend(inputs.drain(..).map(machine::Input::from));
        self.pass_recoveries();
        self.pass_lobby_calls();
        let next_step = self.step_machine(now, outputs);

        // The node has made its step first, so the last calls of the application have reached it.
        let Some(stop) = self.wanted_stop() else { return next_step };
        self.inputs.push(stop);
        self.step_machine(now, outputs)
    }

    fn pass_lobby_calls(&mut self) {
        let mut state = self.machine.slot.overview.state();
        self.inputs.extend(state.quits.drain(..).map(machine::Input::Command));

        for (call, caller) in state.lobby_calls.drain(..) {
            self.lobby_calls += 1;
            let id = RequestId::new(self.lobby_calls);
            self.lobby_callers.insert(id, caller);
            self.inputs.push(machine::Input::Lobby(id, call));
        }
    }

    /// Lets the machine recover while a call of `recover` waits.
    fn pass_recoveries(&mut self) {
        if !matches!(self.machine.phase, Phase::Running) || self.machine.settings.lobby.is_none() {
            return;
        }

        let mut state = self.overview().state();
        state.recoveries.retain(|(_, call)| !call.is_canceled());
        let last = state.recoveries.last().map(|(press, _)| *press);
        let wanted = last.filter(|_| self.overview().stopping.request.get().is_none());
        drop(state);

        if mem::replace(&mut self.press, wanted) != wanted {
            self.inputs.push(match wanted {
                Some(Press::Recover) => machine::Input::Recover,
                Some(Press::SwitchGroup) => machine::Input::SwitchGroup,
                Some(Press::Continue(id)) => machine::Input::ContinueMatch(id),
                None => machine::Input::CancelRecovery,
            });
        }
    }

    /// Returns the input that stops the server, if a handle has asked for that or the last one is gone.
    fn wanted_stop(&mut self) -> Option<machine::Input> {
        let request = self.overview().stopping.request.get().copied();
        // In a recovery, the next node need not start.
        let may_stop = match self.machine.phase {
            Phase::Running => true,
            Phase::Claiming(_) => request == Some(Stop::Requested),
            Phase::Opening(_) | Phase::Leaving { .. } | Phase::Closing { .. } | Phase::Stopped => {
                false
            }
        };
        if !may_stop {
            return None;
        }

        match request {
            Some(Stop::Left) => Some(machine::Input::StopAfterLeaving),
            None if !self.machine.slot.backend().is_unused() => None,
            Some(Stop::Requested) | None => Some(machine::Input::Command(Command::Stop)),
        }
    }

    fn step_machine(&mut self, now: Duration, outputs: &mut Vec<Output>) -> Duration {
        self.machine.begin_step(now, &mut self.inputs.drain(..));

        // A reply often causes the next call at once, on another thread.
        while self.machine.needs_round() {
            self.machine.slot.take_requests(&mut self.inputs);
            self.machine.next_round(&mut self.inputs.drain(..));
            if self.machine.has_outputs() {
                self.pass_outputs(outputs);
            }
        }

        let next_step = self.machine.end_step();
        self.pass_outputs(outputs);
        self.machine.slot.settle();
        next_step
    }

    fn pass_outputs(&mut self, outputs: &mut Vec<Output>) {
        // First, since a task that an output wakes may read the status at once.
        self.publish();

        let mut of_machine = mem::take(&mut self.outputs);
        self.machine.take_outputs(&mut of_machine);
        for output in of_machine.drain(..) {
            // Each write has a reply and events, so they take the shortest way.
            if let machine::Output::Event(event) = output {
                self.machine.slot.backend().on_event(&event);
                outputs.push(Output::Event(event));
            } else if let machine::Output::Reply(reply) = output {
                self.machine.slot.backend().on_reply(reply.id(), Some(reply));
            } else {
                outputs.extend(self.carry_out(output));
            }
        }
        self.outputs = of_machine;
    }

    /// Copies what the handles can read of the machine.
    fn publish(&mut self) {
        let Lifecycle { running: Some(running), endpoint, slot, .. } = &mut self.machine else {
            return;
        };
        if running.stepper.is_none() {
            return;
        }

        let mut state = slot.overview.state();
        if state.problem != running.watch.problem {
            state.problem = running.watch.problem.clone();
        }

        if let Some(lobby) = &running.lobby {
            state.gets_no_vote = lobby.gets_no_vote;
            state.hides_problem = lobby.player.has_left();
            if state.lobby != lobby.status {
                state.lobby = lobby.status.clone();
            }
        }

        let network = &mut endpoint.network;
        if mem::take(&mut network.addresses.has_changed) {
            let all = network.addresses.members().chain([(network.own.id, &*network.address)]);
            let all = all.filter(|(_, address)| *address != NO_ADDRESS);
            state.addresses = all.map(|(id, address)| (id, address.to_owned())).collect();
            state.addresses_of_lobby = network.addresses_of_lobby();
        }
    }

    /// Passes any other output of the machine to the application layer. Returns what the adapter gets of it.
    #[expect(clippy::wildcard_enum_match_arm, reason = "`for_adapter` lists all variants")]
    fn carry_out(&mut self, output: machine::Output) -> Option<Output> {
        let runners = &mut self.machine.slot;
        match output {
            machine::Output::Started => return Some(Output::Started(self.on_started())),
            machine::Output::Rejected(id, _) => runners.backend().on_not_sent(id),
            machine::Output::Recovering => self.on_recovering(),
            machine::Output::RecoveryRefused(error) => self.on_recovery_refused(error),
            machine::Output::Stopping => {
                runners.overview.state().has_left = self.machine.has_left;
                runners.stop();
                self.lobby_callers.clear();
            }
            machine::Output::LobbyReply(id, ref result) => {
                if let Some(caller) = self.lobby_callers.remove(&id) {
                    // The caller may have stopped waiting.
                    drop(caller.send(result.clone()));
                }
            }
            machine::Output::Stopped(ref result) => self.end_handles(result),
            machine::Output::Trace(ref trace) => {
                match (&**trace, self.observer.get_mut().unwrap_or_else(PoisonError::into_inner)) {
                    (Trace::Sent(envelope), Some(observe)) => observe(envelope, true),
                    (Trace::Received(envelope), Some(observe)) => observe(envelope, false),
                    _ => {}
                }
            }
            _ => {}
        }
        for_adapter(output)
    }

    /// Returns the handle of the new node. After a recovery, the calls of `recover` receive it, too.
    fn on_started(&mut self) -> Handle {
        let app = self.machine.slot.started.take().expect("the slot has got the node");
        let overview = Arc::clone(self.overview());
        if let Some(former) = self.former.take() {
            former.pass_on(Successor { app: app.clone(), overview: Arc::clone(&overview) });
        }

        Handle {
            app,
            overview,
            shutdown_timeout: self.machine.settings.shutdown_timeout,
            invitation: self.machine.invitation(),
        }
    }

    fn on_recovering(&mut self) {
        self.refuse_late_continuations();
        let runners = &mut self.machine.slot;
        runners.stop();
        self.lobby_callers.clear();
        let next = Arc::new(runners.overview.replace());
        self.former = Some(mem::replace(&mut runners.overview, next));
        self.press = None;
    }

    /// Ends the calls of `continue_match` that have not caused this replacement. The next node has another match.
    fn refuse_late_continuations(&self) {
        let is_late =
            |press: Press| matches!(press, Press::Continue(_)) && Some(press) != self.press;
        let mut state = self.overview().state();
        state.is_replaced = true;
        let late = Vec::from_iter(state.recoveries.extract_if(.., |(press, _)| is_late(*press)));
        drop(state);

        for (_, call) in late {
            // The caller may have stopped waiting.
            drop(call.send(Err(RecoverError::Stopped)));
        }
    }

    fn on_recovery_refused(&mut self, error: RecoverError) {
        self.press = None;
        let calls = mem::take(&mut self.overview().state().recoveries);
        for (_, call) in calls {
            // The caller may have stopped waiting.
            drop(call.send(Err(error)));
        }
    }

    fn end_handles(&self, result: &Result<(), Error>) {
        for overview in self.former.iter().chain([self.overview()]) {
            overview.state().lobby.phase = LobbyPhase::Over;
            overview.end(result.clone());
        }
        self.overview().stopping.end(result.clone());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end_handles(&Ok(()));
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("settings", &self.machine.settings).finish_non_exhaustive()
    }
}
