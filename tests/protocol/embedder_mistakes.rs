//! What a bare node reports if its embedder does not keep the persistence contract.

use hamok::embedding::{
    Bootstrap, Incarnation, Input, Output, RequestId, RestoreError, Stored, Write,
};
use hamok::operating::{Membership, ProblemKind};
use hamok::{Config, Map, Node, NodeId, Ticks};

use crate::support::group::Group;
use crate::support::group::restarted;

fn config() -> Config {
    Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found)
}

/// Returns the writes of a step.
fn step(node: &mut Node, input: Input) -> Vec<Write> {
    let mut outputs = Vec::new();
    node.step_all([input], &mut outputs);

    let mut writes = Vec::new();
    for output in outputs {
        if let Output::Persist(write) = output {
            writes.push(write);
        }
    }
    writes
}

fn tick(node: &mut Node, ticks: u64) -> Vec<Write> {
    step(node, Input::Tick(Ticks::new(ticks)))
}

fn confirm(node: &mut Node, mut writes: Vec<Write>) {
    while let Some(last) = writes.last() {
        writes = step(node, Input::Persisted(last.id()));
    }
}

#[test]
fn a_write_without_an_answer_is_a_problem_after_ten_election_timeouts() {
    fn assert_reported_until_confirmed(node: &mut Node, mut writes: Vec<Write>) {
        let problem = |node: &Node| node.status().problem.map(|problem| problem.kind());
        writes.extend(tick(node, 99));
        assert_eq!(problem(node), None);
        writes.extend(tick(node, 1));
        assert_eq!(problem(node), Some(ProblemKind::DiskSlow));
        confirm(node, writes);
        assert_eq!(problem(node), None);
    }

    let node = &mut Node::new(config()).unwrap();
    let first = tick(node, 0);
    assert_reported_until_confirmed(node, first);

    for _ in 0..200 {
        let writes = tick(node, 1);
        confirm(node, writes);
    }
    let (request, _) = Map::<u8, u8>::new("map").set(1, 2).into_parts().unwrap();
    let later = step(node, Input::Request(RequestId::new(1), request));
    assert_reported_until_confirmed(node, later);
}

fn first_image() -> Vec<u8> {
    tick(&mut Node::new(config()).unwrap(), 0).remove(0).into_frames().flatten().collect()
}

#[test]
fn an_image_that_was_appended_is_named_as_the_cause() {
    let mut file = first_image();
    let offset = file.len() as u64;

    let node = &mut Node::restore(restarted(config()), Stored::decode(&file).unwrap()).unwrap();
    let image = tick(node, 0).remove(0);
    assert!(image.starts_file());
    file.extend(image.into_frames().flatten());

    let error = Stored::decode(&file).unwrap_err();
    assert_eq!(error, RestoreError::AppendedImage { offset });
    assert!(error.to_string().contains("`starts_file`"), "{error}");
}

#[test]
fn a_restart_with_the_stored_incarnation_fails() {
    let stored = Stored::decode(&first_image()).unwrap();
    for restart in [Node::restore, Node::resume] {
        let error = restart(config(), stored.clone()).expect_err("it has the same number");
        assert_eq!(error, RestoreError::SameIncarnation);
        assert!(error.to_string().contains("new random `Config::incarnation`"));
        assert!(restart(restarted(config()), stored.clone()).is_ok());
    }
}

#[track_caller]
fn assert_out_of_service(node: &Node, remedy: &str) {
    let status = node.status();
    assert_eq!(status.membership, Membership::OutOfService);
    let problem = status.problem.expect("it has a problem");
    assert_eq!(problem.kind(), ProblemKind::OutOfService);
    assert!(problem.to_string().contains(remedy), "{problem}");
}

#[test]
fn a_failed_write_is_a_problem_for_the_rest_of_the_life() {
    let node = &mut Node::new(config()).unwrap();
    let write = tick(node, 0)[0].id();
    step(node, Input::PersistFailed(write));
    assert_out_of_service(node, "restart the node from its file");
    tick(node, 600);
    assert_out_of_service(node, "restart the node from its file");
}

#[test]
fn an_old_copy_of_the_file_is_a_problem() {
    let mut group = Group::settled(3, |_| {});
    let follower = group.follower();
    let copy = group.files[&follower].clone();
    group.call(follower, Map::<u8, u8>::new("map").set(1, 2)).unwrap();
    group.sync();

    group.files.insert(follower, copy);
    group.restore(follower);
    group.run(600);
    assert_out_of_service(group.node(follower), "join again as a new incarnation");
}
