//! The outputs of servers with their times, which a scripted test reads.

use std::time::Duration;

use hamok::operating::ProblemKind;
use hamok_server::internal::Trace;
use hamok_server::{Bytes, Level, Output};

use super::pid::Pid;

#[derive(Debug, Default)]
pub(super) struct Journal {
    pub(super) entries: Vec<Entry>,
    /// The steps of all processes.
    pub(super) steps: usize,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) at: Duration,
    pub(super) pid: Pid,
    pub(super) act: Act,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Act {
    Resolves {
        address: String,
        is_for_seed: bool,
    },
    Connects(String),
    Sends,
    ReceivesEnvelope,
    /// The node gets [`hamok::embedding::Input::PeerEnded`].
    ReportsEndedPeer,
    DropsMessage,
    PassesOperator(Bytes),
    Logs(Level, String),
    Reports(Level, ProblemKind),
}

impl Journal {
    #[expect(clippy::wildcard_enum_match_arm, reason = "no test reads the others")]
    pub(super) fn record(&mut self, at: Duration, pid: Pid, output: &Output) {
        let act = match output {
            Output::Resolve(lookup, address) => {
                Act::Resolves { address: address.clone(), is_for_seed: lookup.is_for_seed() }
            }
            Output::Connect { target, .. } => Act::Connects(target.clone()),
            Output::Send(..) => Act::Sends,
            Output::Trace(trace) if matches!(**trace, Trace::Received(_)) => Act::ReceivesEnvelope,
            Output::Trace(trace) if reports_ended_peer(trace) => Act::ReportsEndedPeer,
            Output::MessageDropped => Act::DropsMessage,
            Output::Operator(_, request) => Act::PassesOperator(request.clone()),
            Output::Notice(level, text) => Act::Logs(*level, text.clone()),
            Output::Problem(level, problem) => Act::Reports(*level, problem.kind()),
            _ => return,
        };
        self.entries.push(Entry { at, pid, act });
    }
}

fn reports_ended_peer(trace: &Trace) -> bool {
    let Trace::Stepped(step) = trace else { return false };
    step.inputs.iter().any(|input| matches!(input, hamok::embedding::Input::PeerEnded(_)))
}
