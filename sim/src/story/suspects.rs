//! Finds the patterns of common bugs, which consist of several lines.
//!
//! A remark states a fact of the run. Whether that fact has caused the failure is only a guess.

use hamok::internal::describe::Key;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;

use super::folding::fold;
use super::line::{Kind, Line, Suspicion, overlap, seconds};
use super::trail::{FINAL_CHECK, Mention, SECOND_RELEASE, TaskId, Trail};

/// The lines of a run, and tables of their positions.
pub(super) struct Lines {
    pub(super) all: Vec<Line>,
    /// Those of each piece of work.
    works: SortedMap<u64, Vec<usize>>,
    /// Those that show the changes of each log entry.
    effects: SortedMap<Index, Vec<usize>>,
}

impl Lines {
    pub(super) fn new(all: Vec<Line>, trail: &Trail) -> Self {
        let mut works = SortedMap::<_, Vec<_>>::new();
        let mut effects = SortedMap::<_, Vec<_>>::new();
        for (position, line) in all.iter().enumerate() {
            if line.stamp.task.is_some() && line.kind != Kind::Mention(Mention::Round) {
                works.entry(line.stamp.work).or_default().push(position);
            }
            if let Some(index) = line.index.filter(|_| line.is_write() || line.kind == Kind::Change)
            {
                effects.entry(index).or_default().push(position);
            }
        }

        let mut lines = Self { all, works, effects };
        for position in 0..lines.all.len() {
            lines.find_missed_write(position);
            lines.find_interleaving(position);
            lines.find_overwrite(position);
            lines.find_repetition(position);
            lines.find_lost_entry(position, trail);
        }
        lines.find_other_release(trail);
        lines.find_skipped_writes();
        lines.follow_locks();
        lines.follow_jobs();
        lines.follow_streams();

        for work in lines.works.values() {
            fold(&mut lines.all, work);
        }
        for position in 0..lines.all.len() {
            lines.find_half_done(position);
        }
        lines
    }

    /// Returns the positions of the previous lines of the same piece of work, the nearest first.
    pub(super) fn before(&self, position: usize) -> impl Iterator<Item = usize> {
        let work = self.work_of(position);
        work[..work.partition_point(|other| *other < position)].iter().rev().copied().take(REACH)
    }

    /// Returns the positions of the next lines of the same piece of work.
    pub(super) fn after(&self, position: usize) -> impl Iterator<Item = usize> {
        let work = self.work_of(position);
        work[work.partition_point(|other| *other <= position)..].iter().copied().take(REACH)
    }

    fn work_of(&self, position: usize) -> &[usize] {
        self.works.get(&self.all[position].stamp.work).map_or(&[], Vec::as_slice)
    }

    /// Returns the positions of the changes after a log entry.
    fn effects_after(&self, index: Index) -> impl Iterator<Item = usize> {
        self.effects.range(index.next()..).flat_map(|(_, positions)| positions).copied()
    }

    fn mark(&mut self, position: usize, suspicion: Suspicion, remark: String, evidence: &[usize]) {
        let line = &mut self.all[position];
        line.suspect(suspicion);
        line.remarks.push(remark);
        line.evidence.extend(evidence);
    }

    /// Finds the write that a stale read has not seen.
    fn find_missed_write(&mut self, position: usize) {
        let read = &self.all[position];
        if let (Some(Suspicion::StaleRead), Some(index)) = (read.suspicion, read.index) {
            let write = self
                .effects_after(index)
                .find(|write| overlap(&self.all[*write].changed, &read.keys));
            self.all[position].evidence.extend(write);
        }
    }

    /// Finds another write between a task's read of a key, and its write that does not check that key.
    fn find_interleaving(&mut self, position: usize) -> Option<()> {
        let write = Some(&self.all[position]).filter(|line| line.is_write())?;
        let last_reads = self.before(position).take_while(|other| !self.all[*other].is_write());
        let reads =
            Vec::from_iter(self.read_behind(position).into_iter().chain(last_reads.take(NEAR)));

        let (read, other) = reads.into_iter().find_map(|read| {
            let Line { keys, index, .. } = Some(&self.all[read]).filter(|line| line.is_read())?;
            let is_read_again =
                |later: usize| later < position && overlap(&self.all[later].keys, keys);
            if overlap(keys, &write.nature.checked) || self.after(read).any(is_read_again) {
                return None;
            }
            let between =
                self.effects_after((*index)?).take_while(|it| self.all[*it].index < write.index);
            Some((read, between.filter(|other| overlap(&self.all[*other].changed, keys)).last()?))
        })?;

        let remark = format!(
            "its read at {} has not seen the write of {} at {}",
            seconds(self.all[read].at),
            self.all[other].actor_name(),
            seconds(self.all[other].at)
        );
        // To race for one key is rarely harmless. To read a value that changes often is.
        let is_race = overlap(&self.all[other].changed, &write.changed)
            || self.before(other).take(NEAR).any(|its| self.all[its].keys == self.all[read].keys);
        let suspicion = if is_race { Suspicion::Interleaved } else { Suspicion::StaleRead };
        let mut evidence = vec![read, other];
        evidence.extend(self.before(other).take(1));
        self.mark(position, suspicion, remark, &evidence);
        Some(())
    }

    /// Finds a write that replaces the value of another piece of work without having looked at it.
    fn find_overwrite(&mut self, position: usize) -> Option<()> {
        let write = &self.all[position];
        if write.assigned.is_empty() || self.has_looked(position) {
            return None;
        }

        let mut earlier =
            self.effects.range(..write.index?).rev().flat_map(|(_, all)| all).copied();
        let lost = earlier.find(|other| overlap(&self.all[*other].changed, &write.assigned))?;
        let other = &self.all[lost];
        let has_looked = self.has_looked(lost);
        if !overlap(&other.assigned, &write.assigned)
            || other.stamp.work == write.stamp.work
            || !has_looked && (other.actor == write.actor || other.text == write.text)
        {
            return None;
        }

        let remark = format!(
            "replaces the write of {} at {} without reading it",
            other.actor_name(),
            seconds(other.at)
        );
        let suspicion = if has_looked { Suspicion::Interleaved } else { Suspicion::Overwrites };
        self.mark(position, suspicion, remark, &[lost]);
        Some(())
    }

    /// Returns whether a write depends on the value that it changes.
    fn has_looked(&self, position: usize) -> bool {
        let Line { nature, changed, .. } = &self.all[position];
        nature.accumulates
            || overlap(&nature.checked, changed)
            || self.read_behind(position).is_some()
    }

    /// Returns the line in which a piece of work has last used the keys of its write, if that is a read.
    fn read_behind(&self, write: usize) -> Option<usize> {
        let last = self.before(write).find(|other| {
            self.all[*other].index.is_some()
                && overlap(&self.all[*other].keys, &self.all[write].changed)
        });
        last.filter(|read| self.all[*read].is_read())
    }

    /// Finds a call that was executed with an unknown outcome, and then executed again.
    fn find_repetition(&mut self, position: usize) {
        let first = &self.all[position];
        if first.suspicion != Some(Suspicion::Unknown) || !first.is_write() {
            return;
        }
        if let Some(second) = self.equal_write(first, self.after(position)) {
            let remark = format!("the call of {} is executed a second time", seconds(first.at));
            self.mark(second, Suspicion::Repeated, remark, &[position]);
        }
    }

    /// Finds the same call as `first`, if to repeat it changes the data again.
    fn equal_write(&self, first: &Line, mut others: impl Iterator<Item = usize>) -> Option<usize> {
        let is_equal =
            |other: &usize| self.all[*other].is_write() && self.all[*other].text == first.text;
        others.find(is_equal).filter(|_| first.nature.accumulates && first.is_write())
    }

    /// Finds a call that ends with its process, at or after a write that a repetition would not replace.
    fn find_half_done(&mut self, position: usize) {
        let line = &self.all[position];
        if line.suspicion != Some(Suspicion::Interrupted) {
            return;
        }

        let is_lasting =
            |line: &Line| line.is_write() && (line.nature.accumulates || !line.is_repetition);
        let last = self.before(position).take(NEAR).find(|other| self.all[*other].is_write());
        let write = last.filter(|write| is_lasting(&self.all[*write]));
        if write.is_some() || is_lasting(line) {
            self.all[position].suspect(Suspicion::HalfDone);
            self.all[position].evidence.extend(write);
        }
    }

    /// Finds an owned entry that stays away although its process still runs.
    fn find_lost_entry(&mut self, position: usize, trail: &Trail) -> Option<()> {
        let expiry = &self.all[position];
        if expiry.kind != Kind::Change {
            return None;
        }

        let changes_it = |line: &Line| overlap(&line.changed, &expiry.changed);
        let write = self.all[..position].iter().rposition(changes_it)?;
        let owner = &trail.tasks[self.all[write].stamp.task?.0];
        let is_owned = self.all[write].nature.is_owned;
        if !is_owned || owner.killed.is_some() || self.all[position + 1..].iter().any(changes_it) {
            return None;
        }

        let remark =
            format!("its owner, {}, still runs, but does not set it again", owner.actor.name);
        self.mark(position, Suspicion::LostEntry, remark, &[write]);
        Some(())
    }

    /// Finds the value of another release in the last line of the failed task, which has often failed to decode it.
    fn find_other_release(&mut self, trail: &Trail) -> Option<()> {
        // The final check always runs after the upgrade.
        let task =
            trail.failed_tasks().pop().filter(|task| trail.tasks[task.0].name != FINAL_CHECK)?;
        let position = self.all.iter().rposition(|line| line.stamp.task == Some(task))?;
        let read = &self.all[position];
        if read.suspicion.is_some_and(|other| other != Suspicion::Rejected) {
            return None;
        }

        let own_upgrade = self.upgrade_before(position);
        let mut replaced = Vec::new();
        for (write, line) in self.all[..position].iter().enumerate().rev() {
            let mut keys = line.changed.clone();
            keys.retain(|key| {
                !replaced.contains(key) && read.keys.iter().any(|read| read.overlaps(key))
            });
            if keys.is_empty() || read.index.is_some_and(|seen| line.index > Some(seen)) {
                continue;
            }

            let upgrade = self.upgrade_before(write);
            if line.actor.is_some() && upgrade.is_some() != own_upgrade.is_some() {
                let [own, other] =
                    if upgrade.is_some() { ["first", "second"] } else { ["second", "first"] };
                let remark = format!(
                    "the {own} release reads what the {other} has written at {}",
                    seconds(line.at)
                );
                self.mark(
                    position,
                    Suspicion::OtherRelease,
                    remark,
                    &[write, upgrade.or(own_upgrade)?],
                );
                return Some(());
            }
            replaced.extend(keys);
        }
        None
    }

    /// Returns the position of the line in which the machine of a line has started with the second release.
    fn upgrade_before(&self, position: usize) -> Option<usize> {
        let actor = &self.all[position].actor;
        self.all[..position]
            .iter()
            .position(|line| line.text == SECOND_RELEASE && line.actor == *actor)
    }

    /// Finds writes that a failure has separated from the write that usually follows them.
    fn find_skipped_writes(&mut self) {
        let collection =
            |position: usize| Some(self.all[position].changed.first()?.collection.as_str());
        let successor = |position| self.after(position).take(NEAR).find_map(collection);

        let mut successors = SortedMap::<&str, Vec<Option<&str>>>::new();
        let mut troubled = Vec::new();
        for position in 0..self.all.len() {
            let Some(name) = collection(position) else { continue };
            let mut near = [position].into_iter().chain(self.after(position).take(NEAR));
            match near
                .find(|other| self.all[*other].suspicion.is_some_and(Suspicion::follows_fault))
            {
                Some(trouble) => troubled.push((position, name, trouble)),
                None => successors.entry(name).or_default().push(successor(position)),
            }
        }

        let mut found = Vec::new();
        for (position, name, trouble) in troubled {
            let Some(others) = successors.get(name) else { continue };
            if let Some(usual) = others[0]
                && usual != name
                && others.iter().all(|other| *other == Some(usual))
                && !self.after(position).any(|next| collection(next) == Some(usual))
            {
                found.push((position, Key::all(usual), trouble));
            }
        }

        for (position, skipped, trouble) in found {
            let remark =
                format!("the change of {} that usually follows is missing", skipped.collection);
            self.mark(position, Suspicion::HalfDone, remark, &[trouble]);
            self.all[position].skipped = Some(skipped);
        }
    }

    /// Finds what tasks do with a guard whose lock they have lost, and waits that never end.
    fn follow_locks(&mut self) {
        let mut guards = SortedMap::<Option<TaskId>, Vec<usize>>::new();
        for position in 0..self.all.len() {
            let line = &self.all[position];
            let own = guards.entry(line.stamp.task).or_default();
            if let Kind::Locked(_) = line.kind {
                own.push(position);
                self.explain_loss(position);
                continue;
            }

            for &guard in &*own {
                self.find_use_after_loss(position, guard);
            }
            if self.all[position].kind == Kind::Unlocked {
                own.retain(|guard| self.all[*guard].keys != self.all[position].keys);
            }
        }

        for position in 0..self.all.len() {
            let line = &self.all[position];
            if line.kind != Kind::Blocked {
                continue;
            }
            let own = &guards[&line.stamp.task];
            let holder = self.all.iter().rposition(|other| {
                matches!(other.kind, Kind::Locked(None)) && other.keys == line.keys
            });
            let is_blocked =
                |holder: usize| self.after(holder).any(|next| self.all[next].kind == Kind::Blocked);
            let is_cycle = !own.is_empty() && holder.is_some_and(is_blocked);

            let line = &mut self.all[position];
            line.suspect(if is_cycle { Suspicion::Deadlock } else { Suspicion::Warning });
            line.evidence.extend(own.iter().copied().chain(holder));
        }
    }

    /// Returns the position of the line in which the group takes the lock from a guard.
    fn loss_of(&self, guard: usize) -> Option<usize> {
        let Kind::Locked(Some(end)) = self.all[guard].kind else { return None };
        self.effects
            .get(&end)?
            .iter()
            .copied()
            .find(|other| self.all[*other].keys == self.all[guard].keys)
    }

    /// Links the loss of a lock to its former and its next holder.
    fn explain_loss(&mut self, guard: usize) {
        let Some(loss) = self.loss_of(guard) else { return };
        let next_holder = (loss..self.all.len()).find(|other| {
            matches!(self.all[*other].kind, Kind::Locked(_))
                && self.all[*other].keys == self.all[guard].keys
        });
        self.all[loss].evidence.push(guard);
        self.all[loss].evidence.extend(next_holder);
    }

    fn find_use_after_loss(&mut self, position: usize, guard: usize) {
        let line = &self.all[position];
        if let Some(loss) = self.loss_of(guard)
            && line.is_write()
            && line.index > self.all[loss].index
        {
            let lock = &self.all[guard].keys[0].collection;
            let remark = format!(
                "executed without the lock {lock}, which it lost at {}",
                seconds(self.all[loss].at)
            );
            self.mark(position, Suspicion::WithoutLock, remark, &[loss]);
        }
    }

    /// Finds jobs that begin again, and the writes that they repeat.
    fn follow_jobs(&mut self) {
        let mut attempts = SortedMap::<Key, Vec<usize>>::new();
        for position in 0..self.all.len() {
            let line = &self.all[position];
            if line.suspicion == Some(Suspicion::GivenUp)
                && let Some(&last) = attempts.get(&line.keys[0]).and_then(|all| all.last())
            {
                let evidence =
                    Vec::from_iter([last].into_iter().chain(self.after(last).take(NEAR)));
                let remark = "the job has no attempt left".to_owned();
                self.mark(position, Suspicion::GivenUp, remark, &evidence);
            }
            if self.all[position].kind != Kind::Attempt {
                continue;
            }
            let earlier = attempts.entry(self.all[position].keys[0].clone()).or_default();
            if let Some(&last) = earlier.last() {
                let job = &self.all[position].keys[..1];
                let mut evidence = vec![last];
                evidence.extend(self.after(last).take(NEAR));
                evidence.extend((last..position).rfind(|other| self.all[*other].changed == job));
                let first = &self.all[last];
                let remark = format!("{} began it at {}", first.actor_name(), seconds(first.at));
                self.mark(position, Suspicion::SecondAttempt, remark, &evidence);
            }

            for write in Vec::from_iter(self.after(position)) {
                let before = earlier.iter().rev().flat_map(|attempt| self.after(*attempt));
                if let Some(first) = self.equal_write(&self.all[write], before) {
                    let time = seconds(self.all[first].at);
                    let remark =
                        format!("an earlier attempt at this job has done the same at {time}");
                    self.mark(write, Suspicion::Repeated, remark, &[first, position]);
                }
            }
            earlier.push(position);
        }
    }

    /// Finds the changes that the reader of a stream has not received.
    ///
    /// A published event is no suspect, since a reader often has a good reason not to receive it.
    fn follow_streams(&mut self) {
        let mut gaps = SortedMap::<Reader, Vec<usize>>::new();
        let mut received = SortedSet::new();
        for (position, line) in self.all.iter().enumerate() {
            let Some(key) = line.keys.last() else { continue };
            if line.kind == Kind::Gap {
                gaps.entry(Reader::of(line, key)).or_default().push(position);
            } else if line.kind == Kind::Item {
                received.insert((Reader::of(line, key), line.index, key.clone()));
            }
        }

        for position in 0..self.all.len() {
            let line = &self.all[position];
            let keys = &line.changed;

            let mut names = Vec::new();
            let mut evidence = Vec::new();
            for (reader, gaps) in &gaps {
                let Some(key) = keys.iter().rfind(|key| key.collection == reader.collection) else {
                    continue;
                };
                let gap = gaps.iter().copied().find(|gap| *gap > position);
                // Without a gap, a change is still on its way, or outside of the stream's prefix.
                let is_due = gap.is_some_and(|gap| !self.catches_up(gap));
                let item = (reader.clone(), line.index, key.clone());
                if is_due && !received.contains(&item) && !line.nature.subscribes {
                    names.push(reader.actor.as_str());
                    evidence.extend(gap);
                }
            }

            if !names.is_empty() {
                let remark = format!("no stream of {} returns this", names.join(" or "));
                self.mark(position, Suspicion::Missed, remark, &evidence);
            }
        }
    }

    /// Returns whether a task reads the collection after a gap in its stream.
    fn catches_up(&self, gap: usize) -> bool {
        self.after(gap).take(NEAR).any(|next| {
            self.all[next].kind == Kind::LocalRead
                && overlap(&self.all[next].keys, &self.all[gap].keys)
        })
    }
}

/// A machine that has had a stream of a collection.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Reader {
    actor: String,
    collection: String,
}

impl Reader {
    fn of(line: &Line, key: &Key) -> Self {
        Self { actor: line.actor_name().to_owned(), collection: key.collection.clone() }
    }
}

/// The most lines of a piece of work that are searched in each direction.
const REACH: usize = 40;
/// The number of lines that count as the direct neighbours of one.
pub(super) const NEAR: usize = 3;
