//! What players do, and what happens to them, in any order.

use std::time::Duration;

use hamok::operating::transfer_leadership;

use super::evening::{Call, Evening};
use super::watch::LOOK;
use crate::deployments::faults::Cut;
use crate::deployments::workload::VALUES;
use crate::setup::{Rng, Stream};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Join,
    Leave,
    Quit,
    Shutdown,
    Remove,
    Close,
    Limit,
    Recover,
    End,
    Lead,
    Kill,
    PowerCut,
    Stall,
    Pause,
    Reset,
    SlowLink,
    NewAddress,
    Ask,
    QuitNow,
    /// Any button of its screen that leads to another group.
    Press,
    /// Long enough to lose the majority.
    Offline,
    /// A power cut during an append of several sectors.
    TornAppend,
    /// It continues any kept match of this lobby.
    Continue,
    Discard,
    /// Like `Offline`, but its sockets fail at once.
    SwitchOff,
}

impl Evening<'_> {
    /// Lets one of these players perform one of these actions, if any can.
    pub(super) fn act(&mut self, actions: &[Action], players: &[usize], mut rng: Rng) {
        for _ in 0..actions.len() {
            let action = *rng.pick(actions);
            let mut able = players.to_vec();
            able.retain(|n| self.can_perform(*n, action));
            if able.is_empty() {
                continue;
            }

            if self.world.happens(action.stream(), action as u64, action) {
                self.acted_at = self.world.now();
                self.perform(*rng.pick(&able), action, &mut rng);
                self.look();
            }
            return;
        }
    }

    fn can_perform(&self, n: usize, action: Action) -> bool {
        use Action::*;

        let player = &self.players[n];
        let idle = self.find(n).filter(|_| player.call().is_none());
        let is_ready = idle.is_some_and(|idle| idle.status.ready);
        match action {
            Join => player.run.is_none(),
            Leave | Quit | QuitNow | Shutdown => idle.is_some(),
            Recover => idle.is_some_and(|idle| idle.status.leader.is_none()),
            Press => idle.is_some_and(|idle| !idle.buttons().is_empty()),
            Continue => idle.is_some_and(|idle| !idle.kept_matches().is_empty()),
            Discard => idle.is_some_and(|idle| !idle.lobby.kept_matches.is_empty()),
            TornAppend => is_ready && player.folder.is_some(),
            Remove => is_ready && idle.is_some_and(|idle| idle.seats().len() > 1),
            End | Ask => is_ready,
            // One change at a time, so that their order is known.
            Close | Limit => {
                let mut calls = self.players.iter().filter_map(|other| other.call());
                is_ready && !calls.any(Call::changes_rules)
            }
            Lead => idle.is_some_and(|idle| idle.has_voter(idle) && !idle.leads()),
            Kill | PowerCut | Stall | Pause | Reset | SlowLink | Offline | SwitchOff => {
                player.run.is_some()
            }
            NewAddress => player.run.is_some() && player.resident.addresses.is_empty(),
        }
    }

    fn perform(&mut self, n: usize, action: Action, rng: &mut Rng) {
        let Some(pid) = self.players[n].run.as_ref().map(|run| run.pid) else {
            return self.join(n);
        };
        let milliseconds = if matches!(action, Action::Offline | Action::SwitchOff) {
            rng.between(7_000, 20_000)
        } else {
            rng.magnitude(500, 8_000)
        };
        let time = Duration::from_millis(milliseconds);

        match action {
            Action::Join => unreachable!("the player runs"),
            Action::Leave => self.begin_call(n, Call::Leave),
            Action::Quit => self.begin_call(n, Call::Quit),
            Action::QuitNow => self.begin_call(n, Call::QuitNow),
            Action::Shutdown => self.begin_call(n, Call::Shutdown),
            Action::Recover => self.begin_call(n, Call::Recover),
            Action::Press | Action::Continue | Action::Discard => self.use_screen(n, action, rng),
            Action::SwitchOff => self.world.switch_off_network(pid, time),
            Action::End => self.begin_call(n, Call::End),
            Action::Ask => self.begin_call(n, Call::Ask),
            Action::Remove => self.remove_another(n, rng),
            Action::Close => self.begin_call(n, Call::SetClosed(rng.chance(700_000))),
            Action::Limit => {
                let limit = rng.chance(800_000).then(|| 1 + rng.below(self.players.len()));
                self.begin_call(n, Call::SetMaxPlayers(limit));
            }
            Action::Lead => {
                self.note(n, "asks to lead");
                let call = transfer_leadership(Some(self.world.status(pid).identity.peer.id));
                self.world.spawn(pid, async move |node| drop(node.call(call).await));
            }
            Action::Kill => self.world.kill(pid),
            Action::PowerCut => self.world.cut_power(pid, 8 * time),
            Action::Stall => {
                let cut = *rng.pick(&[Cut::Host, Cut::Host, Cut::Incoming, Cut::Outgoing]);
                self.world.cut(pid, cut, time);
            }
            Action::Offline => {
                self.world.cut(pid, Cut::Host, time);
                if rng.chance(300_000) {
                    self.world.pause(pid, time);
                }
            }
            Action::TornAppend => self.tear_append(n, time),
            Action::Pause => self.world.pause(pid, time),
            Action::Reset => self.world.reset(pid),
            Action::SlowLink => self.slow_down(n, time, rng),
            Action::NewAddress => self.world.change_address(pid),
        }

        self.record_fault(action, time);
    }

    fn use_screen(&mut self, n: usize, action: Action, rng: &mut Rng) {
        let player = self.find(n).expect("it has a screen").clone();
        let call = if action == Action::Press {
            self.check_cost(&player);
            *rng.pick(&player.buttons())
        } else if action == Action::Continue {
            Call::Continue(rng.pick(&player.kept_matches()).id)
        } else {
            Call::Discard(rng.pick(&player.lobby.kept_matches).id)
        };
        self.begin_call(n, call);
    }

    fn record_fault(&mut self, action: Action, time: Duration) {
        if matches!(action, Action::Kill | Action::PowerCut | Action::TornAppend) {
            let runs = self.players.iter_mut().filter_map(|player| player.run.as_mut());
            for pending in runs.filter_map(|run| run.call.as_mut()) {
                pending.precedes_crash = true;
            }
        }

        let lasts = matches!(
            action,
            Action::Stall | Action::Pause | Action::SlowLink | Action::Offline | Action::SwitchOff
        );
        if lasts || matches!(action, Action::Reset | Action::NewAddress) {
            self.has_stalled = true;
            let end = self.world.now() + if lasts { time } else { Duration::ZERO };
            self.calm_at = self.calm_at.max(end);
        }
    }

    fn tear_append(&mut self, n: usize, time: Duration) {
        const BYTES: usize = 4_000;

        let pid = self.run_of(n).pid;
        let folder = self.players[n].folder.expect("it has a disk");
        self.world.spawn(pid, async |node| drop(node.call(VALUES.set(0, "x".repeat(BYTES))).await));

        let end = self.world.now() + 3 * LOOK;
        while self.world.now() < end && self.world.folders[folder.0].unsynced_bytes() < BYTES {
            self.pass(Duration::from_millis(1));
        }
        if self.world.processes[pid.0].has_ended() {
            return;
        }

        self.world.folders[folder.0].leave_gap();
        self.world.cut_power(pid, time);
    }

    fn remove_another(&mut self, n: usize, rng: &mut Rng) {
        let player = self.find(n).expect("it is ready");
        let mut others = Vec::from_iter(player.seats());
        others.retain(|id| *id != player.peer().id);
        self.begin_call(n, Call::Remove(*rng.pick(&others)));
    }

    fn slow_down(&mut self, n: usize, time: Duration, rng: &mut Rng) {
        let rate = rng.magnitude(20_000, 500_000) as u32;
        self.note(n, format_args!("sends {rate} bytes per second for {time:.2?}"));

        let player = &mut self.players[n];
        player.slow_until = self.world.now() + time;
        self.world.host(&player.resident.name).link.bytes_per_second = Some(rate);
    }
}

impl Action {
    fn stream(self) -> Stream {
        use Action::*;
        match self {
            Join | Leave | Quit | Shutdown | Remove | Close | Limit | Recover | End | Lead
            | Ask | QuitNow | Press | Continue | Discard => Stream::Operator,
            Kill | PowerCut | Stall | Pause | Reset | SlowLink | NewAddress | Offline
            | TornAppend | SwitchOff => Stream::ServerFault,
        }
    }
}

/// The frequent ones appear several times.
pub(super) const ALL: &[Action] = {
    use Action::*;
    &[
        Join, Join, Join, Join, Join, Join, Join, Join, Join, Join, Leave, Leave, Leave, Quit,
        Quit, Shutdown, Remove, Remove, Close, Close, Limit, Limit, Recover, Recover, End, Lead,
        Lead, Lead, Kill, Kill, Kill, PowerCut, PowerCut, Stall, Stall, Pause, Reset, SlowLink,
        NewAddress, NewAddress, Ask, Ask, QuitNow, Press, Press, TornAppend, Continue, Discard,
    ]
};
/// Those that only affect their own player.
pub(super) const PERSONAL: &[Action] = {
    use Action::*;
    &[Leave, Quit, Kill, PowerCut, Stall, NewAddress]
};
pub(super) const CRASHES: &[Action] = &[Action::Kill, Action::PowerCut, Action::TornAppend];
