//! Starts a server: creates the node from its data, and checks its identity with the other servers.
//!
//! The node makes no step before that check has succeeded. Otherwise a refused copy would raise its count
//! of starts, and win the next contest.

use std::time::Duration;

use hamok::embedding::{Bootstrap, Incarnation, RestoreError, Stored};
use hamok::{Config, Node, NodeId};

use crate::address::{self, MAX_ADDRESS_BYTES, NO_ADDRESS};
use crate::disk::{File, Job};
use crate::error::Error;
use crate::lobby::{Lobby, addresses};
use crate::machine::identity::card::{Profile, Release, fingerprint};
use crate::machine::identity::own::Own;
use crate::machine::identity::seats::{inherited_id, may_still_run};
use crate::machine::identity::survey::Survey;
use crate::machine::identity::{claims, diagnosis};
use crate::machine::io::Level;
use crate::machine::lobby::last_entry_of;
use crate::machine::network::{Network, Round, Seeds};
use crate::machine::player_driver::Succession;
use crate::machine::storage::Storage;
use crate::settings::Settings;

/// A node that has neither written nor sent anything, and its claim to a seat and an address.
pub(crate) struct Claim {
    pub(crate) node: Node,
    pub(crate) config: Config,
    pub(crate) seeds: Seeds,
    /// A copy of the data with which the node starts, if the machine is traced.
    pub(crate) traced_data: Option<Stored>,
    /// Whether an earlier process has begun to join a group with this folder. If its log is damaged, it may have.
    pub(crate) has_begun_to_join: bool,
    /// Set if it replaces the node of a player.
    pub(crate) succession: Option<Succession>,
    /// Whether its id has never been used.
    is_new: bool,
    /// The id in the folder. A ticket may replace it.
    stored_id: Option<NodeId>,
    /// The name that the log gets if it is damaged, or has the data of another lobby.
    sets_log_aside: Option<File>,
    /// Whether this is the first start of a folder that an operator has restored or recovered.
    is_restored: bool,
    pub(crate) begun: Duration,
    stage: Stage,
}

enum Stage {
    /// Begins a survey at this time.
    Waiting(Duration),
    Surveying(Box<Round>),
    /// The claim has succeeded, and the folder is being changed to fit it.
    Storing(Box<Survey>),
}

/// What a data folder contains.
#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) id: Option<NodeId>,
    pub(crate) log: Option<Result<Box<Stored>, RestoreError>>,
    pub(crate) can_append: bool,
}

/// How long a server waits until a competing process that is also starting has given up, or until a silent member
/// replies whose id it would take.
const MAX_CONTEST: Duration = Duration::from_secs(10);
const CONTEST_DELAY: Duration = Duration::from_millis(50);
/// A longer tick counts as a year, so that no deadline overflows.
const MAX_TICK: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Checks the addresses of a server, and sorts its seeds.
pub(crate) fn check(settings: &mut Settings) -> Result<(), Error> {
    if settings.clients.is_none() {
        settings.client_address = None;
    }
    if settings.address == NO_ADDRESS && settings.lobby.is_none_or(|lobby| lobby.is_new) {
        return Err(Error::InvalidAddress { address: NO_ADDRESS.into() });
    }

    let further = std::mem::take(&mut settings.further_addresses);
    if settings.lobby.is_some() {
        settings.further_addresses =
            addresses::usable(&settings.address, &further, settings.listens_at);
        settings.address = settings.further_addresses.remove(0);
    }

    let own = [&settings.address].into_iter().chain(&settings.further_addresses);
    for address in own.chain(&settings.client_address) {
        if address.len() > MAX_ADDRESS_BYTES {
            return Err(Error::AddressTooLong { bytes: address.len() });
        }
    }

    settings.tick = settings.tick.min(MAX_TICK);
    settings.seeds.sort_unstable();
    settings.seeds.dedup();

    let is_alone = is_alone(settings);
    if settings.listens_at.is_some() {
        for address in
            settings.seeds.iter().chain(&settings.further_addresses).chain(&settings.client_address)
        {
            check_address(address)?;
        }
        if !is_alone || settings.lobby.is_some() {
            check_address(&settings.address)?;
        }
    }

    let needs_others = settings.max_servers.is_some_and(|most| most > 1) || !settings.is_voter;
    if is_alone && needs_others { Err(Error::NoSeeds) } else { Ok(()) }
}

fn check_address(address: &str) -> Result<(), Error> {
    match address::split(address) {
        Some(_) => Ok(()),
        None => Err(Error::InvalidAddress { address: address::shown(address).into() }),
    }
}

/// Whether the program asks for a group of one.
fn is_alone(settings: &Settings) -> bool {
    if let Some(lobby) = settings.lobby {
        return lobby.is_new;
    }

    let Settings { address, seeds, max_servers, listens_at, resolves_to, .. } = settings;
    let is_own = |seed: &String| {
        seed == address
            || listens_at.is_some_and(|local| address::is_own(seed, local, *resolves_to))
    };
    let is_only_seed = max_servers.is_none_or(|most| most <= 1) && seeds.iter().all(is_own);
    seeds.is_empty() || is_only_seed
}

impl Claim {
    /// Creates the node from its stored data, or a new one.
    pub(crate) fn new(
        network: &mut Network,
        storage: &mut Storage,
        settings: &mut Settings,
        Contents { id, log, can_append }: Contents,
    ) -> Result<Self, Error> {
        let mut folder = Folder { network, storage, settings };
        let mut is_damaged = matches!(log, Some(Err(_)));
        let stored = folder.usable_data(log)?;
        let stored_id = id.or_else(|| folder.restore_id(stored.as_ref()?));

        let has_group = stored.as_ref().is_some_and(|stored| stored.group().is_some());
        let stored = folder.check_lobby(stored, stored_id)?;
        let discards_log = has_group && stored.is_none();
        let id = folder.use_ticket(stored_id, stored.as_ref());
        let config = folder.config(id);
        let is_restored = stored
            .as_ref()
            .is_some_and(|stored| stored.group().is_some() && stored.life().number() == 0);
        let forbids_founding = stored.as_ref().is_some_and(Stored::forbids_founding);
        let mut traced_data = if folder.network.context.is_traced { stored.clone() } else { None };
        let restart = if can_append { Node::resume } else { Node::restore };

        let node = match stored.map(|stored| restart(config.clone(), stored)) {
            Some(Ok(node)) => node,
            Some(Err(error)) => {
                folder.require_rejoin(error)?;
                is_damaged = true;
                traced_data = None;
                Node::new(config.clone()).map_err(Error::Config)?
            }
            None => Node::new(config.clone()).map_err(Error::Config)?,
        };
        folder.describe(&node);
        folder.network.release = folder.settings.shows_release.then(|| Release::own(&config));

        let seeds = Seeds {
            addresses: settings.seeds.clone(),
            max_servers: settings.max_servers,
            is_forwarded: settings.is_forwarded,
        };

        let sets_log_aside =
            if is_damaged { Some(File::DamagedLog) } else { discards_log.then_some(File::LeftLog) };
        let is_new = id.is_none();
        let begun = network.context.now;
        let stage = Stage::Waiting(begun);
        Ok(Self {
            node,
            config,
            seeds,
            traced_data,
            has_begun_to_join: forbids_founding || is_damaged && !is_alone(settings),
            succession: None,
            is_new,
            stored_id,
            sets_log_aside,
            is_restored,
            begun,
            stage,
        })
    }

    /// Takes a seat and the address, unless another process has precedence. Returns the last survey once
    /// the node can run.
    pub(crate) fn poll(
        &mut self,
        network: &mut Network,
        storage: &mut Storage,
        settings: &mut Settings,
    ) -> Result<Option<Survey>, Error> {
        loop {
            self.stage = match &mut self.stage {
                Stage::Waiting(until) if network.context.is_due(*until) => {
                    Stage::Surveying(Box::new(Round::new(network, &self.seeds)))
                }
                Stage::Surveying(round) => match round.poll(network) {
                    Some(survey) => {
                        self.on_survey(Folder { network, storage, settings }, survey)?
                    }
                    None => return Ok(None),
                },
                Stage::Storing(survey) if !storage.is_busy() => {
                    let own = &mut network.own;
                    own.id = self.config.id;
                    own.profile.group = self.node.status().group;
                    own.profile.is_running = true;
                    return Ok(Some(std::mem::take(survey)));
                }
                Stage::Waiting(_) | Stage::Storing(_) => return Ok(None),
            };
        }
    }

    fn on_survey(&mut self, folder: Folder<'_>, survey: Survey) -> Result<Stage, Error> {
        let me = folder.network.card();
        let now = folder.network.context.now;

        let second_group =
            if self.is_restored { diagnosis::of_restored(&me, &survey) } else { None };
        if let Some(problem) = claims::conflict(&me, &survey).or(second_group) {
            return Err(Error::Conflict(problem));
        }

        // A competitor may have completed its survey before this process listened.
        let is_contested = survey.cards().any(|other| claims::competes(&me, other));
        let inherited =
            if self.is_new { inherited_id(&me, &survey, &self.config.admission) } else { None };
        let is_doubtful = inherited.is_some_and(|id| may_still_run(id, &me, &survey));
        if (is_contested || is_doubtful) && now - self.begun <= MAX_CONTEST {
            return Ok(Stage::Waiting(now + CONTEST_DELAY));
        }

        if let Some(id) = inherited {
            self.config.id = id;
            self.node = Node::new(self.config.clone()).map_err(Error::Config)?;
        }

        // Only now, so that a refused start loses nothing. The log goes first, since it fits only the former id.
        if let Some(name) = self.sets_log_aside {
            folder.storage.submit(&mut folder.network.context, Job::SetAside(name));
        }
        if self.stored_id != Some(self.config.id) {
            folder.storage.submit(&mut folder.network.context, Job::StoreId(self.config.id));
        }
        Ok(Stage::Storing(Box::new(survey)))
    }
}

/// What is needed to turn the contents of a folder into a node.
struct Folder<'a> {
    network: &'a mut Network,
    storage: &'a mut Storage,
    settings: &'a mut Settings,
}

impl Folder<'_> {
    /// Returns the data in the log, unless that is missing or damaged.
    fn usable_data(
        &mut self,
        log: Option<Result<Box<Stored>, RestoreError>>,
    ) -> Result<Option<Stored>, Error> {
        match log {
            Some(Ok(stored)) => self.recover(*stored).map(Some),
            Some(Err(error)) => {
                self.require_rejoin(error)?;
                Ok(None)
            }
            None => Ok(None),
        }
    }

    /// The log repeats the id, so it can restore a missing file.
    fn restore_id(&mut self, stored: &Stored) -> Option<NodeId> {
        let id = stored.peer()?.id;
        self.storage.submit(&mut self.network.context, Job::StoreId(id));
        Some(id)
    }

    /// Makes the node the only member of a new group, if the settings name its group as lost. The first
    /// write of the node stores that.
    fn recover(&mut self, stored: Stored) -> Result<Stored, Error> {
        let Some(lost) = self.settings.recover.filter(|lost| stored.group() == Some(*lost)) else {
            return Ok(stored);
        };

        let me = stored.peer();
        let path = self.storage.path.clone();
        let recovered =
            Node::recover(stored, me).map_err(|error| Error::Restore { path, error })?;

        let text = format!("founding a new group with the data of this server lost={lost}");
        self.network.context.log(Level::Warn, text);
        Ok(recovered)
    }

    /// Refuses the data of another lobby. A log without a group has no data, and is replaced.
    fn check_lobby(
        &self,
        stored: Option<Stored>,
        id: Option<NodeId>,
    ) -> Result<Option<Stored>, Error> {
        let Some(stored) = stored else { return Ok(None) };
        if self.settings.lobby.is_none_or(|lobby| lobby.owns(&stored))
            && !self.is_outdated(&stored, id)
        {
            return Ok(Some(stored));
        }

        match stored.group() {
            Some(_) if self.settings.replaces_other_lobby => Ok(None),
            Some(_) => Err(Error::OtherLobby { path: self.storage.path.clone() }),
            None => Ok(None),
        }
    }

    /// Whether the log of a player has no group, and a ticket changes its id or has changed it.
    fn is_outdated(&self, stored: &Stored, id: Option<NodeId>) -> bool {
        let has_other_id = stored.peer().map(|peer| peer.id) != id;
        self.settings.lobby.is_some()
            && stored.group().is_none()
            && (self.settings.ticket.is_some() || has_other_id)
    }

    /// Returns the id of the server. That of a ticket replaces the stored one, unless the folder has data of the lobby.
    fn use_ticket(&mut self, id: Option<NodeId>, stored: Option<&Stored>) -> Option<NodeId> {
        let Some(ticket) = self.settings.ticket.take() else { return id };
        let is_valid = self.settings.lobby.is_some_and(|lobby| lobby.name == ticket.lobby);
        if is_valid && stored.is_none() { Some(ticket.player) } else { id }
    }

    /// Fails unless the log is damaged, and the server may get its data from the group or needs none.
    fn require_rejoin(&mut self, error: RestoreError) -> Result<(), Error> {
        let context = &mut self.network.context;
        let failure = Error::of_log(self.storage.path.clone(), error);
        if !matches!(failure, Error::Damaged { .. }) {
            return Err(failure);
        }
        // A host would discard that data even if it were intact.
        if self.settings.replaces_other_lobby
            && self.settings.lobby.is_some_and(|lobby| lobby.is_new)
        {
            return Ok(());
        }
        if !self.settings.rejoins_if_damaged || is_alone(self.settings) {
            return Err(failure);
        }

        let text = format!(
            "the log is damaged; this node renames it to log.damaged, and rejoins without its data error={error}"
        );
        context.log(Level::Warn, text);
        Ok(())
    }

    fn config(&mut self, id: Option<NodeId>) -> Config {
        let context = &mut self.network.context;
        let settings = &mut *self.settings;

        let random_id = NodeId::new(context.random());
        let id = id.unwrap_or(random_id);
        let random = context.random();
        let incarnation =
            settings.lobby.map_or(Incarnation::new(random), |lobby| lobby.mark(random));

        // A configuration needs a contact. No node has this one; surveys provide the real ones.
        let join =
            Bootstrap::Join { contacts: vec![context.random().into()], voter: settings.is_voter };
        let bootstrap = if is_alone(settings) { Bootstrap::Found } else { join };

        let mut config = Config::latest(id, incarnation, bootstrap.clone());
        // With a known seed, a client could choose keys whose hashes collide.
        config.seed = context.random();
        if settings.lobby.is_some() {
            Lobby::set_timeouts(&mut config);
        }
        if settings.clients.is_some() {
            // Snapshots are then rarer, and after a restart the history for clients reaches further back.
            config.max_log_bytes = 64 << 20;
            config.max_log_entries = 1 << 19;
        }
        if let Some(configure) = settings.take_configure() {
            configure(&mut config);
        }

        // The program cannot change the identity.
        config.id = id;
        config.incarnation = incarnation;
        config.bootstrap = bootstrap;
        config.metadata = settings.address.as_bytes().into();
        config
    }

    /// Sets how this process describes itself.
    fn describe(&mut self, node: &Node) {
        let status = node.status();
        let settings = &*self.settings;
        let stored = status.configuration.member(status.identity.peer);
        // The invitations of players differ, and servers distrust a group that lists other seeds.
        let seeds = if settings.lobby.is_some() { &[] } else { settings.seeds.as_slice() };

        let profile = Profile {
            process: self.network.context.random(),
            pid: settings.pid,
            data: Some(status.identity.peer.incarnation),
            starts: status.identity.life.number(),
            is_at_stored_address: stored
                .is_some_and(|member| *member.metadata == *settings.address.as_bytes()),
            has_disk: settings.has_disk,
            group: status.group,
            seeds: seeds.iter().map(|seed| fingerprint(seed)).collect(),
            last_entry: settings.lobby.map(|_| last_entry_of(&status)),
            client_address: settings.client_address.clone(),
            ..Profile::default()
        };

        self.network.own = Own::new(status.identity.peer.id, profile);
        self.network.addresses.members_changed(&status.configuration);
    }
}

#[cfg(test)]
mod tests {
    use hamok::Cluster;
    use hamok::backup::Image;
    use hamok::embedding::Peer;
    use hamok::operating::GroupId;

    use super::*;
    use crate::machine::testing::network;

    /// Returns why a server with this id cannot start with this log.
    fn failure(id: u64, log: &[u8]) -> Option<Error> {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let log = Some(Stored::decode(log).map(Box::new));
        let contents = Contents { id: Some(NodeId::new(id)), log, can_append: false };
        Claim::new(network, &mut Storage::new(true), &mut Settings::new("a"), contents).err()
    }

    #[test]
    fn a_damaged_log_and_the_log_of_another_node_have_different_errors() {
        let stored = Cluster::new(1).expect("it is valid").node(1).stored();
        let peer = Peer { id: 1.into(), incarnation: 9.into() };
        let image = Image::for_new_group(stored, GroupId::new(5), peer).expect("it has a group");
        let mut frames: Vec<Vec<u8>> = image.frames().collect();
        assert!(failure(1, &frames.concat()).is_none());
        let error = failure(2, &frames.concat());
        assert!(
            matches!(error, Some(Error::Restore { error: RestoreError::WrongNode { .. }, .. })),
            "{error:?}"
        );
        *frames[1].last_mut().expect("a frame has bytes") ^= 1;
        let error = failure(1, &frames.concat());
        assert!(matches!(error, Some(Error::Damaged { .. })), "{error:?}");
    }

    #[test]
    fn a_server_that_needs_others_needs_another_seed() {
        for (seeds, max_servers, is_voter, is_valid) in [
            ("", None, true, true),
            ("", Some(1), true, true),
            ("", Some(2), true, false),
            ("", None, false, false),
            ("a:1", Some(1), false, false),
            ("a:1", Some(2), false, true),
            ("a:1 localhost:1", None, false, false),
            ("a:1 b:1", None, false, true),
        ] {
            let mut settings = Settings::new("a:1");
            settings.listens_at = "127.0.0.1:1".parse().ok();
            settings.seeds = seeds.split_whitespace().map(String::from).collect();
            settings.max_servers = max_servers;
            settings.is_voter = is_voter;
            assert_eq!(
                check(&mut settings).is_ok(),
                is_valid,
                "{seeds:?}, {max_servers:?}, {is_voter}"
            );
        }
    }

    #[test]
    fn an_address_needs_a_port_only_if_others_connect_to_its_socket() {
        for (address, seeds, is_host, expected) in [
            ("a", "", false, Some("a")),
            ("a", "b:1", false, None),
            ("a:1", "b", false, None),
            ("a", "", true, None),
            ("a:0", "", true, Some("a:7")),
            ("a:0", "", false, Some("a:0")),
            ("a:1", "", true, Some("a:1")),
        ] {
            let mut settings = Settings::new(address);
            settings.seeds = seeds.split_whitespace().map(String::from).collect();
            if is_host {
                settings.host();
            }
            assert!(check(&mut settings).is_ok(), "without a socket, any text is an address");

            settings.listens_at = "127.0.0.1:7".parse().ok();
            let checked = check(&mut settings).map(|()| settings.address);
            assert_eq!(checked.ok().as_deref(), expected, "{address}, {seeds:?}");
        }
    }

    #[test]
    fn an_address_has_at_most_255_bytes() {
        let check = |bytes| check(&mut Settings::new("a".repeat(bytes)));
        assert!(check(255).is_ok());
        assert!(matches!(check(256), Err(Error::AddressTooLong { bytes: 256 })));
    }

    #[test]
    fn a_damaged_log_is_only_set_aside_if_that_is_allowed_and_others_can_replace_it() {
        for (rejoins, seed, starts) in [(true, "b", true), (true, "a", false), (false, "b", false)]
        {
            let mut settings = Settings::new("a");
            settings.rejoins_if_damaged = rejoins;
            settings.seeds = vec![seed.into()];
            let contents = Contents { log: Some(Err(RestoreError::Empty)), ..Contents::default() };
            let storage = &mut Storage::new(true);

            let claim = Claim::new(&mut network("a"), storage, &mut settings, contents);
            let new_name = claim.ok().and_then(|claim| claim.sets_log_aside);
            assert_eq!(new_name, starts.then_some(File::DamagedLog), "{rejoins}, {seed}");
            assert!(!storage.is_busy(), "the log keeps its name until the claim has succeeded");
        }
    }

    #[test]
    fn a_lobby_has_longer_timeouts_and_a_server_with_clients_a_longer_log() {
        let settings = &mut Settings::new("a");
        settings.host();
        settings.clients = Some(Default::default());
        let config =
            Folder { network: &mut network("a"), storage: &mut Storage::new(false), settings }
                .config(None);

        let timeouts = [config.election_timeout, config.request_timeout, config.lock_timeout];
        assert_eq!(timeouts.map(hamok::Ticks::get), [20, 100, 120]);
        assert_eq!(config.max_log_bytes, 67_108_864);
        assert_eq!(config.max_log_entries, 524_288);
    }
}
