//! Executes operations on a cluster through the typed handles.

use hamok::{Call, Cluster, Field, Map, NodeId, Queue, Record, RemoteMap};
use hamok_sim::collections::{
    CallResult, MapOperation, Operation, QueueOperation, RecordOperation,
};
use serde::Deserialize;
use serde::ser::{Serialize, SerializeStruct, Serializer};

use crate::operations::FIELDS;

/// The type of all records.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only the names of the fields are used")]
pub struct Instance {
    f0: String,
    f1: String,
    f2: String,
    f3: String,
}

/// An [`Instance`] with some of its fields.
struct Partial<'a>(&'a [(String, String)]);

impl Serialize for Partial<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Instance", self.0.len())?;
        for (name, value) in self.0 {
            let name = FIELDS.into_iter().find(|field| field == name).expect("a known field");
            fields.serialize_field(name, value)?;
        }
        fields.end()
    }
}

/// Executes an operation on the collection `name`, through one node.
///
/// # Panics
/// If it fails.
pub fn execute(
    cluster: &mut Cluster,
    node: NodeId,
    name: &'static str,
    operation: &Operation,
) -> CallResult {
    let mut through = Through { cluster, node };
    match operation {
        Operation::Map(operation) => through.on_map(&Map::new(name), operation),
        Operation::RemoteMap(operation) => through.on_remote_map(&RemoteMap::new(name), operation),
        Operation::Queue(operation) => through.on_queue(&Queue::new(name), operation),
        Operation::Record(operation) => through.on_record(&Record::new(name), operation),
        other => panic!("no call for {other}"),
    }
}

struct Through<'a> {
    cluster: &'a mut Cluster,
    node: NodeId,
}

/// Defines a method for the operations that both kinds of maps have.
macro_rules! map_operations {
    ($name:ident, $map:ident) => {
        fn $name(&mut self, map: &$map<String, String>, operation: &MapOperation) -> CallResult {
            use MapOperation as Op;
            match operation {
                Op::Set { key, value } => CallResult::Value(self.call(map.set(key, value))),
                Op::SetAll { entries } => {
                    CallResult::Entries(self.call(map.set_all(pairs(entries))))
                }
                Op::Insert { key, value } => CallResult::Value(self.call(map.insert(key, value))),
                Op::InsertAll { entries } => {
                    CallResult::Entries(self.call(map.insert_all(pairs(entries))))
                }
                Op::UpdateIf { key, value, expected } => {
                    CallResult::Flag(self.call(map.update_if(key, value, expected)))
                }
                Op::Remove { key } => CallResult::Value(self.call(map.remove(key))),
                Op::RemoveAll { keys } => CallResult::Entries(self.call(map.remove_all(keys))),
                Op::RemoveIf { key, expected } => {
                    CallResult::Flag(self.call(map.remove_if(key, expected)))
                }
                Op::Delete { key } => CallResult::Flag(self.call(map.delete(key))),
                Op::DeleteAll { keys } => CallResult::Keys(self.call(map.delete_all(keys))),
                Op::Clear => CallResult::Count(self.call(map.clear())),
                Op::Read { key } => CallResult::Value(self.call(map.read(key))),
                Op::ReadAll { keys } => CallResult::Entries(self.call(map.read_all(keys))),
                Op::ReadLen => CallResult::Count(self.call(map.read_len())),
                other => panic!("no call for {other}"),
            }
        }
    };
}

impl Through<'_> {
    fn call<R>(&mut self, call: Call<R>) -> R {
        match self.cluster.call_on(self.node, call) {
            Ok(result) => result,
            Err(failure) => panic!("a call on {} failed: {failure}", self.node),
        }
    }

    map_operations!(on_map, Map);
    map_operations!(on_remote_map, RemoteMap);

    fn on_queue(&mut self, queue: &Queue<String>, operation: &QueueOperation) -> CallResult {
        use QueueOperation as Op;
        match operation {
            Op::Push { value } => self.call(queue.push(value)),
            Op::PushAll { values } => self.call(queue.push_all(values)),
            Op::Pop => return CallResult::Value(self.call(queue.pop())),
            Op::PopMany { count } => return CallResult::Values(self.call(queue.pop_many(*count))),
            Op::Clear => return CallResult::Count(self.call(queue.clear())),
            Op::ReadFront => return CallResult::Value(self.call(queue.read_front())),
            Op::ReadLen => return CallResult::Count(self.call(queue.read_len())),
            other => panic!("no call for {other}"),
        }
        CallResult::Nothing
    }

    fn on_record(&mut self, record: &Record<Instance>, operation: &RecordOperation) -> CallResult {
        use RecordOperation as Op;
        let field = |name: &String| Field::<String>::named(name.clone());
        let fields = match operation {
            Op::Set { field: name, value } => {
                return CallResult::Value(self.call(record.set(&field(name), value)));
            }
            Op::Insert { field: name, value } => {
                return CallResult::Value(self.call(record.insert(&field(name), value)));
            }
            Op::UpdateIf { field: name, value, expected } => {
                let call = record.update_if(&field(name), value, expected);
                return CallResult::Flag(self.call(call));
            }
            Op::Delete { field: name } => {
                return CallResult::Flag(self.call(record.delete(&field(name))));
            }
            Op::Clear => return CallResult::Count(self.call(record.clear())),
            Op::Read { field: name } => {
                return CallResult::Value(self.call(record.read(&field(name))));
            }
            Op::UpdateInstanceIf { entries, expected } => {
                let call = record.update_instance_if(&Partial(entries), &Partial(expected));
                return CallResult::Flag(self.call(call));
            }
            Op::ReadInstance { .. } => self.call(record.read_instance()),
            Op::InsertInstance { entries } => self.call(record.insert_instance(&Partial(entries))),
            other => panic!("no call for {other}"),
        };
        let value = |name: &String| fields.get(&field(name)).expect("the value is text");
        let mut names = Vec::from_iter(fields.names().map(|name| name.into_owned()));
        // The model has the fields in the order of their names, and a read in that of their writes.
        if matches!(operation, Op::ReadInstance { .. }) {
            names.sort();
        }
        let entry = |name: String| Some((name.clone(), value(&name)?));
        CallResult::Entries(names.into_iter().filter_map(entry).collect())
    }
}

fn pairs(entries: &[(String, String)]) -> impl Iterator<Item = (&String, &String)> {
    entries.iter().map(|(key, value)| (key, value))
}
