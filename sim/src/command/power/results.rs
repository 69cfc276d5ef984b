//! The file with the latest measurement of each planted bug.

use std::fs;
use std::path::Path;

use hamok::internal::SortedMap;
use serde::{Deserialize, Serialize};

use super::measurement::Measurement;
use crate::command::output::Error;

/// Measurements by the id of the bug.
pub(super) type Results = SortedMap<String, Measurement>;

/// The name of the file, in the folder of the planted bugs. It contains one JSON object on a line
/// for each bug.
pub(super) const FILE: &str = "results.jsonl";

/// A line of the file.
#[derive(Serialize, Deserialize)]
struct Line {
    id: String,
    #[serde(flatten)]
    measurement: Measurement,
}

/// Reads the file. Nothing was measured if there is none.
pub(super) fn read(path: &Path) -> Result<Results, Error> {
    if !path.exists() {
        return Ok(Results::new());
    }
    let text = fs::read_to_string(path).map_err(|error| Error::file(path, &error))?;
    parse(&text).map_err(|error| Error::file(path, &error))
}

pub(super) fn write(path: &Path, results: &Results) -> Result<(), Error> {
    fs::write(path, lines(results)).map_err(|error| Error::file(path, &error))
}

fn parse(text: &str) -> Result<Results, serde_json::Error> {
    let parse = |line| {
        let line: Line = serde_json::from_str(line)?;
        Ok((line.id, line.measurement))
    };
    text.lines().map(parse).collect()
}

fn lines(results: &Results) -> String {
    let line = |(id, measurement): (&String, &Measurement)| {
        let line = Line { id: id.clone(), measurement: measurement.clone() };
        serde_json::to_string(&line).expect("measurements are valid JSON") + "\n"
    };
    results.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::super::copy::source_tree;
    use super::super::measurement::measured;
    use super::*;

    #[test]
    fn results_are_read_as_they_were_written() {
        let results = Results::from([
            ("X1".to_owned(), measured("LM", &[1, 2])),
            ("X2".to_owned(), Measurement::new(2000, &[], None)),
        ]);
        let text = lines(&results);
        assert_eq!(text.lines().count(), 2);
        assert_eq!(parse(&text).expect("it is valid"), results);
    }

    #[test]
    fn the_results_of_the_project_can_be_read() {
        let root = source_tree().unwrap_or_else(|error| panic!("{error}"));
        let results = read(&root.join("sim/mutants").join(FILE));
        let results = results.unwrap_or_else(|error| panic!("{error}"));
        assert!(results.len() >= 80, "{} results", results.len());
    }
}
