//! Checks the fences of leaders: each leader has at most one per term, and those of later terms are
//! later. Resources outside the group depend on this to reject former leaders.

use hamok::internal::SortedMap;
use hamok::operating::{GroupId, Role, Status, Term};
use hamok::{Fence, FenceCheck};

use super::rule::Rule;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the fence of each term.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct FenceOrder {
    fences: SortedMap<GroupId, SortedMap<Term, Fence>>,
}

impl FenceOrder {
    /// Adds a fence. Returns what is wrong with it, if anything.
    fn add(&mut self, status: &Status, fence: Fence) -> Option<String> {
        let Status { term, committed, group, role, .. } = *status;
        if role != Role::Leader || group != Some(fence.group()) || fence.index() > committed {
            return Some(format!("a {role} in {term} with commit index {committed} has {fence}"));
        }
        let fences = self.fences.entry(fence.group()).or_default();
        if let Some(first) = fences.insert(term, fence) {
            return (first != fence).then(|| format!("{first} of {term} became {fence}"));
        }
        let earlier = fences.range(..term).next_back();
        let later = fences.range(term.next()..).next();
        let is_stale = |old: Fence, new: Fence| old.check(new) == FenceCheck::Stale;
        if let Some((before, old)) = earlier.filter(|(_, old)| !is_stale(**old, fence)) {
            return Some(format!("{fence} of {term} is not later than {old} of {before}"));
        }
        let (after, new) = later.filter(|(_, new)| !is_stale(fence, **new))?;
        Some(format!("{new} of {after} is not later than {fence} of {term}"))
    }
}

impl Rule for FenceOrder {
    const INVARIANT: Invariant = Invariant::new(
        "FO",
        "the fence of a leader is committed and later than those of former leaders",
    );
    const SUBJECTS: &[Subject] = &[Subject::UNUSUAL];

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let Some(fence) = step.after.fence.filter(|_| step.after.fence != step.before.fence) else {
            return Ok(());
        };
        self.add(step.after, fence).map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use hamok::operating::Index;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    /// Changes the fence of the second leader.
    fn with_second_fence(change: impl Fn(&mut Status, Fence)) -> Recording {
        let mut first = None;
        Recording::correct().with_change(|step| {
            let Some(fence) = step.after.fence else { return false };
            let first = *first.get_or_insert(fence);
            let is_second = first != fence;
            if is_second {
                change(&mut step.after, first);
            }
            is_second
        })
    }

    #[test]
    fn a_fence_that_is_not_later_is_reported() {
        let recording = with_second_fence(|status, first| status.fence = Some(first));
        assert_reports::<FenceOrder>(&recording, "is not later than");
    }

    #[test]
    fn a_fence_that_changes_within_a_term_is_reported() {
        let mut recording = Recording::correct();
        let step = recording.find_step(|it| it.before.fence.and(it.after.fence).is_some());
        step.after.fence = step.after.fence.map(|it| Fence::new(it.group(), it.index(), 1));
        assert_reports::<FenceOrder>(&recording, "became");
    }

    #[test]
    fn a_fence_that_is_not_committed_is_reported() {
        let recording = with_second_fence(|status, _| status.committed = Index::new(1));
        assert_reports::<FenceOrder>(&recording, "with commit index 1 has");
    }
}
