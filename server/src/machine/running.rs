//! Connects a running node to its network and its disk.
//!
//! Everything that has arrived reaches the node in one step. So the changes of many callers share one
//! write, one sync and one message per member.

use std::collections::VecDeque;
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use hamok::clients::GatewayInput;
use hamok::embedding::{Bootstrap, Envelope, Input};
use hamok::events::{Diagnostic, Event};
use hamok::operating::{Role, Status};
use hamok::stores::{RemoteResult, StoreError};
use hamok::{Config, Node, NodeId, Ticks};

use super::context::Context;
use super::identity::card::{Card, Progress};
use super::identity::seats::{Vacancies, Vacancy, is_replaced};
use super::identity::survey::Survey;
use super::io::Output;
use super::lateness::Lateness;
use super::lobby::{self, Player, Shelf};
use super::members::{self, MemberReport};
use super::network::{Endpoint, Network, Probes, Watch};
use super::player_driver::PlayerDriver;
use super::slot::Slot;
use super::start::Claim;
use super::stepper::Stepper;
use super::storage::Storage;
use super::trace::{NodeStart, Trace};
use crate::error::Error;
use crate::settings::Settings;

/// What a server has for one node. It remains after the node has ended, since the node can still be read.
pub(crate) struct Running {
    pub(crate) config: Config,
    /// `None` once the node has ended.
    pub(crate) stepper: Option<Stepper>,
    pub(crate) watch: Watch,
    /// `None` outside a lobby.
    pub(crate) lobby: Option<PlayerDriver>,
    /// The surveys that the program has requested.
    pub(crate) probes: VecDeque<Probes>,
    vacancies: Vacancies,
    lateness: Lateness,
    leader: Option<NodeId>,
    /// Whether the round trip to that leader is long.
    is_leader_distant: bool,
    /// The former members that this leader does not greet.
    replaced: Vec<NodeId>,
    has_remote_store: bool,
    /// Whether the node has taken a snapshot that is too large, since the last check of the health.
    pub(crate) is_oversized: bool,
    /// The number of rounds in the current step.
    rounds: usize,
    /// It is empty between two steps.
    outputs: Vec<hamok::embedding::Output>,
}

/// The most steps of the node in one step of the server. Without a disk, each write causes another one.
const MAX_ROUNDS: usize = 4;

impl Running {
    /// Runs the node of a claim that has succeeded. `install` puts it into the slot.
    pub(crate) fn start<S: Slot>(
        claim: Claim,
        survey: &Survey,
        shelf: Option<Shelf>,
        slot: &mut S,
        install: fn(&mut S, Node, &Config, &Settings),
        endpoint: &mut Endpoint,
        settings: &Settings,
    ) -> Self {
        let Claim { mut node, config, begun, has_begun_to_join, succession, .. } = claim;
        node.guard_codecs(|run| drop(catch_unwind(AssertUnwindSafe(run))));
        if has_begun_to_join {
            node.forbid_founding();
        }
        let mut stepper = Stepper::new(&mut node, &config, settings);
        let status = node.status();
        let me = status.identity.peer;
        install(slot, node, &config, settings);
        stepper.tick(endpoint.network.context.clock, slot);

        endpoint.network.own.leaderless_since = begun;
        // This server may have a new address.
        for peer in status.configuration.peers() {
            endpoint.connect(peer.id);
        }
        endpoint.network.context.trace(|| {
            Trace::Started(Box::new(NodeStart {
                config: config.clone(),
                stored: claim.traced_data.unwrap_or_default(),
                status,
                serves_clients: settings.clients.is_some(),
            }))
        });

        let election_timeout = settings.duration(config.election_timeout);
        let mut watch = Watch::new(claim.seeds, election_timeout, begun);
        watch.has_begun_to_join = has_begun_to_join;
        let now = endpoint.network.context.now;
        let lobby = settings.lobby.map(|_| {
            PlayerDriver::new(me, &config, settings, &mut stepper, succession, begun, now)
                .with_shelf(shelf)
        });

        let mut running = Self {
            vacancies: Vacancies::new(&config),
            lateness: Lateness::new(election_timeout),
            leader: None,
            is_leader_distant: false,
            config,
            stepper: Some(stepper),
            watch,
            lobby,
            probes: VecDeque::new(),
            replaced: Vec::new(),
            has_remote_store: settings.has_remote_store,
            is_oversized: false,
            rounds: 0,
            outputs: Vec::new(),
        };
        running.poll_player(slot, &mut endpoint.network);
        running.on_surveyed(slot, endpoint, survey);
        running
    }

    /// Begins a step: turns what has arrived into inputs of the node.
    pub(crate) fn receive(
        &mut self,
        slot: &mut impl Slot,
        endpoint: &mut Endpoint,
        storage: &mut Storage,
    ) -> Result<(), Error> {
        if self.lateness.concerns(&endpoint.network) {
            self.observe_lateness(slot, &mut endpoint.network);
        }

        let now = endpoint.network.context.now;
        endpoint.greet(&|| progress(slot, storage, now));
        // A node without a group would enter the first one that admits it.
        let chosen = self.player().and_then(Player::joins);
        endpoint.receive(&mut |envelope| {
            if chosen.is_none() || envelope.group() == chosen {
                self.stepper().push(Input::Receive(envelope));
            }
        });
        if !self.player().is_some_and(Player::has_left)
            && let Some(survey) = self.watch.poll(&mut endpoint.network, slot)
        {
            self.on_surveyed(slot, endpoint, &survey);
        }
        // The player has judged its data without these messages, so it must not accept changes from them.
        if self.lobby.as_ref().is_some_and(PlayerDriver::ends_node) {
            self.stepper().drop_messages();
        }

        storage.warn_if_hung(&mut endpoint.network.context);
        // Another disk may take longer, for example to write a large snapshot. But no node can take over
        // from this leader, and the group would reject all changes.
        if storage.has_timed_out(&mut endpoint.network.context)
            && slot.status().role == Role::Leader
        {
            return Err(storage.timeout_error());
        }

        self.rounds = 0;
        Ok(())
    }

    /// Steps the node once, and carries out its outputs.
    pub(crate) fn make_round(
        &mut self,
        slot: &mut impl Slot,
        endpoint: &mut Endpoint,
        storage: &mut Storage,
    ) -> Result<(), Error> {
        self.rounds += 1;
        self.step_node(slot, endpoint, storage)?;
        self.poll_player(slot, &mut endpoint.network);
        Ok(())
    }

    /// Whether this step has had no round yet, or the last one has caused further inputs.
    pub(crate) fn needs_round(&self) -> bool {
        let Some(stepper) = &self.stepper else { return false };
        self.rounds == 0 || self.rounds < MAX_ROUNDS && stepper.has_inputs()
    }

    /// Ends a step: sends what its rounds have left for clients and for other servers.
    pub(crate) fn flush(
        &mut self,
        slot: &mut impl Slot,
        endpoint: &mut Endpoint,
        storage: &Storage,
    ) {
        let Network { addresses, own, context, .. } = &mut endpoint.network;
        if let Some(for_clients) = addresses.take_for_clients(own) {
            self.stepper().accept(GatewayInput::Advertise(for_clients), context);
        }
        self.stepper().flush(slot, context);

        for id in endpoint.flush() {
            self.stepper().push(Input::PeerEnded(id));
            self.vacancies.on_peer_ended(id, &slot.status().configuration);
            self.update_seats(slot, &mut endpoint.network);
        }
        self.poll_probes(slot, &mut endpoint.network, storage);
    }

    /// Ends the node, its clients and its regular survey.
    pub(crate) fn stop(&mut self, context: &mut Context) {
        if let Some(stepper) = self.stepper.take() {
            stepper.stop(context);
        }
        self.watch.stop();
    }

    /// Whether its group is abandoned, and a new incarnation can take over its requests.
    pub(crate) fn must_give_up_group(&self) -> bool {
        // A server without other seeds would found yet another group.
        self.watch.is_abandoned
            && !matches!(self.config.bootstrap, Bootstrap::Found)
            && self.stepper.as_ref().is_some_and(|stepper| stepper.unsent.is_some())
    }

    /// Returns the status of the node, with the problem that the last survey has found.
    pub(crate) fn status(&self, slot: &impl Slot) -> Status {
        let mut status = slot.status();
        self.watch.problem.complete(&mut status);
        if self.player().is_some_and(Player::has_left) {
            status.problem = None;
        }
        status
    }

    pub(crate) fn player(&self) -> Option<&Player> {
        Some(&self.lobby.as_ref()?.player)
    }

    pub(crate) fn stepper(&mut self) -> &mut Stepper {
        self.stepper.as_mut().expect("a node that has ended makes no step")
    }

    fn observe_lateness(&mut self, slot: &mut impl Slot, network: &mut Network) {
        let has_yielded = self.lateness.yields;
        let omits_ticks = self.stepper().omits_ticks();
        self.lateness.on_step(network, &slot.status(), omits_ticks);
        if self.lateness.yields != has_yielded {
            slot.node_mut().set_yielding(self.lateness.yields);
        }

        let problem = self.lateness.problem();
        network.has_news |= problem != self.watch.slow_steps;
        self.watch.slow_steps = problem;
    }

    /// Lets the node commit by itself while its leader is far away.
    fn observe_distance(&mut self, slot: &mut impl Slot, endpoint: &Endpoint) {
        let is_distant = self.leader.is_some_and(|leader| endpoint.is_distant(leader));
        if is_distant != self.is_leader_distant {
            self.is_leader_distant = is_distant;
            slot.node_mut().set_follower_commit(is_distant || self.config.follower_commit);
        }
    }

    fn step_node(
        &mut self,
        slot: &mut impl Slot,
        endpoint: &mut Endpoint,
        storage: &mut Storage,
    ) -> Result<(), Error> {
        // Before the reply to a heartbeat that has overtaken them.
        for (to, since) in endpoint.backlogs() {
            slot.node_mut().report_backlog(to, since);
        }
        self.observe_distance(slot, endpoint);
        let uptime = self.stepper().uptime;

        let mut outputs = mem::take(&mut self.outputs);
        self.stepper().step(slot, &mut endpoint.network.context, &mut outputs);

        let mut has_lost_data = false;
        for output in outputs.drain(..) {
            let context = &mut endpoint.network.context;
            match output {
                hamok::embedding::Output::Reply(reply) => {
                    context.outputs.push(Output::Reply(reply))
                }
                hamok::embedding::Output::Event(event) => {
                    has_lost_data |=
                        matches!(event, Event::StorageLost { .. } | Event::StorageOutdated { .. });
                    self.on_event(slot, &mut endpoint.network, &event);
                    endpoint.network.context.outputs.push(Output::Event(event));
                }
                // The server is about to stop.
                hamok::embedding::Output::Persist(_)
                | hamok::embedding::Output::Send(_)
                | hamok::embedding::Output::Remote(_)
                    if has_lost_data => {}
                hamok::embedding::Output::Persist(write) => {
                    if storage.holds_writes() && !is_admitted(&slot.status()) {
                        self.stepper().push(Input::Persisted(write.id()));
                        storage.hold(write);
                    } else if let Some(durable) = storage.persist(context, write) {
                        self.stepper().push(Input::Persisted(durable));
                    }
                }
                hamok::embedding::Output::Send(envelope) => {
                    if self.may_send(&envelope) {
                        endpoint.send(&envelope, uptime);
                    }
                }
                hamok::embedding::Output::Remote(call) if self.has_remote_store => {
                    context.outputs.push(Output::Remote(call));
                }
                hamok::embedding::Output::Remote(call) => {
                    let error = StoreError::new(StoreError::NO_STORE);
                    self.stepper().push(Input::Remote(call.id(), RemoteResult::Unavailable(error)));
                }
            }
        }
        self.outputs = outputs;

        if has_lost_data { Err(Error::DataLost) } else { Ok(()) }
    }

    fn poll_player(&mut self, slot: &mut impl Slot, network: &mut Network) {
        if let Self { lobby: Some(lobby), stepper: Some(stepper), watch, .. } = self {
            lobby.poll(slot, network, stepper, &mut watch.problem);
        }
    }

    fn may_send(&self, envelope: &Envelope) -> bool {
        let greets_replaced =
            envelope.receiver().is_none() && self.replaced.contains(&envelope.to());
        !greets_replaced && !self.player().is_some_and(Player::is_muted)
    }

    fn on_event(&mut self, slot: &mut impl Slot, network: &mut Network, event: &Event) {
        if let Event::GroupFounded { group } | Event::GroupJoined { group } = event {
            network.own.profile.group = Some(*group);
        } else if let Event::JoinRefused { reason, .. } = event
            && let Some(lobby) = &mut self.lobby
        {
            lobby.events.push(lobby::Event::Refused(*reason));
        } else if let Event::Diagnostic(Diagnostic::SnapshotTaken { bytes, .. }) = event {
            self.is_oversized |= *bytes > self.config.max_snapshot_bytes;
        } else if let Event::Diagnostic(Diagnostic::GroupExists { .. }) = event {
            self.watch.begin_to_join(slot);
        } else if let Event::LeaderChanged { leader, .. } = event {
            self.on_leader_changed(slot, network, *leader);
        } else if let Event::MembersChanged { configuration } = event {
            network.on_members_changed(configuration);
            self.update_seats(slot, network);
        }
    }

    fn on_leader_changed(
        &mut self,
        slot: &mut impl Slot,
        network: &mut Network,
        leader: Option<NodeId>,
    ) {
        self.leader = leader;

        let has_leader = leader.is_some();
        if has_leader || network.own.profile.has_leader {
            self.watch.problem.on_leader();
        }

        network.own.on_leader_changed(leader, network.context.now);
        self.update_seats(slot, network);
    }

    fn on_surveyed(&mut self, slot: &mut impl Slot, endpoint: &mut Endpoint, survey: &Survey) {
        let network = &mut endpoint.network;
        let diagnosis = self
            .lobby
            .as_mut()
            .and_then(|lobby| lobby.on_survey(slot, network, &network.card(), survey));
        let player = self.lobby.as_ref().map(|lobby| &lobby.player);
        let contacts = self.watch.on_survey(network, slot, player, diagnosis, survey);

        for id in contacts {
            endpoint.connect(id);
        }
        self.update_seats(slot, &mut endpoint.network);
    }

    /// Marks the members whose seats are free when they are silent: those without a disk, and those
    /// whose address belongs to another member. In a lobby, also those that have returned without their data.
    fn update_seats(&mut self, slot: &mut impl Slot, network: &mut Network) {
        let Network { own, addresses, context, .. } = network;
        let status = slot.status();
        let members = &status.configuration;

        let mut replaceable = Vec::new();
        for peer in members.peers() {
            // It is unknown until a handshake reports it. All servers usually run the same program.
            let has_disk = addresses.has_disk(peer.id).unwrap_or(own.profile.has_disk);
            if self.lobby.is_some() && is_replaced(peer, members) {
                replaceable.push((peer, Ticks::ZERO));
            } else if !has_disk || addresses.is_displaced(peer.id) {
                let vacancy = if has_disk { Vacancy::Displaced } else { Vacancy::NoDisk };
                replaceable.push((peer, self.vacancies.expiry(peer, vacancy, members)));
            }
        }
        slot.node_mut().set_replaceable(replaceable.iter().copied());
        context.trace(|| Trace::Replaceable(replaceable));

        // A program that removes silent members expects them to return. Replaced ones rarely do, and their
        // addresses belong to others, so a leader does not contact them.
        let greets_absent = self.config.remove_after.is_some();
        self.replaced.clear();
        if status.role == Role::Leader && !greets_absent {
            let is_gone = |id: &NodeId| members.incarnations(*id).next().is_none();
            self.replaced.extend(members.absent().map(|peer| peer.id).filter(is_gone));
        }
    }

    fn poll_probes(&mut self, slot: &impl Slot, network: &mut Network, storage: &Storage) {
        for probes in &mut self.probes {
            probes.poll(network);
        }

        while self.probes.front().is_some_and(Probes::is_complete)
            && let Some(probes) = self.probes.pop_front()
        {
            let members = member_reports(slot, network, storage, probes.replies.iter());
            network.context.outputs.push(Output::Surveyed(members));
        }
    }
}

/// Returns the state of the members, from the replies to a survey.
pub(crate) fn member_reports<'a>(
    slot: &impl Slot,
    network: &Network,
    storage: &Storage,
    replies: impl Iterator<Item = &'a Card> + Clone,
) -> Vec<MemberReport> {
    let now = network.context.now;
    let me = network.card_with(progress(slot, storage, now));
    members::reports(&me, &network.own, &slot.status().configuration, replies, now)
}

fn is_admitted(status: &Status) -> bool {
    status.configuration.contains(status.identity.peer)
}

fn progress(slot: &impl Slot, storage: &Storage, now: Duration) -> Progress {
    let status = slot.status();
    let is_ready = status.ready && !status.halted && !storage.is_hung(now);
    Progress { index: status.applied.min(status.durable).get(), is_ready }
}
