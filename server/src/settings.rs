//! How a server is configured.

use std::fmt;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use hamok::clients::GatewaySettings;
use hamok::operating::GroupId;
use hamok::{Config, Ticks};

use crate::address::{NO_ADDRESS, shown};
use crate::lobby::{Invitation, Lobby, LobbyKey, Ticket};

/// The settings of a [`Server`](crate::Server).
#[non_exhaustive]
pub struct Settings {
    /// Where the other servers reach this one, and only this one. At most 255 bytes. Only the adapter
    /// interprets it, unless [`listens_at`](Settings::listens_at) is set.
    pub address: String,
    /// The addresses of the servers that found the group. Use the same list on all servers. Without other
    /// seeds than itself, a server founds a group whenever it starts without data.
    pub seeds: Vec<String>,
    /// How many servers can run at a time. It is needed to found a group if a seed leads to several.
    pub max_servers: Option<usize>,
    /// The name of the cluster. Servers refuse connections from other clusters. Default `hamok`.
    pub cluster: String,
    /// Whether the adapter performs [disk jobs](crate::Output::Disk). Set either this or [`is_in_memory`](Settings::is_in_memory).
    pub has_disk: bool,
    /// Whether the data may be only in memory, without `has_disk`. The group then loses it if a majority of its voters stops.
    pub is_in_memory: bool,
    /// Whether a server with a damaged log joins again without it. By default, its start fails.
    ///
    /// Such a server founds no group, so the others must have a majority. Its log replaces the file `log.damaged`.
    pub rejoins_if_damaged: bool,
    /// Founds a new group with the stored data, if that belongs to this group. See [`hamok::Node::recover`].
    pub recover: Option<GroupId>,
    /// Whether a new server asks to become a voter. Default true.
    pub is_voter: bool,
    /// Whether the adapter performs [remote calls](crate::Output::Remote). By default, they time out.
    pub has_remote_store: bool,
    /// The socket at which the adapter listens, if addresses have the form `host:port`. The server then
    /// checks all addresses, and recognises its own among the seeds under other names.
    pub listens_at: Option<SocketAddr>,
    /// The only socket address to which the name in [`address`](Settings::address) leads, if that is known.
    pub resolves_to: Option<SocketAddr>,
    /// Whether the adapter listens at another address than [`address`](Settings::address). The server then
    /// checks that this address leads to it.
    pub is_forwarded: bool,
    /// The id of the process in its operating system, for messages.
    pub pid: u32,
    /// The unit of all durations in [`Config`]. Use the same on all servers. Default 50 ms.
    pub tick: Duration,
    /// How long [`Handle::shutdown`](crate::Handle::shutdown) and [`leave`](crate::Handle::leave) wait for
    /// jobs and guards. Default 5 seconds.
    pub shutdown_timeout: Duration,
    /// The time without a [sign of life](crate::AppNode::keep_alive) after which the process gives up its
    /// jobs, locks and owned entries. No limit by default.
    pub stuck_after: Option<Duration>,
    /// The most bytes of calls that wait for their turn. Default 256 MiB.
    pub waiting_bytes: u64,
    /// The most bytes that wait for the reader of a stream. Default 64 MiB.
    pub stream_bytes: u64,
    /// Whether the adapter serves [operators](crate::Output::Operator). Advice then names the command `hamok`.
    pub serves_operators: bool,
    /// Whether it tells the other members its [release](crate::Release), which their operators then see.
    pub shows_release: bool,
    /// The limits for [clients](hamok::manual::clients), if the adapter has a port for them.
    pub clients: Option<GatewaySettings>,
    /// The memory for the [history](hamok::Node::keep_history) of the latest changes. By default, a server that
    /// serves clients keeps 64 MiB, and another one keeps none.
    pub history_bytes: Option<u64>,
    /// Where clients reach this server, as `host:port`. All members advertise it to their clients, which then
    /// send their tokens there. It is ignored without [`clients`](Settings::clients). By default, there is none.
    pub client_address: Option<String>,
    /// Other addresses of this player, such as that of its router. Invitations contain the first
    /// [15](crate::address::MAX_FURTHER_ADDRESSES). They are ignored outside a [lobby](hamok::manual::lobbies).
    pub further_addresses: Vec<String>,
    /// The key that invitations carry. A host sets it itself, and [`join`](Settings::join) takes it from the invitation.
    /// The server encrypts nothing and checks no key; its adapter does.
    pub lobby_key: Option<LobbyKey>,
    /// The first limit of the [seats](hamok::manual::lobbies#seats) of a lobby. Only a [host](Settings::host) uses it.
    pub max_players: Option<usize>,
    /// Whether a lobby has [one voter instead of two](hamok::manual::lobbies#votes), so that only the crash of that
    /// player stops it. A recovery can then lose acknowledged writes. Only a [host](Settings::host) uses it.
    /// Default false.
    ///
    /// The second player waits without a vote, and counts as a [successor](crate::LobbyStatus::successors). It gets its
    /// vote when there can be three voters, or when the only voter leaves. If two of three voters remain, the leader stays
    /// the only voter. A write is acknowledged once the only voter has it.
    pub avoids_two_voters: bool,
    /// Whether a player without a vote joins a lobby that another one has [recovered](crate::Handle::recover), once
    /// its own group has no majority. It does so only if that lobby descends from its group, and if it holds no later
    /// change than the survivors of that recovery. Otherwise it needs a call.
    ///
    /// The new match then replaces its own, which a folder [keeps](hamok::manual::lobbies#kept-matches). If that would evict a
    /// kept match, the player needs a call, too. It never founds a group. Its guards end first, its
    /// pending calls end as `Unknown`, and the server emits [`Started`](crate::Output::Started) again. Default false.
    pub follows_recovery: bool,
    /// Returns to a seat without a data folder. It is ignored if it belongs to another lobby, or if the folder has
    /// data of this lobby.
    pub ticket: Option<Ticket>,
    /// Whether a player discards the data of another lobby or group in its folder. By default, its start fails.
    ///
    /// The log is renamed to `log.left`, as after `leave`. A start that fails because of its settings or a conflict keeps
    /// the data.
    pub replaces_other_lobby: bool,
    /// Whether only clients get changes. The streams, locks and workers of its handles need them. Only for `hamok serve`.
    #[doc(hidden)]
    pub omits_change_events: bool,
    pub(crate) lobby: Option<Lobby>,
    /// The mutex only makes the settings `Sync`.
    configure: Option<Mutex<Configure>>,
}

type Configure = Box<dyn FnOnce(&mut Config) + Send>;

impl Settings {
    /// Returns the default settings for a server with this address.
    #[must_use]
    pub fn new(address: impl Into<String>) -> Self {
        Self {
            address: address.into(),
            seeds: Vec::new(),
            max_servers: None,
            cluster: "hamok".into(),
            has_disk: false,
            is_in_memory: false,
            rejoins_if_damaged: false,
            recover: None,
            is_voter: true,
            has_remote_store: false,
            listens_at: None,
            resolves_to: None,
            is_forwarded: false,
            pid: 0,
            tick: Duration::from_millis(50),
            shutdown_timeout: Duration::from_secs(5),
            stuck_after: None,
            waiting_bytes: hamok_app::Settings::WAITING_BYTES,
            stream_bytes: hamok_app::Settings::STREAM_BYTES,
            serves_operators: false,
            shows_release: false,
            clients: None,
            history_bytes: None,
            client_address: None,
            further_addresses: Vec::new(),
            lobby_key: None,
            max_players: None,
            avoids_two_voters: false,
            follows_recovery: false,
            ticket: None,
            replaces_other_lobby: false,
            omits_change_events: false,
            lobby: None,
            configure: None,
        }
    }

    /// Returns the settings for a player that [joins](Settings::join) a lobby, and accepts no connections. Its
    /// adapter needs no listener. It is a full player, but gets no vote.
    #[must_use]
    pub fn guest(invitation: Invitation) -> Self {
        let mut settings = Self::new(NO_ADDRESS);
        settings.join(invitation);
        settings
    }

    /// Founds a [lobby](hamok::manual::lobbies) with a new random name, which replaces the
    /// [`cluster`](Settings::cluster). [`Handle::invitation`](crate::Handle::invitation) lets others join it.
    ///
    /// The server itself does not encrypt, so everyone who can connect can read and change all data. Use this if your
    /// transport encrypts and authenticates. On plain TCP, prefer `Builder::host_encrypted` of `hamok-tokio`.
    ///
    /// The start fails if the folder contains data. A host that returns calls [`join`](Settings::join).
    pub fn host(&mut self) {
        self.lobby = Some(Lobby { name: 0, is_new: true });
        self.seeds = Vec::new();
    }

    /// Joins a [lobby](hamok::manual::lobbies), or returns to it. The server never founds a group.
    ///
    /// The invitation replaces the [`seeds`](Settings::seeds) and the [`cluster`](Settings::cluster). The
    /// start fails if the folder belongs to another lobby.
    ///
    /// # Votes
    /// A player becomes a voter once all responding voters have connected to it, and it has connected to them. It keeps its
    /// vote if it later moves behind a router. The exception is an only voter to which nobody has connected for 3 seconds:
    /// it passes its vote to a player that it reaches.
    ///
    /// `ready` of a reachable player waits for its vote. A [guest](Settings::guest) does not wait for one, and any other
    /// player waits at most 3 seconds for the connections. These times are those of the default timeouts.
    pub fn join(&mut self, invitation: Invitation) {
        self.lobby = Some(Lobby { name: invitation.lobby, is_new: false });
        self.seeds = invitation.addresses;
        self.lobby_key = invitation.key;
    }

    /// Sets a function that changes the configuration of the node, such as its limits.
    ///
    /// The server sets `id`, `incarnation`, `bootstrap` and `metadata` itself.
    pub fn configure(&mut self, configure: impl FnOnce(&mut Config) + Send + 'static) {
        self.configure = Some(Mutex::new(Box::new(configure)));
    }

    /// Adds a function that runs after that of [`configure`](Settings::configure). Only for this workspace.
    #[doc(hidden)]
    pub fn configure_further(&mut self, further: impl FnOnce(&mut Config) + Send + 'static) {
        let first = self.take_configure();
        self.configure(move |config| {
            if let Some(first) = first {
                first(config);
            }
            further(config);
        });
    }

    pub(crate) fn duration(&self, ticks: Ticks) -> Duration {
        self.tick.saturating_mul(ticks.get().try_into().unwrap_or(u32::MAX))
    }

    pub(crate) fn take_configure(&mut self) -> Option<Configure> {
        Some(self.configure.take()?.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seeds: Vec<_> = self.seeds.iter().map(|seed| shown(seed)).collect();
        f.debug_struct("Settings")
            .field("address", &shown(&self.address))
            .field("cluster", &self.cluster)
            .field("seeds", &seeds)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_debug_form_has_the_addresses_but_no_secret() {
        let mut settings = Settings::new("a:1");
        settings.seeds = vec!["b:1".into(), "user:secret@c".into()];
        let text = format!("{settings:?}");
        assert!(text.contains("a:1") && text.contains("b:1") && !text.contains("secret"), "{text}");
    }
}
