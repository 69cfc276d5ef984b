//! Tokens that expire, change or fail, and what the program and the operator learn of that.

use std::time::Duration;

use hamok::clients::{AtMost, ClientEvent, GatewayInput, Goodbye, MAX_TOKEN_BYTES, Rights};
use hamok::embedding::end_process;
use hamok::{Collection, Failure, Map, NotExecuted, Unknown};

use super::{LEASE, World, patient};

const NOTES: Map<u8, u8> = Map::new("notes");

/// In ticks.
const SECOND: u64 = 20;

fn writer(user: &str) -> Rights {
    Rights::user(user).write(&NOTES, AtMost(9)).valid_for(Duration::from_secs(8))
}

fn with_renewing_client() -> (World, usize) {
    let mut world = World::new();
    let client = world.guest("ada", writer("ada"));
    world.clients[client].renews_token = true;
    (world, client)
}

#[test]
fn the_same_rights_are_renewed_on_the_open_connection() {
    let (mut world, client) = with_renewing_client();
    world.advance(30 * SECOND);
    assert_eq!(world.call(client, NOTES.set(1, 1)), Ok(None));
    assert_eq!(world.clients[client].reports, []);
}

#[test]
fn clients_that_connect_at_once_are_checked_again_at_different_times() {
    let mut world = World::new();
    let clients = Vec::from_iter((0..30).map(|_| world.guest("ada", Rights::trusted("ada"))));
    world.checked_at.clear();
    world.advance(275 * SECOND);

    assert_eq!(world.checked_at.len(), clients.len());
    assert!(
        world.checked_at.is_sorted_by(|first, second| *first + Duration::from_secs(1) <= *second)
    );
    assert!(clients.iter().all(|client| world.clients[*client].reports.is_empty()));
}

#[test]
fn renewals_without_a_result_do_not_delay_a_revocation() {
    let mut world = World::new();
    world.guest("ada", Rights::trusted("ada"));
    world.rights.clear();

    // Its client always has a renewal under way, whose check hangs until it is cancelled.
    let link = world.links.len() as u64 - 1;
    for _ in 0..300 * SECOND {
        let renew = GatewayInput::Received(link, b"\x82\x65Renew\x64hang".to_vec().into());
        world.to_gateways.push_back((link, renew));
        world.advance(1);
    }
    assert_eq!(world.goodbyes.first(), Some(&Goodbye::Expired));
}

#[test]
fn an_outage_of_the_check_that_ends_just_within_the_grace_interrupts_nobody() {
    let mut world = World::new();
    world.guest("ada", Rights::trusted("ada"));
    world.checks_fail = true;
    while world.checked_at.len() == 1 {
        world.advance(1);
    }

    world.advance(899 * SECOND);
    world.checks_fail = false;
    world.advance(60 * SECOND);
    assert_eq!(world.goodbyes, []);
}

#[test]
fn a_recheck_with_a_shorter_time_leads_to_a_renewal() {
    let mut world = World::new();
    let client = world.guest("ada", Rights::trusted("ada"));
    world.clients[client].renews_token = true;
    world.rights.insert("ada", Rights::trusted("ada").valid_for(Duration::from_secs(10)));
    world.advance(300 * SECOND);
    assert!(world.checked_at.len() > 4, "it has renewed its token");
    assert_eq!(world.clients[client].reports, []);
}

#[test]
fn a_recheck_does_not_extend_rights() {
    let mut world = World::new();
    world.guest("ada", writer("ada").valid_for(Duration::from_secs(280)));
    world.advance(279 * SECOND);
    assert_eq!((world.checked_at.len(), &world.goodbyes[..]), (2, &[][..]));
    world.advance(3 * SECOND);
    assert_eq!(world.goodbyes, [Goodbye::Expired]);
}

#[test]
fn other_rights_need_a_new_connection_and_end_a_follow() {
    let (mut world, client) = with_renewing_client();
    world.call(client, NOTES.follow()).unwrap();
    world.rights.insert("ada", Rights::user("ada"));
    world.advance(5 * SECOND);

    let expected = [
        ClientEvent::Disconnected(Goodbye::Expired),
        ClientEvent::Reconnected,
        ClientEvent::FollowEnded { collection: "notes".into() },
    ];
    assert_eq!(world.clients[client].reports, expected);
}

#[test]
fn old_rights_expire_on_time_if_their_renewal_is_refused_or_hangs() {
    for hangs in [false, true] {
        let (mut world, _) = with_renewing_client();
        world.rights.clear();
        world.holds_checks = hangs;

        world.advance(8 * SECOND - 1);
        assert_eq!(world.goodbyes, []);
        world.advance(SECOND + 1);
        assert_eq!(world.goodbyes[0], Goodbye::Expired);
    }
}

#[test]
fn a_disconnection_wins_over_a_running_renewal() {
    let (mut world, client) = with_renewing_client();
    world.holds_checks = true;
    world.advance(5 * SECOND);

    let link = world.link(client);
    let gateway = &mut world.members[1].gateway;
    gateway.accept(world.now, GatewayInput::Disconnect("ada".into()));
    gateway.accept(world.now, GatewayInput::Authenticated(link, Some(writer("ada"))));
    assert_eq!(gateway.status().clients, 0);
}

#[test]
fn a_check_has_five_seconds_and_is_then_unavailable() {
    for (seconds, goodbyes) in [(5, &[][..]), (7, &[Goodbye::Unavailable])] {
        let mut world = World::new();
        world.holds_checks = true;
        let client = world.start_client(1, "token");
        let link = world.link(client);

        world.advance(seconds * SECOND);
        world.to_gateways.push_back((link, GatewayInput::Authenticated(link, Some(writer("ada")))));
        world.advance(2);
        assert_eq!(world.clients[client].goodbyes, goodbyes);
        assert_eq!(world.view(client).status().ready, goodbyes.is_empty());
    }
}

#[test]
fn a_change_of_the_user_ends_the_waiting_calls() {
    let mut world = World::new();
    let client = world.guest("ada", writer("ada"));
    world.call(client, NOTES.set(0, 0)).unwrap();
    world.held_calls.insert(world.link(client));
    let sent = world.request(client, patient(NOTES.set(1, 1)));

    world.rights.insert("ada", writer("bob"));
    world.move_to(client, 2);
    let unsent = world.request(client, patient(NOTES.set(2, 2)));

    assert_eq!(world.result(sent), Err(Failure::Unknown(Unknown::UserChanged)));
    assert_eq!(world.result(unsent), Err(Failure::NotExecuted(NotExecuted::UserChanged)));
    assert!(world.clients[client].reports.contains(&ClientEvent::UserChanged));
    assert_eq!(world.call(client, NOTES.set(2, 3)), Ok(None));
    assert_eq!(world.members[0].node.map(&NOTES).len(), 2);
}

#[test]
fn ten_seconds_of_refusals_end_the_waiting_calls_and_the_client_keeps_trying() {
    let too_long = "x".repeat(MAX_TOKEN_BYTES + 1).leak();
    for (token, reason) in [("wrong", Goodbye::Unauthorized), (too_long, Goodbye::TokenTooLong)] {
        let mut world = World::new();
        let client = world.client(1);
        world.clients[client].token = token;
        world.move_to(client, 2);

        let begun = world.now;
        let result = world.call(client, patient(NOTES.set(1, 1)));
        assert_eq!(result, Err(Failure::NotExecuted(NotExecuted::ClientRefused)));
        assert!((10..=12).contains(&(world.now - begun).as_secs()));
        assert_eq!(world.clients[client].reports.last(), Some(&ClientEvent::Refused(reason)));

        // A new call shortens the long pause of an idle client.
        world.advance(60 * SECOND);
        world.clients[client].token = "token";
        assert_eq!(world.call(client, NOTES.set(1, 1)), Ok(None));
    }
}

#[test]
fn the_longest_token_works_on_a_slow_link() {
    let mut world = World::new();
    world.slow_down();
    let client = world.guest("x".repeat(MAX_TOKEN_BYTES).leak(), writer("ada"));
    world.clients[client].renews_token = true;
    world.advance(20 * SECOND);
    assert_eq!(world.clients[client].goodbyes, []);
}

#[test]
fn only_a_lease_that_the_client_has_not_ended_is_reported() {
    let mut world = World::new();
    let client = world.client(1);
    world.call(client, NOTES.owned().set(1, 1)).unwrap();
    world.call(client, end_process()).unwrap();
    world.call(client, NOTES.owned().set(1, 1)).unwrap();
    assert_eq!(world.clients[client].reports, []);

    world.clients[client].is_paused = true;
    world.advance(2 * LEASE);
    world.clients[client].is_paused = false;
    world.events(client);
    assert!(world.clients[client].reports.contains(&ClientEvent::LeaseLost));
}

#[test]
fn denials_are_logged_as_plain_text_at_a_bounded_rate() {
    let mut world = World::new();
    let client = world.guest("ada", Rights::user("ada\n\x1b"));
    for key in 0..30 {
        world.call(client, NOTES.read(key)).unwrap_err();
    }
    assert_eq!(world.notices.len(), 10);
    assert!(world.notices[0].to_string().contains(r#"user "ada\n\u{1b}""#));

    world.advance(SECOND);
    world.start_client(1, "wrong");
    assert_eq!(world.notices[10].to_string(), "a token is refused; 20 earlier lines were left out");
}
