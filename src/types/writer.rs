//! Encodes frequent data without serde, which would need several times as many instructions.

use alloc::vec::Vec;
use core::convert::Infallible;

use postcard::ser_flavors::Flavor;
use serde::Serialize;

use super::ids::EntryId;
use super::list::List;
use super::varint;

/// Adds encoded data to the end of a buffer. The encoding is that of postcard.
#[derive(Debug)]
pub(crate) struct Writer<'a>(pub(crate) &'a mut Vec<u8>);

impl Writer<'_> {
    /// Writes a number in groups of seven bits, the lowest first. Also used for the variants of
    /// enums and for lengths.
    #[inline]
    pub(crate) fn number(&mut self, number: u64) {
        varint::write(number, self.0);
    }

    #[inline]
    pub(crate) fn numbers<const N: usize>(&mut self, numbers: [u64; N]) {
        numbers.into_iter().for_each(|number| self.number(number));
    }

    pub(crate) fn entry_id(&mut self, id: EntryId) {
        self.numbers([id.index.get(), id.term.get()]);
    }

    #[inline]
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.0.extend_from_slice(bytes);
    }

    #[inline(always)]
    pub(crate) fn list<T>(&mut self, list: &List<T>, write: impl Fn(&mut Self, &T)) {
        self.number(list.len() as u64);
        for element in list.iter() {
            write(self, element);
        }
    }

    /// Encodes any data with postcard.
    pub(crate) fn data(&mut self, data: &impl Serialize) {
        postcard::serialize_with_flavor(data, Writer(self.0))
            .expect("serialization into memory never fails");
    }
}

/// `postcard::to_extend` would copy strings through an iterator, which is slower.
impl Flavor for Writer<'_> {
    type Output = ();
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> Result<(), Infallible> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> Result<(), Infallible> {
        Ok(())
    }
}
