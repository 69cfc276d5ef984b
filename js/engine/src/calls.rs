//! Makes calls from lists of the form `[kind, name, method, ...arguments]`.

use futures_util::future::LocalBoxFuture;
use hamok::embedding::{Incarnation, Peer, Reply, Request};
use hamok::internal::{RoomFor, UncheckedRecord};
use hamok::operating::{Export, Index, MemberChange};
use hamok::results::{ConditionFailed, LockRequest, Results};
use hamok::{Call, Cbor, Collection, Condition, EncodeError, Failure, Ticks, Transaction};
use hamok_app::AppNode;

use crate::error::Error;
use crate::handles::{
    Counters, Data, Emitter, Encoded, Jobs, Leases, Lock, Map, Queue, Record, RemoteMap, Schedule,
    Service,
};
use crate::ranges;
use crate::value::{Arguments, Value};

/// A call with any type of result.
pub(crate) trait AnyCall {
    /// Without a timeout, the call is repeated until its outcome is known.
    fn run(self: Box<Self>, node: AppNode, timeout: Option<Ticks>) -> Running;
    fn add_to(self: Box<Self>, transaction: &mut Transaction) -> Part;
    fn into_request(self: Box<Self>) -> Result<Request, Error>;
}

pub(crate) type Running = LocalBoxFuture<'static, Result<Value, Error>>;
/// Finds the result of one call among those of its transaction.
type Part = Box<dyn FnOnce(&Results) -> Result<Value, Failure>>;
pub(crate) type Made = Result<Box<dyn AnyCall>, Error>;

impl<R: Into<Value> + 'static> AnyCall for Call<R> {
    fn run(self: Box<Self>, node: AppNode, timeout: Option<Ticks>) -> Running {
        run(node, untyped(*self, |result| Ok(result.into())), timeout)
    }

    fn add_to(self: Box<Self>, transaction: &mut Transaction) -> Part {
        let part = transaction.add(*self);
        Box::new(|results| results.get(part).map(Into::into))
    }

    fn into_request(self: Box<Self>) -> Result<Request, Error> {
        Ok(self.into_parts()?.0)
    }
}

/// A call without the type of its result, so that the module has only one copy of the future that runs it.
struct Untyped {
    request: Request,
    redeem: Box<dyn FnOnce(Reply) -> Result<Value, Failure>>,
}

fn untyped<R: 'static>(
    call: Call<R>,
    convert: impl FnOnce(R) -> Result<Value, Failure> + 'static,
) -> Result<Untyped, EncodeError> {
    let (request, ticket) = call.into_parts()?;
    Ok(Untyped { request, redeem: Box::new(move |reply| convert(ticket.redeem(reply)?)) })
}

fn run(node: AppNode, call: Result<Untyped, EncodeError>, timeout: Option<Ticks>) -> Running {
    Box::pin(async move {
        let Untyped { request, redeem } = call?;
        let reply = match timeout {
            Some(timeout) => node.call_raw(request.with_timeout(timeout)).await,
            None => node.retry_raw(request).await,
        };
        let reply = reply?;
        if let Some(error) = reply.uncertain_store_error() {
            return Err(Error::of_uncertain_write(error));
        }
        Ok(redeem(reply)?)
    })
}

/// Its result is a list with those of its calls, or the position of the condition that failed.
struct Committed(Call<Result<Results, ConditionFailed>>, Vec<Part>);

impl AnyCall for Committed {
    fn run(self: Box<Self>, node: AppNode, timeout: Option<Ticks>) -> Running {
        let Self(call, parts) = *self;
        let call = untyped(call, |outcome| match outcome {
            Ok(results) => {
                let values = parts.into_iter().map(|part| part(&results));
                Ok(Value::List(values.collect::<Result<_, _>>()?))
            }
            Err(failed) => Ok(failed.position.into()),
        });
        run(node, call, timeout)
    }

    // The library refuses a transaction within another one.
    fn add_to(self: Box<Self>, transaction: &mut Transaction) -> Part {
        let _ = transaction.add(self.0);
        Box::new(|_| Err(Failure::WrongReply))
    }

    fn into_request(self: Box<Self>) -> Result<Request, Error> {
        Ok(self.0.into_parts()?.0)
    }
}

/// Returns the request that the engine makes for a call.
///
/// # Errors
/// If the list is no call.
pub fn request_of(call: Value) -> Result<Request, Error> {
    call_of(Arguments::of(call)?)?.into_request()
}

pub(crate) fn call_of(mut from: Arguments) -> Made {
    let (kind, name, method) = (from.text()?, from.text()?, from.text()?);
    let (method, from) = (method.as_str(), &mut from);
    match kind.as_str() {
        "map" => on_map(Map::named(name)?, method, from),
        "counters" => on_counters(Counters::named(name)?, method, from),
        "range" => ranges::call(name, method, from),
        "queue" => on_queue(&Queue::named(name)?, method, from),
        "record" => on_record(&Record::named(name)?, method, from),
        "emitter" => on_emitter(&Emitter::named(name)?, method, from),
        "remoteMap" => on_remote_map(RemoteMap::named(name)?, method, from),
        "lock" => on_any(&Lock::named(name)?, method),
        "jobs" => on_jobs(Jobs::named(name)?, method, from),
        "leases" => on_leases(&Leases::named(name)?, method, from),
        "schedule" => on_schedule(&Schedule::named(name)?, method, from),
        _ => on_group(method, from),
    }
}

pub(crate) fn made<R: Into<Value> + 'static>(call: Call<R>) -> Made {
    Ok(Box::new(call))
}

fn on_any(collection: &impl Collection, method: &str) -> Made {
    match method {
        "drop" => made(collection.drop_collection()),
        "dropIfEmpty" => made(collection.drop_if_empty()),
        _ => Err(Error::unknown(method)),
    }
}

/// Takes when the written entries end.
pub(crate) fn with_expiry<V>(
    map: hamok::Map<Data, V, Encoded>,
    from: &mut Arguments,
) -> Result<hamok::Map<Data, V, Encoded>, Error> {
    Ok(match from.optional(Arguments::text)?.as_deref() {
        Some("after") => map.expires_after(from.ticks()?),
        Some("owned") => map.owned(),
        Some("lease") => map.owned_by(from.token()?),
        Some("unchanged") => map.keeps_expiry(),
        _ => map,
    })
}

fn on_counters(map: Counters, method: &str, from: &mut Arguments) -> Made {
    let (map, key, number) = (with_expiry(map, from)?, from.data()?, from.signed()?);
    match method {
        "addInWindow" => made(map.add_in_window(key, number, from.ticks()?)),
        _ => made(map.add_within(key, number, from.signed()?..=from.signed()?)),
    }
}

fn on_map(map: Map, method: &str, from: &mut Arguments) -> Made {
    let map = with_expiry(map, from)?;
    match method {
        "set" => made(map.set(from.data()?, from.data()?)),
        "setLatest" => made(map.set_latest(from.data()?, from.data()?)),
        "setAll" => made(map.set_all(from.each(Arguments::entry)?)),
        "insert" => made(map.insert(from.data()?, from.data()?)),
        "insertAll" => made(map.insert_all(from.each(Arguments::entry)?)),
        "updateIf" => made(map.update_if(from.data()?, from.data()?, from.data()?)),
        "removeAll" => made(map.remove_all(from.each(Arguments::data)?)),
        "removeIf" => made(map.remove_if(from.data()?, from.data()?)),
        "delete" => made(map.delete(from.data()?)),
        "deleteAll" => made(map.delete_all(from.each(Arguments::data)?)),
        "renew" => made(map.renew(from.data()?)),
        "clear" => made(map.clear()),
        "create" => made(map.create(from.each(Arguments::entry)?)),
        "import" => made(map.import(&Export::decode(&from.bytes()?)?, from.flag())?),
        "read" => made(map.read(from.data()?)),
        "readAll" => made(map.read_all(from.each(Arguments::data)?)),
        "readSize" => made(map.read_len()),
        "buildIndex" => made(map.build_index()),
        _ => on_any(&map, method),
    }
}

fn on_queue(queue: &Queue, method: &str, from: &mut Arguments) -> Made {
    match method {
        "push" => made(queue.push_all(from.each(Arguments::data)?)),
        "pop" => made(queue.pop()),
        "popMany" => made(queue.pop_many(from.number()?)),
        "clear" => made(queue.clear()),
        "import" => made(queue.import(&Export::decode(&from.bytes()?)?, from.flag())?),
        "readFront" => made(queue.read_front()),
        "readSize" => made(queue.read_len()),
        _ => on_any(queue, method),
    }
}

fn on_record(record: &Record, method: &str, from: &mut Arguments) -> Made {
    let unchecked: &UncheckedRecord<Cbor> = record;
    match method {
        "set" => made(unchecked.set(&from.field()?, from.data()?)),
        "insert" => made(unchecked.insert(&from.field()?, from.data()?)),
        "updateIf" => made(unchecked.update_if(&from.field()?, from.data()?, from.data()?)),
        "delete" => made(record.delete(&from.field()?)),
        "clear" => made(record.clear()),
        "create" => {
            let fields = from.each(|from| Ok((from.text()?, from.bytes()?)))?;
            made(record.create_encoded(&fields))
        }
        "import" => made(record.import(&Export::decode(&from.bytes()?)?, from.flag())?),
        "read" => made(record.read(&from.field()?)),
        "readAll" => made(record.read_fields(from.each(|from| Ok(from.bytes()?.into()))?)),
        _ => on_any(record, method),
    }
}

fn on_emitter(emitter: &Emitter, method: &str, from: &mut Arguments) -> Made {
    match method {
        "subscribe" => made(emitter.subscribe(&from.text()?, from.data()?)),
        "updateMetadata" => {
            made(emitter.update_metadata(&from.text()?, from.data()?, from.data()?))
        }
        "unsubscribe" => made(emitter.unsubscribe(&from.text()?)),
        "hasSubscribers" => made(emitter.has_subscribers(&from.text()?)),
        "publish" => made(emitter.publish(&from.text()?, from.data()?)),
        "notify" => made(emitter.notify(&from.text()?, from.data()?)),
        "clear" => made(emitter.clear()),
        _ => on_any(emitter, method),
    }
}

fn on_remote_map(map: RemoteMap, method: &str, from: &mut Arguments) -> Made {
    let map = if from.flag() { map.without_events() } else { map };
    match method {
        "set" => made(map.set(from.data()?, from.data()?)),
        "setAll" => made(map.set_all(from.each(Arguments::entry)?)),
        "insert" => made(map.insert(from.data()?, from.data()?)),
        "insertAll" => made(map.insert_all(from.each(Arguments::entry)?)),
        "updateIf" => made(map.update_if(from.data()?, from.data()?, from.data()?)),
        "removeAll" => made(map.remove_all(from.each(Arguments::data)?)),
        "removeIf" => made(map.remove_if(from.data()?, from.data()?)),
        "delete" => made(map.delete(from.data()?)),
        "deleteAll" => made(map.delete_all(from.each(Arguments::data)?)),
        "clear" => made(map.clear()),
        "sync" => made(map.sync()),
        "adopt" => made(map.adopt()),
        "giveUp" => made(map.give_up()),
        "readAll" => made(map.read_all(from.each(Arguments::data)?)),
        "readSize" => made(map.read_len()),
        _ => on_any(&map, method),
    }
}

/// Takes the options of the pushed jobs.
pub(crate) fn with_job_options(mut jobs: Jobs, from: &mut Arguments) -> Result<Jobs, Error> {
    if let Some(delay) = from.optional(Arguments::ticks)? {
        jobs = jobs.with_delay(delay);
    }
    if let Some(priority) = from.optional(Arguments::small)? {
        jobs = jobs.with_priority(priority);
    }
    if let Some(attempts) = from.optional(Arguments::small)? {
        jobs = jobs.with_max_attempts(attempts);
    }
    if let Some(key) = from.optional(Arguments::text)? {
        jobs = jobs.with_ordering_key(&key)?;
    }
    Ok(jobs)
}

fn on_jobs(jobs: Jobs, method: &str, from: &mut Arguments) -> Made {
    match method {
        "push" => {
            let value = from.data()?;
            made(with_job_options(jobs, from)?.push(value))
        }
        "ask" => {
            let value = from.data()?;
            made(Service::new(with_job_options(jobs, from)?).ask(value))
        }
        "request" => {
            let deadline = from.ticks()?;
            let value = from.data()?;
            made(Service::new(with_job_options(jobs, from)?).request(value, deadline))
        }
        "readRequest" => made(Service::new(jobs).read_request(from.token()?, from.ticks()?)),
        "readRoom" => made(jobs.read_room(room_for(from)?)),
        "forget" => made(Service::new(jobs).forget(from.token()?)),
        "answer" => made(Service::new(jobs).complete(from.token()?, from.data()?)),
        "readResult" => made(Service::new(jobs).read_result(from.token()?, from.ticks()?)),
        "complete" => made(jobs.complete(from.token()?)),
        "decline" => made(jobs.decline(from.token()?, &from.text()?)),
        "remove" => made(jobs.remove(from.token()?)),
        "retryFailed" => made(jobs.retry_failed(from.token()?)),
        _ => on_any(&jobs, method),
    }
}

fn room_for(from: &mut Arguments) -> Result<RoomFor, Error> {
    Ok(match from.text()?.as_str() {
        "Ask" => RoomFor::Ask,
        "Request" => RoomFor::Request,
        "OwnResults" => RoomFor::OwnResults,
        "Result" => RoomFor::Result { receipt: from.token()?, bytes: from.number()? },
        "LongWait" => RoomFor::LongWait(from.token()?),
        other => return Err(Error::unknown(other)),
    })
}

fn on_leases(leases: &Leases, method: &str, from: &mut Arguments) -> Made {
    match method {
        "open" => made(leases.open(from.data()?, from.ticks()?)),
        "renew" => made(leases.renew(from.token()?)),
        "end" => made(leases.end(from.token()?)),
        _ => on_any(leases, method),
    }
}

fn on_schedule(schedule: &Schedule, method: &str, from: &mut Arguments) -> Made {
    let calls = |from: &mut Arguments| Ok::<_, Error>(transaction(from)?.0);
    match method {
        "after" => made(schedule.after(from.data()?, from.ticks()?, calls(from)?)),
        "every" => made(schedule.every(from.data()?, from.ticks()?, calls(from)?)),
        "whenProcessEnds" => made(schedule.when_process_ends(from.data()?, calls(from)?)),
        "whenLeaseEnds" => {
            made(schedule.when_lease_ends(from.data()?, from.token()?, calls(from)?))
        }
        "cancel" => made(schedule.cancel(from.data()?)),
        _ => on_any(schedule, method),
    }
}

fn on_group(method: &str, from: &mut Arguments) -> Made {
    match method {
        "transaction" => {
            let (transaction, parts) = transaction(from)?;
            Ok(Box::new(Committed(transaction.commit(), parts)))
        }
        "sync" => made(hamok::sync()),
        "join" => made(hamok::operating::join(from.flag())),
        "setStateLimit" => made(hamok::operating::set_state_limit(Some(from.number()?))),
        "stop" => made(hamok::embedding::stop()),
        "leave" => made(hamok::operating::leave()),
        "transfer" => made(hamok::operating::transfer_leadership(from.optional(Arguments::node)?)),
        "changeMembers" => made(hamok::operating::change_members(from.each(member_change)?)),
        _ => Err(Error::unknown(method)),
    }
}

fn member_change(from: &mut Arguments) -> Result<MemberChange, Error> {
    let mut from = from.list()?;
    let (change, id) = (from.text()?, from.node()?);
    Ok(match change.as_str() {
        "add" => MemberChange::Add {
            peer: Peer { id, incarnation: Incarnation::new(from.number()?) },
            metadata: from.bytes()?.into(),
            voter: from.flag(),
            replaces: from.optional(Arguments::node)?,
        },
        "remove" => MemberChange::Remove(id),
        "promote" => MemberChange::Promote(id),
        "demote" => MemberChange::Demote(id),
        other => return Err(Error::unknown(other)),
    })
}

/// Takes a list of conditions and a list of calls.
fn transaction(from: &mut Arguments) -> Result<(Transaction, Vec<Part>), Error> {
    let mut transaction = Transaction::new();
    from.each(condition)?.into_iter().for_each(|condition| transaction.require(condition));
    let calls = from.each(|from| call_of(from.list()?))?;
    let parts = calls.into_iter().map(|call| call.add_to(&mut transaction)).collect();
    Ok((transaction, parts))
}

fn condition(from: &mut Arguments) -> Result<Condition, Error> {
    let mut from = from.list()?;
    let (kind, name, method) = (from.text()?, from.text()?, from.text()?);
    Ok(match (kind.as_str(), method.as_str()) {
        ("map", "equals") => Map::named(name)?.has(from.data()?, from.data()?),
        ("map", "has") => Map::named(name)?.has_key(from.data()?),
        ("map", "missing") => Map::named(name)?.is_missing(),
        ("map", "lacks") => Map::named(name)?.lacks(from.data()?),
        ("record", "equals") => Record::named(name)?.has(&from.field()?, from.data()?),
        ("record", "has") => Record::named(name)?.has_field(&from.field()?),
        ("record", "lacks") => Record::named(name)?.lacks(&from.field()?),
        ("lock", "missing") => Lock::named(name)?.is_missing(),
        ("lock", "held") => {
            let index = Index::try_from(from.number()?).map_err(|it| Error::invalid(&it))?;
            Lock::named(name)?.is_held_by(LockRequest::at(index))
        }
        ("jobs", "valid") => Jobs::named(name)?.is_valid(from.token()?),
        _ => return Err(Error::unknown(&method)),
    })
}
