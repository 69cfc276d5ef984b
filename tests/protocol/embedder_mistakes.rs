//! What a bare node reports if its embedder does not keep the persistence contract.

use hamok::{
    Bootstrap, Config, Incarnation, Input, Map, Node, NodeId, Output, ProblemKind, RequestId,
    RestoreError, Stored, Ticks, Write,
};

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

#[test]
fn an_image_that_was_appended_is_named_as_the_cause() {
    let mut file = tick(&mut Node::new(config()).unwrap(), 0)[0].encode();
    let offset = file.len() as u64;

    let node = &mut Node::restore(config(), Stored::decode(&file).unwrap()).unwrap();
    let image = tick(node, 0).remove(0);
    assert!(image.starts_file());
    file.extend(image.encode());

    let error = Stored::decode(&file).unwrap_err();
    assert_eq!(error, RestoreError::AppendedImage { offset });
    assert!(error.to_string().contains("`starts_file`"), "{error}");
}
