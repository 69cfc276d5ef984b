//! The manual's configuration of nginx brings all clients back after each failure of a server.

use std::fs;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use hamok::{Cbor, Collection, Map};
use hamok_tokio::{Client, admin};
use rustls::NamedGroup;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::support::*;

const PAGE: &str = "../docs/deployment.md";
const CLIENTS: usize = 500;
const WRITERS: usize = CLIENTS / 2;
const LIMIT: Duration = Duration::from_secs(20);
/// The back-off of clients grows during this time, and nginx finds all servers down.
const OUTAGE: Duration = Duration::from_secs(5);
const TOKEN: &str = "the-token-of-this-test";

/// The number of writes of each writer.
const COUNTS: Map<usize, u64, Cbor> = Map::new("counts");
/// The clients that do not write follow this map.
const NEWS: Map<String, u64, Cbor> = Map::new("news");

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn all_clients_return_through_nginx_and_lose_no_write() -> Result {
    assert!(fs::read_to_string(PAGE)?.contains(&format!("back within {} s", LIMIT.as_secs())));
    if !can("nginx -v && openssl version") {
        return Ok(());
    }
    prefer_cheap_handshakes();
    let site = Site { root: TempDir::new()?, host: host() };
    let mut servers = site.start_servers()?;
    let _nginx = site.start_nginx()?;
    site.wait_for_group();
    let mut fleet = Fleet::connect(&site).await?;

    let leader = site.let_busiest_lead().await?;
    let writes = fleet.begin_writes().await?;
    servers[leader].end();
    fleet.expect_back("the leader is killed", writes).await?;
    servers[leader] = site.start_server(leader)?;
    site.wait_for_group();

    let leader = site.let_busiest_lead().await?;
    let writes = fleet.begin_writes().await?;
    servers[leader].signal("STOP").ends(0, "");
    fleet.expect_back("the leader is frozen", writes).await?;

    let writes = fleet.begin_writes().await?;
    drop(servers);
    sleep(OUTAGE).await;
    let _servers = site.start_servers()?;
    fleet.expect_back("all servers restart", writes).await
}

/// All clients share one thread, on which P-384 without optimization would take most of the measured time.
#[expect(deprecated, reason = "hamok-tokio uses the same provider")]
fn prefer_cheap_handshakes() {
    let mut provider = rustls::crypto::ring::default_provider();
    provider.kx_groups.sort_by_key(|group| group.name() != NamedGroup::X25519);
    provider.install_default().expect("no other test installs one");
}

/// The folder and the loopback address of the servers and of nginx.
struct Site {
    root: TempDir,
    host: String,
}

impl Site {
    fn address(&self, number: usize) -> String {
        format!("{}:740{number}", self.host)
    }

    fn start_servers(&self) -> Result<Vec<Process>> {
        (0..3).map(|number| self.start_server(number)).collect()
    }

    fn start_server(&self, number: usize) -> Result<Process> {
        let seeds = [0, 1, 2].map(|seed| self.address(seed)).join(",");
        let line = format!(
            "'{HAMOK}' serve --address {} --seeds {seeds} --data {number} --clients {}:750{number} \
             --unencrypted-clients 2>>{number}.log",
            self.address(number),
            self.host
        );
        self.start(&line, "KILL")
    }

    /// Changes only the addresses and the paths of the configuration.
    fn start_nginx(&self) -> Result<Process> {
        let recipe = certificate_recipe().replace("127.0.0.1", &self.host);
        run(Command::new("bash").args(["-ec", &recipe]).current_dir(&self.root)).ends(0, "");

        let page = fs::read_to_string(PAGE)?;
        let block = page.split("```").find_map(|block| block.strip_prefix("nginx\n"));
        let mut text = block.ok_or("the page has no configuration")?.to_owned();
        let mut replace = |old: &str, new: &str| {
            assert!(text.contains(old), "{old}");
            text = text.replace(old, new);
        };
        replace("listen 443", &format!("listen {}:8443", self.host));
        for number in 0..3 {
            replace(&format!("10.0.0.{}:7501", number + 1), &format!("{}:750{number}", self.host));
        }
        for folder in ["/etc/nginx/", "/run/", "/var/log/nginx/"] {
            replace(folder, "");
        }
        for module in ["client_body", "proxy", "fastcgi", "scgi", "uwsgi"] {
            replace("http {", &format!("http {{ {module}_temp_path temp;"));
        }
        fs::write(self.root.path().join("nginx.conf"), text)?;

        let nginx = r#"nginx -p "$PWD" -c nginx.conf -g 'daemon off;'"#;
        run(&mut self.command(&format!("{nginx} -t"))).ends(0, "successful");
        // After `KILL`, its workers would remain.
        self.start(nginx, "TERM")
    }

    fn start(&self, line: &str, last_signal: &'static str) -> Result<Process> {
        Ok(Process { child: spawn(&mut self.command(line))?, last_signal })
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec {line}")]).current_dir(&self.root);
        command.env("HAMOK_TOKEN", TOKEN).env_remove("HAMOK_TOKEN_FILE");
        command
    }

    fn wait_for_group(&self) {
        let line = format!("status {} --voters 3 --only-members --wait 60", self.address(0));
        hamok(&self.root, &line).ends(0, "");
    }

    /// Transfers leadership to the server with the most clients, and returns its number.
    async fn let_busiest_lead(&self) -> Result<usize> {
        let operator = admin::Client::new(self.address(0)).await?;
        let status = operator.status().await?;
        let busiest = status.clients.iter().max_by_key(|(_, count)| *count);
        let &(id, count) = busiest.ok_or("no server has a port for clients")?;
        assert!(count >= CLIENTS as u64 / 4, "{:?}", status.clients);

        operator.transfer(Some(id)).await?;
        Ok(status.members.iter().position(|member| member.id == id).ok_or("no such member")?)
    }
}

/// A process that ends with the test.
struct Process {
    child: Child,
    last_signal: &'static str,
}

impl Process {
    fn signal(&self, name: &str) -> Ran {
        run(Command::new("sh").args(["-c", &format!("kill -{name} {}", self.child.id())]))
    }

    fn end(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            self.signal(self.last_signal);
            drop(self.child.wait());
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.end();
    }
}

struct Fleet {
    clients: Vec<Client>,
    /// How many writes each writer has begun.
    count: u64,
}

impl Fleet {
    async fn connect(site: &Site) -> Result<Self> {
        let url = format!("wss://{}:8443/hamok", site.host);
        let authority = fs::read(site.root.path().join("tls/servers.crt"))?;
        let mut connecting = Vec::new();
        for number in 0..CLIENTS {
            let connect = Client::connect([&url]).token(TOKEN).tls(&authority)?;
            connecting.push(tokio::spawn(async move {
                let client = connect.timeout(Duration::from_secs(120)).await.expect("it connects");
                if number >= WRITERS {
                    client.retry(NEWS.follow()).await.expect("it follows");
                }
                client
            }));
        }

        let mut clients = Vec::new();
        for client in connecting {
            clients.push(client.await?);
        }
        Ok(Self { clients, count: 0 })
    }

    /// Returns once one write is acknowledged, so that a failure interrupts the others.
    async fn begin_writes(&mut self) -> Result<JoinSet<Client>> {
        let mut writes = self.write();
        writes.join_next().await.transpose()?;
        Ok(writes)
    }

    /// Each write returns the value before it, which shows a lost or a repeated write.
    fn write(&mut self) -> JoinSet<Client> {
        let former = self.count;
        self.count += 1;

        let mut writes = JoinSet::new();
        for (key, client) in self.clients[..WRITERS].iter().cloned().enumerate() {
            writes.spawn(async move {
                let old = client.retry(COUNTS.set(key, former + 1)).await.expect("it is executed");
                assert_eq!(old.unwrap_or(0), former, "the count of writer {key}");
                client
            });
        }
        writes
    }

    /// A writer is back when a new write is acknowledged, and a follower when it has the news of the first writer.
    async fn expect_back(&mut self, failure: &str, interrupted: JoinSet<Client>) -> Result {
        let begun = Instant::now();
        let mut returning = self.write();
        let news = self.count;
        for follower in self.clients[WRITERS..].iter().cloned() {
            returning.spawn(async move {
                let mut changes = follower.changes(&NEWS);
                while follower.read(|view| view.map(&NEWS).get("latest")).ok() != Some(Some(news)) {
                    assert!(changes.next().await.is_some(), "a follower has stopped");
                }
                follower
            });
        }

        let mut times = Vec::new();
        while let Ok(Some(result)) =
            timeout(LIMIT.saturating_sub(begun.elapsed()), returning.join_next()).await
        {
            let client = result?;
            if times.is_empty() {
                tokio::spawn(async move { client.retry(NEWS.set("latest", news)).await });
            }
            times.push(begun.elapsed());
        }
        assert_eq!(times.len(), CLIENTS, "{failure}: the clients that are back after {LIMIT:?}");
        interrupted.join_all().await;

        let half = times[CLIENTS / 2];
        println!(
            "{failure}: half are back after {half:.1?}, and all after {:.1?}",
            times[CLIENTS - 1]
        );
        Ok(())
    }
}
