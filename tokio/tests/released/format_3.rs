//! The commands of format version 3, and backups.

use std::path::Path;

use hamok::codecs::Postcard;
use hamok::embedding::{end_process, remove_owned_entries};
use hamok::{Cbor, Collection, Condition, Leases, Map, Queue, Schedule, Transaction};
use hamok_tokio::Node;
use serde::{Deserialize, Serialize};

use crate::contents::{LONG, Result};

/// What `fill` pushes to its queue, if all commands have their effects.
pub(crate) const NOTES: [&str; 4] = ["conditions hold", "entry removed", "ended", "entry ended"];

#[derive(Serialize, Deserialize)]
struct OlderForm {
    level: u8,
}

#[derive(Serialize, Deserialize)]
struct NewerForm {
    level: u8,
    #[serde(default)]
    gold: u8,
}

pub(crate) struct Additions {
    pub(crate) scores: Map<(u8, u8), u8, Postcard>,
    pub(crate) notes: Queue<String, Postcard>,
    pub(crate) leases: Leases<(), Postcard>,
    schedule: Schedule<u8, Postcard>,
    older: Map<u8, OlderForm, Cbor>,
    newer: Map<u8, NewerForm, Cbor>,
    dropped: Queue<u8, Postcard>,
}

impl Additions {
    pub(crate) fn new(place: &str) -> Result<Self> {
        let name = |kind| format!("{place} {kind} of format 3");
        Ok(Self {
            scores: Map::named(name("scores"))?,
            notes: Queue::named(name("notes"))?,
            leases: Leases::named(name("leases"))?,
            schedule: Schedule::named(name("schedule"))?,
            older: Map::named(name("forms"))?,
            newer: Map::named(name("forms"))?,
            dropped: Queue::named(name("dropped"))?,
        })
    }

    fn note(&self, text: &str, conditions: impl IntoIterator<Item = Condition>) -> Transaction {
        let mut transaction = Transaction::new();
        for condition in conditions {
            transaction.require(condition);
        }
        transaction.add(self.notes.push(text));
        transaction
    }

    fn new_conditions(&self) -> [Condition; 5] {
        [
            self.scores.has_key((2, 1)),
            self.scores.exists(),
            self.scores.has_contents(),
            self.dropped.is_missing(),
            self.newer.has(1, NewerForm { level: 7, gold: 0 }),
        ]
    }
}

/// Executes each command and condition of format version 3, and returns the notes. Ends what `node` owns.
pub(crate) async fn fill(node: &Node, place: &str) -> Result<String> {
    let all = Additions::new(place)?;
    node.retry(all.scores.set_all([((2, 2), 22), ((1, 1), 11), ((1, 2), 12)])).await?;
    while node.retry(all.scores.build_index()).await? {}
    node.retry(all.scores.set((2, 1), 21)).await?;
    node.retry(all.scores.prefix(1)?.delete_up_to(1)).await?;
    node.retry(all.dropped.clear()).await?;
    assert!(node.retry(all.dropped.drop_if_empty()).await?);

    node.retry(all.older.set(1, OlderForm { level: 7 })).await?;
    node.retry(all.note(NOTES[0], all.new_conditions()).commit()).await??;
    let lease = node.retry(all.leases.open((), LONG)).await?;
    let scheduled = all.note("scheduled", all.new_conditions());
    node.retry(all.schedule.when_lease_ends(1, lease, scheduled)).await?;

    // A restart also ends the process. So the notes show that the entry was gone before.
    let own = || all.scores.clone().owned().set((3, 1), 31);
    node.retry(own()).await?;
    while node.retry(remove_owned_entries()).await? {}
    node.retry(all.note(NOTES[1], [all.scores.lacks((3, 1))]).commit()).await??;
    node.retry(own()).await?;
    node.retry(all.schedule.when_process_ends(2, all.note(NOTES[2], []))).await?;
    node.retry(end_process()).await?;
    node.retry(all.note(NOTES[3], [all.scores.lacks((3, 1))]).commit()).await??;
    let notes: Vec<String> = node.read(|view| view.queue(&all.notes).iter().flatten().collect());
    Ok(notes.join(", "))
}

pub(crate) async fn back_up(node: &Node, file: &Path) -> Result {
    node.admin().backup().await?.save(file)?;
    Ok(())
}
