//! `members` and `transfer`.

use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::admin::{
    AdminError, Client, GroupStatus, Health, MemberAction, MemberState, MemberStatus, Rejection,
};
use pollster::block_on;
use serde_json::json;

use crate::arguments::{Change, Server};
use crate::connect::client;
use crate::console::{Console, list};
use crate::exit::{Code, Result};
use crate::status::{POLL_INTERVAL, leader, show};

const ELECTION_TIME: Duration = Duration::from_secs(5);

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
    if matches!(action, MemberAction::RemoveDead | MemberAction::RemoveAlive)
        && let Some(version) = version_without(&status, member)
    {
        console.note(format!(
            "The group then switches to format version {version}. That cannot be undone."
        ));
    }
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

/// Returns the later format version that all other members allow, if there is one.
fn version_without(status: &GroupStatus, removed: &MemberStatus) -> Option<u8> {
    let newest = |member: &MemberStatus| {
        let (_, release) = status.releases.iter().find(|(id, _)| *id == member.id)?;
        Some(release.newest_version)
    };
    let lowest =
        status.members.iter().filter(|member| member.id != removed.id).map(newest).min()?;
    lowest.filter(|version| *version > status.format_version)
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
        let text = "the group needs a leader and a majority for this; `hamok status ADDRESS` shows what to do";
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
            let has_host = |it: &String| it.rsplit_once(':').is_some_and(|(host, _)| host == name);
            let advice = match status.members.iter().map(MemberStatus::name).find(has_host) {
                Some(address) => format!("an address needs its port, such as {address}"),
                None => "`hamok members ADDRESS` lists them".into(),
            };
            Err(Code::Refused.with(format!("{name} is not a member; {advice}")))
        }
    }
}
