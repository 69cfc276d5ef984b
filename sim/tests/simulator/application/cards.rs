//! The test of the example `cards`: its players make random moves in a lobby, under faults.

#[path = "../../../../examples/cards/src/moves.rs"]
#[expect(unreachable_pub, reason = "the front ends use it")]
mod moves;
#[path = "../../../../examples/cards/src/rules.rs"]
#[expect(unreachable_pub, reason = "the front ends use it")]
mod rules;

use std::time::Duration;

use hamok_sim::{AppNode, Application, Process, check};
use moves::{attend, id, play, table};
use rules::{Move, Table};

async fn player(node: Process) {
    let name = node.machine().to_string();
    AppNode::spawn(&node, "attend", move |node| attend(node, name.clone()));
    let id = id(&node);

    node.repeat(async |_| {
        let before = table(&node);
        let action = match before.seat_of(id) {
            None => return node.sleep(Duration::from_millis(100)).await,
            Some(_) if !before.is_running() => Move::Deal { seed: node.random(0..u64::MAX) },
            // Its move comes too late.
            Some(_) if node.random(0..40) == 0 => {
                node.sleep(Duration::from_secs(12)).await;
                Move::Draw
            }
            Some(_) => before.hint(id).unwrap_or(Move::Draw),
        };

        let is_out_of_turn =
            matches!(action, Move::Play(_)) && before.seat_of(id) != Some(before.current);
        if play(&node, action).await == Ok(Ok(())) && is_out_of_turn {
            node.reached("a card is played out of turn");
        }

        let after = table(&node);
        assert_no_card_is_lost(&after);
        if after.winner().is_some() {
            node.reached("a player wins");
        }
    })
    .await;
}

fn assert_no_card_is_lost(table: &Table) {
    if table.pile.is_empty() {
        return;
    }

    let mut cards = [&table.deck[..], &table.pile[..]].concat();
    cards.extend(table.seats.iter().flat_map(|seat| &seat.hand));
    cards.sort();
    assert_eq!(cards.len(), 48, "{table:?}");
    assert!(cards.chunk_by(PartialEq::eq).all(|twins| twins.len() == 2), "{table:?}");
}

#[test]
fn no_card_is_lost_and_the_timer_moves_the_game_on() {
    check(0..10, || {
        Application::new(player)
            .in_lobby()
            .sometimes("a card is played out of turn")
            .sometimes("a player wins")
            .sometimes("a turn ends by its timer")
            .finally(async |node| {
                // The rounds have ended, so only the timer makes moves.
                let before = table(&node);
                node.sleep(Duration::from_secs(11)).await;
                let turns = table(&node).turn - before.turn;
                assert!(turns <= 2 && (turns > 0) == before.is_running(), "{turns} turns");
                if turns > 0 {
                    node.reached("a turn ends by its timer");
                }
                Ok(())
            })
    });
}

#[test]
fn a_sixth_player_gets_the_seat_of_one_who_has_left() {
    let sit = |present: &[u64]| Move::Sit { name: String::new(), present: present.to_vec() };
    let mut table = Table::default();
    for player in 1..=5 {
        assert_eq!(table.play(player, &sit(&[])), Ok(()));
    }

    assert_eq!(table.play(6, &sit(&[1, 2, 3, 4, 5])), Err("the table is full"));
    assert_eq!(table.play(6, &sit(&[1, 2, 4, 5])), Ok(()));
    assert_eq!(table.seat_of(3), None);
}
