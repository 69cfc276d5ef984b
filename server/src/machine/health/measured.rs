//! The problems of one server: its program, its disk and its certificates.

use std::time::Duration;

use hamok::operating::ProblemKind;

use super::facts::{Case, Facts};
use crate::machine::measurements::{Certificate, CertificateRole, DiskSpace};

#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) space: Option<DiskSpace>,
    pub(crate) certificates: Vec<Certificate>,
    /// The time of the adapter at which the certificates were set.
    pub(crate) certificates_set_at: Duration,
    pub(crate) disk_wait: Duration,
    /// Each bit is set for a second with a slow write. The lowest is the latest.
    slow_seconds: u16,
}

const SLOW_WRITE: Duration = Duration::from_millis(250);
const DAY: i64 = 24 * 60 * 60;

impl Measured {
    pub(crate) fn record_disk_wait(&mut self, wait: Duration) {
        self.slow_seconds = self.slow_seconds << 1 | u16::from(wait > SLOW_WRITE);
        self.disk_wait = wait;
    }

    pub(super) fn cases(&self, facts: &Facts) -> impl Iterator<Item = Case> + use<> {
        let mut cases = Vec::new();
        if facts.status.halted {
            let text = "this server has halted, since it cannot read the data of its group; start it \
                with the newer program";
            cases.push(Case::new(ProblemKind::Halted, text.into()));
        }
        cases.extend(self.space.and_then(full_disk));
        cases.extend(self.slow_disk(facts));

        let elapsed = facts.clock.saturating_sub(self.certificates_set_at).as_secs();
        cases.extend(expiring(&self.certificates, elapsed.try_into().unwrap_or(i64::MAX)));
        cases.into_iter()
    }

    fn slow_disk(&self, facts: &Facts) -> Option<Case> {
        let slow = self.slow_seconds.count_ones();
        if slow < u16::BITS / 2 {
            return None;
        }

        let transfer = facts.advice("use `hamok transfer ADDRESS`", "transfer its leadership");
        let text = format!(
            "the disk is slow: a write took over {SLOW_WRITE:?} in {slow} of the last 16 seconds; \
             check the disk, and if this server leads, {transfer}"
        );
        Some(Case::new(ProblemKind::DiskSlow, text))
    }
}

fn full_disk(space: DiskSpace) -> Option<Case> {
    if space.free >= space.needed() {
        return None;
    }

    let free = space.free >> 20;
    let needed = space.needed().div_ceil(1 << 20);
    let text = format!(
        "the disk is nearly full: {free} MiB are free, and {needed} MiB should be; free or add \
         space, since the node stops when a write fails"
    );
    Some(Case::new(ProblemKind::DiskNearlyFull, text))
}

fn expiring(all: &[Certificate], elapsed: i64) -> Vec<Case> {
    all.iter().filter_map(|certificate| expiry(certificate, all, elapsed)).collect()
}

/// Returns the case of a certificate that has expired, or expires soon.
fn expiry(certificate: &Certificate, all: &[Certificate], elapsed: i64) -> Option<Case> {
    let left = certificate.seconds_left.saturating_sub(elapsed);
    if left > (certificate.lifetime / 3).clamp(0, 30 * DAY) {
        return None;
    }

    let role = certificate.role;
    let is_authority = matches!(role, CertificateRole::Authority | CertificateRole::Operators);
    // While an authority is changed, its file also contains the next one.
    let has_successor = all.iter().any(|other| other.role == role && other.seconds_left >= elapsed);
    let is_spare = is_authority && has_successor;
    let has_expired = left < 0;
    let kind = if has_expired && !is_spare {
        ProblemKind::CertificateExpired
    } else {
        ProblemKind::CertificateExpiring
    };

    let name = name(certificate);
    let time = span(left.unsigned_abs());
    let remedy = if is_authority {
        "replace it, or remove it if nothing uses it"
    } else {
        "renew it, since new connections need it"
    };
    let text = if has_expired {
        format!("{name} expired {time} ago; {remedy}")
    } else {
        format!("{name} expires in {time}; {remedy}")
    };
    Some(Case::new(kind, text).about(name))
}

fn name(certificate: &Certificate) -> String {
    let role = match certificate.role {
        CertificateRole::Own => "certificate of this server",
        CertificateRole::Intermediate => "intermediate certificate",
        CertificateRole::Authority => "certificate of the servers' authority",
        CertificateRole::Operators => "certificate of the operators' authority",
    };
    let subject: String = certificate.subject.chars().take(100).collect();
    let port = if certificate.is_for_clients { " on the port for clients" } else { "" };
    format!("the {role} {subject:?}{port}")
}

fn span(seconds: u64) -> String {
    for (size, unit) in [(DAY.unsigned_abs(), "days"), (60 * 60, "hours"), (60, "minutes")] {
        let count = seconds / size;
        if count >= 2 {
            return format!("{count} {unit}");
        }
    }
    format!("{seconds} s")
}

#[cfg(test)]
mod tests {
    use CertificateRole::{Authority, Intermediate, Operators, Own};
    use ProblemKind::{CertificateExpired, CertificateExpiring};

    use super::*;

    #[test]
    fn a_disk_needs_space_for_a_longer_and_a_new_log() {
        let text = |free: u64, total: u64, log: u64| {
            full_disk(DiskSpace::new(free << 20, total << 20, log << 20))
                .map(|case| case.problem.to_string())
        };
        assert_eq!(text(90, 100, 8), None);
        assert_eq!(text(5000, 1_000_000, 8), None);
        assert!(text(5000, 10_000, 3000).is_some_and(|text| text.contains("7000 MiB should be")));
        assert!(text(5, 100, 0).is_some());
    }

    #[test]
    fn a_certificate_is_reported_in_its_last_30_days_and_the_last_third_of_its_lifetime() {
        // The roles, the lifetimes and the days that are left.
        let kinds = |all: &[(CertificateRole, i64, i64)], elapsed: i64| {
            let certificate = |&(role, lifetime, left): &(CertificateRole, i64, i64)| {
                Certificate::new(role, "CN=a".into(), (0, lifetime * DAY), (lifetime - left) * DAY)
            };
            let all: Vec<Certificate> = all.iter().map(certificate).collect();
            expiring(&all, elapsed * DAY).iter().map(|case| case.problem.kind()).collect::<Vec<_>>()
        };
        for role in [Own, Intermediate, Authority, Operators] {
            assert_eq!(kinds(&[(role, 365, 31), (role, 9, 4)], 0), []);
            assert_eq!(kinds(&[(role, 365, 31), (role, 9, 4)], 1), [CertificateExpiring; 2]);
            assert_eq!(kinds(&[(role, 365, 31)], 32), [CertificateExpired]);
        }
        assert_eq!(kinds(&[(Authority, 365, -1), (Authority, 365, 300)], 0), [CertificateExpiring]);
        assert_eq!(kinds(&[(Authority, 365, -1), (Operators, 365, 300)], 0), [CertificateExpired]);
    }
}
