//! `status`, `members` and `transfer`.

use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::admin::{
    AdminError, Client, GroupStatus, Health, MemberAction, MemberState, MemberStatus, Rejection,
};
use pollster::block_on;
use serde_json::{Value, json};

use crate::arguments::{Access, Change, Server, is_address};
use crate::console::{Console, list, table};
use crate::exit::{Code, Failure, Result};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const ELECTION_TIME: Duration = Duration::from_secs(5);

pub(crate) fn client(address: &str, access: &Access) -> Result<Client> {
    if !is_address(address) {
        return Err(
            Code::Usage.with(format!("{address:?} is not an address, such as 127.0.0.1:7401"))
        );
    }
    let client = access.cluster.iter().fold(block_on(Client::new(address))?, Client::cluster);
    match (&access.ca, &access.cert, &access.key) {
        (None, None, None) => Ok(client),
        (Some(ca), Some(cert), Some(key)) => Ok(client.tls(crate::tls::load(ca, cert, key)?)),
        _ => Err(Code::Usage.with("TLS needs all of --ca, --cert and --key")),
    }
}

pub(crate) fn status(console: Console, server: &Server, wait: u64, voters: usize) -> Result {
    let (client, begun) = (client(&server.address, &server.access)?, Instant::now());
    loop {
        let result = block_on(client.status()).map_err(Failure::from);
        let code = result.as_ref().map_or_else(|it| it.code, |status| health(status, voters).0);
        if !matches!(code, Code::Degraded | Code::Unavailable) || begun.elapsed().as_secs() >= wait
        {
            return show(console, &result?, voters).map(|_| code);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

pub(crate) fn members(console: Console, server: &Server, change: Option<Change>) -> Result {
    let client = client(&server.address, &server.access)?;
    let status = if change.is_some() { settled(&client)? } else { block_on(client.status())? };
    let (name, action, verb) = match change {
        None => return show(console, &status, 1),
        Some(Change::Remove { member, alive: false }) => {
            (member, MemberAction::RemoveDead, "remove")
        }
        Some(Change::Remove { member, alive: true }) => {
            (member, MemberAction::RemoveAlive, "remove")
        }
        Some(Change::Promote { member }) => (member, MemberAction::Promote, "promote"),
        Some(Change::Demote { member }) => (member, MemberAction::Demote, "demote"),
    };
    let member = find(&status, &name)?;
    let may_fail = status.may_fail_with(member.id, action == MemberAction::Promote);
    console.note(format!(
        "This will {verb} {} ({}). Voters that may fail: {} now, {} afterwards.",
        member.name(),
        member.state.as_str(),
        status.may_fail.max(0),
        may_fail.max(0),
    ));
    if may_fail < 0 {
        return Err(Code::Refused.with("the working voters would not be a majority"));
    }
    if action == MemberAction::RemoveDead && member.state != MemberState::Missing {
        return Err(AdminError::from(Rejection::MemberIsAlive(member.id)).into());
    }
    if action == MemberAction::Promote {
        require_present(member)?;
    } else {
        console.confirm("Continue?")?;
    }
    block_on(client.change_member(member.id, action))?;
    console.result(
        "Done.",
        &json!({ "action": verb, "id": member.id.to_string(), "may_fail": may_fail }),
    )
}

pub(crate) fn transfer(console: Console, server: &Server, to: Option<&str>) -> Result {
    let client = client(&server.address, &server.access)?;
    let status = settled(&client)?;
    let target = to.map(|name| find(&status, name)).transpose()?;
    target.map(require_present).transpose()?;
    console
        .note(format!("Transferring leadership to {}.", to.unwrap_or("the most up-to-date voter")));
    block_on(client.transfer(target.map(|member| member.id)))?;
    let result = json!({ "leader": leader(&block_on(client.status())?) });
    console.result(list(&["leader"], &result).trim_end(), &result)
}

/// A transfer to a missing member pauses all writes until its timeout. A promotion adds a dead voter.
fn require_present(member: &MemberStatus) -> Result<()> {
    if member.state == MemberState::Missing {
        return Err(Code::Refused.with(format!("{} is missing; start it first", member.name())));
    }
    Ok(())
}

/// Returns the status after the election that the stop of a server may have caused.
fn settled(client: &Client) -> Result<GroupStatus> {
    let begun = Instant::now();
    loop {
        let status = block_on(client.status())?;
        let is_electing = status.voters().any(|voter| voter.state == MemberState::NotReady);
        if !is_electing || begun.elapsed() > ELECTION_TIME {
            return Ok(status);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the member that a change is about.
fn find<'a>(status: &'a GroupStatus, name: &str) -> Result<&'a MemberStatus> {
    if status.health() == Health::Unavailable {
        let text =
            "the group needs a leader and a majority for this; `hamok status` shows what to do";
        return Err(Code::Unavailable.with(text));
    }
    let mut found =
        status.members.iter().filter(|it| it.name() == name || it.id.to_string() == name);
    match found.next() {
        Some(member) if found.all(|other| other.id == member.id) => Ok(member),
        Some(_) => {
            Err(Code::Refused.with(format!("several members have the address {name}; pass an id")))
        }
        None => {
            Err(Code::Refused.with(format!("{name} is not a member; `hamok members` lists them")))
        }
    }
}

fn health(status: &GroupStatus, voters: usize) -> (Code, &'static str) {
    match status.health() {
        Health::Healthy if status.voters().count() >= voters => (Code::Done, "healthy"),
        Health::Healthy | Health::Degraded => (Code::Degraded, "degraded"),
        Health::Unavailable => (Code::Unavailable, "unavailable"),
    }
}

fn leader(status: &GroupStatus) -> Option<String> {
    status.members.iter().find(|member| Some(member.id) == status.leader).map(MemberStatus::name)
}

fn show(console: Console, status: &GroupStatus, voters: usize) -> Result {
    let members = status.members.iter().map(|member| {
        json!({
            "id": member.id.to_string(),
            "address": member.address,
            "role": if member.is_voter { "voter" } else { "learner" },
            "state": member.state.as_str(),
            "lag": member.lag,
            "missing_seconds": member.missing_for.map(|time| time.as_secs()),
        })
    });
    let members: Vec<Value> = members.collect();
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
        "members": members,
    });
    let columns = ["address", "role", "state", "lag", "missing_seconds", "id"];
    console.result(format!("{}\n{}", list(FIELDS, &all), table(&columns, &members)), &all)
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
    "problem",
];
