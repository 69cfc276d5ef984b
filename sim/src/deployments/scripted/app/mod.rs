//! Scripted tests of the application layer, whose results and times are known exactly.
//!
//! A server fixes most settings of that layer, does not use the loop of [`Runner`](hamok_app::Runner), and steps so
//! often that a lost wake-up does not show. So each test has its own node, on a [`AppBench`](bench::AppBench).
//!
//! | file | content |
//! |---|---|
//! | `bench.rs`, `executor.rs`, `probe.rs`, `client.rs`, `worker.rs` | the node, its tasks, its platform, a client, and a worker that a test controls |
//! | `turns.rs`, `retries.rs` | when a call reaches the node, when it is repeated, and how it ends |
//! | `guards.rs`, `jobs.rs`, `queues.rs`, `streams.rs` | locks, workers, consumers and streams |
//! | `every_change.rs`, `sources.rs`, `writer.rs` | each kind of stream returns every change, or a gap |
//! | `ending.rs` | shutdowns, dropped handles and stuck applications |
//! | `running.rs` | timers, readiness, the runner and its platform |

mod bench;
mod client;
mod ending;
mod every_change;
mod executor;
mod guards;
mod jobs;
mod probe;
mod queues;
mod retries;
mod running;
mod sources;
mod streams;
mod turns;
mod worker;
mod writer;
