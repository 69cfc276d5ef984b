//! What else reaches the port of a gateway keeps no real client out: idle sockets, probes, failed handshakes, and a
//! check of tokens that hangs. And a subscription that the group cannot make fails with its cause.

use std::time::Duration;

use hamok::clients::{AtMost, GatewayInput, GatewayOutput, Rights};
use hamok::operating::set_state_limit;
use hamok::{Emitter, Failure, Map, Refusal};

use super::errands::Errand;
use super::group::{Checks, Group, Process, Tuning};
use super::scene::User;
use crate::deployments::expectation::{Checked, require, same};

const COUNT: Map<(), i64> = Map::new("count");
const NEWS: Emitter<u8> = Emitter::new("news");

const MAX_CLIENTS: usize = 8;
/// The numbers of the connections that belong to no client begin here.
const STRANGERS: u64 = 1 << 20;

pub(super) fn run(mut errand: Errand) -> Checked {
    let mut tuning = Tuning::default();
    tuning.gateway.max_clients = MAX_CLIENTS;
    let mut group = errand.group(tuning);

    let rights = match errand.user {
        User::Limited => Rights::user("eve").add(&COUNT, AtMost(1)),
        User::Trusted | User::Member => Rights::trusted("eve"),
    };
    let rights = rights.valid_for(errand.time(3_000, 9_000));
    let frame_bytes = rights.max_frame_bytes();
    let user = group.connect(rights);
    let is_limit = |output: &_| matches!(output, GatewayOutput::Limit(_, limit) if limit.frame_bytes == frame_bytes);
    require(
        group.for_adapter.iter().any(is_limit),
        "the adapter does not get the limit of the rights",
    )?;

    for count in 1..=4 {
        group.for_adapter.clear();
        let stranger = STRANGERS * count;
        match errand.rng.below(4) {
            0 => open_idle_sockets(&mut group, user, stranger),
            1 => probe(&mut group, stranger)?,
            2 => fail_handshake(&mut group, stranger)?,
            _ => hang_checks(&mut group, user)?,
        }

        same("the count of the client", group.retry(user, COUNT.add((), 1))?, Some(count as i64))?;
        group.run_for(errand.time(0, 4_000));
    }
    Ok(())
}

fn open_idle_sockets(group: &mut Group, user: Process, first: u64) {
    group.reset(user);
    for number in 0..3 * MAX_CLIENTS as u64 {
        group.pass_to_gateway(GatewayInput::Opened(first + number));
    }
}

fn probe(group: &mut Group, number: u64) -> Checked {
    group.pass_to_gateway(GatewayInput::Opened(number));
    group.pass_to_gateway(GatewayInput::Probed(number));
    group.run_for(group.round);
    group.pass_to_gateway(GatewayInput::Closed(number));

    let is_ready = group.for_adapter.contains(&GatewayOutput::Readiness(number, true));
    require(is_ready, format_args!("a probe of a healthy server causes {:?}", group.for_adapter))
}

/// The reason may quote the other side, which must not be able to forge lines of the log.
fn fail_handshake(group: &mut Group, number: u64) -> Checked {
    // Only the first of several such notices is certain to be logged.
    group.run_for(Duration::from_secs(2));
    group.pass_to_gateway(GatewayInput::Opened(number));
    group.pass_to_gateway(GatewayInput::HandshakeFailed(number, "no\nTLS\u{1b}".repeat(500)));
    group.run_for(group.round);
    group.pass_to_gateway(GatewayInput::Closed(number));

    let mut is_logged = false;
    for output in &group.for_adapter {
        if let GatewayOutput::Notice(_, notice) = output {
            let line = notice.to_string();
            is_logged |= line.contains("TLS");
            let is_tame = line.len() < 1_000 && !line.contains(char::is_control);
            require(is_tame, format_args!("a failed handshake is logged as {line:?}"))?;
        }
    }
    require(is_logged, "a failed handshake is not logged")
}

fn hang_checks(group: &mut Group, user: Process) -> Checked {
    group.checks = Checks::Hang;
    group.reset(user);
    group.run_for(Duration::from_secs(12));
    group.checks = Checks::Work;

    let is_cancelled =
        group.for_adapter.iter().any(|it| matches!(it, GatewayOutput::CancelCheck(_)));
    require(is_cancelled, "a check of a token that hangs is not cancelled")
}

pub(super) fn run_subscriptions(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = group.connect(Rights::trusted("eve"));

    group.retry(Process::HOST, COUNT.add((), 1))?;
    group.retry(Process::HOST, set_state_limit(Some(1)))?;
    let result =
        group.perform(user, async |node| Ok(node.retry(NEWS.subscribe("sports", ())).await))?;
    let names_cause = matches!(result, Err(Failure::Refused(Refusal::StateFull { .. })));
    require(names_cause, format_args!("a subscription that cannot work ends with {result:?}"))
}
