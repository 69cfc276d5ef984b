//! Leases, which end with everything that belongs to them.

use std::error::Error;

use hamok::events::{Event, LeaseEvent};
use hamok::{
    Cluster, Collection, EncodeError, Failure, Lease, Leases, Map, Refusal, Schedule, Ticks,
    Transaction,
};

const PLAYERS: Leases<String> = Leases::new("players");
const SEATS: Map<u64, String> = Map::new("seats");
const LATER: Schedule<u64> = Schedule::new("later");
const TIME: Ticks = Ticks::new(100);

type Result = std::result::Result<(), Box<dyn Error>>;

/// Returns what happened to the leases since the last call, and to how many seats.
fn events(cluster: &mut Cluster, node: u64) -> (Vec<LeaseEvent<String>>, usize) {
    let mut seats = 0;
    let events = cluster.take_events(node).into_iter().filter_map(|event| {
        let Event::Changed(change) = event else { return None };
        seats += usize::from(change.collection() == SEATS.name());
        PLAYERS.event(&change)
    });
    (events.map(|event| event.expect("the value is a string")).collect(), seats)
}

fn open(cluster: &mut Cluster, name: &str) -> std::result::Result<Lease, Failure> {
    let lease = cluster.call(PLAYERS.open(name, TIME))?;
    cluster.call(SEATS.owned_by(lease).set(lease_number(lease), name))?;
    Ok(lease)
}

fn lease_number(lease: Lease) -> u64 {
    lease.to_string().trim_start_matches("lease ").parse().expect("a number")
}

#[test]
fn a_lease_lasts_while_it_is_renewed_whichever_node_leads() -> Result {
    let mut cluster = Cluster::new(3)?;
    let (ada, bob) = (open(&mut cluster, "ada")?, open(&mut cluster, "bob")?);
    for round in 0..12 {
        let leader = cluster.node(1).status().leader.expect("it has one").get();
        let server = if leader == 1 { 2 } else { 1 };
        assert!(cluster.call_on(server, PLAYERS.renew(ada))?, "{round}");
        if round % 4 == 3 {
            cluster.crash(leader);
            cluster.advance(Ticks::new(60));
            cluster.restart(leader);
        } else {
            cluster.advance(Ticks::new(60));
        }
    }
    let node = cluster.node(3);
    assert_eq!(node.leases(&PLAYERS).get(ada)?.as_deref(), Some("ada"));
    assert!(!node.leases(&PLAYERS).contains(bob));
    assert_eq!(node.map(&SEATS).len(), 1);
    assert!(!cluster.call(PLAYERS.renew(bob))?);
    Ok(())
}

#[test]
fn a_lease_ends_with_all_its_entries_and_then_executes_transactions() -> Result {
    let mut cluster = Cluster::new(3)?;
    let ada = open(&mut cluster, "ada")?;
    let bob = open(&mut cluster, "bob")?;
    // More than one log entry can remove.
    for seat in 1_000..1_600 {
        cluster.call(SEATS.owned_by(ada).set(seat, "ada"))?;
    }
    let mut free = Transaction::new();
    free.require(SEATS.lacks(1_599));
    free.add(SEATS.set(1, "free"));
    cluster.call(LATER.when_lease_ends(1, ada, free))?;
    events(&mut cluster, 1);

    assert!(cluster.call(PLAYERS.end(ada))?);
    assert!(!cluster.call(PLAYERS.end(ada))?, "it has ended");
    let ended = Err(Failure::Refused(Refusal::LeaseEnded));
    assert_eq!(cluster.call(SEATS.owned_by(ada).set(2, "late")), ended);
    cluster.advance(Ticks::new(10));
    let (changes, seats) = events(&mut cluster, 1);
    assert_eq!(changes, [LeaseEvent::Ended { lease: ada, value: "ada".to_owned() }]);
    assert_eq!(seats, 602, "601 entries are removed, and one is written");
    let node = cluster.node(1);
    assert_eq!(node.map(&SEATS).get(1)?.as_deref(), Some("free"));
    let leases: std::result::Result<Vec<_>, _> = node.leases(&PLAYERS).iter().collect();
    assert_eq!(leases?, [(bob, "bob".to_owned())]);
    Ok(())
}

#[test]
fn a_transaction_can_end_a_lease_and_cannot_open_one() -> Result {
    let mut cluster = Cluster::new(1)?;
    let ada = open(&mut cluster, "ada")?;
    let mut leave = Transaction::new();
    leave.add(SEATS.set(1, "free"));
    leave.add(PLAYERS.end(ada));
    cluster.call(leave.commit())??;
    assert!(!cluster.node(1).leases(&PLAYERS).contains(ada));

    let bob = open(&mut cluster, "bob")?;
    let mut late = Transaction::new();
    late.add(PLAYERS.end(bob));
    late.add(SEATS.owned_by(bob).set(2, "bob"));
    let ended = Err(Failure::Refused(Refusal::LeaseEnded));
    assert_eq!(cluster.call(late.commit()).map(|_| ()), ended);
    assert!(cluster.node(1).leases(&PLAYERS).contains(bob), "nothing has changed");

    let mut enter = Transaction::new();
    enter.add(PLAYERS.open("eve", TIME));
    let refused = cluster.call(enter.commit()).map(|_| ());
    assert_eq!(refused, Err(Failure::Encode(EncodeError::NotTransactional)));
    Ok(())
}

#[test]
fn leases_cannot_be_dropped_while_one_is_open() -> Result {
    let mut cluster = Cluster::new(1)?;
    let ada = open(&mut cluster, "ada")?;
    assert_eq!(cluster.call(PLAYERS.drop_collection()), Err(Failure::Refused(Refusal::LeasesOpen)));
    cluster.call(PLAYERS.end(ada))?;
    cluster.advance(Ticks::new(5));
    assert!(cluster.call(PLAYERS.drop_collection())?);
    Ok(())
}

#[test]
fn a_value_of_another_type_is_not_decoded() -> Result {
    let mut cluster = Cluster::new(1)?;
    let ada = open(&mut cluster, "ada")?;
    assert!(cluster.node(1).leases(&Leases::<(u64, u64)>::new("players")).get(ada).is_err());
    assert!(cluster.node(1).leases(&Leases::<String>::new("seats")).iter().next().is_none());
    Ok(())
}
