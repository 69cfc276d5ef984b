//! A shop for books. `main.rs` runs it on real servers, and its test in the simulator.

use std::time::Duration;

use hamok::{Failure, Jobs, Map, Transaction};
use hamok_app::AppNode;

/// The number of books in each order.
pub(crate) const ORDERS: Map<u64, u64> = Map::new("orders");
/// The orders that must be paid.
pub(crate) const PAYMENTS: Jobs<u64> = Jobs::new("payments");

/// A service outside the group. It must accept the same order twice.
pub(crate) trait Bank: Send + Sync + 'static {
    fn charge(&self, order: u64) -> impl Future<Output = Result<(), String>> + Send;
}

/// Starts the tasks of one server.
pub(crate) fn start(node: &AppNode, bank: impl Bank) {
    node.spawn("payments", async move |node| {
        node.work(&PAYMENTS, |job| bank.charge(job.value)).await
    });
    node.spawn("report", async |node| {
        loop {
            node.sleep(Duration::from_millis(node.random(20_000..40_000))).await;
            let orders = node.read(|view| view.map(&ORDERS).len());
            tracing::info!("{orders} orders after {:.0?}", node.uptime());
        }
    });
}

/// Handles the request of a customer.
pub(crate) async fn buy(node: &AppNode, order: u64, books: u64) -> Result<(), Failure> {
    let mut transaction = Transaction::new();
    transaction.add(ORDERS.set(order, books));
    transaction.add(PAYMENTS.push(order));
    node.retry(transaction.commit()).await.map(drop)
}
