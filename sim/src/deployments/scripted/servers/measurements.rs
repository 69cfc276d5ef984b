//! Findings about disk space and certificates, on both sides of each threshold, and their lines in the log.

use hamok::operating::ProblemKind::{
    self, CertificateExpired, CertificateExpiring, DiskNearlyFull,
};
use hamok_server::Level;
use hamok_server::health::CertificateRole::{self, Authority, Intermediate, Operators, Own};
use hamok_server::health::{Certificate, DiskSpace};

use super::stage::{Pair, ServerStage};
use crate::deployments::journal::Act;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::measurements,
    ServerStage::log_of_findings,
}

const MIB: u64 = 1 << 20;
const DAY: i64 = 86_400;

impl ServerStage {
    fn measurements(&mut self) {
        let pair = self.pair(|_| {});
        self.measure_space(pair.leader);
        for role in [Own, Intermediate, Authority, Operators] {
            self.measure_certificates(pair.leader, role);
        }
        self.exchange_findings(pair);
    }

    /// A problem is logged at once and then every minute, even if it comes and goes. A notice is logged once.
    fn log_of_findings(&mut self) {
        let spec = self.single().steps_per_second(10);
        let pid = self.start(spec);
        self.settle();
        self.execute(pid, hamok::operating::set_state_limit(None));
        let certificates = [Own, Authority].map(|role| certificate(role, DAY, -1));
        self.server(pid).set_certificates(certificates.to_vec());

        for round in 0..22 {
            self.server(pid).set_disk_space(DiskSpace::new(round % 2 * MIB, MIB, 0));
            self.run(3_000);
        }
        self.server(pid).set_disk_space(DiskSpace::new(0, MIB, 0));
        self.run(9_000);
        let minutes = |times: Vec<u64>| Vec::from_iter(times.iter().map(|time| time / 60_000));
        self.same(
            "the minutes with a line about the disk",
            minutes(self.warned(pid, DiskNearlyFull)),
            vec![0, 1],
        );
        let times = self.warned(pid, CertificateExpired);
        for time in &times {
            self.within("the delay of a line", time % 60_000, ..2_500);
        }
        self.same("the minutes with a line about a certificate", minutes(times), vec![0, 0, 1, 1]);

        // The notice needs eight election timeouts, also after it has returned.
        let notice = Act::Reports(Level::Info, ProblemKind::NoStateLimit);
        self.once("the notice about the limit", &self.times(pid, &notice), 4_000..6_500);
        for _ in 0..2 {
            self.execute(pid, hamok::operating::set_state_limit(Some(MIB)));
            self.settle();
            self.execute(pid, hamok::operating::set_state_limit(None));
            self.run(9_000);
            self.once("the notice about the limit", &self.times(pid, &notice), 4_000..6_500);
        }
    }

    /// A disk needs twice its log, and a tenth of its size or 1 GiB.
    fn measure_space(&mut self, pid: Pid) {
        for tenth in [self.rng.between(3, 1_024), self.rng.between(1_025, 90_000)] {
            let log = self.rng.between(3, 500);
            let needed = 2 * log + tenth.min(1_024);
            let space = |free| DiskSpace::new(free, 10 * tenth * MIB, log * MIB);

            self.server(pid).set_disk_space(space(needed * MIB - 1));
            let text = format!(": {} MiB are free, and {needed} MiB should be", needed - 1);
            self.finds(pid, &[(DiskNearlyFull, &text)]);
            self.server(pid).set_disk_space(space(needed * MIB));
            self.finds(pid, &[]);
        }
    }

    /// A certificate is renewed in the last third of its lifetime, or in its last 30 days.
    fn measure_certificates(&mut self, pid: Pid, role: CertificateRole) {
        let days = self.rng.between(2, 29) as i64;
        let in_days = format!("expires in {days} days");
        let is_authority = matches!(role, Authority | Operators);
        let remedy = if is_authority { "1 s ago; replace it" } else { "1 s ago; renew it" };
        let cases = [
            (3 * days * DAY, days * DAY + 1, None),
            (3 * days * DAY, days * DAY, Some((CertificateExpiring, in_days.as_str()))),
            (365 * DAY, 30 * DAY + 1, None),
            (365 * DAY, 30 * DAY, Some((CertificateExpiring, "in 30 days"))),
            (365 * DAY, 2 * DAY - 1, Some((CertificateExpiring, "in 47 hours"))),
            (DAY, 7_199, Some((CertificateExpiring, "in 119 minutes"))),
            (DAY, 119, Some((CertificateExpiring, "in 119 s"))),
            (DAY, 0, Some((CertificateExpiring, "\"ada\" expires in 0 s"))),
            (DAY, -1, Some((CertificateExpired, remedy))),
        ];
        for (lifetime, left, expected) in cases {
            self.server(pid).set_certificates(vec![certificate(role, lifetime, left)]);
            self.finds(pid, expected.as_slice());
        }

        // An expired authority does no harm next to its successor.
        for other in [Own, Intermediate, Authority, Operators] {
            self.server(pid)
                .set_certificates(vec![certificate(role, DAY, -9), certificate(other, DAY, DAY)]);
            let kind = if is_authority && other == role {
                CertificateExpiring
            } else {
                CertificateExpired
            };
            self.finds(pid, &[(kind, "expired 9 s ago")]);
        }
    }

    /// Another member gets the eight gravest findings, as they are at the time of its survey.
    fn exchange_findings(&mut self, Pair { leader, learner }: Pair) {
        let mut certificates = vec![certificate(Own, DAY, 100); 9];
        certificates.push(certificate(Own, DAY, 1));
        self.server(leader).set_certificates(certificates);
        self.run(3_500);
        self.server(leader).set_disk_space(DiskSpace::new(0, MIB, 0));
        let mut expected = vec![(DiskNearlyFull, ""), (CertificateExpired, "2 s ago")];
        expected.extend([(CertificateExpiring, "in 97 s"); 9]);
        self.finds(leader, &expected);

        let mut own = self.findings(leader);
        own.truncate(8);
        self.same("the server of a finding", own[0].server.clone(), Some(self.address(leader)));
        let members = self.survey(learner);
        let received = self.server(learner).findings(&members);
        self.same("the findings of another member", received, own);
    }
}

fn certificate(role: CertificateRole, lifetime: i64, left: i64) -> Certificate {
    let end = 20_000 * DAY;
    Certificate::new(role, "ada".into(), (end - lifetime, end), end - left)
}
