//! Measures what the simulator can detect: plants known bugs in a copy of the library, and runs
//! seeds until a checker objects to each.
//!
//! `mutant.rs` reads the planted bugs, and `sample.rs` selects some. `planting.rs` inserts them into the workspace of
//! `copy.rs`. `trial.rs` runs seeds, `scripted.rs` runs the scripted tests and `exploration.rs` explores, each in a
//! process of `child.rs`. `measurement.rs` is the result, which `table.rs` prints and `results.rs` saves.

mod child;
mod copy;
mod exploration;
mod measurement;
mod mutant;
mod planting;
mod results;
mod sample;
mod scripted;
mod table;
mod trial;

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use hamok_sim::reports::Format;
use rayon::iter::{IndexedParallelIterator, IntoParallelRefIterator, ParallelIterator};

use self::copy::Planted;
pub(super) use self::copy::source_tree;
pub(super) use self::exploration::explore;
use self::measurement::Measurement;
use self::mutant::Mutant;
use self::results::Results;
use self::scripted::ScriptedTests;
use self::trial::{BrokenControl, Trials};
use super::arguments::PowerArguments;
use super::output::{Error, Exit, note, print};
use super::values::micros;

pub(super) fn power(arguments: &PowerArguments) -> Result<Exit, Error> {
    let root = copy::source_tree()?;
    let mutants = root.join("sim/mutants");
    let folder = arguments.mutants.as_deref().unwrap_or(&mutants);
    let mutants = Mutant::read_all(folder)?;
    let selected = match (arguments.sample, &arguments.sample_key) {
        (Some(count), Some(key)) => {
            sample::choose(folder, &mutants, arguments.seeds, (count, key))?
        }
        _ if arguments.bugs.is_empty() && arguments.settings.scenario().is_some() => {
            mutants.iter().filter(|it| it.scenario() == arguments.settings.scenario()).collect()
        }
        _ => mutant::select(folder, &mutants, &arguments.bugs)?,
    };
    if arguments.results {
        return print_saved(folder, &selected, arguments.format);
    }
    if selected.iter().any(|mutant| mutant.scenario().is_some()) {
        arguments.settings.warn_for_servers();
    }

    let sources = copy::planted_sources(&root, &mutants)?;
    let temporary = copy::temporary_folder()?;
    let copied = arguments.dir.as_deref().unwrap_or(temporary.path());
    // This profile has debug assertions, with which servers and clients check their counters.
    let planted = Planted::create(&root, copied, &sources, "checked")?;
    if arguments.copy_only {
        return Ok(Exit::Pass);
    }

    let writing = Mutex::new(());
    let done = |mutant: &Mutant, measurement: &Measurement| {
        note(&format!("note: {} {}", mutant.id, table::short(measurement)));
        if !arguments.write {
            return Ok(());
        }
        let _one_writer = writing.lock().unwrap_or_else(PoisonError::into_inner);
        write(folder, &mutants, &mutant.id, measurement)
    };
    let results = match measure(arguments, &planted, &selected, &done)? {
        Ok(results) => results,
        Err(BrokenControl { seed, text }) => {
            print(&format!("seed {seed} fails without a planted bug: {text}\n"))?;
            return Ok(Exit::Violation);
        }
    };
    print_results(arguments, folder, &selected, &results)?;
    let survived = selected.iter().any(|mutant| table::survived(mutant, &results));
    Ok(if survived { Exit::Survived } else { Exit::Pass })
}

/// A result, unless a run has failed without a planted bug.
type Measured<T> = Result<Result<T, BrokenControl>, Error>;
/// Receives each result as soon as it is known.
type Done<'a> = &'a (dyn Fn(&Mutant, &Measurement) -> Result<(), Error> + Sync);

/// Tries the bugs with random runs, and then the survivors with the scripted tests.
fn measure(
    arguments: &PowerArguments,
    planted: &Planted,
    mutants: &[&Mutant],
    done: Done<'_>,
) -> Measured<Results> {
    let seeds = arguments.first_seed..arguments.first_seed.saturating_add(arguments.seeds);
    let time_limit = micros(arguments.time_limit);
    let trials = Trials {
        program: &planted.simulator()?,
        failures: &planted.folder.join("failures"),
        seeds: seeds.clone(),
        detections: arguments.detections,
        shrink_steps: arguments.shrinking.shrink_steps,
        limit: (time_limit, LONGEST_RUN),
        settings: &settings(arguments),
    };
    if let Some(broken) = trials.first_control(mutants)? {
        return Ok(Err(broken));
    }
    let mut results = match try_all(mutants, arguments.jobs, &|bug| trials.measure(bug), done)? {
        Ok(results) => results,
        Err(broken) => return Ok(Err(broken)),
    };

    let mut survivors = mutants.to_vec();
    survivors.retain(|mutant| table::survived(mutant, &results));
    // `--without` asks what the random runs miss, and does not apply to the tests.
    if survivors.is_empty() || !arguments.settings.omitted().is_empty() {
        return Ok(Ok(results));
    }

    let program = &planted.tests()?;
    let tests = ScriptedTests { program, seeds, time_limit, longest_seed: LONGEST_RUN };
    let try_tests = |bug: &Mutant| {
        let detected = tests.detect(&bug.id)?;
        Ok(detected.map(|test| Measurement { test, ..results[&bug.id].clone() }))
    };
    match try_all(&survivors, arguments.jobs, &try_tests, done)? {
        Ok(tested) => results.extend(tested),
        Err(broken) => return Ok(Err(broken)),
    }
    Ok(Ok(results))
}

/// A run hangs if it takes longer, in microseconds.
const LONGEST_RUN: u64 = 120_000_000;

/// Returns the options of the simulator for each profile.
fn settings(arguments: &PowerArguments) -> Vec<String> {
    if arguments.profiles.is_empty() && arguments.settings.is_default() {
        return vec![String::new()];
    }
    let mut settings = arguments.settings.settings();
    let single = arguments.profiles.is_empty().then_some(settings.profile);
    let options = |profile| {
        settings.profile = profile;
        settings.command_line(0).replacen("hamok-sim run --seed 0", "", 1)
    };
    arguments.profiles.iter().copied().chain(single).map(options).collect()
}

fn print_results(
    arguments: &PowerArguments,
    folder: &Path,
    mutants: &[&Mutant],
    results: &Results,
) -> Result<(), Error> {
    if arguments.format == Format::Json {
        return print(&table::json(mutants, results));
    }
    print(&table::human(mutants, results))?;
    let omitted = arguments.settings.omitted();
    if omitted.is_empty() {
        return Ok(());
    }
    let usual = results::read(&folder.join(results::FILE))?;
    print(&table::missed(&omitted, mutants, results, &usual))
}

/// Measures the bugs in parallel. Those that cannot be written have no result.
fn try_all(
    mutants: &[&Mutant],
    jobs: Option<usize>,
    try_one: &(dyn Fn(&Mutant) -> Measured<Measurement> + Sync),
    done: Done<'_>,
) -> Measured<Results> {
    let threads = rayon::ThreadPoolBuilder::new().num_threads(jobs.unwrap_or(0)).build();
    let threads = threads.map_err(|error| Error::internal(&"threads", &error))?;
    let measure = |mutant: &&&Mutant| {
        let measured = try_one(mutant)?;
        if let Ok(measurement) = &measured {
            done(mutant, measurement)?;
        }
        Ok(measured.map(|measurement| (mutant.id.clone(), measurement)))
    };
    let written: Vec<&&Mutant> = mutants.iter().filter(|it| !it.edits.is_empty()).collect();
    let measured: Result<Vec<_>, Error> =
        threads.install(|| written.par_iter().with_max_len(1).map(measure).collect());
    Ok(measured?.into_iter().collect())
}

/// Updates the result of a bug in the file.
fn write(
    folder: &Path,
    mutants: &[Mutant],
    id: &str,
    measurement: &Measurement,
) -> Result<(), Error> {
    let file = folder.join(results::FILE);
    let mut results = results::read(&file)?;
    results.insert(id.to_owned(), measurement.clone());
    results.retain(|id, _| mutants.iter().any(|mutant| mutant.id == *id));
    results::write(&file, &results)
}

/// Prints the results that `--write` has saved.
fn print_saved(folder: &Path, mutants: &[&Mutant], format: Format) -> Result<Exit, Error> {
    let results = results::read(&folder.join(results::FILE))?;
    match format {
        Format::Json => print(&table::json(mutants, &results))?,
        Format::Human => print(&table::saved(mutants, &results))?,
    }
    Ok(Exit::Pass)
}
