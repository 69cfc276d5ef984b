//! The problems of the size of the state.

use hamok::{Load, ProblemKind};

use super::facts::{Case, Facts};
use crate::machine::members::MemberReport;

/// Returns the highest limit with which a server with this `max_snapshot_bytes` can still receive the state.
/// Schedules and jobs may exceed a limit by a tenth.
#[must_use]
pub fn highest_state_limit(max_snapshot_bytes: u64) -> u64 {
    max_snapshot_bytes / 11 * 10
}

pub(super) fn cases(facts: &Facts, members: &[MemberReport]) -> impl Iterator<Item = Case> + use<> {
    let accepted = members.iter().filter_map(|member| member.max_snapshot_bytes);
    let accepted = accepted.fold(facts.max_snapshot_bytes, u64::min);
    let cases =
        || [too_large(facts, accepted), filling(facts, accepted), of_limit(facts, accepted)];
    facts.status.ready.then(cases).into_iter().flatten().flatten()
}

fn too_large(facts: &Facts, accepted: u64) -> Option<Case> {
    let load = &facts.status.load;
    // The stored replies of sessions also take space. A server replaces a snapshot above its own limit early.
    let measured = Some(load.state_bytes).filter(|bytes| *bytes > facts.max_snapshot_bytes);
    let bytes = next_snapshot(load).max(measured.unwrap_or(0));
    (bytes > accepted).then(|| {
        let text = format!(
            "the state has {bytes} bytes, but `max_snapshot_bytes` is {accepted}, so no server can \
             join or catch up; {}, or {RAISE_ACCEPTED}",
            remove_data(facts)
        );
        Case::new(ProblemKind::StateTooLarge, text)
    })
}

fn filling(facts: &Facts, accepted: u64) -> Option<Case> {
    let load = &facts.status.load;
    let raise =
        || facts.advice("raise the limit with `hamok limit ADDRESS BYTES`", "raise the limit");
    let (bytes, limit, remedy) = match load.state_limit {
        Some(limit) if load.data_bytes > limit => {
            let text = format!(
                "the state is at its limit: it has {} of {limit} bytes, so calls that add data are \
                 refused; {}, or {}",
                load.data_bytes,
                remove_data(facts),
                raise()
            );
            return Some(Case::new(ProblemKind::StateFull, text));
        }
        Some(limit) if load.data_bytes > limit / 3 * 2 => (load.data_bytes, limit, raise()),
        Some(limit) if limit <= highest_state_limit(accepted) => return None,
        Some(_) | None => {
            let bytes =
                Some(next_snapshot(load)).filter(|bytes| (accepted / 2..=accepted).contains(bytes));
            (bytes?, accepted, RAISE_ACCEPTED.into())
        }
    };
    let text = format!(
        "the state approaches its limit: it has {bytes} of {limit} bytes; {}, or {remedy}",
        remove_data(facts)
    );
    Some(Case::new(ProblemKind::StateNearLimit, text))
}

fn of_limit(facts: &Facts, accepted: u64) -> Option<Case> {
    let set = |verb| facts.advice(&format!("{verb} with `hamok limit ADDRESS BYTES`"), verb);
    let Some(limit) = facts.status.load.state_limit else {
        let is_old = facts.status.version < LIMIT_VERSION;
        let text = format!(
            "the state has no limit, so a bug can fill the memory of all servers; {}{}",
            if is_old { "upgrade all servers, and then " } else { "" },
            set("set one")
        );
        return Some(Case::new(ProblemKind::NoStateLimit, text));
    };
    (limit > highest_state_limit(accepted)).then(|| {
        let text = format!(
            "the limit of the state is {limit} bytes, but `max_snapshot_bytes` is {accepted} on a \
             member; {}, or {RAISE_ACCEPTED}",
            set("lower the limit")
        );
        Case::new(ProblemKind::StateLimitTooHigh, text)
    })
}

/// Estimates the size of the next snapshot. The limit counts more for a small entry than a snapshot needs.
fn next_snapshot(load: &Load) -> u64 {
    load.data_bytes.min(load.state_bytes.saturating_add(load.log_bytes))
}

fn remove_data(facts: &Facts) -> String {
    facts.advice(
        "remove data from a collection that `hamok collections ADDRESS` lists",
        "remove data",
    )
}

const RAISE_ACCEPTED: &str = "raise `max_snapshot_bytes` on all servers";
/// The first format version with a limit.
const LIMIT_VERSION: u8 = 4;
