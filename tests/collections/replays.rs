//! The logs of older format versions are replayed by their own rules.
//!
//! Each server has its snapshot at another index, so a changed rule would make replicas diverge silently.
//! `tests/released/README.md` describes the recordings.

use hamok::codecs::Postcard;
use hamok::embedding::{Bootstrap, Input, Stored};
use hamok::events::{Diagnostic, Event};
use hamok::{Config, Map, RemoteMap};

use crate::group::{Group, config};

const PROBE: Map<u8, u8> = Map::new("probe");

/// Each log has the last format version without the rule in its name. The number is the sum of the digests that
/// release 0.1.6 has after each entry, so it also covers states that pass.
const RECORDINGS: [(&str, u64); 10] = [
    ("keeps_rhythm", 0xeed1_56a7_1f34_da6b),
    ("shares_removals", 0xd3ab_cf51_25f6_2147),
    ("orders_calls", 0xc07f_eca6_e9cb_bafc),
    ("skips_job_ids", 0x1ec8_4373_6c5c_4daf),
    ("reserves_client_leases", 0x532b_66a9_6db7_4693),
    ("limits_kept_results", 0x5b56_87f7_0f48_092c),
    ("records_pushers", 0x644d_565d_7c08_aced),
    ("has_result_budget", 0x8490_8662_72fd_fab0),
    ("records_waiting_results", 0x9132_b992_8ec8_3887),
    ("has_one_share", 0xa6d7_e66d_7a79_ffff),
];

fn read(path: &str) -> Vec<u8> {
    std::fs::read(format!("{}/tests/released/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Starts the only server of a recording, and returns the sum of its digests.
fn replay(name: &str) -> u64 {
    let file = read(&format!("rules/{name}.log"));
    let last = Stored::decode(&file).unwrap().last();

    let mut group = Group::empty(0);
    let mut config = config(1, Bootstrap::Found);
    config.verbose = true;
    group.files.insert(1, file);
    group.start(config);

    assert_eq!(group.call(1, PROBE.set(1, 1)), Ok(None), "{name}");
    group.run_until(|group| group.status(1).version == Config::LATEST_VERSION);

    let mut sum = 0_u64;
    for event in group.take_events(1) {
        if let Event::Diagnostic(Diagnostic::Applied { entry, digest, .. }) = event
            && entry.index <= last.index
        {
            sum = sum.wrapping_add(digest);
        }
    }
    sum
}

#[test]
fn each_recorded_log_leads_to_the_states_that_it_had() {
    let mut changed = Vec::new();
    for (name, recorded) in RECORDINGS {
        let sum = replay(name);
        if sum != recorded {
            changed.push(format!("{name}: {sum:#018x}"));
        }
    }
    assert!(changed.is_empty(), "{changed:#?}");
}

/// The outcome of the change is a command, at which an older member would halt.
#[test]
fn a_change_that_waited_for_its_store_runs_after_the_switch_and_not_before() {
    const WAITING: RemoteMap<u8, u8, Postcard> = RemoteMap::new("waiting");

    let mut group = Group::empty(0);
    group.files.insert(1, read("format-7/waiting.log"));
    group.stalled = Some((1, None));
    group.start(config(1, Bootstrap::Found));

    while group.status(1).version < Config::LATEST_VERSION {
        assert!(group.store.executed.is_empty(), "it has run before the switch");
        group.run_until(|group| matches!(group.stalled, Some((_, Some(_)))));
        let write = group.stalled.replace((1, None)).unwrap().1.unwrap();
        group.step(1, [Input::Persisted(write)]);
    }

    group.stalled = None;
    assert_eq!(group.call(1, WAITING.set(1, 8)), Ok(Some(7)));
}
