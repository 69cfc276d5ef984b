//! A rule about the contents of some collections, and the calls that must keep it true.

use hamok::embedding::Request;
use hamok::{Call, Node};

use crate::observation::Invariant;
use crate::setup::Rng;
use crate::workload::pending_call::{Redeem, redeemed_by};

pub(super) struct Rule {
    pub(super) invariant: Invariant,
    /// The name of its calls in the counts of operations.
    pub(super) label: &'static str,
    /// The start of the names of its collections.
    pub(super) prefix: &'static str,
    pub(super) draw: fn(&Node, &mut Rng) -> Drawn,
    /// Returns why the contents of a node are wrong.
    pub(super) inconsistency: fn(&Node) -> Option<String>,
}

pub(super) type Drawn = (Request, Redeem<Mistake>);

/// Why a result is wrong, if it is.
pub(super) type Mistake = Option<&'static str>;

/// Returns a call that may have any result.
pub(super) fn unchecked<R: 'static>(call: Call<R>) -> Drawn {
    redeemed_by(call, |_| None)
}
