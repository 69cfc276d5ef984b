//! The [scripted tests](crate::deployments::scripted) of clients and gateways.
//!
//! `limits/` checks each limit, timeout and right. `journeys/` runs one application through minutes of trouble.

mod journeys;
mod limits;
