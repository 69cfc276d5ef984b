//! Finds the variants of the public errors and events in the source code.
//!
//! A `match` cannot do that: in another crate, it needs a wildcard for each `non_exhaustive` enum.

use std::fs;
use std::path::Path;

/// The sources, and the prefix of their names in the table.
const CRATES: [(&str, &str); 3] =
    [("../src", ""), ("../app/src", "app::"), ("../server/src", "server::")];

/// An enum is an error or an event if it implements `Error`, or if its name ends like this.
const ENDINGS: [&str; 12] = [
    "Diagnostic",
    "Error",
    "Event",
    "Failure",
    "Refusal",
    "Reason",
    "Violation",
    "NotExecuted",
    "Unknown",
    "Unreadable",
    "ProblemKind",
    "server::Output",
];

pub(crate) fn all_variants() -> Vec<String> {
    CRATES.iter().flat_map(|(folder, prefix)| variants(&read(Path::new(folder)), prefix)).collect()
}

pub(crate) fn without_row(mut variants: Vec<String>, table: &str) -> Vec<String> {
    variants.retain(|variant| !table.contains(&format!("\n| `{variant}` | ")));
    variants
}

/// Returns names such as `Unknown::TimedOut`. It relies on the layout of `rustfmt`.
pub(crate) fn variants(source: &str, prefix: &str) -> Vec<String> {
    let word = |text: &str| text.chars().take_while(|it| it.is_alphanumeric()).collect::<String>();
    let (mut found, mut current) = (Vec::new(), None);
    for line in source.lines() {
        if let Some(name) =
            line.strip_prefix("pub enum ").or((line == "kinds! {").then_some("ProblemKind"))
        {
            let is_error = source.contains(&format!("Error for {} ", word(name)));
            let name = format!("{prefix}{}", word(name));
            current = (is_error || ENDINGS.iter().any(|it| name.ends_with(it))).then_some(name);
        }
        current.take_if(|_| line.ends_with('}') && !line.starts_with(' '));
        let variant = line.strip_prefix("    ").filter(|it| it.starts_with(char::is_uppercase));
        found.extend(
            current.as_ref().zip(variant).map(|(name, it)| format!("{name}::{}", word(it))),
        );
    }
    found
}

/// Returns the text of all Rust files in a folder.
fn read(path: &Path) -> String {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| read(&entry.path())).collect(),
        Err(_) if path.extension().is_some_and(|it| it == "rs") => {
            fs::read_to_string(path).expect("it is readable")
        }
        Err(_) => String::new(),
    }
}
