//! 10,000 clients own an entry each, while the leader is killed.

use hamok_tokio::hamok::operating::Term;
use hamok_tokio::{Client, Map, admin};

use crate::{Result, Servers, connect, kill, pause, require};

const CLIENTS: u64 = 10_000;

const ONLINE: Map<u64, ()> = Map::new("online").owned();

pub(crate) async fn run(servers: &mut Servers) -> Result<()> {
    let enter =
        async |client: &Client, number| Ok(client.retry(ONLINE.set(number, ())).await.map(drop)?);
    let clients = connect(servers, CLIENTS, enter).await?;
    pause(5).await;
    let (leader, before) = leadership(servers, 0).await?;
    let outage = kill(servers, leader, &clients).await?;
    let other = (leader + 1) % servers.peers.len();
    let (_, elected) = leadership(servers, other).await?;
    // More than the time of a lease.
    pause(25).await;
    let (online, (_, after)) =
        (clients[0].retry(ONLINE.read_len()).await?, leadership(servers, other).await?);
    require(online == CLIENTS, format!("{online} of {CLIENTS} leases are left"))?;
    require(after == elected, format!("the terms are {before}, {elected} and {after}"))?;
    println!(
        "{CLIENTS} leases: none has ended; back within {outage:.1?} after the kill of the leader; the terms are \
         {before}, {elected} and {after}"
    );
    Ok(())
}

/// Asks a server for the position of the leader, and for its term.
pub(crate) async fn leadership(servers: &Servers, asked: usize) -> Result<(usize, Term)> {
    let status = admin::Client::new(&servers.peers[asked]).await?.status().await?;
    let leader = status.members.iter().find(|member| Some(member.id) == status.leader);
    let address = leader.and_then(|leader| leader.address.as_ref()).ok_or("no leader")?;
    Ok((
        servers.peers.iter().position(|peer| peer == address).ok_or("unknown leader")?,
        status.term,
    ))
}
