//! Bounds the rate of lines in the log.

use std::fmt;
use std::time::Duration;

#[derive(Default)]
pub(crate) struct Reports {
    period_end: Duration,
    in_period: u32,
    omitted: u64,
}

/// The number of failures since the last line. It is shown as the end of the next line.
#[derive(Debug, PartialEq)]
pub(crate) struct Omitted(u64);

impl Reports {
    /// Returns `None` if this failure gets no line.
    pub(crate) fn admit(&mut self, now: Duration) -> Option<Omitted> {
        if now >= self.period_end {
            self.period_end = now + REPORT_PERIOD;
            self.in_period = 0;
        }

        if self.in_period == REPORTS_PER_PERIOD {
            self.omitted += 1;
            return None;
        }
        self.in_period += 1;
        Some(Omitted(std::mem::take(&mut self.omitted)))
    }
}

impl fmt::Display for Omitted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            count => write!(f, " ({count} earlier failures are not shown)"),
        }
    }
}

const REPORT_PERIOD: Duration = Duration::from_secs(10);
const REPORTS_PER_PERIOD: u32 = 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_have_a_bounded_rate_and_count_what_they_omit() {
        let mut reports = Reports::default();
        let shown = (0..100).filter_map(|_| reports.admit(Duration::from_secs(1))).count();

        assert_eq!(shown, 10);
        assert_eq!(reports.admit(Duration::from_secs(10)), None);
        assert_eq!(reports.admit(Duration::from_secs(11)), Some(Omitted(91)));
        assert_eq!(reports.admit(Duration::from_secs(11)), Some(Omitted(0)));
    }
}
