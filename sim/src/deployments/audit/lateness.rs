//! A leader whose steps were late a moment ago may hand over, so the checkers see it with a low priority.

use hamok::Config;
use hamok::embedding::{Input, Priority};
use hamok::operating::Role;

pub(super) struct Lateness {
    configured: Priority,
    election_timeout: u64,
    /// The ticks for which the last late step still counts.
    remaining: u64,
}

impl Lateness {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            configured: config.priority,
            election_timeout: config.election_timeout.get(),
            remaining: 0,
        }
    }

    /// Returns the priority of a node that makes a step in this role.
    pub(super) fn priority(&mut self, inputs: &[Input], role: Role) -> Priority {
        for input in inputs {
            let ticks = if let Input::Tick(ticks) = input { ticks.get() } else { 0 };
            self.remaining = self.remaining.saturating_sub(ticks);
            if matches!(input, Input::Resumed) || ticks >= self.election_timeout / 2 {
                self.remaining = 10 * self.election_timeout;
            }
        }

        if role == Role::Leader && self.remaining > 0 { Priority::Low } else { self.configured }
    }
}

#[cfg(test)]
mod tests {
    use hamok::Ticks;

    use super::*;

    #[test]
    fn only_a_leader_is_excused_and_only_for_a_while_after_a_late_step() {
        let mut lateness =
            Lateness { configured: Priority::Normal, election_timeout: 10, remaining: 0 };
        let mut is_excused = |ticks, role| {
            lateness.priority(&[Input::Tick(Ticks::new(ticks))], role) == Priority::Low
        };

        assert!(!is_excused(4, Role::Leader) && !is_excused(5, Role::Follower));
        assert_eq!((0..200).filter(|_| is_excused(1, Role::Leader)).count(), 99);
    }
}
