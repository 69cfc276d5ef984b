//! Explores copies of the library with planted bugs.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use hamok_sim::searches::Exploration;
use serde_json::Value;

use super::measurement::Time;
use super::mutant::{Mutant, select};
use super::{child, copy};
use crate::command::output::{Error, Exit, print};
use crate::command::values::micros;

/// Explores the library without a planted bug, and then with each of these. Prints which
/// explorations find a violation.
pub(crate) fn explore(
    bugs: &[String],
    exploration: &Exploration,
    limit: Option<Duration>,
) -> Result<Exit, Error> {
    let root = copy::source_tree()?;
    let folder = root.join("sim/mutants");
    let mutants = Mutant::read_all(&folder)?;
    let selected = select(&folder, &mutants, bugs)?;
    let sources = copy::planted_sources(&root, &mutants)?;
    let temporary = copy::temporary_folder()?;
    let program =
        copy::Planted::create(&root, temporary.path(), &sources, "release")?.simulator()?;
    let mut line = exploration.command_line().replacen("hamok-sim ", "", 1);
    line.push_str(" --format json");
    line.extend(limit.map(|limit| format!(" --for {}us", micros(limit))));
    let control = run(&program, "", &line)?;
    if control["verdict"] == "violated" {
        let text = &control["violation"]["text"];
        print(&format!("the exploration fails without a planted bug: {text}\n"))?;
        return Ok(Exit::Violation);
    }
    print(&row(["bug", "by", "events", "states", "real"], ""))?;
    let mut survived = false;
    for mutant in selected {
        if mutant.edits.is_empty() {
            let rule = mutant.prevented.as_deref().unwrap_or_default();
            print(&format!("{:<5} prevented: {rule}\n", mutant.id))?;
            continue;
        }
        let result = run(&program, &mutant.id, &line)?;
        survived |= result["verdict"] != "violated" && mutant.prevented.is_none();
        print(&describe(mutant, &result))?;
    }
    Ok(if survived { Exit::Survived } else { Exit::Pass })
}

/// Runs an exploration with a planted bug, or without one if `bug` is empty. Returns its result.
fn run(program: &Path, bug: &str, line: &str) -> Result<Value, Error> {
    let failed = |reason: &dyn std::fmt::Display| Error::internal(&program.display(), reason);
    let mut command = Command::new(program);
    let ended = child::run(command.env("HAMOK_PLANTED", bug).args(line.split(' ')), u64::MAX)?;
    serde_json::from_str(&ended.output)
        .map_err(|error| failed(&format!("`{line}` with bug {bug:?}: {error}\n{}", ended.errors)))
}

fn describe(mutant: &Mutant, result: &Value) -> String {
    let number = |name: &str| result[name].as_u64().unwrap_or_default();
    let (states, real) = (number("states").to_string(), Time(number("wall_micros")).to_string());
    let events = result["path"].as_array().map_or("–".to_owned(), |path| path.len().to_string());
    let by = match result["violation"]["code"].as_str() {
        Some(code) => code,
        None => result["verdict"].as_str().unwrap_or_default(),
    };
    row([&mutant.id, by, &events, &states, &real], &mutant.title)
}

fn row([id, by, events, states, real]: [&str; 5], title: &str) -> String {
    let text = format!("{id:<5} {by:<11} {events:<7} {states:<9} {real:<8} {title}");
    format!("{}\n", text.trim_end())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_row_names_the_invariant_or_the_verdict() {
        let mutant = Mutant::example("X1", "");
        let found = json!({
            "verdict": "violated",
            "violation": { "code": "SM" },
            "path": [{}, {}],
            "states": 70,
            "wall_micros": 2_500_000,
        });
        let expected = "X1    SM          2       70        2.5 s    title X1\n";
        assert_eq!(describe(&mutant, &found), expected);
        let missed = json!({ "verdict": "complete", "states": 70, "wall_micros": 0 });
        let expected = "X1    complete    –       70        0 ms     title X1\n";
        assert_eq!(describe(&mutant, &missed), expected);
    }
}
