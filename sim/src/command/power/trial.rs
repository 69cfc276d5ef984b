//! Runs seeds with one planted bug until the checkers have detected it often enough.

use std::ops::Range;
use std::path::Path;
use std::process::Command;

use hamok::internal::SortedSet;
use serde_json::{Value, json};

use hamok_sim::internal::deployments::ServerProfile;

use super::child;
use super::measurement::{Detection, Measurement, Smallest};
use super::mutant::Mutant;
use crate::command::output::Error;

/// The simulator that contains the planted bugs, and the runs to make.
#[derive(Debug)]
pub(super) struct Trials<'a> {
    pub(super) program: &'a Path,
    /// The folder for the files about failing runs.
    pub(super) failures: &'a Path,
    /// The seeds for each bug and profile.
    pub(super) seeds: Range<u64>,
    /// The microseconds in which runs of a bug start, and those that the last one may take in addition.
    pub(super) limit: (u64, u64),
    /// The number of detections after which a bug needs no more seeds.
    pub(super) detections: u64,
    /// The number of steps in the search for a smaller run after the first detection.
    pub(super) shrink_steps: u64,
    /// The options for the settings of the runs, for each profile.
    pub(super) settings: &'a [String],
}

/// A run that violates an invariant without any planted bug.
#[derive(Debug)]
pub(super) struct BrokenControl {
    pub(super) seed: u64,
    pub(super) text: String,
}

/// The first failing run in a range of seeds.
struct Failure {
    seed: u64,
    code: String,
    text: String,
}

impl Trials<'_> {
    /// Runs the first seeds of each profile that these bugs need, without a bug. Returns the first violation.
    pub(super) fn first_control(
        &self,
        mutants: &[&Mutant],
    ) -> Result<Option<BrokenControl>, Error> {
        let seeds = self.seeds.start..self.seeds.end.min(self.seeds.start.saturating_add(CONTROLS));
        let control = |settings| self.control(settings, seeds.clone()).transpose();
        let all: SortedSet<&str> = mutants.iter().flat_map(|it| self.settings_for(it)).collect();
        all.into_iter().find_map(control).transpose()
    }

    fn settings_for(&self, mutant: &Mutant) -> Vec<&str> {
        match mutant.scenario() {
            Some(ServerProfile::Deployments) => vec!["--profile deployments"],
            Some(ServerProfile::Clients) => vec!["--profile clients"],
            Some(ServerProfile::Rights) => vec!["--profile rights"],
            Some(ServerProfile::Evenings) => vec!["--profile evenings"],
            None => self.settings.iter().map(String::as_str).collect(),
        }
    }

    fn control(&self, settings: &str, seeds: Range<u64>) -> Result<Option<BrokenControl>, Error> {
        let report = self.run(("", settings), seeds, 0, self.limit.0)?;
        let broken = |Failure { seed, text, .. }| BrokenControl { seed, text };
        Ok(Failure::first(&report).map(broken))
    }

    /// Measures how easily a bug is detected. A seed that exposes it must pass without the bug.
    pub(super) fn measure(
        &self,
        mutant: &Mutant,
    ) -> Result<Result<Measurement, BrokenControl>, Error> {
        let (mut run, mut smallest, mut left) = (0, None, self.limit.0);
        let mut detections = Vec::new();
        for settings in self.settings_for(mutant) {
            let mut seeds = self.seeds.clone();
            while !seeds.is_empty() && (detections.len() as u64) < self.detections && left > 0 {
                let shrink_steps = if detections.is_empty() { self.shrink_steps } else { 0 };
                let report = self.run((&mutant.id, settings), seeds.clone(), shrink_steps, left)?;
                let count = |name: &str| report[name].as_u64().unwrap_or_default();
                let (simulated, real) = (count("simulated_micros"), count("wall_micros"));
                (run, left) = (run + count("seeds"), left.saturating_sub(real));
                let Some(Failure { seed, code, .. }) = Failure::first(&report) else { break };
                if let Some(broken) = self.control(settings, seed..seed + 1)? {
                    return Ok(Err(broken));
                }
                smallest =
                    smallest.or(serde_json::from_value::<Smallest>(report["smaller"].clone()).ok());
                detections.push(Detection { code, seeds: count("seeds"), simulated, real });
                seeds.start = seed + 1;
            }
        }
        Ok(Ok(Measurement::new(run, &detections, smallest)))
    }

    /// Runs seeds up to the first failing one, with a bug, or without one if `bug` is empty. Returns the
    /// result of the simulator. If it hangs or crashes, that counts as a violation in the last seed.
    fn run(
        &self,
        (bug, settings): (&str, &str),
        Range { start, end }: Range<u64>,
        shrink_steps: u64,
        limit: u64,
    ) -> Result<Value, Error> {
        let swarm = format!(
            "swarm --seeds {start}..{end} --for {limit}us --jobs 1 --fail-fast --format json \
             --shrink-steps {shrink_steps} {settings}"
        );
        let mut program = Command::new(self.program);
        program.env("HAMOK_PLANTED", bug).args(swarm.split_whitespace()).arg("--out");
        program.arg(self.failures.join(if bug.is_empty() { "control" } else { bug }));
        let ended = child::run(&mut program, limit.saturating_add(self.limit.1))?;
        let code = match (serde_json::from_str(&ended.output), ended.status.map(|it| it.code())) {
            (Ok(report), _) => return Ok(report),
            (Err(_), None) => "hang",
            (Err(_), Some(None | Some(101))) => "crash",
            (Err(error), Some(_)) => {
                let reason = format!("`{swarm}` with bug {bug:?}: {error}\n{}", ended.errors);
                return Err(Error::internal(&self.program.display(), &reason));
            }
        };
        let failure =
            json!({ "seed": end - 1, "code": code, "text": format!("{code}: {}", ended.errors) });
        Ok(json!({ "seeds": end - start, "wall_micros": ended.micros, "violations": [failure] }))
    }
}

impl Failure {
    /// Returns the first violation or difference in the result of a swarm.
    fn first(report: &Value) -> Option<Self> {
        let failure = |(kind, code): (&str, &str)| {
            let failure = report[kind].get(0)?;
            Some(Self {
                seed: failure["seed"].as_u64()?,
                code: failure["code"].as_str().unwrap_or(code).to_owned(),
                text: failure["text"].as_str()?.to_owned(),
            })
        };
        let kinds = [("violations", ""), ("nondeterministic", "DT")];
        kinds.into_iter().filter_map(failure).min_by_key(|failure| failure.seed)
    }
}

/// The first seeds must pass without a planted bug before any is tried.
const CONTROLS: u64 = 50;

#[cfg(test)]
mod tests {
    use super::*;

    /// Measures a bug with a shell script in the place of the simulator.
    #[cfg(unix)]
    fn measure(script: &str) -> Measurement {
        let folder = tempfile::tempdir().expect("it can be created");
        let text = format!("[ -z $HAMOK_PLANTED ] || {script}\necho '{{\"seeds\": 5}}'");
        let program = child::script(folder.path(), &text);
        let trials = Trials {
            program: &program,
            failures: folder.path(),
            seeds: 7..12,
            limit: (2_000_000, 0),
            detections: 1,
            shrink_steps: 0,
            settings: &["--profile calm".into(), "--profile storm".into()],
        };
        trials.measure(&Mutant::example("X1", "")).expect("it runs").expect("the control passes")
    }

    #[cfg(unix)]
    #[test]
    fn a_bug_that_hangs_is_detected() {
        assert_eq!(measure("sleep 60").codes(), "hang");
    }

    #[cfg(unix)]
    #[test]
    fn each_profile_begins_with_the_first_seed() {
        let measured = measure(r#"case "$*" in *7..12*storm*) kill -9 $$;; esac"#);
        assert_eq!((measured.codes().as_str(), measured.seeds), ("crash", 10));
    }

    #[test]
    fn the_first_failure_is_a_violation_or_a_difference() {
        let failure =
            |seed: u64, code: Option<&str>| json!([{"seed": seed, "code": code, "text": ""}]);
        let first = |report: Value| Failure::first(&report).map(|it| (it.seed, it.code));
        let both = json!({
            "violations": failure(5, Some("LM")),
            "nondeterministic": failure(3, None),
        });
        assert_eq!(first(both), Some((3, "DT".to_owned())));
        let one = json!({"violations": failure(5, Some("LM")), "nondeterministic": []});
        assert_eq!(first(one), Some((5, "LM".to_owned())));
        assert_eq!(first(json!({"violations": [], "nondeterministic": []})), None);
    }
}
