//! Connects a running node to its network and its disk.
//!
//! Everything that has arrived reaches the node in one step. So the changes of many callers share one
//! write, one sync and one message per member.

use std::collections::VecDeque;
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use hamok::{Event, Input, NodeId, RemoteResult, Role};
use hamok_app::Runner;

use crate::error::Error;
use crate::hosted::handle::Handle;
use crate::hosted::overview::Overview;
use crate::machine::clients::Clients;
use crate::machine::identity::card::{Card, Progress};
use crate::machine::identity::seats::Vacancies;
use crate::machine::identity::survey::Survey;
use crate::machine::io::Output;
use crate::machine::lobby::{Observer, rank_of_log};
use crate::machine::members::{self, MemberReport};
use crate::machine::network::Io;
use crate::machine::network::{Context, Endpoint, Probes, Watch};
use crate::machine::start::Claim;
use crate::machine::storage::Storage;
use crate::settings::Settings;

pub(crate) struct Running {
    pub(crate) runner: Runner,
    overview: Arc<Overview>,
    pub(crate) watch: Watch,
    pub(crate) clients: Option<Clients>,
    /// The surveys that the program has requested.
    pub(crate) probes: VecDeque<Probes>,
    vacancies: Vacancies,
    /// Whether the program expects silent members to return. Replaced ones rarely do, and their
    /// addresses belong to others, so a leader does not contact them.
    greets_absent: bool,
    /// The former members that this leader does not greet.
    replaced: Vec<NodeId>,
    has_remote_store: bool,
    outputs: Vec<hamok::Output>,
}

/// The most steps of the node in one step of the server. Without a disk, each write causes another one.
const MAX_ROUNDS: usize = 4;

impl Running {
    /// Runs the node of a claim that has succeeded, and emits its handle. After a recovery, the
    /// handles of the `former` node receive it, too.
    pub(crate) fn start(
        (claim, survey): (Claim, Survey),
        endpoint: &mut Endpoint,
        settings: &Settings,
        overview: &Arc<Overview>,
        former: Option<Arc<Overview>>,
    ) -> Self {
        let Claim { mut node, config, seeds, begun, has_begun_to_join, .. } = claim;
        node.guard_codecs(|run| drop(catch_unwind(AssertUnwindSafe(run))));
        endpoint.context.own.leaderless_since = begun;
        // This server may have a new address.
        node.status().configuration.peers().for_each(|peer| endpoint.connect(peer.id));
        let [election_timeout, lock_timeout] = [config.election_timeout, config.lock_timeout]
            .map(|ticks| settings.tick.saturating_mul(ticks.get().try_into().unwrap_or(u32::MAX)));
        let mut watch = Watch::new(seeds, overview.clone(), election_timeout, begun);
        watch.has_begun_to_join = has_begun_to_join;
        watch.lobby = settings.lobby.map(|_| Observer::new(election_timeout, lock_timeout, begun));
        let (vacancies, greets_absent) = (Vacancies::new(&config), config.remove_after.is_some());
        let clients = Clients::start(&mut node, &config, settings);
        let mut for_app = hamok_app::Settings::new(config, settings.tick);
        for_app.stuck_after = settings.stuck_after;
        for_app.waiting_bytes = settings.waiting_bytes;
        for_app.stream_bytes = settings.stream_bytes;
        let (runner, app) = Runner::new(node, for_app, overview.clone(), overview.waker.clone());
        let mut running = Self {
            runner,
            overview: Arc::clone(overview),
            watch,
            clients,
            probes: VecDeque::new(),
            vacancies,
            greets_absent,
            replaced: Vec::new(),
            has_remote_store: settings.has_remote_store,
            outputs: Vec::new(),
        };
        let contacts = running.watch.on_survey(&mut endpoint.context, &running.runner, &survey);
        running.on_surveyed(endpoint, contacts);
        running.publish(&mut endpoint.context);
        let (overview, shutdown_timeout) = (Arc::clone(overview), settings.shutdown_timeout);
        former.into_iter().for_each(|it| it.pass_on((app.clone(), overview.clone())));
        let invitation = settings.lobby.map(|lobby| lobby.invitation(&settings.address));
        let handle = Handle { app, overview, shutdown_timeout, invitation };
        endpoint.context.io.outputs.push(Output::Started(handle));
        running.runner.tick();
        running
    }

    /// Passes what has arrived to the node, and carries out its outputs.
    pub(crate) fn step(
        &mut self,
        endpoint: &mut Endpoint,
        storage: &mut Storage,
    ) -> Result<(), Error> {
        let now = endpoint.context.io.now;
        endpoint.greet(&|| self.progress(storage.is_hung(now)));
        endpoint.receive(&mut |envelope| self.runner.push(Input::Receive(envelope)));
        if let Some(contacts) = self.watch.poll(&mut endpoint.context, &self.runner) {
            self.on_surveyed(endpoint, contacts);
        }
        // Another disk may take longer, for example to write a large snapshot. But no node can take over
        // from this leader, and the group would reject all changes.
        if storage.has_timed_out(&mut endpoint.context.io) && self.is_leader() {
            return Err(storage.timeout_error());
        }
        for _ in 0..MAX_ROUNDS {
            self.step_node(endpoint, storage)?;
            if !self.runner.has_inputs() {
                break;
            }
        }
        if let Some(clients) = &mut self.clients {
            clients.flush(&self.runner, &mut endpoint.context.io);
        }
        for id in endpoint.flush() {
            self.runner.push(Input::PeerEnded(id));
            self.vacancies.on_peer_ended(id, &self.runner.node().status().configuration);
            self.update_seats(&endpoint.context);
        }
        self.poll_probes(&mut endpoint.context, storage);
        self.publish(&mut endpoint.context);
        Ok(())
    }

    /// Ends the node and its surveys.
    pub(crate) fn stop(&mut self, io: &mut Io) {
        self.clients.take().into_iter().for_each(|clients| clients.stop(io));
        self.runner.stop();
        self.watch.stop();
        self.probes.clear();
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.runner.node().status().role == Role::Leader
    }

    /// Returns the state of the members, from these replies, or else from the last regular survey.
    pub(crate) fn members(
        &self,
        context: &Context,
        storage: &Storage,
        replies: Option<&[Card]>,
    ) -> Vec<MemberReport> {
        let (now, members) = (context.io.now, self.runner.node().status().configuration);
        let me = context.card_with(self.progress(storage.is_hung(now)));
        let own = (&me, &context.own);
        match replies {
            Some(replies) => members::reports(own, &members, replies.iter(), now),
            None => members::reports(own, &members, context.own.survey.cards(), now),
        }
    }

    fn progress(&self, is_disk_hung: bool) -> Progress {
        let status = self.runner.node().status();
        let is_ready = status.ready && !status.halted && !is_disk_hung;
        Progress { index: status.applied.min(status.durable).get(), is_ready }
    }

    fn step_node(&mut self, endpoint: &mut Endpoint, storage: &mut Storage) -> Result<(), Error> {
        let mut node = self.runner.node();
        // Before the reply to a heartbeat that has overtaken them.
        endpoint.backlogs().for_each(|(to, since)| node.report_backlog(to, since));
        let uptime = node.uptime();
        drop(node);
        self.clients.iter_mut().for_each(|clients| clients.make_requests(&mut self.runner));
        let mut outputs = mem::take(&mut self.outputs);
        self.runner.step(&mut outputs);
        for output in outputs.drain(..) {
            let output = match &mut self.clients {
                Some(clients) => clients.gateway.observe(output),
                None => Some(output),
            };
            let (Some(output), io) = (output, &mut endpoint.context.io) else { continue };
            match output {
                hamok::Output::Persist(write) => {
                    let durable = storage.persist(io, write).map(Input::Persisted);
                    durable.into_iter().for_each(|input| self.runner.push(input));
                }
                hamok::Output::Send(envelope) => {
                    let is_greeted =
                        envelope.receiver().is_some() || !self.replaced.contains(&envelope.to());
                    if is_greeted && !self.watch.lobby.as_ref().is_some_and(|it| it.is_superseded) {
                        endpoint.send(&envelope, uptime);
                    }
                }
                hamok::Output::Event(event) => self.on_event(&mut endpoint.context, event)?,
                hamok::Output::Remote(call) if self.has_remote_store => {
                    io.outputs.push(Output::Remote(call));
                }
                hamok::Output::Remote(call) => {
                    self.runner.push(Input::Remote(call.id(), RemoteResult::Unanswered));
                }
                // The runner has passed it to its caller.
                hamok::Output::Reply(_) => {}
            }
        }
        self.outputs = outputs;
        Ok(())
    }

    fn on_event(&mut self, context: &mut Context, event: Event) -> Result<(), Error> {
        if let Event::GroupFounded { group } | Event::GroupJoined { group } = &event {
            context.own.profile.group = Some(*group);
        } else if let Event::GroupExists { .. } = &event {
            self.watch.begin_to_join(&self.runner);
        } else if let Event::LeaderChanged { leader, .. } = &event {
            if leader.is_some() || context.own.profile.has_leader {
                self.overview.on_leader();
            }
            self.watch.lobby.iter_mut().filter(|_| leader.is_some()).for_each(Observer::on_leader);
            context.own.on_leader_changed(leader.is_some(), context.io.now);
            if let Some(last_entry) = &mut context.own.profile.last_entry {
                *last_entry = rank_of_log(&self.runner.node().status());
            }
            self.update_seats(context);
        } else if let Event::MembersChanged { configuration } = &event {
            context.addresses.members_changed(configuration);
            self.update_seats(context);
        }
        let is_lost = matches!(event, Event::StorageLost { .. } | Event::StorageOutdated { .. });
        context.io.outputs.push(Output::Event(event));
        if is_lost { Err(Error::DataLost) } else { Ok(()) }
    }

    /// `contacts` are the nodes that must learn the address of this one.
    fn on_surveyed(&mut self, endpoint: &mut Endpoint, contacts: Vec<NodeId>) {
        contacts.into_iter().for_each(|id| endpoint.connect(id));
        self.update_seats(&endpoint.context);
    }

    /// Marks the members whose seats are free when they are silent: those without a disk, and those
    /// whose address belongs to another member.
    fn update_seats(&mut self, Context { own, addresses, .. }: &Context) {
        let status = self.runner.node().status();
        let members = &status.configuration;
        let replaceable = members.peers().filter_map(|peer| {
            // Servers of the first release do not report it. All usually run the same program.
            let has_disk = addresses.has_disk(peer.id).unwrap_or(own.profile.has_disk);
            let expiry = self.vacancies.expiry(peer, has_disk, members);
            (!has_disk || addresses.is_displaced(peer.id)).then_some((peer, expiry))
        });
        self.runner.node().set_replaceable(replaceable);
        self.replaced.clear();
        if status.role == Role::Leader && !self.greets_absent {
            let is_gone = |id: &NodeId| members.incarnations(*id).next().is_none();
            self.replaced.extend(members.absent().map(|peer| peer.id).filter(is_gone));
        }
    }

    fn poll_probes(&mut self, context: &mut Context, storage: &Storage) {
        self.probes.iter_mut().for_each(|probes| probes.poll(context));
        while self.probes.front().is_some_and(Probes::is_complete)
            && let Some(probes) = self.probes.pop_front()
        {
            let members = self.members(context, storage, Some(&probes.replies));
            context.io.outputs.push(Output::Surveyed(members));
        }
    }

    fn publish(&self, context: &mut Context) {
        if mem::take(&mut context.addresses.has_changed) {
            let all = context.addresses.members().chain([(context.own.id, &*context.address)]);
            self.overview.state().addresses = all.map(|(id, it)| (id, it.to_owned())).collect();
        }
    }
}
