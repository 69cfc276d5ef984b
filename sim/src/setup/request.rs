//! Requests made from typed calls. The arguments of the simulator's own calls can always be
//! encoded.

use hamok::Call;
use hamok::embedding::{Request, Ticket};

/// The request of a call, and the ticket for its reply.
pub(crate) fn parts_of<R>(call: Call<R>) -> (Request, Ticket<R>) {
    call.into_parts().expect("the arguments can be encoded")
}

/// The request of a call whose result nobody reads.
pub(crate) fn request_of<R>(call: Call<R>) -> Request {
    parts_of(call).0
}
