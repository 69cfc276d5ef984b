//! The random choices of a client.

use crate::types::{Digest, Element};

#[derive(Debug)]
pub(super) struct Random(Digest);

impl Random {
    pub(super) fn new(seed: u64) -> Self {
        Self(Digest::of(Element::State).number(seed))
    }

    /// Returns a number below the bound, or 0 if there is none.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.number(1);
        usize::try_from(self.0.get() % bound.max(1) as u64).expect("it is below the bound")
    }
}
