//! How nodes find each other, restart and move.

use std::time::Duration;

use hamok_tokio::events::MapEvent;
use hamok_tokio::hamok::NotExecuted;
use hamok_tokio::hamok::operating::Role;
use hamok_tokio::{Failure, Map, Node, Queue};

use crate::support::{Places, leader_of, wait_until, within};

const SCORES: Map<String, u64> = Map::new("scores");
const JOBS: Queue<u64> = Queue::new("jobs");

#[tokio::test]
async fn three_nodes_form_a_group_and_a_fourth_joins() {
    let places = Places::new(4);
    let mut nodes = places.start(3).await;
    let mut changes = nodes[2].changes(&SCORES);
    assert_eq!(nodes[0].call(SCORES.insert("ada", 7)).await, Ok(None));
    assert_eq!(nodes[0].read(|view| view.map(&SCORES).get("ada")), Ok(Some(7)));
    let insert = MapEvent::Insert { key: "ada".into(), value: 7 };
    assert_eq!(within("the change arrives", changes.next()).await, Some(Ok(insert)));

    nodes.push(places.builder(3).start().await.expect("the node starts"));
    within("the fourth node is ready", nodes[3].ready()).await.expect("it runs");
    assert_eq!(nodes[3].read(|view| view.map(&SCORES).get("ada")), Ok(Some(7)));
    let mut members: Vec<_> =
        nodes[3].members().into_iter().filter_map(|member| member.address).collect();
    let mut expected = places.addresses.clone();
    members.sort();
    expected.sort();
    assert_eq!(members, expected);
}

#[tokio::test]
async fn a_leader_that_shuts_down_hands_over_and_one_that_leaves_is_removed() {
    let places = Places::new(3);
    let mut nodes = places.start(3).await;
    let leaving = nodes.remove(leader_of(&nodes).await);
    within("the leader leaves", leaving.leave()).await.expect("two voters are left");
    wait_until("two members are left", || nodes[0].members().len() == 2).await;
    wait_until("there is another leader", || nodes[0].status().leader.is_some()).await;

    let leader = nodes.remove(leader_of(&nodes).await);
    let mut changes = leader.changes(&SCORES);
    leader.shutdown().await.expect("it has not failed");
    assert_eq!(nodes[0].status().role, Role::Leader, "without an election timeout");
    let stopped = Err(Failure::NotExecuted(NotExecuted::Stopped));
    assert_eq!(leader.call(SCORES.set("ada", 7)).await, stopped);
    assert_eq!(changes.next().await, None);
}

#[tokio::test]
async fn all_nodes_restart_from_their_folders_and_one_at_a_new_address() {
    let mut places = Places::new(4);
    let nodes = places.start(3).await;
    for number in 0..50 {
        nodes[number % 3].retry(SCORES.set(number.to_string(), 7)).await.expect("set");
    }
    for node in &nodes {
        node.shutdown().await.expect("it has not failed");
    }
    drop(nodes);

    let id = std::fs::read_to_string(places.folder_of(1).join("id")).expect("it has an id");
    places.addresses.swap(1, 3);
    let nodes = places.start(3).await;
    for node in &nodes {
        assert_eq!(node.read(|view| view.map(&SCORES).len()), 50);
    }
    let moved = places.addresses[1].clone();
    wait_until("the others know the new address", || {
        let members = nodes[0].members();
        let member = members.iter().find(|member| member.id.get().to_string() == id.trim());
        member.is_some_and(|member| member.address.as_ref() == Some(&moved))
    })
    .await;

    // A new node at the former address is another member, although the id follows from the address.
    let fourth = places.builder(3).start().await.expect("the node starts");
    within("it is ready", fourth.ready()).await.expect("it runs");
    wait_until("there are four voters", || {
        nodes.iter().all(|node| node.status().configuration.voters().count() == 4)
    })
    .await;
}

#[tokio::test]
async fn a_node_without_a_disk_replaces_its_former_self() {
    let places = Places::new(3);
    let builder = |node: usize| {
        let builder = Node::builder(&places.addresses[node]).seeds(&places.addresses);
        builder.in_memory().tick(Duration::from_millis(20))
    };
    let mut nodes = Vec::new();
    for node in 0..3 {
        nodes.push(builder(node).start().await.expect("the node starts"));
    }
    within("the group exists", nodes[0].retry(SCORES.set("ada", 7))).await.expect("set");
    within("all are ready", nodes[2].ready()).await.expect("it runs");
    let former = nodes.pop().expect("there are three");
    former.shutdown().await.expect("it has not failed");

    nodes.push(builder(2).start().await.expect("the node starts again"));
    within("it has the data", nodes[2].ready()).await.expect("it runs");
    assert_eq!(nodes[2].read(|view| view.map(&SCORES).get("ada")), Ok(Some(7)));
    let configuration = nodes[2].status().configuration;
    assert_eq!((configuration.voters().count(), configuration.members().count()), (3, 3));
}

/// The ids of the seeds do not follow from the addresses that these nodes were given. So each node
/// changes its configuration while it starts, and calls are pending.
#[tokio::test]
async fn seeds_may_be_spelled_differently() {
    let places = Places::new(3);
    let mut nodes = Vec::new();
    let mut calls = Vec::new();
    for node in 0..3 {
        let seeds = places.addresses.iter().enumerate().map(|(position, address)| match position {
            _ if position == node => address.clone(),
            _ => address.replace("127.0.0.1", "localhost"),
        });
        let started = places.builder(node).seeds(seeds).start().await.expect("the node starts");
        for number in 0..20 {
            let node = started.clone();
            calls.push(tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(number * 5)).await;
                // The default timeout would end just when the group forms.
                let timeout = node.ticks(Duration::from_secs(20));
                node.call(JOBS.push(number).with_timeout(timeout)).await
            }));
        }
        nodes.push(started);
    }
    for node in &nodes {
        within("a node is ready", node.ready()).await.expect("it runs");
    }
    assert_eq!(nodes[0].members().len(), 3);

    for call in calls {
        within("a call ends", call).await.expect("it does not panic").expect("it is executed");
    }
    nodes[0].retry(hamok_tokio::hamok::sync()).await.expect("a leader replies");
    assert_eq!(nodes[0].read(|view| view.queue(&JOBS).len()), 60);
}

#[tokio::test]
async fn a_node_without_seeds_is_a_group_that_others_join() {
    let places = Places::new(2);
    let none: [String; 0] = [];
    let first = places.builder(0).seeds(none).start().await.expect("the node starts");
    within("it is ready", first.ready()).await.expect("it runs");
    let seeds = [&places.addresses[0]];
    let second = places.builder(1).seeds(seeds).start().await.expect("the node starts");
    within("it is ready", second.ready()).await.expect("it runs");
    assert_eq!(first.members().len(), 2);
}

#[tokio::test]
async fn a_node_that_has_left_joins_again_at_its_next_start() {
    let places = Places::new(3);
    let mut nodes = places.start(3).await;
    let leaving = nodes.pop().expect("there are three");
    within("the node leaves", leaving.leave()).await.expect("two voters are left");
    let returned = places.builder(2).start().await.expect("it starts");
    within("it is ready", returned.ready()).await.expect("it runs");
    assert_eq!(nodes[0].members().len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_restarts_at_the_same_address_at_once() {
    let places = Places::new(1);
    for _ in 0..100 {
        let node = Node::builder(&places.addresses[0]).in_memory().start().await;
        node.expect("the address is free").shutdown().await.expect("it has not failed");
    }
}

#[tokio::test]
async fn a_busy_node_without_a_disk_stops() {
    let node = Node::builder("127.0.0.1:0").in_memory().start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    let writers: Vec<_> = (0..10)
        .map(|key| {
            let node = node.clone();
            tokio::spawn(
                async move { while node.call(SCORES.set(key.to_string(), 7)).await.is_ok() {} },
            )
        })
        .collect();
    tokio::time::sleep(Duration::from_millis(50)).await;
    within("the node stops", node.shutdown()).await.expect("it has not failed");
    for writer in writers {
        within("the writer stops", writer).await.expect("it does not panic");
    }
}

#[tokio::test]
async fn each_start_has_another_seed_for_the_hash_of_keys_and_all_nodes_agree() {
    let (places, (sender, seeds)) = (Places::new(4), std::sync::mpsc::channel());
    let start = async |number| {
        let sender = sender.clone();
        let builder = places.builder(number).configure(move |config| {
            config.max_log_entries = 20;
            sender.send(config.seed).expect("the test waits");
        });
        builder.start().await.expect("it starts")
    };
    let mut nodes = vec![start(0).await, start(1).await, start(2).await];
    for number in 0..60 {
        nodes[0].retry(SCORES.set(number.to_string(), number)).await.expect("set");
        nodes[0].retry(SCORES.delete((number / 2).to_string())).await.expect("deleted");
    }
    // One node loads its own snapshot with a new seed, and one that of the leader.
    nodes[2].shutdown().await.expect("it has not failed");
    assert!(nodes[2].status().counters.snapshots_taken > 0);
    nodes[2] = start(2).await;
    nodes.push(start(3).await);
    let state = |node: &Node| {
        let status = node.status();
        (status.applied, status.digest)
    };
    wait_until("all agree", || nodes.iter().all(|node| state(node) == state(&nodes[0]))).await;
    for node in &nodes {
        let values = node.read(|view| view.map(&SCORES).values().flatten().collect::<Vec<_>>());
        assert_eq!(values, Vec::from_iter(30..60));
    }
    assert_eq!(seeds.try_iter().collect::<std::collections::BTreeSet<_>>().len(), 5);
}
