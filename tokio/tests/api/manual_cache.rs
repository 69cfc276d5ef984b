//! The cache for a remote map in the manual.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use hamok_tokio::events::RemoteMapEvent;
use hamok_tokio::hamok::stores::{MemoryStore, RemoteAction, RemoteCall, RemoteResult};
use hamok_tokio::{Changes, Failure, Node, RemoteMap, RemoteStore};
use tokio::sync::{Notify, Semaphore};

use crate::alone;

const USERS: RemoteMap<u64, String> = RemoteMap::new("users");

#[derive(Default)]
struct Cache(Mutex<HashMap<u64, Slot>>);

type Slot = Arc<tokio::sync::OnceCell<Option<String>>>;

impl Cache {
    async fn get(&self, node: &Node, id: u64) -> Result<Option<String>, Failure> {
        let slot = Arc::clone(self.0.lock().unwrap().entry(id).or_default());
        slot.get_or_try_init(|| node.retry(USERS.read(id))).await.cloned()
    }

    /// Call `node.changes(&USERS)` before the first `get`.
    async fn follow(&self, mut changes: Changes<RemoteMap<u64, String>>) {
        use RemoteMapEvent::{ApplyFailed, Insert, Remove, Update};

        while let Some(change) = changes.next().await {
            let mut slots = self.0.lock().unwrap();
            match change {
                Ok(Insert { key, .. } | Update { key, .. } | Remove { key, .. }) => {
                    slots.remove(&key);
                }
                Ok(ApplyFailed { .. }) => {}
                Ok(_) | Err(_) => slots.clear(),
            }
        }
    }
}

/// A store whose reads return their results only when the test permits that.
struct SlowReads {
    store: Mutex<MemoryStore>,
    has_read: Arc<Notify>,
    permits: Arc<Semaphore>,
}

impl RemoteStore for SlowReads {
    async fn perform(&self, call: &RemoteCall) -> RemoteResult {
        let result = call.run_on(&*self.store.lock().unwrap()).now_or_never().unwrap();
        if let RemoteAction::Read(_) = call.action() {
            self.has_read.notify_one();
            self.permits.acquire().await.unwrap().forget();
        }
        result
    }
}

#[tokio::test]
async fn the_cache_keeps_no_value_that_has_changed_during_its_read() {
    let (has_read, permits) = (Arc::new(Notify::new()), Arc::new(Semaphore::new(0)));
    let store =
        SlowReads { store: Mutex::default(), has_read: has_read.clone(), permits: permits.clone() };
    let node = alone().in_memory().remote_store(store).start().await.unwrap();
    node.retry(USERS.set(1, "old")).await.unwrap();
    let cache = Cache::default();
    let mut following = pin!(cache.follow(node.changes(&USERS)));

    let overtake = async {
        has_read.notified().await;
        node.retry(USERS.set(1, "new")).await.unwrap();
        node.retry(USERS.sync()).await.unwrap();
        assert_eq!(following.as_mut().now_or_never(), None);
        permits.add_permits(10);
    };
    let (overtaken, ()) = tokio::join!(cache.get(&node, 1), overtake);
    assert_eq!(overtaken, Ok(Some("old".into())));
    assert_eq!(cache.get(&node, 1).await, Ok(Some("new".into())));
    assert!(cache.get(&node, 1).now_or_never().is_some(), "the value is cached");

    node.retry(USERS.adopt()).await.unwrap();
    node.retry(USERS.sync()).await.unwrap();
    assert_eq!(following.now_or_never(), None);
    assert!(cache.0.lock().unwrap().is_empty());
}
