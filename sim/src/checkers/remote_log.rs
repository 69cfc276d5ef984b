//! Reads the entries of the log that concern remote maps.
//!
//! The format of the log is fixed: a version, the kind of the command, and its fields.

use hamok::internal::Entry;
use hamok::operating::Index;
use hamok::stores::{RemoteOperation, RemoteOutcome};
use serde::Deserialize;

pub(super) enum RemoteEntry<'a> {
    /// The group may have refused it, or it may be a duplicate.
    Call {
        map: &'a str,
        command: RemoteCommand,
    },
    Completion {
        map: &'a str,
        operation: Index,
        outcome: RemoteOutcome,
    },
    Stall {
        operation: Index,
    },
}

#[derive(Deserialize)]
pub(super) enum RemoteCommand {
    Run { _operation: RemoteOperation, events: bool },
    Adopt,
    GiveUp,
}

impl<'a> RemoteEntry<'a> {
    pub(super) fn of(entry: &'a Entry) -> Option<Self> {
        let [_version, kind, fields @ ..] = entry.command()? else { return None };
        match *kind {
            EXECUTE | EXECUTE_WITH_SHAPES | EXECUTE_AS_RECORDED => {
                let ((_id, operation, map, kind), rest): (([u64; 3], u8, &str, u8), _) =
                    postcard::take_from_bytes(fields).ok()?;
                if operation != ON_COLLECTION || kind != ON_REMOTE_MAP {
                    return None;
                }
                Some(Self::Call { map, command: postcard::from_bytes(rest).expect(READABLE) })
            }
            COMPLETE => {
                let (map, operation, outcome) = postcard::from_bytes(fields).expect(READABLE);
                Some(Self::Completion { map, operation, outcome })
            }
            REPORT_STALL => {
                Some(Self::Stall { operation: postcard::from_bytes(fields).expect(READABLE) })
            }
            _ => None,
        }
    }
}

const READABLE: &str = "a member has encoded the command";
const EXECUTE: u8 = 1;
const COMPLETE: u8 = 2;
const EXECUTE_WITH_SHAPES: u8 = 4;
const EXECUTE_AS_RECORDED: u8 = 9;
const REPORT_STALL: u8 = 8;
const ON_COLLECTION: u8 = 2;
const ON_REMOTE_MAP: u8 = 4;
