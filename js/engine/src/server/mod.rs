//! Runs a `hamok_server::Server` for `js/src/node/server.ts`. Only the engine of `hamok/node` has it.
//!
//! `network.rs`, `disk.rs` and `clients.rs` convert the inputs and outputs of connections, files and clients to
//! values.

mod clients;
mod disk;
mod network;

use std::mem;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use hamok::embedding::{Bundle, Incarnation, Peer};
use hamok::operating::GroupId;
use hamok_app::{AppNode, Runner};
use hamok_server::disk::Folder;
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use hamok_server::internal::guest::{GuestOutput, Relay};
use hamok_server::{Command, Input, Level, Output, Server, Settings};

pub(crate) use self::clients::{describe_limit, parse_request};
pub(crate) use self::network::judge_socket;
use crate::clock::Clock;
use crate::config::set_fields;
use crate::error::{Error, describe};
use crate::handles::Data;
use crate::list;
use crate::tasks::Mail;
use crate::value::{Arguments, Value};

/// A server, its data folder and the pages of its relay.
pub(crate) struct Served {
    relay: Relay,
    folder: Folder,
    mail: Mail,
    inputs: Vec<Input>,
    outputs: Vec<Output>,
    for_pages: Vec<GuestOutput>,
    /// The handle of the application, from the start until the engine takes it.
    pub(crate) started: Option<AppNode>,
}

/// The number of the server's own endpoint. Pages have the others.
const OWN: u64 = 0;

impl Served {
    /// Takes the settings in the order of `js/src/node/config.ts`.
    pub(crate) fn new(
        mut from: Arguments,
        (fields, tick): (Arguments, Duration),
        (clock, waker, mail): (Arc<Clock>, Waker, Mail),
    ) -> Result<Self, Error> {
        let mut settings = Settings::new(from.text()?);
        settings.seeds = from.each(Arguments::text)?;
        settings.max_servers = from.optional(Arguments::small)?;
        settings.cluster = from.text()?;
        let path = from.optional(Arguments::text)?;
        (settings.has_disk, settings.rejoins_if_damaged) = (path.is_some(), from.flag());
        settings.is_in_memory = path.is_none();
        settings.recover = from.optional(Arguments::number)?.map(GroupId::new);
        (settings.is_voter, settings.is_forwarded) = (from.flag(), from.flag());
        settings.pid = from.small()?;
        settings.shows_release = true;
        let random = from.bytes()?.try_into().map_err(|_| Error::expected("32 bytes"))?;
        settings.clients = from.optional(clients::settings)?;
        settings.client_address = from.optional(Arguments::text)?;
        // `listens_at` remains unset: TypeScript checks the addresses, and only `address` is an own seed.
        (settings.tick, settings.has_remote_store) = (tick, true);
        // Unlisted fields keep the defaults of the server, such as its longer log for clients.
        settings.configure(move |config| {
            let result = set_fields(config, fields);
            assert!(result.is_ok(), "`Engine::new` has checked these fields");
        });
        let relay = Relay::new(Server::new(settings, random, clock, waker)?);
        let folder = Folder::new(path.unwrap_or_default().into());
        let (inputs, outputs, for_pages) = Default::default();
        Ok(Self { relay, folder, mail, inputs, outputs, for_pages, started: None })
    }

    pub(crate) fn runner(&self) -> Option<&Runner> {
        self.relay.server.runner()
    }

    pub(crate) fn client_status(&self) -> Value {
        clients::describe_status(self.relay.server.clients().unwrap_or_default())
    }

    pub(crate) fn execute(&mut self, mut from: Arguments) -> Result<(), Error> {
        match from.text()?.as_str() {
            "network" => match from.number()? {
                OWN => self.inputs.push(network::input(&mut from)?),
                page => self.relay.push(page, network::input(&mut from)?),
            },
            "client" => self.inputs.push(Input::Client(clients::input(&mut from, &self.mail)?)),
            "disk" => {
                self.folder.complete(disk::result(&mut from)?);
                self.take_results();
            }
            "page" => self.execute_for_page(from.number()?, &mut from)?,
            "certificates" => self.relay.server.set_certificates(from.each(certificate)?),
            "space" => {
                let space = DiskSpace::new(from.number()?, from.number()?, from.number()?);
                self.relay.server.set_disk_space(space);
            }
            "survey" => self.inputs.push(Input::Command(Command::Survey)),
            "copyMessages" => self.relay.copies_envelopes = from.flag(),
            "stop" if from.flag() => self.relay.stop_after_leaving(),
            "stop" => self.inputs.push(Input::Command(Command::Stop)),
            other => return Err(Error::unknown(other)),
        }
        Ok(())
    }

    fn execute_for_page(&mut self, page: u64, from: &mut Arguments) -> Result<(), Error> {
        match from.text()?.as_str() {
            "forward" => {
                let id = from.node()?;
                match Bundle::decode(&from.bytes()?) {
                    Ok(all) if all.iter().all(|envelope| envelope.from().peer.id == id) => {
                        all.into_iter().for_each(|envelope| self.relay.forward(page, envelope));
                    }
                    _ => self.send(list![page, "invalid"]),
                }
            }
            "open" => {
                let peer = Peer { id: from.node()?, incarnation: Incarnation::new(from.number()?) };
                self.relay.open(page, peer, from.text()?);
            }
            "progress" => self.relay.set_progress(page, from.number()?, from.flag()),
            _ => self.relay.close(page),
        }
        Ok(())
    }

    /// Makes a step. Adds the events and remote calls of the node to `of_node`, and returns the time
    /// until the next step.
    pub(crate) fn step(
        &mut self,
        for_node: &mut Vec<hamok::embedding::Input>,
        of_node: &mut Vec<hamok::embedding::Output>,
    ) -> Duration {
        for input in for_node.drain(..) {
            // A sleep also ends the rights of clients that expire.
            if matches!(input, hamok::embedding::Input::Resumed) {
                self.inputs.insert(0, Input::Slept);
            }
            self.relay.push_to_node(input);
        }

        let mut outputs = mem::take(&mut self.outputs);
        let wait = self.relay.step(&mut self.inputs, &mut outputs, &mut self.for_pages);
        for output in outputs.drain(..) {
            match network::carry_out(OWN, output, &self.mail) {
                Some(Output::Event(event)) => of_node.push(hamok::embedding::Output::Event(event)),
                Some(Output::Remote(call)) => of_node.push(hamok::embedding::Output::Remote(call)),
                Some(other) => self.carry_out(other),
                None => {}
            }
        }
        self.outputs = outputs;
        for output in mem::take(&mut self.for_pages) {
            match output {
                GuestOutput::Network(page, it) => drop(network::carry_out(page, it, &self.mail)),
                GuestOutput::Deliver(page, it) => {
                    self.send(list![page, "deliver", Data(it.encode())])
                }
                GuestOutput::Copy(envelope) => {
                    of_node.push(hamok::embedding::Output::Send(envelope))
                }
            }
        }
        // After all jobs of the step, so that they share a sync.
        if let Some(operation) = self.folder.next_operation() {
            self.send(list!["disk", disk::describe(operation)]);
        }
        self.take_results();
        if self.inputs.is_empty() { wait } else { Duration::ZERO }
    }

    fn carry_out(&mut self, output: Output) {
        let output = match output {
            Output::Disk(job) => return self.folder.submit(job),
            Output::Client(output) => return clients::carry_out(output, &self.mail),
            Output::Started(handle) => {
                self.started = Some(AppNode::clone(&handle));
                list!["started"]
            }
            Output::Stopped(result) => {
                result.err().inspect(|it| self.mail.send(&list!["fatal", Error::from(it.clone())]));
                list!["stopped"]
            }
            Output::Problem(Level::Info, _) => list!["waiting"],
            Output::Problem(_, problem) => list!["problem", describe(&problem)],
            // Without a group, the problem `Waiting` names the connections that fail.
            Output::Notice(level, text) if level >= Level::Warn && !self.looks_for_group() => {
                list!["problem", ("Warning", text)]
            }
            Output::Surveyed(members) => {
                let replying = members.iter().filter(|member| member.missing_for.is_none());
                list!["surveyed", Value::list(replying.map(|member| member.peer.id))]
            }
            _ => return,
        };
        self.send(output);
    }

    fn looks_for_group(&self) -> bool {
        self.runner().is_some_and(|it| it.node().status().group.is_none())
    }

    fn take_results(&mut self) {
        self.inputs.extend(std::iter::from_fn(|| self.folder.next_done()).map(Input::Disk));
    }

    fn send(&self, output: Value) {
        self.mail.send(&list!["server", output]);
    }
}

/// Takes the fields in the order of `js/src/node/tls.ts`, and then the current time.
fn certificate(from: &mut Arguments) -> Result<Certificate, Error> {
    let mut from = from.list()?;
    let name = from.text()?;
    let role = match name.as_str() {
        "own" | "port" => CertificateRole::Own,
        "intermediate" | "port intermediate" => CertificateRole::Intermediate,
        _ => CertificateRole::Authority,
    };
    let (subject, start, end) = (from.text()?, from.number()?, from.number()?);
    let certificate = Certificate::new(
        role,
        subject,
        (start.cast_signed(), end.cast_signed()),
        from.number()?.cast_signed(),
    );
    Ok(if name.starts_with("port") { certificate.for_clients() } else { certificate })
}

#[cfg(test)]
mod tests {
    use crate::machine::Machine;
    use crate::value::Value::Nothing;
    use crate::{Arguments, Engine, Value, list};

    /// Starts a server without seeds or a disk, and returns the `max_log_bytes` of its node.
    fn log_limit(fields: Value, clients: Value) -> u64 {
        let random = Value::Bytes(vec![7; 32]);
        let seeds = list![];
        let settings = list![
            "a:1", seeds, Nothing, "hamok", Nothing, false, Nothing, true, false, 1_u32, random,
            clients
        ];
        let arguments = list![fields, 50_000_u32, false, Nothing, false, settings];
        let mut engine = Arguments::of(arguments).and_then(Engine::new).expect("they are valid");
        engine.run(0, &[], &mut Vec::new());

        let Machine::Server(server) = &engine.machine else { panic!("it is a server") };
        server.runner().expect("it has started").settings().config.max_log_bytes
    }

    #[test]
    fn a_server_with_clients_has_a_longer_log_unless_its_program_sets_the_size() {
        assert_eq!(log_limit(list![], Nothing), 8 << 20);
        assert_eq!(log_limit(list![], list![]), 64 << 20);
        assert_eq!(log_limit(list!["max_log_bytes", 8_u32 << 20], list![]), 8 << 20);
    }
}
