//! The events of a history.

use std::fmt;

use hamok::internal::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

use super::call::{Call, CallId, CallOutcome};
use crate::collections::Operation;
use crate::setup::{Moment, SimTime};

/// The calls that clients made and their outcomes, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    events: Vec<HistoryEvent>,
    /// The started calls, with the position of their start in `events`.
    started: SortedMap<CallId, usize>,
    completed: SortedSet<CallId>,
}

/// One event of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum HistoryEvent {
    /// A client starts a call.
    Invoke {
        /// The call.
        call: CallId,
        /// The simulated time.
        at: SimTime,
        /// The name of the collection.
        name: String,
        /// The operation.
        operation: Operation,
    },
    /// A call ends.
    Complete {
        /// The call.
        call: CallId,
        /// The simulated time.
        at: SimTime,
        /// The outcome.
        outcome: CallOutcome,
    },
}

/// The reason why an event is invalid at its position in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvalidEvent {
    /// The call was started before.
    AlreadyStarted(CallId),
    /// The call was not started, or has completed.
    NotRunning(CallId),
    /// The previous event is later.
    TimeDecreases(SimTime),
    /// The operation does not return results of this type.
    WrongResultType(CallId),
}

impl History {
    /// Returns an empty history.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Records the start of a call.
    ///
    /// # Panics
    /// If the event is invalid at this point: see [`InvalidEvent`].
    pub fn invoke(&mut self, call: CallId, moment: Moment, name: &str, operation: Operation) {
        self.note(HistoryEvent::Invoke { call, at: moment.at, name: name.to_owned(), operation });
    }

    /// Records the outcome of a call, after its last attempt.
    ///
    /// # Panics
    /// If the event is invalid at this point: see [`InvalidEvent`].
    pub fn complete(&mut self, call: CallId, moment: Moment, outcome: CallOutcome) {
        self.note(HistoryEvent::Complete { call, at: moment.at, outcome });
    }

    /// Returns all events, in order.
    #[must_use]
    pub fn events(&self) -> &[HistoryEvent] {
        &self.events
    }

    /// Returns the calls, in the order of their start.
    #[must_use]
    pub fn calls(&self) -> Vec<Call<'_>> {
        let mut calls: Vec<Call<'_>> = Vec::with_capacity(self.started.len());
        let mut place = SortedMap::new();
        for (position, event) in self.events.iter().enumerate() {
            match event {
                HistoryEvent::Invoke { call, at, name, operation } => {
                    place.insert(call, calls.len());
                    calls.push(Call {
                        id: *call,
                        name,
                        operation,
                        invoked: position,
                        invoked_at: *at,
                        completed: usize::MAX,
                        outcome: &CallOutcome::Unknown,
                    });
                }
                HistoryEvent::Complete { call, outcome, .. } => {
                    let call = &mut calls[place[call]];
                    call.completed = position;
                    call.outcome = outcome;
                }
            }
        }
        calls
    }

    fn note(&mut self, event: HistoryEvent) {
        if let Err(reason) = self.push(event) {
            panic!("invalid event in a history: {reason}");
        }
    }

    pub(crate) fn push(&mut self, event: HistoryEvent) -> Result<(), InvalidEvent> {
        let latest = self.events.last().map_or(SimTime::ZERO, HistoryEvent::at);
        if event.at() < latest {
            return Err(InvalidEvent::TimeDecreases(event.at()));
        }
        match &event {
            HistoryEvent::Invoke { call, .. } => {
                if self.started.contains_key(call) {
                    return Err(InvalidEvent::AlreadyStarted(*call));
                }
                self.started.insert(*call, self.events.len());
            }
            HistoryEvent::Complete { call, outcome, .. } => {
                let started = self.started.get(call).ok_or(InvalidEvent::NotRunning(*call))?;
                if let (HistoryEvent::Invoke { operation, .. }, CallOutcome::Done { result, .. }) =
                    (&self.events[*started], outcome)
                    && !operation.returns(result)
                {
                    return Err(InvalidEvent::WrongResultType(*call));
                }
                if !self.completed.insert(*call) {
                    return Err(InvalidEvent::NotRunning(*call));
                }
            }
        }
        self.events.push(event);
        Ok(())
    }
}

impl HistoryEvent {
    /// Returns the time of the event.
    #[must_use]
    pub const fn at(&self) -> SimTime {
        match self {
            Self::Invoke { at, .. } | Self::Complete { at, .. } => *at,
        }
    }
}

impl fmt::Display for InvalidEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlreadyStarted(call) => write!(f, "{call} was started before"),
            Self::NotRunning(call) => write!(f, "{call} was not started, or has completed"),
            Self::TimeDecreases(at) => write!(f, "{at} is earlier than the previous event"),
            Self::WrongResultType(call) => write!(f, "{call} does not return such a result"),
        }
    }
}
