//! The rules for [the problems](crate::health) of a server and its group.
//!
//! `facts.rs` has what the rules read and return, and `log.rs` decides when a case is logged. The rules are in
//! `measured.rs` for one server, `members.rs` for the leader and the members, `outsiders.rs` for servers that should
//! be members, `state.rs` for the size of the state, `services.rs` for requests, and `tokens.rs` for the tokens of clients.

mod facts;
mod log;
mod measured;
mod members;
mod outsiders;
mod services;
mod state;
#[cfg(test)]
mod tests;
mod tokens;

use std::cmp::Reverse;
use std::time::Duration;

use hamok::operating::ProblemKind;

use self::facts::Case;
pub(crate) use self::facts::{Facts, Queues};
use self::log::Log;
use self::measured::Measured;
pub use self::members::{is_changing, spare_voters};
use self::services::Services;
pub use self::state::highest_state_limit;
pub use super::measurements::{Certificate, CertificateRole, DiskSpace};
use crate::machine::finding::Finding;
use crate::machine::identity::card::Condition;
use crate::machine::io::Output;
use crate::machine::members::MemberReport;
use crate::machine::network::Network;
use crate::machine::survey_problem::unmeasured_problem;

/// Applies the rules of this folder.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    pub(crate) measured: Measured,
    due: Duration,
    log: Log,
    services: Services,
    /// It is sent with the problems of this server, so that the status of every member shows it.
    different_tokens: Option<Finding>,
}

const INTERVAL: Duration = Duration::from_secs(1);
/// The most problems in a handshake, whose size is limited.
const MAX_SENT: usize = 8;

impl Checks {
    pub(crate) fn is_due(&self, now: Duration) -> bool {
        self.due <= now
    }

    /// Returns what the server reports about itself to others.
    pub(crate) fn condition(&self, facts: &Facts, clients: Option<u64>) -> Condition {
        let all = self.own_findings(facts).chain(self.different_tokens.clone());
        let findings = sorted(all.collect()).take(MAX_SENT).collect();
        Condition { max_snapshot_bytes: facts.max_snapshot_bytes, findings, clients }
    }

    pub(crate) fn findings(
        &self,
        facts: &Facts,
        members: &[MemberReport],
        network: &Network,
    ) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self.own_findings(facts).collect();
        for case in of_group(facts, members, network).chain(self.services.cases(facts)) {
            findings.push(Finding::new(&case.problem, None));
        }
        for member in members {
            if member.peer != facts.status.identity.peer {
                // This server has compared the tokens itself.
                let is_new = |finding: &&Finding| !finding.is(ProblemKind::TokensDiffer);
                findings.extend(member.findings.iter().filter(is_new).cloned());
            }
        }

        sorted(findings).collect()
    }

    /// Returns the lines for the log that are due.
    pub(crate) fn lines(
        &mut self,
        facts: &Facts,
        members: &[MemberReport],
        network: &Network,
    ) -> Vec<Output> {
        self.different_tokens =
            tokens::case(members).map(|case| Finding::new(&case.problem, Some(&facts.address)));

        self.services.observe(facts);

        let cases = self.measured.cases(facts).chain(of_group(facts, members, network));
        let cases = cases.chain(self.services.cases(facts));
        self.due = facts.now + INTERVAL;
        self.log.lines(cases.collect(), facts.now, facts.election_timeout)
    }

    fn own_findings(&self, facts: &Facts) -> impl Iterator<Item = Finding> {
        let measured = self.measured.cases(facts).map(|case| case.problem);
        let all = unmeasured_problem(&facts.status).into_iter().chain(measured);
        all.map(|problem| Finding::new(&problem, Some(&facts.address)))
    }
}

/// Returns the cases that each member finds by itself.
fn of_group(
    facts: &Facts,
    members: &[MemberReport],
    network: &Network,
) -> impl Iterator<Item = Case> {
    let cases = members::cases(facts, members, network).into_iter();
    cases
        .chain(outsiders::cases(facts, network))
        .chain(state::cases(facts, members))
        .chain(tokens::case(members))
}

fn sorted(mut findings: Vec<Finding>) -> impl Iterator<Item = Finding> {
    // Waiting is a result of most other problems.
    findings.sort_by_key(|finding| (Reverse(finding.severity), finding.is(ProblemKind::Waiting)));
    findings.into_iter()
}
