//! Turns a trail into lines, in the order in which they took effect.

use hamok::internal::SortedMap;
use hamok::internal::describe::{Edit, Key};
use hamok::operating::{CollectionKind, Index};
use hamok_app::internal::observation::{Activity, Progress};

use super::calls::suspicion_of;
use super::line::{Kind, Line, Suspicion};
use super::narrator::Narrator;
use super::trail::{Act, FINAL_CHECK, Mention, Stamp};

/// What the log says about requests for locks and about jobs, by their collection and their name.
#[derive(Default)]
struct Holdings {
    /// The entry that has ended each.
    ends: SortedMap<Key, Index>,
    values: SortedMap<Key, String>,
}

impl Narrator<'_> {
    pub(super) fn narrate(&mut self) {
        let trail = self.trail;
        for read in &trail.reads {
            self.add_read(read);
        }
        self.add_calls();
        self.add_changes();

        let holdings = self.holdings();
        for act in trail.acts.values() {
            match &act.activity {
                Activity::Lock(name, _) => self.add_lock(act, name, &holdings),
                Activity::Job(name) => self.add_job(act, name, &holdings),
                Activity::Stream(name) => self.add_stream(act, name.as_deref()),
                Activity::Sleep(time) => self.add_kill(act, &format!("sleep({time:?})")),
                Activity::Ready => self.add_failure(act, "ready()".to_owned(), &[]),
                Activity::Return(Some(error)) if trail.task_of(act).name != FINAL_CHECK => {
                    let text = format!("ends with an error: {error}");
                    self.add(Kind::Other, act.begun, text, &[]).suspect(Suspicion::Rejected);
                }
                Activity::Call(_)
                | Activity::Outcome(..)
                | Activity::Read(_)
                | Activity::Return(_) => {}
            }
        }

        for note in &trail.notes {
            let line = self.add(Kind::Mention(note.kind), note.stamp, note.text.clone(), &[]);
            line.actor = note.actor.clone().or(line.actor.take());
            line.suspicion = (note.kind == Mention::Warning).then_some(Suspicion::Warning);
        }

        self.drop_earlier_checks();
        // At one moment, the nodes apply entries before the tasks run.
        self.lines.sort_by_key(|line| {
            let is_applied = line.kind == Kind::Change || line.at > line.stamp.at;
            let position = line.index.filter(|_| is_applied).map(|index| (index, !line.is_write()));
            (line.at, !is_applied, position, line.stamp.order)
        });
        self.edits.sort_by_key(|edit| edit.at);
    }

    fn holdings(&self) -> Holdings {
        let mut holdings = Holdings::default();
        for (index, effect) in &self.effects {
            for (change, description) in effect.commit.changes.iter().zip(&effect.changes) {
                let name = change.collection();
                match (change.kind(), description.edits.first()) {
                    (CollectionKind::Lock, Some(Edit::Remove(request))) => {
                        holdings.ends.insert(key(name, request), *index);
                    }
                    (CollectionKind::Jobs, Some(Edit::Set(job, value))) => {
                        holdings.values.insert(key(name, job), value.clone());
                    }
                    _ => {}
                }
            }
        }
        holdings
    }

    /// Adds what the group does by itself, such as an expiry. Guards and workers have their own lines.
    fn add_changes(&mut self) {
        for effect in self.effects.values().filter(|effect| !effect.has_caller) {
            for (change, description) in effect.commit.changes.iter().zip(&effect.changes) {
                let is_given_up = description.nature.gives_up;
                let is_of_worker = change.kind() == CollectionKind::Jobs
                    && (effect.call.is_some()
                        || change.granted().is_some()
                        || description.edits.is_empty());
                if change.kind() == CollectionKind::Lock || is_of_worker && !is_given_up {
                    continue;
                }

                let stamp = Stamp { at: effect.commit.at, ..Stamp::default() };
                self.lines.push(Line {
                    keys: description.keys.clone(),
                    changed: description.keys.clone(),
                    index: Some(effect.commit.index),
                    suspicion: is_given_up.then_some(Suspicion::GivenUp),
                    ..Line::new(Kind::Change, stamp, None, description.text.clone())
                });
            }
        }
    }

    fn add_lock(&mut self, act: &Act, name: &str, holdings: &Holdings) {
        let keys = [Key::all(name)];
        let task = self.trail.task_of(act);
        let Some(request) = act.lock_request() else { return self.add_lock_request(act, name) };

        let end = holdings.ends.get(&key(name, &format!("request {request}"))).copied();
        self.add(Kind::Locked(end), act.steps[0].0, format!("gets the lock {name}"), &keys);
        if let Some((stamp, Progress::Lost)) = act.steps.last() {
            self.add(Kind::Other, *stamp, format!("detects the loss of the lock {name}"), &keys);
        }

        let effect = end.map(|index| &self.effects[&index]);
        let removed_at = effect.map(|effect| effect.commit.at);
        let is_taken = effect.is_some_and(|effect| effect.call.is_none());
        if let Some(at) = removed_at.filter(|_| is_taken) {
            let text = format!("takes the lock {name} from {}", task.actor.name);
            let has_guard = act.ended.or(task.killed).is_none_or(|end| at < end.at);
            let line = self.add(Kind::Change, Stamp { at, ..Stamp::default() }, text, &keys);
            line.index = end;
            if has_guard {
                line.text += ", which still has its guard";
                line.suspect(Suspicion::LostLock);
            }
        }
        if let Some(mut stamp) = act.ended {
            // `release` keeps the guard until its reply, which may arrive after that of the next holder.
            if let Some(at) = removed_at.filter(|_| !is_taken) {
                stamp.at = stamp.at.min(at);
                stamp.order = if stamp.at == at { act.begun.order } else { stamp.order };
            }
            self.add(Kind::Unlocked, stamp, format!("releases the lock {name}"), &keys);
        }
    }

    /// Adds a request that has not got its lock.
    fn add_lock_request(&mut self, act: &Act, name: &str) {
        let keys = [Key::all(name)];
        match (act.steps.first(), act.ended) {
            (Some((stamp, Progress::NotLocked)), _) => {
                self.add(Kind::Other, *stamp, format!("try_lock({name})"), &keys).result =
                    "None".into();
            }
            (Some(_), _) => self.add_failure(act, format!("lock({name})"), &keys),
            (None, Some(stamp)) => {
                self.add(Kind::Other, stamp, format!("stops waiting for the lock {name}"), &keys);
            }
            (None, None) if self.trail.task_of(act).killed.is_some() => {
                self.add_kill(act, &format!("lock({name})"));
            }
            (None, None) => {
                let text = format!("waits until the end for {}", self.trail.awaited(act));
                self.add(Kind::Blocked, act.begun, text, &keys);
            }
        }
    }

    fn add_job(&mut self, act: &Act, name: &str, holdings: &Holdings) {
        self.add_failure(act, format!("work({name})"), &[Key::all(name)]);
        let Some((stamp, Progress::Attempt(job, attempt))) = act.steps.first() else { return };

        let id = key(name, &job.to_string());
        let value = holdings.values.get(&id).map_or("?", String::as_str);
        let keys = [id, key(name, value)];
        let text = format!("begins {job} of {name}, attempt {attempt}: {value}");
        self.add(Kind::Attempt, *stamp, text, &keys);

        let Some((stamp, end)) = act.steps.get(1) else {
            if let Some(stamp) = act.ended {
                self.add(Kind::Other, stamp, format!("drops its worker during {job}"), &keys);
            }
            return;
        };
        let text = if let Progress::Attempted(result) = end {
            result.as_ref().map_or_else(
                |reason| format!("fails {job}: {reason}"),
                |()| format!("finishes {job}"),
            )
        } else {
            format!("abandons {job}, since another worker may get it")
        };
        let has_failed = !matches!(end, Progress::Attempted(Ok(())));
        self.add(Kind::Other, *stamp, text, &keys).suspicion =
            has_failed.then_some(Suspicion::FailedJob);
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others do not concern streams")]
    fn add_stream(&mut self, act: &Act, name: Option<&str>) {
        let keys = Vec::from_iter(name.map(Key::all));
        let name = name.unwrap_or("the group's events");
        self.add(Kind::Gap, act.begun, format!("opens a stream of {name}"), &keys);

        for (stamp, progress) in &act.steps {
            match progress {
                Progress::Changed(change) => {
                    self.catalog.add_change(change);
                    let item = self.catalog.change(change);
                    let text = format!("receives {}", item.text);
                    self.add(Kind::Item, *stamp, text, &item.keys).index = Some(change.index());
                }
                Progress::Emitted(emission) => {
                    let item = self.catalog.emission(emission);
                    self.add(Kind::Item, *stamp, format!("receives {}", item.text), &item.keys);
                }
                Progress::Event(event) => {
                    self.add(Kind::Other, *stamp, format!("receives the event: {event}"), &[]);
                }
                Progress::Missed(reason) => {
                    let text = format!("misses items of {name}: {reason}");
                    self.add(Kind::Gap, *stamp, text, &keys).suspect(Suspicion::Missed);
                }
                _ => {}
            }
        }
    }

    fn add_failure(&mut self, act: &Act, text: String, keys: &[Key]) {
        if let Some((stamp, Progress::Failed(failure))) = act.steps.last() {
            let line = self.add(Kind::Other, *stamp, text, keys);
            line.result = failure.to_string();
            line.suspect(suspicion_of(failure, false));
        }
    }

    fn add_kill(&mut self, act: &Act, wait: &str) {
        if let Some(stamp) = self.trail.task_of(act).killed {
            self.add(Kind::Killed, stamp, format!("is interrupted in {wait}"), &[]);
        }
    }

    /// The final check is repeated until the time limit. Only its last attempt has caused the failure.
    fn drop_earlier_checks(&mut self) {
        let tasks = &self.trail.tasks;
        let last = tasks.iter().rposition(|task| task.name == FINAL_CHECK);
        self.lines.retain(|line| {
            let check = line.stamp.task.filter(|task| tasks[task.0].name == FINAL_CHECK);
            // The simulator begins each attempt with this call.
            let is_routine =
                line.kind == Kind::Query && line.keys.is_empty() && line.result.is_empty();
            line.is_write() || check.is_none_or(|task| Some(task.0) == last && !is_routine)
        });
    }
}

fn key(collection: &str, text: &str) -> Key {
    Key { collection: collection.to_owned(), text: text.to_owned(), is_prefix: false }
}
