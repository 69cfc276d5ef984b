//! Job queues: jobs that workers claim, and that return if a worker fails.
//!
//! - `handle.rs` has the calls, and `service.rs` those for jobs with results. `view.rs` has the local reads.
//! - `state.rs` applies commands to the jobs and claims in `slots.rs`. `results.rs` keeps results for their pushers,
//!   `service_jobs.rs` has what a request adds to a job, `ready.rs` which job a claim gets, and `backup.rs` what a restore does to jobs.
//! - A client gets its own claims through `held.rs`, and all jobs through `details.rs`.
//! - `model.rs` is a simple model for tests, and `random_requests.rs` tests requests.

pub(crate) mod backup;
mod declined;
pub(crate) mod details;
pub(crate) mod handle;
pub(crate) mod held;
#[cfg(test)]
mod model;
#[cfg(test)]
mod random_requests;
pub(crate) mod ready;
pub(crate) mod results;
pub(crate) mod service;
pub(crate) mod service_jobs;
pub(crate) mod slots;
pub(crate) mod state;
pub(crate) mod view;
