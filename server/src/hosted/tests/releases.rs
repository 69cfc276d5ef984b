//! The format version of a lobby, and players of release 0.1.6.

use hamok::Config;

use super::*;

const WRONG_VERSION: LobbyPhase = LobbyPhase::Refused(LobbyRefusal::WrongVersion);

fn start_old(party: &mut Party, home: &'static str) -> usize {
    let player = party.add(home, |_| {});
    party.make_old(player);
    party.wait(|party| party.has_started(player));
    player
}

#[test]
fn a_new_lobby_has_the_latest_format_version_without_a_call() {
    let party = Party::new(&["open", GUEST]);
    assert_eq!([0, 1].map(|player| version(&party, player)), [Config::LATEST_VERSION; 2]);
}

#[test]
fn an_old_player_shows_the_wrong_version_for_as_long_as_it_asks_and_gets_no_seat() {
    for home in ["open", "ada", GUEST] {
        let mut party = Party::new(&["open", "open"]);
        let old = start_old(&mut party, home);
        let problem = party.refusal(old).to_string();
        assert!(problem.contains("format version 8") && problem.ends_with("update the game"));

        for _ in 0..20 {
            party.run_for(1);
            assert_eq!(phase(&party, old), WRONG_VERSION, "{home}");
        }
        for player in [0, 1] {
            assert_eq!(phase(&party, player), LobbyPhase::Playing);
            assert_eq!(lobby(&party, player).players.len(), 2);
            assert_eq!(party.node(player).status().problem, None);
        }
    }
}

#[test]
fn a_player_shows_the_wrong_version_beside_an_old_host_which_plays_on() {
    for home in ["open", GUEST] {
        let mut party = Party::default();
        let host = start_old(&mut party, "open");
        assert_eq!(party.ready(host), Ok(()));

        let player = party.start(home, |_| {});
        let problem = party.refusal(player).to_string();
        assert!(problem.contains("open.0") && problem.ends_with("must update the game"));

        let friend = start_old(&mut party, GUEST);
        assert_eq!(party.ready(friend), Ok(()));
        party.run_for(10);
        assert_eq!(phase(&party, player), WRONG_VERSION, "{home}");
        assert_eq!(phase(&party, host), LobbyPhase::Playing);
        assert_eq!(lobby(&party, host).players.len(), 2);
    }
}
