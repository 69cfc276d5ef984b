//! Real nodes on bad networks.
//!
//! Proxies keep TCP healthy, so most of these tests drop packets in network namespaces of their own.
//! They need root, `nftables` and `iproute2`. Otherwise they are skipped, or fail with
//! `HAMOK_REQUIRE_ALL=1`.
//!
//! `HAMOK_OUTAGES=20 cargo test -p hamok-tokio --test transport after_an_outage -- --nocapture`
//! measures 20 outages of each length and kind, in about five minutes.

mod certificates;
mod damage;
#[path = "../deployment/log.rs"]
mod log;
#[cfg(target_os = "linux")]
mod names;
#[cfg(target_os = "linux")]
mod namespaces;
#[cfg(target_os = "linux")]
mod packets;
mod support;
