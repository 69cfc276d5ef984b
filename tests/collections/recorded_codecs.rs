//! Data without a recorded codec, groups that record none, and collections that are dropped during a call.

use hamok::codecs::Postcard;
use hamok::embedding::{Bootstrap, Input};
use hamok::operating::{Export, ImportError, ProblemKind};
use hamok::results::JobState;
use hamok::stores::MemoryStore;
use hamok::{
    Cbor, Cluster, Collection, Config, Emitter, Failure, Field, Jobs, Leases, Lock, Map, Queue,
    Record, Refusal, RemoteMap, Schedule, Ticks, Transaction,
};
use serde::{Deserialize, Serialize};

use crate::group::{Group, config};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const LONG: Ticks = Ticks::new(1_000);
const RECORD: Record<()> = Record::new("record");
const OLD_RECORD: Record<(), Postcard> = Record::new("record");
const VISITS: Field<u32> = Field::new("visits");
const OLD_VISITS: Field<u32, Postcard> = Field::new("visits");
const REMOTE: RemoteMap<u8, u32> = RemoteMap::new("remote");
const OLD_REMOTE: RemoteMap<u8, u32, Postcard> = RemoteMap::new("remote");

fn at_version_8() -> Result<Cluster> {
    let mut cluster = Cluster::with_config(1, |config| config.newest_version = 8)?;
    cluster.set_plain_store(MemoryStore::default());
    Ok(cluster)
}

fn switch(cluster: &mut Cluster) -> Result {
    cluster.restart_with_config(1, |config| config.newest_version = Config::LATEST_VERSION)?;
    cluster.advance(Ticks::new(50));
    assert_eq!(cluster.node(1).status().version, Config::LATEST_VERSION);
    Ok(())
}

#[track_caller]
fn needs_codec<R>(result: std::result::Result<R, Failure>, collection: &str) {
    let Err(failure @ Failure::NeedsCodec(_)) = result else { panic!("{:?}", result.err()) };
    let text = failure.to_string();
    assert!(text.contains(collection) && text.contains("add `Postcard`"), "{text}");
}

#[test]
fn at_version_8_the_default_codec_only_uses_the_kinds_that_record_it() -> Result {
    let mut cluster = at_version_8()?;
    needs_codec(cluster.call(RECORD.set(&VISITS, 1)), "record");
    needs_codec(cluster.call(REMOTE.set(1, 1)), "remote");
    needs_codec(cluster.call(Lock::<u8>::new("lock").acquire(1)), "lock");
    needs_codec(cluster.call(Leases::<u8>::new("leases").open(1, LONG)), "leases");
    needs_codec(cluster.call(Emitter::<u8>::new("news").publish("today", 1)), "news");
    needs_codec(cluster.call(Emitter::<u8>::new("news").subscribe("today", ())), "news");
    let later = Schedule::<u8>::new("later").after(1, LONG, Transaction::new());
    needs_codec(cluster.call(later), "later");
    assert_eq!(cluster.node(1).collections().count(), 0);

    let map = Map::<u8, u8>::new("map");
    cluster.call(map.set(1, 1))?;
    cluster.call(Queue::<u8>::new("queue").push(1))?;
    cluster.call(Jobs::<u8>::new("jobs").push(1))?;
    switch(&mut cluster)?;
    assert_eq!(cluster.call(map.set(1, 2))?, Some(1));
    assert_eq!(cluster.call(RECORD.set(&VISITS, 1))?, None);
    Ok(())
}

#[test]
fn only_a_named_codec_is_recorded_for_older_data_and_a_wrong_one_can_be_corrected() -> Result {
    let mut cluster = at_version_8()?;
    cluster.call(OLD_RECORD.set(&OLD_VISITS, 32))?;
    cluster.call(OLD_REMOTE.set(1, 32))?;
    needs_codec(cluster.call(RECORD.read(&VISITS)), "record");
    needs_codec(cluster.call(REMOTE.get(1)), "remote");
    switch(&mut cluster)?;

    needs_codec(cluster.call(RECORD.set(&VISITS, 1)), "record");
    needs_codec(cluster.call(RECORD.read(&VISITS)), "record");
    needs_codec(cluster.call(REMOTE.set(2, 1)), "remote");
    needs_codec(cluster.call(REMOTE.get(1)), "remote");
    let export = Export::decode(&cluster.node(1).record(&OLD_RECORD).export()?.encode())?;
    assert!(matches!(RECORD.import(&export, true), Err(ImportError::NeedsCodec)));

    // A new field does not make the older ones readable.
    cluster.call(RECORD.set(&Field::<u32>::new("new"), 1))?;
    needs_codec(cluster.call(RECORD.read(&VISITS)), "record");
    assert_eq!(cluster.call(OLD_RECORD.read(&OLD_VISITS))?, Some(32));

    let wrong = RemoteMap::<u8, u32, Cbor>::new("remote");
    cluster.call(wrong.delete(7))?;
    assert_eq!(cluster.call(OLD_REMOTE.get(1)), Err(Failure::Refused(Refusal::OtherShape)));
    assert!(cluster.call(wrong.forget_codec())?);
    needs_codec(cluster.call(REMOTE.get(1)), "remote");
    assert_eq!(cluster.call(OLD_REMOTE.set(1, 33))?, Some(32));
    assert_eq!(cluster.call(wrong.get(1)), Err(Failure::Refused(Refusal::OtherShape)));
    Ok(())
}

#[test]
fn entries_of_a_dropped_remote_map_need_a_named_codec() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.set_plain_store(MemoryStore::default());
    cluster.call(OLD_REMOTE.set(1, 32))?;
    cluster.call(OLD_REMOTE.drop_collection())?;

    needs_codec(cluster.call(REMOTE.get(1)), "remote");
    needs_codec(cluster.call(REMOTE.adopt()), "remote");
    cluster.call(OLD_REMOTE.adopt())?;
    assert_eq!(cluster.call(OLD_REMOTE.get(1))?, Some(32));
    Ok(())
}

#[test]
fn a_read_of_a_store_learns_the_codec_before_it_decodes_an_entry() -> Result {
    let mut group = Group::settled(3, |_| ());
    let (leader, follower) = (group.leader(), group.follower());
    group.isolate(follower);
    group.call(leader, REMOTE.set(1, 7))?;

    // The store has the entry, but this node has not applied the command that records its codec.
    let read = group.request(follower, OLD_REMOTE.get(1));
    group.settle();
    assert_eq!(group.node(follower).collections().count(), 0);
    group.heal();
    assert_eq!(group.result(read), Err(Failure::Refused(Refusal::OtherShape)));
    Ok(())
}

#[test]
fn a_waiting_change_does_not_make_the_entries_of_a_dropped_remote_map_readable() -> Result {
    let mut group = Group::settled(1, |_| ());
    group.call(1, OLD_REMOTE.set(1, 32))?;
    group.call(1, OLD_REMOTE.drop_collection())?;

    // It records CBOR, and waits until somebody adopts the entries.
    group.request(1, REMOTE.set(2, 1));
    group.run(5);
    needs_codec(group.call(1, REMOTE.get(1)), "remote");
    Ok(())
}

#[test]
fn a_claim_with_another_codec_uses_no_attempt() -> Result {
    let (jobs, old) = (Jobs::<u32>::new("jobs"), Jobs::<u32, Postcard>::new("jobs"));
    let mut cluster = Cluster::new(1)?;
    cluster.call(old.push(32))?;
    needs_codec(cluster.call(jobs.claim(1, LONG)), "jobs");
    needs_codec(cluster.call(jobs.try_claim(1, LONG)), "jobs");

    let claim = cluster.call(old.claim(1, LONG))?;
    let job = cluster.node(1).jobs(&old).claimed(claim).next().expect("it was ready");
    assert_eq!((job.value?, job.attempt), (32, 1));
    Ok(())
}

#[test]
fn read_fields_of_postcard_are_not_decoded_as_another_type() -> Result {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Stats<T> {
        visits: T,
    }

    let (mut cluster, record) = (Cluster::new(1)?, Record::<Stats<u32>, Postcard>::new("record"));
    cluster.call(record.create(&Stats { visits: 7_u32 }))?;
    let read = cluster.call(record.read_instance())?;
    let existing = cluster.call(record.insert_instance(&Stats { visits: 8_u32 }))?;

    // postcard would read 7 as the signed -4.
    for fields in [read, existing] {
        assert_eq!(fields.get(&OLD_VISITS)?, Some(7));
        assert_eq!(fields.instance(), Ok(Stats { visits: 7_u32 }));
        assert!(fields.get(&Field::<i32, Postcard>::new("visits")).is_err());
        assert!(fields.get(&VISITS).is_err());
        assert!(fields.instance::<Stats<i32>>().is_err());
    }
    Ok(())
}

#[test]
fn a_call_keeps_its_types_if_its_collection_is_replaced_meanwhile() -> Result {
    let (map, other) = (Map::<u8, u32>::new("map"), Map::<u8, u32, Postcard>::new("map"));
    for is_replaced in [false, true] {
        let mut group = Group::empty(1);
        group.start(config(1, Bootstrap::Found));
        group.call(1, map.set(1, 1))?;

        // The node describes all calls before it applies the first one.
        group.stalled = Some((1, None));
        group.request(1, map.drop_collection());
        if is_replaced {
            group.request(1, other.set(1, 32));
        }
        let late = group.request(1, map.set(1, 2));
        group.run_until(|group| matches!(group.stalled, Some((_, Some(_)))));
        let write = group.stalled.take().unwrap().1.unwrap();
        group.step(1, [Input::Persisted(write)]);

        if is_replaced {
            needs_codec(group.result(late), "map");
            assert_eq!(group.call(1, other.read(1))?, Some(32));
        } else {
            assert_eq!(group.result(late)?, None);
            assert_eq!(group.call(1, other.read(1)), Err(Failure::Refused(Refusal::OtherShape)));
        }
    }
    Ok(())
}

#[test]
fn of_a_field_and_its_alias_the_later_write_counts() -> Result {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Renamed {
        #[serde(alias = "visits")]
        guests: u32,
    }

    let (mut cluster, renamed) = (Cluster::new(1)?, Record::<Renamed>::new("record"));
    let imported = |cluster: &mut Cluster| -> Result<Renamed> {
        let copy = Record::<Renamed>::new("copy");
        let export = cluster.node(1).record(&renamed).export()?;
        cluster.call(copy.import(&export, false)?)?;
        Ok(cluster.node(1).record(&copy).instance()?)
    };

    for round in 0..2 {
        cluster.call(renamed.set(&Field::<u32>::new("guests"), round))?;
        assert_eq!(cluster.node(1).record(&renamed).instance()?, Renamed { guests: round });
        assert_eq!(imported(&mut cluster)?, Renamed { guests: round });

        cluster.call(RECORD.set(&VISITS, 10))?;
        assert_eq!(cluster.call(renamed.read_instance())?.instance(), Ok(Renamed { guests: 10 }));
        assert_eq!(imported(&mut cluster)?, Renamed { guests: 10 });
    }

    let add = |value: &mut Option<Renamed>| value.as_mut().map(|it| it.guests += 1).ok_or(());
    assert_eq!(cluster.update(&renamed, (), add)?, Ok(()));
    assert_eq!(cluster.node(1).record(&renamed).instance()?, Renamed { guests: 11 });
    assert_eq!(cluster.call(RECORD.read(&VISITS))?, Some(11));
    Ok(())
}

#[test]
fn a_declined_job_keeps_its_attempts_and_waits_for_another_process() -> Result {
    const JOBS: Jobs<u8> = Jobs::new("jobs").with_max_attempts(1);
    let mut cluster = Cluster::new(3)?;
    let claim = |cluster: &mut Cluster, node: u64| {
        let claim = cluster.call_on(node, JOBS.try_claim(1, LONG)).unwrap()?;
        cluster.node(node).jobs(&JOBS).claimed(claim).next()
    };
    let problem = |cluster: &Cluster| cluster.node(3).status().problem.map(|it| it.kind());

    let first = cluster.call(JOBS.push(1))?;
    let second = cluster.call(JOBS.push(2))?;
    for node in [1, 2] {
        let job = claim(&mut cluster, node).expect("this process has not declined it");
        assert_eq!((job.value, job.attempt), (Ok(1), 1));
        assert!(cluster.call_on(node, JOBS.decline(job.receipt, "unknown"))?);
    }
    assert_eq!(claim(&mut cluster, 1).map(|job| job.value), Some(Ok(2)));
    assert!(claim(&mut cluster, 1).is_none() && claim(&mut cluster, 2).is_none());
    assert_eq!(cluster.node(1).jobs(&JOBS).get(first).map(|it| it.state), Some(JobState::Ready));
    assert_eq!(problem(&cluster), Some(ProblemKind::UndecodableJobs));

    // A node that has loaded a snapshot knows the same.
    let fourth = cluster.add()?.get();
    assert_eq!(cluster.node(fourth).status().digest, cluster.node(1).status().digest);
    let job = claim(&mut cluster, fourth).expect("it is a new process");
    assert!(cluster.call_on(fourth, JOBS.complete(job.receipt))?);
    assert_eq!(problem(&cluster), None);

    // Nothing of the job remains.
    cluster.call(JOBS.remove(second))?;
    assert!(cluster.call(JOBS.drop_if_empty())?);
    Ok(())
}

#[test]
fn a_new_worker_gets_the_declined_job_with_the_highest_priority() -> Result {
    for priorities in [[0, 9], [9, 0]] {
        let (mut cluster, jobs) = (Cluster::new(3)?, Jobs::<u8>::new("jobs"));
        for (node, priority) in [1, 2].into_iter().zip(priorities) {
            // The second node declines both jobs, so they have other decliners.
            cluster.call(jobs.clone().with_priority(priority).push(priority))?;
            while let Some(claim) = cluster.call_on(node, jobs.try_claim(1, LONG))? {
                let job = cluster.node(node).jobs(&jobs).claimed(claim).next().ok_or("no job")?;
                cluster.call_on(node, jobs.decline(job.receipt, "unknown"))?;
            }
        }
        cluster.call(jobs.clone().with_priority(5).push(5))?;

        let claim = cluster.call_on(3, jobs.claim(1, LONG))?;
        let job = cluster.node(3).jobs(&jobs).claimed(claim).next().ok_or("no job")?;
        assert_eq!(job.value, Ok(9));
    }
    Ok(())
}

#[test]
fn a_transaction_cannot_use_one_field_with_two_codecs() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(OLD_RECORD.set(&OLD_VISITS, 32))?;
    let mut migration = Transaction::new();
    migration.require(OLD_RECORD.has(&OLD_VISITS, 32));
    migration.add(RECORD.set(&VISITS, 32));

    let refused = Failure::Encode(hamok::EncodeError::NotTransactional);
    assert_eq!(cluster.call(migration.commit()).err(), Some(refused));
    assert_eq!(cluster.call(OLD_RECORD.read(&OLD_VISITS))?, Some(32));
    Ok(())
}

#[test]
fn only_existing_fields_fill_the_shape_of_a_record_and_none_beyond_it_is_misread() -> Result {
    let mut cluster = Cluster::new(1)?;
    let field = |number: u32| Field::<u32, Postcard>::named(format!("{number:0200}"));
    cluster.call(RECORD.set(&VISITS, 1))?;
    for number in 0..200 {
        cluster.call(RECORD.set(&field(number), 32))?;
        cluster.call(RECORD.delete(&field(number)))?;
    }
    assert_eq!(cluster.call(RECORD.read(&VISITS))?, Some(1));

    for number in 0..200 {
        cluster.call(RECORD.set(&field(number), 32))?;
        let as_cbor = Field::<i32>::named(field(number).name().into());
        needs_codec(cluster.call(RECORD.read(&as_cbor)), "record");
    }
    Ok(())
}

#[test]
fn a_handle_that_reads_before_it_writes_records_its_keys() -> Result {
    let (mut cluster, map) = (Cluster::new(1)?, Map::<u64, u8>::new("map"));
    // A schema without keys, as TypeScript states it.
    let untyped = map.set(1, 1).with_shape(&map, hamok::codecs::Shape::new("CBOR => CBOR"));
    cluster.call(untyped)?;
    assert_eq!(cluster.node(1).map(&map).get(1)?, Some(1));
    cluster.call(map.set(2, 2))?;

    let texts = Map::<String, u8>::new("map");
    assert_eq!(cluster.call(texts.read("1")), Err(Failure::Refused(Refusal::OtherKeys)));
    Ok(())
}

#[test]
fn the_text_of_a_change_shows_its_decoded_key_and_value() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(Map::<String, u64>::new("scores").set("ada", 7))?;
    let texts = Vec::from_iter(cluster.take_events(1).iter().map(ToString::to_string));
    assert!(texts.iter().any(|text| text.ends_with(r#"insert "ada" = 7"#)), "{texts:?}");
    Ok(())
}

#[test]
fn a_job_that_too_many_processes_decline_fails_instead_of_circling() -> Result {
    const JOBS: Jobs<u8> = Jobs::new("jobs").with_max_attempts(1);
    let mut cluster = Cluster::new(1)?;
    cluster.call(JOBS.push(1))?;

    let mut processes = 0;
    while let Some(claim) = cluster.call(JOBS.try_claim(1, LONG))? {
        let job = cluster.node(1).jobs(&JOBS).claimed(claim).next().ok_or("no job")?;
        cluster.call(JOBS.decline(job.receipt, "unknown"))?;
        cluster.restart(1);
        processes += 1;
        assert!(processes < 300);
    }
    assert_eq!((processes, cluster.node(1).jobs(&JOBS).counts().failed), (257, 1));
    Ok(())
}
