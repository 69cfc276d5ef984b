//! Each process makes bursts of calls on its own cart, and awaits none before it makes the next. It expects the results of one call
//! after the other. The other processes only count their visits in its entries, which causes conflicts and turns.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use hamok::clients::{AtMost, Rights};
use hamok::results::UpdateStall;
use hamok::{Failure, Map, NotExecuted, Transaction};
use serde::{Deserialize, Serialize};

use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;

type Cart = Map<u64, Line>;
/// Each call that writes leaves its number in a line.
type Items = Vec<u64>;
type Model = [Option<Items>; KEYS];

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Line {
    items: Items,
    visits: u64,
}

/// What all processes know.
#[derive(Default)]
struct Shop {
    last_item: Cell<u64>,
    /// How many processes each machine has started.
    starts: RefCell<BTreeMap<Machine, u64>>,
}

impl Shop {
    fn cart_of(&self, machine: Machine) -> Cart {
        cart_of(machine, self.starts.borrow().get(&machine).copied().unwrap_or(1))
    }
}

#[derive(Clone, Copy, Debug)]
enum Call {
    Append(u64),
    /// An update that returns an error.
    Look(u64),
    Set(u64),
    Remove(u64),
    Read(u64),
    Clear,
    /// A transaction that removes a key, and counts a step.
    Checkout(u64),
    /// A command that uses no key of the cart.
    Step,
}

#[derive(Debug)]
enum Answer {
    Found(Option<Items>),
    Step(i64),
    Nothing,
}

const KEYS: usize = 3;
/// The numbers of steps, by the machine.
const STEPS: Map<String, i64> = Map::new("steps");
/// The value is the id of the node that holds the shard.
const SHARDS: Map<u64, u64> = Map::new("shards").owned();
const LIMITED: Machine = Machine::Client(0);
/// The limited client has rights to this many carts. No run restarts it that often.
const MAX_STARTS: u64 = 24;
/// The default, on a clock that may be fast.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2_300);

pub(super) fn application() -> Application {
    let shop = Rc::new(Shop::default());
    let program = move |node: Process| run(node, Rc::clone(&shop));

    Application::new(program.clone())
        .clients(2, program)
        .rights(|client| match client {
            0 => (1..=MAX_STARTS).fold(Rights::user("page"), |rights, start| {
                let cart = cart_of(LIMITED, start);
                rights.read(&cart).write(&cart, AtMost(3))
            }),
            _ => Rights::trusted("program"),
        })
        .sometimes("a burst has its results")
        .sometimes("an update that nobody polls is given up")
        .sometimes("a claim loses")
}

/// Each process has its own cart, since the calls of a killed one can arrive at any later time.
fn cart_of(machine: Machine, start: u64) -> Cart {
    Cart::named(format!("cart {start} of {machine}")).expect("the name is short")
}

async fn run(node: Process, shop: Rc<Shop>) {
    *shop.starts.borrow_mut().entry(node.machine()).or_default() += 1;
    if node.machine() != LIMITED {
        let shop = Rc::clone(&shop);
        node.spawn("visitor", async move |node| {
            node.repeat(async |_| visit(&node, &shop).await).await
        });
    }
    if node.machine().is_server() {
        node.spawn("claimant", async |node| node.repeat(async |_| claim(&node).await).await);
    }

    let cart = shop.cart_of(node.machine());
    let mut model = None;
    node.repeat(async |_| {
        model = match model.take() {
            None => reset(&node, &cart).await,
            Some(_) if node.random(0..40) == 0 => forget_update(&node, &cart).await,
            Some(model) => burst(&node, &cart, model, &shop.last_item).await,
        };
    })
    .await;
}

async fn reset(node: &Process, cart: &Cart) -> Option<Model> {
    node.retry(cart.delete_all(0..KEYS as u64)).await.ok()?;
    Some(Model::default())
}

/// Returns the model after the burst, or `None` if an outcome is unknown.
async fn burst(
    node: &Process,
    cart: &Cart,
    mut model: Model,
    last_item: &Cell<u64>,
) -> Option<Model> {
    let first_item = last_item.get();
    let calls = Vec::from_iter((0..node.random(2..10)).map(|_| draw(node)));
    last_item.set(first_item + calls.len() as u64);
    let begun = node.true_time();
    let made = calls.iter().zip(first_item..).map(|(call, item)| make(node, cart, *call, item));
    let results = join_all(made).await;

    // The models after each call. A read may also reflect later calls.
    let mut models = Vec::new();
    let mut last_step = 0;
    for ((call, item), result) in calls.iter().zip(first_item..).zip(&results) {
        match (call, result) {
            (_, Err(Failure::Unknown(_))) => return None,
            (_, Err(Failure::NotExecuted(NotExecuted::UpdateStalled(_)))) => {
                assert!(node.true_time() - begun >= REQUEST_TIMEOUT, "{call:?} is given up early");
            }
            (_, Err(Failure::NotExecuted(_))) | (Call::Read(_), Ok(_)) => {}
            (_, Err(failure)) => panic!("{call:?} fails: {failure}"),
            (_, Ok(answer)) => {
                let expected = apply(&mut model, *call, item);
                let is_right = match answer {
                    Answer::Found(found) => *found == expected,
                    Answer::Step(step) => std::mem::replace(&mut last_step, *step) < *step,
                    Answer::Nothing => true,
                };
                assert!(
                    is_right,
                    "{call:?} has the wrong result: {calls:?} from {first_item} return {results:?}"
                );
            }
        }
        models.push(model.clone());
    }

    for (position, (call, result)) in calls.iter().zip(&results).enumerate() {
        if let (Call::Read(key), Ok(Answer::Found(found))) = (call, result) {
            let is_possible = models[position..].iter().any(|model| model[*key as usize] == *found);
            assert!(
                is_possible,
                "{call:?} is stale: {calls:?} from {first_item} return {results:?}"
            );
        }
    }
    node.reached("a burst has its results");
    Some(model)
}

fn draw(node: &Process) -> Call {
    let key = node.random(0..KEYS as u64);
    let kinds = if node.machine() == LIMITED { 10 } else { 14 };
    match node.random(0..kinds) {
        0..4 => Call::Append(key),
        4 => Call::Look(key),
        5 => Call::Set(key),
        6..8 => Call::Remove(key),
        8..10 => Call::Read(key),
        10 => Call::Clear,
        11 => Call::Checkout(key),
        _ => Call::Step,
    }
}

async fn make(node: &Process, cart: &Cart, call: Call, item: u64) -> Result<Answer, Failure> {
    let found = |line: Option<Line>| Answer::Found(line.map(|line| line.items));
    let step = || STEPS.add(node.machine().to_string(), 1);
    let counted = |sum: Option<i64>| Answer::Step(sum.expect("it is small"));

    Ok(match call {
        Call::Append(key) => {
            let appended = node.update(cart, key, move |line| {
                let before = line.clone();
                line.get_or_insert_default().items.push(item);
                Ok::<_, ()>(before)
            });
            found(appended.await?.expect("it does not refuse"))
        }
        Call::Look(key) => {
            let looked = node.update(cart, key, |line| Err::<(), _>(line.clone()));
            found(looked.await?.expect_err("it refuses"))
        }
        Call::Set(key) => {
            found(node.retry(cart.set(key, Line { items: vec![item], visits: 0 })).await?)
        }
        Call::Remove(key) => found(node.retry(cart.remove(key)).await?),
        Call::Read(key) => found(node.retry(cart.read(key)).await?),
        Call::Clear => node.retry(cart.clear()).await.map(|_| Answer::Nothing)?,
        Call::Checkout(key) => {
            let mut transaction = Transaction::new();
            transaction.add(cart.delete(key));
            let sum = transaction.add(step());
            let results = node.retry(transaction.commit()).await?.expect("it has no condition");
            counted(results.get(sum)?)
        }
        Call::Step => counted(node.retry(step()).await?),
    })
}

/// Returns what the key of the call had before.
fn apply(model: &mut Model, call: Call, item: u64) -> Option<Items> {
    match call {
        Call::Append(key) => {
            let before = model[key as usize].clone();
            model[key as usize].get_or_insert_default().push(item);
            before
        }
        Call::Look(key) | Call::Read(key) => model[key as usize].clone(),
        Call::Set(key) => model[key as usize].replace(vec![item]),
        Call::Remove(key) | Call::Checkout(key) => model[key as usize].take(),
        Call::Clear => {
            *model = Model::default();
            None
        }
        Call::Step => None,
    }
}

/// Begins an update, and does not poll it while it awaits calls on another key and on the same one. Returns no model.
async fn forget_update(node: &Process, cart: &Cart) -> Option<Model> {
    let mut update = pin!(make(node, cart, Call::Append(0), 0));
    if update.as_mut().now_or_never().is_some() {
        return None;
    }
    let begun = node.true_time();

    if node.random(0..2) == 0 {
        let (other_key, ()) = join(node.retry(cart.read(1)), node.sleep(2 * REQUEST_TIMEOUT)).await;
        let failure = other_key.and(update.await).err();
        let holds_up = NotExecuted::UpdateStalled(UpdateStall::HoldsUpCalls);
        assert_ne!(failure, Some(Failure::NotExecuted(holds_up)), "no call waits for it");
        return None;
    }

    node.retry(cart.delete(0)).await.ok()?;
    if let Err(Failure::NotExecuted(NotExecuted::UpdateStalled(_))) = update.await {
        assert!(node.true_time() - begun >= REQUEST_TIMEOUT, "the update is given up early");
        node.reached("an update that nobody polls is given up");
    }
    let line = node.retry(cart.read(0)).await.ok()?;
    assert!(line.is_none(), "the update has overtaken its delete");
    None
}

async fn visit(node: &Process, shop: &Shop) {
    let number = node.random(0..5) as usize;
    let machine = if number < 3 { Machine::Server(number) } else { Machine::Client(number - 3) };
    if machine == node.machine() {
        return;
    }

    let cart = shop.cart_of(machine);
    let key = node.random(0..KEYS as u64);
    for _ in 0..node.random(1..12) {
        let visited =
            node.update(&cart, key, |line| line.as_mut().map(|line| line.visits += 1).ok_or(()));
        drop(visited.await);
    }
}

/// A claim that loses leaves the entry with the node whose id it has.
async fn claim(node: &Process) {
    let (shard, me) = (node.random(0..2), node.status().identity.peer.id.get());
    let claimed = node.update(&SHARDS, shard, move |holder| Ok::<_, ()>(*holder.get_or_insert(me)));
    if claimed.await.is_ok_and(|holder| holder != Ok(me)) {
        node.reached("a claim loses");
    }

    node.read(|view| {
        let shards = view.map(&SHARDS);
        let owner = shards.owner(shard).expect("it is a map").map(|it| it.peer.id.get());
        assert_eq!(Ok(owner), shards.get(shard), "another node owns the shard");
    });
}
