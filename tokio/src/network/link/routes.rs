//! Which socket addresses to try, and when.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use tokio::net::lookup_host;

/// The results of the latest lookups. An outage often includes the name server.
#[derive(Debug, Default)]
pub(crate) struct Routes(Mutex<BTreeMap<String, Route>>);

/// How to reach an address.
#[derive(Clone, Debug, Default)]
pub(crate) struct Route {
    pub(crate) targets: Vec<SocketAddr>,
    /// The target that was last used for messages.
    used: Option<SocketAddr>,
    /// The round trip of that handshake.
    round_trip: Duration,
}

/// Attempts that run at the same time. They end when this is dropped.
pub(crate) struct Attempts<F>(Vec<Pin<Box<F>>>);

const MAX_ROUTES: usize = 1024;
/// The time before the next attempt begins, besides a round trip (RFC 8305, section 5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(200);
/// A longer handshake shows a paused process or lost packets, and not a long way.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);

impl Routes {
    /// Looks up an address. The targets have the order of the system.
    pub(crate) async fn resolve(&self, address: &str) -> io::Result<Route> {
        let targets = lookup_host(address).await?.collect();
        let mut routes = self.lock();
        if routes.len() >= MAX_ROUTES {
            routes.clear();
        }
        let route = routes.entry(address.to_owned()).or_default();
        route.targets = targets;
        Ok(route.clone())
    }

    /// Returns the result of the latest lookup. The target that was last used comes first.
    pub(crate) fn known(&self, address: &str) -> Route {
        let mut route = self.lock().get(address).cloned().unwrap_or_default();
        route.targets.sort_by_key(|target| Some(*target) != route.used);
        route
    }

    pub(crate) fn on_connected(&self, address: &str, target: SocketAddr, round_trip: Duration) {
        if let Some(route) = self.lock().get_mut(address) {
            (route.used, route.round_trip) = (Some(target), round_trip.min(MAX_ROUND_TRIP));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Route>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Route {
    /// Returns the time after which another attempt begins. It includes a round trip, since a node
    /// without streams closes a connection as soon as the handshake of the next one arrives.
    pub(crate) fn attempt_delay(&self) -> Duration {
        ATTEMPT_DELAY + self.round_trip
    }
}

impl<F: Future> Attempts<F> {
    pub(crate) fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn begin(&mut self, attempt: F) {
        self.0.push(Box::pin(attempt));
    }

    /// Waits until an attempt ends. Cancel-safe.
    pub(crate) async fn next(&mut self) -> F::Output {
        poll_fn(|context| {
            for position in 0..self.0.len() {
                if let Poll::Ready(output) = self.0[position].as_mut().poll(context) {
                    self.0.remove(position);
                    return Poll::Ready(output);
                }
            }
            Poll::Pending
        })
        .await
    }
}
