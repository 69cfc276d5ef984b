//! Predicts where a client connects, and how long it waits in each stage of an attempt.

use std::time::Duration;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    #[default]
    Waiting,
    Connecting,
    Greeting,
    Resuming,
    Open,
}

#[derive(Default)]
pub(super) struct Dialing {
    pub(super) stage: Stage,
    /// When the stage began, or its time was restarted.
    pub(super) since: Duration,
    /// The configured addresses, and then the learned ones. It is empty for a client that learns none.
    pub(super) texts: Vec<String>,
    configured: usize,
    /// The attempts since the client was ready, or has got another list.
    tried: Vec<usize>,
    last_address: Option<usize>,
    /// The longest wait before the next attempt.
    back_off: Duration,
    /// The rounds when the stage began. A new list of addresses does not change its time.
    earlier_rounds: u32,
    outage: Outage,
    last_opening: Duration,
    longest_greeting: Duration,
}

/// What has happened since the client was ready.
#[derive(Default)]
struct Outage {
    failures: usize,
    silences: u32,
    late_updates: u32,
    lease_until: Duration,
}

impl Dialing {
    pub(super) fn new(configured: usize) -> Self {
        Self { configured, ..Self::default() }
    }

    pub(super) fn enter(&mut self, stage: Stage, now: Duration) {
        match (self.stage, stage) {
            (_, Stage::Greeting) => self.last_opening = now - self.since,
            (Stage::Greeting, Stage::Resuming) => {
                self.longest_greeting = self.longest_greeting.max(now - self.since);
            }
            (_, Stage::Open) => {
                self.outage = Outage::default();
                self.tried.clear();
            }
            _ => {}
        }
        self.stage = stage;
        self.since = now;
        self.earlier_rounds = self.rounds();
    }

    pub(super) fn on_advertised<'a>(&mut self, advertised: impl Iterator<Item = &'a str>) {
        let Some(configured) = self.texts.get(..self.configured) else { return };
        let mut texts = configured.to_vec();
        for address in advertised {
            if !texts.iter().any(|text| text == address) {
                texts.push(address.into());
            }
        }

        if texts != self.texts {
            self.texts = texts;
            self.tried.clear();
        }
    }

    /// Checks that each address has its turn, the configured ones first. Returns the back-off as a fraction of its
    /// limit, unless this is the first attempt.
    pub(super) fn on_connect(
        &mut self,
        now: Duration,
        address: usize,
    ) -> Result<Option<f64>, String> {
        let count = self.tried.len();
        let is_in_turn = if count >= self.len() {
            address == self.tried[count - self.len()]
        } else {
            let returns_at_once =
                count == 0 && self.configured > 1 && self.last_address == Some(address);
            let part = if count < self.configured {
                0..self.configured
            } else {
                self.configured..self.len()
            };
            part.contains(&address) && !self.tried.contains(&address) && !returns_at_once
        };
        if self.stage != Stage::Waiting || !is_in_turn {
            return Err(format!(
                "it connects to {address} after {:?}, while {:?}",
                self.tried, self.stage
            ));
        }

        let fraction =
            self.last_address.map(|_| (now - self.since).div_duration_f64(self.back_off));
        self.last_address = Some(address);
        self.tried.push(address);
        self.enter(Stage::Connecting, now);
        Ok(fraction)
    }

    /// `ttl` is zero without a lease. `longest_wait` depends on what the client has to do.
    pub(super) fn on_closed(
        &mut self,
        now: Duration,
        reason: &str,
        ttl: Duration,
        longest_wait: Duration,
    ) {
        if self.stage == Stage::Open {
            self.outage.lease_until = now + ttl;
        }
        let was_silent = reason == "TimedOut";
        self.outage.silences += u32::from(was_silent);
        self.outage.late_updates += u32::from(was_silent && self.stage == Stage::Resuming);
        self.enter(Stage::Waiting, now);

        let doublings = if was_silent && self.hurries() { 0 } else { self.rounds().min(10) };
        let is_within_ttl = now < self.outage.lease_until;
        let longest_wait = if is_within_ttl { Duration::from_secs(1) } else { longest_wait };
        self.back_off = Duration::from_millis(250 << doublings).min(longest_wait);
        self.outage.failures += 1;
    }

    /// Returns when the client must begin its next attempt, or give up this one.
    pub(super) fn deadline(&self) -> Duration {
        let seconds = Duration::from_secs;
        let (usual, hurried) = match self.stage {
            Stage::Waiting => return self.since + self.back_off,
            Stage::Connecting => (seconds(3), (2 * self.last_opening).max(seconds(1) / 2)),
            Stage::Greeting => (seconds(9), seconds(2) + self.longest_greeting),
            Stage::Resuming | Stage::Open => {
                (seconds(2 << self.outage.late_updates.min(3)), seconds(2))
            }
        };

        let patience = if !self.hurries() {
            usual.max(seconds(2) * (1 + self.earlier_rounds).min(4))
        } else if self.outage.silences % 10 == 3 {
            usual
        } else {
            usual.min(hurried)
        };
        self.since + patience
    }

    fn hurries(&self) -> bool {
        self.outage.silences > 0 && self.since < self.outage.lease_until
    }

    /// Returns how often all addresses have failed.
    fn rounds(&self) -> u32 {
        (self.outage.failures / self.len()) as u32
    }

    fn len(&self) -> usize {
        self.texts.len().max(self.configured)
    }
}
