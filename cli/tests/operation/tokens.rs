//! Where tokens come from, and how they are created, replaced and compared.

use crate::support::*;

/// `with TOKEN` makes a call on the first server.
const SETUP: &str = r#"
    A=first-token-0123456 B=second-token-012345 C=third-token-0123456 SEEDS=127.0.0.1:7401
    with() { HAMOK_TOKEN=$1 hamok get 127.0.0.1:7501 scores "${@:2}"; }
    soon() { until "$@"; do sleep 0.2; done; }
"#;

#[track_caller]
fn scenario(commands: &str) {
    passes("bash", &[SETUP, commands].concat());
}

#[test]
fn a_token_works_in_each_encoding_and_from_each_source() {
    scenario(
        r#"
        HAMOK_TOKEN=" $A"$'\r\n'$B start 1; with $B; [ ! -e hamok.tokens ]
        for mark in '' '\xef\xbb\xbf'; do
            printf "$mark# Zürich\r\n\r\n$mark\t$A \r\n" >text; with "$(<text)"
            for encoding in UTF-8 UTF-16LE UTF-16BE; do
                iconv -f UTF-8 -t $encoding text >saved
                if [[ -z $mark && $encoding != UTF-8 ]]; then
                    exits 1 with $C --token-file saved 2>errors; grep 'byte order mark' errors; continue
                fi
                with $C --token-file saved; with $C --token-file - <saved
            done
        done
        cp saved hamok.tokens; with ''; exits 5 with $C

        exits 2 with hunter2 2>errors; echo hunter2 | exits 6 with '' --token-file - 2>>errors
        printf 'hunter2\xff' | exits 1 with '' --token-file - 2>>errors
        grep 'HAMOK_TOKEN: line 1' errors; grep 'standard input: line 1' errors; grep UTF-8 errors
        exits 1 grep hunter2 errors

        stop 1; hamok serve --address $SEEDS --clients 127.0.0.1:7501 --token-file - <<<$C &
        with $C"#,
    );
}

#[test]
fn the_token_on_a_volume_outlasts_containers_recoveries_and_restores() {
    let flags = "serve --address $SEEDS --clients 127.0.0.1:7501";
    let more = r#"
        VOLUME=$PWD/volume; TOKEN=$(<volume/hamok.tokens); BACKUP=$PWD/backup
        [ "$(stat -c %a volume volume/hamok.tokens | xargs)" = '700 600' ]; [ ! -e hamok.tokens ]
        container() {
            cd "$(mktemp -d)"
            hamok serve --address $SEEDS --clients 127.0.0.1:7501 --data $VOLUME --create-token "$@" 2>1.log &
            PIDS[1]=$!
        }
        container; with $TOKEN ada; hamok backup $SEEDS $BACKUP; stop 1
        hamok recover $VOLUME --yes; container; with $TOKEN ada; stop 1
        hamok restore $BACKUP $VOLUME --replace --yes; container; with $TOKEN ada; stop 1

        empty() { find $VOLUME -type f ! -name hamok.tokens -delete; }
        empty; container; exits 7 with $TOKEN ada; stop 1
        empty; hamok restore $BACKUP $VOLUME; container; with $TOKEN ada; stop 1

        container --token-file other/tokens; logged 1 'WARN.*new token, although this server has data'
        exits 5 with $TOKEN; with $(<other/tokens) ada; exits 1 grep -f other/tokens 1.log"#;
    scenario(&(commands_of("In a container").replace("serve", flags) + more));
}

#[test]
fn a_secret_of_kubernetes_is_replaced_without_a_signal() {
    // Both versions have the same size and time.
    scenario(
        "mkdir old new; printf $A >old/tokens; printf $B >new/tokens; touch -r old/tokens new/tokens
        ln -s old ..data; ln -s ..data/tokens tokens
        start 1 --token-file tokens; with $A
        ln -s new ..next; mv -T ..next ..data
        soon with $B; exits 5 with $A

        rm -r new; logged 1 'keeping the former tokens'; with $B
        mkdir new; mkfifo new/tokens; logged 1 'no longer a regular file'
        rm new/tokens; echo $C >new/tokens; soon with $C",
    );
}

#[test]
fn a_file_is_not_used_while_it_is_written() {
    scenario(
        "echo $A >tokens; start 1 --token-file tokens; with $A
        { printf $B; for n in $(seq 30); do sleep 0.1; printf x; done; echo; echo $C; } >tokens
        soon with $C; logged 1 'read the tokens again'
        [ $(grep -c 'read the tokens again' 1.log) = 1 ]",
    );
}

#[test]
fn different_tokens_are_a_warning_that_reveals_none() {
    scenario(
        r#"
        SEEDS=127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
        printf '%s\n' $A $B >1; printf '%s\r\n' '# the same' $B $A $B >2; echo $A >3
        for n in 1 2 3; do start $n --token-file $n; done
        for n in 1 2 3; do
            healthy $n 3 >status; [ $(grep -c tokens_differ status) = 1 ]
            grep 'one set at 127.0.0.1:7401 and 127.0.0.1:7402, another at 127.0.0.1:7403;' status
        done
        until curl -fsS 127.0.0.1:8401/metrics | grep 'tokens_differ.* 1$'; do sleep 0.2; done
        exits 1 grep token-0 status *.log

        echo $B >>3; logged 3 'read the tokens again'
        healthy 1 3 >status; exits 1 grep tokens_differ status"#,
    );
}
