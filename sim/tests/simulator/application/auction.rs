//! The programs of `docs/rules.md`.

use hamok::{Failure, Jobs, Map, Service};
use hamok_sim::{AppNode, Application, check};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Lot {
    price: u64,
    bidder: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct TooLow(u64);

impl Lot {
    fn bid(&mut self, bidder: &str, price: u64) -> Result<(), TooLow> {
        if price <= self.price {
            return Err(TooLow(self.price));
        }
        *self = Lot { price, bidder: bidder.to_owned() };
        Ok(())
    }
}

const LOTS: Map<String, Lot> = Map::new("lots");

async fn bid(node: &AppNode, bidder: String, price: u64) -> Result<Result<(), TooLow>, Failure> {
    node.update(&LOTS, "vase", move |lot| lot.get_or_insert_default().bid(&bidder, price)).await
}

const BIDS: Service<u64, Result<(), TooLow>> = Service::new(Jobs::new("bids"));

async fn serve_bids(node: &AppNode) -> Result<(), Failure> {
    node.serve(&BIDS, async |request| {
        let bidder = request.pusher.user().unwrap_or("the house").to_owned();
        let update = node.update_with(&LOTS, "vase", move |lot, also| {
            lot.get_or_insert_default().bid(&bidder, request.value)?;
            also.require(BIDS.jobs().is_valid(request.receipt));
            also.add(BIDS.complete(request.receipt, Ok(())));
            Ok(())
        });
        update.await
    })
    .await
}

#[test]
fn an_accepted_bid_is_never_undercut() {
    check(0..10, || {
        Application::new(async |node| {
            node.spawn("bids", async |node| serve_bids(&node).await);
            node.repeat(async |_| {
                let price = node.random(0..1_000_000);
                if bid(&node, "ada".to_owned(), price).await == Ok(Ok(())) {
                    let again = node.request(&BIDS, price).await;
                    assert!(again != Ok(Ok(())), "two bids of {price} were accepted");
                }
            })
            .await;
        })
    });
}

#[test]
fn the_manual_shows_these_programs() {
    let page = include_str!("../../../../docs/rules.md");
    let programs =
        Vec::from_iter(page.split("```").filter_map(|it| it.strip_prefix("rust,ignore")));

    assert_eq!(programs.len(), 3);
    for program in programs {
        assert!(include_str!("auction.rs").contains(program), "this program differs: {program}");
    }
}
