//! Passes commands to the node, and returns its outputs.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use hamok::embedding::{Bundle, Input, Output, Preceding, Stored, Write, WriteId};
use hamok::{Node, NodeId};
use hamok_app::{NodeGuard, Runner, Settings};

use crate::application::Application;
use crate::clock::Clock;
use crate::config::config_of;
use crate::error::Error;
use crate::events::Listeners;
use crate::handles::Data;
use crate::list;
use crate::machine::Machine;
use crate::remote::RemoteCalls;
use crate::tasks::{Signal, Tasks};
use crate::value::{Arguments, Value};

/// A node with retries, guards and workers. Its times are in microseconds.
pub struct Engine {
    id: NodeId,
    pub(crate) clock: Arc<Clock>,
    pub(crate) machine: Machine,
    /// The time from the last step until the next one.
    wait: Duration,
    tasks: Tasks,
    /// `None` until a server has started.
    application: Option<Application>,
    pub(crate) remote_calls: RemoteCalls,
    /// The writes that wait for the storage. `None` if there is no storage.
    pub(crate) writes: Option<VecDeque<WriteId>>,
    listeners: Listeners,
    pub(crate) inputs: Vec<Input>,
    outputs: Vec<Output>,
}

/// The most steps in one call of [`Engine::run`], so that other code runs, too.
const MAX_STEPS: usize = 16;

impl Engine {
    /// Takes the configuration, the length of a tick, whether there is a storage, and its content.
    /// A restored node has its stored id, unless the next argument requires that of the configuration.
    /// For a server, its settings follow.
    ///
    /// # Errors
    /// If the configuration is invalid, or the content cannot be restored.
    pub fn new(mut from: Arguments) -> Result<Self, Error> {
        let fields = from.list()?;
        #[cfg(feature = "server")]
        let server_fields = fields.clone();
        let mut config = config_of(fields)?;
        let tick = Duration::from_micros(from.number()?.max(1));
        let writes = from.flag().then(VecDeque::new);
        let stored = from.optional(Arguments::bytes)?.map(|it| Stored::decode(&it)).transpose()?;
        if let (false, Some(peer)) = (from.flag(), stored.as_ref().and_then(Stored::peer)) {
            config.id = peer.id;
        }
        let (id, clock, tasks) = (config.id, Arc::<Clock>::default(), Tasks::default());
        let (machine, application) = match from.optional(Arguments::list)? {
            #[cfg(feature = "server")]
            Some(settings) => {
                let engine = (Arc::clone(&clock), tasks.waker(), tasks.mail.clone());
                let server = crate::server::Served::new(settings, (server_fields, tick), engine)?;
                (Machine::Server(Box::new(server)), None)
            }
            _ => {
                let node = match stored {
                    Some(stored) => Node::restore(config.clone(), stored)?,
                    None => Node::new(config.clone())?,
                };
                let settings = Settings::new(config, tick);
                let (runner, node) = Runner::new(node, settings, clock.clone(), tasks.waker());
                (Machine::Node(Box::new(runner)), Some(Application::new(node, tasks.mail.clone())))
            }
        };
        let (remote_calls, listeners, inputs, outputs, wait) = Default::default();
        Ok(Self {
            id,
            clock,
            machine,
            wait,
            tasks,
            application,
            remote_calls,
            writes,
            listeners,
            inputs,
            outputs,
        })
    }

    /// Executes encoded commands, and adds the encoded outputs to `to`. Returns the time until the
    /// next call. A command is a list, or the bytes of a message from another node.
    pub fn run(&mut self, now: u64, mut commands: &[u8], to: &mut Vec<u8>) -> u64 {
        self.clock.set(now);
        self.remote_calls.expire(now, &mut self.inputs);
        loop {
            while let Some(message) = Value::read_bytes(&mut commands) {
                self.receive(message);
            }
            let Some(command) = Value::read(&mut commands) else { break };
            if let Err(error) = Arguments::of(command).and_then(|it| self.execute(it)) {
                self.tasks.mail.send(&list!["group", list!["error", error]]);
            }
        }
        let is_settled = (0..MAX_STEPS).any(|_| self.step());
        self.tasks.mail.move_outputs(to);
        let wait = self.wait.as_micros().try_into().unwrap_or(u64::MAX);
        let remote = self.remote_calls.next_deadline().map_or(wait, |it| it.saturating_sub(now));
        if is_settled { wait.min(remote) } else { 0 }
    }

    fn receive(&mut self, message: &[u8]) {
        // The network may damage a message, as it may lose one.
        let envelopes = Bundle::decode(message).unwrap_or_default().into_iter();
        self.inputs.extend(envelopes.filter(|it| it.to() == self.id).map(Input::Receive));
    }

    fn execute(&mut self, mut from: Arguments) -> Result<(), Error> {
        match from.text()?.as_str() {
            #[cfg(feature = "server")]
            "server" => {
                let Machine::Server(server) = &mut self.machine else {
                    return Err(Error::unknown("server"));
                };
                server.execute(from.list()?)?;
            }
            "persisted" => {
                let id = self.write_id(from.number()?)?;
                self.writes.get_or_insert_default().retain(|later| later.number() > id.number());
                self.inputs.push(Input::Persisted(id));
            }
            "peerEnded" => self.inputs.push(Input::PeerEnded(from.node()?)),
            "remote" => self.inputs.extend(self.remote_calls.end(&mut from)?),
            "watch" => drop(self.listeners.watched.insert(from.text()?)),
            "unwatch" => drop(self.listeners.watched.remove(&from.text()?)),
            "cancel" => self.tasks.remove(from.number()?),
            "end" => self.tasks.mail.signal(from.number()?, Signal::End, Value::Nothing),
            "jobEnded" => self.tasks.mail.signal(from.number()?, Signal::JobEnded, from.value()),
            kind => {
                let id = from.number()?;
                match self.application()?.task(id, kind, &mut from) {
                    Ok(task) => self.tasks.spawn(id, task),
                    Err(error) => self.tasks.mail.send(&list!["failed", id, error]),
                }
            }
        }
        Ok(())
    }

    pub(crate) fn node(&self) -> Result<NodeGuard<'_>, Error> {
        self.machine.runner().map(Runner::node).ok_or_else(|| Error::unknown("node"))
    }

    pub(crate) fn application(&self) -> Result<&Application, Error> {
        self.application.as_ref().ok_or_else(|| Error::unknown("node"))
    }

    /// Returns the id of the write with this number.
    pub(crate) fn write_id(&self, number: u64) -> Result<WriteId, Error> {
        let id = self.writes.iter().flatten().find(|id| id.number() == number);
        id.copied().ok_or_else(|| Error::expected("the number of a write"))
    }

    /// Advances the tasks and the node. Returns whether nothing is left to do.
    fn step(&mut self) -> bool {
        // The tasks of a server that has failed end with the reason, once it has closed its folder.
        let is_running = self.machine.runner().is_some_and(|it| it.backend().sign_of_life()());
        if is_running {
            self.tasks.poll();
        }
        self.pass_inputs();
        self.inputs.is_empty() && !(is_running && self.tasks.has_work())
    }

    pub(crate) fn pass_inputs(&mut self) {
        let mut outputs = mem::take(&mut self.outputs);
        self.wait = self.machine.step(&mut self.inputs, &mut outputs);
        #[cfg(feature = "server")]
        if let Machine::Server(server) = &mut self.machine
            && let Some(node) = server.started.take()
        {
            self.id = node.status().identity.peer.id;
            self.application = Some(Application::new(node, self.tasks.mail.clone()));
        }
        outputs.drain(..).for_each(|output| self.carry_out(output));
        self.outputs = outputs;
    }

    fn carry_out(&mut self, output: Output) {
        let output = match output {
            Output::Send(envelope) => {
                let items = [Value::Bytes(envelope.encode()), envelope.to().into()];
                return self.tasks.mail.send_named("send", &items);
            }
            Output::Persist(write) => {
                let Some(writes) = &mut self.writes else {
                    return self.inputs.push(Input::Persisted(write.id()));
                };
                writes.push_back(write.id());
                list!["write", write.id().number(), data_of(&write), write.starts_file()]
            }
            Output::Reply(_) => return,
            Output::Event(event) => {
                return self.listeners.on_event(&event, |output| self.tasks.mail.send(&output));
            }
            Output::Remote(call) => self.remote_calls.begin(&call, self.clock.get()),
        };
        self.tasks.mail.send(&output);
    }
}

/// Encodes a write for the storage of a node without a server. That storage keeps its writes in order, so zeros before
/// a later write are damage, and no gap.
pub(crate) fn data_of(write: &Write) -> Data {
    let mut bytes = Vec::new();
    write.encode_append(Preceding::Synced, &mut bytes);
    Data(bytes)
}
