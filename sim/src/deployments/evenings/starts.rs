//! Starts the processes of players, and checks why they end.

use hamok::internal::SortedSet;
use hamok_server::Error;

use super::evening::{Call, Contents, Evening, LogEnd, Run, Start};
use super::rules::{DATA, FOLDERS};
use crate::deployments::checks::STOPS;
use crate::deployments::deployment::configure;
use crate::deployments::spec::Spec;

impl Evening<'_> {
    /// Lets a player join or return, with the invitation that it has stored or with the latest one.
    pub(super) fn join(&mut self, n: usize) {
        let player = &mut self.players[n];
        if player.rng.chance(500_000) || player.invitation.is_none() {
            player.invitation.clone_from(&self.game.invitation);
        }
        if player.rng.chance(250_000) {
            player.ticket = None;
        }

        let has_data = player.contents == Contents::Certainly(self.game.number);
        if !has_data && player.ticket.is_none() {
            player.seat = None;
        }
        let text = match player.seat {
            Some(_) if has_data => "returns with its folder",
            Some(_) => "returns with its ticket",
            None => "joins",
        };

        let start = Start {
            invitation: player.invitation.clone(),
            replaces_other_lobby: player.rng.chance(200_000),
            ..Start::default()
        };
        self.launch(n, start);
        self.note(n, text);
    }

    pub(super) fn launch(&mut self, n: usize, start: Start) {
        let spec = self.spec(n, &start);
        let player = &mut self.players[n];
        if start.replaces_other_lobby && player.contents != Contents::Certainly(self.game.number) {
            player.doubt_contents();
        }

        // Its machine has power again.
        let host = Some(player.resident.host);
        self.world.network.outages.retain(|outage| outage.from != host && outage.to != host);

        if let Some(folder) = player.folder {
            self.world.folders[folder.0].refusal = None;
        }

        let follows_recovery = spec.settings.follows_recovery;
        let pid = self.world.launch(spec);
        self.world.processes[pid.0].new_nodes = Some(Vec::new());
        player.run = Some(Run {
            pid,
            start,
            entered_as: None,
            is_steady: false,
            call: None,
            follows_recovery,
            kept_data: None,
            newest_log: LogEnd::default(),
            heard: SortedSet::new(),
            companions: Vec::new(),
        });
    }

    /// Checks that a player whose node has started was allowed to use its folder.
    pub(super) fn on_started(&mut self, n: usize, has_data: bool) {
        let player = &mut self.players[n];
        if let Contents::Certainly(number) = player.contents {
            let text = format!("player {n} has started with the data of match {number}");
            self.world.require(number == self.game.number, FOLDERS, text);
            self.world.require(
                has_data,
                DATA,
                format_args!("the folder of player {n} has lost the match"),
            );
        } else if player.folder.is_some() {
            player.contents = Contents::Perhaps(self.game.number);
        }
    }

    /// Forgets a process that has ended, and checks its reason. `call` was its last one.
    pub(super) fn on_ended(&mut self, n: usize, call: Option<Call>) {
        let run = self.players[n].run.take().expect("the player has run");
        if run.entered_as.is_some() {
            self.ended.insert(run.pid, self.world.now());
        }

        let has_asked = matches!(
            call,
            Some(Call::Leave | Call::Quit | Call::QuitNow | Call::Shutdown | Call::End)
        );
        match self.world.processes[run.pid.0].stopped.clone() {
            None => {}
            Some(Ok(())) if has_asked => {}
            Some(Ok(())) if self.game.may_end => {
                self.note(n, "has stopped with the lobby");
                self.players[n].contents = Contents::Free;
                self.players[n].saves.give_up_current();
            }
            Some(Err(error @ Error::OtherLobby { .. })) => {
                self.on_other_lobby(n, run.start, &error)
            }
            Some(result) => {
                let text = format!("player {n} has stopped with {result:?}");
                self.world.judge(Err(STOPS.violated(None, text)));
            }
        }
    }

    /// Follows the advice of the error.
    fn on_other_lobby(&mut self, n: usize, start: Start, error: &Error) {
        let contents = self.players[n].contents;
        let is_true = match contents {
            Contents::Free => false,
            Contents::Perhaps(number) | Contents::Certainly(number) => number != self.game.number,
        };
        let can_work =
            !start.replaces_other_lobby && error.to_string().contains("`replaces_other_lobby`");
        if !is_true || !can_work {
            let text = format!("the folder of player {n} is {contents:?}, but: {error}");
            self.world.fail(FOLDERS.violated(None, text));
        }

        self.launch(n, Start { replaces_other_lobby: true, ..start });
        self.note(n, "replaces the former lobby");
    }

    fn spec(&mut self, n: usize, start: &Start) -> Spec {
        let player = &mut self.players[n];
        let plan = self.setup.deployment;
        let mut spec =
            Spec::at_home(&player.resident).configure(move |config| configure(plan, config));

        let settings = &mut spec.settings;
        match &start.invitation {
            Some(invitation) => settings.join(invitation.clone()),
            None => settings.host(),
        }
        settings.max_players = start.max_players;
        settings.avoids_two_voters = start.avoids_two_voters;
        settings.replaces_other_lobby = start.replaces_other_lobby;
        settings.follows_recovery = player.rng.chance(500_000);
        settings.ticket.clone_from(&player.ticket);
        if player.rng.chance(200_000) && !player.resident.addresses.is_empty() {
            settings.address = "0.0.0.0:7401".to_owned();
            settings.further_addresses.clone_from(&player.resident.addresses);
        }

        spec.speed = player.rng.between(950, 1_050) as u32;
        if player.rng.chance(800_000) {
            spec = spec.steps_per_second(*player.rng.pick(&[20, 30, 30, 60]));
        }
        match player.folder {
            Some(folder) => spec.folder(folder),
            None => spec,
        }
    }
}
