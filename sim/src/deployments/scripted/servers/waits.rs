//! How long a server waits for others, and what it sends meanwhile. No result shows these, only times and traffic.

use std::time::Duration;

use hamok_server::Level;

use super::stage::ServerStage;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;

tests! {
    seeds: 2;
    ServerStage::foreign_seed,
    ServerStage::last_messages,
    ServerStage::faster_link,
}

impl ServerStage {
    /// A server reports another group at its seed, and its node sends nothing to that group.
    fn foreign_seed(&mut self) {
        let address = self.world.address();
        let folder = self.world.folder();
        let first = self.start(Spec::new(&address, &[]).folder(folder));
        self.world.kill(first);

        let spec = self.single();
        let stranger = self.start(spec);
        let pid = self.world.start(Spec::new(&address, &[self.address(stranger)]).folder(folder));
        self.settle();

        let status = self.world.status(pid);
        let problem = status.problem.map(|problem| problem.kind());
        self.same(
            "the problem with a foreign seed",
            problem,
            Some(hamok::operating::ProblemKind::SecondGroup),
        );
        self.same("the messages for another group", status.counters.envelopes_sent, 0);

        self.run(6_000);
        self.same(
            "links to another group",
            self.logged(pid, Level::Debug, "cannot connect"),
            vec![],
        );
    }

    /// A leader that leaves waits until its last messages have arrived, for at most a second.
    fn last_messages(&mut self) {
        for is_paused in [false, true] {
            let pids = self.voters(4, &|spec| spec);
            if is_paused {
                self.world.pause(pids[3], Duration::from_secs(5));
            }

            let result = self.world.call(pids[0], async |node| node.leave().await);
            self.same("the result of leaving", result, Ok(()));
            self.within(
                "the time to leave",
                self.elapsed(),
                if is_paused { 1_000..1_900 } else { 0..500 },
            );
            for pid in &pids[1..] {
                self.world.kill(*pid);
            }
        }
    }

    /// The wait for an acknowledgement depends on the shortest round trip, even if the handshake was slow.
    fn faster_link(&mut self) {
        let slow = self.rng.between(150, 200);
        self.world.set_links(|link| link.round_trip = Duration::from_millis(slow));
        let pair = self.pair(|_| {});
        self.world.set_links(|link| link.round_trip = Duration::from_millis(2));
        self.settle();

        self.world.pause(pair.learner, Duration::from_secs(2));
        self.run(1_000);
        self.once(
            "a silent connection",
            &self.logged(pair.leader, Level::Debug, "is silent"),
            300..500,
        );
    }
}
