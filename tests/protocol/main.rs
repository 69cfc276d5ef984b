//! The protocol between nodes, on clusters in memory. One program, since each one is linked separately.

mod batches;
mod embedder_mistakes;
mod events;
mod first_messages;
mod joining;
mod leader;
mod members;
mod old_copies;
mod order;
mod paper;
mod problems;
mod properties;
mod remote_maps;
mod scripts;
mod silent_members;
mod slow_links;
#[path = "../support/mod.rs"]
mod support;
