//! What a leader does if a terminal in the place of its learner acknowledges nothing, or the wrong bytes.

use hamok_server::Level;

use super::stage::ServerStage;
use super::terminal::{RECEIVED, Terminal, numbers};
use crate::deployments::journal::Act;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::wrong_acknowledgements,
    ServerStage::missing_acknowledgements,
    ServerStage::full_queue,
}

/// A terminal at the address of a learner that has just ended.
struct Substitute {
    terminal: Terminal,
    id: u64,
}

impl ServerStage {
    /// A stream ends if its acknowledgements do not open the window for five seconds, or name no frame.
    fn wrong_acknowledgements(&mut self) {
        let Substitute { terminal, .. } = self.substitute();
        let leader = terminal.server;
        let link = terminal.link();
        self.world.write_bytes(leader, 0, 100_000);
        while !terminal.is_closed(link) && self.elapsed() < 6_000 {
            terminal.send(self, link, &numbers(RECEIVED, &[0]));
            self.run(50);
        }
        self.once(
            "the end of a blocked stream",
            &self.logged(leader, Level::Debug, "no progress"),
            5_000..5_300,
        );

        for position in [self.rng.between(1, 20), 1 << 30] {
            self.run(210);
            self.begin();
            terminal.send(self, terminal.link(), &numbers(RECEIVED, &[position]));
            self.once(
                "the end after a wrong position",
                &self.logged(leader, Level::Debug, "damaged"),
                ..3,
            );
        }
    }

    /// Each replacement that brings no progress gets twice the time.
    fn missing_acknowledgements(&mut self) {
        let Substitute { terminal, id } = self.substitute();
        let leader = terminal.server;
        self.run(16_000);
        let silences = self.logged(leader, Level::Debug, "is silent");
        self.same("the number of silent connections", silences.len(), 6);
        for (pair, patience) in silences.windows(2).zip([600, 1_200, 2_400, 4_800, 5_000]) {
            self.within(
                "the time for a replacement",
                pair[1] - pair[0],
                patience + 30..patience + 140,
            );
        }

        terminal.welcome(id ^ 1, "a:1");
        self.begin();
        terminal.send(self, terminal.link(), &[0; 8]);
        self.run(1_000);
        self.once(
            "the end after a damaged reply",
            &self.logged(leader, Level::Debug, "damaged"),
            ..3,
        );
        self.once(
            "the warning about another node",
            &self.logged(leader, Level::Warn, "address belongs to"),
            ..500,
        );

        terminal.welcome(id, &"a".repeat(256));
        self.run(2_000);
        self.once(
            "the warning about an address",
            &self.logged(leader, Level::Warn, "does not speak"),
            ..,
        );
    }

    /// At most 16 MiB wait for a receiver.
    fn full_queue(&mut self) {
        let pair = self.pair(|config| {
            config.max_inflight_bytes = 64 << 20;
            config.max_log_bytes = 64 << 20;
        });
        self.world.pause(pair.learner, std::time::Duration::from_secs(5));
        for megabytes in 1..=17 {
            self.world.write_bytes(pair.leader, 0, 1_000_000);
            self.same(
                "dropped messages",
                self.count(pair.leader, &Act::DropsMessage),
                u64::from(megabytes == 17),
            );
        }
    }

    fn substitute(&mut self) -> Substitute {
        let pair = self.pair(|_| {});
        let id = self.id(pair.learner).get();
        self.world.kill(pair.learner);
        let terminal = Terminal::at(self, &self.address(pair.learner), pair.leader);
        terminal.welcome(id, &"a".repeat(255));
        self.run(10);
        self.begin();
        Substitute { terminal, id }
    }
}
