//! What a server may ask of its adapter.

use hamok::internal::{SortedMap, SortedSet};
use hamok_server::{Connection, Input, Lookup, Output};

use crate::observation::Invariant;

pub(super) const CONTRACT: Invariant = Invariant::new(
    "OC",
    "a server only uses open connections, and closes everything when it stops",
);

/// What one process and its adapter have reported to each other.
#[derive(Debug, Default)]
pub(super) struct Contract {
    connections: SortedMap<Connection, State>,
    lookups: SortedSet<Lookup>,
    has_stopped: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Opening,
    Open,
    Ended,
}

impl Contract {
    /// Whether the process may send on any connection. Its system may have accepted further ones.
    pub(super) fn can_send(&self) -> bool {
        self.connections.values().any(|state| *state == State::Open)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others change no connection")]
    pub(super) fn on_inputs(&mut self, inputs: &[Input]) {
        for input in inputs {
            match input {
                Input::Accepted(connection, _) => {
                    self.connections.insert(*connection, State::Opening)
                }
                Input::Opened(connection, _) => self.connections.insert(*connection, State::Open),
                Input::Closed(connection, _) => self.connections.insert(*connection, State::Ended),
                _ => continue,
            };
        }
    }

    /// Returns what the process does wrong.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are always permitted")]
    pub(super) fn on_output(&mut self, output: &Output) -> Result<(), String> {
        if self.has_stopped {
            return Err(format!("emits {output:?} after it has stopped"));
        }

        let is_permitted = match output {
            Output::Resolve(lookup, _) => {
                let is_new = self.lookups.insert(*lookup);
                is_new && Lookup::new(lookup.get()) == *lookup
            }
            Output::Connect { connection, .. } => {
                let before = self.connections.insert(*connection, State::Opening);
                let number = connection.get();
                before.is_none()
                    && number.is_multiple_of(2)
                    && Connection::new(number) == *connection
            }
            Output::Send(connection, bytes) => {
                self.connections.get(connection) == Some(&State::Open) && !bytes.is_empty()
            }
            Output::Close(connection) | Output::Operator(connection, _) => {
                let before = self.connections.insert(*connection, State::Ended);
                matches!(before, Some(State::Opening | State::Open))
            }
            Output::Stopped(_) => {
                self.has_stopped = true;
                self.connections.values().all(|state| *state == State::Ended)
            }
            _ => true,
        };
        if is_permitted {
            return Ok(());
        }

        let open = self.connections.iter().filter(|(_, state)| **state != State::Ended);
        Err(format!("emits {output:?}, and has the connections {:?}", Vec::from_iter(open)))
    }
}

#[cfg(test)]
mod tests {
    use hamok_server::{Access, Bytes};

    use super::*;

    #[test]
    fn outputs_for_closed_connections_and_a_stop_with_open_ones_are_rejected() {
        let open = Connection::accepted(1);
        let closed = Connection::accepted(2);
        let cases = [
            (Output::Send(open, Bytes::from_static(b"a")), true),
            (Output::Send(open, Bytes::new()), false),
            (Output::Send(closed, Bytes::from_static(b"a")), false),
            (Output::Close(open), true),
            (Output::Close(closed), false),
            (Output::Stopped(Ok(())), false),
        ];
        for (output, is_permitted) in cases {
            let mut contract = Contract::default();
            contract.on_inputs(&[open, closed].map(|id| Input::Opened(id, Access::Member)));
            assert_eq!(contract.on_output(&Output::Close(closed)), Ok(()));
            assert_eq!(contract.on_output(&output).is_ok(), is_permitted, "{output:?}");
        }
    }
}
