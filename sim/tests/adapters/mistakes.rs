//! Each mistake fails within 100 seeds, and its report leads to its line.

use std::time::Duration;

use hamok_sim::{Fault, Profile, Settings, Simulation, Violation};

use crate::own::{Habit, Mistake, Variant};

/// Returns the first failure of 100 seeds.
#[track_caller]
fn first_failure(variant: Variant, configure: impl Fn(Simulation) -> Simulation) -> Violation {
    for seed in 0..100 {
        let report = configure(Simulation::new(seed)).test(variant.adapter());
        if let Some(violation) = report.verdict.violation() {
            println!("seed {seed}: {violation}");
            return violation.clone();
        }
    }
    panic!("all seeds pass");
}

/// Returns the place of the comment that names a mistake.
fn line_of(mistake: Mistake) -> String {
    let name = format!("{mistake:?}");
    for (number, line) in (1..).zip(include_str!("own.rs").lines()) {
        if let Some((code, comment)) = line.split_once(" // ")
            && !code.trim().is_empty()
            && !code.starts_with("//")
            && comment.split(' ').any(|word| word == name)
        {
            return format!("own.rs:{number}:");
        }
    }
    panic!("{name} has no comment");
}

#[track_caller]
fn assert_found(mistake: Mistake, words: &str) {
    let violation = first_failure(Variant::with(mistake), |run| run);
    let line = line_of(mistake);
    assert!(violation.text.contains(words), "{violation}");
    assert!(violation.text.contains(&line), "{line} is not in: {violation}");
}

macro_rules! mistakes {
    ($($test:ident: $mistake:ident, $words:literal;)*) => {$(
        #[test]
        fn $test() {
            assert_found(Mistake::$mistake, $words);
        }
    )*};
}

mistakes! {
    no_sync_of_an_append: NoSync, "was confirmed before its file was synced";
    no_sync_of_an_image: NoSyncOfImage, "was confirmed before its file was synced";
    no_sync_of_the_folder: NoSyncOfFolder, "before the folder of its file was synced";
    no_sync_above_a_new_folder: NoSyncOfParent, "before the folder above data/node was synced";
    an_append_to_the_old_handle: OldHandle, "its file no longer has a name";
    a_repeated_sync_after_a_failure: RepeatsFailedSync, "a sync of its file has failed";
    an_ignored_short_write_to_a_file: WritesOnce, "before all of its bytes were in a file";
    an_append_without_marks: NoMarks, "use `encode_append`";
    no_lock_on_the_folder: NoLock, "a second process runs a node";
    a_lock_after_the_restore: LocksAfterReading, "lock the folder before you read it";
    the_empty_parent_of_a_relative_path: SyncsEmptyParent, "not found";
    the_same_incarnation: SameIncarnation, "again, so a lost file";
    a_new_group_because_the_file_is_missing: FoundsWithoutFile, "has founded a second group";
    a_test_of_the_real_disk: ReadsRealDisk, "the node starts empty";
    one_tick_per_short_frame: TickPerFrame, "the ticks are too fast";
    one_tick_per_frame_of_that_length: TickPerSlowFrame, "the ticks are behind";
    no_resumed_after_a_pause: NoResumed, "without `Input::Resumed`";
    a_clock_without_the_sleep_of_the_machine: NoSleepOfMachine, "which `Instant` omits";
    a_clock_that_is_read_before_the_sockets: ClockBeforeSockets, "read the clock after the sockets";
    a_sleep_with_work_left: SleepsWithWork, "while `idle_ticks` was 0";
    a_dropped_rest_of_a_short_write: DropsRest, "does not begin with the others";
    a_blocking_connect: BlockingConnect, "`connect` has blocked the loop";
    a_blocking_read: BlockingRead, "`read` has blocked the loop";
    a_new_node_after_a_failed_read: IgnoresReadError, "the node starts empty";
    a_temporary_file_that_must_be_new: KeepsTemporaryFile, "the adapter has ended";
    ticks_from_the_date: TicksByDate, "the ticks are behind";
    a_loop_that_waits_for_one_peer: SpinsOnWrite, "has not stepped it for";
    an_end_at_a_reset_connection: EndsAtReset, "the adapter has ended";
}

#[test]
fn a_mark_of_a_sync_that_has_not_happened() {
    let variant = Variant { habit: Habit::SharesSyncs, ..Variant::with(Mistake::FalseMark) };
    let violation = first_failure(variant, |run| run);
    assert!(violation.text.contains("pass `Preceding::Unsynced`"), "{violation}");
    assert!(violation.text.contains(&line_of(Mistake::FalseMark)), "{violation}");

    let report = Simulation::new(0).test(Variant::correct(Habit::SharesSyncs).adapter());
    assert!(report.passed(), "{report}");
}

/// Their reports have no line, since no single call is wrong.
#[test]
fn other_mistakes_are_found_by_their_harm() {
    for (mistake, words) in [
        (Mistake::ReplacesInPlace, "compare its file code with the rules of `Write`"),
        (Mistake::LimitsFrames, "is lost each time"),
        (Mistake::NeverReconnects, ", 0 were passed to that node"),
        (Mistake::KeepsRestOfOldFrame, ", 0 were passed to that node"),
    ] {
        let violation = first_failure(Variant::with(mistake), |run| run);
        assert!(violation.text.contains(words), "{mistake:?}: {violation}");
    }
}

/// Switches off the rules with these codes.
fn without(codes: &[&str]) -> impl Fn(Simulation) -> Simulation {
    let mut settings = Settings::new();
    settings.profile = Profile::Storm;
    settings.unchecked = codes.iter().map(|code| (*code).to_owned()).collect();
    move |run| run.settings(settings.clone())
}

#[test]
fn a_power_cut_shows_a_missing_sync_of_an_encrypted_file() {
    let variant = Variant { habit: Habit::Encrypts, ..Variant::with(Mistake::OldHandle) };
    let violation = first_failure(variant, |run| run);
    assert!(violation.text.contains("although it has confirmed"), "{violation}");
}

#[test]
fn without_the_rules_for_files_an_acknowledged_write_is_lost() {
    let configure = |run| without(&["YC", "YD", "YR", "YS"])(run).fault(Fault::CrashAll, 100_000);
    let violation = first_failure(Variant::with(Mistake::OldHandle), configure);
    assert_eq!(violation.invariant.name, "acknowledged writes are never lost", "{violation}");
}

#[test]
fn without_that_rule_too_the_calls_are_not_linearizable() {
    let configure =
        |run| without(&["YC", "YD", "YR", "YS", "AW", "YH"])(run).fault(Fault::CrashAll, 100_000);
    let violation = first_failure(Variant::with(Mistake::OldHandle), configure);
    assert!(violation.invariant.name.contains("linearizable"), "{violation}");
}

#[test]
fn without_the_rule_for_ticks_a_lock_has_two_holders() {
    let violation = first_failure(Variant::with(Mistake::NoResumed), without(&["YT"]));
    assert_eq!(violation.invariant.name, "a lock has one holder", "{violation}");
}

#[test]
fn without_the_rule_for_ticks_a_ttl_ends_early_or_late() {
    let variant = Variant::with(Mistake::None);
    for (stated, words) in [(100, "has expired after"), (25, "still exists after")] {
        let run = without(&["YT"])(Simulation::new(0)).profile(Profile::Calm);
        let report = run.test(variant.adapter().tick(Duration::from_millis(stated)));
        let violation = report.verdict.violation().expect("it fails");
        assert!(violation.text.contains(words), "{violation}");
    }
}
