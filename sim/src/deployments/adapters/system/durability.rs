//! Finds bytes in the files of a disk, and decides whether every power cut would leave them.
//!
//! It searches for the bytes themselves, so it needs neither the names nor the layout of an adapter's files.

use std::ops::Range;

use hamok::internal::SortedMap;
use memchr::memmem;

use super::disk::{Disk, Kind, ROOT, Written};
use super::{Line, is_of_adapter};

/// A moment in the history of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark(usize);

pub(crate) enum Durability {
    Durable,
    /// No file has the bytes.
    Missing,
    /// The text continues "it was confirmed".
    AtRisk(String),
}

/// The bytes in one file.
struct Copy {
    inode: u64,
    bytes: Range<usize>,
    written: Written,
}

/// The inodes of one path.
struct Named {
    now: u64,
    durably: Option<u64>,
    /// A folder above it whose own name is not durable.
    weak_folder: Option<u64>,
}

impl Disk {
    pub(crate) fn mark(&self) -> Mark {
        Mark(self.journal.len())
    }

    /// Returns whether no file was ever written.
    pub(crate) fn is_unused(&self) -> bool {
        self.journal.is_empty()
    }

    /// Describes a short write after `since` whose rest the adapter has never tried to write.
    pub(crate) fn unfinished_write(&self, since: Mark) -> Option<String> {
        Some(self.describe(self.journal[since.0..].iter().find(|written| written.rest.is_some())?))
    }

    /// Describes a write of these bytes after `since`.
    pub(crate) fn write_of(&self, since: Mark, bytes: &[u8]) -> Option<String> {
        Some(self.describe(&self.copies(since, &[bytes]).first()?.written))
    }

    /// Describes a write of `later` after `since`, if it follows any form of `earlier` without a sync in each of its files.
    pub(crate) fn write_without_sync(
        &self,
        since: Mark,
        earlier: &[&[u8]],
        later: &[u8],
    ) -> Option<String> {
        let copies = self.copies(since, &[later]);
        let first = copies.first()?;

        let earlier = self.copies(since, earlier);
        for copy in &copies {
            let follows = earlier.iter().any(|it| {
                it.inode == copy.inode
                    && it.bytes.end <= copy.bytes.start
                    && it.written.syncs == copy.written.syncs
            });
            // A replacement needs only one sync, before its rename.
            if !follows || self.inodes[&copy.inode].renamed_at > since.0 {
                return None;
            }
        }
        Some(self.describe(&first.written))
    }

    /// Searches what was written after `since` for any of these forms of the same data.
    pub(crate) fn durability(&self, since: Mark, forms: &[&[u8]]) -> Durability {
        let copies = self.copies(since, forms);
        let Some(last) = copies.last() else { return Durability::Missing };
        let is_safe = |inode| copies.iter().any(|it| it.inode == inode && self.is_synced(it));

        // While a rename is not durable, a power cut leaves either file. So both must have the bytes.
        let mut paths = Vec::new();
        self.collect_paths(ROOT, None, &mut paths);
        for Named { now, durably, weak_folder } in &paths {
            if weak_folder.is_none() && is_safe(*now) && durably.is_some_and(is_safe) {
                return Durability::Durable;
            }
        }

        let mut named = copies.iter().filter_map(|copy| {
            let path = paths.iter().find(|path| path.now == copy.inode)?;
            Some((copy, Some(path)))
        });
        let (copy, path) = named.next().unwrap_or((last, None));
        Durability::AtRisk(self.explain(copy, path))
    }

    fn copies(&self, since: Mark, forms: &[&[u8]]) -> Vec<Copy> {
        let journal = &self.journal[since.0..];
        let mut regions: SortedMap<u64, Range<usize>> = SortedMap::new();
        for written in journal {
            let region = regions.entry(written.inode).or_insert(written.bytes.clone());
            *region = region.start.min(written.bytes.start)..region.end.max(written.bytes.end);
        }

        let mut copies = Vec::new();
        for (inode, region) in regions {
            let Some(Kind::File(contents)) = self.inodes.get(&inode).map(|it| &it.kind) else {
                continue;
            };
            let end = region.end.min(contents.bytes().len());
            let searched = contents.bytes().get(region.start..end).unwrap_or_default();

            for form in forms {
                // To prepare the search for a whole image would take a quarter of a run.
                let found = memmem::find_iter(searched, &form[..form.len().min(32)]);
                for offset in found.filter(|offset| searched[*offset..].starts_with(form)) {
                    let bytes = region.start + offset..region.start + offset + form.len();
                    let mut writes = journal.iter().filter(|it| it.inode == inode);
                    if let Some(written) = writes.rfind(|it| it.bytes.contains(&bytes.start)) {
                        copies.push(Copy { inode, bytes, written: written.clone() });
                    }
                }
            }
        }
        copies
    }

    fn is_synced(&self, copy: &Copy) -> bool {
        let Kind::File(contents) = &self.inodes[&copy.inode].kind else { return false };
        contents.is_synced(&copy.bytes) && !contents.has_gap(&copy.bytes)
    }

    fn collect_paths(&self, folder: u64, weak_folder: Option<u64>, paths: &mut Vec<Named>) {
        let Ok(directory) = self.folder(folder) else { return };
        for (name, &now) in directory.names() {
            let durably = directory.durable_names().get(name).copied();
            paths.push(Named { now, durably, weak_folder });

            let is_weak = durably != Some(now);
            self.collect_paths(now, weak_folder.or(is_weak.then_some(now)), paths);
        }
    }

    fn describe(&self, written: &Written) -> String {
        let name = self.inodes.get(&written.inode).map_or("a removed file", |inode| &inode.path);
        if is_of_adapter(written.by) {
            format!("written to {name} at {}", written.by)
        } else {
            format!("written to {name}, which was opened at {}", written.opened_by)
        }
    }

    fn explain(&self, copy: &Copy, path: Option<&Named>) -> String {
        let inode = &self.inodes[&copy.inode];
        let name = &inode.path;
        let written = self.describe(&copy.written);
        let at = |line: Option<Line>| line.map_or(String::new(), |line| format!(" at {line}"));

        let Some(path) = path else {
            return format!(
                "although its file no longer has a name; after a rename, append to the new file\n\
                 {written}\nthat file was replaced or removed{}",
                at(inode.renamed_by)
            );
        };
        if matches!(&inode.kind, Kind::File(contents) if contents.has_gap(&copy.bytes)) {
            return format!(
                "although a sync of its file has failed; its bytes are lost, even if a later sync succeeds\n\
                 {written}\nthe sync has failed{}",
                at(inode.failed_sync)
            );
        }
        if !self.is_synced(copy) {
            return format!("before its file was synced\n{written}");
        }
        if let Some(folder) = path.weak_folder.map(|folder| &self.inodes[&folder]) {
            return format!(
                "before the folder above {0} was synced, so a power cut can remove {0}\n{0} was created{1}",
                folder.path,
                at(folder.renamed_by)
            );
        }
        format!(
            "before the folder of its file was synced, so a power cut can undo the name {name}\n\
             the file got that name{}",
            at(inode.renamed_by)
        )
    }
}
