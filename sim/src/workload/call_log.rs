//! Compares calls with a sequential model, in the order of the log.
//!
//! Locks and jobs also change when time passes and when processes end. So their results do not
//! follow from the calls alone, and a [search](crate::linearizability::search) cannot judge them.
//! But nodes report these changes as events. The model takes them from there, and checks the rest:
//!
//! - A call is later in the log than all calls that completed before it began.
//! - Its answer follows from the earlier entries.
//! - A change that only a call can make belongs to the call at its log index, or else to one with
//!   an unknown outcome. Each call is executed at most once.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use hamok::{Failure, Outcome, Reply};

use super::instant::Instant;

/// The sequential model of a collection.
pub(super) trait Model {
    type Operation: Debug;
    type Answer: Debug;
    type Event: Clone + Debug + PartialEq;

    /// Applies a log entry.
    ///
    /// # Errors
    /// What contradicts the earlier entries.
    fn apply(&mut self, entry: &mut LogEntry<'_, '_, Self>) -> Result<(), String>;
}

/// The calls on a collection, and the events of its changes.
#[derive(Debug)]
pub(super) struct CallLog<M: Model + ?Sized> {
    /// The calls that may have been executed and have no answer, by their number.
    unknown: BTreeMap<u64, Call<M::Operation>>,
    /// The answered calls, by log index.
    answered: BTreeMap<u64, (Call<M::Operation>, M::Answer)>,
    /// The events by log index, and when the first node reported them.
    events: BTreeMap<u64, (Instant, Vec<M::Event>)>,
    /// The number of calls.
    calls: u64,
    /// The highest log index of the answered calls.
    latest: u64,
    /// What contradicts real time, if anything.
    contradiction: Option<String>,
}

#[derive(Debug)]
pub(super) struct Call<O> {
    pub(super) operation: O,
    pub(super) sent: Instant,
    /// The highest log index of the calls that were answered before this one began.
    after: u64,
}

/// What is known about a log entry.
pub(super) struct LogEntry<'a, 'b, M: Model + ?Sized> {
    /// The call that it has executed, if that is known.
    pub(super) call: Option<&'a (Call<M::Operation>, M::Answer)>,
    pub(super) events: &'a [M::Event],
    /// When the first node reported the events.
    pub(super) reported: Option<Instant>,
    index: u64,
    /// The calls with unknown outcomes that have caused nothing yet.
    unknown: &'b mut Vec<&'a Call<M::Operation>>,
}

impl<M: Model> CallLog<M> {
    /// Adds a call, and returns its number.
    pub(super) fn begin(&mut self, operation: M::Operation, sent: Instant) -> u64 {
        self.calls += 1;
        self.unknown.insert(self.calls, Call { operation, sent, after: self.latest });
        self.calls
    }

    /// Adds the outcome of a call.
    pub(super) fn end(&mut self, number: u64, index: u64, answer: Result<M::Answer, Failure>) {
        if matches!(answer, Err(Failure::Unknown(_))) {
            return;
        }
        let call = self.unknown.remove(&number).expect("a call has one outcome");
        let Ok(answer) = answer else { return };
        self.latest = self.latest.max(index);
        if index <= call.after {
            let text = format!("{call:?} was executed at {index}, before earlier calls");
            self.contradiction.get_or_insert(text);
        }
        if let Some((other, _)) = self.answered.insert(index, (call, answer)) {
            let text = format!("{other:?} and another call were executed at {index}");
            self.contradiction.get_or_insert(text);
        }
    }

    /// Adds an event. All nodes report the same ones.
    pub(super) fn report(&mut self, index: u64, event: M::Event, now: Instant) {
        let (_, events) = self.events.entry(index).or_insert((now, Vec::new()));
        if !events.contains(&event) {
            events.push(event);
        }
    }

    /// Applies all entries up to an index to a model.
    ///
    /// # Errors
    /// The first contradiction.
    pub(super) fn replay(&self, mut model: M, last: u64) -> Result<M, String> {
        if let Some(text) = &self.contradiction {
            return Err(text.clone());
        }
        let mut unknown = self.unknown.values().collect();
        let indexes: BTreeSet<u64> =
            self.answered.keys().chain(self.events.keys()).copied().collect();
        for &index in indexes.range(..=last) {
            let (reported, events) =
                self.events.get(&index).map_or((None, &[][..]), |it| (Some(it.0), &it.1));
            let call = self.answered.get(&index);
            let mut entry = LogEntry { call, events, reported, index, unknown: &mut unknown };
            model.apply(&mut entry).map_err(|text| {
                format!("{text}, at {index}\n    call: {call:?}\n    events: {events:?}")
            })?;
        }
        Ok(model)
    }
}

impl<M: Model + ?Sized> LogEntry<'_, '_, M> {
    /// Finds the call that was executed here.
    ///
    /// # Errors
    /// If it can be no such call.
    pub(super) fn cause(&mut self, is_cause: impl Fn(&M::Operation) -> bool) -> Result<(), String> {
        match self.call {
            Some((call, _)) => ensure(is_cause(&call.operation), no_cause),
            None => self.unknown_cause(is_cause),
        }
    }

    /// Finds a call with an unknown outcome that was executed here or earlier.
    ///
    /// # Errors
    /// If there is no such call.
    pub(super) fn unknown_cause(
        &mut self,
        is_cause: impl Fn(&M::Operation) -> bool,
    ) -> Result<(), String> {
        let may_be = |call: &&Call<_>| call.after < self.index && is_cause(&call.operation);
        let position = self.unknown.iter().position(may_be).ok_or_else(no_cause)?;
        self.unknown.remove(position);
        Ok(())
    }

    /// Returns whether such a call may have been executed unnoticed.
    pub(super) fn may_follow(&self, is_such: impl Fn(&M::Operation) -> bool) -> bool {
        self.unknown.iter().any(|call| is_such(&call.operation))
    }
}

/// Returns the log index of an executed call, or 0.
pub(super) fn index_of(reply: &Reply) -> u64 {
    if let Outcome::Done { index, .. } = reply.outcome() { index.get() } else { 0 }
}

/// Returns an error unless something is right.
pub(super) fn ensure(is_right: bool, text: impl FnOnce() -> String) -> Result<(), String> {
    if is_right { Ok(()) } else { Err(text()) }
}

fn no_cause() -> String {
    "no call explains a change".to_owned()
}

impl<M: Model> Default for CallLog<M> {
    fn default() -> Self {
        Self {
            unknown: BTreeMap::new(),
            answered: BTreeMap::new(),
            events: BTreeMap::new(),
            calls: 0,
            latest: 0,
            contradiction: None,
        }
    }
}
