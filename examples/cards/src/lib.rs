//! A card game for two to five players. Play a card with the colour or the rank of the top card, or draw one. A twin of the top card
//! can be played out of turn. The first player without cards wins.
//!
//! `rules.rs` is a pure function, and `moves.rs` applies it to the table that the players share. `bin/` has two front ends.

pub mod moves;
pub mod rules;
