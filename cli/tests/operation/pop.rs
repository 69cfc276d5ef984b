//! `pop` loses no value without an error that reports it.

use crate::support::*;

#[test]
fn a_value_that_cannot_be_printed_returns_to_the_queue() {
    with_server(
        r#"hamok push q a b -3
        mkfifo pipe; exec 3<>pipe 4>pipe 3<&-
        exits 1 hamok pop q >&4 2>errors; grep 'back in the queue' errors
        exits 1 hamok pop q --raw >/dev/full
        prints 3 hamok count q
        prints '{"value":-3}' hamok pop q --json
        prints '"a"' hamok pop q
        prints b hamok pop q --raw
        exits 7 hamok pop q"#,
    );
}

#[test]
fn an_interrupted_pop_returns_its_value_or_shows_it() {
    with_server(
        r#"printf '"%0300000d-end"' 0 | hamok push q -
        block() {
            mkfifo $1; exec 3<>$1
            env --default-signal hamok pop q --json --timeout 5 >&3 2>errors &
            read -n 1 <&3
        }
        block first; prints 0 hamok count q
        kill -INT $!; exits 130 wait $!
        grep 'back in the queue' errors; prints 1 hamok count q

        block second; stop 1
        kill $!; exits 143 wait $!
        grep -q 'only copy: {"value":"0*-end"}' errors"#,
    );
}

#[test]
fn a_slow_link_extends_the_default_timeout_but_a_stopped_group_does_not() {
    let commands = r#"ip link set lo up mtu 1500
        SEEDS=127.0.0.1:7401; start 1; healthy 1 1; export HAMOK_URL=127.0.0.1:7501
        for _ in 1 2; do printf %0450000d 0 | hamok push q - --string; done
        tc qdisc add dev lo root tbf rate 256kbit burst 4kb latency 2s
        [ $(hamok pop q --raw | wc -c) = 450001 ]

        hamok pop q 2>errors &
        until [ $(hamok count q) = 0 ]; do sleep 0.2; done
        kill -9 ${PIDS[1]}; exits 4 wait $!; grep 'may be lost' errors"#;
    if can("tc -V") {
        passes("unshare --map-root-user --net bash", commands);
    }
}
