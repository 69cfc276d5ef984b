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
