//! The copy of the workspace that contains the planted bugs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use hamok::internal::SortedMap;
use tempfile::TempDir;

use super::child;
use super::mutant::{Edit, Mutant};
use super::planting::{Misplaced, SWITCH, plant};
use crate::command::output::{Error, note};

/// Returns the root of the workspace from which this program was built.
pub(crate) fn source_tree() -> Result<PathBuf, Error> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    let root = root.filter(|root| root.join("sim/mutants").is_dir() && root.join(LIBRARY).exists());
    root.map(Path::to_owned).ok_or_else(|| {
        let reason = "the source code is missing; in a clone of the repository, use \
                      `cargo run --release -p hamok-sim -- power`";
        Error::file(Path::new(env!("CARGO_MANIFEST_DIR")), &reason)
    })
}

/// Creates a folder that is removed when it is dropped, also after an interruption.
pub(super) fn temporary_folder() -> Result<TempDir, Error> {
    child::catch_signals()?;
    TempDir::with_prefix("hamok-sim-power-")
        .map_err(|error| Error::internal(&"a temporary folder", &error))
}

/// Applies the bugs to the sources of the library. Returns the changed files, by path relative to
/// `root`.
pub(super) fn planted_sources(
    root: &Path,
    mutants: &[Mutant],
) -> Result<SortedMap<PathBuf, String>, Error> {
    let mut edits: SortedMap<&str, Vec<(&str, &Edit)>> = SortedMap::from([(LIBRARY, Vec::new())]);
    for mutant in mutants {
        for edit in &mutant.edits {
            edits.entry(&edit.file).or_default().push((&mutant.id, edit));
        }
    }
    let mut sources = SortedMap::new();
    for (file, edits) in edits {
        let text = fs::read_to_string(root.join(file));
        let planted = text.map_err(|error| (None, format!("{file}: {error}"))).and_then(|text| {
            plant(&text, &edits).map_err(|Misplaced { bug, reason }| (Some(bug), reason))
        });
        let planted = planted.map_err(|(bug, reason)| {
            let bug = bug.as_deref().or(edits.first().map(|(bug, _)| *bug));
            let mutant = mutants.iter().find(|mutant| Some(mutant.id.as_str()) == bug);
            Error::file(mutant.map_or(root, |mutant| &mutant.path), &reason)
        })?;
        let switch = if file == LIBRARY { SWITCH } else { "" };
        sources.insert(PathBuf::from(file), format!("#![allow(warnings)]\n{planted}{switch}"));
    }
    Ok(sources)
}

/// A copy of the workspace with planted bugs.
pub(super) struct Planted {
    pub(super) folder: PathBuf,
    /// The profile of Cargo for its builds.
    profile: &'static str,
}

impl Planted {
    /// Copies the workspace to `folder`, with the given `sources` instead of the original ones.
    pub(super) fn create(
        root: &Path,
        folder: &Path,
        sources: &SortedMap<PathBuf, String>,
        profile: &'static str,
    ) -> Result<Self, Error> {
        let folder = std::path::absolute(folder).map_err(|error| Error::file(folder, &error))?;
        if folder.starts_with(root) {
            return Err(Error::file(&folder, &"the copy must be outside the source tree"));
        }
        copy(root, &folder, Path::new(""), sources)?;
        Ok(Self { folder, profile })
    }

    /// Builds the command `hamok-sim`, and returns its path.
    pub(super) fn simulator(&self) -> Result<PathBuf, Error> {
        note(&format!("note: building the planted bugs in {}", self.folder.display()));
        self.build(&["build"])
    }

    /// Builds the unit tests of the simulator's library, and returns the path of their program.
    pub(super) fn tests(&self) -> Result<PathBuf, Error> {
        note("note: building the scripted tests for the bugs that have survived");
        self.build(&["test", "--no-run", "--lib"])
    }

    fn build(&self, subcommand: &[&str]) -> Result<PathBuf, Error> {
        let mut command = Command::new("cargo");
        command.args(subcommand).args(["--quiet", "--package", "hamok-sim"]);
        command.args(["--profile", self.profile, "--message-format", "json-render-diagnostics"]);
        command.arg("--target-dir").arg(self.folder.join("target"));
        // The temporary files of the linker are removed with the folder, too.
        command.current_dir(&self.folder).env("TMPDIR", &self.folder);
        let ended = child::run(&mut command, u64::MAX)?;

        match ended.output.lines().find_map(executable) {
            Some(program) if ended.status.is_some_and(|status| status.success()) => Ok(program),
            Some(_) | None => {
                Err(Error::internal(&"a planted bug does not compile", &ended.errors))
            }
        }
    }
}

/// Returns the program that a message of Cargo reports as built.
fn executable(message: &str) -> Option<PathBuf> {
    let message: serde_json::Value = serde_json::from_str(message).ok()?;
    message["executable"].as_str().map(PathBuf::from)
}

/// Copies a folder of the source tree, without build results and hidden files. Files that are equal
/// keep their time of change, so that only what has changed is built again.
fn copy(
    root: &Path,
    folder: &Path,
    relative: &Path,
    sources: &SortedMap<PathBuf, String>,
) -> Result<(), Error> {
    let failed = |path: &Path, error| Error::internal(&path.display(), &error);
    let (from, to) = (root.join(relative), folder.join(relative));
    fs::create_dir_all(&to).map_err(|error| failed(&to, error))?;
    for entry in fs::read_dir(&from).map_err(|error| failed(&from, error))? {
        let path = entry.map_err(|error| failed(&from, error))?.path();
        let name = path.file_name().unwrap_or_default();
        if name == "target" || name == "node_modules" || name.as_encoded_bytes().starts_with(b".") {
            continue;
        }
        let (relative, copied) = (relative.join(name), to.join(name));
        if path.is_dir() {
            copy(root, folder, &relative, sources)?;
            continue;
        }
        let content = match sources.get(&relative) {
            Some(planted) => planted.clone().into_bytes(),
            None => fs::read(&path).map_err(|error| failed(&path, error))?,
        };
        if fs::read(&copied).ok().as_ref() != Some(&content) {
            fs::write(&copied, content).map_err(|error| failed(&copied, error))?;
        }
    }
    Ok(())
}

const LIBRARY: &str = "src/lib.rs";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_planted_bugs_apply_to_the_current_sources() {
        let root = source_tree().expect("tests run in the source tree");
        let mutants = Mutant::read_all(&root.join("sim/mutants"));
        let mutants = mutants.unwrap_or_else(|error| panic!("{error}"));
        assert!(mutants.len() >= 80, "{} planted bugs", mutants.len());
        // First each by itself, to name all that do not apply.
        let misplaced = |bug| planted_sources(&root, std::slice::from_ref(bug)).err();
        let errors: Vec<String> =
            mutants.iter().filter_map(misplaced).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{}", errors.join("\n"));
        planted_sources(&root, &mutants).unwrap_or_else(|error| panic!("{error}"));
    }

    #[test]
    fn a_missing_file_is_the_error_of_its_bug() {
        let root = source_tree().expect("tests run in the source tree");
        let error = planted_sources(&root, &[Mutant::example("X1", "")])
            .expect_err("the file does not exist");
        assert!(error.to_string().starts_with("X1.diff: src/a.rs: "), "{error}");
    }
}
