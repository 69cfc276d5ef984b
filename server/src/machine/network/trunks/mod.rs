//! Lets the players of a lobby reach each other, although most accept no connections.
//!
//! Each player keeps a *trunk*, one lasting connection, to each player that it can dial. Either end can open
//! *tunnels* in it: to the other end, or to a player with which the other end has a trunk. A tunnel is a
//! [`Socket`] like any other. So handshakes, surveys, the gate and streams work as if all players could dial each
//! other, and the window of a stream also bounds what a relay holds of it.
//!
//! Tunnels lead to processes, and not to addresses, since players in different homes may have the same one.
//!
//! | file | content |
//! |---|---|
//! | `frame.rs` | the frames of a trunk |
//! | `trunk.rs` | one trunk and its tunnels |
//! | `dialer.rs` | which addresses are dialed when |

mod dialer;
mod frame;
mod trunk;

use std::mem;
use std::time::Duration;

use hamok::internal::{SortedMap, SortedSet};

use self::dialer::{Answer, Dialer};
use self::trunk::{Arrival, MAX_TRUNKS, PING_INTERVAL, Trunk};
use super::handshake::Hello;
use super::players::Presence;
use super::shared::Network;
use super::sockets::{Socket, WantedTunnel};
use crate::machine::io::{Cause, Level};

#[derive(Default)]
pub(super) struct Trunks {
    /// The oldest is first.
    trunks: Vec<Trunk>,
    /// The pairs of tunnels between which this player relays.
    relays: Vec<[Socket; 2]>,
    dialer: Dialer,
    ping_at: Duration,
}

/// A tunnel that another player has opened to this one.
pub(super) struct Entrance {
    pub(super) socket: Socket,
    /// For the log.
    pub(super) from: String,
}

impl Trunks {
    /// Takes a connection whose introduction has asked for a trunk.
    pub(super) fn accept(&mut self, network: &mut Network, socket: Socket, hello: &Hello) {
        let mut trunk = Trunk::new(socket, hello.card.process(), None, network.context.now);
        trunk.is_old = hello.is_old_player;
        self.insert(network, trunk);
    }

    fn insert(&mut self, network: &mut Network, trunk: Trunk) {
        if trunk.process != network.own.profile.process
            && keeps_trunks(network)
            && self.trunks.len() < MAX_TRUNKS
        {
            self.trunks.push(trunk);
            network.context.step_again();
        }
    }

    /// Reads all trunks, and opens the missing ones. Returns the new tunnels that end here.
    pub(super) fn poll(&mut self, network: &mut Network) -> Vec<Entrance> {
        if !keeps_trunks(network) {
            return Vec::new();
        }

        for Answer { address, greeted } in self.dialer.take_answers(network) {
            let process = greeted.card.process();
            if !self.dialed().any(|trunk| trunk.process == process) {
                let now = network.context.now;
                self.insert(network, Trunk::new(greeted.socket, process, Some(address), now));
            }
        }

        let mut arrivals = Vec::new();
        let has_changed = self.read(network, &mut arrivals);
        if has_changed || network.players.get(network.own.profile.process).is_none() {
            self.update_players(network);
        }

        let is_ping_due = network.context.is_due(self.ping_at);
        if is_ping_due {
            self.ping_at = network.context.now + PING_INTERVAL;
            self.close_replaced();
            for trunk in &mut self.trunks {
                trunk.ping();
            }
        }
        network.context.wake_at(self.ping_at);

        if has_changed || is_ping_due {
            let responding = self.trunks.iter().filter(|trunk| trunk.responds);
            let connected = responding.filter_map(|trunk| trunk.dialed_at.as_deref()).collect();
            self.dialer.plan(network, &connected);
        }
        self.dialer.dial(network);

        let mut entrances = Vec::new();
        for arrival in arrivals {
            entrances.extend(self.on_arrival(network, arrival));
        }
        self.relay(network);
        entrances
    }

    /// Opens the tunnels that this step has asked for, and sends the bytes of all.
    pub(super) fn flush(&mut self, network: &mut Network) {
        let Network { context, sockets, .. } = network;
        for WantedTunnel { socket, process } in mem::take(&mut sockets.wanted_tunnels) {
            match self.way_to(process) {
                Some(trunk) => {
                    if trunk.process != process {
                        sockets.set_relayed(&socket);
                    }
                    trunk.open(socket, process);
                }
                None => {
                    sockets.on_closed(socket.id, Cause::Unreachable("no player reaches it".into()))
                }
            }
            context.step_again();
        }

        for trunk in &mut self.trunks {
            trunk.write(context, sockets);
        }
    }

    /// Returns whether the players may have changed.
    fn read(&mut self, network: &mut Network, arrivals: &mut Vec<Arrival>) -> bool {
        let Network { context, sockets, .. } = network;
        let mut has_changed = false;

        for mut trunk in mem::take(&mut self.trunks) {
            match trunk.read(context, sockets, arrivals) {
                Ok(()) => {
                    has_changed |= mem::take(&mut trunk.has_changed);
                    self.trunks.push(trunk);
                }
                Err(cause) => {
                    if let Some(Presence { id, .. }) = trunk.heard.get(&trunk.process) {
                        context.log(Level::Debug, format!("a trunk ended id={id} error={cause}"));
                    }
                    has_changed = true;
                    trunk.close(sockets, &cause);
                }
            }
        }
        has_changed
    }

    /// Derives who is present from the trunks, and tells each neighbour whom it reaches through this player.
    fn update_players(&mut self, network: &mut Network) {
        let mut present = SortedMap::new();
        let mut neighbours = SortedMap::new();
        for trunk in &self.trunks {
            if let Some(neighbour) = trunk.neighbour() {
                present.extend(trunk.heard.clone());
                neighbours.insert(neighbour.process, neighbour.clone());
            }
        }
        // What a process says about itself is the most recent.
        present.extend(neighbours.clone());
        let me = self.own_presence(network, &present, &neighbours);
        present.insert(me.process, me.clone());

        for presence in present.values() {
            if network.players.get(presence.process).is_none() && *presence != me {
                self.dialer.hurry(presence);
                network.on_player_appeared();
            }
        }
        network.players.set_present(present, |id| network.addresses.is_member(id));
        network.players.neighbours = neighbours.keys().copied().collect();

        for trunk in &mut self.trunks {
            let mut offered = SortedMap::from([(me.process, me.clone())]);
            if let Some(receiver) = trunk.neighbour() {
                for other in neighbours.values() {
                    if other.process != receiver.process && !other.is_next_to(receiver) {
                        offered.insert(other.process, other.clone());
                    }
                }
                if let Some(address) = &trunk.dialed_at {
                    network.players.on_reached(receiver, address);
                }
            }
            trunk.tell(offered);
        }
    }

    fn own_presence(
        &self,
        network: &Network,
        present: &SortedMap<u64, Presence>,
        neighbours: &SortedMap<u64, Presence>,
    ) -> Presence {
        let accepted = self.trunks.iter().filter(|trunk| trunk.dialed_at.is_none());
        let distant = present.values().filter(|other| !neighbours.contains_key(&other.process));

        Presence {
            process: network.own.profile.process,
            id: network.own.id,
            addresses: network.own_addresses().map(str::to_owned).collect(),
            dialed: self.dialed().filter_map(|trunk| Some(trunk.neighbour()?.process)).collect(),
            dialed_by: accepted.filter_map(|trunk| Some(trunk.neighbour()?.id)).collect(),
            distant: distant.map(|other| other.id).take(MAX_TRUNKS).collect(),
        }
    }

    /// Closes the trunks for which this player has opened a later one, once their streams have moved.
    fn close_replaced(&mut self) {
        let mut reached = SortedSet::new();
        for position in (0..self.trunks.len()).rev() {
            let trunk = &self.trunks[position];
            if trunk.dialed_at.is_none() {
                continue;
            }

            if reached.contains(&trunk.process) && !trunk.has_tunnels() {
                self.trunks.remove(position);
            } else if trunk.neighbour().is_some() {
                reached.insert(trunk.process);
            }
        }
    }

    /// Returns a tunnel that ends here. Continues any other one, or closes it.
    fn on_arrival(&mut self, network: &mut Network, arrival: Arrival) -> Option<Entrance> {
        let Arrival { socket, from, to } = arrival;
        if to == network.own.profile.process {
            let from = match network.players.get(from) {
                Some(neighbour) => format!("the trunk of {}", neighbour.id),
                None => "a trunk".to_owned(),
            };
            return Some(Entrance { socket, from });
        }

        // At most one player relays, so a tunnel cannot run in a circle.
        if let Some(trunk) = self.way_to(to).filter(|trunk| trunk.process == to) {
            let onward = network.sockets.new_tunnel();
            trunk.open(onward.clone(), to);
            self.relays.push([socket, onward]);
        }
        None
    }

    /// Passes on the bytes that have arrived for other players. If one tunnel of a pair ends, so does the other.
    fn relay(&mut self, network: &mut Network) {
        let Network { context, sockets, .. } = network;
        for [one, other] in &self.relays {
            for [from, to] in [[one, other], [other, one]] {
                let bytes = mem::take(sockets.input(from));
                sockets.send(context, to, |output| output.unsplit(bytes));
            }
        }

        self.relays.retain(|pair| pair.iter().all(|socket| sockets.check(socket).is_ok()));
    }

    /// Returns the latest trunk to a process, or else to a player that relays to it.
    fn way_to(&mut self, process: u64) -> Option<&mut Trunk> {
        let leading = self.trunks.iter_mut().filter(|trunk| trunk.leads_to(process));
        leading.max_by_key(|trunk| trunk.process == process)
    }

    /// Returns the responding trunks that this player has opened.
    fn dialed(&self) -> impl Iterator<Item = &Trunk> {
        self.trunks.iter().filter(|trunk| trunk.responds && trunk.dialed_at.is_some())
    }
}

/// The id of a player is only final once it runs.
fn keeps_trunks(network: &Network) -> bool {
    network.own.profile.is_in_lobby() && network.own.profile.is_running
}

#[cfg(test)]
mod tests;
