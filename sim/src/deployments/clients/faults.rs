//! The faults of clients and their connections.

use std::time::Duration;

use super::fleet::Fleet;
use super::links::Direction;
use crate::deployments::world::{Subject, World};
use crate::recording::PeriodKind;
use crate::setup::Stream;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Reset,
    /// The connection delivers nothing to the gateway, so that its calls arrive after those of the next one.
    StalledCalls,
    /// The client does not read.
    StalledUpdates,
    Cut,
    Pause,
    Sleep,
    Kill,
}

impl Fleet {
    pub(super) fn inject(&mut self, world: &mut World) {
        if self.has_users() && self.rng.chance(300_000) {
            self.shrink_rights(world);
        } else {
            self.disturb_client(world);
        }
    }

    /// Returns when the last cut or pause of a client ends.
    pub(super) fn calm_at(&self) -> Duration {
        let ends = self.clients.iter().map(|client| client.cut_until.max(client.paused_until));
        ends.max().unwrap_or_default()
    }

    fn disturb_client(&mut self, world: &mut World) {
        let all = 0..self.clients.len();
        let running = Vec::from_iter(all.filter(|number| self.clients[*number].is_running()));
        let number = *self.rng.pick(&running);
        let fault = *self.rng.pick(&FAULTS);
        let longest = if self.plan.is_mild { 500 } else { 12_000 };
        let time = Duration::from_millis(self.rng.magnitude(100, longest));

        let client = &self.clients[number];
        let is_disturbed = world.now() < client.paused_until.max(client.cut_until);
        // On a slow link, a few short faults in a row could keep a client away for a whole TTL.
        let is_spared = self.plan.is_mild
            && self.plan.has_slow_links
            && client.node.as_ref().is_none_or(|node| !node.status().ready);
        if is_disturbed
            || is_spared
            || !world.happens(Stream::ClientFault, fault as u64, format_args!("Client{fault:?}"))
        {
            return;
        }

        let subject = Subject::Client(number);
        let text = format!("has {fault:?} for {time:.2?}");
        match fault {
            Fault::Cut => world.note_period(subject, PeriodKind::CutOff, time, text),
            Fault::Pause | Fault::Sleep => {
                world.note_period(subject, PeriodKind::Paused, time, text)
            }
            Fault::Reset | Fault::StalledCalls | Fault::StalledUpdates | Fault::Kill => {
                world.note_fault(subject, text);
            }
        }
        self.apply(world, number, fault, time);
    }

    fn apply(&mut self, world: &mut World, number: usize, fault: Fault, time: Duration) {
        let now = world.now();
        let until = now + time;
        let client = &mut self.clients[number];
        match fault {
            Fault::Reset => {
                if let Some(id) = client.link {
                    self.links.reset(now, id);
                }
            }
            Fault::StalledCalls => self.block(number, Direction::ToGateway, until),
            Fault::StalledUpdates => self.block(number, Direction::ToClient, until),
            Fault::Cut => {
                client.cut_until = until;
                self.block(number, Direction::ToGateway, until);
                self.block(number, Direction::ToClient, until);
            }
            Fault::Pause | Fault::Sleep => {
                client.paused_until = until;
                client.sleep = matches!(fault, Fault::Sleep).then_some(time);
                client.wake(now);
            }
            Fault::Kill => {
                self.kill_client(world, number);
                self.start_client(world, self.clients[number].user);
            }
        }
    }

    fn block(&mut self, number: usize, direction: Direction, until: Duration) {
        if let Some(id) = self.clients[number].link {
            self.links.all[id].block(direction, until);
        }
    }
}

const FAULTS: [Fault; 12] = {
    use Fault::{Cut, Kill, Pause, Reset, Sleep, StalledCalls, StalledUpdates};
    [
        Reset,
        Reset,
        Reset,
        StalledCalls,
        StalledCalls,
        StalledUpdates,
        StalledUpdates,
        Cut,
        Cut,
        Pause,
        Sleep,
        Kill,
    ]
};
