//! Passes commands to the node, and returns its outputs.

use std::collections::{BTreeSet, VecDeque};
use std::mem;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use hamok::{Bundle, Input, Node, NodeId, Output, Stored, WriteId};
use hamok_app::{Backend, Settings};

use crate::application::Application;
use crate::config::config_of;
use crate::error::Error;
use crate::events::output_of;
use crate::handles::Data;
use crate::host::Host;
use crate::list;
use crate::remote::RemoteCalls;
use crate::tasks::{Signal, Tasks};
use crate::value::{Arguments, Value};

/// A node with retries, guards and workers. Its times are in microseconds.
pub struct Engine {
    id: NodeId,
    pub(crate) host: Arc<Host>,
    backend: Backend,
    waker: Waker,
    tasks: Tasks,
    pub(crate) application: Application,
    pub(crate) remote_calls: RemoteCalls,
    /// The writes that wait for the storage. `None` if there is no storage.
    pub(crate) writes: Option<VecDeque<WriteId>>,
    /// The collections whose changes are reported.
    watched: BTreeSet<String>,
    inputs: Vec<Input>,
    outputs: Vec<Output>,
}

/// The most steps in one call of [`Engine::run`], so that other code runs, too.
const MAX_STEPS: usize = 16;

impl Engine {
    /// Takes the configuration, the length of a tick, whether there is a storage, and its content.
    /// A restored node has its stored id, unless the next argument requires that of the configuration.
    ///
    /// # Errors
    /// If the configuration is invalid, or the content cannot be restored.
    pub fn new(mut from: Arguments) -> Result<Self, Error> {
        let (mut config, tick) = (config_of(from.list()?)?, from.number()?.max(1));
        let writes = from.flag().then(VecDeque::new);
        let node = match from.optional(Arguments::bytes)? {
            Some(bytes) => {
                let stored = Stored::decode(&bytes)?;
                drop(bytes);
                if let (false, Some(peer)) = (from.flag(), stored.peer()) {
                    config.id = peer.id;
                }
                Node::restore(config.clone(), stored)?
            }
            None => Node::new(config.clone())?,
        };
        let (id, host) = (config.id, Arc::new(Host::new(node, &config, tick)));
        let settings = Settings::new(config, Duration::from_micros(tick));
        let (backend, node) = Backend::new(Arc::<Host>::clone(&host), settings);
        let tasks = Tasks::default();
        Ok(Self {
            id,
            host,
            backend,
            waker: tasks.waker(),
            application: Application::new(node, tasks.mail.clone()),
            tasks,
            remote_calls: RemoteCalls::default(),
            writes,
            watched: BTreeSet::new(),
            inputs: Vec::new(),
            outputs: Vec::new(),
        })
    }

    /// Executes encoded commands, and adds the encoded outputs to `to`. Returns the time until the
    /// next call.
    pub fn run(&mut self, now: u64, mut commands: &[u8], to: &mut Vec<u8>) -> u64 {
        self.host.get().now = now;
        // Locks are only safe if the node has the ticks before any message, and before a guard is checked.
        self.host.get().add_ticks(&mut self.inputs);
        self.pass_inputs();
        self.remote_calls.expire(now, &mut self.inputs);
        while let Some(command) = Value::read(&mut commands) {
            if let Err(error) = Arguments::of(command).and_then(|it| self.execute(it)) {
                self.tasks.mail.send(&list!["group", list!["error", error]]);
            }
        }
        let is_settled = (0..MAX_STEPS).any(|_| self.step());
        self.tasks.mail.move_outputs(to);
        let timer = self.backend.next_timer().and_then(|time| time.as_micros().try_into().ok());
        let times = [Some(self.host.get().plan()), timer, self.remote_calls.next_deadline()];
        let next = times.into_iter().flatten().min().filter(|_| is_settled);
        next.map_or(0, |time| time.saturating_sub(now))
    }

    fn execute(&mut self, mut from: Arguments) -> Result<(), Error> {
        match from.text()?.as_str() {
            "receive" => {
                // The network may damage a message, as it may lose one.
                let envelopes = Bundle::decode(&from.bytes()?).unwrap_or_default().into_iter();
                self.inputs.extend(envelopes.filter(|it| it.to() == self.id).map(Input::Receive));
            }
            "persisted" => {
                let id = self.write_id(from.number()?)?;
                self.writes.get_or_insert_default().retain(|later| later.number() > id.number());
                self.inputs.push(Input::Persisted(id));
            }
            "peerEnded" => self.inputs.push(Input::PeerEnded(from.node()?)),
            "remote" => self.inputs.extend(self.remote_calls.end(&mut from)?),
            "watch" => drop(self.watched.insert(from.text()?)),
            "unwatch" => drop(self.watched.remove(&from.text()?)),
            "cancel" => self.tasks.remove(from.number()?),
            "end" => self.tasks.mail.signal(from.number()?, Signal::End, Value::Nothing),
            "jobEnded" => self.tasks.mail.signal(from.number()?, Signal::JobEnded, from.value()),
            kind => {
                let id = from.number()?;
                match self.application.task(id, kind, &mut from) {
                    Ok(task) => self.tasks.spawn(id, task),
                    Err(error) => self.tasks.mail.send(&list!["failed", id, error]),
                }
            }
        }
        Ok(())
    }

    /// Returns the id of the write with this number.
    pub(crate) fn write_id(&self, number: u64) -> Result<WriteId, Error> {
        let id = self.writes.iter().flatten().find(|id| id.number() == number);
        id.copied().ok_or_else(|| Error::expected("the number of a write"))
    }

    /// Advances the tasks and the node. Returns whether nothing is left to do.
    fn step(&mut self) -> bool {
        self.tasks.poll();
        let requests = self.backend.advance(&self.waker);
        self.inputs.extend(requests.map(|(id, request)| Input::Request(id, request)));
        // A reply makes room for waiting calls.
        let has_replies = self.pass_inputs();
        !has_replies && self.inputs.is_empty() && !self.tasks.has_work()
    }

    /// Returns whether the node has replied to a request.
    fn pass_inputs(&mut self) -> bool {
        let mut outputs = mem::take(&mut self.outputs);
        self.host.get().node.step_all(self.inputs.drain(..), &mut outputs);
        let has_replies = outputs.iter().any(|output| matches!(output, Output::Reply(_)));
        outputs.drain(..).for_each(|output| self.carry_out(output));
        self.outputs = outputs;
        has_replies
    }

    fn carry_out(&mut self, output: Output) {
        let output = match output {
            Output::Send(envelope) => list!["send", Data(envelope.encode()), envelope.to()],
            Output::Persist(write) => {
                let Some(writes) = &mut self.writes else {
                    return self.inputs.push(Input::Persisted(write.id()));
                };
                writes.push_back(write.id());
                list!["write", write.id().number(), Data(write.encode()), write.starts_file()]
            }
            Output::Reply(reply) => return self.backend.on_reply(reply.id(), Some(reply)),
            Output::Event(event) => {
                self.backend.on_event(&event);
                let Some(output) = output_of(&event, &self.watched) else { return };
                output
            }
            Output::Remote(call) => self.remote_calls.begin(&call, self.host.get().now),
        };
        self.tasks.mail.send(&output);
    }
}
