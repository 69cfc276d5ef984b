//! Entries that expire a fixed time after an update has created them.

use core::fmt;

use super::handle::Map;
use crate::collections::codec::{Codec, DefaultCodec, EncodeError};
use crate::collections::collection::sealed::Sealed;
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::EncodeAs;
use crate::collections::update::subject::{Edit, State, Subject, Updatable};
use crate::collections::view_error::ViewError;
use crate::commands::{CollectionKind, Expiry};
use crate::types::Ticks;

/// A handle of a map, for updates that count within a window of time. Returned by [`Map::in_window`].
pub struct MapWindow<K, V, C = DefaultCodec>(Map<K, V, C>);

impl<K, V, C> Map<K, V, C> {
    /// Returns a handle for [updates](crate::manual::rules), with which a new entry expires after `window`. Later updates keep that
    /// deadline, as a rate limit needs.
    ///
    /// An entry that another handle has written keeps its deadline and its owner. For a plain counter, use
    /// [`add_in_window`](Map::add_in_window), which has no conflicts.
    ///
    /// ```
    /// use hamok::{Cluster, Map, Ticks};
    ///
    /// const RECIPIENTS: Map<String, Vec<String>> = Map::new("recipients");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// let invite = |cluster: &mut Cluster, friend: &str| {
    ///     cluster.update(&RECIPIENTS.in_window(Ticks::new(600)), "ada", |invited| {
    ///         let invited = invited.get_or_insert_default();
    ///         invited.push(friend.to_owned());
    ///         if invited.len() > 2 { Err("try again later") } else { Ok(()) }
    ///     })
    /// };
    /// assert!(invite(&mut cluster, "bob")?.is_ok());
    /// cluster.advance(Ticks::new(500));
    /// assert!(invite(&mut cluster, "cleo")?.is_ok());
    /// assert!(invite(&mut cluster, "dan")?.is_err());
    /// cluster.advance(Ticks::new(110));
    /// assert!(invite(&mut cluster, "dan")?.is_ok());
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    #[doc(alias = "rate limit")]
    pub const fn in_window(self, window: Ticks) -> MapWindow<K, V, C> {
        MapWindow(self.expires_after(window))
    }
}

impl<K: 'static, V: 'static, C: Codec<K> + Codec<V> + 'static> Updatable for MapWindow<K, V, C> {
    type Key = K;
    type Value = V;
    type Codec = C;

    fn subject(&self, key: impl EncodeAs<K, C>) -> Result<Subject, EncodeError> {
        self.0.subject_with(key, Expiry::Unchanged)
    }

    fn decode_state(subject: &Subject, state: &State) -> Result<V, ViewError> {
        Map::<K, V, C>::decode_state(subject, state)
    }

    fn encode_state(subject: &Subject, value: &V) -> Result<State, EncodeError> {
        Map::<K, V, C>::encode_state(subject, value)
    }

    fn state_to_store(subject: &Subject, edit: Edit<'_>) -> Result<State, EncodeError> {
        Map::<K, V, C>::state_to_store(subject, edit)
    }
}

impl<K, V, C> Sealed for MapWindow<K, V, C> {
    const KIND: CollectionKind = CollectionKind::Map;

    fn handle(&self) -> &Handle {
        self.0.handle()
    }
}

impl<K, V, C> Collection for MapWindow<K, V, C> {}

// Deriving would require these traits of the type parameters.
impl<K, V, C> Clone for MapWindow<K, V, C> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V, C> fmt::Debug for MapWindow<K, V, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("MapWindow").field(&self.name()).finish()
    }
}
