//! Delays the reply to `subscribe` until the other members have applied the subscription.
//!
//! A publisher looks up the subscribers in its own state, so that `publish` needs no round trip. Suppose that the subscriber
//! replied as soon as it had applied its command. Its program could then ask a program on another member for an event. That
//! member may apply the command a moment later, and would not send the event.
//!
//! So the subscriber asks each member to report its progress up to the index of the subscription. One question covers all
//! earlier subscriptions. A member is *silent* if it does not answer for an election timeout, or makes no progress for a request
//! timeout, which outlasts an election. No reply waits for it. It is still asked in each heartbeat interval, so that it counts again
//! as soon as it responds.

use alloc::vec::Vec;

use super::pending::RequestKey;
use crate::commands::ALL_SHAPES_FROM_VERSION;
use crate::config::Config;
use crate::raft::Raft;
use crate::types::{Identity, Index, Peer, SortedMap, SortedSet};
use crate::wire::EventMessage;

#[derive(Debug)]
pub(super) struct Subscribing {
    retry: u64,
    silence: u64,
    patience: u64,
    /// The requests that wait, by the index of their subscription.
    waiting: SortedSet<(Index, RequestKey)>,
    /// The highest index for which this node has asked.
    asked: Index,
    /// The members that have not reported that index.
    behind: SortedMap<Peer, Behind>,
    /// What other members have asked of this node.
    questions: SortedMap<Peer, Question>,
    /// Whether any of the three tables may have an entry.
    pub(super) is_active: bool,
}

#[derive(Debug)]
struct Behind {
    applied: Index,
    /// When it has last made progress, or else began to owe it.
    progress_at: u64,
    ask_at: u64,
    /// `None` once it is silent.
    silent_at: Option<u64>,
}

#[derive(Debug)]
struct Question {
    from: Identity,
    index: Index,
    /// What this node had applied when it last reported, if it has since the question arrived.
    reported: Option<Index>,
}

impl Subscribing {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            retry: config.heartbeat_interval.get(),
            silence: config.election_timeout.get(),
            patience: config.request_timeout.get(),
            waiting: SortedSet::new(),
            asked: Index::ZERO,
            behind: SortedMap::new(),
            questions: SortedMap::new(),
            is_active: false,
        }
    }

    #[cold]
    pub(super) fn next_timer(&self) -> u64 {
        let timers = self.behind.values().map(|it| it.ask_at.min(it.silent_at.unwrap_or(u64::MAX)));
        timers.min().unwrap_or(u64::MAX)
    }

    /// Whether a member that owes a report has left since the last [`advance`](Self::advance).
    #[cold]
    pub(super) fn awaits_former_member(&self, raft: &Raft) -> bool {
        self.behind.keys().any(|peer| !is_fellow_member(*peer, raft))
    }

    /// A member that has just started has not got the question, and will soon publish.
    pub(super) fn on_peer_started(&mut self, peer: Peer, now: u64) {
        if let Some(member) = self.behind.get_mut(&peer) {
            member.progress_at = now;
            member.ask_at = now;
            member.silent_at = Some(now.saturating_add(self.silence));
        }
    }

    pub(super) fn add(&mut self, index: Index, key: RequestKey) {
        self.waiting.insert((index, key));
        self.is_active = true;
    }

    /// Sends what is due. Removes and returns the requests that wait for no member.
    pub(super) fn advance(&mut self, applied: Index, raft: &mut Raft, now: u64) -> Vec<RequestKey> {
        self.ask_for_latest(raft, now);
        self.send_questions(raft, now);
        self.send_reports(applied, raft);
        self.is_active = !self.behind.is_empty() || !self.questions.is_empty();

        let applied_by_all = self.applied_by_all();
        let mut complete = Vec::new();
        while let Some(&(index, key)) = self.waiting.first()
            && index <= applied_by_all
        {
            self.waiting.pop_first();
            complete.push(key);
        }
        complete
    }

    /// Lets all members owe a report for the latest subscription.
    fn ask_for_latest(&mut self, raft: &Raft, now: u64) {
        let Some(&(latest, _)) = self.waiting.last().filter(|(index, _)| *index > self.asked)
        else {
            return;
        };
        let applied = core::mem::replace(&mut self.asked, latest);

        // A server of release 0.1.6 could not decode the question.
        if raft.version() < ALL_SHAPES_FROM_VERSION {
            return;
        }
        for peer in raft.configuration().peers().filter(|peer| *peer != raft.identity().peer) {
            let silent_at = Some(now.saturating_add(self.silence));
            let member = self.behind.entry(peer).or_insert_with(|| Behind {
                applied,
                progress_at: now,
                ask_at: now,
                silent_at,
            });
            if member.silent_at.is_some() {
                member.ask_at = now;
            }
        }
    }

    fn send_questions(&mut self, raft: &mut Raft, now: u64) {
        self.behind.retain(|peer, _| is_fellow_member(*peer, raft));
        for (&peer, member) in self.behind.iter_mut() {
            member.silent_at.take_if(|at| *at <= now);
            if member.ask_at <= now {
                member.ask_at = now.saturating_add(self.retry);
                raft.send_event_message(peer, EventMessage::AwaitApplied { index: self.asked });
            }
        }
    }

    fn send_reports(&mut self, applied: Index, raft: &mut Raft) {
        self.questions.retain(|_, question| {
            if question.reported.replace(applied) != Some(applied) {
                raft.reply_event_message(question.from, EventMessage::Applied { index: applied });
            }
            applied < question.index
        });
    }

    /// Returns the index that all members have applied, except for the silent ones.
    fn applied_by_all(&self) -> Index {
        let responding = self.behind.values().filter(|member| member.silent_at.is_some());
        responding.map(|member| member.applied).min().unwrap_or(Index::MAX)
    }

    pub(super) fn on_question(&mut self, from: Identity, index: Index, raft: &Raft) {
        // This bounds the table. A new member repeats its question.
        let questions = &mut self.questions;
        questions.retain(|peer, _| raft.configuration().contains(*peer));

        // A late copy of an earlier question must not replace this one.
        let earlier = questions.get(&from.peer).map_or(Index::ZERO, |question| question.index);
        questions.insert(from.peer, Question { from, index: index.max(earlier), reported: None });
        self.is_active = true;
    }

    pub(super) fn on_report(&mut self, peer: Peer, index: Index, now: u64) {
        let Subscribing { behind, asked, silence, patience, .. } = self;
        if index >= *asked {
            behind.remove(&peer);
        } else if let Some(member) = behind.get_mut(&peer) {
            if index > member.applied {
                member.applied = index;
                member.progress_at = now;
            }
            let silent_at =
                now.saturating_add(*silence).min(member.progress_at.saturating_add(*patience));
            member.silent_at = Some(silent_at).filter(|at| *at > now);
        }
    }
}

fn is_fellow_member(peer: Peer, raft: &Raft) -> bool {
    raft.is_member() && raft.configuration().contains(peer)
}
