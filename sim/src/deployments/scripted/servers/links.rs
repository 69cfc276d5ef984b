//! The cost, the latency and the throughput of links between real servers.

use std::time::Duration;

use hamok::{Config, Ticks};
use hamok_server::Level;

use super::stage::{Pair, ServerStage, longest_gap};
use crate::deployments::journal::Act;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 2;
    ServerStage::healthy_links,
    ServerStage::unused_links,
    ServerStage::narrow_link,
    ServerStage::wide_link,
    ServerStage::crawling_link,
    ServerStage::swallowed_frames,
}

impl ServerStage {
    /// An idle group only sends heartbeats and surveys, and a write takes one round trip for each hop.
    fn healthy_links(&mut self) {
        let round_trip = self.draw_round_trip(100);
        let pair = self.pair(patient);
        let Pair { leader, learner } = pair;
        self.run(20_000);

        self.is_quiet(pair);
        self.within("the steps of an idle pair", self.journal().steps as u64, ..2_000);
        for (pid, other) in [(leader, learner), (learner, leader)] {
            let address = self.address(other);
            self.within(
                "idle connections",
                self.count(pid, &Act::Connects(address.clone())),
                3..=4,
            );
            let lookup = Act::Resolves { address, is_for_seed: other == leader };
            self.within("idle lookups", self.count(pid, &lookup), 3..=4);
            self.within("idle bytes", self.sent_bytes(pid), ..35_000);
            self.within("idle writes to connections", self.count(pid, &Act::Sends), ..420);
            self.within(
                "open connections",
                self.world.processes[pid.0].sockets.len() as u64,
                2..=4,
            );
        }

        for _ in 0..8 {
            let pause = self.rng.between(0, 150);
            self.run(pause);
            self.begin();
            self.world.write_bytes(learner, 0, self.rng.magnitude(1, 12_000) as usize);
            self.within(
                "the latency beyond a round trip",
                self.elapsed().saturating_sub(round_trip),
                ..8,
            );
        }
    }

    /// A link without messages is closed after a minute. A link with messages stays open.
    fn unused_links(&mut self) {
        let pids = self.voters(3, &|spec| spec.with(|settings| settings.tick *= 10));
        self.execute(pids[0], hamok::operating::transfer_leadership(Some(self.id(pids[1]))));
        self.run(2_000);
        self.begin();
        self.run(70_000);

        self.once(
            "the end of an unused link",
            &self.logged(pids[2], Level::Debug, "a connection ended"),
            56_000..59_000,
        );
        self.same("notices of a leader", self.logged(pids[1], Level::Debug, "connection"), vec![]);
    }

    /// Large values use most of the bandwidth, and heartbeats overtake them.
    fn narrow_link(&mut self) {
        let round_trip = self.draw_round_trip(100);
        let pair = self.pair(patient);
        let rate = self.rng.magnitude(80_000, 500_000);
        self.world.set_links(|link| link.bytes_per_second = Some(rate as u32));
        for key in 0..4 {
            self.world.write_bytes(pair.leader, key, rate as usize * 3 / 2);
        }
        self.catch_up(pair);

        self.within(
            "the time for six seconds of data",
            self.elapsed(),
            6_000..6_400 + 8 * round_trip,
        );
        self.within(
            "sent bytes per 100 of data",
            100 * self.sent_bytes(pair.leader) / (6 * rate),
            100..105,
        );
        let arrivals = self.times(pair.learner, &Act::ReceivesEnvelope);
        self.within("the time between heartbeats", longest_gap(&arrivals), ..450);
        self.is_quiet(pair);

        // The window shrinks after a pause, so it suits a link that has become slower.
        self.run(1_000);
        self.world.set_links(|link| link.bytes_per_second = Some(80_000));
        self.begin();
        self.world.write_bytes(pair.leader, 0, 100_000);
        self.within("the first window", self.sent_bytes(pair.leader), 16_000..22_000);
    }

    /// The window grows with each round trip, and acknowledgements become rarer.
    fn wide_link(&mut self) {
        let round_trip = self.draw_round_trip(60);
        let pair = self.pair(patient);
        for key in 0..3 {
            self.submit(pair.leader, key, 300_000);
        }
        self.world.write(pair.leader, 0);
        self.catch_up(pair);

        self.within("the time for 900 KB", self.elapsed(), ..15 + 8 * round_trip);
        self.within("the replies to 900 KB", self.count(pair.learner, &Act::Sends), ..40);
        self.is_quiet(pair);
    }

    /// A link delivers even if one frame takes so long that the link seems silent.
    fn crawling_link(&mut self) {
        let pair = self.pair(patient);
        self.world.host(&self.address(pair.leader)).link.bytes_per_second = Some(5_000);
        self.world.write_bytes(pair.leader, 0, 10_000);
        self.catch_up(pair);
        self.within("the time on a crawling link", self.elapsed(), ..20_000);
    }

    /// Without the swallowed frames, the two ends count differently. The sender begins a new stream.
    fn swallowed_frames(&mut self) {
        let pair = self.pair(patient);
        for bytes in [1, 5_000, 16 << 10, 40_000] {
            self.begin();
            self.world.host(&self.address(pair.learner)).damage.swallows = bytes;
            self.world.write_bytes(pair.leader, 0, 100_000);
            self.catch_up(pair);
            self.within("the time after swallowed frames", self.elapsed(), ..9_000);
        }
    }

    pub(super) fn draw_round_trip(&mut self, longest: u64) -> u64 {
        let round_trip = self.rng.magnitude(2, longest);
        self.world.set_links(|link| link.round_trip = Duration::from_millis(round_trip));
        round_trip
    }

    /// No connection has ended or was replaced, no message was dropped, and nothing was logged.
    fn is_quiet(&mut self, pair: Pair) {
        let noise = self.journal().entries.iter().find(|entry| {
            [pair.leader, pair.learner].contains(&entry.pid)
                && matches!(entry.act, Act::Logs(..) | Act::Reports(..) | Act::DropsMessage)
        });
        let text = noise.map(|entry| format!("{entry:?}"));
        self.same("notices on a healthy link", text, None);
    }
}

fn patient(config: &mut Config) {
    config.request_timeout = Ticks::new(1_000);
}
