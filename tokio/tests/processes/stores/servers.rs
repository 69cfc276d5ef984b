//! Servers on the loopback interface, each with its own folder, that can be killed and restarted.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::hamok::stores::{RemoteCall, RemoteResult};
use hamok_tokio::{PostgresStore, RedisStore, RemoteStore};
use tempfile::TempDir;
use tokio_postgres::types::Type;

use super::programs::{find, unprivileged};
use super::sql::Sql;
use crate::ports::reserve_address;

/// The longest time until a server answers, with a margin for a busy machine.
const MAX_START_TIME: Duration = Duration::from_secs(30);

/// Executes calls on a store.
pub(crate) type Perform = Box<dyn FnMut(&RemoteCall) -> RemoteResult + Send>;

/// A Redis, PostgreSQL or PgBouncer server.
pub(crate) struct Server {
    kind: Kind,
    program: PathBuf,
    folder: TempDir,
    port: u16,
    process: Option<Child>,
}

#[derive(Clone, Debug)]
enum Kind {
    Redis,
    Postgres,
    PgBouncer,
}

impl Server {
    /// A Redis server, if it is installed.
    pub(crate) fn redis() -> Option<Self> {
        Some(Self::new(Kind::Redis, find("redis-server", "Redis", "redis-server")?))
    }

    /// A PostgreSQL server, if it is installed.
    pub(crate) fn postgres() -> Option<Self> {
        let server = Self::new(Kind::Postgres, find("postgres", "PostgreSQL", "postgresql")?);
        server.initialise();
        Some(server)
    }

    /// PgBouncer, if it is installed.
    pub(crate) fn pgbouncer() -> Option<Self> {
        Some(Self::new(Kind::PgBouncer, find("pgbouncer", "PgBouncer", "pgbouncer")?))
    }

    fn new(kind: Kind, program: PathBuf) -> Self {
        let folder = TempDir::new().expect("a temporary folder can be created");
        let address: SocketAddr = reserve_address().parse().expect("it has no host name");
        Self { kind, program, folder, port: address.port(), process: None }
    }

    /// Starts the server and waits until it answers.
    pub(crate) fn start(&mut self) {
        self.start_with("");
    }

    /// Starts PgBouncer in front of a server. All other settings have their defaults.
    pub(crate) fn start_pool(&mut self, server: &Self, mode: &str) {
        let settings = format!(
            "[databases]\npostgres = host=127.0.0.1 port={} user=hamok\n\
             [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {}\nunix_socket_dir =\n\
             auth_type = any\npool_mode = {mode}\n",
            server.port, self.port
        );
        std::fs::write(self.folder().join("pool.ini"), settings).expect("the folder exists");
        self.start_with("pool.ini");
    }

    /// Starts the server with further arguments.
    pub(crate) fn start_with(&mut self, arguments: &str) {
        let begun = Instant::now();
        loop {
            let process = self.command().args(arguments.split_whitespace()).spawn();
            let mut process = process.expect("the server starts");
            // After a kill, resources of the previous process can prevent the next start for a
            // while.
            while process.try_wait().expect("the process is a child").is_none() {
                assert!(begun.elapsed() < MAX_START_TIME, "the server does not answer");
                if self.answers() {
                    self.process = Some(process);
                    return;
                }
                thread::sleep(Duration::from_millis(20));
            }
            assert!(begun.elapsed() < MAX_START_TIME, "the server does not start");
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Kills the server with SIGKILL.
    pub(crate) fn kill(&mut self) {
        let mut process = self.process.take().expect("the server is running");
        process.kill().expect("the process is a child");
        process.wait().expect("the process is a child");
    }

    pub(crate) fn url(&self) -> String {
        self.url_through(self.port)
    }

    /// The address of the server behind a proxy at another port.
    pub(crate) fn url_through(&self, port: u16) -> String {
        match self.kind {
            Kind::Redis => format!("redis://127.0.0.1:{port}"),
            Kind::Postgres | Kind::PgBouncer => {
                format!("postgres://hamok@127.0.0.1:{port}/postgres")
            }
        }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(crate) fn redis_client(&self) -> redis::Connection {
        let client = redis::Client::open(self.url()).expect("a valid address");
        client.get_connection().expect("the server answers")
    }

    /// Executes a command of Redis.
    pub(crate) fn ask<T: redis::FromRedisValue>(&self, command: &str) -> T {
        let words: Vec<&str> = command.split(' ').collect();
        redis::Cmd::new().arg(words).query(&mut self.redis_client()).expect(command)
    }

    /// Executes statements as the owner of the database.
    pub(crate) fn sql(&self, statements: &str) {
        Sql::connect(&self.url()).expect("the server answers").execute(statements);
    }

    /// Executes a query whose result is one number.
    pub(crate) fn number(&self, query: &str) -> i64 {
        Sql::connect(&self.url()).expect("the server answers").query(query, &[])[0].get(0)
    }

    /// The entries of a map, read directly from the server.
    pub(crate) fn entries(&self, map: &str) -> Vec<(Vec<u8>, Vec<u8>)> {
        match self.kind {
            Kind::Redis => redis::Client::open(self.url())
                .and_then(|client| client.get_connection())
                .and_then(|mut connection| {
                    let entries = format!("hamok:{{{map}}}:entries");
                    redis::cmd("HGETALL").arg(entries).query(&mut connection)
                })
                .expect("the server answers"),
            Kind::Postgres | Kind::PgBouncer => {
                let client = Sql::connect(&self.url()).expect("the server answers");
                let select = "SELECT key, value FROM hamok_entries WHERE map = $1";
                let rows = client.query(select, &[(&map.as_bytes(), Type::BYTEA)]);
                rows.iter().map(|row| (row.get(0), row.get(1))).collect()
            }
        }
    }

    /// Opens a new connection for calls.
    pub(crate) fn connect(&self) -> Perform {
        match self.kind {
            Kind::Redis => blocking(RedisStore::new(&self.url()).expect("a valid address")),
            Kind::Postgres | Kind::PgBouncer => {
                blocking(PostgresStore::new(&self.url()).expect("a valid address"))
            }
        }
    }

    fn answers(&self) -> bool {
        match self.kind {
            Kind::Redis => redis::Client::open(self.url())
                .and_then(|client| client.get_connection())
                .and_then(|mut connection| redis::cmd("PING").query::<String>(&mut connection))
                .is_ok(),
            Kind::Postgres | Kind::PgBouncer => Sql::connect(&self.url()).is_ok(),
        }
    }

    fn command(&self) -> Command {
        let (port, folder) = (self.port.to_string(), self.folder.path());
        let mut command = match &self.kind {
            Kind::Redis => {
                let mut command = Command::new(&self.program);
                command.args(["--bind", "127.0.0.1", "--port", &port, "--save", "", "--dir"]);
                command.arg(folder).args(["--appendonly", "yes", "--appendfsync", "always"]);
                command
            }
            Kind::PgBouncer => unprivileged(&self.program, folder),
            Kind::Postgres => {
                let mut command = unprivileged(&self.program, folder);
                command.arg("-D").arg(folder.join("data")).args(["-p", &port, "-k"]).arg(folder);
                command.args(["-c", "listen_addresses=127.0.0.1"]);
                command
            }
        };
        let log = File::options().create(true).append(true).open(folder.join("log"));
        let log = log.expect("the file can be opened");
        command.stdout(log).stderr(Stdio::null());
        command
    }

    /// Creates the data folder of a PostgreSQL server, which cannot run as root.
    fn initialise(&self) {
        let output = unprivileged(&self.program.with_file_name("initdb"), self.folder())
            .args(["--username=hamok", "--auth=trust", "--no-sync", "-D"])
            .arg(self.folder.path().join("data"))
            .output()
            .expect("initdb runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // The process may have ended already, which the test has reported.
            let _ended = process.kill();
            let _reaped = process.wait();
        }
    }
}

/// Lets a thread wait for the calls of a store.
pub(crate) fn blocking(store: impl RemoteStore) -> Perform {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("a runtime starts");
    Box::new(move |call| runtime.block_on(store.perform(call)))
}
