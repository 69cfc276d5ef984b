//! External stores, which contain the entries of remote maps.
//!
//! `store.rs` has their interface and their threads, and `change.rs` is a call that changes entries. `redis/` and
//! `postgres/` are the two stores, and `password.rs` gets their passwords from the program.

#[cfg(any(feature = "postgres", feature = "redis"))]
mod change;
#[cfg(any(feature = "postgres", feature = "redis"))]
mod password;
#[cfg(feature = "postgres")]
mod postgres;
#[cfg(feature = "redis")]
mod redis;
mod store;

#[cfg(feature = "postgres")]
pub use self::postgres::{PostgresStore, PostgresUrlError};
#[cfg(feature = "redis")]
pub use self::redis::RedisStore;
pub use self::store::RemoteStore;
pub(crate) use self::store::{AnyStore, Plain};
