//! Schedules that were edited, or saved by other code.

use std::fs;
use std::panic::catch_unwind;

use hamok_sim::internal::deployments::{self, ServerProfile};
use hamok_sim::searches::{Plan, PlanError, Schedule, ScheduleError};
use hamok_sim::{Profile, Settings, SimTime};
use serde_json::{Value, json};

use crate::command::{SHORT, json_of, output, scratch};

/// Saves a passing run, and replaces one value in its file.
fn save_edited(file: &str, pointer: &str, value: Value) {
    assert_eq!(output(&format!("run {SHORT} --save {file}")).0, Some(0));
    let saved = fs::read(scratch(file)).expect("it was saved");
    let schedule = serde_json::from_slice(&saved).expect("it is JSON");
    fs::write(scratch(file), edited(&schedule, pointer, value)).expect("it can be written");
}

fn edited(schedule: &Value, pointer: &str, value: Value) -> String {
    let mut schedule = schedule.clone();
    *schedule.pointer_mut(pointer).expect("the field exists") = value;
    schedule.to_string()
}

#[test]
fn the_failure_of_an_application_leads_to_its_test() {
    let test = || hamok_sim::check(0..1, || hamok_sim::Application::new(async |_| panic!("a bug")));
    let panic = catch_unwind(test).expect_err("the run fails");
    let message = panic.downcast_ref::<String>().expect("the message has arguments");
    let (_, replay) = message.split_once("HAMOK_SIM_REPLAY=").expect("it names the file");
    let path = replay.split(' ').next().expect("the path follows");
    let saved = fs::read(path).expect("it was saved");
    let name = Schedule::read(&saved[..]).expect("it is valid").test.expect("it names its test");
    fs::write(scratch("application.json"), saved).expect("it can be written");

    for command in ["replay", "shrink --steps 77"] {
        let (code, out, err) = output(&format!("{command} application.json"));
        assert_eq!((code, out.as_str()), (Some(2), ""), "{err}");
        assert!(
            err.contains("HAMOK_SIM_REPLAY=") && err.contains(&format!("cargo test {name}")),
            "{err}"
        );
        assert_eq!(err.contains("HAMOK_SIM_SHRINK_STEPS=77 "), command != "replay", "{err}");
    }
}

#[test]
fn a_run_that_differs_from_the_saved_one_is_not_called_passed() {
    for (pointer, value) in [("/result/violated", json!("LM")), ("/seed", json!(2))] {
        save_edited("fixed.json", pointer, value);

        let (code, out, _) = output("replay fixed.json");
        assert!(code == Some(0) && out.starts_with("differs") && !out.contains("passed"), "{out}");
        assert!(json_of("shrink fixed.json").1["differs"].is_string());
    }
}

#[test]
fn an_invalid_field_is_named() {
    save_edited("invalid.json", "/plan/nodes", json!(0));
    let (code, _, err) = output("replay invalid.json");
    assert!(
        code == Some(2) && err.contains("plan.nodes is 0, but must be between 1 and "),
        "{err}"
    );
}

#[test]
fn no_edited_field_of_nodes_causes_a_panic() {
    let mut settings = Settings::new();
    settings.profile = Profile::Radioactive;
    settings.time = SimTime::from_secs(4);
    settings.operations = 0;
    settings.steps = Some(300);
    edit_each_field(Plan::draw(&settings, 1), "/plan");
}

#[test]
fn no_edited_field_of_servers_causes_a_panic() {
    let mut settings = Settings::new();
    settings.steps = Some(300);
    edit_each_field(ServerProfile::Deployments.plan(&settings, 1), "/plan/servers");
}

/// Sets each field below `root` to extreme values. The schedule must be rejected, or run without a panic.
fn edit_each_field(plan: Plan, root: &str) {
    let schedule = json!(Schedule::new(1, plan));
    let mut executed = 0;

    for pointer in fields(&schedule, root) {
        let mut values = vec![json!(true), json!(false)];
        values.extend([0, 1, u32::MAX.into(), u64::MAX].map(Value::from));

        let mut next = 0;
        while let Some(value) = values.get(next).cloned() {
            next += 1;
            let edit = format!("{pointer} = {value}");
            match Schedule::read(edited(&schedule, &pointer, value).as_bytes()) {
                Ok(schedule) => {
                    assert_no_panic(&schedule, &edit);
                    executed += 1;
                }
                Err(ScheduleError::Plan(PlanError::OutOfRange { allowed, .. })) => {
                    for bound in [json!(allowed.start()), json!(allowed.end())] {
                        if !values.contains(&bound) {
                            values.push(bound);
                        }
                    }
                }
                Err(_) => {}
            }
        }
    }
    assert!(executed >= 20, "only {executed} edits are valid");
}

/// Returns the JSON pointers to all plain values below `pointer`.
fn fields(schedule: &Value, pointer: &str) -> Vec<String> {
    let keys: Vec<String> = match schedule.pointer(pointer).expect("the field exists") {
        Value::Object(object) => object.keys().cloned().collect(),
        Value::Array(items) => (0..items.len()).map(|index| index.to_string()).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            return vec![pointer.to_owned()];
        }
    };
    keys.iter().flat_map(|key| fields(schedule, &format!("{pointer}/{key}"))).collect()
}

fn assert_no_panic(schedule: &Schedule, edit: &str) {
    let run = || match schedule.plan.scenario() {
        Some(_) => deployments::simulate(schedule.simulation(), false).report,
        None => schedule.simulation().run_clients().0,
    };
    let report = catch_unwind(run).unwrap_or_else(|_| panic!("{edit} causes a panic"));

    // The simulator reports most panics as violations.
    if let Some(violation) = report.verdict.violation() {
        assert!(!violation.text.contains("panicked"), "{edit}: {violation}");
    }
}
