//! Which polls are running, and who waits for them.

use std::sync::Mutex;

/// One poll for each [condition](super::conditions::Condition).
pub(crate) type Polls = [SharedPoll; 5];

/// All waiters of a condition share its poll.
#[derive(Default)]
pub(crate) struct SharedPoll {
    pub(crate) is_running: Mutex<bool>,
    pub(crate) has_held: event_listener::Event,
}
