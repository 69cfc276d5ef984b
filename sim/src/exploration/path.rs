//! Describes the way to a state.

use hamok::embedding::{Envelope, Output};
use hamok::events::Diagnostic;
use serde::Serialize;

use super::model::Model;
use super::state::{Action, Event, InTransit, State, id_of};

/// One event on the way to a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PathStep {
    /// The event, such as the arrival of messages.
    pub event: String,
    /// How it changed the roles and the logs of nodes.
    pub effects: Vec<String>,
}

/// Describes these actions, which happen one after the other. The last one may violate an invariant.
pub(super) fn describe(model: &mut Model, first: &State, actions: &[Action]) -> Vec<PathStep> {
    let (mut state, mut path) = (first.clone(), Vec::new());
    for &action in actions {
        let event = describe_action(model, &state, action);
        if let Ok(Some(after)) = model.after(&state, action) {
            state = after;
        }
        let steps = model.last_steps.iter().map(|&step| &model.nodes.steps[step]);
        let effects = steps.flat_map(|step| {
            let node = step.after.identity.peer.id;
            step.outputs.iter().filter_map(shown).map(move |event| format!("{node} {event}"))
        });
        path.push(PathStep { event, effects: effects.collect() });
    }
    path
}

fn describe_action(model: &Model, state: &State, Action { event, slows_disk }: Action) -> String {
    let messages = |packet: &InTransit| {
        let packet = &model.nodes.packets[packet.packet];
        packet.iter().map(Envelope::to_string).collect::<Vec<String>>().join(", ")
    };
    let in_transit = |position: u8| messages(&state.network[usize::from(position)]);
    let text = match event {
        Event::Request { node } => format!("a client sends a write to {}", id_of(node)),
        Event::Deliver { position } => in_transit(position),
        Event::Repeat { position } => format!("{}; a copy is late", in_transit(position)),
        Event::DeliverCopy { position } => {
            format!("{} again", messages(&state.copies[usize::from(position)]))
        }
        Event::Lose { position } => format!("{} is lost", in_transit(position)),
        Event::TimeOut { node } => format!("time passes on {}", id_of(node)),
        Event::Persist { node } => format!("the writes of {} are durable", id_of(node)),
        Event::Crash { node, kept } => {
            let writes = model.nodes.states[state.nodes[usize::from(node)]].unconfirmed.len();
            let lost = match writes - usize::from(kept) {
                0 => String::new(),
                lost => format!(", loses {lost} writes"),
            };
            format!("{} crashes{lost} and restarts", id_of(node))
        }
    };
    if slows_disk { format!("{text}; from now on, the disk is slow") } else { text }
}

/// Returns the event if it changes a role or a log.
fn shown(output: &Output) -> Option<&hamok::events::Event> {
    let Output::Event(event) = output else { return None };
    matches!(
        event,
        hamok::events::Event::RoleChanged { .. }
            | hamok::events::Event::Committed { .. }
            | hamok::events::Event::Diagnostic(Diagnostic::LogTruncated { .. })
    )
    .then_some(event)
}
