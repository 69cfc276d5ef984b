//! The entries that a step commits.

use hamok::internal::Entry;
use hamok::operating::{Index, Membership, Status};

use super::cluster::{Cluster, Step};

/// Returns the entries after the first `known` ones that the node has committed, as far as its log
/// contains them, or contained them before this step replaced them by a snapshot.
pub(crate) fn newly_committed<'a>(
    cluster: &'a Cluster<'_>,
    step: &'a Step<'_>,
    known: u64,
) -> impl Iterator<Item = &'a Entry> {
    // A leader may commit entries, and reply, in the step in which its disk fails.
    let is_written = writes_its_log(step.after)
        || writes_its_log(step.before) && step.received().all(|it| it.log_part().is_none());
    let known = if is_written { known } else { u64::MAX };
    let entry = move |index| {
        cluster.node(step.node).issued.entry(index).or_else(|| step.replaced?.entry(index))
    };
    (known..step.after.committed.get()).map_while(move |index| entry(Index::new(index).next()))
}

/// Returns whether the writes of a node contain its whole log.
///
/// Not once it is out of service: it may have received entries in the step in which its disk failed.
pub(crate) fn writes_its_log(status: &Status) -> bool {
    status.membership != Membership::OutOfService
}
