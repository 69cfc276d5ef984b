//! Runs a bare [`Machine`] as a process of a world.

use std::time::Duration;

use hamok_server as hosted;
use hamok_server::machine::{Input, Machine, Output};

use crate::deployments::process::Program;

pub(crate) struct Bare {
    pub(crate) machine: Machine,
    /// Whether all inputs share one step.
    pub(crate) is_batched: bool,
    pub(crate) inputs: Vec<Input>,
    /// The outputs that are not for the adapter.
    pub(crate) results: Vec<Output>,
}

impl Bare {
    pub(crate) fn new(machine: Machine, is_batched: bool) -> Self {
        Self { machine, is_batched, inputs: Vec::new(), results: Vec::new() }
    }
}

impl Program for Bare {
    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn step(
        &mut self,
        now: Duration,
        inputs: &mut Vec<hosted::Input>,
        outputs: &mut Vec<hosted::Output>,
    ) -> Duration {
        // The outputs of several steps are carried out together, so no step may precede the end of a connection.
        let has_closed = inputs.iter().any(|input| matches!(input, hosted::Input::Closed(..)));
        self.inputs.extend(inputs.drain(..).map(Input::from));
        let mut of_machine = std::mem::take(&mut self.results);
        let next_step = if self.is_batched || has_closed {
            self.machine.step_all(now, self.inputs.drain(..), &mut of_machine)
        } else {
            for input in self.inputs.drain(..).chain([Input::Wakeup]) {
                of_machine.extend(self.machine.step(now, input));
            }
            self.machine.next_step()
        };

        for output in of_machine {
            match output {
                Output::Resolve(lookup, address) => {
                    outputs.push(hosted::Output::Resolve(lookup, address))
                }
                Output::Connect { connection, address, target } => {
                    outputs.push(hosted::Output::Connect { connection, address, target })
                }
                Output::Send(connection, bytes) => {
                    outputs.push(hosted::Output::Send(connection, bytes))
                }
                Output::Close(connection) => outputs.push(hosted::Output::Close(connection)),
                Output::Disk(job) => outputs.push(hosted::Output::Disk(job)),
                Output::Stopped(result) => outputs.push(hosted::Output::Stopped(result)),
                Output::Reply(_) | Output::Rejected(..) => self.results.push(output),
                _ => {}
            }
        }
        next_step.saturating_sub(now)
    }
}
