//! One-line reports about a node and its disk.

use hamok::NodeId;
use hamok::embedding::Stored;
use hamok::operating::{Membership, Status};

pub(super) fn role(status: &Status) -> String {
    let Status { role, term, last, durable, committed, applied, .. } = status;
    let id = status.identity.peer.id;
    let leader = status.leader.map_or("unknown".into(), |leader| leader.to_string());
    format!(
        "{id} {role} in {term}, leader {leader}, last {last}, durable {durable}, \
         committed {committed}, applied {applied}"
    )
}

pub(super) fn members(status: &Status) -> String {
    let Status { configuration, configuration_index, .. } = status;
    let id = status.identity.peer.id;
    let membership = match status.membership {
        Membership::NoGroup => "without a group",
        Membership::Voter => "voter",
        Membership::Learner => "learner",
        Membership::NotInConfiguration => "not in its configuration",
        Membership::Removed => "removed",
        Membership::Returning => "returning",
        Membership::OutOfService | _ => "out of service",
    };
    let mut line = format!("{id} {membership}: {configuration} of index {configuration_index}");
    for (peer, member) in configuration.members() {
        if !member.metadata.is_empty() {
            let metadata = String::from_utf8_lossy(&member.metadata);
            line += &format!(", {} metadata {metadata}", peer.id);
        }
    }
    line
}

pub(super) fn log(status: &Status) -> String {
    let Status { compacted, last, snapshot, version, .. } = status;
    let id = status.identity.peer.id;
    format!("{id} log after {compacted} to {last}, snapshot {snapshot}, version {version}")
}

pub(super) fn fence(status: &Status) -> String {
    let id = status.identity.peer.id;
    match status.fence {
        Some(fence) => {
            format!("{id} fence: entry {}, position {}", fence.index(), fence.position())
        }
        None => format!("{id} has no fence"),
    }
}

pub(super) fn stored(id: NodeId, stored: &Stored) -> String {
    let vote = stored.vote().map_or("none".into(), |peer| peer.id.to_string());
    let (life, term, last) = (stored.life(), stored.term(), stored.last());
    format!("{id} stored life {life} {term} vote {vote} last {last}")
}

pub(super) fn stored_log(id: NodeId, stored: &Stored) -> String {
    let snapshot = stored.snapshot().map_or("no snapshot".into(), |head| {
        let (configuration, index) = (head.configuration(), head.configuration_index());
        format!("snapshot {head} with {configuration} of index {index}")
    });
    format!("{id} stored {snapshot}, log after {} to {}", stored.start(), stored.last())
}
