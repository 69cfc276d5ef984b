//! Conditions on existence, and on values whose type has changed.

use hamok::{
    Cbor, Cluster, Collection, Condition, Field, Map, Record, Schedule, Ticks, Transaction,
};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Old {
    level: u32,
}

#[derive(Serialize, Deserialize)]
struct New {
    level: u32,
    #[serde(default)]
    gold: u32,
}

const OLD: Map<u64, Old, Cbor> = Map::new("players");
const NEW: Map<u64, New, Cbor> = Map::new("players");
const MATCH: Record<()> = Record::new("match");
const OLD_HOST: Field<Old, Cbor> = Field::new("host");
const HOST: Field<New, Cbor> = Field::new("host");
const LATER: Schedule<u64> = Schedule::new("later");
const STORED: Old = Old { level: 7 };
const SAME: New = New { level: 7, gold: 0 };
const OTHER: New = New { level: 7, gold: 1 };

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn holds(cluster: &mut Cluster, condition: Condition) -> bool {
    let mut transaction = Transaction::new();
    transaction.require(condition);
    cluster.call(transaction.commit()).expect("it is executed").is_ok()
}

#[test]
fn keys_and_fields_can_be_required_to_exist() -> Result {
    let cluster = &mut Cluster::new(3)?;
    let all = || [NEW.has_key(1), NEW.has_key(2), MATCH.has_field(&HOST), MATCH.lacks(&HOST)];
    assert_eq!(all().map(|it| holds(cluster, it)), [false, false, false, true]);
    cluster.call(NEW.set(1, SAME))?;
    cluster.call(MATCH.set(&HOST, SAME))?;
    assert_eq!(all().map(|it| holds(cluster, it)), [true, false, true, false]);
    Ok(())
}

#[test]
fn collections_can_be_required_to_exist() -> Result {
    let cluster = &mut Cluster::new(3)?;
    let all = || [MATCH.is_missing(), MATCH.exists(), MATCH.has_contents()];
    cluster.call(MATCH.set(&HOST, SAME))?;
    assert_eq!(all().map(|it| holds(cluster, it)), [false, true, true]);
    cluster.call(MATCH.clear())?;
    assert_eq!(all().map(|it| holds(cluster, it)), [false, true, false]);
    cluster.call(MATCH.drop_collection())?;
    assert_eq!(all().map(|it| holds(cluster, it)), [true, false, false]);
    Ok(())
}

#[test]
fn values_are_compared_as_the_program_reads_them() -> Result {
    let cluster = &mut Cluster::new(3)?;
    cluster.call(OLD.set(1, STORED))?;
    cluster.call(MATCH.set(&OLD_HOST, STORED))?;
    let all =
        [NEW.has(1, SAME), NEW.has(1, OTHER), MATCH.has(&HOST, SAME), MATCH.has(&HOST, OTHER)];
    assert_eq!(all.map(|it| holds(cluster, it)), [true, false, true, false]);
    assert!(cluster.call(MATCH.update_if(&HOST, OTHER, SAME))?);
    Ok(())
}

#[test]
fn conditional_calls_in_a_transaction_accept_older_forms() -> Result {
    let cluster = &mut Cluster::new(1)?;
    cluster.call(OLD.set_all([(1, STORED), (2, STORED), (3, STORED)]))?;
    let mut transaction = Transaction::new();
    transaction.add(NEW.set(3, SAME));
    let calls = [NEW.update_if(1, OTHER, SAME), NEW.remove_if(2, SAME), NEW.remove_if(3, SAME)];
    let parts = calls.map(|call| transaction.add(call));
    let results = cluster.call(transaction.commit())??;
    assert_eq!(parts.map(|part| results.get(part)), [Ok(true), Ok(true), Ok(true)]);
    Ok(())
}

#[test]
fn a_scheduled_condition_accepts_both_forms() -> Result {
    let cluster = &mut Cluster::new(3)?;
    for key in 1..=3 {
        cluster.call(OLD.set(key, STORED))?;
        let mut remove = Transaction::new();
        remove.require(NEW.has(key, SAME));
        remove.add(NEW.delete(key));
        cluster.call(LATER.after(key, Ticks::new(10), remove))?;
    }
    cluster.call(NEW.set_all([(2, SAME), (3, OTHER)]))?;
    cluster.advance(Ticks::new(20));
    assert_eq!(cluster.node(2).map(&NEW).keys().collect::<Vec<_>>(), [Ok(3)]);
    Ok(())
}
