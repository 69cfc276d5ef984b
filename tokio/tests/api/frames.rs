//! What a game sees in the frames of a `LobbyLoop`.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

use hamok_tokio::lobbies::{LobbyLoop, LobbyPhase};
use hamok_tokio::{Map, Node};

const MOVES: Map<u32, ()> = Map::new("moves");

type TestResult = Result<(), Box<dyn std::error::Error>>;

/// Makes a move in each frame, by `retry` and by `update` in turn.
#[test]
fn a_move_is_either_pending_or_on_the_board() -> TestResult {
    const COUNT: u32 = 600;

    let host = Node::builder("127.0.0.1:0").host().in_memory().blocking_start()?;
    let guest = Node::guest(host.invitation().ok_or("no lobby")?).in_memory().blocking_start()?;
    guest.blocking_ready()?;
    let mut player = LobbyLoop::new(guest);

    let deadline = Instant::now() + Duration::from_secs(60);
    let mut pending = BTreeSet::new();
    let mut made = 0;
    while made < COUNT || !pending.is_empty() {
        assert!(Instant::now() < deadline, "no frame has the results of {pending:?}");
        let frame = player.frame();
        for number in frame.results {
            assert!(pending.remove(&number));
        }

        // The node continues while the game computes.
        sleep(Duration::from_micros(u64::from(made % 7) * 50));
        let board: BTreeSet<u32> = frame.view.map(&MOVES).keys().flatten().collect();
        for number in 0..made {
            assert_ne!(board.contains(&number), pending.contains(&number), "move {number}");
        }

        if made < COUNT {
            begin_move(&mut player, made);
            pending.insert(made);
            made += 1;
        }
    }
    Ok(())
}

fn begin_move(player: &mut LobbyLoop<u32>, number: u32) {
    player.begin(async move |node| {
        if number.is_multiple_of(2) {
            node.retry(MOVES.set(number, ())).await.expect("it is a member");
        } else {
            let update = node.update(&MOVES, number, |value| {
                *value = Some(());
                Ok::<(), ()>(())
            });
            update.await.expect("it is a member").expect("the function succeeds");
        }
        number
    });
}

#[test]
fn a_game_sees_that_it_recovers_and_that_its_streams_have_ended() -> TestResult {
    let host = Node::builder("127.0.0.1:0").host().in_memory().blocking_start()?;
    let invitation = host.invitation().ok_or("no lobby")?;
    let friend = Node::builder("127.0.0.1:0").join(invitation).in_memory().blocking_start()?;
    friend.blocking_ready()?;
    let mut player = LobbyLoop::<()>::new(friend);
    let mut changes = player.changes(&MOVES);
    let mut events = player.events();
    player.blocking_retry(MOVES.set(1, ()))?;

    drop(host);
    play_until(&mut player, |it| it.lobby().phase == LobbyPhase::Stranded { can_recover: true });
    assert!(!player.is_recovering() && !events.has_ended());
    player.begin_recovery();
    assert!(player.is_recovering());

    play_until(&mut player, |it| it.generation() == 1);
    assert!(!player.is_recovering());
    assert!(!changes.has_ended(), "it still has the move");
    assert!(changes.try_take().is_some_and(|change| change.is_ok()));
    while events.try_take().is_some() {}
    assert!(changes.has_ended() && events.has_ended());

    let mut changes = player.changes(&MOVES);
    player.blocking_retry(MOVES.set(2, ()))?;
    assert!(changes.try_take().is_some() && !changes.has_ended());
    Ok(())
}

fn play_until(player: &mut LobbyLoop<()>, holds: impl Fn(&LobbyLoop<()>) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !holds(player) {
        assert!(Instant::now() < deadline, "the player has the phase {:?}", player.lobby().phase);
        sleep(Duration::from_millis(16));
        player.frame();
    }
}
