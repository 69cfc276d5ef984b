#![doc = include_str!("rustdoc_links.md")]
#![doc = include_str!("../../docs/README.md")]

// Each chapter is a Markdown file for rustdoc and for the repository. It ends with the targets of
// its links, as relative paths. `rustdoc_links.md` defines the same labels for rustdoc. It comes
// first, because the first definition of a label takes precedence. Doctests therefore report lines
// of `rustdoc_links.md`; the name of the module shows the chapter. `tests/ratchet/manual.rs` checks the links.

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/getting_started.md")]
pub mod getting_started {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/maps.md")]
pub mod maps {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/queues.md")]
pub mod queues {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/jobs.md")]
pub mod jobs {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/records.md")]
pub mod records {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/emitters.md")]
pub mod emitters {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/remote_maps.md")]
pub mod remote_maps {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/locks.md")]
pub mod locks {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/clients.md")]
pub mod clients {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/rights.md")]
pub mod rights {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/security.md")]
pub mod security {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/transactions.md")]
pub mod transactions {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/rules.md")]
pub mod rules {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/changing_types.md")]
pub mod changing_types {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/failures.md")]
pub mod failures {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/group.md")]
pub mod group {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/operation.md")]
pub mod operation {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/deployment.md")]
pub mod deployment {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/capacity.md")]
pub mod capacity {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/troubleshooting.md")]
pub mod troubleshooting {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/backups.md")]
pub mod backups {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/upgrades.md")]
pub mod upgrades {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/protocol.md")]
pub mod protocol {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/client_protocol.md")]
pub mod client_protocol {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/embedding.md")]
pub mod embedding {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/engines.md")]
pub mod engines {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/lobbies.md")]
pub mod lobbies {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/bare_core.md")]
pub mod bare_core {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("rustdoc_links.md")]
// Its example uses the simulator, which depends on this crate.
#[cfg_attr(not(doctest), doc = include_str!("../../docs/simulator.md"))]
pub mod simulator {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/testing.md")]
pub mod testing {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/fuzzing.md")]
pub mod fuzzing {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/coming_from_other_systems.md")]
pub mod coming_from_other_systems {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/typescript.md")]
pub mod typescript {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/typescript_clients.md")]
pub mod typescript_clients {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/coming_from_typescript.md")]
pub mod coming_from_typescript {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/architecture.md")]
pub mod architecture {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/glossary.md")]
pub mod glossary {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/figures.md")]
pub mod figures {}

// The paths of these chapters are released, so they remain.

/// See [Getting started](crate::manual::getting_started#handles-calls-and-reads).
pub mod introduction {}

/// See [The command `hamok`](crate::manual::operation#run-a-server).
pub mod serve {}

/// See [Deployment](crate::manual::deployment#behind-a-proxy).
pub mod proxies {}

/// See [Run a group](crate::manual::group).
pub mod maintenance {}

/// See [Monitoring and troubleshooting](crate::manual::troubleshooting).
pub mod monitoring {}

/// See [Backups and recovery](crate::manual::backups#recover-from-a-lost-majority).
pub mod recovery {}

/// See [Guarantees, limits and platforms](crate::manual::guarantees#platforms).
pub mod platforms {}

/// See [Clients](crate::manual::clients#large-results).
pub mod client_results {}

/// See [Locks and leases](crate::manual::locks#detect-that-a-player-is-gone).
pub mod leases {}

/// See [Maps](crate::manual::maps#create-copy-and-remove), [Split calls](crate::manual::failures#split-calls) and
/// [Choose a codec](crate::manual::changing_types#choose-a-codec).
pub mod collections {}

/// See [The bare core](crate::manual::bare_core#persistence).
pub mod persistence {}

/// See [The bare core](crate::manual::bare_core#ticks).
pub mod ticks {}

/// See [The bare core](crate::manual::bare_core#transport).
pub mod transport {}

/// See [TypeScript](crate::manual::typescript#run-a-server-in-nodejs).
pub mod typescript_servers {}

/// See [Web pages and React](crate::manual::typescript_clients#show-a-shared-list-in-react).
pub mod react {}

/// See [The command `hamok`](crate::manual::operation#read-and-change-data).
pub mod data_commands {}
