//! Increasing delays between attempts.

use std::time::Duration;

use crate::machine::context::Context;

/// Delays that double with each attempt. Each is random within its half, so that nodes that lost
/// their connections together do not return together.
#[derive(Debug)]
pub(crate) struct Backoff {
    next: Duration,
    limit: Duration,
}

const FIRST: Duration = Duration::from_millis(50);

impl Backoff {
    pub(crate) fn new(limit: Duration) -> Self {
        Self { next: FIRST, limit }
    }

    pub(crate) fn reset(&mut self) {
        self.next = FIRST;
    }

    pub(crate) fn next(&mut self, context: &mut Context) -> Duration {
        let delay = self.next;
        self.next = (delay * 2).min(self.limit);

        let parts = 1024 + (context.random() % 1024) as u32;
        delay / 2048 * parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_up_to_the_limit() {
        let mut backoff = Backoff::new(Duration::from_millis(300));
        let mut context = Context::new([0; 32]);
        for longest in [50, 100, 200, 300, 300] {
            let delay = backoff.next(&mut context).as_millis();
            assert!((longest / 2..=longest).contains(&delay), "{delay} of {longest} ms");
        }
        backoff.reset();
        assert!(backoff.next(&mut context) <= FIRST);
    }
}
