//! Starts the servers of each system.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use crate::Result;
use crate::hamok::TOKEN;
use crate::measurement::Measurement;
use crate::options::{Build, Options};
use crate::ports::reserve_address;
use crate::system::System;
use crate::turn::Turn;
use crate::workloads::Workload;

pub(crate) const SERVERS: usize = 3;

/// The servers of one system. They are killed on drop.
pub(crate) struct Group {
    pub(crate) name: String,
    system: System,
    /// The build of this benchmark that takes the turns.
    client: PathBuf,
    processes: Vec<Child>,
    /// The addresses for clients.
    addresses: Vec<String>,
}

impl Group {
    pub(crate) fn start_all(options: &Options, folder: &Path) -> Result<Vec<Self>> {
        let mut groups = Vec::new();
        for build in &options.builds {
            groups.push(Self::start_hamok(build, folder)?);
        }
        if options.is_alone {
            return Ok(groups);
        }

        if print_version("etcd") {
            groups.push(Self::start_etcd(folder)?);
        }
        if print_version("redis-server") {
            groups.push(Self::start_redis(folder)?);
        }
        Ok(groups)
    }

    pub(crate) fn can_run(&self, workload: Workload) -> bool {
        match self.system {
            System::Hamok => true,
            System::Etcd => !matches!(workload, Workload::Jobs { .. }),
            System::Redis => matches!(workload, Workload::Writes { .. } | Workload::Jobs { .. }),
        }
    }

    pub(crate) fn measure(
        &self,
        workload: Workload,
        first_server: usize,
        time: Duration,
    ) -> Result<Measurement> {
        let addresses = self.addresses.iter().cycle().skip(first_server).take(SERVERS);
        let turn = Turn {
            system: self.system,
            workload,
            addresses: addresses.cloned().collect(),
            processes: self.processes.iter().map(Child::id).collect(),
            time,
        };
        Ok(turn
            .run_in(&self.client)
            .map_err(|error| format!("{}, {workload}: {error}", self.name))?)
    }

    fn new(name: &str, system: System, client: PathBuf) -> Self {
        Self { name: name.into(), system, client, processes: Vec::new(), addresses: Vec::new() }
    }

    fn start_hamok(build: &Build, folder: &Path) -> Result<Self> {
        let tokens = folder.join(format!("{}.tokens", build.name));
        fs::write(&tokens, TOKEN)?;

        let mut group = Self::new(&build.name, System::Hamok, build.client.clone());
        let peers = [(); SERVERS].map(|()| reserve_address());
        for peer in &peers {
            let address = reserve_address();
            let mut command = Command::new(&build.server);
            command.args(["serve", "--address", peer, "--clients", &address]);
            command.args(["--seeds", &peers.join(",")]);
            command.arg("--token-file").arg(&tokens);
            command.arg("--data").arg(folder.join(peer));
            group.add(command, address)?;
        }
        Ok(group)
    }

    fn start_etcd(folder: &Path) -> Result<Self> {
        let mut group = Self::new("etcd", System::Etcd, env::current_exe()?);
        let peers = [(); SERVERS].map(|()| reserve_address());
        let members = peers.each_ref().map(|peer| format!("{peer}=http://{peer}"));
        for peer in &peers {
            let address = reserve_address();
            let peer_url = format!("http://{peer}");
            let client_url = format!("http://{address}");

            let mut command = Command::new("etcd");
            command.args(["--name", peer, "--initial-cluster", &members.join(",")]);
            command.args(["--listen-peer-urls", &peer_url]);
            command.args(["--initial-advertise-peer-urls", &peer_url]);
            command.args(["--listen-client-urls", &client_url]);
            command.args(["--advertise-client-urls", &client_url]);
            // It keeps all former values, so the large ones could exceed its default quota.
            command.args(["--quota-backend-bytes", &(8_u64 << 30).to_string()]);
            command.args(["--logger", "zap", "--log-level", "panic"]);
            command.arg("--data-dir").arg(folder.join(peer));
            group.add(command, address)?;
        }
        Ok(group)
    }

    fn start_redis(folder: &Path) -> Result<Self> {
        let mut group = Self::new("Redis", System::Redis, env::current_exe()?);
        let address = reserve_address();
        let (host, port) = address.split_once(':').expect("an address has a port");

        let mut command = Command::new("redis-server");
        command.args(["--bind", host, "--port", port]);
        command.args(["--appendonly", "yes", "--appendfsync", "always", "--save", ""]);
        command.arg("--dir").arg(folder);
        group.add(command, address)?;
        Ok(group)
    }

    fn add(&mut self, mut command: Command, address: String) -> Result<()> {
        let process = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        self.processes.push(process.map_err(|error| format!("cannot start {command:?}: {error}"))?);
        self.addresses.push(address);
        Ok(())
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // It may have ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Returns whether the program is installed.
fn print_version(program: &str) -> bool {
    let Ok(output) = Command::new(program).arg("--version").output() else {
        println!("{program} is not installed");
        return false;
    };

    println!("{}", String::from_utf8_lossy(&output.stdout).lines().next().unwrap_or(program));
    true
}
