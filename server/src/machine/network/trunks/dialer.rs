//! Dials each address at which a player may run to which this one has not opened a trunk.

use std::time::Duration;

use hamok::internal::{SortedMap, SortedSet};

use crate::address::{NO_ADDRESS, is_private};
use crate::machine::network::dialing::{Dial, Greeted, take_ready};
use crate::machine::network::players::Presence;
use crate::machine::network::routes::ATTEMPT_DELAY;
use crate::machine::network::shared::Network;

#[derive(Default)]
pub(super) struct Dialer {
    calls: SortedMap<String, Call>,
}

/// The dials to one address. They overlap, since the system repeats a lost first packet only after a second.
#[derive(Default)]
struct Call {
    dials: Vec<Dial>,
    /// When the last dial began.
    dialed_at: Option<Duration>,
    /// The time from then until the next one. It doubles with each dial.
    pause: Duration,
    /// `None` if no trunk is needed there.
    max_pause: Option<Duration>,
}

/// A connection that the other side has accepted as a trunk.
pub(super) struct Answer {
    pub(super) address: String,
    pub(super) greeted: Greeted,
}

/// The longest pause for an address at which a member was reached before.
const LOST_PAUSE: Duration = Duration::from_millis(500);
/// The same for all other addresses, while no other player responds.
const ALONE_PAUSE: Duration = Duration::from_secs(2);
/// The same otherwise. Most such addresses are those of other homes, and never lead to a player.
const LONG_PAUSE: Duration = Duration::from_secs(10);
/// Each dial without a result adds this much to the shortest pause, or the longest pause if that is less.
const OVERLAP_PAUSE: Duration = Duration::from_secs(1);

impl Dialer {
    /// Chooses the addresses. `connected` are those at which a trunk responds.
    pub(super) fn plan(&mut self, network: &Network, connected: &SortedSet<&str>) {
        for call in self.calls.values_mut() {
            call.max_pause = None;
        }
        for (address, max_pause) in wanted(network) {
            let is_own = network.own_addresses().any(|own| own == address);
            if address != NO_ADDRESS && !is_own && !connected.contains(address) {
                self.calls.entry(address.to_owned()).or_default().max_pause = Some(max_pause);
            }
        }

        // A call remains for a moment, so that a trunk that ends at once is not opened again without a pause.
        let is_recent = |at: Duration| network.context.now < at + LOST_PAUSE;
        self.calls
            .retain(|_, call| call.max_pause.is_some() || call.dialed_at.is_some_and(is_recent));
    }

    /// Dials a player that has just appeared without further delay.
    pub(super) fn hurry(&mut self, presence: &Presence) {
        for address in &presence.addresses {
            if let Some(call) = self.calls.get_mut(address) {
                call.pause = Duration::ZERO;
                call.dialed_at = None;
            }
        }
    }

    /// Returns the dials that have succeeded.
    pub(super) fn take_answers(&mut self, network: &mut Network) -> Vec<Answer> {
        let mut answers = Vec::new();
        for (address, call) in self.calls.iter_mut() {
            while let Some((_, result)) = take_ready(&mut call.dials, |dial| dial.poll(network)) {
                // Surveys report the failures.
                if let Ok(greeted) = result
                    && greeted.card.is_in_lobby()
                    && greeted.card.is_running()
                {
                    call.dials.clear();
                    answers.push(Answer { address: address.clone(), greeted });
                }
            }
        }
        answers
    }

    /// Begins the dials that are due.
    pub(super) fn dial(&mut self, network: &mut Network) {
        for (address, call) in self.calls.iter_mut() {
            let Some(max_pause) = call.max_pause else { continue };
            // A host that does not reply may be busy with handshakes, and further ones would only delay them all.
            let least = max_pause.min(OVERLAP_PAUSE) * call.dials.len() as u32;
            let pause = call.pause.min(max_pause).max(least);

            let due = call.dialed_at.map_or(Duration::ZERO, |at| at + pause);
            if network.context.is_due(due) {
                call.dials.push(Dial::trunk(network, address));
                call.dialed_at = Some(network.context.now);
                call.pause = (2 * call.pause).clamp(ATTEMPT_DELAY, LONG_PAUSE);
            }
        }
    }
}

/// Returns the addresses of the players that this one has not dialed, each with its longest pause.
fn wanted(network: &Network) -> SortedMap<&str, Duration> {
    let Network { players, addresses, own, .. } = network;
    let is_alone = players.present().count() <= 1;
    let pause = if is_alone { ALONE_PAUSE } else { LONG_PAUSE };
    let mut wanted = SortedMap::new();

    let seeks_lobby = own.profile.group.is_none() && !own.survey.cards().any(|card| card.has_group);
    for address in &network.invited {
        let is_of_member = addresses.members().any(|(_, known)| known == address);
        let is_of_other = players.present().any(|other| other.addresses.contains(address));
        // Another newcomer may have the same private address in its home as a member has in this one.
        let is_ambiguous = seeks_lobby && is_private(address);
        if !is_of_member && (!is_of_other || is_ambiguous) {
            wanted.insert(address.as_str(), pause);
        }
    }

    // The players of the invitation may have left since they named the others.
    wanted.extend(players.surveyed.iter().map(|address| (address.as_str(), pause)));

    let is_dialed = |id| id == own.id || players.has_dialed(own.id, id);
    for other in players.present().filter(|other| !is_dialed(other.id)) {
        wanted.extend(other.addresses.iter().map(|address| (address.as_str(), pause)));
    }

    for (id, address) in addresses.members() {
        if is_dialed(id) {
            continue;
        }
        for address in players.addresses(id, address) {
            wanted.entry(address).or_insert(pause);
        }
        // Messages may already go there, and the replies need a trunk.
        if let Some(address) = players.formerly_at(id, address) {
            wanted.entry(address).or_insert(pause);
        }
        if let Some(address) = players.reached_at(id, address) {
            wanted.insert(address, LOST_PAUSE);
        }
    }
    wanted
}
