//! Three servers share a map and a queue while their leader is killed.
//!
//! ```text
//! cargo run --example failover
//! ```
//!
//! The program starts itself three times. [`serve`] is the server, and the rest gives it orders.

use std::error::Error;
use std::io::{BufRead, BufReader, Write, stdin};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Instant;

use hamok_tokio::hamok::sync;
use hamok_tokio::{Map, Node, Queue};

#[path = "../tokio/tests/support/ports.rs"]
mod ports;

const SCORES: Map<String, u64> = Map::new("scores");
const ORDERS: Queue<String> = Queue::new("orders");

type Result<T> = std::result::Result<T, Box<dyn Error>>;

fn main() -> Result<()> {
    match &std::env::args().skip(1).collect::<Vec<_>>()[..] {
        [folder, address, seeds @ ..] => serve(folder, address, seeds),
        _ => show(),
    }
}

/// Runs a server that answers each line of its standard input with one line.
fn serve(folder: &str, address: &str, seeds: &[String]) -> Result<()> {
    let node = Node::builder(address).seeds(seeds).data_dir(folder).blocking_start()?;
    node.blocking_ready()?;
    for line in stdin().lines() {
        let answer = match line?.split(' ').collect::<Vec<_>>()[..] {
            ["set", player, score] => {
                node.blocking_retry(SCORES.set(player, score.parse::<u64>()?))?;
                "done".to_owned()
            }
            ["push", order] => {
                node.blocking_retry(ORDERS.push(order))?;
                "done".to_owned()
            }
            ["pop"] => node.blocking_retry(ORDERS.pop())?.unwrap_or_default(),
            ["show"] => contents(&node)?,
            ["role"] => node.blocking_retry(sync()).map(|_| node.status().role.to_string())?,
            _ => return Err("unknown order".into()),
        };
        println!("{answer}");
    }
    Ok(())
}

/// Waits until this server has all acknowledged changes, and describes its own copy of the data.
fn contents(node: &Node) -> Result<String> {
    node.blocking_retry(sync())?;
    node.read(|view| {
        let scores = view.map(&SCORES).iter().collect::<std::result::Result<Vec<_>, _>>()?;
        let orders = view.queue(&ORDERS).iter().collect::<std::result::Result<Vec<_>, _>>()?;
        Ok(format!("scores {scores:?}, orders {orders:?}"))
    })
}

fn show() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let seeds = [(); 3].map(|()| ports::reserve_address());
    let start = |number| Server::start(number, folder.path(), &seeds);

    println!("Three servers start. Each is a process with its own port and data folder.");
    let mut servers = [start(1)?, start(2)?, start(3)?];

    println!("\nEvery server can change the map of scores and the queue of orders.");
    servers[0].order("set ada 7")?;
    servers[1].order("push tea")?;
    servers[2].order("push cake")?;
    servers.iter_mut().try_for_each(|server| server.order("show"))?;

    let leader = leader_of(&mut servers)?;
    servers.swap(0, leader);
    let [killed, others @ ..] = &mut servers;
    println!("\nServer {} is the leader. It is killed, and the others continue.", killed.number);
    killed.process.kill()?;
    let began = Instant::now();
    others[0].order("set bob 9")?;
    let (waited, leader) = (began.elapsed().as_millis(), leader_of(others)?);
    println!(
        "  That took {waited} ms, including the election of server {}.",
        others[leader].number
    );
    others[1].order("pop")?;

    println!("\nServer {} starts again, and receives what it has missed.", killed.number);
    killed.process.wait()?;
    *killed = start(killed.number)?;
    servers.sort_by_key(|server| server.number);
    servers.iter_mut().try_for_each(|server| server.order("show"))
}

/// Returns the position of the leader.
fn leader_of(servers: &mut [Server]) -> Result<usize> {
    loop {
        for (at, server) in servers.iter_mut().enumerate() {
            if server.ask("role")? == "leader" {
                return Ok(at);
            }
        }
    }
}

/// A process that runs [`serve`], until this value is dropped.
struct Server {
    number: usize,
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Server {
    fn start(number: usize, folder: &Path, seeds: &[String]) -> Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command.arg(folder.join(number.to_string())).arg(&seeds[number - 1]).args(seeds);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let answers = BufReader::new(process.stdout.take().ok_or("the output is not piped")?);
        Ok(Self { number, process, answers })
    }

    /// Gives an order, and prints it with the answer.
    fn order(&mut self, line: &str) -> Result<()> {
        let answer = self.ask(line)?;
        println!("  server {}: {line:<9} -> {answer}", self.number);
        Ok(())
    }

    fn ask(&mut self, line: &str) -> Result<String> {
        writeln!(self.process.stdin.as_mut().ok_or("the input is not piped")?, "{line}")?;
        Ok((&mut self.answers).lines().next().ok_or("the server has ended")??)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
