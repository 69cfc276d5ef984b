//! A machine and a server whose nodes the simulator sees, and to which it adds its calls.

use std::ops::Deref;
use std::panic::Location;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use hamok::embedding::{Reply, RequestId};
use hamok::{Failure, NotExecuted};
use hamok_server::health::{Certificate, DiskSpace};
use hamok_server::internal::Trace;
use hamok_server::machine;
use hamok_server::{Error, Handle, Input, Invitation, Output, Pending, Platform, Settings};

use crate::deployments::adapters::kernel::with_kernel;
use crate::deployments::adapters::system::Line;
use crate::deployments::adapters::threads::{Target, begin_call};

/// Replaces [`hamok_server::machine::Machine`], and dereferences to it for all methods that read.
///
/// It adds the simulator's requests to your steps, and keeps their replies. It also lowers `max_log_bytes` and
/// `trailing_log_bytes`, so that a run has many compactions. A process has one machine at a time.
#[derive(Debug)]
pub struct Machine {
    machine: machine::Machine,
    origin: Origin,
}

/// Replaces [`hamok_server::Server`], as [`Machine`] replaces a machine.
///
/// The simulator makes its calls through a separate handle. So this server continues after you have dropped yours.
#[derive(Debug)]
pub struct Server {
    server: hamok_server::Server,
    origin: Origin,
    handle: Option<Handle>,
    calls: Vec<(RequestId, Pending<Result<Reply, Failure>>)>,
}

/// How a machine or a server was created.
#[derive(Clone, Copy, Debug)]
struct Origin {
    tick: Duration,
    line: Line,
}

#[expect(missing_docs, reason = "`hamok_server` documents each method")]
impl Machine {
    #[track_caller]
    pub fn new(mut settings: Settings, random: [u8; 32]) -> Result<Self, Error> {
        let origin = Origin::of(&mut settings);
        let mut machine = machine::Machine::new(settings, random)?;
        machine.observe();
        Ok(Self { machine, origin })
    }

    #[track_caller]
    pub fn step(&mut self, now: Duration, input: machine::Input) -> Vec<machine::Output> {
        let mut outputs = Vec::new();
        self.step_all(now, [input], &mut outputs);
        outputs
    }

    #[track_caller]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the adapter gets all others")]
    pub fn step_all(
        &mut self,
        now: Duration,
        inputs: impl IntoIterator<Item = machine::Input>,
        outputs: &mut Vec<machine::Output>,
    ) -> Duration {
        let line = Location::caller();
        let mut inputs = Vec::from_iter(inputs);
        begin_call(Target::Step, line);
        if let Some(node) = self.machine.node() {
            let requests = with_kernel(|kernel| kernel.requests(node));
            inputs.extend(
                requests.into_iter().map(|(id, request)| machine::Input::Request(id, request)),
            );
        }

        let mut own = Vec::new();
        let next_step = self.machine.step_all(now, inputs, &mut own);
        let owns = |id| with_kernel(|kernel| kernel.owns(id));
        let mut results = Vec::new();
        for output in own {
            match output {
                machine::Output::Trace(trace) => self.origin.on_trace(*trace, line),
                machine::Output::Reply(reply) if owns(reply.id()) => {
                    results.push((reply.id(), Ok(reply)))
                }
                machine::Output::Rejected(id, _) if owns(id) => {
                    results.push((id, Err(Failure::NotExecuted(NotExecuted::Stopped))));
                }
                machine::Output::Stopping | machine::Output::Recovering => {
                    with_kernel(|kernel| kernel.state.observer = None);
                    outputs.push(output);
                }
                _ => outputs.push(output),
            }
        }

        if let Some(node) = self.machine.node() {
            after_step(node, results, || self.machine.invitation());
        }
        next_step
    }
}

impl Deref for Machine {
    type Target = machine::Machine;

    fn deref(&self) -> &machine::Machine {
        &self.machine
    }
}

#[expect(missing_docs, reason = "`hamok_server` documents each method")]
impl Server {
    #[track_caller]
    pub fn new(
        mut settings: Settings,
        random: [u8; 32],
        platform: Arc<dyn Platform>,
        waker: Waker,
    ) -> Result<Self, Error> {
        let origin = Origin::of(&mut settings);
        let mut server = hamok_server::Server::new(settings, random, platform, waker)?;
        server.observe(|_, _| {});
        Ok(Self { server, origin, handle: None, calls: Vec::new() })
    }

    #[track_caller]
    #[expect(clippy::wildcard_enum_match_arm, reason = "the adapter gets all others")]
    pub fn step(&mut self, inputs: &mut Vec<Input>, outputs: &mut Vec<Output>) -> Duration {
        let line = Location::caller();
        begin_call(Target::Step, line);
        self.begin_calls();
        let mut results = self.take_results();

        let mut own = Vec::new();
        with_kernel(|kernel| kernel.state.is_stepping = true);
        let wait = self.server.step(inputs, &mut own);
        with_kernel(|kernel| kernel.state.is_stepping = false);
        for output in own {
            match output {
                Output::Trace(trace) => self.origin.on_trace(*trace, line),
                Output::Started(handle) => {
                    self.handle = Some(handle.clone());
                    outputs.push(Output::Started(handle));
                }
                Output::Stopped(_) => {
                    self.handle = None;
                    self.calls.clear();
                    with_kernel(|kernel| kernel.state.observer = None);
                    outputs.push(output);
                }
                _ => outputs.push(output),
            }
        }

        results.extend(self.take_results());
        if let (Some(runner), Some(handle)) = (self.server.runner(), &self.handle) {
            after_step(&runner.node(), results, || handle.invitation());
        }
        wait
    }

    pub fn set_disk_space(&mut self, space: DiskSpace) {
        self.server.set_disk_space(space);
    }

    pub fn set_certificates(&mut self, certificates: Vec<Certificate>) {
        self.server.set_certificates(certificates);
    }

    fn begin_calls(&mut self) {
        let (Some(runner), Some(handle)) = (self.server.runner(), &self.handle) else { return };
        let requests = with_kernel(|kernel| kernel.requests(&runner.node()));
        for (id, request) in requests {
            let handle = handle.clone();
            self.calls.push((id, Pending::new(async move { handle.call_raw(request).await })));
        }
    }

    /// Continues the simulator's calls. A new one reaches the server only then.
    fn take_results(&mut self) -> Vec<(RequestId, Result<Reply, Failure>)> {
        let mut results = Vec::new();
        self.calls.retain_mut(|(id, call)| {
            let Some(result) = call.try_take() else { return true };
            results.push((*id, result));
            false
        });
        results
    }
}

impl Deref for Server {
    type Target = hamok_server::Server;

    fn deref(&self) -> &hamok_server::Server {
        &self.server
    }
}

impl Origin {
    /// Also lowers the limits in the settings.
    #[track_caller]
    fn of(settings: &mut Settings) -> Self {
        let setup = with_kernel(|kernel| kernel.setup);
        settings.configure_further(move |config| setup.shorten_log(config));
        Self { tick: settings.tick, line: Location::caller() }
    }

    fn on_trace(self, trace: Trace, step: Line) {
        with_kernel(|kernel| match trace {
            Trace::Started(start) => kernel.on_node_start(*start, self.tick, self.line),
            Trace::Stepped(stepped) => kernel.on_node_step(*stepped, step),
            Trace::Sent(_) | Trace::Received(_) | Trace::Replaceable(_) => {}
        });
    }
}

fn after_step(
    node: &hamok::Node,
    results: Vec<(RequestId, Result<Reply, Failure>)>,
    invitation: impl FnOnce() -> Option<Invitation>,
) {
    // A new invitation takes time, so it is only made after a result, and for the first players.
    let has_results = !results.is_empty();
    let wants_invitation = with_kernel(|kernel| {
        for (id, result) in results {
            kernel.observe(|observer, now| observer.on_result(id, result, node, now));
        }
        kernel.observe(|observer, now| observer.after_step(node, now));

        let is_ready = kernel.state.observer.as_ref().is_some_and(|it| it.status.ready);
        is_ready && (has_results || kernel.ledger.borrow().group.is_none())
    });

    if wants_invitation && let Some(invitation) = invitation() {
        with_kernel(|kernel| kernel.ledger.borrow_mut().invitation = Some(invitation));
    }
}
