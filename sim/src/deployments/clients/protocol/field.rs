//! The positions of fields in a message. A variant begins with its name, and a struct with its first field.

pub(crate) const VARIANT_NAME: usize = 0;

// Messages of both.
pub(crate) const ACK_COUNT: usize = 1;
pub(crate) const PIECE_BYTES: usize = 1;
pub(crate) const PIECE_IS_LAST: usize = 2;

// Messages of a client.
pub(crate) const CALL: usize = 1;
pub(crate) const PING_NUMBER: usize = 1;
pub(crate) const RESUME_INDEX: usize = 1;
pub(crate) const RESUME_FOLLOWS: usize = 2;
pub(crate) const RESUME_LEASE: usize = 3;

// Messages of a gateway.
pub(crate) const ADDRESSES: usize = 1;
pub(crate) const ADMITTED_USER: usize = 1;
pub(crate) const BYE_REASON: usize = 1;
pub(crate) const CONTENTS_FOLLOW: usize = 1;
pub(crate) const END_MOMENT: usize = 1;
pub(crate) const HOLDINGS_HELD: usize = 2;
pub(crate) const PONG_NUMBER: usize = 1;
pub(crate) const PONG_RENEWED: usize = 2;
pub(crate) const REPLY_ID: usize = 1;
pub(crate) const REPLY_OUTCOME: usize = 2;
pub(crate) const UNFOLLOWED_FOLLOW: usize = 1;
pub(crate) const WELCOME_TERMS: usize = 1;

// Outcomes.
pub(crate) const DONE_INDEX: usize = 1;
pub(crate) const DONE_ANSWER: usize = 2;
/// The only field of an answer such as `Session` or `Values`.
pub(crate) const ANSWER_VALUE: usize = 1;
pub(crate) const FAILURE_REASON: usize = 1;
#[cfg(test)]
pub(crate) const TOO_LARGE_BYTES: usize = 1;
#[cfg(test)]
pub(crate) const TOO_LARGE_LIMIT: usize = 2;

// Structs.
pub(crate) const CALL_ID: usize = 0;
pub(crate) const CALL_SESSION: usize = 1;
#[cfg(test)]
pub(crate) const CALL_TIMEOUT: usize = 2;
pub(crate) const CALL_METHOD: usize = 4;
pub(crate) const SESSION_ID: usize = 0;

pub(crate) const TERMS_VERSION: usize = 0;
pub(crate) const TERMS_GROUP: usize = 1;
pub(crate) const TERMS_TICK_NANOS: usize = 2;
pub(crate) const TERMS_LEASE_TIME: usize = 4;

pub(crate) const MOMENT_INDEX: usize = 0;
pub(crate) const MOMENT_TIME: usize = 1;
pub(crate) const MOMENT_LEASE: usize = 2;
pub(crate) const MOMENT_LEADER: usize = 3;
pub(crate) const MOMENT_VERSION: usize = 4;

pub(crate) const RENEWED_LEASE: usize = 0;
pub(crate) const RENEWED_TIME: usize = 1;
