//! A test of requests together with priorities, delays, ordering keys and refused results.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use super::state::{Context, apply, expire, remove_owned};
use super::{ready, slots};
use crate::commands::{
    AnswerData, CollectionKind, JobOptions, JobReceipt, JobState, JobTicket, JobsCommand, Pusher,
    WORKER_LIMIT,
};
use crate::tables::testing::{Draws, edited};
use crate::tables::{CollectionMut, Collections};
use crate::types::{Identity, Index, Name};

const QUEUE: (&str, CollectionKind) = ("j", CollectionKind::Jobs);
const CLAIM: u64 = 6;
const COMPLETE: u64 = 7;
const WORKER_CLAIM: u64 = 12;

#[test]
fn each_waiting_request_gets_its_place_and_its_turn_and_nothing_is_left() {
    let mut set_aside = 0;
    for seed in 0..40 {
        let mut draws = Draws::new(seed);
        let mut queues = Collections::new(0);
        let mut tickets = Vec::new();
        for now in 1..100 {
            edited(&mut queues, QUEUE, now, |jobs| {
                change_requests(jobs, &mut tickets, draws.below(16), draws.below(40));
                set_aside += jobs.as_ref().job_totals().set_aside;
                expire(jobs, 1);
            });
        }

        // Each round lets the attempts and the delays pass, and completes one request.
        for round in 0..100 {
            edited(&mut queues, QUEUE, 150 + 50 * round, |jobs| {
                expire(jobs, u64::MAX);
                change_requests(jobs, &mut tickets, WORKER_CLAIM, 1);
                change_requests(jobs, &mut tickets, COMPLETE, 0);
            });
        }

        edited(&mut queues, QUEUE, 10_000, |jobs| remove_owned(jobs, worker(), u64::MAX));
        edited(&mut queues, QUEUE, 100_000, |jobs| expire(jobs, u64::MAX));
        assert_eq!(queues.get("j").expect("it exists").len(), 0, "{seed}");
    }
    assert!(set_aside > 100, "only {set_aside} jobs were set aside");
}

fn worker() -> Identity {
    Identity::of_client(Index::new(1))
}

/// Executes a command of this kind on the requests of one limited user.
fn change_requests(
    jobs: &mut CollectionMut<'_>,
    tickets: &mut Vec<JobTicket>,
    kind: u64,
    number: u64,
) {
    let pusher = Some(Box::new(Pusher::Limited { user: "ada".into() }));
    let ticket = tickets.get(number as usize).copied();
    let receipts = slots::jobs(jobs.as_ref()).filter_map(|(job, found)| {
        if let JobState::Claimed(claim) = found.state {
            Some(JobReceipt { claim, job })
        } else {
            None
        }
    });
    let receipts: Vec<JobReceipt> = receipts.collect();

    let command = match (kind, ticket, receipts.first().copied()) {
        (0..6, ..) => {
            let ordering_key = (number.is_multiple_of(4)).then(|| Name::new("key").expect("short"));
            let delay = if number.is_multiple_of(5) { number } else { 0 };
            let options =
                Box::new(JobOptions { delay, priority: kind as u8, max_attempts: 2, ordering_key });
            let deadline = if kind < 3 { number } else { u64::MAX };
            JobsCommand::Request { value: b"v"[..].into(), options, deadline, pusher }
        }
        (CLAIM, ..) => {
            JobsCommand::Claim { owner: Some(worker()), limit: number, ticks: 9, waits: false }
        }
        (COMPLETE, _, Some(receipt)) => JobsCommand::Complete(receipt),
        (8, _, Some(receipt)) => {
            JobsCommand::Retry { receipt, delay: number, reason: String::new() }
        }
        (9, _, Some(receipt)) => JobsCommand::Release(receipt.claim),
        (10, Some(ticket), _) => JobsCommand::Forget { ticket, pusher },
        (11, Some(ticket), _) => JobsCommand::Remove(ticket.job),
        (WORKER_CLAIM | 13, ..) => {
            JobsCommand::Claim { owner: Some(worker()), limit: WORKER_LIMIT, ticks: 9, waits: true }
        }
        (14.., ..) => {
            for receipt in receipts {
                ready::on_result_refused(jobs, receipt);
            }
            return;
        }
        _ => return,
    };

    let context = Context { has_worker_claims: true, ..Context::default() };
    if let AnswerData::Keys(keys) = apply(jobs, &command, context).0 {
        tickets.extend(JobTicket::from_bytes(&keys[0]));
    }
}
