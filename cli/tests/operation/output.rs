//! No state of the standard output or error ends or stalls `hamok serve`.

use crate::support::*;

/// `serve` inherits the output of its caller. Each SIGHUP adds a line to its log. Descriptor 5 keeps `pipe` open.
const SETUP: &str = r#"
    serve() { hamok serve --address 127.0.0.1:7401 --clients 127.0.0.1:7501 --http 127.0.0.1:8401 "$@" & server=$!; }
    await() { until "$@"; do [ $SECONDS -lt 100 ]; sleep 0.1; done; }
    works() { healthy 1 1; hamok set 127.0.0.1:7501 scores ada 7; curl -fsS 127.0.0.1:8401/ready; }
    dropped() { curl -fsS 127.0.0.1:8401/metrics | grep -oP '^hamok_dropped_log_lines_total \K[1-9]\d*'; }
    has_ended() { ! kill -0 $server 2>/dev/null; }
    ends() { await has_ended; exits $1 wait $server; }
    fill() { exits 1 dd if=/dev/zero of=pipe bs=4096 oflag=nonblock status=none; }
    mkfifo pipe; exec 5<>pipe
    "#;

#[track_caller]
fn holds(commands: &str) {
    passes("bash", &[SETUP, commands].concat());
}

#[test]
fn a_full_disk_and_a_closed_pipe_only_drop_lines() {
    holds(
        "serve &>/dev/full; works; dropped; kill $server; ends 0
        exec 6>pipe 5<&-; serve >&6 2>&6; works; dropped; kill $server; ends 0
        serve --json --max-servers 3 >&6 2>&6; ends 2",
    );
}

#[test]
fn closed_descriptors_are_not_used_for_data() {
    holds("serve >&- 2>&-; works; kill $server; ends 0; exits 1 grep -r INFO hamok-data");
}

#[test]
fn a_file_at_its_limit_continues_with_a_whole_line_and_the_total() {
    holds(
        r#"head -c 1048566 /dev/zero >file; ulimit -S -f 1024
        serve --in-memory 2>>file; works; total=$(dropped)
        : >file; kill -HUP $server; await grep 'WARN.*dropped log lines' file
        [ $(grep -oP 'total=\K\d+' file) -ge $total ]; [ -z "$(head -n 1 file)" ]"#,
    );
}

#[test]
fn a_full_pipe_stalls_neither_a_server_nor_its_exit() {
    holds("fill; serve &>pipe; works; kill $server; ends 0");
}

#[test]
fn a_full_pipe_does_not_stall_the_final_error() {
    holds("fill; serve --json --max-servers 3 &>pipe; ends 2");
}

#[test]
fn the_last_lines_wait_for_a_reader() {
    holds(
        "fill; serve --max-servers 3 2>pipe; sleep 1
        cat pipe >read & ends 2; await grep -a 'error: --max-servers' read",
    );
}

#[test]
fn a_pipe_that_does_not_block_loses_no_line() {
    // `dd` changes the mode of descriptor 5.
    holds(
        "exits 1 dd if=/dev/zero bs=4096 oflag=nonblock status=none >&5
        serve 2>&5; works; cat pipe >read & await grep -a 'created hamok.tokens' read
        exits 1 dropped",
    );
}

#[test]
fn a_stopped_terminal_does_not_stall_a_server() {
    // The echo of the line after Ctrl-S is held back, but the shell reads it.
    let commands = r#"
        export -f serve; printf '\023\n' >&5
        SHELL=bash script -qec 'read; serve; echo $server >pid; wait $server' /dev/null <&5 >screen &
        terminal=$!; await test -s pid; server=$(<pid)
        works || { kill -9 $server; false; }; exits 1 grep INFO screen
        printf '\021' >&5; await grep 'ready for clients' screen; kill $server; wait $terminal"#;
    if can("script --version") {
        holds(commands);
    }
}
