//! What `lock` tells a scheduler or a supervisor, and how it starts and signals their scripts.

use crate::support::*;

/// `counter` prints how often it has got SIGTERM. `stopped` sends one to a command, once that has created `ready`.
const SIGNALS: &str = r#"
    echo 'trap "n=\$((n + 1))" TERM; touch ready; for _ in $(seq 20); do sleep 0.05; done; echo $n' >counter
    stopped() { rm -f ready; "$@" 2>/dev/null & await test -e ready; sleep 0.3; kill $!; wait $!; }
    "#;

#[test]
fn a_slow_group_does_not_make_a_free_lock_count_as_held() {
    if !can("strace -qq -o /dev/null true") {
        return;
    }
    passes(
        "bash",
        r#"export HAMOK_TOKEN=0123456789abcdef
        strace -D -f -qq -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=600000 \
            hamok serve --address 127.0.0.1:7401 --clients 127.0.0.1:7501 2>1.log &
        hamok status 127.0.0.1:7401 --wait 100
        hamok lock 127.0.0.1:7501 l --wait 1 -E 75 -- touch ran; [ -e ran ]
        exits 4 hamok lock 127.0.0.1:7501 l --wait 1ms --timeout 500ms -E 75 -- true"#,
    );
}

#[test]
fn it_ends_with_its_command_although_its_caller_ignores_sigchld() {
    with_server(
        r#"exits 9 timeout -s KILL 60 env --ignore-signal=CHLD hamok lock l -- sh -c 'exit 9'
        hamok lock l --wait 0 -- true"#,
    );
}

#[test]
fn a_signal_arrives_once_under_nested_locks() {
    let commands = r#"prints 1 stopped hamok lock a -- hamok lock b -- hamok lock c -- bash counter
        prints 1 stopped hamok lock a -- sh -c 'trap : TERM; hamok lock b -- bash counter'

        # The child outlasts its script, so `lock` ends it.
        echo 'trap "echo >>got" TERM; touch ready; while :; do sleep 0.05; done' >endless
        exits 143 stopped hamok lock a -- sh -c 'bash endless; true'; prints 1 wc -l <got
        rm got; stopped hamok lock a -- sh -c 'bash endless & exec hamok lock b -- bash counter'; prints 1 wc -l <got

        rm got ready; hamok lock a -- hamok lock b -- bash endless &
        await test -e ready; kill -STOP ${PIDS[1]}; exits 8 wait $!; prints 1 wc -l <got"#;
    with_server(&[SIGNALS, commands].concat());
}

#[test]
fn a_script_can_complete_its_step_but_not_after_the_lock_is_lost() {
    let commands = r#"step='trap : TERM; touch ready; sleep 2; echo $?'
        prints 143 stopped hamok lock l -- bash -c "$step"
        prints 0 stopped hamok lock l --forward-to command -- bash -c "$step"
        prints 0 stopped hamok lock a -- hamok lock l --forward-to command -- bash -c "$step"

        step='exec 5>alive; flock 5; trap : TERM; touch started; sleep 100; echo $? >code'
        hamok lock l --forward-to command -- bash -c "$step" &
        await test -e started; kill -STOP ${PIDS[1]}
        exits 8 wait $!; flock -n alive true; prints 143 cat code"#;
    with_server(&[SIGNALS, commands].concat());
}

#[test]
fn it_says_for_whom_it_waits_if_that_is_an_ancestor_or_a_person_watches() {
    with_server(
        r#"exits 5 hamok lock a -- hamok lock b -- hamok lock a --wait 3 -- true 2>errors
        grep 'waiting for the lock "a", which an ancestor .*: hamok lock, process [0-9]' errors

        hamok lock a -- sh -c 'touch started; until [ -e done ]; do sleep 0.1; done' & holder=$!
        await test -e started
        exits 5 hamok lock b -- hamok lock a --wait 1 -- true 2>errors; exits 1 grep waiting errors
        exits 5 script -qec 'hamok lock a --wait 3 -- true' /dev/null </dev/null >screen
        grep "held by: hamok lock, process $holder" screen; touch done"#,
    );
}

#[test]
fn a_script_without_a_first_line_runs_after_an_upgrade_during_the_wait() {
    with_server(
        r#"echo 'echo >>ran' >job; chmod +x job; cp "$(command -v hamok)" old
        hamok lock l -- sh -c 'touch started; until [ -e done ]; do sleep 0.1; done' &
        await test -e started
        setsid --wait ./old lock l -- ./job </dev/null & in_cron=$!
        mkfifo keyboard; script -qec 'exec ./old lock l -- ./job' /dev/null 0<>keyboard & at_prompt=$!

        are_queued() { hamok holder l --json | grep '"waiting":2'; }
        await are_queued; rm old; touch done
        wait $in_cron; wait $at_prompt; prints 2 wc -l <ran"#,
    );
}

#[test]
fn a_program_for_another_processor_cannot_be_executed_and_a_closed_pipe_ends_the_command() {
    with_server(
        r#"cp /bin/true foreign; printf '\1\1' | dd of=foreign bs=1 seek=18 conv=notrunc
        exits 126 hamok lock l -- ./foreign; PATH=$PWD:$PATH exits 126 hamok lock l -- foreign
        hamok lock l -- yes | head -n 1; [ ${PIPESTATUS[0]} = 141 ]"#,
    );
}

#[test]
fn a_process_that_proc_hides_is_not_reported_as_ended() {
    let hidden = "mount -t proc -o hidepid=2,gid=65533 none /proc";
    if !can(&format!("unshare --mount sh -c '{hidden}' && setpriv --reuid 65534 true")) {
        return;
    }
    let commands = r#"
        cat >restricted <<'END'
            HIDDEN; exec setpriv --bounding-set -kill,-sys_ptrace --inh-caps -kill,-sys_ptrace "$@"
END
        lock='unshare --mount sh restricted hamok lock l --'
        other='setpriv --reuid 65534 sleep 60'
        $lock sh -c "$other & sleep 0.5; [ -e /proc/\$! ] || echo \$! >job" 2>errors
        kill $(<job); grep "cannot end.*process $(<job)" errors

        rm job; $lock sh -c "echo \$\$ >job; exec $other" 2>errors &
        await test -s job; kill -STOP ${PIDS[1]}; exits 8 wait $!
        kill $(<job); grep 'still run' errors"#;
    with_server(&commands.replace("HIDDEN", hidden));
}
