//! Clients that make the calls of the package.

use hamok::NodeId;
use hamok::embedding::{Reply, Request};
use hamok::internal::AdminRequest;
use hamok::operating::MemberChange;
use hamok_js::{Value, list, request_of};
use hamok_sim::workloads::{Context, Workload};

/// Each call, as the engine takes it and as a request.
#[derive(Clone)]
pub(crate) struct Calls {
    all: Vec<(Value, Request)>,
    made: u64,
}

/// The longest time between two calls, in microseconds.
const MAX_PAUSE: u64 = 100_000;

impl Calls {
    pub(crate) fn new() -> Self {
        let with_request = |call: Value| (call.clone(), request_of(call).expect("it is valid"));
        Self { all: (0..3).flat_map(calls).map(with_request).collect(), made: 0 }
    }

    /// Returns the call of a client, or of the simulated administrator.
    pub(crate) fn describe(&self, request: &Request) -> Value {
        let found = self.all.iter().find(|(_, known)| known == request);
        let call = found.map_or_else(|| administration(request), |(call, _)| call.clone());
        assert_eq!(&request_of(call.clone()).expect("it is valid"), request);
        call
    }
}

impl Workload for Calls {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.timer(1, 0, MAX_PAUSE);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, _: u64) {
        self.made += 1;
        let node = NodeId::new(1 + context.draw(0, self.made) % context.plan().nodes);
        let (_, request) = &self.all[context.draw(1, self.made) as usize % self.all.len()];
        context.request(client, self.made, node, request.clone());
        context.timer(client, 0, context.draw(2, self.made) % MAX_PAUSE);
    }

    fn on_reply(&mut self, _: &mut Context<'_>, _: u64, _: u64, _: Reply) {}
}

fn calls(number: u8) -> Vec<Value> {
    let key = || Value::Bytes(vec![number]);
    let value = |byte: u8| Value::Bytes(vec![byte; 1 + 40 * usize::from(byte)]);
    let push = || list!["queue", "q", "push", list![value(number), key()]];
    let conditions = || list![list!["map", "m", "lacks", key()]];
    let changes = || list![push(), list!["map", "m", "set", (), key(), value(1)]];
    vec![
        list!["map", "m", "set", (), key(), value(number)],
        list!["map", "m", "set", "after", 30_u32, key(), value(1)],
        list!["map", "m", "insert", "owned", key(), value(2)],
        list!["map", "m", "updateIf", (), key(), value(0), value(1)],
        list!["map", "m", "removeAll", (), list![key()]],
        list!["map", "m", "read", (), key()],
        push(),
        list!["queue", "q", "pop"],
        list!["record", "r", "create", list!["a", key()]],
        list!["record", "r", "set", "b", value(number)],
        list!["emitter", "e", "subscribe", "event", key()],
        list!["emitter", "e", "publish", "event", value(number)],
        list!["jobs", "j", "push", value(number), u32::from(number)],
        list!["leases", "l", "open", key(), 40_u32],
        list!["schedule", "s", "after", key(), 20_u32, conditions(), changes()],
        list!["group", "", "transaction", conditions(), changes()],
        list!["group", "", "sync"],
    ]
}

fn administration(request: &Request) -> Value {
    let change = |change: &MemberChange| match change {
        MemberChange::Add { peer, metadata, voter, replaces } => {
            list!["add", peer.id, Value::id(peer.incarnation.get()), metadata, *voter, *replaces]
        }
        MemberChange::Remove(id) => list!["remove", *id],
        MemberChange::Promote(id) => list!["promote", *id],
        MemberChange::Demote(id) => list!["demote", *id],
        other => panic!("the engine has no {other}"),
    };
    match request.administration() {
        Some(AdminRequest::Change(all)) => {
            list!["group", "", "changeMembers", Value::list(all.iter().map(change))]
        }
        Some(AdminRequest::Join { voter }) => list!["group", "", "join", *voter],
        Some(AdminRequest::Leave) => list!["group", "", "leave"],
        Some(AdminRequest::Transfer(to)) => list!["group", "", "transfer", *to],
        _ => list!["group", "", "stop"],
    }
}
