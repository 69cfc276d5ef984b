//! A task beside each node that moves money between accounts in transactions.
//!
//! No node may ever see a part of a transfer: the sum of all accounts never changes, and none is
//! negative.

use std::collections::BTreeMap;

use hamok::{
    Call, ConditionFailed, Event, Map, Node, NodeId, Queue, Reply, Results, Schedule, Ticket,
    Ticks, Transaction,
};

use super::context::Context;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, Rounds};
use crate::history::Tally;
use crate::observation::{Invariant, Violation};
use crate::setup::{Moment, Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Payment);
const ACCOUNTS: Map<u64, i64> = Map::new("accounts");
const ORDERS: Schedule<u64> = Schedule::new("standing orders");
/// There is a map with this name, so the group refuses these calls.
const MISTAKE: Queue<i64> = Queue::new("accounts");

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Transfers {
    tasks: BTreeMap<NodeId, Task>,
    /// The last comparison. A node changes only in a step, however many events that has.
    compared: Option<(NodeId, Moment)>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    pending: PendingCall<Ticket<Result<Results, ConditionFailed>>>,
    rounds: u64,
}

impl rounds::Task for Transfers {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        task.pending.on_round(context, node, tally);
        task.rounds += 1;
        let round = task.rounds;
        let may_send =
            task.pending.is_none() && context.node(node).is_some() && !context.is_quiet();
        if may_send && context.happens(Stream::Payment, node.get(), round) {
            let mut rng = context.rng(Stream::Payment, node.get(), round);
            let (from, to) = (rng.between(0, LAST_ACCOUNT), rng.between(0, LAST_ACCOUNT));
            let amount = i64::try_from(rng.between(1, 60)).expect("small");
            let transfer = transfer(from, to, amount);
            let call = match rng.between(0, 9) {
                0 => open(),
                1 => later(ORDERS.after(from, Ticks::new(rng.between(0, 50)), transfer)),
                2 => later(ORDERS.when_process_ends(from, transfer)),
                3 => mistake(from, amount),
                _ => transfer.commit(),
            };
            let (request, ticket) = parts_of(call);
            task.pending.begin(round, LABEL, ticket, tally);
            context.request_here(ROUNDS.client_of(node), round, node, request);
        }
        ROUNDS.pause(context, node, round);
    }

    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let task = self.tasks.get_mut(&node);
        let Some((label, ticket)) = task.and_then(|task| task.pending.take(token)) else { return };
        pending_call::count(label, &ticket.redeem(reply), tally);
    }

    /// Checks the accounts of a node after each change.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        let now = (id, context.moment());
        if change.collection() != hamok::Collection::name(&ACCOUNTS)
            || self.compared.replace(now) == Some(now)
        {
            return;
        }
        if let Some(text) = context.node(id).and_then(inconsistency) {
            self.violation.get_or_insert_with(|| ATOMIC.violated(Some(id), text));
        }
    }

    fn on_end(&mut self, _: &Context<'_>) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }
}

/// Opens all accounts, unless they are open.
fn open() -> Call<Result<Results, ConditionFailed>> {
    let mut transaction = Transaction::new();
    transaction.require(ACCOUNTS.lacks(0));
    for account in 0..=LAST_ACCOUNT {
        transaction.add(ACCOUNTS.set(account, BALANCE));
    }
    transaction.commit()
}

/// Withdraws money, and then uses the accounts as a queue.
fn mistake(from: u64, amount: i64) -> Call<Result<Results, ConditionFailed>> {
    let mut transaction = Transaction::new();
    transaction.add(ACCOUNTS.add(from, -amount));
    transaction.add(MISTAKE.push(amount));
    transaction.commit()
}

/// Schedules a transfer, in another transaction.
fn later(schedule: Call<bool>) -> Call<Result<Results, ConditionFailed>> {
    let mut transaction = Transaction::new();
    transaction.add(schedule);
    transaction.commit()
}

fn transfer(from: u64, to: u64, amount: i64) -> Transaction {
    let mut transaction = Transaction::new();
    transaction.require(ACCOUNTS.is_within(from, amount..=i64::MAX));
    transaction.add(ACCOUNTS.add(from, -amount));
    transaction.add(ACCOUNTS.add(to, amount));
    transaction
}

/// Returns why the accounts of a node are wrong.
fn inconsistency(node: &Node) -> Option<String> {
    let accounts = node.map(&ACCOUNTS).iter();
    let balances: Vec<i64> = accounts.map(|entry| entry.map_or(i64::MIN, |(_, it)| it)).collect();
    let expected = BALANCE * i64::try_from(LAST_ACCOUNT + 1).expect("few accounts");
    let is_correct = balances.is_empty()
        || (balances.iter().all(|balance| *balance >= 0)
            && balances.iter().sum::<i64>() == expected);
    (!is_correct).then(|| format!("the accounts contain {balances:?}, and not {expected} in total"))
}

pub(super) const ATOMIC: Invariant =
    Invariant::new("AT", "all parts of a transaction are executed together, or none");
const LABEL: &str = "transfer";
const LAST_ACCOUNT: u64 = 3;
/// The balance of a new account.
const BALANCE: i64 = 100;
