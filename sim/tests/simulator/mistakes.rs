//! Wrong calls that would end a simulated run, or need an exact state. Each fails with its error and changes nothing.

use std::fmt::Debug;

use hamok::backup::{Image, ImageError};
use hamok::codecs::{Codec, Postcard, Unreadable};
use hamok::embedding::{
    Bootstrap, ConfigError, DecodeError, Envelope, Incarnation, MAX_ENVELOPE_BYTES, Peer,
    RestoreError, Sequence, Stored, open_session, stop,
};
use hamok::operating::{
    AdminRefusal, CollectionKind, Export, GroupId, GroupVersion, ImportError, MemberChange,
    change_members, leave, set_state_limit,
};
use hamok::results::InstanceError;
use hamok::{
    Call, Cbor, Cluster, Collection, Config, Emitter, EncodeError, Failure, Leases, Lock, Map,
    Node, NodeId, NotExecuted, Queue, Record, Refusal, Schedule, Ticks, Transaction, Unknown,
    ValueError, ViewError,
};
use serde::{Deserialize, Serialize};

const MAP: Map<u8, u8> = Map::new("map");
const QUEUE: Queue<u8> = Queue::new("queue");

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pair {
    a: u8,
    b: u8,
}

fn cluster(nodes: u64, configure: fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::with_config(nodes, configure).expect("it is valid");
    cluster.call(MAP.set(0, 0)).expect("it is a correct call");
    cluster
}

#[track_caller]
fn assert_fails<R: Debug>(cluster: &mut Cluster, call: Call<R>, expected: Failure) {
    let state = |cluster: &Cluster| {
        let node = cluster.node(1);
        let collections: Vec<_> =
            node.collections().map(|it| (it.name, it.kind, it.len, it.bytes)).collect();
        format!("{collections:?} {:?} {:?}", node.map(&MAP).get(0), node.status().configuration)
    };
    let before = state(cluster);
    assert_eq!(cluster.call(call).err(), Some(expected));
    assert_eq!(state(cluster), before);
}

#[test]
fn locks_and_leases_in_use() -> Result<(), Failure> {
    let (cluster, lock, leases) =
        (&mut cluster(1, |_| {}), Lock::<()>::new("lock"), Leases::<()>::new("leases"));
    cluster.call(lock.clone().with_permits(2).acquire(()))?;
    assert_fails(cluster, lock.acquire(()), Failure::Refused(Refusal::OtherPermits { actual: 2 }));
    assert_fails(cluster, lock.drop_collection(), Failure::Refused(Refusal::LockHeld));
    let actual = CollectionKind::Lock;
    assert_fails(
        cluster,
        Queue::<u8>::new("lock").pop(),
        Failure::Refused(Refusal::WrongKind { actual }),
    );
    let lease = cluster.call(leases.open((), Ticks::new(50)))?;
    assert_fails(cluster, leases.drop_collection(), Failure::Refused(Refusal::LeasesOpen));
    cluster.advance(Ticks::new(200));
    assert_fails(cluster, MAP.owned_by(lease).set(0, 1), Failure::Refused(Refusal::LeaseEnded));
    Ok(())
}

#[test]
fn full_collections() -> Result<(), Failure> {
    let (cluster, leases) = (&mut cluster(1, |_| {}), Leases::<()>::new("leases"));
    let (schedule, distant) = (Schedule::<u32>::new("schedule"), Ticks::new(1 << 30));
    for block in 0..256 {
        let mut transaction = Transaction::new();
        for key in block * 256..(block + 1) * 256 {
            transaction.add(schedule.after(key, distant, Transaction::new()));
        }
        cluster.call(transaction.commit())?.expect("it has no conditions");
    }
    let one_more = schedule.after(1 << 16, distant, Transaction::new());
    assert_fails(cluster, one_more, Failure::Refused(Refusal::ScheduleFull));
    for _ in 0..1 << 16 {
        cluster.call(leases.open((), distant))?;
    }
    assert_fails(cluster, leases.open((), distant), Failure::Refused(Refusal::TooManyLeases));
    cluster.call(set_state_limit(Some(1_000)))?;
    assert_fails(cluster, MAP.set(0, 1), Failure::Refused(Refusal::StateFull { limit: 1_000 }));
    Ok(())
}

#[test]
fn wrong_numbers_in_a_session() -> Result<(), Failure> {
    // A result without a value counts 16 bytes, so the session keeps two.
    let cluster =
        &mut cluster(1, |config| (config.sessions.max_reply_bytes, config.max_values) = (32, 2));
    let session = cluster.call(open_session())?;
    let push = |number, below| {
        QUEUE.push(0).in_session(session, Sequence::new(number), Sequence::new(below))
    };
    for number in [1, 2, 1, 3, 2, 3] {
        cluster.call(push(number, 1))?;
    }
    assert_eq!(cluster.node(1).queue(&QUEUE).len(), 3);
    assert_fails(cluster, push(1, 1), Failure::Unknown(Unknown::ResultUnavailable));
    for wrong in [push(1025, 1), push(4, 5)] {
        assert_fails(cluster, wrong, Failure::Refused(Refusal::OutsideWindow { window: 1024 }));
    }
    let bulk = QUEUE.push_all([1, 2, 3]).in_session(session, Sequence::new(4), Sequence::new(4));
    assert_fails(
        cluster,
        bulk,
        Failure::NotExecuted(NotExecuted::TooManyItems { count: 3, limit: 2 }),
    );
    Ok(())
}

#[test]
fn calls_that_a_node_does_not_accept() -> Result<(), Failure> {
    let cluster = &mut cluster(1, |config| config.max_entry_bytes = 100);
    let too_large = Emitter::<String, ()>::new("events").publish("", "x".repeat(99));
    assert_fails(
        cluster,
        too_large,
        Failure::NotExecuted(NotExecuted::TooLarge { bytes: 101, limit: 100 }),
    );
    cluster.call(MAP.close())?;
    assert_fails(cluster, MAP.set(0, 1), Failure::NotExecuted(NotExecuted::Closed));
    cluster.call(stop())?;
    assert_fails(cluster, QUEUE.push(0), Failure::NotExecuted(NotExecuted::Stopped));
    Ok(())
}

#[test]
fn changes_that_would_end_the_group() {
    let cluster = &mut cluster(3, |_| {});
    cluster.call(hamok::operating::transfer_leadership(Some(1.into()))).expect("all nodes run");
    cluster.crash(3);
    cluster.advance(Ticks::new(30));
    let declined = Failure::NotExecuted(NotExecuted::Declined(AdminRefusal::NoResponsiveMajority));
    assert_fails(cluster, change_members([MemberChange::Remove(2.into())]), declined.clone());
    assert_fails(cluster, leave(), declined);
}

#[test]
fn calls_that_cannot_be_encoded() {
    let cluster = &mut cluster(1, |_| {});
    let (mut with_read, mut too_long) = (Transaction::new(), Transaction::new());
    with_read.add(MAP.set(0, 1));
    with_read.add(MAP.read(0));
    too_long.add(QUEUE.push_all([0; 1025]));
    assert_fails(cluster, with_read.commit(), Failure::Encode(EncodeError::NotTransactional));
    assert_fails(cluster, too_long.commit(), Failure::Encode(EncodeError::TooManySteps));
    let prefix = Map::<(u8, u8), u8>::new("map").prefix(0).expect("it is a number");
    assert_fails(cluster, prefix.drop_collection(), Failure::Encode(EncodeError::NeedsWholeMap));
    assert_fails(
        cluster,
        Record::<Pair>::new("pair").create(&7),
        Failure::Encode(EncodeError::NotAStruct),
    );
    let reply = cluster.request(1, MAP.read_len().into_parts().expect("it has no arguments").0);
    let (_, ticket) = open_session().into_parts().expect("it has no arguments");
    assert_eq!(ticket.redeem(reply), Err(Failure::WrongReply));
}

#[test]
fn local_reads_and_imports_with_the_wrong_handle() {
    let (mut cluster, record) = (cluster(1, |_| {}), Record::<Pair>::new("pair"));
    cluster.call(record.set(&record.field("a"), 1_u8)).expect("it is a correct call");
    let (node, other, actual) =
        (cluster.node(1), Map::<u8, String, Postcard>::new("map"), CollectionKind::Map);
    assert_eq!(
        node.record(&Record::<Pair>::new("map")).instance(),
        Err(ViewError::WrongKind { actual })
    );
    assert!(matches!(
        node.map(&other).get(0),
        Err(ViewError::Value(ValueError::OtherShape { .. }))
    ));
    let missing = InstanceError::Missing { field: "b".into(), unset: vec!["b".into()] };
    assert_eq!(node.record(&record).instance(), Err(ViewError::Instance(missing)));
    let export = node.map(&MAP).export().expect("it is a map");
    assert_eq!(QUEUE.import(&export, true).err(), Some(ImportError::WrongKind { actual }));
    assert_eq!(other.import(&export, true).err(), Some(ImportError::OtherShape));
    assert_eq!(Export::decode(b"{}"), Err(ImportError::NotAnExport));
    assert_eq!(Export::decode(b"hamok\x09"), Err(ImportError::Version { found: 9 }));
    assert_eq!(Export::decode(&export.encode()[..12]), Err(ImportError::Damaged));
}

fn config(id: u64) -> Config {
    Config::latest(NodeId::new(id), Incarnation::new(1), Bootstrap::Found)
}

#[test]
fn invalid_settings() {
    type Change = fn(&mut Config);
    let (election, ticks, limit) = (Ticks::new(10), Ticks::new, 16 << 20);
    let cases: [(Change, ConfigError); 14] = [
        (|it| it.min_voters = 0, ConfigError::Zero { field: "min_voters" }),
        (
            |it| it.heartbeat_interval = Ticks::new(10),
            ConfigError::HeartbeatTooLong { heartbeat: election, election },
        ),
        (
            |it| it.remove_after = Some(Ticks::new(9)),
            ConfigError::RemovalTooEarly { removal: ticks(9), election },
        ),
        (
            |it| it.lock_timeout = Ticks::new(19),
            ConfigError::LockTimeoutTooShort { lock: ticks(19), election },
        ),
        (
            |it| it.request_timeout = Ticks::FOREVER,
            ConfigError::TooLong { field: "request_timeout" },
        ),
        (|it| it.max_entry_bytes = (16 << 20) + 1, ConfigError::EntryTooLarge { limit }),
        (
            |it| it.sessions.window = 1023,
            ConfigError::WindowTooSmall { window: 1023, pending: 1024 },
        ),
        (|it| it.sessions.max_sessions = 1, ConfigError::TooFewSessions),
        (|it| it.max_message_bytes = (16 << 20) + 1, ConfigError::MessageTooLarge { limit }),
        (|it| it.sessions.max_reply_bytes = (16 << 20) + 1, ConfigError::RepliesTooLarge { limit }),
        (
            |it| it.bootstrap = Bootstrap::Join { contacts: vec![it.id], voter: true },
            ConfigError::NoContacts,
        ),
        (|it| it.metadata = vec![0; 1025].into(), ConfigError::MetadataTooLong { bytes: 1025 }),
        (
            |it| it.bootstrap = Bootstrap::Discover { peers: vec![it.id; 63] },
            ConfigError::TooManyPeers { listed: 63, limit: 62 },
        ),
        (|it| it.newest_version = 7, ConfigError::VersionTooOld { oldest: 8 }),
    ];
    for (change, expected) in cases {
        let mut config = config(1);
        change(&mut config);
        assert_eq!(Node::new(config).err(), Some(expected));
    }
}

#[test]
fn the_wrong_file() {
    let file: Vec<u8> =
        cluster(1, |_| {}).node(1).image().expect("it has data").frames().flatten().collect();
    let (backup, stored) = (
        Stored::decode(&file).expect("it is intact"),
        Peer { id: 1.into(), incarnation: 1.into() },
    );
    assert_eq!(Node::restore(config(1), Stored::new()).err(), Some(RestoreError::Empty));
    assert_eq!(
        Node::restore(config(2), backup.clone()).err(),
        Some(RestoreError::WrongNode { stored })
    );
    assert_eq!(Node::restore(config(1), backup.clone()).err(), Some(RestoreError::TooManyLives));
    assert_eq!(Node::recover(backup.clone(), []).err(), Some(RestoreError::InvalidMembers));
    let mut invalid = config(1);
    invalid.sessions.max_sessions = 1;
    assert_eq!(
        Node::restore(invalid, backup.clone()).err(),
        Some(RestoreError::Config(ConfigError::TooFewSessions))
    );
    assert_eq!(
        Image::of_stored(Stored::new()).err(),
        Some(ImageError::Stored(RestoreError::Empty))
    );
    let without = Image::for_new_group_without(backup, GroupId::new(1), stored, &["map", "mop"]);
    assert_eq!(without.err(), Some(ImageError::NoCollection { position: 1 }));
}

#[test]
fn the_file_of_a_later_version() {
    let error = |configure| Image::of_stored(cluster(1, configure).node(1).stored()).err();
    assert_eq!(error(|it| it.newest_version = Config::LATEST_VERSION), None);
    assert_eq!(
        error(|it| it.newest_version = Config::LATEST_VERSION + 1),
        Some(ImageError::Unsupported(GroupVersion::Format(Config::LATEST_VERSION + 1)))
    );
}

#[test]
fn values_that_cannot_be_read_back() {
    #[derive(Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Number(u8),
    }
    #[derive(Serialize, Deserialize)]
    struct NotRead {
        #[serde(skip_deserializing)]
        sum: u8,
        id: u8,
    }
    #[derive(Serialize, Deserialize)]
    struct Positive(#[serde(deserialize_with = "positive")] u8);
    fn positive<'de, D: serde::Deserializer<'de>>(input: D) -> Result<u8, D::Error> {
        std::num::NonZeroU8::deserialize(input).map(u8::from)
    }
    fn reason<C: Codec<T>, T>(value: T) -> Option<Unreadable> {
        let error = C::encode(&value).err()?;
        let EncodeError::Unreadable { reason, .. } = error else { panic!("{error}") };
        Some(reason)
    }

    assert_eq!(reason::<Postcard, _>(Untagged::Number(1)), Some(Unreadable::NeedsNames));
    assert_eq!(reason::<Cbor, _>(Untagged::Number(1)), None);
    assert_eq!(reason::<Postcard, _>(NotRead { sum: 1, id: 2 }), Some(Unreadable::Different));
    assert_eq!(reason::<Postcard, _>(Pair { a: 1, b: 2 }), None);
    assert_eq!(reason::<Postcard, _>(Positive(0)), Some(Unreadable::Rejected));
    assert_eq!(reason::<Cbor, _>(Positive(0)), Some(Unreadable::RejectedAsCbor));
    assert_eq!([reason::<Postcard, _>(Positive(1)), reason::<Cbor, _>(Positive(1))], [None; 2]);
}

#[test]
fn bytes_that_are_no_envelope() {
    let (mut summed, bytes) = ([1; 6], MAX_ENVELOPE_BYTES + 1);
    Envelope::update_checksum(&mut summed);
    assert_eq!(Envelope::decode(&[]), Err(DecodeError::Empty));
    assert_eq!(Envelope::decode(b"GET /"), Err(DecodeError::Version { found: b'G' }));
    assert_eq!(Envelope::decode(&[1; 6]), Err(DecodeError::Checksum));
    assert_eq!(Envelope::decode(&summed), Err(DecodeError::Malformed));
    assert_eq!(Envelope::decode(&vec![0; bytes as usize]), Err(DecodeError::TooLong { bytes }));
}

#[cfg(feature = "command")]
#[test]
fn wrong_settings_of_a_server() {
    use hamok_server::{Error, Invitation, InvitationError, RecoverError};
    use hamok_sim::internal::deployments::{Spec, World};

    let world = &mut World::new(1);
    let [address] = world.addresses();
    let alone = || Spec::new(&address, &[]);
    let mut error = |spec: Spec| world.try_start(spec).expect_err("its settings are wrong");
    let long = alone().with(|it| it.address = "x".repeat(256));
    assert!(matches!(error(long), Error::AddressTooLong { bytes: 256 }));
    let no_port =
        Spec::new(&address, &["seed".into()]).with(|it| it.listens_at = address.parse().ok());
    assert!(matches!(error(no_port), Error::InvalidAddress { address } if address == "seed"));
    assert!(matches!(error(alone().max_servers(3)), Error::NoSeeds));
    let invalid = alone().configure(|it| it.sessions.max_sessions = 1);
    assert!(matches!(error(invalid), Error::Config(ConfigError::TooFewSessions)));
    let pid = world.start_ready(alone());
    assert_eq!(
        world.call(pid, async |node| node.recover().await.err()),
        Some(RecoverError::NoLobby)
    );
    for (text, expected) in [
        ("10.0.0.1:7401", InvitationError::NoInvitation),
        ("hamok:10.0.0.1:7401/5f0c", InvitationError::Incomplete),
        ("hamok:a:1,/5f0c83a1d4e6b792", InvitationError::InvalidAddress { position: 1 }),
        ("hamoks:a:1/5f0c83a1d4e6b792", InvitationError::IncompleteKey),
    ] {
        assert_eq!(text.parse::<Invitation>(), Err(expected));
    }
}
