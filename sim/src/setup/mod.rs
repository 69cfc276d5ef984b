//! What a run is to do: its settings, and everything that is drawn from its seed.
//!
//! Start with [`Settings`]. [`Plan::draw`] completes them from the seed, and every later decision
//! of the run is a keyed draw ([`random`]).
//!
//! - `settings.rs`, `profile.rs`, `fault.rs` and `load.rs` are what a user chooses.
//! - `plan.rs` is what a run does, with its `rates.rs`, its configuration of nodes in `knobs.rs`, and its
//!   `options.rs`. Whole servers have `servers.rs`, `scenarios.rs`, `applications.rs` and `adapters.rs`.
//! - `validation.rs` rejects a plan that cannot be run, and `simplifications.rs` makes a plan smaller.
//! - `time.rs`, `request.rs` and `fast_map.rs` are small types that all layers use.

#[cfg(feature = "adapters")]
mod adapters;
mod applications;
mod fast_map;
mod fault;
mod knobs;
mod load;
mod options;
mod plan;
mod profile;
mod random;
mod rates;
mod request;
mod scenarios;
#[doc(hidden)]
pub(crate) mod servers;
mod settings;
mod simplifications;
mod time;
mod validation;

#[cfg(feature = "adapters")]
pub(crate) use adapters::ADAPTER_FAULTS;
pub(crate) use applications::APPLICATION_FAULTS;
pub(crate) use fast_map::FastMap;
pub use fault::Fault;
pub use knobs::Knobs;
pub use load::Load;
pub use options::Options;
pub(crate) use plan::PastRuns;
pub use plan::Plan;
pub use profile::{Profile, UnknownProfile};
pub(crate) use random::{Draws, Rng};
pub use random::{Override, RandomEvent, Stream};
pub(crate) use rates::Rates;
pub(crate) use request::{parts_of, request_of};
pub use settings::Settings;
pub(crate) use simplifications::SIMPLIFICATIONS;
pub use time::{Moment, SimTime};
pub use validation::PlanError;
