//! Players without disks on a network with routers. The simulator's evenings add disks, delays and faults.
//!
//! The address of a player is `HOME.NUMBER`. All can connect to the host and to the home `open`. Only the players of
//! any other home can connect to it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use std::time::Duration;

use hamok::operating::{Membership, Problem};
use hamok::{Failure, NodeId};

use crate::address::NO_ADDRESS;
use crate::{Access, Cause, Connection, Handle, Input, Output, Pending, Server, Settings};

#[derive(Default)]
pub(crate) struct Party {
    players: Vec<Player>,
    milliseconds: Arc<AtomicU64>,
    /// The other end of each connection.
    ends: BTreeMap<(usize, Connection), (usize, Connection)>,
    accepted: u64,
    /// The players whose own link is down.
    offline: BTreeSet<usize>,
    /// How long bytes and closings take to arrive.
    pub(crate) latency: Duration,
    in_transit: VecDeque<InTransit>,
    /// The milliseconds between the steps of the slow players.
    pub(crate) frames: BTreeMap<usize, u128>,
}

struct InTransit {
    due: Duration,
    player: usize,
    input: Input,
}

struct Player {
    home: &'static str,
    /// `None` once it has crashed.
    server: Option<Server>,
    handle: Option<Handle>,
    inputs: Vec<Input>,
    sent_bytes: usize,
}

/// The home of a player without an address.
pub(crate) const GUEST: &str = "";

impl Party {
    /// Returns a lobby of ready players in these homes. The first one hosts it.
    pub(crate) fn new(homes: &[&'static str]) -> Self {
        let mut party = Self::default();
        for home in homes {
            let player = party.start(home, |_| {});
            party.ready(player).expect("it is admitted");
        }
        party.run_for(1);
        party
    }

    /// Starts the host, or a player with the invitation of the host.
    pub(crate) fn start(
        &mut self,
        home: &'static str,
        change: impl FnOnce(&mut Settings),
    ) -> usize {
        let player = self.add(home, change);
        self.wait(|party| party.players[player].handle.is_some());
        player
    }

    /// Does the same without waiting for its handle.
    pub(crate) fn add(&mut self, home: &'static str, change: impl FnOnce(&mut Settings)) -> usize {
        let number = self.players.len();
        let mut settings = Settings::new(address(home, number));
        settings.is_in_memory = true;
        if number == 0 {
            settings.host();
        } else {
            settings.join(self.node(0).invitation().expect("it is a lobby"));
        }
        change(&mut settings);

        let player = self.new_player(home, settings, number as u8);
        self.players.push(player);
        number
    }

    /// Starts a player that has crashed at its former address, with its ticket and without its data.
    pub(crate) fn restart(&mut self, player: usize, change: impl FnOnce(&mut Settings)) {
        let home = self.players[player].home;
        let mut settings = Settings::new(address(home, player));
        settings.is_in_memory = true;
        settings.join(self.node(player).invitation().expect("it is a lobby"));
        settings.ticket = self.node(player).ticket();
        change(&mut settings);

        self.change_address(player);
        self.players[player] = self.new_player(home, settings, !(player as u8));
        self.wait(|party| party.players[player].handle.is_some());
    }

    fn new_player(&self, home: &'static str, settings: Settings, seed: u8) -> Player {
        let milliseconds = Arc::clone(&self.milliseconds);
        let clock = Arc::new(move || Duration::from_millis(milliseconds.load(Ordering::Relaxed)));
        let server = Server::new(settings, [seed; 32], clock, Waker::noop().clone());
        let server = Some(server.expect("the settings are valid"));
        Player { home, server, handle: None, inputs: Vec::new(), sent_bytes: 0 }
    }

    /// Makes a player that has not run yet send the features of release 0.1.6, and accept those.
    pub(crate) fn make_old(&mut self, player: usize) {
        let server = self.players[player].server.as_mut().expect("it runs");
        server.machine.endpoint.network.player_features = 1 << 3;
    }

    pub(crate) fn crash(&mut self, player: usize) {
        self.players[player].server = None;
    }

    /// Makes no step for a player while this happens.
    pub(crate) fn without(&mut self, player: usize, happen: impl FnOnce(&mut Self)) {
        let server = self.players[player].server.take();
        happen(self);
        self.players[player].server = server;
    }

    /// Lets the connections of a player go silent. It can open new ones.
    pub(crate) fn change_address(&mut self, player: usize) {
        self.ends.retain(|(one, _), (other, _)| *one != player && *other != player);
    }

    /// Takes the links of exactly these players down.
    pub(crate) fn set_offline(&mut self, players: &[usize]) {
        self.offline = players.iter().copied().collect();
        for player in players {
            self.change_address(*player);
        }
    }

    pub(crate) fn has_started(&self, player: usize) -> bool {
        self.players[player].handle.is_some()
    }

    pub(crate) fn node(&self, player: usize) -> Handle {
        self.players[player].handle.clone().expect("it has started")
    }

    pub(crate) fn server(&self, player: usize) -> &Server {
        self.players[player].server.as_ref().expect("it runs")
    }

    pub(crate) fn id(&self, player: usize) -> NodeId {
        self.node(player).status().identity.peer.id
    }

    pub(crate) fn votes(&self, player: usize) -> bool {
        self.node(player).status().membership == Membership::Voter
    }

    pub(crate) fn sent_bytes(&self, player: usize) -> usize {
        self.players[player].sent_bytes
    }

    pub(crate) fn now(&self) -> Duration {
        Duration::from_millis(self.milliseconds.load(Ordering::Relaxed))
    }

    pub(crate) fn ready(&mut self, player: usize) -> Result<(), Failure> {
        self.call(player, |node| async move { node.ready().await })
    }

    pub(crate) fn leave_at_once(&mut self, players: &[usize]) -> Vec<Result<(), Failure>> {
        self.call_all(players, |node| async move { node.leave().await })
    }

    /// Lets the node of a player leave, without the checks of its server.
    pub(crate) fn request_removal(&mut self, player: usize) -> Result<(), Failure> {
        self.call(player, |node| async move { node.call(hamok::operating::leave()).await })
    }

    /// Returns the problem with which `ready` fails.
    pub(crate) fn refusal(&mut self, player: usize) -> Problem {
        let Err(Failure::Problem(problem)) = self.ready(player) else { panic!("no refusal") };
        *problem
    }

    pub(crate) fn call<F: Future + Send + 'static>(
        &mut self,
        player: usize,
        call: impl Fn(Handle) -> F,
    ) -> F::Output
    where
        F::Output: Send,
    {
        self.call_all(&[player], call).remove(0)
    }

    /// Makes a call on several players at once.
    pub(crate) fn call_all<F: Future + Send + 'static>(
        &mut self,
        players: &[usize],
        call: impl Fn(Handle) -> F,
    ) -> Vec<F::Output>
    where
        F::Output: Send,
    {
        let mut calls =
            Vec::from_iter(players.iter().map(|player| Pending::new(call(self.node(*player)))));
        let mut results = BTreeMap::new();
        self.wait(|_| {
            for (position, call) in calls.iter_mut().enumerate() {
                results.extend(call.try_take().map(|result| (position, result)));
            }
            results.len() == players.len()
        });
        results.into_values().collect()
    }

    /// Lets time pass without a step.
    pub(crate) fn pause(&self, seconds: u64) {
        self.milliseconds.fetch_add(1_000 * seconds, Ordering::Relaxed);
    }

    pub(crate) fn run_for(&mut self, seconds: u64) {
        let end = self.now() + Duration::from_secs(seconds);
        self.wait(|party| party.now() >= end);
    }

    pub(crate) fn wait(&mut self, mut is_done: impl FnMut(&Self) -> bool) {
        let deadline = self.now() + Duration::from_secs(40);
        while !is_done(self) {
            let problems = (0..self.players.len()).map(|player| self.node(player).status().problem);
            assert!(self.now() < deadline, "timeout: {:?}", Vec::from_iter(problems));

            self.milliseconds.fetch_add(25, Ordering::Relaxed);
            while self.in_transit.front().is_some_and(|first| first.due <= self.now()) {
                let InTransit { player, input, .. } =
                    self.in_transit.pop_front().expect("it is due");
                self.pass(player, input);
            }

            for number in 0..self.players.len() {
                if self
                    .frames
                    .get(&number)
                    .is_some_and(|frame| !self.now().as_millis().is_multiple_of(*frame))
                {
                    continue;
                }
                let Player { server: Some(server), inputs, .. } = &mut self.players[number] else {
                    continue;
                };
                let mut outputs = Vec::new();
                server.step(inputs, &mut outputs);
                for output in outputs {
                    self.carry_out(number, output);
                }
            }
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn carry_out(&mut self, player: usize, output: Output) {
        match output {
            Output::Started(handle) => self.players[player].handle = Some(handle),
            Output::Resolve(lookup, address) => {
                self.pass(player, Input::Resolved(lookup, Ok(vec![address])))
            }
            Output::Connect { connection, target, .. } => self.connect(player, connection, &target),
            Output::Send(connection, bytes) => {
                self.players[player].sent_bytes += bytes.len();
                self.pass(player, Input::Sent(connection, bytes.len()));
                if let Some(&(peer, end)) = self.ends.get(&(player, connection)) {
                    self.transmit(peer, Input::Received(end, bytes));
                }
            }
            Output::Close(connection) => {
                if let Some(&(peer, end)) = self.ends.get(&(player, connection)) {
                    self.transmit(peer, Input::Closed(end, Cause::Unreachable("closed".into())));
                }
            }
            _ => {}
        }
    }

    /// The address `stranger` has another key, and `192.168.1.NUMBER:7` is in the home `open`. A router drops what
    /// it does not forward.
    fn connect(&mut self, player: usize, connection: Connection, target: &str) {
        let target = target.trim_end_matches(":7").replace("192.168.1", "open");
        let Some((home, number)) = target.split_once('.') else {
            let cause = Cause::Incompatible("it has another key".into());
            return self.pass(player, Input::Closed(connection, cause));
        };
        if target == NO_ADDRESS
            || number != "0" && home != "open" && home != self.players[player].home
        {
            return;
        }

        let peer: usize = number.parse().expect("it is a number");
        if self.offline.contains(&player) || self.offline.contains(&peer) {
            return;
        }

        let accepted = Connection::accepted(self.accepted);
        self.accepted += 1;
        self.ends.insert((player, connection), (peer, accepted));
        self.ends.insert((peer, accepted), (player, connection));
        self.pass(peer, Input::Accepted(accepted, player.to_string()));
        self.pass(peer, Input::Opened(accepted, Access::Member));
        self.pass(player, Input::Opened(connection, Access::Member));
    }

    fn transmit(&mut self, player: usize, input: Input) {
        if self.latency.is_zero() {
            self.pass(player, input);
        } else {
            self.in_transit.push_back(InTransit { due: self.now() + self.latency, player, input });
        }
    }

    fn pass(&mut self, player: usize, input: Input) {
        self.players[player].inputs.push(input);
    }
}

fn address(home: &str, player: usize) -> String {
    if home == GUEST { NO_ADDRESS.into() } else { format!("{home}.{player}") }
}
