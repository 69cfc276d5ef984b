//! A node keeps its data folder when its path begins to mean another one.

use std::error::Error;
use std::path::Path;
use std::{env, fs};

use hamok_tokio::Map;
use hamok_tokio::Node;
use tempfile::TempDir;

use crate::alone;

const TEXTS: Map<u8, String> = Map::new("texts");

/// No other test of this program depends on the working folder.
#[tokio::test]
async fn the_working_folder_changes() -> Result<(), Box<dyn Error>> {
    let (root, before) = (TempDir::new()?, env::current_dir()?);
    keeps_its_folder(root.path(), Path::new("data"), |to| env::set_current_dir(to)).await?;
    Ok(env::set_current_dir(before)?)
}

#[cfg(unix)]
#[tokio::test]
async fn a_symbolic_link_changes() -> Result<(), Box<dyn Error>> {
    let root = TempDir::new()?;
    let (next, current) = (root.path().join("next"), root.path().join("current"));
    keeps_its_folder(root.path(), &current.join("data"), |to| {
        std::os::unix::fs::symlink(to, &next)?;
        fs::rename(&next, &current)
    })
    .await
}

/// `redirect` makes `path` lead to the folder `data` within its argument.
async fn keeps_its_folder(
    root: &Path,
    path: &Path,
    redirect: impl Fn(&Path) -> std::io::Result<()>,
) -> Result<(), Box<dyn Error>> {
    let (own, other) = (root.join("own"), root.join("other"));
    fs::create_dir(&own)?;
    fs::create_dir_all(other.join("data"))?;
    redirect(&own)?;
    let node = alone().data_dir(path).start().await?;
    node.ready().await?;
    redirect(&other)?;
    // Enough that the node replaces its log.
    for round in 0..40 {
        node.retry(TEXTS.set(0, "x".repeat(500_000))).await?;
        node.retry(TEXTS.set(1, round.to_string())).await?;
    }
    node.shutdown().await?;
    assert_eq!(fs::read_dir(other.join("data"))?.count(), 0, "files in the other folder");

    let node = alone().data_dir(own.join("data")).start().await?;
    node.ready().await?;
    assert_eq!(node.retry(TEXTS.read(1)).await?.as_deref(), Some("39"));
    Ok(node.shutdown().await?)
}

#[cfg(unix)]
#[tokio::test]
async fn a_hard_link_to_the_log_of_a_stopped_server_is_a_copy() -> Result<(), Box<dyn Error>> {
    let root = TempDir::new()?;
    let (log, copy) = (root.path().join("log"), root.path().join("copy"));
    for key in 0..2 {
        let node = Node::builder("127.0.0.1:0").data_dir(root.path()).start().await?;
        node.retry(hamok_tokio::Map::<u8, ()>::new("keys").set(key, ())).await?;
        node.shutdown().await?;
        if key == 0 {
            fs::hard_link(&log, &copy)?;
        }
    }
    assert_ne!(fs::read(log)?, fs::read(copy)?);
    Ok(())
}

#[tokio::test]
async fn a_cancelled_start_frees_the_folder_at_once() -> Result<(), Box<dyn Error>> {
    let (root, silent) = (TempDir::new()?, std::net::TcpListener::bind("127.0.0.1:0")?);
    let builder = || Node::builder("127.0.0.1:0").data_dir(root.path());
    for _ in 0..10 {
        let start = builder().seeds([silent.local_addr()?.to_string()]).start();
        let result = tokio::time::timeout(std::time::Duration::from_millis(100), start).await;
        assert!(result.is_err(), "{result:?}");
        fs::File::create(root.path().join("lock"))?.try_lock()?;
    }
    Ok(())
}

#[test]
#[should_panic = "a mistake of the program"]
fn a_panic_while_a_node_is_configured_reaches_the_caller() {
    let builder = Node::builder("127.0.0.1:0").configure(|_| panic!("a mistake of the program"));
    drop(builder.in_memory().blocking_start());
}
