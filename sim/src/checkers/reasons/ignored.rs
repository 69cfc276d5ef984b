//! What explains that a leader does not answer a request of another node.

use hamok::NodeId;
use hamok::embedding::{Envelope, Identity, Peer};
use hamok::events::{Diagnostic, DropReason, Event};

use super::sessions::{Sessions, id_in};
use crate::checkers::admin_queue::numbered;
use crate::checkers::steps::{envelopes, events, stays_leader};
use crate::observation::{Cluster, Step};
use crate::setup::FastMap;

/// The latest admin request that each node has received from each peer: its process run and its number.
#[derive(Debug, Default)]
pub(crate) struct Ignored(FastMap<(NodeId, Peer), (Identity, u64)>);

impl Ignored {
    /// Returns a request that the leader ignores without a cause.
    pub(crate) fn find<'a>(
        &mut self,
        cluster: &Cluster<'_>,
        step: &'a Step<'a>,
        sessions: &Sessions,
    ) -> Option<&'a Envelope> {
        let ignored = step.received().find(|envelope| match envelope.kind() {
            "Admin" => !self.is_late(step.node, envelope) && is_dropped_as_late(step, envelope),
            "Propose" => is_unanswered(step, envelope) && is_due(cluster, step, sessions, envelope),
            _ => false,
        });
        ignored.filter(|_| stays_leader(step))
    }

    fn is_late(&mut self, node: NodeId, envelope: &Envelope) -> bool {
        let (key, new) = ((node, envelope.from().peer), (envelope.from(), numbered(envelope).0));
        let is_late = self.0.get(&key).is_some_and(|latest| *latest >= new);
        self.0.extend((!is_late).then_some((key, new)));
        is_late
    }
}

/// A batch does not show which of its messages was dropped.
fn is_dropped_as_late(step: &Step<'_>, envelope: &Envelope) -> bool {
    let from = envelope.from();
    step.received().filter(|it| it.from() == from).count() == 1
        && events(step).any(|it| {
            *it == Event::Diagnostic(Diagnostic::EnvelopeDropped {
                from,
                reason: DropReason::Unexpected,
            })
        })
}

fn is_unanswered(step: &Step<'_>, envelope: &Envelope) -> bool {
    !envelopes(step).any(|it| it.kind() == "ProposeReply" && it.receiver() == Some(envelope.from()))
        && step.before.counters.drops == step.after.counters.drops
}

/// Returns whether a proposal is the first pending command of its session, and is not in the log.
fn is_due(
    cluster: &Cluster<'_>,
    step: &Step<'_>,
    sessions: &Sessions,
    proposal: &Envelope,
) -> bool {
    // An encoded proposal ends with its command, and its text ends with the size of the command.
    let (bytes, text) = (proposal.encode(), proposal.to_string());
    let size: usize = text.rsplit(' ').nth(1).and_then(|it| it.parse().ok()).expect("it has one");
    let log = &cluster.node(step.node).issued;
    let uncommitted = log.entries().iter().filter(|it| it.id().index > step.before.committed);
    log.last() == step.after.last
        && id_in(&bytes[bytes.len() - size..])
            .is_some_and(|id| id[1] == id[2] && !sessions.has_reached(id, uncommitted))
}
