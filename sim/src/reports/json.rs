//! Results as one JSON object on one line.

use serde_json::{Value, json};

use super::result::{RunResult, SwarmResult};
use super::timing;
use crate::coverage::Mark;
use crate::observation::Violation;
use crate::simulation::{Report, RunSize, RunVerdict, SeedResult, Shrunk};

/// Returns the result of one run.
pub(super) fn run(result: &RunResult<'_>, difference: Option<&str>) -> Value {
    let RunResult { report, tally, wall, files, shrunk, command } = result;
    let Report { seed, plan, overrides, verdict, ended, trace_hash, counts, invariants, .. } =
        report;
    let coverage = &report.coverage;
    let (verdict, violation, unknown) = match verdict {
        RunVerdict::Passed => ("passed", Value::Null, Value::Null),
        RunVerdict::Violated(violation) => ("violated", self::violation(violation), Value::Null),
        RunVerdict::Unknown(reason) => ("unknown", Value::Null, json!(reason)),
    };
    let checks: Vec<&str> = invariants.iter().map(|invariant| invariant.code).collect();
    json!({
        "verdict": verdict,
        "violation": violation,
        "unknown": unknown,
        "differs": difference,
        "idle": u64::from(report.passed() && tally.is_idle()),
        "seed": seed,
        "trace": format!("{trace_hash:016x}"),
        "step": ended.step,
        "simulated_micros": ended.at,
        "wall_micros": wall,
        "plan": plan,
        "overrides": overrides,
        "counts": counts,
        "coverage": coverage,
        "operations": tally,
        "timing_micros": timing::json(&report.timeline.timing()),
        "checks": checks,
        "files": files,
        "smaller": shrunk.map(smaller),
        "reproduce": command,
    })
}

/// Returns the result of a swarm.
pub(super) fn swarm(result: &SwarmResult<'_>) -> Value {
    let SwarmResult { report, wall, files, shrunk, .. } = result;
    let seeds = |results: &[SeedResult]| -> Vec<Value> { results.iter().map(seed).collect() };
    let verdict = if !report.passed() {
        "failed"
    } else if report.is_interrupted {
        "interrupted"
    } else {
        "passed"
    };
    json!({
        "verdict": verdict,
        "interrupted": report.is_interrupted,
        "seeds": report.seeds,
        "trace": format!("{:016x}", report.trace_hash()),
        "simulated_micros": report.simulated,
        "wall_micros": wall,
        "repeated": report.repeated,
        "thin": report.thin,
        "idle": report.idle,
        "counts": report.counts,
        "coverage": report.coverage,
        "not_reached": report.coverage.missing().collect::<Vec<Mark>>(),
        "operations": report.tally,
        "timing_micros": timing::json(&report.timing),
        "violations": seeds(&report.failures),
        "nondeterministic": seeds(&report.nondeterministic),
        "unknown": seeds(&report.unknown),
        "slowest": seeds(&report.slowest),
        "files": files,
        "smaller": shrunk.map(smaller),
    })
}

pub(super) fn violation(Violation { invariant, node, text }: &Violation) -> Value {
    let node = node.map(hamok::NodeId::get);
    json!({ "code": invariant.code, "invariant": invariant.name, "node": node, "text": text })
}

fn smaller(shrunk: &Shrunk) -> Value {
    let RunSize { faults, operations, nodes, steps, .. } = shrunk.after;
    json!({
        "seed": shrunk.report.seed,
        "faults": faults,
        "operations": operations,
        "nodes": nodes,
        "steps": steps,
        "is_minimal": shrunk.is_minimal,
    })
}

fn seed(result: &SeedResult) -> Value {
    json!({
        "seed": result.seed,
        "code": result.code,
        "text": result.text,
        "wall_micros": result.wall,
        "reproduce": result.command,
    })
}
