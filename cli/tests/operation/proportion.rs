//! The work of a subcommand depends on what was asked for.

use std::io::{self, Read};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use hamok::{Cbor, Map};
use hamok_tokio::admin::{AdminError, Client};

use crate::entries::start;
use crate::support::*;

/// Runs a subcommand through a proxy, for which `@` stands. Returns its output, and the bytes that it has received.
fn measure(root: &TempDir, server: &str, line: &str) -> Result<(String, u64)> {
    let [address] = addresses();
    let listener = TcpListener::bind(&address)?;
    let mut to_server = TcpStream::connect(server)?;
    let proxy = thread::spawn(move || {
        let (mut to_client, _) = listener.accept()?;
        let (mut from_client, mut from_server) = (to_client.try_clone()?, to_server.try_clone()?);
        let replies = thread::spawn(move || {
            let mut counted = (&mut from_server).take(u64::MAX);
            let _ = io::copy(&mut counted, &mut to_client);
            u64::MAX - counted.limit()
        });
        let _ = io::copy(&mut from_client, &mut to_server);
        let _ = to_server.shutdown(Shutdown::Both);
        io::Result::Ok(replies.join().expect("it only copies"))
    });

    let output = hamok(root, &line.replace('@', &address)).ends(0, "").output;
    Ok((output, proxy.join().expect("it only copies")?))
}

#[test]
fn with_an_index_a_prefix_and_a_limit_load_only_their_entries() -> Result {
    const PATHS: Map<String, String, Cbor> = Map::new("m");
    let (root, node, at) = start()?;
    let mut wanted: Vec<String> =
        [0, 19, 20, 21, 251, 252, 400].map(|len| format!("/app{}", "x".repeat(len))).into();
    wanted.push(format!("/app{}", "a".repeat(500)));
    node.blocking_retry(PATHS.set_all(wanted.iter().map(|key| (key, ""))))?;
    wanted.sort();
    let value = "v".repeat(200);
    for part in 0..2 {
        let others = (0..2000).map(|number| (format!("/other/{part}/{number:020}"), &value));
        node.blocking_retry(PATHS.set_all(others))?;
    }

    let list = "get @ m --prefix /app --keys --raw";
    let (without_index, whole) = measure(&root, &at, list)?;
    assert!(without_index.lines().eq(&wanted));
    assert!(measure(&root, &at, &format!("{list} --limit 3"))?.0.lines().eq(&wanted[..3]));
    hamok(&root, &format!("index {at} m")).ends(0, "Done");

    let (with_index, bytes) = measure(&root, &at, list)?;
    assert!(with_index == without_index && bytes < whole / 10, "{bytes} of {whole}");
    let (first, bytes) = measure(&root, &at, &format!("{list} --limit 3"))?;
    assert!(first.lines().eq(&wanted[..3]) && bytes < whole / 10, "{bytes} of {whole}");
    for (line, count) in [("get @ m --limit 2", 2), ("get @ m --prefix /other/ --limit 1030", 1030)]
    {
        let (first, bytes) = measure(&root, &at, line)?;
        assert!(first.lines().count() == count && bytes < whole * 2 / 3, "{bytes} of {whole}");
    }
    Ok(())
}

#[test]
fn endless_input_is_refused_in_bounded_memory() {
    with_server(
        r#"small() { (ulimit -d 250000; exec hamok "$@" 2>errors); }
        refused() { exits $1 small "${@:2}"; grep 'exceeds the limit' errors; }
        refused 5 set m k - --string </dev/zero
        refused 5 push q - --bytes </dev/zero
        refused 1 get m --token-file /dev/zero
        refused 6 import /dev/zero"#,
    );
}

#[test]
fn a_backup_that_is_read_slowly_completes_but_one_that_is_not_read_ends() -> Result {
    let root = TempDir::new()?;
    let (node, address) = alone(&root.path().join("data"))?;
    // This much does not fit into the buffers of a connection.
    for key in 0..20 {
        node.blocking_retry(Map::<u8, String>::new("texts").set(key, "x".repeat(1_000_000)))?;
    }
    let unread = block_on(block_on(Client::new(&address))?.backup())?;

    let mut backup = spawn(Command::new(HAMOK).args(["backup", &address, "-"]).env_clear())?;
    let mut pipe = backup.stdout.take().ok_or("no output")?;
    let mut copy = fs::File::create(root.path().join("copy"))?;
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(15) {
        io::copy(&mut pipe.by_ref().take(2000), &mut copy)?;
        thread::sleep(Duration::from_millis(100));
    }
    io::copy(&mut pipe, &mut copy)?;

    assert!(backup.wait()?.success() && copy.metadata()?.len() > 20_000_000);
    assert!(matches!(unread.write_to(io::sink()), Err(AdminError::Connection { .. })));
    Ok(())
}

#[test]
fn a_stream_ends_with_its_reader() {
    with_server(
        r#"set -o pipefail
        timeout 60 hamok watch m | grep -m1 contents
        timeout 60 hamok subscribe chat 2>&1 | grep -m1 Subscribed"#,
    );
}
