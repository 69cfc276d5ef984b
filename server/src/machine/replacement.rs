//! Replaces the node of a running server: in the recovery of a lobby, and if its group never began.

use std::mem;

use hamok::Node;
use hamok::embedding::{Peer, Stored};
use hamok::operating::{GroupId, Index};

use super::identity::card::Cut;
use super::identity::history::{Fork, History, LastEntry, Stretch};
use super::io::{Level, Output};
use super::lifecycle::{Lifecycle, Phase};
use super::lobby::{Exchange, Recovery, history_of_group, rank_of_kept};
use super::network::{Addresses, Network};
use super::player_driver::Succession;
use super::running::Running;
use super::slot::Slot;
use super::start::{Claim, Contents};
use crate::address::NO_ADDRESS;
use crate::error::Error;
use crate::lobby::{MatchId, RecoverError};
use crate::settings::Settings;

impl<S: Slot> Lifecycle<S> {
    /// Carries out the recovery on which the player has decided in this step, if any.
    pub(super) fn recover_if_decided(&mut self) -> Result<(), Error> {
        let Some(Running { lobby: Some(lobby), .. }) = &mut self.running else { return Ok(()) };
        let is_joining = lobby.player.joins().is_some();
        self.former_data.take_if(|_| !is_joining);
        // Until the write is confirmed, the log may have the former match. Its copy would get the history of this one.
        if self.storage.is_replacing {
            return Ok(());
        }

        if let Some((id, Some(data))) = lobby.wanted_match.take_if(|(_, data)| data.is_some()) {
            return self.continue_kept(id, *data);
        }
        let Some(recovery) = lobby.recovery.take() else { return Ok(()) };
        let history = lobby.history(&self.slot.status());

        match recovery {
            Recovery::Found { .. } => {
                self.storage.keep_log(Exchange::default());
                let data = self.slot.node().stored();
                self.found(recovery, data, history.as_ref())
            }
            Recovery::Join(group) => {
                let next = history_of_group(group, &self.endpoint.network.own.survey).cloned();
                self.displace(next, None);
                self.former_data =
                    (!self.storage.has_disk).then(|| Box::new(self.slot.node().stored()));

                self.end_node(
                    "joining the other group, whose match then replaces that of this player",
                );
                self.claim_again(Succession { recovery, fork: None }, None)
            }
            // The data has arrived after the survey.
            Recovery::Return { .. } if !is_joining => Ok(()),
            Recovery::Return { reason, needs_press } => self.return_to_former(reason, needs_press),
        }
    }

    /// Ends a node whose match has not replaced the former one.
    pub(super) fn return_to_former(
        &mut self,
        reason: RecoverError,
        needs_press: Option<GroupId>,
    ) -> Result<(), Error> {
        self.end_node(&format!("this player continues with its former match: {reason}"));
        let succession =
            Succession { recovery: Recovery::Return { reason, needs_press }, fork: None };
        if !self.storage.has_disk {
            let data = self.former_data.take();
            return self.claim_again(succession, data);
        }

        // A new image might not fit on the disk, so the node appends to its former log.
        self.storage.reopen(&mut self.endpoint.network.context);
        self.phase = Phase::Opening(Some(succession));
        Ok(())
    }

    fn continue_kept(&mut self, id: MatchId, data: Stored) -> Result<(), Error> {
        let lobby = self.lobby().expect("only a player keeps matches");
        let network = &self.endpoint.network;
        let kept = self.storage.shelf.as_ref().and_then(|shelf| shelf.history_of(id)).cloned();
        let current = lobby.history(&self.slot.status());
        let rank = rank_of_kept(
            kept.as_ref(),
            &data,
            current.as_ref(),
            &network.card(),
            &network.own.survey,
        );
        let cut =
            Cut { group: data.group().expect("the disk has checked it"), end: data.last().into() };

        // A ticket may have changed the id of this player, and another group may know its former incarnation.
        let lobby = self.settings.lobby.expect("only a player keeps matches");
        let incarnation = lobby.mark(self.endpoint.network.context.random());
        let data = data.with_peer(Peer { id: self.endpoint.network.own.id, incarnation });

        self.displace(kept.clone(), Some(id));
        self.found(Recovery::Found { rank, cut, is_chosen: true }, data, kept.as_ref())
    }

    /// Lets the first write of the next node keep a copy of the current match.
    fn displace(&mut self, next: Option<History>, continued: Option<MatchId>) {
        let status = self.slot.status();
        let history = self.lobby().and_then(|lobby| lobby.history(&status));
        let id = MatchId(self.endpoint.network.context.random() | 1);

        let displaced =
            history.filter(|_| status.last.index > Index::ZERO).map(|history| (id, history));
        self.storage.keep_log(Exchange { displaced, next, continued });
    }

    /// Founds a group with this data, which has that history.
    fn found(
        &mut self,
        recovery: Recovery,
        data: Stored,
        history: Option<&History>,
    ) -> Result<(), Error> {
        let Recovery::Found { rank, is_chosen, .. } = recovery else {
            unreachable!("the player founds a group")
        };
        let end = LastEntry::from(data.last());
        let recovered = Node::recover_lobby(data)
            .map_err(|error| Error::Restore { path: self.storage.path.clone(), error })?;

        let child = rank.group_id(self.endpoint.network.context.random());
        let fork = history.map(|history| Fork {
            // The file of a kept match lacks the entries that its node had not written yet.
            parent: Stretch {
                end,
                last_change: history.current.last_change.min(end),
                ..history.current
            },
            child,
            start: recovered.last().index.get(),
            is_chosen,
        });

        self.end_node("founding a new group with the data of this player");
        self.claim_again(Succession { recovery, fork }, Some(Box::new(recovered.with_group(child))))
    }

    /// Ends the node of a player, and prepares the settings for its next one.
    fn end_node(&mut self, reason: &str) {
        let Self { running, endpoint, settings, .. } = self;
        let running = running.as_mut().expect("a node runs in this phase");
        running.stop(&mut endpoint.network.context);
        endpoint.close();

        let network = &mut endpoint.network;
        network.context.outputs.push(Output::Recovering);
        network.context.log(Level::Warn, reason.into());
        network.context.step_again();

        add_former_members_to_seeds(network, settings);
        if let Some(lobby) = &mut settings.lobby {
            lobby.is_new = false;
        }
        let config = running.config.clone();
        settings.configure(move |new| *new = config);
    }

    fn claim_again(
        &mut self,
        succession: Succession,
        data: Option<Box<Stored>>,
    ) -> Result<(), Error> {
        self.phase = Phase::Opening(Some(succession));
        self.claim(Contents {
            id: Some(self.endpoint.network.own.id),
            log: data.map(Ok),
            can_append: false,
        })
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
        *running = Running::start(claim, &survey, None, slot, exchange, endpoint, settings);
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
