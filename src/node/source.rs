//! Where local reads get their data: from a node that runs, or from its state at one moment.

use alloc::boxed::Box;
use alloc::sync::Arc;

use super::engine::Engine;
use crate::collections::Visible;
use crate::collections::{self, LocalProcess, ReadObserver, RemoteMapView};
use crate::commands::{CollectionKind, SpanSet};
use crate::interface::{CollectionStatus, Status};
use crate::tables::Directory;
use crate::types::SortedMap;
use crate::types::{Configuration, Name, SortedSet, Ticks};

#[derive(Debug)]
pub(super) enum Source {
    Engine(Box<Engine>),
    Captured(Box<Captured>),
}

#[derive(Debug)]
pub(super) struct Captured {
    directory: Directory,
    /// As of the last applied entry.
    members: Arc<Configuration>,
    /// `None` if all collections are closed.
    closed: Option<Arc<SortedSet<Name>>>,
    status: Status,
    uptime: Ticks,
    locks_confirmed_for: Ticks,
    /// `None` on a member.
    followed: Option<Arc<Followed>>,
    pub(super) observer: Option<&'static ReadObserver>,
}

/// What the views of a client need besides its collections.
#[derive(Clone, Debug, Default)]
pub(crate) struct Followed {
    /// The keys of the follows, each with its number.
    pub(crate) follows: SortedMap<Name, SpanSet<u64>>,
    /// In how many collections of each kind the client owns something.
    pub(crate) owned: SortedMap<CollectionKind, u64>,
    /// The collections whose details the client has.
    pub(crate) detailed: SortedSet<Name>,
    pub(crate) remote_maps: SortedMap<Name, RemoteMapView>,
    /// Lists each member that has subscribed to a followed emitter.
    pub(crate) subscribers: Arc<Configuration>,
    /// The committed time at the index of the view.
    pub(crate) time: u64,
}

impl Followed {
    pub(crate) fn visible(&self, name: &str) -> Visible<'_> {
        static NO_FOLLOWS: SpanSet<u64> = SpanSet::EMPTY;
        Visible {
            followed: Some(self.follows.get(name).unwrap_or(&NO_FOLLOWS)),
            lacks_details: !self.detailed.contains(name),
            observer: None,
        }
    }
}

impl Captured {
    pub(super) fn of_client(
        (directory, followed): (Directory, Arc<Followed>),
        status: Status,
        uptime: Ticks,
        locks_confirmed_for: Ticks,
    ) -> Self {
        Self {
            directory,
            members: Arc::clone(&followed.subscribers),
            closed: Some(Arc::default()),
            status,
            uptime,
            locks_confirmed_for,
            followed: Some(followed),
            observer: None,
        }
    }

    pub(super) fn without_locks(self) -> Self {
        Self { locks_confirmed_for: Ticks::ZERO, ..self }
    }
}

impl Source {
    pub(super) fn capture(&self) -> Captured {
        Captured {
            directory: self.directory().clone(),
            members: Arc::clone(self.members()),
            closed: self.closed().cloned(),
            status: self.status(),
            uptime: self.uptime(),
            locks_confirmed_for: self.locks_confirmed_for(),
            followed: self.followed().cloned(),
            observer: None,
        }
    }

    pub(super) fn followed(&self) -> Option<&Arc<Followed>> {
        if let Self::Captured(captured) = self { captured.followed.as_ref() } else { None }
    }

    #[inline]
    pub(super) fn visible(&self, name: &str) -> Visible<'_> {
        let Self::Captured(captured) = self else { return Visible::default() };
        let visible = captured.followed.as_ref().map(|followed| followed.visible(name));
        let observer = captured.observer.map(|observer| (observer, (observer.open)(name)));
        Visible { observer, ..visible.unwrap_or_default() }
    }

    pub(super) fn collections(&self) -> impl Iterator<Item = CollectionStatus<'_>> {
        self.directory().after(None).map(|(name, found)| {
            let (kind, len) = (found.kind(), collections::len(found, self.members()));
            let closed = self.closed().is_none_or(|closed| closed.contains(name));
            CollectionStatus { name: name.as_str(), kind, len, bytes: found.bytes(), closed }
        })
    }

    pub(super) fn owns_any(&self, kind: CollectionKind) -> bool {
        if let Some(followed) = self.followed() {
            return followed.owned.get(&kind).is_some_and(|count| *count > 0);
        }
        let owner = self.process().identity.into();
        self.directory().after(None).any(|(_, it)| it.kind() == kind && it.has_owner(owner))
    }

    pub(super) fn process(&self) -> LocalProcess {
        let (identity, group) = match self {
            Self::Engine(engine) => (engine.raft.identity(), engine.raft.group()),
            Self::Captured(captured) => (captured.status.identity, captured.status.group),
        };
        LocalProcess { identity, group, is_confirmed: self.locks_confirmed_for() > Ticks::ZERO }
    }

    pub(super) fn directory(&self) -> &Directory {
        match self {
            Self::Engine(engine) => engine.machine.state().directory(),
            Self::Captured(captured) => &captured.directory,
        }
    }

    pub(super) fn members(&self) -> &Arc<Configuration> {
        match self {
            Self::Engine(engine) => engine.machine.state().members(),
            Self::Captured(captured) => &captured.members,
        }
    }

    pub(super) fn time(&self) -> u64 {
        match self {
            Self::Engine(engine) => engine.machine.state().time(),
            Self::Captured(captured) => captured.status.time.get(),
        }
    }

    /// Like [`time`](Self::time), but a client adds no estimate of what has passed since.
    pub(super) fn committed_time(&self) -> u64 {
        self.followed().map_or_else(|| self.time(), |followed| followed.time)
    }

    pub(super) fn status(&self) -> Status {
        match self {
            Self::Engine(engine) => engine.current_status(),
            Self::Captured(captured) => captured.status.clone(),
        }
    }

    pub(super) fn idle_ticks(&self) -> Ticks {
        match self {
            Self::Engine(engine) => engine.idle_ticks(),
            Self::Captured(captured) => captured.status.idle_ticks,
        }
    }

    pub(super) fn uptime(&self) -> Ticks {
        match self {
            Self::Engine(engine) => Ticks::new(engine.now),
            Self::Captured(captured) => captured.uptime,
        }
    }

    pub(super) fn schema_version(&self) -> u32 {
        match self {
            Self::Engine(engine) => engine.raft.schema_version(),
            Self::Captured(captured) => captured.status.schema_version,
        }
    }

    pub(super) fn locks_confirmed_for(&self) -> Ticks {
        match self {
            Self::Engine(engine) => Ticks::new(engine.raft.confirmed_for(engine.lock_timeout())),
            Self::Captured(captured) => captured.locks_confirmed_for,
        }
    }

    pub(super) fn closed(&self) -> Option<&Arc<SortedSet<Name>>> {
        match self {
            Self::Engine(engine) => engine.pending.closed(),
            Self::Captured(captured) => captured.closed.as_ref(),
        }
    }
}
