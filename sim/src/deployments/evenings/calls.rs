//! Makes the calls that concern the lobby, and checks their results.

use std::error::Error;
use std::rc::Rc;

use hamok::operating::{MemberChange, change_members};
use hamok::{Jobs, Service};
use hamok_server::{Handle, Quit, RecoverError};

use super::evening::{Call, Contents, Evening, PendingCall, Present, Rules};
use super::reach::Bound;
use super::rules::{DEPARTURES, QUIT_NOW_TIME, QUIT_TIME, SAVES};

const MOVES: Service<(), ()> = Service::new(Jobs::new("moves"));

impl Evening<'_> {
    pub(super) fn begin_call(&mut self, n: usize, call: Call) {
        self.note(n, format_args!("calls {call:?}"));
        self.acted_at = self.world.now();
        let player = self.find(n).expect("only a node makes calls").clone();
        let mut pending = PendingCall {
            call,
            begun: self.world.now(),
            had_entered: self.has_entered(player.pid),
            may_lose_majority: self.players.iter().any(|other| other.call().is_some())
                && self.reaches_majority(&player, Bound::Possible),
            could_leave: self.can_leave(&player),
            was_needed: player.has_voter(&player)
                && player.status.configuration.voters().count() <= 2,
            precedes_crash: false,
            rules: None,
            result: Rc::default(),
        };

        match call {
            Call::Leave | Call::Quit | Call::QuitNow => self.on_leaving(&player),
            Call::End => self.on_ending(),
            Call::Remove(id) => _ = self.game.dismissed.insert(id),
            Call::SetClosed(_) | Call::SetMaxPlayers(_) => {
                self.game.may_be_closed |= call == Call::SetClosed(true);
                self.game.may_be_full |= matches!(call, Call::SetMaxPlayers(Some(_)));
                pending.rules =
                    self.game.rules.take().filter(|rules| rules.group == player.status.group);
            }
            Call::Continue(id) => self.players[n].saves.on_press(Some(id)),
            Call::Discard(id) => self.players[n].saves.on_discard(id),
            Call::Recover | Call::SwitchGroup => self.players[n].saves.on_press(None),
            Call::Shutdown | Call::Ask => {}
        }

        let slot = Rc::clone(&pending.result);
        self.world.spawn(player.pid, async move |node| {
            let result = execute(&node, call).await;
            slot.replace(Some(result.map_err(|error| error.to_string())));
        });
        self.run_of(n).call = Some(pending);
    }

    fn on_leaving(&mut self, player: &Present) {
        self.game.dismissed.insert(player.peer().id);
        self.players[player.n].doubt_contents();
        self.on_relay_leaving(player.n);
    }

    /// Permits the end of the lobby once a voter in `quit_now` has no heir that certainly stays. Call it at each look.
    pub(super) fn look_at_quitters(&mut self) {
        let stays = |other: &Present| {
            self.is_undisturbed(other) && !self.game.dismissed.contains(&other.peer().id)
        };
        let may_end = |player: &&Present| {
            let has_heir = || {
                let reached = self.reached_by(player, Bound::Certain);
                self.players[player.n].is_steady()
                    && reached.iter().any(|other| self.is_heir(other, player) && stays(other))
            };
            self.players[player.n].call() == Some(Call::QuitNow)
                && player.has_voter(player)
                && !has_heir()
        };

        if !self.game.may_end
            && let Some(player) = self.present.iter().find(may_end)
        {
            self.note(player.n, "has no certain heir, and may end the lobby");
            self.on_ending();
        }
    }

    fn on_ending(&mut self) {
        self.game.may_end = true;
        for player in &mut self.players {
            if player.contents == Contents::Certainly(self.game.number) {
                player.doubt_contents();
            }
        }
    }

    /// Marks the pending calls of those that reach their leader through this player, and not directly.
    fn on_relay_leaving(&mut self, relay: usize) {
        let are_neighbours =
            |one, other| one == other || self.can_dial(one, other) || self.can_dial(other, one);
        let mut dependents = Vec::new();
        for leader in
            self.present.iter().filter(|leader| leader.leads() && are_neighbours(relay, leader.n))
        {
            for other in self.group_of(leader) {
                if are_neighbours(other.n, relay) && !are_neighbours(other.n, leader.n) {
                    dependents.push(other.n);
                }
            }
        }

        for n in dependents {
            if let Some(pending) = &mut self.run_of(n).call {
                pending.may_lose_majority = true;
            }
        }
    }

    /// Takes the result of a player's call, if it has one.
    pub(super) fn poll_call(&mut self, n: usize) {
        let Some(pending) = self.run_of(n).call.take() else { return };
        let Some(result) = pending.result.take() else {
            let elapsed = self.world.now().saturating_sub(pending.begun.max(self.calm_at));
            let is_late = pending.call == Call::Quit && elapsed > QUIT_TIME
                || pending.call == Call::QuitNow && elapsed > QUIT_NOW_TIME;
            self.world.require(!is_late, DEPARTURES, format_args!("player {n} still quits"));
            self.run_of(n).call = Some(pending);
            return;
        };

        self.note(n, format_args!("completes {:?}: {result:?}", pending.call));
        let must_stop = matches!(pending.call, Call::Quit | Call::QuitNow | Call::Shutdown)
            || matches!(pending.call, Call::Leave | Call::End) && result.is_ok();
        let pid = self.run_of(n).pid;
        let text = format!("player {n} still runs after {:?}", pending.call);
        self.world.require(!(must_stop && self.world.has_node(pid)), DEPARTURES, text);

        match result {
            Ok(()) => self.on_success(n, &pending),
            Err(error) => self.on_failure(n, &pending, &error),
        }
    }

    fn on_success(&mut self, n: usize, pending: &PendingCall) {
        match pending.call {
            Call::Leave | Call::Quit | Call::QuitNow | Call::End => {
                self.players[n].contents = Contents::Free;
                self.game.departed.insert(n);
            }
            Call::SetClosed(is_closed) => {
                self.game.rules = pending.rules.map(|rules| Rules { is_closed, ..rules });
            }
            Call::SetMaxPlayers(max_players) => {
                self.game.rules = pending.rules.map(|rules| Rules { max_players, ..rules });
            }
            Call::Discard(id) => self.check_discarded(n, id),
            Call::Shutdown
            | Call::Recover
            | Call::SwitchGroup
            | Call::Continue(_)
            | Call::Remove(_)
            | Call::Ask => {}
        }
    }

    /// A fault or another action during a `leave` can take the majority away after the player has wound down.
    fn on_failure(&mut self, n: usize, pending: &PendingCall, error: &str) {
        let is_unreadable = error == RecoverError::UnreadableMatch.to_string();
        self.world.require(
            !is_unreadable,
            SAVES,
            format_args!("player {n} cannot read a kept match"),
        );

        let is_disturbed = self.has_stalled
            || self.acted_at > pending.begun
            || pending.precedes_crash
            || self.game.may_end;
        let pid = self.run_of(n).pid;
        let is_cut_off = pending.may_lose_majority
            && self.world.has_node(pid)
            && self.world.status(pid).leader.is_none();
        if is_disturbed || is_cut_off {
            return;
        }

        let must_leave =
            pending.call == Call::Leave || pending.call == Call::QuitNow && pending.was_needed;
        let text = format!("player {n} has a majority, but cannot leave: {error}");
        self.world.require(!(must_leave && pending.could_leave), DEPARTURES, text);
        if pending.call != Call::Leave {
            return;
        }

        let has_lost = !self.world.has_node(pid) || pending.had_entered && !self.has_entered(pid);
        let text = format!("player {n} has lost its entry or its lock, but not left: {error}");
        self.world.require(!has_lost, DEPARTURES, text);
    }

    /// Returns whether another player has a vote, or gets one when the only voter leaves.
    fn is_heir(&self, other: &Present, player: &Present) -> bool {
        let votes = player.status.configuration.new_voters().any(|voter| voter == other.peer());
        let waits = player.is_only_voter()
            && player.status.configuration.contains(other.peer())
            && self.can_dial_each_other(other.n, player.n);
        other.n != player.n && (votes || waits)
    }

    fn can_leave(&self, player: &Present) -> bool {
        let is_idle = self.players.iter().all(|other| other.call().is_none());
        let is_settled = self.present.iter().all(|other| self.players[other.n].is_steady());
        let reached = self.reached_by(player, Bound::Certain);
        let has_heir = reached.iter().any(|other| self.is_heir(other, player));
        let has_leader = reached
            .iter()
            .any(|other| other.leads() && self.reaches_majority(other, Bound::Certain));

        let is_last = self.players.iter().filter(|other| other.run.is_some()).count() == 1;
        is_idle
            && is_settled
            && (has_heir || is_last)
            && has_leader
            && self.reaches_majority(player, Bound::Certain)
    }
}

async fn execute(node: &Handle, call: Call) -> Result<(), Box<dyn Error>> {
    match call {
        Call::Leave => node.leave().await?,
        Call::Quit => require_left(node.quit().await?)?,
        Call::QuitNow => require_left(node.quit_now().await?)?,
        Call::Shutdown => node.shutdown().await?,
        Call::End => node.end().await?,
        Call::Recover => _ = node.recover().await?,
        Call::SwitchGroup => _ = node.switch_group().await?,
        Call::Continue(id) => _ = node.continue_match(id).await?,
        Call::Discard(id) => node.discard_match(id).await?,
        Call::Remove(id) => node.call(change_members([MemberChange::Remove(id)])).await?,
        Call::SetClosed(is_closed) => node.set_closed(is_closed).await?,
        Call::SetMaxPlayers(limit) => node.set_max_players(limit).await?,
        Call::Ask => _ = node.call(MOVES.ask(())).await?,
    }
    Ok(())
}

/// A `quit` that keeps the seat counts as a failure.
fn require_left(quit: Quit) -> Result<(), &'static str> {
    if quit == Quit::Left { Ok(()) } else { Err("it keeps its folder") }
}
