//! The life of a player in its lobby. [The manual](hamok::manual::lobbies) states the rules.
//!
//! | file | content |
//! |---|---|
//! | `state.rs` | follows the node and the network, and instructs the core of a leader |
//! | `mesh.rs` | who gets a vote, and who can take over |
//! | `admission.rs` | why a new player is refused |
//! | `calls.rs` | leaving, ending, limiting and closing |
//! | `rules.rs` | what the lobby stores about itself |
//! | `versions.rs` | which format version the lobby may have |

mod admission;
mod calls;
mod mesh;
mod rules;
mod state;
mod versions;

pub(crate) use self::state::Player;
