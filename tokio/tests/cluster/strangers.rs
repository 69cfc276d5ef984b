//! Connections that do not belong to the cluster.

use std::time::Duration;

use hamok_tokio::{Map, Node, StartError, Tls, TlsError};
use rcgen::{CertificateParams, KeyPair};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::support::{Places, alone, within};

const SCORES: Map<String, u64> = Map::new("scores");

#[tokio::test]
async fn nodes_of_another_cluster_are_refused() {
    let places = Places::new(4);
    let nodes = places.start(3).await;
    let stranger = places.builder(3).cluster("another").start().await.expect("it starts");
    assert!(timeout(Duration::from_secs(1), stranger.ready()).await.is_err());
    assert_eq!(nodes[0].members().len(), 3);
    assert_eq!(stranger.status().group, None);
}

#[tokio::test]
async fn strangers_and_idle_connections_do_not_disturb() {
    let places = Places::new(3);
    let nodes = places.start(3).await;
    let connect = || TcpStream::connect(&places.addresses[0]);
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(connect().await.expect("it listens"));
    }
    let frames: [&[u8]; 3] =
        [b"GET / HTTP/1.1\r\n\r\n", &[0, 0, 0, 3, 1, 2, 3], &[4, 0, 0, 0, 0, 0]];
    for frame in frames {
        let mut stream = connect().await.expect("it listens");
        stream.write_all(frame).await.expect("it is accepted");
        let mut reply = Vec::new();
        // A closed connection is an end or an error, depending on what was read before.
        let closed = within("the connection is closed", stream.read_to_end(&mut reply)).await;
        assert!(closed.is_err() || reply.is_empty(), "{reply:?}");
    }
    within("a change succeeds", nodes[0].call(SCORES.set("ada", 7))).await.expect("set");
    drop(idle);
}

#[tokio::test]
async fn without_tls_a_node_only_listens_on_loopback() {
    let start = || Node::builder("127.0.0.1:0").listen("0.0.0.0:0").in_memory();
    let error = start().start().await.expect_err("anyone could connect");
    assert!(matches!(error, StartError::Unencrypted { .. }), "{error}");
    let error = Node::builder("127.0.0.1:0").start().await.expect_err("where is the data?");
    assert!(matches!(error, StartError::NoStorage), "{error}");
}

/// A connection without a certificate, and one that is not encrypted.
#[tokio::test]
async fn with_tls_only_nodes_with_a_certificate_are_members() {
    let places = Places::new(3);
    let ((certificate, key), (other, other_key)) = (certificate(), certificate());
    let tls = || Tls::from_pem(&certificate, &certificate, &key).expect("valid");

    let seeds = || places.addresses.iter().take(1);
    let first = places.builder(0).seeds(seeds()).tls(tls()).start().await.expect("it starts");
    within("it is ready", first.ready()).await.expect("it runs");
    let stranger = Tls::from_pem(&certificate, &other, &other_key).expect("valid");
    let strangers = [places.builder(1).tls(stranger), places.builder(2)];
    for stranger in strangers {
        let stranger = stranger.seeds(seeds()).start().await.expect("it starts");
        assert!(timeout(Duration::from_secs(1), stranger.ready()).await.is_err());
        assert_eq!(first.members().len(), 1);
        stranger.shutdown().await.expect("it has not failed");
    }
    let second = places.builder(1).seeds(seeds()).tls(tls()).start().await.expect("it starts");
    within("it is ready", second.ready()).await.expect("it runs");
    assert_eq!(first.members().len(), 2);

    let error = Tls::from_pem(&certificate, &other, &key).expect_err("other key");
    assert!(matches!(error, TlsError::Certificate(_)), "{error}");
    let error = Tls::from_pem(&certificate, "", &key).expect_err("no certificate");
    assert_eq!(
        error.to_string(),
        "no valid certificate of the node: it is empty; check the step that writes it"
    );
}

#[tokio::test]
async fn new_connections_use_renewed_certificates() {
    let places = Places::new(2);
    let tls = || {
        let (certificate, key) = certificate();
        Tls::from_pem(&certificate, &certificate, key).expect("valid")
    };
    let (old, new) = (tls(), tls());
    let builder = |node: usize, tls: &Tls| {
        places.builder(node).seeds(places.addresses.iter().take(1)).tls(tls.clone())
    };
    let first = builder(0, &old).start().await.expect("it starts");
    within("it is ready", first.ready()).await.expect("it runs");
    let second = builder(1, &new).start().await.expect("it starts");
    assert!(timeout(Duration::from_secs(1), second.ready()).await.is_err());
    old.replace(&new);
    within("it is ready", second.ready()).await.expect("it runs");
    assert_eq!(first.members().len(), 2);
}

#[test]
fn errors_about_a_key_name_the_fault_and_contain_no_part_of_it() {
    let (certificate, key) = certificate();
    // rcgen writes the line ends of the system.
    let key = key.replace("\r\n", "\n");
    let crlf = key.replace('\n', "\r\n");
    let indented: String = key.lines().map(|line| format!("  {line}\n")).collect();
    for good in [&crlf, &indented, &key.replace('\n', " "), &key.replace('\n', "\n\n")] {
        Tls::from_pem(&certificate, &certificate, good).expect("white space is ignored");
    }

    let body = key.lines().nth(1).expect("the key has a body");
    let as_bytes = format!("{:?}", &body.as_bytes()[50..60]);
    let assert_explains = |result: Result<Tls, TlsError>, advice: &str| {
        let error = result.expect_err("it is not valid");
        let text = format!("{error} {error:?}");
        assert!(error.to_string().contains(advice), "{text}");
        assert!(!text.contains(&body[50..60]) && !text.contains(as_bytes.trim_matches(['[', ']'])));
    };
    for (bad, advice) in [
        (key.replace('\n', "\\n"), r"replaced by `\n`"),
        (crlf.replace('\n', "\\n"), r"replaced by `\n`"),
        (crlf.replace("\r\n", "\\r\\n"), r"replaced by `\n`"),
        (key[..100].to_owned(), "truncated or damaged"),
        (crlf[..100].to_owned(), "truncated or damaged"),
        ("-----BEGIN A-----BEGIN AAA-----END A-----".to_owned(), "truncated or damaged"),
        (key.replace("\n-----END", "!\n-----END"), "truncated or damaged"),
        (format!("KEY={key}"), "follows other text"),
    ] {
        assert_explains(Tls::from_pem(&certificate, &certificate, &bad), advice);
        assert_explains(Tls::from_pem(&certificate, &bad, &key), advice);
        assert_explains(Tls::from_pem(&bad, &certificate, &key), advice);
        let valid = Tls::from_pem(&certificate, &certificate, &key).expect("valid");
        assert_explains(valid.with_operators(&bad), advice);
    }
    assert_explains(Tls::from_pem(&certificate, &key, &certificate), "swapped");
    let encrypted = key.replace("PRIVATE", "ENCRYPTED PRIVATE");
    assert_explains(Tls::from_pem(&certificate, &certificate, encrypted), "decrypt it");
}

#[tokio::test]
async fn a_url_in_place_of_an_address_is_not_shown() {
    let url = "postgres://ada:hunter2@localhost/game";
    for builder in [Node::builder(url), Node::builder("127.0.0.1:0").seeds([url])] {
        let before = format!("{builder:?}");
        let error = builder.in_memory().start().await.expect_err("it is not an address");
        let text = format!("{before} {error} {error:?}");
        assert!(text.contains("a host and a port") && !text.contains("hunter2"), "{text}");
    }

    let operator = hamok_tokio::admin::Client::new(url).await.expect("its thread starts");
    let error = operator.status().await.expect_err("it is not an address");
    let text = format!("{operator:?} {error} {error:?}");
    assert!(text.contains("a host and a port") && !text.contains("hunter2"), "{text}");
}

#[tokio::test]
async fn the_debug_form_of_a_node_contains_no_secret() {
    let (certificate, key) = certificate();
    let tls = Tls::from_pem(&certificate, &certificate, &key).expect("valid");
    let node = alone(|builder| builder.tls(tls).configure(|it| it.seed = 987_654_321_987)).await;
    node.retry(Map::<u8, String>::new("tokens").set(1, "hunter2")).await.expect("it is set");
    let text = format!("{node:?} {:?}", node.admin());
    for secret in ["987654321987", "hunter2", "104, 117, 110, 116", "68756e74", "PRIVATE"] {
        assert!(!text.contains(secret), "{secret}");
    }
}

/// Returns a certificate for loopback connections that has signed itself, and its key.
fn certificate() -> (String, String) {
    let key = KeyPair::generate().expect("a key");
    let names = CertificateParams::new(["127.0.0.1".to_owned()]).expect("an address");
    let certificate = names.self_signed(&key).expect("it is signed");
    (certificate.pem(), key.serialize_pem())
}
