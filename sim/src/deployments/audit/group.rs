//! The nodes of one group, as the checkers see them.

use std::collections::{BTreeMap, BTreeSet};

use hamok::embedding::{Identity, Input, Output, Peer, Stored, Write};
use hamok::internal::SortedMap;
use hamok::operating::EntryId;
use hamok::stores::{RemoteCall, RemoteResult};
use hamok::{NodeId, Ticks};
use hamok_server::internal::{NodeStart, NodeStep};

use super::durability::{contains, last_required};
use super::lateness::Lateness;
use crate::checkers::{LINEARIZABLE, ServerGroup, for_servers};
use crate::deployments::checks::DURABLE;
use crate::history::History;
use crate::linearizability::Inherited;
use crate::observation::{Checker, Cluster, EndOfRun, NodeState, Selection, Step, Violation};
use crate::setup::{Moment, Settings};
use crate::simulation::{RunVerdict, judge};
use crate::world::issue_writes;

/// The checkers of one group, and the state of its nodes.
pub(super) struct Group {
    nodes: BTreeMap<NodeId, NodeState>,
    /// The writes of each node that its disk has not confirmed, in order.
    unconfirmed: SortedMap<NodeId, Vec<Write>>,
    /// What was certainly durable when a node started, until its disk confirms a write. A start may read more
    /// than that, from the cache of the system, and the first write makes it durable.
    certain: SortedMap<NodeId, Stored>,
    /// The last entry that each node must have at its next start.
    required: SortedMap<NodeId, EntryId>,
    lateness: SortedMap<NodeId, Lateness>,
    checkers: Vec<Box<dyn Checker>>,
    selection: Selection,
    searches_linearization: bool,
    /// The data of another group with which it has begun, if it was recovered.
    origin: Option<Stored>,
}

impl Group {
    /// Returns the group of its first node.
    pub(super) fn new(first: &NodeStart, unchecked: &BTreeSet<String>) -> Self {
        let is_recovered = first.stored.group().is_some();
        let mut checkers =
            for_servers(ServerGroup { is_recovered, has_clients: first.serves_clients });
        checkers.retain(|checker| !unchecked.contains(checker.invariant().code));
        if is_recovered {
            for checker in &mut checkers {
                checker.on_recovered(first.config.id, &first.stored);
            }
        }

        Self {
            nodes: BTreeMap::new(),
            unconfirmed: SortedMap::new(),
            certain: SortedMap::new(),
            required: SortedMap::new(),
            lateness: SortedMap::new(),
            selection: Selection::new(&checkers),
            checkers,
            searches_linearization: !unchecked.contains(LINEARIZABLE.code),
            origin: is_recovered.then(|| first.stored.clone()),
        }
    }

    pub(super) fn is_up(&self, id: NodeId) -> bool {
        self.nodes.get(&id).is_some_and(|node| node.up)
    }

    pub(super) fn on_start(&mut self, start: NodeStart) -> Result<(), Violation> {
        let NodeStart { config, stored, status, .. } = start;
        let id = config.id;
        let mut certain = Stored::default();
        if let Some(before) = self.nodes.remove(&id)
            && before.confirmed.peer() == stored.peer()
        {
            let last = self.required.remove(&id).expect("a node ends before it starts again");
            if !contains(&stored, last) {
                let text =
                    format!("its folder has confirmed {last}, but ends with {}", stored.last());
                return Err(DURABLE.violated(Some(id), text));
            }
            certain = before.confirmed;
        }

        self.lateness.insert(id, Lateness::new(&config));
        let state = NodeState {
            id,
            config,
            up: true,
            ticks: 0,
            status: Some(status),
            issued: stored.clone(),
            confirmed: certain,
        };
        self.nodes.insert(id, state);
        self.unconfirmed.insert(id, Vec::new());

        let cluster = Cluster { nodes: &self.nodes };
        for checker in &mut self.checkers {
            checker.on_start(&cluster, id)?;
        }

        // The node counts what it has read as durable, and is silent until its first write is.
        let certain = std::mem::replace(&mut self.state(id).confirmed, stored);
        self.certain.insert(id, certain);
        Ok(())
    }

    pub(super) fn on_step(&mut self, moment: Moment, step: NodeStep) -> Result<(), Violation> {
        let NodeStep { inputs, outputs, after } = step;
        let id = after.identity.peer.id;
        let state = self.nodes.get_mut(&id).expect("a node starts before it steps");
        let unconfirmed = self.unconfirmed.get_mut(&id).expect("a node starts before it steps");

        for input in &inputs {
            if let Input::Tick(ticks) = input {
                state.ticks += ticks.get();
            } else if let Input::Persisted(last) = input {
                self.certain.remove(&id);
                let count = unconfirmed.iter().position(|write| write.id() == *last);
                for write in unconfirmed.drain(..count.map_or(0, |position| position + 1)) {
                    state.confirmed.apply(&write).expect("writes are confirmed in order");
                }
            }
        }

        let is_sent = |output: &Output| matches!(output, Output::Send(_));
        if self.certain.contains_key(&id)
            && state.confirmed.peer().is_some()
            && outputs.iter().any(is_sent)
        {
            let text = "it sends a message before its folder has confirmed what it has read";
            return Err(DURABLE.violated(Some(id), text));
        }

        let replaced = issue_writes(state, &outputs)?;
        for output in &outputs {
            if let Output::Persist(write) = output {
                unconfirmed.push(write.clone());
            }
        }
        let before = state.status.replace(after).expect("a node that runs has a status");
        let lateness = self.lateness.get_mut(&id).expect("a node starts before it steps");
        state.config.priority = lateness.priority(&inputs, before.role);

        let cluster = Cluster { nodes: &self.nodes };
        let after = cluster.node(id).status.as_ref().expect("the status was just stored");
        let step = Step {
            moment,
            node: id,
            life: after.identity.life,
            inputs: &inputs,
            outputs: &outputs,
            before: &before,
            after,
            replaced: replaced.as_deref(),
            exchanged: 0,
            sent: &vec![None; inputs.len()],
        };
        let kinds = self.selection.classify(&cluster, &step);
        self.selection.check(&mut self.checkers, &cluster, &step, kinds)
    }

    pub(super) fn on_foreign_sender(&mut self, sender: Identity) {
        for checker in &mut self.checkers {
            checker.on_foreign_sender(sender);
        }
    }

    pub(super) fn on_lobby(&mut self) {
        for checker in &mut self.checkers {
            checker.on_lobby();
        }
    }

    pub(super) fn on_replaceable(&mut self, node: NodeId, marks: &[(Peer, Ticks)]) {
        for checker in &mut self.checkers {
            checker.on_replaceable(node, marks);
        }
    }

    pub(super) fn on_remote_call(
        &mut self,
        call: &RemoteCall,
        result: &RemoteResult,
    ) -> Result<(), Violation> {
        for checker in &mut self.checkers {
            checker.on_call(call, result)?;
        }
        Ok(())
    }

    /// A node has ended, by a crash or by itself.
    pub(super) fn on_end(&mut self, id: NodeId) {
        let certain = self.certain.remove(&id);
        let log = &self.nodes[&id].confirmed;
        let last = last_required(certain.as_ref().unwrap_or(log), log, &self.unconfirmed[&id]);
        self.required.insert(id, last);

        if let Some(certain) = certain {
            self.state(id).confirmed = certain;
        }

        let cluster = Cluster { nodes: &self.nodes };
        for checker in &mut self.checkers {
            checker.on_crash(&cluster, id);
        }
        self.state(id).up = false;
    }

    /// Checks the calls of the whole run: by the order of the log, and then without the log.
    pub(super) fn finish(&mut self, moment: Moment, history: &History) -> Result<(), Violation> {
        let end = EndOfRun {
            moment,
            history,
            liveness: None,
            rejoin: None,
            transfer: None,
            catch_up: None,
        };
        let cluster = Cluster { nodes: &self.nodes };
        for checker in &mut self.checkers {
            checker.on_end(&cluster, &end)?;
        }

        let history = Inherited::of(self.origin.as_ref(), history).before(history);
        match judge(self.searches_linearization.then_some(&history), Settings::SEARCH_STEPS) {
            RunVerdict::Violated(violation) => Err(violation),
            // The order of the log has already shown a linearization.
            RunVerdict::Passed | RunVerdict::Unknown(_) => Ok(()),
        }
    }

    fn state(&mut self, id: NodeId) -> &mut NodeState {
        self.nodes.get_mut(&id).expect("the node has started")
    }
}
