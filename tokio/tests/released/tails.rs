//! Three folders of release 0.1.1 with different snapshots and conflicting entries open whole.
//!
//! The entries push texts to [`STEPS`]. All servers have the 60 committed texts of the first leader.
//!
//! | server | then has |
//! |---|---|
//! | 1 | 9 texts that it has appended as the first leader, without a majority |
//! | 2 | 2 committed texts of the second leader, and 3 that it has appended as that leader, without a majority |
//! | 3 | the 2 committed texts of the second leader |

use std::fs;

use hamok::Queue;
use hamok::codecs::Postcard;
use hamok::embedding::Stored;
use hamok_tokio::Node;
use tempfile::TempDir;

use crate::contents::Result;
use crate::data::{copy_folder, list, recorded};
use crate::in_time;
use crate::mixed_group::{Server, common_state};
use crate::ports::reserve_address;

const STEPS: Queue<String, Postcard> = Queue::new("steps");

#[test]
fn the_folders_have_different_snapshots_and_conflicting_entries() -> Result {
    let read = |number| -> Result<Stored> {
        let log = recorded("0.1.1/tails").join(format!("server-{number}/log"));
        Ok(Stored::decode(&fs::read(log)?)?)
    };
    let logs = [read(1)?, read(2)?, read(3)?];

    let snapshots = logs.each_ref().map(|log| log.snapshot().map(|head| head.last().index.get()));
    assert_eq!(snapshots, [Some(60), Some(72), Some(55)]);
    assert_eq!(logs.map(|log| log.last().to_string()), ["76@2", "76@4", "73@4"]);
    Ok(())
}

#[tokio::test]
async fn all_three_servers_keep_the_committed_entries() -> Result {
    // Either the second or the third server wins the election.
    in_time(open(&[1, 2, 3], &[with_tail(), committed()])).await
}

#[tokio::test]
async fn the_first_two_servers_commit_the_tail_of_the_second() -> Result {
    in_time(open(&[1, 2], &[with_tail()])).await
}

#[tokio::test]
async fn the_last_two_servers_commit_the_tail_of_the_second() -> Result {
    in_time(open(&[2, 3], &[with_tail()])).await
}

#[tokio::test]
async fn the_first_and_the_third_server_discard_both_tails() -> Result {
    in_time(open(&[1, 3], &[committed()])).await
}

/// Starts these servers, and makes a call. Then the missing server returns, and must get the same state.
async fn open(numbers: &[usize], possible: &[Vec<String>]) -> Result {
    let copies = TempDir::new()?;
    let addresses = [(); 3].map(|()| reserve_address());
    let start = async |number: usize| -> Result<Node> {
        let name = format!("server-{number}");
        let copy = copies.path().join(&name);
        copy_folder(&recorded("0.1.1/tails").join(name), &copy)?;
        Ok(Node::builder(&addresses[number - 1]).seeds(&addresses).data_dir(copy).start().await?)
    };

    let mut nodes = Vec::new();
    for &number in numbers {
        nodes.push(start(number).await?);
    }
    let mut steps = steps_of(&nodes[0]).await?;
    assert!(possible.contains(&steps), "{steps:?}");
    nodes[1].retry(STEPS.push("today")).await?;
    steps.push("today".to_owned());

    for number in (1..=3).filter(|number| !numbers.contains(number)) {
        nodes.push(start(number).await?);
    }
    for node in &nodes {
        assert_eq!(steps_of(node).await?, steps);
    }
    let mut servers = Vec::from_iter(nodes.into_iter().map(Server::Current));
    common_state(&mut servers).await.map(drop)
}

async fn steps_of(node: &Node) -> Result<Vec<String>> {
    node.ready().await?;
    node.retry(STEPS.read_len()).await?;
    Ok(node.read(|view| list(view.queue(&STEPS).iter())))
}

fn committed() -> Vec<String> {
    numbered("first leader", 60).chain(numbered("second leader", 2)).collect()
}

fn with_tail() -> Vec<String> {
    committed().into_iter().chain(numbered("tail of server 2", 3)).collect()
}

fn numbered(text: &str, count: u32) -> impl Iterator<Item = String> {
    (1..=count).map(move |number| format!("{text}, {number}"))
}
