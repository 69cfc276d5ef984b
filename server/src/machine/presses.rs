//! Passes the presses and the calls of a player on, and takes the results of the disk for its kept matches.

use hamok::embedding::{RequestId, Stored};
use hamok::{Failure, NotExecuted};

use super::io::{LobbyCall, Output};
use super::lifecycle::{Lifecycle, Phase};
use super::lobby::{Event, Press, Shelf, check_press};
use super::player_driver::PlayerDriver;
use super::running::Running;
use super::slot::Slot;
use crate::disk::{DiskJob, Job, KeptLabel};
use crate::lobby::{LobbyError, MatchId, RecoverError};

impl<S: Slot> Lifecycle<S> {
    pub(super) fn on_lobby_call(&mut self, id: RequestId, call: LobbyCall) {
        let is_player = self.settings.lobby.is_some();
        let has_shelf = self.storage.shelf.is_some();
        let result = match (self.running_player(), call) {
            (Some(_), LobbyCall::DiscardMatch(kept)) if has_shelf => {
                self.discards.push_back(id);
                return self.emit(Output::Disk(DiskJob(Job::DiscardKept(kept.0))));
            }
            (Some(_), LobbyCall::DiscardMatch(_)) => Ok(()),
            (Some(lobby), _) => return lobby.events.push(Event::Call(id, call)),
            (None, _) if !is_player => Err(LobbyError::NoLobby),
            (None, _) => Err(LobbyError::Failed(Failure::NotExecuted(NotExecuted::Stopped))),
        };
        self.emit(Output::LobbyReply(id, result));
    }

    pub(super) fn on_press(&mut self, press: Press) {
        let result = match (&self.phase, self.lobby()) {
            _ if self.settings.lobby.is_none() => Err(RecoverError::NoLobby),
            (Phase::Running, Some(_))
                if matches!(press, Press::Continue(_)) && self.storage.holds_writes() =>
            {
                Err(RecoverError::StillJoining)
            }
            (Phase::Running, Some(lobby)) => check_press(press, &self.slot.status(), &lobby.status),
            (Phase::Opening(_) | Phase::Claiming(_), _) => Err(RecoverError::NoData),
            _ => Err(RecoverError::Stopped),
        };

        self.pass_press(result.is_ok().then_some(press));
        if let Err(error) = result {
            self.emit(Output::RecoveryRefused(error));
        }
    }

    /// Replaces the press that waits.
    pub(super) fn pass_press(&mut self, press: Option<Press>) {
        let Some(lobby) = self.running_player() else { return };
        if let Some(Press::Continue(id)) = press
            && id != MatchId::CURRENT
        {
            lobby.events.push(Event::Pressed(None));
            lobby.wanted_match = Some((id, None));
            return self.emit(Output::Disk(DiskJob(Job::LoadKept(id.0))));
        }

        lobby.events.push(Event::Pressed(press));
        lobby.wanted_match = None;
        // With a leader, the next survey would be seconds away.
        let network = &mut self.endpoint.network;
        network.has_news |= press.is_some() && network.own.profile.has_leader;
    }

    pub(super) fn on_kept(&mut self, labels: Vec<KeptLabel>) {
        let shelf = self.settings.lobby.map(|lobby| Shelf::new(lobby.name, labels));
        self.storage.shelf.clone_from(&shelf);
        if let Some(lobby) = self.running_player() {
            lobby.set_shelf(shelf);
        }
    }

    pub(super) fn on_loaded(&mut self, id: MatchId, data: Option<Box<Stored>>) {
        let Some(lobby) = self.running_player() else { return };
        // The program may have withdrawn its press.
        if lobby.wanted_match.take_if(|(wanted, _)| *wanted == id).is_none() {
            return;
        }

        if data.is_some() {
            lobby.wanted_match = Some((id, data));
        } else {
            self.emit(Output::RecoveryRefused(RecoverError::UnreadableMatch));
        }
    }

    pub(super) fn on_discarded(&mut self, is_gone: bool) {
        if let Some(id) = self.discards.pop_front() {
            let result = if is_gone { Ok(()) } else { Err(LobbyError::NotDiscarded) };
            self.emit(Output::LobbyReply(id, result));
        }
    }

    /// The log still has the former match, and the present node can store nothing.
    pub(super) fn on_no_space(&mut self) {
        if let Phase::Running = self.phase {
            let group = self.endpoint.network.own.profile.group;
            self.return_to_former(RecoverError::NoSpace, group).expect("it only asks the disk");
        }
    }

    pub(super) fn running_player(&mut self) -> Option<&mut PlayerDriver> {
        let Some(Running { stepper: Some(_), lobby, .. }) = &mut self.running else { return None };
        lobby.as_mut()
    }

    fn emit(&mut self, output: Output) {
        self.endpoint.network.context.outputs.push(output);
    }
}
