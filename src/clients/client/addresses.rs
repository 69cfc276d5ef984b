//! The addresses of a client, and the order in which it tries them.
//!
//! The configured addresses come first, and then those that the last server has advertised. Each part begins at a
//! random address, so that the clients of a failed member spread over all others.

use alloc::string::String;
use alloc::vec::Vec;

use super::random::Random;
use crate::clients::limits::MAX_ADDRESSES;

#[derive(Debug)]
pub(super) struct Addresses {
    /// The number of configured addresses.
    configured: usize,
    /// Those, and then the learned ones. It is empty if the program has only stated their number.
    texts: Vec<String>,
    /// The positions in the order of the attempts. It is empty if the next attempt draws a new order.
    order: Vec<usize>,
    /// The position of the latest attempt.
    current: Option<usize>,
}

impl Addresses {
    pub(super) fn new(configured: usize, texts: Vec<String>) -> Self {
        Self { configured: configured.max(1), texts, order: Vec::new(), current: None }
    }

    pub(super) fn len(&self) -> usize {
        self.texts.len().max(self.configured)
    }

    /// Replaces the learned addresses. Returns the whole list if it has changed.
    pub(super) fn learn(&mut self, advertised: Vec<String>) -> Option<Vec<String>> {
        let mut texts = self.texts.get(..self.configured)?.to_vec();
        for address in advertised.into_iter().take(MAX_ADDRESSES) {
            if !texts.contains(&address) {
                texts.push(address);
            }
        }
        if texts == self.texts {
            return None;
        }

        if let Some(current) = self.current {
            self.current = texts.iter().position(|text| *text == self.texts[current]);
        }
        self.texts.clone_from(&texts);
        self.forget_order();
        Some(texts)
    }

    pub(super) fn forget_order(&mut self) {
        self.order.clear();
    }

    /// Returns the position of the address for the next attempt.
    pub(super) fn next(&mut self, random: &mut Random) -> usize {
        if self.order.is_empty() {
            self.draw_order(random);
        }

        let next = self.order[0];
        self.order.rotate_left(1);
        self.current = Some(next);
        next
    }

    /// The address that has just failed is the last of its part.
    fn draw_order(&mut self, random: &mut Random) {
        for part in [0..self.configured, self.configured..self.len()] {
            let failed = self.current.filter(|current| part.contains(current));
            let mut others: Vec<usize> = part.filter(|&other| Some(other) != failed).collect();
            let first = random.below(others.len());
            others.rotate_left(first);

            self.order.append(&mut others);
            self.order.extend(failed);
        }
        debug_assert_eq!(self.order.len(), self.len(), "each address has its turn");
    }
}
