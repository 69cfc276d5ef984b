//! Lobbies with keys, guests without addresses, and why players refuse each other.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use hamok_tokio::hamok::operating::ProblemKind;
use hamok_tokio::lobbies::Invitation;
use hamok_tokio::{Builder, Map, Node, StartError, Tls};
use tracing::Level;

use crate::log::Log;
use crate::ports::reserve_address;
use crate::support::Server;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
type Recording = Arc<Mutex<Vec<u8>>>;

#[test]
fn a_key_hides_the_traffic_of_a_lobby() -> Result {
    let value = "x".repeat(100);
    assert!(traffic_of_a_write(Builder::host)?.contains(&value));

    let encrypted = traffic_of_a_write(Builder::host_encrypted)?;
    assert!(encrypted.len() > value.len());
    assert!(!encrypted.contains(&value) && !encrypted.contains("hamok"));
    Ok(())
}

#[test]
fn a_guest_reports_why_it_is_refused() -> Result {
    let plain = Server::start(player().host());
    let with_key = Server::start(player().host_encrypted());
    let with_tls = Server::start(player().host().tls(certificate()?));

    let cases = [
        (Node::guest(with_wrong_key(&with_key.node)?), "it has another key"),
        (Node::guest(with_wrong_key(&with_tls.node)?), "with a certificate, not with the key"),
        (Node::guest(with_wrong_key(&plain.node)?), "it does not use TLS"),
        (Node::guest(without_key(&with_key.node)?), "it uses TLS, and this player does not"),
        (Node::guest(without_key(&with_tls.node)?), "it uses TLS, and this player does not"),
        (Node::guest(without_key(&with_key.node)?).tls(certificate()?), "its lobby has a key"),
        (
            Node::guest(without_key(&with_tls.node)?).tls(certificate()?),
            "its certificate is not signed",
        ),
        (Node::guest(without_key(&plain.node)?).tls(certificate()?), "check that it uses TLS"),
    ];
    for (guest, cause) in cases.map(|(builder, cause)| (Server::start(builder), cause)) {
        guest.within("it is refused", guest.node.ready()).expect_err(cause);
        let problem = guest.node.status().problem.ok_or(cause)?;
        assert_eq!(problem.kind(), ProblemKind::Incompatible);
        assert!(problem.to_string().contains(cause), "{problem}");
    }

    with_key.wait_for_warning("it has another key");
    for host in [plain, with_key, with_tls] {
        assert_eq!(host.node.members().len(), 1);
        assert_eq!(host.node.status().problem, None);
    }
    Ok(())
}

#[test]
fn only_the_text_of_an_invitation_contains_the_key() -> Result {
    let log = Log::default();
    let subscriber =
        tracing_subscriber::fmt().with_max_level(Level::TRACE).with_writer(Mutex::new(log.clone()));
    let _subscribed = tracing::subscriber::set_default(subscriber.finish());
    let folder = tempfile::tempdir()?;

    let host = player().host_encrypted().data_dir(folder.path()).blocking_start()?;
    let invitation = host.invitation().ok_or("no lobby")?;
    let builder = Node::guest(invitation.clone()).in_memory();
    let mut shown = format!("{invitation:?} {builder:?}");
    let _stranger = Node::guest(with_wrong_key(&host)?).in_memory().blocking_start()?;
    let guest = builder.blocking_start()?;
    guest.blocking_retry(Map::<u8, u8>::new("coins").set(1, 1))?;
    assert_eq!(guest.invitation().as_ref(), Some(&invitation));

    for node in [guest, host] {
        shown += &format!("{node:?} {:?} {:?} {:?}", node.status(), node.members(), node.admin());
        node.blocking_shutdown()?;
    }

    let text = invitation.to_string();
    for mistaken in [
        Node::builder(&text).host_encrypted(),
        Node::builder(&text).listen("127.0.0.1:0").host(),
        player().listen(&text),
        player().seeds([&text]),
        player().host().further_addresses([&text]),
        #[cfg(feature = "clients")]
        player().clients(hamok_tokio::ClientPort::new(&text, "0123456789abcdef")),
    ] {
        shown += &format!("{mistaken:?}");
        let error = error_of(mistaken);
        shown += &format!("{error} {error:?}");
    }

    shown += &log.text();
    let key = &invitation.key().ok_or("no key")?.0[..8];
    assert!(text.contains(&hex::encode(key)) && shown.contains("joined a group"));
    assert!(!shown.contains(&hex::encode(key)), "{shown}");
    assert!(!shown.contains(format!("{key:?}").trim_matches(['[', ']'])), "{shown}");

    let stored = std::fs::read(folder.path().join("log"))?;
    assert!(!stored.windows(key.len()).any(|bytes| bytes == key));
    Ok(())
}

#[test]
fn contradicting_settings_fail_the_start() -> Result {
    let host = Server::start(player().host_encrypted());
    let guest = || Node::guest(host.node.invitation().expect("it is in a lobby"));

    for builder in [player().host_encrypted(), guest()] {
        assert!(matches!(error_of(builder.tls(certificate()?)), StartError::KeyAndTls));
    }
    for builder in
        [guest().host(), guest().listen("127.0.0.1:0"), guest().further_addresses(["127.0.0.1:0"])]
    {
        assert!(matches!(error_of(builder), StartError::GuestWithAddress));
    }

    let without_port = Node::guest("hamok:127.0.0.1/0000000000000abc".parse()?);
    assert!(matches!(error_of(without_port), StartError::InvalidAddress { .. }));
    Ok(())
}

#[cfg(target_os = "linux")]
#[test]
fn a_host_on_all_interfaces_invites_to_the_addresses_of_its_machine() -> Result {
    use crate::namespaces::{Network, are_available};

    if !are_available() {
        return Ok(());
    }
    let network = Network::new()?;
    let start =
        |machine: usize, builder| network.hosts[machine].enter(|| Ok(Server::start(builder)));
    // As on Windows, a socket for IPv6 accepts no IPv4 by default.
    network.hosts[0].run(
        "echo 1 > /proc/sys/net/ipv6/bindv6only
        ip address add fd00::2/64 dev wire nodad
        ip link add name unplugged type veth; ip address add 10.9.0.2/24 dev unplugged",
    )?;
    network.hosts[0].wait_for_link("wire")?;

    let host = start(0, Node::builder("[::]:7401").host_encrypted())?;
    let invitation = host.node.invitation().ok_or("no lobby")?;
    assert_eq!(invitation.addresses(), ["10.0.0.2:7401", "[fd00::2]:7401"]);
    start(1, Node::guest(invitation))?.write(1);

    let host = start(0, Node::builder("0.0.0.0:7402").host().allow_unencrypted())?;
    let invitation = host.node.invitation().ok_or("no lobby")?;
    assert_eq!(invitation.addresses(), ["10.0.0.2:7402"]);

    let error = network.hosts[1].enter(|| Ok(error_of(Node::guest(invitation.clone()))))?;
    assert!(matches!(error, StartError::UnencryptedInvitation { .. }), "{error}");
    start(1, Node::guest(invitation).allow_unencrypted())?.write(1);
    Ok(())
}

fn player() -> Builder {
    Node::builder(reserve_address())
}

fn error_of(builder: Builder) -> StartError {
    builder.in_memory().blocking_start().expect_err("the settings are wrong")
}

fn certificate() -> Result<Tls> {
    let signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
    Ok(Tls::from_pem(signed.cert.pem(), signed.cert.pem(), signed.signing_key.serialize_pem())?)
}

fn without_key(host: &Node) -> Result<Invitation> {
    let invitation = host.invitation().ok_or("no lobby")?;
    Ok(format!("hamok:{}/{}", invitation.addresses()[0], invitation.name()).parse()?)
}

fn with_wrong_key(host: &Node) -> Result<Invitation> {
    let start = without_key(host)?.to_string().replace("hamok:", "hamoks:");
    Ok(format!("{start}/key={}", "0".repeat(64)).parse()?)
}

/// Returns what passes the forwarded port of a host while a guest joins and writes 100 bytes.
fn traffic_of_a_write(host: fn(Builder) -> Builder) -> Result<String> {
    let router = TcpListener::bind("127.0.0.1:0")?;
    let local = reserve_address();
    let builder = host(Node::builder(router.local_addr()?.to_string()).listen(&local));

    let recording = Recording::default();
    let shared = Arc::clone(&recording);
    thread::spawn(move || -> std::io::Result<()> {
        loop {
            let (outside, _) = router.accept()?;
            let inside = TcpStream::connect(&local)?;
            forward(outside.try_clone()?, inside.try_clone()?, Arc::clone(&shared));
            forward(inside, outside, Arc::clone(&shared));
        }
    });

    let host = Server::start(builder);
    let text = host.node.invitation().ok_or("no lobby")?.to_string();
    Server::start(Node::guest(text.parse()?).allow_unencrypted()).write(100);

    let bytes = recording.lock().expect("no thread panicked");
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn forward(mut from: TcpStream, mut to: TcpStream, recording: Recording) {
    thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            recording.lock().expect("no thread panicked").extend(&buffer[..length]);
            to.write_all(&buffer[..length])?;
        }
        to.shutdown(std::net::Shutdown::Both)
    });
}
