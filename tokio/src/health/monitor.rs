//! Updates the measurements and the metrics of a node every second.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use futures_util::FutureExt;
use hamok_app::internal::panics::contain;
use hamok_server::Server;
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use tokio::task::{JoinHandle, spawn_blocking};

use super::group::GroupStatus;
use super::{disk, gauges};
use crate::tls::{CurrentValidities, Role, Tls, Validity};

pub(crate) struct Monitor {
    /// The address of the node.
    address: String,
    /// The time of the next check, on the clock of the node.
    due: Duration,
    folder: Option<PathBuf>,
    tls: Option<Tls>,
    /// Those of the port for clients.
    client_tls: Option<CurrentValidities>,
    measurement: Option<JoinHandle<Option<DiskSpace>>>,
}

const INTERVAL: Duration = Duration::from_secs(1);

impl Monitor {
    pub(crate) fn new(
        address: String,
        folder: Option<PathBuf>,
        tls: Option<Tls>,
        client_tls: Option<CurrentValidities>,
    ) -> Self {
        Self { address, due: Duration::ZERO, folder, tls, client_tls, measurement: None }
    }

    /// Checks the node if that is due. Returns the time until the next check.
    pub(crate) fn poll(&mut self, server: &mut Server, now: Duration) -> Duration {
        // The first measurement of the disk must reach an operator who waits for the start.
        if let Some(task) = self.measurement.take_if(|task| task.is_finished())
            && let Some(Ok(Some(space))) = task.now_or_never()
        {
            server.set_disk_space(space);
            contain(|| gauges::of_disk_space(space));
        }
        if self.due <= now {
            self.measure_disk(server);
            self.measure_certificates(server);
            contain(|| self.export(server));
            self.due = now + INTERVAL;
        }
        self.due.saturating_sub(now)
    }

    fn measure_disk(&mut self, server: &mut Server) {
        if let Some(folder) = self.folder.clone() {
            self.measurement.get_or_insert_with(|| spawn_blocking(move || disk::space_of(&folder)));
            contain(|| gauges::of_disk_wait(server.disk_wait()));
        }
    }

    fn measure_certificates(&self, server: &mut Server) {
        if self.tls.is_none() && self.client_tls.is_none() {
            return;
        }

        let mut in_use = self.tls.as_ref().map(Tls::validities).unwrap_or_default().to_vec();
        let mut certificates: Vec<Certificate> = in_use.iter().map(certificate).collect();

        // The port checks no certificates, so it uses no authority.
        let of_port = self.client_tls.as_ref().map(|current| current()).unwrap_or_default();
        for validity in of_port.iter() {
            if matches!(validity.role, Role::Own | Role::Intermediate) && !in_use.contains(validity)
            {
                certificates.push(certificate(validity).for_clients());
                in_use.push(validity.clone());
            }
        }

        server.set_certificates(certificates);
        contain(|| {
            gauges::of_certificates(
                in_use.iter().map(|validity| (role(validity.role), unix_time(validity.end))),
            )
        });
    }

    fn export(&self, server: &Server) {
        let Some(runner) = server.runner() else { return };
        let mut status = runner.node().status();
        let group = GroupStatus::new(server, &status, &server.members());
        runner.backend().add_updates_to(&mut status);

        gauges::of_node(&status);
        gauges::of_limits(&status, &runner.settings().config);
        gauges::of_versions(&status, &runner.settings().config);
        gauges::of_group(&group);
        server.clients().into_iter().for_each(gauges::of_clients);
        gauges::of_problems(&group.problems, &self.address, &status);
    }
}

impl Drop for Monitor {
    /// The process may continue to export the last values.
    fn drop(&mut self) {
        contain(|| gauges::of_leader(false, None));
    }
}

fn certificate(validity: &Validity) -> Certificate {
    let period = (unix_time(validity.start), unix_time(validity.end));
    let now = unix_time(SystemTime::now());
    Certificate::new(role(validity.role), validity.subject.clone(), period, now)
}

fn role(role: Role) -> CertificateRole {
    match role {
        Role::Own => CertificateRole::Own,
        Role::Intermediate => CertificateRole::Intermediate,
        Role::Authority => CertificateRole::Authority,
        Role::Operators => CertificateRole::Operators,
    }
}

fn unix_time(time: SystemTime) -> i64 {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    since.as_secs().try_into().unwrap_or(i64::MAX)
}
