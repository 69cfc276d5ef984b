//! Commands on every kind of collection, compared with plain models.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::codecs::{Bytes, Codec};
use hamok::operating::Export;
use hamok::results::FieldValue;
use hamok::{
    Cbor, Cluster, Collection, Config, Emitter, Field, Map, Node, NodeId, Queue, Record, Ticks,
};
use hamok_sim::collections::{Kind, Operation};

use crate::calls::execute;
use crate::models::Model;
use crate::operations::operation;
use crate::store::Store;

/// The configuration of the nodes, and commands for them.
#[derive(Debug)]
pub struct Script {
    limits: Limits,
    commands: Vec<Command>,
}

/// Small limits, so that short scripts reach them.
#[derive(Debug)]
struct Limits {
    max_log_entries: u64,
    snapshot_chunk_bytes: u64,
    step_budget_bytes: u64,
    max_keys: u64,
    max_values: u64,
}

#[derive(Debug)]
enum Command {
    /// Through the node with this number, counted from 0.
    Execute {
        node: usize,
        name: &'static str,
        operation: Operation,
    },
    Subscribe {
        node: usize,
        event: &'static str,
        metadata: u8,
    },
    Unsubscribe {
        node: usize,
        event: &'static str,
    },
    UpdateMetadata {
        node: usize,
        event: &'static str,
        metadata: u8,
        expected: u8,
    },
    UnsubscribeAll {
        node: usize,
    },
    Publish {
        node: usize,
        event: &'static str,
    },
    /// Replaces a collection by a copy of another one.
    Copy {
        kind: Kind,
        from: &'static str,
        to: &'static str,
    },
    Drop {
        kind: Kind,
        name: &'static str,
    },
    /// Restores a node from its disk.
    Restart {
        node: usize,
    },
    /// Adds a node, which receives a snapshot or the log.
    AddNode,
    RemoveNode {
        node: usize,
    },
}

impl<'a> Arbitrary<'a> for Script {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let limits = Limits {
            max_log_entries: u.int_in_range(1..=40)?,
            snapshot_chunk_bytes: *u.choose(&[10, 100, 1_000])?,
            step_budget_bytes: *u.choose(&[50, 1_000, 100_000])?,
            max_keys: u.int_in_range(0..=3)?,
            max_values: u.int_in_range(0..=3)?,
        };
        let mut commands = Vec::new();
        while !u.is_empty() && commands.len() < MAX_COMMANDS {
            commands.push(command(u)?);
        }
        Ok(Self { limits, commands })
    }
}

fn command(u: &mut Unstructured<'_>) -> Result<Command> {
    let choice = u.int_in_range(0..=31_u8)?;
    let node = u.int_in_range(0..=2)?;
    let kind = *u.choose(&Kind::ALL)?;
    // A name belongs to one kind of collection.
    let names = match kind {
        Kind::Map => ["map", "other map"],
        Kind::Queue => ["queue", "other queue"],
        Kind::Record => ["record", "other record"],
        _ => ["remote map", "other remote map"],
    };
    let event = *u.choose(&["", "joined", "left"])?;
    let name = *u.choose(&names)?;
    Ok(match choice {
        0 => Command::Restart { node },
        1 => Command::AddNode,
        2 => Command::RemoveNode { node },
        3 => Command::Copy { kind, from: names[0], to: names[1] },
        4 => Command::Drop { kind, name },
        5 | 6 => Command::Subscribe { node, event, metadata: u.int_in_range(0..=2)? },
        7 => Command::Unsubscribe { node, event },
        8 => Command::UpdateMetadata {
            node,
            event,
            metadata: u.int_in_range(0..=2)?,
            expected: u.int_in_range(0..=2)?,
        },
        9 => Command::UnsubscribeAll { node },
        10 => Command::Publish { node, event },
        _ => Command::Execute { node, name, operation: operation(u, kind)? },
    })
}

/// Executes the commands on a group that starts with one node. After each command, compares its
/// result and the contents of all collections on all nodes with the models.
///
/// # Panics
/// If they differ.
pub fn run(script: &Script) {
    let mut run = Run::new(&script.limits);
    for command in &script.commands {
        run.execute(command);
        run.compare(command);
    }
}

/// An event, its subscriber and the metadata.
type Subscription = (String, NodeId, u8);

struct Run<'a> {
    limits: &'a Limits,
    cluster: Cluster,
    store: Arc<Mutex<Store>>,
    nodes: Vec<NodeId>,
    models: BTreeMap<(Kind, &'static str), Model>,
    subscriptions: Vec<Subscription>,
}

impl<'a> Run<'a> {
    fn new(limits: &'a Limits) -> Self {
        let configure = |config: &mut Config| limits.apply_to(config);
        let mut cluster = Cluster::with_config(1, configure).expect("the limits are valid");
        let store = Arc::new(Mutex::new(Store::default()));
        let shared = Arc::clone(&store);
        cluster.set_remote_store(move |call| shared.lock().expect("not poisoned").perform(call));
        let nodes = vec![NodeId::new(1)];
        Self { limits, cluster, store, nodes, models: BTreeMap::new(), subscriptions: Vec::new() }
    }

    fn node(&self, number: usize) -> NodeId {
        self.nodes[number % self.nodes.len()]
    }

    fn execute(&mut self, command: &Command) {
        match command {
            Command::Execute { node, name, operation } => {
                let node = self.node(*node);
                self.cluster.take_events(node);
                let result = execute(&mut self.cluster, node, name, operation);

                let kind = operation.kind();
                let model = self.models.entry((kind, name)).or_insert_with(|| Model::new(kind));
                let before = model.clone();
                assert_eq!(result, model.execute(operation), "{operation}");
                crate::events::check(kind, name, before, &self.cluster.take_events(node), model);
            }
            Command::Copy { kind, from, to } => self.copy(*kind, from, to),
            Command::Drop { kind, name } => self.drop_collection(*kind, name),
            Command::Restart { node } => self.cluster.restart(self.node(*node)),
            Command::AddNode if self.nodes.len() < MAX_NODES => {
                let limits = self.limits;
                let added = self.cluster.add_with_config(|config| limits.apply_to(config));
                self.nodes.push(added.expect("the limits are valid"));
            }
            Command::RemoveNode { node } if self.nodes.len() > 1 => {
                let removed = self.node(*node);
                self.cluster.remove(removed).expect("another voter remains");
                self.nodes.retain(|node| *node != removed);
                self.subscriptions.retain(|(_, node, _)| *node != removed);
            }
            Command::AddNode | Command::RemoveNode { .. } => {}
            Command::Subscribe { .. }
            | Command::Unsubscribe { .. }
            | Command::UpdateMetadata { .. }
            | Command::UnsubscribeAll { .. }
            | Command::Publish { .. } => self.use_emitter(command),
        }
    }

    fn use_emitter(&mut self, command: &Command) {
        let place = |subscriptions: &[Subscription], node: NodeId, event: &str| {
            subscriptions.iter().position(|(name, id, _)| (name.as_str(), *id) == (event, node))
        };
        match command {
            Command::Subscribe { node, event, metadata } => {
                let node = self.node(*node);
                let found = place(&self.subscriptions, node, event);
                match found {
                    Some(place) => self.subscriptions[place].2 = *metadata,
                    None => self.subscriptions.push(((*event).to_owned(), node, *metadata)),
                }
                let is_new = self.cluster.call_on(node, EMITTER.subscribe(event, metadata));
                assert_eq!(is_new.ok(), Some(found.is_none()));
            }
            Command::Unsubscribe { node, event } => {
                let node = self.node(*node);
                let found = place(&self.subscriptions, node, event);
                found.map(|place| self.subscriptions.remove(place));
                let removed = self.cluster.call_on(node, EMITTER.unsubscribe(event));
                assert_eq!(removed.ok(), Some(found.is_some()));
            }
            Command::UpdateMetadata { node, event, metadata, expected } => {
                let node = self.node(*node);
                let found = place(&self.subscriptions, node, event)
                    .filter(|place| self.subscriptions[*place].2 == *expected);
                if let Some(place) = found {
                    self.subscriptions[place].2 = *metadata;
                }
                let call = EMITTER.update_metadata(event, metadata, expected);
                assert_eq!(self.cluster.call_on(node, call).ok(), Some(found.is_some()));
            }
            Command::UnsubscribeAll { node } => {
                let (node, before) = (self.node(*node), self.subscriptions.len());
                self.subscriptions.retain(|(_, id, _)| *id != node);
                let removed = self.cluster.call_on(node, EMITTER.clear());
                assert_eq!(removed.ok(), Some((before - self.subscriptions.len()) as u64));
            }
            Command::Publish { node, event } => {
                let node = self.node(*node);
                let delivered = self.cluster.call_on(node, EMITTER.publish(event, ()));
                let received: BTreeSet<NodeId> =
                    delivered.expect("publishing succeeds").received.into_iter().collect();
                let subscribed = self.subscriptions.iter().filter(|(name, ..)| name == event);
                assert_eq!(received, subscribed.map(|(_, node, _)| *node).collect());
            }
            other => panic!("{other:?} does not use the emitter"),
        }
    }

    fn copy(&mut self, kind: Kind, from: &'static str, to: &'static str) {
        let node = self.cluster.node(self.nodes[0]);
        let export = match kind {
            Kind::Map => node.map(&map(from)).export(),
            Kind::Queue => node.queue(&queue(from)).export(),
            Kind::Record => node.record(&record(from)).export(),
            _ => return,
        };
        // A collection that does not exist cannot be exported.
        let Ok(export) = export else { return };
        let export = Export::decode(&export.encode()).expect("it was just encoded");
        let import = match kind {
            Kind::Map => map(to).import(&export, true),
            Kind::Queue => queue(to).import(&export, true),
            _ => record(to).import(&export, true),
        };
        let imported = self.cluster.call(import.expect("the kind is the same"));
        imported.expect("an export can be imported");
        let copied = self.models.get(&(kind, from)).cloned();
        self.models.insert((kind, to), copied.unwrap_or_else(|| Model::new(kind)));
    }

    fn drop_collection(&mut self, kind: Kind, name: &'static str) {
        let call = match kind {
            Kind::Map => map(name).drop_collection(),
            Kind::Queue => queue(name).drop_collection(),
            Kind::Record => record(name).drop_collection(),
            // The external store keeps the entries.
            _ => return,
        };
        self.cluster.call(call).expect("a collection can be dropped");
        self.models.remove(&(kind, name));
    }

    fn compare(&self, after: &Command) {
        for node in self.cluster.nodes() {
            let id = node.status().identity;
            for ((kind, name), model) in &self.models {
                let contents = contents(node, &self.store, *kind, name);
                let mut expected = model.clone();
                if let (Kind::RemoteMap, Model::Entries(entries)) = (kind, &mut expected) {
                    entries.sort();
                }
                assert_eq!(contents, expected, "{name} on {id} after {after:?}");
            }
            let subscriptions = node.emitter(&EMITTER).subscriptions();
            let subscriptions: Vec<Subscription> =
                subscriptions.map(|it| it.expect("a valid subscription")).collect();
            assert_eq!(subscriptions, self.subscriptions, "on {id} after {after:?}");
        }
    }
}

impl Limits {
    fn apply_to(&self, config: &mut Config) {
        (config.election_timeout, config.heartbeat_interval) = (Ticks::new(3), Ticks::new(1));
        config.max_log_entries = self.max_log_entries;
        config.trailing_log_bytes = 0;
        config.snapshot_chunk_bytes = self.snapshot_chunk_bytes;
        config.step_budget_bytes = self.step_budget_bytes;
        config.max_keys = self.max_keys;
        config.max_values = self.max_values;
    }
}

/// Returns the contents of a collection. Those of a remote map are ordered by key.
fn contents(node: &Node, store: &Mutex<Store>, kind: Kind, name: &'static str) -> Model {
    match kind {
        Kind::Map => {
            let entries = node.map(&map(name)).iter();
            Model::Entries(entries.map(|entry| entry.expect("text")).collect())
        }
        Kind::Queue => {
            let values = node.queue(&queue(name)).iter();
            Model::Queue(values.map(|value| value.expect("text")).collect())
        }
        Kind::Record => {
            let text = |value: &FieldValue| Field::<String>::new("").decode(value).expect("text");
            let record = node.record(&record(name));
            let fields = record.iter().map(|(field, value)| (field, text(&value)));
            Model::Entries(fields.collect())
        }
        _ => {
            let store = store.lock().expect("not poisoned");
            let text = |bytes: &Bytes| <Cbor as Codec<String>>::decode(bytes).expect("text");
            let entries = store.maps.get(name).into_iter().flatten();
            let mut entries: Vec<_> =
                entries.map(|(key, value)| (text(key), text(value))).collect();
            entries.sort();
            Model::Entries(entries)
        }
    }
}

fn map(name: &'static str) -> Map<String, String> {
    Map::new(name)
}

fn queue(name: &'static str) -> Queue<String> {
    Queue::new(name)
}

fn record(name: &'static str) -> Record<()> {
    Record::new(name)
}

const EMITTER: Emitter<(), u8> = Emitter::new("emitter");
const MAX_NODES: usize = 3;
/// Longer scripts take too much time.
const MAX_COMMANDS: usize = 100;
