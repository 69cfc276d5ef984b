//! Checkers object to a correct run if they are shown other settings or requests than the nodes had.

use hamok::embedding::{Admission, Input};
use hamok::internal::AdminRequest;
use hamok::operating::transfer_leadership;
use hamok::{NodeId, Ticks};
use hamok_sim::searches::Plan;
use hamok_sim::workloads::{Checker, Clients, Cluster, Invariant, NodeState, Step};
use hamok_sim::{Profile, Settings, Simulation, Violation, checkers};

type Change = fn(&mut NodeState, &mut [Input]);

struct Misled(Box<dyn Checker>, Change);

impl Checker for Misled {
    fn invariant(&self) -> Invariant {
        self.0.invariant()
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), Violation> {
        self.0.on_start(cluster, node)
    }

    fn on_crash(&mut self, cluster: &Cluster<'_>, node: NodeId) {
        self.0.on_crash(cluster, node);
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let (mut node, mut inputs) = (cluster.node(step.node).clone(), step.inputs.to_vec());
        self.1(&mut node, &mut inputs);
        let nodes = &[(step.node, node)].into();
        self.0.on_step(&Cluster { nodes }, &Step { inputs: &inputs, ..*step })
    }
}

#[track_caller]
fn assert_detects(code: &str, text: &str, change: Change) {
    let mut settings = Settings::new();
    settings.profile = Profile::Storm;
    let violation = (0..20).find_map(|seed| {
        let mut plan = Plan::draw(&settings, seed);
        (plan.knobs.remove_after, plan.options.model) = (Some(20), true);
        (plan.knobs.lock_timeout, plan.knobs.max_pending_requests) = (20, 4);
        let own = checkers::all().into_iter().filter(|it| it.invariant().code == code);
        let misled = own.map(|checker| Box::new(Misled(checker, change)) as _).collect();
        let report = Simulation::new(seed).plan(plan).run_checked(&mut Clients::new(), misled);
        report.verdict.violation().cloned()
    });
    assert!(violation.as_ref().is_some_and(|it| it.text.contains(text)), "{violation:?}");
}

#[test]
fn too_few_voters() {
    assert_detects("SI", "fewer than 9 voters", |node, _| node.config.min_voters = 9);
}

#[test]
fn a_removal_that_is_early_or_late() {
    assert_detects("SI", "lost its role", |node, _| {
        node.config.remove_after = Some(Ticks::new(30))
    });
    assert_detects("SI", "keeps its role", |node, _| {
        node.config.remove_after = Some(Ticks::new(12))
    });
}

#[test]
fn an_early_end_of_a_process() {
    assert_detects("SI", "was ended", |node, _| node.config.lock_timeout = Ticks::new(40));
}

#[test]
fn a_group_time_that_is_fast_or_slow() {
    assert_detects("GT", "it has appended", |node, _| node.ticks /= 2);
    assert_detects("GT", "it has appended", |node, _| node.ticks *= 2);
}

#[test]
fn a_timeout_that_is_early_or_late() {
    assert_detects("AN", "to Asked", |node, _| node.config.request_timeout = Ticks::new(60));
    assert_detects("AN", "beyond the timeout", |node, _| {
        node.config.request_timeout = Ticks::new(40)
    });
}

#[test]
fn a_session_that_expires_at_the_wrong_entry() {
    assert_detects("AN", "ended the sessions", |node, _| {
        node.config.sessions.lifetime_entries = 50
    });
}

#[test]
fn a_busy_node_without_a_full_queue() {
    assert_detects("AN", "busy", |node, _| node.config.max_pending_requests += 1);
}

#[test]
fn a_change_of_the_members_that_nobody_has_requested() {
    assert_detects("AD", "no request or rule", |_, inputs| {
        inputs
            .iter_mut()
            .filter(|it| matches!(it, Input::Receive(it) if it.kind() == "Admin" && it.to_string().contains("change")))
            .for_each(|it| *it = Input::Resumed);
    });
}

#[test]
fn a_seat_of_a_voter_that_is_not_replaceable() {
    assert_detects("SI", "lost its role", |node, _| node.config.id = NodeId::new(2));
}

#[test]
fn an_event_without_its_cause() {
    assert_detects("EC", "StorageFailed", |_, inputs| {
        inputs
            .iter_mut()
            .filter(|it| matches!(it, Input::PersistFailed(_)))
            .for_each(|it| *it = Input::Resumed);
    });
}

#[test]
fn an_early_election_after_the_end_of_another_node() {
    assert_detects("EN", "pre-vote", |node, inputs| {
        inputs
            .iter_mut()
            .filter(|it| matches!(it, Input::PeerEnded(_)))
            .for_each(|it| *it = Input::PeerEnded(node.id));
    });
}

#[test]
fn an_early_election() {
    assert_detects("EN", "pre-vote", |node, _| node.config.election_timeout = Ticks::new(20));
}

#[test]
fn a_forbidden_admission() {
    assert_detects("MP", "the settings exclude it", |node, _| {
        node.config.admission = Admission::Manual
    });
}

#[test]
fn a_complete_transfer_to_another_node() {
    assert_detects("AD", "Transfer", |_, inputs| {
        if let [Input::Request(_, request)] = inputs
            && let Some(AdminRequest::Transfer(_)) = request.administration()
        {
            *request =
                transfer_leadership(Some(NodeId::new(9))).into_parts().expect("it is valid").0;
        }
    });
}
