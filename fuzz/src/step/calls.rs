//! The calls that a script can make.

use hamok::embedding::Request;
use hamok::operating::MemberChange;
use hamok::{
    Collection, Emitter, Jobs, Lease, Leases, Lock, Map, Node, NodeId, RemoteMap, Schedule, Ticks,
    Transaction,
};

use crate::machine::request_of;

/// Returns a request for this node.
pub(super) fn request(kind: u8, detail: u8, node: &Node) -> Request {
    let id = NodeId::new(u64::from(detail));
    match kind {
        0 => request_of(MAP.set(detail, vec![detail; 60])),
        1 => request_of(MAP.expires_after(Ticks::new(id.get())).set(detail, vec![detail; 60])),
        2 => request_of(MAP.owned().set(detail, vec![detail; 60])),
        3 => request_of(LOCK.acquire(detail)),
        4 => request_of(MAP.read(detail)),
        5 => request_of(MAP.set_all((0..detail).map(|key| (key, vec![key])))),
        6 => request_of(MAP.clear()),
        7 => request_of(MAP.close()),
        8 => request_of(MAP.reopen()),
        9 => request_of(MAP.drop_collection()),
        10 => request_of(EMITTER.subscribe("event", detail)),
        11 => request_of(EMITTER.publish("event", detail)),
        12 => request_of(EMITTER.notify("event", detail)),
        13 if detail == 6 => request_of(REMOTE.adopt()),
        13 if detail == 7 => request_of(REMOTE.give_up()),
        13 => request_of(REMOTE.set(detail, detail)),
        14 => request_of(REMOTE.read(detail)),
        15 => request_of(REMOTE.get(detail)),
        16 => request_of(hamok::operating::transfer_leadership((detail > 3).then_some(id))),
        17 => request_of(hamok::operating::change_members([MemberChange::Remove(id)])),
        18 => request_of(hamok::operating::change_members([MemberChange::Demote(id)])),
        19 => request_of(hamok::operating::change_members([MemberChange::Promote(id)])),
        20 => request_of(hamok::operating::join(detail > 3)),
        21 if detail == 0 => request_of(hamok::embedding::stop()),
        21 => request_of(hamok::operating::leave()),
        22 => request_of(hamok::embedding::open_session()),
        23 => request_of(JOBS.with_delay(Ticks::new(id.get() % 3)).push(detail)),
        24 => request_of(JOBS.claim(usize::from(detail), Ticks::new(id.get()))),
        25 => request_of(schedule(detail).commit()),
        26..=29 => match (kind, first_lease(node)) {
            (27, Some(lease)) => request_of(LEASES.renew(lease)),
            (28, Some(lease)) => request_of(MAP.owned_by(lease).set(detail, vec![detail])),
            (29, Some(lease)) => request_of(LEASES.end(lease)),
            _ => request_of(LEASES.open(detail, Ticks::new(id.get()))),
        },
        _ => request_of(hamok::sync()),
    }
}

fn first_lease(node: &Node) -> Option<Lease> {
    let (lease, _) = node.leases(&LEASES).iter().next()?.ok()?;
    Some(lease)
}

/// Returns a transaction that schedules another one.
fn schedule(detail: u8) -> Transaction {
    let mut later = Transaction::new();
    later.require(MAP.lacks(detail));
    later.add(MAP.set(detail, vec![detail]));
    later.add(JOBS.push(detail));
    let mut transaction = Transaction::new();
    transaction.add(if detail > 3 {
        SCHEDULE.when_process_ends(detail, later)
    } else {
        SCHEDULE.after(detail, Ticks::new(detail.into()), later)
    });
    transaction
}

const MAP: Map<u8, Vec<u8>> = Map::new("map");
const LOCK: Lock<u8> = Lock::new("lock");
const JOBS: Jobs<u8> = Jobs::new("jobs").with_max_attempts(2);
const SCHEDULE: Schedule<u8> = Schedule::new("schedule");
const LEASES: Leases<u8> = Leases::new("leases");
const EMITTER: Emitter<u8, u8> = Emitter::new("emitter");
const REMOTE: RemoteMap<u8, u8> = RemoteMap::new("remote map");
/// The highest kind of request.
pub const LAST_REQUEST: u8 = 30;
