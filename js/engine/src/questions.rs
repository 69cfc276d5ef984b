//! What the engine answers at once.

use hamok::embedding::{Bootstrap, Envelope, Incarnation, Input, Output, Peer, RequestId, WriteId};
use hamok::{Config, Node, NodeId, Ticks};

use crate::calls::request_of;
use crate::engine::Engine;
use crate::error::Error;
use crate::handles::Data;
use crate::value::{Arguments, Value};
use crate::{list, reads};

impl Engine {
    /// Answers a question at the time `now`.
    ///
    /// # Errors
    /// If the question is invalid, or a collection has another kind or other types.
    pub fn answer(&mut self, now: u64, mut from: Arguments) -> Result<Value, Error> {
        self.clock.set(now);
        match from.text()?.as_str() {
            "read" => return reads::read(&*self.node()?, &mut from),
            "status" => return Ok(reads::status(&self.application()?.node.status())),
            "fence" => return Ok(self.application()?.fence(from.number()?).into()),
            #[cfg(feature = "server")]
            "clients" => {
                if let crate::machine::Machine::Server(server) = &self.machine {
                    return Ok(server.client_status());
                }
            }
            #[cfg(feature = "server")]
            "anonymousLimit" => {
                return Ok(crate::server::describe_limit(hamok::clients::ReadLimit::ANONYMOUS));
            }
            #[cfg(feature = "server")]
            "httpRequest" => return crate::server::parse_request(&mut from),
            #[cfg(feature = "server")]
            "socketOwner" => return crate::server::judge_socket(&mut from),
            "nextToken" => return self.remote_calls.next_token(&mut from),
            "step" => return self.step_node(&mut from),
            "slept" => {
                // Guards must be invalid before the program continues.
                self.inputs.push(Input::Resumed);
                self.pass_inputs();
            }
            "contacts" => self.node()?.set_contacts(&from.each(Arguments::node)?, from.flag()),
            "replaceable" => self.node()?.set_replaceable(from.each(replaceable)?),
            other => return Err(Error::unknown(other)),
        }
        Ok(Value::Nothing)
    }

    /// Passes inputs to the node, without its clock and application layer. This lets tests compare the
    /// shipped module with the native library.
    fn step_node(&mut self, from: &mut Arguments) -> Result<Value, Error> {
        let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
        while !from.is_empty() {
            let mut from = from.list()?;
            inputs.push(match from.text()?.as_str() {
                "tick" => Input::Tick(from.ticks()?),
                "resumed" => Input::Resumed,
                "peerEnded" => Input::PeerEnded(from.node()?),
                "receive" => Input::Receive(
                    Envelope::decode(&from.bytes()?).map_err(|error| Error::invalid(&error))?,
                ),
                "persisted" => Input::Persisted(self.any_write_id(&mut from)?),
                "persistFailed" => Input::PersistFailed(self.any_write_id(&mut from)?),
                "request" => {
                    Input::Request(RequestId::new(from.number()?), request_of(from.value())?)
                }
                other => return Err(Error::unknown(other)),
            });
        }
        self.node()?.step_all(inputs, &mut outputs);
        for output in &outputs {
            if let Output::Persist(write) = output {
                self.writes.get_or_insert_default().push_back(write.id());
            }
        }
        Ok(describe_outputs(&outputs))
    }

    /// Takes the number of a write, or nothing for a write of another process.
    fn any_write_id(&self, from: &mut Arguments) -> Result<WriteId, Error> {
        if let Some(number) = from.optional(Arguments::number)? {
            return self.write_id(number);
        }
        let config = Config::latest(NodeId::new(0), Incarnation::new(0), Bootstrap::Found);
        match Node::new(config)?.step(Input::Tick(Ticks::ZERO)).first() {
            Some(Output::Persist(write)) => Ok(write.id()),
            _ => unreachable!("the first step of a node returns a write"),
        }
    }
}

/// Returns the bytes of each message and write, and the text of each other output.
#[must_use]
pub fn describe_outputs(outputs: &[Output]) -> Value {
    let describe = |output: &Output| match output {
        Output::Send(envelope) => Data(envelope.encode()).into(),
        Output::Persist(write) => list![crate::engine::data_of(write), write.starts_file()],
        Output::Reply(reply) => reply.to_string().into(),
        Output::Event(event) => event.to_string().into(),
        Output::Remote(call) => call.to_string().into(),
    };
    Value::List(outputs.iter().map(describe).collect())
}

fn replaceable(from: &mut Arguments) -> Result<(Peer, Ticks), Error> {
    Ok((Peer { id: from.node()?, incarnation: Incarnation::new(from.number()?) }, from.ticks()?))
}
