//! `status`.

use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::admin::{Finding, GroupStatus, Health, MemberState, MemberStatus};
use serde_json::{Value, json};

use crate::arguments::Server;
use crate::connect::Candidates;
use crate::console::{Console, list, table};
use crate::exit::{Code, Result};
use crate::state::{COLUMNS, describe, for_text};

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn status(
    console: Console,
    server: &Server,
    wait: Duration,
    (voters, only_members): (usize, bool),
) -> Result {
    let candidates = Candidates::new(&server.address, &server.access)?;
    let begun = Instant::now();
    loop {
        let result = candidates.status().map(|(_, status)| status);
        let code = match &result {
            Ok(status) if only_members && has_all_members(status, voters) => Code::Done,
            Ok(status) => health(status, voters).0,
            Err(failure) => failure.code,
        };
        if !matches!(code, Code::Degraded | Code::Unavailable) || begun.elapsed() >= wait {
            return show(console, &result?, voters).map(|_| code);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn has_all_members(status: &GroupStatus, voters: usize) -> bool {
    let are_ready = status.members.iter().all(|it| it.state == MemberState::Ready);
    status.leader.is_some() && are_ready && !status.is_changing && status.voters().count() >= voters
}

fn health(status: &GroupStatus, voters: usize) -> (Code, &'static str) {
    match status.health() {
        Health::Healthy if status.voters().count() >= voters => (Code::Done, "healthy"),
        Health::Healthy | Health::Degraded => (Code::Degraded, "degraded"),
        Health::Unavailable => (Code::Unavailable, "unavailable"),
    }
}

pub(crate) fn leader(status: &GroupStatus) -> Option<String> {
    status.members.iter().find(|member| Some(member.id) == status.leader).map(MemberStatus::name)
}

pub(crate) fn show(console: Console, status: &GroupStatus, voters: usize) -> Result {
    let members = status.members.iter().map(|member| {
        let release = status.releases.iter().find(|(id, _)| *id == member.id).map(|(_, release)| release);
        json!({
            "id": member.id.to_string(),
            "address": member.address,
            "role": if member.is_voter { "voter" } else { "learner" },
            "state": member.state.as_str(),
            "lag": member.lag,
            "clients": status.clients.iter().find(|(id, _)| *id == member.id).map(|(_, count)| count),
            "missing_seconds": member.missing_for.map(|time| time.as_secs()),
            "release": release.map(|release| &release.name),
            "newest_version": release.map(|release| release.newest_version),
        })
    });
    let members: Vec<Value> = members.collect();
    let problems: Vec<Value> = status.problems.iter().map(problem).collect();
    let largest: Vec<Value> = status.largest.iter().map(describe).collect();
    let all = json!({
        "health": health(status, voters).1,
        "cluster": status.cluster,
        "group": status.group.map(|group| group.to_string()),
        "leader": leader(status),
        "term": status.term,
        "committed": status.committed,
        "format_version": status.format_version,
        "schema_version": status.schema_version,
        "voters": status.voters().count(),
        "may_fail": status.may_fail.max(0),
        "lacking_voters": (status.may_fail < 0 && !members.is_empty()).then_some(-status.may_fail),
        "changing": status.is_changing.then_some(true),
        "problem": status.problem,
        "problems": problems,
        "state_bytes": status.state.map(|it| it.bytes),
        "state_limit": status.state.and_then(|it| it.limit),
        "members": members,
        "largest_collections": largest,
    });
    let mut columns = vec!["address", "role", "state", "lag", "missing_seconds", "id"];
    columns.extend((!status.clients.is_empty()).then_some("clients"));
    columns.extend(["release", "newest_version"]);
    let mut fields = for_text(all.clone());
    if !problems.is_empty() {
        fields["problem"] = Value::Null;
    }
    let mut text = format!("{}\n{}", list(FIELDS, &fields), table(&columns, &members));
    for (columns, rows) in
        [(COLUMNS, &largest), (&["severity", "problem", "server", "text"], &problems)]
    {
        if !rows.is_empty() {
            text = format!("{text}\n\n{}", table(columns, rows));
        }
    }
    console.result(text, &all)
}

fn problem(finding: &Finding) -> Value {
    json!({
        "problem": finding.kind,
        "severity": finding.severity.name(),
        "server": finding.server,
        "text": finding.text,
    })
}

const FIELDS: &[&str] = &[
    "health",
    "cluster",
    "group",
    "leader",
    "term",
    "committed",
    "format_version",
    "schema_version",
    "voters",
    "may_fail",
    "lacking_voters",
    "changing",
    "state_bytes",
    "state_limit",
    "problem",
];
