//! Calls that stop a server while a recovery replaces its node.

use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};

use super::splits::{SCORE, after_sleep_of_host, party, recover_when_offered};
use super::*;
use crate::machine::lifecycle::Phase;
use LobbyPhase::{Playing, Stranded};

#[test]
fn a_player_that_quits_has_stopped_even_if_it_has_returned_to_its_data_meanwhile() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    assert_eq!(party.call(0, recover), Ok(()));
    let joining = party.node(0);
    party.crash(1);
    party.run_for(4);
    assert_eq!(phase(&party, 0), LobbyPhase::Joining);

    assert_eq!(party.call(0, quit), Quit::Stopped);
    assert!(joining.is_replaced());
    assert!(has_stopped(&party, 0));
}

#[test]
fn a_shutdown_stops_the_server_until_the_program_has_taken_the_next_node() {
    for is_taken in [false, true] {
        let mut party = party(&["open", "open", GUEST], true);
        let former = party.node(2);
        party.crash(0);
        recover_when_offered(&mut party, 1);
        party.wait(|_| former.is_replaced());
        party.run_for(5);

        let next = is_taken.then(|| Pending::new(recover_to_next(former.clone())).try_take());
        assert_eq!(next.flatten().is_some(), is_taken);
        let mut shutdown = Pending::new(async move { former.shutdown().await });
        party.wait(|_| shutdown.try_take().is_some());
        assert_eq!(has_stopped(&party, 2), !is_taken);
    }
}

/// A game's loop no longer polls its calls once it blocks to quit.
#[test]
fn a_shutdown_does_not_wait_for_a_press_that_nobody_polls() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    let former = party.node(0);
    let mut press = Pending::new(recover(former.clone()));
    assert_eq!(press.try_take(), None);
    party.wait(|_| former.is_replaced());
    party.run_for(5);

    let mut shutdown =
        Pending::new(async move { former.shutdown().await.and(former.stopped().await) });
    party.wait(|_| matches!(shutdown.try_take(), Some(Ok(()))));
    assert!(has_stopped(&party, 0));
}

async fn recover_to_next(node: Handle) -> Handle {
    node.recover().await.unwrap()
}

fn has_stopped(party: &Party, player: usize) -> bool {
    matches!(party.server(player).machine.phase, Phase::Stopped)
}

/// The waker stands for another thread that calls `quit` during the step that replaces the node.
#[test]
fn a_quit_during_the_step_of_the_replacement_stops_the_server() {
    struct Quitter(Handle, Mutex<Option<Pending<Quit>>>);
    impl Wake for Quitter {
        fn wake(self: Arc<Self>) {
            self.1.lock().unwrap().get_or_insert_with(|| Pending::new(quit(self.0.clone())));
        }
    }

    let mut party = after_sleep_of_host(&["open", "open"]);
    let former = party.node(0);
    let quitter = Arc::new(Quitter(former.clone(), Mutex::default()));
    let waker = Waker::from(Arc::clone(&quitter));
    let mut changes = former.changes(&SCORE);
    let mut next = Box::pin(changes.next());
    assert!(next.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());

    let _press = Pending::new(recover(former.clone()));
    party.wait(|_| former.is_replaced());
    let mut quitting = quitter.1.lock().unwrap().take().expect("the stream has ended");
    party.wait(|_| quitting.try_take().is_some());
    assert!(has_stopped(&party, 0));
}

#[test]
fn a_former_handle_ends_once_one_of_two_presses_has_returned() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    let former = party.node(0);
    let _press = Pending::new(recover(former.clone()));
    party.wait(|_| former.is_replaced());
    party.run_for(5);
    assert_eq!(Pending::new(recover(former.clone())).try_take(), Some(Ok(())));

    let mut shutdown = Pending::new(async move { former.shutdown().await });
    party.wait(|_| shutdown.try_take().is_some());
}

#[test]
fn the_phase_is_over_after_a_shutdown_during_the_claim() {
    let mut party = after_sleep_of_host(&["open", "open"]);
    let former = party.node(0);
    let mut press = Pending::new(recover(former.clone()));
    party.wait(|_| former.is_replaced());
    assert_eq!(party.call(0, quit), Quit::Stopped);
    assert_eq!(press.try_take(), Some(Err(RecoverError::Stopped)));
    assert_eq!(phase(&party, 0), LobbyPhase::Over);
}

#[test]
fn a_founder_that_quits_now_on_its_former_handle_ends_the_lobby() {
    for uses_former in [false, true] {
        let mut party = party(&["open", "open", GUEST], true);
        let former = party.node(1);
        party.crash(0);
        party.wait(|party| phase(party, 1) == Stranded { can_recover: true });
        let _press = Pending::new(recover(former.clone()));
        party.wait(|party| former.is_replaced() && phase(party, 2) == Playing);
        party.run_for(5);

        let node = if uses_former { former } else { party.node(1) };
        let result = party.call(1, |_| quit_now(node.clone()));
        party.run_for(15);
        assert_eq!((result, phase(&party, 2)), (Quit::Left, LobbyPhase::Over), "{uses_former}");
    }
}

#[test]
fn a_shutdown_in_each_claim_stops_the_server() {
    for kind in ["found", "join", "return"] {
        let (mut party, n) = if kind == "found" {
            let mut party = party(&["open", "open", GUEST], true);
            party.crash(0);
            party.wait(|party| phase(party, 1) == Stranded { can_recover: true });
            (party, 1)
        } else {
            (after_sleep_of_host(&["open", "open"]), 0)
        };
        let mut press = Pending::new(recover(party.node(n)));
        if kind == "return" {
            party.wait(|_| press.try_take().is_some());
            party.crash(1);
        }
        party.wait(|party| matches!(party.server(n).machine.phase, Phase::Claiming(_)));
        let begun = party.now();
        assert!(party.call(n, |node| async move { node.shutdown().await }).is_ok());
        assert!(party.now() - begun <= Duration::from_millis(50), "{kind}");
        assert!(has_stopped(&party, n) && party.node(n).is_replaced());
        party.run_for(5);
    }
}
