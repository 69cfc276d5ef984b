//! The configuration of a node, as a list of names and values.

use hamok::embedding::{Admission, Bootstrap, Incarnation, Priority};
use hamok::{Config, NodeId, Ticks};

use crate::error::Error;
use crate::list;
use crate::value::{Arguments, Value};

/// A type that a field of [`Config`] has.
trait Setting: Sized {
    fn take(from: &mut Arguments) -> Result<Self, Error>;
    fn describe(&self) -> Value;
}

/// Returns a configuration with the listed fields. The others have their defaults.
pub(crate) fn config_of(fields: Arguments) -> Result<Config, Error> {
    let mut config = Config::latest(NodeId::new(0), Incarnation::new(0), Bootstrap::Found);
    set_fields(&mut config, fields)?;
    Ok(config)
}

macro_rules! fields {
    ($($field:ident $(.$inner:ident)?)*) => {
        /// Sets the listed fields, and leaves the others unchanged.
        pub(crate) fn set_fields(config: &mut Config, mut fields: Arguments) -> Result<(), Error> {
            while !fields.is_empty() {
                match fields.text()?.as_str() {
                    $(concat!(stringify!($field) $(, ".", stringify!($inner))?) => {
                        config.$field$(.$inner)? = Setting::take(&mut fields)?;
                    })*
                    other => return Err(Error::unknown(other)),
                }
            }
            Ok(())
        }

        /// Returns the list from which the engine makes this configuration.
        #[must_use]
        pub fn describe_config(config: &Config) -> Value {
            list![$(
                concat!(stringify!($field) $(, ".", stringify!($inner))?),
                config.$field$(.$inner)?.describe()
            ),*]
        }
    };
}

fields! {
    id incarnation bootstrap seed admission metadata priority follower_commit
    election_timeout heartbeat_interval request_timeout lock_timeout
    max_message_bytes max_inflight_bytes max_inflight_messages max_entry_bytes max_uncommitted_bytes
    max_pending_requests max_pending_bytes max_pending_events max_pending_event_bytes max_pending_reads
    step_budget_bytes max_log_bytes max_log_entries trailing_log_bytes
    snapshot_chunk_bytes max_snapshot_bytes state_limit
    demote_after remove_after min_voters newest_version schema_version
    sessions.max_sessions sessions.window sessions.max_reply_bytes sessions.lifetime_entries
    remote_queue.operations remote_queue.bytes remote_retry max_remote_retry max_remote_calls
    store_executes_batches
    max_keys max_values report_differences verbose
}

macro_rules! settings {
    ($($type:ty: |$from:ident| $take:expr, |$it:ident| $describe:expr;)*) => {$(
        impl Setting for $type {
            fn take($from: &mut Arguments) -> Result<Self, Error> {
                Ok($take)
            }

            fn describe(&self) -> Value {
                let $it = self;
                $describe
            }
        }
    )*};
}

settings! {
    bool: |from| from.flag(), |it| (*it).into();
    u8: |from| from.small()?, |it| u32::from(*it).into();
    u32: |from| from.small()?, |it| (*it).into();
    u64: |from| from.number()?, |it| Value::id(*it);
    Option<u64>: |from| from.optional(Arguments::number)?, |it| it.map(Value::id).into();
    NodeId: |from| from.node()?, |it| (*it).into();
    Incarnation: |from| Self::new(from.number()?), |it| Value::id(it.get());
    Ticks: |from| from.ticks()?, |it| Value::id(it.get());
    Option<Ticks>: |from| from.optional(Arguments::ticks)?, |it| it.map(|it| it.describe()).into();
    hamok::codecs::Bytes: |from| from.bytes()?.into(), |it| it.into();
    Priority: |from| if from.flag() { Self::Low } else { Self::Normal }, |it| (*it == Self::Low).into();
}

impl Setting for Admission {
    fn take(from: &mut Arguments) -> Result<Self, Error> {
        let mut from = from.list()?;
        Ok(match from.text()?.as_str() {
            "open" => Self::Open,
            "only" => Self::Only(from.each(Arguments::node)?),
            _ => Self::Manual,
        })
    }

    fn describe(&self) -> Value {
        match self {
            Self::Open => list!["open"],
            Self::Only(nodes) => list!["only", nodes.clone()],
            _ => list!["manual"],
        }
    }
}

impl Setting for Bootstrap {
    fn take(from: &mut Arguments) -> Result<Self, Error> {
        let mut from = from.list()?;
        Ok(match from.text()?.as_str() {
            "join" => Self::Join { contacts: from.each(Arguments::node)?, voter: from.flag() },
            "discover" => Self::Discover { peers: from.each(Arguments::node)? },
            _ => Self::Found,
        })
    }

    fn describe(&self) -> Value {
        match self {
            Self::Join { contacts, voter } => list!["join", contacts.clone(), *voter],
            Self::Discover { peers } => list!["discover", peers.clone()],
            Self::Found | _ => list!["found"],
        }
    }
}
