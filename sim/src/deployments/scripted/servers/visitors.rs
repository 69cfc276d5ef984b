//! Connections of operators, and of programs that are not members.

use hamok_server::{Connection, FOR_OPERATORS, Input, Level};

use super::stage::ServerStage;
use super::terminal::{Terminal, hello, with_length};
use crate::deployments::journal::Act;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::operators,
    ServerStage::strangers,
}

/// The largest first frame.
const MAX_HANDSHAKE: usize = 64 << 10;

impl ServerStage {
    /// The adapter gets the request of an operator, unchanged and only once it is complete.
    fn operators(&mut self) {
        let terminal = Terminal::new(self);
        for size in [FOR_OPERATORS.len(), self.rng.magnitude(7, 60_000) as usize, MAX_HANDSHAKE] {
            self.world.host(&self.address(terminal.pid)).is_operator = self.coin();
            let mut request = FOR_OPERATORS.to_vec();
            request.resize(size, self.rng.raw() as u8);
            let frame = with_length(&request);
            let passed = Act::PassesOperator(request.into());

            self.begin();
            let connection = terminal.connect(self);
            let (first, last) = frame.split_at(frame.len() - 1);
            terminal.send(self, connection, first);
            self.run(1_000);
            terminal.send(self, connection, last);
            self.once(
                "the request of an operator",
                &self.times(terminal.server, &passed),
                1_000..1_010,
            );
            self.same("the server's reply to an operator", terminal.take(connection), vec![]);
        }

        self.world.host(&self.address(terminal.pid)).is_operator = true;
        self.refuse_visitor(&terminal, &with_length(&hello("hamok", "a:1")), "that of an operator");
    }

    /// Each reason causes one warning. Only another version or cluster gets a reply.
    fn strangers(&mut self) {
        let terminal = Terminal::new(self);
        let cases = [
            (
                (MAX_HANDSHAKE as u32 + 1).to_be_bytes().to_vec(),
                "another protocol, or uses TLS",
                false,
            ),
            (with_length(&hello("hamok", &"a".repeat(256))), "does not speak this protocol", false),
            (with_length(b"hamok\x02"), "version 2 of the protocol, expected 1", true),
            (with_length(&hello("other", "a:1")), "the cluster is \"hamok\", not \"other\"", true),
        ];
        for (bytes, reason, gets_reply) in cases {
            let reply = self.refuse_visitor(&terminal, &bytes, reason);
            self.same(
                "the start of a refusal",
                reply.get(4..10),
                gets_reply.then_some(b"hamok\x01".as_slice()),
            );
        }

        // A connection has five seconds for its handshake, and five more to begin its stream.
        self.begin();
        let silent = terminal.connect(self);
        let unused = terminal.connect(self);
        self.run(2_000);
        terminal.send(self, unused, &with_length(&hello("hamok", &"a".repeat(255))));
        terminal.is_closed_at(self, silent, 5_000);
        terminal.is_closed_at(self, unused, 7_000);
        self.same(
            "warnings about silent visitors",
            self.logged(terminal.server, Level::Warn, ""),
            vec![],
        );

        let crowd = Vec::from_iter((0..130).map(|_| terminal.connect(self)));
        let closed = Vec::from_iter(
            crowd.iter().copied().filter(|connection| terminal.is_closed(*connection)),
        );
        self.same("the closed connections of a crowd", closed.as_slice(), &crowd[..2]);

        let reused = Connection::accepted(1 << 40);
        self.same("the number of an accepted connection is odd", reused.get() % 2, 1);
        for _ in 0..2 {
            self.world.pass(terminal.server, Input::Accepted(reused, "a:1".into()));
        }
        self.run(10);
        self.same(
            "warnings about a reused number",
            self.logged(terminal.server, Level::Warn, "reused").len(),
            1,
        );
    }

    /// Sends the same first bytes twice. Returns the reply.
    fn refuse_visitor(&mut self, terminal: &Terminal, bytes: &[u8], reason: &str) -> Vec<u8> {
        let mut reply = Vec::new();
        for level in [Level::Warn, Level::Debug] {
            self.begin();
            let connection = terminal.connect(self);
            terminal.send(self, connection, bytes);
            self.once(reason, &self.logged(terminal.server, level, reason), ..5);
            self.require(terminal.is_closed(connection), "a refused connection stays open");
            reply = terminal.take(connection);

            let pause = self.rng.magnitude(1, 200_000);
            self.run(pause);
        }
        reply
    }
}
