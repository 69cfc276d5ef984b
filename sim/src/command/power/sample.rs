//! A sample of the planted bugs, small enough to be tried after every change.

use std::path::Path;

use xxhash_rust::xxh3::xxh3_64;

use super::measurement::Measurement;
use super::mutant::Mutant;
use super::results::{self, Results};
use crate::command::output::Error;

/// Returns `count` bugs that this number of seeds practically always detects. Other keys select
/// other bugs.
pub(super) fn choose<'a>(
    folder: &Path,
    mutants: &'a [Mutant],
    seeds: u64,
    (count, key): (usize, &str),
) -> Result<Vec<&'a Mutant>, Error> {
    let path = folder.join(results::FILE);
    let mut easy = easy(mutants, &results::read(&path)?, seeds);
    if easy.len() < count {
        let reason =
            format!("with --seeds {seeds}, only {} bugs are practically always found", easy.len());
        return Err(Error::file(&path, &reason));
    }
    easy.sort_by_key(|mutant| xxh3_64(format!("{key} {}", mutant.id).as_bytes()));
    easy.truncate(count);
    Ok(easy)
}

fn easy<'a>(mutants: &'a [Mutant], results: &Results, seeds: u64) -> Vec<&'a Mutant> {
    let is_easy = |it: &Measurement| {
        it.detections >= DETECTIONS && it.seeds.saturating_mul(MARGIN) <= seeds * it.detections
    };
    mutants.iter().filter(|mutant| results.get(&mutant.id).is_some_and(is_easy)).collect()
}

/// Fewer detections say little about the number of seeds that the next one takes.
const DETECTIONS: u64 = 10;
/// More seeds are run than a detection takes on average, by this factor. They miss the bug with a
/// probability of e⁻²⁰. Even if a detection really takes twice as many seeds as measured, it is
/// e⁻¹⁰.
const MARGIN: u64 = 20;

#[cfg(test)]
mod tests {
    use super::super::copy::source_tree;
    use super::super::measurement::measured;
    use super::*;

    #[test]
    fn only_bugs_that_few_seeds_detect_are_easy() {
        let mutants = ["X1", "X2", "X3", "X4"].map(|id| Mutant::example(id, ""));
        let results = Results::from([
            ("X1".to_owned(), measured("SM", &[2; 20])),
            ("X2".to_owned(), measured("SM", &[3; 20])),
            ("X3".to_owned(), measured("SM", &[1; 9])),
        ]);
        let easy = |seeds| easy(&mutants, &results, seeds).len();
        assert_eq!([easy(39), easy(40), easy(60), easy(2000)], [0, 1, 2, 2]);
    }

    #[test]
    fn the_key_selects_the_bugs() {
        let root = source_tree().unwrap_or_else(|error| panic!("{error}"));
        let folder = root.join("sim/mutants");
        let mutants = Mutant::read_all(&folder).unwrap_or_else(|error| panic!("{error}"));
        let ids = |key| -> Vec<&str> {
            let sample = choose(&folder, &mutants, 100, (8, key));
            let sample = sample.unwrap_or_else(|error| panic!("{error}"));
            sample.into_iter().map(|mutant| mutant.id.as_str()).collect()
        };
        assert_eq!(ids("a").len(), 8);
        assert_eq!(ids("a"), ids("a"));
        assert_ne!(ids("a"), ids("b"));
        let error = choose(&folder, &mutants, 1, (8, "a")).expect_err("one seed is not enough");
        assert!(error.to_string().contains("--seeds 1, only 0 bugs"), "{error}");
    }
}
