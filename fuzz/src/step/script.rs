//! Decodes an input into the actions of a script.

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::Config;

use super::calls::LAST_REQUEST;
use crate::varint::Edit;

/// What happens to the group.
#[derive(Debug)]
pub struct Script {
    /// The time in which the group works without disturbances.
    pub(super) undisturbed: u64,
    pub(super) max_log_entries: u64,
    /// The latest format version that each node accepts.
    pub(super) versions: [u8; 3],
    /// Whether the first node only gets what a real network and a real disk can deliver.
    pub(super) is_genuine: bool,
    /// The actions, in their order.
    pub actions: Vec<Action>,
}

/// One step of a script.
#[derive(Debug, PartialEq)]
#[expect(missing_docs, reason = "it is only public for the generator of the seeds")]
pub enum Action {
    /// Time passes for the first node.
    Tick(u64),
    /// Time passes for the others, and they exchange their messages.
    TickOthers(u64),
    /// All messages arrive, in order.
    DeliverAll,
    /// The first node receives one of the latest messages to it, possibly again.
    Deliver {
        message: usize,
        edits: Vec<Edit>,
    },
    /// The first node receives a message with this content.
    Forge {
        from: usize,
        content: Vec<u8>,
    },
    /// A write of one of the nodes is confirmed to the first one.
    Confirm {
        of: usize,
        write: usize,
    },
    WriteFails {
        write: usize,
    },
    Request(u8, u8),
    /// The first node receives the result of an external call.
    RemoteResult {
        call: u64,
        result: u8,
    },
    /// The first node was suspended.
    Resumed,
    /// The first node detects the end of a process, rightly or not.
    PeerEnded(u64),
    RequestToOther {
        node: usize,
        kind: u8,
        detail: u8,
    },
    /// The messages that have not arrived are lost.
    LoseAll,
    Restart(usize),
}

impl<'a> Arbitrary<'a> for Script {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        let undisturbed = u.int_in_range(0..=MAX_UNDISTURBED)?;
        let max_log_entries = u.int_in_range(1..=30)?;
        let kind = u.int_in_range(0..=7_u8)?;
        let is_genuine = kind & GENUINE != 0;
        // Three of four groups have the latest format version. In the others, some nodes accept later ones.
        let versions = if kind % 4 == 3 { versions(u)? } else { [Config::LATEST_VERSION; 3] };

        let mut actions = Vec::new();
        while !u.is_empty() && actions.len() < MAX_ACTIONS {
            let action = action(u)?;
            actions.push(if is_genuine { action.into_genuine() } else { action });
        }
        Ok(Self { undisturbed, max_log_entries, versions, is_genuine, actions })
    }
}

impl Action {
    /// Replaces an action that invents an input. The replacement takes its details, so no byte of the input moves.
    fn into_genuine(self) -> Self {
        match self {
            Self::Deliver { message, .. } => Self::Deliver { message, edits: Vec::new() },
            Self::Forge { from, content } => match content[..] {
                [kind, detail, ..] => Self::RequestToOther {
                    node: from,
                    kind: kind % (LAST_REQUEST + 1),
                    detail: detail % 8,
                },
                _ => Self::Restart(from),
            },
            Self::Confirm { of: 1, .. } => Self::LoseAll,
            Self::Confirm { of: 2, .. } => Self::Restart(0),
            Self::RemoteResult { .. } => Self::LoseAll,
            genuine => genuine,
        }
    }
}

fn versions(u: &mut Unstructured<'_>) -> Result<[u8; 3]> {
    let mut versions = [0; 3];
    for version in &mut versions {
        *version = u.int_in_range(Config::LATEST_VERSION..=Config::LATEST_VERSION + 2)?;
    }
    Ok(versions)
}

fn action(u: &mut Unstructured<'_>) -> Result<Action> {
    Ok(match u.int_in_range(0..=23_u8)? {
        0 | 1 => Action::Tick(u.int_in_range(0..=10)?),
        2 | 3 => Action::TickOthers(u.int_in_range(1..=10)?),
        4 | 5 => Action::DeliverAll,
        6..=8 => Action::Deliver { message: u.int_in_range(0..=63)?, edits: Vec::new() },
        9..=12 => {
            let message = u.int_in_range(0..=63)?;
            let edits = (0..u.int_in_range(1..=3_u8)?).map(|_| Edit::arbitrary(u));
            Action::Deliver { message, edits: edits.collect::<Result<_>>()? }
        }
        13..=15 => {
            let from = u.int_in_range(1..=2)?;
            let length = u.int_in_range(0..=MAX_FORGED_BYTES)?;
            Action::Forge { from, content: u.bytes(length.min(u.len()))?.to_vec() }
        }
        16 | 17 => Action::Confirm { of: 0, write: u.int_in_range(0..=15)? },
        18 => Action::Confirm { of: u.int_in_range(0..=2)?, write: u.int_in_range(0..=15)? },
        19 if u.ratio(1, 8_u8)? => Action::WriteFails { write: u.int_in_range(0..=15)? },
        19..=21 => Action::Request(u.int_in_range(0..=LAST_REQUEST)?, u.int_in_range(0..=7)?),
        22 if u.ratio(1, 8_u8)? => Action::Resumed,
        22 if u.ratio(1, 8_u8)? => Action::PeerEnded(u.int_in_range(1..=3)?),
        _ => {
            Action::RemoteResult { call: u.int_in_range(0..=15)?, result: u.int_in_range(0..=12)? }
        }
    })
}

/// The bit of the third byte that makes a script genuine.
pub const GENUINE: u8 = 4;
/// In this time, a group is founded and switches to the format version of its nodes.
pub const MAX_UNDISTURBED: u64 = 20;
/// Longer scripts take too much time.
pub const MAX_ACTIONS: usize = 400;
/// The longest content of a forged message.
pub const MAX_FORGED_BYTES: usize = 40;
