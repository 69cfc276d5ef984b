//! Translates a simulated run into an input of the target `clients`.

use arbitrary::{Result, Unstructured};
use hamok_fuzz::clients::{Action, LAST_REQUEST, PASSING_TICKS, Script};

use crate::timeline::{Event, Timeline};

/// Returns a script of at most `length` actions, in which the client takes the place of the
/// simulated node. `choices` selects its rights and its calls.
pub fn input(
    timeline: &Timeline,
    length: usize,
    choices: &mut Unstructured<'_>,
) -> Result<Vec<u8>> {
    // The first byte decides which rights the client has.
    let mut bytes = vec![choices.arbitrary()?];

    let mut actions = Vec::new();
    for event in &timeline.events {
        match event {
            Event::Tick | Event::Message if actions.last() != Some(&Action::Pass(1)) => {
                actions.push(Action::Pass(1));
            }
            Event::Request => {
                let kind = choices.int_in_range(0..=LAST_REQUEST)?;
                actions.push(Action::Request(kind, choices.int_in_range(0..=3)?));
            }
            Event::LeaderLost => actions.push(Action::Disconnect),
            Event::Absence => actions.extend([Action::Resume, Action::Pass(12)]),
            Event::Tick | Event::Message | Event::Persisted | Event::RemoteResult => {}
        }
    }
    actions.truncate(length);
    bytes.extend(actions.iter().flat_map(encode));

    let decoded: Script = Unstructured::new(&bytes).arbitrary()?;
    assert_eq!(decoded.actions, actions, "`encode` must match the decoder of the target");
    Ok(bytes)
}

/// The second byte of an action selects a side, which these actions ignore.
fn encode(action: &Action) -> Vec<u8> {
    match *action {
        Action::Pass(ticks) => {
            let choice = PASSING_TICKS.iter().position(|choice| *choice == ticks);
            vec![5, 0, choice.expect("the target has this duration") as u8]
        }
        Action::Request(kind, detail) => vec![8, 0, kind, detail],
        Action::Disconnect => vec![14, 0],
        Action::Resume => vec![15, 0],
        Action::Alter(..) | Action::Invent(..) => {
            unreachable!("no event is translated to {action:?}")
        }
    }
}
