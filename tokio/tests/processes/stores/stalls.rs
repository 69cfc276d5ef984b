//! Changes that stall in Redis and PostgreSQL: their problem, and their end.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use hamok_tokio::hamok::operating::ProblemKind;
use hamok_tokio::hamok::stores::{RemoteAction, RemoteOperation, RemoteResult};
use hamok_tokio::hamok::{Cluster, Ticks};
use hamok_tokio::{Node, PostgresStore, RedisStore, RemoteStore};
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use super::clients::MAP;
use super::servers::{Server, blocking};
use crate::ports::reserve_address;

fn check_giving_up<S: RemoteStore>(connect: impl Fn() -> S) {
    let held = Arc::new(Mutex::new(None));
    let (mut store, mut late, slot) = (blocking(connect()), blocking(connect()), Arc::clone(&held));
    let mut cluster = Cluster::new(1).unwrap();
    cluster.set_remote_store(move |call| {
        if let RemoteAction::Execute { operation: RemoteOperation::Set(_), .. } = call.action() {
            *slot.lock().unwrap() = Some(call.clone());
            return RemoteResult::Unanswered;
        }
        store(call)
    });

    for (key, arrives_in_time) in [("late", false), ("early", true)] {
        assert!(cluster.call(MAP.set(key, 1)).is_err());
        cluster.advance(Ticks::new(120));
        let copy = held.lock().unwrap().take().unwrap();
        if arrives_in_time {
            late(&copy);
        }

        assert_eq!(cluster.call(MAP.give_up()), Ok(true));
        cluster.call(MAP.sync()).unwrap();
        late(&copy);
        assert_eq!(cluster.call(MAP.insert(key, 2)), Ok(arrives_in_time.then_some(1)));
    }
}

fn problem_with(store: impl RemoteStore) -> String {
    let find = async {
        let builder = Node::builder(reserve_address()).in_memory().remote_store(store);
        let node = builder
            .configure(|config| config.max_remote_retry = Ticks::new(5))
            .start()
            .await
            .unwrap();
        node.ready().await.unwrap();
        assert!(node.call(MAP.set("a", 1)).await.is_err());
        loop {
            match node.status().problem {
                Some(problem) if problem.kind() == ProblemKind::StoreFailing => {
                    return problem.to_string();
                }
                Some(_) | None => sleep(crate::TICK).await,
            }
        }
    };
    Runtime::new()
        .unwrap()
        .block_on(async { timeout(Duration::from_secs(60), find).await.unwrap() })
}

#[test]
fn redis_excludes_a_change_that_was_given_up_and_explains_a_wrong_password() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    check_giving_up(|| RedisStore::new(&server.url()).unwrap());

    let url = server.url().replace("://", "://ada:hunter2@");
    let problem = problem_with(RedisStore::new(&url).unwrap());
    assert!(
        problem.to_lowercase().contains("password") && !problem.contains("hunter2"),
        "{problem}"
    );
}

#[test]
fn postgres_excludes_a_change_that_was_given_up_and_explains_a_wrong_role() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    check_giving_up(|| PostgresStore::new(&server.url()).unwrap());

    let url = format!("postgres://ada:hunter2@127.0.0.1:{}/postgres", server.port());
    let problem = problem_with(PostgresStore::new(&url).unwrap());
    assert!(problem.contains("does not exist") && !problem.contains("hunter2"), "{problem}");
}
