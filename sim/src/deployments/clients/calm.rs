//! Without faults, a client is served promptly, keeps its connection, and causes little traffic.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::{Collection, Failure};

use super::changes::COUNTS;
use super::rules::PROMPT;
use crate::deployments::deployment::Deployment;

impl Deployment<'_> {
    /// The servers have had no fault, and the tasks of the clients begin nothing new.
    pub(super) fn check_calm_client(&mut self) {
        let fleet = self.world.clients();
        let trusted = fleet.clients.iter().rposition(|client| client.user.is_none());
        let number = trusted.expect("a killed client has a successor");
        // To the gateway, the leader and its followers, with their disks, lost segments and the steps of a game.
        let call = 2 * Duration::from_micros(fleet.plan.latency)
            + 4 * self.plan.link.round_trip
            + Duration::from_millis(400);
        self.world.run_for(2 * call);

        self.world.note("the calm begins");
        let link = self.world.clients().clients[number].link.expect("it has just made a call");
        self.make_calls(number, 4 * call);

        let frames = self.world.clients().links.all[link].frames;
        self.world.run_for(Duration::from_secs(4));
        self.world.with_clients(|fleet, world| {
            let frames = fleet.links.all[link].frames - frames;
            world.require(
                frames <= MOST_IDLE_FRAMES,
                PROMPT,
                format_args!("idle client {number} has {frames} frames"),
            );
            let is_kept = fleet.clients[number].link == Some(link);
            world.require(is_kept, PROMPT, format_args!("client {number} has lost its connection"));
            fleet.links.reset(world.now(), link);
        });
        self.make_calls(number, 7 * call);
    }

    /// Lets a client follow, write and read within this time.
    fn make_calls(&mut self, number: usize, time: Duration) {
        let result: Rc<RefCell<Option<Result<_, Failure>>>> = Rc::default();
        let slot = Rc::clone(&result);
        self.world.with_clients(|fleet, world| {
            let client = &mut fleet.clients[number];
            let node = client.node.clone().expect("it has just made a call");
            let calls = async move {
                node.retry(COUNTS.follow()).await?;
                node.call(COUNTS.add(0, 1)).await?;
                node.call(COUNTS.read(0)).await
            };
            client.tasks.spawn(async move { *slot.borrow_mut() = Some(calls.await) });
            client.wake(world.now());
        });

        let deadline = self.world.now() + time;
        while result.borrow().is_none() && self.world.now() < deadline {
            self.world.run_for(Duration::from_millis(20));
        }
        let result = result.take();
        let text = format!("after {time:.2?}, the calls of client {number} have {result:?}");
        self.world.require(matches!(result, Some(Ok(_))), PROMPT, text);
    }
}

/// Its pings, and the updates for the last locks and entries that end.
const MOST_IDLE_FRAMES: u64 = 60;
