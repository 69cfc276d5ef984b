//! Runs a client in real time, together with the application layer.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok::embedding::{Bootstrap, Incarnation};
use hamok::events::Event;
use hamok::operating::Status;
use hamok::views::NodeView;
use hamok::{Config, Failure, Node, NodeId};

use super::backend::Backend;
use super::platform::Platform;
use crate::host::{Host, Settings};
use crate::node::AppNode;
use crate::support::panics::{contain, shield};
use crate::support::tasks::Runtime;
use crate::support::watch::locked;

/// Owns a [`Client`] and its [`Backend`]. The program that runs it provides the connection.
///
/// Call [`step`](ClientRunner::step) when an input arrives, when the waker is woken, and at the time that the
/// last step has returned.
pub struct ClientRunner {
    host: Arc<ClientHost>,
    /// From the first connection on, which provides the length of a tick.
    backend: Option<Backend>,
    node: Option<AppNode>,
    waker: Waker,
    stuck_after: Option<Duration>,
    outputs: Vec<ClientOutput>,
}

struct ClientHost {
    client: Mutex<Client>,
    platform: Arc<dyn Platform>,
}

impl ClientRunner {
    /// Returns the runner of a client. Calls wake `waker`. `stuck_after` is that of the [`Settings`].
    #[must_use]
    pub fn new(
        mut client: Client,
        stuck_after: Option<Duration>,
        platform: Arc<dyn Platform>,
        waker: Waker,
    ) -> Self {
        client.guard_codecs(|run| drop(catch_unwind(AssertUnwindSafe(run))));
        let host = Arc::new(ClientHost { client: Mutex::new(client), platform });
        Self {
            host,
            backend: None,
            node: None,
            waker: shield(waker),
            stuck_after,
            outputs: Vec::new(),
        }
    }

    /// Passes the inputs and the calls of the application to the client. Adds the outputs that concern the
    /// connection. Returns the [time](Platform::now) of the next step, at the latest.
    pub fn step(
        &mut self,
        inputs: &mut Vec<ClientInput>,
        outputs: &mut Vec<ClientOutput>,
    ) -> Duration {
        if let Some(backend) = &mut self.backend {
            inputs
                .extend(backend.advance(&self.waker).map(|(id, it)| ClientInput::Request(id, it)));
        }
        let now = self.host.now();
        let next = locked(&self.host.client).step(now, inputs.drain(..), &mut self.outputs);
        let Some(backend) = &mut self.backend else {
            let is_ready = self.outputs.contains(&ClientOutput::Ready);
            outputs.append(&mut self.outputs);
            return if is_ready { self.start() } else { next };
        };
        for output in self.outputs.drain(..) {
            if let ClientOutput::Reply(reply) = output {
                backend.on_reply(reply.id(), Some(reply));
            } else if let ClientOutput::Event(event) = &output {
                backend.on_event(event);
            } else if let ClientOutput::Report(event) = output {
                backend.on_event(&Event::Client(event));
            } else if let ClientOutput::Coverage(coverage) = &output {
                locked(&backend.shared.streams).on_coverage(coverage);
            } else if let ClientOutput::Granted(index) = output {
                backend.on_granted(index);
            } else {
                outputs.push(output);
            }
        }
        backend.next_timer().map_or(next, |timer| timer.min(next))
    }

    /// Returns the handle for the application once, after the client was [ready](ClientOutput::Ready) for the
    /// first time.
    pub fn take_node(&mut self) -> Option<AppNode> {
        self.node.take()
    }

    /// Returns the backend of the application layer, from that moment on. Drop the runner once the backend
    /// [is unused](Backend::is_unused).
    #[must_use]
    pub fn backend(&self) -> Option<&Backend> {
        self.backend.as_ref()
    }

    /// Creates the backend. Returns the time of its first step.
    fn start(&mut self) -> Duration {
        let (tick, timeout) = locked(&self.host.client).timing().expect("it is ready");
        // Only its timeout and its limits for pending calls are used.
        let mut config = Config::latest(NodeId::new(0), Incarnation::new(0), Bootstrap::Found);
        config.request_timeout = timeout;
        let settings = Settings { stuck_after: self.stuck_after, ..Settings::new(config, tick) };
        let (mut backend, node) = Backend::new(self.host.clone(), settings);
        backend.become_client();
        (self.backend, self.node) = (Some(backend), Some(node));
        Duration::ZERO
    }
}

impl Host for ClientHost {
    fn now(&self) -> Duration {
        self.platform.now()
    }

    fn inspect(&self, read: &mut dyn FnMut(&Node)) {
        read(&self.view());
    }

    fn view(&self) -> NodeView {
        locked(&self.client).view(self.now())
    }

    fn status(&self) -> Status {
        self.view().status()
    }

    fn confirmed_for(&self) -> Duration {
        let until = locked(&self.client).locks_confirmed_until();
        until.saturating_sub(self.now())
    }

    fn task(&self) -> Option<u64> {
        self.platform.task()
    }

    fn runtime(&self) -> Option<&dyn Runtime> {
        self.platform.runtime()
    }

    fn may_be_limited(&self) -> bool {
        locked(&self.client).may_be_limited()
    }

    fn max_entry_bytes(&self) -> Option<u64> {
        locked(&self.client).max_entry_bytes()
    }

    fn on_call(&self, failure: Option<&Failure>, duration: Duration) {
        contain(|| self.platform.on_call(failure, duration));
    }

    fn on_unused(&self) {
        contain(|| self.platform.on_unused());
    }
}

/// Shows no data, which may contain passwords and tokens.
impl fmt::Debug for ClientRunner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientRunner").finish_non_exhaustive()
    }
}
