//! A machine whose outputs are checked after each step.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::clients::GatewayOutput;
use hamok::embedding::RequestId;
use hamok_server::Connection;
use hamok_server::machine::{Input, Machine, Output};

/// Panics if its machine breaks a promise to the adapter.
pub struct CheckedMachine {
    machine: Machine,
    /// A fresh machine with the same settings. It gets the same inputs, and must return the same outputs.
    twin: Option<Machine>,
    /// The connections that were accepted or requested, and are not open yet.
    opening: BTreeSet<Connection>,
    open: BTreeSet<Connection>,
    /// The requests without an outcome.
    pending: BTreeSet<RequestId>,
    has_stopped: bool,
}

impl CheckedMachine {
    pub fn new(machine: Machine, twin: Option<Machine>) -> Self {
        Self {
            machine,
            twin,
            opening: BTreeSet::new(),
            open: BTreeSet::new(),
            pending: BTreeSet::new(),
            has_stopped: false,
        }
    }

    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    pub fn has_stopped(&self) -> bool {
        self.has_stopped
    }

    pub fn step(&mut self, now: Duration, inputs: &[Input]) -> Vec<Output> {
        let mut outputs = Vec::new();
        let next_step = self.machine.step_all(now, inputs.iter().cloned(), &mut outputs);

        if let Some(twin) = &mut self.twin {
            let mut repeated = Vec::new();
            assert_eq!(twin.step_all(now, inputs.iter().cloned(), &mut repeated), next_step);
            assert_eq!(outputs.len(), repeated.len(), "{outputs:#?} differ from {repeated:#?}");
            for (output, repeated) in outputs.iter().zip(&repeated) {
                assert_same(output, repeated);
            }
        }

        for input in inputs {
            self.on_input(input);
        }
        for output in &outputs {
            self.check(output);
        }
        outputs
    }

    fn on_input(&mut self, input: &Input) {
        match input {
            Input::Request(id, _) => {
                self.pending.insert(*id);
            }
            Input::Accepted(connection, _) => {
                self.opening.insert(*connection);
            }
            Input::Opened(connection, _) if self.opening.remove(connection) => {
                self.open.insert(*connection);
            }
            Input::Closed(connection, _) => self.forget(*connection),
            _ => {}
        }
    }

    fn check(&mut self, output: &Output) {
        assert!(!self.has_stopped || may_follow_stop(output), "{output:?} follows `Stopped`");

        match output {
            Output::Reply(reply) => {
                assert!(self.pending.remove(&reply.id()), "no request waits for {reply}");
            }
            Output::Rejected(id, _) => {
                assert!(self.pending.remove(id), "no request waits for {output:?}");
            }
            Output::Connect { connection, .. } => {
                let is_new = !self.open.contains(connection) && self.opening.insert(*connection);
                assert!(is_new, "{connection:?} is in use");
            }
            Output::Send(connection, _) => {
                assert!(self.open.contains(connection), "{connection:?} is not open: {output:?}");
            }
            Output::Close(connection) | Output::Operator(connection, _) => self.forget(*connection),
            Output::Stopped(_) => {
                assert!(self.open.is_empty(), "{:?} remain open", self.open);
                self.has_stopped = true;
            }
            _ => {}
        }
    }

    fn forget(&mut self, connection: Connection) {
        self.opening.remove(&connection);
        self.open.remove(&connection);
    }
}

/// Outputs cannot be compared, except through their texts. That is slow, so the frequent ones are taken apart.
fn assert_same(output: &Output, repeated: &Output) {
    match (output, repeated) {
        (Output::Send(connection, bytes), Output::Send(other, other_bytes)) => {
            assert_eq!((connection, bytes), (other, other_bytes));
        }
        (Output::Event(event), Output::Event(other)) => assert_eq!(event, other),
        (Output::Reply(reply), Output::Reply(other)) => assert_eq!(reply, other),
        (Output::Notice(level, text), Output::Notice(other, other_text)) => {
            assert_eq!((level, text), (other, other_text));
        }
        _ => assert_eq!(format!("{output:?}"), format!("{repeated:?}")),
    }
}

fn may_follow_stop(output: &Output) -> bool {
    matches!(
        output,
        Output::Rejected(..)
            | Output::RecoveryRefused(_)
            | Output::Close(_)
            | Output::Client(GatewayOutput::Close(..))
            // A disk that has timed out may still report a warning.
            | Output::Notice(..)
    )
}
