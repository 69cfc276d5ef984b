//! The metrics that describe the state of a node. `measure.rs` has those of single calls and writes.

use std::time::Duration;

use hamok::Config;
use hamok::clients::GatewayStatus;
use hamok::operating::{Problem, ProblemKind, Role, Status};
use hamok_server::health::{CertificateRole, DiskSpace, Finding};
use metrics::{counter, describe_counter, describe_gauge, describe_histogram, gauge};

use super::group::{GroupStatus, MemberState};

/// Descriptions are repeated with each value, since the program may install its recorder late.
fn set(name: &'static str, help: &'static str, value: u64) {
    describe_gauge!(name, help);
    // Exact up to 2^53.
    gauge!(name).set(value as f64);
}

pub(super) fn of_node(status: &Status) {
    let Status { last, committed, applied, counters, .. } = status;
    of_leader(status.leader.is_some(), Some(status.role));
    set("hamok_term", "The current term.", status.term.get());
    let lag = last.index.get().saturating_sub(committed.get());
    set("hamok_commit_lag_entries", "Entries in the log that are not committed.", lag);
    let lag = committed.get().saturating_sub(applied.get());
    set("hamok_apply_lag_entries", "Committed entries that are not applied.", lag);
    for (name, help, value) in [
        ("hamok_entries_total", "Entries appended to the log.", counters.entries_appended),
        (
            "hamok_elections_total",
            "Elections that this node has started.",
            counters.elections_started,
        ),
        (
            "hamok_requests_expired_total",
            "Requests that no worker has got before their deadline.",
            counters.requests_expired,
        ),
        (
            "hamok_update_conflicts_total",
            "Commits of updates that were repeated.",
            counters.update_conflicts,
        ),
    ] {
        describe_counter!(name, help);
        counter!(name).absolute(value);
    }
    describe_histogram!("hamok_call_seconds", "The duration of calls.");
    describe_histogram!("hamok_write_seconds", "The duration of writes to the disk.");
    describe_gauge!("hamok_log_bytes", "The size of the log file.");
    describe_counter!("hamok_dropped_messages_total", "Messages dropped for a slow receiver.");
    describe_counter!("hamok_dropped_log_lines_total", "Log lines that could not be written.");
    // A rate needs the value before the first drop.
    counter!("hamok_dropped_messages_total").increment(0);
}

/// A node that has stopped has no role.
pub(super) fn of_leader(is_known: bool, role: Option<Role>) {
    set("hamok_has_leader", "1 if this node has a leader.", is_known.into());
    describe_gauge!("hamok_role", "1 for the current role of this node.");
    for (name, has_it) in [
        ("leader", role == Some(Role::Leader)),
        ("follower", role == Some(Role::Follower)),
        ("candidate", matches!(role, Some(Role::PreCandidate | Role::Candidate))),
    ] {
        gauge!("hamok_role", "role" => name).set(u8::from(has_it));
    }
}

pub(super) fn of_group(group: &GroupStatus) {
    describe_gauge!("hamok_members", "The members by their state, as this node finds it.");
    for state in [MemberState::Ready, MemberState::NotReady, MemberState::Missing] {
        let count = group.members.iter().filter(|member| member.state == state).count();
        gauge!("hamok_members", "state" => state.as_str()).set(count as f64);
    }
    describe_gauge!("hamok_spare_voters", "How many more voters may fail.");
    gauge!("hamok_spare_voters").set(group.may_fail as f64);
}

pub(super) fn of_versions(status: &Status, config: &Config) {
    describe_gauge!("hamok_build_info", "Always 1. Its label has the release of hamok.");
    gauge!("hamok_build_info", "release" => env!("CARGO_PKG_VERSION")).set(1);
    set(
        "hamok_format_version",
        "The format version of the group.",
        status.configuration.version().into(),
    );
    set(
        "hamok_newest_format_version",
        "The newest format version that this node allows.",
        config.newest_version.into(),
    );
}

pub(super) fn of_limits(status: &Status, config: &Config) {
    let load = &status.load;
    set("hamok_state_bytes", "The size of the latest snapshot.", load.state_bytes);
    set(
        "hamok_client_result_bytes",
        "The results that the group keeps for clients.",
        load.client_result_bytes,
    );
    set("hamok_job_result_bytes", "The size of the kept results of jobs.", load.job_result_bytes);
    set("hamok_data_bytes", "The size of the state, as its limit counts it.", load.data_bytes);
    describe_gauge!("hamok_limit_usage_ratio", "The used part of each limit.");
    for (name, used, limit) in [
        ("state_limit", load.data_bytes, load.state_limit.unwrap_or(u64::MAX).max(1)),
        ("max_snapshot_bytes", load.state_bytes, config.max_snapshot_bytes),
        ("max_uncommitted_bytes", load.uncommitted_bytes, config.max_uncommitted_bytes),
        ("max_pending_requests", load.pending_requests, config.max_pending_requests),
        ("max_pending_bytes", load.pending_bytes, config.max_pending_bytes),
        ("max_sessions", load.sessions, config.sessions.max_sessions),
    ] {
        gauge!("hamok_limit_usage_ratio", "limit" => name).set(used as f64 / limit as f64);
    }
}

/// Each member exports its own problems, so those of the others are left out.
pub(super) fn of_problems(findings: &[Finding], address: &str, status: &Status) {
    // The server does not see the updates of its application.
    let of_updates = status
        .problem
        .as_ref()
        .map(Problem::kind)
        .filter(|kind| *kind == ProblemKind::UpdateConflicts);

    describe_gauge!("hamok_problem", "1 while this node or its group has the problem.");
    for kind in ProblemKind::ALL {
        let applies =
            |it: &Finding| it.is(*kind) && it.server.as_ref().is_none_or(|it| it == address);
        gauge!("hamok_problem", "problem" => kind.name(), "severity" => kind.severity().name())
            .set(u8::from(findings.iter().any(applies) || of_updates == Some(*kind)));
    }
}

pub(super) fn of_disk_wait(wait: Duration) {
    describe_gauge!("hamok_disk_wait_seconds", "The longest wait for the disk in the last second.");
    gauge!("hamok_disk_wait_seconds").set(wait);
}

pub(super) fn of_disk_space(space: DiskSpace) {
    set("hamok_disk_free_bytes", "The free space for the data folder.", space.free);
    set("hamok_disk_needed_bytes", "The space that should be free.", space.needed());
}

/// Takes the role and the end of each certificate.
pub(super) fn of_certificates(ends: impl Iterator<Item = (CertificateRole, i64)> + Clone) {
    use CertificateRole::{Authority, Intermediate, Operators, Own};
    const NAME: &str = "hamok_certificate_expiry_timestamp_seconds";
    describe_gauge!(
        NAME,
        "When the first certificate of each kind expires, in seconds since 1970."
    );
    for (name, roles) in [
        ("server", &[Own, Intermediate][..]),
        ("authority", &[Authority]),
        ("operators", &[Operators]),
    ] {
        let first = ends.clone().filter(|(role, _)| roles.contains(role)).map(|(_, end)| end).min();
        // A renewal may remove the authority of the operators.
        gauge!(NAME, "certificate" => name).set(first.map_or(f64::INFINITY, |end| end as f64));
    }
}

pub(super) fn of_clients(status: GatewayStatus) {
    set("hamok_clients", "The connected clients.", status.clients);
    set("hamok_client_leases", "The connected clients that have a lease.", status.leases);
    set(
        "hamok_client_follows",
        "The collections and prefixes that clients follow.",
        status.follows,
    );
    set("hamok_client_waiting_bytes", "What waits to be sent to clients.", status.waiting_bytes);
    for (name, help, value) in [
        ("hamok_client_calls_total", "Calls of clients.", status.calls),
        (
            "hamok_client_reloads_total",
            "Clients that had missed too much to continue.",
            status.reloads,
        ),
        ("hamok_client_too_slow_total", "Clients that read too slowly.", status.too_slow),
        ("hamok_client_unauthorized_total", "Refused tokens.", status.unauthorized),
        (
            "hamok_client_denied_total",
            "Denied calls and connections of limited clients.",
            status.denied,
        ),
    ] {
        describe_counter!(name, help);
        counter!(name).absolute(value);
    }
}
