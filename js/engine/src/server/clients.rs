//! The frames and the rights of clients, as values. `js/src/node/clients.ts` is the other side.

use std::sync::Arc;
use std::time::Duration;

use hamok::Cbor;
use hamok::clients::{
    AtMost, GatewayInput, GatewayOutput, GatewaySettings, GatewayStatus, ReadLimit, Rights,
};
use hamok::codecs::Codec;
use hamok_server::internal::http::Request;

use crate::calls::{with_expiry, with_job_options};
use crate::error::Error;
use crate::handles::{Counters, Emitter, Jobs, Lock, Map, Queue, Record, RemoteMap, Service};
use crate::list;
use crate::tasks::Mail;
use crate::value::{Arguments, Value};

/// Takes the settings in the order of `js/src/node/config.ts`.
pub(super) fn settings(from: &mut Arguments) -> Result<GatewaySettings, Error> {
    let (mut from, mut it) = (from.list()?, GatewaySettings::default());
    it.lease_time = from.optional(time)?.unwrap_or(it.lease_time);
    it.max_clients = from.optional(Arguments::small)?.unwrap_or(it.max_clients);
    for limit in [&mut it.max_waiting_bytes, &mut it.max_total_waiting_bytes] {
        *limit = from.optional(Arguments::number)?.unwrap_or(*limit);
    }
    Ok(it)
}

pub(super) fn input(from: &mut Arguments, mail: &Mail) -> Result<GatewayInput, Error> {
    Ok(match from.text()?.as_str() {
        "received" => GatewayInput::Received(from.number()?, from.bytes()?.into()),
        "sent" => GatewayInput::Sent(from.number()?),
        "opened" => GatewayInput::Opened(from.number()?),
        "closed" => GatewayInput::Closed(from.number()?),
        "probed" => GatewayInput::Probed(from.number()?),
        "failed" => GatewayInput::HandshakeFailed(from.number()?, from.text()?),
        "disconnect" => GatewayInput::Disconnect(from.text()?),
        "unavailable" => GatewayInput::CheckUnavailable(from.number()?),
        "authenticated" => {
            let id = from.number()?;
            let rights = from.optional(Arguments::list)?.map(|from| rights(id, from)).transpose();
            // The gateway needs a result for each check, so invalid rights refuse the token.
            let rights = rights.unwrap_or_else(|error| {
                send(mail, list!["invalid", id, error]);
                None
            });
            GatewayInput::Authenticated(id, rights)
        }
        other => return Err(Error::unknown(other)),
    })
}

pub(super) fn carry_out(output: GatewayOutput, mail: &Mail) {
    let output = match output {
        GatewayOutput::Send(id, frame) => list!["send", id, Value::Bytes(frame.to_vec())],
        GatewayOutput::Close(id, _) => list!["close", id],
        GatewayOutput::Authenticate(id, token) => list!["authenticate", id, token],
        GatewayOutput::CancelCheck(id) => list!["cancel", id],
        GatewayOutput::Limit(id, limit) => list!["limit", id, describe_limit(limit)],
        GatewayOutput::Notice(id, notice) => list!["notice", id, notice.to_string()],
        GatewayOutput::Readiness(id, is_ready) => list!["readiness", id, is_ready],
        _ => return,
    };
    send(mail, output);
}

pub(crate) fn describe_limit(limit: ReadLimit) -> Value {
    list![limit.frame_bytes, limit.unanswered_bytes, limit.other_messages]
}

/// Takes the arguments of [`Request::parse`].
pub(crate) fn parse_request(from: &mut Arguments) -> Result<Value, Error> {
    Ok(match Request::parse(&from.bytes()?, from.small()?) {
        None => Value::Nothing,
        Some(Request::Upgrade { key, length }) => list!["upgrade", key, length],
        Some(Request::Probe(probe)) => list!["probe", probe.response(true), probe.response(false)],
        Some(Request::Invalid { reason, response }) => list!["invalid", reason, response],
    })
}

pub(super) fn describe_status(status: GatewayStatus) -> Value {
    Value::list([
        ("connections", status.clients),
        ("leases", status.leases),
        ("follows", status.follows),
        ("waitingBytes", status.waiting_bytes),
        ("calls", status.calls),
        ("reloads", status.reloads),
        ("tooSlow", status.too_slow),
        ("unauthorized", status.unauthorized),
        ("denied", status.denied),
    ])
}

fn send(mail: &Mail, output: Value) {
    mail.send(&list!["server", list!["client", output]]);
}

fn time(from: &mut Arguments) -> Result<Duration, Error> {
    from.number().map(Duration::from_millis)
}

/// Takes the rights of a connection, in the order of `js/src/node/rights.ts`.
fn rights(connection: u64, mut from: Arguments) -> Result<Rights, Error> {
    let (user, is_trusted) = (from.text()?, from.flag());
    let rights = if is_trusted { Rights::trusted(&user) } else { Rights::user(&user) };
    let (validity, given) = (time(&mut from)?, from.each(|it| it.optional(Arguments::small))?);
    let mut rights = rights.valid_for(validity).configure(|it| {
        let (connections, follows, rate) = (&mut it.connections, &mut it.follows, &mut it.rate);
        let limits = [connections, follows, rate, &mut it.call_bytes, &mut it.waiting_bytes];
        limits.into_iter().zip(given).for_each(|(limit, given)| *limit = given.unwrap_or(*limit));
    });
    for mut from in from.each(Arguments::list)? {
        let position: usize = from.small()?;
        let check = |is_key| Arc::new(move |it: &[u8]| has_type(connection, position, is_key, it));
        let prefix = from.bytes()?.into();
        rights = grant(rights, &mut from)?.with_types(prefix, check(true), check(false));
    }
    Ok(rights)
}

fn grant(rights: Rights, from: &mut Arguments) -> Result<Rights, Error> {
    let (right, kind, name) = (from.text()?, from.text()?, from.text()?);
    let at_most = AtMost(from.number()?);
    Ok(match (right.as_str(), kind.as_str()) {
        ("read", "map") => rights.read(&Map::named(name)?),
        ("read", "queue") => rights.read(&Queue::named(name)?),
        ("read", "record") => rights.read(&Record::named(name)?),
        ("read", "emitter") => rights.read(&Emitter::named(name)?),
        ("read", "remoteMap") => rights.read(&RemoteMap::named(name)?),
        ("read", "lock") => rights.read(&Lock::named(name)?),
        ("read", "jobs") => rights.read(&Jobs::named(name)?),
        ("write", "map") => rights.write(&with_expiry(Map::named(name)?, from)?, at_most),
        ("add", "map") => rights.add(&with_expiry(Counters::named(name)?, from)?, at_most),
        ("push", "queue") => rights.push(&Queue::named(name)?, at_most),
        ("push", "jobs") => rights.push(&with_job_options(Jobs::named(name)?, from)?, at_most),
        ("request", "jobs") => {
            rights.request(&Service::new(with_job_options(Jobs::named(name)?, from)?), at_most)
        }
        ("pop", "queue") => rights.pop(&Queue::named(name)?),
        ("publish", "emitter") => rights.publish(&Emitter::named(name)?),
        ("lock", "lock") => rights.lock(&Lock::named(name)?.with_permits(from.small()?), at_most),
        ("work", "jobs") => rights.work(&Jobs::named(name)?, at_most),
        _ => return Err(Error::invalid(&format_args!("no right can {right} the {kind} {name:?}"))),
    })
}

/// Returns whether a key or a value has the type that TypeScript has declared for a right of a connection.
fn has_type(connection: u64, right: usize, is_key: bool, bytes: &[u8]) -> bool {
    <Cbor as Codec<u8>>::is_safe_to_decode(bytes)
        && accepts(connection as f64, right, is_key, bytes.as_ptr(), bytes.len())
}

#[cfg(target_family = "wasm")]
#[expect(unsafe_code, reason = "only to name the symbol")]
#[link(wasm_import_module = "hamok")]
unsafe extern "C" {
    /// It only reads the bytes, and never throws.
    safe fn accepts(connection: f64, right: usize, is_key: bool, at: *const u8, len: usize)
    -> bool;
}

/// A native program has no declared types.
#[cfg(not(target_family = "wasm"))]
fn accepts(_: f64, _: usize, _: bool, _: *const u8, _: usize) -> bool {
    false
}
