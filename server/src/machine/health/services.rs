//! The rules for requests and their results.

use std::time::Duration;

use hamok::operating::ProblemKind;

use super::facts::{Case, Facts};

#[derive(Debug, Default)]
pub(super) struct Services {
    /// The number of expired requests at the last check.
    expired: u64,
    last_expiry: Option<Duration>,
    without_room_since: Option<Duration>,
}

impl Services {
    pub(super) fn observe(&mut self, facts: &Facts) {
        let expired = facts.status.counters.requests_expired;
        if expired > self.expired {
            self.last_expiry = Some(facts.now);
        }
        self.expired = expired;

        let since = self.without_room_since.unwrap_or(facts.now);
        self.without_room_since = facts.queues.without_room.is_some().then_some(since);
    }

    pub(super) fn cases(&self, facts: &Facts) -> Vec<Case> {
        let mut cases = Vec::new();
        if let Some(queue) = &facts.queues.without_room
            && self.without_room_since.is_some_and(|since| since + BURST <= facts.now)
        {
            let text = format!(
                "the results of a user leave no room in {queue:?}, so its jobs wait until some expire; \
                 return smaller results, or raise the limit of the state"
            );
            cases.push(Case::new(ProblemKind::ResultsFull, text));
        }

        if let Some(queue) = &facts.queues.of_expired_request
            && self.last_expiry.is_some_and(|at| facts.now <= at + MEMORY)
        {
            let text = format!(
                "requests have expired before a worker got them: {} since the start, the last one in {queue:?}; \
                 check that enough workers serve that queue",
                self.expired
            );
            cases.push(Case::new(ProblemKind::RequestsExpired, text));
        }
        cases
    }
}

/// Results often wait this long until their callers have read earlier ones.
const BURST: Duration = Duration::from_secs(3);
/// A problem is logged once a minute, so each expiry is part of a line.
const MEMORY: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::health::Queues;
    use crate::machine::health::tests::Scene;

    #[test]
    fn a_lack_of_room_is_reported_while_it_lasts_and_an_expiry_for_a_minute() {
        let mut facts = Scene::healthy().facts;
        let mut services = Services::default();
        let mut found = Vec::new();
        for second in 0..100 {
            facts.now = Duration::from_secs(second);
            facts.status.counters.requests_expired = if second < 20 { 0 } else { 7 };
            facts.queues = Queues {
                without_room: matches!(second, 1..3 | 5..10).then(|| "reports".into()),
                of_expired_request: (second >= 20).then(|| "orders".into()),
            };

            services.observe(&facts);
            found.extend(
                services.cases(&facts).iter().map(|case| (second, case.problem.to_string())),
            );
        }

        let seconds_with = |words: &str| -> Vec<u64> {
            found
                .iter()
                .filter(|(_, text)| text.contains(words))
                .map(|(second, _)| *second)
                .collect()
        };
        assert_eq!(seconds_with("no room in \"reports\""), [8, 9]);
        assert_eq!(
            seconds_with("7 since the start, the last one in \"orders\""),
            Vec::from_iter(20..=80)
        );
    }
}
