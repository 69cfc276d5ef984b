//! Results as a table and as JSON.

use serde_json::{Value, json};

use super::measurement::{Effort, Measurement};
use super::mutant::Mutant;
use super::results::Results;

/// Returns whether no checker and no scripted test detected the bug, although nothing makes it harmless.
pub(super) fn survived(mutant: &Mutant, results: &Results) -> bool {
    let detected = results.get(&mutant.id).is_some_and(|it| it.detections > 0 || it.test.is_some());
    mutant.prevented.is_none() && !detected
}

/// Returns a table for people: the bugs that are hard to detect last.
pub(super) fn human(mutants: &[&Mutant], results: &Results) -> String {
    let mut text = line(["bug", "found", "seeds", "simulated", "real", "smallest", "by"], "");
    let (measured, rest) = split(mutants, results);
    for (mutant, measurement) in measured.iter().rev() {
        let cells = cells(measurement);
        let [found, seeds, simulated, real, smallest, codes] = &cells;
        let cells = [&mutant.id, found, seeds, simulated, real, smallest, codes];
        text.push_str(&line(cells.map(String::as_str), &mutant.title));
    }
    for (mutant, rule) in rest.iter().filter_map(|it| Some((it, it.prevented.as_ref()?))) {
        text.push_str(&format!("{:<5} prevented: {rule}\n", mutant.id));
    }
    for (mutant, measurement) in measured.iter().rev() {
        if let Some(test) = &measurement.test {
            text.push_str(&format!("{:<5} fails the test {test}\n", mutant.id));
        }
    }

    let by_seeds = measured.iter().filter(|(_, it)| it.detections > 0).count();
    let by_tests = measured.iter().filter(|(_, it)| it.test.is_some()).count();
    text.push_str(&format!("random runs detect {by_seeds}, and scripted tests {by_tests} more\n"));
    let caught = mutants.iter().filter(|mutant| !survived(mutant, results)).count();
    text.push_str(&format!("{caught} of {} planted bugs caught\n", mutants.len()));
    text
}

/// Lists the bugs that were not detected without some faults or checks, but usually are.
pub(super) fn missed(
    omitted: &[&str],
    mutants: &[&Mutant],
    results: &Results,
    usual: &Results,
) -> String {
    let line = |mutant: &&Mutant| {
        let usual = usual.get(&mutant.id).filter(|usual| usual.detections > 0)?;
        let (now, usual) = (found(results.get(&mutant.id)?), found(usual));
        let Mutant { id, title, .. } = mutant;
        Some(format!("{id:<5} {now} seeds, usually {usual}: {title}\n"))
    };
    let missed = mutants.iter().filter(|mutant| survived(mutant, results));
    let lines: Vec<String> = missed.filter_map(line).collect();
    let omitted = omitted.join(" and ");
    match lines[..] {
        [] => format!("missed without {omitted}: none\n"),
        _ => format!("missed without {omitted}:\n{}", lines.concat()),
    }
}

/// Returns one JSON object on one line.
pub(super) fn json(mutants: &[&Mutant], results: &Results) -> String {
    let bug = |mutant: &&Mutant| -> Value {
        json!({
            "id": mutant.id,
            "title": mutant.title,
            "breaks": mutant.breaks,
            "prevented": mutant.prevented,
            "survived": survived(mutant, results),
            "measured": results.get(&mutant.id),
        })
    };
    let survived = mutants.iter().any(|mutant| survived(mutant, results));
    let verdict = if survived { "survived" } else { "passed" };
    let bugs: Vec<Value> = mutants.iter().map(bug).collect();
    format!("{}\n", json!({ "verdict": verdict, "bugs": bugs }))
}

/// Returns the table of saved results, and then the bugs that have survived or were not measured.
pub(super) fn saved(mutants: &[&Mutant], results: &Results) -> String {
    let mut text = human(mutants, results);
    for mutant in mutants.iter().filter(|mutant| survived(mutant, results)) {
        let Mutant { id, title, needs, missing, .. } = mutant;
        let Some(measurement) = results.get(id) else {
            text.push_str(&format!("{id:<5} not measured: {title}\n"));
            continue;
        };

        text.push_str(&format!("{id:<5} {}. It needs {needs}.", bound(measurement)));
        if let Some(missing) = missing {
            text.push_str(&format!(" Missing: {missing}."));
        }
        text.push('\n');
    }
    text
}

/// Returns the result of one bug in a few words.
pub(super) fn short(measurement: &Measurement) -> String {
    if let Some(test) = &measurement.test {
        return format!("fails the test {test}");
    }
    match measurement.effort {
        Some(effort) => {
            format!("{}: {} after {} seeds", found(measurement), measurement.codes(), effort.seeds)
        }
        None => bound(measurement),
    }
}

/// Separates the measured bugs, the hardest first, from those that are prevented or not measured.
fn split<'a>(
    mutants: &[&'a Mutant],
    results: &'a Results,
) -> (Vec<(&'a Mutant, &'a Measurement)>, Vec<&'a Mutant>) {
    let (mut measured, mut rest) = (Vec::new(), Vec::new());
    for mutant in mutants {
        match results.get(&mutant.id) {
            Some(it) if it.detections > 0 || mutant.prevented.is_none() => {
                measured.push((*mutant, it));
            }
            Some(_) | None => rest.push(*mutant),
        }
    }
    measured.sort_by(|(_, left), (_, right)| left.cmp_hardest_first(right));
    (measured, rest)
}

/// Returns what was measured: the detections, the seeds, the simulated and the real time for one,
/// the smallest run and the violated invariants.
fn cells(measurement: &Measurement) -> [String; 6] {
    let none = || ["–"; 3].map(str::to_owned);
    let [seeds, simulated, real] = measurement.effort.as_ref().map_or_else(none, Effort::all);
    let smallest = measurement.smallest.map_or("–".to_owned(), |smallest| smallest.to_string());
    [found(measurement), seeds, simulated, real, smallest, measurement.codes()]
}

fn found(measurement: &Measurement) -> String {
    format!("{} in {}", measurement.detections, measurement.seeds)
}

/// Without a detection in n seeds, the probability of a detection is below 3/n: otherwise, this
/// result would have a probability below 5 %.
fn bound(measurement: &Measurement) -> String {
    let seeds = measurement.seeds;
    format!("survived {seeds} seeds: a seed detects it with a probability below 3/{seeds} (95 %)")
}

fn line(cells: [&str; 7], title: &str) -> String {
    let [id, found, seeds, simulated, real, smallest, codes] = cells;
    let text = format!(
        "{id:<5} {found:<11} {seeds:<14} {simulated:<24} {real:<22} {smallest:<14} {codes:<8} {title}"
    );
    format!("{}\n", text.trim_end())
}

impl Effort {
    fn all(&self) -> [String; 3] {
        [self.seeds.to_string(), self.simulated.times(), self.real.times()]
    }
}

#[cfg(test)]
mod tests {
    use super::super::measurement::measured;
    use super::*;

    fn results() -> Results {
        let survived = Measurement::new(2000, &[], None);
        let all = [("X1", measured("SM", &[3, 1, 2])), ("X2", survived.clone()), ("X4", survived)];
        all.into_iter().map(|(id, it)| (id.to_owned(), it)).collect()
    }

    fn mutants() -> [Mutant; 4] {
        let (missing, prevented) = ("Missing: a fault", "Prevented by: a rule");
        let fields = [("X1", missing), ("X2", missing), ("X3", missing), ("X4", prevented)];
        fields.map(|(id, field)| Mutant::example(id, field))
    }

    #[test]
    fn survivors_are_after_the_bugs_that_were_caught() {
        let [first, second, _, fourth] = &mutants();
        let text = human(&[second, first, fourth], &results());
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines[1].starts_with("X1    3 in 6      2 (1–3) "), "{text}");
        assert!(lines[2].starts_with("X2    0 in 2000 "), "{text}");
        assert_eq!(lines[3], "X4    prevented: a rule");
        assert_eq!(lines[5..], ["2 of 3 planted bugs caught"]);
    }

    #[test]
    fn random_runs_and_scripted_tests_have_separate_figures() {
        let [first, second, ..] = &mutants();
        let mut results = results();
        results.get_mut("X2").expect("it was measured").test = Some("a::b".into());

        let expected = "X2    fails the test a::b\n\
                        random runs detect 1, and scripted tests 1 more\n\
                        2 of 2 planted bugs caught\n";
        let text = human(&[first, second], &results);
        assert!(text.ends_with(expected), "{text}");
    }

    #[test]
    fn bugs_are_missed_if_they_are_usually_detected() {
        let [first, second, third, _] = &mutants();
        let none = || Measurement::new(50, &[], None);
        let now = [first, second].map(|it| (it.id.clone(), none())).into();
        let text = missed(&["LV", "drop"], &[first, second, third], &now, &results());
        let expected = "missed without LV and drop:\n\
                        X1    0 in 50 seeds, usually 3 in 6: title X1\n";
        assert_eq!(text, expected);
        let text = missed(&["LV"], &[first], &results(), &results());
        assert_eq!(text, "missed without LV: none\n");
    }

    #[test]
    fn json_contains_the_measurement() {
        let [first, second, ..] = &mutants();
        let parse = |text: String| -> Value { serde_json::from_str(&text).expect("it is JSON") };
        let value = parse(json(&[first], &results()));
        let measured = &value["bugs"][0]["measured"];
        assert_eq!((&value["verdict"], &measured["seeds"]), (&json!("passed"), &json!(6)));
        assert_eq!(parse(json(&[first, second], &results()))["verdict"], "survived");
    }

    #[test]
    fn saved_results_explain_the_bugs_that_were_not_caught() {
        let mutants = mutants();
        let text = saved(&Vec::from_iter(&mutants), &results());
        assert!(text.contains("\nX1    3 in 6      2 (1–3) "), "{text}");
        assert!(text.contains("below 3/2000 (95 %). It needs luck. Missing: a fault.\n"), "{text}");
        assert!(text.ends_with("X3    not measured: title X3\n"), "{text}");
    }
}
