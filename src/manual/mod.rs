#![doc = include_str!("rustdoc_links.md")]
#![doc = include_str!("../../docs/README.md")]

// Each chapter is a Markdown file for rustdoc and for the repository. It ends with the targets of
// its links, as relative paths. `rustdoc_links.md` defines the same labels for rustdoc. It comes
// first, because the first definition of a label takes precedence. Doctests therefore report lines
// of `rustdoc_links.md`; the name of the module shows the chapter.

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/getting_started.md")]
pub mod getting_started {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/introduction.md")]
pub mod introduction {}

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
#[doc = include_str!("../../docs/serve.md")]
pub mod serve {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/data_commands.md")]
pub mod data_commands {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/proxies.md")]
pub mod proxies {}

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
#[doc = include_str!("../../docs/client_results.md")]
pub mod client_results {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/embedding.md")]
pub mod embedding {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/lobbies.md")]
pub mod lobbies {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/bare_core.md")]
pub mod bare_core {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/persistence.md")]
pub mod persistence {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/platforms.md")]
pub mod platforms {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/ticks.md")]
pub mod ticks {}

#[doc = include_str!("rustdoc_links.md")]
#[doc = include_str!("../../docs/transport.md")]
pub mod transport {}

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
#[doc = include_str!("../../docs/react.md")]
pub mod react {}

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
    use std::path::{Path, PathBuf};
    use std::string::String;
    use std::vec::Vec;
    use std::{format, fs};

    const ROOT: &str = env!("CARGO_MANIFEST_DIR");

    fn read(path: &Path) -> String {
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    fn chapters() -> Vec<PathBuf> {
        let files = fs::read_dir(Path::new(ROOT).join("docs")).expect("the folder can be read");
        let paths = files.map(|file| file.expect("the folder can be read").path());
        paths.filter(|path| path.extension().is_some_and(|extension| extension == "md")).collect()
    }

    /// Returns the chapters, the changelog and the READMEs.
    fn pages() -> Vec<PathBuf> {
        let mut pages = chapters();
        pages.push(Path::new(ROOT).join("CHANGELOG.md"));
        for folder in ["", "app", "cli", "fuzz", "js", "server", "sim", "tokio"] {
            pages.push(Path::new(ROOT).join(folder).join("README.md"));
        }
        pages
    }

    fn has_anchor(text: &str, anchor: &str) -> bool {
        text.lines().filter(|line| line.starts_with('#')).any(|line| {
            let mut title = line.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-");
            title.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
            title == anchor
        })
    }

    #[test]
    fn chapters_define_the_targets_of_their_links() {
        let folder = Path::new(ROOT).join("docs");
        for path in chapters() {
            let text = read(&path);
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

    #[test]
    fn the_index_and_rustdoc_have_each_chapter() {
        let index = include_str!("../../docs/README.md");
        for path in chapters() {
            let name = path.file_stem().expect("a file has a name").to_string_lossy();
            assert!(name == "README" || index.contains(&format!("][{name}]")), "{name}");
            assert!(include_str!("mod.rs").contains(&format!("/docs/{name}.md")), "{name}");
        }
    }

    #[test]
    fn links_lead_to_files_and_headings_that_exist() {
        for page in pages() {
            let text = read(&page);
            let inline = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
            let defined =
                text.lines().filter_map(|line| line.strip_prefix('[')?.split("]: ").nth(1));

            // A target with a colon is a URL, or a path in rustdoc.
            for target in inline.chain(defined).filter(|target| !target.contains(':')) {
                let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
                let path = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
                let exists =
                    path.exists() && (anchor.is_empty() || has_anchor(&read(&path), anchor));
                assert!(exists, "{}: {target} does not exist", page.display());
            }
        }
    }

    #[test]
    fn chapters_name_files_that_exist() {
        let folders =
            ["app/", "cli/", "docs/", "examples/", "server/", "sim/", "src/", "tests/", "tokio/"];
        for chapter in chapters() {
            for word in read(&chapter).split(['`', '(', ')', ' ', '\n', '#']) {
                // A word with a colon is a position in the output of an example.
                let is_path = folders.iter().any(|folder| word.starts_with(folder));
                if is_path && !word.contains(['*', ':']) {
                    assert!(Path::new(ROOT).join(word).exists(), "{}: {word}", chapter.display());
                }
            }
        }
    }

    #[test]
    fn programs_use_the_latest_format_version() {
        for page in pages() {
            assert!(!read(&page).contains("Config::new("), "{}", page.display());
        }
    }
}
