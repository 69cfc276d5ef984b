//! The codec `Cbor` reads what other languages write, if the type can hold it.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::fmt::Debug;
use std::net::IpAddr;

use hamok::Cbor;
use hamok::codecs::Codec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Checks the result for CBOR in hexadecimal digits, and that fewer or more bytes are refused.
#[track_caller]
fn check<T: Debug + Serialize + DeserializeOwned>(digits: &str, expected: Option<T>) {
    let mut bytes = hex::decode(digits.replace(' ', "")).unwrap();
    let decode = <Cbor as Codec<T>>::decode;

    // As texts, NaN equals itself, and -0.0 differs from 0.0.
    assert_eq!(format!("{:?}", decode(&bytes).ok()), format!("{expected:?}"));
    for length in 0..bytes.len().min(100) {
        assert!(decode(&bytes[..length]).is_err());
    }
    bytes.push(0);
    assert!(decode(&bytes).is_err());
}

#[test]
fn a_float_reads_each_number_that_it_holds() {
    check("00", Some(0.0_f32));
    check("21", Some(-2.0));
    check("c2 49 010000000000000000", Some(18446744073709551616.0));
    check("fa 3fc00000", Some(1.5));
    check("fb 3fb999999999999a", Some(0.1_f32));
    check("1a 00ffffff", Some(16777215.0_f32));
    check("1b 001fffffffffffff", Some(9007199254740991.0));

    check::<f32>("1a 01000001", None);
    check::<f64>("1b 0020000000000001", None);
    check::<f64>("1b ffffffffffffffff", None);
    check::<f32>("fb 7e37e43c8800759c", None);
    check::<f32>("fb 0000000000000001", None);
    check::<f64>("61 31", None);

    for (digits, half) in [
        ("f9 8000", -0.0),
        ("f9 0001", 5.960464477539063e-8),
        ("f9 0400", 0.00006103515625),
        ("f9 3e00", 1.5),
        ("f9 7bff", 65504.0),
        ("f9 fc00", f64::NEG_INFINITY),
        ("f9 7e00", f64::NAN),
    ] {
        check(digits, Some(half));
        check(digits, Some(half as f32));
    }
}

#[test]
fn an_integer_reads_each_number_that_it_holds() {
    check("f9 c400", Some(-4_i8));
    check("1b 0000000000000007", Some(7_u8));
    check("c3 41 06", Some(-7_i16));
    check("fb 43f0000000000000", Some(1_i128 << 64));
    check("fb c7e0000000000000", Some(i128::MIN));

    check::<u64>("fb 43f0000000000000", None);
    check::<u128>("fb 47f0000000000000", None);
    for digits in ["f9 3e00", "f9 c400", "f9 7e00", "f9 7c00", "19 0100", "f5", "61 31"] {
        check::<u8>(digits, None);
    }
}

#[test]
fn other_types_read_the_forms_of_json_and_typescript() {
    check("f6", Some(()));
    check("42 0102", Some(vec![1_u8, 2]));
    check("42 0102", Some([1_u8, 2]));
    check("81 1861", Some(CString::from(c"a")));
    check("63 3a3a31", "::1".parse::<IpAddr>().ok());
    check("a2 6131 01 622d31 02", Some(BTreeMap::from([(1, 1.0), (-1, 2.0)])));
    check("9f 01 f7 f5 ff", Some((Some(1.0), None::<u8>, true)));
    check("d90102 81 01", Some(vec![1.0]));

    check::<Vec<f32>>("42 0102", None);
    check::<[u8; 1]>("42 0102", None);
    check::<((f64,), f64)>("82 82 01 02", None);
    check::<BTreeMap<u8, u8>>("a1 623031 01", None);
    check::<String>("41 61", None);
}

#[derive(Debug, Serialize, Deserialize)]
enum Nested {
    A,
    B { x: f32 },
    C(Tagged),
    D(Box<Nested>),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "t")]
enum Tagged {
    A { n: u8, x: f64, y: Option<u8> },
}

#[test]
fn numbers_are_converted_within_structs_and_enums() {
    check("82 6141 a1 6142 a2 6178 01 617a 8100", Some([Nested::A, Nested::B { x: 1.0 }]));
    let tagged = Tagged::A { n: 1, x: -0.0, y: None };
    check("a1 6143 a4 616e f93c00 6174 6141 6178 f98000 6179 f6", Some(Nested::C(tagged)));

    check::<Nested>("a2 6142 a1 6178 01 6141 f6", None);
    check::<Nested>(&("a1 6144".repeat(100_000) + "6141"), None);
}
