//! File operations and their results, as values. `js/src/node/folder.ts` performs them.

use std::io::{self, ErrorKind};

use hamok_server::disk::{Operation, Reply};

use crate::error::Error;
use crate::list;
use crate::value::{Arguments, Value};

pub(super) fn describe(operation: Operation) -> Value {
    match operation {
        Operation::CreateFolder => list!["createFolder"],
        Operation::Lock => list!["lock"],
        Operation::Open(file) => list!["open", file.name(), "r+"],
        Operation::Create(file) => list!["open", file.name(), "w"],
        Operation::Read { file, offset, length } => list!["read", file.name(), offset, length],
        Operation::WriteAt { file, offset, bytes } => {
            list!["write", file.name(), offset, Value::Bytes(bytes)]
        }
        Operation::Truncate { file, length } => list!["truncate", file.name(), length],
        Operation::Sync(file) => list!["sync", file.name()],
        Operation::Close(file) => list!["close", file.name()],
        Operation::Rename { from, to } => list!["rename", from.name(), to.name()],
        Operation::Remove(file) => list!["remove", file.name()],
        Operation::SyncFolder => list!["syncFolder"],
        Operation::SyncParents => list!["syncParents"],
        Operation::Wait(time) => list!["wait", (), Value::Number(time.as_secs_f64() * 1000.0)],
        Operation::Unlock => list!["unlock"],
    }
}

/// Takes whether an operation has succeeded. Then follows its reply, or the code and the text of its error.
pub(super) fn result(from: &mut Arguments) -> Result<io::Result<Reply>, Error> {
    if from.flag() {
        return Ok(Ok(match from.value() {
            Value::Bytes(bytes) => Reply::Bytes(bytes),
            Value::Text(path) => Reply::Path(path.into()),
            _ => Reply::Done,
        }));
    }
    let kind = match from.text()?.as_str() {
        "ENOENT" => ErrorKind::NotFound,
        "EACCES" | "EPERM" => ErrorKind::PermissionDenied,
        "ENOSPC" | "EDQUOT" | "ENOMEM" => ErrorKind::StorageFull,
        "FolderInUse" | "EMFILE" | "ENFILE" => ErrorKind::WouldBlock,
        _ => ErrorKind::Other,
    };
    Ok(Err(io::Error::new(kind, from.text()?)))
}
