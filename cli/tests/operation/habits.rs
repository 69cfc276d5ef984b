//! Help, completion, variables, logs, lists of addresses, and units.

use std::process::Command;

use crate::support::*;

#[test]
fn the_examples_of_the_help_have_only_flags_that_exist() -> Result {
    let root = TempDir::new()?;
    hamok(&root, "--help").ends(0, "\nLocks:\n  lock ").ends(0, "Examples:").ends(0, "Exit codes:");
    hamok(&root, "man").ends(0, ".TH hamok 1");
    hamok(&root, "man pages").ends(0, "");

    let mut examples = 0;
    for (_, page) in files_in(root.path().join("pages"))? {
        let page = String::from_utf8(page)?.replace("\\-", "-");
        let flags: Vec<&str> =
            page.split(".SH EXTRA").next().unwrap_or_default().split(['\\', ' ']).collect();
        let is_overview = page.contains(".TH hamok 1");
        for line in page.lines().filter(|line| line.starts_with("  hamok ") && !is_overview) {
            let own = line.split(['|', '<', '>']).next().unwrap_or_default();
            for flag in own.split(' ').filter(|word| word.starts_with("--") && word.len() > 2) {
                assert!(flags.contains(&&*format!("fB{flag}")), "{line}");
            }
            examples += 1;
        }
    }
    assert!(examples > 28, "{examples}");
    Ok(())
}

#[test]
fn shells_complete_subcommands_and_flags() -> Result {
    let root = TempDir::new()?;
    hamok(&root, "completion zsh").ends(0, "#compdef hamok");
    hamok(&root, "completion fish").ends(0, "-l if-absent");

    let script = r#"source <("$0" completion bash)
        offer() { COMP_WORDS=(hamok "$@"); COMP_CWORD=$#; _hamok hamok "${@: -1}" "${COMP_WORDS[$# - 1]}"; echo "${COMPREPLY[*]}"; }
        offer lo; offer lock --da"#;
    assert_eq!(run(Command::new("bash").args(["-c", script, HAMOK])).output, "lock\n--daemons\n");
    Ok(())
}

#[test]
fn each_flag_of_serve_has_a_variable() -> Result {
    let help = hamok(&TempDir::new()?, "serve --help").ends(0, "").output;
    let flags = help.split("\n      --").skip(1);
    for flag in flags.filter(|flag| !flag.starts_with("json") && !flag.starts_with("yes")) {
        assert!(flag.contains("[env: HAMOK_"), "{flag}");
    }
    Ok(())
}

#[test]
fn a_server_reads_its_own_variables_and_logs_json() {
    passes(
        "bash",
        r#"export HAMOK_SERVE_ADDRESS=127.0.0.1:7401 HAMOK_SERVE_SEEDS=127.0.0.1:7401 HAMOK_SERVE_CLIENTS=127.0.0.1:7509
        export HAMOK_SERVE_DATA=folder HAMOK_SERVE_IN_MEMORY=false HAMOK_SERVE_CREATE_TOKEN=1 HAMOK_SERVE_LISTEN=
        export HAMOK_SERVE_LOG_FORMAT=json HAMOK_SERVE_HTTP=127.0.0.1:8401 HAMOK_SERVE_CLUSTER=own

        # The variables of an operator do not concern a server.
        HAMOK_ADDRESS=127.0.0.1:7402 HAMOK_CA=none HAMOK_CERT=none HAMOK_KEY=none HAMOK_CLUSTER=other \
            hamok serve --clients 127.0.0.1:7501 2>1.log &
        hamok status 127.0.0.1:7401 --wait 1min --cluster own
        hamok set 127.0.0.1:7501 m k 1 --token-file folder/hamok.tokens --timeout 1min
        logged 1 '"level":"INFO","message":"ready for clients'
        for probe in live ready; do
            exec 3<>/dev/tcp/127.0.0.1/8401; printf "HEAD /$probe HTTP/1.0\r\n\r\n" >&3; cat <&3 >reply
            grep '200 OK' reply; exits 1 grep $probe reply
        done
        kill $!; wait $!

        exits 2 hamok serve --max-servers 3 --seeds 127.0.0.1 --log-level warn 2>>1.log
        grep '"level":"ERROR".*"code":2' 1.log; exits 1 grep -v '^{.*}$' 1.log
        hamok serve --log-level error 2>2.log & healthy 1 1; [ ! -s 2.log ]

        HAMOK_SERVE_SEED=127.0.0.1:7402 hamok serve --help 2>errors; grep 'no flag has the variable HAMOK_SERVE_SEED;' errors
        HAMOK_SERVE_SEEDS=ws://me:hunter2@127.0.0.1:1 exits 2 hamok serve 2>errors
        grep HAMOK_SERVE_SEEDS errors; exits 1 grep hunter2 errors"#,
    );
}

#[test]
fn a_script_gets_all_keys_or_none_and_a_backup_names_its_way_into_a_pipe() {
    with_server(
        r#"hamok set m a 1; hamok set m --hex f7 01
        exits 6 hamok get m --keys >keys 2>errors; [ ! -s keys ]; grep -e --hex errors
        hamok get m --keys --hex | xargs hamok delete m --hex; prints 0 hamok count m

        mkfifo pipe; exits 5 hamok backup 127.0.0.1:7401 pipe 2>errors; grep 'pass - as the file' errors"#,
    );
}

#[test]
fn an_operator_can_name_several_servers() {
    with_server(
        r#"SEEDS=127.0.0.1:7402,127.0.0.1:7403; start 2; await curl -fsS 127.0.0.1:8402/live
        # The first server is down, and the second one has no group.
        export HAMOK_ADDRESS=127.0.0.1:7409,127.0.0.1:7402,127.0.0.1:7401
        hamok status --wait 500ms; hamok members; hamok collections; hamok limit
        hamok snapshot | grep '^127.0.0.1:7401 has'
        hamok backup $HAMOK_ADDRESS copy

        exits 4 hamok status 127.0.0.1:7409,127.0.0.1:7402 >shown; grep unavailable shown
        exits 4 hamok status 127.0.0.1:7409,127.0.0.1:7408 2>errors; grep '7409.*7408' errors
        exits 5 hamok status --cluster other
        exits 2 hamok status 127.0.0.1:7401,server2"#,
    );
}

#[test]
fn the_manual_gives_an_installation_from_git_the_settings_of_a_clone() {
    let files = concat!(
        include_str!("../../../.cargo/config.toml"),
        include_str!("../../.cargo/config.toml")
    );
    let mut prefix = "";
    for line in files.lines().filter(|line| !line.starts_with('#') && !line.is_empty()) {
        match line.split_once(" = ") {
            None if line == "[env]" => prefix = "",
            None if line == "[profile.release]" => prefix = "CARGO_PROFILE_RELEASE_",
            None => panic!("the manual lacks the section {line}"),
            Some((name, value)) => {
                let name = name.to_uppercase().replace('-', "_");
                let variable = format!("{prefix}{name}={}", value.trim_matches('"'));
                assert!(CHAPTER.contains(&variable), "{variable}");
            }
        }
    }
}
