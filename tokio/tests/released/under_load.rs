//! A group is upgraded one server at a time, while clients of both releases make calls without a pause.

use hamok_tokio::admin;
use tempfile::TempDir;

use crate::clients::wait_for_format;
use crate::contents::Result;
use crate::data::list;
use crate::format_4::start;
use crate::load::{Load, ROUNDS};
use crate::mixed_group::{STARTING, Server, common_state, spawn};
use crate::ports::reserve_address;
use crate::releases::{FORMAT, released_program, with_release};

#[tokio::test]
async fn no_call_is_lost_or_repeated_if_each_server_is_replaced_while_it_leads() -> Result {
    with_release(upgrade(|replaced| replaced)).await
}

#[tokio::test]
async fn no_call_is_lost_or_repeated_if_each_server_is_replaced_while_it_follows() -> Result {
    // The leader is released during the first two replacements, and current during the last one.
    with_release(upgrade(|replaced| (replaced + 1) % 3)).await
}

async fn upgrade(leader_while_replacing: fn(usize) -> usize) -> Result {
    let root = TempDir::new()?;
    let folders = ["1", "2", "3"].map(|name| root.path().join(name).display().to_string());
    let seeds = [(); 3].map(|()| reserve_address());
    let ports = [(); 3].map(|()| reserve_address());

    let mut servers = Vec::new();
    for at in 0..3 {
        let arguments = ["serve-clients", &ports[at], &seeds[at], &folders[at]];
        servers.push(spawn(released_program().args(arguments).args(&seeds)).await?);
    }
    wait_for_format(&mut servers, FORMAT).await?;
    let mut clients = Clients::start(&ports).await?;

    for at in 0..3 {
        for server in &mut servers {
            server.execute("lead").await?;
            clients.progress().await?;
        }
        // An operator watches the upgrade with today's tools.
        admin::Client::new(&seeds[at]).await?.status().await?;

        servers[leader_while_replacing(at)].execute("lead").await?;
        servers.remove(at).stop().await?;
        clients.progress().await?;

        let turn = STARTING.lock().await;
        let node = start(&ports[at], &seeds[at], &folders[at], &seeds).await?;
        drop(turn);
        node.ready().await?;
        servers.insert(at, Server::Current(node));
        clients.progress().await?;
    }

    let rounds = clients.finish().await?;
    let Server::Current(node) = &servers[0] else { panic!("all servers are upgraded") };
    node.retry(ROUNDS.read_len()).await?;
    let stored = node.read(|view| list(view.map(&ROUNDS).values()));
    assert_eq!(stored.iter().sum::<i64>(), rounds);
    common_state(&mut servers).await.map(drop)
}

/// Clients of both releases. Each pair has another server first in its list.
struct Clients(Vec<(Server, Load)>);

impl Clients {
    async fn start(ports: &[String]) -> Result<Self> {
        let mut ports = ports.to_vec();
        let mut pairs = Vec::new();
        for number in 0..2 {
            let name = format!("released {number}");
            let released = spawn(released_program().args(["load", &name]).args(&ports)).await?;
            let current = Load::start(&format!("current {number}"), &ports).await?;
            pairs.push((released, current));
            ports.rotate_right(1);
        }
        Ok(Self(pairs))
    }

    async fn progress(&mut self) -> Result {
        for (released, current) in &mut self.0 {
            released.execute("progress").await?;
            current.progress().await?;
        }
        Ok(())
    }

    /// Returns the rounds of all clients.
    async fn finish(self) -> Result<i64> {
        let mut rounds = 0;
        for (mut released, current) in self.0 {
            rounds += released.execute("finish").await?.parse::<i64>()?;
            rounds += current.finish().await?;
        }
        Ok(rounds)
    }
}
