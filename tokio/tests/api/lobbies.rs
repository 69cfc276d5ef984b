//! What this crate adds to lobbies. The simulator tests their rules.

use std::time::{Duration, Instant};

use hamok_tokio::admin::Client;
use hamok_tokio::{Map, Node, RecoverError, StartError};
use tempfile::TempDir;
use tokio::time::sleep;

const COINS: Map<u32, ()> = Map::new("coins");

#[tokio::test]
async fn a_recovery_replaces_the_node() -> Result<(), Box<dyn std::error::Error>> {
    let folder = TempDir::new()?;
    let host = || Node::builder("127.0.0.1:0").host().data_dir(folder.path()).start();
    let former = host().await?;
    let invitation = former.invitation().ok_or("no lobby")?;
    let guest = Node::builder("127.0.0.1:0").join(invitation.clone()).in_memory().start().await?;
    guest.ready().await?;
    former.retry(COINS.set(7, ())).await?;
    drop(guest);

    let node = loop {
        match former.recover().await {
            Err(RecoverError::HasMajority) => sleep(Duration::from_millis(50)).await,
            result => break result?,
        }
    };
    // The former handle neither waits for the new node, nor stops it.
    assert_eq!(former.recover().await.err(), Some(RecoverError::Stopped));
    former.shutdown().await?;
    let begun = Instant::now();
    drop(former);
    assert!(begun.elapsed() < Duration::from_secs(3));
    assert_eq!(node.retry(COINS.set(7, ())).await?, Some(()));

    let operator = Client::new(&invitation.addresses()[0]).await?;
    assert_eq!(operator.status().await?.cluster, invitation.name());
    drop(operator.backup().await?);
    drop(node.admin().backup().await?);
    node.shutdown().await?;
    assert!(matches!(host().await, Err(StartError::OtherLobby { .. })));
    Ok(())
}
