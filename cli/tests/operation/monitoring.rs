//! Warnings, metrics, alert rules and the dashboard.

use std::fs;
use std::process::Command;
use std::time::Duration;

use tokio::time::sleep;

use crate::log::Log;
use crate::support::*;

fn warnings(text: &str) -> usize {
    Log::of_this_thread()
        .text()
        .lines()
        .filter(|it| it.contains("WARN") && it.contains(text))
        .count()
}

#[tokio::test(start_paused = true)]
async fn a_node_is_quiet_until_its_state_approaches_the_limit() -> Result {
    let builder = server(&addresses::<1>()[0], &[]);
    let node = builder
        .configure(|it| (it.max_snapshot_bytes, it.max_log_bytes) = (10_000, 1000))
        .start()
        .await?;
    node.retry(SCORES.set("a".repeat(2000), 1)).await?;
    sleep(Duration::from_secs(300)).await;
    assert_eq!(warnings(""), 0);
    node.retry(SCORES.set("b".repeat(4000), 1)).await?;
    sleep(Duration::from_secs(150)).await;
    assert_eq!((warnings("the state approaches its limit"), warnings("")), (3, 3));
    Ok(())
}

#[test]
fn every_node_reports_an_empty_seat_and_a_lost_majority() -> Result {
    let seeds = addresses::<4>();
    // Servers without disks would give up the seat.
    let root = TempDir::new()?;
    let mut nodes = Vec::new();
    for address in &seeds {
        nodes.push(
            server(address, &seeds)
                .data_dir(root.path().join(address))
                .tick(Duration::from_millis(20))
                .blocking_start()?,
        );
    }
    nodes.iter().try_for_each(|node| block_on(node.ready()))?;
    stop(&nodes[3]);
    for address in &seeds[..3] {
        wait_until(|| warnings(&format!("`hamok members {address} remove")) > 0);
    }
    assert_eq!(warnings(&format!("the seat of {} (for ", seeds[3])), warnings("the seat of"));
    stop(&nodes[2]);
    for address in &seeds[..2] {
        wait_until(|| {
            warnings(&format!("`hamok recover` or `hamok restore`; see `hamok status {address}`"))
                > 0
        });
    }
    assert!(
        warnings(&format!("2 of 4 voters answer, and 3 are needed; missing: {} (for ", seeds[2]))
            >= 2
    );
    Ok(())
}

#[test]
fn a_full_and_a_hung_disk_are_reported() {
    // Opening a pipe without a reader blocks the first write.
    let commands = "
        mkdir data; mount -t tmpfs -o size=10m none data; head -c 9500K /dev/zero >data/other
        mkdir data/1; mkfifo data/1/log.new
        SEEDS=127.0.0.1:7401; start 1
        logged 1 'WARN.*the disk is nearly full'; logged 1 'WARN.*the disk is slow'
        curl -fsS 127.0.0.1:8401/live; exits 22 curl -fsS 127.0.0.1:8401/ready
        curl -fsS 127.0.0.1:8401/metrics | grep '^hamok_disk_wait_seconds [1-9]'";
    if let Some(ran) = script("unshare --mount bash", commands) {
        ran.ends(0, "");
    }
}

#[test]
fn a_server_that_loads_its_data_is_live_but_not_ready() {
    // Opening a pipe without a writer blocks the first read.
    let commands = "
        mkdir -p data/1; mkfifo data/1/id; SEEDS=127.0.0.1:7401; start 1
        curl -fsS -m 20 --retry 20 --retry-max-time 20 --retry-connrefused 127.0.0.1:8401/live
        exits 22 curl -fsS 127.0.0.1:8401/ready
        exits 1 grep leader 1.log";
    passes("bash", commands);
}

#[test]
fn alerts_the_dashboard_and_the_chapter_use_the_metrics_of_a_server() -> Result {
    if !can("promtool --version") {
        return Ok(());
    }
    let promtool = |line: &str| run(Command::new("promtool").args(line.split(' ')));
    promtool("check rules deploy/alerts.yml").ends(0, "8 rules");
    promtool("test rules tests/operation/alerts.yml").ends(0, "SUCCESS");

    let dashboard: Value = serde_json::from_slice(&fs::read("deploy/dashboard.json")?)?;
    let each = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let targets = each(&dashboard["panels"]).into_iter().flat_map(|panel| each(&panel["targets"]));
    let rules: Value = targets
        .zip(0..)
        .map(|(it, n)| json!({ "record": format!("r{n}"), "expr": it["expr"] }))
        .collect();
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, json!({ "groups": [{ "name": "dashboard", "rules": rules }] }).to_string())?;
    run(Command::new("promtool").args(["check", "rules"]).arg(file.path())).ends(0, "20 rules");

    let commands = r#"
        shows() { until curl -fsS 127.0.0.1:8401/metrics >metrics && grep -x "$1" metrics; do sleep 0.2; done; }
        fresh; curl -fsS 127.0.0.1:8401/ready
        shows 'hamok_has_leader 1'; shows 'hamok_spare_voters 1'; shows 'hamok_entries_total [1-9].*'
        stop 2 3
        shows 'hamok_has_leader 0'; shows 'hamok_members{state="missing"} 2'; shows 'hamok_disk_free_bytes .*'
        promtool check metrics <metrics; cat metrics"#;
    let Some(exported) = script("bash", commands).map(|it| it.ends(0, "").output) else {
        return Ok(());
    };
    let used = format!("{rules} {} {CHAPTER}", fs::read_to_string("deploy/alerts.yml")?);
    // The variables in the configuration of nginx are no metrics.
    let used = used.replace("$hamok_", "");
    for name in used.split(|it: char| !it.is_alphanumeric() && it != '_') {
        let is_metric = name.starts_with("hamok_") && name != "hamok_tokio";
        // `problems.rs` checks the metric that needs TLS.
        let is_metric = is_metric && !name.starts_with("hamok_certificate");
        assert!(!is_metric || exported.split(['\n', ' ', '{']).any(|it| it == name), "{name}");
    }
    for name in exported.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next())
    {
        assert!(CHAPTER.contains(name), "{name}");
    }
    Ok(())
}
