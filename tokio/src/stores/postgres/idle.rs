//! Keeps the connections that no call uses, and closes them after a while.
//!
//! A call takes the connection that was used last. So a light load keeps only one of them open.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::connection::Connection;

pub(super) struct IdleConnections(Arc<Mutex<State>>);

struct State {
    /// The oldest one is first.
    connections: VecDeque<Idle>,
    /// The timeout of the only idle connection.
    last_timeout: Duration,
    /// The timeout of each further one.
    spare_timeout: Duration,
    /// Runs while there are connections.
    closer: Option<AbortOnDropHandle<()>>,
}

struct Idle {
    connection: Connection,
    since: Instant,
}

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

impl IdleConnections {
    pub(super) fn new(last_timeout: Duration, spare_timeout: Duration) -> Self {
        let state =
            State { connections: VecDeque::new(), last_timeout, spare_timeout, closer: None };
        Self(Arc::new(Mutex::new(state)))
    }

    pub(super) fn take(&self) -> Option<Connection> {
        let mut state = lock(&self.0);
        state.connections.retain(|idle| !idle.connection.is_closed());
        state.connections.pop_back().map(|idle| idle.connection)
    }

    pub(super) fn put(&self, connection: Connection) {
        let mut state = lock(&self.0);
        state.connections.push_back(Idle { connection, since: Instant::now() });
        // A task also ends with its runtime, which the store may outlive.
        if state.closer.as_ref().is_none_or(AbortOnDropHandle::is_finished) {
            let closer = tokio::spawn(close_in_time(Arc::downgrade(&self.0)));
            state.closer = Some(AbortOnDropHandle::new(closer));
        }
    }

    pub(super) fn clear(&self) {
        lock(&self.0).connections.clear();
    }
}

impl State {
    fn take_expired(&mut self) -> Option<Idle> {
        let timeout =
            if self.connections.len() == 1 { self.last_timeout } else { self.spare_timeout };
        if self.connections.front()?.since.elapsed() < timeout {
            return None;
        }
        self.connections.pop_front()
    }
}

async fn close_in_time(state: Weak<Mutex<State>>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(state) = state.upgrade() else { return };
        let mut state = lock(&state);
        while let Some(idle) = state.take_expired() {
            tokio::spawn(idle.connection.close());
        }
        if state.connections.is_empty() {
            state.closer = None;
            return;
        }
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
