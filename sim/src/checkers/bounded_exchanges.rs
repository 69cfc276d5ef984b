//! Checks that nodes do not exchange messages without end while no time passes.

use super::rule::Rule;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Checks the number of messages that caused each other since a node last made progress.
#[derive(Debug, Default)]
pub(super) struct BoundedExchanges;

impl Rule for BoundedExchanges {
    const INVARIANT: Invariant =
        Invariant::new("TX", "nodes do not exchange messages without end while no time passes");
    const SUBJECTS: &[Subject] = &[Subject::MESSAGE];

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        if step.exchanged <= MOST_MESSAGES {
            return Ok(());
        }
        let Some(envelope) = step.received().last() else { return Ok(()) };
        Err(format!(
            "{} messages caused each other without a tick, a request or progress, last {envelope}",
            step.exchanged
        ))
    }
}

/// The longest exchange of correct nodes: they search the last entry that their logs share, with one
/// message per term.
const MOST_MESSAGES: u64 = 40;

#[cfg(test)]
mod tests {
    use hamok::embedding::Input;

    use super::*;
    use crate::checkers::testing::{Recording, assert_reports};

    #[test]
    fn an_endless_exchange_is_reported() {
        let recording = Recording::correct().with_change(|step| {
            step.exchanged = MOST_MESSAGES + 1;
            matches!(step.inputs[..], [Input::Receive(_)])
        });
        assert_reports::<BoundedExchanges>(&recording, "messages caused each other");
    }
}
