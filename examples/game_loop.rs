//! Three players in one game, driven by a fixed timestep on one thread.
//!
//! Each player has a node and steps it once per frame, between reading the controls and drawing.
//! The work of a step is bounded, so a frame stays within its time. No thread or runtime is needed.
//!
//! Coins appear on the map. `insert` gives each coin to the first player who reaches it.
//!
//! ```text
//! cargo run --bin game_loop
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::error::Error;

use hamok::{
    Bootstrap, Config, Envelope, Incarnation, Input, Map, Node, NodeId, Output, RequestId, Ticket,
    Ticks,
};

/// Which player has which coin.
const COINS: Map<u32, String> = Map::new("coins");
const PLAYERS: [&str; 3] = ["ada", "bob", "cyd"];
const FRAMES: u32 = 600;
/// The number of frames between two coins.
const COIN_EVERY: u32 = 30;

fn main() -> Result<(), Box<dyn Error>> {
    let mut network = Network::default();
    let mut games = Vec::new();
    for (id, player) in (1..).zip(PLAYERS) {
        games.push(Game::new(NodeId::new(id), player)?);
    }
    // Real games run each player in a process of its own and wait for the next frame here.
    for frame in 0..FRAMES {
        for game in &mut games {
            game.frame(frame, &mut network)?;
        }
    }
    for game in &games {
        println!("{} sees {}", game.player, game.score_board()?);
    }
    Ok(())
}

/// One player's program.
struct Game {
    id: NodeId,
    player: &'static str,
    node: Node,
    asked: BTreeMap<RequestId, (u32, Ticket<Option<String>>)>,
    won: u32,
}

/// The messages in transit to each node, as bytes.
#[derive(Default)]
struct Network {
    queues: BTreeMap<NodeId, VecDeque<Vec<u8>>>,
}

impl Game {
    fn new(id: NodeId, player: &'static str) -> Result<Self, Box<dyn Error>> {
        let peers = (1..=PLAYERS.len() as u64).map(NodeId::new).collect();
        // Nothing is stored on disk, so every start needs a new incarnation.
        let incarnation = Incarnation::new(getrandom::u64()?);
        let config = Config::latest(id, incarnation, Bootstrap::Discover { peers });
        let node = Node::new(config)?;
        Ok(Self { id, player, node, asked: BTreeMap::new(), won: 0 })
    }

    /// Runs one frame: controls, network, time.
    fn frame(&mut self, frame: u32, network: &mut Network) -> Result<(), Box<dyn Error>> {
        // All three players reach each coin, a few frames apart.
        let coin = frame / COIN_EVERY;
        let head_start = 2 * ((u64::from(coin) + self.id.get()) % 3);
        if u64::from(frame % COIN_EVERY) == head_start {
            self.reach_for(coin, network)?;
        }
        for bytes in network.receive(self.id) {
            // Malformed messages are dropped.
            if let Ok(envelope) = Envelope::decode(&bytes) {
                self.step(Input::Receive(envelope), network)?;
            }
        }
        // One tick per frame: at 60 frames per second, the minimum election timeout is 1/6 s.
        self.step(Input::Tick(Ticks::new(1)), network)
    }

    /// Tries to pick up a coin. The reply arrives in a later frame.
    fn reach_for(&mut self, coin: u32, network: &mut Network) -> Result<(), Box<dyn Error>> {
        let (request, ticket) = COINS.insert(coin, self.player).into_parts()?;
        let id = RequestId::new(u64::from(coin));
        self.asked.insert(id, (coin, ticket));
        self.step(Input::Request(id, request), network)
    }

    fn step(&mut self, input: Input, network: &mut Network) -> Result<(), Box<dyn Error>> {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            for output in self.node.step(input) {
                match output {
                    // Nothing is stored on disk, so every write is complete.
                    Output::Persist(write) => inputs.push_back(Input::Persisted(write.id())),
                    Output::Send(envelope) => network.send(&envelope),
                    Output::Reply(reply) => {
                        let (coin, ticket) =
                            self.asked.remove(&reply.id()).ok_or("a reply to no request")?;
                        // `None` means that nobody had the coin. A request can also fail, for
                        // example without a leader. The player then tries the next coin.
                        if let Ok(None) = ticket.redeem(reply) {
                            self.won += 1;
                            println!("{} picks up coin {coin}", self.player);
                        }
                    }
                    Output::Event(_) | Output::Remote(_) => {}
                }
            }
        }
        Ok(())
    }

    /// Counts the coins of each player in the map of this node.
    fn score_board(&self) -> Result<String, Box<dyn Error>> {
        let mut coins = BTreeMap::from(PLAYERS.map(|player| (player.to_owned(), 0)));
        for entry in self.node.map(&COINS).iter() {
            let (_, owner) = entry?;
            *coins.entry(owner).or_insert(0) += 1;
        }
        assert_eq!(coins.get(self.player), Some(&self.won), "what was won is on the board");
        let scores: Vec<String> =
            coins.iter().map(|(player, coins)| format!("{player}: {coins}")).collect();
        Ok(scores.join(", "))
    }
}

impl Network {
    fn send(&mut self, envelope: &Envelope) {
        self.queues.entry(envelope.to()).or_default().push_back(envelope.encode());
    }

    fn receive(&mut self, id: NodeId) -> VecDeque<Vec<u8>> {
        self.queues.remove(&id).unwrap_or_default()
    }
}
