//! The application's handle of a running server.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot;
use hamok::operating::{Membership, Role, Status, leave, transfer_leadership};
use hamok::{Failure, NodeId, NotExecuted, Unknown, sync};
use hamok_app::AppNode;
use hamok_app::internal::panics::shielded;

use crate::error::Error;
use crate::hosted::overview::{Overview, Recovered, Stop, Successor};
use crate::lobby::{Invitation, LobbyError, LobbyStatus, MatchId, Quit, RecoverError, Ticket};
use crate::machine::io::{Command, LobbyCall};
use crate::machine::lobby::{Press, check_press};

/// A running server, as its application uses it. It dereferences to [`AppNode`].
///
/// Cloning is cheap. The server stops when the last clone and the last guard are dropped. The futures
/// complete only while the server makes steps, so the thread that makes them must not block on one.
#[derive(Clone)]
pub struct Handle {
    pub(crate) app: AppNode,
    pub(crate) overview: Arc<Overview>,
    pub(crate) shutdown_timeout: Duration,
    /// As of the start. The overview has the current addresses.
    pub(crate) invitation: Option<Invitation>,
}

/// How long `quit` and `quit_now` wait for jobs and guards, so that time remains for leaving.
const QUIT_PATIENCE: Duration = Duration::from_secs(1);
const QUIT_NOW_PATIENCE: Duration = Duration::from_millis(250);

impl Handle {
    /// Returns the address of this server or of a member, if it is known.
    #[must_use]
    pub fn address_of(&self, id: NodeId) -> Option<String> {
        self.overview.state().addresses.get(&id).cloned()
    }

    /// Returns an invitation with the addresses of this server and the current members. Returns `None` if
    /// the server is not in a [lobby](hamok::manual::lobbies).
    #[must_use]
    pub fn invitation(&self) -> Option<Invitation> {
        let invitation = self.invitation.clone()?;
        Some(Invitation {
            addresses: self.overview.state().addresses_of_lobby.clone(),
            ..invitation
        })
    }

    /// Returns the ticket with which this player can return without its data folder. Returns `None` if the server
    /// is not in a [lobby](hamok::manual::lobbies#seats).
    #[must_use]
    pub fn ticket(&self) -> Option<Ticket> {
        Some(Ticket {
            lobby: self.invitation.as_ref()?.lobby,
            player: self.status().identity.peer.id,
        })
    }

    /// Returns what this player is doing, who can take over, and whom the lobby admits. Returns `None` if the server
    /// is not in a lobby.
    #[must_use]
    pub fn lobby_status(&self) -> Option<LobbyStatus> {
        self.invitation.is_some().then(|| self.overview.state().lobby.clone())
    }

    /// Sets or removes the limit of the [seats](hamok::manual::lobbies#seats). A lower limit removes no player.
    ///
    /// # Errors
    /// If the server is not in a lobby, or the change is not committed within a request timeout.
    pub async fn set_max_players(&self, limit: Option<usize>) -> Result<(), LobbyError> {
        self.call_lobby(LobbyCall::SetMaxPlayers(limit)).await
    }

    /// Closes the lobby to new players, or opens it. Players that have a [seat](hamok::manual::lobbies#seats) can
    /// always return, as [`Ticket`] describes.
    ///
    /// # Errors
    /// If the server is not in a lobby, or the change is not committed within a request timeout.
    pub async fn set_closed(&self, is_closed: bool) -> Result<(), LobbyError> {
        self.call_lobby(LobbyCall::SetClosed(is_closed)).await
    }

    /// [Ends the lobby](hamok::manual::lobbies#leaving-and-ending) for all players, and waits until this server
    /// has stopped. Each other player reports `LobbyEnded`, and stops within three election timeouts, which are 3 seconds
    /// by default. The folders of all players that were connected are then free for the next match.
    ///
    /// # Errors
    /// If the server is not in a lobby, or the end is not committed within a request timeout.
    pub async fn end(&self) -> Result<(), LobbyError> {
        if !self.has_ended() {
            self.call_lobby(LobbyCall::End).await?;
        }
        // A failure no longer matters to the lobby.
        let _ = self.stopped().await;
        Ok(())
    }

    /// Continues a [lobby](hamok::manual::lobbies#after-a-lost-majority) that has lost its majority. Call it
    /// on each survivor, when the players have decided to continue without the others.
    ///
    /// **The new group may lack acknowledged changes, and survivors that do not reach each other continue as separate groups.**
    /// Show [`LobbyStatus::recovery_cost`] before the call.
    ///
    /// One survivor founds a new group under the name of the lobby. Of those that all others reach, it is the one with
    /// the most recent log, and [`LobbyStatus::founder`] names it. A player that cannot be reached founds the group only
    /// if no reachable one has data, as when a host without a disk returns. It then passes its vote to that host.
    ///
    /// The others wait for that group, and join it. So does a [superseded](crate::LobbyPhase::Superseded) player that calls
    /// this method. Missing players that start again elect no leader while they are superseded, even if they are a
    /// majority. Invitations, seat tickets, the limit of the seats and the closing remain valid.
    ///
    /// A player that joins keeps its data until the new data has arrived. Its folder then
    /// [keeps the former match](hamok::manual::lobbies#kept-matches). If the other group refuses the player or has no leader for a
    /// lock timeout, or if the disk has no space for both matches, the player returns to its data. The new handle is then
    /// `Replaced`, too, and the one after it has a [`recovery_failure`](LobbyStatus::recovery_failure).
    ///
    /// All handles, guards and streams of the former node then end. This method returns the handle of the new
    /// node, and the server also emits it with [`Started`](crate::Output::Started). Await
    /// [`ready`](AppNode::ready) before you use its data. If the future is dropped while the former node still
    /// runs, nothing changes. If it is dropped later, the next call returns the new handle.
    ///
    /// # Errors
    /// See [`RecoverError`]. The node continues, unless it has stopped.
    pub async fn recover(&self) -> Result<Self, RecoverError> {
        self.replace_node(Press::Recover).await
    }

    /// Joins the other group of a [split](LobbyStatus::split) lobby, also if this player is not superseded.
    ///
    /// **The other match replaces that of this player**, and its group loses the player as in a crash. Show
    /// [`LobbyStatus::switch_cost`] before the call. A superseded group admits only players
    /// that have a seat there. Otherwise this is like [`recover`](Self::recover), but it never founds a group.
    ///
    /// # Errors
    /// See [`RecoverError`]. The node continues, unless it has stopped.
    pub async fn switch_group(&self) -> Result<Self, RecoverError> {
        self.replace_node(Press::SwitchGroup).await
    }

    /// Continues a match of this player as a new group, which the other players can join. Returns the handle of the new
    /// node, like [`recover`](Self::recover).
    ///
    /// # A kept match
    /// The call is possible in any phase, also after the lobby has ended and the player has started again. The player founds the
    /// group alone, and its former group loses it as in a crash. The current match becomes a kept one in turn.
    ///
    /// If the kept match has made more changes than the current one since they parted, the former group becomes
    /// [`Superseded`](crate::LobbyPhase::Superseded), and its players join with `recover`. Otherwise the new group is the
    /// superseded one, and they join with [`switch_group`](Self::switch_group).
    ///
    /// # The current match
    /// [`MatchId::CURRENT`] lets a superseded group that has lost its majority continue without the other group. Call it on each
    /// survivor. It works like `recover` in a stranded group, and [`LobbyStatus::own_founder`] names the founder. If the
    /// group only lacked the vote of this player, it continues as it is, and the call fails with `HasMajority`.
    ///
    /// # Errors
    /// See [`RecoverError`]. The node continues, unless it has stopped.
    pub async fn continue_match(&self, id: MatchId) -> Result<Self, RecoverError> {
        self.replace_node(Press::Continue(id)).await
    }

    /// Removes a [kept match](LobbyStatus::kept_matches) from the data folder, for good. It succeeds if there is no such match.
    ///
    /// # Errors
    /// If the server is not in a lobby or has stopped, or if the file cannot be removed.
    pub async fn discard_match(&self, id: MatchId) -> Result<(), LobbyError> {
        self.call_lobby(LobbyCall::DiscardMatch(id)).await
    }

    async fn replace_node(&self, press: Press) -> Result<Self, RecoverError> {
        if self.invitation.is_none() {
            return Err(RecoverError::NoLobby);
        }

        let result = self.request_recovery(press)?;
        let _replaced = shielded(result).await.ok().transpose()?;

        let mut state = self.overview.state();
        let Successor { app, overview } = state.successor.take().ok_or(RecoverError::Stopped)?;
        state.is_successor_taken = true;
        drop(state);

        // Another call of `recover` may never be polled again.
        self.overview.end(Ok(()));
        Ok(Self { app, overview, ..self.clone() })
    }

    /// Returns whether a [recovery](Handle::recover) has ended this handle.
    #[must_use]
    pub fn is_replaced(&self) -> bool {
        self.overview.state().is_replaced
    }

    /// Returns whether the server has stopped, and not only replaced this node. Only for `hamok-tokio`.
    #[doc(hidden)]
    #[must_use]
    pub fn has_stopped(&self) -> bool {
        self.overview.stopping.result().is_some()
    }

    /// Waits until the server has stopped, or a [recovery](Handle::recover) has ended this handle. If a call of `recover`
    /// waits, that call returns first, so keep polling it.
    ///
    /// # Errors
    /// If it stopped because of a failure, such as a full disk.
    pub async fn stopped(&self) -> Result<(), Error> {
        loop {
            let ended = self.overview.stopping.ended.listen();
            let of_node = self.overview.state().ending.clone();
            if let Some(result) = of_node.or_else(|| self.overview.stopping.result()) {
                return result;
            }
            shielded(ended).await;
        }
    }

    /// Stops the server. It remains a member, and can be started again.
    ///
    /// The process first [winds down](AppNode::wind_down). A leader then transfers its leadership, so that
    /// the group continues without an election timeout. Pending calls fail.
    ///
    /// A [replaced](Self::is_replaced) handle stops the newest node, unless [`recover`](Self::recover) has returned the
    /// next handle before this call. The same holds for [`quit`](Self::quit) and [`quit_now`](Self::quit_now).
    ///
    /// # Errors
    /// If the server had already stopped because of a failure, or the disk does not respond for five seconds.
    pub async fn shutdown(&self) -> Result<(), Error> {
        let Some(node) = self.node_to_stop() else { return self.stopped().await };

        let _wound_down = node.wind_down(self.shutdown_timeout).await;
        if node.status().role == Role::Leader {
            // Without another voter that has caught up, the group needs an election later.
            let _ = node.call(transfer_leadership(None)).await;
        }
        self.stop(Stop::Requested).await
    }

    /// Removes the server from the group and stops it. The process first [winds down](AppNode::wind_down).
    ///
    /// # In a lobby
    /// A player that [leaves](hamok::manual::lobbies#leaving-and-ending) frees its seat and its folder. The times below are
    /// those of the default timeouts.
    ///
    /// - **Silent voters do not prevent it.** If the remaining voters would have no majority, the same change demotes those
    ///   that are silent. They get their votes back when they return and can be reached. A voter whose replies are
    ///   seconds late is not silent, so the call waits for it, and may time out.
    /// - **The last voter** ends the lobby if no other player has responded for 2 seconds. Otherwise it waits 5 seconds for
    ///   the others to leave or to get a vote, and then fails with `NoVoterLeft`. Call [`end`](Handle::end) or
    ///   [`quit_now`](Handle::quit_now) then.
    /// - **A player checks that it can leave before it releases anything.** So a refused player keeps its entries, unless
    ///   another player fails between that check and the commit.
    /// - While all voters leave a lobby without learners, that lobby admits nobody.
    ///
    /// Any number of players may leave at once.
    ///
    /// # Errors
    /// If it could not be removed, for example because the remaining voters have no majority. It then
    /// continues to run with its subscriptions, but may have released its locks and owned entries.
    pub async fn leave(&self) -> Result<(), Failure> {
        self.leave_with(self.shutdown_timeout, false).await
    }

    /// Tries to [leave](Handle::leave) for one request timeout, and stops the server in any case. It waits at most
    /// a second for jobs and guards. A player that has never reached its lobby stops at once.
    ///
    /// # Errors
    /// As for [`shutdown`](Handle::shutdown).
    pub async fn quit(&self) -> Result<Quit, Error> {
        self.quit_with(Command::StopAfterTimeout, QUIT_PATIENCE).await
    }

    /// Leaves the lobby, or [ends](Handle::end) it if no other player can get a vote. Call it when the player closes the
    /// window of a game without saves. **It gives up the seat and the saved match**, which [`shutdown`](Self::shutdown) keeps.
    ///
    /// The server begins to stop after two election timeouts, which are 2 seconds by default. On a slow link, it takes up to
    /// twice as long if the others would lose their majority, so hide the window first. An end adds up to a second. It waits
    /// at most 250 ms for jobs and guards. A [stranded](crate::LobbyPhase::Stranded) player stops at once. Outside a
    /// lobby, this is [`quit`](Handle::quit) with these shorter times.
    ///
    /// # Errors
    /// As for [`shutdown`](Handle::shutdown).
    pub async fn quit_now(&self) -> Result<Quit, Error> {
        self.quit_with(Command::StopSoon, QUIT_NOW_PATIENCE).await
    }

    async fn quit_with(&self, deadline: Command, patience: Duration) -> Result<Quit, Error> {
        let Some(node) = self.node_to_stop() else {
            return self.stopped().await.map(|()| Quit::Stopped);
        };

        let is_urgent = matches!(deadline, Command::StopSoon);
        node.overview.state().quits.push(deadline);
        self.overview.waker.wake_by_ref();

        // The lobby may also end after this has failed, so the result comes from the server.
        let _ = node.leave_with(self.shutdown_timeout.min(patience), is_urgent).await;
        self.stop(Stop::Requested).await?;
        Ok(if node.overview.state().has_left { Quit::Left } else { Quit::Stopped })
    }

    /// Returns the handle of the newest node, or `None` if `recover` has passed the next one to the program.
    fn node_to_stop(&self) -> Option<Self> {
        if self.overview.state().is_successor_taken {
            return None;
        }

        let mut node = self.clone();
        loop {
            let successor = node.overview.state().successor.clone();
            let Some(Successor { app, overview }) = successor else { return Some(node) };
            node = Self { app, overview, ..node };
        }
    }

    async fn leave_with(&self, patience: Duration, is_urgent: bool) -> Result<(), Failure> {
        match self.leave_lobby(patience, is_urgent).await {
            Err(LobbyError::NoLobby) => self.leave_group(patience).await,
            Err(LobbyError::Failed(failure)) if !self.has_ended() => Err(failure),
            Ok(()) | Err(LobbyError::Failed(_) | LobbyError::NotDiscarded) => {
                // A failure no longer matters to the lobby.
                let _ = self.stopped().await;
                Ok(())
            }
        }
    }

    async fn leave_lobby(&self, patience: Duration, is_urgent: bool) -> Result<(), LobbyError> {
        let prepared = self.call_lobby(LobbyCall::PrepareLeave);

        // A player that stops in any case saves round trips if it releases its entries during the check.
        let mut wound_down = None;
        if is_urgent && self.invitation.is_some() && self.status().ready {
            wound_down = Some(self.wind_down_to_leave(patience).await);
        }
        prepared.await?;

        // A removed player can release nothing.
        if wound_down.is_none() && self.status().membership != Membership::Removed {
            wound_down = Some(self.wind_down_to_leave(patience).await);
        }
        let result = self.call_lobby(LobbyCall::Leave).await;
        drop(wound_down);
        result
    }

    async fn leave_group(&self, patience: Duration) -> Result<(), Failure> {
        // Only a member can release something, so that comes first, unless the node cannot leave.
        let Status { configuration, identity, .. } = self.status();
        let has_successor = configuration.voters().any(|voter| voter != identity.peer);
        let _wound_down = if has_successor && self.call(sync()).await.is_ok() {
            Some(self.wind_down_to_leave(patience).await)
        } else {
            None
        };

        self.call(leave()).await?;
        // A failure no longer matters to the group.
        let _ = self.stop(Stop::Left).await;
        Ok(())
    }

    fn has_ended(&self) -> bool {
        self.overview.state().lobby.has_ended
    }

    /// Makes the call at once, and returns its result.
    fn call_lobby(&self, call: LobbyCall) -> impl Future<Output = Result<(), LobbyError>> {
        let reply = self.pass_lobby_call(call);
        let stopped = LobbyError::Failed(Failure::Unknown(Unknown::Stopped));
        async move { shielded(reply?).await.unwrap_or(Err(stopped)) }
    }

    fn pass_lobby_call(
        &self,
        call: LobbyCall,
    ) -> Result<oneshot::Receiver<Result<(), LobbyError>>, LobbyError> {
        if self.invitation.is_none() {
            return Err(LobbyError::NoLobby);
        }

        let (caller, result) = oneshot::channel();
        {
            let mut state = self.overview.state();
            if state.ending.is_some() || state.is_replaced {
                return Err(LobbyError::Failed(Failure::NotExecuted(NotExecuted::Stopped)));
            }
            state.lobby_calls.push((call, caller));
        }

        self.overview.waker.wake_by_ref();
        Ok(result)
    }

    /// Returns the result of a recovery. It is cancelled at once if the node has already ended.
    fn request_recovery(&self, press: Press) -> Result<oneshot::Receiver<Recovered>, RecoverError> {
        let status = self.status();
        let (sender, result) = oneshot::channel();

        let mut state = self.overview.state();
        // The next node has another match than the one that the caller means.
        if state.is_replaced && matches!(press, Press::Continue(_)) {
            return Err(RecoverError::Stopped);
        }
        if state.successor.is_none() && state.ending.is_none() {
            if !state.is_replaced {
                check_press(press, &status, &state.lobby)?;
            }
            state.recoveries.retain(|(_, call)| !call.is_canceled());
            if state.recoveries.iter().any(|(other, _)| press.excludes(*other)) {
                return Err(RecoverError::OtherPress);
            }
            state.recoveries.push((press, sender));
        }
        Ok(result)
    }

    async fn stop(&self, reason: Stop) -> Result<(), Error> {
        let stopping = &self.overview.stopping;
        stopping.ask(reason);
        self.overview.waker.wake_by_ref();

        loop {
            let ended = stopping.ended.listen();
            if let Some(result) = stopping.result() {
                return result;
            }
            shielded(ended).await;
        }
    }
}

impl Deref for Handle {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.app
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handle").field("app", &self.app).finish_non_exhaustive()
    }
}
