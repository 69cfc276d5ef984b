//! The files about a failing deployment.

use std::fs;
use std::path::Path;

use hamok_sim::deployments::Scenario;
use hamok_sim::{SeedResult, deployments};
use serde_json::{Value, json};

use super::output::Error;

const FORMAT: &str = "hamok-sim deployment";

/// Saves the seed of a failing deployment for `replay`, and its trace. Returns the paths.
pub(super) fn save(folder: &Path, failure: &SeedResult) -> Result<Vec<String>, Error> {
    let (seed, scenario) = (failure.seed, Scenario::of(failure).unwrap_or(Scenario::Deployments));
    let schedule =
        format!("{}\n", json!({ "format": FORMAT, "seed": seed, "profile": scenario.name() }));
    let write = |(extension, text): (&str, String)| {
        let path = folder.join(format!("seed-{seed}.deployment.{extension}"));
        let written = fs::create_dir_all(folder).and_then(|()| fs::write(&path, text));
        written.map_err(|error| Error::internal(&path.display(), &error))?;
        Ok(path.display().to_string())
    };
    [("json", schedule), ("txt", deployments::run(scenario, seed, false).trace)]
        .into_iter()
        .map(write)
        .collect()
}

/// Returns the seed in a file, if it is a saved deployment.
pub(super) fn saved_seed(path: &Path) -> Option<(Scenario, u64)> {
    let saved: Value = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    let scenario = Scenario::ALL.into_iter().find(|it| saved["profile"] == it.name());
    scenario.zip(saved["seed"].as_u64()).filter(|_| saved["format"] == FORMAT)
}
