//! The life of a lobby, through the handles of its players.

mod frames;
mod releases;
mod setbacks;
mod splits;
mod stops;

use std::time::Duration;

use hamok::operating::{
    AdminRefusal, ChangeRefusal, MemberChange, ProblemKind, Severity, change_members,
    transfer_leadership,
};
use hamok::{Failure, Lock, Map, NotExecuted, Ticks};

use super::testing::{GUEST, Party};
use crate::{
    Handle, LobbyError, LobbyPhase, LobbyRefusal, LobbyStatus, Pending, Quit, RecoverError, Server,
    Settings,
};

const ONLINE: Map<u64, ()> = Map::new("online").owned();
const LAST_VOTER: Failure =
    Failure::NotExecuted(NotExecuted::Declined(AdminRefusal::Change(ChangeRefusal::NoVoterLeft)));

async fn appear(node: Handle) -> Result<(), Failure> {
    node.retry(ONLINE.set(node.status().identity.peer.id.get(), ())).await.map(drop)
}

async fn leave(node: Handle) -> Result<(), Failure> {
    node.leave().await
}

async fn quit(node: Handle) -> Quit {
    node.quit().await.expect("it has no disk that could fail")
}

async fn quit_now(node: Handle) -> Quit {
    node.quit_now().await.expect("it has no disk that could fail")
}

async fn close(node: Handle) {
    node.set_closed(true).await.expect("it has a majority");
}

async fn recover(node: Handle) -> Result<(), RecoverError> {
    node.recover().await.map(drop)
}

async fn hand_over(node: Handle) -> Result<(), Failure> {
    node.call(transfer_leadership(None)).await
}

fn version(party: &Party, player: usize) -> u8 {
    party.node(player).status().version
}

fn lobby(party: &Party, player: usize) -> LobbyStatus {
    party.node(player).lobby_status().expect("it is a player")
}

fn phase(party: &Party, player: usize) -> LobbyPhase {
    lobby(party, player).phase
}

fn is_online(party: &Party, reader: usize, player: usize) -> bool {
    let key = party.id(player).get();
    party.node(reader).read(|node| node.map(&ONLINE).contains_key(key)) == Ok(true)
}

/// Crashes a player, and starts another process with its ticket.
fn come_back(party: &mut Party, player: usize, home: &'static str) -> usize {
    let ticket = party.node(player).ticket().expect("it is a player").to_string();
    party.crash(player);
    party.start(home, |settings| settings.ticket = ticket.parse().ok())
}

#[test]
fn a_server_fits_a_resource_of_a_game() {
    fn is_resource<T: Send + Sync + 'static>() {}
    is_resource::<Server>();
}

#[test]
fn only_players_that_all_voters_reach_vote_and_the_others_cause_no_problem() {
    let mut party = Party::new(&["ada", "ada", "bob", GUEST, "open"]);
    party.run_for(10);
    assert_eq!(
        [0, 1, 2, 3, 4].map(|player| party.votes(player)),
        [true, true, false, false, false]
    );
    assert_eq!(lobby(&party, 0).successors, []);
    assert_eq!(lobby(&party, 1).successors, [party.id(0)]);
    for server in (0..5).map(|player| party.server(player)) {
        let findings = server.findings(&server.members());
        assert!(
            findings.iter().all(|finding| finding.severity == Severity::Notice),
            "{findings:?}"
        );
    }

    assert_eq!(party.call(1, leave), Ok(()));
    party.wait(|party| lobby(party, 0).successors == [party.id(4)]);
    assert_eq!(party.call(0, leave), Ok(()));
    assert_eq!(party.call_all(&[2, 3], appear), [Ok(()), Ok(())]);
}

#[test]
fn two_players_that_do_not_reach_each_other_do_not_both_vote() {
    let mut party = Party::new(&["ada"]);
    let players = ["ada", "open"].map(|home| party.add(home, |_| {}));
    party.run_for(8);
    assert_ne!(party.votes(players[0]), party.votes(players[1]));
}

#[test]
fn one_of_three_players_leaves_after_another_has_crashed_and_the_last_ends_the_lobby() {
    for [crashed, leaving, last] in [[2, 1, 0], [1, 0, 2], [0, 1, 2]] {
        for seconds in [0, 5] {
            let mut party = Party::new(&["open"; 3]);
            party.crash(crashed);
            party.run_for(seconds);
            assert_eq!(party.call(leaving, leave), Ok(()), "{crashed} after {seconds} s");
            assert_eq!(party.node(leaving).status().problem, None);
            assert_eq!(party.call(last, appear), Ok(()));
            assert_eq!(party.call(last, quit), Quit::Left);
            assert!(lobby(&party, last).has_ended);
        }
    }
}

#[test]
fn the_last_voter_stays_with_its_entries_while_a_guest_plays() {
    let mut party = Party::new(&["open", "open", GUEST]);
    party.call_all(&[0, 1], appear);
    let results = party.call_all(&[0, 1], leave);
    let stays =
        results.iter().position(|result| *result == Err(LAST_VOTER)).expect("one is refused");
    assert_eq!(results[1 - stays], Ok(()));
    assert!(is_online(&party, 2, stays) && !is_online(&party, 2, 1 - stays));

    let begun = party.now();
    assert_eq!(party.call(stays, quit), Quit::Stopped);
    assert!(party.now() - begun < Duration::from_millis(5_200));
}

#[test]
fn nobody_joins_while_the_last_player_winds_down() {
    const TURN: Lock<u8> = Lock::new("turn");

    let mut party = Party::new(&["open"]);
    let _guard = party.call(0, |node| async move { node.lock(&TURN, 0).await });
    let late = party.add(GUEST, |_| {});
    assert_eq!(party.call(0, leave), Ok(()));
    assert_eq!(party.node(late).status().group, None);
}

#[test]
fn a_player_that_has_not_reached_its_lobby_quits_at_once() {
    let mut party = Party::new(&["open"]);
    party.crash(0);
    let guest = party.start(GUEST, |_| {});

    let begun = party.now();
    assert_eq!(party.call(guest, quit), Quit::Stopped);
    assert!(party.now() - begun < Duration::from_millis(100));
}

#[test]
fn all_players_leave_at_once() {
    for homes in [["open"; 4], ["open", GUEST, GUEST, "bob"], ["open", "open", "open", GUEST]] {
        let mut party = Party::new(&homes);
        assert_eq!(party.call_all(&[0, 1, 2, 3], quit), [Quit::Left; 4], "{homes:?}");
    }
}

#[test]
fn without_guests_a_voter_does_not_wait_for_one_that_leaves_slowly() {
    let mut party = Party::new(&["open", "open", GUEST]);
    party.wait(|party| party.votes(1));

    // This player announces that it leaves, and then pauses, as if it waited for a guard.
    let mut slow = Pending::new(leave(party.node(1)));
    assert_eq!(slow.try_take(), None);
    party.run_for(1);

    assert_eq!(party.call(2, leave), Ok(()));
    assert_eq!(party.call(0, leave), Ok(()));
    party.wait(|_| slow.try_take() == Some(Ok(())));
}

#[test]
fn a_host_that_quits_now_hands_over_or_ends_the_lobby() {
    for (second, expected) in [("open", LobbyPhase::Playing), (GUEST, LobbyPhase::Over)] {
        let mut party = Party::new(&["open", second, GUEST]);
        let begun = party.now();
        assert_eq!(party.call(0, quit_now), Quit::Left);
        assert!(party.now() - begun < Duration::from_millis(2_100));

        party.run_for(1);
        assert_eq!([0, 1, 2].map(|n| phase(&party, n)), [LobbyPhase::Over, expected, expected]);
        assert_eq!(lobby(&party, 2).has_ended, expected == LobbyPhase::Over);
    }
}

#[test]
fn a_lobby_that_avoids_two_voters_has_one_or_three_and_hands_over() {
    let voters = |party: &Party, player| party.node(player).status().configuration.voters().count();
    let mut party = Party::default();
    party.start("open", |settings| settings.avoids_two_voters = true);
    let [guest, friend] = [GUEST, "open"].map(|home| party.start(home, |_| {}));
    assert_eq!(party.ready(friend), Ok(()));
    party.wait(|party| lobby(party, 0).successors == [party.id(friend)]);

    let friend = come_back(&mut party, friend, "open");
    assert_eq!(party.call_all(&[guest, friend], appear), [Ok(()), Ok(())]);
    party.run_for(2);
    assert_eq!(voters(&party, 0), 1);

    let third = party.start("open", |_| {});
    party.wait(|party| voters(party, 0) == 3);
    assert_eq!(party.call(third, leave), Ok(()));
    party.wait(|party| voters(party, 0) == 1);

    assert_eq!(party.call(0, quit_now), Quit::Left);
    assert_eq!(party.call(guest, appear), Ok(()));
    assert!(party.votes(friend) && voters(&party, friend) == 1);
}

#[test]
fn a_guest_follows_a_recovery_only_with_its_setting_and_founds_nothing() {
    let mut party = Party::new(&["open", "open", GUEST]);
    let [host, friend, guest] = [0, 1, 2];
    let follower = party.start(GUEST, |settings| settings.follows_recovery = true);
    assert_eq!(party.ready(follower), Ok(()));
    assert_eq!(phase(&party, follower), LobbyPhase::Playing);
    let former = party.node(follower);

    party.crash(friend);
    party.wait(|party| phase(party, follower) == LobbyPhase::Reconnecting);
    party.wait(|party| phase(party, follower) == LobbyPhase::Stranded { can_recover: true });
    let mut call = Pending::new(appear(former.clone()));
    assert_eq!(call.try_take(), None);
    party.run_for(1);
    assert!(!former.is_replaced());

    assert_eq!(party.call(host, recover), Ok(()));
    party.wait(|party| phase(party, follower) == LobbyPhase::Playing);
    assert_eq!(party.node(follower).status().group, party.node(host).status().group);
    assert!(matches!(call.try_take(), Some(Err(_))));
    assert_eq!(former.lobby_status().map(|lobby| lobby.phase), Some(LobbyPhase::Replaced));
    assert_eq!(Pending::new(recover(former)).try_take(), Some(Ok(())));

    party.wait(|party| phase(party, guest) == LobbyPhase::Superseded);
}

#[test]
fn a_guest_ends_the_lobby_for_all() {
    let mut party = Party::new(&["open", "open", GUEST, "bob"]);
    assert_eq!(party.call(2, |node| async move { node.end().await }), Ok(()));
    for player in 0..4 {
        assert!(party.call(player, |node| async move { node.stopped().await }).is_ok());
        let problem = party.node(player).status().problem;
        assert_eq!(problem.map(|problem| problem.kind()), Some(ProblemKind::LobbyEnded));
        assert_eq!(party.call(player, quit), Quit::Left);
    }
}

#[test]
fn the_end_reaches_a_guest_whose_address_has_just_changed() {
    let [host, guest] = [0, 1];
    for is_relayed in [false, true] {
        let mut party = Party::new(&["ada", GUEST]);
        if is_relayed {
            let friend = party.start("ada", |_| {});
            party.wait(|party| party.votes(friend));
            assert_eq!(party.call(host, hand_over), Ok(()));
            assert_eq!(party.call(guest, appear), Ok(()));
            assert_eq!(party.node(guest).status().leader, Some(party.id(friend)));
        }

        party.change_address(guest);
        let node = party.node(host);
        let mut end = Pending::new(async move { node.end().await });
        assert_eq!(end.try_take(), None);
        party.run_for(1);
        assert!(lobby(&party, host).has_ended && !lobby(&party, guest).has_ended);

        party.run_for(2);
        assert_eq!(end.try_take(), Some(Ok(())));
        assert!(lobby(&party, guest).has_ended, "relayed: {is_relayed}");
        let node = party.node(guest);
        assert!(Pending::new(async move { node.stopped().await }).try_take().is_some());
    }
}

#[test]
fn an_end_needs_a_lobby_and_its_majority() {
    let end = |node: Handle| async move { node.end().await };
    let mut party = Party::new(&["open"; 2]);
    party.crash(0);
    assert!(matches!(party.call(1, end), Err(LobbyError::Failed(_))));
    assert_eq!(party.call(1, quit), Quit::Stopped);

    let mut party = Party::default();
    party.start("open", |settings| settings.lobby = None);
    assert_eq!(party.call(0, end), Err(LobbyError::NoLobby));
    assert_eq!(party.node(0).lobby_status(), None);
}

#[test]
fn the_limit_holds_under_another_leader_when_several_join_at_once() {
    let mut party = Party::default();
    party.start("open", |settings| settings.max_players = Some(3));
    party.start("open", |_| {});
    assert_eq!(party.ready(1), Ok(()));
    assert_eq!(party.call(0, hand_over), Ok(()));

    let guests = [GUEST; 3].map(|home| party.add(home, |_| {}));
    party.run_for(1);
    let results = party.call_all(&guests, appear);
    let is_full = |result: &&Result<(), Failure>| matches!(result, Err(Failure::Problem(problem)) if problem.kind() == ProblemKind::LobbyFull);
    assert_eq!(results.iter().filter(is_full).count(), 2, "{results:?}");

    assert_eq!(party.call(0, |node| async move { node.set_max_players(None).await }), Ok(()));
    party.wait(|party| guests.iter().all(|guest| party.node(*guest).status().problem.is_none()));
    assert!(party.call_all(&guests, appear).iter().all(Result::is_ok));
}

#[test]
fn a_closed_lobby_admits_a_player_that_was_silent_but_none_that_was_removed() {
    let mut party = Party::default();
    party.start("open", |settings| {
        settings.configure(|config| config.remove_after = Some(Ticks::new(60)))
    });
    party.start(GUEST, |_| {});
    party.call(1, close);
    party.crash(1);
    party.wait(|party| party.node(0).status().configuration.absent().count() == 1);

    let stranger = party.start(GUEST, |_| {});
    assert_eq!(party.refusal(stranger).kind(), ProblemKind::LobbyClosed);
    assert_eq!(phase(&party, stranger), LobbyPhase::Refused(LobbyRefusal::Closed));
    let returned = come_back(&mut party, 1, GUEST);
    assert_eq!(party.ready(returned), Ok(()));

    let id = party.id(1);
    let remove =
        |node: Handle| async move { node.call(change_members([MemberChange::Remove(id)])).await };
    assert_eq!(party.call(0, remove), Ok(()));
    party.wait(|party| phase(party, returned) == LobbyPhase::Refused(LobbyRefusal::Removed));
    let removed = come_back(&mut party, returned, GUEST);
    assert_eq!(party.refusal(removed).kind(), ProblemKind::LobbyClosed);
}

#[test]
fn a_voter_that_returns_behind_a_router_replaces_its_predecessor() {
    let mut party = Party::new(&["open"; 3]);
    let returned = come_back(&mut party, 2, "bob");
    assert_eq!(party.ready(returned), Ok(()));
    let members = party.node(0).status().configuration;
    assert_eq!([members.voters().count(), members.learners().count()], [2, 1]);
}

#[test]
fn a_reachable_survivor_recovers_a_closed_lobby_and_all_keep_their_seats() {
    let mut party = Party::new(&["open", "open", GUEST, "bob", GUEST]);
    party.call(0, close);
    party.run_for(5);
    party.crash(0);
    party.run_for(10);
    assert_eq!(party.call_all(&[1, 2, 3, 4], recover), [Ok(()); 4]);
    for player in 1..5 {
        assert_eq!(party.ready(player), Ok(()));
        assert_eq!(party.votes(player), player == 1);
        assert!(lobby(&party, player).is_closed);
    }

    let host = come_back(&mut party, 0, "open");
    assert_eq!(party.ready(host), Ok(()));
}

#[test]
fn guests_whose_host_is_gone_found_no_groups() {
    let mut party = Party::new(&["open", GUEST, "bob"]);
    party.crash(0);
    party.run_for(3);
    assert_eq!(party.call_all(&[1, 2], recover), [Err(RecoverError::Unreachable); 2]);
    assert!(party.refusal(2).to_string().contains("cannot take over"));
    assert_eq!(phase(&party, 2), LobbyPhase::Stranded { can_recover: false });

    let begun = party.now();
    assert_eq!(party.call(2, quit_now), Quit::Stopped);
    assert!(party.now() - begun < Duration::from_millis(100));
    assert_eq!(phase(&party, 2), LobbyPhase::Over);
}

#[test]
fn a_refusal_names_its_cause_and_is_final_if_no_other_address_remains() {
    let mut party = Party::default();
    party.start("open", |settings| settings.configure(|config| config.schema_version = 2));
    let outdated = party.start(GUEST, |_| {});
    assert_eq!(party.refusal(outdated).kind(), ProblemKind::WrongVersion);

    let refused = party.start(GUEST, |settings| settings.seeds = vec!["stranger".into()]);
    let waiting =
        party.start(GUEST, |settings| settings.seeds = vec!["stranger".into(), "bob.9".into()]);
    assert_eq!(party.refusal(refused).kind(), ProblemKind::Incompatible);
    assert_eq!(phase(&party, refused), LobbyPhase::Refused(LobbyRefusal::WrongInvitation));
    assert_eq!(phase(&party, waiting), LobbyPhase::Joining);
    party.run_for(10);
    let problem = party.node(waiting).status().problem.expect("it has not joined");
    assert!(problem.kind() == ProblemKind::Waiting && problem.to_string().contains("another key"));
}

#[test]
fn the_entries_of_a_silent_player_end_within_the_time_in_the_manual() {
    for (silent, seconds) in [(3, 8), (0, 11)] {
        let mut party = Party::new(&["open", "open", "open", GUEST]);
        assert_eq!(party.call(silent, appear), Ok(()));
        party.crash(silent);
        party.run_for(5);
        assert!(is_online(&party, 1, silent));
        party.run_for(seconds - 5);
        assert!(!is_online(&party, 1, silent));
    }
}
