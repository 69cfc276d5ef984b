//! `lock` runs its command only while it holds the lock.

use crate::support::*;

/// `tree` starts children that ignore SIGTERM, one in another process group. All hold a lock on the file `alive`.
const TREE: &str = r#"
    cat >tree <<'END'
        exec 5>alive; flock 5
        trap 'touch terminated; exit' TERM
        timeout 120 sh -c "trap '' TERM; touch started; sleep 120" &
        (trap '' TERM; sleep 120) &
        wait
END
    "#;

#[test]
fn commands_take_turns_with_rising_fences() {
    with_server(
        r#"turn='mkdir busy && echo $HAMOK_FENCE_INDEX $HAMOK_FENCE >>fences && sleep 0.2 && rmdir busy'
        for n in 1 2 3 4; do hamok lock l -- sh -c "$turn" & all+=($!); done
        for pid in ${all[@]}; do wait $pid; done
        sort -cnu fences
        prints 4 grep -cE '^([0-9]+) g[0-9a-f]+:\1\.0$' fences"#,
    );
}

#[test]
fn the_arguments_the_streams_and_the_exit_code_pass_through() {
    with_server(
        r#"run='hamok lock l --wait 0 --'
        prints 'redis://:a@b --json' $run echo redis://:a@b --json
        echo hello | prints hello $run cat
        exits 42 $run sh -c 'exit 42'
        exits 137 $run sh -c 'kill -9 $$'
        exits 127 $run ./missing
        exits 126 $run ./1.log
        exits 5 $run $run true
        exits 5 $run hamok lock l --wait 1 -- true
        prints alive nohup $run sh -c 'kill -HUP $PPID $$; echo alive'
        $run sh -c 'exec 5>alive; flock 5; sleep 120 &'; flock -n alive true
        hamok set m k 1; exits 5 hamok lock m -- true"#,
    );
}

#[test]
fn a_signal_reaches_the_command_which_keeps_the_lock() {
    with_server(
        r#"env --default-signal hamok lock l -- sh -c '
            for s in HUP INT TERM USR1 USR2; do trap "echo >$s" $s; done
            echo >started; until [ -e done ]; do sleep 0.1; done; exit 9' &
        holder=$!; await test -e started
        for s in HUP INT TERM USR1 USR2; do kill -$s $holder; await test -e $s; done

        hamok lock l -- touch ran &
        is_queued() { hamok collections --json | grep '"collection":"l","items":2'; }
        await is_queued; kill $!; exits 143 wait $!
        touch done; exits 9 wait $holder
        hamok lock l --wait 0 -- test ! -e ran"#,
    );
}

#[test]
fn the_command_and_its_children_end_with_the_guard() {
    let commands = "hamok lock l -- sh tree &
        await test -e started; kill -STOP ${PIDS[1]}
        exits 8 wait $!
        test -e terminated; flock -w 5 alive true";
    with_server(&[TREE, commands].concat());
}

#[test]
fn the_command_and_its_children_end_if_lock_is_killed() {
    let commands = "for wrapper in env 'timeout 120'; do
            hamok lock \"$wrapper\" -- $wrapper sh tree &
            await test -e started; kill -9 $!
            flock -w 30 alive rm started terminated
        done";
    with_server(&[TREE, commands].concat());
}

#[test]
fn the_command_reads_the_terminal_and_returns_it() {
    if !can("script -qec true /dev/null") {
        return;
    }
    with_server(
        r#"echo 'hamok lock l -- sh -c "head -n 1 >one; head -n 1 >two"; head -n 1 >three' >session
        keys() { echo a; await test -e two; printf '\032b\nc\n'; await test -s three; }
        keys | script -qec 'sh session' /dev/null
        prints $'a\nb\nc' cat one two three"#,
    );
}

#[test]
fn a_command_keeps_its_lock_while_the_token_is_rotated() {
    with_server(
        r#"hamok lock l -- sh -c 'touch started; until [ -e done ]; do sleep 0.1; done' &
        await test -e started
        echo second-token-012345 >hamok.tokens; logged 1 'read the tokens again'
        # Without a connection, the guard would end after 8 s.
        sleep 9; touch done; wait $!"#,
    );
}
