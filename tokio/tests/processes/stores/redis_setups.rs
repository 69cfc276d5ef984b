//! Redis as it is deployed: as a cluster, with TLS, and with settings that lose data.

use std::fs;

use hamok_tokio::RedisStore;
use hamok_tokio::hamok::{Failure, RemoteMap, Ticks};
use rcgen::generate_simple_self_signed;
use tempfile::TempDir;

use super::clients::MAP;
use super::group::Group;
use super::probe::Probe;
use super::servers::{Server, blocking};
use crate::examples;
use crate::processes::{Processes, reserve_addresses, wait_until};

#[test]
fn maps_are_found_in_a_redis_cluster_also_after_a_failover() {
    let Some([first, mut second, replica]) = start_cluster() else { return };
    let maps = ["a", "b", "c", "d"].map(RemoteMap::<u64, u64>::new);
    let url = first.url();
    let mut group = Group::new(move || blocking(RedisStore::new(&url).expect("a valid address")));
    // A read is redirected, too.
    assert_eq!(group.call_once(maps[0].get(1)), None);
    for map in &maps {
        assert_eq!(group.call_once(map.set(1, 7)), None);
    }
    assert_eq!([&first, &second].map(|server| server.ask::<u64>("DBSIZE")), [4, 4]);

    wait_until("the replica has all keys", || {
        replica.ask::<String>("INFO replication").contains("master_link_status:up")
            && replica.ask::<u64>("DBSIZE") == 4
    });
    second.kill();
    replica.ask::<()>("CLUSTER FAILOVER TAKEOVER");
    for map in &maps {
        assert_eq!(group.call_once(map.set(1, 8)), Some(7));
        assert_eq!(group.call_once(map.read(1)), Some(8));
    }
}

#[test]
fn redis_is_reached_with_tls() {
    let Some(mut server) = Server::redis() else { return };
    let folder = TempDir::new().expect("a temporary folder can be created");
    server.start();
    let own = certify(&server, "127.0.0.1");
    let addresses = reserve_addresses(2);
    server.ask::<()>("CONFIG SET tls-auth-clients no");
    server.ask::<()>(&format!("CONFIG SET tls-port {}", addresses[0].port()));

    let mut example = examples::command("redis");
    example.args([format!("rediss://{}", addresses[0]), addresses[1].to_string()]);
    example.env_remove("SSL_CERT_DIR").current_dir(&folder);
    let marked = folder.path().join("marked.pem");
    fs::write(&marked, format!("\u{feff}{own}{own}")).expect("the folder exists");
    let refused = example.env("SSL_CERT_FILE", marked).output().expect("the example exists");
    let text = String::from_utf8_lossy(&refused.stderr);
    assert!(text.contains("marked.pem") && text.contains("byte order mark"), "{text}");

    example.env("SSL_CERT_FILE", server.folder().join("certificate"));
    let example = examples::Example::spawn(example);
    wait_until("the user is read", || example.lines().contains(&"user 17 is Some(\"Ada\")".into()));
}

/// The URL has `localhost`, and the first server redirects to `127.0.0.1`.
#[test]
fn a_server_of_a_cluster_needs_a_certificate_for_the_url_or_for_the_redirection() {
    let Some([first, second, _replica]) = start_cluster() else { return };
    let trusted = first.folder().join("trusted");
    let of_first = certify(&first, "localhost");
    let certify_second = |name| {
        let certificates = format!("{of_first}{}", certify(&second, name));
        fs::write(&trusted, certificates).expect("the folder exists");
    };
    certify_second("other.test");
    let [port, _] = [&first, &second].map(|server| {
        let port = reserve_addresses(1)[0].port();
        let settings = format!("tls-auth-clients no tls-port {port} cluster-announce-port {port}");
        server.ask::<()>(&format!("CONFIG SET {settings}"));
        port
    });

    let start = |folder: &TempDir| {
        let mut example = examples::command("redis");
        example.args([format!("rediss://localhost:{port}"), reserve_addresses(1)[0].to_string()]);
        example.env_remove("SSL_CERT_DIR").env("SSL_CERT_FILE", &trusted).current_dir(folder);
        examples::Example::spawn(example)
    };
    let has_read = |example: &examples::Example| example.lines().len() == 2;
    let folders = [(); 2].map(|()| TempDir::new().expect("a temporary folder can be created"));

    let example = start(&folders[0]);
    wait_until("the certificate is refused again and again", || {
        let log = fs::read_to_string(second.folder().join("log")).expect("it exists");
        log.matches("alert bad certificate").count() > 2
    });
    assert_eq!(second.ask::<u64>("DBSIZE"), 0);
    certify_second("localhost");
    wait_until("the renewed certificate is accepted", || has_read(&example));

    second.ask::<()>("FLUSHALL");
    certify_second("127.0.0.1");
    let example = start(&folders[1]);
    wait_until("the certificate for the address is accepted", || has_read(&example));
}

#[test]
fn the_log_warns_of_unsafe_settings_and_names_the_way_out_of_lost_writes() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    server.ask::<()>("CONFIG SET maxmemory 1gb");
    server.ask::<()>("CONFIG SET maxmemory-policy allkeys-lru");
    server.ask::<()>("CONFIG SET appendonly no");
    let nodes = Processes::start([0; 3].map(|_| server.url()));
    let is_logged = |text| (0..3).any(|node| nodes.stderr(node).contains(text));
    let succeeds = |line| nodes.ask(0, line).is_some_and(|reply| !reply.starts_with("ERROR"));
    wait_until("a value is set", || succeeds("SET a 1"));
    assert!(is_logged("maxmemory-policy noeviction"));
    assert!(is_logged("set `appendonly yes`"));

    server.ask::<()>("DEL hamok:{shared}:row");
    wait_until("the way out is logged", || !succeeds("SET b 2") && is_logged("RemoteMap::adopt"));
    wait_until("the entries are adopted", || succeeds("ADOPT"));
    for (line, reply) in [("GET a", "VALUE 1"), ("GET b", "VALUE 2")] {
        wait_until(line, || nodes.ask(0, line).as_deref() == Some(reply));
    }
}

#[test]
fn evicted_entries_are_a_loss_and_removed_ones_are_not() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    let url = server.url();
    let store = move || RedisStore::new(&url).expect("a valid address");
    let mut group = Group::with_batches(move || blocking(store()));

    group.call_once(MAP.set("a", 1));
    group.call_once(MAP.remove("a"));
    assert_eq!(group.call_once(MAP.read("a")), None);
    let batch = group.call_together((0..8).map(|value| MAP.set("a", value)));
    assert!(batch.iter().all(Result::is_ok));

    server.ask::<()>("DEL hamok:{shared}:entries");
    let calls = [MAP.read("a"), MAP.get("a"), MAP.insert("a", 3)];
    for call in calls.map(|call| call.with_timeout(Ticks::new(100))) {
        let (id, ticket) = group.request(0, call);
        let reply = loop {
            group.run();
            if let Some(reply) = group.reply(id) {
                break reply;
            }
        };
        assert!(matches!(ticket.redeem(reply), Err(Failure::NotExecuted(_) | Failure::Unknown(_))));
    }
    assert_eq!(server.entries("shared"), []);

    group.call_once(MAP.adopt());
    assert_eq!(group.call_once(MAP.read("a")), Some(3));
}

#[test]
fn the_acl_of_the_reference_suffices_with_a_prefix() {
    let Some((server, url)) = start_with_acl() else { return };
    let store = move || RedisStore::new(&url).expect("a valid address");
    Probe::new().assert_waits(store(), "RedisStore::key_prefix");

    let mut group = Group::new(move || blocking(store().key_prefix("game:")));
    group.call_once(MAP.set_all([("a", 1), ("b", 2)]));
    assert_eq!(server.ask::<u64>("EXISTS game:{shared}:entries game:{shared}:row"), 2);
    assert_eq!(group.call_once(MAP.remove("a")), Some(1));
    assert_eq!(group.call_once(MAP.read("b")), Some(2));
    assert_eq!(group.call_once(MAP.keys(None, 10)).items, ["b"]);
    assert_eq!(group.call_once(MAP.clear()), 1);
}

#[test]
fn a_change_waits_for_a_redis_that_cannot_write() {
    let Some((server, url)) = start_with_acl() else { return };
    let store = || RedisStore::new(&url).expect("a valid address").key_prefix("game:");
    let probe = Probe::new();
    let replica = format!("REPLICAOF 127.0.0.1 {}", reserve_addresses(1)[0].port());
    for (fault, cause, repair) in [
        ("ACL SETUSER game resetpass >new", "authentication failed", "ACL SETUSER game >hunter2"),
        ("ACL SETUSER game -hdel", "run th", "ACL SETUSER game +hdel"),
        (&replica, "read only replica", "REPLICAOF NO ONE"),
        (
            "CONFIG SET min-replicas-to-write 1",
            "good replicas",
            "CONFIG SET min-replicas-to-write 0",
        ),
    ] {
        server.ask::<()>(fault);
        probe.assert_waits(store(), cause);
        assert_eq!(server.ask::<u64>("HLEN game:{texts}:entries"), 0, "{fault}");
        server.ask::<()>(repair);
    }
    probe.assert_succeeds(store());

    let damage = "redis.call('HSET',KEYS[1],'outcome',cmsgpack.pack({'hunter2'}))";
    server.ask::<()>(&format!("EVAL {damage} 1 game:{{texts}}:row"));
    probe.assert_waits(store(), "unexpected form");

    let mut only = server.redis_client();
    redis::cmd("CONFIG").arg(&["SET", "maxclients", "1"]).exec(&mut only).expect("it answers");
    probe.assert_waits(store(), "`maxclients`");
}

/// Gives a running server a self-signed certificate, and returns that.
fn certify(server: &Server, name: &str) -> String {
    let own = generate_simple_self_signed([name.into()]).expect("the name is valid");
    fs::write(server.folder().join("certificate"), own.cert.pem()).expect("the folder exists");
    fs::write(server.folder().join("key"), own.signing_key.serialize_pem()).expect("it exists");
    server.ask::<()>("CONFIG SET tls-cert-file certificate tls-key-file key");
    own.cert.pem()
}

/// Returns a server, and the URL of a user with the rights that the reference lists.
fn start_with_acl() -> Option<(Server, String)> {
    let mut server = Server::redis()?;
    server.start();
    let source = include_str!("../../../src/stores/redis/mod.rs");
    let rules = source.lines().find_map(|line| line.trim().strip_prefix("/// ~"));
    server.ask::<()>(&format!("ACL SETUSER game on >hunter2 ~{}", rules.expect("it has rules")));
    let url = server.url().replace("//", "//game:hunter2@");
    Some((server, url))
}

/// Starts two servers with half of the slots each, and a replica of the second one.
fn start_cluster() -> Option<[Server; 3]> {
    let mut servers = [Server::redis()?, Server::redis()?, Server::redis()?];
    let mut greetings: Vec<String> = Vec::new();
    for (number, server) in servers.iter_mut().enumerate() {
        let bus = reserve_addresses(1)[0].port();
        server.start_with(&format!(
            "--cluster-enabled yes --cluster-port {bus} --repl-diskless-sync-delay 0"
        ));
        server.ask::<()>(&format!("CLUSTER SET-CONFIG-EPOCH {}", number + 1));
        if let Some(slots) = ["0 8191", "8192 16383"].get(number) {
            server.ask::<()>(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
        }
        greetings.iter().for_each(|meet| server.ask::<()>(meet));
        greetings.push(format!("CLUSTER MEET 127.0.0.1 {} {bus}", server.port()));
    }
    let is_complete = |server: &Server| server.ask::<String>("CLUSTER INFO").contains("state:ok");
    wait_until("the cluster is complete", || servers.iter().all(is_complete));
    let second: String = servers[1].ask("CLUSTER MYID");
    servers[2].ask::<()>(&format!("CLUSTER REPLICATE {second}"));
    Some(servers)
}
