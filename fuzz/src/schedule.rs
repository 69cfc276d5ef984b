//! Whole simulations with faults.
//!
//! An input is a schedule: the file format of `hamok-sim replay`. The fuzzer does not change its
//! bytes, but the seed, the plan and single random decisions of the run.

use std::cell::RefCell;

use arbitrary::{Result, Unstructured};
use hamok_sim::searches::{Override, Plan, Schedule};
use hamok_sim::{Fault, RunVerdict, Settings, SimTime};

thread_local! {
    /// The random decisions of the latest run. Most of them exist in other runs, too.
    static DECISIONS: RefCell<Vec<Override>> = const { RefCell::new(Vec::new()) };
}

/// Runs the schedule with all checkers. Returns whether the bytes are a schedule.
///
/// # Panics
/// If the run violates an invariant.
pub fn run(bytes: &[u8]) -> bool {
    let Ok(schedule) = Schedule::read(bytes) else { return false };
    let (report, _) = schedule.simulation().record_decisions().run_clients();
    assert!(!matches!(report.verdict, RunVerdict::Violated(_)), "{report}");
    DECISIONS.set(report.decisions);
    true
}

/// Returns a changed copy of a schedule, with at most `max_size` bytes. Returns a new schedule if
/// the bytes are none.
pub fn mutate(bytes: &[u8], max_size: usize, choices: &[u8]) -> Option<Vec<u8>> {
    let u = &mut Unstructured::new(choices);
    let mut schedule = match Schedule::read(bytes) {
        Ok(schedule) => schedule,
        Err(_) => small(u.arbitrary().ok()?),
    };
    schedule.result = None;
    for _ in 0..=u.int_in_range(0..=3_u8).ok()? {
        change(&mut schedule, u).ok()?;
    }
    loop {
        let bytes = serde_json::to_vec(&schedule).expect("a schedule can be encoded");
        if bytes.len() <= max_size {
            return Some(bytes);
        }
        schedule.overrides.pop()?;
    }
}

/// Returns the schedule of a short run.
pub fn small(seed: u64) -> Schedule {
    Schedule::new(seed, plan(seed, 1 + seed % 3))
}

fn plan(seed: u64, nodes: u64) -> Plan {
    let mut settings = Settings::new();
    settings.nodes = Some(nodes);
    settings.clients = Some(3);
    settings.time = SimTime::from_secs(3);
    settings.operations = 10;
    settings.search_steps = 100_000;
    Plan::draw(&settings, seed)
}

fn change(schedule: &mut Schedule, u: &mut Unstructured<'_>) -> Result<()> {
    let overrides = schedule.overrides.len();
    match u.int_in_range(0..=15_u8)? {
        0 => schedule.seed = u.arbitrary()?,
        1..=3 => change_plan(&mut schedule.plan, u)?,
        4 | 5 => {
            let fault = *u.choose(&Fault::ALL)?;
            // With the lowest rate, the fault only occurs if a decision is replaced.
            let rate = *u.choose(&[1, 1, 10_000, 100_000, 500_000])?;
            // Members trust each other, so forged messages may do harm.
            if fault != Fault::Forge {
                schedule.plan.faults.insert(fault, rate);
            }
        }
        6 | 7 if overrides > 0 => {
            schedule.overrides.swap_remove(u.choose_index(overrides)?);
        }
        8 | 9 if overrides > 0 => {
            schedule.overrides[u.choose_index(overrides)?].value = value(u)?;
        }
        _ => {
            let decision = DECISIONS.with_borrow(|decisions| u.choose(decisions).copied());
            if let Ok(decision) = decision {
                schedule.overrides.push(Override { value: value(u)?, ..decision });
            }
        }
    }
    Ok(())
}

/// Returns a value that causes a fault, one that prevents it, or any other.
fn value(u: &mut Unstructured<'_>) -> Result<u64> {
    Ok(match u.int_in_range(0..=3_u8)? {
        0 | 1 => 0,
        2 => 999_999,
        _ => u.arbitrary()?,
    })
}

/// Replaces a part of the plan by that of another one.
fn change_plan(plan: &mut Plan, u: &mut Unstructured<'_>) -> Result<()> {
    let other = self::plan(u.arbitrary()?, plan.nodes);
    match u.int_in_range(0..=8_u8)? {
        0 => plan.knobs = other.knobs,
        1 => plan.load = other.load,
        2 => plan.latency = other.latency,
        3 => plan.disk = other.disk,
        4 => plan.spares = other.spares,
        5 => plan.upgrades = other.upgrades,
        6 => plan.last_resort = other.last_resort,
        7 => plan.diskless = other.diskless,
        _ => plan.faults = other.faults,
    }
    Ok(())
}
