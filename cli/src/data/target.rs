//! What the subcommands for maps share.

use clap::Args;
use hamok::Map;
use serde_json::Value;

use crate::connection::Servers;
use crate::encoded::{Data, Encoded, Key};
use crate::exit::{Code, Failure, Result};
use crate::input::Syntax;

/// A map, and how a client reaches it.
#[derive(Args)]
pub(super) struct Target {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// The name of the map
    pub(super) map: String,
    #[command(flatten)]
    pub(super) syntax: Syntax,
}

pub(super) type DataMap = Map<Key, Data, Encoded>;

impl Target {
    pub(super) fn map(&self) -> Result<DataMap> {
        Ok(Map::named(self.map.clone())?)
    }

    pub(super) fn key(&self, text: &str) -> Result<Key> {
        Ok((self.syntax.key("key", text)?, ()))
    }

    pub(super) fn missing(&self, key: &Key) -> Failure {
        let key = key.0.to_json().unwrap_or_default();
        Code::NotFound.with(format!("the map {:?} has no key {key}", self.map))
    }
}

/// Adds the fields `key` and `value` to an object.
pub(super) fn entry(mut object: Value, key: &Key, value: &Data) -> Value {
    key.0.add_to(&mut object, "key");
    value.add_to(&mut object, "value");
    object
}
