//! Checks that nodes accept all inputs of the simulator, which are valid. Only confirmations of writes
//! that a node issued before it restarted are ignored.

use hamok::NodeId;
use hamok::embedding::Input;
use hamok::events::{Diagnostic, DropReason, Event};
use hamok::internal::SortedSet;

use super::rule::Rule;
use super::steps::events;
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Looks for events that report an input which no correct member, disk or client produces.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct UnexpectedErrors {
    /// The nodes that have run with a later schema version. If that is undone while their last reply is on its
    /// way, the group may still change to it, and they halt.
    upgraded: SortedSet<NodeId>,
}

impl Rule for UnexpectedErrors {
    const INVARIANT: Invariant = Invariant::NO_PANIC;
    const SUBJECTS: &[Subject] = &[Subject::UNUSUAL];

    fn on_start(&mut self, cluster: &Cluster<'_>, id: NodeId) -> Result<(), String> {
        self.upgraded.extend((cluster.node(id).config.schema_version > 0).then_some(id));
        Ok(())
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        let is_ignored =
            |event: &Event| matches!(event, Event::Diagnostic(Diagnostic::ConfirmationIgnored));
        let is_outdated = step
            .inputs
            .iter()
            .any(|input| matches!(input, Input::Persisted(write) if write.life() != step.life));
        let is_undone = |event: &Event| {
            matches!(event, Event::VersionUnsupported { .. })
                && self.upgraded.contains(&step.node)
                && cluster.node(step.node).config.schema_version == 0
        };
        let mut errors = events(step).filter(|event| is_impossible(event) && !is_undone(event));
        match errors.find(|event| !(is_outdated && is_ignored(event))) {
            Some(event) => Err(event.to_string()),
            None if is_outdated && !events(step).any(is_ignored) => {
                Err("the confirmation of a write before the restart was accepted".to_owned())
            }
            None => Ok(()),
        }
    }
}

fn is_impossible(event: &Event) -> bool {
    matches!(
        event,
        Event::Diagnostic(Diagnostic::EnvelopeDropped {
            reason: DropReason::ProtocolViolation(_),
            ..
        }) | Event::CommandUnreadable { .. }
            | Event::VersionUnsupported { .. }
            | Event::Diagnostic(Diagnostic::RequestIdInUse { .. })
            | Event::Diagnostic(Diagnostic::ConfirmationIgnored)
    )
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::embedding::Output;
    use hamok::events::ProtocolViolation;

    use super::*;
    use crate::checkers::testing::{RecordedEvent, RecordedStep, Recording, assert_reports};
    use crate::observation::Violation;

    /// Returns a correct recording whose first step has another event.
    fn with_event(event: impl FnOnce(&RecordedStep) -> Event) -> Recording {
        let mut recording = Recording::correct();
        let step = recording.find_step(|_| true);
        step.outputs.push(Output::Event(event(step)));
        recording
    }

    #[test]
    fn an_error_about_a_valid_input_is_reported() {
        let reason = DropReason::ProtocolViolation(ProtocolViolation::SecondLeader);
        let dropped = with_event(|it| {
            Event::Diagnostic(Diagnostic::EnvelopeDropped { from: it.after.identity, reason })
        });
        assert_reports::<UnexpectedErrors>(&dropped, "second leader in this term");
        let ignored = with_event(|_| Event::Diagnostic(Diagnostic::ConfirmationIgnored));
        assert_reports::<UnexpectedErrors>(&ignored, "confirmation of an unknown write ignored");
    }

    #[test]
    fn confirmations_of_earlier_runs_must_be_ignored() {
        let outdated = |is_ignored: bool| {
            let mut recording = Recording::correct();
            let first = |step: &RecordedStep| {
                let [Input::Persisted(write)] = step.inputs[..] else { return None };
                Some(write)
            };
            let earlier = recording.steps().find_map(first).expect("a write was confirmed");
            let step = recording
                .find_step(|it| first(it).is_some() && it.after.identity.life != earlier.life());
            step.inputs = vec![Input::Persisted(earlier)];
            step.outputs = Vec::from_iter(
                is_ignored
                    .then_some(Output::Event(Event::Diagnostic(Diagnostic::ConfirmationIgnored))),
            );
            recording
        };
        assert_eq!(outdated(true).replay(&mut UnexpectedErrors::default()), Ok(()));
        assert_reports::<UnexpectedErrors>(&outdated(false), "before the restart was accepted");
    }

    #[test]
    fn a_node_may_halt_if_its_upgrade_is_undone_at_the_last_moment() {
        let (index, version) =
            (hamok::operating::Index::new(9), hamok::operating::GroupVersion::Schema(1));
        let mut recording = with_event(|_| Event::VersionUnsupported { index, version });
        assert_reports::<UnexpectedErrors>(&recording, "schema");
        let RecordedEvent::Start(id, nodes) = &mut recording.events[0] else {
            panic!("a node starts")
        };
        nodes.get_mut(id).expect("it exists").config.schema_version = 1;
        assert_eq!(recording.replay(&mut UnexpectedErrors::default()), Ok(()));
    }

    #[test]
    fn a_panic_is_reported_with_its_message() {
        let text = Violation::panic(NodeId::new(2), "index out of bounds").to_string();
        assert!(text.ends_with("on n2: panic: index out of bounds"), "{text}");
    }
}
