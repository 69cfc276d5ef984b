//! Numbers whose encodings have the order of the numbers, and the keys that begin with them.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{self, Deserialize, Deserializer, SeqAccess, Visitor};
use serde::ser::{self, Serialize, Serializer};

use super::key_codecs::SortedCodec;
use crate::collections::codec::sealed::Purpose;
use crate::collections::codec::{Codec, EncodeError};
use crate::collections::trace::is_sample;

/// A number in a key that sorts from the smallest to the greatest.
///
/// A map orders its keys by their encoding, in which a plain 256 precedes a plain 255. With this type, the
/// map has [ranges and ranks](crate::Map::range). The number can be an integer of up to 64 bits, or a float.
///
/// It is encoded as a string of 8 bytes, whatever the size of the number. NaN cannot be encoded, and -0.0 is
/// stored as 0.0.
///
/// A collection records the direction and the type of the number, and rejects other handles and exports. Except with
/// `Postcard`, you can widen the type, as from `u32` to `u64`. A codec of your own has ranges if
/// it implements [`SortedCodec`](crate::codecs::SortedCodec).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ascending<T>(pub T);

/// A number in a key that sorts from the greatest to the smallest. Otherwise like [`Ascending`].
///
/// Its `Ord` is reversed, too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Descending<T>(pub T);

/// A number for [`Ascending`] and [`Descending`]: `u8` to `u64`, `i8` to `i64`, `f32` or `f64`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be sorted in a key",
    note = "use an integer of up to 64 bits, or a float"
)]
pub trait SortedNumber: sealed::Number {}

/// A key that has [ranges](crate::Map::range) with the codec `C`: an [`Ascending`] or a [`Descending`]
/// number, or a tuple of up to four elements that begins with such a key. The trait is sealed.
///
/// Other keys have no ranges, because the order of their encodings has no meaning:
///
/// ```compile_fail,E0277
/// const BY_SCORE: hamok::Map<(u64, String), ()> = hamok::Map::new("by score");
/// let best = BY_SCORE.range(100..);
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not sort in a key, so it has no ranges",
    note = "wrap the number in `Ascending` or `Descending`; for a later element of a tuple, use `prefix_range`"
)]
pub trait SortedKey<C> {
    /// The number with which the key begins.
    type Number: SortedNumber;

    #[doc(hidden)]
    const IS_DESCENDING: bool;

    /// Adds the bytes with which all keys with this number begin.
    #[doc(hidden)]
    fn encode_start(_: Purpose, _: Self::Number, _: &mut Vec<u8>) -> Result<(), EncodeError>;
}

mod sealed {
    pub trait Number: Copy + Default {
        /// The names for serde of `Ascending<Self>` and `Descending<Self>`. Shapes contain them.
        const NAMES: [&'static str; 2];

        /// Returns an unsigned number with the same order, or `None` for NaN.
        fn to_code(self) -> Option<u64>;

        /// Reverses `to_code`. Another code gives any number.
        fn from_code(code: u64) -> Self;
    }
}

const SIGN: u64 = 1 << 63;

// The smaller types have the codes of the largest one, so that a program can widen them with `Cbor`.
macro_rules! numbers {
    ($($type:ident),* => $to_code:expr, $from_code:expr) => {$(
        impl SortedNumber for $type {}

        impl sealed::Number for $type {
            const NAMES: [&'static str; 2] = [
                concat!("hamok::Ascending<", stringify!($type), ">"),
                concat!("hamok::Descending<", stringify!($type), ">"),
            ];

            fn to_code(self) -> Option<u64> {
                $to_code(self.into())
            }

            fn from_code(code: u64) -> Self {
                $from_code(code) as Self
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64 => Some, u64::from);
numbers!(i8, i16, i32, i64 => code_of_signed, signed_of_code);
numbers!(f32, f64 => code_of_float, float_of_code);

fn code_of_signed(number: i64) -> Option<u64> {
    Some(number.cast_unsigned() ^ SIGN)
}

fn signed_of_code(code: u64) -> i64 {
    (code ^ SIGN).cast_signed()
}

fn code_of_float(number: f64) -> Option<u64> {
    // Equal keys need equal encodings, and -0.0 equals 0.0. It is not less than 0.0, so both get `SIGN`.
    let bits = number.to_bits();
    (!number.is_nan()).then_some(if number < 0.0 { !bits } else { bits | SIGN })
}

fn float_of_code(code: u64) -> f64 {
    f64::from_bits(if code < SIGN { !code } else { code ^ SIGN })
}

macro_rules! directions {
    ($($direction:ident $is_descending:literal),*) => {$(
        impl<T: SortedNumber, C: SortedCodec + Codec<Self>> SortedKey<C> for $direction<T> {
            type Number = T;

            const IS_DESCENDING: bool = $is_descending;

            fn encode_start(purpose: Purpose, number: T, to: &mut Vec<u8>) -> Result<(), EncodeError> {
                C::encode_for(purpose, &Self(number), to)
            }
        }

        impl<T: SortedNumber> Serialize for $direction<T> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let code = self.0.to_code().ok_or_else(|| ser::Error::custom("NaN has no order"))?;
                let bytes = CodeBytes(if $is_descending { !code } else { code });
                serializer.serialize_newtype_struct(T::NAMES[usize::from($is_descending)], &bytes)
            }
        }

        impl<'de, T: SortedNumber> Deserialize<'de> for $direction<T> {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let visitor = NumberVisitor { is_descending: $is_descending, number: PhantomData };
                let name = T::NAMES[usize::from($is_descending)];
                deserializer.deserialize_newtype_struct(name, visitor).map(Self)
            }
        }
    )*};
}

directions!(Ascending false, Descending true);

macro_rules! tuples {
    ($($len:literal ($($rest:ident),*)),*) => {$(
        impl<K1: SortedKey<C>, $($rest,)* C: SortedCodec> SortedKey<C> for (K1, $($rest),*) {
            type Number = K1::Number;

            const IS_DESCENDING: bool = K1::IS_DESCENDING;

            fn encode_start(
                purpose: Purpose,
                number: K1::Number,
                to: &mut Vec<u8>,
            ) -> Result<(), EncodeError> {
                to.extend(C::tuple_header($len));
                K1::encode_start(purpose, number, to)
            }
        }
    )*};
}

tuples!(2(K2), 3(K2, K3), 4(K2, K3, K4));

impl<T: PartialOrd> PartialOrd for Descending<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        other.0.partial_cmp(&self.0)
    }
}

impl<T: Ord> Ord for Descending<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        other.0.cmp(&self.0)
    }
}

/// Serializes a code as a string of big-endian bytes.
struct CodeBytes(u64);

impl Serialize for CodeBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.to_be_bytes())
    }
}

struct NumberVisitor<T> {
    is_descending: bool,
    number: PhantomData<T>,
}

impl<'de, T: SortedNumber> Visitor<'de> for NumberVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the 8 bytes of a {}", T::NAMES[usize::from(self.is_descending)])
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<T, D::Error> {
        deserializer.deserialize_bytes(self)
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        // Without a valid sample, the shape of a key would lack the elements after this one.
        if is_sample(bytes) {
            return Ok(T::default());
        }
        let stored = bytes.try_into().map(u64::from_be_bytes).ok();
        let code = stored.map(|stored| if self.is_descending { !stored } else { stored });
        let exact = |code| Some(T::from_code(code)).filter(|it| it.to_code() == Some(code));
        code.and_then(exact).ok_or_else(|| E::invalid_value(de::Unexpected::Bytes(bytes), &self))
    }

    // Formats without a type for bytes, such as JSON, use a sequence.
    fn visit_seq<A: SeqAccess<'de>>(self, sequence: A) -> Result<T, A::Error> {
        let bytes = Vec::<u8>::deserialize(de::value::SeqAccessDeserializer::new(sequence))?;
        self.visit_bytes(&bytes)
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use proptest::prelude::*;
    use serde::de::DeserializeOwned;
    use serde::de::value::{Error, SeqDeserializer};

    use super::*;
    use crate::collections::codec::{Cbor, Postcard, ValueError};
    use crate::collections::trace::trace;

    fn assert_order_is_kept<T: SortedNumber + PartialOrd + fmt::Debug>(one: T, other: T) {
        fn check<K: Serialize + DeserializeOwned + PartialOrd + fmt::Debug>(keys: [K; 2]) {
            let compact = keys.each_ref().map(|key| Postcard::encode(key).expect("it encodes"));
            let named = keys.each_ref().map(|key| Cbor::encode(key).expect("it encodes"));
            assert_eq!(compact[0].partial_cmp(&compact[1]), keys[0].partial_cmp(&keys[1]));
            assert_eq!(named[0].partial_cmp(&named[1]), keys[0].partial_cmp(&keys[1]));
            assert_eq!(Postcard::decode(&compact[0]).as_ref(), Ok(&keys[0]));
            assert_eq!(Cbor::decode(&named[0]).as_ref(), Ok(&keys[0]));
        }
        check([Ascending(one), Ascending(other)]);
        check([Descending(one), Descending(other)]);
    }

    proptest! {
        #[test]
        fn encodings_have_the_order_of_the_numbers(
            small: [(u8, i8, u16, i16, u32, i32); 2],
            large: [(u64, i64, f32, f64); 2],
        ) {
            let [one, other] = small;
            assert_order_is_kept(one.0, other.0);
            assert_order_is_kept(one.1, other.1);
            assert_order_is_kept(one.2, other.2);
            assert_order_is_kept(one.3, other.3);
            assert_order_is_kept(one.4, other.4);
            assert_order_is_kept(one.5, other.5);
            let [one, other] = large;
            assert_order_is_kept(one.0, other.0);
            assert_order_is_kept(one.1, other.1);
            assert_order_is_kept(one.2, other.2);
            assert_order_is_kept(one.3, other.3);
        }
    }

    #[test]
    fn the_extremes_keep_their_order_and_nan_is_refused() {
        assert_order_is_kept(0, u64::MAX);
        assert_order_is_kept(i64::MIN, i64::MAX);
        assert_order_is_kept(f64::NEG_INFINITY, f64::MIN);
        assert_order_is_kept(f32::INFINITY, f32::MAX);
        assert_order_is_kept(-0.0, 0.0);
        assert_eq!(Postcard::encode(&Ascending(f64::NAN)), Err(EncodeError::Unencodable));
        assert_eq!(Cbor::encode(&Descending(f32::NAN)), Err(EncodeError::Unencodable));
    }

    #[test]
    fn the_encoding_is_stable() {
        let golden: [(_, &[u8]); 6] = [
            (Postcard::encode(&Ascending(258_u64)), b"\x08\0\0\0\0\0\0\x01\x02"),
            (Cbor::encode(&Ascending(258_u16)), b"\x48\0\0\0\0\0\0\x01\x02"),
            (Cbor::encode(&Descending(1_u64)), b"\x48\xff\xff\xff\xff\xff\xff\xff\xfe"),
            (Cbor::encode(&Ascending(-2_i8)), b"\x48\x7f\xff\xff\xff\xff\xff\xff\xfe"),
            (Cbor::encode(&Descending(-2_i64)), b"\x48\x80\0\0\0\0\0\0\x01"),
            (Cbor::encode(&Ascending(1.0_f32)), b"\x48\xbf\xf0\0\0\0\0\0\0"),
        ];
        for (encoded, expected) in golden {
            assert_eq!(encoded.as_deref(), Ok(expected));
        }
    }

    #[test]
    fn only_the_encoding_of_a_number_of_the_type_is_decoded() {
        let too_large = b"\x08\0\0\0\0\0\0\x01\0";
        assert_eq!(Postcard::decode(too_large), Ok(Ascending(256_u16)));
        for bytes in [&too_large[..], b"\0", b"\x01\0", b"\x09\0\0\0\0\0\0\0\0\0"] {
            assert_eq!(Postcard::decode(bytes), Err::<Ascending<u8>, _>(ValueError::Malformed));
        }
        let (nan, negative_zero) = ([0xff; 8], (SIGN - 1).to_be_bytes());
        for code in [nan, negative_zero] {
            let decoded = Postcard::decode(&[&[8], &code[..]].concat());
            assert_eq!(decoded, Err::<Ascending<f64>, _>(ValueError::Malformed));
        }
        let as_in_json = SeqDeserializer::<_, Error>::new(7_u64.to_be_bytes().into_iter());
        assert_eq!(Ascending::deserialize(as_in_json), Ok(Ascending(7_u32)));
    }

    #[test]
    fn a_shape_contains_the_direction_the_number_and_the_later_elements() {
        assert_eq!(trace::<Ascending<i8>>(), "Ascending<i8>");
        assert_eq!(
            trace::<((Descending<u32>, Ascending<f64>), Descending<u32>, String)>(),
            "((Descending<u32>, Ascending<f64>), Descending<u32>, String)"
        );
    }
}
