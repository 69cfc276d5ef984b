#![doc = include_str!("rustdoc_links.md")]
#![doc = include_str!("../../docs/README.md")]

// Each chapter is a Markdown file for rustdoc and for the repository. It ends with the targets of
// its links, as relative paths. `rustdoc_links.md` defines the same labels for rustdoc. It comes
// first, because the first definition of a label takes precedence. Doctests therefore report lines
// of `rustdoc_links.md`; the name of the module shows the chapter. `tests/ratchet/manual.rs` checks the links.
//
// The other crates depend on this one, so a link to them is the path of a page. `cargo doc` puts all
// crates into one folder, but docs.rs gives each crate its own. There, `docs_rs_links.md` overrides
// these links with URLs. `links_to_other_crates` in `.ci/run` checks both forms.

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/getting_started.md")]
pub mod getting_started {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/maps.md")]
pub mod maps {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/queues.md")]
pub mod queues {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/jobs.md")]
pub mod jobs {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/records.md")]
pub mod records {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/emitters.md")]
pub mod emitters {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/remote_maps.md")]
pub mod remote_maps {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/locks.md")]
pub mod locks {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/clients.md")]
pub mod clients {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/rights.md")]
pub mod rights {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/security.md")]
pub mod security {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/transactions.md")]
pub mod transactions {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/rules.md")]
pub mod rules {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/changing_types.md")]
pub mod changing_types {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/failures.md")]
pub mod failures {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/group.md")]
pub mod group {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/operation.md")]
pub mod operation {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/deployment.md")]
pub mod deployment {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/capacity.md")]
pub mod capacity {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/troubleshooting.md")]
pub mod troubleshooting {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/backups.md")]
pub mod backups {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/upgrades.md")]
pub mod upgrades {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/protocol.md")]
pub mod protocol {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/client_protocol.md")]
pub mod client_protocol {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/embedding.md")]
pub mod embedding {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/engines.md")]
pub mod engines {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/lobbies.md")]
pub mod lobbies {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/bare_core.md")]
pub mod bare_core {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/guarantees.md")]
pub mod guarantees {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
// Its example uses the simulator, which depends on this crate.
#[cfg_attr(not(doctest), doc = include_str!("../../docs/simulator.md"))]
pub mod simulator {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/testing.md")]
pub mod testing {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/fuzzing.md")]
pub mod fuzzing {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/coming_from_other_systems.md")]
pub mod coming_from_other_systems {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/typescript.md")]
pub mod typescript {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/typescript_clients.md")]
pub mod typescript_clients {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/coming_from_typescript.md")]
pub mod coming_from_typescript {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/architecture.md")]
pub mod architecture {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/glossary.md")]
pub mod glossary {}

#[cfg_attr(docsrs, doc = include_str!("docs_rs_links.md"))]
#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/figures.md")]
pub mod figures {}
