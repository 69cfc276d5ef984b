//! Two tasks that are easy to get wrong, in storms: one server at a time writes a file, and all servers
//! know who is online.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::{Failure, Fence, FenceCheck, Lock, Map, RunningNode};
use hamok_sim::{Fault, Profile, Servers, Simulation, check_with};

const WRITER: Lock<()> = Lock::new("writer");
const ONLINE: Map<u64, u64> = Map::new("online").owned();
const SECOND: Duration = Duration::from_secs(1);

/// Writes once per second while this server has the lock, and requests the lock again after a loss.
async fn write(node: &impl RunningNode, write: impl Fn(Fence)) -> Result<(), Failure> {
    loop {
        let request = node.retry(WRITER.acquire(())).await?;
        while node.read(|node| node.lock(&WRITER).contains(request)) {
            if let Some(fence) = node.read(|node| node.lock(&WRITER).fence(request)) {
                write(fence);
            }
            node.sleep(SECOND).await;
        }
    }
}

/// Lists a server with the number of its start. The entry ends with the process.
async fn be_online(node: &impl RunningNode, server: u64, start: u64) -> Result<(), Failure> {
    while node.call(ONLINE.read(server)).await? != Some(start) {
        node.retry(ONLINE.set(server, start)).await?;
    }
    Ok(())
}

/// Locks require clocks that are not much too fast or too slow.
#[test]
fn no_server_writes_the_file_after_another_one_has_taken_over() {
    static WRITES: AtomicU64 = AtomicU64::new(0);
    let storm = |run: Simulation| {
        let clocks = [Fault::Drift, Fault::ClockStall, Fault::ClockJump];
        clocks.into_iter().fold(run.profile(Profile::Storm), |run, fault| run.fault(fault, 0))
    };
    check_with(0..100, storm, || {
        let last = Cell::new(None);
        Servers::new(async move |node| {
            let write_file = |fence: Fence| {
                assert_eq!(fence.check(last.get()), FenceCheck::Accept, "{fence} is too old");
                last.set(Some(fence));
                WRITES.fetch_add(1, Ordering::Relaxed);
            };
            while write(&node, write_file).await.is_err() {
                node.sleep(SECOND).await;
            }
        })
    });
    assert!(WRITES.load(Ordering::Relaxed) > 1_000);
}

#[test]
fn nobody_sees_a_former_start_of_a_server_that_is_online_again() {
    check_with(
        0..100,
        |run| run.profile(Profile::Storm),
        || {
            let online: Rc<RefCell<BTreeMap<u64, u64>>> = Rc::default();
            let starts = RefCell::new(0);
            Servers::new(async move |node| {
                let (server, start) = (node.id().get(), starts.replace_with(|start| *start + 1));
                loop {
                    if be_online(&node, server, start).await.is_ok() {
                        online.borrow_mut().insert(server, start);
                    }
                    let expected = online.borrow().clone();
                    for (server, start) in
                        node.call(ONLINE.read_all(0..9)).await.unwrap_or_default()
                    {
                        let latest = expected.get(&server).copied().unwrap_or(0);
                        assert!(start >= latest, "start {start} of server {server}, not {latest}");
                    }
                    node.sleep(SECOND).await;
                }
            })
        },
    );
}
