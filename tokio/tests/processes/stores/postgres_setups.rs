//! PostgreSQL as it is deployed: behind proxies and pools, and with few rights.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use hamok_tokio::PostgresStore;
use hamok_tokio::hamok::RemoteMap;

use super::clients::MAP;
use super::group::Group;
use super::proxies::find;
use super::servers::{Server, blocking};
use super::sql::Sql;

const TEXTS: RemoteMap<String, String> = RemoteMap::new("texts");

/// The connection becomes silent in the handshake, before a transaction, while the row is locked,
/// within a large value, after the commit, and in a read.
#[test]
fn a_silent_connection_is_replaced() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let words = ["client_encoding", "START", "SAVEPOINT", "xxxxxxxx", "COMMIT\0", "READ ONLY"];
    // Creates the tables.
    group_at(server.url()).call_once(MAP.len());
    thread::scope(|scope| {
        for (number, word) in words.into_iter().enumerate() {
            let proxy = SilentProxy::start(server.port(), word);
            let url = server.url_through(proxy.port);
            scope.spawn(move || {
                let map = RemoteMap::<u64, String>::named(number.to_string()).expect("a name");
                let (mut group, text) = (group_at(url), "x".repeat(10_000));
                assert_eq!(group.call_once(map.insert(1, &text)), None, "{word}");
                assert_eq!(group.call_once(map.read(1)), Some(text), "{word}");
                assert!(proxy.has_failed.load(Ordering::Relaxed), "{word} was not sent");
            });
        }
    });
}

/// Each copy of the value needs longer than the first time limit.
#[test]
fn a_change_completes_on_a_slow_link() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let (url, port) = (server.url_through(listener.local_addr().unwrap().port()), server.port());

    let pass_slowly = |mut from: TcpStream, mut to: TcpStream| {
        let mut buffer = [0; 4096];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if buffer[..length].windows(5).any(|word| word == b"heavy") {
                thread::sleep(std::time::Duration::from_millis(5500));
            }
            if to.write_all(&buffer[..length]).is_err() {
                break;
            }
        }
        drop(to.shutdown(Shutdown::Both));
    };
    thread::spawn(move || {
        for client in listener.incoming().take(3).flatten() {
            let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
            let (from, to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
            thread::spawn(move || pass_slowly(from, to));
            thread::spawn(move || pass_slowly(client, server));
        }
    });
    assert_eq!(group_at(url).call_once(TEXTS.set("a", "heavy")), None);
}

#[test]
fn pgbouncer_needs_no_settings() {
    let server = Server::postgres();
    let Some((mut pool, mut server)) = Server::pgbouncer().zip(server) else { return };
    server.start();
    let url = pool.url();
    let mut group = group_at(url.clone());
    for mode in ["session", "transaction"] {
        pool.start_pool(&server, mode);
        let other = Sql::connect(&url).expect("it answers");
        for text in ["x".repeat(10), "x".repeat(2_000)] {
            assert_eq!(group.call_once(TEXTS.set(&text, &text)), None);
            // With one session per transaction, this takes the one that the store has just used.
            other.execute("BEGIN");
            let left =
                "SELECT current_setting('lock_timeout'), count(*) FROM pg_prepared_statements";
            let left = other.query(left, &[]);
            assert_eq!((left[0].get(0), left[0].get(1)), ("0", 0_i64), "the session is unchanged");
            assert_eq!(group.call_once(TEXTS.read(&text)).as_ref(), Some(&text));
            assert_eq!(group.call_once(TEXTS.remove(&text)), Some(text));
            other.execute("ROLLBACK");
        }
        pool.kill();
    }
}

#[test]
fn the_tables_and_rights_of_the_manual_suffice() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let manual = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/remote_maps.md");
    let manual = std::fs::read_to_string(manual).expect("it exists");
    let tables = manual.split("```").find_map(|block| block.strip_prefix("sql"));
    server.sql("CREATE ROLE game LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC");
    server.sql(tables.expect("the manual shows the tables"));
    let url = server.url().replace("hamok@", "game@");
    let mut group = group_at(url.clone());
    assert_eq!(group.call_once(MAP.set("a", 1)), None);
    assert_eq!(group.call_once(MAP.clear()), 1);
    assert_eq!(group.call_once(MAP.set("a", 2)), None);

    // A schema with the name of the role comes first in the search path.
    server.sql("CREATE SCHEMA game; GRANT USAGE ON SCHEMA game TO game");
    // Another group must name the codec of the entries.
    let named = RemoteMap::<String, u64, hamok::Cbor>::new("shared");
    assert_eq!(group_at(url.clone()).call_once(named.get("a")), Some(2));
    server.sql("GRANT CREATE ON SCHEMA game TO game");
    assert_eq!(group_at(url).call_once(MAP.get("a")), None, "the role has its own tables");
}

fn group_at(url: String) -> Group {
    Group::new(move || blocking(PostgresStore::new(&url).expect("a valid address")))
}

/// A proxy that discards all traffic of the first connection that sends a word, from the end of the
/// word on. It keeps both sides open, so TCP detects nothing.
struct SilentProxy {
    port: u16,
    word: &'static str,
    has_failed: AtomicBool,
    silent: Mutex<Vec<TcpStream>>,
}

impl SilentProxy {
    fn start(server: u16, word: &'static str) -> Arc<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port is free");
        let port = listener.local_addr().expect("the listener is bound").port();
        let proxy =
            Arc::new(Self { port, word, has_failed: false.into(), silent: Mutex::default() });
        let acceptor = Arc::clone(&proxy);
        thread::spawn(move || {
            for node in listener.incoming().map_while(Result::ok) {
                let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, server)) else { return };
                let (proxy, is_silent) = (Arc::clone(&acceptor), AtomicBool::new(false));
                thread::spawn(move || {
                    thread::scope(|scope| {
                        scope.spawn(|| proxy.forward(&node, &server, &is_silent));
                        proxy.forward(&server, &node, &is_silent);
                    });
                    if is_silent.into_inner() {
                        proxy.silent.lock().expect("no thread panicked").extend([node, server]);
                    }
                });
            }
        });
        proxy
    }

    fn forward(&self, mut from: &TcpStream, mut to: &TcpStream, is_silent: &AtomicBool) {
        let mut bytes = vec![0; 1 << 16];
        while let Ok(mut count @ 1..) = from.read(&mut bytes) {
            if is_silent.load(Ordering::SeqCst) {
                continue;
            }
            if let Some(end) = find(&bytes[..count], self.word)
                && !self.has_failed.swap(true, Ordering::SeqCst)
            {
                is_silent.store(true, Ordering::SeqCst);
                count = end;
            }
            // The other direction detects a closed connection.
            let _ = to.write_all(&bytes[..count]);
        }
        if !is_silent.load(Ordering::SeqCst) {
            let _ended = to.shutdown(Shutdown::Both);
        }
    }
}
