//! The drills of the chapter work as they are printed.

use crate::support::*;

const ADA: &str = r#"{"key":"ada","value":{"level":7}}"#;

#[track_caller]
fn drill(section: &str, last_line: &str) {
    // A loop that a failure ends must fail the test.
    let Some(ran) = script("bash", &commands_of(section).replace("|| break", "")) else { return };
    let output = ran.ends(0, "").output;
    assert!(output.lines().last().is_some_and(|line| line.contains(last_line)), "{output}");
}

#[test]
fn check_the_group() {
    drill("Check the group", r#""value":{"level":7}"#);
}

#[test]
fn restore_at_other_addresses() {
    drill("Back up and restore", ADA);
}

#[test]
fn a_dropped_map_is_imported() {
    drill("Dump and import", r#"{"level":7}"#);
}

#[test]
fn two_of_three_disks_are_lost() {
    drill("Recover from a lost majority", ADA);
}

#[test]
fn a_dead_server_is_removed() {
    drill("Remove a dead server", ADA);
}

#[test]
fn a_disk_is_replaced() {
    drill("Replace a disk", ADA);
}

#[test]
fn all_machines_are_replaced() {
    drill("Add and replace machines", r#""key":"ada","value":{"level":8}"#);
}

#[test]
fn three_servers_become_one() {
    drill("Scale down", ADA);
}

#[test]
fn a_flood_ends_no_server_and_needs_no_restart() {
    let more = "for n in 1 2 3; do curl -fsS 127.0.0.1:840$n/live; done";
    let commands = [commands_of("A collection has grown without limit"), more].concat();
    if let Some(ran) = script("bash", &commands) {
        ran.ends(0, "exceeds its limit of").ends(0, "state_full").ends(0, r#""bob","value":1"#);
    }
}

/// Server 1 is stuck, 2 is idle, 3 is stopped, 4 waits for its peer, and 5 loads its data.
#[test]
fn only_a_stuck_node_fails_the_liveness_probe() {
    let commands = r#"
        live() { curl -fsS -m 20 127.0.0.1:840$1/live; }
        for n in 1 2 3; do SEEDS=127.0.0.1:740$n; start $n; healthy $n 1; done
        SEEDS=127.0.0.1:7404,127.0.0.1:7409; start 4
        mkdir data/5; mkfifo data/5/id; SEEDS=127.0.0.1:7405; start 5
        kill -STOP ${PIDS[3]}; sleep 5

        thread=$(grep -lx hamok-node /proc/${PIDS[1]}/task/*/comm | cut -d / -f 5 | sort -n | head -n 1)
        strace -o trace -p $thread -e inject=all:delay_enter=200s & tracer=$!
        begun=$SECONDS; while live 1; do [ $((SECONDS - begun)) -lt 120 ]; sleep 1; done
        exits 22 live 1; [ $((SECONDS - begun)) -ge 55 ]

        kill -CONT ${PIDS[3]}; for n in 3 2 4 5; do live $n; done
        kill -9 $tracer; until live 1; do sleep 0.2; done"#;
    if can("strace -o /dev/null true") {
        passes("bash", commands);
    }
}

/// With `Parallel`, a rolling update of Kubernetes also deletes a pod while another one is down.
#[test]
fn kubernetes_does_not_replace_pods_by_itself() {
    let file = include_str!("../../deploy/statefulset.yaml");
    assert!(file.contains("\n  updateStrategy: {type: OnDelete}\n"));
}

#[test]
fn all_servers_restart_in_turn() {
    drill("Upgrade a group", ADA);
}

#[test]
fn a_prefix_is_watched_while_a_server_stops() {
    drill("Get, set and watch", r#""key":["kitchen",1],"value":"tea is ready"}"#);
}

#[test]
fn operators_and_members_cannot_use_each_others_certificates() {
    let more = "
        hamok backup 127.0.0.1:7402 file; hamok dump file | grep ada
        exits 5 hamok backup 127.0.0.1:7401 other --cert tls/server.crt --key tls/server.key
        new stranger; sign bob stranger
        exits 5 hamok status 127.0.0.1:7401 --cert bob.crt --key bob.key
        env -u HAMOK_CA -u HAMOK_CERT -u HAMOK_KEY hamok status 127.0.0.1:7401 2>&1 | grep TLS
        exits 4 env -u HAMOK_CA hamok get 127.0.0.1:7501 players --timeout 1
        exits 4 hamok get 127.0.0.1:7501 players --timeout 1 --ca stranger.crt

        cp -r tls mixed; cp tls/alice.crt mixed/server.crt; cp tls/alice.key mixed/server.key
        start 4 $(tls mixed); logged 1 'that of an operator'
        cp tls/servers.crt mixed/operators.crt
        start 5 $(tls mixed); logged 5 'operators need another authority'

        cp stranger.crt tls/operators.crt; kill -HUP ${PIDS[1]}
        until hamok members 127.0.0.1:7401 --cert bob.crt --key bob.key; do sleep 0.2; done
        exits 5 hamok status 127.0.0.1:7401";
    if let Some(ran) = script("bash", &[commands_of("Certificates"), more].concat()) {
        ran.ends(0, "needs the certificate of an operator");
    }
}
