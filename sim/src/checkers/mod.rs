//! The invariants that every run is checked against, one file each.
//!
//! Begin with [`all`], the list of checkers. A checker sees only what an application could see,
//! through the public interface of the library. Checkers do not share state, so an error in one
//! does not hide violations from the others. The cost per step is small, amortised over the entries
//! that a checker examines.
//!
//! Rules that concern one kind of collection are in [`collections`](crate::collections).

// A file has the name of its invariant, which `sim/CHECKS.md` states. `list.rs` lists them, and `rule.rs` is the
// short form of a checker. Several checkers use `committed_log.rs`, `committed_members.rs`, `contacts.rs`,
// `closed.rs`, `reported_changes.rs`, `admin_queue.rs`, `by_index.rs`, `remote_log.rs` and `steps.rs`. `fork.rs` lets a
// checker follow several continuations of a run.

mod acknowledgement_durability;
mod admin_queue;
mod administration;
mod admissions;
mod answers;
mod bounded_exchanges;
mod by_index;
mod closed;
mod collection_rules;
mod commit_immutability;
mod commit_quorum;
mod commit_term;
mod committed_log;
mod committed_members;
mod configuration_safety;
mod contacts;
mod determinism;
mod election_safety;
mod election_timing;
mod exactly_once;
mod fence_order;
mod follower_catch_up;
mod fork;
mod group_time;
mod heartbeat_rate;
mod index_monotonicity;
mod leader_append_only;
mod leader_completeness;
mod leader_without_quorum;
mod leadership_transfer;
mod linearizability;
mod list;
mod liveness;
mod log_matching;
mod needless_elections;
mod needless_snapshots;
mod reasons;
mod rejoin_stability;
mod remote_log;
mod remote_outcomes;
mod repeated_parts;
mod reported_changes;
mod resource_limits;
mod rule;
mod silent_members;
mod snapshot_correctness;
mod stale_acknowledgements;
mod state_machine_safety;
mod steps;
mod store_problems;
mod term_monotonicity;
#[cfg(test)]
pub(crate) mod testing;
mod unexpected_errors;
mod vote_durability;
mod vote_uniqueness;
mod voter_caught_up;
mod waste;

pub use determinism::same_trace;
pub(crate) use fork::Fork;
pub(crate) use linearizability::LINEARIZABLE;
pub(crate) use list::for_servers;
pub(crate) use list::{ServerGroup, for_exploration, omitted_for_servers};
pub use list::{all, for_hostile_runs, invariants};
