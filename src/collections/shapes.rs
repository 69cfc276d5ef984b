//! The shapes that handles state, and whether the data of a collection has them.
//!
//! `record/shapes.rs` does the same for the fields of a record.

use alloc::format;

use super::codec::Codec;
use super::codec_errors::{NeedsCodec, ValueError};
use crate::commands::{CollectionKind, Refusal};
use crate::tables::CollectionRef;
use crate::types::{CodecTraits, Fit, HandleTypes, Index, Shape};

/// Returns the types of a map or a remote map.
pub(crate) fn types_of_map<K, V, C: Codec<K> + Codec<V>>() -> HandleTypes {
    #[inline(never)]
    fn shape<K, V, C: Codec<K> + Codec<V>>() -> Option<Shape> {
        let (key, value) = (<C as Codec<K>>::shape()?, <C as Codec<V>>::shape()?);
        Some(with_keys::<K, C>(&format!("{} => {}", key.as_str(), value.as_str())))
    }
    HandleTypes { shape: shape::<K, V, C>, ..types_of_value::<V, C>() }
}

/// Returns the types of a collection that only has keys.
pub(super) fn types_of_keys<K, C: Codec<K>>() -> HandleTypes {
    let shape = || Some(with_keys::<K, C>(C::shape()?.as_str()));
    HandleTypes { shape, ..types_of_value::<K, C>() }
}

/// Returns the types of a collection that only has values.
pub(crate) fn types_of_value<V, C: Codec<V>>() -> HandleTypes {
    let codec = &CodecTraits {
        reencode: |stored| C::encode(&C::decode(stored).ok()?).ok(),
        has_one_form: C::HAS_ONE_FORM,
        is_default: C::IS_DEFAULT,
    };
    HandleTypes { shape: || Some(stated::<V, C>(C::shape()?)), codec }
}

/// Returns the types of a job queue with results.
pub(super) fn types_of_service<T, R, C: Codec<T> + Codec<R>>() -> HandleTypes {
    let shape = || {
        let result = <C as Codec<R>>::shape().filter(|result| !result.is_cbor());
        let jobs = <C as Codec<T>>::shape()?;
        Some(stated::<T, C>(jobs.with_part(Shape::RESULT, result.as_ref().map(Shape::as_str))))
    };
    HandleTypes { shape, ..types_of_value::<T, C>() }
}

fn with_keys<K, C: Codec<K>>(main: &str) -> Shape {
    let keys = C::describe_keys();
    let parts = keys.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    stated::<K, C>(Shape::of_parts(main, parts))
}

/// Returns a shape as a handle with this codec states it.
pub(super) fn stated<T, C: Codec<T>>(shape: Shape) -> Shape {
    if C::IS_DEFAULT { shape.as_default() } else { shape }
}

/// Returns why a call that states this shape cannot use a collection other than a record.
pub(crate) fn check_stated(found: CollectionRef<'_>, stated: &Shape) -> Result<(), Refusal> {
    match found.shape() {
        Some(recorded) => refusal_of(recorded.fit(stated)),
        None if stated.is_default() && has_data(found) => Err(Refusal::OtherShape),
        None => Ok(()),
    }
}

pub(crate) fn refusal_of(fit: Fit) -> Result<(), Refusal> {
    match fit {
        Fit::Same | Fit::Adds => Ok(()),
        Fit::OtherValues => Err(Refusal::OtherShape),
        Fit::OtherKeys => Err(Refusal::OtherKeys),
    }
}

/// Returns whether a codec has written something that a collection, or its external store, may still contain.
pub(crate) fn has_data(found: CollectionRef<'_>) -> bool {
    if found.kind() == CollectionKind::Jobs {
        let totals = found.job_totals();
        return totals.counts.total() > 0 || totals.result_bytes > 0;
    }
    found.len() > 0 || found.progress().executed > Index::ZERO
}

/// Returns an error if a view must not read a collection with these types.
#[inline]
pub(super) fn check_view(
    found: Option<CollectionRef<'_>>,
    types: HandleTypes,
) -> Result<(), ValueError> {
    match found {
        Some(found) if found.shape().is_some() || has_data(found) => {
            check_data(found.name(), found.shape(), types)
        }
        Some(_) | None => Ok(()),
    }
}

/// Returns an error if a handle with these types must not decode data with this recorded shape.
#[inline]
pub(super) fn check_data(
    collection: &str,
    recorded: Option<&Shape>,
    types: HandleTypes,
) -> Result<(), ValueError> {
    let fit = recorded.and_then(|recorded| recorded.fit_of(types.shape));
    let is_guess = recorded.is_none() && types.codec.is_default;
    if is_guess || fit.is_some_and(Fit::differs) {
        return Err(mismatch(collection, recorded, types));
    }
    Ok(())
}

#[cold]
fn mismatch(collection: &str, recorded: Option<&Shape>, types: HandleTypes) -> ValueError {
    let has_other_codec = types.codec.is_default && !recorded.is_some_and(Shape::is_cbor);
    match recorded.zip((types.shape)()) {
        Some((stored, expected)) if !has_other_codec => {
            ValueError::OtherShape { stored: stored.clone(), expected }
        }
        Some(_) | None => ValueError::NeedsCodec(NeedsCodec::of_data([collection])),
    }
}
