//! The card game in a window. In `examples/cards`, start this for each player, with another name and port:
//!
//! ```text
//! cargo run --features macroquad --bin macroquad -- Ada 127.0.0.1:7401
//! ```
//!
//! One player hosts and copies the invitation, and the others paste it. With three players, the game survives its host.

use std::env;
use std::error::Error;

use cards::moves::{self, attend, play};
use cards::rules::{Card, MAX_PLAYERS, Move, Table};
use hamok_tokio::lobbies::{LobbyLoop, LobbyPhase};
use hamok_tokio::{Failure, Node};
use macroquad::miniquad::window::{clipboard_get, clipboard_set};
use macroquad::prelude::*;

type Lobby = LobbyLoop<Result<Result<(), &'static str>, Failure>>;

const FELT: Color = Color::new(0.07, 0.25, 0.18, 1.0);
const CARD: Vec2 = Vec2::new(70.0, 100.0);

#[macroquad::main("Cards")]
async fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [name, address] = &arguments[..] else { return eprintln!("expected NAME ADDRESS") };

    let mut notice = String::new();
    let lobby = loop {
        clear_background(FELT);
        draw_text("H: host a game     V: paste an invitation", 30.0, 280.0, 32.0, WHITE);
        draw_text(&notice, 30.0, 320.0, 20.0, ORANGE);
        match start(address) {
            Ok(Some(node)) => break Lobby::new(node),
            Ok(None) => {}
            Err(error) => notice = error.to_string(),
        }
        next_frame().await;
    };
    run(lobby, name.clone()).await;
}

fn start(address: &str) -> Result<Option<Node>, Box<dyn Error>> {
    let builder = Node::builder(address).in_memory().max_players(MAX_PLAYERS);
    let builder = match get_last_key_pressed() {
        Some(KeyCode::H) => builder.host_encrypted(),
        Some(KeyCode::V) => builder.join(clipboard_get().unwrap_or_default().parse()?),
        _ => return Ok(None),
    };
    Ok(Some(builder.blocking_start()?))
}

/// Only awaits `next_frame`. The calls of hamok run in `try_take`.
async fn run(mut lobby: Lobby, name: String) {
    lobby.keep_running("attend", move |node| attend(node, name.clone()));

    let mut notice = String::new();
    let mut shown = String::new();
    loop {
        while let Some(result) = lobby.try_take() {
            notice = match result {
                Ok(outcome) => outcome.err().unwrap_or_default().to_owned(),
                Err(failure) => failure.to_string(),
            };
        }

        let table = moves::table(&lobby);
        if let Some(action) = read_controls(&mut lobby, &table) {
            lobby.begin(async move |node| play(&node, action).await);
        }

        let headline = draw_table(&lobby, &table);
        draw_text(&notice, 30.0, 400.0, 26.0, ORANGE);
        if headline != shown {
            println!("{headline}");
            shown = headline;
        }
        next_frame().await;
    }
}

fn read_controls(lobby: &mut Lobby, table: &Table) -> Option<Move> {
    let me = lobby.id().get();
    if is_mouse_button_pressed(MouseButton::Left) {
        let hand = &table.seats[table.seat_of(me)?].hand;
        let is_clicked = |at: &usize| place_in_hand(*at, hand).contains(mouse_position().into());
        return (0..hand.len()).rfind(is_clicked).map(|at| Move::Play(hand[at]));
    }

    match get_last_key_pressed()? {
        KeyCode::Enter => return Some(Move::Deal { seed: (get_time() * 1e6) as u64 }),
        KeyCode::Space => return Some(Move::Draw),
        KeyCode::Tab => return table.hint(me),
        KeyCode::C => clipboard_set(&lobby.invitation()?.to_string()),
        KeyCode::R => lobby.begin_recovery(),
        _ => {}
    }
    None
}

/// Returns the headline.
fn draw_table(lobby: &Lobby, table: &Table) -> String {
    let status = lobby.lobby();
    let is_playing = status.phase == LobbyPhase::Playing;
    let headline = if is_playing { table.to_string() } else { status.phase.to_string() };

    clear_background(FELT);
    draw_text(&headline, 30.0, 50.0, 34.0, WHITE);
    let keys =
        "click: play   Space: draw   Tab: any move   Enter: deal   C: copy invitation   R: recover";
    draw_text(keys, 30.0, 580.0, 18.0, LIGHTGRAY);
    if let Some(top) = table.pile.last() {
        draw_card(*top, Rect::new(560.0, 130.0, CARD.x * 1.6, CARD.y * 1.6));
    }

    for (position, seat) in table.seats.iter().enumerate() {
        let is_here = status.players.iter().any(|it| it.id.get() == seat.player && it.is_connected);
        let mark = if table.is_running() && position == table.current { ">" } else { " " };
        let away = if is_here { "" } else { " (away)" };
        let text = format!("{mark} {}: {} cards{away}", seat.name, seat.hand.len());
        draw_text(
            &text,
            30.0,
            140.0 + 40.0 * position as f32,
            30.0,
            if is_here { WHITE } else { GRAY },
        );

        if seat.player == lobby.id().get() {
            for (at, card) in seat.hand.iter().enumerate() {
                draw_card(*card, place_in_hand(at, &seat.hand));
            }
        }
    }
    headline
}

fn place_in_hand(at: usize, hand: &[Card]) -> Rect {
    let step = (CARD.x + 10.0).min(680.0 / hand.len() as f32);
    Rect::new(30.0 + step * at as f32, 440.0, CARD.x, CARD.y)
}

fn draw_card(card: Card, Rect { x, y, w, h }: Rect) {
    draw_rectangle(x, y, w, h, [RED, DARKGREEN, BLUE, GOLD][usize::from(card.colour)]);
    draw_rectangle_lines(x, y, w, h, 6.0, WHITE);
    draw_text(card.rank.to_string(), x + w * 0.3, y + h * 0.65, h * 0.64, WHITE);
}
