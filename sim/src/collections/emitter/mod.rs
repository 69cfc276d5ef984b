//! Emitters: the requests that are sent to them, and the checker for deliveries.
//!
//! Delivery is not linearizable, so an emitter has no sequential model. [`Deliveries`] compares
//! what was sent with what each node received.
//!
//! `request.rs` has the requests. `deliveries.rs` checks published events, and `notifications.rs` notifications.

mod deliveries;
mod notifications;
mod request;

pub(crate) use deliveries::{Deliveries, SentEvent};
pub(crate) use notifications::Notifications;
pub(crate) use request::{EVENTS, NAMES, PendingRequest, draw, notify, publish};
