//! The task that reads and commits for the updates of one key. It only carries out what its state machine decides.

use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

use event_listener::IntoNotification;
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hamok::embedding::Outcome;
use hamok::internal::SentResult;
use hamok::internal::update_parts::line::{self, Facts, Guard, Input, Output, Settings, Span};
use hamok::internal::update_parts::{Batch, State, Subject, Verdict};
use hamok::results::{ConditionFailed, Denial, Results};
use hamok::{Call, EncodeError, Failure, NotExecuted, Refusal};

use super::lines::{Ending, Line, Proposal, Run};
use super::turns::Turns;
use crate::calls::inbox::Origin;
use crate::calls::retry::Persistence::Retry;
use crate::calls::retry::delay;
use crate::shared::Shared;
use crate::support::panics::contain;
use crate::support::tasks::Threads;
use crate::support::watch::locked;

pub(super) struct Committer {
    shared: Arc<Shared>,
    line: Arc<Line>,
    /// That of the first update. It remains if a caller in another thread withdraws the last one.
    subject: Arc<Subject>,
    machine: line::Line,
    turns: Turns,
    /// The commands of the application that have preceded its last request for a turn.
    commands_before_place: u64,
    /// The read, the run or the commit that is under way.
    work: Option<BoxFuture<'static, Work>>,
    /// The result of the last read.
    reading: Option<(State, Outcome)>,
    /// The state from which the last run began.
    base: State,
    proposal: Option<Proposal>,
    /// What the last commit, or the failure of the last read, means for its updates.
    ending: Option<Ending>,
}

/// The end of a read, a run or a commit.
enum Work {
    /// With the last update that had begun before the read.
    Read(u64, Result<(State, Outcome), Failure>),
    Ran(Option<Box<Proposal>>),
    /// With the result of a job that the commit has contained.
    Committed(Option<SentResult>, Result<(Result<Results, ConditionFailed>, Outcome), Failure>),
}

impl Committer {
    /// Only call it in the backend, since the random numbers of a simulated task belong to its application.
    pub(super) fn new(shared: Arc<Shared>, line: Arc<Line>, subject: Arc<Subject>) -> Self {
        let id = shared.updates.next_id(shared.host.runtime().unwrap_or(&Threads));
        let settings = Settings {
            election_timeout: millis(
                shared.settings.duration(shared.settings.config.election_timeout),
            ),
            is_client: shared.holdings.process.get().is_client,
            seed: (id.process as u32) ^ id.line.wrapping_mul(0x9e37_79b9),
        };
        Self {
            turns: Turns::new(&shared, &subject, id),
            shared,
            line,
            subject,
            machine: line::Line::new(settings),
            commands_before_place: 0,
            work: None,
            reading: None,
            base: State::default(),
            proposal: None,
            ending: None,
        }
    }

    pub(super) async fn run(mut self) {
        let mut input = Input::Look;
        let mut outputs = Vec::new();
        loop {
            let changed = self.line.queue.changed();
            let facts = self.facts();
            self.machine.step(&facts, input, &mut outputs);

            let has_ended_updates =
                outputs.iter().any(|output| matches!(output, Output::End { .. }));
            for output in outputs.drain(..) {
                self.carry_out(output);
            }

            if has_ended_updates {
                input = Input::Look;
            } else if facts.first.is_some() {
                input = self.next_input(self.machine.timer(&facts), changed).await;
            } else if self.shared.updates.remove_if_empty(&self.line, self.turns.queue.name()) {
                return;
            } else {
                if self.shared.updates.awaits_barrier(&self.line) {
                    changed.await;
                }
                input = Input::Look;
            }
        }
    }

    fn facts(&mut self) -> Facts {
        let queue = self.line.queue.get();
        let mut begun = queue.begun(&self.shared.updates.order);
        let first = begun.next().map(|(number, update)| (*number, update.subject.timeout()));
        let last = begun.next_back().map(|(number, _)| *number).or(first.map(|(number, _)| number));
        let last_awaited = queue.awaited.keys().next_back().copied();
        drop(begun);
        drop(queue);

        let settings = &self.shared.settings;
        let timeout = first.and_then(|(_, timeout)| timeout);
        let first = first.map(|(number, _)| number);
        let mut facts = Facts {
            now: millis(self.shared.host.now()),
            first,
            last,
            last_awaited: last_awaited.min(last).filter(|awaited| first <= Some(*awaited)),
            timeout: millis(settings.duration(timeout.unwrap_or(settings.config.request_timeout))),
            is_limited: self.shared.host.may_be_limited(),
            ..Facts::default()
        };
        self.turns.look(&mut facts);
        facts
    }

    async fn next_input(&mut self, timer: Option<u64>, changed: impl Future) -> Input {
        let shared = Arc::clone(&self.shared);
        let mut changed = pin!(changed);
        let mut is_due = pin!(async move {
            let Some(timer) = timer else { return pending().await };
            shared.sleep(Duration::from_millis(timer).saturating_sub(shared.host.now())).await;
        });

        poll_fn(|context| {
            // This comes first, so that no call is repeated for updates that have ended.
            if changed.as_mut().poll(context).is_ready() {
                return Poll::Ready(Input::Look);
            }
            if let Some(Poll::Ready(work)) = self.work.as_mut().map(|work| work.poll_unpin(context))
            {
                self.work = None;
                return Poll::Ready(self.on_work(work));
            }
            if let Poll::Ready(input) = self.turns.poll_input(context) {
                return Poll::Ready(input);
            }
            is_due.as_mut().poll(context).map(|()| Input::Look)
        })
        .await
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Read { is_in_turn } => self.read(is_in_turn),
            Output::Run { most_updates, is_from_read } => self.propose(most_updates, is_from_read),
            Output::Commit(guard) => self.commit(guard),
            Output::Cancel => {
                self.work = None;
                let mut queue = self.line.queue.get();
                queue.run = None;
                queue.sent_through = 0;
            }
            Output::End { through, ending } => self.end(through, ending),
            Output::Join { place, lifetime } => {
                self.shared.updates.watch(self.turns.queue.name(), &self.line);
                self.commands_before_place = self.commands();
                self.turns.join(place, lifetime);
            }
            Output::Renew { place, lifetime } => self.turns.renew(place, lifetime),
            Output::Lock(place) => self.turns.request_lock(place),
            Output::Leave(place) => self.turns.leave(place),
            Output::Warn(cause) => {
                let now = self.shared.host.now();
                let line = locked(&self.shared.updates.warnings).add(&self.line.key, cause, now);
                if let Some(line) = line {
                    contain(|| tracing::warn!("{line}"));
                }
            }
            Output::Recover => locked(&self.shared.updates.warnings).remove(&self.line.key),
        }
    }

    fn read(&mut self, is_in_turn: bool) {
        let subject = self.first_subject();
        let order = &self.shared.updates.order;
        let last =
            self.line.queue.get().first_with(&subject, order).last().map(|(number, _)| *number);
        let through = last.unwrap_or(0);

        // A command that the application has made since the request for the turn may still be on its way, and an update that
        // has begun after it must see it.
        let overtakes = is_in_turn && self.commands() == self.commands_before_place;
        let read = if overtakes { subject.read_in_turn() } else { subject.read() };
        let read = send(Arc::clone(&self.shared), read, false);
        self.work = Some(read.map(move |result| Work::Read(through, result)).boxed());
    }

    fn commands(&self) -> u64 {
        self.shared.updates.order.commands.load(Relaxed)
    }

    /// Lets a caller run the functions.
    fn propose(&mut self, most_updates: u64, is_from_read: bool) {
        let subject = self.first_subject();
        self.base = match self.reading.as_ref().filter(|_| is_from_read) {
            Some((state, _)) => state.clone(),
            None => self.shared.inspect(|node| node.state_to_update(&subject)),
        };

        let limit = self.shared.host.max_entry_bytes();
        let limit = limit.unwrap_or(self.shared.settings.config.max_entry_bytes);
        let batch = Batch::new(Subject::clone(&subject), self.base.clone(), limit);
        let (done, mut proposal) = oneshot::channel();
        self.line.queue.get().run = Some(Run { batch, most_updates: most_updates as usize, done });
        self.line.is_due.notify(1.additional());

        let shared = Arc::clone(&self.shared);
        let line = Arc::clone(&self.line);
        self.work = Some(Box::pin(async move {
            if let Some(proposal) = shared.timeout(CALLER_TIME, &mut proposal).await {
                return Work::Ran(proposal.ok().map(Box::new));
            }
            if line.queue.get().run.is_some() {
                line.is_due.notify(usize::MAX);
            }
            Work::Ran(proposal.await.ok().map(Box::new))
        }));
    }

    fn commit(&mut self, guard: Guard) {
        let Proposal { batch, .. } = self.proposal.as_mut().expect("the functions have run");
        batch.set_guard(guard, &self.turns.queue);

        let commit = batch.commit().expect("the batch writes");
        let sent_result = commit.stored_result();
        let sent = send(Arc::clone(&self.shared), commit, sent_result.is_some());
        self.work = Some(sent.map(move |result| Work::Committed(sent_result, result)).boxed());
    }

    fn on_work(&mut self, work: Work) -> Input {
        match work {
            Work::Read(through, Ok(reading)) => {
                let is_base = reading.0 == self.base;
                self.reading = Some(reading);
                Input::Read { through, is_base }
            }
            Work::Read(through, Err(failure)) => {
                self.ending = Some(Ending::Failed(failure));
                Input::ReadFailed { through }
            }
            Work::Ran(proposal) => {
                proposal.and_then(|it| self.on_proposal(*it)).unwrap_or(Input::RanInVain)
            }
            Work::Committed(sent_result, result) => self.on_commit(sent_result, result),
        }
    }

    /// Returns `None` if one of its updates has been withdrawn meanwhile.
    fn on_proposal(&mut self, proposal: Proposal) -> Option<Input> {
        let numbers = &proposal.numbers;
        let batch =
            Span { first: *numbers.first()?, last: *numbers.last()?, count: numbers.len() as u64 };
        let writes = proposal.batch.writes();

        let mut queue = self.line.queue.get();
        if !numbers.iter().all(|number| queue.updates.contains_key(number)) {
            return None;
        }
        if writes {
            queue.sent_through = batch.last;
        }
        drop(queue);

        self.proposal = Some(proposal);
        Some(Input::Ran { batch, writes })
    }

    fn on_commit(
        &mut self,
        sent_result: Option<SentResult>,
        result: Result<(Result<Results, ConditionFailed>, Outcome), Failure>,
    ) -> Input {
        let Proposal { batch, .. } = self.proposal.take().expect("it was committed");
        self.ending = result.as_ref().ok().map(|(_, outcome)| Ending::Confirmed(outcome.clone()));

        let input = match batch.verdict(result.map(|(result, _)| result)) {
            // These updates count as sent until they have ended.
            Verdict::Committed => return Input::Committed,
            Verdict::Failed(failure) => {
                self.ending = Some(Ending::Failed(failure));
                return Input::Failed;
            }
            Verdict::Conflict => Input::Conflict,
            Verdict::Yielded => Input::Yielded,
            Verdict::Shorten(updates) => Input::Shorten(updates as u64),
            Verdict::Rejected(failure) => {
                let is_too_large = is_too_large(&failure);
                self.ending = Some(rejection(failure, sent_result));
                Input::Rejected { is_too_large }
            }
        };

        self.line.queue.get().sent_through = 0;
        if matches!(input, Input::Conflict | Input::Yielded) {
            locked(&self.shared.updates.warnings).conflicts += 1;
        }
        input
    }

    fn end(&mut self, mut through: u64, ending: line::Ending) {
        let ending = match ending {
            line::Ending::Read => {
                self.reading.as_ref().map(|(_, outcome)| Ending::Confirmed(outcome.clone()))
            }
            line::Ending::Committed | line::Ending::Failed => self.ending.take(),
            line::Ending::Stalled(cause) => {
                through = self.line.queue.get().last_with_first_timeout(through);
                Some(Ending::Failed(Failure::NotExecuted(NotExecuted::UpdateStalled(cause))))
            }
        };
        if !self.line.queue.get().awaited.is_empty() {
            self.shared.updates.order.has_progress.store(true, Relaxed);
        }
        self.line.end(through, &ending.expect("the call has ended"));
    }

    fn first_subject(&mut self) -> Arc<Subject> {
        if let Some(first) = self.line.queue.get().updates.values().next() {
            self.subject = Arc::clone(&first.subject);
        }
        Arc::clone(&self.subject)
    }
}

/// Repeats a call while the rate of a limited client does not permit it.
async fn send<R>(
    shared: Arc<Shared>,
    mut call: Call<R>,
    is_result: bool,
) -> Result<(R, Outcome), Failure> {
    let mut pauses = 0;
    loop {
        // A commit contains its value twice, so only a client pays for a copy.
        let copy = shared.holdings.process.get().is_client.then(|| call.clone());
        let result = send_once(&shared, call, is_result).await;
        match (copy, &result) {
            (Some(copy), Err(TOO_FAST)) => call = copy,
            _ => return result,
        }

        shared.sleep(delay(pauses)).await;
        pauses = pauses.saturating_add(1);
    }
}

async fn send_once<R>(
    shared: &Shared,
    call: Call<R>,
    is_result: bool,
) -> Result<(R, Outcome), Failure> {
    let (request, ticket) = call.into_parts()?;
    let origin = Origin { is_result, is_of_update: true, ..Origin::default() };
    let reply = shared.request_with(request, Retry, origin).await?;

    let outcome = reply.outcome().clone();
    Ok((ticket.redeem(reply)?, outcome))
}

fn is_too_large(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::Encode(EncodeError::TooManySteps)
            | Failure::NotExecuted(NotExecuted::TooLarge { .. } | NotExecuted::TooManyItems { .. })
    )
}

fn rejection(failure: Failure, sent_result: Option<SentResult>) -> Ending {
    match (&failure, sent_result) {
        (Failure::Refused(Refusal::ResultsFull { .. }), Some(result)) => {
            Ending::NoRoom(failure, result)
        }
        _ => Ending::Failed(failure),
    }
}

fn millis(time: Duration) -> u64 {
    time.as_millis() as u64
}

/// After this time, the caller that was woken may be blocked, or no longer be polled. So all others are woken, too.
const CALLER_TIME: Duration = Duration::from_millis(10);
const TOO_FAST: Failure = Failure::NotExecuted(NotExecuted::Denied(Denial::TooFast));
