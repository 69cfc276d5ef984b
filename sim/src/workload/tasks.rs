//! The tasks that each use one kind of collection. Most run in the processes of the nodes.

use std::panic::AssertUnwindSafe;

use hamok::{Event, NodeId, Reply};

use super::context::Context;
use super::jobs::{self, Workers};
use super::leases::{self, Leases};
use super::locks::{self, Locks};
use super::matches::{self, Matches};
use super::model::{self, Model};
use super::order::{self, Order};
use super::players::{self, Players};
use super::scripts::{self, Scripts};
use super::transfers::{self, Transfers};
use super::versions::{self, Versions};
use crate::history::Tally;
use crate::observation::{Phase, Violation};

/// All tasks. Each has its own client numbers, in this order.
#[derive(Debug, Default)]
pub(super) struct Tasks {
    leases: Leases,
    locks: Locks,
    workers: Workers,
    transfers: Transfers,
    versions: Versions,
    players: Players,
    matches: Matches,
    model: AssertUnwindSafe<Model>,
    scripts: AssertUnwindSafe<Scripts>,
    order: AssertUnwindSafe<Order>,
}

impl Tasks {
    /// Returns whether a task has this client number.
    pub(super) fn contain(client: u64) -> bool {
        leases::ROUNDS.node_of(client).is_some()
    }

    pub(super) fn on_start(&mut self, context: &mut Context<'_>) {
        self.leases.on_start(context);
        self.locks.on_start(context);
        self.workers.on_start(context);
        self.transfers.on_start(context);
        self.versions.on_start(context);
        self.players.on_start(context);
        self.matches.on_start(context);
        self.model.on_start(context);
        self.scripts.on_start(context);
        self.order.on_start(context);
    }

    pub(super) fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (client, token): (u64, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        if let Some(node) = order::ROUNDS.node_of(client) {
            self.order.on_reply(context, node, token, reply);
        } else if let Some(node) = scripts::ROUNDS.node_of(client) {
            self.scripts.on_reply(context, node, token, reply);
        } else if let Some(node) = model::ROUNDS.node_of(client) {
            self.model.on_reply(context, node, token, reply);
        } else if let Some(node) = matches::ROUNDS.node_of(client) {
            self.matches.on_reply(node, token, reply, tally);
        } else if let Some(id) = players::ROUNDS.node_of(client) {
            self.players.on_reply(context, (id, token), reply, tally);
        } else if let Some(node) = versions::ROUNDS.node_of(client) {
            self.versions.on_reply(node, token, reply, tally);
        } else if let Some(node) = transfers::ROUNDS.node_of(client) {
            self.transfers.on_reply(node, token, reply, tally);
        } else if let Some(node) = jobs::ROUNDS.node_of(client) {
            self.workers.on_reply(node, token, reply, tally);
        } else if let Some(node) = locks::ROUNDS.node_of(client) {
            self.locks.on_reply(node, token, reply, tally);
        } else if let Some(node) = leases::ROUNDS.node_of(client) {
            self.leases.on_reply(node, token, reply, tally);
        }
    }

    pub(super) fn on_pause_ended(
        &mut self,
        context: &mut Context<'_>,
        client: u64,
        tally: &mut Tally,
    ) {
        if let Some(node) = order::ROUNDS.node_of(client) {
            self.order.on_pause_ended(context, node);
        } else if let Some(node) = scripts::ROUNDS.node_of(client) {
            self.scripts.on_pause_ended(context, node);
        } else if let Some(node) = model::ROUNDS.node_of(client) {
            self.model.on_pause_ended(context, node);
        } else if let Some(node) = matches::ROUNDS.node_of(client) {
            self.matches.on_pause_ended(context, node, tally);
        } else if let Some(id) = players::ROUNDS.node_of(client) {
            self.players.on_pause_ended(context, id, tally);
        } else if let Some(node) = versions::ROUNDS.node_of(client) {
            self.versions.on_pause_ended(context, node, tally);
        } else if let Some(node) = transfers::ROUNDS.node_of(client) {
            self.transfers.on_pause_ended(context, node, tally);
        } else if let Some(node) = jobs::ROUNDS.node_of(client) {
            self.workers.on_pause_ended(context, node, tally);
        } else if let Some(node) = locks::ROUNDS.node_of(client) {
            self.locks.on_pause_ended(context, node, tally);
        } else if let Some(node) = leases::ROUNDS.node_of(client) {
            self.leases.on_pause_ended(context, node, tally);
        }
    }

    pub(super) fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        if matches!(event, Event::Changed(_)) {
            self.leases.on_event(context, node, event);
            self.locks.on_event(context, event);
            self.workers.on_event(context, event);
            self.transfers.on_event(context, node, event);
            self.versions.on_event(context, node, event);
            self.players.on_event(context, node, event);
            self.order.on_event(context, node, event);
        }
        self.matches.on_event(context, node, event);
        self.model.on_event(context, node, event);
        self.scripts.on_event(context, node, event);
    }

    pub(super) fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        self.model.on_phase(phase);
        if phase != Phase::Settled {
            return;
        }
        self.leases.on_settled(context);
        self.locks.on_settled(context);
        self.players.on_settled(context);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.leases.is_idle()
            && self.locks.is_idle()
            && self.players.is_idle()
            && self.model.is_idle()
    }

    /// Returns the first violation that each task has found.
    pub(super) fn violations(&mut self, context: &Context<'_>) -> [Option<Violation>; 7] {
        [
            self.leases.on_end(context).err(),
            self.locks.on_end(context).err(),
            self.workers.on_end(context).err(),
            self.transfers.on_end().err(),
            self.versions.on_end().err(),
            self.players.on_end(context).err(),
            self.matches.on_end().err(),
        ]
    }
}
