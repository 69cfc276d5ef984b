//! Names with several addresses.

use std::net::{TcpListener, ToSocketAddrs};
use std::process::Command;
use std::{env, fs};

use hamok_tokio::Node;
use tempfile::NamedTempFile;

use crate::namespaces::{self, Namespace};
use crate::support::Server;

/// Set in the process that has its own network and its own `/etc/hosts`.
const INSIDE: &str = "HAMOK_TEST_NAMES";

#[test]
fn addresses_that_do_not_answer_are_passed_over() {
    if env::var_os(INSIDE).is_some() {
        return form_a_group();
    }
    if !namespaces::are_available() {
        return;
    }
    let hosts = NamedTempFile::new().expect("a temporary file");
    let lines = [2, 3, 4].map(|n| format!("127.0.0.{n} server.test\n"));
    fs::write(&hosts, lines.concat()).expect("it is written");
    let script = r#"mount --bind "$0" /etc/hosts; ip link set lo up
        nft 'add table ip test; add chain ip test faults { type filter hook input priority 0; }'
        exec "$1" names::"#;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-ec", script]).arg(hosts.path()).env(INSIDE, "1");
    command.arg(env::current_exe().expect("the test is a file"));
    Namespace::new().and_then(|it| it.run_command(&mut command)).expect("the group works");
}

/// The first address drops packets, the second accepts connections and is silent, and the third is
/// that of the nodes.
fn form_a_group() {
    let seeds = ["server.test:7401", "server.test:7402", "server.test:7403"];
    let targets = |seed: &str| Vec::from_iter(seed.to_socket_addrs().expect("it is in the file"));
    let rule = format!("add rule ip test faults ip daddr {} drop", targets(seeds[0])[0].ip());
    assert!(Command::new("nft").arg(rule).status().expect("it is installed").success());
    let _silent = seeds.map(|seed| TcpListener::bind(targets(seed)[1]).expect("it is free"));
    let builder = |seed| Node::builder(seed).listen(targets(seed)[2].to_string()).seeds(seeds);
    let servers = seeds.map(|seed| Server::start(builder(seed)));
    for server in &servers {
        server.wait_until_ready();
        server.write(1);
        assert_eq!(server.node.members().len(), 3);
    }
}
