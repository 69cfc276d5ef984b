//! Players that return or are removed, silent addresses, busy machines and large lobbies.

use super::*;

#[test]
fn a_guest_that_has_not_followed_a_recovery_is_no_second_group() {
    let mut party = Party::new(&["open", "open", GUEST]);
    let [host, friend, guest] = [0, 1, 2];
    party.crash(friend);
    party.wait(|party| matches!(phase(party, host), LobbyPhase::Stranded { .. }));

    // The guest connects to the friend while that has no group.
    party.restart(friend);
    party.run_for(2);
    assert_eq!(party.call(host, recover), Ok(()));
    party.wait(|party| phase(party, friend) == LobbyPhase::Playing);

    party.run_for(15);
    assert_eq!(phase(&party, guest), LobbyPhase::Superseded);
    assert_eq!([host, friend].map(|player| party.node(player).status().problem), [None, None]);
}
