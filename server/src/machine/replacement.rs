//! Replaces the node of a running server: in the recovery of a lobby, and if its group never began.

use std::mem;

use hamok::{Membership, Node};

use super::io::{Level, Output};
use super::lifecycle::{Lifecycle, Phase};
use super::lobby::{Recovery, Verdict};
use super::network::{Addresses, Network};
use super::running::Running;
use super::slot::Slot;
use super::start::{Claim, Contents};
use crate::address::NO_ADDRESS;
use crate::error::Error;
use crate::lobby::LobbyPhase;
use crate::settings::Settings;

impl<S: Slot> Lifecycle<S> {
    /// Carries out or refuses a recovery, if the program wants one and a survey has just decided.
    pub(super) fn answer_recovery(&mut self) -> Result<(), Error> {
        let running = self.running.as_mut().expect("a node runs in this phase");
        let verdict = mem::replace(&mut running.watch.verdict, Verdict::Undecided);
        if verdict == Verdict::Recover(Recovery::Join) && self.follows_recovery() {
            self.wants_recovery = true;
        }
        if !self.wants_recovery {
            return Ok(());
        }

        match verdict {
            Verdict::Undecided => {}
            Verdict::Recover(recovery) => {
                self.wants_recovery = false;
                self.recover(recovery)?;
            }
            Verdict::Refuse(error) => {
                self.wants_recovery = false;
                self.endpoint.network.context.outputs.push(Output::RecoveryRefused(error));
            }
        }
        Ok(())
    }

    /// Whether the player joins a recovered lobby without a call. The former group may still need a voter.
    fn follows_recovery(&self) -> bool {
        self.settings.follows_recovery
            && self.stops_at.is_none()
            && self.lobby().is_some_and(|lobby| lobby.status.phase == LobbyPhase::Superseded)
            && self.slot.status().membership != Membership::Voter
    }

    /// Ends the node of a lobby, and claims the seat for another one. Its first write replaces the log.
    fn recover(&mut self, recovery: Recovery) -> Result<(), Error> {
        let Self { running, slot, endpoint, storage, settings, .. } = self;
        let running = running.as_mut().expect("a node runs in this phase");

        let mut contents = Contents { id: Some(endpoint.network.own.id), ..Contents::default() };
        if recovery == Recovery::Found {
            let stored = slot.node().stored();
            let recovered = Node::recover_lobby(stored)
                .map_err(|error| Error::Restore { path: storage.path.clone(), error })?;
            contents.log = Some(Ok(Box::new(recovered)));
        }

        running.stop(&mut endpoint.network.context);
        endpoint.close();
        let network = &mut endpoint.network;
        network.context.outputs.push(Output::Recovering);
        let text = match recovery {
            Recovery::Found => "founding a new group with the data of this player",
            Recovery::Join => "discarding the data of this player, to join the recovered lobby",
        };
        network.context.log(Level::Warn, text.into());

        add_former_members_to_seeds(network, settings);
        if let Some(lobby) = &mut settings.lobby {
            lobby.is_new = false;
        }
        let config = running.config.clone();
        settings.configure(move |new| *new = config);

        self.phase = Phase::Claiming(Box::new(Claim::new(network, storage, settings, contents)?));
        network.context.step_again();
        Ok(())
    }

    /// Replaces the node of a group that never began by a new incarnation, whose first write replaces the log.
    ///
    /// The node has applied nothing. So the program keeps its handles and its pending requests, unlike in a recovery.
    pub(super) fn give_up_abandoned_group(&mut self) -> Result<(), Error> {
        let Self { running, slot, endpoint, storage, settings, .. } = self;
        let running = running.as_mut().expect("a node runs in this phase");
        // A late confirmation from the disk would wrongly confirm a write of the next node.
        if !running.must_give_up_group() || storage.is_busy() {
            return Ok(());
        }
        assert_eq!(slot.status().last.index.get(), 1, "only a leader adds entries");

        let unsent = running.stepper().unsent.take().expect("the node has had no leader");
        let requests = unsent.into_requests(slot.node().uptime());
        let closings = slot.node_mut().closing_requests();
        running.stop(&mut endpoint.network.context);
        endpoint.close();

        let network = &mut endpoint.network;
        let text = "this server has founded a group that never began; it joins the group of the other founders";
        network.context.log(Level::Warn, text.into());
        network.addresses = Addresses::default();
        let survey = mem::take(&mut network.own.survey);

        let config = running.config.clone();
        settings.configure(move |new| *new = config);
        let contents = Contents { id: Some(network.own.id), ..Contents::default() };
        let mut claim = Claim::new(network, storage, settings, contents)?;
        claim.has_begun_to_join = true;
        // This process already has the seat and the address.
        network.own.profile.is_running = true;

        let probes = mem::take(&mut running.probes);
        let exchange = |slot: &mut S, node, _: &_, _: &_| *slot.node_mut() = node;
        *running = Running::start(claim, &survey, slot, exchange, endpoint, settings);
        running.probes = probes;
        running.stepper().take_over(closings, requests);
        Ok(())
    }
}

/// Lets the surveys of a recovered lobby ask the former members, so that a second group is reported.
fn add_former_members_to_seeds(network: &mut Network, settings: &mut Settings) {
    settings.seeds.extend(network.addresses_of_lobby());
    network.addresses = Addresses::default();
    for visitor in network.own.visitors(network.context.now) {
        settings.seeds.push(visitor.address.clone());
    }

    settings.seeds.retain(|seed| seed != NO_ADDRESS);
    settings.seeds.sort_unstable();
    settings.seeds.dedup();
    network.invited.clone_from(&settings.seeds);
}
