//! The game of `game.rs` on `hamok-tokio`. The node has its own thread, so the game needs no adapter and no
//! runtime, and a loading screen does not stop the heartbeats. It keeps its data only in memory.
//!
//! ```text
//! cargo run --features tokio --bin short_game -- 127.0.0.1:7401              # prints the invitation
//! cargo run --features tokio --bin short_game -- 127.0.0.1:7402 INVITATION
//! ```
//!
//! The controls are lines on the standard input: `pick COIN`, `recover`, `leave` and `quit`. To play with other
//! machines, add `Builder::tls`.

use std::error::Error;
use std::sync::mpsc::channel;
use std::time::Duration;
use std::{env, io, thread};

use hamok_tokio::hamok::Membership;
use hamok_tokio::{Map, Node, Pending};

/// The owner of each coin.
const COINS: Map<String, String> = Map::new("coins");

fn main() -> Result<(), Box<dyn Error>> {
    let player = env::args().nth(1).ok_or("expected ADDRESS [INVITATION]")?;
    let builder = Node::builder(&player).in_memory();
    let mut node = match env::args().nth(2) {
        Some(invitation) => builder.join(invitation.parse()?).blocking_start()?,
        None => builder.host().blocking_start()?,
    };

    let (lines, controls) = channel();
    let typed = || io::stdin().lines().map_while(Result::ok).chain(["quit".into()]);
    thread::spawn(move || typed().try_for_each(|line| lines.send(line)));
    let (mut picks, mut recovery, mut screen) = (Vec::new(), None, String::new());
    loop {
        for line in controls.try_iter() {
            let node = node.clone();
            match line.split_once(' ').unwrap_or((&line, "")) {
                ("pick", coin) => {
                    let call = COINS.insert(coin, &player);
                    picks.push(Pending::new(async move { node.retry(call).await }));
                }
                ("recover", _) => {
                    recovery = Some(Pending::new(async move { node.recover().await }))
                }
                ("leave", _) => match node.blocking_leave() {
                    Ok(()) => return Ok(()),
                    Err(failure) => println!("failed: {failure}"),
                },
                ("quit", _) => return Ok(node.blocking_shutdown()?),
                _ => println!("expected `pick COIN`, `recover`, `leave` or `quit`"),
            }
        }
        picks.retain_mut(|pick| {
            match pick.try_take() {
                None => return true,
                Some(Ok(None)) => println!("won"),
                Some(Ok(Some(owner))) => println!("lost to {owner}"),
                Some(Err(failure)) => println!("failed: {failure}"),
            }
            false
        });
        match recovery.as_mut().and_then(Pending::try_take) {
            Some(Ok(recovered)) => node = recovered,
            Some(Err(error)) => println!("failed: {error}"),
            None => {}
        }
        let next = draw(&node);
        if next != screen {
            println!("{next}");
            screen = next;
        }
        thread::sleep(Duration::from_secs(1) / 60);
    }
}

fn draw(node: &Node) -> String {
    let status = node.status();
    if let Some(problem) = status.problem {
        return format!("{:?}: {problem}", problem.kind());
    } else if status.membership != Membership::Voter {
        return "joining".into();
    }
    let (players, coins) =
        (status.configuration.voters().count(), node.read(|it| it.map(&COINS).len()));
    let invitation = node.invitation().expect("the node is in a lobby");
    format!("{players} players, {coins} coins, invitation {invitation}")
}
