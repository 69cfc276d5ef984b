//! PostgreSQL with several hosts: one hangs, or one is a standby.

use std::fs;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use hamok_tokio::PostgresStore;

use super::probe::Probe;
use super::servers::Server;

#[test]
fn each_host_has_its_own_time() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let probe = Probe::new();
    // As with a server that hangs, the kernel accepts connections, and nothing answers.
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let hung = listener.local_addr().expect("it is bound").port();

    probe.assert_succeeds(store(&[hung, server.port()], ""));
    probe.assert_succeeds(store(&[hung, server.port()], "connect_timeout=3&sslmode=allow"));
    probe.assert_succeeds(store(
        &[hung, server.port()],
        "connect_timeout=3&load_balance_hosts=random",
    ));

    server.kill();
    let begun = Instant::now();
    let both = store(&[hung, server.port()], "connect_timeout=1");
    let log = probe.assert_waits(both, &format!("(port {hung}): no connection within 1s"));
    assert!(log.contains(&format!("(port {}): error connecting", server.port())), "{log}");
    assert!(begun.elapsed() < Duration::from_secs(8), "the default does not apply");
}

#[test]
fn target_session_attrs_follows_a_failover() {
    let Some([mut standby, mut primary]) = two_servers() else { return };
    fs::write(standby.folder().join("data/standby.signal"), "").expect("the folder exists");
    standby.start();
    primary.start();
    let (probe, ports) = (Probe::new(), [standby.port(), primary.port()]);

    probe.assert_waits(store(&ports, ""), "read-only");
    probe.assert_waits(store(&ports[1..], "target_session_attrs=read-only"), "is not read-only");
    probe.assert_succeeds(store(&ports, "target_session_attrs=read-write"));
    let mut following = probe.on(store(&ports, "target_session_attrs=primary"));
    following.assert_succeeds();

    primary.kill();
    probe.assert_waits(store(&ports, "target_session_attrs=primary"), "is a standby");
    standby.sql("SELECT pg_promote()");
    following.assert_recovers();
    assert_eq!(standby.entries("texts").len(), 1);
}

#[test]
fn parameters_select_the_host_the_port_and_a_user_with_an_at_sign() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    server.sql(r#"CREATE ROLE "ada@127.0.0.1:1" LOGIN SUPERUSER"#);
    let (probe, folder, port) = (Probe::new(), server.folder().display(), server.port());

    for url in [
        format!("postgres://hamok@/postgres?host={folder}&port={port}"),
        format!("postgres://hamok@127.0.0.1/postgres?port={port}"),
        format!("postgres://127.0.0.1:{port}/postgres?password=hunter2&user=ada@127.0.0.1:1"),
    ] {
        assert_eq!(probe.assert_succeeds(PostgresStore::new(&url).expect("it is valid")), "");
    }
    assert_eq!(server.entries("texts").len(), 1);
}

fn two_servers() -> Option<[Server; 2]> {
    Some([Server::postgres()?, Server::postgres()?])
}

fn store(ports: &[u16], options: &str) -> PostgresStore {
    let hosts: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let url = format!("postgres://hamok@{}/postgres?{options}", hosts.join(","));
    PostgresStore::new(&url).expect("it is valid")
}
