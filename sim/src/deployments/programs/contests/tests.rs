//! Each situation is reached and passes, and each rule rejects what it must.

use std::time::Duration;

use super::bank::{Method, bank};
use super::outcome::{End, Move, Outcome, Warning};
use super::plan::{Plan, Situation};
use super::rules::judge;
use super::run::play;
use crate::deployments::programs::machine::Machine;
use crate::setup::SimTime;
use crate::simulation::Simulation;

const SECOND: Duration = Duration::from_secs(1);
const BUSY: Plan =
    Plan { interval: Duration::from_millis(200), time: Duration::from_secs(16), ..Plan::GAME };

fn pass(plan: Plan) -> Outcome {
    let outcome = play(plan);
    assert_eq!(judge(&outcome), Ok(()));
    outcome
}

#[track_caller]
fn assert_rejects(outcome: &Outcome, code: &str, text: &str) {
    let violation = judge(outcome).expect_err("a rule is violated");
    assert!(violation.invariant.code == code && violation.text.contains(text), "{violation}");
}

#[test]
fn the_others_wait_once_for_a_player_that_falls_silent_in_the_queue() {
    for situation in
        [Situation::Crashes, Situation::Sleeps(8 * SECOND), Situation::IsCutOff(8 * SECOND)]
    {
        for clients in [0, 1] {
            let plan = Plan { situation, clients, round_trip: Duration::from_millis(40), ..BUSY };
            let is_awaited =
                |seed| pass(Plan { seed, ..plan }).standstill(SECOND / 3) > Duration::ZERO;
            assert!((0..10).any(is_awaited), "{plan:?}");
        }
    }
}

#[test]
fn the_turn_of_an_actor_that_runs_is_no_standstill_but_its_silence_is() {
    let made = |player, begun: u32, ended: u32| Move {
        player: Machine::Server(player),
        only_looks: false,
        begun: begun * SECOND,
        end: Some(End { at: ended * SECOND, count: None }),
        runs: 1,
    };
    let mut outcome = Outcome { actor: Machine::Server(1), ..Outcome::empty(BUSY) };

    outcome.moves = vec![made(0, 0, 4), made(1, 0, 2)];
    assert_eq!(outcome.standstill(3 * SECOND), Duration::ZERO);
    outcome.moves = vec![made(0, 0, 4), made(1, 0, 9)];
    assert_eq!(outcome.standstill(3 * SECOND), 4 * SECOND);
}

#[test]
fn a_hung_thread_loses_its_turn_and_causes_a_warning() {
    let plan = Plan { situation: Situation::Hangs(8 * SECOND), ..BUSY };
    let mut outcomes = (0..10).map(|seed| pass(Plan { seed, ..plan }));
    let outcome = outcomes
        .find(|it| it.standstill(2 * SECOND) > Duration::ZERO)
        .expect("it hangs in its turn");
    assert!(outcome.warnings[&outcome.actor].text.contains("turn of 3 s"));
}

#[test]
fn a_backlog_a_slow_function_and_a_far_or_unsteady_client_get_their_turns() {
    for situation in [
        Situation::HasBacklog(1_000, SECOND / 1_000),
        Situation::Stutters(SECOND * 6 / 10),
        Situation::IsSlow(SECOND * 3 / 2),
        Situation::IsFar(SECOND * 7 / 10),
    ] {
        let outcome = pass(Plan { situation, clients: 1, ..BUSY });
        assert!(outcome.of_actor().any(|it| it.runs > 1), "{situation:?} has no conflict");
    }
}

#[test]
fn a_contest_waits_for_a_backlog_that_outlasts_it_and_rejects_a_move_that_never_ends() {
    let situation = Situation::HasBacklog(200, SECOND / 25);
    let mut outcome = pass(Plan { situation, clients: 1, time: 6 * SECOND, ..Plan::GAME });

    let last = outcome.moves.iter_mut().max_by_key(|it| it.time()).expect("it has moves");
    assert!(last.time() > 20 * SECOND, "{last:?}");

    last.end = None;
    assert_rejects(&outcome, "UP", "takes longer than");
}

#[test]
fn a_client_with_a_round_trip_of_two_seconds_moves_while_the_others_play() {
    let outcome = pass(Plan {
        situation: Situation::IsFar(2 * SECOND),
        clients: 1,
        time: 40 * SECOND,
        ..BUSY
    });
    let first = outcome.of_actor().next().and_then(|it| it.end).expect("it has ended");
    assert!(first.at + 10 * SECOND < outcome.period.end, "{first:?}");
}

#[test]
fn an_update_that_cannot_win_warns_and_ends_once_its_rival_stops() {
    for (situation, cause) in
        [(Situation::MeetsPlainWrites, "other calls"), (Situation::IsLimited, "limited client")]
    {
        let plan = Plan { situation, clients: 1, time: 20 * SECOND, ..BUSY };
        let mut outcomes = (0..10).map(|seed| pass(Plan { seed, ..plan }));
        let keeps_losing = |it: &Outcome| it.of_actor().any(|made| made.time() > 12 * SECOND);
        let mut outcome = outcomes.find(keeps_losing).expect("the rival wins each time");
        assert!(outcome.warnings[&outcome.actor].text.contains(cause));
        assert!(outcome.conflicts > 5);

        // At a round trip of 100 ms, its attempts and its turn may delay the warning by two seconds.
        let begun = outcome.of_actor().next().expect("it has moved").begun;
        outcome.warnings.get_mut(&outcome.actor).expect("it has warned").at = begun + 11 * SECOND;
        assert_eq!(judge(&outcome), Ok(()));
        outcome.warnings.get_mut(&outcome.actor).expect("it has warned").at = begun + 13 * SECOND;
        assert_rejects(&outcome, "UW", "has the warning Some");

        outcome.warnings.clear();
        assert_rejects(&outcome, "UW", "has the warning None");
        outcome.moves.iter_mut().for_each(|it| it.runs *= 10);
        assert_rejects(&outcome, "UW", "does not pause");
    }
}

#[test]
fn old_and_new_players_and_a_crowd_of_clients_take_turns() {
    pass(Plan { situation: Situation::IsOld, ..BUSY });
    pass(Plan { clients: 12, round_trip: Duration::from_millis(20), time: 6 * SECOND, ..BUSY });
}

#[test]
fn the_rules_reject_slow_moves_wrong_counts_false_warnings_and_leftovers() {
    let mut outcome = pass(Plan { time: 12 * SECOND, ..Plan::GAME });

    outcome.warnings.insert(Machine::Server(0), Warning { at: SECOND, text: String::new() });
    assert_rejects(&outcome, "UW", "has Warning");
    outcome.leftovers.push("a queue".to_owned());
    assert_rejects(&outcome, "UP", "remain");

    let last = outcome.moves.len() - 1;
    outcome.moves[last].end.as_mut().expect("it has ended").at += 2 * SECOND;
    assert_rejects(&outcome, "UP", "takes longer than 2s");
    for made in &mut outcome.moves {
        made.end.as_mut().expect("it has ended").at += SECOND / 2;
    }
    assert_rejects(&outcome, "UP", "the median move");

    outcome.count += 1;
    assert_rejects(&outcome, "UM", "the count is");
    outcome.moves[last].end = Some(End { at: 100 * SECOND, count: Some(1) });
    assert_rejects(&outcome, "UM", "should get a count of at least");
}

#[test]
fn the_bank_reaches_its_situations_and_has_the_results_of_its_model() {
    crate::check_with(0..30, |run| run.time(SimTime::from_secs(15)), || bank(Method::Update));
}

#[test]
fn the_model_rejects_writes_without_a_comparison() {
    let mut reports = (0..40).map(|seed| Simulation::new(seed).test(bank(Method::ReadAndSet)));
    let report = reports.find(|report| !report.passed()).expect("a seed fails");
    assert!(report.verdict.violation().expect("it has failed").text.contains("the model"));
}
