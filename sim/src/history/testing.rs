//! Histories for tests, as short scripts.

use super::{Call, CallId, CallOutcome, History};
use crate::collections::Kind;
use crate::collections::testing::{parse, result};
use crate::setup::{Moment, SimTime};

/// Returns the history of a [script](Script::play).
pub(crate) fn history(events: &str) -> History {
    Script::new().play(events).clone()
}

/// Records a history. Each event is one microsecond later than the previous one.
pub(crate) struct Script {
    pub(crate) history: History,
    kind: Kind,
    name: String,
    /// The log position of the last write that did not state one.
    index: u64,
}

impl Script {
    /// Begins with a map.
    pub(crate) fn new() -> Self {
        Self { history: History::new(), kind: Kind::Map, name: "m".to_owned(), index: 0 }
    }

    /// Adds events, separated by `;`. [`collections::testing`](crate::collections::testing) describes
    /// how operations and results are written.
    ///
    /// | event | meaning |
    /// |---|---|
    /// | `2 set a 1` | Client 2 starts a call. |
    /// | `2 -> none @5` | It completes at log position 5. By default, a write has the next one. |
    /// | `2 -> unknown` | It has no result. The others are `refused` and `not executed`. |
    /// | `2 set a 1 -> none` | It starts and completes. |
    /// | `queue`, `map other` | The next calls use this collection. |
    pub(crate) fn play(&mut self, events: &str) -> &History {
        for event in events.split(';').map(str::trim) {
            let (first, rest) = event.split_once(' ').unwrap_or((event, ""));
            if let Ok(kind) = first.parse::<Kind>() {
                let name = if rest.is_empty() { kind.test_name() } else { rest };
                (self.kind, self.name) = (kind, name.to_owned());
                continue;
            }
            let (client, mut parts) = (first.parse().expect(event), rest.split("->"));
            if let Some(operation) = parts.next().filter(|it| !it.is_empty()) {
                self.begin(client, operation.strip_suffix(' ').unwrap_or(operation));
            }
            let Some(outcome) = parts.next() else { continue };
            let (result, index) = outcome.split_once('@').unwrap_or((outcome, ""));
            match (result.trim(), index.parse().ok()) {
                ("unknown", _) => self.end(client, CallOutcome::Unknown),
                ("not executed", _) => self.end(client, CallOutcome::NotExecuted),
                ("refused", index) => self.end(client, CallOutcome::Refused { index }),
                (result, Some(index)) => self.answer(client, index, result),
                (result, None) => {
                    self.index += u64::from(!self.last_call(client).operation.is_read());
                    self.answer(client, self.index, result);
                }
            }
        }
        &self.history
    }

    pub(crate) fn begin(&mut self, client: u64, operation: &str) {
        let earlier = self.history.calls().iter().filter(|call| call.id.client == client).count();
        let call = CallId { client, number: 1 + earlier as u64 };
        self.history.invoke(call, self.moment(), &self.name, parse(self.kind, operation));
    }

    pub(crate) fn end(&mut self, client: u64, outcome: CallOutcome) {
        self.history.complete(self.last_call(client).id, self.moment(), outcome);
    }

    /// Completes the client's call at a log position.
    pub(crate) fn answer(&mut self, client: u64, index: u64, text: &str) {
        let result = result(self.last_call(client).operation, text);
        self.end(client, CallOutcome::Done { index: Some(index), result });
    }

    fn last_call(&self, client: u64) -> Call<'_> {
        let call = self.history.calls().into_iter().rfind(|call| call.id.client == client);
        call.expect("the client has started a call")
    }

    fn moment(&self) -> Moment {
        let step = 1 + self.history.events().len() as u64;
        Moment { at: SimTime::from_micros(step), step }
    }
}
