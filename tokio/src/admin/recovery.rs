//! Creates the first server of a new group from the folders that have survived.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use hamok::GroupId;
use hamok::backup::{FileReader, Image, Outline};

use super::error::{AdminError, io_at};
use super::folder::{Locked, NewGroup, found};
use super::inspection::{LOG, Scan};

/// The plan to continue after a group has lost its majority for good. It locks the folders.
///
/// **The servers whose folders are missing must never return.** They could continue the former group, and
/// only they may have its last acknowledged changes. What belonged to processes and connections
/// [ends](hamok::backup::Image::for_new_group).
#[derive(Debug)]
#[must_use = "nothing changes until `execute` is called"]
pub struct Recovery {
    /// The newest is first. There is at least one.
    survivors: Vec<Survivor>,
    empty: Vec<Locked>,
    addresses: BTreeSet<String>,
    /// The new group, if collections are left out of it.
    reduced: Option<(GroupId, Image)>,
}

/// A folder with data of the former group.
#[derive(Debug)]
pub struct Survivor {
    /// The folder.
    pub path: PathBuf,
    /// What it contains.
    pub outline: Outline,
    folder: Locked,
}

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

impl Recovery {
    /// Compares all surviving folders, and checks that nothing answers at the addresses of the members.
    ///
    /// `reused` lists the addresses that now belong to unrelated programs. They are not checked.
    ///
    /// # Errors
    /// If a member answers; if a folder is in use, damaged or of another group; if none has data.
    pub fn plan(
        folders: impl IntoIterator<Item = impl AsRef<Path>>,
        reused: &[String],
    ) -> Result<Self, AdminError> {
        let (mut survivors, mut empty, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
        for path in folders {
            let path = path.as_ref();
            if seen.insert(fs::canonicalize(path).map_err(io_at(path))?) {
                let folder = Locked::new(path)?;
                match folder.outline()? {
                    Some(outline) => {
                        survivors.push(Survivor { path: path.into(), outline, folder })
                    }
                    // Even a log without entries may tie its server to the former group.
                    None if path.join(LOG).exists() => empty.push(folder),
                    None => {}
                }
            }
        }
        // Raft §5.4.1: the most up-to-date log contains the committed entries of all others.
        survivors.sort_by_key(|it| Reverse((it.outline.last.term, it.outline.last.index)));
        let group = survivors.first().ok_or(AdminError::NoSurvivor)?.outline.group;
        if survivors.iter().any(|it| it.outline.group != group) {
            let groups = survivors.into_iter().filter_map(|it| Some((it.path, it.outline.group?)));
            return Err(AdminError::DifferentGroups(groups.collect()));
        }
        let members = survivors.iter().flat_map(|it| it.outline.configuration.members());
        let addresses = members.map(|(_, it)| String::from_utf8_lossy(&it.metadata).into_owned());
        let addresses = addresses.filter(|it| !it.is_empty() && !reused.contains(it)).collect();
        let plan = Self { survivors, empty, addresses, reduced: None };
        plan.require_silence().map(|()| plan)
    }

    /// Leaves the collections with these names out of the new group, in place of those of an earlier call.
    ///
    /// It loads all data of the newest folder once, and changes no file. The former logs keep the collections.
    ///
    /// # Errors
    /// [`AdminError::NoCollection`] if the newest folder lacks one of them, or if its log cannot be used.
    pub fn without(mut self, collections: &[&str]) -> Result<Self, AdminError> {
        self.reduced = None;
        if !collections.is_empty() {
            self.reduced = Some(self.load(collections)?);
        }
        Ok(self)
    }

    /// Returns the folders with data. The first is the newest, and becomes that of the first server.
    #[must_use]
    pub fn survivors(&self) -> &[Survivor] {
        &self.survivors
    }

    /// Returns whether the folders are those of a majority of the voters in the newest one. Unless they are
    /// outdated copies, their servers can then simply start again.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        let is_here = |peer| self.survivors.iter().any(|it| it.outline.peer == Some(peer));
        self.survivors[0].outline.configuration.is_quorum(is_here)
    }

    /// Returns whether the newest folder is already that of a new group, which has not started yet, and
    /// nothing is to be left out of it.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.survivors[0].outline.starts == 0 && self.reduced.is_none()
    }

    /// Writes the new group to the newest folder, and renames all former logs. After an interruption, plan
    /// and execute it again.
    ///
    /// # Errors
    /// If a member has begun to answer, or a file cannot be used.
    pub fn execute(mut self) -> Result<NewGroup, AdminError> {
        let (is_done, reduced) = (self.is_done(), self.reduced.take());
        let (newest, older) = (&self.survivors[0], &self.survivors[1..]);
        let group = match newest.outline.group.filter(|_| is_done) {
            Some(group) => group,
            None => {
                let (group, image) = reduced.map_or_else(|| self.load(&[]), Ok)?;
                // The confirmation of the plan may have taken long.
                self.require_silence()?;
                newest.folder.prepare(&image).map(|()| group)?
            }
        };
        // The newest log changes last, so a repetition chooses the same one.
        let mut retired = Vec::new();
        for folder in older.iter().map(|it| &it.folder).chain(&self.empty) {
            retired.extend(folder.retire()?);
        }
        if !is_done {
            retired.extend(newest.folder.switch()?);
        }
        Ok(NewGroup { group, folder: newest.path.clone(), retired })
    }

    fn load(&self, without: &[&str]) -> Result<(GroupId, Image), AdminError> {
        let mut scan = Scan(FileReader::new());
        self.survivors[0].folder.read(&mut scan)?;
        found(scan.into_stored(), without)
    }

    /// Any process counts, so the check needs no certificate, and also finds a group that is already recovered.
    fn require_silence(&self) -> Result<(), AdminError> {
        let check = |address: &String| {
            let mut targets = address.to_socket_addrs().into_iter().flatten();
            let answers =
                targets.any(|it| TcpStream::connect_timeout(&it, CONNECT_TIMEOUT).is_ok());
            if answers { Err(AdminError::MemberAnswers(address.clone())) } else { Ok(()) }
        };
        thread::scope(|scope| {
            let checks: Vec<_> =
                self.addresses.iter().map(|it| scope.spawn(move || check(it))).collect();
            checks.into_iter().try_for_each(|it| it.join().expect("connecting does not panic"))
        })
    }
}
