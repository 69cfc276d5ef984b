//! `get` and `set` for the fields of a record, and for the entries of a remote map.
//!
//! Before format version 9, these kinds recorded no codec. The command does not guess that their data is CBOR.

use hamok::codecs::Codec;
use hamok::operating::CollectionKind;
use hamok::{Collection, Field, Record, Refusal, RemoteMap};

use super::target::Target;
use crate::connection::Connection;
use crate::encoded::{Data, Raw, Recorded};
use crate::exit::{Code, Failure, Result};

/// A collection that is not a map.
pub(super) struct OtherKind<'a> {
    connection: &'a Connection,
    target: &'a Target,
    is_record: bool,
}

/// When `set` writes.
pub(super) enum Precondition {
    None,
    Absent,
    Value(Data),
}

const PAGE_ENTRIES: usize = 1000;

impl<'a> OtherKind<'a> {
    /// Returns the collection if its kind is why a call on a map has failed. Otherwise it returns that failure.
    pub(super) async fn after(
        failure: Failure,
        connection: &'a Connection,
        target: &'a Target,
    ) -> Result<Self> {
        if !matches!(failure.code, Code::Refused) {
            return Err(failure);
        }
        match connection.outcome(target.map()?.ready()).await? {
            Err(hamok::Failure::Refused(Refusal::WrongKind {
                actual: actual @ (CollectionKind::Record | CollectionKind::RemoteMap),
            })) => Ok(Self { connection, target, is_record: actual == CollectionKind::Record }),
            Ok(()) | Err(_) => Err(failure),
        }
    }

    /// Returns the key that an argument means. The name of a field is never JSON.
    pub(super) fn key(&self, argument: &str) -> Result<Data> {
        if self.is_record {
            Ok(Data::of_text(argument))
        } else {
            Ok(self.target.key(argument)?.data)
        }
    }

    pub(super) async fn get(&self, key: &Data) -> Result<Option<Data>> {
        match self.target.syntax.hex {
            true => self.get_with::<Raw>(key).await,
            false => self.get_with::<Recorded>(key).await,
        }
    }

    pub(super) async fn list(&self, limit: usize) -> Result<Vec<(Data, Data)>> {
        match (self.is_record, self.target.syntax.hex) {
            (true, true) => self.fields::<Raw>(limit).await,
            (true, false) => self.fields::<Recorded>(limit).await,
            (false, true) => self.entries::<Raw>(limit).await,
            (false, false) => self.entries::<Recorded>(limit).await,
        }
    }

    /// Returns the former value, or `None` if the precondition does not hold.
    pub(super) async fn set(
        &self,
        key: &Data,
        value: &Data,
        precondition: Precondition,
    ) -> Result<Option<Option<Data>>> {
        let (record, map) = (self.record()?, self.map::<Recorded>()?);
        let field = field::<Recorded>(key);

        match precondition {
            Precondition::None => {
                let set =
                    if self.is_record { record.set(&field, value) } else { map.set(key, value) };
                self.connection.call(set).await.map(Some)
            }
            Precondition::Absent => {
                let insert = if self.is_record {
                    record.insert(&field, value)
                } else {
                    map.insert(key, value)
                };
                Ok(self.connection.call(insert).await?.is_none().then_some(None))
            }
            Precondition::Value(expected) => {
                let stored = self.get_with::<Recorded>(key).await?;
                let Some(old) = stored.filter(|it| it.0 == expected.0 || it.looks_like(&expected))
                else {
                    return Ok(None);
                };
                let swap = match self.is_record {
                    true => record.update_if(&field, value, &old),
                    false => map.update_if(key, value, &old),
                };
                Ok(self.connection.call(swap).await?.then_some(Some(old)))
            }
        }
    }

    async fn get_with<C: Codec<Data>>(&self, key: &Data) -> Result<Option<Data>> {
        let read = match self.is_record {
            true => self.record()?.read(&field::<C>(key)),
            false => self.map::<C>()?.read(key),
        };
        self.connection.call(read).await
    }

    async fn fields<C: Codec<Data>>(&self, limit: usize) -> Result<Vec<(Data, Data)>> {
        let record = self.record()?;
        self.connection.call(record.follow()).await?;
        let stored: Vec<_> =
            self.connection.client.read(|view| view.record(&record).iter().take(limit).collect());

        let mut fields = Vec::new();
        for (name, value) in stored {
            let key = Data::of_text(&name);
            let value =
                Field::<Data, C>::named(name).decode(&value).map_err(hamok::ViewError::from)?;
            fields.push((key, value));
        }
        Ok(fields)
    }

    async fn entries<C: Codec<Data>>(&self, limit: usize) -> Result<Vec<(Data, Data)>> {
        let map = self.map::<C>()?;
        let (mut entries, mut cursor) = (Vec::new(), None);
        while entries.len() < limit {
            let wanted = PAGE_ENTRIES.min(limit - entries.len()) as u64;
            let page = self.connection.call(map.read_entries(cursor.as_ref(), wanted)).await?;
            entries.extend(page.items);
            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }

        // A store may return more than it was asked for.
        entries.truncate(limit);
        Ok(entries)
    }

    fn record(&self) -> Result<Record<()>> {
        Ok(Record::named(self.target.map.clone())?)
    }

    fn map<C>(&self) -> Result<RemoteMap<Data, Data, C>> {
        Ok(RemoteMap::named(self.target.map.clone())?)
    }
}

fn field<C>(key: &Data) -> Field<Data, C> {
    Field::named(key.as_text().unwrap_or_default().into())
}
