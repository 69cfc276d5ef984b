//! The log, `status`, its exit code, the metrics, the alerts and the chapter have the same problems.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use hamok::operating::{Problem, ProblemKind, Severity};
use hamok_tokio::admin::{Finding, GroupStatus};

use crate::log::Log;
use crate::support::*;

/// `reported SERVER PROBLEM CODE` waits until the log and the metrics of a server have a problem, and until
/// `status` at the first server shows it and has this exit code.
const REPORTED: &str = r#"
    shown() { code=0; hamok status 127.0.0.1:7401 >status || code=$?; [ $code = $2 ] && grep " $1 " status; }
    exported() { curl -fsS 127.0.0.1:840$1/metrics | grep "^hamok_problem{problem=\"$2\",.* $3$"; }
    reported() {
        logged $1 "problem=\"$2\""
        until exported $1 $2 1 && shown $2 $3; do sleep 0.2; done
    }
"#;

#[track_caller]
fn scenario(shell: &str, commands: &str) {
    if let Some(ran) = script(shell, &[REPORTED, commands].concat()) {
        ran.ends(0, "");
    }
}

/// Runs `hamok status` with a server that replies with these bytes.
fn status_with(reply: &[u8], flags: &str) -> Result<Ran> {
    let listener = TcpListener::bind((host(), 0))?;
    let (line, root) = (format!("status {}{flags}", listener.local_addr()?), TempDir::new()?);
    let frame = [b"hamok\x81\0", reply].concat();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept()?;
        stream.write_all(&[&(frame.len() as u32).to_be_bytes(), &*frame].concat())?;
        stream.read_to_end(&mut Vec::new())
    });
    let ran = hamok(&root, &line);
    drop(server.join());
    Ok(ran)
}

fn healthy_status() -> Result<GroupStatus> {
    let node = server(&addresses::<1>()[0], &[]).blocking_start()?;
    block_on(node.ready())?;
    Ok(block_on(node.admin().status())?)
}

#[test]
fn the_command_and_the_chapter_have_each_problem() -> Result {
    let mut status = healthy_status()?;
    for kind in ProblemKind::ALL {
        let (name, severity) = (kind.name(), kind.severity().name());
        assert!(CHAPTER.contains(&format!("\n| `{name}` | {severity} |")), "{name}");
        status.problems = vec![Finding::new(&Problem::new(*kind, "do this"), Some("other:1"))];
        let reply = postcard::to_vec(&status)?;
        let code = if kind.severity() == Severity::Error { 3 } else { 0 };
        status_with(&reply, "")?.ends(code, name).ends(code, "other:1  do this");
        let expected = json!([{ "problem": name, "severity": severity, "server": "other:1", "text": "do this" }]);
        assert_eq!(status_with(&reply, " --json")?.ends(code, "").json()["problems"], expected);
    }
    Ok(())
}

#[test]
fn a_status_of_an_old_release_is_refused() -> Result {
    let mut status = healthy_status()?;
    status.releases.clear();
    let reply = postcard::to_vec(&status)?;
    let old = reply.strip_suffix(&[0]).ok_or("release 0.1.4 sends no list of releases")?;
    status_with(old, "")?.ends(5, "upgrade that server");
    Ok(())
}

#[test]
fn each_error_and_each_warning_causes_one_alert() -> Result {
    if !can("promtool --version") {
        return Ok(());
    }
    let (mut series, mut expected) = (Vec::new(), Vec::new());
    for kind in ProblemKind::ALL {
        let (name, severity) = (kind.name(), kind.severity().name());
        let labels = format!(r#"job="{name}",problem="{name}",severity="{severity}""#);
        series
            .push(json!({ "series": format!("hamok_problem{{{labels}}}"), "values": "0x15 1x15" }));
        if kind.severity() != Severity::Notice {
            expected.push(json!({ "labels": format!(r#"{{job="{name}"}}"#), "value": 1 }));
        }
    }
    let firing = |time: &str, samples: &[Value]| {
        let expr = r#"count by (job) (ALERTS{alertstate="firing"})"#;
        json!({ "expr": expr, "eval_time": time, "exp_samples": samples })
    };
    let checks = [firing("15m", &[]), firing("30m", &expected)];
    let tests = [json!({ "interval": "1m", "input_series": series, "promql_expr_test": checks })];
    let (file, rules) = (tempfile::NamedTempFile::new()?, fs::canonicalize("deploy/alerts.yml")?);
    fs::write(&file, json!({ "rule_files": [rules], "tests": tests }).to_string())?;
    run(Command::new("promtool").args(["test", "rules"]).arg(file.path())).ends(0, "SUCCESS");
    Ok(())
}

#[test]
fn all_advice_names_commands_that_exist() -> Result {
    fn collect(path: &Path, lines: &mut BTreeSet<String>) -> Result {
        if path.is_dir() {
            return fs::read_dir(path)?.try_for_each(|it| collect(&it?.path(), lines));
        }
        let text = fs::read_to_string(path)?.replace("\\\n", "").replace("//", "");
        for rest in text.split("`hamok ").skip(1) {
            let words = rest.split(['`', '|']).next().unwrap_or_default().split_whitespace();
            let words = words.map(|it| if ["BYTES", "SECONDS"].contains(&it) { "1" } else { it });
            lines.insert(words.collect::<Vec<_>>().join(" "));
        }
        Ok(())
    }
    let (mut lines, root) = (BTreeSet::new(), TempDir::new()?);
    for path in ["../src/interface", "../server/src", "../tokio/src", "src", "deploy", "../docs"] {
        collect(Path::new(path), &mut lines)?;
    }
    assert!(lines.contains("limit ADDRESS 1") && lines.len() > 10, "{lines:?}");
    // The arguments before `--help` must be valid.
    hamok(&root, "members ADDRESS evict --help").ends(2, "");
    for line in lines {
        // After `--`, the flag would be an argument of the user's program.
        let own = line.split(" -- ").next().unwrap_or_default();
        assert_eq!(hamok(&root, &format!("{own} --help")).code, Some(0), "{line}");
    }
    Ok(())
}

#[test]
fn the_full_disk_of_another_server_degrades_the_group() {
    scenario(
        "unshare --mount bash",
        "SEEDS=127.0.0.1:7401,127.0.0.1:7402
        mkdir -p data/2; mount -t tmpfs -o size=10m none data/2
        start 1; start 2; healthy 1 2
        head -c 9500K /dev/zero >data/2/other
        reported 2 disk_nearly_full 3; grep '127.0.0.1:7402  *the disk is nearly full' status
        exported 1 disk_nearly_full 0
        rm data/2/other; healthy 1 2",
    );
}

#[test]
fn a_removed_server_that_waits_degrades_the_group() {
    scenario(
        "bash",
        "fresh; stop 3
        until hamok members 127.0.0.1:7401 remove 127.0.0.1:7403 --yes; do healthy 1 2 && break; done
        start 3; reported 1 removed_server 3; grep 'the server at 127.0.0.1:7403 still runs' status
        stop 3; rm -r data/3; start 3; healthy 1 3",
    );
}

#[test]
fn certificates_are_reported_before_and_after_they_expire() {
    let issue = r#"
        : >index; printf '[ca]\ndefault_ca=a\n[a]\ndatabase=index\nrand_serial=yes\nunique_subject=no\n' >config
        printf 'new_certs_dir=.\ndefault_md=sha256\npolicy=p\ncopy_extensions=copy\n[p]\nCN=optional\n' >>config
        issue() {   # a certificate for server 2 that has been valid for a year, until this time
            openssl req -new -key tls/server.key -subj /CN=two -addext subjectAltName=IP:127.0.0.1 -out request
            openssl ca -batch -notext -config config -cert tls/servers.crt -keyfile tls/servers.key -in request \
                -startdate $(date -ud '-1 year' +%Y%m%d%H%M%SZ) -enddate $(date -ud "$1" +%Y%m%d%H%M%SZ) \
                -out own/server.crt
            kill -HUP ${PIDS[2]}
        }
        cp -r tls own; stop 2; start 2 $(tls own); healthy 1 3; exits 1 shown certificate_expiring 0
        issue '+20 days'; reported 2 certificate_expiring 0; grep '127.0.0.1:7402 .* expires in 19 days' status
        curl -fsS 127.0.0.1:8402/ready
        curl -fsS 127.0.0.1:8402/metrics | grep '^hamok_certificate_expiry_timestamp_seconds{certificate="server"}'

        # Its connections continue, so it must not be removed.
        issue '-1 hour'; logged 2 'problem="certificate_expired"'
        until shown member_missing 3 | grep 'a process answers at 127.0.0.1:7402.*expired'; do
            exits 1 grep remove status; sleep 0.2
        done
        exits 1 grep remove status"#;
    scenario("bash", &[commands_of("Certificates"), issue].concat());
}

/// Waits until the status of a server has a problem, and returns its text.
#[track_caller]
fn text_of(root: &TempDir, address: &str, kind: ProblemKind) -> String {
    let mut text = None;
    wait_until(|| {
        let status = hamok(root, &format!("status {address} --json")).json();
        let mut problems = status["problems"].as_array().into_iter().flatten();
        text = problems.find(|it| it["problem"] == kind.name()).map(|it| it["text"].to_string());
        text.is_some()
    });
    text.unwrap_or_default()
}

#[test]
fn a_restored_server_warns_of_the_servers_that_never_start() -> Result {
    let (root, seeds) = (TempDir::new()?, addresses::<3>());
    stop(&alone(&root.path().join("old"))?.0);
    hamok(&root, "backup old file").ends(0, "");
    hamok(&root, "restore file new").ends(0, "");
    let builder = server(&seeds[0], &seeds).data_dir(root.path().join("new"));
    let _node = builder.tick(Duration::from_millis(2)).blocking_start()?;
    let text = text_of(&root, &seeds[0], ProblemKind::TooFewServers);
    assert!(text.contains(&format!("start the servers at {}, {}", seeds[1], seeds[2])), "{text}");
    wait_until(|| Log::of_this_thread().text().contains("only 1 of 3 servers are members"));
    hamok(&root, &format!("status {} --wait 60", seeds[0])).ends(0, "healthy");
    Ok(())
}

#[test]
fn a_second_group_that_only_another_member_reaches_degrades_the_group() -> Result {
    let (root, [first, second, other]) = (TempDir::new()?, addresses());
    let _first = server(&first, &[]).blocking_start()?;
    let member =
        server(&second, std::slice::from_ref(&first)).data_dir(root.path()).blocking_start()?;
    block_on(member.ready())?;
    stop(&member);
    let _other = server(&other, &[]).blocking_start()?;
    let _second =
        server(&second, &[first.clone(), other]).data_dir(root.path()).blocking_start()?;
    text_of(&root, &first, ProblemKind::SecondGroup);
    wait_until(|| hamok(&root, &format!("status {first}")).code == Some(3));
    Ok(())
}

#[test]
fn a_state_that_no_new_server_accepts_degrades_the_group() -> Result {
    let (root, [address]) = (TempDir::new()?, addresses());
    let builder = server(&address, &[]).configure(|it| it.max_snapshot_bytes = 10_000);
    let node = builder.blocking_start()?;
    node.blocking_retry(hamok::operating::set_state_limit(Some(50_000)))?;
    text_of(&root, &address, ProblemKind::StateLimitTooHigh);
    node.blocking_retry(SCORES.set("a".repeat(20_000), 1))?;
    assert!(text_of(&root, &address, ProblemKind::StateTooLarge).contains("no server can join"));
    // Commands of release 0.1.1 only read this field.
    let status = hamok(&root, &format!("status {address} --json")).ends(3, "degraded").json();
    assert!(status["problem"].as_str().is_some_and(|it| it.contains("no server can join")));
    hamok(&root, &format!("collections {address} clear scores --yes")).ends(0, "");
    hamok(&root, &format!("status {address}")).ends(0, "healthy");
    Ok(())
}

#[test]
fn a_flood_is_reported_before_and_at_the_limit() {
    let names: Vec<&str> = ProblemKind::ALL.iter().map(|it| it.name()).collect();
    let commands = format!(
        "SEEDS=127.0.0.1:7401; start 1; healthy 1 1
        for name in {}; do until exported 1 $name 0; do sleep 0.2; done; done
        hamok limit 127.0.0.1:7401 100kB
        add() {{ hamok set 127.0.0.1:7501 history $1 $(printf x%0$1d); }}
        add 80000; reported 1 state_near_limit 0
        add 30000; exits 5 add 1; reported 1 state_full 3
        hamok status 127.0.0.1:7401 --only-members; exits 3 hamok status 127.0.0.1:7401 --only-members --voters 2
        curl -fsS 127.0.0.1:8401/ready",
        names.join(" ")
    );
    scenario("bash", &commands);
}
