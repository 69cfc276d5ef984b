//! One right, and what its handle determines.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::collections::shapes::{types_of_map, types_of_value};
use crate::collections::{Codec, Collection, Jobs, Map, MapPrefix, Purpose, Queue};
use crate::commands::{CollectionKind, Expiry, JobOptions};
use crate::types::{Bytes, Name, Shape};

/// The most entries, values, jobs, requests, claims or lock requests that a right lets a client create.
///
/// A member compares it with the state that it has applied. So calls that are pending together can exceed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AtMost(pub u64);

/// A [`Map`] or a [`MapPrefix`].
pub trait Keys<K, V, C>: Collection {
    /// Returns the handle of the whole map.
    fn map(&self) -> &Map<K, V, C>;
}

/// A [`Queue`] or [`Jobs`].
pub trait Pushable<T, C>: Collection {
    /// Returns the handle if it is that of a job queue.
    fn jobs(&self) -> Option<&Jobs<T, C>>;
}

#[derive(Clone, Debug)]
pub(super) struct Grant {
    pub(super) name: Name,
    pub(super) kind: CollectionKind,
    /// Empty for the whole collection.
    pub(super) prefix: Bytes,
    pub(super) right: Right,
    pub(super) types: Types,
    pub(super) at_most: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Right {
    Read,
    Write(Option<Expiry>),
    Add {
        expiry: Option<Expiry>,
        is_cbor: bool,
    },
    Push(Option<JobOptions>),
    Request(JobOptions),
    Pop,
    Publish,
    /// With the number of permits.
    Lock(u32),
    Work,
}

#[derive(Clone)]
pub(super) struct Types {
    pub(super) shape: Option<Shape>,
    pub(super) is_key: Accepts,
    pub(super) is_value: Accepts,
}

/// Returns whether bytes are the encoding of a type.
pub(super) type Accepts = Arc<dyn Fn(&[u8]) -> bool + Send + Sync>;

impl Grant {
    pub(super) fn new(of: &impl Collection, right: Right, types: Types, at_most: AtMost) -> Self {
        let name = Name::new(of.name()).expect("the handle has checked it");
        Self { name, kind: of.kind(), prefix: of.followed_keys(), right, types, at_most: at_most.0 }
    }

    /// Returns whether both are equal, apart from their types.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.prefix == other.prefix
            && self.name == other.name
            && self.kind == other.kind
            && self.right == other.right
            && self.at_most == other.at_most
    }

    /// Returns whether it is about this key of a collection, whatever it permits.
    pub(super) fn covers(&self, name: &Name, kind: CollectionKind, key: &[u8]) -> bool {
        self.name == *name && self.kind == kind && key.starts_with(&self.prefix)
    }

    /// Returns whether it permits to read all keys with this prefix.
    pub(super) fn reads(&self, name: &Name, prefix: &[u8]) -> bool {
        matches!(self.right, Right::Read | Right::Write(_) | Right::Add { .. })
            && self.name == *name
            && prefix.starts_with(&self.prefix)
    }
}

impl Right {
    /// Returns whether a client can own something with it.
    pub(super) fn owns(&self) -> bool {
        matches!(self, Self::Write(_) | Self::Add { .. } | Self::Lock(_) | Self::Work)
    }
}

impl Types {
    /// Accepts no key and no value.
    pub(super) fn none() -> Self {
        Self { shape: None, is_key: Arc::new(|_| false), is_value: Arc::new(|_| false) }
    }

    pub(super) fn of_value<T, C: Codec<T>>() -> Self {
        let is_value = |bytes: &[u8]| {
            C::is_safe_to_decode(bytes) && C::is_plain(bytes) && C::decode_exact(bytes).is_ok()
        };
        let shape = (types_of_value::<T, C>().shape)();
        Self { shape, is_value: Arc::new(is_value), ..Self::none() }
    }

    pub(super) fn of_map<K, V, C: Codec<K> + Codec<V>>() -> Self {
        Self {
            shape: (types_of_map::<K, V, C>().shape)(),
            is_key: Arc::new(|bytes| is_key::<K, C>(bytes)),
            ..Self::of_value::<V, C>()
        }
    }
}

impl fmt::Debug for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Types").finish_non_exhaustive()
    }
}

/// Another encoding of a key would be a second entry, which no program can remove by its key.
fn is_key<K, C: Codec<K>>(bytes: &[u8]) -> bool {
    if !C::is_safe_to_decode(bytes) {
        return false;
    }
    let Ok(key) = C::decode_exact(bytes) else { return false };

    let mut again = Vec::new();
    let encoded = C::encode_for(Purpose::Find, &key, &mut again);
    encoded.is_ok() && again == bytes
}

impl<K, V, C> Keys<K, V, C> for Map<K, V, C> {
    fn map(&self) -> &Self {
        self
    }
}

impl<K, V, C> Keys<K, V, C> for MapPrefix<K, V, C> {
    fn map(&self) -> &Map<K, V, C> {
        self.map()
    }
}

impl<T, C> Pushable<T, C> for Queue<T, C> {
    fn jobs(&self) -> Option<&Jobs<T, C>> {
        None
    }
}

impl<T, C> Pushable<T, C> for Jobs<T, C> {
    fn jobs(&self) -> Option<&Self> {
        Some(self)
    }
}
