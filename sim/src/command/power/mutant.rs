//! The files in `sim/mutants/`, each of which describes one planted bug.

use std::fs;
use std::path::{Path, PathBuf};

use hamok_sim::internal::deployments::ServerProfile;

use crate::command::output::Error;

/// A planted bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mutant {
    pub(super) path: PathBuf,
    pub(super) id: String,
    /// What the bug does.
    pub(super) title: String,
    /// What a user would suffer.
    pub(super) harm: String,
    /// The codes of the invariants that it should violate.
    pub(super) breaks: String,
    /// The situation in which it does harm.
    pub(super) needs: String,
    /// The profile that has this situation, if neither the id nor the changed files select it.
    profile: Option<ServerProfile>,
    /// The fault or checker without which the simulator misses the bug.
    pub(super) missing: Option<String>,
    /// The type or rule that makes the bug impossible or harmless.
    pub(super) prevented: Option<String>,
    /// Empty if the bug cannot be written.
    pub(super) edits: Vec<Edit>,
}

/// A piece of code, and what replaces it while the bug is selected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Edit {
    /// The source file, relative to the root of the workspace.
    pub(super) file: String,
    /// The function that contains the code. `None` searches the whole file.
    pub(super) function: Option<String>,
    /// The line at which the code begins, for code that occurs several times.
    pub(super) line: Option<usize>,
    pub(super) original: String,
    pub(super) buggy: String,
}

const SOURCES: [&str; 3] = ["src/", "app/src/", "server/src/"];

impl Mutant {
    /// Returns the only profile that runs the code which it changes.
    pub(super) fn scenario(&self) -> Option<ServerProfile> {
        if self.profile.is_some() {
            return self.profile;
        }
        if self.id.starts_with('F') {
            return Some(ServerProfile::Clients);
        }
        if self.id.starts_with('U') {
            return Some(ServerProfile::Rights);
        }
        if self.id.starts_with('H') {
            return Some(ServerProfile::Evenings);
        }
        let files = [
            "server/",
            "app/src/hosting/runner.rs",
            "app/src/updates/",
            "src/collections/update/",
            "src/ticker.rs",
            "src/log/write.rs",
        ];
        self.edits
            .iter()
            .any(|edit| files.iter().any(|it| edit.file.starts_with(it)))
            .then_some(ServerProfile::Deployments)
    }

    /// Reads all planted bugs in a folder, ordered by id.
    pub(super) fn read_all(folder: &Path) -> Result<Vec<Self>, Error> {
        let failed = |error| Error::file(folder, &error);
        let mut mutants = Vec::new();
        for entry in fs::read_dir(folder).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path.extension().is_some_and(|extension| extension == "diff") {
                let text = fs::read_to_string(&path).map_err(|error| Error::file(&path, &error))?;
                let mutant = Self::parse(&path, &text);
                mutants.push(mutant.map_err(|reason| Error::file(&path, &reason))?);
            }
        }
        mutants.sort_by_key(|mutant| sort_key(&mutant.id));
        Ok(mutants)
    }

    /// Parses a file. The name of the file is the id of the bug.
    pub(super) fn parse(path: &Path, text: &str) -> Result<Self, String> {
        let id = path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default().to_owned();
        let start = text.find("\n--- ").map_or(text.len(), |end| end + 1);
        let (header, diff) = text.split_at(start);
        let header = unfold(header);
        let field = |name: &str| {
            let value = header.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
            value.map(str::to_owned).ok_or_else(|| format!("the header has no line `{name}: …`"))
        };
        let (prevented, edits) = (field("Prevented by").ok(), parse_edits(diff)?);
        if edits.is_empty() && prevented.is_none() {
            return Err("there is no change".to_owned());
        }

        let mut profile = None;
        if let Ok(name) = field("Profile") {
            let found = ServerProfile::ALL.into_iter().find(|it| it.name() == name);
            profile =
                Some(found.ok_or_else(|| format!("`{name}` is no profile of whole servers"))?);
        }

        Ok(Self {
            path: path.to_owned(),
            profile,
            title: field(&id)?,
            harm: field("Harm")?,
            breaks: field("Breaks")?,
            needs: field("Needs")?,
            missing: field("Missing").ok(),
            id,
            prevented,
            edits,
        })
    }
}

/// Returns the bugs with these ids, or all if there are none.
pub(super) fn select<'a>(
    folder: &Path,
    mutants: &'a [Mutant],
    ids: &[String],
) -> Result<Vec<&'a Mutant>, Error> {
    if ids.is_empty() {
        return Ok(mutants.iter().collect());
    }
    let find = |id: &String| {
        let found = mutants.iter().find(|mutant| mutant.id == *id);
        found
            .ok_or_else(|| Error::file(&folder.join(format!("{id}.diff")), &"there is no such bug"))
    };
    ids.iter().map(find).collect()
}

/// Joins each line of the header with the indented lines that continue it.
fn unfold(header: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for line in header.lines().filter(|line| !line.is_empty()) {
        match lines.last_mut() {
            Some(last) if line.starts_with(' ') => last.extend([" ", line.trim()]),
            Some(_) | None => lines.push(line.trim().to_owned()),
        }
    }
    lines
}

fn parse_edits(diff: &str) -> Result<Vec<Edit>, String> {
    let mut edits: Vec<Edit> = Vec::new();
    // Where the next edit applies.
    let mut place = Edit::default();
    let mut in_edit = false;
    for line in diff.lines() {
        if let Some(name) = line.strip_prefix("--- ") {
            place = Edit { file: name.trim().to_owned(), ..Edit::default() };
            in_edit = false;
        } else if let Some(name) = line.strip_prefix("@@ fn ") {
            place.function = Some(name.trim().to_owned());
            place.line = None;
            in_edit = false;
        } else if let Some(number) = line.strip_prefix("@@ line ")
            && let Ok(number) = number.trim().parse()
        {
            place.line = Some(number);
            in_edit = false;
        } else if let Some(code) = line.strip_prefix('-') {
            // A removed line after an added one begins the next edit.
            if !in_edit || edits.last().is_some_and(|edit| !edit.buggy.is_empty()) {
                edits.push(place.clone());
                in_edit = true;
            }
            let edit = edits.last_mut().expect("an edit was just added");
            push_line(&mut edit.original, code);
        } else if let (Some(code), true) = (line.strip_prefix('+'), in_edit) {
            push_line(&mut edits.last_mut().expect("an edit has begun").buggy, code);
        } else if line.trim().is_empty() {
            in_edit = false;
        } else {
            return Err(format!("cannot read the line {line:?}"));
        }
    }
    let outside = edits.iter().find(|edit| !SOURCES.iter().any(|it| edit.file.starts_with(it)));
    match outside {
        Some(edit) => Err(format!("{} is not a source file of the library", edit.file)),
        None => Ok(edits),
    }
}

fn push_line(text: &mut String, line: &str) {
    text.extend([if text.is_empty() { "" } else { "\n" }, line]);
}

/// Orders `E2` before `E10`.
fn sort_key(id: &str) -> (String, u64) {
    let digits = id.find(|c: char| c.is_ascii_digit()).unwrap_or(id.len());
    (id[..digits].to_owned(), id[digits..].parse().unwrap_or(0))
}

#[cfg(test)]
impl Mutant {
    /// Returns a valid bug. `field` is a further line of its header.
    pub(super) fn example(id: &str, field: &str) -> Self {
        let header = format!("{id}: title {id}\nHarm: much\nBreaks: SM\nNeeds: luck\n{field}");
        let text = format!("{header}\n\n--- src/a.rs\n-a\n+b\n");
        Self::parse(Path::new(&format!("{id}.diff")), &text).expect("it is valid")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "X1: it adds\nHarm: sums are\n  wrong\nBreaks: SM\nNeeds: a sum\n\n";

    fn parse(diff: &str) -> Result<Mutant, String> {
        Mutant::parse(Path::new("mutants/X1.diff"), &format!("{HEADER}{diff}"))
    }

    #[test]
    fn a_file_has_a_header_and_edits() {
        let diff = "--- src/a.rs\n@@ fn sum\n-a - b\n+a + b\n-c\n+d\n\n@@ fn other\n-x;\n-y;\n";
        let mutant = parse(diff).expect("it is valid");
        assert_eq!((mutant.id.as_str(), mutant.title.as_str()), ("X1", "it adds"));
        assert_eq!(mutant.harm, "sums are wrong");
        let edit = |function: &str, original: &str, buggy: &str| Edit {
            file: "src/a.rs".to_owned(),
            function: Some(function.to_owned()),
            line: None,
            original: original.to_owned(),
            buggy: buggy.to_owned(),
        };
        let expected =
            [edit("sum", "a - b", "a + b"), edit("sum", "c", "d"), edit("other", "x;\ny;", "")];
        assert_eq!(mutant.edits, expected);
    }

    #[test]
    fn a_line_applies_until_the_next_place() {
        let mutant = parse("--- src/a.rs\n@@ line 7\n-a\n@@ fn sum\n-b\n").expect("it is valid");
        let lines = Vec::from_iter(mutant.edits.iter().map(|edit| edit.line));
        assert_eq!(lines, [Some(7), None]);
        assert!(parse("--- src/a.rs\n@@ line x\n-a\n").is_err());
    }

    #[test]
    fn a_prevented_bug_needs_no_edits() {
        let text = format!("{HEADER}Prevented by: the type `Sum`\n");
        let mutant = Mutant::parse(Path::new("X1.diff"), &text).expect("it is valid");
        assert_eq!(mutant.prevented.as_deref(), Some("the type `Sum`"));
    }

    #[test]
    fn errors_say_what_is_wrong() {
        let error =
            |text: &str| Mutant::parse(Path::new("X1.diff"), text).expect_err("it is not valid");
        assert!(error("X2: a\n--- src/a.rs\n-a\n+b\n").contains("`X1: …`"));
        assert!(error(HEADER).contains("no change"));
        assert!(parse("--- src/a.rs\nwhat\n").expect_err("no edit").contains("\"what\""));
        assert!(parse("--- sim/src/a.rs\n-a\n+b\n").expect_err("not the library").contains("sim/"));
    }

    #[test]
    fn ids_are_ordered_by_number() {
        assert!(sort_key("E2") < sort_key("E10") && sort_key("E10") < sort_key("L1"));
    }
}
