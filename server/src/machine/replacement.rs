//! Replaces the node of a running server: in the recovery of a lobby, and if its group never began.

use std::mem;

use hamok::Node;

use super::io::{Level, Output};
use super::lifecycle::{Lifecycle, Phase};
use super::lobby::Recovery;
use super::network::{Addresses, Network};
use super::running::Running;
use super::slot::Slot;
use super::start::{Claim, Contents};
use crate::address::NO_ADDRESS;
use crate::error::Error;
use crate::settings::Settings;

impl<S: Slot> Lifecycle<S> {
    /// Carries out the recovery on which the player has decided in this step, if any.
    pub(super) fn recover_if_decided(&mut self) -> Result<(), Error> {
        let Some(Running { lobby: Some(lobby), .. }) = &mut self.running else { return Ok(()) };
        self.former_data.take_if(|_| lobby.player.joins().is_none());

        match lobby.recovery.take() {
            // The data has arrived after the survey.
            Some(Recovery::Return { .. }) if self.former_data.is_none() => Ok(()),
            Some(recovery) => self.recover(recovery),
            None => Ok(()),
        }
    }

    /// Ends the node of a lobby, and claims the seat for another one.
    fn recover(&mut self, recovery: Recovery) -> Result<(), Error> {
        let Self { running, slot, endpoint, storage, settings, former_data, .. } = self;
        let running = running.as_mut().expect("a node runs in this phase");

        let data = match recovery {
            Recovery::Found { rank, .. } => {
                let recovered = Node::recover_lobby(slot.node().stored())
                    .map_err(|error| Error::Restore { path: storage.path.clone(), error })?;
                Some(Box::new(
                    recovered.with_group(rank.group_id(endpoint.network.context.random())),
                ))
            }
            Recovery::Join(_) => {
                *former_data = Some(Box::new(slot.node().stored()));
                None
            }
            Recovery::Return { .. } => former_data.take(),
        };
        storage.keep_log(former_data.is_some());
        let contents =
            Contents { id: Some(endpoint.network.own.id), log: data.map(Ok), can_append: false };

        running.stop(&mut endpoint.network.context);
        endpoint.close();
        let network = &mut endpoint.network;
        network.context.outputs.push(Output::Recovering);
        let text = match recovery {
            Recovery::Found { .. } => "founding a new group with the data of this player",
            Recovery::Join(_) => {
                "discarding the data of this player once it has joined the other group"
            }
            Recovery::Return { .. } => {
                "the other group has not admitted this player, which continues with its data"
            }
        };
        network.context.log(Level::Warn, text.into());

        add_former_members_to_seeds(network, settings);
        if let Some(lobby) = &mut settings.lobby {
            lobby.is_new = false;
        }
        let config = running.config.clone();
        settings.configure(move |new| *new = config);

        let mut claim = Claim::new(network, storage, settings, contents)?;
        claim.recovery = Some(recovery);
        self.phase = Phase::Claiming(Box::new(claim));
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
