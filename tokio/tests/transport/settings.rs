//! Settings that need the system, and those that the builder passes to its server. The simulator's profile
//! `deployments` tests what the server does with them.

use hamok_tokio::{Builder, Map, Node};

use crate::log::Log;
use crate::ports::reserve_address;
use crate::support::Server;

fn server(address: &str) -> Builder {
    Log::of_this_thread();
    Node::builder(address).in_memory()
}

#[tokio::test]
async fn errors_about_addresses_say_what_to_write() {
    // The lookup of this name fails without a request to a name server.
    let cases = [
        (server("server\0:7409"), "listen(\"0.0.0.0:7409\")"),
        (server("127.0.0.1"), "a host and a port"),
        (server("0.0.0.0:7409"), "write 127.0.0.1:7409"),
        (server(&reserve_address()).seeds(["server1"]), "\"server1:7401\""),
    ];
    for (builder, advice) in cases {
        let error = builder.start().await.expect_err(advice).to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_name_that_resolves_to_loopback_causes_a_warning() {
    let start = async |address| server(address).start().await.expect("it starts");
    let is_logged = |text| Log::of_this_thread().text().contains(text);
    let _plain = (start("127.0.1.1:0").await, start("localhost:0").await);
    assert!(!is_logged("listen("));
    // A name for Rust. The C library converts it without a hosts file or a name server.
    let _named = start("127.0.257:0").await;
    assert!(is_logged("resolves to 127.0.1.1") && is_logged("listen(\"0.0.0.0:"));
}

#[test]
fn servers_find_each_other_through_a_resolver_of_the_program() {
    let pods = [reserve_address(), reserve_address()];
    let targets = pods.each_ref().map(|pod| pod.parse().expect("it is a socket address"));
    let servers = pods.map(|pod| {
        let builder = Node::builder(pod).seeds(["servers.test:7401"]).max_servers(2);
        Server::start(builder.resolve_seeds(move |_| Ok(targets.into())))
    });
    servers.iter().for_each(Server::wait_until_ready);
    assert_eq!(servers[0].node.status().group, servers[1].node.status().group);
}

#[tokio::test]
async fn a_server_recovers_its_group_with_its_data() {
    const DATA: Map<u8, u8> = Map::new("data");
    let (address, folder) = (reserve_address(), tempfile::tempdir().expect("it can be created"));
    let builder = || Node::builder(&address).data_dir(folder.path());
    let node = builder().start().await.expect("it starts");
    node.retry(DATA.set(1, 2)).await.expect("it is alone");
    let lost = node.status().group.expect("it has written");
    node.shutdown().await.expect("it has not failed");
    let node = builder().recover(lost).start().await.expect("it starts");
    node.ready().await.expect("it is alone");
    assert_ne!(node.status().group, Some(lost));
    assert_eq!(node.read(|view| view.map(&DATA).iter().count()), 1);
}

#[test]
fn a_state_that_exceeds_the_limit_of_snapshots_causes_a_warning() {
    let server = Server::start(Node::builder(reserve_address()).configure(|config| {
        (config.max_log_entries, config.trailing_log_bytes, config.max_snapshot_bytes) =
            (10, 0, 20);
    }));
    (0..50).for_each(|_| server.write(10));
    server.wait_for_warning("no server can join");
}
