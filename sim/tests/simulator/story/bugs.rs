//! Services with one ordinary bug each. All make other calls, too, which a report must leave out.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok::codecs::Postcard;
use hamok::events::MapEvent;
use hamok::{
    Cbor, Collection, Emitter, Failure, Jobs, Lock, Map, Queue, RemoteMap, Service, Transaction,
};
use hamok_sim::{Application, Machine, Process, ensure};
use serde::{Deserialize, Serialize};

const POINTS: Map<u64, i64> = Map::new("points");
const VISITS: Map<u64, i64> = Map::new("visits");
const ORDERS: Map<u64, Order, Postcard> = Map::new("orders");
const INVOICES: Map<u64, u32> = Map::new("invoices");
const BONUSES: Jobs<u64> = Jobs::new("bonuses");
const LOCKS: [Lock<()>; 2] = [Lock::new("stock"), Lock::new("till")];

#[derive(Serialize, Deserialize)]
struct Order {
    item: String,
    price: u32,
}

pub(super) fn lost_update() -> Application {
    service(async |node, _| {
        let customer = node.random(0..2);
        let points = node.retry(POINTS.read(customer)).await?;
        node.sleep(Duration::from_millis(20)).await;
        let replaced = node.retry(POINTS.set(customer, points.unwrap_or(0) + 10)).await?;
        if replaced != points {
            node.retry(INVOICES.set(customer, 0)).await?;
        }
        Ok(())
    })
    .finally(async |node| {
        node.call(POINTS.read_all([0, 1])).await?;
        ensure!(node.call(INVOICES.read_len()).await? == 0, "points are missing");
        Ok(())
    })
}

/// One server runs two requests at once, and each reads the points before the other has written them.
pub(super) fn lost_update_within_one_server() -> Application {
    const REWARDS: Service<(), ()> = Service::new(Jobs::new("rewards"));
    let reward = async |node: &Process| {
        let points = node.retry(POINTS.read(0)).await?;
        node.sleep(Duration::from_secs(1)).await;
        node.retry(POINTS.set(0, points.unwrap_or(0) + 10)).await.map(drop)
    };

    let application = Application::new(async move |node| {
        if node.number() == 0 {
            _ = node.serve(&REWARDS, |_| reward(&node)).await;
        } else {
            _ = node.request(&REWARDS, ()).await;
        }
    });
    application.finally(async |node| {
        assert_eq!(node.retry(POINTS.read(0)).await?, Some(20));
        Ok(())
    })
}

/// A client has a stream of an emitter, but the events of the servers are not for that client.
pub(super) fn unrelated_events() -> Application {
    const NEWS: Emitter<u64> = Emitter::new("news");
    let application = Application::new(async |node| {
        node.sleep(Duration::from_secs(2)).await;
        _ = node.call(NEWS.notify("sports", 1)).await;
        _ = node.retry(POINTS.set(0, 7)).await;
    });

    application.clients(1, async |client| {
        let mut news = client.emitted(&NEWS);
        _ = client.retry(NEWS.subscribe("weather", ())).await;
        client.timeout(Duration::from_secs(5), news.next()).await;
        assert_eq!(client.retry(POINTS.read(0)).await, Ok(None));
    })
}

pub(super) fn lost_update_in_store() -> Application {
    const BASKETS: RemoteMap<u64, u64> = RemoteMap::new("baskets");
    service(async |node, _| {
        let customer = node.random(0..2);
        let items = node.retry(BASKETS.read(customer)).await?;
        let replaced = node.retry(BASKETS.set(customer, items.unwrap_or(0) + 1)).await?;
        assert!(replaced == items, "customer {customer} has lost an item");
        Ok(())
    })
}

/// A periodic task turns a bill into a job. The worker crashes after it has charged the customer.
pub(super) fn repeated_charge_beside_periodic_task() -> Application {
    let charges = Rc::new(Cell::new(0));
    let (bank, at_end) = (Rc::clone(&charges), Rc::clone(&charges));
    let main = async move |node: Process| {
        if node.number() != 0 {
            return;
        }
        node.spawn("billing", async |node| {
            loop {
                for bill in node.read(|view| Vec::from_iter(view.map(&POINTS).keys().flatten())) {
                    let mut transaction = Transaction::new();
                    transaction.add(POINTS.delete(bill));
                    transaction.add(INVOICES.set(bill, 1));
                    transaction.add(BONUSES.push(bill));
                    _ = node.retry(transaction.commit()).await;
                }
                node.sleep(Duration::from_secs(2)).await;
            }
        });
        let charge = async |_| {
            node.sleep(Duration::from_millis(100)).await;
            bank.set(bank.get() + 1);
            node.sleep(Duration::from_millis(100)).await;
            Ok::<(), Failure>(())
        };
        _ = node.work(&BONUSES, charge).await;
    };

    Application::new(main)
        .script(move |script| {
            script.run_on(Machine::Server(1), async |node| {
                node.retry(POINTS.set(29, 1)).await.unwrap()
            });
            script.run_until("the bill is paid", |_| charges.get() == 1);
            script.crash(Machine::Server(0));
        })
        .finally(async move |node| {
            node.retry(INVOICES.read(29)).await?;
            assert!(at_end.get() == 1, "bill 29 was charged twice");
            Ok(())
        })
}

pub(super) fn repeated_add() -> Application {
    with_check_of_points(service(async |node, customer| {
        while let Err(failure) = node.call(POINTS.add(customer, 1234)).await {
            tracing::warn!(customer, "once more");
            node.sleep(Duration::from_millis(200)).await;
            if !matches!(failure, Failure::Unknown(_)) {
                break;
            }
        }
        Ok(())
    }))
}

pub(super) fn repeated_job() -> Application {
    with_check_of_points(Application::new(async |node| {
        node.spawn("worker", async |node| {
            let pay = async |customer| {
                node.retry(POINTS.add(customer, 1234)).await?;
                node.sleep(Duration::from_millis(100)).await;
                Ok::<(), Failure>(())
            };
            node.work(&BONUSES, |job| pay(job.value)).await
        });
        serve(&node, &async |node, customer| node.retry(BONUSES.push(customer)).await.map(drop))
            .await;
    }))
}

pub(super) fn lost_lock() -> Application {
    service(async |node, _| {
        let guard = node.lock(&LOCKS[0], ()).await?;
        let number = node.retry(POINTS.read(0)).await?.unwrap_or(0) + 1;
        node.sleep(Duration::from_millis(50)).await;
        let replaced = node.retry(POINTS.set(0, number)).await?;
        assert!(replaced < Some(number), "a ticket was sold twice");
        guard.release().await
    })
}

pub(super) fn stale_read() -> Application {
    let confirmed = Cell::new(None);
    service(async move |node, number| {
        if let Some(last) = confirmed.get() {
            let found = node.read(|view| view.map(&ORDERS).contains_key(last));
            assert_eq!(found, Ok(true), "order {last} is missing");
        }
        node.retry(ORDERS.set(number, tea())).await?;
        confirmed.set(Some(number));
        Ok(())
    })
}

pub(super) fn two_writes() -> Application {
    with_check_of_invoices(service(async |node, number| {
        node.retry(ORDERS.set(number, tea())).await?;
        node.retry(INVOICES.set(number, 3)).await.map(drop)
    }))
}

pub(super) fn missed_event() -> Application {
    with_check_of_invoices(Application::new(async |node| {
        if node.number() > 0 {
            return serve(&node, &order).await;
        }
        let mut changes = node.changes(&ORDERS);
        while let Some(change) = changes.next().await {
            if let Ok(MapEvent::Insert { key, value }) = change {
                _ = node.retry(INVOICES.set(key, value.price)).await;
            }
        }
    }))
}

pub(super) fn opposite_locks() -> Application {
    service(async |node, _| {
        let first = node.number() % 2;
        let _first = node.lock(&LOCKS[first], ()).await?;
        node.sleep(Duration::from_millis(50)).await;
        node.lock(&LOCKS[1 - first], ()).await.map(drop)
    })
}

pub(super) fn missing_right() -> Application {
    service(async |_, _| Ok(()))
        .clients(1, async |client| _ = order(&client, 7).await)
        .rights(|_| Rights::user("ada").read(&ORDERS))
        .finally(async |node| {
            ensure!(node.call(ORDERS.read_len()).await? > 0, "nothing was sold");
            Ok(())
        })
}

pub(super) fn incompatible_upgrade() -> Application {
    const PRICES: Map<u64, u32, Postcard> = Map::new("orders");
    service(order).upgrade(async |node| _ = node.retry(PRICES.set(0, 3)).await).finally(
        async |node| {
            ensure!(node.call(ORDERS.read(0)).await?.is_some(), "nothing was sold");
            Ok(())
        },
    )
}

pub(super) fn new_form_too_early() -> Application {
    #[derive(Serialize, Deserialize)]
    enum Payment {
        Cash,
    }
    #[derive(Serialize, Deserialize)]
    enum NewPayment {
        Cash,
        Card,
    }
    const PAYMENTS: Map<u64, Payment, Cbor> = Map::new("payments");
    const NEW_PAYMENTS: Map<u64, NewPayment, Cbor> = Map::new("payments");

    let first = service(async |node, _| {
        assert!(
            node.read(|view| view.map(&PAYMENTS).iter().all(|entry| entry.is_ok())),
            "unreadable"
        );
        Ok(())
    });
    first.upgrade(async |node| _ = node.retry(NEW_PAYMENTS.set(0, NewPayment::Card)).await)
}

pub(super) fn job_in_old_form() -> Application {
    const LABELS: Jobs<u64, Cbor> = Jobs::new("labels").with_max_attempts(2);
    const NEW_LABELS: Jobs<String, Cbor> = Jobs::new("labels");

    let first = Application::new(async |node| {
        beat(&node);
        _ = node.retry(LABELS.push(7)).await;
        serve(&node, &order).await;
    });
    let second = async |node: Process| {
        beat(&node);
        _ = node.work(&NEW_LABELS, async |_| Ok::<(), String>(())).await;
    };
    first.upgrade(second).finally(async |node| {
        ensure!(node.read(|view| view.jobs(&NEW_LABELS).iter().count()) == 0, "labels are open");
        Ok(())
    })
}

pub(super) fn presence_set_once() -> Application {
    const ONLINE: Map<u64, bool> = Map::new("online").owned();
    Application::new(async |node| {
        _ = node.retry(ONLINE.set(node.number() as u64, true)).await;
        serve(&node, &order).await;
    })
    .finally(async |node| {
        ensure!(node.read(|view| view.map(&ONLINE).len()) == 3, "somebody is offline");
        Ok(())
    })
}

/// The machine that has the bug caches the number of orders.
pub(super) fn ignored_gap(reader: Machine) -> Application {
    let cached = Rc::new(Cell::new(0));
    let count = Rc::clone(&cached);
    let run = async move |node: Process| {
        if node.machine() != reader {
            return serve(&node, &order).await;
        }

        _ = node.retry(ORDERS.follow()).await;
        let mut changes = node.changes(&ORDERS);
        count.set(changes.catch_up(|view| view.map(&ORDERS).len()));
        while let Some(change) = changes.next().await {
            if let Ok(MapEvent::Insert { .. }) = change {
                count.update(|count| count + 1);
            }
        }
    };

    Application::new(run.clone()).clients(1, run).finally(async move |node| {
        ensure!(node.read(|view| view.map(&ORDERS).len()) == cached.get(), "the cache is outdated");
        Ok(())
    })
}

/// Each start sets the points again.
pub(super) fn reset_at_start() -> Application {
    Application::new(async |node| {
        beat(&node);
        _ = node.retry(POINTS.set(0, 0)).await;
        serve(&node, &async |node, number| {
            let mut transaction = Transaction::new();
            transaction.add(INVOICES.set(number, 1));
            transaction.add(POINTS.add(0, 1));
            node.retry(transaction.commit()).await.map(drop)
        })
        .await;
    })
    .finally(async |node| {
        let invoices = node.call(INVOICES.read_len()).await?;
        assert!(node.call(POINTS.read(0)).await? == Some(invoices as i64), "points are missing");
        Ok(())
    })
}

pub(super) fn job_without_attempts() -> Application {
    with_check_of_invoices(Application::new(async |node| {
        beat(&node);
        node.spawn("worker", async |node| {
            let bill = async |number| match number {
                3 => Err("the printer is empty".to_owned()),
                _ => {
                    node.retry(INVOICES.set(number, 3)).await.map(drop).map_err(|it| it.to_string())
                }
            };
            node.work(&BONUSES, |job| bill(job.value)).await
        });
        serve(&node, &async |node, number| {
            let mut transaction = Transaction::new();
            transaction.add(ORDERS.set(number, tea()));
            transaction.add(BONUSES.with_max_attempts(2).push(number));
            node.retry(transaction.commit()).await.map(drop)
        })
        .await;
    }))
}

/// One of eight actions sells one of 40 seats, if a read finds it free.
pub(super) fn rare_check_then_act() -> Application {
    const SEATS: Map<u64, u64> = Map::new("seats");
    service(async |node, customer| {
        if node.random(0..8) > 0 {
            return Ok(());
        }
        let seat = node.random(0..40);
        if node.retry(SEATS.read(seat)).await?.is_none() {
            let earlier = node.retry(SEATS.set(seat, customer)).await?;
            assert!(earlier.is_none(), "seat {seat} is sold twice");
        }
        Ok(())
    })
}

/// A sweeper acts once, beside a task that reads and writes all the time. Its rival comes shortly afterwards.
pub(super) fn check_then_act_of_a_rare_task() -> Application {
    const OWNERS: Map<u64, u64> = Map::new("owners");
    const SWEEP: Duration = Duration::from_secs(20);

    Application::new(async |node| {
        let number = node.number() as u64;
        node.spawn("poller", async move |node| {
            loop {
                let visits = node.read(|view| view.map(&VISITS).get(number));
                _ = node.call(VISITS.set(number, visits.ok().flatten().unwrap_or(0) + 1)).await;
                node.sleep(Duration::from_millis(300)).await;
            }
        });

        node.spawn("sweeper", async move |node| {
            node.sleep(SWEEP + Duration::from_millis(400 * number)).await;
            if node.retry(OWNERS.read(0)).await == Ok(None)
                && let Ok(earlier) = node.retry(OWNERS.set(0, number)).await
            {
                assert!(earlier.is_none(), "it has two owners");
            }
        });
    })
}

fn beat(node: &Process) {
    const BEATS: Map<u64, u64> = Map::new("beats");
    node.spawn("heartbeat", async |node| {
        for count in 0..u64::MAX {
            _ = node.call(BEATS.set(node.number() as u64, count)).await;
            node.sleep(Duration::from_secs(2)).await;
        }
    });
}

fn service(work: impl AsyncFn(&Process, u64) -> Result<(), Failure> + 'static) -> Application {
    Application::new(async move |node| serve(&node, &work).await)
}

async fn serve(node: &Process, work: &impl AsyncFn(&Process, u64) -> Result<(), Failure>) {
    node.repeat(async |round| {
        _ = work(node, round).await;
        _ = node.call(VISITS.add(node.random(0..50), 1)).await;
    })
    .await;
}

async fn order(node: &Process, number: u64) -> Result<(), Failure> {
    node.retry(ORDERS.set(number, tea())).await.map(drop)
}

fn tea() -> Order {
    Order { item: "tea".to_owned(), price: 3 }
}

fn with_check_of_points(application: Application) -> Application {
    application.finally(async |node| {
        for entry in node.read(|view| Vec::from_iter(view.map(&POINTS).iter())) {
            let (customer, points) = entry?;
            ensure!(points == 1234, "customer {customer} has {points} points");
        }
        Ok(())
    })
}

fn with_check_of_invoices(application: Application) -> Application {
    application.finally(async |node| {
        let orders = node.read(|view| view.map(&ORDERS).len());
        let invoices = node.read(|view| view.map(&INVOICES).len());
        ensure!(orders == invoices, "an invoice is missing");
        Ok(())
    })
}

/// It checks the capacity of a table before its update. The keys of its map and the values of its queue are both numbers.
pub(super) fn overbooked_table(reads_queue_last: bool) -> Application {
    const TABLES: Map<u64, u64> = Map::new("guests");
    const KITCHEN: Queue<u64> = Queue::new("kitchen");
    const CHAIRS: u64 = 12;

    let application = Application::new(async |node| {
        node.repeat(async |order| {
            let table = node.random(0..3);
            if node.read(|view| view.map(&TABLES).get(table).ok().flatten()) < Some(CHAIRS) {
                let seat = move |guests: &mut Option<u64>, also: &mut Transaction| {
                    also.add(KITCHEN.push(order));
                    *guests.get_or_insert(0) += 1;
                    Ok::<(), ()>(())
                };
                _ = node.update_with(&TABLES, table, seat).await;
            }
        })
        .await
    });

    application.finally(async move |node| {
        let orders = || node.read(|view| view.queue(&KITCHEN).len());
        ensure!(orders() > 0, "nothing was ordered");
        let tables = node.read(|view| Vec::from_iter(view.map(&TABLES).iter().flatten()));
        ensure!(!reads_queue_last || orders() > 0, "nothing was ordered");

        for (table, guests) in tables {
            ensure!(guests <= CHAIRS, "table {table} is overbooked");
        }
        Ok(())
    })
}
