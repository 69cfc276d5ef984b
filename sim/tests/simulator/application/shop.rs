//! The test of the example `shop`, as `docs/testing.md` shows it.

#[path = "../../../../tokio/examples/shop/service.rs"]
mod service;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hamok::Failure;
use hamok::clients::{AtMost, Rights};
use hamok_sim::{AppNode, Application, Process, check, ensure};
use service::{Bank, ORDERS, PAYMENTS, buy, start};

use super::support::{assert_fails, first_failure};

/// How often each order was charged. All processes share it.
type Charges = Arc<Mutex<BTreeMap<u64, u32>>>;

struct TestBank(AppNode, Charges);

impl Bank for TestBank {
    async fn charge(&self, order: u64) -> Result<(), String> {
        self.0.sleep(Duration::from_millis(200)).await;
        *self.1.lock().unwrap().entry(order).or_default() += 1;
        Ok(())
    }
}

async fn serve(node: Process, charges: Charges) {
    start(&node, TestBank(AppNode::clone(&node), charges));
    node.repeat(async |order| _ = buy(&node, order, node.random(1..5)).await).await;
}

fn shop(charges: Charges) -> Application {
    let paid = charges.clone();
    Application::new(async move |node| serve(node, charges.clone()).await)
        .sometimes("a payment is repeated")
        .finally(async move |node| {
            let paid = paid.lock().unwrap();
            if paid.values().any(|times| *times > 1) {
                node.reached("a payment is repeated");
            }
            node.read(|view| {
                let open = view.jobs(&PAYMENTS).iter().count();
                ensure!(open == 0, "{open} payments are open");
                for entry in view.map(&ORDERS).iter() {
                    let (order, _) = entry?;
                    assert!(paid.contains_key(&order), "order {order} is not paid");
                }
                Ok(())
            })
        })
}

async fn buy_in_two_steps(node: &AppNode, order: u64, books: u64) -> Result<(), Failure> {
    node.retry(ORDERS.set(order, books)).await?;
    node.retry(PAYMENTS.push(order)).await.map(drop)
}

fn shop_with_clients() -> Application {
    shop(Charges::default())
        .clients(2, async |client| {
            client.repeat(async |order| _ = buy(&client, order, 1).await).await;
        })
        .rights(|client| {
            let user = Rights::user(&format!("kiosk {client}"));
            user.write(&ORDERS, AtMost(10_000)).push(&PAYMENTS, AtMost(1_000))
        })
}

fn shop_with_upgrade() -> Application {
    let charges = Charges::default();
    shop(charges.clone()).upgrade(async move |node| serve(node, charges.clone()).await)
}

fn shop_with_script() -> Application {
    let charges = Charges::default();
    shop(charges.clone()).script(move |script| {
        script.run_until("an order is paid", |_| !charges.lock().unwrap().is_empty());
        for machine in script.machines() {
            script.crash(machine);
        }
    })
}

fn shop_with_bug() -> Application {
    shop(Charges::default()).clients(2, async |client| {
        client.repeat(async |order| _ = buy_in_two_steps(&client, order, 1).await).await;
    })
}

#[test]
fn a_fault_between_two_writes_leaves_an_order_unpaid() {
    assert_fails(&first_failure(shop_with_bug), &["is not paid"]);
}

#[test]
fn with_a_transaction_each_order_is_paid() {
    check(0..12, shop_with_clients);
    check(0..12, shop_with_upgrade);
    check(0..1, shop_with_script);
}

#[test]
fn the_manual_shows_this_file_and_the_example() {
    let blocks = include_str!("../../../../docs/testing.md").split("```rust,ignore\n").skip(1);
    let code = blocks.flat_map(|block| block.split_once("```").unwrap().0.split("\n\n"));
    let parts = Vec::from_iter(code.filter(|part| !part.starts_with("#[test]")));
    assert!(parts.len() > 10);
    let files = [
        include_str!("shop.rs"),
        include_str!("../../../../tokio/examples/shop/service.rs"),
        include_str!("../../../../tokio/examples/shop/main.rs"),
    ];
    for part in parts {
        assert!(files.iter().any(|file| file.contains(part)), "{part}");
    }
}
