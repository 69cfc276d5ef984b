//! Dialogues with a line. The simulator's contests run many lines together.

use alloc::vec::Vec;

use super::Input::{Committed, Conflict, Kept, Lapsed, LockAnswered, Look, Yielded};
use super::Output::{Commit, Join, Leave, Renew, Warn};
use super::*;
use crate::interface::UpdateStall;

const RUN: Output = Output::Run { most_updates: 1024, is_from_read: false };
const RAN: Input = Input::Ran { batch: Span { first: 1, last: 1, count: 1 }, writes: true };
const ENDED: Output = Output::End { through: 1, ending: Ending::Committed };

struct Dialogue {
    line: Line,
    facts: Facts,
}

impl Dialogue {
    /// One update waits.
    fn new(is_client: bool) -> Self {
        let line = Line::new(Settings { election_timeout: 900, is_client, seed: 7 });
        Self {
            line,
            facts: Facts { first: Some(1), last: Some(1), timeout: 60_000, ..Facts::default() },
        }
    }

    /// Returns a member that has the turn, and runs its function.
    fn in_turn() -> Self {
        let mut dialogue = Self::new(false);
        dialogue.facts.sees_queue = true;
        dialogue.expect(Look, &[Join { place: 1, lifetime: 900 }]);
        dialogue.facts.standing = Standing::First;
        dialogue.expect(Kept(1), &[RUN]);
        dialogue
    }

    fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.line.step(&self.facts, input, &mut outputs);
        outputs
    }

    #[track_caller]
    fn expect(&mut self, input: Input, outputs: &[Output]) {
        assert_eq!(self.step(input), outputs);
    }

    /// Follows the timer until the line does more than renew its place.
    fn wait(&mut self, is_answered: bool) -> Vec<Output> {
        loop {
            self.facts.now = self.line.timer(&self.facts).expect("the line has a timer");
            let mut outputs = self.step(Look);
            if let Some(Renew { place, .. }) = outputs.first().copied() {
                outputs.remove(0);
                if is_answered {
                    outputs.extend(self.step(Kept(place)));
                }
            }
            if !outputs.is_empty() {
                return outputs;
            }
        }
    }
}

#[test]
fn a_line_asks_for_a_turn_after_its_third_conflict_and_its_commit_ends_that_turn() {
    let mut member = Dialogue::new(false);
    member.expect(Look, &[RUN]);
    for _ in 0..2 {
        member.expect(RAN, &[Commit(Guard::Yields)]);
        member.expect(Conflict, &[RUN]);
    }
    member.expect(RAN, &[Commit(Guard::Yields)]);
    member.expect(Conflict, &[Join { place: 1, lifetime: 900 }]);

    member.facts.standing = Standing::Behind;
    member.expect(Kept(1), &[]);
    member.facts.standing = Standing::First;
    member.expect(Look, &[RUN]);
    member.expect(RAN, &[Commit(Guard::Ends(1))]);
    member.expect(Committed, &[ENDED]);
}

#[test]
fn a_line_asks_at_once_if_it_has_yielded_or_its_functions_are_slow() {
    for (verdict, run_time) in [(Yielded, 0), (Conflict, 700)] {
        let mut member = Dialogue::new(false);
        member.expect(Look, &[RUN]);
        member.facts.now += run_time;
        member.expect(RAN, &[Commit(Guard::Yields)]);
        member.facts.now += 100;
        member.expect(verdict, &[Join { place: 1, lifetime: 900 + run_time }]);
    }
}

#[test]
fn a_line_whose_place_has_lapsed_tries_once_and_asks_again_with_a_longer_lifetime() {
    let mut member = Dialogue::new(false);
    member.facts.sees_queue = true;
    member.step(Look);
    member.expect(Lapsed(1), &[Leave(1), RUN]);
    member.expect(RAN, &[Commit(Guard::None)]);
    member.expect(Conflict, &[]);

    assert_eq!(member.wait(true), [Join { place: 2, lifetime: 1_800 }]);
    member.expect(Lapsed(1), &[]);
}

#[test]
fn a_line_gives_up_a_place_that_gets_no_answer_or_that_it_cannot_see() {
    for (standing, is_answered) in [(Standing::Behind, false), (Standing::Unseen, true)] {
        let mut member = Dialogue::new(false);
        member.facts.sees_queue = true;
        member.step(Look);
        member.facts.standing = standing;

        assert_eq!(member.wait(is_answered), [Leave(1), RUN]);
        assert_eq!(member.facts.now, 3_300);
    }
}

#[test]
fn a_function_that_hangs_loses_its_turn_after_three_seconds() {
    let mut member = Dialogue::in_turn();
    assert_eq!(member.wait(true), [Leave(1), Warn(UpdateStall::LostTurn)]);
    assert_eq!(member.facts.now, 3_000);

    member.expect(RAN, &[Commit(Guard::None)]);
    member.expect(Committed, &[Output::Recover, ENDED]);
}

#[test]
fn a_line_that_is_cut_off_in_its_turn_does_not_blame_its_function() {
    let mut member = Dialogue::in_turn();
    member.step(RAN);
    assert_eq!(member.wait(false), [Leave(1)]);
}

#[test]
fn a_line_that_conflicts_in_its_turn_takes_the_old_lock_and_then_gives_up() {
    let mut member = Dialogue::in_turn();
    member.step(RAN);
    member.expect(Conflict, &[RUN]);
    member.step(RAN);
    member.expect(Conflict, &[Output::Lock(1)]);

    member.expect(LockAnswered(1), &[RUN]);
    for _ in 0..3 {
        member.step(RAN);
        member.expect(Conflict, &[RUN]);
    }
    member.expect(RAN, &[Commit(Guard::None)]);
    member.expect(Conflict, &[Leave(1)]);

    // It now pauses after each attempt, and makes three of them before its next turn.
    member.facts = Facts { sees_queue: false, standing: Standing::Unseen, ..member.facts };
    for _ in 0..3 {
        assert_eq!(member.wait(true), [RUN]);
        member.expect(RAN, &[Commit(Guard::Yields)]);
        member.expect(Conflict, &[]);
    }
    assert_eq!(member.wait(true), [Join { place: 2, lifetime: 900 }]);
}

#[test]
fn a_line_passes_a_silent_holder_of_the_old_lock_after_an_election_timeout() {
    let mut member = Dialogue::in_turn();
    member.step(RAN);
    member.expect(Yielded, &[Output::Lock(1)]);

    assert_eq!(member.wait(true), [RUN]);
    assert_eq!(member.facts.now, 900);
    member.expect(RAN, &[Commit(Guard::None)]);
    member.expect(Committed, &[Leave(1), ENDED]);
}

#[test]
fn a_limited_line_pauses_ever_longer_and_warns_once() {
    let mut limited = Dialogue::new(false);
    limited.facts.is_limited = true;
    limited.step(Look);

    let mut pauses = Vec::new();
    let mut warnings = Vec::new();
    for _ in 0..12 {
        limited.expect(RAN, &[Commit(Guard::None)]);
        let outputs = limited.step(Conflict);
        if outputs != [RUN] {
            let begun = limited.facts.now;
            warnings.extend(outputs);
            assert_eq!(limited.wait(true), [RUN]);
            pauses.push(limited.facts.now - begun);
        }
    }

    assert_eq!(warnings, [Warn(UpdateStall::Limited)]);
    assert_eq!(pauses.len(), 10);
    assert!(pauses[..6].is_sorted() && pauses[0] < 100, "{pauses:?}");
    assert!(pauses[5..].iter().all(|pause| (1_600..3_200).contains(pause)), "{pauses:?}");
}

#[test]
fn a_line_renews_its_place_less_often_the_longer_it_waits() {
    let mut member = Dialogue::new(false);
    member.facts.sees_queue = true;
    member.step(Look);
    member.facts.standing = Standing::Behind;

    let mut lifetimes = Vec::new();
    while member.facts.now < 20_000 {
        member.facts.now = member.line.timer(&member.facts).expect("it has a place");
        let [Renew { lifetime, .. }] = member.step(Kept(1))[..] else {
            panic!("it does not renew")
        };
        assert!(lifetime == 900 || member.facts.now > 3_600);
        lifetimes.push(lifetime);
    }
    assert!(lifetimes.len() < 40 && lifetimes.last() == Some(&3_000), "{lifetimes:?}");
}

#[test]
fn slow_functions_do_not_prolong_a_turn_that_waits_for_the_old_lock() {
    let mut member = Dialogue::in_turn();
    let mut outputs = [RUN].to_vec();
    while outputs == [RUN] {
        member.facts.now += 1_400;
        member.step(Kept(1));
        member.step(RAN);
        outputs = member.step(Yielded);
        if outputs.iter().all(|output| *output == Output::Lock(1)) {
            outputs = member.wait(true);
        }
    }
    assert!(member.facts.now < 8_000, "{}", member.facts.now);
}

#[test]
fn a_client_reads_first_and_states_whether_it_has_its_turn() {
    let mut client = Dialogue::new(true);
    client.expect(Look, &[Output::Read { is_in_turn: false }]);
    client.step(Input::Read { through: 1, is_base: false });
    client.step(RAN);
    client.expect(Yielded, &[Join { place: 1, lifetime: 900 }]);

    client.facts.standing = Standing::First;
    client.expect(Kept(1), &[Output::Read { is_in_turn: true }]);
    client.facts.first = None;
    client.expect(Look, &[Output::Cancel, Leave(1)]);
}

#[test]
fn a_sent_commit_is_only_cancelled_once_all_of_its_updates_are_withdrawn() {
    let mut member = Dialogue::new(false);
    member.step(Look);
    member.step(Input::Ran { batch: Span { first: 1, last: 2, count: 2 }, writes: true });

    member.facts.first = Some(2);
    member.expect(Look, &[]);
    member.facts.first = Some(3);
    member.expect(Look, &[Output::Cancel, RUN]);
}

#[test]
fn an_update_that_is_only_too_large_with_its_guard_is_sent_without_it() {
    let too_large = Input::Rejected { is_too_large: true };
    let mut member = Dialogue::in_turn();
    member.step(RAN);
    member.expect(too_large, &[Output::Run { most_updates: 1, is_from_read: false }]);
    member.expect(RAN, &[Commit(Guard::None)]);
    member.expect(too_large, &[Leave(1), Output::End { through: 1, ending: Ending::Failed }]);
}

#[test]
fn a_line_that_keeps_losing_gives_up_the_updates_that_have_lost_for_their_timeout() {
    let mut limited = Dialogue::new(false);
    limited.facts = Facts { is_limited: true, last: Some(3), timeout: 5_000, ..limited.facts };
    let mut outputs = limited.step(Look);
    while outputs == [RUN] {
        limited.step(RAN);
        if limited.step(Conflict) != [RUN] {
            limited.facts.last = Some(4);
            outputs = limited.wait(true);
        }
    }

    let ending = Ending::Stalled(UpdateStall::Limited);
    assert_eq!(outputs, [Output::Recover, Output::End { through: 3, ending }]);
    assert_eq!(limited.facts.now, 5_000);
}

#[test]
fn an_update_that_is_not_polled_is_only_given_up_while_a_call_waits_for_it() {
    let mut member = Dialogue::new(false);
    member.facts = Facts { last: Some(2), last_awaited: Some(1), timeout: 5_000, ..member.facts };
    member.expect(Look, &[RUN]);

    member.facts = Facts { now: 4_000, last_awaited: None, ..member.facts };
    member.expect(Look, &[]);
    assert_eq!(member.line.timer(&member.facts), None);

    member.facts = Facts { now: 9_000, last_awaited: Some(1), ..member.facts };
    member.expect(Look, &[]);
    let ending = Ending::Stalled(UpdateStall::HoldsUpCalls);
    assert_eq!(member.wait(true), [Output::Cancel, Output::End { through: 1, ending }]);
    assert_eq!(member.facts.now, 14_000);
}

#[test]
fn neither_the_wait_for_a_turn_nor_that_for_a_commit_gives_an_update_up() {
    let mut member = Dialogue::new(false);
    member.facts = Facts { last_awaited: Some(1), timeout: 1_000, ..member.facts };
    member.step(Look);
    member.expect(RAN, &[Commit(Guard::Yields)]);
    member.facts.now = 20_000;
    member.expect(Look, &[]);
    member.expect(Yielded, &[Join { place: 1, lifetime: 900 }]);

    member.facts.standing = Standing::Behind;
    while member.facts.now < 40_000 {
        assert!(matches!(member.step(Kept(1))[..], [] | [Renew { .. }]));
        member.facts.now = member.line.timer(&member.facts).expect("it has a place");
    }
    member.facts.standing = Standing::First;
    assert_eq!(member.step(Kept(1)).last(), Some(&RUN));
}
