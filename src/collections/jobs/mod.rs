//! Job queues: jobs that workers claim, and that return if a worker fails.

pub(crate) mod backup;
pub(crate) mod details;
pub(crate) mod handle;
pub(crate) mod held;
#[cfg(test)]
mod model;
pub(crate) mod results;
pub(crate) mod service;
pub(crate) mod slots;
pub(crate) mod state;
pub(crate) mod view;
