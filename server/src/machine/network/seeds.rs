//! Asks the seeds and the members who they are.

use std::mem;
use std::time::Duration;

use hamok::NodeId;
use hamok::internal::SortedSet;

use super::dialing::{Attempt, Dial, Greeted, take_ready};
use super::handshake::{HandshakeError, Purpose};
use super::players::Presence;
use super::shared::Network;
use super::sockets::{Query, Sought, tunnel_to};
use crate::address::NO_ADDRESS;
use crate::machine::identity::card::Card;
use crate::machine::identity::survey::{Failure, Reason, Survey};
use crate::machine::lobby;

/// How a server finds the others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seeds {
    pub(crate) addresses: Vec<String>,
    pub(crate) max_servers: Option<usize>,
    /// Whether the server listens at another address than it advertises, which may lead elsewhere.
    pub(crate) is_forwarded: bool,
}

/// A survey in progress. It asks the seeds, the members, recent visitors, and the servers that those name.
pub(crate) struct Round {
    me: Card,
    begun: Duration,
    asked: SortedSet<String>,
    lookups: Vec<PendingLookup>,
    questions: Vec<Question>,
    /// The players that were present at the start, and those that have not replied through their tunnels yet.
    players: Vec<Presence>,
    tunnels: Vec<Tunnel>,
    survey: Survey,
}

struct PendingLookup {
    address: String,
    query: Query,
}

struct Question {
    address: String,
    attempt: Attempt,
    turn: Turn,
}

struct Tunnel {
    player: Presence,
    attempt: Attempt,
}

/// Whether to connect again if the address may be that of a load balancer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    MayRepeat,
    Last,
}

/// Asks only the members, and causes no further connections.
pub(crate) struct Probes {
    dials: Vec<Dial>,
    pub(crate) replies: Vec<Card>,
}

/// The time for replies. It exceeds the time in which a member looks for a rival.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The time for replies without which a server cannot continue anyway.
const LONG_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for replies in a lobby. It allows for three round trips of an election timeout.
const LOBBY_TIMEOUT: Duration = Duration::from_secs(3);
/// Many networks drop the packets that a server sends to its own public address.
const OWN_TIMEOUT: Duration = Duration::from_millis(500);
/// The number of further connections to an address that may lead to several servers.
const SAMPLES: usize = 6;
/// The most addresses in a survey, and the most targets of each.
const MAX_ADDRESSES: usize = 256;

impl Round {
    pub(crate) fn new(network: &mut Network, seeds: &Seeds) -> Self {
        Self::reusing(network, seeds, &[])
    }

    /// Begins a survey in which the `earlier` reply of a player counts again, if a relay still leads to its process.
    pub(super) fn reusing(network: &mut Network, seeds: &Seeds, earlier: &[Card]) -> Self {
        let me = network.card();
        let mut round = Self {
            me: me.clone(),
            begun: network.context.now,
            asked: SortedSet::new(),
            lookups: Vec::new(),
            questions: Vec::new(),
            players: Vec::new(),
            tunnels: Vec::new(),
            survey: Survey { seeds: seeds.addresses.clone(), ..Survey::default() },
        };

        round.ask_players(network, earlier);
        // The address of a player need not lead to it.
        if seeds.is_forwarded && !me.is_in_lobby() {
            round.ask(network, &me.address);
        } else {
            round.asked.insert(me.address.clone());
            round.survey.own.insert(me.address.clone());
        }
        for seed in &seeds.addresses {
            round.ask_unless_present(network, seed);
        }
        round.follow(network, &me);
        round
    }

    pub(crate) fn poll(&mut self, network: &mut Network) -> Option<Survey> {
        self.poll_tunnels(network);
        while let Some((lookup, result)) =
            take_ready(&mut self.lookups, |lookup| network.sockets.take_targets(&lookup.query))
        {
            self.survey.targets.insert(lookup.address.clone(), result.as_ref().map_or(0, Vec::len));
            match result {
                Ok(targets) => {
                    // A load balancer has at most one address for each version of IP.
                    let turn = if targets.len() <= 2 { Turn::MayRepeat } else { Turn::Last };
                    for target in targets.iter().take(MAX_ADDRESSES) {
                        self.dial(network, &lookup.address, target, turn);
                    }
                }
                Err(cause) => self.on_failure(lookup.address, &cause.into()),
            }
        }

        while let Some((question, result)) =
            take_ready(&mut self.questions, |question| question.attempt.poll(network))
        {
            match result {
                Ok(greeted) => {
                    self.survey.round_trips.insert(greeted.card.id, greeted.round_trip);
                    self.on_reply(network, question, greeted.card);
                }
                Err(error) => self.on_failure(question.address, &error),
            }
        }

        let is_complete =
            self.lookups.is_empty() && self.questions.is_empty() && self.tunnels.is_empty();
        if !is_complete
            && !self.lets_player_start()
            && !network.context.is_due(self.begun + self.limit())
        {
            return None;
        }

        let Network { players, .. } = network;
        players.surveyed.clear();
        for reply in &self.survey.replies {
            if reply.card.is_in_lobby() && !players.contains(reply.card.id) {
                players.surveyed.extend(reply.at.iter().cloned());
            }
        }

        self.survey.displaced = self.displaced_members(network);
        self.survey.visitors = network.own.visitors(network.context.now).cloned().collect();
        Some(mem::take(&mut self.survey))
    }

    /// See [`Survey::displaced`]. A private address means one computer if the same player dials it twice.
    fn displaced_members(&self, Network { players, .. }: &Network) -> SortedSet<NodeId> {
        let newcomers = self.survey.cards().filter(|card| !card.has_group);
        let places: Vec<&str> =
            newcomers.filter_map(|card| players.reached_at(card.id, &card.address)).collect();

        let mut displaced = SortedSet::new();
        for (id, address) in &self.me.members {
            if players.reached_at(*id, address).is_some_and(|place| places.contains(&place)) {
                displaced.insert(*id);
            }
        }
        displaced
    }

    /// Asks each player to which a trunk leads.
    fn ask_players(&mut self, network: &mut Network, earlier: &[Card]) {
        let others = network.players.present().filter(|other| other.process != self.me.process());
        self.players = others.cloned().collect();

        for player in &self.players {
            if !network.players.neighbours.contains(&player.process)
                && let Some(card) = earlier.iter().find(|it| it.process() == player.process)
            {
                for address in &player.addresses {
                    self.survey.record(address.clone(), card.clone());
                }
                continue;
            }

            let way = tunnel_to(player.process);
            let deadline = network.context.now + LONG_TIMEOUT;
            let attempt = Attempt::new(network, &way, way.clone(), Purpose::Search, deadline);
            self.tunnels.push(Tunnel { player: player.clone(), attempt });
        }
    }

    fn poll_tunnels(&mut self, network: &mut Network) {
        while let Some((Tunnel { player, .. }, result)) =
            take_ready(&mut self.tunnels, |tunnel| tunnel.attempt.poll(network))
        {
            let Ok(Greeted { card, round_trip, .. }) = result else {
                // A player closes its trunks when it recovers, but keeps listening.
                for address in &player.addresses {
                    self.ask(network, address);
                }
                continue;
            };

            self.survey.round_trips.insert(card.id, round_trip);
            if !card.is_foreign_to(&self.me) {
                self.follow(network, &card);
            }
            for address in player.addresses {
                self.survey.record(address, card.clone());
            }
        }
    }

    /// Most invitations have an address that is silent, such as the private one of the host.
    fn lets_player_start(&self) -> bool {
        if self.me.is_running() || !self.me.is_in_lobby() {
            return false;
        }

        let unresolved = self.lookups.iter().map(|lookup| lookup.address.as_str());
        let unanswered = self.questions.iter().map(|question| question.address.as_str());
        lobby::may_ignore(&self.me, &self.survey, &unresolved.chain(unanswered).collect())
    }

    fn limit(&self) -> Duration {
        if self.me.is_running() && self.me.is_in_lobby() {
            return LOBBY_TIMEOUT;
        }

        let is_blocked = self.me.is_running()
            && !self.me.profile.has_leader
            && self.survey.silent_seeds(&self.me).any(|seed| self.survey.reason(seed).is_none())
            && !self.survey.cards().any(|card| card.has_group);
        if is_blocked { LONG_TIMEOUT } else { TIMEOUT }
    }

    fn on_failure(&mut self, address: String, error: &HandshakeError) {
        // Another target of the same name must not hide an old server, which may have a group.
        if self.survey.reason(&address) == Some(Reason::OldRelease) {
            return;
        }
        let failure = Failure { reason: error.reason(), text: error.to_string() };
        self.survey.failures.insert(address, failure);
    }

    fn on_reply(&mut self, network: &mut Network, question: Question, card: Card) {
        let Question { address, attempt: Attempt { target, .. }, turn } = question;
        let is_seed = self.survey.seeds.contains(&address);
        let is_indirect =
            is_seed && !card.is_in_lobby() && card.address != address && card.address != target;
        let is_claimed = address == self.me.address && !self.me.is_running();
        if turn == Turn::MayRepeat && (is_indirect || is_claimed) {
            for _ in 0..SAMPLES {
                self.dial(network, &address, &target, Turn::Last);
            }
        }

        if card.is_same_process(&self.me) {
            self.survey.own.insert(address);
            return;
        }

        let is_related = is_seed || card.has_seeds_of(&self.me) || card.is_in_group_of(&self.me);
        if is_related && !card.is_foreign_to(&self.me) {
            self.follow(network, &card);
        }
        self.survey.record(address, card);
    }

    /// Asks the servers that a card names.
    fn follow(&mut self, network: &mut Network, card: &Card) {
        for (id, address) in &card.members {
            if !self.players.iter().any(|player| player.id == *id) {
                let way = network.players.reached_at(*id, address).unwrap_or(address).to_owned();
                self.ask(network, &way);
            }
        }
        for address in &card.profile.contacts {
            self.ask_unless_present(network, address);
        }
    }

    fn ask_unless_present(&mut self, network: &mut Network, address: &String) {
        if !self.players.iter().any(|player| player.addresses.contains(address)) {
            self.ask(network, address);
        }
    }

    fn ask(&mut self, network: &mut Network, address: &String) {
        let is_omitted = address == NO_ADDRESS
            || network.further_addresses.contains(address)
            || network.bypass.unsurveyed.contains(address)
            || self.asked.len() >= MAX_ADDRESSES;
        if is_omitted || self.asked.contains(address) {
            return;
        }

        self.asked.insert(address.clone());
        let sought =
            if self.survey.seeds.contains(address) { Sought::Seed } else { Sought::Server };
        let query = network.sockets.resolve(&mut network.context, address, sought);
        self.lookups.push(PendingLookup { address: address.clone(), query });
    }

    fn dial(&mut self, network: &mut Network, address: &str, target: &str, turn: Turn) {
        let limit = if address == self.me.address { OWN_TIMEOUT } else { LONG_TIMEOUT };
        let deadline = network.context.now + limit;
        let attempt = Attempt::new(network, address, target.to_owned(), Purpose::Search, deadline);
        self.questions.push(Question { address: address.to_owned(), attempt, turn });
    }
}

impl Probes {
    pub(crate) fn new(network: &mut Network) -> Self {
        let me = network.card();
        let mut dials = Vec::new();
        for (id, _) in &me.members {
            if *id != me.id
                && let Some(way) = network.way_to(*id)
            {
                dials.push(Dial::probe(network, &way, 2 * TIMEOUT));
            }
        }

        Self { dials, replies: Vec::new() }
    }

    pub(crate) fn poll(&mut self, network: &mut Network) {
        while let Some((_, result)) = take_ready(&mut self.dials, |dial| dial.poll(network)) {
            if let Ok(greeted) = result {
                self.replies.push(greeted.card);
            }
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.dials.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::io::Output;
    use crate::machine::network::testing::Adapter;

    fn names(count: usize) -> Vec<String> {
        (0..count).map(|number| format!("host{number}")).collect()
    }

    fn begin(seeds: usize) -> (Round, Network) {
        let mut network = Network::new("a".into(), "hamok".into(), [0; 32]);
        (Round::new(&mut network, &Seeds { addresses: names(seeds), ..Seeds::default() }), network)
    }

    #[test]
    fn a_survey_omits_the_addresses_above_the_limit() {
        // The address of this server counts, and needs no lookup.
        let most = MAX_ADDRESSES - 1;
        for (seeds, expected) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let outputs = begin(seeds).1.context.outputs;
            assert_eq!(
                outputs.iter().filter(|output| matches!(output, Output::Resolve(..))).count(),
                expected
            );
        }
    }

    #[test]
    fn a_survey_omits_the_targets_above_the_limit() {
        let most = MAX_ADDRESSES;
        for (targets, expected) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let (mut round, mut network) = begin(1);
            let Some(Output::Resolve(lookup, _)) = network.context.outputs.pop() else {
                panic!("no lookup")
            };
            network.sockets.on_resolved(lookup, Ok(names(targets)));
            round.poll(&mut network);
            let dials = network
                .context
                .outputs
                .iter()
                .filter(|output| matches!(output, Output::Connect { .. }));
            assert_eq!(dials.count(), expected);
        }
    }

    #[test]
    fn another_target_of_a_name_does_not_hide_an_old_server() {
        let (mut round, _) = begin(1);
        round.on_failure("host0".into(), &HandshakeError::OldServer);
        round.on_failure("host0".into(), &HandshakeError::NotOpened);
        assert!(round.survey.reason("host0") == Some(Reason::OldRelease));
    }

    fn survey(adapter: &mut Adapter, seeds: &str) {
        let addresses = seeds.chars().map(String::from).collect();
        let seeds = Seeds { addresses, max_servers: None, is_forwarded: true };
        let mut round = Round::new(&mut adapter.network, &seeds);
        adapter.run(9_000, |network| round.poll(network)).expect("it ends");
    }

    #[test]
    fn a_survey_waits_longer_for_a_seed_without_which_the_server_cannot_continue() {
        for (me, hosts, end) in [
            ("a", "a, b, c", 0),
            ("a", "b, c", 500),
            ("a", "b", 5_000),
            ("a starting", "b", 1_500),
            ("a led", "b", 1_500),
            ("a", "b group=1", 1_500),
            ("a", "b contacts=d, c: closed", 1_500),
            ("a lobby=1", "b", 3_000),
            ("a lobby=1 starting", "b", 1_500),
        ] {
            let mut adapter = Adapter::new(me, hosts);
            survey(&mut adapter, "bc");
            assert_eq!(adapter.now(), end, "{me}: {hosts}");
        }
    }

    #[test]
    fn a_survey_follows_related_servers_and_samples_a_possible_load_balancer() {
        for (me, name, hosts, expected) in [
            ("a", "b", "a, b members=c contacts=d", "abcd"),
            ("a", "b", "b contacts=c, c: x contacts=d", "abc"),
            ("a seeds=n", "b", "b contacts=c, c seeds=n contacts=d", "abcd"),
            ("a group=1", "b", "b contacts=c, c group=1 contacts=d", "abcd"),
            ("a group=1", "b", "b group=2 contacts=c", "ab"),
            ("a", "xy", "x: b", "axyxxxxxx"),
            ("a", "xyz", "x: b", "axyz"),
            ("a", "x", "x: b address=n", "ax"),
            ("a starting", "b", "a, b", "abaaaaaa"),
        ] {
            let mut adapter = Adapter { name: Some(name), ..Adapter::new(me, hosts) };
            survey(&mut adapter, "n");
            assert_eq!(adapter.dials.concat().replace("@0", ""), expected, "{me}: {hosts}");
        }
    }
}
