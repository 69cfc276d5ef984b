//! The problems of the leader and the members.

use std::time::Duration;

use hamok::embedding::Peer;
use hamok::operating::{Configuration, MemberRole, Membership, ProblemKind};

use super::facts::{Case, Facts};
use crate::machine::members::MemberReport;
use crate::machine::network::Network;

/// What is known about a member that does not reply.
#[derive(PartialEq, Eq)]
enum Absence {
    /// Nothing answers at its address, and it has not connected to any server.
    Silent,
    /// A process answers at its address, with this result. For example, its certificate has expired.
    Answers(String),
    /// It has recently replied or connected to a server.
    Unclear,
}

/// Returns by how many the working voters exceed a majority. Each item shows whether a voter works.
pub fn spare_voters(voters: impl Iterator<Item = bool>) -> i64 {
    let mut all = 0;
    let mut working = 0;
    for works in voters {
        all += 1;
        working += i64::from(works);
    }

    let majority = all / 2 + 1;
    working - majority
}

/// Returns whether the voters are changing, or a learner is about to become one.
#[must_use]
pub fn is_changing(members: &Configuration) -> bool {
    let is_promoted = |role| matches!(role, MemberRole::Learner { promote: true, .. });
    members.is_joint() || members.members().any(|(_, member)| is_promoted(member.role))
}

pub(super) fn cases(facts: &Facts, members: &[MemberReport], network: &Network) -> Vec<Case> {
    let status = &facts.status;
    if status.leader.is_none() {
        // The problem of any other node explains more.
        let is_member = matches!(status.membership, Membership::Voter | Membership::Learner);
        let applies = is_member || status.problem.is_none();
        return Vec::from_iter(applies.then(|| no_leader(facts, members, network)));
    }

    let bypass = &network.bypass;
    let is_surveyed = |member: &&MemberReport| {
        !bypass.local.contains(&member.peer.id)
            && member.address.as_ref().is_none_or(|address| !bypass.unsurveyed.contains(address))
    };
    let mut cases = Vec::new();

    for member in members.iter().filter(|member| !member.is_ready).filter(is_surveyed) {
        if let Some(age) = member.missing_for {
            cases.push(missing(facts, member, age, members, network));
        } else {
            let text =
                format!("{} answers, but is not ready; check its log and its disk", name(member));
            cases.push(
                Case::new(ProblemKind::MemberNotReady, text).about(member.peer.id.to_string()),
            );
        }
    }

    // A player that the voters cannot reach waits for its promotion for good.
    if status.configuration.is_joint() || !facts.is_lobby && is_changing(&status.configuration) {
        let text = "the voters are changing; if this lasts, check the servers that are not ready";
        cases.push(Case::new(ProblemKind::MembersChanging, text.into()));
    }
    cases
}

fn no_leader(facts: &Facts, members: &[MemberReport], network: &Network) -> Case {
    let configuration = &facts.status.configuration;
    let voters = || members.iter().filter(|report| configuration.is_voter(report.peer));
    let all = voters().count();
    let spare = spare(configuration, members, |report| report.missing_for.is_none());

    let mut missing = Vec::new();
    let mut answering = None;
    for voter in voters() {
        let Some(time) = voter.missing_for else { continue };
        missing.push(name_with(voter, time));
        if let Absence::Answers(reason) = absence(voter, network) {
            answering.get_or_insert(answers(voter, &reason));
        }
    }
    missing.sort();

    let names = missing.join(", ");
    let advice = if spare >= 0 || missing.is_empty() {
        "check their logs, their disks and the network".into()
    } else if let Some(advice) = answering {
        format!("missing: {names}; {advice}")
    } else {
        let command = "stop all servers and use `hamok recover` or `hamok restore`";
        let recovery = facts.advice(command, "recover the group");
        format!("missing: {names}; start them, or if their data is lost for good, {recovery}")
    };

    let present = all - missing.len();
    let age = facts.now.saturating_sub(network.own.leaderless_since);
    let text = format!(
        "no leader for {} s: {present} of {all} voters answer, and {} are needed; {advice}{}",
        age.as_secs(),
        present as i64 - spare,
        facts.advice("; see `hamok status ADDRESS`", ""),
    );
    Case::new(ProblemKind::NoLeader, text)
}

fn missing(
    facts: &Facts,
    member: &MemberReport,
    age: Duration,
    members: &[MemberReport],
    network: &Network,
) -> Case {
    let spare = spare(&facts.status.configuration, members, |report| report.is_ready);
    let absence = absence(member, network);

    // The command refuses an address that several members have.
    let is_shared =
        members.iter().any(|report| report.peer != member.peer && report.address == member.address);
    let target = if is_shared { member.peer.id.to_string() } else { name(member) };

    let advice = match &absence {
        Absence::Answers(reason) => answers(member, reason),
        Absence::Silent if spare >= 0 => format!(
            "start it, or if it will never return, remove it{}",
            facts.advice(&format!(" with `hamok members ADDRESS remove {target}`"), "")
        ),
        Absence::Silent | Absence::Unclear => "start it, or check the network to it".into(),
    };
    let text = format!(
        "no server has the seat of {}, and {} more voters may fail; {advice}",
        name_with(member, age),
        spare.max(0)
    );

    // Other advice is logged at once.
    let subject = format!("{} {}", member.peer.id, absence == Absence::Silent);
    Case { age, ..Case::new(ProblemKind::MemberMissing, text).about(subject) }
}

fn absence(member: &MemberReport, network: &Network) -> Absence {
    let own = &network.own;
    let survey = &own.survey;
    if !own.missing_since.contains_key(&member.peer) {
        return Absence::Unclear;
    }
    let Some(address) = &member.address else { return Absence::Silent };

    if survey.count_at(address) > 0 {
        return Absence::Answers("it has other data".into());
    }
    if let Some(failure) = survey.failures.get(address)
        && failure.reason.is_refusal()
    {
        return Absence::Answers(failure.text.clone());
    }

    let has_connected = own.visitors(network.context.now).any(|card| card.address == *address)
        || survey.cards().any(|card| card.profile.contacts.contains(address));
    if has_connected { Absence::Unclear } else { Absence::Silent }
}

fn answers(member: &MemberReport, reason: &str) -> String {
    format!(
        "a process answers at {}, but not as that member ({reason}); check its log",
        name(member)
    )
}

fn spare(
    voters: &Configuration,
    members: &[MemberReport],
    works: fn(&MemberReport) -> bool,
) -> i64 {
    let works = |peer: Peer| members.iter().any(|report| report.peer == peer && works(report));
    spare_voters(voters.old_voters().map(works)).min(spare_voters(voters.new_voters().map(works)))
}

fn name(member: &MemberReport) -> String {
    member.address.clone().unwrap_or_else(|| member.peer.id.to_string())
}

fn name_with(member: &MemberReport, missing_for: Duration) -> String {
    format!("{} (for {} s)", name(member), missing_for.as_secs())
}
