//! The [scripted tests](crate::deployments::scripted) of clients and gateways.

mod journeys;
mod limits;
