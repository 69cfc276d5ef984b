//! Players whose game loops are slow.

use super::*;

/// Thirty seconds.
const TURN: Map<(), ()> = Map::new("turn").expires_after(Ticks::new(600));

fn leader(party: &Party) -> Option<hamok::NodeId> {
    party.node(1).status().leader
}

fn reports_slow_steps(party: &Party, player: usize) -> bool {
    party.node(player).status().problem.is_some_and(|it| it.kind() == ProblemKind::SlowSteps)
}

#[test]
fn a_late_leader_hands_over_to_the_voter_that_is_on_time() {
    for frame in [700, 1_000, 1_400] {
        let mut party = Party::new(&["open"; 3]);
        party.call(0, async |node| node.retry(TURN.set((), ())).await).unwrap();
        let begun = party.now();
        party.frames = [(0, frame)].into();

        party.wait(|party| party.node(1).read(|view| view.map(&TURN).is_empty()));
        assert!(party.now() - begun >= Duration::from_secs(30));
        assert_ne!(leader(&party), Some(party.id(0)));
        assert!(!reports_slow_steps(&party, 0));
    }
}

#[test]
fn a_late_leader_without_such_a_voter_reports_it_until_it_is_on_time() {
    for (homes, frame) in [(["open", "open"], 800), (["open", GUEST], 2_000)] {
        let mut party = Party::new(&homes);
        let term = party.node(0).status().term;
        party.frames.insert(1, 800);
        party.run_for(4);
        party.frames.insert(0, frame);
        party.wait(|party| reports_slow_steps(party, 0));
        assert_eq!(party.node(0).status().term, term);

        party.frames.remove(&0);
        party.wait(|party| !reports_slow_steps(party, 0));
    }
}

#[test]
fn an_only_voter_that_gets_all_ticks_reports_nothing() {
    let mut party = Party::new(&["open", GUEST]);
    party.frames = [(0, 1_000)].into();
    party.run_for(39);
    assert!(!reports_slow_steps(&party, 0));
}

#[test]
fn a_slow_frame_now_and_then_moves_no_leader() {
    let mut party = Party::new(&["open"; 3]);
    for _ in 0..10 {
        let end = party.now() + Duration::from_millis(750);
        party.without(0, |party| party.wait(|party| party.now() >= end));
        party.run_for(3);
    }
    assert_eq!(leader(&party), Some(party.id(0)));
}

#[test]
fn one_of_two_voters_hands_over_only_if_its_replies_suffice_for_the_successor() {
    for (frame, successor) in [(700, 1), (1_000, 0), (1_200, 0)] {
        let mut party = Party::new(&["open"; 2]);
        party.frames = [(0, frame)].into();
        party.run_for(30);
        assert_eq!(leader(&party), Some(party.id(successor)), "{frame}");
        assert_eq!(reports_slow_steps(&party, 0), successor == 0, "{frame}");
    }
}
