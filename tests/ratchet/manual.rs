//! The manual describes today's release, and its links and paths lead somewhere.

use std::fs;
use std::path::{Path, PathBuf};

use crate::files::collect;

/// The chapters that may name releases, their commits and format versions.
const CHAPTERS_WITH_HISTORY: &[&str] = &["upgrades", "protocol", "client_protocol"];
/// A line with one of these installs hamok, so it may name a release.
const INSTALLATIONS: &[&str] = &["cargo add", "cargo install", "npm install", "npm pack"];
/// The folders whose README is the front page of a package.
const PACKAGES: &[&str] = &["", "app", "cli", "js", "server", "sim", "tokio"];
/// The index in `docs/`, which is no chapter.
const INDEX: &str = "README";

#[test]
fn only_the_page_on_upgrades_and_the_protocols_name_releases_and_format_versions() {
    let changelog = read(&root().join("CHANGELOG.md"));
    let titles = changelog.lines().filter_map(|line| line.strip_prefix("## "));
    let releases: Vec<&str> = titles.filter_map(|title| title.split(' ').next()).collect();
    assert!(releases.contains(&"0.1.0"), "the releases were not found");

    let mut pages = chapters();
    pages.retain(|page| !CHAPTERS_WITH_HISTORY.contains(&name_of(page)));
    pages.extend(PACKAGES.iter().map(|folder| root().join(folder).join("README.md")));

    for page in pages {
        let found = history_in(&read(&page), &releases);
        assert!(found.is_empty(), "{}: move to docs/upgrades.md: {found:?}", page.display());
    }
}

#[test]
fn a_release_a_commit_and_a_format_version_are_found() {
    let text = "Servers of 0.1.2. It needs [format\nversion 5][upgrades], or [Format version][upgrades] 4.
        See commit `5411b8b3`, but not the commit index, 10.0.1.2, version 2.6 or a [format version][upgrades] that is later.
        cargo add hamok@0.1.2";
    let found = history_in(text, &["0.1.2"]);
    assert_eq!(found, ["0.1.2", "format version 5", "format version 4", "commit 5411b8b3"]);
}

/// Returns the releases, commits and format versions that a text names.
fn history_in(text: &str, releases: &[&str]) -> Vec<String> {
    let installs = |line: &str| INSTALLATIONS.iter().any(|command| line.contains(command));
    let lines: Vec<&str> = text.lines().filter(|line| !installs(line)).collect();
    let text = lines.join(" ").to_lowercase().replace("[upgrades]", "");

    let parts = text.split(|letter: char| !letter.is_alphanumeric() && letter != '.');
    let words: Vec<&str> =
        parts.map(|part| part.trim_matches('.')).filter(|word| !word.is_empty()).collect();

    let mut found = Vec::new();
    for (position, word) in words.iter().enumerate() {
        let before = &words[..position];
        let has_digit = word.contains(|letter: char| letter.is_ascii_digit());
        if releases.contains(word) {
            found.push((*word).to_owned());
        } else if has_digit && before.ends_with(&["commit"]) {
            found.push(format!("commit {word}"));
        } else if has_digit && before.ends_with(&["format", "version"]) {
            found.push(format!("format version {word}"));
        }
    }
    found
}

#[test]
fn links_of_documents_lead_to_files_and_sections_that_exist() {
    let mut broken = Vec::new();
    for document in files_with_extension("md") {
        let text = prose_of(&read(&document));
        let inline = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        let defined = text.lines().filter_map(definition).map(|(_, target)| target);

        // The others are URLs, or paths and pages in rustdoc.
        let is_file = |target: &&str| {
            !target.contains(':') && !target.starts_with("crate") && !target.contains(".html")
        };
        for target in inline.chain(defined).filter(is_file) {
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let path =
                if file.is_empty() { document.clone() } else { document.with_file_name(file) };
            if !path.exists() || !(anchor.is_empty() || has_section(&read(&path), anchor)) {
                broken.push(format!("{}: {target}", document.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

/// Rustdoc checks the module of a link, but not its section.
#[test]
fn links_of_the_reference_lead_to_chapters_and_sections_that_exist() {
    let mut sources = files_with_extension("rs");
    sources.retain(|source| !source.ends_with(file!()));
    sources.push(root().join("src/manual/rustdoc_links.md"));
    let chapters = chapters();

    let (mut links, mut broken) = (0, Vec::new());
    for source in sources {
        for rest in read(&source).split("::manual::").skip(1) {
            let target = rest.split([')', ']', '`', ' ', '\n']).next().unwrap_or_default();
            let (name, anchor) = target.split_once('#').unwrap_or((target, ""));
            let chapter = chapters.iter().find(|chapter| name_of(chapter) == name);

            links += 1;
            if !chapter.is_some_and(|path| anchor.is_empty() || has_section(&read(path), anchor)) {
                broken.push(format!("{}: {target}", source.display()));
            }
        }
    }
    assert!(links > 100, "the links were not found: {links}");
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn a_heading_is_a_section_but_a_comment_in_a_script_is_not() {
    let text = "# The command `hamok`\n\n```sh\n# Stop it\n```\n\n### Get, set and watch\n";
    assert!(has_section(text, "the-command-hamok"));
    assert!(has_section(text, "get-set-and-watch"));
    assert!(!has_section(text, "stop-it"));
    assert!(!has_section(text, "get-set"));
}

fn has_section(text: &str, anchor: &str) -> bool {
    prose_of(text).lines().filter(|line| line.starts_with('#')).any(|line| {
        let mut title = line.trim_start_matches(['#', ' ']).to_lowercase().replace(' ', "-");
        title.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
        title == anchor
    })
}

/// A chapter is shown in the repository and in rustdoc, and each has its own targets.
#[test]
fn each_link_of_a_chapter_has_a_target_in_the_repository_and_in_rustdoc() {
    let rustdoc = read(&root().join("src/manual/rustdoc_links.md"));
    let for_rustdoc: Vec<&str> = rustdoc.lines().filter_map(definition).map(|it| it.0).collect();

    for page in chapters().into_iter().chain([root().join("docs/README.md")]) {
        let text = prose_of(&read(&page));
        let defined: Vec<(&str, &str)> = text.lines().filter_map(definition).collect();

        let labelled = text.split("][").skip(1).filter_map(|rest| rest.split(']').next());
        let short = for_rustdoc.iter().copied().filter(|label| has_short_link(&text, label));
        for label in labelled.chain(short) {
            let is_defined = defined.iter().any(|(other, _)| *other == label);
            assert!(is_defined, "{}: [{label}] has no target", page.display());
        }

        for (label, target) in defined {
            let is_chapter = target.contains(".md") && !target.contains('/');
            let is_missing = is_chapter && !for_rustdoc.contains(&label);
            assert!(!is_missing, "{}: rustdoc_links.md lacks [{label}]", page.display());
        }
    }
}

/// Returns whether a text has a link such as `[maps]`, whose text is also its label.
fn has_short_link(text: &str, label: &str) -> bool {
    text.split(&format!("[{label}]")).skip(1).any(|rest| !rest.starts_with(['[', '(']))
}

#[test]
fn the_index_and_rustdoc_have_each_chapter() {
    let index = read(&root().join("docs/README.md"));
    let modules = read(&root().join("src/manual/mod.rs"));
    for chapter in chapters() {
        let name = name_of(&chapter);
        assert!(index.contains(&format!("][{name}]")), "{name}");
        assert!(modules.contains(&format!("/docs/{name}.md")), "{name}");
    }
}

#[test]
fn documents_name_files_that_exist() {
    let folders =
        ["app/", "cli/", "docs/", "examples/", "server/", "sim/", "src/", "tests/", "tokio/"];
    let mut documents = chapters();
    documents.extend(["README.md", "CONTRIBUTING.md", "tests/README.md"].map(|it| root().join(it)));

    for document in documents {
        for word in read(&document).split(['`', '(', ')', ' ', '\n', '#']) {
            // A word with a colon is a position in the output of an example.
            let is_path = folders.iter().any(|folder| word.starts_with(folder));
            if is_path && !word.contains(['*', ':']) {
                assert!(root().join(word).exists(), "{}: {word}", document.display());
            }
        }
    }
}

/// Returns the label and the target of a line such as `[maps]: maps.md`.
fn definition(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix('[')?.split_once("]: ")
}

/// Returns a document without its blocks of code.
fn prose_of(text: &str) -> String {
    text.split("```").step_by(2).collect()
}

fn chapters() -> Vec<PathBuf> {
    let mut files = Vec::new();
    collect(&root().join("docs"), &mut files);
    files.retain(|file| name_of(file) != INDEX);
    assert!(files.len() > 20, "the chapters were not found: {}", files.len());
    files
}

fn files_with_extension(extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    collect(root(), &mut files);
    files.retain(|file| file.extension().is_some_and(|other| other == extension));
    files
}

fn name_of(page: &Path) -> &str {
    page.file_stem().and_then(|name| name.to_str()).expect("a page has a name")
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
