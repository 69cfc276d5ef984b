//! How the world carries out the outputs of a step. The node can crash between any two of them.

use hamok::NodeId;
use hamok::embedding::{Outcome, Output, Reply};
use hamok::events::{Diagnostic, Event};
use hamok::operating::{MemberChange, Role, change_members};

use super::events::{Requester, SimEvent};
use super::fault::{FaultEffect, GroupRequest, ScheduledFault};
use super::link::{Endpoint, Link};
use super::state::World;
use crate::setup::{Fault, Stream, request_of};

impl World {
    /// Removes the outputs and carries them out in order, up to a crash.
    pub(super) fn carry_out_all(&mut self, id: NodeId, outputs: &mut Vec<Output>) {
        let crash = self.crash_position(id, outputs);
        // If the snapshot of this step survives the crash, no node may ever report its last changes. The
        // models of the workloads need them.
        let is_image = |output: &Output| matches!(output, Output::Persist(it) if it.starts_file());
        let hides_changes =
            crash.is_some_and(|(_, first_lost)| outputs[..first_lost].iter().any(is_image));
        for (position, output) in outputs.drain(..).enumerate() {
            let lost = crash.is_some_and(|(_, first_lost)| position >= first_lost);
            let encoded = if let Output::Send(it) = &output { it.encode() } else { Vec::new() };
            self.trace.output(&output, &encoded);
            if !lost {
                if let Some(recorder) = &mut self.recorder {
                    recorder.output(&output, &self.machines[id].pending);
                }
                self.carry_out(id, output, encoded);
            } else if hides_changes
                && let Output::Event(event) = output
                && !matches!(event, Event::Emitted(_))
            {
                self.emitted.push((id, event));
            }
        }
        if let Some((fault, _)) = crash {
            self.counts.count_fault(fault);
            self.crash(id, None);
        }
    }

    /// Draws whether the node crashes during this step. Returns the fault and the first output that
    /// is lost.
    fn crash_position(&mut self, id: NodeId, outputs: &[Output]) -> Option<(Fault, usize)> {
        let leads = outputs.iter().any(is_becoming_leader);
        let emits = |output: &Output| matches!(output, Output::Event(Event::Emitted(_)));
        let mixed = outputs.len() > 1
            && (matches!(outputs.first(), Some(Output::Persist(_))) || outputs.iter().any(emits));
        let machine = self.machine(id);
        machine.elections += u64::from(leads);
        machine.mixed_steps += u64::from(mixed);
        let (elections, mixed_steps) = (machine.elections, machine.mixed_steps);
        self.counts.elections += u64::from(leads);
        let can_crash = !self.plan.diskless || !(leads || mixed) || self.can_lose(&[id].into());
        if self.healed || !can_crash {
            return None;
        }
        let position = |fault: Fault, count| {
            let occurs = self.draws.chance(self.rates.of(fault), fault.stream(), id.get(), count);
            occurs.then(|| {
                (fault, self.draws.rng(fault.stream(), id.get(), count).below(outputs.len() + 1))
            })
        };
        let leading = leads.then(|| position(Fault::CrashLeader, elections)).flatten();
        leading.or_else(|| mixed.then(|| position(Fault::CrashMidway, mixed_steps)).flatten())
    }

    /// Cuts off a leader that has just appended a configuration, or a learner in it. The messages of
    /// the same step are lost.
    fn isolate_on_change(&mut self, leader: NodeId) {
        let Some(status) = &self.nodes[&leader].status else { return };
        let (leads, index) = (status.role == Role::Leader, status.configuration_index.get());
        let departs = !status.configuration.is_voter(status.identity.peer);
        let rate = if departs && self.isolates_departing_leader {
            1_000_000
        } else {
            self.rates.of(Fault::IsolateOnChange)
        };
        if self.healed
            || !leads
            || !self.draws.chance(rate, Stream::IsolateOnChange, leader.get(), index)
        {
            return;
        }
        let mut rng = self.draws.rng(Stream::IsolateOnChange, leader.get(), index);
        let ends = self.now.plus(rng.magnitude(20_000, self.plan.longest_fault));
        let learners: Vec<NodeId> = status.configuration.learners().map(|peer| peer.id).collect();
        // The latest learner may not know yet that it was added.
        let cuts_learner = !departs && !learners.is_empty() && rng.chance(500_000);
        let links = self.links_of(if cuts_learner { *rng.pick(&learners) } else { leader });
        let (fault, effect) = (Some(Fault::IsolateOnChange), FaultEffect::Cut(links));
        let cut = ScheduledFault { begins: self.now, ends, fault, effect };
        self.queue.push(self.now, SimEvent::FaultBegins(Box::new(cut)));
    }

    fn carry_out(&mut self, id: NodeId, output: Output, encoded: Vec<u8>) {
        match output {
            Output::Persist(write) => self.write(id, write),
            Output::Send(envelope) => self.send(id, &envelope, encoded),
            Output::Reply(reply) => self.pass_on_reply(id, reply),
            Output::Event(event) => {
                self.counts.applied +=
                    u64::from(matches!(event, Event::Diagnostic(Diagnostic::Applied { .. })));
                self.counts.removals += u64::from(matches!(event, Event::Removed { .. }));
                if matches!(event, Event::RoleChanged { role: Role::Leader, .. }) {
                    self.replay_to_leader(id);
                }
                if matches!(event, Event::MembersChanged { .. }) {
                    self.isolate_on_change(id);
                }
                if let Event::Diagnostic(Diagnostic::SnapshotSent { to, .. }) = event {
                    self.steady_load.on_snapshot(to);
                }
                self.machine(id).is_stopped |= matches!(event, Event::Stopped);
                self.admit_manually(id, &event);
                self.react(id, &event);
                self.emitted.push((id, event));
            }
            Output::Remote(call) => {
                let delivery = self.external_store.deliver(&self.plan, &self.draws, self.healed);
                let (start, at) = (self.machine(id).starts, self.now.plus(delivery.arrives));
                self.counts.remote_calls += 1;
                let call = Box::new(call);
                self.queue.push(at, SimEvent::RemoteCall { node: id, start, call, delivery });
            }
        }
    }

    /// Passes the reply of a node to its requester.
    fn pass_on_reply(&mut self, id: NodeId, reply: Reply) {
        let requester = self.machine(id).pending.remove(&reply.id());
        if self.machine(id).administering.remove(&reply.id()) && is_done(&reply) {
            self.group.on_completed(self.now, id, reply.id());
        }
        match requester {
            Some(Requester::Client { client, token }) => self.reply(id, client, token, reply),
            Some(Requester::LocalClient { client, token }) => {
                let reply = Box::new(reply);
                self.queue.push(self.now, SimEvent::Reply { client, token, reply });
            }
            Some(Requester::WriteProbe)
                if is_done(&reply) || self.exceeds_limit_of_workload(&reply) =>
            {
                self.served.write.get_or_insert(self.now);
            }
            Some(Requester::ReadProbe) if is_done(&reply) => {
                self.served.read.get_or_insert(self.now);
            }
            Some(Requester::Admin) if is_done(&reply) => {
                self.group.on_completed(self.now, id, reply.id());
            }
            Some(Requester::WriteProbe | Requester::ReadProbe | Requester::Admin) => {}
            Some(Requester::SteadyLoad { number }) => {
                let next = self.steady_load.on_reply(self.now, id, number, &reply);
                if let Some((at, write)) = next {
                    self.queue.push(at, write);
                }
            }
            Some(Requester::AdminJoin) => self.on_join_reply(id, &reply),
            // A checker reports replies without a request.
            None => {}
        }
    }

    /// Lets the administrator act soon after a leader has reported a silent member, or has removed one.
    fn react(&mut self, node: NodeId, event: &Event) {
        let (fault, request) = if let Event::PeerUnresponsive { .. } = event {
            (Fault::Transfer, GroupRequest::Transfer)
        } else if let Event::MembersChanged { configuration } = event
            && configuration.absent().next().is_some()
        {
            (Fault::RemoveNode, GroupRequest::Remove)
        } else {
            return;
        };
        let leads = self.leader().is_some_and(|leader| leader.identity.peer.id == node);
        let reacts =
            self.plan.options.reactions && self.rates.of(fault) > 0 && leads && !self.healed;
        if reacts && self.draws.chance(700_000, Stream::Reaction, node.get(), self.now.micros()) {
            let mut rng = self.draws.rng(Stream::Reaction, node.get(), self.now.micros());
            let begins = self.now.plus(rng.between(0, self.plan.tick));
            let (fault, effect) = (Some(fault), FaultEffect::Request(request, rng));
            let request = ScheduledFault { begins, ends: begins, fault, effect };
            self.queue.push(begins, SimEvent::FaultBegins(Box::new(request)));
        }
    }

    /// Lets the administrator add a node that asks to join.
    fn admit_manually(&mut self, node: NodeId, event: &Event) {
        let Event::JoinRequested { identity, voter, metadata } = event else { return };
        if self.nodes[&identity.peer.id].confirmed.peer() == Some(identity.peer) {
            let (peer, metadata, voter) = (identity.peer, metadata.clone(), *voter);
            let change = MemberChange::Add { peer, metadata, voter, replaces: None };
            let request = Box::new(request_of(change_members([change])));
            self.queue
                .push(self.now, SimEvent::Request { node, requester: Requester::Admin, request });
        }
    }

    /// Sends a reply to a client over the network.
    fn reply(&mut self, node: NodeId, client: u64, token: u64, reply: Reply) {
        let link = Link::new(Endpoint::node(node), Endpoint::client(client));
        let delivery = self.network.send(&self.plan, &self.draws, self.now, link);
        if let Some(recorder) = &mut self.recorder {
            recorder.send_reply(node, (client, token), &reply, delivery.arrives);
        }
        if let Some(at) = delivery.arrives {
            let reply = Box::new(reply);
            self.queue.push(at, SimEvent::Reply { client, token, reply });
        }
    }
}

fn is_done(reply: &Reply) -> bool {
    matches!(reply.outcome(), Outcome::Done { .. })
}

fn is_becoming_leader(output: &Output) -> bool {
    matches!(output, Output::Event(Event::RoleChanged { role: Role::Leader, .. }))
}
