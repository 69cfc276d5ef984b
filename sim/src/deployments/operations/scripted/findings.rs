//! An operator must find the cause of a problem among the findings of a server, and no longer once it has ended.

use std::time::Duration;

use futures_util::future::join_all;
use hamok::embedding::Admission;
use hamok::operating::ProblemKind::{
    self, NoStateLimit, RemovedServer, ResultsFull, ServerNotJoined, StateFull, StateLimitTooHigh,
    StateNearLimit, StateTooLarge, TokensDiffer,
};
use hamok::operating::{MemberChange, change_members, set_state_limit};
use hamok::{Failure, Jobs, Refusal, Service};
use hamok_server::Input;

use crate::deployments::expectation::{Checked, require};
use crate::deployments::operations::stage::Stage;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::Spec;
use crate::deployments::workload::VALUES;

tests! {
    seeds: 4;
    a_growing_state_is_reported,
    full_results_are_reported,
    odd_servers_are_reported,
}

const REPORTS: Service<u8, String> = Service::new(Jobs::new("reports"));

/// Several surveys take place in this time.
const NOTICE_TIME: Duration = Duration::from_secs(20);

/// A warning comes before the first write is refused, and before the state is too large for a snapshot.
fn a_growing_state_is_reported(stage: &mut Stage) -> Checked {
    let accepted = stage.rng.between(60_000, 90_000);
    let spec = stage.server(&[]).configure(move |config| config.max_snapshot_bytes = accepted);
    let pid = stage.world.start_ready(spec);

    let limit = *stage.rng.pick(&[None, Some(accepted / 2), Some(2 * accepted)]);
    stage.retry(pid, set_state_limit(limit))?;
    let is_protected = limit.is_some_and(|limit| limit < accepted);
    stage.expect(pid, NoStateLimit, limit.is_none())?;
    stage.expect(pid, StateLimitTooHigh, limit.is_some() && !is_protected)?;

    let mut was_warned = false;
    let mut key = 0;
    while stage.world.status(pid).load.data_bytes <= accepted {
        was_warned |= stage.finds(pid, StateNearLimit);
        key += 1;
        let call = VALUES.set(key, "x".repeat(stage.rng.between(1_000, 4_000) as usize));
        match stage.world.call(pid, async |node| node.retry(call).await) {
            Err(Failure::Refused(Refusal::StateFull { .. })) if is_protected => break,
            written => _ = written?,
        }
    }
    require(was_warned, "the state has filled up without a warning")?;
    stage.expect(pid, StateFull, is_protected)?;
    stage.expect(pid, StateTooLarge, !is_protected)?;

    stage.retry(pid, VALUES.clear())?;
    stage.world.write(pid, 0);
    for kind in [StateFull, StateNearLimit, StateTooLarge] {
        stage.expect(pid, kind, false)?;
    }
    Ok(())
}

fn full_results_are_reported(stage: &mut Stage) -> Checked {
    let spec = stage.server(&[]);
    let pid = stage.world.start_ready(spec);
    stage.retry(pid, set_state_limit(Some(100_000)))?;

    let bytes = stage.rng.between(6_000, 12_000) as usize;
    stage
        .world
        .call(pid, async |node| join_all((0..8).map(|job| node.retry(REPORTS.ask(job)))).await);
    stage.world.spawn(pid, async move |node| {
        drop(node.serve(&REPORTS, async |_| Ok::<_, String>("x".repeat(bytes))).await);
    });
    stage.expect(pid, ResultsFull, true)?;

    stage.retry(pid, set_state_limit(Some(10 << 20)))?;
    stage.expect(pid, ResultsFull, false)?;
    stage.world.wait_until("all jobs end", |world| {
        world.node(pid).read(|view| view.jobs(REPORTS.jobs()).counts().total() == 0)
    });
    Ok(())
}

/// A server has other tokens, was removed, or is not admitted.
fn odd_servers_are_reported(stage: &mut Stage) -> Checked {
    let seeds = [stage.world.address()];
    let mut spec = Spec::new(&seeds[0], &seeds);
    let is_manual = stage.rng.chance(400_000);
    if is_manual {
        spec = spec.configure(|config| config.admission = Admission::Manual);
    }
    let leader = stage.world.start_ready(spec.max_servers(1));
    let spec = stage.server(&seeds).with(|settings| settings.is_voter = false);
    let other = stage.world.start(spec);

    let outside = if is_manual { ServerNotJoined } else { RemovedServer };
    if !is_manual {
        stage.world.ready(other);
        for (pid, digest, differ) in [(leader, 1, false), (other, 2, true), (other, 1, false)] {
            stage.world.pass(pid, Input::TokenDigest(digest));
            stage.expect(leader, TokensDiffer, differ)?;
        }

        let id = stage.world.status(other).identity.peer.id;
        stage.retry(leader, change_members([MemberChange::Remove(id)]))?;
    }
    stage.expect(leader, outside, true)?;

    stage.world.kill(other);
    stage.expect(leader, outside, false)
}

impl Stage {
    fn finds(&self, pid: Pid, kind: ProblemKind) -> bool {
        let server = self.world.processes[pid.0].server.as_ref().expect("it runs");
        server.findings(&server.members()).iter().any(|finding| finding.is(kind))
    }

    /// Waits until a server has this finding, or lacks it.
    fn expect(&mut self, pid: Pid, kind: ProblemKind, is_found: bool) -> Checked {
        // A false finding needs time to appear, too.
        self.pass(1_500, 3_000);

        let end = self.world.now() + NOTICE_TIME;
        while self.finds(pid, kind) != is_found && self.world.now() < end {
            self.pass(200, 1_000);
        }

        let verb = if is_found { "lacks" } else { "still has" };
        require(
            self.finds(pid, kind) == is_found,
            format_args!("a server {verb} the finding {kind:?}"),
        )
    }
}
