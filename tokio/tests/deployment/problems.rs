//! Servers that cannot become ready report why.

use hamok_tokio::hamok::{Config, change_members, join};
use hamok_tokio::{MemberChange, ProblemKind};

use crate::support::*;

#[tokio::test]
async fn a_removed_server_reports_it_at_each_start() {
    let (seeds, folders, mut nodes) = three_with_disks().await;
    let removal = change_members([MemberChange::Remove(nodes[2].status().identity.peer.id)]);
    stop(&nodes[2]).await;
    within("it is removed", nodes[0].retry(removal)).await.expect("two voters are left");
    for _ in 0..2 {
        stop(&nodes[2]).await;
        nodes[2] = start(server(&seeds[2], &seeds).data_dir(folders[2].path())).await;
        let failure = within("`ready` fails", nodes[2].ready()).await.expect_err("it is removed");
        assert!(failure.to_string().contains("`join(true)`"), "{failure}");
        report(&nodes[2], ProblemKind::Removed).await;
    }
    within("it joins", async { while nodes[2].call(join(true)).await.is_err() {} }).await;
    ready(&nodes[2]).await;
    assert_eq!(nodes[2].status().problem, None);
}

#[tokio::test]
async fn a_group_that_has_lost_most_disks_reports_how_to_recover() {
    let (seeds, folders, nodes) = three_with_disks().await;
    let lost = nodes[0].status().group.expect("it is ready");
    for node in nodes {
        kill(node).await;
    }
    let survivor = || server(&seeds[2], &seeds).data_dir(folders[2].path());
    let nodes = start_all([server(&seeds[0], &seeds), server(&seeds[1], &seeds), survivor()]).await;
    for node in &nodes {
        let text = refusal(node, ProblemKind::MajorityLost).await;
        assert!(text.contains(&seeds[2]) && text.contains(&format!("{:x}", lost.get())), "{text}");
    }

    stop(&nodes[2]).await;
    let recovered = start_ready(survivor().recover(lost)).await;
    for node in &nodes[..2] {
        wait_until("it has the data", || keys(node) == 1 && voters(node) == 3).await;
    }
    stop(&recovered).await;
    assert_eq!(voters(&start_ready(survivor().recover(lost)).await), 3, "it recovers only once");
}

#[tokio::test]
async fn the_last_server_without_a_disk_keeps_its_data_and_reports_the_loss() {
    let seeds = addresses::<3>();
    let mut nodes = group(seeds.iter().map(|seed| server(seed, &seeds))).await;
    for node in nodes.split_off(1) {
        kill(node).await;
    }
    wait_until("there is no leader", || nodes[0].status().leader.is_none()).await;
    nodes.push(start(server(&address(), &seeds)).await);
    for node in &nodes {
        assert!(refusal(node, ProblemKind::MajorityLost).await.contains("export"));
    }
    assert_eq!((keys(&nodes[0]), voters(&nodes[0])), (1, 3));
}

#[tokio::test]
async fn a_state_that_exceeds_the_limit_of_snapshots_is_reported() {
    let limit = |config: &mut Config| {
        (config.max_log_entries, config.trailing_log_bytes, config.max_snapshot_bytes) =
            (10, 0, 20);
    };
    let seeds = [address()];
    let first = start_ready(server(&seeds[0], &[]).configure(limit)).await;
    for key in 0..50 {
        write(&first, key).await;
    }
    assert!(is_logged("no server can join"));
    let second = start(server(&address(), &seeds).configure(limit)).await;
    let text = refusal(&second, ProblemKind::SnapshotTooLarge).await;
    assert!(text.contains("`max_snapshot_bytes` is 20"), "{text}");
}
