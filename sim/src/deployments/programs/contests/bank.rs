//! Servers and clients make bursts of updates on three values, while an upgrade changes the rules.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use hamok::clients::{AtMost, Rights};
use hamok::{Failure, Map, Queue, Record, Transaction};

use super::model::{
    Account, Action, Call, Deadline, Ending, LIFETIME, Order, Place, check_vouchers, replay,
};
use super::rules::SEQUENTIAL;
use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;
use crate::observation::Violation;
use crate::setup::SimTime;
use crate::simulation::Simulation;

const ACCOUNTS: Map<String, Account> = Map::new("accounts");
const SAFE: Record<Account> = Record::new("safe");
const VOUCHERS: Map<u64, usize> = Map::new("vouchers");
/// The updates of the mortal entry, each with whether it has found no value.
const JOURNAL: Queue<(usize, bool)> = Queue::new("journal");

const SITUATIONS: [&str; 7] = [
    "a function refuses",
    "a function panics",
    "a condition fails",
    "an outcome is unknown",
    "an entry expires",
    "both rules apply",
    "a limited client stores",
];

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Method {
    Update,
    /// A bug, which the model must find.
    ReadAndSet,
}

struct Bank {
    method: Method,
    calls: RefCell<Vec<Call>>,
    processes: Cell<usize>,
}

/// The value that the function has got, as its result or as its error.
type Seen = Result<Option<Account>, Option<Account>>;

/// Runs the bank with the faults that this seed draws.
pub(super) fn judge(seed: u64) -> Result<(), Violation> {
    let report = Simulation::new(seed).time(SimTime::from_secs(15)).test(bank(Method::Update));
    let Some(violation) = report.verdict.violation() else { return Ok(()) };
    Err(SEQUENTIAL.violated(None, format!("in the bank with the seed {seed}: {violation}")))
}

pub(super) fn bank(method: Method) -> Application {
    let bank = Rc::new(Bank { method, calls: RefCell::default(), processes: Cell::new(0) });
    let program = |is_upgraded| {
        let bank = Rc::clone(&bank);
        async move |node: Process| bank.run(&node, is_upgraded).await
    };

    let mut application = Application::new(program(false))
        .upgrade(program(true))
        .clients(2, program(false))
        .rights(|client| match client {
            0 => Rights::user("page").read(&ACCOUNTS).write(&ACCOUNTS, AtMost(2)),
            _ => Rights::trusted("program"),
        });
    for situation in SITUATIONS {
        application = application.sometimes(situation);
    }
    application.finally(async move |node| bank.check(&node).await)
}

/// The rules of the application. They change the account before they fail.
fn apply(order: Order, account: &mut Option<Account>, also: &mut Transaction) -> Seen {
    let seen = account.clone();
    if order.place == Place::Mortal {
        also.add(JOURNAL.push((order.id, seen.is_none())));
    }
    if let Some(voucher) = order.voucher {
        also.require(VOUCHERS.lacks(voucher));
        also.add(VOUCHERS.set(voucher, order.id));
    }

    let changed = account.get_or_insert_default();
    changed.changes.push(order.id);
    match order.action {
        Action::Deposit(amount) => changed.balance += amount,
        Action::Withdraw(mut amount) => {
            if order.is_upgraded {
                amount += 1;
            }
            if changed.balance < amount {
                return Err(seen);
            }
            changed.balance -= amount;
        }
        Action::Close => *account = None,
        Action::Panic => resume_unwind(Box::new(seen)),
    }
    Ok(seen)
}

impl Bank {
    async fn run(&self, node: &Process, is_upgraded: bool) {
        let process = self.processes.replace(self.processes.get() + 1);
        node.repeat(async |_| {
            let burst = self.draw_burst(node, is_upgraded);
            join_all(burst.into_iter().map(|order| self.call(node, process, order))).await;
        })
        .await;
    }

    /// One that removes an expiring entry and creates it again is too rare by chance.
    fn draw_burst(&self, node: &Process, is_upgraded: bool) -> Vec<Order> {
        if node.machine() == Machine::Client(0) || node.random(0..8) > 0 {
            return Vec::from_iter((0..node.random(1..7)).map(|_| self.draw(node, is_upgraded)));
        }

        let order = |action, deadline| Order {
            id: 0,
            place: Place::Mortal,
            action,
            is_upgraded,
            deadline,
            voucher: None,
        };
        vec![
            order(Action::Deposit(1), Deadline::Renewed),
            order(Action::Close, Deadline::Kept),
            order(Action::Deposit(1), Deadline::Kept),
        ]
    }

    /// The order gets its id when its call begins.
    fn draw(&self, node: &Process, is_upgraded: bool) -> Order {
        let is_limited = node.machine() == Machine::Client(0);
        let places = [Place::Entry, Place::Record, Place::Mortal];
        let place = if is_limited { Place::Entry } else { places[node.random(0..3) as usize] };
        let action = match node.random(0..10) {
            0 => Action::Panic,
            1 if place == Place::Mortal => Action::Close,
            1..5 => Action::Deposit(node.random(0..5)),
            _ => Action::Withdraw(node.random(0..9)),
        };

        let deadline = match node.random(0..8) {
            0 if place == Place::Mortal => Deadline::Renewed,
            1 if place == Place::Mortal => Deadline::OfNewEntry,
            _ => Deadline::Kept,
        };
        // Neighbours share a voucher, so a batch often has two updates with the same one.
        let voucher =
            (!is_limited && node.random(0..3) == 0).then_some(self.calls.borrow().len() as u64 / 6);
        Order { id: 0, place, action, is_upgraded, deadline, voucher }
    }

    async fn call(&self, node: &Process, process: usize, order: Order) {
        let order = Order { id: self.calls.borrow().len(), ..order };
        let begun = node.true_time();
        let call = Call { order, process, begun, ended: Duration::MAX, ending: Ending::Unknown };
        self.calls.borrow_mut().push(call);

        let is_impatient = node.random(0..20) == 0;
        let patience =
            Duration::from_millis(if is_impatient { node.random(0..50) } else { 600_000 });
        let update = AssertUnwindSafe(self.update(node, order)).catch_unwind();
        let ending = match node.timeout(patience, update).await {
            Some(Ok(Ok(Ok(seen)))) => Ending::Stored(seen),
            Some(Ok(Ok(Err(seen)))) => Ending::Declined(seen),
            Some(Err(panic)) => Ending::Declined(*panic.downcast().expect("it is the function's")),
            Some(Ok(Err(Failure::Condition(_)))) => Ending::VoucherUsed,
            Some(Ok(Err(Failure::NotExecuted(_)))) => Ending::NoEffect,
            Some(Ok(Err(Failure::Unknown(_)))) | None => {
                return node.reached("an outcome is unknown");
            }
            Some(Ok(Err(failure))) => panic!("{order:?} fails: {failure}"),
        };

        match ending {
            Ending::Declined(_) if order.action == Action::Panic => {
                node.reached("a function panics")
            }
            Ending::Declined(_) => node.reached("a function refuses"),
            Ending::VoucherUsed => node.reached("a condition fails"),
            Ending::Stored(_) if node.machine() == Machine::Client(0) => {
                node.reached("a limited client stores");
            }
            Ending::Stored(_) | Ending::NoEffect | Ending::Unknown => {}
        }
        let call = &mut self.calls.borrow_mut()[order.id];
        call.ended = node.true_time();
        call.ending = ending;
    }

    async fn update(&self, node: &Process, order: Order) -> Result<Seen, Failure> {
        let function = move |account: &mut _, also: &mut _| apply(order, account, also);
        match order.place {
            Place::Entry if self.method == Method::ReadAndSet => {
                let mut account = node.retry(ACCOUNTS.read("entry")).await?;
                let mut transaction = Transaction::new();
                let seen = function(&mut account, &mut transaction);
                if let (Ok(_), Some(account)) = (&seen, account) {
                    transaction.add(ACCOUNTS.set("entry", account));
                    node.retry(transaction.commit()).await?.map_err(Failure::Condition)?;
                }
                Ok(seen)
            }
            Place::Entry => node.update_with(&ACCOUNTS, "entry", function).await,
            Place::Record => node.update_with(&SAFE, (), function).await,
            Place::Mortal if order.deadline == Deadline::OfNewEntry => {
                let window = ACCOUNTS.in_window(node.ticks(LIFETIME));
                node.update_with(&window, "mortal", function).await
            }
            Place::Mortal if order.deadline == Deadline::Renewed => {
                let expiring = ACCOUNTS.expires_after(node.ticks(LIFETIME)).renews_unchanged(true);
                node.update_with(&expiring, "mortal", function).await
            }
            Place::Mortal => node.update_with(&ACCOUNTS, "mortal", function).await,
        }
    }

    async fn check(&self, node: &Process) -> Result<(), Box<dyn std::error::Error>> {
        node.retry(hamok::sync()).await?;
        let calls = self.calls.borrow();

        node.read(|view| {
            let mut executed = Vec::new();
            let lasting = [
                (Place::Entry, view.map(&ACCOUNTS).get("entry")?),
                (Place::Record, view.record(&SAFE).instance().ok()),
            ];
            for (place, stored) in lasting {
                let order = stored.as_ref().map_or(&[][..], |account| &account.changes);
                let last = replay(&calls, place, order, &[]);
                assert_eq!(last.value, stored, "the model has another value");
                executed.extend_from_slice(order);
            }

            let journal: Vec<(usize, bool)> =
                view.queue(&JOURNAL).iter().collect::<Result<_, _>>()?;
            let order = Vec::from_iter(journal.iter().map(|(id, _)| *id));
            let found_missing = Vec::from_iter(journal.iter().filter(|it| it.1).map(|(id, _)| *id));
            let last = replay(&calls, Place::Mortal, &order, &found_missing);
            let stored = view.map(&ACCOUNTS).get("mortal")?;
            if last.deadline.is_some() {
                if stored.is_some() {
                    return Err("the entry has not expired".into());
                }
                node.reached("an entry expires");
            } else {
                assert_eq!(last.value, stored, "the model has another value");
            }

            executed.extend(order);
            check_vouchers(&calls, &executed);
            let with_voucher = executed.iter().filter(|id| calls[**id].order.voucher.is_some());
            assert_eq!(
                view.map(&VOUCHERS).len(),
                with_voucher.count(),
                "the model has other vouchers"
            );

            let is_upgraded = |id: &usize| calls[*id].order.is_upgraded;
            if executed.iter().any(is_upgraded) && !executed.iter().all(is_upgraded) {
                node.reached("both rules apply");
            }
            Ok(())
        })
    }
}
