//! Seeds that have shown a bug in the library or in the simulator.

use hamok_sim::{Options, Plan, Profile, Settings, Simulation};

#[track_caller]
fn assert_passes(profile: Profile, seed: u64, change: fn(&mut Plan)) {
    let mut settings = Settings::new();
    settings.profile = profile;
    let mut plan = Plan::draw(&settings, seed);
    change(&mut plan);
    let (report, _) = Simulation::new(seed).plan(plan).run_clients();
    assert!(report.passed(), "{report}");
}

fn without_options(plan: &mut Plan) {
    plan.options = Options::default();
}

fn with_fewer_faults(plan: &mut Plan) {
    (plan.options.hanging_disks, plan.options.reactions) = (false, false);
}

/// A promotion waited until a voter was silent, but `idle_ticks` did not announce that time.
#[test]
fn a_leader_announces_when_a_seat_becomes_free() {
    assert_passes(Profile::Swarm, 254, |plan| {
        (plan.latest_format, plan.options) = Default::default()
    });
}

/// The leader's disk is still slow after the recovery, so the leader rightly transfers its leadership.
#[test]
fn the_last_stage_waits_for_delayed_writes() {
    assert_passes(Profile::Swarm, 49, without_options);
}

#[test]
fn one_command_and_its_time_entry_may_exceed_the_limit_of_uncommitted_bytes() {
    assert_passes(Profile::Swarm, 62, |plan| {
        (plan.application, plan.options) = (true, Options::default())
    });
}

/// Only one node applies the completion of a job, and it crashes between its snapshot and its events.
#[test]
fn workloads_see_changes_that_only_a_snapshot_contains() {
    assert_passes(Profile::Radioactive, 1487, without_options);
}

/// The leader keeps no entries, so a follower needs hundreds of chunks, which began before the transfer.
#[test]
fn a_write_that_waits_for_a_snapshot_is_no_fault_of_a_transfer() {
    assert_passes(Profile::Swarm, 3937, without_options);
}

#[test]
fn an_old_chunk_of_a_snapshot_does_not_make_a_node_ready() {
    assert_passes(Profile::Swarm, 69, with_fewer_faults);
}

#[test]
fn a_node_may_halt_if_its_upgrade_is_undone_at_the_last_moment() {
    assert_passes(Profile::Swarm, 852, with_fewer_faults);
}

#[test]
fn a_node_that_restarts_during_its_admission_announces_its_metadata() {
    assert_passes(Profile::Swarm, 881, with_fewer_faults);
}

#[test]
fn a_jump_of_the_leaders_clock_may_end_the_attempts_of_other_nodes() {
    assert_passes(Profile::Swarm, 899, with_fewer_faults);
}

#[test]
fn a_script_ends_after_a_partial_call() {
    assert_passes(Profile::Swarm, 2058, |plan| plan.options.reactions = false);
}

#[test]
fn a_leader_stays_in_a_joint_configuration_while_its_successor_campaigns() {
    assert_passes(Profile::Storm, 3566, |_| {});
}

#[test]
fn a_leader_has_an_election_timeout_to_check_the_quorum_of_a_new_configuration() {
    assert_passes(Profile::Storm, 2563, |_| {});
}

#[test]
fn a_leader_with_a_slow_disk_may_transfer_its_leadership() {
    assert_passes(Profile::Swarm, 3897, |_| {});
}

#[test]
fn a_leader_cannot_know_of_a_restart_while_the_first_write_hangs() {
    assert_passes(Profile::Storm, 1552, |_| {});
    assert_passes(Profile::Storm, 1753, |_| {});
}

#[test]
fn a_publisher_may_be_stopped_before_its_time_limit() {
    assert_passes(Profile::Storm, 1800, |_| {});
}

#[test]
fn a_leader_ends_many_leases_with_several_commands() {
    assert_passes(Profile::Swarm, 103_544, without_options);
}

/// All nodes repeated all of their commands in new sessions, which expired behind each other's entries.
#[test]
fn commands_without_a_timeout_complete_although_sessions_are_short() {
    assert_passes(Profile::Swarm, 5, |_| {});
}

/// The first of many repeated commands was always outside the leader's window of message numbers.
#[test]
fn many_ordered_commands_complete_at_a_slow_leader() {
    assert_passes(Profile::Swarm, 438, |_| {});
}

/// Checker AD expected a separate reply to each copy of a request.
#[test]
fn one_refusal_answers_all_copies_of_a_request() {
    assert_passes(Profile::Swarm, 273, |_| {});
}

/// An entry with time was in transit when the run looked at a group that had recovered.
#[test]
fn a_distant_deadline_does_not_count_as_a_disagreement() {
    assert_passes(Profile::Swarm, 1806, |_| {});
}

/// A leader that sorted proposals appended copies, and commands that were skipped after a gap.
#[test]
fn an_overloaded_group_works_off_its_ordered_commands() {
    assert_passes(Profile::Swarm, 1993, |_| {});
}

/// Before the upgrade to format version 4, a command was overtaken. The leader took its repetitions for copies.
#[test]
fn a_command_that_was_overtaken_before_an_upgrade_completes() {
    assert_passes(Profile::Storm, 388, |_| {});
}
