//! The rules for seats, addresses and groups. These files only decide: `network/` asks the other servers,
//! and acts on the decisions.

pub(crate) mod card;
pub(crate) mod claims;
pub(crate) mod diagnosis;
pub(crate) mod founding;
pub(crate) mod joining;
pub(crate) mod own;
pub(crate) mod seats;
pub(crate) mod survey;
