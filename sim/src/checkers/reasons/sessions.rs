//! A model of the sessions. It follows the committed log, and predicts which commands run and which sessions end.

use hamok::embedding::{Identity, Request, SessionId, SessionLimits};
use hamok::events::{Diagnostic, Event};
use hamok::internal::{Entry, EntryContent, SortedMap};
use hamok::operating::Index;

use crate::checkers::steps::events;
use crate::observation::{Cluster, Step, newly_committed};

#[derive(Debug, Default)]
pub(crate) struct Sessions {
    open: SortedMap<u64, Session>,
    entries: Vec<Predicted>,
    /// The number of entries without those with time.
    age: u64,
}

#[derive(Debug, Default)]
struct Session {
    owner: Option<Identity>,
    last_used: u64,
    answered_below: u64,
    executed: Vec<u64>,
}

/// The session, the sequence number and `answered_below` of a command.
pub(super) type CommandId = [u64; 3];

/// What an entry does to the sessions, and what nodes have reported of it.
#[derive(Debug, Default)]
pub(super) struct Predicted {
    pub(super) command: Option<(CommandId, Fate)>,
    /// The process whose session the command uses.
    pub(super) owner: Option<Identity>,
    pub(super) expired: Vec<(u64, Option<Identity>)>,
    open: u64,
    pub(super) has_changes: bool,
    /// The limit of the state for which it was refused.
    pub(super) exceeds: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Executed,
    Duplicate,
    /// Its number is below an earlier `answered_below`.
    Outdated,
    /// A lower number of a node's session may still run.
    Skipped,
    OutsideWindow,
    NoSession,
}

impl Sessions {
    /// Follows the entries that a step commits, and compares those that it applies.
    pub(crate) fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        for entry in newly_committed(cluster, step, self.entries.len() as u64) {
            let mut predicted = Predicted::default();
            self.apply(entry, cluster.node(step.node).config.sessions, &mut predicted);
            self.entries.push(Predicted { open: self.open.len() as u64, ..predicted });
        }
        if step.before.applied == step.after.applied {
            return Ok(());
        }
        let (mut expired, mut has_changes, mut exceeds) = (Vec::new(), false, None);
        for event in events(step) {
            has_changes |= matches!(event, Event::Changed(_) | Event::Message { .. });
            if let Event::Diagnostic(Diagnostic::SessionExpired { session }) = event {
                expired.push(session.opened_at().get());
            } else if let Event::Diagnostic(Diagnostic::StateFull {
                limit, refused: true, ..
            }) = event
            {
                exceeds = Some(*limit);
            } else if let Event::Diagnostic(Diagnostic::Applied { entry, .. }) = event
                && let Some(it) = self.entries.get_mut(position(entry.index))
            {
                it.has_changes |= std::mem::take(&mut has_changes);
                it.exceeds = exceeds.take();
                let runs = it.command.is_none_or(|(_, fate)| fate == Fate::Executed);
                if !expired.iter().eq(it.expired.iter().map(|it| &it.0)) || it.has_changes && !runs
                {
                    return Err(format!("{entry} has ended the sessions {expired:?}: {it:?}"));
                }
                expired.clear();
            }
        }
        let open = step.after.load.sessions;
        let wrong = self.at(step.after.applied).filter(|it| it.open != open);
        wrong.map_or(Ok(()), |it| Err(format!("{open} sessions are open: {it:?}")))
    }

    pub(super) fn at(&self, index: Index) -> Option<&Predicted> {
        self.entries.get(position(index))
    }

    /// Returns the entries after one index and up to another.
    pub(super) fn between(&self, after: Index, last: Index) -> impl Iterator<Item = &Predicted> {
        (after.get()..last.get()).filter_map(|index| self.at(Index::new(index).next()))
    }

    /// Returns whether a committed or one of the `later` entries has this command, or ends the wait for it.
    pub(super) fn has_reached<'a>(
        &self,
        [session, number, _]: CommandId,
        later: impl Iterator<Item = &'a Entry>,
    ) -> bool {
        let committed = self.entries.iter().rev().filter_map(|it| it.command);
        let committed = committed.filter(|it| it.1 != Fate::Skipped).map(|it| it.0);
        let mut all = later.filter_map(|it| id_in(it.command()?)).chain(committed);
        all.any(|it| it[0] == session && (it[1] == number || it[2] > number))
    }

    fn apply(&mut self, entry: &Entry, limits: SessionLimits, predicted: &mut Predicted) {
        if entry.command().is_none() && matches!(entry.content(), Some(EntryContent::Time(_))) {
            return;
        }
        self.age += 1;
        while self.age > limits.lifetime_entries
            && let Some((_, id)) =
                self.oldest().filter(|it| self.age - it.0 > limits.lifetime_entries)
        {
            self.close(id, predicted);
        }
        let Some(bytes) = entry.command() else { return };
        // The format of the log is fixed: a version, the kind of the command, and its fields.
        let (index, kind, fields) = (entry.id().index.get(), bytes[1], &bytes[2..]);
        if kind == OPEN_SESSION {
            let owner: Identity = postcard::from_bytes(fields).expect("it names a process");
            let is_of_node = |it: &Session| it.owner.is_some_and(|it| it.peer.id == owner.peer.id);
            let session = self.open.iter_mut().find(|(_, it)| is_of_node(it));
            match session {
                Some((_, it)) if it.owner == Some(owner) => return it.last_used = self.age,
                Some((_, it)) if it.owner.is_some_and(|it| it.peer == owner.peer && it > owner) => {
                    return;
                }
                Some((&earlier, _)) => self.close(earlier, predicted),
                None => {}
            }
            self.add(index, Some(owner), limits, predicted);
        } else if EXECUTE.contains(&kind) {
            let (id, operation): (CommandId, u8) =
                postcard::from_bytes(fields).expect("it has an id");
            let fate = self.execute(id, limits.window.min(1 << 16));
            predicted.command = Some((id, fate));
            predicted.owner = self.open.get(&id[0]).and_then(|it| it.owner);
            if fate == Fate::Executed && operation == OPEN_SESSION {
                self.add(index, None, limits, predicted);
            }
        }
    }

    fn execute(&mut self, [session, number, answered_below]: CommandId, window: u64) -> Fate {
        if number.checked_sub(answered_below).is_none_or(|distance| distance >= window) {
            return Fate::OutsideWindow;
        }
        let Some(session) = self.open.get_mut(&session) else { return Fate::NoSession };
        let below = session.answered_below.max(answered_below);
        (session.last_used, session.answered_below) = (self.age, below);
        session.executed.retain(|it| *it >= below);
        let next = session.executed.iter().max().map_or(below, |last| last + 1);
        if number < below {
            Fate::Outdated
        } else if session.executed.contains(&number) {
            Fate::Duplicate
        } else if number > next && session.owner.is_some() {
            Fate::Skipped
        } else {
            session.executed.push(number);
            Fate::Executed
        }
    }

    fn add(&mut self, id: u64, owner: Option<Identity>, limits: SessionLimits, to: &mut Predicted) {
        if let Some((_, id)) =
            self.oldest().filter(|_| self.open.len() as u64 >= limits.max_sessions)
        {
            self.close(id, to);
        }
        self.open.insert(id, Session { owner, last_used: self.age, ..Session::default() });
    }

    fn oldest(&self) -> Option<(u64, u64)> {
        self.open.iter().map(|(id, session)| (session.last_used, *id)).min()
    }

    fn close(&mut self, id: u64, predicted: &mut Predicted) {
        predicted.expired.extend(self.open.remove(&id).map(|it| (id, it.owner)));
    }
}

/// Returns the id in an encoded command, if it has one.
pub(super) fn id_in(command: &[u8]) -> Option<CommandId> {
    EXECUTE
        .contains(&command[1])
        .then(|| postcard::from_bytes(&command[2..]).expect("it has an id"))
}

/// Returns the id of a command in a session of the application. Only its `Debug` text has it.
pub(super) fn id_of(request: &Request) -> Option<CommandId> {
    let text = format!("{request:?}");
    let numbers = text.rsplit_once("Some(CommandId {")?.1.split(|it: char| !it.is_ascii_digit());
    let mut numbers = numbers.filter_map(|it| it.parse().ok());
    Some([numbers.next()?, numbers.next()?, numbers.next()?])
}

/// Returns whether a request has this session and this sequence number.
pub(super) fn has_id(request: &Request, [session, number, below]: CommandId) -> bool {
    let (id, number_of) = (SessionId::new(Index::new(session)), hamok::embedding::Sequence::new);
    request.clone().in_session(id, number_of(number), number_of(below)) == *request
        || id_of(request).is_some_and(|id| id[..2] == [session, number])
}

fn position(index: Index) -> usize {
    usize::try_from(index.get().wrapping_sub(1)).unwrap_or(usize::MAX)
}

/// The code of the command, and of the operation, that opens a session.
const OPEN_SESSION: u8 = 0;
const EXECUTE: [u8; 3] = [1, 4, 9];
