//! Local reads, from lists of the form `[kind, name, method, ...arguments]`.

use hamok::embedding::Stored;
use hamok::internal::{Entry, EntryContent};
use hamok::operating::{Export, Membership, Role, Status};
use hamok::{Node, ValueError, ViewError};

use crate::error::{Error, describe};
use crate::handles::{ANY_FIELD, Data, Emitter, Jobs, Leases, Lock, Map, Queue, Record, Schedule};
use crate::value::{Arguments, Value};
use crate::{list, ranges};

pub(crate) fn read(node: &Node, from: &mut Arguments) -> Result<Value, Error> {
    let (kind, name, method) = (from.text()?, from.text()?, from.text()?);
    let map = |name| Ok::<_, Error>(node.map(&Map::named(name)?));
    let queue = |name| Ok::<_, Error>(node.queue(&Queue::named(name)?));
    let record = |name| Ok::<_, Error>(node.record(&Record::named(name)?));
    Ok(match (kind.as_str(), method.as_str()) {
        (_, "applied") => node.status().applied.into(),
        ("range", _) => ranges::read(node, name, &method, from)?,
        ("map", "get") => map(name)?.get(from.data()?)?.into(),
        ("map", "has") => map(name)?.contains_key(from.data()?)?.into(),
        ("map", "size") => map(name)?.len().into(),
        ("map", "keys") => all(map(name)?.keys())?,
        ("map", "entries") => all(map(name)?.iter())?,
        ("map", "timeLeft") => map(name)?.time_left(from.data()?)?.into(),
        ("map", "export") => exported(map(name)?.export())?,
        ("queue", "peek") => queue(name)?.peek()?.into(),
        ("queue", "size") => queue(name)?.len().into(),
        ("queue", "values") => all(queue(name)?.iter())?,
        ("queue", "export") => exported(queue(name)?.export())?,
        ("record", "get") => record(name)?.get(&from.field()?)?.into(),
        ("record", "entries") => {
            let entries = record(name)?.iter();
            all(entries.map(|(field, value)| Ok((field, ANY_FIELD.decode(&value)?))))?
        }
        ("record", "export") => exported(record(name)?.export())?,
        ("emitter", "subscriptions") => {
            let subscriptions = node.emitter(&Emitter::named(name)?).subscriptions();
            all(subscriptions.map(|it| it.map(|(event, node, data)| list![event, node, data])))?
        }
        ("lock", "holders") => {
            let holders = node.lock(&Lock::named(name)?).holders();
            all(holders.map(|it| it.map(|holder| (holder.owner.peer.id, holder.value))))?
        }
        ("lock", "waiting") => node.lock(&Lock::named(name)?).waiting().into(),
        ("jobs", "get") => node.jobs(&Jobs::named(name)?).get(from.token()?).into(),
        ("jobs", "all") => Value::list(node.jobs(&Jobs::named(name)?).iter()),
        ("jobs", "counts") => {
            let counts = node.jobs(&Jobs::named(name)?).counts();
            list![counts.ready, counts.delayed, counts.blocked, counts.claimed, counts.failed]
        }
        ("leases", "get") => node.leases(&Leases::named(name)?).get(from.token()?)?.into(),
        ("leases", "entries") => all(node.leases(&Leases::named(name)?).iter())?,
        ("schedule", "has") => {
            node.schedule(&Schedule::named(name)?).contains_key(from.data()?)?.into()
        }
        ("schedule", "keys") => all(node.schedule(&Schedule::named(name)?).keys())?,
        _ => return Err(Error::unknown(&method)),
    })
}

fn all<T: Into<Value>>(items: impl Iterator<Item = Result<T, ValueError>>) -> Result<Value, Error> {
    Ok(Value::List(items.map(|item| item.map(Into::into)).collect::<Result<_, _>>()?))
}

fn exported(export: Result<Export, ViewError>) -> Result<Value, Error> {
    Ok(Data(export?.encode()).into())
}

/// Returns the fields of `HamokStatus`, each as its name and its value.
pub(crate) fn status(status: &Status) -> Value {
    let membership = match status.membership {
        Membership::NoGroup => "none",
        Membership::Voter => "voter",
        Membership::Learner => "learner",
        Membership::Removed => "removed",
        Membership::OutOfService => "out-of-service",
        _ => "joining",
    };
    let members = status.configuration.members().map(|(peer, member)| {
        let (incarnation, is_voter) = (peer.incarnation, status.configuration.is_voter(peer));
        list![peer.id, Value::id(incarnation.get()), is_voter, &member.metadata]
    });
    let fields: [(&str, Value); 25] = [
        ("peerId", status.identity.peer.id.into()),
        ("incarnation", Value::id(status.identity.peer.incarnation.get())),
        ("starts", status.identity.life.number().into()),
        ("groupId", status.group.map(|group| Value::id(group.get())).into()),
        ("role", role(status.role).into()),
        ("term", status.term.get().into()),
        ("leaderId", status.leader.into()),
        ("membership", membership.into()),
        ("members", Value::list(members)),
        ("lastIndex", status.last.index.into()),
        ("lastTerm", status.last.term.get().into()),
        ("durableIndex", status.durable.into()),
        ("commitIndex", status.committed.into()),
        ("appliedIndex", status.applied.into()),
        ("ready", status.ready.into()),
        ("halted", status.halted.into()),
        ("formatVersion", u32::from(status.version).into()),
        ("schemaVersion", status.schema_version.into()),
        ("stateLimitInBytes", status.load.state_limit.into()),
        ("clientResultsInBytes", status.load.client_result_bytes.into()),
        ("dataInBytes", status.load.data_bytes.into()),
        ("jobResultsInBytes", status.load.job_result_bytes.into()),
        ("requestsExpired", status.counters.requests_expired.into()),
        ("digest", Value::id(status.digest)),
        ("problem", status.problem.as_ref().map(describe).into()),
    ];
    Value::list(fields)
}

pub(crate) fn role(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::PreCandidate | Role::Candidate => "candidate",
    }
}

/// Returns the index, the term and the kind of each entry in the content of a storage.
///
/// # Errors
/// If the content is damaged.
pub fn log_entries(mut from: Arguments) -> Result<Value, Error> {
    let kind = |entry: &Entry| match entry.content() {
        Some(EntryContent::Call { .. }) => "call",
        _ if entry.configuration().is_some() => "members",
        _ => "internal",
    };
    let describe = |entry: &Entry| list![entry.id().index, entry.id().term.get(), kind(entry)];
    Ok(Value::list(Stored::decode(&from.bytes()?)?.entries().iter().map(describe)))
}
