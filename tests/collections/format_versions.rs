//! Calls that need a later format version than the first one.

use hamok::{
    Call, Cluster, Collection, Failure, Map, NotExecuted, Schedule, Ticks, Transaction,
    end_process, ready, remove_owned_entries,
};

const SCORES: Map<(u64, u64), u64> = Map::new("scores");
const LATER: Schedule<u64> = Schedule::new("later");

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

fn transaction<R>(call: Call<R>) -> Transaction {
    let mut transaction = Transaction::new();
    transaction.add(call);
    transaction
}

fn mixed_group() -> Result<Cluster> {
    Ok(Cluster::with_config(3, |config| {
        config.newest_version = if config.id.get() == 3 { 2 } else { 3 }
    })?)
}

#[track_caller]
fn assert_fails_at_once<R>(cluster: &mut Cluster, call: Call<R>) {
    let last = cluster.node(1).status().last;
    let too_old = Failure::NotExecuted(NotExecuted::GroupTooOld { version: 2, needed: 3 });
    for node in 1..=3 {
        let result = cluster.call_on(node, call.clone().with_timeout(Ticks::new(1)));
        assert_eq!(result.err().as_ref(), Some(&too_old));
    }
    assert_eq!(cluster.node(1).status().last, last);
}

#[test]
fn new_calls_never_reach_the_log_of_an_older_group() -> Result {
    let cluster = &mut mixed_group()?;
    cluster.advance(Ticks::new(30));
    assert_fails_at_once(cluster, end_process());
    assert_fails_at_once(cluster, remove_owned_entries());
    assert_fails_at_once(cluster, SCORES.drop_if_empty());
    assert_fails_at_once(cluster, SCORES.build_index());
    let mut transactions =
        vec![transaction(SCORES.prefix(1)?.delete_up_to(1)), transaction(SCORES.drop_if_empty())];
    for condition in [SCORES.has_key((1, 1)), SCORES.exists(), SCORES.has_contents()] {
        let mut conditional = Transaction::new();
        conditional.require(condition);
        transactions.push(conditional);
    }
    for inner in transactions {
        let scheduled = LATER.after(1, Ticks::new(1), inner.clone());
        assert_fails_at_once(cluster, inner.commit());
        assert_fails_at_once(cluster, scheduled.clone());
        assert_fails_at_once(cluster, LATER.when_process_ends(1, transaction(scheduled)));
    }
    Ok(())
}

#[test]
fn a_new_call_works_as_soon_as_a_new_group_is_ready() -> Result {
    for node in 1..=3 {
        let mut cluster = Cluster::new(3)?;
        cluster.call_on(node, ready())?;
        cluster.call_on(node, end_process())?;
    }
    Ok(())
}

#[test]
fn a_new_call_waits_for_a_version_that_is_about_to_be_raised() -> Result {
    let mut cluster = mixed_group()?;
    cluster.crash(3);
    cluster.restart_with_config(3, |config| config.newest_version = 3)?;
    assert!(cluster.node(3).status().version < 3);
    cluster.call_on(3, end_process())?;
    Ok(())
}
