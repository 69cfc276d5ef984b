//! An example of a test with simulated faults: several servers give players seats in a match.
//!
//! The functions `take_seat…` run on `hamok_tokio::Node` as well. The first two have errors. The last
//! test is a whole lobby, with a worker, a lock and streams.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join3;
use hamok::{Emitter, Failure, Jobs, Lock, Map, MapEvent, RunningNode, Transaction, sync};
use hamok_sim::{AppNode, Servers, SimulatedNode, check};

/// The player in each seat.
const SEATS: Map<u64, String> = Map::new("seats");

/// Another server can write the seat between the read and the write.
async fn take_seat_if_read_as_free(node: &impl RunningNode, player: &str) -> Result<u64, Failure> {
    let mut seat = 0;
    while node.call(SEATS.read(seat)).await?.is_some() {
        seat += 1;
    }
    node.call(SEATS.set(seat, player)).await?;
    Ok(seat)
}

/// If the outcome of an insertion is unknown, the next attempt gives the player a second seat.
async fn take_seat_once(node: &impl RunningNode, player: &str) -> Result<u64, Failure> {
    let mut seat = 0;
    while node.call(SEATS.insert(seat, player)).await?.is_some() {
        seat += 1;
    }
    Ok(seat)
}

/// Can be repeated after any failure.
async fn take_seat(node: &impl RunningNode, player: &str) -> Result<u64, Failure> {
    let mut seat = 0;
    while node.call(SEATS.insert(seat, player)).await?.is_some_and(|other| other != player) {
        seat += 1;
    }
    Ok(seat)
}

/// Returns servers that each give seats to three players. No two players may have the same seat,
/// and no player may have two.
fn servers(
    take_seat: impl AsyncFn(&SimulatedNode, &str) -> Result<u64, Failure> + 'static,
) -> Servers {
    let players = Mutex::new(BTreeMap::new());
    Servers::new(async move |node| {
        for number in 1..=3 {
            let player = format!("player {number} of {}", node.id());
            let seat = loop {
                match take_seat(&node, &player).await {
                    Ok(seat) => break seat,
                    Err(_) => node.sleep(Duration::from_secs(1)).await,
                }
            };
            node.note(format!("{player} has seat {seat}"));
            let former = players.lock().unwrap().insert(seat, player.clone());
            assert!(former.is_none_or(|former| former == player), "two players have seat {seat}");
            let taken = node.call(SEATS.read_all(0..30)).await.unwrap_or_default();
            let own = taken.iter().filter(|(_, other)| **other == player).count();
            assert!(own <= 1, "{player} has {own} seats");
        }
    })
}

#[test]
#[should_panic(expected = "two players have seat")]
fn a_seat_that_was_read_as_free_can_be_taken() {
    check(0..50, || servers(take_seat_if_read_as_free));
}

#[test]
#[should_panic(expected = "has 2 seats")]
fn an_unknown_outcome_can_mean_a_second_seat() {
    check(0..50, || servers(take_seat_once));
}

#[test]
fn each_player_has_one_seat() {
    check(0..50, || servers(take_seat));
}

const ARRIVALS: Jobs<String> = Jobs::new("arrivals");
const SEATING: Lock<()> = Lock::new("seating");
const NEWS: Emitter<String> = Emitter::new("news");

/// The lock prevents a write between the read and the transaction. The job may be executed twice.
async fn seat_arrival(node: &AppNode, player: String) -> Result<(), Box<dyn std::error::Error>> {
    let guard = node.lock(&SEATING, ()).await?;
    let seated: Vec<String> = node.read(|view| view.map(&SEATS).values().flatten().collect());
    if !seated.contains(&player) {
        let mut seat = Transaction::new();
        seat.require(SEATING.is_held_by(guard.request()));
        seat.add(SEATS.set(seated.len() as u64, &player));
        node.retry(seat.commit()).await??;
    }
    node.call(NEWS.publish("seated", player)).await?;
    Ok(())
}

#[test]
fn a_lobby_announces_only_seated_players_and_replaces_none() {
    static ANNOUNCED: AtomicU64 = AtomicU64::new(0);
    check(0..30, || {
        Servers::new(async |node| {
            let (mut seats, mut news) = (node.changes(&SEATS), node.emitted(&NEWS));
            let _ = node.retry(NEWS.subscribe("seated", ())).await;
            let _ = node.retry(ARRIVALS.push(format!("player of {}", node.id()))).await;
            let watch_seats = async {
                while let Some(change) = seats.next().await {
                    assert!(!matches!(change, Ok(MapEvent::Update { .. })), "{change:?}");
                }
            };
            let watch_news = async {
                while let (Some(Ok(event)), Ok(())) = (news.next().await, node.retry(sync()).await)
                {
                    let is_announced = |player| player == event.payload;
                    assert!(
                        node.read(|view| view.map(&SEATS).values().flatten().any(is_announced))
                    );
                    ANNOUNCED.fetch_add(1, Ordering::Relaxed);
                }
            };
            let seat = |job: hamok_sim::Job<String>| seat_arrival(&node, job.value);
            let _ = join3(node.work(&ARRIVALS, seat), watch_seats, watch_news).await;
        })
    });
    assert!(ANNOUNCED.load(Ordering::Relaxed) > 100);
}
