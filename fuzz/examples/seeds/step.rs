//! Translates a simulated run into an input of the target `step`.

use arbitrary::{Result, Unstructured};
use hamok::embedding::Envelope;
use hamok_fuzz::step::{Action, LAST_REQUEST, MAX_FORGED_BYTES, MAX_UNDISTURBED, Script};

use crate::timeline::{Event, Timeline};

/// Returns a script of at most `length` actions. `choices` selects the calls, since the target has
/// other collections than the simulator.
pub fn input(
    timeline: &Timeline,
    length: usize,
    choices: &mut Unstructured<'_>,
) -> Result<Vec<u8>> {
    let mut actions = Vec::new();
    for event in &timeline.events {
        actions.extend(translate(*event, choices)?);
    }

    // The messages of the run come last, because their terms and indexes can stop the group.
    let mut messages = Vec::new();
    for content in timeline.envelopes.values().filter_map(content) {
        messages.push(Action::Forge { from: choices.int_in_range(1..=2)?, content });
    }
    actions.truncate(length.saturating_sub(messages.len()));
    actions.extend(messages);

    // A founded group, with any limit for its log, and the latest format version.
    let mut bytes = vec![MAX_UNDISTURBED as u8, choices.arbitrary()?, 0];
    bytes.extend(actions.iter().flat_map(encode));

    let decoded: Script = Unstructured::new(&bytes).arbitrary()?;
    assert_eq!(decoded.actions, actions, "`encode` must match the decoder of the target");
    Ok(bytes)
}

fn translate(event: Event, choices: &mut Unstructured<'_>) -> Result<Vec<Action>> {
    let confirm = Action::Confirm { of: 0, write: 0 };
    Ok(match event {
        Event::Tick => vec![Action::Tick(1), Action::TickOthers(1), Action::DeliverAll],
        Event::Message => vec![Action::DeliverAll],
        Event::Persisted => vec![confirm, Action::DeliverAll],
        Event::Request => {
            let kind = choices.int_in_range(0..=LAST_REQUEST)?;
            vec![Action::Request(kind, choices.int_in_range(0..=7)?)]
        }
        Event::RemoteResult => {
            let call = choices.int_in_range(0..=3)?;
            vec![Action::RemoteResult { call, result: choices.int_in_range(0..=12)? }]
        }
        Event::LeaderLost => vec![Action::Tick(6), Action::DeliverAll, confirm],
        Event::Absence => vec![Action::TickOthers(10), Action::Resumed],
    })
}

/// Returns the bytes after the header, if the target can forge a message from them.
fn content(envelope: &Envelope) -> Option<Vec<u8>> {
    let bytes = envelope.encode();
    let content = bytes.get(FULL_HEADER..)?;
    (bytes[FLAGS] == ALL_FIELDS && content.len() <= MAX_FORGED_BYTES).then(|| content.to_vec())
}

fn encode(action: &Action) -> Vec<u8> {
    match *action {
        Action::Tick(ticks) => vec![0, ticks as u8],
        Action::TickOthers(ticks) => vec![2, ticks as u8 - 1],
        Action::DeliverAll => vec![4],
        Action::Forge { from, ref content } => {
            [&[13, from as u8 - 1, content.len() as u8], content.as_slice()].concat()
        }
        Action::Confirm { of, write } => vec![18, of as u8, write as u8],
        Action::Request(kind, detail) => vec![20, kind, detail],
        Action::Resumed => vec![22, 0],
        Action::RemoteResult { call, result } => vec![23, call as u8, result],
        Action::Deliver { .. }
        | Action::WriteFails { .. }
        | Action::PeerEnded(_)
        | Action::RequestToOther { .. }
        | Action::LoseAll
        | Action::Restart(_) => {
            unreachable!("no event is translated to {action:?}")
        }
    }
}

/// The position of the byte that states which optional fields an envelope's header has.
const FLAGS: usize = 5;
const ALL_FIELDS: u8 = 3;
/// The length of a header with all fields.
const FULL_HEADER: usize = 62;
