//! Waits until a node can serve.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hamok::Failure;
use hamok::operating::{MemberRole, Status};

use crate::calls::retry::Persistence;
use crate::polls::conditions::Condition;
use crate::polls::obstacles::obstacle;
use crate::shared::Shared;
use crate::support::watch::unless;

/// The time before a node that will vote is checked again.
const VOTER_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) async fn ready(shared: &Arc<Shared>) -> Result<(), Failure> {
    let mut ready = pin!(become_ready(shared));
    let mut result = shared.timeout(Condition::Obstructed.interval(shared), &mut ready).await;
    loop {
        if let Some(result) = result {
            return result;
        }
        if let Some(problem) = obstacle(shared.host.status()) {
            return Err(Failure::Problem(Box::new(problem)));
        }
        result = unless(Condition::Obstructed.polled(shared), &mut ready).await;
    }
}

async fn become_ready(shared: &Shared) -> Result<(), Failure> {
    loop {
        shared.call(hamok::embedding::ready(), Persistence::Retry).await?;
        // A node that has lost its data does not vote until the group has replaced it.
        if !will_vote(&shared.host.status()) || shared.host.gets_no_vote() {
            return Ok(());
        }
        shared.sleep(VOTER_INTERVAL).await;
    }
}

/// Whether the group is about to make the node a voter.
fn will_vote(status: &Status) -> bool {
    status.configuration.member(status.identity.peer).is_some_and(|member| {
        matches!(member.role, MemberRole::Incoming | MemberRole::Learner { promote: true, .. })
    })
}
