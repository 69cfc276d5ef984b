//! Calls of clients: a request, and how its reply is read.

use crate::setup::parts_of;
use hamok::Cbor;
use hamok::embedding::{Reply, Request, Ticket};
use hamok::results::{ConditionFailed, Fields, Results};
use hamok::{Call, Failure, Field};

use super::result::CallResult;

/// A request, and the type of its result.
#[derive(Clone, Debug)]
pub(crate) struct ClientCall {
    pub(crate) request: Request,
    ticket: AnyTicket,
}

#[derive(Clone, Debug)]
pub(super) enum AnyTicket {
    Value(Ticket<Option<String>>),
    Values(Ticket<Vec<String>>),
    Entries(Ticket<Vec<(String, String)>>),
    Keys(Ticket<Vec<String>>),
    Fields(Ticket<Fields>),
    /// The model has the fields in the order of their names, and a read in that of their writes.
    Instance(Ticket<Fields>),
    Flag(Ticket<bool>),
    Count(Ticket<u64>),
    Nothing(Ticket<()>),
    /// The result is whether all conditions held.
    Transaction(Ticket<Result<Results, ConditionFailed>>),
}

impl ClientCall {
    /// Reads the result from a reply.
    pub(crate) fn redeem(&self, reply: Reply) -> Result<CallResult, Failure> {
        match self.ticket.clone() {
            AnyTicket::Value(ticket) => ticket.redeem(reply).map(CallResult::Value),
            AnyTicket::Values(ticket) => ticket.redeem(reply).map(CallResult::Values),
            AnyTicket::Entries(ticket) => ticket.redeem(reply).map(CallResult::Entries),
            AnyTicket::Keys(ticket) => ticket.redeem(reply).map(CallResult::Keys),
            AnyTicket::Fields(ticket) => {
                entries_of(&ticket.redeem(reply)?).map(CallResult::Entries)
            }
            AnyTicket::Instance(ticket) => {
                let mut entries = entries_of(&ticket.redeem(reply)?)?;
                entries.sort();
                Ok(CallResult::Entries(entries))
            }
            AnyTicket::Flag(ticket) => ticket.redeem(reply).map(CallResult::Flag),
            AnyTicket::Count(ticket) => ticket.redeem(reply).map(CallResult::Count),
            AnyTicket::Nothing(ticket) => ticket.redeem(reply).map(|()| CallResult::Nothing),
            AnyTicket::Transaction(ticket) => {
                ticket.redeem(reply).map(|results| CallResult::Flag(results.is_ok()))
            }
        }
    }
}

/// Returns the call with a ticket of the given type.
pub(super) fn typed<R>(call: Call<R>, ticket: fn(Ticket<R>) -> AnyTicket) -> ClientCall {
    let (request, typed) = parts_of(call);
    ClientCall { request, ticket: ticket(typed) }
}

fn entries_of(fields: &Fields) -> Result<Vec<(String, String)>, Failure> {
    let entry = |name: std::borrow::Cow<'_, str>| {
        let value = fields.get(&Field::<String, Cbor>::named(name.to_string()))?;
        Ok((name.into_owned(), value.unwrap_or_default()))
    };
    fields.names().map(entry).collect()
}
