//! Clients on real sockets. `tests/collections/clients/` and the simulator test their rules.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hamok_tokio::events::MapEvent;
use hamok_tokio::hamok::clients::Goodbye;
use hamok_tokio::hamok::results::Denial;
use hamok_tokio::hamok::sync;
use hamok_tokio::{
    AppNode, AtMost, Client, ClientPort, Collection, ConnectError, Failure, Jobs, Lock, Map,
    Missed, Node, NotExecuted, Rights, StartError, Tls, ViewError,
};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;

use crate::ports::reserve_address;
use crate::support::{Places, alone, wait_until, within};

const SCORES: Map<String, i64> = Map::new("scores");
const ONLINE: Map<String, ()> = Map::new("online").owned();
const TURN: Lock<()> = Lock::new("turn");
const JOBS: Jobs<u32> = Jobs::new("jobs");
const TOKEN: &str = "a-secret-for-clients";

async fn start(places: &Places) -> (Vec<Node>, Vec<String>) {
    let (mut nodes, ports) =
        (Vec::new(), Vec::from_iter(places.addresses.iter().map(|_| reserve_address())));
    for (number, port) in ports.iter().enumerate() {
        let builder = places.builder(number).clients(ClientPort::new(port, TOKEN));
        nodes.push(builder.start().await.expect("it starts"));
    }
    for node in &nodes {
        within("a node is ready", node.ready()).await.expect("it runs");
    }
    (nodes, ports)
}

async fn connect(ports: &[String]) -> Client {
    Client::connect(ports).token(TOKEN).await.expect("it connects")
}

async fn add(node: &AppNode, player: &str) -> Option<i64> {
    within("a call ends", node.retry(SCORES.add(player, 1))).await.expect("it runs")
}

#[tokio::test]
async fn a_client_that_is_shut_down_or_dropped_leaves_no_result() {
    let places = Places::new(1);
    let (nodes, ports) = start(&places).await;
    let kept = || nodes[0].status().load.client_result_bytes;

    for is_shut_down in [true, false] {
        let client = connect(&ports).await;
        add(&client, "ada").await;
        wait_until("the result is kept", || kept() > 0).await;

        if is_shut_down {
            client.shutdown().await;
        }
        drop(client);
        wait_until("the result is dropped", || kept() == 0).await;
    }
}

#[tokio::test]
async fn a_client_sees_every_change_while_its_members_stop() {
    let places = Places::new(3);
    let (mut nodes, ports) = start(&places).await;
    let client = connect(&ports).await;
    assert_eq!(client.read(|view| view.map(&SCORES).get("ada")), Err(ViewError::NotFollowed));
    assert_eq!(client.changes(&SCORES).next().await, Some(Err(Missed::NotFollowed)));
    client.retry(SCORES.follow()).await.expect("it follows");
    let mut changes = client.changes(&SCORES);
    for (number, sum) in [(0, 2), (1, 4), (2, 6)] {
        nodes[number].shutdown().await.expect("it stops");
        add(&nodes[(number + 1) % 3], "ada").await;
        assert_eq!(add(&client, "ada").await, Some(sum));
        assert_eq!(client.read(|view| view.map(&SCORES).get("ada")), Ok(Some(sum)));
        let builder = places.builder(number).clients(ClientPort::new(&ports[number], TOKEN));
        nodes[number] = builder.start().await.expect("its port is free again");
        within("it is ready", nodes[number].ready()).await.expect("it runs");
    }
    for expected in 1..=6 {
        let change = changes.try_take().expect("events precede replies").expect("none is missed");
        assert!(
            matches!(change, MapEvent::Insert { value, .. } | MapEvent::Update { new: value, .. } if value == expected)
        );
    }
}

#[tokio::test]
async fn a_shutdown_passes_on_locks_jobs_and_entries_at_once() {
    let places = Places::new(1);
    let (nodes, ports) = start(&places).await;
    let (first, second) = (connect(&ports).await, connect(&ports).await);
    first.retry(ONLINE.set("ada", ())).await.expect("it writes");
    let guard = within("it locks", first.lock(&TURN, ())).await.expect("it is free");
    assert!(second.try_lock(&TURN, ()).await.expect("it asks").is_none());
    let ((sender, mut done), worker) = (mpsc::unbounded_channel(), first.clone());
    tokio::spawn(async move {
        worker.work(&JOBS, |job| std::future::ready(sender.send(job.value))).await
    });
    second.retry(JOBS.push(7)).await.expect("it pushes");
    assert_eq!(within("the job runs", done.recv()).await, Some(7));
    await_clients(&nodes[0], 2).await;

    let (begun, fence) = (Instant::now(), guard.fence().expect("it holds the lock"));
    first.shutdown().await;
    assert_eq!(guard.fence(), None);
    let next = within("it passes on", second.lock(&TURN, ())).await.expect("it locks");
    assert!(next.fence().is_some_and(|it| it.index() > fence.index()));
    assert_eq!(second.retry(ONLINE.read_len()).await, Ok(0));
    assert!(begun.elapsed() < Duration::from_secs(10), "the lease would have lasted 15 s");
    assert_eq!(first.call(sync()).await, Err(Failure::NotExecuted(NotExecuted::Stopped)));
}

/// The first eight connections move to the thread of the node.
#[tokio::test]
async fn connections_on_both_threads_work_and_continue_after_a_restart() {
    let places = Places::new(1);
    let (nodes, ports) = start(&places).await;
    let mut clients = Vec::new();
    for sum in 1..=10 {
        let client = connect(&ports).await;
        assert_eq!(add(&client, "ada").await, Some(sum));
        clients.push(client);
    }
    nodes[0].shutdown().await.expect("it stops");
    let builder = places.builder(0).clients(ClientPort::new(&ports[0], TOKEN));
    let _node = builder.start().await.expect("its port is free again");
    for (client, sum) in clients.iter().zip(11..) {
        assert_eq!(add(client, "ada").await, Some(sum));
    }
}

#[tokio::test]
async fn the_last_handle_closes_the_connection() {
    let places = Places::new(1);
    let (nodes, ports) = start(&places).await;
    let client = connect(&ports).await;
    await_clients(&nodes[0], 1).await;
    drop(client);
    await_clients(&nodes[0], 0).await;
}

async fn await_clients(node: &Node, count: u64) {
    let expected = [(node.status().identity.peer.id, count)];
    let is_reported = async {
        while node.admin().status().await.expect("it replies").clients != expected {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    within("the status has the number of clients", is_reported).await;
}

#[tokio::test]
async fn a_failed_start_names_its_reason() {
    let places = Places::new(1);
    let (_nodes, ports) = start(&places).await;
    let refused = Client::connect(&ports).token("guess").await.expect_err("the token is wrong");
    assert!(
        matches!(refused, ConnectError::Refused { reason: Goodbye::Unauthorized, .. }),
        "{refused}"
    );
    assert!(matches!(Client::connect([""; 0]).await, Err(ConnectError::NoAddresses)));
    assert!(matches!(Client::connect(["localhost"]).await, Err(ConnectError::InvalidAddress(_))));
    assert!(matches!(
        Client::connect(&ports).token("x".repeat(12_001)).await,
        Err(ConnectError::TokenTooLong)
    ));
    let soon = Duration::from_secs(1);
    for (address, text) in [
        (&reserve_address()[..], "refused"),
        (&places.addresses[0], "check that this is the port for clients"),
        ("0.0.0.0:1", "without TLS"),
    ] {
        let error =
            Client::connect([address]).timeout(soon).await.expect_err("nobody serves there");
        assert!(error.to_string().contains(text), "{error}");
    }
    let open =
        Node::builder(reserve_address()).in_memory().clients(ClientPort::new("0.0.0.0:0", TOKEN));
    assert!(
        matches!(open.start().await, Err(error @ StartError::Listen { .. }) if error.to_string().contains("without TLS"))
    );
}

#[tokio::test]
async fn a_check_that_panics_only_refuses_its_client() {
    let port = reserve_address();
    let check = async |token: String| {
        (token.parse::<u8>().expect("this test provokes it") == 7).then(|| Rights::trusted("seven"))
    };
    let node =
        Node::builder(reserve_address()).in_memory().clients(ClientPort::with_check(&port, check));
    let _node = node.start().await.expect("it starts");
    assert!(matches!(Client::connect([&port]).token("x").await, Err(ConnectError::Refused { .. })));
    assert_eq!(
        add(&Client::connect([&port]).token("7").await.expect("it is admitted"), "ada").await,
        Some(1)
    );
}

#[tokio::test]
async fn a_large_frame_before_the_token_ends_the_connection() {
    let places = Places::new(1);
    let (_nodes, ports) = start(&places).await;
    let mut stream = TcpStream::connect(&ports[0]).await.expect("it listens");
    let upgrade = "GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
                   Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";
    stream.write_all(upgrade.as_bytes()).await.expect("it reads");
    assert!(stream.read(&mut [0; 1024]).await.expect("it replies") > 0);
    // The header of a binary frame of 13,000 bytes.
    stream.write_all(&[0x82, 0xfe, 0x32, 0xc8, 0, 0, 0, 0]).await.expect("it reads");
    let begun = Instant::now();
    drop(within("it is closed", stream.read_to_end(&mut Vec::new())).await);
    assert!(begun.elapsed() < Duration::from_secs(4), "it has waited for the frame");
}

#[tokio::test]
async fn an_endless_header_ends_the_connection() {
    let places = Places::new(1);
    let (_nodes, ports) = start(&places).await;
    let mut stream = TcpStream::connect(&ports[0]).await.expect("it listens");
    let (begun, header) = (Instant::now(), format!("GET / HTTP/1.1\r\nX: {}", "a".repeat(37_000)));
    drop(stream.write_all(header.as_bytes()).await);
    drop(within("it is closed", stream.read_to_end(&mut Vec::new())).await);
    assert!(begun.elapsed() < Duration::from_secs(4), "it has waited for the rest");
}

#[tokio::test]
async fn tls_needs_the_authority_of_the_server() {
    let certify = || rcgen::generate_simple_self_signed(["127.0.0.1".into()]).expect("it signs");
    let (own, other, port) = (certify(), certify(), reserve_address());
    let tls = Tls::from_pem(own.cert.pem(), own.cert.pem(), own.signing_key.serialize_pem())
        .expect("it is valid");
    let node = Node::builder(reserve_address())
        .in_memory()
        .clients(ClientPort::new(&port, TOKEN).tls(tls));
    let _node = node.start().await.expect("it starts");
    let trusting = |authority: String| {
        Client::connect([&port]).token(TOKEN).tls(authority).expect("it is valid")
    };
    let client = trusting(own.cert.pem()).await.expect("it connects");
    // Larger than a record of TLS, and than a frame.
    let blobs = Map::<(), String>::new("blobs");
    client.retry(blobs.follow()).await.expect("it follows");
    client.retry(blobs.set((), "x".repeat(500_000))).await.expect("it writes");
    assert_eq!(
        client.read(|view| view.map(&blobs).get(())).map(|it| it.map(|it| it.len())),
        Ok(Some(500_000))
    );
    let error = trusting(other.cert.pem())
        .timeout(Duration::from_secs(2))
        .await
        .expect_err("it is not trusted");
    assert!(error.to_string().contains("its certificate"), "{error}");
}

#[tokio::test]
async fn a_member_continues_a_stream_from_a_stored_index() {
    let node = Node::builder(reserve_address())
        .in_memory()
        .history_bytes(2000)
        .start()
        .await
        .expect("it starts");
    let mut changes = node.changes(&SCORES);
    add(&node, "ada").await;
    changes.next().await.expect("it runs").expect("it is valid");
    let stored = changes.index();
    add(&node, "bob").await;
    let mut changes = node.changes_after(&SCORES, stored);
    add(&node, "cy").await;
    for player in ["bob", "cy"] {
        assert_eq!(
            changes.next().await,
            Some(Ok(MapEvent::Insert { key: player.into(), value: 1 }))
        );
    }
    assert!(changes.try_take().is_none());
    for _ in 0..50 {
        add(&node, "ada").await;
    }
    let mut late = node.changes_after(&SCORES, stored);
    assert_eq!(late.next().await, Some(Err(Missed::Forgotten)));
    add(&node, "dee").await;
    wait_until("it continues", || matches!(late.try_take(), Some(Ok(MapEvent::Insert { .. }))))
        .await;
}

/// The names of the metrics that any node of this program has reported.
static METRICS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

struct Names;

impl Recorder for Names {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        METRICS.lock().expect("nothing has panicked").insert(key.name().into());
        Counter::noop()
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        METRICS.lock().expect("nothing has panicked").insert(key.name().into());
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

#[tokio::test]
async fn the_chapter_lists_the_metrics_of_a_gateway() {
    metrics::set_global_recorder(Names).expect("no other test has a recorder");
    let places = Places::new(1);
    let _servers = start(&places).await;
    let is_of_clients = |name: &&str| name.starts_with("hamok_client");
    let listed = BTreeSet::from_iter(
        include_str!("../../../docs/troubleshooting.md").split('`').filter(is_of_clients),
    );
    assert!(!listed.is_empty());
    let is_equal = || {
        let reported = METRICS.lock().expect("nothing has panicked");
        reported.iter().map(String::as_str).filter(is_of_clients).eq(listed.iter().copied())
    };
    wait_until("the listed metrics are reported", is_equal).await;
}

#[tokio::test]
async fn a_limited_client_continues_with_new_tokens_until_they_are_refused() {
    let (port, issued) = (reserve_address(), Arc::new(AtomicU64::new(0)));
    // The first token expires, and the third one and all later ones are refused.
    let check = |token: String| async move {
        let rights = Rights::user("ada").add(&SCORES, AtMost(1));
        match &*token {
            "0" => Some(rights.valid_for(Duration::from_millis(500))),
            "1" => Some(rights),
            _ => None,
        }
    };
    let node =
        Node::builder(reserve_address()).in_memory().clients(ClientPort::with_check(&port, check));
    let node = node.start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    let count = Arc::clone(&issued);
    let next_token =
        move || std::future::ready(Ok(count.fetch_add(1, Ordering::Relaxed).to_string()));
    let client = Client::connect([&port]).token_from(next_token).await.expect("it connects");
    wait_until("the first token expires", || issued.load(Ordering::Relaxed) == 2).await;
    assert_eq!(add(&client, "ada").await, Some(1));
    let denied = Failure::NotExecuted(NotExecuted::Denied(Denial::NoRight));
    assert_eq!(within("it ends", client.retry(SCORES.set("ada", 9))).await, Err(denied));

    node.disconnect_user("ada");
    wait_until("it is refused", || issued.load(Ordering::Relaxed) > 3).await;
    assert!(!client.status().ready);
}

#[tokio::test]
async fn a_lock_waits_while_its_user_exceeds_the_rate() {
    let port = reserve_address();
    let rights =
        Rights::user("ada").read(&SCORES).lock(&TURN, AtMost(1)).configure(|it| it.rate = 4);
    let check = move |_| std::future::ready(Some(rights.clone()));
    let node =
        Node::builder(reserve_address()).in_memory().clients(ClientPort::with_check(&port, check));
    let node = node.start().await.expect("it starts");
    within("it is ready", node.ready()).await.expect("it runs");
    let client = connect(&[port]).await;
    while client.call(SCORES.read("ada")).await.is_ok() {}
    within("it locks", client.lock(&TURN, ())).await.expect("a denial for the rate is repeated");
}

#[tokio::test]
async fn a_worker_that_may_have_one_claim_executes_all_jobs() {
    let port = reserve_address();
    let check = |_| std::future::ready(Some(Rights::user("ada").work(&JOBS, AtMost(1))));
    let node = alone(|builder| builder.clients(ClientPort::with_check(&port, check))).await;
    for number in 0..5 {
        node.retry(JOBS.push(number)).await.expect("it runs");
    }

    let client = connect(&[port]).await;
    let is_empty = || node.read(|view| view.jobs(&JOBS).counts().total()) == 0;
    let stop = wait_until("all jobs are completed", is_empty);
    assert_eq!(client.work_until(&JOBS, stop, async |_| Ok::<_, String>(())).await, Ok(()));
}
