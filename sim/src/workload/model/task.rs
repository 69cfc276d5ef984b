//! The task beside one node. It makes one call at a time in its session, and compares the reply with the model.

use hamok::embedding::{Outcome, Reply, Request, Sequence, SessionId, open_session, submit};
use hamok::operating::Index;
use hamok::{Lease, NodeId, NotExecuted, Refusal, Unknown};

use super::draw::Decode;
use super::follower::{Follower, SentCall};
use super::mistake::{Mistake, PREDICTED, invariant_of};
use crate::setup::{SimTime, Stream, parts_of, request_of};
use crate::workload::context::Context;
use crate::workload::rounds::Rounds;

pub(crate) const ROUNDS: Rounds = Rounds::new(Stream::Model);

#[derive(Default)]
pub(super) struct Task {
    pub(super) rounds: u64,
    /// With the next sequence number. Both outlast a restart of the node.
    session: Option<(SessionId, Sequence)>,
    pub(super) pending: Option<Pending>,
    /// The start of the node that has got the pending call.
    start: u64,
    /// The token of the request without a reply, and when to stop waiting.
    awaited: Option<(u64, SimTime)>,
    attempts: u64,
    /// The last number was refused, and will be used again.
    pub(super) was_refused: bool,
}

pub(super) enum Pending {
    Session,
    /// A call outside the window of the session.
    Misnumbered,
    Read {
        call: SentCall,
        decode: Decode<Reply>,
        renews: Option<Lease>,
    },
    /// `result` decodes the first reply, and then contains its outcome.
    Command {
        id: (SessionId, Sequence),
        request: Box<Request>,
        result: Result<Outcome, Decode<Reply>>,
    },
}

impl Task {
    /// Continues with the pending call or the session. Returns whether the task can begin another call.
    pub(super) fn proceed(
        &mut self,
        context: &mut Context<'_>,
        id: NodeId,
        may_send: bool,
    ) -> bool {
        let start = context.starts(id);
        let is_lost = self.awaited.is_some_and(|(_, until)| until < context.now());
        if std::mem::replace(&mut self.start, start) != start || is_lost {
            (self.pending, self.awaited) = (None, None);
        }
        if self.awaited.is_some() || !may_send {
            return false;
        }
        let is_misnumbered = context.rng(Stream::Model, id.get(), !self.rounds).chance(15_000);
        match (self.pending.take(), self.session) {
            (Some(Pending::Command { id: call, request, result }), _) if self.attempts < 3 => {
                let again = (*request).clone();
                self.send(context, id, again, Pending::Command { id: call, request, result });
            }
            (_, None) => self.send(context, id, request_of(open_session()), Pending::Session),
            (_, Some((session, next))) if is_misnumbered => {
                let request = request_of(submit(Vec::new()).in_session(session, next, next.next()));
                self.send(context, id, request, Pending::Misnumbered);
            }
            _ => return true,
        }
        false
    }

    pub(super) fn begin(
        &mut self,
        (context, follower): (&mut Context<'_>, &mut Follower),
        id: NodeId,
        (request, decode): (Request, Decode<Reply>),
        (mut call, renews): (SentCall, Option<Lease>),
    ) {
        self.attempts = 0;
        let Some((session, sequence)) = self.session.filter(|_| request.demand().is_command) else {
            call.answers.push((follower.state.now.index, follower.state.execute(&call.effect)));
            return self.send(context, id, request, Pending::Read { call, decode, renews });
        };
        self.session = Some((session, sequence.next()));
        call.uses.push(("Call", "in_session"));
        follower.calls.insert((session, sequence), call);
        let below = Sequence::new(sequence.get().saturating_sub(self.rounds % 3).max(1));
        let request = Box::new(request.in_session(session, sequence, below));
        let (first, result) = ((*request).clone(), Err(decode));
        self.send(
            context,
            id,
            first,
            Pending::Command { id: (session, sequence), request, result },
        );
    }

    fn send(&mut self, context: &mut Context<'_>, id: NodeId, request: Request, pending: Pending) {
        let patience = 2 * context.plan().knobs.request_timeout * context.plan().tick;
        self.awaited = Some((self.rounds, context.now().plus(patience)));
        self.pending = Some(pending);
        self.attempts += 1;
        context.request_here(ROUNDS.client_of(id), self.rounds, id, request);
    }

    pub(super) fn on_reply(
        &mut self,
        (context, follower): (&mut Context<'_>, &mut Follower),
        token: u64,
        reply: Reply,
    ) -> Result<(), Mistake> {
        let awaited = self.awaited.take_if(|(awaited, _)| *awaited == token);
        let Some(pending) = awaited.and_then(|_| self.pending.take()) else { return Ok(()) };
        // The model lacks entries that only a stopped node has applied.
        let index = index_of(&reply).filter(|index| *index <= follower.state.now.index);
        match (pending, index) {
            (Pending::Session, _) => {
                let session = parts_of(open_session()).1.redeem(reply).ok();
                self.session = session.map(|session| (session, Sequence::new(1)));
                context.used(&[("hamok", "open_session")], PREDICTED);
            }
            (Pending::Misnumbered, Some(_)) => {
                let Outcome::Refused { reason: Refusal::OutsideWindow { .. }, .. } =
                    reply.outcome()
                else {
                    return Err(format!("a call outside the window: {reply}").into());
                };
                self.was_refused = true;
            }
            (Pending::Read { call, decode, renews }, Some(index)) => {
                let at = call.answers.iter().rposition(|(since, _)| *since <= index);
                let found = compare(&call, at, decode, &reply)?;
                context.used(&call.uses, PREDICTED);
                if let Some(lease) = renews.filter(|_| found == "true") {
                    follower.timing.on_lease(context, lease, Some(call.sent))?;
                }
            }
            (Pending::Command { id, request, result: Err(decode) }, Some(index)) => {
                let call = &follower.calls[&id];
                compare(call, call.answers.iter().position(|it| it.0 == index), decode, &reply)?;
                // As if the reply were lost.
                let result = Ok(reply.outcome().clone());
                self.pending =
                    token.is_multiple_of(8).then(|| Pending::Command { id, request, result });
            }
            (Pending::Command { result: Ok(first), .. }, Some(_)) if first != *reply.outcome() => {
                return Err(format!("a repeated call: {reply}, and not {first}").into());
            }
            (pending @ Pending::Command { id, .. }, None) => {
                self.pending = self.on_failure(follower, id, &reply)?.then_some(pending);
            }
            (Pending::Misnumbered | Pending::Read { .. } | Pending::Command { .. }, _) => {}
        }
        Ok(())
    }

    /// Checks a reply without a result. Returns whether to repeat the call.
    fn on_failure(
        &mut self,
        follower: &mut Follower,
        id: (SessionId, Sequence),
        reply: &Reply,
    ) -> Result<bool, String> {
        let call = follower.calls.get_mut(&id).expect("it was sent");
        if let Outcome::NotExecuted(reason) = reply.outcome() {
            call.is_excluded = self.attempts == 1;
            let is_too_old = matches!(reason, NotExecuted::GroupTooOld { .. });
            if call.is_excluded && !call.answers.is_empty() || is_too_old {
                return Err(format!("a wrong reply: {reply}, to {:?}", call.methods()));
            }
        } else if *reply.outcome() == Outcome::Unknown(Unknown::SessionExpired) {
            self.session = None;
        }
        Ok(*reply.outcome() == Outcome::Unknown(Unknown::TimedOut))
    }
}

fn index_of(reply: &Reply) -> Option<Index> {
    let (Outcome::Done { index, .. } | Outcome::Refused { index, .. }) = reply.outcome() else {
        return None;
    };
    Some(*index)
}

/// Compares a reply with the answer of the model at this position. Returns the result as text.
fn compare(
    call: &SentCall,
    position: Option<usize>,
    decode: Decode<Reply>,
    reply: &Reply,
) -> Result<String, Mistake> {
    let found = decode(reply);
    let expected = position.map(|at| call.answers[at].1.clone().map_err(hamok::Failure::Refused));
    if expected.as_ref() == Some(&found) {
        return Ok(found.unwrap_or_default());
    }
    let text =
        format!("the result: {found:?} instead of {expected:?}; {:?}: {reply}", call.methods());
    Err(Mistake(invariant_of(&call.uses), text))
}
