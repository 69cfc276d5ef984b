//! The search through all states, from the first one on. It finds the shortest way to a violation.

use std::collections::VecDeque;

use indexmap::map::Entry;

use super::bounds::Bounds;
use super::interning::{DigestMap, digest};
use super::model::Model;
use super::nodes::{Merging, Nodes};
use super::path::{PathStep, describe};
use super::state::{Action, State};
use crate::checkers::{Fork, for_exploration};
use crate::observation::Violation;

/// Explores everything that can happen within bounds.
///
/// The search begins with a group that has a leader. Then clients write, timeouts expire, messages arrive, nodes crash,
/// and disks become slow. After each event, it checks the rules of Raft and compares the states of all nodes. It does
/// not check reads, snapshots or membership changes. Messages from one node to another arrive in order, except repeated
/// ones.
#[derive(Clone, Copy, Debug)]
pub struct Exploration {
    /// How much may happen.
    pub bounds: Bounds,
    /// The number of states after which the search stops. A million states take up to 200 MB.
    pub max_states: u64,
}

/// The result of an [`Exploration`].
#[derive(Clone, Debug)]
pub struct ExplorationReport {
    /// The verdict.
    pub verdict: ExplorationVerdict,
    /// The number of different states of the group.
    pub states: u64,
    /// The number of transitions between them.
    pub transitions: u64,
    /// The number of different steps that nodes took.
    pub node_steps: u64,
    /// The number of events that lead to the last state.
    pub depth: u64,
}

/// The verdict of an [`Exploration`].
#[derive(Clone, Debug)]
pub enum ExplorationVerdict {
    /// Nothing within the bounds violates an invariant.
    Complete,
    /// The search was stopped. No state that it reached violates an invariant.
    Incomplete,
    /// An invariant can be violated.
    Violated {
        /// The violation.
        violation: Violation,
        /// The events that lead to it. There is no shorter way.
        path: Vec<PathStep>,
    },
}

impl Exploration {
    /// The default of [`max_states`](Self::max_states).
    pub const MAX_STATES: u64 = 20_000_000;

    /// Returns the command that repeats this exploration.
    #[must_use]
    pub fn command_line(&self) -> String {
        let (bounds, usual) = (self.bounds, Bounds::default());
        let options = [
            ("nodes", bounds.nodes, usual.nodes),
            ("operations", bounds.operations, usual.operations),
            ("timeouts", bounds.timeouts, usual.timeouts),
            ("faults", bounds.faults, usual.faults),
            ("crashes", bounds.crashes, usual.crashes),
            ("lost", bounds.lost, usual.lost),
            ("repeated", bounds.repeated, usual.repeated),
            ("slow-disks", bounds.slow_disks, usual.slow_disks),
        ];
        let mut line = "hamok-sim explore".to_owned();
        for (name, value, _) in options.into_iter().filter(|(_, value, usual)| value != usual) {
            line.push_str(&format!(" --{name} {value}"));
        }
        if self.max_states != Self::MAX_STATES {
            line.push_str(&format!(" --states {}", self.max_states));
        }
        line
    }

    /// Runs the exploration, as long as `go_on` returns true for the number of states.
    ///
    /// # Panics
    /// If the number of nodes is not within its limits, or there are more than 200 operations.
    #[must_use]
    pub fn run(&self, go_on: &dyn Fn(u64) -> bool) -> ExplorationReport {
        let nodes = self.bounds.nodes;
        assert!((1..=Bounds::MAX_NODES).contains(&nodes), "{nodes} nodes cannot be explored");
        assert!(self.bounds.operations <= 200, "too many operations");
        self.run_with(for_exploration(), go_on)
    }

    fn run_with(
        &self,
        checkers: Vec<Box<dyn Fork>>,
        go_on: &dyn Fn(u64) -> bool,
    ) -> ExplorationReport {
        match Model::new(self.bounds, checkers, Nodes::new(Merging::ByContent)) {
            Ok((model, first)) => {
                let mut search = Search::new(model, first);
                let verdict = search.run(&|states| states < self.max_states && go_on(states));
                let Search { model, reached, transitions, depth, .. } = search;
                let (states, node_steps) = (reached.len() as u64, model.nodes.steps.len() as u64);
                ExplorationReport { verdict, states, transitions, node_steps, depth }
            }
            Err(violation) => {
                let verdict = ExplorationVerdict::Violated { violation, path: Vec::new() };
                ExplorationReport { verdict, states: 0, transitions: 0, node_steps: 0, depth: 0 }
            }
        }
    }
}

/// A breadth-first search.
struct Search {
    model: Model,
    first: State,
    /// For each state, in the order in which they were reached, the state before and the action.
    reached: DigestMap<Option<(u32, Action)>>,
    /// States whose actions were not tried yet, and the number of events that lead to them.
    next: VecDeque<(u64, State)>,
    transitions: u64,
    depth: u64,
}

impl Search {
    fn new(model: Model, first: State) -> Self {
        let reached = [(digest(&first), None)].into_iter().collect();
        let next = VecDeque::from([(0, first.clone())]);
        Self { model, first, reached, next, transitions: 0, depth: 0 }
    }

    fn run(&mut self, go_on: &dyn Fn(u64) -> bool) -> ExplorationVerdict {
        let mut number = 0;
        while let Some((depth, state)) = self.next.pop_front() {
            self.depth = depth;
            if !go_on(self.reached.len() as u64) {
                return ExplorationVerdict::Incomplete;
            }
            for action in self.model.actions(&state) {
                let after = match self.model.after(&state, action) {
                    Ok(Some(after)) => after,
                    Ok(None) => continue,
                    Err(violation) => {
                        self.depth = depth + 1;
                        let mut actions = self.actions_to(number);
                        actions.push(action);
                        let path = describe(&mut self.model, &self.first, &actions);
                        return ExplorationVerdict::Violated { violation, path };
                    }
                };
                self.transitions += 1;
                if let Entry::Vacant(entry) = self.reached.entry(digest(&after)) {
                    entry.insert(Some((number, action)));
                    self.next.push_back((depth + 1, after));
                }
            }
            number += 1;
        }
        ExplorationVerdict::Complete
    }

    /// Returns the actions that lead to a state, given its number.
    fn actions_to(&self, state: u32) -> Vec<Action> {
        let (mut actions, mut at) = (Vec::new(), state);
        while let Some((before, action)) = self.reached[at as usize] {
            actions.push(action);
            at = before;
        }
        actions.reverse();
        actions
    }
}

#[cfg(test)]
mod tests {

    use hamok::internal::SortedSet;
    use hamok::operating::Role;

    use super::*;
    use crate::observation::{Checker, Cluster, Invariant, Step};

    const NOTHING: Bounds = Bounds {
        nodes: 3,
        operations: 0,
        timeouts: 0,
        crashes: 0,
        lost: 0,
        repeated: 0,
        slow_disks: 0,
        faults: 0,
    };

    /// Returns everything that checkers and clients can see in any state: the nodes, the packets in
    /// transit and what may still happen.
    fn visible(bounds: Bounds, merging: Merging) -> (usize, SortedSet<u64>) {
        let model = Model::new(bounds, for_exploration(), Nodes::new(merging));
        let (model, first) = model.unwrap_or_else(|violation| panic!("{violation}"));
        let mut search = Search::new(model, first);
        let (mut seen, mut states) = (SortedSet::new(), 0);
        while let Some((depth, state)) = search.next.pop_front() {
            states += 1;
            let packet = |it: &super::super::state::InTransit| {
                (it.link, search.model.nodes.packets.digest(it.packet))
            };
            let network: Vec<_> = state.network.iter().map(packet).collect();
            let copies: Vec<_> = state.copies.iter().map(packet).collect();
            let views = search.model.views(&state);
            let views: Vec<u64> =
                views.into_iter().map(|view| search.model.nodes.views.digest(view)).collect();
            seen.insert(digest(&(views, network, copies, state.left)));
            for action in search.model.actions(&state) {
                let after = search.model.after(&state, action);
                let after = after.unwrap_or_else(|violation| panic!("{violation}"));
                let Some(after) = after else { continue };
                if search.reached.insert(digest(&after), None).is_none() {
                    search.next.push_back((depth + 1, after));
                }
            }
        }
        (states, seen)
    }

    #[test]
    fn equal_states_of_nodes_have_the_same_future() {
        for bounds in [
            Bounds { operations: 1, timeouts: 1, ..NOTHING },
            Bounds { nodes: 2, operations: 1, timeouts: 2, ..NOTHING },
            Bounds { nodes: 2, operations: 1, timeouts: 1, crashes: 1, faults: 1, ..NOTHING },
            Bounds { nodes: 2, timeouts: 1, lost: 1, slow_disks: 1, faults: 2, ..NOTHING },
            Bounds { nodes: 2, operations: 1, timeouts: 1, repeated: 1, faults: 1, ..NOTHING },
        ] {
            let (few, merged) = visible(bounds, Merging::ByContent);
            let (many, all) = visible(bounds, Merging::ByInputs);
            assert_eq!(merged, all, "{bounds}");
            assert!(few <= many, "{bounds}: {few} and {many} states");
        }
    }

    /// Rejects the second leader.
    #[derive(Clone, Hash)]
    struct OneLeader;

    impl Checker for OneLeader {
        fn invariant(&self) -> Invariant {
            Invariant::new("XX", "the first leader leads forever")
        }

        fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
            let is_second = step.after.role == Role::Leader && step.node.get() > 1;
            let violation = || self.invariant().violated(Some(step.node), "it leads");
            if is_second { Err(violation()) } else { Ok(()) }
        }
    }

    #[test]
    fn a_violation_is_reached_with_the_fewest_events() {
        let bounds = Bounds { operations: 1, timeouts: 1, ..NOTHING };
        let exploration = Exploration { bounds, max_states: 100_000 };
        let report = exploration.run_with(vec![Box::new(OneLeader)], &|_| true);
        let ExplorationVerdict::Violated { violation, path } = report.verdict else {
            panic!("{report:?}")
        };
        assert_eq!(violation.invariant.code, "XX");
        let events: Vec<&str> = path.iter().map(|step| step.event.as_str()).collect();
        let expected = [
            "time passes on n2",
            "n2→n3 PreVote",
            "n3→n2 PreVoteGranted",
            "n2→n3 RequestVote",
            "n3→n2 RequestVoteReply",
        ];
        assert_eq!(events.len(), expected.len(), "{events:?}");
        for (event, expected) in events.iter().zip(expected) {
            assert!(event.starts_with(expected), "{event} is not {expected}");
        }
        assert!(path[4].effects.iter().any(|effect| effect.contains("leader")), "{path:?}");
    }

    #[test]
    fn a_stopped_search_is_incomplete() {
        let bounds = Bounds { operations: 2, timeouts: 2, ..NOTHING };
        let report = Exploration { bounds, max_states: 50 }.run(&|_| true);
        assert!(matches!(report.verdict, ExplorationVerdict::Incomplete), "{report:?}");
        let report = Exploration { bounds, max_states: 5_000 }.run(&|states| states < 20);
        assert!(report.states < 100, "{report:?}");
    }
}
