//! What a server delivers, acknowledges and rejects of the frames that a terminal sends.

use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
use hamok::{Config, Node, NodeId, Ticks};
use hamok_server::{Connection, Level};

use super::stage::ServerStage;
use super::terminal::{
    FEATURES, LAST_PIECE, PIECE, RECEIVED, START, TERMINAL_ID, Terminal, WHOLE, Welcome, frame,
    hello, numbers, with_length,
};
use crate::deployments::journal::Act;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::received_stream,
    ServerStage::damaged_frames,
}

impl ServerStage {
    /// A stream continues on another connection, unless its receiver has forgotten it.
    fn received_stream(&mut self) {
        let terminal = Terminal::new(self);
        let message = message_of(TERMINAL_ID);
        let whole = frame(WHOLE, &message);
        let (first, last) = message.split_at(self.rng.below(message.len()));
        let begun = [frame(PIECE, first), whole.clone()].concat();

        let connection = self.open_stream(&terminal, 1, 0);
        let piece = frame(PIECE, first);
        terminal.send(self, connection, &piece);
        self.same(
            "the acknowledgement after a pause",
            terminal.take(connection),
            numbers(RECEIVED, &[piece.len() as u64]),
        );

        terminal.send(self, connection, &whole);
        self.run(15);
        self.same("an early acknowledgement", terminal.take(connection), vec![]);
        self.run(5);
        self.same(
            "an acknowledgement",
            terminal.take(connection),
            numbers(RECEIVED, &[begun.len() as u64]),
        );
        self.has_delivered(&terminal, 1);

        terminal.close(self, connection);
        self.run(4_800);
        let connection = self.open_stream(&terminal, 1, 0);
        terminal.send(self, connection, &[begun, frame(LAST_PIECE, last)].concat());
        self.has_delivered(&terminal, 1);

        terminal.close(self, connection);
        self.run(5_200);
        for (id, position) in [(1, 0), (2, 1)] {
            let connection = self.open_stream(&terminal, id, position);
            self.require(terminal.is_closed(connection), "a stream continues without its start");
        }

        // A quarter of the window is acknowledged at once. That is 4 KiB at first, and grows while data flows.
        let connection = self.open_stream(&terminal, 3, 0);
        let piece = frame(PIECE, &[0; 4_088]);
        for (pieces, is_acknowledged) in [
            (1, true),
            (1, false),
            (42, true),
            (11, false),
            (1, true),
            (60, true),
            (23, false),
            (1, true),
        ] {
            terminal.send(self, connection, &piece.repeat(pieces));
            self.same(
                "an immediate acknowledgement",
                !terminal.take(connection).is_empty(),
                is_acknowledged,
            );
        }
        terminal.is_closed_at(self, connection, 180_000);
    }

    /// A damaged frame ends its connection at once, with a warning.
    fn damaged_frames(&mut self) {
        let terminal = Terminal::new(self);
        let whole = frame(WHOLE, &message_of(TERMINAL_ID));
        let mut cases = vec![
            frame(PIECE, &[0; 4_097]),
            frame(RECEIVED + 1, &[]),
            vec![0, 0, 0, 3, WHOLE, !0, !3, !WHOLE],
            numbers(START, &[1, 0]),
            numbers(RECEIVED, &[0]),
            frame(WHOLE, &message_of(TERMINAL_ID + 1)),
        ];
        for position in (0..8).chain([self.rng.below(whole.len())]) {
            let mut flipped = whole.clone();
            flipped[position] ^= 1 << self.rng.below(8);
            cases.push(flipped);
        }
        for (id, bytes) in (1..).zip(cases) {
            let connection = self.open_stream(&terminal, id, 0);
            terminal.send(self, connection, &[whole.as_slice(), &bytes, &whole].concat());
            self.has_delivered(&terminal, 1);
            self.once(
                "the warning about a frame",
                &self.logged(terminal.server, Level::Warn, "closed a connection"),
                ..10,
            );
        }

        let mut flipped = numbers(START, &[99, 0]);
        flipped[8 + self.rng.below(16)] ^= 1;
        for start in [flipped, numbers(RECEIVED, &[99, 0]), numbers(START, &[99, 0, 0])] {
            let connection = self.introduce(&terminal);
            terminal.send(self, connection, &start);
            self.require(terminal.is_closed(connection), "a stream begins with a damaged frame");
        }
    }

    /// Completes a handshake, and begins a measurement.
    fn introduce(&mut self, terminal: &Terminal) -> Connection {
        self.begin();
        let connection = terminal.connect(self);
        terminal.send(self, connection, &with_length(&hello("hamok", "10.0.9.9:7401")));
        let welcome = terminal.take(connection);
        let body = postcard::take_from_bytes::<Welcome<'_>>(welcome.get(10..).unwrap_or_default());
        self.same(
            "the features of a server",
            body.ok().and_then(|(_, rest)| rest.first()),
            Some(&FEATURES),
        );
        connection
    }

    fn open_stream(&mut self, terminal: &Terminal, id: u64, position: u64) -> Connection {
        let connection = self.introduce(terminal);
        terminal.send(self, connection, &numbers(START, &[id, position]));
        connection
    }

    fn has_delivered(&mut self, terminal: &Terminal, count: u64) {
        self.same("delivered messages", self.count(terminal.server, &Act::ReceivesEnvelope), count);
    }
}

/// Returns a valid envelope for a node that does not exist, so the server's node ignores it.
fn message_of(sender: u64) -> Vec<u8> {
    let join = Bootstrap::Join { contacts: vec![NodeId::new(1)], voter: false };
    let mut node = Node::new(Config::latest(NodeId::new(sender), Incarnation::new(1), join))
        .expect("it is valid");
    let mut inputs = Vec::new();
    for _ in 0..100 {
        for output in node.step(inputs.pop().unwrap_or(Input::Tick(Ticks::new(1)))) {
            match output {
                Output::Send(envelope) => return envelope.encode(),
                Output::Persist(write) => inputs.push(Input::Persisted(write.id())),
                Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }
    panic!("a new node does not ask to join");
}
