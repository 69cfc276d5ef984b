//! What a user expects of a contest.

use std::time::Duration;

use hamok::Collection;

use super::outcome::{Move, Outcome, percentile};
use super::plan::{Plan, Situation, Way};
use super::players::BOARD;
use super::run::{LONGEST_WAIT, play};
use crate::observation::{Invariant, Violation};

pub(super) const SEQUENTIAL: Invariant =
    Invariant::new("UM", "updates have the results of a model that runs them one by one");

const PROGRESS: Invariant = Invariant::new(
    "UP",
    "little contention costs little, no trusted process starves, and a silent one is awaited once",
);

const EXPLAINED: Invariant =
    Invariant::new("UW", "an update that keeps losing backs off, and only such an update warns");

pub(crate) const RULES_OF_CONTESTS: [Invariant; 3] = [SEQUENTIAL, PROGRESS, EXPLAINED];

/// The text says what is wrong.
type Verdict = Result<(), String>;
type Check = fn(&Outcome) -> Verdict;

pub(super) fn judge(outcome: &Outcome) -> Result<(), Violation> {
    let violation = |rule: Invariant, text: String| {
        rule.violated(
            None,
            format!("{text}, with {:?} as the actor of {:?}", outcome.actor, outcome.plan),
        )
    };
    if let Some(failure) = &outcome.violation {
        return Err(violation(PROGRESS, failure.to_string()));
    }

    let checks: [(Invariant, Check); 7] = [
        (SEQUENTIAL, are_counts_right),
        (PROGRESS, is_as_fast_as_loop),
        (PROGRESS, does_nobody_starve),
        (PROGRESS, is_actor_awaited_once),
        (PROGRESS, is_nothing_left),
        (EXPLAINED, does_loser_back_off),
        (EXPLAINED, are_warnings_justified),
    ];
    for (rule, check) in checks {
        check(outcome).map_err(|text| violation(rule, text))?;
    }
    Ok(())
}

/// Each move gets a count that includes the moves that had ended before it began. No move counts twice.
fn are_counts_right(outcome: &Outcome) -> Verdict {
    if outcome.plan.situation == Situation::MeetsPlainWrites {
        return Ok(());
    }

    let mut results: Vec<(Duration, u64)> =
        outcome.moves.iter().filter_map(|it| Some((it.end?.at, it.end?.count?))).collect();
    results.sort();
    let mut highest = 0;
    for (_, count) in &mut results {
        highest = highest.max(*count);
        *count = highest;
    }

    for made in &outcome.moves {
        let Some(count) = made.end.and_then(|end| end.count) else { continue };
        let earlier = results[..results.partition_point(|(at, _)| *at < made.begun)].last();
        let least = earlier.map_or(0, |(_, count)| *count) + u64::from(!made.only_looks);
        require(count >= least, || format!("{made:?} should get a count of at least {least}"))?;
    }

    let adds = || outcome.moves.iter().filter(|it| !it.only_looks);
    let stored = adds().filter(|it| it.end.is_some_and(|end| end.count.is_some())).count() as u64;
    let possible = stored..=adds().count() as u64;
    require(possible.contains(&outcome.count), || {
        format!("the count is {}, and not within {possible:?}", outcome.count)
    })
}

/// The times are whole round trips, so a median can jump by chance. Hence the loop gets a slightly higher percentile.
fn is_as_fast_as_loop(outcome: &Outcome) -> Verdict {
    let Plan { situation, interval, round_trip, clients, .. } = outcome.plan;
    if situation != Situation::Ordinary || interval < 10 * round_trip || clients > 0 {
        return Ok(());
    }

    let by_loop = play(Plan { way: Way::Loop, ..outcome.plan });
    let limit = percentile(by_loop.moves.iter(), 65) * 3 / 2;
    let median = percentile(outcome.moves.iter().filter(|it| !it.only_looks), 50);
    require(median <= limit, || format!("the median move takes {median:?}, and not {limit:?}"))
}

fn does_nobody_starve(outcome: &Outcome) -> Verdict {
    let Outcome { plan, period, .. } = outcome;
    let usual = usual_limit(*plan);

    for made in &outcome.moves {
        let is_affected = made.begun < period.end + RETURN_TIME
            && made.end.is_none_or(|end| end.at > period.start);
        let limit = match (is_affected, made.player == outcome.actor) {
            (false, _) => usual,
            (true, false) => usual + cost_to_others(*plan),
            (true, true) => limit_of_actor(outcome, made),
        };
        assert!(
            limit <= LONGEST_WAIT || limit == Duration::MAX,
            "a contest ends before a limit of {limit:?}"
        );
        require(made.time() <= limit, || format!("{made:?} takes longer than {limit:?}"))?;
    }
    Ok(())
}

/// Returns the longest time of a move without a fault. For four members, that is 20 round trips.
fn usual_limit(plan: Plan) -> Duration {
    let limit = (6 + plan.players()) * undisturbed_move(plan);
    // A player of release 0.1.5 needs further calls for its turn, and may get one between any two others.
    if plan.situation == Situation::IsOld { 3 * limit } else { limit }
}

/// Returns the time that the slowest player needs for a move without contention. A client must read first.
fn undisturbed_move(plan: Plan) -> Duration {
    let of_client = if let Situation::IsFar(round_trip) = plan.situation {
        2 * round_trip + 4 * plan.round_trip
    } else if let Situation::Stutters(gap) = plan.situation {
        3 * gap + 6 * plan.round_trip
    } else if plan.clients > 0 {
        6 * plan.round_trip
    } else {
        Duration::ZERO
    };
    of_client.max(2 * plan.round_trip).max(Duration::from_millis(30))
}

/// Returns by how much the situation may delay one move of another player.
fn cost_to_others(plan: Plan) -> Duration {
    match plan.situation {
        Situation::Crashes | Situation::Sleeps(_) | Situation::IsCutOff(_) => ELECTION_TIMEOUT,
        Situation::HasBacklog(..) => Duration::from_secs(1),
        Situation::IsSlow(time) => 2 * time,
        Situation::Hangs(_) => LONGEST_TURN,
        Situation::Ordinary
        | Situation::Watches
        | Situation::IsFar(_)
        | Situation::Stutters(_)
        | Situation::MeetsPlainWrites
        | Situation::IsLimited
        | Situation::IsOld => Duration::ZERO,
    }
}

fn limit_of_actor(outcome: &Outcome, made: &Move) -> Duration {
    let usual = usual_limit(outcome.plan);
    let until_return = (outcome.period.end + RETURN_TIME).saturating_sub(made.begun);
    match outcome.plan.situation {
        Situation::Ordinary
        | Situation::Watches
        | Situation::IsFar(_)
        | Situation::Stutters(_)
        | Situation::IsOld => usual,
        Situation::Crashes => Duration::MAX,
        // It gets a turn for each part of its work.
        Situation::HasBacklog(count, time) => {
            usual * (2 + (count * time).as_millis() as u32 / 400) + 2 * count * time
        }
        Situation::IsSlow(time) => 2 * usual + 4 * time,
        Situation::Sleeps(_)
        | Situation::IsCutOff(_)
        | Situation::Hangs(_)
        | Situation::MeetsPlainWrites
        | Situation::IsLimited => until_return + usual,
    }
}

fn is_actor_awaited_once(outcome: &Outcome) -> Verdict {
    let plan = outcome.plan;
    if !plan.situation.stops_actor() {
        return Ok(());
    }

    let usual = 3 * undisturbed_move(plan);
    let standstill = outcome.standstill(usual);
    // The time of the group advances in ticks, and a clock may be 5 % slow.
    let limit = cost_to_others(plan) + usual + Duration::from_millis(300);
    require(standstill <= limit, || {
        let stalls = outcome.stalls(usual);
        format!(
            "the others stand still for {standstill:?}: {stalls:.3?}, with the fault in {:.3?}",
            outcome.period
        )
    })
}

fn is_nothing_left(outcome: &Outcome) -> Verdict {
    let may_remain = outcome.plan.situation == Situation::Crashes;
    require(outcome.leftovers.is_empty() || may_remain, || {
        format!("{:?} remain", outcome.leftovers)
    })
}

fn does_loser_back_off(outcome: &Outcome) -> Verdict {
    if !matches!(outcome.plan.situation, Situation::MeetsPlainWrites | Situation::IsLimited) {
        return Ok(());
    }

    let made = outcome.of_actor().next().expect("the actor makes a move");
    let most_runs = 20 + made.time().as_secs();
    require(made.runs <= most_runs, || format!("{made:?} does not pause"))?;
    require(outcome.conflicts + 1 >= made.runs, || {
        format!("{made:?} has only {} conflicts", outcome.conflicts)
    })?;
    if outcome.plan.situation == Situation::MeetsPlainWrites {
        let added = outcome.entries - outcome.plain_writes;
        require(added <= 80 + 4 * made.time().as_secs(), || {
            format!("{made:?} adds {added} entries to the log")
        })?;
    }

    // It first uses up its attempts and its turn, and each of those takes round trips.
    let warning_time = WARNING_TIME + 20 * outcome.plan.round_trip;
    if made.time() <= warning_time {
        return Ok(());
    }

    let warning = outcome.warnings.get(&outcome.actor);
    let is_explained = warning.is_some_and(|warning| {
        warning.at <= made.begun + warning_time && warning.text.contains(BOARD.name())
    });
    require(is_explained, || format!("{made:?} has the warning {warning:?}"))
}

fn are_warnings_justified(outcome: &Outcome) -> Verdict {
    let may_warn = matches!(
        outcome.plan.situation,
        Situation::MeetsPlainWrites | Situation::IsLimited | Situation::Hangs(_)
    );
    for (player, warning) in &outcome.warnings {
        require(may_warn && *player == outcome.actor, || format!("{player} has {warning:?}"))?;
    }
    Ok(())
}

fn require(holds: bool, text: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(text()) }
}

const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);
/// The manual states this maximum.
const LONGEST_TURN: Duration = Duration::from_secs(3);
/// The time in which a player connects again, or ends its pause.
const RETURN_TIME: Duration = Duration::from_secs(6);
const WARNING_TIME: Duration = Duration::from_secs(10);
