//! Servers, the command, and scripts.

use std::ffi::OsStr;
use std::io::{Write, stderr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs, io, thread};

use hamok::codecs::Postcard;
use hamok_tokio::{Builder, Map, Node};
pub(crate) use pollster::block_on;
pub(crate) use serde_json::{Value, json};
pub(crate) use tempfile::TempDir;

use crate::log::Log;

pub(crate) type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

pub(crate) const SCORES: Map<String, u64, Postcard> = Map::new("scores");
pub(crate) const HAMOK: &str = env!("CARGO_BIN_EXE_hamok");
/// The pages for operators.
pub(crate) const CHAPTER: &str = concat!(
    include_str!("../../../docs/operation.md"),
    include_str!("../../../docs/deployment.md"),
    include_str!("../../../docs/group.md"),
    include_str!("../../../docs/capacity.md"),
    include_str!("../../../docs/troubleshooting.md"),
    include_str!("../../../docs/backups.md"),
    include_str!("../../../docs/upgrades.md"),
);

/// A process that is being started shares the locks and sockets of all servers in this one.
static STARTING: Mutex<()> = Mutex::new(());

/// Returns a loopback address that no other test uses.
pub(crate) fn host() -> String {
    static NEXT: AtomicU8 = AtomicU8::new(100);
    let [.., high, low] = std::process::id().to_be_bytes();
    format!("127.{}.{high}.{low}", NEXT.fetch_add(1, Ordering::Relaxed))
}

pub(crate) fn addresses<const N: usize>() -> [String; N] {
    let host = host();
    std::array::from_fn(|number| format!("{host}:{}", 7401 + number))
}

pub(crate) fn server(address: &str, seeds: &[String]) -> Builder {
    Log::of_this_thread();
    Node::builder(address).seeds(seeds).in_memory()
}

/// Starts a group of one.
pub(crate) fn alone(folder: &Path) -> Result<(Node, String)> {
    let [address] = addresses();
    let node = server(&address, &[]).data_dir(folder).blocking_start()?;
    block_on(node.ready())?;
    Ok((node, address))
}

/// Starts servers with the folders `0`, `1` and so on. All have stored each other's addresses, and a score.
pub(crate) fn group<const N: usize>() -> Result<(TempDir, [String; N], Vec<Node>)> {
    let (root, seeds, mut nodes) = (TempDir::new()?, addresses(), Vec::new());
    for (number, address) in seeds.iter().enumerate() {
        let builder = server(address, &seeds).data_dir(root.path().join(number.to_string()));
        nodes.push(builder.blocking_start()?);
    }
    block_on(nodes[0].ready())?;
    wait_until(|| nodes[0].status().configuration.members().all(|it| !it.1.metadata.is_empty()));
    nodes[0].blocking_retry(SCORES.set("ada", 7))?;
    nodes.iter().try_for_each(|node| block_on(node.ready()))?;
    Ok((root, seeds, nodes))
}

pub(crate) fn stop(node: &Node) {
    block_on(node.shutdown()).expect("the server has not failed");
    drop(STARTING.lock());
}

/// Runs an action once the addresses and folders of ended servers are free.
pub(crate) fn after_release<T>(action: impl FnOnce() -> T) -> T {
    drop(STARTING.lock());
    action()
}

#[track_caller]
pub(crate) fn wait_until(mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < Duration::from_secs(120), "timed out");
        thread::sleep(Duration::from_millis(50));
    }
}

pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) output: String,
    pub(crate) errors: String,
}

impl Ran {
    #[track_caller]
    pub(crate) fn ends(self, code: i32, text: &str) -> Self {
        let all = format!("{}{}", self.output, self.errors);
        assert!(self.code == Some(code) && all.contains(text), "{:?}: {all}", self.code);
        self
    }

    #[track_caller]
    pub(crate) fn json(self) -> Value {
        serde_json::from_str(&self.output).expect("the output is JSON")
    }
}

pub(crate) fn spawn(command: &mut Command) -> io::Result<Child> {
    let _starting = STARTING.lock();
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
}

pub(crate) fn run(command: &mut Command) -> Ran {
    let ran = spawn(command).and_then(Child::wait_with_output).expect("the program exists");
    let [output, errors] = [ran.stdout, ran.stderr].map(|it| String::from_utf8_lossy(&it).into());
    Ran { code: ran.status.code(), output, errors }
}

pub(crate) fn hamok(folder: &TempDir, line: &str) -> Ran {
    run(Command::new(HAMOK).env_clear().current_dir(folder).args(line.split(' ')))
}

/// Returns whether a command of the shell succeeds. Otherwise the test is skipped.
pub(crate) fn can(command: &str) -> bool {
    let works = run(Command::new("sh").args(["-c", command])).code == Some(0);
    if !works {
        assert!(env::var_os("HAMOK_REQUIRE_ALL").is_none(), "`{command}` fails");
        let _ = writeln!(stderr(), "skipped: a test that needs `{command}`");
    }
    works
}

/// Returns the commands of a section of the chapter.
pub(crate) fn commands_of(section: &str) -> &'static str {
    let text = CHAPTER.split("\n## ").find(|text| text.starts_with(section));
    text.and_then(|it| it.split("```").find_map(|block| block.strip_prefix("sh\n"))).expect(section)
}

/// Runs a script after the setup of the drills, with its own loopback address or network. `shell` ends with `bash`.
pub(crate) fn script(shell: &str, commands: &str) -> Option<Ran> {
    let programs = Path::new(HAMOK).parent().expect("it is in a folder");
    let root = TempDir::new().expect("a folder can be created");
    let text = format!(
        r#"set -e; PATH="$0:$PATH"
        trap 'code=$?; kill -9 $(jobs -p) || true; tail -n 30 *.log >&2 || true; exit $code' EXIT
        exits() {{ code=0; "${{@:2}}" || code=$?; [ $code = $1 ]; }}
        logged() {{ until grep "$2" $1.log; do sleep 0.2; done; }}
        {}{commands}"#,
        commands_of("Set up the drills"),
    );
    let mut command = Command::new("timeout");
    let text = if shell.contains("--net") { text } else { text.replace("127.0.0.1", &host()) };
    command.arg("240").args(shell.split(' ')).args(["-c", &text]);
    command.arg(programs).current_dir(&root).env("TMPDIR", root.path()).env("no_proxy", "*");
    can(&format!("{shell} -c 'curl --version && openssl version'")).then(|| run(&mut command))
}

/// Runs a script that must succeed, with a group of one whose addresses are in the environment.
#[track_caller]
pub(crate) fn with_server(commands: &str) {
    let setup = r#"
        SEEDS=127.0.0.1:7401; start 1; healthy 1 1
        export HAMOK_URL=127.0.0.1:7501 HAMOK_ADDRESS=127.0.0.1:7401
        prints() { printed=$("${@:2}"); [ "$printed" = "$1" ]; }
        await() { until "$@"; do [ $SECONDS -lt 100 ]; sleep 0.1; done; }
        exec 9>&2; BASH_XTRACEFD=9; set -x
        "#;
    // A script in the background would ignore SIGINT.
    passes("env --default-signal bash", &[setup, commands].concat());
}

/// Runs a [`script`] that must succeed.
#[track_caller]
pub(crate) fn passes(shell: &str, commands: &str) {
    let report = r#"trap 'echo "failed: $BASH_COMMAND" >&2' ERR; "#;
    if let Some(ran) = script(shell, &[report, commands].concat()) {
        ran.ends(0, "");
    }
}

/// Returns the commands of the manual that create the folder `tls`.
pub(crate) fn certificate_recipe() -> &'static str {
    let drill = commands_of("Certificates").trim_start_matches("fresh\n");
    drill.split_inclusive("cd ..\n").next().expect("the drill has commands")
}

/// Copies a data folder that a release has recorded.
pub(crate) fn recorded(version: u8, to: &Path) -> Result {
    fs::create_dir(to)?;
    for name in ["id", "log"] {
        fs::copy(format!("../tests/released/format-{version}/server-1/{name}"), to.join(name))?;
    }
    Ok(())
}

/// Returns the files of a folder with their contents.
pub(crate) fn files_in(folder: impl AsRef<OsStr>) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut files = Vec::new();
    for file in fs::read_dir(folder.as_ref())? {
        let path = file?.path();
        files.push((path.clone(), fs::read(path).unwrap_or_default()));
    }
    files.sort();
    Ok(files)
}
