//! Prefixes, conditions, expiry, counters, events and jobs on the command line.

use hamok::{Cbor, Jobs, Map, Ticks};
use serde::{Deserialize, Serialize};

use crate::entries::start;
use crate::support::*;

#[test]
fn a_prefix_selects_strings_of_every_length() -> Result {
    const PATHS: Map<String, u8, Cbor> = Map::new("m");
    let (root, node, at) = start()?;
    let mut keys = vec![String::new(), "/ä".into(), "2026-01".into()];
    for len in (0..30).chain([251, 252, 70_000]) {
        keys.push(format!("/ä/{}z", "x".repeat(len)));
        keys.push(format!("/b/{}", "x".repeat(len)));
    }
    node.blocking_retry(PATHS.set_all(keys.iter().map(|key| (key, 0))))?;
    keys.sort();

    for prefix in ["", "/ä", "/ä/", "2026", "none", &format!("/b/{}", "x".repeat(25))] {
        let mut expected = String::new();
        for key in keys.iter().filter(|key| key.starts_with(prefix)) {
            expected += &format!("{}\n", json!({ "key": key, "value": 0 }));
        }
        let listed = hamok(&root, &format!("get {at} m --prefix={prefix}")).ends(0, "");
        assert!(listed.output == expected, "{prefix}");
        let counted = hamok(&root, &format!("count {at} m --prefix={prefix}"));
        assert_eq!(counted.json(), expected.lines().count());
    }
    Ok(())
}

#[test]
fn a_prefix_with_more_keys_than_fit_into_a_command_is_deleted() -> Result {
    const PATHS: Map<String, u8, Cbor> = Map::new("m");
    let (root, node, at) = start()?;
    for folder in ["a/1", "a/2", "b"] {
        let entries = (0..1500).map(|number| (format!("/{folder}/{number:0400}"), 0));
        node.blocking_retry(PATHS.set_all(entries))?;
    }

    hamok(&root, &format!("delete {at} m --prefix /a/")).ends(5, "Delete 3000 ");
    hamok(&root, &format!("delete {at} m --prefix= --yes")).ends(2, "is empty");
    hamok(&root, &format!("delete {at} m --yes")).ends(2, "required");
    assert_eq!(hamok(&root, &format!("delete {at} m --prefix /a/ --yes")).json(), 3000);
    assert_eq!(hamok(&root, &format!("count {at} m --prefix /b/")).json(), 1500);
    assert_eq!(node.blocking_retry(PATHS.read_len())?, 1500);
    Ok(())
}

#[test]
fn streams_print_only_what_was_selected() {
    with_server(
        r#"hamok watch m --prefix /app/ >changes &
        hamok subscribe chat new >events 2>one &
        hamok subscribe chat >all 2>other &
        await grep contents changes; await grep Subscribed one; await grep Subscribed other

        for key in /{other,app}/{short,with-more-than-24-bytes}; do hamok set m $key 1; done
        await grep /app/with changes; prints 2 grep -c insert changes

        for event in old news new; do hamok publish chat $event '[1]'; done
        await grep '"new"' events; prints '{"event":"new","payload":[1]}' cat events
        await grep '"new"' all; prints 3 grep -c payload all
        exits 5 hamok publish m new 1"#,
    );
}

#[test]
fn a_failed_condition_or_addition_changes_nothing() {
    with_server(
        r#"exits 5 hamok set m k 1 --if-value null
        hamok set m k $'a "b"\n\tc' --if-absent
        exits 5 hamok set m k 2 --if-absent
        exits 5 hamok set m k 2 --if-value 1
        exits 5 hamok delete m k --if-value 1
        exits 2 hamok delete m k other --if-value 1
        exits 5 hamok add m k
        prints $'a "b"\n\tc' hamok get m k --raw
        prints 1 hamok delete m k --if-value "$(hamok get m k)"

        prints 1 hamok add m n
        exits 5 hamok add m n 9223372036854775807
        prints -2 hamok add m n -3
        for n in 1 2 3 4 5; do hamok set m n $n --if-value -2 >>winners & all+=($!); done
        wait ${all[@]} || true; prints Stored. cat winners
        prints '{"deleted":1}' hamok delete m n missing --json
        prints 0 hamok delete m n"#,
    );
}

#[test]
fn values_of_rust_are_compared_as_they_are_printed() -> Result {
    #[derive(Serialize, Deserialize)]
    struct Player {
        speed: f32,
        level: f64,
    }
    let (root, node, at) = start()?;
    let player = Player { speed: 0.1, level: 2.0 };
    node.blocking_retry(Map::<String, Player, Cbor>::new("m").set("ada", player))?;
    node.blocking_retry(Map::<String, f64, Cbor>::new("m").set("float", 2.0))?;

    let printed = hamok(&root, &format!("get {at} m ada")).json();
    hamok(&root, &format!("set {at} m ada 1 --if-value {printed}")).ends(0, "Stored");
    hamok(&root, &format!("add {at} m float")).ends(5, "nothing has changed");
    Ok(())
}

#[test]
fn entries_expire() {
    with_server(
        r#"hamok set m k 1 --ttl 1d --if-absent
        hamok set m k 2 --if-value 1; hamok add m k
        prints 86400 hamok ttl m k
        hamok expire m k never; prints never hamok ttl m k
        hamok set m k 4 --if-value 3 --ttl 90000; prints '{"seconds":90000}' hamok ttl m k --json
        for time in 0 soon 18446744073709551615; do exits 2 hamok expire m k $time; done

        hamok expire m k 1ms; await exits 7 hamok get m k
        hamok set m k 1 --ttl 200ms; await exits 7 hamok get m k
        exits 7 hamok expire m k 1; exits 7 hamok ttl m k"#,
    );
}

#[test]
fn failed_jobs_of_the_default_codec_are_listed_and_retried() -> Result {
    const MAILS: Jobs<String> = Jobs::new("mails").with_max_attempts(1);
    let (root, node, at) = start()?;
    let mut ids = Vec::new();
    for name in ["ada", "bob", "eve", "joe"] {
        ids.push(json!(node.blocking_retry(MAILS.push(name))?));
    }
    let claim = node.blocking_retry(MAILS.claim(3, Ticks::new(100_000)))?;
    for job in node.read(|view| view.jobs(&MAILS).claimed(claim).collect::<Vec<_>>()) {
        node.blocking_retry(MAILS.retry(job.receipt, Ticks::ZERO, "no route"))?;
    }

    assert_eq!(hamok(&root, &format!("jobs {at} mails")).output.lines().count(), 4);
    hamok(&root, &format!("retry {at} mails {} {}", ids[0], ids[3])).ends(7, "no failed job");
    assert_eq!(hamok(&root, &format!("retry {at} mails {} {}", ids[0], ids[1])).json(), 2);
    assert_eq!(
        hamok(&root, &format!("jobs {at} mails --failed")).json(),
        json!({ "id": ids[2], "state": "failed", "attempts": 1, "reason": "no route", "value": "eve" })
    );
    assert_eq!(hamok(&root, &format!("retry {at} mails --all")).json(), 1);
    wait_until(|| node.read(|view| view.jobs(&MAILS).counts().ready) == 4);
    assert_eq!(hamok(&root, &format!("jobs {at} none")).ends(0, "").output, "");
    Ok(())
}

#[test]
fn a_prefix_that_selects_arrays_only_reports_strings() {
    with_server(
        r#"for key in '["a",1]' ab '[1,"cart"]' 10x; do hamok set m $key 0; done
        prints '{"key":["a",1],"value":0}' hamok get m --prefix a 2>notes
        grep -e '1 in all; --string' notes
        prints 2 hamok count m --prefix a --string

        prints 1 hamok delete m --prefix 1 --yes
        prints 0 hamok delete m --prefix 1 --yes 2>notes; grep -e --string notes
        prints 1 hamok delete m --prefix 1 --yes --string"#,
    );
}
