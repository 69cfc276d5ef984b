//! A program with a bug, and the report in which the simulator explains it.
//!
//! ```text
//! cargo run -p hamok-sim --example lost_update             # fails
//! cargo run -p hamok-sim --example lost_update -- mended   # passes
//! ```

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use hamok::{Failure, Map};
use hamok_sim::{AppNode, Application, check};

const SOLD: Map<String, u64> = Map::new("sold");

pub(crate) async fn sell(node: &AppNode) -> Result<bool, Failure> {
    let sold = node.retry(SOLD.read("tea")).await?.unwrap_or(0);
    node.retry(SOLD.set("tea", sold + 1)).await?;
    Ok(true)
}

pub(crate) async fn sell_mended(node: &AppNode) -> Result<bool, Failure> {
    let sale = node.update(&SOLD, "tea", |sold| {
        let sold = sold.get_or_insert(0);
        if *sold == 1000 {
            return Err("sold out");
        }
        *sold += 1;
        Ok(())
    });
    Ok(sale.await?.is_ok())
}

/// Three servers sell tea. In the end, the group must have counted each sale.
pub(crate) fn shop(sell: impl AsyncFn(&AppNode) -> Result<bool, Failure> + 'static) -> Application {
    let sales = Arc::new(AtomicU64::new(0));
    let all_sales = sales.clone();

    let application = Application::new(async move |node| {
        node.repeat(async |_| {
            if sell(&node).await.is_ok_and(|is_sold| is_sold) {
                sales.fetch_add(1, Ordering::Relaxed);
            }
        })
        .await;
    });

    application.finally(async move |node| {
        let sales = all_sales.load(Ordering::Relaxed);
        let counted = node.retry(SOLD.read("tea")).await?.unwrap_or(0);
        assert!(counted >= sales, "{sales} sales, but {counted} counted");
        Ok(())
    })
}

#[expect(clippy::disallowed_methods, reason = "it reads its arguments before the runs")]
fn main() {
    if std::env::args().any(|argument| argument == "mended") {
        check(0..10, || shop(sell_mended));
    } else {
        check(0..10, || shop(sell));
    }
}
