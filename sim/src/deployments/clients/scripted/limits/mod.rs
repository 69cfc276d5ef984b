//! Scripted tests that check each limit, timeout and right exactly, from both sides.
//!
//! A run with faults seldom reaches a limit, and cannot predict the exact outcome there. The seed of a test draws its
//! limits, sizes, rights and calls.
//!
//! | file | content |
//! |---|---|
//! | `bench.rs`, `peer.rs` | a gateway on one node, without latency, and connections whose frames a test writes |
//! | `admission.rs`, `rates.rs`, `sizes.rs`, `loads.rs`, `results.rs`, `updates.rs`, `resuming.rs` | the tests of that gateway |
//! | `costly.rs`, `pacing.rs` | the work and the memory that users can cause there |
//! | `bench_client.rs`, `rights.rs`, `quotas.rs`, `mirrors.rs` | real clients of that gateway |
//! | `mock.rs`, `connecting.rs`, `outcomes.rs`, `runner.rs` | a real client whose gateway the test plays |

mod admission;
mod bench;
mod bench_client;
mod connecting;
mod costly;
mod loads;
mod mirrors;
mod mock;
mod outcomes;
mod pacing;
mod peer;
mod quotas;
mod rates;
mod results;
mod resuming;
mod rights;
mod runner;
mod sizes;
mod updates;
