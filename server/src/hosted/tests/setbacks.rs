//! Players that return or are removed, silent addresses, busy machines and large lobbies.

use super::*;

#[test]
fn a_guest_that_has_not_followed_a_recovery_is_no_second_group() {
    let mut party = Party::new(&["open", "open", GUEST]);
    let [host, friend, guest] = [0, 1, 2];
    party.crash(friend);
    party.wait(|party| matches!(phase(party, host), LobbyPhase::Stranded { .. }));

    // The guest connects to the friend while that has no group.
    party.restart(friend, |_| {});
    party.run_for(2);
    assert_eq!(party.call(host, recover), Ok(()));
    party.wait(|party| phase(party, friend) == LobbyPhase::Playing);

    party.run_for(15);
    assert_eq!(phase(&party, guest), LobbyPhase::Superseded);
    assert_eq!([host, friend].map(|player| party.node(player).status().problem), [None, None]);
}

#[test]
fn the_host_is_not_told_to_wait_for_a_friend_that_is_back_without_its_data() {
    let at_home = |settings: &mut Settings| settings.address = "192.168.1.1:7".into();
    for has_ticket in [true, false] {
        let mut party = Party::new(&["open"]);
        let friend = party.start("open", at_home);
        party.wait(|party| party.votes(friend));
        let former_id = party.id(friend);

        party.restart(friend, |settings| {
            at_home(settings);
            settings.ticket.take_if(|_| !has_ticket);
        });
        assert_eq!(party.id(friend) == former_id, has_ticket);

        for (seconds, kind) in [(5, ProblemKind::Waiting), (5, ProblemKind::MajorityLost)] {
            party.run_for(seconds);
            let problem = party.node(0).status().problem.expect("it has no majority");
            assert_eq!(problem.kind(), kind);
            assert!(problem.to_string().contains("returned without their data"), "{problem}");
        }
    }
}
