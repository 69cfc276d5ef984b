//! The cost of a write to each kind of collection.

use std::error::Error;

use clap::ValueEnum;
use hamok::codecs::Bytes;
use hamok::embedding::Request;
use hamok::{Call, Field, Jobs, Lock, Map, Queue, Record};

use crate::compare::count;
use crate::nodes::{Disk, Nodes};
use crate::systems::Transport;

/// The calls that are measured. Values have 64 bytes.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Kind {
    /// `set` of one of 1,000 keys.
    Map,
    /// `push` and `pop` in turn.
    Queue,
    /// `set` of a field.
    Record,
    /// `push`.
    Jobs,
    /// `acquire` and `release` in turn.
    Lock,
}

/// Prints the instructions per call for each kind, in groups of several sizes.
pub(crate) fn compare() -> Result<(), Box<dyn Error>> {
    println!("{:>8} {:>9} {:>9} {:>9}", "members", 3, 5, 7);
    for kind in Kind::value_variants() {
        let [three, five, seven] = [3, 5, 7].map(|members| kind.instructions(members));
        println!("{:>8} {:>9} {:>9} {:>9}", kind.name(), three?, five?, seven?);
    }
    Ok(())
}

impl Kind {
    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Returns the instructions per call, from the difference of two runs.
    pub(crate) fn instructions(self, members: u64) -> Result<u64, Box<dyn Error>> {
        let [less, more] =
            [1_000, 5_000].map(|calls| count(&format!("calls {} {calls} {members}", self.name())));
        Ok((more? - less?) / 4_000)
    }

    /// Executes calls on the leader of a group, one at a time.
    pub(crate) fn run(self, calls: u64, members: u64) {
        let mut group = Nodes::found(members, Transport::Structs, |_| (), || Disk::Ignored);
        let (leader, mut held) = (group.leader(), None);
        for number in 0..calls {
            let value = Bytes::copy_from(&[number.to_le_bytes()[0]; 64]);
            let request = match (self, held.take()) {
                (Self::Map, _) => request(MAP.set(number % 1_000, value)),
                (Self::Queue, _) if number % 2 == 0 => request(QUEUE.push(value)),
                (Self::Queue, _) => request(QUEUE.pop()),
                (Self::Record, _) => request(RECORD.set(&FIELD, value)),
                (Self::Jobs, _) => request(JOBS.push(value)),
                (Self::Lock, Some(held)) => request(LOCK.release(held)),
                (Self::Lock, None) => {
                    let (request, ticket) = LOCK.acquire(value).into_parts().expect("it is bytes");
                    held = Some(ticket.redeem(group.execute(leader, request)).expect("it is free"));
                    continue;
                }
            };
            group.execute(leader, request);
        }
    }
}

fn request<R>(call: Call<R>) -> Request {
    call.into_parts().expect("bytes can be encoded").0
}

const MAP: Map<u64, Bytes> = Map::new("values");
const QUEUE: Queue<Bytes> = Queue::new("values");
const RECORD: Record<()> = Record::new("values");
const FIELD: Field<Bytes> = Field::new("field");
const JOBS: Jobs<Bytes> = Jobs::new("values");
const LOCK: Lock<Bytes> = Lock::new("values");
