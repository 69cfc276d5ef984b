//! Stores as releases wrote them are read whole and continued. Never change the recorded files.
//!
//! In a group of one, release 0.1.0 set the keys `0` to `19` of [`MAP`] to their numbers, removed `3`,
//! and set `other` in [`OTHER`] to 1. Then the store set `7` to 700, but the node ended before it
//! received the result.
//!
//! Release 0.1.6 has written the folder `batch`. It set `hot` and `gone` to 0. Then the store executed one batch, which
//! set `hot` to 1, 2 and 3, removed `gone`, and inserted `new` with 4 and with 5. Again the node ended before it
//! received the result.
//!
//! | file | content |
//! |---|---|
//! | `log` | the writes of the node |
//! | `redis.txt` | a line per field: its key, and its name and value in hexadecimal |
//! | `postgres.sql` | the tables and their rows |

use std::collections::{BTreeMap, VecDeque};

use hamok_tokio::hamok::codecs::{Bytes, Postcard};
use hamok_tokio::hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId, Stored};
use hamok_tokio::hamok::stores::{RemoteAnswer, RemoteOutcome, RemoteResult};
use hamok_tokio::hamok::{Call, Config, Node, NodeId, RemoteMap, Ticks};

use super::servers::{Perform, Server};

const MAP: RemoteMap<String, u64, Postcard> = RemoteMap::new("shared");
const OTHER: RemoteMap<String, u64, Postcard> = RemoteMap::new("other");

#[test]
fn released_redis_keys_are_continued() {
    if let Some(server) = redis_with(include_str!("redis.txt")) {
        is_continued(&server);
    }
}

#[test]
fn released_postgres_rows_are_continued() {
    if let Some(server) = postgres_with(include_str!("postgres.sql")) {
        is_continued(&server);
    }
}

#[test]
fn a_released_batch_in_redis_is_continued() {
    if let Some(server) = redis_with(include_str!("batch/redis.txt")) {
        batch_is_continued(&server);
    }
}

#[test]
fn a_released_batch_in_postgres_is_continued() {
    if let Some(server) = postgres_with(include_str!("batch/postgres.sql")) {
        batch_is_continued(&server);
    }
}

fn redis_with(fields: &str) -> Option<Server> {
    let mut server = Server::redis()?;
    server.start();
    let mut connection = server.redis_client();
    for line in fields.lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let [field, value] =
            [words[1], words[2]].map(|it| hex::decode(it).expect("it is hexadecimal"));
        let set = redis::cmd("HSET").arg(words[0]).arg(field).arg(value).exec(&mut connection);
        set.expect("the server answers");
    }
    Some(server)
}

fn postgres_with(statements: &str) -> Option<Server> {
    let mut server = Server::postgres()?;
    server.start();
    server.sql(statements);
    Some(server)
}

fn is_continued(server: &Server) {
    let mut single = Single::restore(config(), include_bytes!("log"), server);
    single.call(MAP.sync());
    let previous = RemoteAnswer::Values(vec![Some(Bytes::from(vec![7]))]);
    let repeated = RemoteResult::Completed(RemoteOutcome::Done(previous));
    assert_eq!(single.results, [repeated], "the last operation returns its recorded outcome");

    let mut expected: BTreeMap<String, u64> = (0..20).map(|n| (n.to_string(), n)).collect();
    expected.remove("3");
    expected.insert("7".into(), 700);
    assert_eq!(BTreeMap::from_iter(single.call(MAP.read_entries(None, 100)).items), expected);
    assert_eq!(single.call(MAP.set("7", 701)), Some(700));
    assert_eq!(single.call(OTHER.set("other", 2)), Some(1));
    assert_eq!(single.call(OTHER.read_len()), 1);
}

fn batch_is_continued(server: &Server) {
    // A node without batches asks for the stored outcomes one by one, and this changes no entry either.
    for store_executes_batches in [true, false] {
        let mut config = config();
        config.store_executes_batches = store_executes_batches;
        let mut single = Single::restore(config, include_bytes!("batch/log"), server);
        single.call(MAP.sync());

        // If the store had executed the batch again, the first operation would return 3.
        let previous = [Some(0), Some(1), Some(2), Some(0), None, Some(4)].map(|value| {
            RemoteOutcome::Done(RemoteAnswer::Values(vec![value.map(|it| Bytes::from(vec![it]))]))
        });
        assert_eq!(single.outcomes(), previous);
        let entries = BTreeMap::from_iter(single.call(MAP.read_entries(None, 100)).items);
        assert_eq!(entries, BTreeMap::from([("hot".into(), 3), ("new".into(), 4)]));

        if !store_executes_batches {
            assert_eq!(single.call(MAP.set("hot", 6)), Some(3));
        }
    }
}

fn config() -> Config {
    Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found)
}

/// A group of one.
struct Single {
    node: Node,
    perform: Perform,
    /// What the store has returned.
    results: Vec<RemoteResult>,
}

impl Single {
    fn restore(mut config: Config, log: &[u8], server: &Server) -> Self {
        config.incarnation = Incarnation::new(2);
        let stored = Stored::decode(log).expect("the log is valid");
        let node = Node::restore(config, stored).expect("the log is complete");
        Self { node, perform: server.connect(), results: Vec::new() }
    }

    /// Returns the outcome of each operation that the store has completed.
    fn outcomes(&self) -> Vec<RemoteOutcome> {
        let mut outcomes = Vec::new();
        for result in &self.results {
            let RemoteResult::Completed(outcome) = result else { panic!("{result}") };
            match outcome.to_batch() {
                Some(batch) => outcomes.extend(batch.into_iter().map(|(_, outcome)| outcome)),
                None => outcomes.push(outcome.clone()),
            }
        }
        outcomes
    }

    fn call<R>(&mut self, call: Call<R>) -> R {
        let (request, ticket) = call.into_parts().expect("the request encodes");
        let mut inputs = VecDeque::from([Input::Request(RequestId::new(1), request)]);
        let mut replied = None;
        while replied.is_none() || !inputs.is_empty() {
            for output in self.node.step(inputs.pop_front().unwrap_or(Input::Tick(Ticks::new(1)))) {
                match output {
                    Output::Persist(write) => inputs.push_back(Input::Persisted(write.id())),
                    Output::Remote(call) => {
                        let result = super::call_until_answered(&mut self.perform, &call);
                        self.results.push(result.clone());
                        inputs.push_back(Input::Remote(call.id(), result));
                    }
                    Output::Reply(reply) => replied = Some(reply),
                    Output::Send(_) | Output::Event(_) => {}
                }
            }
        }
        ticket.redeem(replied.expect("the loop has ended")).expect("the call succeeds")
    }
}
