//! Fields whose types or names differ from those in the struct of their record.

use std::marker::PhantomData;

use hamok::codecs::{Codec, Postcard};
use hamok::{Call, Cbor, Cluster, EncodeError, Failure, Field, Record, Transaction, ValueError};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Profile {
    nick: Option<String>,
    #[serde(rename = "yearOfBirth")]
    born: u64,
    balance: i32,
}

const PROFILE: Record<Profile, Postcard> = Record::new("profile");
const NICK: Field<String, Postcard> = Field::new("nick");

/// Returns the field that the struct could not read.
fn refused<R>(call: Call<R>) -> Option<&'static str> {
    let error = call.into_parts().err()?;
    let EncodeError::UnreadableField { field, .. } = error else { panic!("{error}") };
    Some(field)
}

#[test]
fn a_field_that_the_struct_would_not_read_is_refused() {
    // The struct would read these as an error, as `None` and as `Some("")`.
    for nick in ["countess", "", "\0"] {
        assert_eq!(refused(PROFILE.set(&NICK, nick)), Some("nick"));
        assert_eq!(refused(PROFILE.insert(&NICK, nick)), Some("nick"));
        assert_eq!(refused(PROFILE.update_if(&NICK, nick, "")), Some("nick"));
    }
    assert_eq!(refused(PROFILE.set(&Field::<u32, Postcard>::new("balance"), 5)), Some("balance"));
    assert_eq!(
        refused(PROFILE.set(&Field::<i32, Cbor>::named("balance".into()), 5)),
        Some("balance")
    );
}

#[test]
fn the_fields_of_structs_are_checked_too() {
    #[derive(Serialize, Deserialize)]
    struct Nick<T> {
        nick: T,
    }
    #[derive(Serialize, Deserialize)]
    enum Title {
        #[serde(skip)]
        _Unknown,
        Countess,
        Queen,
    }
    #[derive(Serialize, Deserialize)]
    struct Name {
        #[serde(skip_serializing_if = "Option::is_none")]
        first: Option<String>,
    }

    let wrong = &Nick { nick: "" };
    assert_eq!(refused(PROFILE.create(wrong)), Some("nick"));
    assert_eq!(refused(PROFILE.insert_instance(wrong)), Some("nick"));
    assert_eq!(refused(PROFILE.update_instance_if(wrong, &Profile::default())), Some("nick"));
    assert_eq!(refused(PROFILE.update_instance_if(&Nick { nick: Some("") }, wrong)), None);

    let titles: Record<Nick<Title>, Postcard> = Record::new("titles");
    assert_eq!(refused(titles.create(&Nick { nick: Title::Countess })), Some("nick"));
    let names: Record<Nick<Name>, Postcard> = Record::new("names");
    assert_eq!(refused(names.create(&Nick { nick: Name { first: None } })), Some("nick"));
    // The fields of the record itself have names, so they can be skipped.
    assert_eq!(refused(Record::<Name, Postcard>::new("name").create(&Name { first: None })), None);
}

#[test]
fn another_type_with_the_same_encoding_is_accepted() -> Result<(), Failure> {
    let mut cluster = Cluster::new(1).unwrap();
    cluster.call(PROFILE.set(&Field::<u16, Postcard>::new("yearOfBirth"), 1815))?;
    cluster.call(PROFILE.set(&Field::<i64, Postcard>::new("balance"), -5))?;
    cluster.call(PROFILE.set(&Field::<Option<char>, Postcard>::new("nick"), Some('A')))?;
    let expected = Profile { nick: Some("A".into()), born: 1815, balance: -5 };
    assert_eq!(cluster.node(1).record(&PROFILE).instance(), Ok(expected));
    assert_eq!(
        refused(PROFILE.set(&Field::<i64, Postcard>::new("balance"), i64::MAX)),
        Some("balance")
    );
    Ok(())
}

#[test]
fn a_field_outside_the_struct_is_refused_unless_the_handle_declares_it() -> Result<(), Failure> {
    #[derive(Serialize)]
    struct Born {
        born: u64,
    }

    let mut cluster = Cluster::new(1).unwrap();
    let born: Field<u64, Postcard> = Field::new("born");
    let mut transaction = Transaction::new();
    transaction.add(PROFILE.set(&born, 1815));
    let failures = [
        cluster.call(PROFILE.set(&born, 1815)).err(),
        cluster.call(PROFILE.insert(&born, 1815)).err(),
        cluster.call(PROFILE.update_if(&born, 1815, 1851)).err(),
        cluster.call(PROFILE.create(&Born { born: 1815 })).err(),
        cluster.call(PROFILE.insert_instance(&Born { born: 1815 })).err(),
        cluster.call(PROFILE.update_instance_if(&Born { born: 1815 }, &Profile::default())).err(),
        cluster.call(PROFILE.with_extra_fields(&["other"]).set(&born, 1815)).err(),
        cluster.call(transaction.commit()).err(),
    ];
    for failure in failures {
        let text = failure.expect("it is refused").to_string();
        assert!(text.contains("no field `born`") && text.contains("yearOfBirth"), "{text}");
    }
    let computed = cluster.call(PROFILE.set(&Field::<u64, Postcard>::named("born".into()), 1815));
    assert!(matches!(computed, Err(Failure::Encode(EncodeError::UnknownField { .. }))));
    assert!(cluster.node(1).record(&PROFILE).is_empty());

    let declared = PROFILE.with_extra_fields(&["born"]).clone();
    cluster.call(declared.insert_instance(&Born { born: 1851 }))?;
    assert_eq!(cluster.call(declared.set(&born, 1815))?, Some(1851));
    assert_eq!(cluster.call(PROFILE.delete(&born)), Ok(true), "any handle can remove it");
    Ok(())
}

#[test]
fn a_struct_writes_its_own_field_that_it_does_not_read() -> Result<(), Failure> {
    #[derive(Default, Serialize, Deserialize)]
    struct Total {
        parts: Vec<u8>,
        #[serde(skip_deserializing)]
        sum: u8,
    }

    let (mut cluster, total) = (Cluster::new(1).unwrap(), Record::<Total>::new("total"));
    cluster.call(total.create(&&Total::default()))?;
    let add = |total: &mut Option<Total>| total.as_mut().map(|it| it.parts.push(1)).ok_or(());
    assert_eq!(cluster.update(&total, (), add)?, Ok(()));
    assert_eq!(cluster.node(1).record(&total).len(), 2);
    Ok(())
}

#[test]
fn a_record_needs_no_struct_that_can_be_read() -> Result<(), Failure> {
    struct Settings;
    fn rename<T>(record: &Record<T>, nick: &str) -> Call<Option<String>> {
        record.set(&NICK, nick)
    }
    let (mut cluster, settings) = (Cluster::new(1).unwrap(), Record::<Settings>::new("settings"));
    cluster.call(settings.set(&NICK, "ada"))?;
    assert_eq!(cluster.call(rename(&settings, "countess"))?.as_deref(), Some("ada"));
    Ok(())
}

#[test]
fn a_codec_of_the_program_only_writes_a_field_of_the_struct_through_that_of_the_record() {
    struct Digits;
    impl Codec<u64> for Digits {
        fn encode(value: &u64) -> Result<Vec<u8>, EncodeError> {
            Ok(value.to_string().into())
        }

        fn decode(bytes: &[u8]) -> Result<u64, ValueError> {
            String::from_utf8_lossy(bytes).parse().map_err(|_| ValueError::Malformed)
        }
    }

    struct Through<C>(PhantomData<C>);
    impl<T, C: Codec<T>> Codec<T> for Through<C> {
        fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
            C::encode(value)
        }

        fn decode(bytes: &[u8]) -> Result<T, ValueError> {
            C::decode(bytes)
        }
    }

    // The struct would read 53 and -3.
    let born = Field::<u64, Digits>::new("yearOfBirth");
    assert_eq!(refused(PROFILE.set(&born, 5)), Some("yearOfBirth"));
    assert_eq!(refused(PROFILE.insert(&born, 5)), Some("yearOfBirth"));
    assert_eq!(refused(PROFILE.update_if(&born, 5, 4)), Some("yearOfBirth"));
    assert_eq!(
        refused(PROFILE.set(&Field::<i32, Through<Cbor>>::new("balance"), 5)),
        Some("balance")
    );

    assert_eq!(refused(PROFILE.set(&Field::<i32, Through<Postcard>>::new("balance"), 5)), None);
    let declared = PROFILE.with_extra_fields(&["outside"]);
    assert_eq!(refused(declared.set(&Field::<u64, Digits>::new("outside"), 5)), None);
}
