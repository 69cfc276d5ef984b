//! Players, who are not members of the group. Each has a lease, which owns a seat.
//!
//! A lease that was renewed must last for its time, however the leader changes and the clocks drift.
//! Its seat must end with it, and all must end once the players are silent.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{Event, Lease, LeaseEvent, Leases, Map, NodeId, Reply, Ticket, Ticks};

use super::context::Context;
use super::instant::Instant;
use super::pending_call;
use super::rounds::{self, Rounds};
use crate::coverage::Mark;
use crate::history::{CallOutcome, Tally};
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Player);
const LEASES: Leases<u64> = Leases::new("players");
const SEATS: Map<u64, Lease> = Map::new("seats");

/// As many players as there are nodes.
#[derive(Debug, Default)]
pub(super) struct Players {
    players: BTreeMap<NodeId, Player>,
    /// When the last call was sent that has opened or renewed a lease.
    renewed: BTreeMap<Lease, Instant>,
    /// When the first node reported the end of a lease.
    ended: BTreeMap<Lease, Instant>,
    /// The leases that a player has tried to end.
    left: BTreeSet<Lease>,
    /// The time when the group recovered from the faults.
    settled: Option<SimTime>,
    /// The number of leases and seats that each member still stores after that.
    remaining: BTreeMap<NodeId, usize>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Player {
    lease: Option<Lease>,
    /// It sends nothing before this time. Some players only renew a lease that has almost ended.
    rests_until: SimTime,
    pending: Option<PendingCall>,
    rounds: u64,
}

#[derive(Debug)]
struct PendingCall {
    token: u64,
    label: &'static str,
    sent: Instant,
    ticket: AnyTicket,
}

#[derive(Debug)]
enum AnyTicket {
    Open(Ticket<Lease>),
    Renew(Lease, Ticket<bool>),
    End(Ticket<bool>),
    Sit(Ticket<Option<Lease>>),
}

impl rounds::Task for Players {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.players = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, id: NodeId, tally: &mut Tally) {
        let Some(player) = self.players.get_mut(&id) else { return };
        player.rounds += 1;
        let round = player.rounds;
        if let Some(lost) = player.pending.take_if(|call| call.token + PATIENCE < round) {
            tally.end(lost.label, &CallOutcome::Unknown);
        }
        if self.settled.is_some() {
            self.remaining.insert(id, remaining(context, id));
        } else if player.pending.is_none()
            && !context.is_quiet()
            && player.rests_until <= context.now()
            && context.happens(Stream::Player, id.get(), round)
        {
            self.send(context, id, tally);
        }
        ROUNDS.pause(context, id, round);
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let Some(player) = self.players.get_mut(&id) else { return };
        let Some(call) = player.pending.take_if(|call| call.token == token) else { return };
        let renewed = match call.ticket {
            AnyTicket::Open(ticket) => ticket.redeem(reply).map(|lease| {
                player.lease = Some(lease);
                Some(lease)
            }),
            AnyTicket::Renew(lease, ticket) => ticket.redeem(reply).map(|is_open| {
                player.lease = player.lease.filter(|_| is_open);
                is_open.then_some(lease)
            }),
            AnyTicket::End(ticket) => ticket.redeem(reply).map(|_| None),
            AnyTicket::Sit(ticket) => ticket.redeem(reply).map(|_| None),
        };
        pending_call::count(call.label, &renewed, tally);
        if let Ok(Some(lease)) = renewed {
            if id.get().is_multiple_of(3) {
                let time = time(context, id).get() * context.plan().tick;
                player.rests_until = context.now().plus(time * 9 / 10);
            }
            self.renewed.insert(lease, call.sent);
            self.check_time(context, lease, id);
        }
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        let Some(Ok(LeaseEvent::Ended { lease, value })) = LEASES.event(change) else { return };
        context.reached(Mark::LeaseEnded);
        self.ended.entry(lease).or_insert(Instant::now(context));
        self.check_time(context, lease, NodeId::new(value));
        let seats = context.node(node).map(|node| node.map(&SEATS));
        if seats.is_some_and(|seats| seats.get(value) == Ok(Some(lease))) {
            let text = format!("{lease} has ended, and its seat remains");
            self.violation.get_or_insert_with(|| LASTING.violated(Some(node), text));
        }
    }

    /// The group has recovered, and the players are silent from now on.
    fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        if phase != Phase::Settled {
            return;
        }
        self.settled = Some(context.now());
        self.remaining = self.players.keys().map(|&id| (id, remaining(context, id))).collect();
    }

    /// Returns whether all leases have ended.
    fn is_idle(&self) -> bool {
        self.remaining.values().all(|remaining| *remaining == 0)
    }

    fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let is_late = self.settled.is_some_and(|it| context.now().since(it) > END_WITHIN);
        let late = self.remaining.iter().find(|(_, remaining)| is_late && **remaining > 0);
        if let Some((&node, remaining)) = late {
            let text = format!("{remaining} leases and seats of silent players have not ended");
            return Err(LASTING.violated(Some(node), text));
        }
        self.violation.take().map_or(Ok(()), Err)
    }
}

impl Players {
    fn send(&mut self, context: &mut Context<'_>, id: NodeId, tally: &mut Tally) {
        let player = self.players.get_mut(&id).expect("it exists");
        let mut rng = context.rng(Stream::Player, id.get(), player.rounds);
        let (label, request, ticket) = match (player.lease, rng.between(0, 19)) {
            (None, _) => {
                let (request, ticket) = parts_of(LEASES.open(id.get(), time(context, id)));
                ("player.open", request, AnyTicket::Open(ticket))
            }
            (Some(lease), 0) => {
                self.left.insert(lease);
                player.lease = None;
                let (request, ticket) = parts_of(LEASES.end(lease));
                ("player.leave", request, AnyTicket::End(ticket))
            }
            (Some(lease), 1..=5) => {
                let (request, ticket) = parts_of(SEATS.owned_by(lease).set(id.get(), lease));
                ("player.sit", request, AnyTicket::Sit(ticket))
            }
            (Some(lease), _) => {
                let (request, ticket) = parts_of(LEASES.renew(lease));
                ("player.renew", request, AnyTicket::Renew(lease, ticket))
            }
        };
        tally.begin(label);
        let (token, sent) = (player.rounds, Instant::now(context));
        player.pending = Some(PendingCall { token, label, sent, ticket });
        let nodes: Vec<_> = context.plan().node_ids().collect();
        context.request(ROUNDS.client_of(id), token, *rng.pick(&nodes), request);
    }

    /// Checks that a lease has not ended before the time that began with its last renewal.
    fn check_time(&mut self, context: &Context<'_>, lease: Lease, player: NodeId) {
        let (Some(&renewed), Some(&ended)) = (self.renewed.get(&lease), self.ended.get(&lease))
        else {
            return;
        };
        let time = time(context, player).get() * context.plan().tick;
        let passed = if ended < renewed { 0 } else { renewed.longest_until(ended, context.plan()) };
        if passed < time && !self.left.contains(&lease) {
            let text =
                format!("{lease} ended {passed} µs after a renewal, and not after {time} µs");
            self.violation.get_or_insert_with(|| LASTING.violated(None, text));
        }
    }
}

/// Returns the number of leases and seats that a running member stores.
fn remaining(context: &Context<'_>, id: NodeId) -> usize {
    let count = |node: &hamok::Node| node.leases(&LEASES).iter().count() + node.map(&SEATS).len();
    context.member(id).map_or(0, count)
}

/// Returns how long the leases of a player last without a renewal.
fn time(context: &Context<'_>, player: NodeId) -> Ticks {
    Ticks::new(context.plan().knobs.election_timeout * (2 + player.get() % 3 * 3))
}

pub(super) const LASTING: Invariant = Invariant::new(
    "LE",
    "a lease lasts for its time after each renewal, and then ends with everything that it owns",
);
/// After this many pauses, a player no longer waits for a reply.
const PATIENCE: u64 = 5;
/// The time limit for all leases to end after the recovery, in microseconds.
const END_WITHIN: u64 = 60_000_000;
