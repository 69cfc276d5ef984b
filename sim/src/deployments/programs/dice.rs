//! The random numbers of a task.
//!
//! A round usually draws its action and its key first. A *twin* of that round draws the same, so both use one key.
//! Twins only share the draws that could also be equal by chance. So an id that is drawn from a large range
//! stays unique.

use crate::setup::Rng;

pub(super) struct Dice {
    pub(super) rng: Rng,
    /// The first small draws of its round. `None` between rounds.
    pub(super) choices: Option<Vec<Choice>>,
    /// Those of the round whose twin it is.
    model: Vec<Choice>,
}

#[derive(Clone, Copy)]
pub(super) struct Choice {
    end: u64,
    number: u64,
}

impl Dice {
    pub(super) fn new(rng: Rng) -> Self {
        Self { rng, choices: None, model: Vec::new() }
    }

    pub(super) fn of_round(rng: Rng, model: Vec<Choice>) -> Self {
        Self { rng, choices: Some(Vec::new()), model }
    }

    pub(super) fn fork(&mut self) -> Self {
        Self::new(self.rng.fork())
    }

    pub(super) fn below(&mut self, end: u64) -> u64 {
        let own = self.rng.between(0, end - 1);
        let Some(choices) = &mut self.choices else { return own };
        let ways: u64 = choices.iter().map(|choice| choice.end).product();
        if end == 1 || ways.saturating_mul(end) > MOST_WAYS {
            return own;
        }

        let copied = self.model.get(choices.len()).filter(|choice| choice.end == end);
        let number = copied.map_or(own, |choice| choice.number);
        choices.push(Choice { end, number });
        number
    }
}

/// The most ways in which the shared draws can turn out. A hundred seeds have about a million pairs of rounds, so
/// some pairs share such draws anyway.
const MOST_WAYS: u64 = 100_000;
