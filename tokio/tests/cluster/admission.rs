//! Where a client connects, and what happens to its work when its token expires, fails or changes.

use std::future::{pending, ready};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join_all;
use hamok_tokio::hamok::events::Event;
use hamok_tokio::{
    Client, ClientEvent, ClientPort, Failure, Jobs, Lock, Map, Node, NotExecuted, Rights, Tls,
    Unknown,
};
use tokio::sync::watch;

use crate::log::Log;
use crate::ports::reserve_address;
use crate::support::{Places, SECOND, alone, wait_until, within};

const TOKEN: &str = "a-secret-for-clients";
const SCORES: Map<u8, i64> = Map::new("scores");
const TURN: Lock<()> = Lock::new("turn");
const OTHER: Lock<()> = Lock::new("other");
const JOBS: Jobs<u32> = Jobs::new("jobs");

async fn serve(port: ClientPort) -> Node {
    alone(|builder| builder.clients(port)).await
}

/// Lets all kinds of work wait, and then gives the client the token `next`. Checks that it works again afterwards.
async fn interrupt_with(next: &'static str, not_executed: NotExecuted, unknown: Unknown) {
    let address = reserve_address();
    let check = async |token: String| match &*token {
        "unavailable" => Err(()),
        "refused" => Ok(None),
        user => Ok(Some(Rights::trusted(user))),
    };
    let port = ClientPort::with_fallible_check(&address, check);
    // The requests must end although the lease does not.
    let node = serve(port.configure(|settings| settings.lease_time = 120 * SECOND)).await;
    let (token, current) = watch::channel("ada");
    let connect =
        Client::connect([&address]).token_from(move || ready(Ok(current.borrow().to_string())));
    let client = connect.await.expect("it connects");

    let turn = node.lock(&TURN, ()).await.expect("it is free");
    let other = client.lock(&OTHER, ()).await.expect("it is free");
    let offline = async {
        wait_until("the lock is requested", || node.read(|view| view.lock(&TURN).waiting()) == 1)
            .await;
        token.send_replace("unavailable");
        node.disconnect_user("ada");
        wait_until("it is disconnected", || !client.status().ready).await;

        // Some of them wait for their turn.
        let writes = join_all((0..5_000).map(|_| client.retry(SCORES.add(0, 1))));
        let change = async {
            tokio::time::sleep(SECOND).await;
            token.send_replace(next);
        };
        tokio::join!(tokio::task::unconstrained(writes), client.ready(), other.release(), change)
    };
    let work = client.work(&JOBS, async |_| Ok::<_, String>(()));
    let all = async { tokio::join!(work, client.lock(&TURN, ()), offline) };
    let (work, lock, (writes, readiness, release, ())) = within("all work ends", all).await;

    let failure = Some(Failure::NotExecuted(not_executed));
    assert_eq!(readiness.err(), failure);
    for write in writes {
        assert_eq!(write.err(), failure);
    }
    // The group has got these requests.
    for found in [work.err(), lock.err(), release.err()] {
        assert_eq!(found, Some(Failure::Unknown(unknown)));
    }
    assert_eq!(client.status().problem.is_some(), next == "refused");

    token.send_replace("ada");
    wait_until("it is connected", || client.status().ready).await;
    assert_eq!(client.retry(SCORES.add(0, 1)).await, Ok(Some(1)));
    drop(turn);
    for lock in [&TURN, &OTHER] {
        within("no request remains", client.lock(lock, ())).await.expect("it locks");
    }
}

#[tokio::test]
async fn lasting_refusals_end_all_waiting_work() {
    interrupt_with("refused", NotExecuted::ClientRefused, Unknown::ClientRefused).await;
}

#[tokio::test]
async fn another_user_ends_all_waiting_work() {
    interrupt_with("bob", NotExecuted::UserChanged, Unknown::UserChanged).await;
}

#[tokio::test]
async fn a_token_of_8_kib_is_renewed_on_the_open_connection() {
    let address = reserve_address();
    let (checks, mut checked) = watch::channel(0);
    let check = move |_| {
        checks.send_modify(|count| *count += 1);
        ready(Some(Rights::user("ada").read(&SCORES).valid_for(4 * SECOND)))
    };
    let _node = serve(ClientPort::with_check(&address, check)).await;
    let client = Client::connect([&address]).token("x".repeat(8 << 10)).await.expect("it connects");
    let mut events = client.events();

    within("it is renewed twice", checked.wait_for(|count| *count >= 3))
        .await
        .expect("the port is open");
    assert_eq!(client.retry(SCORES.read(0)).await, Ok(None));
    while let Some(event) = events.try_take() {
        assert!(!matches!(event, Ok(Event::Client(ClientEvent::Disconnected(_)))), "{event:?}");
    }
}

#[tokio::test]
async fn a_check_that_fails_or_hangs_does_not_refuse_the_client() {
    let address = reserve_address();
    let checks = Arc::new(AtomicU64::new(0));
    let of_port = Arc::clone(&checks);
    let check = move |_| {
        let checks = Arc::clone(&of_port);
        async move {
            match checks.fetch_add(1, Ordering::Relaxed) {
                0 => Err(()),
                1 => pending().await,
                _ => Ok(Some(Rights::trusted(""))),
            }
        }
    };
    let _node = serve(ClientPort::with_fallible_check(&address, check)).await;

    Client::connect([&address]).await.expect("the third check admits it");
    wait_until("the second check is dropped", || Arc::strong_count(&checks) == 2).await;
}

#[tokio::test]
async fn a_refusal_and_a_denial_are_logged_and_the_client_tries_its_other_address() {
    // Without a global subscriber, the thread of another test may disable a line for all threads.
    Places::show_log();
    let log = Log::of_this_thread();
    let addresses = [reserve_address(), reserve_address()];
    let _refusing = serve(ClientPort::new(&addresses[0], TOKEN)).await;
    let _accepting =
        serve(ClientPort::with_check(&addresses[1], async |_| Some(Rights::user("a\nb")))).await;
    let has_line = |parts: &[&str]| {
        log.text().lines().any(|line| parts.iter().all(|part| line.contains(part)))
    };

    // The first address is random.
    let attempts = async {
        while !has_line(&["a token is refused", "from=127."]) {
            let client =
                Client::connect(&addresses).token("hunter2").await.expect("one accepts it");
            client.retry(SCORES.read(0)).await.expect_err("it has no right");
        }
    };
    within("a refusal is logged", attempts).await;
    assert!(has_line(&["denied", r#"user "a\nb""#, "scores", "from=127."]));
    assert!(!has_line(&["hunter2"]));
}

#[tokio::test]
async fn a_short_token_fails_the_start() {
    for token in ["", "0123456789abcde", &" ".repeat(16)] {
        let port = ClientPort::new(reserve_address(), token);
        let started = Node::builder(reserve_address()).in_memory().clients(port).start().await;
        assert!(matches!(started, Err(hamok_tokio::StartError::ShortToken)), "{token:?}");
    }
}

#[tokio::test]
async fn a_learned_address_gets_the_token_only_with_a_valid_certificate() {
    let [valid, other] = ["127.0.0.1", "other.test"]
        .map(|name| rcgen::generate_simple_self_signed([name.into()]).expect("it signs"));
    let tls_of = |key: &rcgen::CertifiedKey<rcgen::KeyPair>| {
        Tls::from_pem(key.cert.pem(), key.cert.pem(), key.signing_key.serialize_pem())
            .expect("it is valid")
    };
    let places = Places::new(3);
    let [configured, learned] = [reserve_address(), reserve_address()];
    let of_learned = tls_of(&other);
    let builders = [
        places.builder(0).clients(ClientPort::new(&configured, TOKEN).tls(tls_of(&valid))),
        places
            .builder(1)
            .clients(ClientPort::new(&learned, TOKEN).tls(of_learned.clone()).advertise(&learned)),
        places.builder(2),
    ];
    let mut nodes = Vec::new();
    for builder in builders {
        nodes.push(builder.start().await.expect("it starts"));
    }
    for node in &nodes {
        within("it is ready", node.ready()).await.expect("it runs");
    }
    let connect =
        Client::connect([&configured]).token(TOKEN).tls(valid.cert.pem() + &other.cert.pem());
    let client = connect.expect("it is valid").await.expect("it connects");

    nodes[0].shutdown().await.expect("it stops");
    assert_eq!(client.timeout(3 * SECOND, client.retry(SCORES.read(0))).await, None);

    of_learned.replace(&tls_of(&valid));
    assert_eq!(within("it moves", client.retry(SCORES.read(0))).await, Ok(None));
}

#[tokio::test]
async fn an_expired_certificate_of_the_port_is_a_problem() {
    let key = rcgen::KeyPair::generate().expect("it has random numbers");
    let mut fields = rcgen::CertificateParams::default();
    fields.not_after = rcgen::date_time_ymd(2001, 1, 1);
    let pem = fields.self_signed(&key).expect("it signs").pem();
    let tls = Tls::from_pem(&pem, &pem, key.serialize_pem()).expect("it is well-formed");
    let node = serve(ClientPort::new(reserve_address(), TOKEN).tls(tls)).await;

    let mut problems = node.admin().status().await.expect("it replies").problems;
    problems.retain(|problem| problem.kind == "certificate_expired");
    assert!(
        matches!(&problems[..], [only] if only.text.contains("port for clients")),
        "{problems:?}"
    );
}

#[tokio::test]
async fn the_last_handle_is_dropped_only_after_the_release_of_its_lock() {
    let address = reserve_address();
    let node = serve(ClientPort::new(&address, TOKEN)).await;

    for _ in 0..5 {
        let client = Client::connect([&address]).token(TOKEN).await.expect("it connects");
        let guard = client.lock(&TURN, ()).await.expect("it is free");
        let request = guard.request();
        drop(guard);
        drop(client);
        assert!(!node.read(|view| view.lock(&TURN).contains(request)));
    }
}
