//! Creates the first server of a new group from the folders that have survived.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use hamok::backup::{FileReader, Image, Outline};
use hamok::embedding::RestoreError;
use hamok::operating::{EntryId, GroupId};

use super::error::{AdminError, FileFault, io_at};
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
    /// The damaged folders that have no usable data. They are also in `empty`.
    unusable: Vec<PathBuf>,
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
    /// What it has lost. Only [`Recovery::plan_with_damaged`] accepts such a folder.
    pub loss: Option<Loss>,
    folder: Locked,
}

/// What a damaged folder has lost. Acknowledged changes after [its last entry](Outline::last) may be among that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loss {
    /// The log is damaged after its [valid bytes](Outline::valid_bytes), so the rest cannot be used.
    End {
        /// The size of the rest.
        bytes: u64,
    },
    /// Other members had proof that the log is an old copy, or has lost entries.
    Outdated,
}

/// The folders of a recovery, sorted by what they contain.
#[derive(Default)]
struct Folders {
    survivors: Vec<Survivor>,
    empty: Vec<Locked>,
    unusable: Vec<PathBuf>,
}

/// What a recovery does with a damaged folder.
#[derive(Clone, Copy, PartialEq, Eq)]
enum IfDamaged {
    Refuse,
    UseValidPart,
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
        Self::of_folders(Folders::read(folders, IfDamaged::Refuse)?, reused)
    }

    /// Like [`plan`](Self::plan), but also uses damaged folders, each up to its damage.
    ///
    /// **All changes after the damage are lost unless another folder has them, even acknowledged ones.**
    /// [`Survivor::loss`] describes that. [`execute`](Self::execute) keeps each damaged log under a new name.
    ///
    /// # Errors
    /// As for `plan`. [`AdminError::NothingBeforeDamage`] if only [unusable](Self::unusable) folders have data.
    pub fn plan_with_damaged(
        folders: impl IntoIterator<Item = impl AsRef<Path>>,
        reused: &[String],
    ) -> Result<Self, AdminError> {
        Self::of_folders(Folders::read(folders, IfDamaged::UseValidPart)?, reused)
    }

    fn of_folders(folders: Folders, reused: &[String]) -> Result<Self, AdminError> {
        let Folders { mut survivors, empty, unusable } = folders;
        if survivors.is_empty()
            && let Some(path) = unusable.first()
        {
            return Err(AdminError::NothingBeforeDamage(path.clone()));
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
        let plan = Self { survivors, empty, unusable, addresses, reduced: None };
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

    /// Returns the folders whose logs are damaged within the snapshot, or before their first entry. None of their
    /// data can be used.
    #[must_use]
    pub fn unusable(&self) -> &[PathBuf] {
        &self.unusable
    }

    /// Returns whether the undamaged folders are those of a majority of the voters in the newest one. Unless they are
    /// outdated copies, their servers can then simply start again.
    #[must_use]
    pub fn has_majority(&self) -> bool {
        let undamaged = self.survivors.iter().filter(|it| it.loss.is_none());
        let is_here = |peer| undamaged.clone().any(|it| it.outline.peer == Some(peer));
        self.survivors[0].outline.configuration.is_quorum(is_here)
    }

    /// Returns whether the newest folder is already that of a new group, which has not started yet, and
    /// nothing is to be left out of it.
    #[must_use]
    pub fn is_done(&self) -> bool {
        let newest = &self.survivors[0];
        newest.outline.starts == 0 && newest.loss.is_none() && self.reduced.is_none()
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
        let newest = &self.survivors[0];
        let mut scan = Scan(FileReader::new());
        if let Err(error) = newest.folder.read(&mut scan) {
            let is_planned = newest.loss.is_some() && scan.0.outline() == newest.outline;
            if !is_planned {
                return Err(error);
            }
        }

        let mut stored = scan.into_stored();
        stored.accept_loss();
        found(stored, without)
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

impl Folders {
    /// Locks and checks each folder once.
    fn read(
        paths: impl IntoIterator<Item = impl AsRef<Path>>,
        if_damaged: IfDamaged,
    ) -> Result<Self, AdminError> {
        let mut folders = Self::default();
        let mut seen = BTreeSet::new();
        for path in paths {
            let path = path.as_ref();
            if seen.insert(fs::canonicalize(path).map_err(io_at(path))?) {
                folders.add(path, if_damaged)?;
            }
        }
        Ok(folders)
    }

    fn add(&mut self, path: &Path, if_damaged: IfDamaged) -> Result<(), AdminError> {
        let folder = Locked::new(path)?;
        let mut scan = Scan(FileReader::without_data());

        match folder.read(&mut scan) {
            Ok(outline) => {
                self.survivors.push(Survivor { path: path.into(), outline, loss: None, folder });
            }
            Err(AdminError::File { fault: FileFault::Empty, .. }) => {
                // Even a log without entries may tie its server to the former group.
                if path.join(LOG).exists() {
                    self.empty.push(folder);
                }
            }
            Err(AdminError::File { fault, .. })
                if fault.is_damage() && if_damaged == IfDamaged::UseValidPart =>
            {
                self.add_damaged(path, folder, &scan.0)?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// `reader` has read the log up to its damage.
    fn add_damaged(
        &mut self,
        path: &Path,
        folder: Locked,
        reader: &FileReader,
    ) -> Result<(), AdminError> {
        let outline = reader.outline();
        let loss = match reader.check_end() {
            Ok(()) => Some(Loss::End { bytes: folder.log_bytes()? - outline.valid_bytes }),
            Err(RestoreError::DataLost) => Some(Loss::Outdated),
            Err(_) => None,
        };

        if loss.is_some() && outline.last != EntryId::ZERO {
            self.survivors.push(Survivor { path: path.into(), outline, loss, folder });
        } else {
            self.unusable.push(path.into());
            self.empty.push(folder);
        }
        Ok(())
    }
}
