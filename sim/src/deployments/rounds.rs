//! The script of a random deployment: servers found a group and are then changed twice, each time during faults.

use super::deployment::Deployment;
use crate::setup::Stream;
use crate::setup::servers::{Dialect, Seeds};

/// A longer action of the operator, which a smaller run can omit.
#[derive(Clone, Copy, Debug)]
enum Drill {
    SplitNames,
    Copy,
    LargeValues,
    LosePlayers,
    Recovery,
    Mistake,
}

impl Deployment<'_> {
    pub(super) fn run(mut self) {
        super::application::run(self.world);

        let can_split = self.plan.seeds == Seeds::Name && self.plan.size.is_multiple_of(2);
        if can_split && self.begins(Drill::SplitNames) {
            self.split_names();
        }

        self.found();
        self.change();
        self.change();

        self.check_calm();
        self.end_with_loss();
    }

    fn found(&mut self) {
        self.choose_faults();
        self.suffer();
        self.check_recovery();

        // A log of this size is read and replaced in parts.
        if self.plan.has_short_log && self.rng.chance(100_000) && self.begins(Drill::LargeValues) {
            for key in 5..8 {
                self.world.write_bytes(self.pids()[0], key, 400_000);
            }
        }
    }

    fn change(&mut self) {
        if self.rng.chance(200_000) && self.begins(Drill::Copy) {
            self.start_copy();
            self.heal();
            self.check_recovery();
        }

        self.choose_faults();
        self.operate();
        self.suffer();
        self.check_recovery();
    }

    /// Some runs end with the loss of a majority, or with another mistake.
    fn end_with_loss(&mut self) {
        let is_lobby = self.plan.seeds == Seeds::Invitation;
        let can_recover =
            !is_lobby && self.plan.has_disks && self.plan.dialect != Dialect::FirstRelease;

        if is_lobby && self.rng.chance(600_000) {
            self.recover_lobby();
        } else if can_recover && self.rng.chance(150_000) {
            self.recover_group();
        } else if self.plan.seeds == Seeds::FirstThree || self.rng.chance(300_000) {
            self.survive_mistake();
        }
    }

    fn recover_lobby(&mut self) {
        if self.begins(Drill::LosePlayers) {
            self.lose_players();
            self.check_recovery();
        }
    }

    fn recover_group(&mut self) {
        if self.begins(Drill::Recovery) {
            self.recover_from_first();
            self.choose_faults();
            self.start_one_at_a_time();
            self.suffer();
            self.check_recovery();
        }
    }

    fn survive_mistake(&mut self) {
        self.choose_faults();
        if !self.rng.chance(300_000) {
            self.faults = 0;
        }

        if self.begins(Drill::Mistake) {
            let excuses_second_group = self.make_mistake();
            self.suffer();
            self.check_reports(excuses_second_group);
        }
    }

    fn begins(&mut self, drill: Drill) -> bool {
        self.world.happens(Stream::OperatorDrill, drill as u64, drill)
    }

    /// Few kinds of faults reach other situations than all kinds together.
    fn choose_faults(&mut self) {
        let half = self.rng.raw();
        let quarter = half & self.rng.raw();
        self.faults = *self.rng.pick(&[quarter, half, half, u64::MAX]);
    }

    fn suffer(&mut self) {
        let time = self.time(2_000, 10_000);
        self.pass(time, true);
        self.heal();
    }
}
