//! The command line: exit codes and output.

use std::path::PathBuf;
use std::process::{Command, Output};
use std::{fs, io, str};

pub(crate) fn hamok_sim(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hamok-sim"));
    command.args(arguments.split_whitespace()).current_dir(env!("CARGO_TARGET_TMPDIR"));
    command
}

pub(crate) fn output(arguments: &str) -> (Option<i32>, String, String) {
    let Output { status, stdout, stderr } =
        hamok_sim(arguments).output().expect("the command starts");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("the output is text");
    (status.code(), text(stdout), text(stderr))
}

pub(crate) fn scratch(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
}

pub(crate) const SHORT: &str = "--time 10s --ops 20 --profile calm";

#[test]
fn a_passed_run_ends_with_the_command_that_repeats_it() {
    let (code, out, err) = output(&format!("run --seed 0x2a {SHORT} --nodes 3"));
    assert_eq!((code, err.as_str()), (Some(0), ""));
    assert!(out.starts_with("passed"), "{out}");
    assert!(out.lines().count() <= 11, "{out}");
    let last = out.lines().last().expect("there is output");
    let line = last.split_once("hamok-sim ").expect("the last line is a command").1;
    let trace = |out: &str| out.lines().find(|line| line.starts_with("trace")).map(str::to_owned);
    assert_eq!(trace(&output(line).1), trace(&out), "{line}");
}

#[test]
fn real_servers_stall_for_about_an_election_timeout_when_the_leader_is_cut_off() {
    let run = "--real-servers --latency 150ms --loss 1% --isolate-leader 100% --time 8s";
    let (code, result) = json_of(&format!("swarm --seeds 2 {run}"));
    let timing = &result["timing_micros"];
    let micros = |time: &serde_json::Value| time.as_u64().expect("it is a number");

    assert_eq!((code, micros(&timing["stall_of_fault"]["count"])), (Some(0), 2));
    assert!((150_000..400_000).contains(&micros(&timing["latency"]["median"])), "{timing}");
    assert!(
        (1_000_000..4_000_000).contains(&micros(&timing["stall_of_fault"]["median"])),
        "{timing}"
    );

    let (_, out, _) = output(&format!("run {run} --save measured.json"));
    assert!(out.contains("writes succeed again, after a pause of"), "{out}");
    assert!(out.contains("during each of 1 fault: median"), "{out}");
    assert!(output("replay measured.json").1.starts_with("passed"));
    assert_eq!(output("run --real-servers --duplicate 1%").0, Some(2));
}

#[test]
fn writes_stall_while_all_servers_are_down() {
    let outages = [("--crash-all 100%", 9_900_000), ("--nodes 1 --stop 100%", 200_000)];
    for (faults, shortest) in outages {
        let (code, result) = json_of(&format!("run --real-servers --seed 3 --time 8s {faults}"));
        assert_eq!(code, Some(0));
        assert_eq!(result["operations"]["total"]["unknown"], 0, "the fault interrupts no write");

        let stall = result["timing_micros"]["stall_of_fault"]["longest"].as_u64();
        assert!((shortest..14_000_000).contains(&stall.expect("it has one")), "{result}");
    }
}

/// Returns the arguments of the first run in the README.
pub(crate) fn first_run() -> &'static str {
    let mut lines = include_str!("../../../README.md").lines();
    let line = lines.find_map(|line| line.strip_prefix("cargo run -p hamok-sim -- "));
    line.and_then(|line| line.split(" #").next()).expect("the README has a run")
}

#[test]
fn the_first_run_of_the_readme_says_what_has_happened_and_what_was_verified() {
    let (code, out, err) = output(first_run());
    assert_eq!((code, err.as_str()), (Some(0), ""));
    for part in [
        "every server loses power",
        "the leader, loses power",
        "cut off",
        "is elected",
        "succeed again, after",
        "--crash-all 50%",
    ] {
        assert!(out.contains(part), "{part:?} is not in {out}");
    }

    let line = out.lines().find(|line| line.starts_with("operations")).expect("it counts them");
    let numbers: Vec<u64> = line.split([' ', ':']).filter_map(|word| word.parse().ok()).collect();
    let (all, done) = (numbers[0], numbers[1]);
    assert!(all == numbers[1..].iter().sum::<u64>() && done > all * 9 / 10, "{line}");
    assert!(out.contains(&format!("of {done} successful calls")), "{out}");
    assert!(out.contains(&format!("all {done} acknowledged writes")), "{out}");
}

#[test]
fn real_servers_have_the_given_election_timeout() {
    let run = "run --real-servers --election-timeout 3s --isolate-leader 100% --time 8s";
    let (code, result) = json_of(run);
    let stall = result["timing_micros"]["stall_of_fault"]["median"].as_u64();
    assert_eq!(code, Some(0));
    assert!((3_000_000..9_000_000).contains(&stall.expect("a fault has occurred")), "{result}");

    let (_, out, _) = output(&format!("{run} --save patient.json"));
    assert!(out.trim_end().ends_with("--election-timeout 3s"), "{out}");
    assert!(output("replay patient.json").1.starts_with("passed"));
    assert_eq!(output("run --election-timeout 3s").0, Some(2));
    assert_eq!(output("run --real-servers --election-timeout 500").0, Some(2));
}

#[test]
fn a_rate_that_looks_like_a_percentage_gets_a_warning() {
    let (code, _, err) = output(&format!("run {SHORT} --loss 20"));
    assert_eq!(code, Some(0));
    assert_eq!(err, "warning: the rate 20 of the fault drop means 0.002 %; for 20 %, write 20%\n");

    for rate in ["0", "0.002%", "2000"] {
        assert_eq!(output(&format!("run {SHORT} --loss {rate}")).2, "", "{rate}");
    }
}

#[test]
fn bare_nodes_have_the_given_round_trip() {
    let median = |options: &str| {
        let (_, result) = json_of(&format!("run {SHORT} {options}"));
        result["timing_micros"]["latency"]["median"].as_u64().expect("calls succeed")
    };
    assert!(median("") < 100_000 && median("--round-trip 150ms") >= 150_000);
}

#[test]
fn each_operation_that_is_not_executed_has_a_reason() {
    let (_, result) = json_of("run --seed 42");
    let operations = &result["operations"];
    let reasons = operations["reasons"].as_object().expect("some are not executed");
    let explained: u64 = reasons.values().filter_map(serde_json::Value::as_u64).sum();
    assert_eq!(operations["total"]["not_executed"], explained);
}

#[test]
fn deployments_have_a_trace_and_no_settings() {
    let (code, out, _) = output("run --seed 3 --profile deployments --trace");
    assert!(code == Some(0) && out.contains("the faults have ended"), "{out}");
    assert_eq!(output("swarm --seeds 2 --profile deployments").0, Some(0));
    assert_eq!(output("swarm --profile deployments --nodes 3").0, Some(2));
}

pub(crate) fn json_of(arguments: &str) -> (Option<i32>, serde_json::Value) {
    let (code, out, err) = output(&format!("{arguments} --format json"));
    (code, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{arguments}: {out}{err}")))
}

#[test]
fn servers_have_the_report_and_the_files_of_nodes() {
    let run = "run --seed 1 --profile rights --steps 600 --without ES --without UH";
    let files = "--save rights.json --history rights.jsonl --html rights.html";
    let (code, out, _) = output(&format!("{run} {files} --verbose"));

    assert_eq!(code, Some(0), "{out}");
    for part in
        ["passed", " elections, ", "(LM)\n", "(UC)\n", "not checked", "lacks those of clients"]
    {
        assert!(out.contains(part), "{part:?} is missing in {out}");
    }
    assert!(!out.contains("(ES)") && !out.contains("(UH)") && out.trim().ends_with(run), "{out}");
    assert!(fs::read_to_string(scratch("rights.html")).is_ok_and(|page| page.contains("\"cl0\"")));
    assert_eq!(output("check rights.jsonl").0, Some(0));

    let (_, replayed) = json_of("replay rights.json");
    assert!(out.contains(replayed["trace"].as_str().expect("it has a trace")), "{replayed}");
}

#[test]
fn a_path_that_cannot_be_written_is_reported_before_the_run() {
    assert_eq!(output(&format!("run {SHORT} --save early.json")).0, Some(0));
    let commands = [
        "run --time 1000h --html",
        "run --time 1000h --save",
        "run --time 1000h --history",
        "replay early.json --html",
        "shrink early.json --html",
    ];
    for command in commands {
        let (code, out, err) = output(&format!("{command} missing/file"));
        assert_eq!((code, out.as_str()), (Some(70), ""), "{command}");
        assert!(err.contains("missing/file") && err.lines().count() == 1, "{command}: {err}");
    }

    // The check neither empties a file nor leaves one.
    let saved = fs::read(scratch("early.json")).expect("it was saved");
    output("run --save early.json --history early.jsonl --html missing/file");
    assert_eq!(fs::read(scratch("early.json")).ok(), Some(saved));
    assert!(!scratch("early.jsonl").exists());
}

#[test]
fn a_replay_does_not_overwrite_its_saved_run() {
    assert_eq!(output(&format!("run {SHORT} --save only.json")).0, Some(0));
    let saved = fs::read(scratch("only.json")).expect("it was saved");

    for command in
        ["replay only.json --html", "replay only.json --history", "shrink only.json --html"]
    {
        let (code, _, err) = output(&format!("{command} ./only.json"));
        assert!(code == Some(2) && err.contains("holds the saved run"), "{command}: {err}");
    }
    assert_eq!(output("replay only.json --save only.json").0, Some(0));
    assert_eq!(fs::read(scratch("only.json")).ok(), Some(saved));
}

#[test]
fn a_file_may_lie_in_the_folder_for_failures_before_that_exists() {
    for (out, file) in [("new", "./new/run.json"), ("outer/inner", "outer/run.json")] {
        _ = fs::remove_dir_all(scratch(out.split('/').next().expect("it has a part")));
        let (code, _, err) = output(&format!("run {SHORT} --out {out} --save {file}"));
        assert_eq!(code, Some(0), "{err}");
        assert!(scratch(file).exists());
    }
}

#[test]
fn a_violation_keeps_its_exit_code_if_its_files_cannot_be_written() {
    fs::write(scratch("no-folder"), "").expect("it can be written");
    // No group forms with these times.
    let failing =
        "--real-servers --election-timeout 200ms --round-trip 2s --time 5s --shrink-steps 0";
    for command in ["run", "swarm --seeds 1"] {
        let (code, _, err) = output(&format!("{command} {failing} --out no-folder/failures"));
        assert_eq!(code, Some(1), "{command}: {err}");
        assert!(err.contains("no-folder"), "{command}: {err}");
    }
}

/// Each write to `/dev/full` fails, as on a disk that fills up during the run.
#[cfg(target_os = "linux")]
#[test]
fn a_file_that_fails_after_the_run_loses_neither_the_verdict_nor_the_other_files() {
    _ = fs::remove_file(scratch("late.html"));
    let (code, out, err) = output(&format!("run {SHORT} --save /dev/full --html late.html"));

    assert_eq!(code, Some(70));
    assert!(out.starts_with("passed") && err.contains("/dev/full"), "{out}{err}");
    assert!(scratch("late.html").exists());
}

#[test]
fn a_failing_run_of_servers_is_shrunk_replayed_and_drawn() {
    assert_eq!(output("run --seed 3 --profile clients --steps 1 --save hasty.json").0, Some(0));
    let saved = fs::read(scratch("hasty.json")).expect("it was saved");
    let mut schedule: serde_json::Value = serde_json::from_slice(&saved).expect("it is JSON");
    // The last calls of the clients cannot end without any time.
    schedule["plan"]["servers"]["recovery_time"] = 0.into();
    schedule["plan"]["servers"]["deployment"]["size"] = 1.into();
    schedule["plan"]["steps"] = serde_json::Value::Null;
    fs::write(scratch("hasty.json"), schedule.to_string()).expect("it can be written");

    let (code, shrunk) = json_of("shrink hasty.json --steps 1 --out hasty");
    assert_eq!((code, &shrunk["violation"]["code"]), (Some(1), &"CL".into()), "{shrunk}");

    let (_, out, _) = output("shrink hasty.json --steps 1 --out hasty");
    assert!(out.contains("stopped at its step limit"), "{out}");
    assert!(out.contains("hamok-sim shrink hasty/hasty.small.json\n"), "{out}");

    let (code, again) = json_of("replay hasty/hasty.small.json --shrink-steps 0 --html hasty.html");
    assert_eq!((code, &again["step"]), (Some(1), &shrunk["smaller"]["steps"]), "{again}");
    let page = fs::read_to_string(scratch("hasty.html")).expect("the page is written");
    assert!(page.contains("violation: ") && page.contains(r#""about":"the notices"#));

    schedule["plan"]["unchecked"] = serde_json::json!(["CL"]);
    fs::write(scratch("hasty.json"), schedule.to_string()).expect("it can be written");
    assert_eq!(output("replay hasty.json").0, Some(0));
}

#[test]
fn power_prints_its_saved_results() {
    let (code, out, _) = output("power --results E1");
    assert!(code == Some(0) && out.contains("\nE1 ") && out.contains("1 of 1 planted"), "{out}");
}

#[test]
fn only_the_default_swarm_includes_deployments() {
    let trace = |options: &str| {
        let (_, out, _) = output(&format!("swarm --seeds 8..9 {options}"));
        out.lines().find(|line| line.starts_with("trace")).expect("it has a trace").to_owned()
    };
    assert_eq!(trace(""), trace("--profile deployments"));
    assert_ne!(trace(SHORT), trace("--profile deployments"));
}

#[test]
fn json_is_one_object_on_one_line() {
    for arguments in
        [format!("run {SHORT} --format json"), format!("swarm --seeds 2 {SHORT} --format json")]
    {
        let (code, out, _) = output(&arguments);
        assert_eq!((code, out.lines().count()), (Some(0), 1), "{out}");
        let value: serde_json::Value = serde_json::from_str(&out).expect("it is JSON");
        assert_eq!(value["verdict"], "passed");
    }
}

#[test]
fn a_swarm_can_require_all_situations() {
    let line = format!("swarm --seeds 1 {SHORT}");
    assert_eq!(output(&line).0, Some(0));
    let (code, out, _) = output(&format!("{line} --require-coverage"));
    assert_eq!(code, Some(6), "{out}");
    assert!(out.contains("not reached") && out.contains("removed member returned"), "{out}");
}

#[test]
fn a_saved_run_replays_and_its_history_checks() {
    let line = format!("run --seed 9 {SHORT} --save saved.json --history saved.jsonl");
    let (code, out, _) = output(&line);
    assert_eq!(code, Some(0), "{out}");
    let (code, again, err) = output("replay saved.json");
    assert_eq!((code, err.as_str()), (Some(0), ""));
    let trace = |out: &str| out.lines().find(|line| line.starts_with("trace")).map(str::to_owned);
    assert_eq!(trace(&again), trace(&out));
    let (code, out, _) = output("check saved.jsonl --kind map");
    assert_eq!((code, out.as_str()), (Some(0), "linearizable\n"));
}

/// Writes a history of consecutive calls, given as (name, operation, result).
fn history(file: &str, calls: &[(&str, &str, &str)]) {
    let mut lines = vec![r#"{"history":{"version":2}}"#.to_owned()];
    for (number, (name, operation, result)) in (1..).zip(calls) {
        let (began, ended) = (2 * number, 2 * number + 1);
        lines.push(format!(
            r#"{{"invoke":{{"call":[1,{number}],"at":{began},"name":"{name}","operation":{operation}}}}}"#
        ));
        lines.push(format!(
            r#"{{"complete":{{"call":[1,{number}],"at":{ended},"outcome":{{"done":{{"result":{result}}}}}}}}}"#
        ));
    }
    fs::write(scratch(file), lines.join("\n")).expect("the folder can be written");
}

#[test]
fn a_history_that_is_not_linearizable_is_a_violation() {
    let calls = [
        ("m", r#"{"map":{"set":{"key":"a","value":"x"}}}"#, r#"{"value":null}"#),
        ("m", r#"{"map":{"read":{"key":"a"}}}"#, r#"{"value":null}"#),
    ];
    history("lost.jsonl", &calls);
    let (code, out, _) = output("check lost.jsonl");
    assert_eq!(code, Some(1), "{out}");
    assert!(out.starts_with("not linearizable"), "{out}");
}

#[test]
fn check_can_be_limited_to_one_kind() {
    let calls = [
        ("m", r#"{"map":{"set":{"key":"a","value":"x"}}}"#, r#"{"value":null}"#),
        ("q", r#"{"queue":{"push":{"value":"x"}}}"#, r#""nothing""#),
        ("q", r#"{"queue":"pop"}"#, r#"{"value":"x"}"#),
        ("q", r#"{"queue":"pop"}"#, r#"{"value":"x"}"#),
        ("r", r#"{"record":{"insert":{"field":"f","value":"x"}}}"#, r#"{"value":null}"#),
    ];
    history("twice.jsonl", &calls);
    for (arguments, expected) in
        [("", 1), (" --kind map", 0), (" --kind queue", 1), (" --kind record", 0)]
    {
        let (code, out, _) = output(&format!("check twice.jsonl{arguments}"));
        assert_eq!(code, Some(expected), "{arguments}: {out}");
    }
    let (code, out, err) = output("check twice.jsonl --kind remote-map");
    assert_eq!((code, out.as_str()), (Some(2), ""));
    assert!(err.contains("no calls on a remote-map"), "{err}");
}

#[test]
fn an_unsupported_history_is_wrong_usage() {
    fs::write(scratch("old.jsonl"), r#"{"history":{"version":1,"model":"map"}}"#)
        .expect("the folder can be written");
    let (code, _, err) = output("check old.jsonl");
    assert_eq!(code, Some(2));
    assert!(err.contains("version 1"), "{err}");
}

#[test]
fn a_run_can_be_shown_as_text_and_as_a_page() {
    let (code, out, _) = output(&format!("run {SHORT} --trace --html shown.html"));
    assert_eq!(code, Some(0), "{out}");
    let (events, result) = out.split_once("passed  ").expect("the result follows the events");
    assert!(events.contains("RequestVote") && result.contains("shown.html"), "{out}");
    let page = fs::read_to_string(scratch("shown.html")).expect("the page is written");
    assert!(page.contains("RequestVote"));
}

#[test]
fn wrong_usage_is_reported_on_standard_error() {
    for line in [
        "",
        "run --seed x",
        "run --drop 2000000",
        "run --without rain",
        "power --sample 5",
        "replay nowhere.json",
        "check nowhere.jsonl",
    ] {
        let (code, out, err) = output(line);
        assert_eq!((code, out.as_str()), (Some(2), ""), "{line}");
        assert!(!err.is_empty(), "{line}");
    }
}

/// The command checks all flags and values that precede `--help`.
#[test]
fn the_command_lines_of_the_manual_are_accepted() {
    let root = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("..");
    let chapters = fs::read_dir(root.join("docs")).expect("the manual exists");
    let mut pages: Vec<PathBuf> = chapters.map(|entry| entry.expect("it exists").path()).collect();
    pages.extend(["README.md", "CONTRIBUTING.md", "sim/README.md"].map(|name| root.join(name)));

    let mut checked = 0;
    for page in pages {
        let text = fs::read_to_string(&page).expect("the page can be read");
        let scripts = text.split("```").filter_map(|block| block.strip_prefix("sh\n"));
        for line in scripts.flat_map(str::lines) {
            let command = line.split(" #").next().unwrap_or(line);
            let call = command.split_once("-p hamok-sim -- ").or(command.split_once("/hamok-sim "));
            let Some((_, arguments)) = call else { continue };

            let (code, _, err) = output(&format!("{arguments} --help"));
            assert_eq!(code, Some(0), "{}: {line}\n{err}", page.display());
            checked += 1;
        }
    }
    assert!(checked > 20, "only {checked} command lines were found");
}

#[test]
fn a_planted_bug_that_does_not_apply_is_named() {
    let folder = scratch("mutants");
    fs::create_dir_all(&folder).expect("the folder can be created");
    let header = "X1: it is gone\nHarm: none\nBreaks: SM\nNeeds: nothing\n";
    let change = "--- src/raft/election.rs\n@@ fn log_refusal\n-there_is_no_such_code()\n+true\n";
    let write = |text: &str| fs::write(folder.join("X1.diff"), text).expect("it can be written");
    for (text, reason) in [
        (format!("{header}\n{change}"), "occurs 0 times in `log_refusal` in src/raft/election.rs"),
        (format!("X1: it is gone\n\n{change}"), "the header has no line `Harm: …`"),
    ] {
        write(&text);
        let (code, out, err) = output("power --mutants mutants --dir copy");
        assert_eq!((code, out.as_str()), (Some(2), ""), "{err}");
        assert!(err.contains("X1.diff: ") && err.contains(reason), "{err}");
    }
    let (code, _, err) = output("power E0");
    assert!(code == Some(2) && err.contains("E0.diff: there is no such bug"), "{err}");
}

#[test]
fn a_run_that_reaches_its_step_limit_passes() {
    let (code, out, _) = output("run --seed 4 --steps 500");
    assert_eq!(code, Some(0), "{out}");
    assert!(out.contains("step 500 "), "{out}");
}

#[test]
fn closed_pipes_leave_the_exit_code_unchanged() {
    history("invented.jsonl", &[("q", r#"{"queue":"pop"}"#, r#"{"value":"x"}"#)]);
    for (line, expected) in [
        ("run --steps 50 --trace --save piped.json", 0),
        ("replay piped.json", 0),
        ("shrink piped.json", 0),
        ("replay nowhere.json", 2),
        ("swarm --seeds 1 --shard 2/2 --require-coverage", 6),
        ("explore --states 5", 3),
        ("check invented.jsonl", 1),
        ("power --results", 0),
        ("--help", 0),
    ] {
        let (reader, writer) = io::pipe().expect("it can be created");
        drop(reader);

        let mut command = hamok_sim(line);
        command.stdout(writer.try_clone().expect("it can be cloned")).stderr(writer);
        assert_eq!(command.status().expect("it starts").code(), Some(expected), "{line}");
    }
}

#[test]
fn each_profile_describes_its_run_in_a_few_lines() {
    let of_nodes = ["calm", "storm", "radioactive", "swarm", "hostile"];
    for profile in of_nodes.into_iter().chain(["deployments", "clients", "rights", "evenings"]) {
        let (_, out, _) = output(&format!("run --seed 42 --profile {profile}"));

        assert!(out.lines().count() <= 16 && out.contains("--html"), "{out}");
        for label in ["simulated", "happened", "operations", "checked", "picture"] {
            assert!(out.lines().any(|line| line.starts_with(label)), "{label}: {out}");
        }
        assert_eq!(out.contains("whole server"), !of_nodes.contains(&profile), "{out}");
        assert_eq!(out.contains("linearizability"), profile != "hostile", "{out}");
    }
}

#[test]
fn a_run_without_useful_work_has_a_warning() {
    for command in ["run", "swarm --seeds 2"] {
        for settings in ["", "--time 0 --ops 0", "--steps 1", "--drop 100%"] {
            let (code, out, _) = output(&format!("{command} --profile calm {settings}"));
            assert_eq!(code, Some(0), "{out}");
            assert_eq!(out.contains("no useful work"), !settings.is_empty(), "{settings}: {out}");
        }
    }
}

#[test]
fn whole_servers_name_the_settings_that_they_ignore() {
    for command in ["run", "swarm --seeds 1"] {
        let line = format!("{command} --profile clients --steps 1");
        assert_eq!(output(&line).2, "");

        let (code, _, err) = output(&format!("{line} --time 60s --ops 200"));
        assert!(code == Some(0) && err.contains("ignore --time, --ops"), "{err}");
    }
}

#[test]
fn an_exploration_is_complete_or_not() {
    let bounds = "--operations 1 --timeouts 0 --faults 0";
    let (code, out, err) = output(&format!("explore {bounds}"));
    assert_eq!((code, err.as_str()), (Some(0), ""));
    assert!(out.starts_with("COMPLETE") && out.contains("operations 1, timeouts 0"), "{out}");
    let (code, out, _) = output(&format!("explore {bounds} --states 5 --format json"));
    let value: serde_json::Value = serde_json::from_str(&out).expect("it is JSON");
    assert_eq!((code, &value["verdict"]), (Some(3), &"incomplete".into()), "{out}");
    assert_eq!(output("explore --nodes 9").0, Some(2));
}
