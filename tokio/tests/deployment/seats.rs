//! Servers that move, and servers that replace others.

use hamok_tokio::hamok::{Cluster, Event, Ticks, transfer_leadership};

use crate::support::*;

#[tokio::test]
async fn servers_without_disks_restart_at_new_addresses() {
    let mut current = addresses::<3>().to_vec();
    let mut nodes = group(current.iter().map(|seed| server(seed, &current))).await;
    for round in 1..=4 {
        let mut events = nodes[1].events();
        let ending = nodes.remove(0);
        if round % 2 == 0 {
            stop(&ending).await
        } else {
            kill(ending).await
        }
        current.remove(0);
        current.push(address());
        nodes.push(start_ready(server(&current[2], &current)).await);
        assert_eq!((keys(&nodes[2]), nodes[2].members().len(), voters(&nodes[2])), (round, 3, 3));
        write(&nodes[2], round).await;

        let newcomer = nodes[2].status().identity.peer;
        while let Some(event) = within("it votes", events.next()).await {
            let Ok(Event::MembersChanged { configuration }) = event else { continue };
            let counts = (configuration.old_voters().count(), configuration.new_voters().count());
            assert_eq!(counts, (3, 3), "one joint change: {configuration}");
            if configuration.is_voter(newcomer) {
                break;
            }
        }
    }
}

#[tokio::test]
async fn a_server_that_ends_after_its_successor_has_joined_leaves_no_dead_voter() {
    let seeds = addresses::<3>();
    let mut nodes = group(seeds.iter().map(|seed| server(seed, &seeds))).await;
    let successor = start_ready(server(&address(), &seeds)).await;
    kill(nodes.remove(0)).await;
    wait_until("three voters are left", || voters(&successor) == 3).await;
    kill(nodes.remove(0)).await;
    write(&successor, 1).await;
    assert_eq!(voters(&successor), 3);
}

#[tokio::test]
async fn a_stopped_server_with_a_disk_keeps_its_seat() {
    let (seeds, _folders, nodes) = three_with_disks().await;
    stop(&nodes[2]).await;
    assert_eq!(voters(&start_ready(server(&address(), &seeds)).await), 4);
}

#[tokio::test]
async fn a_moved_server_returns_although_a_new_one_has_replaced_it() {
    let (seeds, folders, nodes) = three_with_disks().await;
    stop(&nodes[2]).await;
    let empty = folder();
    let new = start_ready(server(&seeds[2], &seeds).data_dir(empty.path())).await;
    assert_eq!(voters(&new), 3);
    let moved = start_ready(server(&address(), &seeds).data_dir(folders[2].path())).await;
    assert_eq!(voters(&moved), 4);
    // From here on, the majority needs both.
    stop(&nodes[1]).await;
    write(&moved, 1).await;
    write(&new, 2).await;
}

#[tokio::test]
async fn a_moved_server_returns_although_another_group_has_its_address() {
    let (seeds, folders, nodes) = three_with_disks().await;
    stop(&nodes[2]).await;
    let stranger = start_ready(server(&seeds[2], &[])).await;
    wait_until("a member has reached it", || is_logged("belongs to another group")).await;
    let moved = start_ready(server(&address(), &seeds).data_dir(folders[2].path())).await;
    stop(&nodes[1]).await;
    write(&moved, 1).await;
    assert_eq!(stranger.status().counters.envelopes_received, 0);
}

/// With an entry that the next leader lacks, the transfer would end in a lost election.
#[test]
fn a_new_address_is_not_appended_while_leadership_is_transferred() {
    let mut cluster = Cluster::new(3).expect("a valid size");
    cluster.crash(2);
    let transfer = transfer_leadership(Some(2.into())).with_timeout(Ticks::new(1));
    cluster.call_on(1, transfer).expect_err("node 2 is down");
    // It announces its address once per election timeout.
    let moved = cluster.restart_with_config(3, |config| {
        (config.metadata, config.election_timeout) = (b"new"[..].into(), Ticks::new(4));
    });
    moved.expect("a valid configuration");
    assert!(cluster.node(1).status().transferring_to.is_some());
    let is_published = |cluster: &Cluster| {
        cluster.node(1).status().configuration.members().any(|(_, it)| !it.metadata.is_empty())
    };
    while cluster.node(1).status().transferring_to.is_some() {
        assert!(!is_published(&cluster));
        cluster.advance(Ticks::new(1));
    }
    cluster.advance(Ticks::new(20));
    assert!(is_published(&cluster));
}
