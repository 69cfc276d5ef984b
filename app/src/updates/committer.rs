//! The task that reads and commits for the updates of one key. It works in rounds, with one batch each.
//!
//! A member begins with its local value, which the commit then confirms. So one update costs one commit, and no read.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use event_listener::IntoNotification;
use futures_channel::oneshot;
use hamok::update_parts::{Batch, State, Subject, Verdict};
use hamok::{Call, ConditionFailed, Denial, Failure, NotExecuted, Outcome, Results, SentResult};

use super::lines::{Ending, Line, Proposal, Queue, Run};
use super::turns::Turns;
use crate::inbox::Origin;
use crate::retry::Persistence::Retry;
use crate::retry::delay;
use crate::shared::Shared;
use crate::storing::is_lack_of_room;
use crate::watch::unless;

pub(super) struct Committer {
    shared: Arc<Shared>,
    line: Arc<Line>,
    turns: Turns,
    /// It shrinks when the group rejects a batch, and doubles when one holds.
    most_updates: usize,
    /// A read that has shown the base of the last round to be outdated.
    reading: Option<Reading>,
    /// The pauses since the rate of a limited client has last permitted a commit.
    pauses: u32,
}

/// The result of a linearizable read.
struct Reading {
    state: State,
    outcome: Outcome,
    /// The updates up to this number have begun before the read.
    through: u64,
}

/// Whether a round has ended an update.
#[derive(PartialEq)]
enum Round {
    Served,
    Again,
}

impl Committer {
    pub(super) fn new(shared: &Arc<Shared>, line: &Arc<Line>, subject: &Subject) -> Self {
        Self {
            shared: Arc::clone(shared),
            line: Arc::clone(line),
            turns: Turns::new(shared, subject),
            most_updates: MAX_BATCH,
            reading: None,
            pauses: 0,
        }
    }

    pub(super) async fn run(mut self) {
        let line = Arc::clone(&self.line);
        while let Some(subject) = self.shared.updates.first_or_remove(&line) {
            let deserted = line.queue.wait_for(Queue::is_deserted);
            let round = unless(deserted, self.round(&subject)).await;
            line.queue.get().sent_through = 0;

            if round != Some(Round::Again) {
                line.queue.get().run = None;
                self.turns.end_turn().await;
            }
        }
        self.turns.end_turn().await;
    }

    async fn round(&mut self, subject: &Subject) -> Round {
        // No update up to `through` remains if the handle has changed since that read.
        let first = self.line.queue.get().updates.keys().next().copied().unwrap_or(0);
        let mut reading = self.reading.take().filter(|reading| first <= reading.through);
        if reading.is_none() {
            self.turns.await_turn().await;
            if self.shared.process.get().is_client {
                let Some(read) = self.read(subject).await else { return Round::Served };
                reading = Some(read);
            }
        }

        let base = match &reading {
            Some(reading) => reading.state.clone(),
            None => self.shared.inspect(|node| node.state_to_update(subject)),
        };
        let limit = self.shared.host.max_entry_bytes();
        let limit = limit.unwrap_or(self.shared.settings.config.max_entry_bytes);
        let batch = Batch::new(subject.clone(), base.clone(), limit);
        let Some(mut proposal) = self.propose(batch).await else { return Round::Again };

        if self.turns.must_yield() {
            proposal.batch.yield_to_turns();
        }
        match proposal.batch.commit() {
            Some(commit) => self.commit(&proposal, commit).await,
            None => self.confirm(&proposal, &base, reading).await,
        }
    }

    /// Lets a caller run the functions. Returns `None` if one of them has been withdrawn meanwhile.
    async fn propose(&mut self, batch: Batch) -> Option<Proposal> {
        let (done, proposal) = oneshot::channel();
        self.line.queue.get().run = Some(Run { batch, most_updates: self.most_updates, done });

        let mut proposal = pin!(proposal);
        self.line.is_due.notify(1.additional());
        let mut proposed = self.shared.timeout(CALLER_TIME, &mut proposal).await;
        if proposed.is_none() {
            if self.line.queue.get().run.is_some() {
                self.line.is_due.notify(usize::MAX);
            }
            proposed = self.shared.timeout(self.turns.patience(), &mut proposal).await;
        }
        let proposal = match proposed {
            Some(proposal) => proposal,
            None => {
                self.turns.end_turn().await;
                proposal.await
            }
        };

        let queue = self.line.queue.get();
        let is_whole = |it: &Proposal| it.numbers.iter().all(|n| queue.updates.contains_key(n));
        proposal.ok().filter(|proposal| !proposal.numbers.is_empty() && is_whole(proposal))
    }

    async fn commit(
        &mut self,
        Proposal { batch, numbers }: &Proposal,
        commit: Call<Result<Results, ConditionFailed>>,
    ) -> Round {
        let sent_result = commit.stored_result();
        self.line.queue.get().sent_through = *numbers.last().expect("it has an update");
        let sent = self.send(commit, sent_result.is_some()).await;
        self.line.queue.get().sent_through = 0;

        let outcome = sent.as_ref().ok().map(|(_, outcome)| outcome.clone());
        match batch.verdict(sent.map(|(result, _)| result)) {
            Verdict::Committed => {
                self.grow();
                self.pauses = 0;
                self.line.end(numbers, &Ending::Confirmed(outcome.expect("it has a reply")));
                Round::Served
            }
            Verdict::Conflict => {
                self.turns.on_conflict();
                Round::Again
            }
            Verdict::Shorten(updates) => {
                self.most_updates = updates;
                Round::Again
            }
            Verdict::Rejected(failure) => {
                self.most_updates = numbers.len().div_ceil(2);
                self.line.end(&numbers[..1], &rejection(failure, sent_result));
                Round::Served
            }
            Verdict::Failed(TOO_FAST) => {
                self.pause().await;
                Round::Again
            }
            Verdict::Failed(failure) => {
                self.line.end(numbers, &Ending::Failed(failure));
                Round::Served
            }
        }
    }

    fn grow(&mut self) {
        self.most_updates = MAX_BATCH.min(2 * self.most_updates);
    }

    /// Ends updates that change nothing. Their results hold if a read after their beginning returns their base.
    ///
    /// Otherwise that read is the base of the next round, so they end even if the value never stops changing.
    async fn confirm(
        &mut self,
        proposal: &Proposal,
        base: &State,
        reading: Option<Reading>,
    ) -> Round {
        self.grow();

        let mut later = proposal.numbers.as_slice();
        if let Some(Reading { outcome, through, .. }) = reading {
            let (earlier, rest) = later.split_at(later.partition_point(|it| *it <= through));
            self.line.end(earlier, &Ending::Confirmed(outcome));
            later = rest;
        }
        if later.is_empty() {
            return Round::Served;
        }

        let Some(read) = self.read(proposal.batch.subject()).await else { return Round::Served };
        if read.state == *base {
            self.line.end(later, &Ending::Confirmed(read.outcome));
            return Round::Served;
        }

        self.reading = Some(read);
        if later.len() < proposal.numbers.len() { Round::Served } else { Round::Again }
    }

    /// If the read fails, it fails the first updates, and returns `None`.
    async fn read(&mut self, subject: &Subject) -> Option<Reading> {
        let waiting = self.line.queue.get().first_with(subject).last().map(|(number, _)| *number);
        let through = waiting.unwrap_or(0);

        loop {
            match self.send(subject.read(), false).await {
                Ok((state, outcome)) => return Some(Reading { state, outcome, through }),
                Err(TOO_FAST) => self.pause().await,
                Err(failure) => {
                    let queue = self.line.queue.get();
                    let numbers = Vec::from_iter(queue.updates.range(..=through).map(|it| *it.0));
                    drop(queue);

                    self.line.end(&numbers, &Ending::Failed(failure));
                    return None;
                }
            }
        }
    }

    async fn send<R>(&self, call: Call<R>, is_result: bool) -> Result<(R, Outcome), Failure> {
        let (request, ticket) = call.into_parts()?;
        let origin = Origin { permit: None, is_result };
        let reply = self.shared.request_with(request, Retry, origin).await?;

        let outcome = reply.outcome().clone();
        Ok((ticket.redeem(reply)?, outcome))
    }

    async fn pause(&mut self) {
        self.shared.sleep(delay(self.pauses)).await;
        self.pauses = self.pauses.saturating_add(1);
    }
}

fn rejection(failure: Failure, sent_result: Option<SentResult>) -> Ending {
    match (&failure, sent_result) {
        (Failure::Refused(reason), Some(result)) if is_lack_of_room(*reason, result) => {
            Ending::NoRoom(failure, result)
        }
        _ => Ending::Failed(failure),
    }
}

const MAX_BATCH: usize = 1024;
/// After this time, the caller that was woken may be blocked, or no longer be polled. So all others are woken, too.
const CALLER_TIME: Duration = Duration::from_millis(10);
const TOO_FAST: Failure = Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast));
