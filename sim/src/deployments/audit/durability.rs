//! The entries that a node must find in its folder at its next start.
//!
//! A node may remove confirmed entries that conflict with those of its leader. If it ends before that write is
//! confirmed, its folder has any part of the write. So only the entries that all unconfirmed writes keep are required.

use hamok::embedding::{Stored, Write};
use hamok::operating::{EntryId, Index};

/// Returns the last entry of `durable` that the folder still has, whichever part of the writes has reached it.
///
/// `log` is the content to which the unconfirmed writes apply. It differs from `durable` if the node has read it from
/// the cache of the system.
pub(super) fn last_required(durable: &Stored, log: &Stored, unconfirmed: &[Write]) -> EntryId {
    let mut log = log.clone();
    let mut last = last_kept(durable, durable.last(), &log);

    for write in unconfirmed {
        // A server appends such a write. The snapshot in its image would hide that it removes entries.
        let append = write.to_append();
        log.apply(append.as_ref().unwrap_or(write)).expect("each write fits the previous ones");
        last = last_kept(durable, last, &log);
    }
    last
}

/// Returns whether a log has this entry, or a snapshot in its place.
pub(super) fn contains(log: &Stored, id: EntryId) -> bool {
    id.index <= log.start().index || log.entry(id.index).is_some_and(|entry| entry.id() == id)
}

/// Returns the last entry of `durable` up to `last` that `log` contains, or else the entry of its snapshot.
fn last_kept(durable: &Stored, mut last: EntryId, log: &Stored) -> EntryId {
    while last != durable.start() && !contains(log, last) {
        let previous = durable.entry(Index::new(last.index.get() - 1));
        last = previous.map_or(durable.start(), hamok::internal::Entry::id);
    }
    last
}

#[cfg(test)]
mod tests {
    use hamok::embedding::{Input, Output};

    use super::*;
    use crate::checkers::testing::Recording;

    /// Returns what the deposed leader has on its disk, and its writes since then.
    fn deposed_leader() -> (Stored, Vec<Write>) {
        let (recording, id) = Recording::of_conflict_on_a_slow_disk();

        let mut unconfirmed = Vec::new();
        for step in recording.steps().filter(|step| step.node == id) {
            if let [Input::Persisted(confirmed)] = step.inputs[..] {
                unconfirmed.retain(|write: &Write| write.id() != confirmed);
            }
            for output in &step.outputs {
                if let Output::Persist(write) = output {
                    unconfirmed.push(write.clone());
                }
            }
        }
        (recording.nodes()[&id].confirmed.clone(), unconfirmed)
    }

    #[test]
    fn a_replaced_entry_is_not_required_although_a_later_snapshot_covers_its_index() {
        let (durable, writes) = deposed_leader();
        let replaced = durable.last();
        let required = last_required(&durable, &durable, &writes);
        assert_eq!(required.index.get() + 1, replaced.index.get());

        let mut issued = durable.clone();
        for write in &writes {
            issued.apply(write).unwrap();
        }
        assert!(issued.start().index >= replaced.index, "no snapshot covers the entry");

        let mut file = durable.clone();
        let mut is_cut_before_the_entry = false;
        for write in &writes {
            let append = write.to_append().unwrap_or_else(|| write.clone());
            for part in append.torn() {
                let mut torn = file.clone();
                torn.apply(&part).unwrap();
                assert!(contains(&torn, required));
                is_cut_before_the_entry |= torn.last() == required;
            }
            file.apply(&append).unwrap();
        }
        assert!(is_cut_before_the_entry, "no part of a write only removes the entry");
    }

    #[test]
    fn without_later_writes_the_last_confirmed_entry_is_required() {
        let (durable, _) = deposed_leader();
        let required = last_required(&durable, &durable, &[]);

        assert_eq!(required, durable.last());
        assert!(!contains(&Stored::new(), required));
    }
}
