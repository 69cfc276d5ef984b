//! Stores as commit 262d894 wrote them are read whole and continued. Never change the recorded files.
//!
//! In a group of one, that commit set the keys `0` to `19` of [`MAP`] to their numbers, removed `3`,
//! and set `other` in [`OTHER`] to 1. Then the store set `7` to 700, but the node ended before it
//! received the result.
//!
//! | file | content |
//! |---|---|
//! | `log` | the writes of the node |
//! | `redis.txt` | a line per field: its key, and its name and value in hexadecimal |
//! | `postgres.sql` | the tables and their rows |

use std::collections::{BTreeMap, VecDeque};

use hamok_tokio::hamok::{
    Bootstrap, Bytes, Call, Config, Incarnation, Input, Node, NodeId, Output, RemoteAnswer,
    RemoteMap, RemoteOutcome, RemoteResult, RequestId, Stored, Ticks,
};

use super::clients::MAP;
use super::servers::{Perform, Server};

const OTHER: RemoteMap<String, u64> = RemoteMap::new("other");

#[test]
fn released_redis_keys_are_continued() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    let mut connection = server.redis_client();
    for line in include_str!("redis.txt").lines() {
        let words: Vec<&str> = line.split(' ').collect();
        let (field, value) = (from_hex(words[1]), from_hex(words[2]));
        let set = redis::cmd("HSET").arg(words[0]).arg(field).arg(value).exec(&mut connection);
        set.expect("the server answers");
    }
    is_continued(&server);
}

#[test]
fn released_postgres_rows_are_continued() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    server.sql(include_str!("postgres.sql"));
    is_continued(&server);
}

fn is_continued(server: &Server) {
    let config = Config::new(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    let stored = Stored::decode(include_bytes!("log")).expect("the log is valid");
    let node = Node::restore(config, stored).expect("the log is complete");
    let mut single = Single { node, perform: server.connect(), results: Vec::new() };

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

/// A group of one.
struct Single {
    node: Node,
    perform: Perform,
    /// What the store has returned.
    results: Vec<RemoteResult>,
}

impl Single {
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

fn from_hex(text: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).expect("two hexadecimal digits");
    (0..text.len()).step_by(2).map(byte).collect()
}
