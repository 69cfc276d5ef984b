//! `hamok serve`: its defaults, tokens, signals and errors.

use std::fs;
use std::net::TcpListener;
use std::process::Command;

use crate::support::*;

#[test]
fn the_first_command_needs_no_flag_and_opens_only_loopback() {
    let more = "
        hamok serve & hamok get 127.0.0.1:7501 scores ada | grep -x 7
        [ $(stat -c %a hamok.tokens) = 600 ]; grep -qE '^[0-9a-f]{64}$' hamok.tokens
        ss -Htln | awk '{ print $4 }' | sort | xargs";
    let commands = ["ip link set lo up\n", commands_of("Run a server"), more].concat();
    if can("ss --version")
        && let Some(ran) = script("unshare --net bash", &commands)
    {
        ran.ends(0, "\n7\n7\n127.0.0.1:7401 127.0.0.1:7501\n");
    }
}

#[test]
fn tokens_are_checked_and_read_again() {
    let commands = "
        with() { echo $1 >own; hamok set 127.0.0.1:7501 scores ada 7 --token-file own; }
        printf '# two tokens\\r\\n\\r\\nfirst-token-0123456\\r\\nsecond-token-012345\\r\\n' >tokens
        SEEDS=127.0.0.1:7401; start 1 --token-file tokens
        with first-token-0123456; with second-token-012345; exits 5 with first-token-012345
        [ ! -e hamok.tokens ]

        cp tokens former; hamok watch 127.0.0.1:7501 scores --token-file former &>watch.log &
        watcher=$!; logged watch ada
        echo third-token-0123456 >tokens; kill -HUP ${PIDS[1]}; logged 1 'read the tokens again'
        with third-token-0123456; exits 5 with first-token-0123456
        logged watch 'does not accept the token'
        : >tokens; kill -HUP ${PIDS[1]}; logged 1 'keeping the former tokens'
        with third-token-0123456
        logged 1 'a token is refused.*from='; exits 1 grep token-0 1.log
        exits 5 wait $watcher; logged watch 'pass the right file'
        kill -INT ${PIDS[1]}; wait ${PIDS[1]}";
    if let Some(ran) = script("bash", commands) {
        ran.ends(0, "does not accept the token");
    }
}

#[test]
fn a_server_that_cannot_start_names_the_flag_and_no_secret() -> Result {
    let (root, [address, clients, taken]) = (TempDir::new()?, addresses());
    let _listener = TcpListener::bind(&taken)?;
    let serve = |flags: &str, code, text| {
        let mut line = format!("serve --json {flags}");
        for (flag, default) in [("--address", &address), ("--clients", &clients)] {
            line +=
                &if flags.contains(flag) { String::new() } else { format!(" {flag} {default}") };
        }
        let mut command = Command::new("timeout");
        command.args(["20", HAMOK]).args(line.split(' ')).current_dir(&root);
        let output = run(command.env_remove("HAMOK_TOKEN_FILE")).ends(code, text).output;
        assert!(!output.contains("hunter2"), "{output}");
    };
    fs::write(root.path().join("short"), "# a comment\nhunter2\n")?;
    serve("--token-file short", 6, "line 2 is not a token");
    serve("--token-file hunter2", 1, "not a token");
    serve("--seeds server1", 2, "such as server1:7401");
    serve("--advertise-clients server1", 2, "such as server1:");
    serve("--ca file", 2, "--cert");
    serve("--clients-cert file", 2, "--clients-key");
    serve("--clients-cert short --clients-key hunter2", 1, "the file of --clients-key:");
    serve("--clients-cert a --clients-key b --unencrypted-clients", 2, "cannot be used with");
    serve("--cert a --unencrypted-members", 2, "cannot be used with");
    serve("--election-timeout 20", 2, "with a unit");
    serve("--election-timeout 99years", 2, "too long");
    serve("--max-snapshot-bytes 4", 2, "add a unit");
    serve("--newest-version 99", 2, "--newest-version");
    serve("--data short --create-token", 1, "cannot create short/hamok.tokens");
    assert_eq!(files_in(root.path())?.len(), 1);
    serve("--clients 0.0.0.0:0", 2, "pass --ca, --cert and --key");
    serve("--listen 0.0.0.0:0", 2, "pass --ca, --cert and --key");
    serve("--max-servers 3", 2, "pass --seeds");
    serve("--election-timeout 100ms", 2, "must be more than 100ms");
    serve("--election-timeout 3s --lock-timeout 5s", 2, "twice --election-timeout");
    serve("--remove-after 100ms", 2, "--remove-after must");
    serve("--max-entry-bytes 17MiB", 2, "--max-entry-bytes must");
    serve("--max-message-bytes 17MiB", 2, "must be at most");
    serve("--snapshot-chunk-bytes 17MiB", 2, "must be at most");
    serve(&format!("--clients {taken}"), 1, "change --clients");
    serve(&format!("--address {taken}"), 1, "change --address");
    serve(&format!("--http {taken}"), 1, "change --http");
    let _running = alone(&root.path().join("used"))?;
    serve("--data used", 5, "another process uses");
    Ok(())
}

#[test]
fn each_port_is_only_unencrypted_beyond_loopback_with_its_own_flag() {
    let commands = r#"
        ip link set lo up; ip address add 192.0.2.1 dev lo
        serve="hamok serve --listen 0.0.0.0:7401 --clients 192.0.2.1:7501"
        exits 2 $serve --unencrypted-members 2>errors; grep -e --unencrypted-clients errors
        exits 2 $serve --unencrypted-clients 2>errors; grep -e --unencrypted-members errors
        $serve --unencrypted-clients --unencrypted-members & healthy 1 1; kill $!; wait $!

        $serve --unencrypted-clients --ca tls/servers.crt --cert tls/server.crt --key tls/server.key 2>1.log &
        logged 1 'ready for clients at ws://192.0.2.1:7501'
        until curl -fsS 192.0.2.1:7501; do sleep 0.2; done
        exits 4 hamok status 127.0.0.1:7401 2>errors; grep TLS errors"#;
    passes("unshare --net bash", &[certificate_recipe(), commands].concat());
}

#[test]
fn idle_connections_do_not_fail_a_probe() {
    let commands = "
        SEEDS=127.0.0.1:7401; start 1; healthy 1 1
        exec 3<>/dev/tcp/127.0.0.1/8401
        for n in $(seq 100); do exec {idle}<>/dev/tcp/127.0.0.1/8401; done
        curl -fsS 127.0.0.1:8401/ready; exits 22 curl -fsS 127.0.0.1:8401/other
        timeout 5 cat <&3";
    if let Some(ran) = script("bash", commands) {
        ran.ends(0, "ready");
    }
}

#[test]
fn the_deployment_files_start_a_server_with_valid_flags() -> Result {
    let (root, unit) = (TempDir::new()?, include_str!("../../deploy/players.service"));
    let unit = unit.split_once("hamok serve").and_then(|it| it.1.split_once("ExecReload"));
    let set = include_str!("../../deploy/statefulset.yaml").lines();
    let set: Vec<_> = set.filter_map(|line| line.trim().strip_prefix("- --")).collect();
    for flags in [unit.ok_or("no command")?.0.replace('\\', ""), format!("--{}", set.join(" --"))] {
        let flags = flags.split_whitespace().collect::<Vec<_>>().join(" ");
        let flags = flags.replace("${ADDRESS}", "a:1").replace("${SEEDS}", "a:1");
        // The files do not exist in this folder, so it fails before it opens a port.
        let flags = flags.replace(" /", " ").replace("=/", "=");
        hamok(&root, &format!("serve {flags}")).ends(1, "cannot read the file of --ca");
    }
    Ok(())
}
