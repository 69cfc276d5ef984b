//! Connections and lookups, as values. `js/src/node/connections.ts` is the other side.

use hamok_server::internal::socket_owners::{Ends, Sockets, Verdict};
use hamok_server::{Access, Cause, Connection, Input, Lookup, Output};

use crate::error::Error;
use crate::list;
use crate::tasks::Mail;
use crate::value::{Arguments, Value};

/// A frame with the first bytes of a handshake. The command `hamok` reports that it lacks support.
const NO_OPERATORS: &[u8] = b"\0\0\0\x06hamok\x01";

pub(super) fn input(from: &mut Arguments) -> Result<Input, Error> {
    let (kind, number) = (from.text()?, from.number()?);
    let (connection, lookup) = (Connection::new(number), Lookup::new(number));
    Ok(match kind.as_str() {
        "received" => Input::Received(connection, from.bytes()?.into()),
        "sent" => Input::Sent(connection, from.small()?),
        "accepted" => Input::Accepted(connection, from.text()?),
        "opened" => Input::Opened(connection, Access::Member),
        "refused" => Input::Closed(connection, Cause::Refused(from.text()?)),
        "incompatible" => Input::Closed(connection, Cause::Incompatible(from.text()?)),
        "closed" => Input::Closed(connection, Cause::Unreachable(from.text()?)),
        "resolved" => Input::Resolved(lookup, Ok(from.each(Arguments::text)?)),
        "unresolved" => Input::Resolved(lookup, Err(Cause::Unreachable(from.text()?))),
        other => return Err(Error::unknown(other)),
    })
}

/// Passes on an output about the connections of an endpoint. Returns any other output.
pub(super) fn carry_out(endpoint: u64, output: Output, mail: &Mail) -> Option<Output> {
    let send = |output: Value| mail.send(&list!["server", output]);
    let write = |id: Connection, bytes: &[u8]| {
        send(list![endpoint, "write", id.get(), Value::Bytes(bytes.to_vec())]);
    };
    match output {
        Output::Send(id, bytes) => write(id, &bytes),
        Output::Resolve(id, address) => send(list![endpoint, "resolve", id.get(), address]),
        Output::Connect { connection, address, target } => {
            send(list![endpoint, "connect", connection.get(), address, target]);
        }
        Output::Close(id) => send(list![endpoint, "close", id.get()]),
        Output::Operator(id, _) => {
            write(id, NO_OPERATORS);
            send(list![endpoint, "close", id.get()]);
        }
        other => return Some(other),
    }
    None
}

/// Takes the tables of sockets, both addresses, the direction and the user. Returns true, the text of a refusal, or nothing.
pub(crate) fn judge_socket(from: &mut Arguments) -> Result<Value, Error> {
    let tables = from.text()?;
    let (Ok(own), Ok(other)) = (from.text()?.parse(), from.text()?.parse()) else {
        return Ok(Value::Nothing);
    };
    let ends = Ends { own, other, is_outgoing: from.flag() };
    Ok(match Sockets::parse(&tables).judge(ends, from.small()?) {
        Verdict::Trusted => true.into(),
        Verdict::Refused(text) => text.into(),
        Verdict::NotFound => Value::Nothing,
    })
}
