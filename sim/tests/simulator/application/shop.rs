//! The service of `docs/testing.md`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::{AtMost, Rights};
use hamok::{Failure, Jobs, Map, Transaction};
use hamok_app::{AppNode, Job};
use hamok_sim::{Application, Process, check, ensure};

use super::support::{assert_fails, first_failure};

/// The number of books in each order.
const ORDERS: Map<u64, u64> = Map::new("orders");
/// The orders that must be paid.
const PAYMENTS: Jobs<u64> = Jobs::new("payments");

async fn buy(node: &AppNode, order: u64, books: u64) -> Result<(), Failure> {
    node.retry(ORDERS.set(order, books)).await?;
    node.retry(PAYMENTS.push(order)).await?;
    Ok(())
}

/// The paid orders. It stands for a service outside the group.
type Bank = Rc<RefCell<BTreeSet<u64>>>;

async fn pay(node: Process, bank: Bank) -> Result<(), Failure> {
    let charge = async |job: Job<u64>| {
        node.sleep(Duration::from_millis(200)).await;
        if !bank.borrow_mut().insert(job.value) {
            node.reached("a payment is repeated");
        }
        Ok::<(), Failure>(())
    };
    node.work(&PAYMENTS, charge).await
}

fn shop(bank: Bank, customer: impl AsyncFn(&Process, u64) + 'static) -> Application {
    let paid = bank.clone();
    Application::new(async move |node| {
        let bank = bank.clone();
        node.spawn("worker", async |node| pay(node, bank).await);
        node.repeat(async |order| customer(&node, order).await).await;
    })
    .sometimes("a payment is repeated")
    .finally(async move |node| {
        node.read(|view| {
            let open = view.jobs(&PAYMENTS).iter().count();
            ensure!(open == 0, "{open} payments are open");

            for entry in view.map(&ORDERS).iter() {
                let (order, _) = entry?;
                assert!(paid.borrow().contains(&order), "order {order} is not paid");
            }
            Ok(())
        })
    })
}

async fn customer(node: &Process, order: u64) {
    if let Err(failure) = buy(node, order, node.random(1..5)).await {
        node.note(format!("order {order} fails: {failure}"));
    }
}

async fn buy_at_once(node: &Process, order: u64) {
    let mut transaction = Transaction::new();
    transaction.add(ORDERS.set(order, node.random(1..5)));
    transaction.add(PAYMENTS.push(order));
    if let Err(failure) = node.retry(transaction.commit()).await {
        node.note(format!("order {order} fails: {failure}"));
    }
}

fn shop_with_clients() -> Application {
    shop(Bank::default(), buy_at_once)
        .clients(2, async |client| {
            client.repeat(async |order| buy_at_once(&client, order).await).await;
        })
        .rights(|client| {
            let user = Rights::user(&format!("kiosk {client}"));
            user.write(&ORDERS, AtMost(10_000)).push(&PAYMENTS, AtMost(1_000))
        })
}

fn shop_with_upgrade() -> Application {
    let bank = Bank::default();
    shop(bank.clone(), buy_at_once).upgrade(async move |node| {
        for name in ["first worker", "second worker"] {
            let bank = bank.clone();
            node.spawn(name, async |node| pay(node, bank).await);
        }
        node.repeat(async |order| buy_at_once(&node, order).await).await;
    })
}

fn shop_with_script() -> Application {
    let bank = Bank::default();
    shop(bank.clone(), buy_at_once).script(move |script| {
        script.run_until("an order is paid", |_| !bank.borrow().is_empty());
        for machine in script.machines() {
            script.crash(machine);
        }
    })
}

#[test]
fn a_fault_between_two_writes_leaves_an_order_unpaid() {
    assert_fails(&first_failure(|| shop(Bank::default(), customer)), &["is not paid"]);
}

#[test]
fn with_a_transaction_each_order_is_paid() {
    check(0..12, shop_with_clients);
    check(0..12, shop_with_upgrade);
    check(0..1, shop_with_script);
}

#[test]
fn the_manual_shows_this_file() {
    let blocks = include_str!("../../../../docs/testing.md").split("```rust,ignore\n").skip(1);
    let code = blocks.flat_map(|block| block.split_once("```").unwrap().0.split("\n\n"));
    let parts = Vec::from_iter(code.filter(|part| !part.starts_with("#[test]")));
    assert!(parts.len() > 10);
    for part in parts {
        assert!(include_str!("shop.rs").contains(part), "{part}");
    }
}
