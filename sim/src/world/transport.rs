//! What the transport of a server adds: it packs envelopes into bundles, and reports backlogs.

use hamok::embedding::{Bundle, Envelope, Input};
use hamok::internal::LogPart;
use hamok::{NodeId, Ticks};

use super::machine::Backlog;
use super::network::{Delivery, damaged};
use super::state::World;
use crate::observation::Invariant;
use crate::setup::{Rng, Stream};

pub(crate) const BUNDLES: Invariant =
    Invariant::new("BU", "a bundle takes the envelopes that fit, and returns them in order");
pub(crate) const BACKLOGS: Invariant =
    Invariant::new("BL", "a node does not repeat what waits in a backlog");

impl World {
    /// Adds an envelope to a bundle. The network carries single envelopes, so that each has its own faults.
    pub(super) fn pack(&mut self, from: NodeId, envelope: &Envelope) {
        if !self.plan.checks(BUNDLES.code) {
            return;
        }
        // A transport has a queue for each receiver. Sometimes all share one, so that `add` must refuse more.
        let is_shared = self.counts.sent % 1_024 < 256;
        let key = (from, (!is_shared).then(|| (envelope.to(), envelope.may_overtake())));
        if let Some((bundle, packed)) = self.bundles.get_mut(&key)
            && bundle.add(envelope)
        {
            return packed.push(envelope.clone());
        }
        let next = (Bundle::with_buffer(envelope, vec![7; 9]), vec![envelope.clone()]);
        let Some((bundle, packed)) = self.bundles.insert(key, next) else { return };
        let mut rng = self.draws.rng(Stream::Transport, self.counts.sent, 0);
        let text = fault_of(bundle, &packed, envelope, &mut rng);
        let text =
            text.map(|it| format!("a bundle of {} from {} on {it}", packed.len(), packed[0]));
        self.report(text.map_or(Ok(()), |it| Err(BUNDLES.violated(Some(from), it))));
    }

    /// Begins a backlog with a late message. The report for a lost one is wrong, which may only cost time.
    pub(super) fn track_backlog(&mut self, from: NodeId, envelope: &Envelope, delivery: Delivery) {
        let (to, now, machine) = (envelope.to(), self.now, &mut self.machines[from]);
        let Some(backlog) = machine.backlogs.iter_mut().find(|it| it.to == to) else {
            let mut rng = self.draws.rng(Stream::Transport, self.counts.sent, 1);
            let is_late = delivery.delayed || delivery.arrives.is_none();
            if let Some(node) = machine.node.as_ref().filter(|_| is_late && rng.chance(200_000)) {
                let since = *rng.pick(&[Ticks::ZERO, node.uptime()]);
                let until = now.plus(rng.magnitude(10_000, 3_000_000));
                machine.backlogs.push(Backlog { to, since, until, sent: None });
            }
            return;
        };
        let Some(sent) = &mut backlog.sent else { return };
        // An event is also repeated with an earlier one, which the backlog may not contain.
        let is_event = envelope.kind() == "Publish" && backlog.since == Ticks::ZERO;
        let part = envelope.log_part();
        if sent.contains(envelope) && self.plan.checks(BACKLOGS.code) {
            self.report(Err(BACKLOGS.violated(Some(from), format!("it repeats {envelope}"))));
        } else if is_event
            || matches!(part, Some(LogPart::Entries { previous, last }) if previous < last)
        {
            sent.push(envelope.clone());
        }
    }

    /// Reports the backlogs of a node before its step with these inputs.
    pub(super) fn report_backlogs(&mut self, id: NodeId, inputs: &[Input]) {
        let machine = &mut self.machines[id];
        machine.backlogs.retain(|it| self.now < it.until && !self.healed);
        let Some(node) = &mut machine.node else { return };
        // A report expires during a long step.
        let ticks = inputs.iter().map(|it| if let Input::Tick(it) = it { it.get() } else { 0 });
        let is_long = ticks.fold(0, u64::saturating_add) >= self.plan.knobs.election_timeout;
        for Backlog { to, since, sent, .. } in &mut machine.backlogs {
            node.report_backlog(*to, *since);
            let may_ask = |input: &Input| {
                matches!(input, Input::Receive(it)
                    if it.from().peer.id == *to && !it.kind().starts_with("Heartbeat"))
            };
            let may_repeat = is_long || inputs.iter().any(may_ask);
            *sent = (!may_repeat).then(|| sent.take().unwrap_or_default());
        }
    }
}

/// Returns what is wrong with a bundle that has not taken the `next` envelope.
fn fault_of(
    bundle: Bundle,
    packed: &[Envelope],
    next: &Envelope,
    rng: &mut Rng,
) -> Option<&'static str> {
    let (may_overtake, bytes, first) = (bundle.may_overtake(), bundle.into_bytes(), &packed[0]);
    // These kinds always name the group of their sender. `add` overestimates the size of entries.
    let header = |it: &Envelope| (it.from(), it.receiver(), it.kind());
    let is_alike = header(first) == header(next) && matches!(next.kind(), "Propose" | "Heartbeat");
    let changed = damaged(&bytes, rng.raw());
    let faults = [
        (Bundle::decode(&bytes).as_deref() != Ok(packed), "is decoded to other envelopes"),
        (packed.iter().any(|it| it.may_overtake() != may_overtake), "lets the wrong ones overtake"),
        (packed.len() > 1 && bytes.len() > Bundle::MAX_BYTES, "is too large"),
        (Envelope::decode(&bytes).is_ok() != (packed.len() == 1), "is wrong for an older receiver"),
        (
            is_alike && bytes.len() + next.encode().len() <= Bundle::MAX_BYTES,
            "refuses one that fits",
        ),
        (changed != bytes && Bundle::decode(&changed).is_ok(), "is decoded in spite of damage"),
    ];
    faults.into_iter().find(|it| it.0).map(|it| it.1)
}
