//! The state of a node, as the picture shows it.

use hamok::embedding::Stored;
use hamok::internal::Entry;
use hamok::operating::{Membership, Role, Status};

use crate::observation::NodeState;

/// The state of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The values of the [`FIELDS`].
    pub(crate) values: [String; FIELDS.len()],
    pub(crate) positions: Positions,
}

/// Positions in the log of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Positions {
    pub(crate) last: u64,
    pub(crate) durable: u64,
    pub(crate) committed: u64,
    pub(crate) applied: u64,
}

/// The names of the values in a [`Summary`].
pub(crate) const FIELDS: [&str; 9] =
    ["role", "term", "voted for", "leader", "log", "durable", "committed", "applied", "members"];

impl Summary {
    /// Returns the state of a node. If it is down, this is what its disk contains. `None` before
    /// its first start.
    pub(crate) fn of(node: &NodeState) -> Option<Self> {
        let status = node.status.as_ref()?;
        let disk = if node.up { &node.issued } else { &node.confirmed };
        let last = disk.last().index.get();
        let positions = if node.up {
            let (durable, committed) = (status.durable.get(), status.committed.get());
            Positions { last, durable, committed, applied: status.applied.get() }
        } else {
            Positions { last, durable: last, ..Positions::default() }
        };
        let (role, leader) = match node.up {
            true => (role(status), status.leader.map(|leader| leader.to_string())),
            false => ("down", None),
        };
        let position = |index: u64| if node.up { index.to_string() } else { String::new() };
        let values = [
            role.to_owned(),
            disk.term().to_string(),
            disk.vote().map(|vote| vote.id.to_string()).unwrap_or_default(),
            leader.unwrap_or_default(),
            log(disk),
            positions.durable.to_string(),
            position(positions.committed),
            position(positions.applied),
            status.configuration.to_string(),
        ];
        Some(Self { values, positions })
    }
}

fn role(status: &Status) -> &'static str {
    match status.membership {
        Membership::NoGroup => "no group",
        Membership::Removed => "removed",
        Membership::OutOfService => "out of service",
        Membership::Learner => "learner",
        Membership::Voter | Membership::NotInConfiguration | Membership::Returning | _ => {
            match status.role {
                Role::Follower => "follower",
                Role::PreCandidate => "pre-candidate",
                Role::Candidate => "candidate",
                Role::Leader => "leader",
            }
        }
    }
}

/// Shows which entries have which term: `1@1 2–7@3`.
fn log(disk: &Stored) -> String {
    let terms = disk.entries().chunk_by(|a, b| a.id().term == b.id().term);
    let runs: Vec<&[Entry]> = terms.collect();
    let start = disk.start();
    let before = match runs.len() > SHOWN_TERMS {
        true => Some("…".to_owned()),
        false => (start.index.get() > 0).then(|| format!("snapshot {start}")),
    };
    let shown = runs[runs.len().saturating_sub(SHOWN_TERMS)..].iter().map(|run| match run {
        [first, .., last] => format!("{}–{}", first.id().index, last.id()),
        _ => run[0].id().to_string(),
    });
    Vec::from_iter(before.into_iter().chain(shown)).join(" ")
}

/// The number of terms in the log that are shown.
const SHOWN_TERMS: usize = 3;
