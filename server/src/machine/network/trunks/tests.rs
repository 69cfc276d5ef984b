//! Endpoints without nodes, on a network in which only some can dial others. Each letter is a player.

use std::collections::BTreeMap;
use std::mem;

use hamok::NodeId;

use crate::machine::identity::card::Progress;
use crate::machine::identity::history::LastEntry;
use crate::machine::io::{Access, Cause, Connection, Input, Output};
use crate::machine::network::{Endpoint, Round, Seeds};
use crate::machine::testing::{card, id, ms, network, status};

struct Lobby {
    players: BTreeMap<char, Endpoint>,
    /// `ba` lets `b` dial `a`. Other dials get no reply.
    ways: &'static str,
    /// The other end of each connection that carries bytes.
    ends: BTreeMap<End, End>,
    dials: u64,
    now: u64,
    /// A survey of `b`, and the ids in its result.
    round: Option<Round>,
    replies: Vec<NodeId>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct End {
    player: char,
    connection: Connection,
}

impl Lobby {
    /// Starts players with these cards, and with an invitation of `a`.
    fn new(cards: &[&str], ways: &'static str) -> Self {
        let mut players = BTreeMap::new();
        for (letter, card) in ('a'..).zip(cards) {
            let mut network = network(card);
            network.own.profile.last_entry = Some(LastEntry { term: 0, index: 0 });
            network.invited = vec!["a".into()];
            players.insert(letter, Endpoint::new(network));
        }

        let ends = BTreeMap::new();
        let mut lobby =
            Self { players, ways, ends, dials: 0, now: 0, round: None, replies: Vec::new() };
        lobby.run(300);
        lobby
    }

    fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / 10 {
            self.now += 10;
            for player in self.players.keys().copied().collect::<Vec<_>>() {
                for output in self.step(player) {
                    self.carry_out(player, output);
                }
            }
        }
    }

    fn step(&mut self, player: char) -> Vec<Output> {
        let endpoint = self.players.get_mut(&player).unwrap();
        endpoint.network.context.begin_step(ms(self.now));
        endpoint.read_trunks();
        endpoint.greet(&Progress::default);

        if player == 'b'
            && let Some(round) = &mut self.round
            && let Some(survey) = round.poll(&mut endpoint.network)
        {
            self.replies = survey.cards().map(|card| card.id).collect();
            self.round = None;
        }

        endpoint.flush();
        endpoint.end_step(ms(10));
        mem::take(&mut endpoint.network.context.outputs)
    }

    fn carry_out(&mut self, player: char, output: Output) {
        if let Output::Resolve(lookup, address) = output {
            assert_eq!(address.len(), 1, "an adapter only gets real addresses");
            self.push(player, Input::Resolved(lookup, Ok(vec![address])));
        } else if let Output::Connect { connection, target, .. } = output {
            self.dials += 1;
            if self.ways.contains(&format!("{player}{target}")) {
                self.connect(End { player, connection }, target.parse().unwrap());
            }
        } else if let Output::Send(connection, bytes) = output {
            self.push(player, Input::Sent(connection, bytes.len()));
            if let Some(&other) = self.ends.get(&End { player, connection }) {
                self.push(other.player, Input::Received(other.connection, bytes));
            }
        } else if let Output::Close(connection) = output
            && let Some(other) = self.ends.remove(&End { player, connection })
        {
            self.ends.remove(&other);
            self.push(
                other.player,
                Input::Closed(other.connection, Cause::Unreachable("closed".into())),
            );
        }
    }

    fn connect(&mut self, from: End, player: char) {
        let to = End { player, connection: Connection::accepted(self.dials) };
        self.ends.extend([(from, to), (to, from)]);
        self.push(player, Input::Accepted(to.connection, from.player.into()));
        for end in [from, to] {
            self.push(end.player, Input::Opened(end.connection, Access::Member));
        }
    }

    fn push(&mut self, player: char, input: Input) {
        if let Some(endpoint) = self.players.get_mut(&player) {
            endpoint.take_input(input);
        }
    }

    /// Returns the players that reply to a survey of `b` within 100 ms.
    fn survey(&mut self) -> String {
        let network = &mut self.players.get_mut(&'b').unwrap().network;
        self.round = Some(Round::new(network, &Seeds::default()));
        self.replies.clear();
        self.run(100);
        ('a'..='e').filter(|letter| self.replies.contains(&id(*letter))).collect()
    }

    /// Returns who has dialed whom, according to a player.
    fn dialed(&self, player: char) -> String {
        let mut pairs = Vec::new();
        for from in 'a'..='e' {
            for to in 'a'..='e' {
                if self.players[&player].network.players.has_dialed(id(from), id(to)) {
                    pairs.push(format!("{from}{to}"));
                }
            }
        }
        pairs.join(" ")
    }
}

const GUEST: &str = "d address=guest.invalid:0";

#[test]
fn players_that_only_dial_the_host_reach_each_other_also_with_the_same_address() {
    let mut lobby = Lobby::new(&["a", "b address=x", "c address=x", GUEST], "ba ca da");
    assert_eq!(lobby.survey(), "acd");
    assert_eq!(lobby.ends.len(), 2 * 3, "each guest has one connection");
}

#[test]
fn each_player_learns_who_has_dialed_whom() {
    let ways = "ac ba ca da dc";
    let lobby = Lobby::new(&["a", "b", "c", GUEST], ways);
    for player in 'a'..='d' {
        assert_eq!(lobby.dialed(player), ways, "{player}");
    }
}

#[test]
fn a_guest_replaces_a_silent_trunk_within_a_second_and_a_half() {
    let mut lobby = Lobby::new(&["a", "b", "c"], "ba ca");
    lobby.ends.retain(|one, other| one.player != 'b' && other.player != 'b');
    assert_eq!(lobby.survey(), "");

    lobby.run(1_300);
    assert_eq!(lobby.survey(), "ac");
}

#[test]
fn a_replaced_trunk_is_closed_before_it_times_out() {
    let mut lobby = Lobby::new(&["a", "b"], "ba");
    lobby.ends.clear();
    lobby.run(2_000);

    assert_eq!(lobby.dialed('b'), "ba");
    assert_eq!(lobby.players[&'b'].trunks.trunks.len(), 1);
}

#[test]
fn another_player_relays_once_the_host_is_gone() {
    let mut lobby = Lobby::new(&["a", "b", "c", GUEST], "ba ca da bc dc");
    lobby.players.remove(&'a');
    lobby.run(1_200);
    assert_eq!(lobby.dialed('b'), "bc dc");
    assert_eq!(lobby.survey(), "cd");
}

#[test]
fn an_address_in_another_home_is_dialed_rarely_until_it_works() {
    let mut lobby = Lobby::new(&["a", "b"], "ba");
    lobby.run(20_000);
    let before = lobby.dials;
    lobby.run(30_000);
    assert_eq!(lobby.dials - before, 3);

    lobby.ways = "ab ba";
    lobby.run(10_100);
    assert_eq!(lobby.dialed('b'), "ab ba");
}

#[test]
fn a_refusal_only_shows_the_end_of_a_player_that_was_dialed_before() {
    let mut lobby = Lobby::new(&["a", "b", "c"], "ab ba ca");
    assert!(!lobby.players[&'a'].network.players.trusts_refusal(id('b')));

    lobby.players.retain(|player, _| *player == 'a');
    lobby.run(1_200);
    let players = &lobby.players[&'a'].network.players;
    assert!(players.trusts_refusal(id('b')) && !players.trusts_refusal(id('c')));
}

#[test]
fn a_link_only_dials_a_silent_player_that_was_dialed_before() {
    let mut lobby = Lobby::new(&["a", "b", "c"], "ab ba ca");
    lobby.players.retain(|player, _| *player == 'a');
    lobby.run(1_200);

    let network = &mut lobby.players.get_mut(&'a').unwrap().network;
    network.addresses.learn(&card("d members=bc"));
    assert_eq!(network.way_to(id('b')).unwrap(), "b");
    assert_eq!(network.way_to(id('c')).unwrap(), crate::address::NO_ADDRESS);
}

#[test]
fn a_guest_dials_a_busy_host_at_most_once_a_second() {
    // It is about to join, or has played.
    for ways in ["", "ba"] {
        let mut lobby = Lobby::new(&["a", "b"], ways);
        let host = lobby.players.remove(&'a').unwrap().network.card();
        let guest = lobby.players.get_mut(&'b').unwrap();
        guest.network.addresses.members_changed(&status(None).configuration);
        guest.network.addresses.learn(&host);
        guest.connect(host.id);

        lobby.run(10_000);
        let before = lobby.dials;
        lobby.run(30_000);
        assert!((10..=30).contains(&(lobby.dials - before)), "{}", lobby.dials - before);
    }
}

#[test]
fn a_player_dials_those_that_only_its_survey_has_found() {
    let mut lobby = Lobby::new(&["a", "b", "c"], "bc");
    lobby.players.get_mut(&'b').unwrap().network.own.record_visit(&card("c"), ms(0));
    assert_eq!(lobby.survey(), "c");

    lobby.run(500);
    assert_eq!(lobby.dialed('b'), "bc");
}

#[test]
fn a_player_learns_from_the_leader_of_one_that_is_two_relays_away() {
    let mut lobby = Lobby::new(&["a", "b", "c", GUEST], "ba ca dc");
    lobby.players.get_mut(&'d').unwrap().network.invited = vec!["c".into()];
    lobby.run(600);

    for (target, expected) in [('a', Some(id('d'))), ('c', None)] {
        let players = &lobby.players[&'b'].network.players;
        assert_eq!(players.hidden_without_way_to(id(target), id('a')).next(), expected);
    }
}

#[test]
fn no_tunnel_or_trunk_remains_after_its_use() {
    let mut lobby =
        Lobby::new(&["a", "b address=guest.invalid:0", "c address=guest.invalid:0"], "ba ca");
    assert_eq!(lobby.survey(), "ac");
    lobby.run(100);
    let trunks = &lobby.players[&'a'].trunks;
    assert!(trunks.relays.is_empty() && !trunks.trunks.iter().any(super::Trunk::has_tunnels));

    lobby.players.retain(|player, _| *player == 'a');
    lobby.run(6_100);
    assert!(lobby.players[&'a'].is_closed());
}

#[test]
fn an_invitation_lists_each_address_of_the_members_once() {
    let mut network = network("a address=guest.invalid:0");
    network.invited = vec!["x".into(), "0.0.0.0:7".into()];
    assert_eq!(network.addresses_of_lobby(), ["x"]);

    network.address = "a".into();
    network.further_addresses = vec!["y".into()];
    network.addresses.members_changed(&status(None).configuration);
    network.addresses.learn(&card("b members=abd"));
    network.addresses.learn(&card("c address=guest.invalid:0"));
    assert_eq!(network.addresses_of_lobby(), ["a", "y", "b"]);
}
