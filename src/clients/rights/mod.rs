//! What the user of a client may do. `check.rs` compares a call with that.
//!
//! `grant.rs` is one right, and `limited.rs` all rights and limits of a connection. `quotas.rs` counts what a call
//! adds under each right, `expiry.rs` compares lifetimes, and `shapes.rs` types. `objection.rs` has the causes of denials.

mod check;
mod expiry;
mod grant;
mod limited;
mod objection;
mod quotas;
mod shapes;

use alloc::vec::Vec;
use core::time::Duration;

pub(super) use self::check::indexed;
use self::grant::{Accepts, Grant, Right, Types};
pub use self::grant::{AtMost, Keys, Pushable};
pub(super) use self::limited::LimitedRights;
pub use self::limited::UserLimits;
pub(super) use self::objection::{Objection, Rejection};
use super::limits::MAX_FRAME_BYTES;
use crate::collections::{
    Codec, Collection, CounterCodec, Emitter, EncodeAs, EncodeError, Jobs, Lock, Map, Purpose,
    Queue, Service, TupleCodec,
};
use crate::types::Bytes;

/// What a client may do. The program of a member returns it for a token, as in `ClientPort::with_check` of `hamok-tokio`.
///
/// The client of a [`user`](Rights::user) is *limited*: it may do only what the other methods permit, within the
/// [`UserLimits`]. The [manual](crate::manual::rights) has the table of all calls.
///
/// Rights may overlap, in any order. A key or a value needs one right whose types, expiry and quota all permit it.
/// So a user can write the key of its `write_key` even if the quota of a surrounding prefix is full. Equal quotas
/// do not add up.
///
/// Keys and values must decode with the types of the right's handle, and have at most 64 levels. A key must be in
/// the encoding that the handle writes. The first write gives a new collection the handle's shape. CBOR must be
/// well-formed, also in fields that the type ignores. It must contain no `undefined`, and no tags but those of
/// large integers, since other pages might fail to read them.
///
/// A worker can end only its own attempts, and a holder can release only its own lock requests.
///
/// # Revocation
///
/// A member checks the token of each open connection again every 150 to 270 s. Each connection has its own interval.
///
/// | the check returns | effect |
/// |---|---|
/// | the same rights, or those and further ones | None. The client gets further rights with its next token or connection. |
/// | another user or other limits, or a right is missing or changed | The client reconnects. |
/// | an earlier end by [`valid_for`](Rights::valid_for) | The client renews its token earlier. |
/// | a refusal | The client has 20 s to present a new token. So a revoked user loses its rights within five minutes. |
/// | no result, since it is unavailable | The check is repeated at least once a minute. The rights end after 15 minutes of that. |
///
/// These checks take at most 32 of the 64 places for checks. So with 20,000 clients on a member, a check must take less than 0.2 s
/// to keep those times. Otherwise the member logs a warning. At about 2 s, permitted clients wait for 15 minutes, and must reconnect.
///
/// # Example
///
/// ```
/// use std::time::Duration;
///
/// use hamok::clients::{AtMost, Rights};
/// use hamok::{Cbor, Jobs, Map};
///
/// const CURSORS: Map<(String, String), (u16, u16), Cbor> = Map::new("cursors");
/// const MESSAGES: Jobs<String, Cbor> = Jobs::new("messages");
///
/// let rights = Rights::user("ada")
///     .read(&CURSORS.prefix("kitchen")?)
///     .write_key(&CURSORS.owned(), ("kitchen".to_owned(), "ada".to_owned()))?
///     .push(&MESSAGES, AtMost(10_000))
///     .valid_for(Duration::from_secs(900));
/// # Ok::<(), hamok::EncodeError>(())
/// ```
#[derive(Clone, Debug)]
#[must_use = "return it from the check of a token"]
pub struct Rights {
    pub(super) user: Bytes,
    pub(super) validity: Duration,
    pub(super) trust: Trust,
    grants: Vec<Grant>,
}

/// It has no default, so only [`Rights::trusted`] creates a trusted client.
#[derive(Clone, Copy, Debug)]
pub(super) enum Trust {
    /// The client may do what its grants permit.
    Limited(UserLimits),
    Trusted,
}

impl Rights {
    /// Returns the rights of a client that can read and change all data. It cannot change the group.
    ///
    /// A token needs the same user on all servers. `hamok serve` and `ClientPort::new` use `""`.
    pub fn trusted(user: &str) -> Self {
        Self { trust: Trust::Trusted, ..Self::user(user) }
    }

    /// Returns the rights of a limited client, which permit nothing yet.
    ///
    /// The name is the unit of trust: its clients share their limits, and can use each other's sessions and locks.
    /// So limit the number of names that somebody can get.
    pub fn user(user: &str) -> Self {
        Self {
            user: user.as_bytes().into(),
            validity: Duration::MAX,
            trust: Trust::Limited(UserLimits::default()),
            grants: Vec::new(),
        }
    }

    /// Permits follows, reads and conditions on a collection, or on a prefix of a map.
    pub fn read(self, collection: &impl Collection) -> Self {
        self.with(Grant::new(collection, Right::Read, Types::none(), AtMost(0)))
    }

    /// Permits to read, write and remove the entries of a map or of a prefix, while there are `at_most` of them.
    ///
    /// If the handle writes [owned](Map::owned) or [expiring](Map::expires_after) entries, the client must do so, too.
    pub fn write<K, V, C: Codec<K> + Codec<V>>(
        self,
        keys: &impl Keys<K, V, C>,
        at_most: AtMost,
    ) -> Self {
        let right = Right::Write(keys.map().expiry);
        let types = Types::of_map::<K, V, C>();
        self.with(Grant::new(keys, right, types, at_most))
    }

    /// Like [`write`](Rights::write), for one key.
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn write_key<K, V, C: Codec<K> + Codec<V> + TupleCodec>(
        self,
        map: &Map<K, V, C>,
        key: impl EncodeAs<K, C>,
    ) -> Result<Self, EncodeError> {
        // With this codec, no other key begins with these bytes.
        let mut prefix = Vec::new();
        key.encode_as(&mut prefix, Purpose::Find)?;

        let mut rights = self.write(map, AtMost(u64::MAX));
        rights.grants.last_mut().expect("it was just added").prefix = prefix.into();
        Ok(rights)
    }

    /// Permits to read the counters in a map or a prefix, and to [add](Map::add) to `at_most` of them.
    pub fn add<K, C: Codec<K> + CounterCodec>(
        self,
        keys: &impl Keys<K, i64, C>,
        at_most: AtMost,
    ) -> Self {
        let right = Right::Add { expiry: keys.map().expiry, is_cbor: C::IS_CBOR };
        let types = Types::of_map::<K, i64, C>();
        self.with(Grant::new(keys, right, types, at_most))
    }

    /// Permits to push to a queue or a job queue, while it has `at_most` values or jobs.
    ///
    /// Jobs get the delay, the priority and the other options of this handle. The user can also
    /// [ask](crate::Service::ask), and read the results of the jobs that it has asked.
    pub fn push<T, C: Codec<T>>(self, queue: &impl Pushable<T, C>, at_most: AtMost) -> Self {
        let right = Right::Push(queue.jobs().map(|jobs| jobs.options.clone()));
        self.with(Grant::new(queue, right, Types::of_value::<T, C>(), at_most))
    }

    /// Permits to make [requests](Service#requests), while this user has `at_most` of them in the queue.
    ///
    /// The requests of other users do not count. Requests get the priority and the other options of the service's queue.
    pub fn request<T, R, C: Codec<T>>(self, service: &Service<T, R, C>, at_most: AtMost) -> Self {
        let right = Right::Request(service.jobs().options.clone());
        self.with(Grant::new(service.jobs(), right, Types::of_value::<T, C>(), at_most))
    }

    /// Permits to pop values from a queue.
    pub fn pop<T, C: Codec<T>>(self, queue: &Queue<T, C>) -> Self {
        self.with(Grant::new(queue, Right::Pop, Types::of_value::<T, C>(), AtMost(0)))
    }

    /// Permits to publish all events of an emitter.
    pub fn publish<E, M, C: Codec<E>>(self, emitter: &Emitter<E, M, C>) -> Self {
        self.with(Grant::new(emitter, Right::Publish, Types::of_value::<E, C>(), AtMost(0)))
    }

    /// Permits each connection to have `at_most` requests for a lock, with the permits of this handle.
    pub fn lock<T, C: Codec<T>>(self, lock: &Lock<T, C>, at_most: AtMost) -> Self {
        self.with(Grant::new(lock, Right::Lock(lock.permits), Types::of_value::<T, C>(), at_most))
    }

    /// Permits each connection to have `at_most` claims, each for that many jobs, and to end their attempts.
    pub fn work<T, C: Codec<T>>(self, jobs: &Jobs<T, C>, at_most: AtMost) -> Self {
        self.with(Grant::new(jobs, Right::Work, Types::of_value::<T, C>(), at_most))
    }

    /// Lets the rights expire after this time. The client presents a new token before that, and continues.
    ///
    /// If the user and the rights are the same, the connection stays open. Otherwise the client reconnects. Once
    /// rights have expired, the member accepts no further call, and closes the connection within a second.
    pub fn valid_for(self, validity: Duration) -> Self {
        Self { validity, ..self }
    }

    /// Changes the limits of a limited client. The latest connection of a user determines them.
    pub fn configure(mut self, configure: impl FnOnce(&mut UserLimits)) -> Self {
        match &mut self.trust {
            Trust::Limited(limits) => configure(limits),
            Trust::Trusted => {}
        }
        self
    }

    /// Returns the size of the largest frame that the client may send. An adapter should not buffer a larger one.
    #[must_use]
    pub fn max_frame_bytes(&self) -> usize {
        match self.trust {
            Trust::Limited(limits) => limits.max_frame_bytes(),
            Trust::Trusted => MAX_FRAME_BYTES,
        }
    }

    /// Replaces the encoded prefix and the type checks of the latest right, for types that only exist at run time.
    #[doc(hidden)]
    pub fn with_types(mut self, prefix: Bytes, is_key: Accepts, is_value: Accepts) -> Self {
        if let Some(grant) = self.grants.last_mut() {
            grant.prefix = prefix;
            grant.types.is_key = is_key;
            grant.types.is_value = is_value;
        }
        self
    }

    /// Returns what the connection of a limited client stores.
    pub(super) fn into_limited(self, limits: UserLimits) -> LimitedRights {
        LimitedRights::new(self.user, limits, self.grants)
    }

    fn with(mut self, grant: Grant) -> Self {
        self.grants.push(grant);
        self
    }
}
