//! The calls in a recovered group are checked from the recovery on.

use std::time::Duration;

use hamok::operating::GroupId;
use hamok::{Map, Queue, Record};

use crate::collections::{CallResult, MapOperation, Operation, QueueOperation, RecordOperation};
use crate::deployments::spec::Spec;
use crate::deployments::world::World;
use crate::history::{CallId, CallOutcome, History};
use crate::observation::Violation;

/// Returns a group that was recovered with one value in a map, a queue and a record, and the index of its state.
fn recovered() -> (World, GroupId, u64) {
    let mut world = World::new(1);
    let (address, folder) = (world.address(), world.folder());
    let spec = || Spec::new(&address, &[]).folder(folder);

    let first = world.start_ready(spec());
    let lost = world.status(first).group;
    world.call(first, async |node| {
        let field = hamok::Field::<String>::new("f0");
        node.call(Map::<String, String>::new("keys").set("k1", "old")).await.expect("it runs");
        node.call(Queue::<String>::new("queue1").push("old")).await.expect("it runs");
        node.call(Record::<()>::new("record1").set(&field, "old")).await.expect("it runs");
    });
    world.stop(first);

    let second = world.start_ready(spec().with(|settings| settings.recover = lost));
    world.run_for(Duration::from_secs(1));
    let status = world.status(second);
    assert_ne!(status.group, lost);
    (world, status.group.expect("it is ready"), status.applied.get())
}

/// Judges a history with one read that has returned this value.
fn judge(name: &str, read: &Operation, value: Option<&str>) -> Result<(), Violation> {
    let (mut world, group, index) = recovered();
    let (call, moment) = (CallId { client: 1, number: 1 }, world.moment());
    let result = CallResult::Value(value.map(str::to_owned));

    let mut history = History::new();
    history.invoke(call, moment, name, read.clone());
    history.complete(call, moment, CallOutcome::Done { index: Some(index), result });
    world.audit.finish(moment, &[(group, history)].into())
}

#[test]
fn a_read_in_a_recovered_group_must_return_the_inherited_value() {
    for (name, read) in [
        ("keys", Operation::Map(MapOperation::Read { key: "k1".into() })),
        ("queue1", Operation::Queue(QueueOperation::ReadFront)),
        ("record1", Operation::Record(RecordOperation::Read { field: "f0".into() })),
    ] {
        assert_eq!(judge(name, &read, Some("old")), Ok(()), "{name}");

        let violation = judge(name, &read, None).expect_err("the value is lost");
        assert!(violation.text.contains("by the log this call returns \"old\""), "{violation}");
    }
}
