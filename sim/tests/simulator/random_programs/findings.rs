//! Correct programs that differ from the simulator's own clients in one respect each.

use std::time::Duration;

use hamok::{Collection, Ticks};
use hamok_sim::{AppNode, Application, Profile, SimTime, Simulation};

use super::calls::{MAP, QUEUE, REMOTE};

/// Runs a program on whole servers, without faults. It gets the number of its server, from 0 on.
#[track_caller]
fn assert_no_alarm(program: impl AsyncFn(&AppNode, u64) + Copy + 'static) {
    let calm = Simulation::new(0).profile(Profile::Calm).time(SimTime::from_secs(12));
    let application =
        Application::new(async move |node| program(&node, node.number() as u64).await);
    let report = calm.test(application);
    assert!(report.passed(), "{report}");
}

#[test]
fn all_servers_read_many_keys_in_a_row() {
    assert_no_alarm(async |node, _| {
        for key in 0..100 {
            node.retry(MAP.read(key)).await.unwrap();
        }
    });
}

#[test]
fn a_server_leaves_and_then_waits_for_a_read() {
    assert_no_alarm(async |node, server| {
        if server == 1 {
            node.retry(hamok::operating::leave()).await.unwrap();
            _ = node.call(MAP.read(0).with_timeout(Ticks::new(100_000))).await;
        }
    });
}

#[test]
fn a_queue_gets_equal_values() {
    assert_no_alarm(async |node, _| node.retry(QUEUE.push("again")).await.unwrap());
}

#[test]
fn a_server_closes_a_map_that_others_write() {
    assert_no_alarm(async |node, server| {
        if server == 0 {
            return node.call(MAP.close()).await.unwrap();
        }
        node.sleep(Duration::from_secs(2)).await;
        node.retry(MAP.set(server, "new")).await.unwrap();
    });
}

#[test]
fn all_nodes_stop() {
    assert_no_alarm(async |node, server| {
        node.sleep(Duration::from_secs(server)).await;
        node.retry(MAP.set(server, "last")).await.unwrap();
        node.call(hamok::embedding::stop()).await.unwrap();
    });
}

#[test]
fn the_state_stays_full() {
    assert_no_alarm(async |node, server| {
        node.sleep(Duration::from_secs(2)).await;
        _ = node.retry(MAP.set(server, "data")).await;
        node.retry(hamok::operating::set_state_limit(Some(1))).await.unwrap();
    });
}

#[test]
fn a_dropped_remote_map_is_written_with_and_without_adoption() {
    for adopts in [false, true] {
        assert_no_alarm(async move |node, server| {
            if server > 0 {
                return;
            }
            node.retry(REMOTE.set(0, "old")).await.unwrap();
            node.retry(REMOTE.drop_collection()).await.unwrap();

            if adopts {
                let named = hamok::RemoteMap::<u64, String, hamok::Cbor>::new("remote");
                node.retry(named.adopt()).await.unwrap();
            }
            _ = node.retry(REMOTE.set(0, "new")).await;
        });
    }
}
