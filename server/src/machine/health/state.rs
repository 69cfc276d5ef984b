//! The problems of the size of the state.

use hamok::operating::{Load, ProblemKind};

use super::facts::{Case, Facts};
use crate::machine::members::MemberReport;

/// Returns the highest limit with which a server with this `max_snapshot_bytes` can still receive the state.
/// Schedules and jobs may exceed a limit by a tenth.
#[must_use]
pub fn highest_state_limit(max_snapshot_bytes: u64) -> u64 {
    max_snapshot_bytes / 11 * 10
}

pub(super) fn cases(facts: &Facts, members: &[MemberReport]) -> Vec<Case> {
    if !facts.status.ready {
        return Vec::new();
    }

    let limits = members.iter().filter_map(|member| member.max_snapshot_bytes);
    let accepted = limits.fold(facts.max_snapshot_bytes, u64::min);

    let mut cases = Vec::new();
    cases.extend(too_large(facts, accepted));
    cases.extend(filling(facts, accepted));
    cases.extend(of_limit(facts, accepted));
    cases
}

fn too_large(facts: &Facts, accepted: u64) -> Option<Case> {
    let load = &facts.status.load;
    let mut bytes = next_snapshot(load);
    // The stored replies of sessions also take space. A server replaces a snapshot above its own limit early.
    if load.state_bytes > facts.max_snapshot_bytes {
        bytes = bytes.max(load.state_bytes);
    }
    if bytes <= accepted {
        return None;
    }

    let text = format!(
        "the state has {bytes} bytes, but `max_snapshot_bytes` is {accepted}, so no server can \
         join or catch up; {}, or {RAISE_ACCEPTED}",
        remove_data(facts)
    );
    Some(Case::new(ProblemKind::StateTooLarge, text))
}

fn filling(facts: &Facts, accepted: u64) -> Option<Case> {
    let load = &facts.status.load;
    if let Some(limit) = load.state_limit {
        if load.data_bytes > limit {
            return Some(full(facts, limit));
        }
        if load.data_bytes > limit / 3 * 2 {
            return Some(near_limit(facts, load.data_bytes, limit, &raise_limit(facts)));
        }
        if limit <= highest_state_limit(accepted) {
            return None;
        }
    }

    // No limit stops the state before its snapshot is too large.
    let bytes = next_snapshot(load);
    let is_near = (accepted / 2..=accepted).contains(&bytes);
    is_near.then(|| near_limit(facts, bytes, accepted, RAISE_ACCEPTED))
}

fn full(facts: &Facts, limit: u64) -> Case {
    let text = format!(
        "the state is at its limit: it has {} of {limit} bytes, so calls that add data are \
         refused; {}, or {}",
        facts.status.load.data_bytes,
        remove_data(facts),
        raise_limit(facts)
    );
    Case::new(ProblemKind::StateFull, text)
}

fn near_limit(facts: &Facts, bytes: u64, limit: u64, remedy: &str) -> Case {
    let text = format!(
        "the state approaches its limit: it has {bytes} of {limit} bytes; {}, or {remedy}",
        remove_data(facts)
    );
    Case::new(ProblemKind::StateNearLimit, text)
}

fn of_limit(facts: &Facts, accepted: u64) -> Option<Case> {
    let set = |verb| facts.advice(&format!("{verb} with `hamok limit ADDRESS BYTES`"), verb);
    let Some(limit) = facts.status.load.state_limit else {
        let text = format!(
            "the state has no limit, so a bug can fill the memory of all servers; {}",
            set("set one")
        );
        return Some(Case::new(ProblemKind::NoStateLimit, text));
    };
    if limit <= highest_state_limit(accepted) {
        return None;
    }

    let text = format!(
        "the limit of the state is {limit} bytes, but `max_snapshot_bytes` is {accepted} on a \
         member; {}, or {RAISE_ACCEPTED}",
        set("lower the limit")
    );
    Some(Case::new(ProblemKind::StateLimitTooHigh, text))
}

/// Estimates the size of the next snapshot. The limit counts more for a small entry than a snapshot needs.
fn next_snapshot(load: &Load) -> u64 {
    (load.data_bytes + load.job_result_bytes).min(load.state_bytes.saturating_add(load.log_bytes))
}

fn raise_limit(facts: &Facts) -> String {
    facts.advice("raise the limit with `hamok limit ADDRESS BYTES`", "raise the limit")
}

fn remove_data(facts: &Facts) -> String {
    facts.advice(
        "remove data from a collection that `hamok collections ADDRESS` lists",
        "remove data",
    )
}

const RAISE_ACCEPTED: &str = "raise `max_snapshot_bytes` on all servers";
