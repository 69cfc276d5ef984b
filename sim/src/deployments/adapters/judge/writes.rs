//! Checks that each write is durable when the adapter confirms it.

use std::collections::VecDeque;

use hamok::embedding::{Preceding, Write, WriteId};

use super::ledger::{Ledger, Subject};
use super::rules::CONFIRMS;
use crate::deployments::adapters::system::Line;
use crate::deployments::adapters::system::disk::Disk;
use crate::deployments::adapters::system::durability::{Durability, Mark};
use crate::observation::Violation;

/// The writes of a node that the adapter has not confirmed, oldest first.
#[derive(Default)]
pub(super) struct Writes(VecDeque<Unconfirmed>);

struct Unconfirmed {
    id: WriteId,
    emitted: Mark,
    /// The encoding of an image. It contains all earlier writes.
    image: Option<Vec<u8>>,
    /// An image has one if it only makes the file smaller.
    append: Option<Append>,
}

/// Each encoding of an append. They are equal in a group whose format has no marks.
struct Append {
    after_sync: Vec<u8>,
    after_write: Vec<u8>,
    without_marks: Vec<u8>,
}

impl Writes {
    pub(super) fn on_emitted(&mut self, write: &Write, disk: &Disk) {
        let (image, append) = if write.starts_file() {
            (Some(frames_of(write)), write.to_append().as_ref().map(Append::of))
        } else {
            (None, Some(Append::of(write)))
        };
        self.0.push_back(Unconfirmed { id: write.id(), emitted: disk.mark(), image, append });
    }

    pub(super) fn on_confirmed(
        &mut self,
        id: WriteId,
        disk: &Disk,
        ledger: &mut Ledger,
        line: Line,
    ) -> Result<(), Violation> {
        while self.0.iter().any(|it| it.id == id) {
            let mistake = self.mistake_of_first(disk, ledger).or_else(|| self.false_mark(disk));
            let first = self.0.pop_front().expect("it contains the write");
            if first.image.is_some() && first.append.is_some() {
                ledger.count(Subject::Compaction);
            }

            if let Some(mistake) = mistake {
                let number = first.id.number();
                let text = format!(
                    "write {number} was confirmed {mistake}\nconfirmed in the step at {line}"
                );
                return Err(CONFIRMS.violated(None, text));
            }
        }
        Ok(())
    }

    /// Continues "it was confirmed", unless the oldest write is durable or the simulator cannot find out.
    fn mistake_of_first(&self, disk: &Disk, ledger: &mut Ledger) -> Option<String> {
        let first = &self.0[0];
        if first.append.as_ref().is_some_and(|it| it.without_marks.is_empty()) {
            return None;
        }

        // An adapter may skip the writes before an image, or confirm them after that has replaced their file.
        let images = Vec::from_iter(self.0.iter().filter_map(|it| it.image.as_deref()));
        let mut forms = images.clone();
        forms.extend(first.append.iter().flat_map(Append::forms));

        match disk.durability(first.emitted, &forms) {
            Durability::Durable => {
                ledger.count(Subject::Sync);
                None
            }
            Durability::AtRisk(text) => {
                // A compressed image may have replaced the file in which a small write is still plain.
                let is_hidden = |image: &&[u8]| {
                    matches!(disk.durability(first.emitted, &[image]), Durability::Missing)
                };
                (!images.iter().any(is_hidden)).then_some(text)
            }
            Durability::Missing if ledger.is_in_memory => None,
            Durability::Missing => explain_missing(first, disk),
        }
    }

    /// Continues "it was confirmed", if the next append falsely states that the oldest one was synced before it.
    fn false_mark(&self, disk: &Disk) -> Option<String> {
        let first = self.0[0].append.as_ref()?;
        let next = self.0.get(1)?.append.as_ref()?;
        if first.without_marks.is_empty() || next.after_sync == next.after_write {
            return None;
        }

        let written =
            disk.write_without_sync(self.0[0].emitted, &first.forms(), &next.after_sync)?;
        Some(format!(
            "although the next one has `Preceding::Synced` without a sync between them, so a power cut can block the \
             next start; pass `Preceding::Unsynced`\n{written}"
        ))
    }
}

/// A file may have the bytes in another form, so their absence alone is no mistake.
fn explain_missing(write: &Unconfirmed, disk: &Disk) -> Option<String> {
    let emitted = write.emitted;
    if disk.is_unused() {
        let remedy = "import `fs` from `hamok_sim::adapters`, or call `Adapter::in_memory`";
        return Some(format!("although no file was ever written; {remedy}"));
    }
    if disk.mark() == emitted {
        return Some(
            "before it was written to a file; write it, flush any buffer, and sync".to_owned(),
        );
    }

    if let Some(append) = &write.append
        && let Some(written) = disk.write_of(emitted, &append.without_marks)
    {
        return Some(format!(
            "without the marks of its syncs, so a power cut can block the next start; use `encode_append`\n{written}"
        ));
    }

    let short = disk.unfinished_write(emitted)?;
    Some(format!(
        "before all of its bytes were in a file; use `write_all`\nonly a part was {short}"
    ))
}

fn frames_of(write: &Write) -> Vec<u8> {
    write.clone().into_frames().flatten().collect()
}

impl Append {
    fn of(write: &Write) -> Self {
        let mut after_sync = Vec::new();
        let mut after_write = Vec::new();
        write.encode_append(Preceding::Synced, &mut after_sync);
        write.encode_append(Preceding::Unsynced, &mut after_write);
        Self { after_sync, after_write, without_marks: frames_of(write) }
    }

    /// Returns the encodings that an adapter may write.
    fn forms(&self) -> [&[u8]; 2] {
        [&self.after_sync, &self.after_write]
    }
}
