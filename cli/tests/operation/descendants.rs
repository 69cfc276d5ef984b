//! What `lock` does with the processes that its command leaves, and what it reports.

use crate::support::*;

#[test]
fn a_step_ends_before_the_lock_passes_on_and_a_filter_has_its_second() {
    with_server(
        r#"cat >job <<'END'
            exec 5>alive; flock 5
            timeout 60 sh -c "trap '' TERM; touch started; sleep 60" &
            exec 5>&- > >(sleep 0.3; cat >filtered)
            until [ -e started ]; do sleep 0.05; done
            echo last; exit 3
END
        hamok lock l -- bash job 2>errors &
        await test -e started; hamok lock l -- flock -n alive true
        exits 3 wait $!; prints last cat filtered
        grep 'ended what.*"timeout"' errors; exits 1 grep bash errors
        prints '' hamok lock l -- true 2>errors; [ ! -s errors ]

        # The shell passes its own child on to `lock`.
        bash -c 'sleep 60 & echo $! >stranger; exec hamok lock l -- true'
        kill $(<stranger)"#,
    );
}

#[test]
fn a_release_that_the_group_has_not_confirmed_is_reported() {
    with_server(
        r#"server=${PIDS[1]}
        hamok lock l -- kill -STOP $server 2>errors; kill -CONT $server
        grep 'has not confirmed the release' errors"#,
    );
}

#[test]
fn an_adopted_step_ends_if_lock_is_killed() {
    with_server(
        r#"hamok lock l -- sh -c '(exec 5>alive; flock 5; timeout 60 sleep 60 &); sleep 0.5; touch started; sleep 60' &
        await test -e started; kill -9 $!; flock -w 30 alive true"#,
    );
}

#[test]
fn a_daemon_is_reported_or_ended_or_awaited() {
    with_server(
        r#"echo 'exec 5>alive; flock 5; setsid sh -c "echo \$\$ >daemon; $1" &' >job
        hamok lock l -- sh job 'exec sleep 60' 2>errors
        await test -s daemon; grep "a daemon continues.*process $(<daemon)" errors
        exits 1 flock -n alive true; kill $(<daemon)

        hamok lock l --daemons end -- sh job 'exec sleep 60'; flock -n alive true
        hamok lock l --daemons wait -- sh job 'sleep 1.5; touch finished'; [ -e finished ]"#,
    );
}

#[test]
fn a_process_of_another_account_is_not_reported_as_ended() {
    if !can("setpriv --bounding-set -kill setpriv --reuid 65534 true") {
        return;
    }
    with_server(
        r#"lock='setpriv --bounding-set -kill --inh-caps -kill hamok lock'
        other='setpriv --reuid 65534 sleep 60'
        $lock l -- sh -c "$other & echo \$! >job" 2>errors
        kill $(<job); grep "cannot end.*process $(<job)" errors; exits 1 grep ended errors

        rm job; $lock l -- sh -c "echo \$\$ >job; exec $other" 2>errors &
        await test -s job; kill -STOP ${PIDS[1]}; exits 8 wait $!
        kill $(<job); grep 'still run' errors; exits 1 grep ended errors"#,
    );
}

#[test]
fn a_script_distinguishes_a_held_lock_and_sees_its_holder() {
    with_server(
        r#"exits 7 hamok holder l
        hamok lock l --wait 1ms -- sh -c 'echo $PPID >process; hamok holder l >shown; hamok holder l --json >json'
        prints "hamok lock, process $(<process) on $(uname -n)" cat shown; grep '"waiting":0' json

        try='hamok lock l --wait 0 -E 75'
        exits 75 $try -- $try --json -- true >json; grep '"code":75' json
        $try -- hamok lock l --wait 100ms -E 0 -- false
        HAMOK_TOKEN=the-token-of-last-year exits 5 $try -- true
        hamok set m k 1; exits 5 hamok holder m"#,
    );
}

/// macOS has neither the file with the ignored signals nor the tree of processes.
#[test]
fn nohup_and_the_group_work_without_proc() {
    if !can("unshare --map-root-user --mount mount -t tmpfs none /proc") {
        return;
    }
    with_server(
        r#"cat >hidden <<'END'
            mount -t tmpfs none /proc; mkdir /proc/self; ln -s "$(command -v hamok)" /proc/self/exe
            exec "$@"
END
        without='unshare --map-root-user --mount sh hidden'
        prints alive $without nohup hamok lock l -- sh -c 'kill -HUP $PPID $$; echo alive'
        exits 9 $without hamok lock l -- sh -c 'trap "exit 9" HUP; kill -HUP $PPID; while :; do sleep 0.1; done'

        $without hamok lock l -- sh -c 'exec 5>alive; flock 5; sleep 60 & (sleep 0.3; touch late) &' 2>errors
        flock -n alive test -e late; grep 'ended what.*group' errors"#,
    );
}
