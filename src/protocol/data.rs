//! Commands, queries, results and changes in frames.
//!
//! Each variant is listed, so a new one does not compile until it has an encoding. A client cannot name the
//! process that owns something, or its user: its gateway inserts those.

use alloc::string::String;
use alloc::vec::Vec;

use super::cbor::{
    Items, Via, Wire, begin_array, begin_variant, parts_of, put_bytes, put_split_shape,
};
use super::details::Detail;
use crate::collections::jobs::details::JobDetail;
use crate::collections::jobs::held::{HeldClaim, HeldJob};
use crate::collections::lock::state::HeldRequest;
use crate::commands::{
    Answer, AnswerData, Boundary, Change, ChangeKind, CollectionCommand, CollectionKind,
    ConditionKind, Contents, EmitterChange, EmitterQuery, EntryChange, Expiry, JobClaim,
    JobFailure, JobId, JobOptions, JobReceipt, JobState, JobTicket, JobsChange, JobsCommand,
    KeyRange, KeySpan, LeaseChange, LeaseCommand, LockChange, LockCommand, MapCommand, MapQuery,
    NamedCondition, Origin, PrefixCommand, ProcessCommand, Pusher, Query, QueueChange,
    QueueCommand, QueueQuery, RangeQuery, RecordCommand, RecordQuery, Refusal, RemoteAnswer,
    RemoteCommand, RemoteOperation, RemoteOutcome, RemoteQuery, ResultQuery, RoomFor,
    ScheduleChange, ScheduleCommand, ScheduleFailure, StoreError, TransactionCommand, Window,
};
use crate::interface::{
    CommandId, Denial, Emission, Follow, NotExecuted, Outcome, Publish, RemoteRead, Unknown,
};
use crate::types::{
    Bytes, GroupId, Identity, Incarnation, Index, Lease, Life, List, Malformed, NodeId, Owner,
    Peer, Sequence, SessionId, Ticks,
};

/// The commands of a scheduled transaction, which the log contains as bytes.
struct Scheduled;

/// The results of a transaction, which a session stores as bytes.
struct Results;

values! {
    Index: |it, out| it.get().put(out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    Sequence: |it, out| it.get().put(out), |items| u64::take(items)?.try_into().map_err(|_| Malformed);
    SessionId: |it, out| it.opened_at().put(out), |items| Index::take(items).map(Self::new);
    GroupId: |it, out| it.get().put(out), |items| u64::take(items).map(Self::new);
    NodeId: |it, out| it.get().put(out), |items| u64::take(items).map(Self::new);
    Incarnation: |it, out| it.get().put(out), |items| u64::take(items).map(Self::new);
    Ticks: |it, out| it.get().put(out), |items| u64::take(items).map(Self::new);
    JobId: |it, out| it.0.put(out), |items| u64::take(items).map(Self);
    JobClaim: |it, out| it.0.put(out), |items| Index::take(items).map(Self);
    JobTicket: |it, out| put_bytes(&it.to_bytes(), out), |items| Self::from_bytes(&Bytes::take(items)?).ok_or(Malformed);
    ResultQuery: |it, out| (it.ticket, it.wait).put(out),
        |items| Wire::take(items).map(|(ticket, wait)| Self { ticket, wait, user: None });
    Answer: |it, out| it.0.put(out), |items| AnswerData::take(items).map(Self);
    StoreError: |it, out| String::from(it.as_str()).put(out), |items| items.decode().map(Self::new);
    Life: |it, out| (it.number(), it.mark()).put(out),
        |items| Wire::take(items).map(|(number, mark)| Self::new(number).with_mark(mark));
}

structs! {
    Peer { id, incarnation }
    Identity { peer, life }
    Lease { opened_at, mark }
    CommandId { session, sequence, answered_below }
    Follow { name, prefix, ?bounds }
    KeySpan { start, end }
    JobOptions { delay, priority, max_attempts, ordering_key }
    JobReceipt { claim, job }
    TransactionCommand { conditions, commands }
    NamedCondition { name, kind, condition }
    KeyRange { start, end, is_reversed }
    RangeQuery { range, window }
    RemoteRead { map, query, ordered }
    Publish { emitter, event, payload, answered; waiting_bytes }
    Emission { emitter, event, payload, from, ?shape }
    HeldRequest { request, value, granted_at }
    HeldClaim { claim, jobs }
    HeldJob { id, value, attempts, deadline, ?origin }
    JobDetail { value, shape, attempts, state, deadline, ?origin }
    Origin { pusher, asked_at }
}

// Commands.
enums! {
    CollectionKind { Map, Queue, Record, Emitter, RemoteMap, Lock, Jobs, Schedule, Leases }
    CollectionCommand {
        Map(command), ExpiringMap { expiry, command }, Prefix(command), Queue(command), Record(command),
        RemoteMap(command), Lock { command; owner }, Jobs(command), Schedule(command), Lease(command),
        Create(contents), Import { contents, events }, Drop(kind), DropIfEmpty(kind), Clear(kind), ForgetShape(kind);
        except Self::Emitter { .. }
    }
    Contents { Map(entries), ExpiringMap(entries), Queue(values), Record(fields) }
    Expiry { Never, Unchanged, After(ticks), WithOwner(lease) }
    Owner { Lease(lease); except Self::Process(_) }
    MapCommand {
        Set(entries), Insert(entries), UpdateIf { entry, expected }, UpdateIfVersion { entry, version },
        Remove(keys), RemoveIf(entry), Delete(keys), Clear, Renew(key), Add { key, number, limits },
        AddCbor { key, number, limits }
    }
    PrefixCommand { BuildIndex, Delete { prefix, limit } }
    QueueCommand { Push(values), Pop(count), Clear }
    RecordCommand { Set(field), Insert(fields), UpdateIf { fields, expected }, Delete { field }, Clear }
    RemoteCommand { Run { operation, events }, Adopt, GiveUp }
    RemoteOperation {
        Set(entries), Insert(entries), UpdateIf { key, value, expected }, Remove(keys),
        RemoveIf { key, expected }, Delete(keys), Clear, Adopt
    }
    LockCommand { Acquire { value, waits, permits }, Release { request } }
    JobsCommand {
        Push { value, options }, Claim { limit, ticks, waits; owner }, Release(claim), Complete(receipt),
        Retry { receipt, delay, reason }, Extend { receipt, ticks }, Remove(job), RetryFailed(job),
        Ask { value, options; pusher }, Answer { receipt, result },
        Request { value, options, deadline; pusher }, Forget { ticket; pusher }, Decline { receipt, reason };
        except Self::PushAs { .. }
    }
    ScheduleCommand { Set { key, expiry, period, transaction as Scheduled }, Cancel(key) }
    LeaseCommand { Open { value, time; mark }, End(lease) }
    ProcessCommand { End, RemoveEntries }
    ConditionKind {
        Contains(entry), ContainsEither { entry, other_form }, Lacks(key), HasKey(key), Within { key, limits },
        Held(request), Claimed(receipt), Exists(exists), HasContents, WithinCbor { key, limits }
    }
}

// Reads.
enums! {
    Query {
        Nothing, Map { name, query }, Queue { name, query }, Record { name, query }, Emitter { name, query },
        Lease { name, lease }, Usable { name, kind }, JobResult { name, query }, JobRoom { name, subject; pusher }
    }
    RoomFor { Ask, Request, OwnResults, Result { receipt, bytes }, LongWait(receipt) }
    MapQuery { Get(keys), Len, Range(query), TimeLeft(key) }
    Boundary { Before(prefix), After(prefix) }
    Window { From { rank, limit }, After { key, limit }, Around { key, distance } }
    QueueQuery { Front, Len }
    RecordQuery { Get(names) }
    EmitterQuery { HasSubscribers(event) }
    RemoteQuery { Get(keys), Len, Keys { cursor, limit }, Entries { cursor, limit } }
}

// Results.
enums! {
    Outcome {
        Done { index, answer }, Refused { index, reason }, NotExecuted(reason), Unknown(reason);
        except Self::Partial { .. }
    }
    AnswerData {
        Nothing, Entries(entries), Keys(keys), Flag(flag), Count(count), Session(session), Values(values),
        Index(index), Remote(outcome), Delivered { received, unanswered }, Results(results as Results),
        ConditionFailed(position)
    }
    RemoteOutcome { Done(answer), Failed(error) }
    RemoteAnswer {
        Nothing, Values(values), Flags(flags), Count(count), Keys { keys, next }, Entries { entries, next },
        TooLarge { bytes };
        except Self::Uncertain(_)
    }
    Refusal {
        OutsideWindow { window }, WrongKind { actual }, NotAMember, RemoteQueueFull { operations },
        OperationsQueued { operations }, LockHeld, OtherPermits { actual }, NotTransactional, ScheduleFull,
        OtherShape, ProcessEnded, LeaseEnded, TooManyLeases, LeasesOpen, NoIndex, StateFull { limit }, ReservedName,
        ResultsFull { limit }, TooManyRequests, OtherKeys
    }
    NotExecuted {
        NoGroup, NoLeader, TimedOut, Busy, Halted, Closed, Stopped, TooManyItems { count, limit },
        StoreUnavailable, TooLarge { bytes, limit }, DiskStalled, Removed, GroupTooOld { version, needed },
        CodecPanicked, Cancelled, NotForClients, Denied(reason);
        except Self::Declined(_) | Self::Replaced | Self::ClientRefused | Self::UserChanged | Self::UpdateStalled(_)
    }
    Denial { NoRight, WrongType, Full { limit }, NoIndex, TooFast, TooMany }
    Unknown {
        TimedOut, SessionExpired, ResultUnavailable, Closed, Stopped, Cancelled;
        except Self::ClientRefused | Self::UserChanged
    }
}

// Changes.
enums! {
    ChangeKind {
        Map(change), Expired(entry), Queue(change), Record(change), Emitter(change),
        RemoteMap { operation, change }, RemoteFailed { operation, error }, Lock(change), Jobs(change),
        Schedule(change), Lease(change), Dropped(kind)
    }
    EntryChange { Insert(entry), Update { old, new }, Remove(entry), Clear }
    QueueChange { Add { value }, Remove { value }, NotEmpty, Empty, Clear }
    EmitterChange {
        Subscribed { event, subscriber, metadata }, Unsubscribed { event, subscriber, metadata },
        MetadataUpdated { event, subscriber, old, new }
    }
    LockChange { Acquired { request, owner, value }, Released { request, owner, value } }
    JobsChange {
        Pushed { job, value }, Claimed { claim, owner, jobs }, Completed { job }, Released { claim },
        Returned { job, failure }, Failed { job, value, failure }, Retried { job }, Removed { job }
    }
    JobFailure { Reported(reason), TimedOut, ProcessEnded }
    ScheduleChange { Executed { key }, Failed { key, failure } }
    ScheduleFailure { Condition { position }, Refused(reason) }
    LeaseChange { Opened { lease, value }, Ended { lease, value } }
}

// Details.
enums! {
    Detail {
        Begin, Continued, Emptied(kind), Job(id, job), Claim(claim, owner, jobs), Request(request, owner),
        Scheduled { key, exists, ?shape }, LeaseEnded(lease), Subscription(event, subscriber, metadata),
        Progress(executed, queued), Expires(key, deadline), Owned(key, process)
    }
    Pusher { Unknown, Trusted { user }, Limited { user } }
    JobState { Ready, Delayed, Blocked, Claimed(claim), Failed(failure) }
}

// Clients of 0.1.6 compare the whole text of a shape. So its parts are a further element, which they ignore.
impl Wire for Change {
    fn put(&self, out: &mut Vec<u8>) {
        let parts = parts_of(self.shape.as_ref());
        begin_array(4 + usize::from(parts.is_some()), out);
        self.index.put(out);
        self.name.put(out);
        self.kind.put(out);
        put_split_shape(self.shape.as_ref(), out);
    }

    fn take(items: &mut Items<'_>) -> Result<Self, Malformed> {
        let mut fields = items.begin_array()?;
        let change = Self {
            index: take_field!(items, fields, index),
            name: take_field!(items, fields, name),
            kind: take_field!(items, fields, kind),
            shape: items.split_shape(&mut fields)?,
        };
        items.end_array(fields).map(|()| change)
    }
}

impl Via<Bytes> for Scheduled {
    fn put(transaction: &Bytes, out: &mut Vec<u8>) {
        TransactionCommand::decode(transaction).put(out);
    }

    fn take(items: &mut Items<'_>) -> Result<Bytes, Malformed> {
        Ok(TransactionCommand::take(items)?.encode())
    }
}

impl Via<List<Bytes>> for Results {
    fn put(results: &List<Bytes>, out: &mut Vec<u8>) {
        begin_array(results.len(), out);
        results.iter().for_each(|result| AnswerData::decode(result).put(out));
    }

    fn take(items: &mut Items<'_>) -> Result<List<Bytes>, Malformed> {
        Ok(Vec::<AnswerData>::take(items)?.iter().map(AnswerData::encode).collect())
    }
}
