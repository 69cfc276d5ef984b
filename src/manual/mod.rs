#![doc = include_str!("rustdoc_links.md")]
#![doc = include_str!("../../docs/introduction.md")]

// Each chapter is a Markdown file for rustdoc and for the repository. It ends with the targets of
// its links, as relative paths. `rustdoc_links.md` defines the same labels for rustdoc. It comes
// first, because the first definition of a label takes precedence. Doctests therefore report lines
// of `rustdoc_links.md`; the name of the module shows the chapter.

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
#[doc = include_str!("../../docs/leases.md")]
pub mod leases {}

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
#[doc = include_str!("../../docs/collections.md")]
pub mod collections {}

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
#[doc = include_str!("../../docs/monitoring.md")]
pub mod monitoring {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/troubleshooting.md")]
pub mod troubleshooting {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/maintenance.md")]
pub mod maintenance {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/backups.md")]
pub mod backups {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/recovery.md")]
pub mod recovery {}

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
#[doc = include_str!("../../docs/guarantees.md")]
pub mod guarantees {}

#[doc = include_str!("rustdoc_links.md")]
// Its example uses the simulator, which depends on this crate.
#[cfg_attr(not(doctest), doc = include_str!("../../docs/simulator.md"))]
pub mod simulator {}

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
#[doc = include_str!("../../docs/typescript_servers.md")]
pub mod typescript_servers {}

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

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    #[test]
    fn chapters_define_the_targets_of_their_links() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
        let files = fs::read_dir(&folder).expect("the folder can be read");
        let paths = files.map(|file| file.expect("the folder can be read").path());
        for path in paths.filter(|path| path.extension().is_some_and(|extension| extension == "md"))
        {
            let text = fs::read_to_string(&path).expect("a chapter can be read");
            for definition in include_str!("rustdoc_links.md").lines() {
                let (label, _) = definition.split_once(": ").expect("a label and a target");
                let mut lines = text.lines();
                let target = lines.find_map(|line| line.strip_prefix(label)?.strip_prefix(": "));
                let is_valid = match target.and_then(|target| target.split('#').next()) {
                    Some(file) => file.starts_with("crate::") || folder.join(file).exists(),
                    None => !text.contains(label),
                };
                assert!(is_valid, "{}: {label} needs a valid target", path.display());
            }
        }
    }
}
