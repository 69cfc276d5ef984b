//! Executes each batch of the external store a second time, as a store for SQL does: on [`StagedEntries`].

use hamok::codecs::Bytes;
use hamok::internal::SortedMap;
use hamok::stores::{RemoteAnswer, RemoteOperation, StagedChanges, StagedEntries};

use crate::observation::Invariant;

pub(super) const STAGED: Invariant =
    Invariant::new("RM", "after a staged batch, the store has what its results say");

type Entries = SortedMap<Bytes, Bytes>;

/// Describes how the staged execution differs from one that has led from `stored` to `expected`, with these answers.
pub(super) fn difference(
    mut stored: Entries,
    executed: &[(&RemoteOperation, RemoteAnswer)],
    expected: &Entries,
) -> Option<String> {
    let mut staged = StagedEntries::new(stored.clone());
    for (operation, answer) in executed {
        match staged.execute(operation) {
            Some(found) if found == *answer => {}
            Some(found) => return Some(format!("{operation} returns {found}, and not {answer}")),
            // The store clears the map itself.
            None => {
                stored.clear();
                staged = StagedEntries::new([]);
            }
        }
    }

    let StagedChanges { inserted, updated, removed, .. } = staged.changes();
    let mut fits = true;
    for (key, value) in inserted {
        fits &= stored.insert(key, value).is_none();
    }
    for (key, value) in updated {
        fits &= stored.insert(key, value).is_some();
    }
    for key in removed {
        fits &= stored.remove(&key).is_some();
    }

    (!fits || stored != *expected).then(|| {
        let operations =
            Vec::from_iter(executed.iter().map(|(operation, _)| operation.to_string()));
        format!("{} leaves {stored:?}, and not {expected:?}", operations.join("; "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_answer_and_other_contents_are_differences() {
        let key = Bytes::copy_from(b"k");
        let stored = Entries::from([(key.clone(), key.clone())]);
        let delete = RemoteOperation::Delete(vec![key.clone(), key]);
        let compare = |flags: [bool; 2], expected: &Entries| {
            difference(stored.clone(), &[(&delete, RemoteAnswer::Flags(flags.into()))], expected)
        };

        assert_eq!(compare([true, false], &Entries::new()), None);
        assert!(compare([true, true], &Entries::new()).is_some());
        assert!(compare([true, false], &stored).is_some());
    }
}
