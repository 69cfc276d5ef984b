//! Lists that mostly have one element.

use alloc::vec::{self, Vec};
use core::fmt;
use core::hash::{Hash, Hasher};
use core::iter::Chain;
use core::ops::{Deref, DerefMut};
use core::option;

use serde::de::{Deserialize, Deserializer};
use serde::ser::{Serialize, Serializer};

/// A list that needs no allocation for a single element.
///
/// It is encoded, compared and shown like a `Vec`.
#[derive(Clone)]
pub(crate) enum List<T> {
    One(T),
    Several(Vec<T>),
}

impl<T> List<T> {
    pub(crate) const fn new() -> Self {
        Self::Several(Vec::new())
    }

    #[inline]
    pub(crate) fn push(&mut self, element: T) {
        match self {
            Self::Several(list) if !list.is_empty() => list.push(element),
            Self::Several(_) => *self = Self::One(element),
            Self::One(_) => {
                let mut list = Vec::from(core::mem::take(self));
                list.push(element);
                *self = Self::Several(list);
            }
        }
    }
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Deref for List<T> {
    type Target = [T];

    #[inline]
    fn deref(&self) -> &[T] {
        match self {
            Self::One(element) => core::slice::from_ref(element),
            Self::Several(list) => list,
        }
    }
}

impl<T> DerefMut for List<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut [T] {
        match self {
            Self::One(element) => core::slice::from_mut(element),
            Self::Several(list) => list,
        }
    }
}

impl<T> Extend<T> for List<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, elements: I) {
        elements.into_iter().for_each(|element| self.push(element));
    }
}

impl<T> FromIterator<T> for List<T> {
    fn from_iter<I: IntoIterator<Item = T>>(elements: I) -> Self {
        let mut list = Self::new();
        list.extend(elements);
        list
    }
}

impl<T> From<[T; 1]> for List<T> {
    fn from([element]: [T; 1]) -> Self {
        Self::One(element)
    }
}

impl<T: Clone> From<&[T]> for List<T> {
    fn from(elements: &[T]) -> Self {
        elements.iter().cloned().collect()
    }
}

impl<T> From<Vec<T>> for List<T> {
    fn from(list: Vec<T>) -> Self {
        Self::Several(list)
    }
}

impl<T> From<List<T>> for Vec<T> {
    fn from(list: List<T>) -> Self {
        match list {
            List::One(element) => Self::from([element]),
            List::Several(list) => list,
        }
    }
}

impl<T> IntoIterator for List<T> {
    type Item = T;
    type IntoIter = Chain<option::IntoIter<T>, vec::IntoIter<T>>;

    fn into_iter(self) -> Self::IntoIter {
        let (one, several) = match self {
            Self::One(element) => (Some(element), Vec::new()),
            Self::Several(list) => (None, list),
        };
        one.into_iter().chain(several)
    }
}

impl<'a, T> IntoIterator for &'a List<T> {
    type Item = &'a T;
    type IntoIter = core::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<T: fmt::Debug> fmt::Debug for List<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl<T: PartialEq> PartialEq for List<T> {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl<T: Hash> Hash for List<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl<T: Serialize> Serialize for List<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for List<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    #[test]
    fn a_list_equals_a_vec() {
        for count in 0..4_u8 {
            let plain: Vec<u8> = (0..count).collect();
            let list: List<u8> = (0..count).collect();
            assert_eq!(*list, *plain);
            assert_eq!(list, List::from(plain.clone()));
            assert_eq!(list.clone().into_iter().collect::<Vec<u8>>(), plain);
            let encoded = postcard::to_allocvec(&list).unwrap();
            assert_eq!(encoded, postcard::to_allocvec(&plain).unwrap());
            assert_eq!(postcard::from_bytes(&encoded), Ok(list.clone()));
            assert_eq!(Vec::from(list), plain);
        }
        assert_eq!(List::from(vec![1]), List::One(1));
    }
}
