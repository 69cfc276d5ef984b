//! Findings about the size of the state and its limit.

use hamok::operating::ProblemKind::{
    NoStateLimit, StateFull, StateLimitTooHigh, StateNearLimit, StateTooLarge,
};
use hamok::operating::set_state_limit;
use hamok_server::Settings;

use super::stage::ServerStage;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::workload::VALUES;

tests! {
    seeds: 2;
    ServerStage::state_limits,
    ServerStage::advice_on_state,
}

impl ServerStage {
    /// The member that accepts the smallest state decides.
    fn state_limits(&mut self) {
        let eleventh = self.rng.between(3_400, 5_000);
        let accepted = 11 * eleventh;
        let spec = self.single();
        let leader = self.start(spec);
        let spec =
            self.learner_of(leader).configure(move |config| config.max_snapshot_bytes = accepted);
        self.start(spec);
        self.settle();

        let highest = 10 * eleventh;
        self.execute(leader, set_state_limit(Some(highest + 1)));
        let text = format!(
            "is {} bytes, but `max_snapshot_bytes` is {accepted} on a member; lower",
            highest + 1
        );
        self.finds(leader, &[(StateLimitTooHigh, &text)]);

        // More than half of what is accepted only matters without a working limit.
        let bytes = accepted * 55 / 100;
        self.fill(leader, bytes);
        let of_accepted =
            format!(" of {accepted} bytes; remove data, or raise `max_snapshot_bytes`");
        self.finds(leader, &[(StateNearLimit, &of_accepted), (StateLimitTooHigh, "")]);
        self.execute(leader, set_state_limit(Some(highest)));
        self.finds(leader, &[]);

        let roomy = bytes.div_ceil(2) * 3;
        for (limit, kind) in [
            (roomy, None),
            (roomy - 3, Some(StateNearLimit)),
            (bytes, Some(StateNearLimit)),
            (bytes - 1, Some(StateFull)),
        ] {
            self.execute(leader, set_state_limit(Some(limit)));
            let text = format!("it has {bytes} of {limit} bytes");
            self.finds(leader, kind.map(|kind| (kind, text.as_str())).as_slice());
        }

        self.execute(leader, set_state_limit(None));
        let no_limit = (NoStateLimit, "all servers; set one");
        self.fill(leader, accepted / 2 - 1);
        self.finds(leader, &[no_limit]);
        self.fill(leader, accepted);
        self.finds(leader, &[(StateNearLimit, &of_accepted), no_limit]);
        self.fill(leader, accepted + 1);
        let text = format!("has {} bytes, but `max_snapshot_bytes` is {accepted},", accepted + 1);
        self.finds(leader, &[(StateTooLarge, &text), no_limit]);
    }

    /// Advice names the command only if it can reach the server.
    fn advice_on_state(&mut self) {
        for (is_lobby, advice) in [(false, "; set one with"), (true, "; set one")] {
            let mut spec = self.single();
            spec.settings.serves_operators = true;
            if is_lobby {
                spec = spec.with(Settings::host);
            }
            let pid = self.start(spec);
            self.run(500);
            self.execute(pid, set_state_limit(None));

            self.finds(pid, &[(NoStateLimit, advice)]);
            let command = format!("`hamok limit {} BYTES`", self.address(pid));
            let has_command =
                self.findings(pid).iter().any(|finding| finding.text.contains(&command));
            self.same("advice names the command", has_command, !is_lobby);
        }

        // A snapshot that is too large is logged at once.
        let spec = self.single().configure(|config| config.max_snapshot_bytes = 20_000);
        let pid = self.start(spec);
        self.settle();
        self.world.write_bytes(pid, 0, 30_000);
        self.execute(pid, hamok::operating::take_snapshot());
        self.run(20);
        self.once("the line about a large state", &self.warned(pid, StateTooLarge), ..20);
        let text = format!("the state has {} bytes", self.world.status(pid).load.data_bytes);
        self.finds(pid, &[(StateTooLarge, &text), (StateFull, "")]);

        // The stored reply contains the removed value until the next call. The snapshot is then replaced early.
        self.execute(pid, VALUES.remove(0));
        self.run(500);
        let text = format!("the state has {} bytes", self.world.status(pid).load.state_bytes);
        self.finds(pid, &[(StateTooLarge, &text)]);
        self.world.write(pid, 0);
        self.settle();
        self.finds(pid, &[]);
    }

    /// Lets the data have exactly this size, which is between 18 and 65 KB. All such lengths have equally long encodings.
    fn fill(&mut self, pid: Pid, bytes: u64) {
        self.world.write_bytes(pid, 0, 20_000);
        let overhead = self.world.status(pid).load.data_bytes - 20_000;
        self.world.write_bytes(pid, 0, (bytes - overhead) as usize);
    }
}
