//! Keeps the fields that a type lacks when an update changes a value in CBOR.
//!
//! Three encodings take part. `stored` may come from another version of the program. `before` is that value as this
//! version encodes it, and `after` is what the function has left. A part that is equal in `before` and `after` is
//! unchanged, so it takes its bytes from `stored`.
//!
//! The bytes do not show everything: a field may be an alias, and a set may read its elements in another order. So a
//! stored part is only kept if the type then still reads what the function has left.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use cbor4ii::core::dec::{Decode, IgnoredAny, Read};
use cbor4ii::core::utils::{BufWriter, SliceReader};
use cbor4ii::core::{major, types};

use super::cbor_tags::without_first_tag;
use crate::types::SortedMap;

/// The encodings of a value that an update changes, or of a part of it. Only this crate can name it.
#[derive(Clone, Copy, Debug)]
pub struct Forms<'a> {
    pub(super) stored: &'a [u8],
    pub(super) before: &'a [u8],
    pub(super) after: &'a [u8],
}

/// What one field of the top struct keeps of the stored value.
struct Kept<'a> {
    key: &'a [u8],
    /// `None` if the field stays absent.
    value: Option<Cow<'a, [u8]>>,
}

/// Returns the bytes to store, or `None` if `after` has all that can be kept.
///
/// `read` decodes a value with its type, and encodes it again.
pub(super) fn keep(forms: Forms<'_>, read: &dyn Fn(&[u8]) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
    let wanted = read(forms.after)?;
    let reads_alike = |bytes: &[u8]| {
        read(bytes).is_some_and(|found| found == wanted || unordered(&found) == unordered(&wanted))
    };

    let Some(after) = entries(forms.after) else {
        return Some(merge(forms).into_owned()).filter(|merged| reads_alike(merged));
    };
    let candidates = kept_fields(&entries(forms.stored)?, &entries(forms.before)?, &after);
    let kept = fitting(&candidates, &|kept| reads_alike(&with_fields(&after, kept)));
    (!kept.is_empty()).then(|| with_fields(&after, &kept))
}

/// Returns as many candidates as fit together. Usually all do, so that one check suffices.
fn fitting<'a>(
    candidates: &'a [Kept<'a>],
    fits: &dyn Fn(&[&Kept<'_>]) -> bool,
) -> Vec<&'a Kept<'a>> {
    let mut kept = Vec::new();
    let mut untried = Vec::from([candidates]);
    for _ in 0..MAX_CHECKS {
        let Some(part) = untried.pop() else { break };
        let earlier = kept.len();
        kept.extend(part);
        if part.is_empty() || fits(&kept) {
            continue;
        }

        kept.truncate(earlier);
        if part.len() > 1 {
            let (first, second) = part.split_at(part.len() / 2);
            untried.extend([second, first]);
        }
    }
    kept
}

/// Returns the fields of the top struct that should differ from `after`.
fn kept_fields<'a>(
    stored: &[Entry<'a>],
    before: &[Entry<'a>],
    after: &[Entry<'a>],
) -> Vec<Kept<'a>> {
    let [in_stored, in_before, in_after] = [stored, before, after].map(by_key);
    // TypeScript writes the key 7 of a map as "7". That is no unknown field.
    let has_names = before.iter().all(|(key, _)| key[0] >> 5 == major::STRING);

    let mut kept = Vec::new();
    for &(key, value) in stored {
        if has_names && !in_before.contains_key(key) && !in_after.contains_key(key) {
            kept.push(Kept { key, value: Some(value.into()) });
        }
    }

    let has_unknown = !kept.is_empty();
    for &(key, after) in after {
        match (in_stored.get(key), in_before.get(key)) {
            (Some(stored), Some(before)) => {
                let merged = merge(Forms { stored, before, after });
                if *merged != *after {
                    kept.push(Kept { key, value: Some(merged) });
                }
            }
            // An unknown field may be another name of this one. The version with the alias could not read both.
            (None, Some(before)) if has_unknown && *before == after => {
                kept.push(Kept { key, value: None });
            }
            (Some(_) | None, _) => {}
        }
    }
    kept
}

/// Encodes the top struct, with these fields in place of those in `after`.
fn with_fields(after: &[Entry<'_>], kept: &[&Kept<'_>]) -> Vec<u8> {
    let mut values = by_key(after);
    for field in kept {
        match &field.value {
            Some(value) => values.insert(field.key, value),
            None => values.remove(field.key),
        };
    }

    // A key that seems unknown may be another spelling of a known one. A map takes the last of them, so the known one follows.
    let known = by_key(after);
    let unknown = kept.iter().map(|field| field.key).filter(|key| !known.contains_key(key));
    let mut items = Vec::new();
    for key in unknown.chain(after.iter().map(|(key, _)| *key)) {
        if let Some(value) = values.remove(key) {
            items.extend([Cow::from(key), Cow::from(value)]);
        }
    }
    join(major::MAP, &items)
}

/// Returns a nested value with the stored bytes of its unchanged parts.
///
/// A changed struct loses its own unknown fields. The function may have put another struct in its place, such as the
/// next owner of a room, who must not get the phone number of the last one.
fn merge(forms: Forms<'_>) -> Cow<'_, [u8]> {
    let Forms { stored, before, after } = forms;
    if before == after {
        return stored.into();
    }
    if stored == before {
        return after.into();
    }
    merge_map(forms).or_else(|| merge_array(forms)).map_or(after.into(), Cow::Owned)
}

fn merge_map(forms: Forms<'_>) -> Option<Vec<u8>> {
    let in_stored = by_key(&entries(forms.stored)?);
    let in_before = by_key(&entries(forms.before)?);

    let mut items = Vec::new();
    for (key, after) in entries(forms.after)? {
        let value = match (in_stored.get(key), in_before.get(key)) {
            (Some(stored), Some(before)) => merge(Forms { stored, before, after }),
            (Some(_) | None, _) => after.into(),
        };
        items.extend([key.into(), value]);
    }
    Some(join(major::MAP, &items))
}

/// An element has no name, so only its known fields identify it. Where they leave a doubt, it keeps nothing.
fn merge_array(forms: Forms<'_>) -> Option<Vec<u8>> {
    let stored = items(forms.stored, major::ARRAY)?;
    let before = items(forms.before, major::ARRAY)?;
    let after = items(forms.after, major::ARRAY)?;
    if stored.len() != before.len() {
        return None;
    }

    let in_before = positions(&before);
    let in_after = positions(&after);
    let only_adds = after.len() > before.len() && before.iter().all(|it| in_after.contains_key(it));
    let only_removes =
        after.len() < before.len() && after.iter().all(|it| in_before.contains_key(it));

    let mut merged: Vec<_> = after.iter().copied().map(Cow::from).collect();
    for (element, old) in &in_before {
        let Some(new) = in_after.get(element) else { continue };
        let moves = if old.len() > new.len() {
            // One of several equal elements is gone, and nothing shows which one.
            if old.iter().any(|at| stored[*at] != stored[old[0]]) {
                continue;
            }
            old.iter().zip(new)
        } else if old.len() < new.len() {
            // The further one is new, if the others are still in their places.
            if old.iter().any(|at| after.get(*at) != Some(element)) {
                continue;
            }
            old.iter().zip(old)
        } else {
            old.iter().zip(new)
        };

        for (&from, &to) in moves {
            // The scores 1 and 2 become 2 and 1 by a swap, but also if one player wins a point of the other.
            let may_be_edit = from != to
                && !(only_adds || only_removes)
                && before.get(to).is_some_and(|former| differ_in_one_part(former, after[to]));
            if !may_be_edit {
                merged[to] = stored[from].into();
            }
        }
    }
    Some(join(major::ARRAY, &merged))
}

fn differ_in_one_part(one: &[u8], other: &[u8]) -> bool {
    let parts = |item| items(item, major::MAP).or_else(|| items(item, major::ARRAY));
    let Some((one, other)) = parts(one).zip(parts(other)) else { return false };
    one.iter().zip(&other).filter(|(one, other)| one != other).count() <= 1
}

/// Returns an item with the contents of its arrays and maps sorted. A hash table has another order after each read.
fn unordered(item: &[u8]) -> Vec<u8> {
    let (major, size) =
        if item[0] >> 5 == major::MAP { (major::MAP, 2) } else { (major::ARRAY, 1) };
    let Some(items) = items(item, major) else { return item.into() };

    let mut parts: Vec<Vec<u8>> =
        items.chunks(size).map(|part| part.iter().flat_map(|it| unordered(it)).collect()).collect();
    parts.sort_unstable();
    [head(major, items.len()), parts.concat()].concat()
}

/// A key and a value.
type Entry<'a> = (&'a [u8], &'a [u8]);

fn by_key<'a>(entries: &[Entry<'a>]) -> SortedMap<&'a [u8], &'a [u8]> {
    entries.iter().copied().collect()
}

fn positions<'a>(elements: &[&'a [u8]]) -> SortedMap<&'a [u8], Vec<usize>> {
    let mut positions = SortedMap::<_, Vec<usize>>::new();
    for (at, element) in elements.iter().enumerate() {
        positions.entry(*element).or_default().push(at);
    }
    positions
}

fn entries(map: &[u8]) -> Option<Vec<Entry<'_>>> {
    Some(items(map, major::MAP)?.as_chunks().0.iter().map(|&[key, value]| (key, value)).collect())
}

/// Returns the elements of an array, or the keys and values of a map. Returns `None` for an item of another kind.
fn items(item: &[u8], major: u8) -> Option<Vec<&[u8]>> {
    let item = without_first_tag(item);
    if item.first()? >> 5 != major {
        return None;
    }

    let mut reader = SliceReader::new(item);
    let length = if major == major::MAP {
        types::Map::len(&mut reader)
    } else {
        types::Array::len(&mut reader)
    };
    // An indefinite length ends with one byte.
    let end = item.len() - usize::from(length.ok()?.is_none());

    let position = |reader: &mut SliceReader<'_>| {
        let Ok(rest) = reader.fill(usize::MAX);
        item.len() - rest.as_ref().len()
    };
    let mut items = Vec::new();
    let mut start = position(&mut reader);
    while start < end {
        <IgnoredAny as Decode>::decode(&mut reader).ok()?;
        let next = position(&mut reader);
        items.push(&item[start..next]);
        start = next;
    }
    Some(items)
}

fn join(major: u8, items: &[Cow<'_, [u8]>]) -> Vec<u8> {
    [head(major, items.len()), items.concat()].concat()
}

fn head(major: u8, items: usize) -> Vec<u8> {
    let mut writer = BufWriter::new(Vec::new());
    let written = if major == major::MAP {
        types::Map::bounded(items / 2, &mut writer)
    } else {
        types::Array::bounded(items, &mut writer)
    };
    written.expect("a vector takes a few bytes");
    writer.into_inner()
}

/// Each check decodes the whole value. This suffices to find any number of misfits among 32 candidates.
const MAX_CHECKS: usize = 64;
