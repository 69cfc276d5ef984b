//! Without TLS, the port for members only talks to its own user and root.

use crate::support::*;

/// `as USER` changes the user of a command, but lets it use the files of the test.
const SETUP: &str = r#"
    as() { setpriv --reuid=$1 --inh-caps=+dac_override --ambient-caps=+dac_override "${@:2}"; }
    serve() { exec setpriv --reuid=$2 --inh-caps=+dac_override --ambient-caps=+dac_override \
        hamok serve --in-memory --address 127.0.0.1:740$1 --clients 127.0.0.1:750$1 "${@:3}" 2>$1.log; }
    export HAMOK_TOKEN=0123456789abcdef
"#;

#[track_caller]
fn scenario(commands: &str) {
    if can("setpriv --reuid=4711 --inh-caps=+dac_override --ambient-caps=+dac_override true") {
        passes("bash", &[SETUP, commands].concat());
    }
}

#[test]
fn another_user_gets_no_backup() {
    scenario(
        r#"serve 1 4711 &
        hamok status 127.0.0.1:7401 --wait 60; as 4711 hamok backup 127.0.0.1:7401 own.hamok

        if as 4712 hamok backup 127.0.0.1:7401 other.hamok 2>errors; then false; fi
        grep 'runs as the user 4711.*and root' errors; [ ! -e other.hamok ]
        logged 1 'runs as the user 4712.*--unencrypted-members'"#,
    );
}

#[test]
fn members_of_different_users_need_the_flag_on_both_sides() {
    scenario(
        r#"seeds=127.0.0.1:7401,127.0.0.1:7402
        serve 1 4711 --seeds $seeds & first=$!
        serve 2 4712 --seeds $seeds --unencrypted-members &
        logged 1 'cannot connect.*runs as the user 4712'
        if hamok status 127.0.0.1:7402 --wait 3; then false; fi

        kill $first; wait $first
        serve 1 4711 --seeds $seeds --unencrypted-members &
        hamok status 127.0.0.1:7401 --voters 2 --wait 60"#,
    );
}
