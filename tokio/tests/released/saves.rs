//! The recorded folders of players open whole. `players.rs` has written them, at format version 4.

use std::fs;

use hamok_tokio::lobbies::Invitation;
use hamok_tokio::{Node, admin};
use tempfile::TempDir;

use crate::contents::Result;
use crate::data::{copy_folder, end_leases, has_lasting_contents, list, recorded};
use crate::in_time;
use crate::players::{MOVES, recorded_address, recover};
use crate::ports::reserve_address;

const ALL_MOVES: [&str; 3] = ["by player 1", "by player 2", "by player 3"];
const CURRENT_MOVES: [&str; 3] = ["together", "only by player 1", "together again"];
const KEPT_MOVES: [&str; 2] = ["together", "only by player 2"];

#[tokio::test]
async fn a_save_opens_with_all_players() -> Result {
    in_time(open_together(&[1, 2, 3])).await
}

#[tokio::test]
async fn a_save_opens_with_two_of_three_players() -> Result {
    for pair in [[1, 2], [1, 3], [2, 3]] {
        in_time(open_together(&pair)).await?;
    }
    Ok(())
}

async fn open_together(numbers: &[usize]) -> Result {
    let save = Save::new("players")?;
    let mut players = Vec::new();
    for &number in numbers {
        players.push(save.start(number).await?);
    }
    for player in &players {
        has_moves(player, &ALL_MOVES).await?;
    }
    is_whole(&players[0]).await
}

#[tokio::test]
async fn each_player_recovers_a_save_alone() -> Result {
    let recover_alone = async |number| {
        let save = Save::new("players")?;
        let player = recover(&save.start(number).await?).await?;
        has_moves(&player, &ALL_MOVES).await?;
        is_whole(&player).await
    };
    // Each of them waits for a lock timeout.
    in_time(async {
        tokio::try_join!(recover_alone(1), recover_alone(2), recover_alone(3)).map(drop)
    })
    .await
}

#[tokio::test]
async fn a_kept_match_is_continued_beside_the_other_player() -> Result {
    in_time(async {
        let save = Save::new("kept")?;
        let _first = save.start(1).await?;
        let second = save.start(2).await?;
        has_moves(&second, &CURRENT_MOVES).await?;
        is_whole(&second).await?;

        let second = continue_kept_match(&second).await?;
        has_moves(&second, &KEPT_MOVES).await?;
        is_whole(&second).await
    })
    .await
}

#[tokio::test]
async fn a_kept_match_is_continued_alone_and_keeps_the_other_one() -> Result {
    in_time(async {
        let save = Save::new("kept")?;
        let player = continue_kept_match(&save.start(2).await?).await?;
        has_moves(&player, &KEPT_MOVES).await?;
        is_whole(&player).await?;

        let player = continue_kept_match(&player).await?;
        has_moves(&player, &CURRENT_MOVES).await?;
        is_whole(&player).await
    })
    .await
}

/// Continues the only kept match that contains changes which the current match lacks.
async fn continue_kept_match(player: &Node) -> Result<Node> {
    let mut kept = player.lobby_status().ok_or("no lobby")?.kept_matches;
    kept.retain(|kept| kept.changes.own != Some(0));
    let [kept] = kept.as_slice() else { panic!("these matches are kept: {kept:?}") };
    assert!(kept.is_of_this_lobby);
    Ok(player.continue_match(kept.id).await?)
}

async fn has_moves(player: &Node, moves: &[&str]) -> Result {
    player.ready().await?;
    player.retry(MOVES.read_len()).await?;
    assert_eq!(player.read(|view| list(view.queue(&MOVES).iter())), moves);
    Ok(())
}

async fn is_whole(player: &Node) -> Result {
    end_leases(player).await?;
    has_lasting_contents(player).await
}

/// A recording, whose players get new addresses.
struct Save {
    name: String,
    copies: TempDir,
    addresses: [String; 3],
    invitation: Invitation,
}

impl Save {
    fn new(name: &str) -> Result<Self> {
        let name = format!("0.1.6/{name}");
        let addresses = [(); 3].map(|()| reserve_address());
        let mut invitation = fs::read_to_string(recorded(&name).join("invitation"))?;
        for (number, address) in (1..).zip(&addresses) {
            invitation = invitation.replace(&recorded_address(number), address);
        }
        Ok(Self { name, copies: TempDir::new()?, addresses, invitation: invitation.parse()? })
    }

    async fn start(&self, number: usize) -> Result<Node> {
        let player = format!("player-{number}");
        let from = recorded(&self.name).join(&player);
        let copy = self.copies.path().join(player);
        copy_folder(&from, &copy)?;
        assert_eq!(admin::inspect(&copy)?.outline.configuration.version(), 4);

        let builder = Node::builder(&self.addresses[number - 1]).join(self.invitation.clone());
        Ok(builder.data_dir(copy).start().await?)
    }
}
