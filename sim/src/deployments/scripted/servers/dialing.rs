//! When a server replaces a connection, and how often it dials.

use std::time::Duration;

use hamok_server::Level;

use super::stage::{Pair, ServerStage, longest_gap};
use crate::deployments::faults::Cut;
use crate::deployments::journal::Act;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 2;
    ServerStage::short_outage,
    ServerStage::long_pause,
    ServerStage::refused_dials,
    ServerStage::short_connections,
    ServerStage::several_targets,
}

impl ServerStage {
    /// A silent connection is replaced without a loss, long before TCP would repeat its packets.
    fn short_outage(&mut self) {
        let round_trip = self.rng.between(10, 100);
        self.world.set_links(|link| link.round_trip = Duration::from_millis(round_trip));
        let pair = self.pair(|_| {});
        let Pair { leader, learner } = pair;
        let address = self.address(learner);

        for _ in 0..2 {
            let outage = self.rng.between(3_200, 4_000);
            self.world.cut(leader, Cut::All, Duration::from_millis(outage));
            self.world.write_bytes(leader, 0, 30_000);
            self.run_until(outage);
            let overdue = 300 + 2 * round_trip;
            self.once(
                "the detection of silence",
                &self.logged(leader, Level::Debug, "is silent"),
                overdue - 125..overdue + 10,
            );

            let dials = self.times(leader, &Act::Connects(address.clone()));
            let expected = (outage - overdue) / (200 + round_trip);
            self.within("dials during an outage", dials.len() as u64, expected..=expected + 5);
            let lookup = Act::Resolves { address: address.clone(), is_for_seed: false };
            self.within("lookups during an outage", self.count(leader, &lookup), 3..=5);

            self.catch_up(pair);
            self.within(
                "the recovery after an outage",
                self.elapsed() - outage,
                ..280 + 6 * round_trip,
            );
            self.same(
                "streams that an outage has ended",
                self.logged(leader, Level::Debug, "ended id"),
                vec![],
            );
            self.settle();
        }
    }

    /// A stream ends after five seconds of silence. Older messages from an outage are not delivered afterwards.
    fn long_pause(&mut self) {
        let pair = self.pair(|_| {});
        let Pair { leader, learner } = pair;
        self.world.cut(leader, Cut::AllRejected, Duration::from_secs(3));
        self.run(3_000);
        self.begin();
        self.run(400);
        self.within("messages after an outage", self.count(learner, &Act::ReceivesEnvelope), 5..12);

        self.settle();
        self.world.pause(learner, Duration::from_secs(12));
        self.run(11_900);
        self.once(
            "the end of a silent stream",
            &self.logged(leader, Level::Debug, "ended id"),
            5_250..5_450,
        );
        let failures = self.logged(leader, Level::Debug, "cannot connect");
        self.within(
            "the first dial that times out",
            failures.first().copied().unwrap_or(0),
            8_400..8_700,
        );
        self.same(
            "reports that a paused peer has ended",
            self.count(leader, &Act::ReportsEndedPeer),
            0,
        );
        self.within("open dials", self.world.processes[leader.0].sockets.len() as u64, 10..40);

        self.settle();
        self.world.pause(learner, Duration::from_secs(1));
        self.run(3_000);
        self.same(
            "replacements after a short pause",
            self.logged(learner, Level::Debug, "accepted"),
            vec![],
        );
    }

    /// A server dials a closed port several times per second, and a server that refuses it about once per second.
    fn refused_dials(&mut self) {
        let Pair { leader, learner } = self.pair(|_| {});
        let address = self.address(learner);
        self.world.kill(learner);
        self.run(3_000);
        let failures = self.logged(leader, Level::Debug, "connection refused");
        self.within("dials of a closed port", failures.len() as u64, 15..20);
        self.once("the report of an ended peer", &self.times(leader, &Act::ReportsEndedPeer), ..5);
        self.within("the first dial", failures[0], ..3);
        self.within("the second dial", failures[1], 25..54);
        self.within("the third dial", failures[2] - failures[1], 50..103);
        self.same("warnings about a closed port", self.logged(leader, Level::Warn, ""), vec![]);

        for (cluster, reason) in [
            ("other", "the cluster is \"other\", not \"hamok\""),
            ("hamok", "it belongs to another group"),
        ] {
            self.begin();
            let stranger = self
                .start(Spec::new(&address, &[]).with(|settings| settings.cluster = cluster.into()));
            self.run(12_000);
            self.once(
                "the warning about a refusal",
                &self.logged(leader, Level::Warn, reason),
                ..1_100,
            );
            let refusals = self.logged(leader, Level::Debug, reason);
            self.within("dials of a server that refuses", refusals.len() as u64, 10..22);
            self.within("the longest pause after a refusal", longest_gap(&refusals), 650..1_010);
            self.world.kill(stranger);
        }
    }

    /// The pause grows with each connection that ends soon. One that has lasted is opened again at once.
    fn short_connections(&mut self) {
        let Pair { leader, learner } = self.pair(|_| {});
        for _ in 0..2 {
            for longest in [0, 50, 100, 200, 400, 400] {
                self.begin();
                let ends = Vec::from_iter(self.world.processes[leader.0].sockets.values().copied());
                self.world.reset_ends(leader, &ends);
                self.run(900);
                let accepted = self.logged(learner, Level::Debug, "accepted");
                self.once("the pause after a reset", &accepted, longest / 2..longest + 5);
            }
            self.run(2_000);
        }
    }

    /// The next target of a name is tried at once after a failure, and after 200 ms without a reply.
    fn several_targets(&mut self) {
        const NAME: &str = "learner.test:7401";
        let spec = self.single();
        let leader = self.start(spec);
        let [closed, mute, real] = self.world.addresses();
        self.world.host(&mute).is_mute = true;
        self.world.names().set(NAME, std::slice::from_ref(&real));
        let spec = Spec::new(NAME, &[self.address(leader)]).listen(&real);
        let learner = self.start(spec.with(|settings| settings.is_voter = false));
        self.settle();

        // A lookup takes up to 50 ms.
        for (targets, period) in
            [([&closed, &real, &mute], 0..60), ([&mute, &closed, &real], 200..280)]
        {
            self.world.names().set(NAME, &targets.map(String::clone));
            self.begin();
            let members = self.survey(leader);
            self.require(
                members.iter().all(|member| member.is_ready),
                "a survey misses a later target",
            );
            self.within("a survey of several targets", self.elapsed(), period);
        }

        // Without the name server, the target that was last used is tried first.
        self.world.names().fails_until = Duration::MAX;
        self.begin();
        let ends = Vec::from_iter(self.world.processes[leader.0].sockets.values().copied());
        self.world.reset_ends(leader, &ends);
        self.run(1_000);
        self.once(
            "a dial without a lookup",
            &self.logged(learner, Level::Debug, "accepted"),
            20..110,
        );
    }
}
