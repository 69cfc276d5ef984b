//! What the subcommands for maps share.

use std::slice;

use clap::Args;
use hamok::Map;
use serde_json::Value;

use super::absence::require_recorded_codec;
use crate::connection::{Connection, Servers};
use crate::encoded::{Data, DataMap, Key};
use crate::exit::{Code, Failure, Result};
use crate::input::Syntax;
use crate::lookalikes::{Finder, GivenKey};

/// A map, and how a client reaches it.
#[derive(Args)]
pub(super) struct Target {
    #[command(flatten)]
    pub(super) servers: Servers,
    /// The name of the collection
    pub(super) map: String,
    #[command(flatten)]
    pub(super) syntax: Syntax,
}

impl Target {
    pub(super) fn map(&self) -> Result<DataMap> {
        Ok(Map::named(self.map.clone())?)
    }

    pub(super) fn key(&self, text: &str) -> Result<GivenKey> {
        self.syntax.key("key", text)
    }

    /// Returns the key of the map that an argument means.
    pub(super) async fn find(&self, connection: &Connection, key: &GivenKey) -> Result<Key> {
        Ok(self.find_all(connection, slice::from_ref(key)).await?.remove(0))
    }

    pub(super) async fn find_all(
        &self,
        connection: &Connection,
        keys: &[GivenKey],
    ) -> Result<Vec<Key>> {
        let found = Finder::new(connection, &self.map()?).find_all(keys).await?;
        Ok(found.into_iter().map(|key| (key, ())).collect())
    }

    /// Fails if the codec of the map may be the reason why a read has not found this key.
    pub(super) async fn confirm_absence(&self, connection: &Connection, key: &Key) -> Result<()> {
        if self.syntax.hex {
            return Ok(());
        }
        require_recorded_codec(connection, &self.map()?, key).await
    }

    pub(super) fn missing(&self, data: &Data) -> Failure {
        let key = data.to_json().map_or_else(|| hex::encode(&data.0), |key| key.to_string());
        Code::NotFound.with(format!("the map {:?} has no key {key}", self.map))
    }

    /// Adds the fields `key` and `value` to an object.
    pub(super) fn entry(&self, mut object: Value, key: &Key, value: &Data) -> Value {
        self.syntax.add_to(&mut object, "key", &key.0);
        self.syntax.add_to(&mut object, "value", value);
        object
    }
}
