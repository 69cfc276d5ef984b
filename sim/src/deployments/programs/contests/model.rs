//! What a user expects of updates: that they have run one at a time, each between its call and its return.

use std::time::Duration;

use hamok::internal::SortedMap;
use serde::{Deserialize, Serialize};

/// The time after which an entry of the expiring handle ends.
pub(super) const LIFETIME: Duration = Duration::from_millis(600);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Account {
    pub(super) balance: u64,
    /// The updates since its creation.
    pub(super) changes: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// An entry that is never removed, so its changes are the order of its updates.
    Entry,
    Record,
    /// An entry that expires and is removed. A queue has the order of its updates.
    Mortal,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Action {
    Deposit(u64),
    Withdraw(u64),
    Close,
    Panic,
}

/// What the handle of an update does to the deadline of its entry.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Deadline {
    Kept,
    Renewed,
    OfNewEntry,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    pub(super) id: usize,
    pub(super) place: Place,
    pub(super) action: Action,
    /// The second release charges a fee.
    pub(super) is_upgraded: bool,
    pub(super) deadline: Deadline,
    /// A voucher that no other update may have used.
    pub(super) voucher: Option<u64>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Ending {
    /// With the value that the function has got.
    Stored(Option<Account>),
    Declined(Option<Account>),
    VoucherUsed,
    NoEffect,
    Unknown,
}

#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) order: Order,
    pub(super) process: usize,
    pub(super) begun: Duration,
    /// `Duration::MAX` while it may still take effect.
    pub(super) ended: Duration,
    pub(super) ending: Ending,
}

/// A value, and the time in which it may have been the current one.
pub(super) struct Stage {
    pub(super) value: Option<Account>,
    from: Duration,
    until: Duration,
    /// The earliest time at which it may expire.
    pub(super) deadline: Option<Duration>,
}

impl Order {
    /// Returns `Err` if the rules refuse it.
    fn expected(&self, before: Option<&Account>) -> Result<Option<Account>, ()> {
        let fee = u64::from(self.is_upgraded);
        let balance = before.map_or(0, |account| account.balance);
        let balance = match self.action {
            Action::Deposit(amount) => balance + amount,
            Action::Withdraw(amount) => balance.checked_sub(amount + fee).ok_or(())?,
            Action::Close => return Ok(None),
            Action::Panic => return Err(()),
        };

        let mut changes = before.map_or(Vec::new(), |account| account.changes.clone());
        changes.push(self.id);
        Ok(Some(Account { balance, changes }))
    }
}

impl Stage {
    fn may_be(&self, seen: Option<&Account>, at: Duration) -> bool {
        let may_have_expired = self.deadline.is_some_and(|deadline| deadline <= at);
        self.value.as_ref() == seen || (seen.is_none() && may_have_expired)
    }
}

/// Checks the calls on one place, given the order of those that have taken effect. Returns the last stage.
///
/// `found_missing` are the ids of those whose function has got no value.
pub(super) fn replay(
    calls: &[Call],
    place: Place,
    order: &[usize],
    found_missing: &[usize],
) -> Stage {
    let mut stages =
        vec![Stage { value: None, from: Duration::ZERO, until: Duration::MAX, deadline: None }];
    let mut last_of_process = SortedMap::new();

    for &id in order {
        let call = &calls[id];
        let earlier = last_of_process.insert(call.process, id);
        assert!(earlier < Some(id), "the model has {earlier:?} after {call:?} of the same process");

        let last = stages.last_mut().expect("there is a first one");
        assert!(last.from <= call.ended, "the model has {call:?} after a later call");
        let before = last.value.clone().filter(|_| !found_missing.contains(&id));
        assert!(last.may_be(before.as_ref(), call.ended), "the model has a value for {call:?}");
        assert!(
            call.ending == Ending::Unknown || call.ending == Ending::Stored(before.clone()),
            "the model gives {before:?} to {call:?}, and stores its change"
        );

        let value = call.order.expected(before.as_ref());
        let value = value.unwrap_or_else(|()| panic!("the model refuses {call:?}"));
        let from = last.from.max(call.begun);
        let sets_deadline = match call.order.deadline {
            Deadline::Kept => false,
            Deadline::Renewed => true,
            Deadline::OfNewEntry => before.is_none(),
        };
        let deadline = if sets_deadline {
            // The clocks of the leaders may be fast.
            Some(from + LIFETIME * 3 / 4)
        } else {
            last.deadline.filter(|_| before.is_some())
        };

        last.until = call.ended;
        let deadline = deadline.filter(|_| value.is_some());
        stages.push(Stage { value, from, until: Duration::MAX, deadline });
    }

    // A stage has ended once any later change has returned.
    for position in (1..stages.len()).rev() {
        stages[position - 1].until = stages[position - 1].until.min(stages[position].until);
    }
    for call in calls.iter().filter(|call| call.order.place == place) {
        check_without_effect(call, order, &stages);
    }
    stages.pop().expect("there is a first one")
}

fn check_without_effect(call: &Call, order: &[usize], stages: &[Stage]) {
    match &call.ending {
        Ending::Stored(_) => assert!(order.contains(&call.order.id), "the model lacks {call:?}"),
        Ending::Declined(seen) => {
            assert!(call.order.expected(seen.as_ref()).is_err(), "the model accepts {call:?}");
            let is_possible = stages.iter().any(|stage| {
                stage.from <= call.ended
                    && call.begun <= stage.until
                    && stage.may_be(seen.as_ref(), call.ended)
            });
            assert!(is_possible, "the model never has that value during {call:?}");
        }
        Ending::VoucherUsed | Ending::NoEffect | Ending::Unknown => {}
    }
}

/// Checks that each voucher was used at most once, and was only refused after that.
pub(super) fn check_vouchers(calls: &[Call], executed: &[usize]) {
    let mut users = SortedMap::new();
    for call in executed.iter().map(|id| &calls[*id]) {
        let Some(voucher) = call.order.voucher else { continue };
        let other = users.insert(voucher, call);
        assert!(other.is_none(), "the model refuses the voucher of {call:?} after {other:?}");
    }

    for call in calls.iter().filter(|call| call.ending == Ending::VoucherUsed) {
        let user = call.order.voucher.and_then(|voucher| users.get(&voucher));
        let is_used = user.is_some_and(|user| user.begun <= call.ended);
        assert!(is_used, "the model accepts the voucher of {call:?}");
    }
}
