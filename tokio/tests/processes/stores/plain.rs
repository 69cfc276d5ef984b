//! A plain store on a server.

use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;

use hamok_tokio::Node;
use hamok_tokio::hamok::codecs::Bytes;
use hamok_tokio::hamok::stores::{PlainError, PlainPage, PlainStore, StoreError};
use hamok_tokio::hamok::{Failure, Ticks, Unknown};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::clients::MAP;
use super::log::Log;
use crate::ports::reserve_address;

#[derive(Default)]
struct Store {
    entries: Mutex<BTreeMap<Bytes, Bytes>>,
    writes: Mutex<u64>,
    /// The first read waits for this.
    gate: Mutex<Option<oneshot::Receiver<()>>>,
}

impl PlainStore for Store {
    async fn read(&self, _: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        tokio::task::yield_now().await;
        let gate = self.gate.lock().unwrap().take();
        if let Some(gate) = gate {
            gate.await?;
        }
        let entries = self.entries.lock().unwrap();
        Ok(keys.iter().map(|key| entries.get(key).cloned()).collect())
    }

    /// The first write is lost, and the third is rejected.
    async fn write(&self, _: &str, written: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        let mut writes = self.writes.lock().unwrap();
        *writes += 1;
        match *writes {
            1 => Err(io::Error::other("lost db://ada:hunter2@host"))?,
            3 => return Err(PlainError::Rejected(StoreError::new("full"))),
            _ => self.entries.lock().unwrap().extend(written.iter().cloned()),
        }
        Ok(())
    }

    async fn remove(&self, _: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        self.entries.lock().unwrap().retain(|key, _| !keys.contains(key));
        Ok(())
    }

    async fn clear(&self, _: &str) -> Result<(), PlainError> {
        self.entries.lock().unwrap().clear();
        Ok(())
    }

    async fn count(&self, _: &str) -> Result<u64, PlainError> {
        Ok(self.entries.lock().unwrap().len() as u64)
    }

    async fn list(&self, _: &str, _: Option<&Bytes>, _: u64) -> Result<PlainPage, PlainError> {
        let entries = self.entries.lock().unwrap().clone().into_iter().collect();
        Ok(PlainPage { entries, next: None })
    }
}

#[tokio::test]
async fn a_server_repeats_a_lost_write_to_a_plain_store_and_reports_a_rejected_one() {
    let (address, log) = (reserve_address(), Log::of_this_thread());
    let builder = Node::builder(&address).seeds([&address]).in_memory();
    let node = builder.plain_store(Store::default()).start().await.unwrap();

    assert_eq!(node.retry(MAP.insert("a", 1)).await, Ok(None));
    assert!(log.text().contains("lost db://…@host"), "the log has the error without its password");
    assert_eq!(node.retry(MAP.set("a", 2)).await, Err(Failure::Store(StoreError::new("full"))));
    assert_eq!(node.retry(MAP.set("a", 3)).await, Ok(Some(1)));
    assert_eq!(node.retry(MAP.read_entries(None, 9)).await.unwrap().items, [("a".to_owned(), 3)]);
    assert_eq!(node.retry(MAP.remove("a")).await, Ok(Some(3)));
    assert_eq!(node.retry(MAP.read_len()).await, Ok(0));
}

#[tokio::test]
async fn a_change_that_is_given_up_during_its_read_never_writes() {
    let (mut opener, gate) = oneshot::channel();
    let store = Store { gate: Mutex::new(Some(gate)), ..Store::default() };
    let builder = Node::builder(reserve_address()).in_memory().plain_store(store);
    let node =
        builder.configure(|config| config.max_remote_retry = Ticks::new(5)).start().await.unwrap();

    let give_up = async {
        while !node.retry(MAP.give_up()).await.unwrap() {
            sleep(crate::TICK).await;
        }
    };
    let (result, ()) = tokio::join!(node.retry(MAP.set("a", 1)), give_up);
    assert_eq!(result, Err(Failure::Unknown(Unknown::ResultUnavailable)));
    let dropped = tokio::time::timeout(std::time::Duration::from_secs(30), opener.closed());
    dropped.await.expect("the call is dropped");
}
