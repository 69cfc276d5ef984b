//! In a pseudo-terminal with an interactive shell: `lock`, and progress.

use crate::support::*;

/// `enter` types a line after it has cleared the screen. `keys` types anything, and `sees` waits for a pattern.
const SETUP: &str = r#"
    mkfifo keyboard; exec 7<>keyboard
    TERM=xterm PS1= SHELL=sh env --default-signal script -qfec 'bash --norc --noediting -i' /dev/null <&7 >>screen &
    keys() { printf "$1" >&7; }
    enter() { : >screen; printf '%s\n' "$1" >&7; }
    sees() { await grep -qae "$1" screen; }
    ends() { enter 'echo "code $?."'; sees "code $1\."; }
    ASK='echo Ask""ing; read x; echo got$x'
    enter "L='hamok lock l --'; ASK='$ASK'"; ends 0
    "#;

#[track_caller]
fn in_terminal(commands: &str) {
    if can("script -qec true /dev/null") {
        with_server(&[SETUP, commands].concat());
    }
}

#[test]
fn a_password_prompt_works_under_the_lock() {
    in_terminal(
        r#"echo 'hamok lock l -- "$@"; true' >script
        for line in '$L @' '$L timeout 60 @' 'sh script @' '$L @ | cat' 'echo "$($L @)"' '$L @ </dev/tty 2>&1 | cat'; do
            enter "${line/@/openssl passwd -1 -salt a}"
            sees Password:; sleep 0.2; keys 'secret\n'; sees '[$]1[$]a[$]'; ends 0
        done

        for line in 'sh script timeout 60 sh -c "$ASK"' '$L timeout 60 sh -c "$ASK" | cat'; do
            enter "$line"; sees Asking; keys '1\n'; sees got1
        done
        enter '$L ./missing'; sees 'cannot run'; ends 127"#,
    );
}

#[test]
fn ctrl_c_reaches_the_command_once_and_ends_the_loop_of_its_caller() {
    in_terminal(
        r#"echo 'for n in 1 2; do hamok lock l -- sh -c "$1"; done; echo >continued' >loop
        for line in 'bash loop "$ASK"' 'bash loop "$ASK" >>screen </dev/tty' 'bash loop "$ASK" | cat'; do
            enter "$line"; sees Asking; keys '\003'
            hamok lock l -- true; ends 130; [ ! -e continued ]
        done

        echo 'trap "echo >>count" INT; echo Waiting; until [ -e done ]; do sleep 0.05; done; exit 9' >counter
        echo 'hamok lock l -- sh counter' >script
        for line in '$L sh counter' 'bash script' '$L sh counter </dev/null'; do
            enter "$line"; sees Waiting; keys '\003'
            await test -s count; sleep 0.3; touch done; ends 9
            prints 1 wc -l <count; rm count done
        done"#,
    );
}

#[test]
fn ctrl_z_suspends_nothing_and_a_pager_keeps_the_terminal() {
    in_terminal(
        r#"echo 'hamok lock l -- sh -c "$1"; read y; echo then$y' >script
        for line in '$L sh -c "$ASK"' '$L sh -c "$ASK" | cat' 'sh script "$ASK"'; do
            enter "$line"; sees Asking; keys '\032'; sleep 0.1; keys '1\n'; sees got1
            exits 1 grep Stopped screen
        done
        keys '2\n'; sees then2

        echo 'read line; exec </dev/tty; stty -echo; echo Paging; read x; stty echo; echo >done; echo got$x' >pager
        enter '$L sh -c "echo line; until [ -e done ]; do sleep 0.05; done" | sh pager'
        sees Paging; keys '\032'; sleep 0.1; keys '3\n'; sees got3; ends 0

        enter '$L sh -c "$ASK" &'; sees Asking
        enter fg; sees 'ASK'; keys '4\n'; sees got4"#,
    );
}

#[test]
fn long_subcommands_show_progress_only_on_a_terminal() {
    in_terminal(
        r#"echo '{"collection":"m","key":1,"value":2}' >lines
        enter 'stty cols 80; hamok import lines'; sees 'Importing "m"'; ends 0
        enter 'hamok backup $HAMOK_ADDRESS copy'; sees 'Saving [0-9]'; ends 0
        enter 'hamok dump copy >dumped'; sees Writing; ends 0
        enter 'hamok restore copy new'; sees Reading; ends 0

        { hamok import lines; hamok backup $HAMOK_ADDRESS other; hamok dump copy; hamok restore copy next; } &>printed
        exits 1 grep -E 'Importing|Reading|Writing|Saving [0-9]' printed"#,
    );
}
