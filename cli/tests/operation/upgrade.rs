//! An operator sees which restart is the last one of an upgrade, and which server is too old.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::thread;

use hamok::operating::ProblemKind;
use hamok::{Config, Failure};

use crate::log::Log;
use crate::support::*;

#[test]
fn each_server_shows_its_release_and_logs_the_switch_of_its_group() {
    let latest = format!("latest={}", Config::LATEST_VERSION);
    let commands = r#"
        release=$(hamok --version | cut -d ' ' -f 2)
        SEEDS=127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
        for n in 1 2 3; do start $n --newest-version $latest; done; healthy 1 3
        head -n 1 1.log | grep "release=\"$release\" newest_version=$latest data=\"$PWD/data/1\""

        for n in 1 2; do stop $n; start $n --schema-version 3; healthy $n 3; done
        hamok status 127.0.0.1:7401 >shown
        grep "^format version  $latest" shown; grep -E "^127.0.0.1:7402 .* $release +$latest$" shown
        hamok status 127.0.0.1:7403 --json | grep "\"newest_version\":$latest,\"release\":\"$release\""
        until curl -fsS 127.0.0.1:8401/metrics >metrics && grep "^hamok_format_version $latest" metrics; do sleep 0.2; done
        grep "^hamok_newest_format_version $latest" metrics; grep "^hamok_build_info{release=\"$release\"} 1" metrics

        exits 1 grep switched 1.log 2.log 3.log
        stop 3; start 3 --schema-version 3
        for n in 1 2 3; do logged $n "switched its version.*schema_version=3"; done

        SEEDS=127.0.0.1:7404; start 4; healthy 4 1; hamok set 127.0.0.1:7504 m k 1
        exits 1 grep switched 4.log"#;
    passes("bash", &[&latest, commands].concat());
}

#[test]
fn the_plan_to_remove_a_member_names_the_format_version_that_it_holds_back() -> Result {
    let (root, seeds) = (TempDir::new()?, addresses::<3>());
    let next = Config::LATEST_VERSION + 1;
    let mut nodes = Vec::new();
    for (address, newest) in seeds.iter().zip([next, next, Config::LATEST_VERSION]) {
        let builder = server(address, &seeds).configure(move |it| it.newest_version = newest);
        nodes.push(builder.blocking_start()?);
    }
    let [first, _, last] = &seeds;
    hamok(&root, &format!("status {first} --wait 60")).ends(0, "");

    let plan = hamok(&root, &format!("members {first} remove {last}"));
    plan.ends(5, &format!("switches to format version {next}"));
    Ok(())
}

#[test]
fn a_server_beside_an_old_release_logs_and_reports_the_remedy() -> Result {
    // The reply of the server 7 of release 0.1.2, as the tests of that release pin it.
    const REPLY: &[u8] = b"hamok\x01\x00\x07\x01a\x01\x01\x07\x01a\x03\x01\x01\x02\x01\x01\x03\x04\x00\x01\x01\x05\x00\x01\
        \x01\x60\x01\x07\x01\x01a\x01\x07\x00\x01\x01r\x00\x01\x09\x01";
    const REMEDY: &str =
        "upgrade the group to 0.1.6 first, or stop all servers and upgrade them together";

    let seeds = addresses::<2>();
    let [new, old] = &seeds;
    let listener = TcpListener::bind(old)?;
    thread::spawn(move || {
        let frame = [&(REPLY.len() as u32).to_be_bytes(), REPLY].concat();
        for mut stream in listener.incoming().take(1_000).flatten() {
            if stream.write_all(&frame).is_ok() {
                drop(stream.read_to_end(&mut Vec::new()));
            }
        }
    });

    let node = server(new, &seeds).blocking_start()?;
    let Err(Failure::Problem(problem)) = block_on(node.ready()) else { panic!("no problem") };
    assert_eq!(problem.kind(), ProblemKind::WrongVersion);
    let text = problem.to_string();
    assert!(text.contains(old) && text.ends_with(REMEDY), "{text}");
    wait_until(|| Log::of_this_thread().text().contains(REMEDY));
    Ok(())
}
