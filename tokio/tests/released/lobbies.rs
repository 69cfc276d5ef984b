//! A running lobby does not mix with players of the previous release.

use hamok_tokio::lobbies::{LobbyPhase, LobbyRefusal};
use hamok_tokio::{Builder, Node};

use crate::contents::{Result, execute};
use crate::mixed_group::{STARTING, spawn};
use crate::players::phase_after_joining;
use crate::ports::reserve_address;
use crate::releases::{released_program, with_release};

const REFUSED: LobbyPhase = LobbyPhase::Refused(LobbyRefusal::WrongVersion);

#[tokio::test]
async fn a_released_guest_shows_the_wrong_version_and_the_host_plays_on() -> Result {
    with_release(async {
        for as_host in [Builder::host, Builder::host_encrypted] {
            let host = start(as_host(Node::builder(reserve_address()))).await?;
            host.ready().await?;
            let invitation = host.invitation().ok_or("no lobby")?.to_string();

            let arguments = ["join", &reserve_address(), &invitation];
            let mut guest = spawn(released_program().args(arguments)).await?;
            assert_eq!(guest.execute("phase").await?, format!("{REFUSED:?}"));

            assert_eq!(execute(&host, "a move").await?, "1");
            assert_eq!(host.lobby_status().ok_or("no lobby")?.players.len(), 1);
        }
        Ok(())
    })
    .await
}

#[tokio::test]
async fn a_guest_of_a_released_host_shows_the_wrong_version_and_the_host_plays_on() -> Result {
    with_release(async {
        for command in ["host", "host-encrypted"] {
            let mut host = spawn(released_program().args([command, &reserve_address()])).await?;
            let invitation = host.execute("invitation").await?;

            let guest = start(Node::builder(reserve_address()).join(invitation.parse()?)).await?;
            assert_eq!(phase_after_joining(&guest).await?, REFUSED);

            assert_eq!(host.execute("a move").await?, "1");
        }
        Ok(())
    })
    .await
}

async fn start(builder: Builder) -> Result<Node> {
    let _turn = STARTING.lock().await;
    Ok(builder.in_memory().start().await?)
}
