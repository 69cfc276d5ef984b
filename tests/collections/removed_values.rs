//! A removed value that cannot be decoded is not lost.

use std::fmt::Debug;

use hamok::codecs::{Bytes, Codec};
use hamok::{Cbor, Cluster, Failure, Map, Queue, Transaction, ValueError};

/// Returns the keys and values in the error.
#[track_caller]
fn rescued(result: Result<impl Debug, Failure>) -> [Vec<u64>; 2] {
    let Err(Failure::Value(ValueError::Removed { keys, values, .. })) = result else {
        panic!("{result:?}")
    };
    let decode = |bytes: &Bytes| Cbor::decode(bytes).expect("the type of the writer reads it");
    [keys, values].map(|all| all.iter().map(decode).collect::<Vec<u64>>())
}

#[test]
fn a_queue_returns_the_bytes_and_serves_later_values() -> Result<(), Failure> {
    let (wide, narrow) = (Queue::<u64, Cbor>::new("queue"), Queue::<u8, Cbor>::new("queue"));
    let mut cluster = Cluster::with_config(1, |config| config.max_values = 2).unwrap();
    cluster.call(wide.push_all([300, 1, 400, 2, 500, 3]))?;
    assert_eq!(rescued(cluster.call(narrow.pop())), [vec![], vec![300]]);
    assert_eq!(rescued(cluster.call(narrow.pop_many(3))), [vec![], vec![1, 400, 2]]);
    let mut transaction = Transaction::new();
    let popped = transaction.add(narrow.pop());
    assert_eq!(
        rescued(cluster.call(transaction.commit())?.unwrap().get(popped)),
        [vec![], vec![500]]
    );
    assert_eq!(cluster.call(narrow.pop())?, Some(3));
    Ok(())
}

#[test]
fn a_map_returns_the_bytes_of_keys_and_values() -> Result<(), Failure> {
    let (wide, narrow) = (Map::<u8, u64, Cbor>::new("map"), Map::<u8, u8, Cbor>::new("map"));
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(wide.set_all([(1, 300), (2, 7), (3, 400)]))?;
    assert_eq!(rescued(cluster.call(narrow.remove(1))), [[1], [300]]);
    assert_eq!(rescued(cluster.call(narrow.remove_all([1, 2, 3]))), [[2, 3], [7, 400]]);
    Ok(())
}
