//! What runs the node of an engine.

use std::time::Duration;

use hamok::embedding::{Input, Output};
use hamok_app::Runner;

pub(crate) enum Machine {
    /// TypeScript provides the transport and the storage.
    Node(Box<Runner>),
    #[cfg(feature = "server")]
    Server(Box<crate::server::Served>),
}

impl Machine {
    /// Returns the runner, unless a server has not started yet.
    pub(crate) fn runner(&self) -> Option<&Runner> {
        match self {
            Self::Node(runner) => Some(runner),
            #[cfg(feature = "server")]
            Self::Server(server) => server.runner(),
        }
    }

    /// Passes the time and the inputs to the node. Returns the time until the next step.
    pub(crate) fn step(&mut self, inputs: &mut Vec<Input>, outputs: &mut Vec<Output>) -> Duration {
        match self {
            Self::Node(runner) => {
                let now = runner.tick();
                inputs.drain(..).for_each(|input| runner.push(input));
                runner.step(outputs);
                runner.next_step().saturating_sub(now)
            }
            #[cfg(feature = "server")]
            Self::Server(server) => server.step(inputs, outputs),
        }
    }
}
