//! Transactions that move money between accounts.
//!
//! No node may ever see a part of a transfer: the sum of all accounts never changes, and none is
//! negative.

use hamok::Cbor;
use hamok::codecs::Postcard;
use hamok::results::{ConditionFailed, Results};
use hamok::{Call, Map, Node, Queue, Schedule, Ticks, Transaction};

use super::rule::{Drawn, Rule, unchecked};
use crate::observation::Invariant;
use crate::setup::Rng;

pub(super) const RULE: Rule =
    Rule { invariant: ATOMIC, label: "transfer", prefix: "accounts", draw, inconsistency };
const ACCOUNTS: Map<u64, i64, Postcard> = Map::new("accounts");
const ORDERS: Schedule<u64, Cbor> = Schedule::new("standing orders");
/// There is a map with this name, so the group refuses these calls.
const MISTAKE: Queue<i64> = Queue::new("accounts");

fn draw(_: &Node, rng: &mut Rng) -> Drawn {
    let (from, to) = (rng.between(0, LAST_ACCOUNT), rng.between(0, LAST_ACCOUNT));
    let amount = i64::try_from(rng.between(1, 60)).expect("small");
    let transfer = transfer(from, to, amount);
    unchecked(match rng.between(0, 9) {
        0 => open(),
        1 => later(ORDERS.after(from, Ticks::new(rng.between(0, 50)), transfer)),
        2 => later(ORDERS.when_process_ends(from, transfer)),
        3 => mistake(from, amount),
        _ => transfer.commit(),
    })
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

fn inconsistency(node: &Node) -> Option<String> {
    let accounts = node.map(&ACCOUNTS).iter();
    let balances: Vec<i64> = accounts.map(|entry| entry.map_or(i64::MIN, |(_, it)| it)).collect();
    let expected = BALANCE * i64::try_from(LAST_ACCOUNT + 1).expect("few accounts");
    let is_correct = balances.is_empty()
        || (balances.iter().all(|balance| *balance >= 0)
            && balances.iter().sum::<i64>() == expected);
    (!is_correct).then(|| format!("the accounts contain {balances:?}, and not {expected} in total"))
}

pub(crate) const ATOMIC: Invariant =
    Invariant::new("AT", "all parts of a transaction are executed together, or none");
const LAST_ACCOUNT: u64 = 3;
/// The balance of a new account.
const BALANCE: i64 = 100;
