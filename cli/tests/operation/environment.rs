//! How a subcommand finds its servers and its token.

use crate::support::*;

#[test]
fn the_address_and_the_token_come_from_variables() {
    with_server(
        r#"hamok --json set --timeout 30 set -1 -2
        prints -2 hamok get $HAMOK_URL set -1
        prints -2 hamok get -- set -1
        hamok set m 127.0.0.1:7502 'redis://:a@b'
        hamok set m 127.0.0.1:7502 new --if-value='redis://:a@b'
        hamok members; hamok limit 100MB; hamok collections drop m --yes
        hamok get --help | grep HAMOK_URL
        exits 2 hamok get
        exits 2 hamok set m k - --token-file - <hamok.tokens

        for secret in hunter2 ws://me:hunter2@127.0.0.1:7501; do
            HAMOK_URL=$secret exits 2 hamok get m 2>errors
            grep HAMOK_URL errors; exits 1 grep hunter2 errors
        done

        mv hamok.tokens moved
        HAMOK_TOKEN=$(<moved) prints 1 hamok count set
        export HAMOK_TOKEN=0123456789abcdef
        exits 5 hamok count set
        prints 1 hamok count set --token-file moved"#,
    );
}

#[test]
fn an_address_can_be_a_url() {
    with_server(
        r#"logged 1 'ready for clients'; url=$(grep -o 'ws://[^ ]*' 1.log)
        hamok set $url m k 1
        prints 1 hamok get $url/a/path,127.0.0.1:7501 m k
        HAMOK_URL=$url/ prints 1 hamok get m k
        exits 2 hamok get http://127.0.0.1:7501 m k"#,
    );
}

#[test]
fn an_unencrypted_connection_beyond_loopback_needs_the_flag() {
    let commands = "ip link set lo up; ip address add 192.0.2.1/32 dev lo
        hamok serve --clients 192.0.2.1:7501 --unencrypted-clients 2>1.log &
        healthy 1 1
        exits 4 hamok set ws://192.0.2.1:7501 m k 1 --timeout 2 2>errors
        grep -e --allow-unencrypted errors
        hamok set ws://192.0.2.1:7501 m k 1 --allow-unencrypted
        HAMOK_ALLOW_UNENCRYPTED=0 exits 4 hamok get 192.0.2.1:7501 m k --timeout 1
        HAMOK_ALLOW_UNENCRYPTED=1 hamok get 192.0.2.1:7501 m k";
    if let Some(ran) = script("unshare --map-root-user --net bash", commands) {
        ran.ends(0, "");
    }
}

#[test]
fn a_subcommand_can_be_the_first_process_of_a_container() {
    if !can("unshare --map-root-user --pid --fork true") {
        return;
    }
    with_server(
        r#"first='unshare --map-root-user --pid --fork --kill-child hamok'
        prints ran $first lock l -- echo ran
        for stream in watch subscribe; do
            $first $stream $stream >$stream 2>&1 &
            await grep -E 'contents|Subscribed' $stream
            pkill -P $!; exits 143 wait $!
        done"#,
    );
}
