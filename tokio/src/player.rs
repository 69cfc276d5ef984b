//! The methods of `Builder` and `Node` for the players of a lobby.

use hamok_server::address::NO_ADDRESS;
use hamok_server::{
    Handle, Invitation, LobbyError, LobbyStatus, MatchId, Quit, RecoverError, Ticket,
};

use crate::admin::Admin;
use crate::blocking::block_on;
use crate::builder::{Builder, LobbyStart};
use crate::error::StopError;
use crate::node::Node;

/// # Lobbies
///
/// These settings are for the players of a game. See [`lobbies`](crate::lobbies).
impl Builder {
    /// Founds a [lobby](hamok::manual::lobbies) with a random key, which encrypts all connections and admits
    /// the players. Otherwise like [`host`](Builder::host).
    ///
    /// The invitation contains the key, so the others need no further call. **Everyone who has the invitation
    /// can read and change all data**; see [Security](hamok::manual::security#lobbies). The key is not stored in
    /// the data folder, so keep the invitation to return.
    ///
    /// A key replaces certificates: the start fails if [`tls`](Builder::tls) is called, too.
    ///
    /// The key has 256 bits, and the invitation ends with `/key=` and its 64 hexadecimal digits. If a player has a
    /// wrong key, or only one side uses TLS, its `ready` fails, and its problem is `Incompatible`.
    pub fn host_encrypted(self) -> Self {
        Self { lobby: Some(LobbyStart::HostEncrypted), ..self.host() }
    }

    /// Founds a [lobby](hamok::manual::lobbies) with a new random name, in place of `seeds` and
    /// `cluster`. [`Node::invitation`](crate::Node::invitation) lets other players join it.
    ///
    /// Prefer [`host_encrypted`](Builder::host_encrypted), which lets other machines join. Use `host` if all players run on
    /// one machine, or with your own [certificates](Builder::tls).
    ///
    /// The start fails if the folder contains data. A host that returns calls [`join`](Builder::join).
    pub fn host(mut self) -> Self {
        self.settings.host();
        self.settings.lobby_key = None;
        self.lobby = Some(LobbyStart::Host);
        self
    }

    /// Joins a [lobby](hamok::manual::lobbies) or returns to it, in place of `seeds` and `cluster`.
    ///
    /// The node never founds a group. The start fails if the folder belongs to another lobby. If the
    /// invitation has a key, all connections are encrypted. A player without an address uses
    /// [`Node::guest`](crate::Node::guest). [`hamok_server::Settings::join`] states when a player gets a vote.
    pub fn join(mut self, invitation: Invitation) -> Self {
        self.settings.join(invitation);
        self.lobby = Some(LobbyStart::Join);
        self
    }

    /// Sets other addresses that lead to this player, such as the forwarded port of its router.
    ///
    /// Invitations contain up to 16 addresses of each player. The node does not listen on these, and ignores them
    /// outside a [lobby](hamok::manual::lobbies).
    pub fn further_addresses(
        mut self,
        addresses: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        self.settings.further_addresses = addresses.into_iter().map(Into::into).collect();
        self
    }

    /// Returns to the seat of a stored [ticket](crate::Node::ticket), even if the lobby is full or closed.
    ///
    /// The ticket is ignored if it belongs to another lobby, or if the folder has data of this lobby.
    pub fn ticket(mut self, ticket: Ticket) -> Self {
        self.settings.ticket = Some(ticket);
        self
    }

    /// Limits the [seats](hamok::manual::lobbies#seats) of a new lobby, including that of its host. No limit by default.
    ///
    /// Only a [host](Builder::host) uses it. [`Node::set_max_players`](crate::Node::set_max_players) changes it.
    pub fn max_players(mut self, limit: usize) -> Self {
        self.settings.max_players = Some(limit);
        self
    }

    /// Gives a new lobby [one voter instead of two](hamok::manual::lobbies#votes), so that only the crash of that
    /// player stops it. **A recovery can then lose acknowledged writes.**
    ///
    /// Only a [host](Builder::host) uses it. The lobby stores it, so it also holds after the host has left.
    /// [`hamok_server::Settings::avoids_two_voters`] has the exact rules.
    pub fn avoids_two_voters(mut self) -> Self {
        self.settings.avoids_two_voters = true;
        self
    }

    /// Lets a player without a vote join a lobby that another one has [recovered](crate::Node::recover), once its own
    /// group has no majority. The new match then replaces its own, which a folder
    /// [keeps](hamok::manual::lobbies#kept-matches). It never founds a group.
    ///
    /// Its guards end first, and its pending calls end as `Unknown`. The phase of its node is then
    /// [`Replaced`](crate::lobbies::LobbyPhase::Replaced), and [`recover`](crate::Node::recover) returns the next node.
    pub fn follows_recovery(mut self) -> Self {
        self.settings.follows_recovery = true;
        self
    }

    /// Lets a player **discard the data** of another lobby or group in its folder.
    ///
    /// By default, the start fails with [`StartError::OtherLobby`](crate::StartError::OtherLobby). See
    /// [`hamok_server::Settings::replaces_other_lobby`].
    pub fn replaces_other_lobby(mut self) -> Self {
        self.settings.replaces_other_lobby = true;
        self
    }
}

/// # Lobbies
///
/// These methods are for the players of a game. See [`lobbies`](crate::lobbies).
impl Node {
    /// Configures a player that [joins](Builder::join) a lobby, has no address, and accepts no connections.
    ///
    /// It works behind a home router, and continues when its IP address changes. It is a full player, but gets
    /// no vote, so it cannot take over from the host.
    ///
    /// Without a key, `tls` or `allow_unencrypted`, its start fails with `UnencryptedInvitation`, unless the
    /// invitation has only loopback addresses.
    pub fn guest(invitation: Invitation) -> Builder {
        Self::builder(NO_ADDRESS).join(invitation)
    }

    /// Returns an invitation with the addresses of this node and the current members. Returns `None` if the
    /// node is not in a [lobby](hamok::manual::lobbies).
    ///
    /// If the lobby has a [key](Builder::host_encrypted), the text of the invitation is a secret.
    #[must_use]
    pub fn invitation(&self) -> Option<Invitation> {
        self.app.invitation()
    }

    /// Returns the ticket with which this player can [return](Builder::ticket) without its data folder. Returns
    /// `None` if the node is not in a lobby.
    #[must_use]
    pub fn ticket(&self) -> Option<Ticket> {
        self.app.ticket()
    }

    /// Returns what this player is doing, who can take over, and whom the lobby admits. Returns `None` if the node is
    /// not in a lobby.
    #[must_use]
    pub fn lobby_status(&self) -> Option<LobbyStatus> {
        self.app.lobby_status()
    }

    /// Sets or removes the limit of the [seats](hamok::manual::lobbies#seats). A lower limit removes no player.
    ///
    /// # Errors
    /// If the node is not in a lobby, or the change is not committed within a request timeout.
    pub async fn set_max_players(&self, limit: Option<usize>) -> Result<(), LobbyError> {
        self.app.set_max_players(limit).await
    }

    /// Closes the lobby to new players, or opens it. Players that have a [seat](hamok::manual::lobbies#seats) can
    /// always return, as [`Ticket`] describes.
    ///
    /// # Errors
    /// If the node is not in a lobby, or the change is not committed within a request timeout.
    pub async fn set_closed(&self, is_closed: bool) -> Result<(), LobbyError> {
        self.app.set_closed(is_closed).await
    }

    /// Continues a [lobby](hamok::manual::lobbies#after-a-lost-majority) that has lost its majority, and
    /// returns the node that replaces this one. Call it on each survivor, when the players have decided to
    /// continue without the others.
    ///
    /// **The new group may lack acknowledged changes, and survivors that do not reach each other continue as separate groups.**
    /// Show [`LobbyStatus::recovery_cost`] before the call.
    /// [`hamok_server::Handle::recover`] states which survivor keeps its data.
    ///
    /// This node then stops, with all its clones, guards and streams. If the future is dropped before that,
    /// nothing changes. If it is dropped later, the next call returns the new node. Await [`ready`](crate::AppNode::ready) on the new node before you use its data.
    ///
    /// # Errors
    /// See [`RecoverError`]. This node continues, unless it has stopped.
    pub async fn recover(&self) -> Result<Self, RecoverError> {
        Ok(self.replaced_by(self.app.recover().await?))
    }

    /// Joins the other group of a [split](LobbyStatus::split) lobby, whose match replaces that of this player. Returns the
    /// node that replaces this one. [`hamok_server::Handle::switch_group`] has the rules.
    ///
    /// # Errors
    /// See [`RecoverError`]. This node continues, unless it has stopped.
    pub async fn switch_group(&self) -> Result<Self, RecoverError> {
        Ok(self.replaced_by(self.app.switch_group().await?))
    }

    /// Continues a [kept match](hamok::manual::lobbies#kept-matches) or the current one as a new group, which the other players
    /// can join. Returns the node that replaces this one. [`hamok_server::Handle::continue_match`] has the rules.
    ///
    /// # Errors
    /// See [`RecoverError`]. This node continues, unless it has stopped.
    pub async fn continue_match(&self, id: MatchId) -> Result<Self, RecoverError> {
        Ok(self.replaced_by(self.app.continue_match(id).await?))
    }

    /// Removes a [kept match](LobbyStatus::kept_matches) from the data folder, for good. It succeeds if there is no such match.
    ///
    /// # Errors
    /// If the node is not in a lobby or has stopped, or if the file cannot be removed.
    pub async fn discard_match(&self, id: MatchId) -> Result<(), LobbyError> {
        self.app.discard_match(id).await
    }

    fn replaced_by(&self, app: Handle) -> Self {
        let admin = Admin { caller: (&*app).into(), ..self.admin.clone() };
        Self { app, admin, ending: self.ending.clone() }
    }

    /// Leaves the lobby, or [ends](Node::end) it if no other player can get a vote. Call it when the player closes the
    /// window of a game without saves. **It gives up the seat and the saved match**, which [`shutdown`](Self::shutdown) keeps.
    ///
    /// The node begins to stop after two election timeouts, which are 2 seconds by default. On a slow link, it takes up to
    /// twice as long if the others would lose their majority, so hide the window first. An end adds up to a second. It waits
    /// at most 250 ms for jobs and guards. A [stranded](crate::lobbies::LobbyPhase::Stranded) player stops at once. Outside a
    /// lobby, this is [`quit`](Node::quit) with these shorter times.
    ///
    /// # Errors
    /// As for [`shutdown`](Node::shutdown).
    pub async fn quit_now(&self) -> Result<Quit, StopError> {
        let result = self.app.quit_now().await;
        self.stopped().await?;
        result.map_err(StopError::of)
    }

    /// [Ends the lobby](hamok::manual::lobbies#leaving-and-ending) for all players, and waits until this node has
    /// stopped. The other nodes [stop by themselves](hamok_server::Handle::end). Their folders are then free for the next match.
    ///
    /// # Errors
    /// If the node is not in a lobby, or the end is not committed within a request timeout.
    pub async fn end(&self) -> Result<(), LobbyError> {
        self.app.end().await?;
        // A failure no longer matters to the lobby.
        let _ = self.stopped().await;
        Ok(())
    }

    /// Like [`set_max_players`](Self::set_max_players), but blocks the thread.
    pub fn blocking_set_max_players(&self, limit: Option<usize>) -> Result<(), LobbyError> {
        block_on(self.set_max_players(limit))
    }

    /// Like [`set_closed`](Self::set_closed), but blocks the thread.
    pub fn blocking_set_closed(&self, is_closed: bool) -> Result<(), LobbyError> {
        block_on(self.set_closed(is_closed))
    }

    /// Like [`quit_now`](Self::quit_now), but blocks the thread.
    pub fn blocking_quit_now(&self) -> Result<Quit, StopError> {
        block_on(self.quit_now())
    }

    /// Like [`end`](Self::end), but blocks the thread.
    pub fn blocking_end(&self) -> Result<(), LobbyError> {
        block_on(self.end())
    }
}
