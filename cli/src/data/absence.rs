//! Distinguishes keys that a map lacks from keys that its codec hides.
//!
//! The command looks for the CBOR of a key, so it finds nothing among keys with another encoding.

use hamok::codecs::Shape;

use crate::connection::Connection;
use crate::encoded::{DataMap, Key};
use crate::exit::{Code, Result};

/// Fails if the map has entries, but has recorded no codec. The token must permit a read of `key`.
///
/// The group refuses to read a map that has recorded other types. But a custom codec may record none.
pub(super) async fn require_recorded_codec(
    connection: &Connection,
    map: &DataMap,
    key: &Key,
) -> Result<()> {
    if has_recorded_codec(connection, map, key).await? {
        return Ok(());
    }

    let has_entries = connection.outcome(map.read_len()).await?.is_ok_and(|len| len > 0);
    // A missing map has no codec either, and another client may have created it since the first read.
    if !has_entries || has_recorded_codec(connection, map, key).await? {
        return Ok(());
    }
    Err(Code::Refused.with(
        "no key matches in CBOR, but the map has recorded no codec, so its keys may have another \
         encoding; read the whole map, or pass the bytes of a key with --hex",
    ))
}

/// Only a map without a shape accepts a read with a shape that no codec has.
async fn has_recorded_codec(connection: &Connection, map: &DataMap, key: &Key) -> Result<bool> {
    let read = map.read(key).with_shape(map, Shape::new("no codec"));
    match connection.outcome(read).await? {
        Ok(_) => Ok(false),
        Err(hamok::Failure::Refused(hamok::Refusal::OtherShape)) => Ok(true),
        Err(failure) => Err(failure.into()),
    }
}
