//! The bytes and the time of a struct of ten fields, with each codec.

use std::hint::black_box;

use hamok::Map;
use hamok::codecs::{Codec, DefaultCodec, Postcard};
use serde::{Deserialize, Serialize};

use crate::nodes::{Disk, Nodes, processor_time};
use crate::systems::Transport;

#[derive(Serialize, Deserialize)]
struct Player {
    id: u64,
    name: String,
    email: String,
    level: u32,
    gold: u64,
    rating: f64,
    is_online: bool,
    team: Option<String>,
    position: (i32, i32),
    badges: Vec<u16>,
}

/// The best of so many rounds counts, since other work on the machine only adds time.
const ROUNDS: u32 = 20;
const CALLS: u32 = 5_000;

/// Prints the size, and the processor time to encode, to decode, and to write on three nodes.
pub(crate) fn run() {
    println!("{:<9} {:>6} {:>10} {:>10} {:>10}", "", "bytes", "encode ns", "decode ns", "write ns");
    measure::<DefaultCodec>("default");
    measure::<Postcard>("postcard");
}

fn measure<C: Codec<Player> + Codec<u32>>(name: &str) {
    let player = &Player {
        id: 4_711_000,
        name: "Ada Lovelace".into(),
        email: "ada@example.com".into(),
        level: 42,
        gold: 125_000,
        rating: 1_873.5,
        is_online: true,
        team: Some("red".into()),
        position: (120, -45),
        badges: vec![1, 7, 300],
    };
    let bytes = C::encode(player).expect("it can be encoded");
    let encode = nanoseconds(|_| C::encode(black_box(player)));
    let decode = nanoseconds(|_| <C as Codec<Player>>::decode(black_box(&bytes)));

    let map = Map::<u32, Player, C>::new("players");
    let mut group = Nodes::found(3, Transport::Structs, |_| (), || Disk::Ignored);
    let leader = group.leader();
    let write = nanoseconds(|call| {
        let (request, ticket) = map.set(call % 1_000, player).into_parts().expect("it is encoded");
        ticket.redeem(group.execute(leader, request)).expect("the call succeeds")
    });
    println!("{name:<9} {:>6} {encode:>10} {decode:>10} {write:>10}", bytes.len());
}

fn nanoseconds<R>(mut action: impl FnMut(u32) -> R) -> u128 {
    let rounds = (0..ROUNDS).map(|_| {
        let start = processor_time();
        for call in 0..CALLS {
            black_box(action(call));
        }
        (processor_time() - start) / CALLS
    });
    rounds.min().expect("there are rounds").as_nanos()
}
