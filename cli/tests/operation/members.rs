//! Administration over the network.

use std::env;
use std::process::Command;

use hamok_tokio::admin::{AdminError, Client, MemberAction, Rejection};

use crate::support::*;

/// Repeats a command while the group has no leader. A busy machine causes elections.
fn with_leader(root: &TempDir, line: &str) -> Ran {
    (0..30).map(|_| hamok(root, line)).find(|ran| ran.code != Some(4)).expect("the group works")
}

#[test]
fn members_change_only_after_the_effect_is_shown_and_confirmed() -> Result {
    let (root, [first, second, third], nodes) = group()?;
    // On a busy machine, an election may interrupt a request.
    let ask = |line: &str| {
        let mut attempts = (0..10).map(|_| {
            hamok(&root, &format!("status {first} --wait 60")).ends(0, "healthy");
            hamok(&root, &format!("members {first} {line}"))
        });
        attempts.find(|ran| ran.code != Some(4)).expect("the group works")
    };
    ask("--cluster other").ends(5, "belongs to the cluster \"hamok\"");
    ask("remove n1 --yes").ends(5, "not a member");
    ask(&format!("remove {} --yes", &third[..third.len() - 5])).ends(5, "needs its port");
    ask(&format!("remove {third} --yes")).ends(5, "--alive").ends(5, "1 now, 0 afterwards");
    ask(&format!("remove {third} --alive")).ends(5, "--yes");
    let (client, id) = (block_on(Client::new(&first))?, nodes[2].status().identity.peer.id);
    let refusal = block_on(client.change_member(id, MemberAction::RemoveDead));
    assert!(matches!(refusal, Err(AdminError::Rejected(Rejection::MemberIsAlive(_)))));

    ask(&format!("demote {id} --yes")).ends(0, "");
    assert_eq!(ask("--json").json()["members"][2]["role"], "learner");
    // A demoted leader continues to lead for a moment, and the group then has none for a moment.
    wait_until(|| {
        let status = hamok(&root, &format!("status {first} --voters 3 --json"));
        status.code == Some(3) && status.json()["health"] == "degraded"
    });
    // A transfer to the leader is complete at once.
    wait_until(|| hamok(&root, &format!("transfer {first} {first}")).code == Some(0));
    with_leader(&root, &format!("transfer {first} {third}")).ends(5, "declined");
    ask(&format!("promote {third}")).ends(0, "now, 1 afterwards");
    wait_until(|| {
        hamok(&root, &format!("transfer {second} {third} --json")).json()["leader"] == *third
    });
    // If an interrupted attempt has taken effect, its repetition is refused.
    let removal = ask(&format!("remove {third} --alive --yes"));
    if removal.code != Some(0) {
        removal.ends(5, "not a member");
    }
    assert_eq!(ask("--json").json()["voters"], 2);
    Ok(())
}

#[test]
fn the_status_and_a_local_backup_need_no_majority() -> Result {
    let (root, [first, second, third], nodes) = group()?;
    let status = || hamok(&root, &format!("status {first} --json"));
    stop(&nodes[2]);
    wait_until(|| status().code == Some(3) && status().json()["members"][1]["lag"] == 0);
    assert_eq!(status().json()["members"][2]["state"], "missing");
    hamok(&root, &format!("status {third}")).ends(4, "refused");
    for line in [format!("transfer {first} {third}"), format!("members {first} promote {third}")] {
        with_leader(&root, &line).ends(5, "is missing; start it first");
    }
    with_leader(&root, &format!("members {first} remove {second} --alive --yes"))
        .ends(5, "not be a majority");
    stop(&nodes[1]);
    assert_eq!(status().ends(4, "unavailable").json()["lacking_voters"], 1);
    hamok(&root, &format!("members {first} remove {second} --yes")).ends(4, "needs a leader");
    hamok(&root, &format!("backup {first} file")).ends(4, "has not replied");
    hamok(&root, &format!("backup {first} file --local")).ends(0, "may be missing");
    hamok(&root, "dump file").ends(0, "ada");
    Ok(())
}

#[test]
fn an_address_without_a_port_is_explained() -> Result {
    let root = TempDir::new()?;
    for (host, example) in
        [("127.0.0.1", "127.0.0.1:7401"), ("localhost", "localhost:7401"), ("::1", "[::1]:7401")]
    {
        let lines = "status @,members @,transfer @,collections @,limit @,snapshot @,backup @ file,\
            backup @ file --local,recover folder --reused @";
        for line in lines.split(',') {
            hamok(&root, &line.replace('@', host)).ends(2, &format!("a port, such as {example}"));
        }
        for line in ["inspect @", "dump @", "restore @ folder", "recover @"] {
            hamok(&root, &line.replace('@', host)).ends(1, "takes no address");
        }
    }
    hamok(&root, "backup players-0 file").ends(1, "needs a port, such as players-0:7401");
    let error = block_on(block_on(Client::new("127.0.0.1"))?.status()).expect_err("it has no port");
    assert!(error.to_string().contains("needs a host and a port"), "{error}");
    Ok(())
}

#[test]
fn a_server_that_ends_before_its_reply_is_not_taken_for_one_with_tls() -> Result {
    let (root, listener) = (TempDir::new()?, std::net::TcpListener::bind((host(), 0))?);
    let line = format!("backup {} file", listener.local_addr()?);
    std::thread::spawn(move || {
        listener.accept().map(|_connection| after_release(|| drop(listener)))
    });
    hamok(&root, &line).ends(4, "the server has stopped");
    Ok(())
}

#[test]
fn without_tls_operators_need_a_loopback_address() -> Result {
    if env::var_os("HAMOK_IN_NAMESPACE").is_none() {
        if can("unshare --net ip link set lo up") {
            let setup =
                r#"ip link set lo up && ip address add 192.0.2.1 dev lo && exec "$0" without_tls"#;
            let mut command = Command::new("unshare");
            command.args(["--net", "sh", "-c", setup]).arg(env::current_exe()?);
            run(command.env("HAMOK_IN_NAMESPACE", "1")).ends(0, "1 passed");
        }
        return Ok(());
    }
    let root = TempDir::new()?;
    let _node = server("192.0.2.1:7401", &[])
        .listen("0.0.0.0:7401")
        .allow_unencrypted()
        .blocking_start()?;
    hamok(&root, "status 127.0.0.1:7401 --wait 60").ends(0, "healthy");
    hamok(&root, "backup 192.0.2.1:7401 file").ends(5, "loopback");
    Ok(())
}
