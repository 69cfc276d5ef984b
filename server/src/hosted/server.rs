//! The state machine, and its phases from the start to the end.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;
use std::{fmt, mem};

use hamok::clients::GatewayStatus;
use hamok::{Node, NodeId};
use hamok_app::{Platform, Runner};

use crate::disk::{Job, Outcome};
use crate::error::Error;
use crate::hosted::overview::{Overview, Stop};
use crate::lobby::RecoverError;
use crate::machine::clients::Clients;
use crate::machine::finding::Finding;
use crate::machine::health::{Certificate, Checks, DiskSpace, Facts};
use crate::machine::identity::card::Progress;
use crate::machine::io::{Command, Input, Level, Output};
use crate::machine::lobby::Recovery;
use crate::machine::members::MemberReport;
use crate::machine::network::{Context, Endpoint, Probes, SLICE};
use crate::machine::running::Running;
use crate::machine::start::{self, Claim, Contents};
use crate::machine::storage::Storage;
use crate::settings::Settings;

/// A member of a group, without IO. [The crate's documentation](crate) explains how to run it.
pub struct Server {
    settings: Settings,
    pub(crate) overview: Arc<Overview>,
    pub(crate) endpoint: Endpoint,
    storage: Storage,
    checks: Checks,
    phase: Phase,
    /// It remains after the end, for the timers of the application.
    pub(crate) running: Option<Running>,
    /// The nodes that a recovery has replaced, until the application has dropped their handles.
    replaced: Vec<Runner>,
    /// During a recovery: the overview of the former node, whose handles wait for the next one.
    former: Option<Arc<Overview>>,
}

enum Phase {
    /// Waits for the contents of the folder.
    Opening,
    Claiming(Box<Claim>),
    Running,
    /// The node has left its group, and runs at most until this time.
    Leaving(Duration),
    /// Waits at most until this time for the disk.
    Closing(Result<(), Error>, Duration),
    Stopped,
}

/// The time in which a node that has left transfers its leadership, and its last messages arrive.
const MAX_LEAVE_TIME: Duration = Duration::from_secs(1);
/// A server that stops does not wait longer for a disk that does not respond.
const MAX_CLOSE_TIME: Duration = Duration::from_secs(5);
/// The longest time between two steps.
const MAX_WAIT: Duration = Duration::from_secs(60 * 60);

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
        mut settings: Settings,
        random: [u8; 32],
        platform: Arc<dyn Platform>,
        waker: Waker,
    ) -> Result<Self, Error> {
        start::check(&mut settings)?;
        let mut context = Context::new(settings.address.clone(), settings.cluster.clone(), random);
        if let Some(lobby) = &mut settings.lobby {
            lobby.name = if lobby.is_new { context.io.random() } else { lobby.name };
            settings.cluster = lobby.invitation(&settings.address).name();
            context.cluster.clone_from(&settings.cluster);
        }
        let mut storage = Storage::new(settings.has_disk);
        storage.submit(&mut context.io, Job::Open);
        let (overview, endpoint) =
            (Arc::new(Overview::new(platform, waker)), Endpoint::new(context));
        let (phase, running, replaced) = (Phase::Opening, None, Vec::new());
        let (checks, former) = Default::default();
        Ok(Self { settings, overview, endpoint, storage, checks, phase, running, replaced, former })
    }

    /// Reads the clock, takes all inputs, and adds to the outputs. Returns the time until the next step,
    /// unless there is another input or the waker is woken before that.
    ///
    /// Pass everything that has arrived, so that it shares one write to the disk. No code of the
    /// application runs within a step, except for codecs and [`Settings::configure`].
    pub fn step(&mut self, inputs: &mut Vec<Input>, outputs: &mut Vec<Output>) -> Duration {
        let now = match &mut self.running {
            Some(running) => running.runner.tick(),
            None => self.overview.now(),
        };
        self.endpoint.context.io.begin_step(now);
        let result = catch_unwind(AssertUnwindSafe(|| {
            inputs.drain(..).for_each(|input| self.take_input(input));
            self.advance()
        }));
        // Before the start, the panic may be that of the function that configures the node.
        let on_panic =
            |panic| self.runner().map_or_else(|| resume_unwind(panic), |_| Err(Error::Panicked));
        if let Err(error) = result.unwrap_or_else(on_panic) {
            self.close(Err(error), Stop::Requested);
        }
        let ending = self.await_disk();
        // The timers of the adapter may stand still while the machine sleeps.
        let runners = self.replaced.iter().chain(self.runner());
        let limit =
            runners.filter(|it| !it.backend().is_unused()).fold(MAX_WAIT, |limit, runner| {
                let limit =
                    if runner.backend().next_timer().is_some() { SLICE.min(limit) } else { limit };
                runner.next_step().saturating_sub(now).min(limit)
            });
        let io = &mut self.endpoint.context.io;
        let wait = io.end_step(limit);
        outputs.append(&mut io.outputs);
        outputs.extend(ending.map(Output::Stopped));
        wait.saturating_sub(self.overview.now().saturating_sub(now))
    }

    /// Returns the runner of the node, from [`Output::Started`] on.
    #[must_use]
    pub fn runner(&self) -> Option<&Runner> {
        self.running.as_ref().map(|running| &running.runner)
    }

    /// Returns the load of the gateway, while the server [serves clients](Settings::clients).
    #[must_use]
    pub fn clients(&self) -> Option<GatewayStatus> {
        Some(self.running.as_ref()?.clients.as_ref()?.gateway.status())
    }

    /// Returns the name of the cluster. That of a [host](Settings::host) is random.
    #[must_use]
    pub fn cluster(&self) -> &str {
        &self.settings.cluster
    }

    /// Returns the last known address of a node.
    #[must_use]
    pub fn address_of(&self, id: NodeId) -> Option<&str> {
        let context = &self.endpoint.context;
        if id == context.own.id { Some(&context.address) } else { context.addresses.get(id) }
    }

    /// Returns the state of the members at the last regular survey. That takes place every five seconds.
    #[must_use]
    pub fn members(&self) -> Vec<MemberReport> {
        let context = &self.endpoint.context;
        let members = |it: &Running| it.members(context, &self.storage, None);
        self.running.as_ref().map_or_else(Vec::new, members)
    }

    /// Returns whether the result of a [disk job](Output::Disk) is outstanding.
    #[must_use]
    pub fn awaits_disk(&self) -> bool {
        self.storage.is_busy()
    }

    /// Returns the longest wait for a write in about the last second, including one that has not ended.
    #[must_use]
    pub fn disk_wait(&self) -> Duration {
        self.checks.measured.disk_wait
    }

    /// Returns the problems of this server, of its group, and of the other members. The gravest is first.
    ///
    /// `members` is the result of [`Server::members`] or of a [survey](Command::Survey).
    #[must_use]
    pub fn findings(&self, members: &[MemberReport]) -> Vec<Finding> {
        let context = &self.endpoint.context;
        self.facts().map_or_else(Vec::new, |facts| self.checks.findings(&facts, members, context))
    }

    /// Sets the space for the data folder. Call it about once a second, so that a full disk is reported.
    pub fn set_disk_space(&mut self, space: DiskSpace) {
        self.checks.measured.space = Some(space);
    }

    /// Sets the certificates of the transport, so that their expiry is reported. Call it after each renewal.
    pub fn set_certificates(&mut self, certificates: Vec<Certificate>) {
        self.checks.measured.certificates = (certificates, self.overview.now());
    }

    /// Returns whether the server has stopped, and the application has dropped its handles. Until then,
    /// steps run the timers of the application.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        matches!(self.phase, Phase::Stopped)
            && self.replaced.iter().chain(self.runner()).all(|it| it.backend().is_unused())
    }

    /// Shows each envelope to `observe`, and whether it is sent or received. Only for the simulator.
    #[doc(hidden)]
    pub fn observe(&mut self, observe: impl FnMut(&hamok::Envelope, bool) + Send + 'static) {
        self.endpoint.observer = Some(Box::new(observe));
    }

    fn take_input(&mut self, input: Input) {
        let Some(input) = self.endpoint.take_input(input) else { return };
        match (input, &mut self.running) {
            (Input::Disk(done), _) => self.on_disk(done.0),
            (Input::Command(Command::Stop), _) => self.close(Ok(()), Stop::Requested),
            (Input::Command(Command::Survey), Some(running)) => {
                if matches!(self.phase, Phase::Running | Phase::Claiming(..)) {
                    running.probes.push_back(Probes::new(&mut self.endpoint.context));
                }
            }
            (Input::Remote(id, result), Some(it)) => {
                it.runner.push(hamok::Input::Remote(id, result))
            }
            (Input::Client(input), running) => {
                let clients = running.as_mut().and_then(|it| it.clients.as_mut());
                Clients::accept(clients, input, &mut self.endpoint.context.io);
            }
            (Input::Slept, Some(running)) => running.runner.push(hamok::Input::Resumed),
            (_, None | Some(_)) => {}
        }
    }

    fn on_disk(&mut self, outcome: Outcome) {
        let io = &mut self.endpoint.context.io;
        match outcome {
            Outcome::Opened { path, id, log, can_append } => {
                (self.storage.path, self.storage.awaited) = (path, self.storage.awaited - 1);
                if let Err(error) = self.claim(Contents { id, log, can_append }) {
                    self.close(Err(error), Stop::Requested);
                }
            }
            Outcome::Finished => self.storage.awaited = self.storage.awaited.saturating_sub(1),
            Outcome::Persisted { id, .. } => {
                self.storage.on_persisted(id, io.now);
                self.running.iter_mut().for_each(|it| it.runner.push(hamok::Input::Persisted(id)));
            }
            Outcome::Warning(text) => io.log(Level::Warn, text),
            Outcome::Debug(text) => io.log(Level::Debug, text),
            Outcome::Failed(error) => self.close(Err(Error::Disk(error)), Stop::Requested),
            Outcome::Closed => self.storage.on_closed(),
        }
    }

    fn claim(&mut self, contents: Contents) -> Result<(), Error> {
        if let Phase::Opening = self.phase {
            let Self { endpoint, storage, settings, .. } = self;
            let claim = Claim::new(&mut endpoint.context, storage, settings, contents)?;
            self.phase = Phase::Claiming(Box::new(claim));
        }
        Ok(())
    }

    /// Does what the inputs and the time allow.
    fn advance(&mut self) -> Result<(), Error> {
        if !self.storage.has_disk {
            self.claim(Contents::default())?;
        }
        self.replaced.retain_mut(|runner| {
            runner.step(&mut Vec::new());
            !runner.backend().is_unused()
        });
        if let Phase::Claiming(claim) = &mut self.phase {
            self.running.iter_mut().for_each(|former| former.runner.step(&mut Vec::new()));
            self.endpoint.greet(&Progress::default);
            let Some(survey) = claim.poll(&mut self.endpoint.context, &mut self.storage)? else {
                self.endpoint.receive(&mut drop);
                return Ok(());
            };
            if let Phase::Claiming(claim) = mem::replace(&mut self.phase, Phase::Running) {
                let Self { endpoint, settings, overview, .. } = self;
                let mut running = Running::start(
                    (*claim, survey),
                    endpoint,
                    settings,
                    overview,
                    self.former.take(),
                );
                if let Some(former) = self.running.take() {
                    running.probes = former.probes;
                    self.replaced.push(former.runner);
                }
                self.running = Some(running);
            }
        }
        if let Phase::Closing(..) | Phase::Stopped = self.phase {
            self.endpoint.close();
            self.running.iter_mut().for_each(|running| running.runner.step(&mut Vec::new()));
            return Ok(());
        }
        self.check_health();
        let Some(running) = &mut self.running else { return Ok(()) };
        running.step(&mut self.endpoint, &mut self.storage)?;
        // The step may have taken a snapshot that is too large.
        self.check_health();
        let Some(running) = &mut self.running else { return Ok(()) };
        let request = self.overview.state().request;
        if let (Some(Stop::Left), Phase::Running) = (request, &self.phase) {
            self.phase = Phase::Leaving(self.endpoint.context.io.now + MAX_LEAVE_TIME);
        }
        if let Phase::Leaving(until) = self.phase {
            let is_done = !running.is_leader() && self.endpoint.is_drained();
            if is_done || self.endpoint.context.io.is_due(until) {
                self.close(Ok(()), Stop::Left);
            }
        } else if request.is_some() || running.runner.backend().is_unused() {
            self.close(Ok(()), Stop::Requested);
        } else if let Some(verdict) = mem::replace(&mut running.watch.verdict, Ok(None)).transpose()
        {
            self.answer_recoveries(verdict)?;
        }
        Ok(())
    }

    fn facts(&self) -> Option<Facts> {
        let (runner, context) = (self.runner()?, &self.endpoint.context);
        let mut status = runner.node().status();
        self.overview.complete(&mut status);
        Some(Facts::new(status, context, &self.settings, runner.settings()))
    }

    /// Logs problems about once a second, and after a snapshot that is too large. Keeps those in the replies to
    /// other servers current.
    ///
    /// It needs no timer, since the surveys cause a step each second.
    fn check_health(&mut self) {
        let now = self.endpoint.context.io.now;
        let is_due = self.checks.is_due(now);
        let limit = self.runner().map_or(0, |it| it.settings().config.max_snapshot_bytes);
        let is_oversized = self.endpoint.context.io.outputs.iter().any(|output| {
            matches!(output, Output::Event(hamok::Event::SnapshotTaken { bytes, .. }) if *bytes > limit)
        });
        if !is_due && !is_oversized && !self.endpoint.has_visitors() {
            return;
        }
        let Some(facts) = self.facts() else { return };
        self.endpoint.context.own.condition =
            Some(self.checks.condition(&facts, self.clients().map(|it| it.clients)));
        if is_due {
            self.checks.measured.record_disk_wait(self.storage.take_longest_wait(now));
        }
        if is_due || is_oversized {
            let lines = self.checks.lines(&facts, &self.members(), &self.endpoint.context);
            self.endpoint.context.io.outputs.extend(lines);
        }
    }

    /// Carries out or refuses the calls of `recover`, if there are any.
    fn answer_recoveries(&mut self, verdict: Result<Recovery, RecoverError>) -> Result<(), Error> {
        let mut state = self.overview.state();
        state.recoveries.retain(|call| !call.is_canceled());
        match verdict {
            Ok(recovery) if !state.recoveries.is_empty() => {
                drop(state);
                self.recover(recovery)?;
            }
            Ok(_) => {}
            Err(error) => state.recoveries.drain(..).for_each(|it| drop(it.send(Err(error)))),
        }
        Ok(())
    }

    /// Ends the node of a lobby, and starts another one. The first write of that one replaces the log.
    fn recover(&mut self, recovery: Recovery) -> Result<(), Error> {
        let Self { running: Some(running), endpoint, storage, settings, .. } = self else {
            return Ok(());
        };
        let log = (recovery == Recovery::Found).then(|| {
            let stored = running.runner.node().stored();
            let me = stored.peer();
            Node::recover(stored, me)
                .map_err(|error| Error::Restore { path: storage.path.clone(), error })
        });
        let log = log.transpose()?.map(|stored| Ok(Box::new(stored)));
        let probes = mem::take(&mut running.probes);
        running.stop(&mut endpoint.context.io);
        running.probes = probes;
        endpoint.close();
        let next = Arc::new(self.overview.replace());
        self.former = Some(mem::replace(&mut self.overview, next));

        // Surveys continue to ask the former members, so that a second group is reported.
        let context = &mut endpoint.context;
        settings
            .seeds
            .extend(mem::take(&mut context.addresses).members().map(|it| it.1.to_owned()));
        settings.seeds.extend(context.own.visitors(context.io.now).map(|it| it.address.clone()));
        settings.seeds.sort_unstable();
        settings.seeds.dedup();
        settings.lobby.iter_mut().for_each(|lobby| lobby.is_new = false);
        let config = running.runner.settings().config.clone();
        settings.configure(move |new| *new = config);
        let text = match recovery {
            Recovery::Found => "founding a new group with the data of this player",
            Recovery::Join => "discarding the data of this player, to join the recovered lobby",
        };
        context.io.log(Level::Warn, text.into());
        let contents = Contents { id: Some(context.own.id), log, ..Contents::default() };
        self.phase = Phase::Claiming(Box::new(Claim::new(context, storage, settings, contents)?));
        context.io.step_again();
        Ok(())
    }

    /// Ends the node and its connections, and closes the folder. The first failure is the result.
    fn close(&mut self, result: Result<(), Error>, reason: Stop) {
        let reason = if let Phase::Leaving(_) = self.phase { Stop::Left } else { reason };
        match &mut self.phase {
            Phase::Stopped | Phase::Closing(Err(_), _) => return,
            Phase::Closing(first, _) => return *first = result,
            Phase::Opening | Phase::Claiming(..) | Phase::Running | Phase::Leaving(_) => {}
        }
        // This ends all guards. The next process may start as soon as this one has closed the folder.
        self.running.iter_mut().for_each(|it| it.stop(&mut self.endpoint.context.io));
        self.endpoint.close();
        let io = &mut self.endpoint.context.io;
        self.storage.submit(io, Job::Close { has_left: reason == Stop::Left });
        self.phase = Phase::Closing(result, io.now + MAX_CLOSE_TIME);
    }

    /// Returns the result once the folder is closed. It remains locked while the disk does not respond.
    fn await_disk(&mut self) -> Option<Result<(), Error>> {
        let Phase::Closing(result, until) = &self.phase else { return None };
        let closed = match self.storage.is_busy() {
            true if !self.endpoint.context.io.is_due(*until) => return None,
            true => Err(self.storage.timeout_error()),
            false => Ok(()),
        };
        let result = result.clone().and(closed);
        self.former.iter().chain([&self.overview]).for_each(|it| it.end(result.clone()));
        self.phase = Phase::Stopped;
        Some(result)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.former.iter().chain([&self.overview]).for_each(|it| it.end(Ok(())));
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("settings", &self.settings).finish_non_exhaustive()
    }
}
