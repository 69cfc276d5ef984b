//! Encoding of keys and values.

use alloc::string::String;
use alloc::vec::Vec;
use core::any::type_name;
use core::marker::PhantomData;
use core::mem::discriminant;

use cbor4ii::core::dec::{Decode, IgnoredAny, Read};
use cbor4ii::core::utils::SliceReader;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::sealed::Purpose;
use super::cbor_tags::without_tags;
use super::checked_postcard;
use super::codec_errors::Unreadable;
pub(super) use super::codec_errors::{EncodeError, ValueError};
use super::converted_cbor::convert;
use super::key_shape::describe_keys;
use super::nested_none;
use super::trace::trace;
use super::unknown_fields::{self, Forms};
use crate::types::Shape;

/// Encodes and decodes values of type `T`.
///
/// The group compares keys and values by their encoding. So equal values must have the same
/// encoding, on every platform and in every version of the application that is a member of the
/// group.
pub trait Codec<T> {
    /// Whether each value has one encoding. A client then does not read a value before it compares it.
    #[doc(hidden)]
    const HAS_ONE_FORM: bool = false;

    /// Whether it refuses to store a value that it could not read.
    #[doc(hidden)]
    const READS_BACK: bool = false;

    /// Whether its shape is that of [`Cbor`].
    #[doc(hidden)]
    const WRITES_CBOR: bool = false;

    /// Whether it refuses data without a recorded codec, as [`DefaultCodec`] does.
    #[doc(hidden)]
    const IS_DEFAULT: bool = false;

    /// Encodes `value`.
    ///
    /// # Errors
    /// If the codec does not support this value.
    fn encode(value: &T) -> Result<Vec<u8>, EncodeError>;

    /// Adds the encoding of `value` to the end of `buffer`, and keeps what the buffer contains.
    ///
    /// Implement this method if that is faster than to copy the result of
    /// [`encode`](Codec::encode).
    ///
    /// # Errors
    /// If the codec does not support this value.
    fn encode_to(value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        buffer.extend(Self::encode(value)?);
        Ok(())
    }

    /// Decodes a value. Must not panic, whatever the input.
    ///
    /// # Errors
    /// If the bytes are not the encoding of a value.
    fn decode(bytes: &[u8]) -> Result<T, ValueError>;

    /// Returns the shape of the type, which the group compares, or `None` to omit this check.
    ///
    /// The first command on a collection records the shape of its contents. Calls, reads and events
    /// that need another shape then fail. The default is `None`.
    ///
    /// The shape of a type must be the same in all versions of the program.
    ///
    /// A codec can return the name and the version of its format: `Some(Shape::new("player 2"))`.
    #[must_use]
    fn shape() -> Option<Shape> {
        None
    }

    /// Returns the parts of a shape that describe keys of this type, if its own shape does not.
    #[doc(hidden)]
    fn describe_keys() -> Vec<(String, String)> {
        Vec::new()
    }

    /// Like `decode`, but converts nothing. This is for keys, which are found by their bytes, and for
    /// checks that every reader accepts a value.
    #[doc(hidden)]
    fn decode_exact(bytes: &[u8]) -> Result<T, ValueError> {
        Self::decode(bytes)
    }

    /// Like `encode_to`, but only checks what the purpose requires.
    #[doc(hidden)]
    fn encode_for(_: Purpose, value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        Self::encode_to(value, buffer)
    }

    /// Like `encode_for`, for a borrowed form of `T`. Only the codecs of this crate accept those.
    #[doc(hidden)]
    fn encode_borrowed(
        _: Purpose,
        _: &(impl Serialize + ?Sized),
        _: &mut Vec<u8>,
    ) -> Result<(), EncodeError> {
        Err(EncodeError::Unencodable)
    }

    /// Returns whether `Postcard` reads the encoded value if it reads these kinds of simple
    /// values. For a codec of the program, it returns whether that leaves its bytes to `Postcard`.
    #[doc(hidden)]
    fn has_kinds(bytes: &[u8], _: sealed::Kinds) -> bool {
        decodes_with_postcard::<T, Self>(bytes)
    }

    /// Returns false if these bytes of an untrusted client are nested too deeply, or take too long to decode.
    /// Implement it if [`decode`](Codec::decode) has no such limits.
    fn is_safe_to_decode(_bytes: &[u8]) -> bool {
        true
    }

    /// Returns false if readers in other languages may fail on bytes that `decode` accepts.
    #[doc(hidden)]
    fn is_plain(_bytes: &[u8]) -> bool {
        true
    }

    /// Returns a changed value with the stored fields that `T` lacks, or `None` if there are none to keep.
    #[doc(hidden)]
    fn with_unknown_fields(_: Forms<'_>) -> Option<Vec<u8>> {
        None
    }
}

/// Only this crate can name these types, and so implement or call the methods that take them.
pub(super) mod sealed {
    /// Why a key or value is encoded.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Purpose {
        /// It will be read again.
        Store,
        /// It is only compared with stored ones, which may be from before values were checked.
        Find,
    }

    /// The digest of the simple values in an outline.
    #[derive(Clone, Copy, Debug)]
    pub struct Kinds(pub(crate) u64);
}

/// The codec with the fewest bytes: serde and [postcard](https://docs.rs/postcard). It was the default up to release 0.1.6.
///
/// It identifies enum variants and struct fields by their position. So a collection rejects types with other
/// fields than those of the stored values, and only Rust can read them.
///
/// Some attributes of serde need the names, such as `skip_serializing_if` and `tag`. Each value is decoded
/// once before it is stored, and refused with [`EncodeError::Unreadable`] if that does not return it.
///
/// A type whose serialization has no fixed order, such as a hash map, is not suitable for keys or for
/// values that are compared.
///
/// # Attributes of serde
///
/// | attribute | `Postcard` | `Cbor` |
/// |---|---|---|
/// | `rename`, `rename_all`, `alias`, `default`, `deny_unknown_fields`, `transparent` | yes | yes |
/// | `skip` on a field | yes | yes |
/// | `skip_serializing_if` | only values in which the field is present | with `default`, or for an `Option` |
/// | `skip_serializing` on a field | no | with `default`, or for an `Option` |
/// | `skip_deserializing` on a field | no | yes |
/// | `skip` on a variant | only the variants before it | all other variants |
/// | `tag`, `tag` with `content`, `untagged`, `flatten`; types such as `serde_json::Value` | no | yes |
/// | `with`, `serialize_with`, `deserialize_with`, `from`, `try_from`, `into` | if the type reads what it writes | the same |
///
/// The struct of a [`Record`](crate::Record) can use all `skip` attributes on its own fields. For the types of
/// those fields, the column of its codec applies. Keys and values that a call only looks for are not checked, such as
/// the key of `get` and `remove`.
///
/// If a type is serialized through `Display`, and that returns an error, `Postcard` encodes the text up to the error.
///
/// # Recursive types
///
/// Each level of a value, such as a node of a linked list, takes stack space while it is encoded or decoded. **A very
/// deep value overflows the stack, which aborts the process.** The possible depth depends on the type, the build and
/// the thread. The codec has no limit, since a limit would refuse values that are already stored. Limit the depth in
/// your program, or store the nodes in a `Vec`. Only the check of values from untrusted clients,
/// [`is_safe_to_decode`](Codec::is_safe_to_decode), has a limit of 64 levels.
#[derive(Clone, Copy, Debug)]
pub enum Postcard {}

/// The codec of a handle that names none. It writes and reads the same bytes as [`Cbor`].
///
/// Unlike `Cbor`, it never guesses that stored bytes are CBOR, since release 0.1.6 stored postcard by default. It fails
/// with [`NeedsCodec`](crate::codecs::NeedsCodec), and changes nothing, in these cases:
///
/// | case | remedy |
/// |---|---|
/// | The collection has recorded another codec. | Name that codec. |
/// | The collection or the field has data, but no recorded codec. That includes the data of exports and backups. | Name the codec that has written the data. The next command of that handle records it. |
/// | A remote map would [adopt](crate::RemoteMap::adopt) or read entries that another group has written. | The same. |
/// | The group has [format version](crate::manual::upgrades#format-versions) 8, and the call is no read of a member. Maps, queues and job queues are exempt. | Name a codec, or finish the upgrade. |
#[derive(Clone, Copy, Debug)]
pub enum DefaultCodec {}

/// The codec for types that change: serde and CBOR ([RFC 8949](https://www.rfc-editor.org/rfc/rfc8949)).
///
/// A handle without a codec stores the same bytes. Name `Cbor` only for data [without a recorded codec](DefaultCodec).
///
/// It stores the names of struct fields and enum variants, so fields can be added, removed and
/// reordered, as with JSON. [Changing your types](crate::manual::changing_types) lists the rules.
///
/// Each value is decoded once before it is stored, and refused if that fails.
///
/// TypeScript, Python and the command `hamok` write CBOR, too. A type reads each of their values that it
/// can hold, at any depth:
///
/// | Rust type | also reads | fails for |
/// |---|---|---|
/// | an integer | a whole float | a fraction, or a number outside its range |
/// | `f32`, `f64` | an integer, and a float of 16, 32 or 64 bits. An `f32` is the nearest one, so it reads `0.1`. | an integer that it would round; a float that would become zero or infinite |
/// | a map with integers as keys | an object such as `{"7": …}` | `"07"` |
/// | `Vec<u8>`, `[u8; N]` | a byte string, such as a `Uint8Array` | |
/// | a byte string, such as `ByteBuf` | an array of numbers | |
/// | `()` | `null` | |
/// | a type that is a string in JSON, such as `IpAddr` | that string | |
///
/// The keys of a collection are not converted, because the group finds a key by its bytes. With `flatten`, `tag`
/// and `untagged`, serde applies its own rules. It rounds any number for a float, and has no 128-bit integers.
///
/// Values need more space than with [`Postcard`], mainly for the names. `Some(None)` is read as
/// `None`, because a missing value and `null` have the same encoding. So is `Some(())`. An `untagged` value
/// is read as the first variant that fits.
///
/// # Keys
///
/// A key with another encoding would find nothing. So the first command of a handle in Rust records the type of its keys, and
/// handles with another one fail with [`Refusal::OtherKeys`](crate::Refusal::OtherKeys). These changes keep the encoding, and are accepted:
///
/// - another type of integer, or a wider type in [`Ascending`](crate::Ascending) or [`Descending`](crate::Descending)
/// - another name of a type, or a newtype around it
/// - further variants of an enum, or fewer ones. The collection records each variant that any writer has had. A type that lacks one of
///   them and adds another is refused, since it may have renamed a variant. Keep the variant, or call [`forget_codec`](crate::Collection::forget_codec).
///
/// serde does not describe an enum with `tag` or `untagged`, so changes within it are not detected. Other languages neither record nor compare the type of their keys.
///
/// # Unknown fields
///
/// A type skips the stored fields that it lacks, such as those of a later version of the program. `set` drops them, and so does
/// the removal of the entry. An [update](crate::manual::rules) of a map entry keeps them:
///
/// | part of the value | keeps its unknown fields |
/// |---|---|
/// | the top struct | always. If the type of the value is an enum with `tag` or `untagged`, only while its variant stays the same |
/// | a nested struct, also the content of any other variant | if the same fields and keys lead to it, and the function leaves all its known fields equal |
/// | an element of a list, and all that it contains | if the function leaves all its known fields equal, also at another position |
///
/// An update only sees the known fields. So if a function replaces the owner of a room by another one with an equal address, that
/// address counts as unchanged. An element of a list loses its unknown fields if it could be taken for another one:
///
/// - The function removes or changes an equal element. Or it adds an equal element, and moves one of them.
/// - The element takes the place of one that differs from it in only one field, and the function does more than only add or only
///   remove elements. The scores `[1, 2]` become `[2, 1]` by a swap, but also by two edits.
/// - The function changes a set that reads its elements in another order than they are stored, as a `HashSet` does.
///
/// An update keeps nothing that would change what its type reads, such as the `alias` of a changed field. It tries at most 64
/// selections of fields to find those. So if the top struct has more than 32 fields to keep, and many conflict, it may drop others, too.
///
/// # Example
///
/// ```
/// use hamok::{Cbor, Cluster, Map};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Player {
///     level: u32,
/// }
///
/// const PLAYERS: Map<String, Player, Cbor> = Map::new("players");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(PLAYERS.set("alice", Player { level: 7 }))?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Copy, Debug)]
pub enum Cbor {}

impl<T: Serialize + DeserializeOwned> Codec<T> for Postcard {
    const HAS_ONE_FORM: bool = true;
    const READS_BACK: bool = true;

    fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
        let mut buffer = Vec::new();
        Self::encode_to(value, &mut buffer)?;
        Ok(buffer)
    }

    fn encode_to(value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        Self::encode_for(Purpose::Store, value, buffer)
    }

    fn encode_for(purpose: Purpose, value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        <Self as Codec<T>>::encode_borrowed(purpose, value, buffer)
    }

    fn encode_borrowed(
        purpose: Purpose,
        value: &(impl Serialize + ?Sized),
        buffer: &mut Vec<u8>,
    ) -> Result<(), EncodeError> {
        if needs_check::<T>(purpose) {
            return checked_postcard::encode::<T>(value, buffer);
        }
        let start = buffer.len();
        if postcard::to_extend(value, buffer).is_err() {
            buffer.truncate(start);
            return Err(EncodeError::Unencodable);
        }
        Ok(())
    }

    fn has_kinds(bytes: &[u8], kinds: sealed::Kinds) -> bool {
        let read = checked_postcard::read(PhantomData::<T>, bytes, &[]);
        read.is_ok_and(|(_, outline)| outline.kinds == kinds.0)
    }

    fn is_safe_to_decode(bytes: &[u8]) -> bool {
        checked_postcard::is_within_limits::<T>(bytes, MAX_DEPTH)
    }

    fn decode(bytes: &[u8]) -> Result<T, ValueError> {
        match postcard::take_from_bytes(bytes) {
            Ok((value, [])) => Ok(value),
            Ok((_, rest)) => Err(ValueError::LeftOver { bytes: rest.len() as u64 }),
            Err(_) => Err(ValueError::Malformed),
        }
    }

    fn shape() -> Option<Shape> {
        Some(Shape::new(trace::<T>()))
    }
}

impl<T: Serialize + DeserializeOwned> Codec<T> for Cbor {
    const READS_BACK: bool = true;
    const WRITES_CBOR: bool = true;

    fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
        let mut buffer = Vec::new();
        Self::encode_to(value, &mut buffer)?;
        Ok(buffer)
    }

    fn encode_to(value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        Self::encode_for(Purpose::Store, value, buffer)
    }

    fn encode_for(purpose: Purpose, value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        <Self as Codec<T>>::encode_borrowed(purpose, value, buffer)
    }

    fn encode_borrowed(
        purpose: Purpose,
        value: &(impl Serialize + ?Sized),
        buffer: &mut Vec<u8>,
    ) -> Result<(), EncodeError> {
        let start = buffer.len();
        let extended = cbor4ii::serde::to_vec(core::mem::take(buffer), &value);
        *buffer = extended.map_err(|_| EncodeError::Unencodable)?;
        if needs_check::<T>(purpose) && <Self as Codec<T>>::decode_exact(&buffer[start..]).is_err()
        {
            buffer.truncate(start);
            let (type_name, reason) = (type_name::<T>(), Unreadable::RejectedAsCbor);
            return Err(EncodeError::Unreadable { type_name, reason });
        }
        Ok(())
    }

    // Both codecs agree on a few small numbers by chance, but not on the next one.
    fn has_kinds(_: &[u8], _: sealed::Kinds) -> bool {
        false
    }

    fn decode(bytes: &[u8]) -> Result<T, ValueError> {
        Self::decode_exact(bytes)
            .or_else(|_| convert(without_tags(bytes).as_deref().unwrap_or(bytes)))
    }

    fn decode_exact(bytes: &[u8]) -> Result<T, ValueError> {
        let mut deserializer = cbor4ii::serde::Deserializer::new(SliceReader::new(bytes));
        let Ok(value) = T::deserialize(&mut deserializer) else {
            return Self::decode_exact(&without_tags(bytes).ok_or(ValueError::Malformed)?);
        };
        let mut reader = deserializer.into_inner();
        let Ok(rest) = reader.fill(usize::MAX);
        match rest.as_ref().len() as u64 {
            0 => Ok(value),
            bytes => Err(ValueError::LeftOver { bytes }),
        }
    }

    fn is_safe_to_decode(bytes: &[u8]) -> bool {
        // The reader has a fixed limit, of which this leaves a part.
        let mut reader = SliceReader::new(bytes);
        while reader.step_in() {}
        (0..MAX_DEPTH).for_each(|_| reader.step_out());
        <IgnoredAny as Decode>::decode(&mut reader).is_ok()
    }

    fn is_plain(bytes: &[u8]) -> bool {
        super::plain_cbor::is_plain::<T>(bytes)
    }

    fn with_unknown_fields(forms: Forms<'_>) -> Option<Vec<u8>> {
        let decode = |bytes: &[u8]| <Self as Codec<T>>::decode(bytes).ok();
        // The fields of one variant mean nothing to another one. Only an enum has several discriminants.
        if discriminant(&decode(forms.stored)?) != discriminant(&decode(forms.after)?) {
            return None;
        }
        unknown_fields::keep(forms, &|bytes| {
            cbor4ii::serde::to_vec(Vec::new(), &decode(bytes)?).ok()
        })
    }

    // Values contain the names, so each of them shows whether it fits.
    fn shape() -> Option<Shape> {
        Some(Shape::new(Shape::CBOR))
    }

    fn describe_keys() -> Vec<(String, String)> {
        describe_keys::<T>()
    }
}

impl<T: Serialize + DeserializeOwned> Codec<T> for DefaultCodec {
    const READS_BACK: bool = true;
    const WRITES_CBOR: bool = true;
    const IS_DEFAULT: bool = true;

    fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
        let mut buffer = Vec::new();
        Self::encode_to(value, &mut buffer)?;
        Ok(buffer)
    }

    fn encode_to(value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        Self::encode_for(Purpose::Store, value, buffer)
    }

    fn encode_for(purpose: Purpose, value: &T, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        <Self as Codec<T>>::encode_borrowed(purpose, value, buffer)
    }

    fn encode_borrowed(
        purpose: Purpose,
        value: &(impl Serialize + ?Sized),
        buffer: &mut Vec<u8>,
    ) -> Result<(), EncodeError> {
        let start = buffer.len();
        <Cbor as Codec<T>>::encode_borrowed(purpose, value, buffer)?;
        if needs_check::<T>(purpose)
            && nested_none::is_lost(value, &buffer[start..], <Cbor as Codec<T>>::decode)
        {
            buffer.truncate(start);
            let (type_name, reason) = (type_name::<T>(), Unreadable::NestedNone);
            return Err(EncodeError::Unreadable { type_name, reason });
        }
        Ok(())
    }

    fn has_kinds(bytes: &[u8], kinds: sealed::Kinds) -> bool {
        <Cbor as Codec<T>>::has_kinds(bytes, kinds)
    }

    fn decode(bytes: &[u8]) -> Result<T, ValueError> {
        Cbor::decode(bytes)
    }

    fn decode_exact(bytes: &[u8]) -> Result<T, ValueError> {
        Cbor::decode_exact(bytes)
    }

    fn is_safe_to_decode(bytes: &[u8]) -> bool {
        <Cbor as Codec<T>>::is_safe_to_decode(bytes)
    }

    fn is_plain(bytes: &[u8]) -> bool {
        <Cbor as Codec<T>>::is_plain(bytes)
    }

    fn with_unknown_fields(forms: Forms<'_>) -> Option<Vec<u8>> {
        <Cbor as Codec<T>>::with_unknown_fields(forms)
    }

    fn shape() -> Option<Shape> {
        <Cbor as Codec<T>>::shape()
    }

    fn describe_keys() -> Vec<(String, String)> {
        <Cbor as Codec<T>>::describe_keys()
    }
}

/// Returns whether a codec passes this encoded value to [`Postcard`].
///
/// A `T` can be neither compared nor serialized here, so only the errors of the codec show that. Both codecs of this
/// crate report a further byte as left over. Only [`Cbor`] skips tags, which postcard reads as an overlong number.
fn decodes_with_postcard<T, C: Codec<T> + ?Sized>(bytes: &[u8]) -> bool {
    const SKIPPED_TAGS: [u8; 20] = [0xc0; 20];
    let longer = [bytes, &[0]].concat();
    let tagged = [&SKIPPED_TAGS, bytes].concat();

    C::decode(&longer).err() == Some(ValueError::LeftOver { bytes: 1 })
        && C::decode(&tagged).is_err()
}

/// Returns whether a value must be read once. That is needless for the most frequent types.
#[inline]
fn needs_check<T>(purpose: Purpose) -> bool {
    // `TypeId` would require `T: 'static`. The compiler evaluates this, and an unknown name only costs time.
    let is_plain = matches!(
        type_name::<T>(),
        "alloc::string::String"
            | "alloc::vec::Vec<u8>"
            | "bytes::bytes::Bytes"
            | "hamok::types::bytes::Bytes"
            | "i32"
            | "i64"
            | "u32"
            | "u64"
    );
    purpose == Purpose::Store && !is_plain
}

/// The most levels in a key or a value of an untrusted client.
const MAX_DEPTH: usize = 64;

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[test]
    fn postcard_reads_what_it_wrote_and_nothing_else() {
        let bytes = <Postcard as Codec<String>>::encode(&"a".into()).expect("text encodes");
        assert_eq!(<Postcard as Codec<String>>::decode(&bytes), Ok("a".into()));
        let cases: [(&[u8], ValueError); 4] = [
            (b"", ValueError::Malformed),
            (&[2, b'a'], ValueError::Malformed),
            (&[1, 0xff], ValueError::Malformed),
            (&[1, b'a', 0, 0], ValueError::LeftOver { bytes: 2 }),
        ];
        for (bytes, error) in cases {
            assert_eq!(<Postcard as Codec<String>>::decode(bytes), Err(error), "{bytes:?}");
        }
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Shape {
        Point,
        Circle(f64),
        Box { width: u64, height: Option<i8> },
    }

    #[test]
    fn cbor_stores_names_and_reads_what_it_wrote() {
        let golden: [(Shape, &[u8]); 3] = [
            (Shape::Point, b"\x65Point"),
            (Shape::Circle(0.5), b"\xa1\x66Circle\xfb\x3f\xe0\0\0\0\0\0\0"),
            (
                Shape::Box { width: 300, height: None },
                b"\xa1\x63Box\xa2\x65width\x19\x01\x2c\x66height\xf6",
            ),
        ];
        for (shape, encoded) in golden {
            assert_eq!(Cbor::encode(&shape).as_deref(), Ok(encoded));
            let longer = [encoded, &[0]].concat();
            let left_over = Err(ValueError::LeftOver { bytes: 1 });
            assert_eq!(<Cbor as Codec<Shape>>::decode(&longer), left_over);
            for length in 0..encoded.len() {
                let malformed = Err(ValueError::Malformed);
                assert_eq!(<Cbor as Codec<Shape>>::decode(&encoded[..length]), malformed);
            }
            assert_eq!(Cbor::decode(encoded), Ok(shape));
        }
        let nested = [0x81].repeat(100_000);
        assert_eq!(<Cbor as Codec<u64>>::decode(&nested), Err(ValueError::Malformed));
    }
}
