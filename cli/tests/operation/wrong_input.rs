//! The command says what is wrong with its input, and what to do.

use crate::support::*;

#[test]
fn json_above_the_limit_is_refused_without_much_memory() {
    with_server(
        r#"small() { (ulimit -c 0 -d 250000; exec hamok "$@"); }
        objects() { seq 500000 | sed 's/.*/{"id":&,"name":"user &","tags":["a","b"]}/' | paste -sd , | sed 's/.*/[&]/'; }
        floats() { printf '['; yes 0.5, | head -n 2000000 | tr -d '\n'; echo '0]'; }
        fields() { printf '{'; seq 2000000 | sed 's/.*/"k&":0,/' | tr -d '\n'; echo '"k":0}'; }
        for shape in objects floats fields; do
            $shape >large; exits 5 small set m k - <large 2>errors; grep '16 MiB' errors
        done

        sed 's/.*/{"key":2,"value_hex":"01","value":&}/' large | exits 6 small import - --collection m
        { echo '{"key":1,"value":1}'; sed 's/.*/{"key":2,"value":&}/' large; echo '{"key":3,"value":3}'; } >lines
        exits 3 small import lines --collection m 2>errors; grep 'skipped 1 .*line 2: .*max_entry_bytes' errors
        prints $'1\n3' hamok get m --keys"#,
    );
}

#[test]
fn import_names_ignored_fields_and_the_remedy_for_other_json() {
    with_server(
        r#"echo '{"key":"a","value":{"b":1},"ttl":3600,"index":1}' | hamok import - --collection m 2>errors
        grep 'ignored: \["ttl"\].*ticks_left' errors
        echo '{"key":"b","value":1,"ticks_left":72000}' | hamok import - --collection m 2>errors
        [ ! -s errors ]; hamok ttl m b | grep -E '^3(59[0-9]|600)|^59m|^1h'

        for start in '' ' ' $'\xef\xbb\xbf'; do
            echo "$start"'[{"key":1,"value":1}]' | exits 6 hamok import - --collection m 2>errors
            grep -F "jq -c '.[]'" errors
        done
        printf '{\n  "key": 1,\n  "value": 1\n}\n' | exits 6 hamok import - --collection m 2>errors
        grep -F '`jq -c .`' errors"#,
    );
}

#[test]
fn each_list_of_addresses_accepts_spaces_and_line_breaks_but_no_missing_address() {
    passes(
        "bash",
        r#"list() { printf '127.0.0.1:%s1 , 127.0.0.1:%s2\r\n\r\n127.0.0.1:%s3\r\n' $1 $1 $1; }
        export HAMOK_TOKEN=0123456789abcdef HAMOK_SERVE_SEEDS=$(list 740) HAMOK_SERVE_IN_MEMORY=1
        for n in 1 2 3; do hamok serve --address 127.0.0.1:740$n --clients 127.0.0.1:750$n 2>$n.log & done
        hamok status "$(list 740)" --voters 3 --wait 100
        hamok set "$(list 750)" m k 1; HAMOK_URL=$(list 750) hamok get m k; HAMOK_ADDRESS=$(list 740) hamok members
        hamok backup "$(list 740)" copy; hamok restore copy folder
        hamok recover folder --reused "$(list 760)" --yes

        for seeds in ' ' 127.0.0.1:7404,,127.0.0.1:7405; do
            HAMOK_SERVE_SEEDS=$seeds exits 2 hamok serve 2>errors; grep 'HAMOK_SERVE_SEEDS: "" is not' errors
        done"#,
    );
}

#[test]
fn a_wrong_variable_is_named_and_a_json_log_has_only_json() {
    passes(
        "bash",
        r#"refused() { exits 2 env "${@:2}" 2>errors; grep -e "$1" errors; }
        only_json() { exits 1 grep -v '^{.*}$' errors; }
        refused "for 'HAMOK_SERVE_LEASE_TIME'" HAMOK_SERVE_LEASE_TIME=15 hamok serve
        refused "for '--lease-time" HAMOK_SERVE_LEASE_TIME=15s hamok serve --lease-time 15
        refused 'HAMOK_SERVE_ELECTION_TIMEOUT must' HAMOK_SERVE_ELECTION_TIMEOUT=50ms hamok serve --address 127.0.0.1:7401 --clients 127.0.0.1:7501
        refused HAMOK_SERVE_LOG_LEVEL HAMOK_SERVE_LOG_LEVEL=loud hamok serve --log-format=json; only_json

        refused 'variable HAMOK_SERVE_SEED;' HAMOK_SERVE_SEED=1 hamok serve --log-level error --clients 7501

        export HAMOK_SERVE_LOG_FORMAT=json HAMOK_SERVE_PORT=tcp://127.0.0.1:7501
        refused 'HAMOK_SERVE_LEASE_TIME.*HAMOK_SERVE_PORT' HAMOK_SERVE_LEASE_TIME=15 hamok serve; only_json
        refused HAMOK_SERVE_KEY HAMOK_SERVE_KEY=-----BEGIN hamok serve; only_json
        refused '"message":"HAMOK_SERVE_CLIENTS: ' HAMOK_SERVE_CLIENTS=7501 hamok serve; only_json
        head -n 1 errors | grep '"release":'; grep '"WARN".*HAMOK_SERVE_PORT' errors"#,
    );
}

#[test]
fn the_lines_that_recover_prints_use_the_damaged_files() {
    passes(
        "bash",
        r#"fresh; stop 3
        hamok set 127.0.0.1:7501 players late 1; hamok set 127.0.0.1:7501 players last "$(printf 'x%.0s' {1..2000})"
        for n in 1 2 3 4 5; do hamok set 127.0.0.1:7501 other $n 1; done; stop 1; stop 2
        for n in 1 2; do
            printf y | dd of=data/$n/log bs=1 seek=$(grep -abo xxxxxxxx data/$n/log | head -n 1 | cut -d : -f 1) conv=notrunc
            start $n --on-damage rejoin; until [ -e data/$n/log.damaged ]; do sleep 0.1; done; stop $n
        done

        follow() {
            grep -E '^  (mv|hamok) ' advice | sed '$s/$/ --yes --json >result/' >lines; bash -e lines
            folder=$(grep -o '"folder":"[^"]*' result | cut -d '"' -f 4); [[ $folder == *data/[12] ]]
            hamok dump "$folder" | grep '"key":"late"'
        }
        cp -a data "Ada's data"; exits 5 hamok recover --damaged Ada*/{1,2,3} 2>advice; follow
        hamok recover --damaged data/{1,2,3} --yes 2>advice; grep 'recover again' advice; follow
        hamok recover --damaged data/{1,2,3} --yes 2>advice; exits 1 grep 'mv -n' advice"#,
    );
}
