//! Each process has one user, for whom it owns an entry and subscribes to an event. It follows the manual to restore that entry.
//!
//! Once the faults have ended, every server responds. Each process then subscribes to new events, and has a server publish each one
//! at the moment at which `subscribe` returns.

use std::cell::RefCell;
use std::error::Error;
use std::rc::Rc;
use std::time::Duration;

use futures_channel::mpsc::{UnboundedSender, unbounded};
use futures_util::StreamExt;
use hamok::clients::ClientEvent;
use hamok::events::Event;
use hamok::internal::{SortedMap, SortedSet};
use hamok::{Emitter, Failure, Map, Refusal};

use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;

const ONLINE: Map<String, ()> = Map::new("online").owned();
/// The event is the name of a user.
const CALLS: Emitter<()> = Emitter::new("calls");
const SERVERS: usize = 3;

#[derive(Default)]
struct Directory {
    /// The user of the latest process on each machine.
    users: SortedMap<Machine, String>,
    /// Those of all processes.
    all_users: Vec<String>,
    /// Each server publishes what it gets here.
    publishers: SortedMap<usize, UnboundedSender<(Emitter<()>, String)>>,
    /// The users whose offers have all arrived.
    served: SortedSet<String>,
}

pub(super) fn application() -> Application {
    let directory = Rc::new(RefCell::new(Directory::default()));
    let shared = Rc::clone(&directory);
    let program = move |node: Process| run(node, Rc::clone(&shared));

    Application::new(program.clone())
        .clients(1, program)
        .settings(|settings| {
            settings.configure(|config| config.lock_timeout = hamok::Ticks::new(30))
        })
        .sometimes("a server restores its user")
        .sometimes("a former user is gone")
        .finally(async move |node| check(&node, &directory).await)
}

async fn run(node: Process, directory: Rc<RefCell<Directory>>) {
    let user = format!("user {}", directory.borrow().all_users.len());
    directory.borrow_mut().all_users.push(user.clone());
    directory.borrow_mut().users.insert(node.machine(), user.clone());

    if node.machine().is_server() {
        let (sender, mut events) = unbounded();
        directory.borrow_mut().publishers.insert(node.number(), sender);
        node.spawn("publisher", async move |node| {
            while let Some((emitter, event)) = events.next().await {
                node.call(emitter.publish(&event, ())).await.expect("the faults have ended");
            }
        });
    }

    let name = user.clone();
    node.spawn("presence", async move |node| stay_online(&node, &name).await);
    while node.retry(CALLS.subscribe(&user, ())).await.is_err() {
        node.sleep(Duration::from_millis(100)).await;
    }

    node.repeat(async |_| {}).await;
    node.sleep(SETTLING_TIME).await;
    await_offers(&node, &user, &directory).await;
    directory.borrow_mut().served.insert(user);
}

async fn stay_online(node: &Process, user: &str) {
    let mut events = node.events();
    write_entry(node, user).await;

    while let Some(event) = events.next().await {
        match event {
            Ok(Event::OwnershipLost(lost)) => {
                assert_eq!(ONLINE.lost(&lost), Some(Ok(vec![user.to_owned()])));
                write_entry(node, user).await;
                node.reached("a server restores its user");
            }
            Ok(Event::Client(ClientEvent::LeaseLost)) | Err(_) => write_entry(node, user).await,
            Ok(_) => {}
        }
    }
}

async fn write_entry(node: &Process, user: &str) {
    while let Err(Failure::Unknown(_) | Failure::Refused(Refusal::ProcessEnded)) =
        node.retry(ONLINE.set(user, ())).await
    {
        node.sleep(Duration::from_millis(100)).await;
    }
}

async fn await_offers(node: &Process, user: &str, directory: &RefCell<Directory>) {
    for number in 0..2 * SERVERS {
        // A member relays a whole emitter to its clients, so only a new emitter needs a new subscription.
        let offers =
            Emitter::<()>::named(format!("offers {number} to {user}")).expect("it is short");
        let mut received = node.emitted(&offers);
        node.retry(offers.subscribe("offer", ())).await.expect("the faults have ended");

        let publisher = directory.borrow().publishers[&(number % SERVERS)].clone();
        publisher.unbounded_send((offers, "offer".to_owned())).expect("the server runs");
        let offer = node.timeout(Duration::from_secs(3), received.next()).await;
        assert!(matches!(offer, Some(Some(Ok(_)))), "offer {number} is lost: {offer:?}");
    }
}

async fn check(node: &Process, directory: &RefCell<Directory>) -> Result<(), Box<dyn Error>> {
    let users = directory.borrow().users.clone();
    for user in users.values() {
        if !directory.borrow().served.contains(user) {
            return Err(format!("{user} still awaits its offers").into());
        }
    }

    let online: SortedSet<String> =
        node.read(|view| view.map(&ONLINE).keys().collect::<Result<_, _>>())?;
    assert!(
        online == users.values().cloned().collect(),
        "{online:?} are online, and not {users:?}"
    );

    let all_users = directory.borrow().all_users.clone();
    for user in all_users {
        let machine =
            users.iter().find(|(_, current)| **current == user).map(|(machine, _)| *machine);
        let delivered = node.call(CALLS.publish(&user, ())).await?;
        let subscribers = delivered.received.len() + delivered.unanswered.len();
        let listed = node.read(|view| view.emitter(&CALLS).subscribers(&user).len());

        let expected = usize::from(machine.is_some_and(Machine::is_server));
        assert_eq!((subscribers, listed), (expected, expected), "the subscribers of {user}");
        if machine.is_none() {
            node.reached("a former user is gone");
        }
    }
    Ok(())
}

/// After this time without faults, all processes run and have their connections.
const SETTLING_TIME: Duration = Duration::from_secs(15);
