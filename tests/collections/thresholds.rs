//! Limits and budgets that the simulator does not reach, each from both sides.

use hamok::events::Event;
use hamok::operating::{set_state_limit, take_snapshot};
use hamok::{Cluster, Failure, Jobs, Leases, Map, Queue, Refusal, Schedule, Ticks, Transaction};

const SEATS: Map<u64, u64> = Map::new("seats");
const FLOOD: Queue<Vec<u8>> = Queue::new("flood");

type Result = std::result::Result<(), Box<dyn std::error::Error>>;

/// A leader lists and ends 1,024 leases in a step, and 64 ended leases share 256 removals in an entry.
#[test]
fn any_number_of_leases_last_for_their_time_and_then_end_with_their_entries() -> Result {
    const PLAYERS: Leases<u64> = Leases::new("players");

    let mut cluster = Cluster::new(1)?;
    for count in [63, 65, 1_027] {
        let mut leases = Vec::new();
        for number in 0..count {
            leases.push(cluster.call(PLAYERS.open(number, Ticks::new(100)))?);
            let seats = (0..number % 11).map(|seat| (11 * number + seat, number));
            cluster.call(SEATS.owned_by(leases[number as usize]).set_all(seats))?;
        }
        // The next leader must list all leases at once.
        cluster.crash(1);
        cluster.restart(1);
        cluster.advance(Ticks::new(90));
        assert_eq!(cluster.node(1).leases(&PLAYERS).iter().count(), leases.len());
        let last = leases[leases.len() - 1];
        assert!(cluster.call(PLAYERS.renew(last))?);
        cluster.advance(Ticks::new(90));
        let seats: Vec<u64> = cluster.node(1).map(&SEATS).values().flatten().collect();
        assert_eq!(seats, vec![count - 1; (count as usize - 1) % 11]);
        assert!(cluster.node(1).leases(&PLAYERS).iter().flatten().eq([(last, count - 1)]));
        cluster.advance(Ticks::new(90));
        assert!(cluster.node(1).map(&SEATS).is_empty());
    }
    Ok(())
}

#[test]
fn a_claim_has_at_most_256_jobs_and_all_of_them_return() -> Result {
    const JOBS: Jobs<usize> = Jobs::new("jobs");

    let (mut cluster, mut pushes) = (Cluster::new(1)?, Transaction::new());
    (0..601).for_each(|number| _ = pushes.add(JOBS.push(number)));
    assert!(cluster.call(pushes.commit())?.is_ok());
    for (limit, times_out) in [(255, false), (256, false), (257, false), (600, true)] {
        let mut claims = Vec::new();
        let mut values = Vec::new();
        while let Some(claim) = cluster.call(JOBS.try_claim(limit, Ticks::new(50)))? {
            let expected = limit.min(256).min(601 - values.len());
            assert_eq!(cluster.node(1).jobs(&JOBS).claimed(claim).count(), expected);
            values.extend(cluster.node(1).jobs(&JOBS).claimed(claim).flat_map(|it| it.value));
            claims.push(claim);
        }
        assert!(values.into_iter().eq(0..601), "{limit}");
        if times_out {
            cluster.advance(Ticks::new(200));
        }
        for claim in claims {
            assert_eq!(cluster.call(JOBS.release(claim))?, !times_out);
        }
        assert_eq!(cluster.node(1).jobs(&JOBS).counts().ready, 601);
    }
    Ok(())
}

#[test]
fn a_schedule_overtakes_up_to_63_that_wait_for_room() -> Result {
    for waiting in [63, 64] {
        let mut cluster = Cluster::new(1)?;
        for number in 0..=waiting {
            let mut transaction = Transaction::new();
            if number < waiting {
                transaction.add(SEATS.set(number, 0));
            } else {
                transaction.add(FLOOD.clear());
            }
            let schedule = Schedule::<u8>::named(number.to_string())?;
            cluster.call(schedule.after(0, Ticks::new(10 + number), transaction))?;
        }
        cluster.call(FLOOD.push(vec![0]))?;
        cluster.call(set_state_limit(Some(1_000)))?;
        cluster.advance(Ticks::new(200));
        assert_eq!(cluster.node(1).queue(&FLOOD).is_empty(), waiting == 63);
        assert!(cluster.node(1).map(&SEATS).is_empty());
        cluster.call(set_state_limit(None))?;
        cluster.advance(Ticks::new(20));
        assert_eq!(cluster.node(1).map(&SEATS).len() as u64, waiting);
        assert!(cluster.node(1).queue(&FLOOD).is_empty());
    }
    Ok(())
}

#[test]
fn a_call_is_refused_exactly_while_the_values_exceed_the_limit() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(FLOOD.push(Vec::new()))?;
    cluster.call(FLOOD.clear())?;
    // A value has two bytes for its length, and counts 64 more. The limit has room for exactly 301.
    let limit = cluster.node(1).status().load.data_bytes + 301 * (2 + 34 + 64);
    for (limit, fitting) in [(limit, 301), (limit - 1, 300), (limit + 99, 301)] {
        cluster.call(set_state_limit(Some(limit)))?;
        cluster.call(FLOOD.push_all(vec![vec![0; 34]; 299]))?;
        let mut len = 299;
        for pops in [false, false, false, false, false, true, false, true, true, false, false] {
            if pops {
                len -= cluster.call(FLOOD.pop_many(1))?.len();
                continue;
            }
            let refusal = (len > fitting).then_some(Failure::Refused(Refusal::StateFull { limit }));
            len += usize::from(refusal.is_none());
            assert_eq!(cluster.call(FLOOD.push(vec![0; 34])).err(), refusal, "{len} in {limit}");
        }
        cluster.call(FLOOD.clear())?;
    }
    Ok(())
}

#[test]
fn a_snapshot_is_refused_exactly_if_it_exceeds_the_limit() -> Result {
    let mut cluster = Cluster::with_config(3, |it| it.trailing_log_bytes = 0)?;
    cluster.crash(3);
    cluster.call(FLOOD.push_all(vec![vec![0; 1_001]; 37]))?;
    cluster.call(take_snapshot())?;
    cluster.advance(Ticks::new(100));
    let leader = cluster.node(1).status().leader.ok_or("no leader")?;
    let size = cluster.node(leader).stored().snapshot().ok_or("no snapshot")?.bytes();
    for (limit, len) in [(size - 1, 0), (size, 37)] {
        cluster.restart_with_config(3, move |it| it.max_snapshot_bytes = limit)?;
        cluster.advance(Ticks::new(100));
        let events = cluster.take_events(3);
        let is_refused = events.iter().any(|it| matches!(it, Event::SnapshotRefused { .. }));
        assert_eq!((is_refused, cluster.node(3).queue(&FLOOD).len()), (len == 0, len));
        assert_eq!(cluster.node(3).status().problem.is_some(), is_refused);
        cluster.crash(3);
    }
    Ok(())
}
