//! Lists that grow without copying their elements: copying a large list would stall a single step.
//!
//! Clones share their pages. A write copies only the page that it changes.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::types::make_mut;

/// A list whose elements are in pages of equal size.
#[derive(Clone, Debug)]
pub(crate) struct Pages<T> {
    /// All pages are full, except the last.
    pages: Vec<Arc<Vec<T>>>,
    len: usize,
}

/// The position of an element in a list, in as little memory as possible.
pub(super) type Place = u32;

/// A queue whose elements are in pages of equal size.
#[derive(Clone, Debug)]
pub(crate) struct PagedQueue<T> {
    /// All pages are full, except the first and the last.
    pages: VecDeque<Arc<VecDeque<T>>>,
    len: usize,
}

impl<T: Clone> Pages<T> {
    pub(crate) const fn new() -> Self {
        Self { pages: Vec::new(), len: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn push(&mut self, element: T) {
        match self.pages.last_mut() {
            Some(last) if last.len() < PAGE => make_mut(last).push(element),
            // A short list is not worth a whole page.
            None => self.pages.push(Arc::new(Vec::from([element]))),
            Some(_) => {
                let mut page = Vec::with_capacity(PAGE);
                page.push(element);
                self.pages.push(Arc::new(page));
            }
        }
        self.len += 1;
    }

    /// Removes an element, and moves the last one to its place.
    pub(crate) fn swap_remove(&mut self, at: usize) -> T {
        let last = make_mut(self.pages.last_mut().expect("the list is not empty"));
        let mut element = last.pop().expect("no page is empty");
        if last.is_empty() {
            self.pages.pop();
        }
        self.len -= 1;
        if at < self.len {
            core::mem::swap(&mut element, &mut self[at]);
        }
        element
    }

    /// Removes the last page.
    pub(crate) fn pop_page(&mut self) -> Option<Arc<Vec<T>>> {
        let page = self.pages.pop()?;
        self.len -= page.len();
        Some(page)
    }
}

impl<T> core::ops::Index<usize> for Pages<T> {
    type Output = T;

    #[inline]
    fn index(&self, at: usize) -> &T {
        &self.pages[at / PAGE][at % PAGE]
    }
}

impl<T: Clone> core::ops::IndexMut<usize> for Pages<T> {
    #[inline]
    fn index_mut(&mut self, at: usize) -> &mut T {
        &mut make_mut(&mut self.pages[at / PAGE])[at % PAGE]
    }
}

impl<T: Clone> PagedQueue<T> {
    pub(crate) const fn new() -> Self {
        Self { pages: VecDeque::new(), len: 0 }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, at: usize) -> Option<&T> {
        let first = self.pages.front()?;
        match at.checked_sub(first.len()) {
            None => first.get(at),
            Some(rest) => self.pages.get(1 + rest / PAGE)?.get(rest % PAGE),
        }
    }

    pub(crate) fn get_mut(&mut self, at: usize) -> Option<&mut T> {
        match at.checked_sub(self.pages.front()?.len()) {
            None => make_mut(self.pages.front_mut()?).get_mut(at),
            Some(rest) => make_mut(self.pages.get_mut(1 + rest / PAGE)?).get_mut(rest % PAGE),
        }
    }

    pub(crate) fn push_back(&mut self, element: T) {
        match self.pages.back_mut() {
            Some(last) if last.len() < PAGE => make_mut(last).push_back(element),
            Some(_) | None => self.pages.push_back(Arc::new(VecDeque::from([element]))),
        }
        self.len += 1;
    }

    pub(crate) fn pop_front(&mut self) -> Option<T> {
        let first = make_mut(self.pages.front_mut()?);
        let element = first.pop_front();
        if first.is_empty() {
            self.pages.pop_front();
        }
        self.len -= 1;
        element
    }

    /// Removes the last page.
    pub(crate) fn pop_page(&mut self) -> Option<Arc<VecDeque<T>>> {
        let page = self.pages.pop_back()?;
        self.len -= page.len();
        Some(page)
    }
}

/// The number of elements in a page.
const PAGE: usize = 256;

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_list_in_pages_equals_a_plain_one(
            actions in prop::collection::vec(any::<Option<u16>>(), 0..2000),
        ) {
            let (mut pages, mut plain) = (Pages::new(), Vec::new());
            for (number, action) in actions.into_iter().enumerate() {
                match action {
                    Some(at) if number % 3 == 0 && !plain.is_empty() => {
                        let at = usize::from(at) % plain.len();
                        prop_assert_eq!(pages.swap_remove(at), plain.swap_remove(at));
                    }
                    Some(_) | None => {
                        pages.push(number);
                        plain.push(number);
                    }
                }
                prop_assert_eq!(pages.len(), plain.len());
            }
            prop_assert!((0..plain.len()).all(|at| pages[at] == plain[at]));
        }

        #[test]
        fn a_queue_in_pages_equals_a_plain_one(
            actions in prop::collection::vec(0..5_u8, 0..3000),
            pops in 1..4_u8,
        ) {
            let (mut pages, mut plain) = (PagedQueue::new(), VecDeque::new());
            for (number, action) in actions.into_iter().enumerate() {
                if action < pops {
                    prop_assert_eq!(pages.pop_front(), plain.pop_front());
                } else {
                    pages.push_back(number);
                    plain.push_back(number);
                }
                prop_assert_eq!(pages.len(), plain.len());
            }
            for at in 0..=plain.len() {
                prop_assert_eq!(pages.get(at), plain.get(at));
                prop_assert_eq!(pages.get_mut(at), plain.get_mut(at));
            }
        }
    }
}
