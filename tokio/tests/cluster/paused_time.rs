//! A node follows the clock of a test that pauses the time.

use hamok_tokio::{Map, Node};
use tokio::time::{Instant, pause, sleep, timeout};

use crate::support::{Places, SECOND, alone};

async fn follows_the_clock(node: Node) {
    let codes = Map::<u64, u64>::new("codes").expires_after(node.ticks(60 * SECOND));
    let begun = Instant::now();
    for key in 0..20 {
        timeout(SECOND, node.call(codes.set(key, 1))).await.expect("in time").expect("it runs");
    }
    assert!(begun.elapsed() < SECOND / 5, "a write takes no time");
    sleep(58 * SECOND).await;
    assert_eq!(node.read(|view| view.map(&codes).len()), 20);
    sleep(4 * SECOND).await;
    assert_eq!(node.read(|view| view.map(&codes).len()), 0);
    node.shutdown().await.expect("it runs");
}

#[tokio::test(start_paused = true)]
async fn in_memory() {
    follows_the_clock(alone(|it| it).await).await;
}

#[tokio::test(start_paused = true)]
async fn with_a_data_folder() {
    let places = Places::new(1);
    follows_the_clock(alone(|it| it.data_dir(places.folder_of(0))).await).await;
}

#[tokio::test]
async fn if_the_time_is_paused_after_the_start() {
    let node = alone(|it| it).await;
    pause();
    follows_the_clock(node).await;
}

#[tokio::test(start_paused = true)]
async fn if_the_start_blocks_the_runtime() {
    let node = Node::builder("127.0.0.1:0").in_memory().blocking_start().expect("it starts");
    sleep(SECOND).await;
    follows_the_clock(node).await;
}

#[tokio::test(start_paused = true)]
async fn no_time_passes_while_the_disk_reports() {
    let places = Places::new(1);
    let node = alone(|it| it.data_dir(places.folder_of(0))).await;
    let begun = Instant::now();
    for key in 0..2000 {
        node.call(Map::<u64, u64>::new("codes").set(key, 1)).await.expect("it runs");
    }
    assert_eq!(Instant::now(), begun);
}
