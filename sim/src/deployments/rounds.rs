//! The script of a random deployment: servers found a group and are then changed, mostly during faults.

use super::causes::Cause;
use super::deployment::Deployment;
use super::neighbours::{self, User};
use super::operations;
use super::programs::{run_contest, run_promise, run_rollback};
use crate::setup::Stream;
use crate::setup::servers::Seeds;

/// A longer action of the operator, which a smaller run can omit.
#[derive(Clone, Copy, Debug)]
enum Procedure {
    SplitNames,
    Copy,
    LargeValues,
    LosePlayers,
    Recovery,
    Mistake,
    Guests,
}

/// Whether the servers must work.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Health {
    Recovered,
    /// After a mistake, they may report a problem instead.
    Doubtful,
}

/// Two guests need a relay to reach each other.
const GUESTS: usize = 2;

impl Deployment<'_> {
    pub(super) fn run(mut self) {
        // A seed keeps its run only if this draw remains.
        self.rng.skip(1);

        // A split would also affect the names of hosts.
        let can_split = !self.has_mixed_addresses
            && self.plan.seeds == Seeds::Name
            && self.plan.size.is_multiple_of(2);
        if can_split && self.begins(Procedure::SplitNames) {
            self.split_names();
        }

        self.found();
        for _ in 0..*self.rng.pick(&[1, 1, 1, 2, 2, 3]) {
            self.change();
        }

        if self.plan.seeds == Seeds::Invitation && self.begins(Procedure::Guests) {
            self.play_with_guests();
        }

        // It makes links and disks slow.
        self.causes.begin(Cause::Fault);
        self.check_calm();
        self.check_problems();
        self.end_causes();

        let health = self.end_with_loss();

        if self.rng.chance(200_000) {
            neighbours::run(self.world, &mut self.rng, &[User::Member]);
        }
        if self.rng.chance(500_000) {
            run_contest(self.world, &mut self.rng);
        }
        self.run_small_programs();

        if health == Health::Recovered {
            self.check_past_power_cuts();
            self.cut_power_in_long_write();
        }
        self.check_zeroed_sectors();
    }

    /// They have their own groups, and their own random numbers.
    fn run_small_programs(&mut self) {
        let mut rng = self.world.draws.rng(Stream::Plan, 1, 0);
        neighbours::run_errands(self.world, &mut rng, &[User::Member, User::Member, User::Trusted]);
        if rng.chance(500_000) {
            operations::run(self.world, &mut rng);
        }
        if rng.chance(200_000) {
            neighbours::run_ordinary_day(self.world, &mut rng, &[User::Member, User::Trusted]);
        }
        if rng.chance(250_000) {
            run_rollback(self.world, &mut rng);
        }
        if rng.chance(300_000) {
            run_promise(self.world, &mut rng);
        }
    }

    fn found(&mut self) {
        self.choose_faults();
        self.suffer();
        self.check_recovery();

        // A log of this size is read and replaced in parts.
        if self.plan.has_short_log
            && self.rng.chance(100_000)
            && self.begins(Procedure::LargeValues)
        {
            for key in 5..8 {
                let writer = self.any();
                let bytes = self.rng.between(300_000, 500_000) as usize;
                self.world.write_bytes(self.pids()[writer], key, bytes);
            }
        }
    }

    fn change(&mut self) {
        if self.rng.chance(200_000) && self.begins(Procedure::Copy) {
            self.start_copy();
            self.heal();
            self.check_recovery();
        }

        // The reports about a stranger must end with it.
        if self.rng.chance(300_000)
            && let Some(stranger) = self.strangers.pop()
        {
            self.world.kill(stranger);
        }

        self.choose_faults();
        self.operate();
        self.suffer();
        self.check_recovery();
    }

    /// Players behind routers join a lobby during faults, play during further ones, and leave.
    fn play_with_guests(&mut self) {
        for _ in 0..GUESTS {
            self.choose_faults();
            self.add_guest();
            self.suffer();
            self.check_recovery();
        }

        for _ in 0..GUESTS {
            self.dismiss_guest();
        }
        self.check_recovery();
    }

    /// Some runs end with the loss of a majority, or with another mistake.
    fn end_with_loss(&mut self) -> Health {
        let is_lobby = self.plan.seeds == Seeds::Invitation;
        let can_recover = !is_lobby && self.plan.has_disks;

        if is_lobby && self.rng.chance(600_000) {
            self.recover_lobby()
        } else if can_recover && self.rng.chance(150_000) {
            self.recover_group()
        } else if self.plan.seeds == Seeds::FirstThree || self.rng.chance(300_000) {
            self.survive_mistake()
        } else {
            Health::Recovered
        }
    }

    fn recover_lobby(&mut self) -> Health {
        if !self.begins(Procedure::LosePlayers) {
            return Health::Recovered;
        }
        self.lose_players();
        self.check_recovery();
        self.continue_after_recovery()
    }

    fn recover_group(&mut self) -> Health {
        if !self.begins(Procedure::Recovery) {
            return Health::Recovered;
        }
        self.recover_from_one();
        self.choose_faults();
        self.start_one_at_a_time();
        self.suffer();
        self.check_recovery();
        self.continue_after_recovery()
    }

    fn continue_after_recovery(&mut self) -> Health {
        if self.rng.chance(500_000) {
            self.change();
        }
        if self.rng.chance(200_000) { self.end_with_loss() } else { Health::Recovered }
    }

    fn survive_mistake(&mut self) -> Health {
        self.choose_faults();
        if !self.rng.chance(300_000) {
            self.faults = 0;
        }

        if !self.begins(Procedure::Mistake) {
            return Health::Recovered;
        }
        self.make_mistake();
        self.suffer();
        self.check_reports();
        Health::Doubtful
    }

    fn begins(&mut self, procedure: Procedure) -> bool {
        self.world.happens(Stream::OperatorDrill, procedure as u64, procedure)
    }

    /// Few kinds of faults reach other situations than all kinds together.
    fn choose_faults(&mut self) {
        let half = self.rng.raw();
        let quarter = half & self.rng.raw();
        self.faults =
            *self.rng.pick(&[0, quarter, quarter, half, half, half, half, u64::MAX, u64::MAX]);
    }

    fn suffer(&mut self) {
        let time = self.time(2_000, 10_000);
        self.pass(time, true);
        self.heal();
    }
}
