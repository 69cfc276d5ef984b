//! `get`, `set` and `watch`: a client of one map.

use std::io::{self, BufWriter, Write, stdout};
use std::time::Duration;

use hamok::clients::Goodbye;
use hamok::{Call, Cbor, Collection, Map, MapEvent, MapPrefix, Refusal, TupleCodec};
use hamok::{ValueError, ViewError};
use hamok_tokio::{Client, ConnectError, Missed};
use serde_json::{Value, json};

use crate::arguments::{Prefix, Target, require_address};
use crate::console::{Console, unless_closed};
use crate::encoded::{Data, Encoded, Key};
use crate::exit::{Code, Failure, Result};
use crate::input::Syntax;
use crate::tokens::Tokens;

struct Connection {
    client: Client,
    map: Map<Key, Data, Encoded>,
    timeout: Duration,
    /// What it follows of the map. Empty for all of it.
    prefixes: Vec<MapPrefix<Key, Data, Encoded>>,
}

const OTHER_TYPES: &str = "the map has other types than CBOR; give its handle in Rust the codec `Cbor`, or use `hamok dump`";

pub(crate) async fn get(console: Console, target: &Target, key: &str) -> Result {
    let encoded = Syntax::default().key("key", key)?;
    let connection = Connection::open(target).await?;
    let Some(value) = connection.call(connection.map.read((encoded.clone(), ()))).await? else {
        let key = encoded.to_json().unwrap_or_default();
        return Err(Code::NotFound.with(format!("the map {:?} has no key {key}", target.map)));
    };
    let text = value.to_json();
    if text.is_none() && !console.json {
        return Err(Code::BadFile.with("JSON cannot express the value; --json shows its bytes"));
    }
    console.result(text.unwrap_or_default(), &entry(json!({}), &encoded, &value))
}

pub(crate) async fn list(target: &Target, prefix: &Prefix) -> Result {
    let connection = Connection::follow(target, prefix).await?;
    let entries = connection.client.read(|view| connection.entries(view))?;
    unless_closed(print(entries.iter().map(|(key, value)| entry(json!({}), &key.0, value))))
}

pub(crate) async fn set(console: Console, target: &Target, key: &str, value: &str) -> Result {
    let key = Syntax::default().key("key", key)?;
    let value = Syntax::default().value("value", value)?;
    let connection = Connection::open(target).await?;
    let outcome = connection.call(connection.map.set((key.clone(), ()), &value)).await;
    // Otherwise the group would keep the old value for a retry.
    connection.client.shutdown().await;

    let old = outcome?;
    let mut result = entry(json!({}), &key, &value);
    old.inspect(|old| old.add_to(&mut result, "old"));
    console.result("Stored.", &result)
}

pub(crate) async fn watch(target: &Target, prefix: &Prefix) -> Result {
    let connection = Connection::follow(target, prefix).await?;
    let mut changes = connection.client.changes(&connection.map);
    let mut next = Some(Err(Missed::Restored));
    while let Some(item) = next {
        let written = match item {
            Ok(change) => print(line_of(change, changes.index().get())),
            // A stream of the whole map begins with this if only prefixes are followed.
            Err(Missed::NotFollowed) => Ok(()),
            Err(Missed::Refused(reason)) => {
                let address = target.addresses.clone();
                return Err(not_connected(ConnectError::Refused { address, reason }));
            }
            Err(_) => {
                let entries = changes.catch_up(|view| connection.entries(view))?;
                let index = changes.index().get();
                let first =
                    json!({ "event": "contents", "index": index, "entries": entries.len() });
                let line = || json!({ "event": "entry", "index": index });
                let lines = entries.iter().map(|(key, value)| entry(line(), &key.0, value));
                print([first].into_iter().chain(lines))
            }
        };
        if written.is_err() {
            return unless_closed(written);
        }
        next = changes.next().await;
    }
    Err(Code::Unavailable.with("the client has stopped"))
}

fn line_of(change: MapEvent<Key, Data>, index: u64) -> Option<Value> {
    let line = |event| json!({ "event": event, "index": index });
    Some(match change {
        MapEvent::Insert { key, value } => entry(line("insert"), &key.0, &value),
        MapEvent::Update { key, new, .. } => entry(line("update"), &key.0, &new),
        MapEvent::Remove { key, value } => entry(line("remove"), &key.0, &value),
        MapEvent::Expired { key, value } => entry(line("expired"), &key.0, &value),
        MapEvent::Clear | MapEvent::Dropped => line("clear"),
        _ => return None,
    })
}

fn entry(mut object: Value, key: &Data, value: &Data) -> Value {
    key.add_to(&mut object, "key");
    value.add_to(&mut object, "value");
    object
}

fn print(lines: impl IntoIterator<Item = Value>) -> io::Result<()> {
    let mut output = BufWriter::new(stdout().lock());
    lines.into_iter().try_for_each(|line| writeln!(output, "{line}"))?;
    output.flush()
}

impl Connection {
    async fn open(target: &Target) -> Result<Self> {
        target.addresses.split(',').try_for_each(require_address)?;
        let map = Map::named(target.map.clone()).map_err(|error| Code::Usage.with(error))?;
        let tokens = Tokens::read(target.token_file.path.as_deref())?;
        let timeout = Duration::from_secs(target.timeout.into());
        let mut connect =
            Client::connect(target.addresses.split(',')).token(tokens.first()).timeout(timeout);
        if let Some(ca) = &target.ca {
            connect = connect
                .tls(crate::tls::read("ca", ca)?)
                .map_err(|error| Code::BadFile.with(format!("--ca {}: {error}", ca.display())))?;
        }
        Ok(Self { client: connect.await.map_err(not_connected)?, map, timeout, prefixes: vec![] })
    }

    async fn follow(target: &Target, Prefix { elements }: &Prefix) -> Result<Self> {
        if elements.len() > 4 {
            return Err(Code::Usage.with("a prefix has at most four elements"));
        }
        let mut start = Vec::new();
        for element in elements {
            start.extend(Syntax::default().key("prefix", element)?.0);
        }
        let mut connection = Self::open(target).await?;
        if elements.is_empty() {
            connection.call(connection.map.follow()).await?;
            return Ok(connection);
        }
        // An encoded tuple begins with its length, which the arguments do not state.
        for len in (2..=4).filter(|len| usize::from(*len) >= elements.len()) {
            let bytes = Data([Cbor::tuple_header(len), start.clone()].concat());
            let prefix = connection.map.prefix(bytes).expect("it is encoded");
            connection.call(prefix.follow()).await?;
            connection.prefixes.push(prefix);
        }
        Ok(connection)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "these calls have no other failures")]
    async fn call<R>(&self, call: Call<R>) -> Result<R> {
        use hamok::Failure::{NotExecuted, Refused, Unknown};
        let Some(result) = self.client.timeout(self.timeout, self.client.retry(call)).await else {
            let text = "no result in time, but a change may still take effect; run `hamok status`";
            return Err(Code::Unavailable.with(text));
        };
        result.map_err(|failure| match failure {
            Refused(Refusal::OtherShape) => Code::Refused.with(OTHER_TYPES),
            Refused(_) | NotExecuted(_) => Code::Refused.with(failure),
            Unknown(_) => Code::Unavailable.with(failure),
            other => Code::Failed.with(other),
        })
    }

    fn entries(&self, view: &hamok::Node) -> Result<Vec<(Key, Data)>> {
        let (map, mut entries) = (view.map(&self.map), Vec::new());
        if self.prefixes.is_empty() {
            entries.extend(map.iter());
        }
        for prefix in &self.prefixes {
            entries.extend(map.with_prefix(prefix).map_err(unreadable)?);
        }
        entries.into_iter().map(|it| it.map_err(|error| unreadable(error.into()))).collect()
    }
}

fn unreadable(error: ViewError) -> Failure {
    let has_other_types = matches!(error, ViewError::Value(ValueError::OtherShape { .. }));
    if has_other_types { Code::Refused.with(OTHER_TYPES) } else { Code::Refused.with(error) }
}

fn not_connected(error: ConnectError) -> Failure {
    match error {
        ConnectError::Refused { reason: Goodbye::Unauthorized, .. } => {
            Code::Refused.with(format!("{error}; pass the right file as --token-file"))
        }
        ConnectError::Refused { .. } => Code::Refused.with(error),
        // The library names its method.
        ConnectError::TimedOut(_) => {
            Code::Unavailable.with(error.to_string().replace("call `tls`", "pass --ca"))
        }
        ConnectError::NoAddresses
        | ConnectError::InvalidAddress(_)
        | ConnectError::TokenTooLong => Code::Usage.with(error),
        ConnectError::System(_) | _ => Code::Failed.with(error),
    }
}
