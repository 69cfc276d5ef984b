//! The types of argument that a method accepts for a key or a value.

use alloc::string::String;
use alloc::vec::Vec;

use serde::Serialize;

use super::codec::sealed::Purpose;
use super::codec::{Cbor, Codec, DefaultCodec, EncodeError, Postcard};
use crate::types::{Bytes, KeyValue};

/// An argument that a method accepts where a collection has keys or values of type `T`, encoded by
/// `C`.
///
/// | for | accepted |
/// |---|---|
/// | any `T` and any [`Codec`] | `T` and `&T` |
/// | `String` with a codec of this crate | also `&str` |
/// | `Vec<U>` with a codec of this crate | also `&[U]` |
///
/// All forms of a value have the same encoding. Other borrowed types may not, such as an array in
/// place of a `Vec`, so the trait is sealed.
///
/// ```
/// use hamok::Map;
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// let name = String::from("alice");
/// let calls = [SCORES.set("alice", 7), SCORES.set(&name, &7), SCORES.set(name, 7)];
/// # let _ = calls;
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not accepted for a key or value of type `{T}`",
    label = "expected `{T}` or `&{T}`",
    note = "without a codec of your own, `&str` is accepted for `String`, and `&[U]` for `Vec<U>`"
)]
pub trait EncodeAs<T, C> {
    #[doc(hidden)]
    fn encode_as(&self, buffer: &mut Vec<u8>, purpose: Purpose) -> Result<(), EncodeError>;
}

impl<T, C: Codec<T>> EncodeAs<T, C> for T {
    fn encode_as(&self, buffer: &mut Vec<u8>, purpose: Purpose) -> Result<(), EncodeError> {
        C::encode_for(purpose, self, buffer)
    }
}

impl<T, C: Codec<T>> EncodeAs<T, C> for &T {
    fn encode_as(&self, buffer: &mut Vec<u8>, purpose: Purpose) -> Result<(), EncodeError> {
        C::encode_for(purpose, self, buffer)
    }
}

macro_rules! borrowed_forms {
    ($($codec:ty),*) => {$(
        impl EncodeAs<String, $codec> for &str {
            fn encode_as(&self, buffer: &mut Vec<u8>, purpose: Purpose) -> Result<(), EncodeError> {
                <$codec as Codec<String>>::encode_borrowed(purpose, *self, buffer)
            }
        }

        impl<U: Serialize> EncodeAs<Vec<U>, $codec> for &[U]
        where
            $codec: Codec<Vec<U>>,
        {
            fn encode_as(&self, buffer: &mut Vec<u8>, purpose: Purpose) -> Result<(), EncodeError> {
                <$codec as Codec<Vec<U>>>::encode_borrowed(purpose, *self, buffer)
            }
        }
    )*};
}

borrowed_forms!(Postcard, Cbor, DefaultCodec);

/// Encodes a key or value that will be stored, if it can be read again.
pub(super) fn encode<T, C>(value: impl EncodeAs<T, C>) -> Result<Bytes, EncodeError> {
    encode_for(Purpose::Store, value)
}

/// Encodes a key or value that is only compared with stored ones.
pub(super) fn to_find<T, C>(value: impl EncodeAs<T, C>) -> Result<Bytes, EncodeError> {
    encode_for(Purpose::Find, value)
}

fn encode_for<T, C>(purpose: Purpose, value: impl EncodeAs<T, C>) -> Result<Bytes, EncodeError> {
    let mut buffer = Vec::new();
    value.encode_as(&mut buffer, purpose)?;
    Ok(buffer.into())
}

pub(super) fn encode_all<T, C>(
    values: impl IntoIterator<Item = impl EncodeAs<T, C>>,
) -> Result<Vec<Bytes>, EncodeError> {
    values.into_iter().map(encode::<T, C>).collect()
}

pub(super) fn all_to_find<T, C>(
    keys: impl IntoIterator<Item = impl EncodeAs<T, C>>,
) -> Result<Vec<Bytes>, EncodeError> {
    keys.into_iter().map(to_find::<T, C>).collect()
}

pub(super) fn encode_entry<K, V, C>(
    key: impl EncodeAs<K, C>,
    value: impl EncodeAs<V, C>,
) -> Result<KeyValue, EncodeError> {
    let purpose = Purpose::Store;
    KeyValue::encode(
        |buffer| key.encode_as(buffer, purpose),
        |buffer| value.encode_as(buffer, purpose),
    )
}

pub(super) fn entry_to_find<K, V, C>(
    key: impl EncodeAs<K, C>,
    value: impl EncodeAs<V, C>,
) -> Result<KeyValue, EncodeError> {
    let purpose = Purpose::Find;
    KeyValue::encode(
        |buffer| key.encode_as(buffer, purpose),
        |buffer| value.encode_as(buffer, purpose),
    )
}

pub(super) fn encode_entries<K, V, C>(
    entries: impl IntoIterator<Item = (impl EncodeAs<K, C>, impl EncodeAs<V, C>)>,
) -> Result<Vec<KeyValue>, EncodeError> {
    entries.into_iter().map(|(key, value)| encode_entry::<K, V, C>(key, value)).collect()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::collections::map::handle::Map;

    /// Returns the encodings by both codecs.
    fn encoded<T: Serialize + serde::de::DeserializeOwned>(
        argument: impl EncodeAs<T, Postcard> + EncodeAs<T, Cbor>,
    ) -> [Vec<u8>; 2] {
        let mut buffers = [Vec::new(), Vec::new()];
        EncodeAs::<T, Postcard>::encode_as(&argument, &mut buffers[0], Purpose::Store)
            .expect("it encodes");
        EncodeAs::<T, Cbor>::encode_as(&argument, &mut buffers[1], Purpose::Store)
            .expect("it encodes");
        buffers
    }

    #[test]
    fn every_form_of_a_value_has_the_same_encoding() {
        for text in ["", "a", "grüße", &"x".repeat(300)] {
            let owned = String::from(text);
            assert_eq!(encoded::<String>(text), encoded::<String>(&owned));
            assert_eq!(encoded::<String>(text), encoded::<String>(owned));
        }
        for numbers in [&[][..], &[1, 300], &[7; 200]] {
            let owned: Vec<u64> = numbers.to_vec();
            assert_eq!(encoded::<Vec<u64>>(numbers), encoded::<Vec<u64>>(&owned));
            assert_eq!(encoded::<Vec<u64>>(numbers), encoded::<Vec<u64>>(owned));
        }
        let nested = vec![String::from("a"), String::new()];
        assert_eq!(encoded::<Vec<String>>(&nested[..]), encoded::<Vec<String>>(&nested));
        assert_eq!(encoded::<Vec<u8>>(&b"ab"[..]), encoded::<Vec<u8>>(vec![b'a', b'b']));
    }

    #[test]
    fn literals_take_the_type_of_the_collection() {
        let texts: Map<String, u64> = Map::new("texts");
        let lists: Map<Vec<u8>, Option<i16>> = Map::new("lists");
        let key = String::from("a");
        let same = [texts.set("a", 7), texts.set(&key, 7), texts.set(String::from("a"), 7)];
        let mut requests = same.map(|call| call.into_parts().expect("it encodes").0).into_iter();
        let first = requests.next();
        assert!(requests.all(|request| Some(&request) == first.as_ref()));
        let same = [lists.set(vec![1, 2], None), lists.set(&[1, 2][..], None)];
        let [one, other] = same.map(|call| call.into_parts().expect("it encodes").0);
        assert_eq!(one, other);
    }
}
