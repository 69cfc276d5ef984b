//! Values for the checks of codecs. `shipment.rs` has one with each form of data, and `foreign.rs` writes it as a program in
//! another language may.

mod foreign;
mod shipment;

pub(crate) use self::foreign::{Foreign, Item};
pub(crate) use self::shipment::{Number, Remark, Shipment};
