//! Random deployments, with the operations that the manual allows and some that it forbids.
//!
//! `HAMOK_DEPLOYMENTS=200` runs that many, and `HAMOK_DEPLOYMENTS=17..18` runs number 17. The number
//! determines the deployment and its operations, but not the ids and the timing of its servers.

use std::hash::{DefaultHasher, Hasher};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, thread};

use hamok_tokio::{Builder, Node, ProblemKind};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::support::*;

/// The number of deployments that run at a time. They mostly wait.
const PARALLEL: u64 = 6;
const OPERATIONS: usize = 4;

#[test]
fn each_deployment_becomes_one_group_or_reports_an_error() {
    let setting = env::var("HAMOK_DEPLOYMENTS").unwrap_or_else(|_| PARALLEL.to_string());
    let (first, end) = setting.split_once("..").unwrap_or(("0", &setting));
    let [first, end] = [first, end].map(|it| it.parse::<u64>().expect("a number or a range"));
    let (numbers, failed) = (Mutex::new(first..end), Mutex::new(Vec::new()));
    let next = || numbers.lock().expect("no worker panics").next();
    thread::scope(|scope| {
        for _ in 0..PARALLEL {
            scope.spawn(|| {
                while let Some(number) = next() {
                    let thread = thread::Builder::new().name(format!("deployment {number}"));
                    if thread.spawn(move || run(number)).expect("it starts").join().is_err() {
                        failed.lock().expect("no worker panics").push(number);
                    }
                }
            });
        }
    });
    assert_eq!(failed.into_inner().expect("no worker panics"), [0; 0], "failed deployments");
}

#[tokio::main(flavor = "current_thread")]
async fn run(number: u64) {
    let mut deployment = Deployment::new(number).await;
    deployment.begin().await;
    deployment.check().await;
    for _ in 0..OPERATIONS {
        deployment.operate().await;
        deployment.check().await;
    }
}

struct Deployment {
    random: DefaultHasher,
    seeds: Seeds,
    has_disks: bool,
    max_servers: Option<usize>,
    targets: Targets,
    servers: Vec<Server>,
    /// Servers of other groups at former addresses.
    strangers: Vec<Node>,
    /// The number of acknowledged keys.
    written: u64,
}

#[derive(Debug, PartialEq)]
enum Seeds {
    /// The addresses of all servers at the time of a start.
    List,
    LoadBalancer(String),
    Name,
}

struct Server {
    address: String,
    folder: TempDir,
    node: Option<Node>,
}

#[derive(Clone, Copy, Debug)]
enum Operation {
    Restart,
    Move,
    MoveForStranger,
    KillWhileStarting,
    Add,
    /// Without disks: the successor of a server starts first.
    Surge,
    LoseDisk,
    Copy,
    MoveForNewServer,
    MoveAll,
    SwapAddresses,
}

impl Deployment {
    async fn new(number: u64) -> Self {
        let (mut random, targets) = (DefaultHasher::new(), Targets::default());
        random.write_u64(number);
        let seeds = match number % 3 {
            0 => Seeds::List,
            1 => Seeds::LoadBalancer(targets.balance().await),
            _ => Seeds::Name,
        };
        let (has_disks, servers, strangers) = (number % 2 == 1, Vec::new(), Vec::new());
        Self {
            random,
            seeds,
            has_disks,
            max_servers: None,
            targets,
            servers,
            strangers,
            written: 0,
        }
    }

    /// Starts all servers, sometimes after a mistake that the operator then corrects.
    async fn begin(&mut self) {
        let count = 3 + self.below(3);
        (0..count).for_each(|_| _ = self.add(address()));
        let mistake = self.below(6);
        if mistake == 0 && self.seeds != Seeds::List {
            self.start_all().await;
            for n in 0..count {
                refusal(self.node(n), ProblemKind::UnknownSize).await;
            }
            self.end_all().await;
        }
        self.max_servers = (self.seeds != Seeds::List).then_some(count + self.below(2));
        if self.has_disks && (1..=2).contains(&mistake) {
            self.run_alone_first(mistake).await;
        }
        self.start_all().await;
    }

    async fn run_alone_first(&mut self, count: usize) {
        for n in 0..count {
            let Server { address, folder, .. } = &self.servers[n];
            stop(&group([server(address, &[]).data_dir(folder.path())]).await[0]).await;
        }
        self.written = 1;
        self.start(0).await;
        if count == 2 {
            self.start(1).await;
            report(self.node(1), ProblemKind::SecondGroup).await;
            self.end(1).await;
            self.servers[1].folder = folder();
        }
    }

    async fn operate(&mut self) {
        use Operation::*;
        let mut choices = vec![Restart, Move, MoveForStranger, KillWhileStarting, Add];
        if self.has_disks {
            choices.extend([LoseDisk, Copy, MoveForNewServer, MoveAll, SwapAddresses]);
        } else {
            choices.extend([Move, Surge]);
        }
        let (operation, n) = (choices[self.below(choices.len())], self.below(self.servers.len()));
        let former = self.servers[n].address.clone();
        tracing::info!(?self.seeds, self.has_disks, "{operation:?} {former}");
        match operation {
            Add | Surge | Copy => {}
            MoveAll | SwapAddresses => self.end_all().await,
            Restart | KillWhileStarting | LoseDisk => self.end(n).await,
            Move | MoveForStranger | MoveForNewServer => {
                self.end(n).await;
                self.servers[n].address = address();
            }
        }
        match operation {
            Restart | Move => {}
            MoveForStranger => self.strangers.push(start(server(&former, &[])).await),
            KillWhileStarting => {
                self.start(n).await;
                self.end(n).await;
            }
            Add => _ = self.add(address()),
            Surge => {
                let successor = self.add(address());
                self.start(successor).await;
                ready(self.node(successor)).await;
                self.end(n).await;
                self.servers.remove(n);
                wait_until("the dead voter is removed, if it raises the majority", || {
                    voters(self.node(0)) <= self.servers.len() | 1
                })
                .await;
            }
            LoseDisk => self.servers[n].folder = folder(),
            Copy => {
                let copy = copy_of(&self.servers[n].folder);
                let error = self.builder(&address(), &copy).start().await.expect_err("a copy");
                assert!(error.to_string().contains(&former), "{error}");
            }
            MoveForNewServer => _ = self.add(former),
            MoveAll => self.servers.iter_mut().for_each(|server| server.address = address()),
            SwapAddresses => {
                let next = (n + 1) % self.servers.len();
                self.servers[n].address =
                    std::mem::replace(&mut self.servers[next].address, former);
            }
        }
        self.start_all().await;
    }

    /// All servers become ready in one group, have all acknowledged keys, and accept another one.
    async fn check(&mut self) {
        for n in 0..self.servers.len() {
            let node = self.node(n);
            ready(node).await;
            assert_eq!(
                (node.status().group, keys(node)),
                (self.node(0).status().group, self.written)
            );
            write(node, self.written).await;
            self.written += 1;
        }
        for stranger in &self.strangers {
            assert_eq!((stranger.members().len(), keys(stranger)), (1, 0));
        }
    }

    /// Starts the servers that do not run, in random order. Some with disks are killed in between.
    async fn start_all(&mut self) {
        loop {
            let waiting = (0..self.servers.len()).filter(|n| self.servers[*n].node.is_none());
            let waiting: Vec<usize> = waiting.collect();
            if waiting.is_empty() {
                return;
            }
            let n = waiting[self.below(waiting.len())];
            self.start(n).await;
            if self.has_disks && self.below(6) == 0 {
                self.end(n).await;
            }
        }
    }

    async fn start(&mut self, n: usize) {
        self.targets.set(&self.addresses());
        let builder = self.builder(&self.servers[n].address, &self.servers[n].folder);
        self.servers[n].node = Some(start(builder).await);
        sleep(Duration::from_millis([0, 0, 10, 40, 150, 500][self.below(6)])).await;
    }

    async fn end(&mut self, n: usize) {
        let node = self.servers[n].node.take().expect("it runs");
        if self.below(3) == 0 { stop(&node).await } else { kill(node).await }
    }

    async fn end_all(&mut self) {
        for n in 0..self.servers.len() {
            self.end(n).await;
        }
    }

    fn builder(&self, address: &str, folder: &TempDir) -> Builder {
        let mut builder = match &self.seeds {
            Seeds::List => server(address, &self.addresses()),
            Seeds::LoadBalancer(service) => server(address, &[]).seeds([service]),
            Seeds::Name => self.targets.as_name(server(address, &[])),
        };
        if let Some(count) = self.max_servers {
            builder = builder.max_servers(count.max(self.servers.len()));
        }
        if self.has_disks { builder.data_dir(folder.path()) } else { builder }
    }

    fn add(&mut self, address: String) -> usize {
        self.servers.push(Server { address, folder: folder(), node: None });
        self.servers.len() - 1
    }

    fn addresses(&self) -> Vec<String> {
        self.servers.iter().map(|server| server.address.clone()).collect()
    }

    fn node(&self, n: usize) -> &Node {
        self.servers[n].node.as_ref().expect("it runs")
    }

    fn below(&mut self, limit: usize) -> usize {
        self.random.write_u8(0);
        (self.random.finish() % limit as u64) as usize
    }
}
