//! Questions that several checkers ask about a step.

use hamok::Ticks;
use hamok::embedding::{Envelope, Input, Output, Peer, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::internal::{DurabilityClaim, Entry};
use hamok::operating::{Configuration, Index, Role, Term};
use xxhash_rust::xxh3::xxh3_64;

use crate::observation::{Cluster, Step};

/// Returns whether the step has a write, and may therefore have changed the log.
pub(super) fn writes(step: &Step<'_>) -> bool {
    step.outputs.iter().any(|output| matches!(output, Output::Persist(_)))
}

/// Returns a digest of an entry. A command is hashed in place, without encoding the entry.
pub(super) fn digest_of(entry: &Entry) -> u64 {
    entry.command().map_or_else(|| entry.digest(), |it| xxh3_64(it) ^ entry.id().index.get())
}

/// Returns the messages that the node sends in a step.
pub(super) fn envelopes<'a>(step: &Step<'a>) -> impl Iterator<Item = &'a Envelope> + use<'a> {
    step.outputs.iter().filter_map(|output| match output {
        Output::Send(envelope) => Some(envelope),
        Output::Persist(_) | Output::Reply(_) | Output::Event(_) | Output::Remote(_) => None,
    })
}

/// Returns what the messages of a step claim to be durable.
pub(super) fn claims<'a>(step: &Step<'a>) -> impl Iterator<Item = (&'a Envelope, DurabilityClaim)> {
    envelopes(step).filter_map(|envelope| Some((envelope, envelope.durability_claim()?)))
}

/// Returns the events of a step.
pub(super) fn events<'a>(step: &Step<'a>) -> impl Iterator<Item = &'a Event> {
    step.outputs.iter().filter_map(|output| match output {
        Output::Event(event) => Some(event),
        Output::Persist(_) | Output::Send(_) | Output::Reply(_) | Output::Remote(_) => None,
    })
}

/// Returns whether the node stops in this step. It then reports no more changes.
pub(super) fn stops(step: &Step<'_>) -> bool {
    events(step).any(|event| matches!(event, Event::Stopped))
}

/// Returns whether `holds` is true for a majority of the voters, on both sides of a joint
/// configuration. Does not use the library, whose own counting is checked.
pub(super) fn is_quorum(
    configuration: &Configuration,
    mut holds: impl FnMut(Peer) -> bool,
) -> bool {
    is_majority(configuration.old_voters().map(&mut holds))
        && is_majority(configuration.new_voters().map(holds))
}

fn is_majority(votes: impl Iterator<Item = bool>) -> bool {
    votes.map(|holds| if holds { 1 } else { -1 }).sum::<i64>() > 0
}

/// Returns the terms in which the node became leader in this step.
pub(super) fn elections<'a>(step: &Step<'a>) -> impl Iterator<Item = Term> {
    events(step).filter_map(|event| {
        let Event::RoleChanged { term, role: Role::Leader } = event else { return None };
        Some(*term)
    })
}

/// Returns whether the node was leader of the same term before and after the step.
pub(super) fn stays_leader(step: &Step<'_>) -> bool {
    let leads = |role| role == Role::Leader;
    leads(step.before.role) && leads(step.after.role) && step.before.term == step.after.term
}

/// Returns each configuration that a leader appends in a step, after the one before it.
pub(super) fn changes<'a>(step: &'a Step<'a>) -> impl Iterator<Item = [&'a Configuration; 2]> {
    let appends =
        step.before.configuration_index != step.after.configuration_index && stays_leader(step);
    let mut last: &Configuration = &step.before.configuration;
    events(step).take_while(move |_| appends).filter_map(move |event| {
        let Event::MembersChanged { configuration } = event else { return None };
        Some([std::mem::replace(&mut last, configuration), configuration])
    })
}

/// Returns the requests among the inputs of a step.
pub(super) fn requests<'a>(step: &Step<'a>) -> impl Iterator<Item = (RequestId, &'a Request)> {
    step.inputs.iter().filter_map(|input| {
        let Input::Request(id, request) = input else { return None };
        Some((*id, request))
    })
}

/// Returns the replies of a step.
pub(super) fn replies<'a>(step: &Step<'a>) -> impl Iterator<Item = &'a Reply> {
    step.outputs.iter().filter_map(|it| if let Output::Reply(it) = it { Some(it) } else { None })
}

/// Returns the entries by which the log has grown. `None` for those that no write contains.
pub(super) fn appended<'a>(
    cluster: &'a Cluster<'_>,
    step: &'a Step<'_>,
) -> impl Iterator<Item = Option<&'a Entry>> {
    (step.before.last.index.get()..step.after.last.index.get()).map(|index| {
        let log = Some(&cluster.node(step.node).issued).filter(|log| log.last() == step.after.last);
        log?.entry(Index::new(index).next())
    })
}

/// Returns a tick that the node had reached before it did anything in this step. A node with work left may
/// not have processed its ticks.
pub(super) fn earliest_tick(cluster: &Cluster<'_>, step: &Step<'_>) -> u64 {
    let ticks = |input: &Input| if let Input::Tick(ticks) = input { ticks.get() } else { 0 };
    let later = step.inputs.iter().map(ticks).sum::<u64>().saturating_sub(1);
    let reached = cluster.node(step.node).ticks.saturating_sub(later);
    if step.before.idle_ticks == Ticks::ZERO { 0 } else { reached }
}
