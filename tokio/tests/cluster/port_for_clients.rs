//! The port for clients, as proxies and load balancers use it.

use std::process::Command;
use std::sync::Arc;
use std::time::Instant;
use std::{env, io};

use hamok_tokio::hamok::clients::{Gateway, GatewayInput, GatewayOutput, GatewaySettings};
use hamok_tokio::hamok::embedding::{Bootstrap, Incarnation};
use hamok_tokio::hamok::{Config, NodeId, sync};
use hamok_tokio::{Client, ClientPort, Node, PortCertificate, Tls};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::TLS12;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::log::Log;
use crate::ports::reserve_address;
use crate::support::{Places, SECOND, alone, wait_until, within};

const TOKEN: &str = "a-secret-for-clients";

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const PROBE: &str = "GET / HTTP/1.0\r\n\r\n";
const UPGRADE: &str =
    "Upgrade: websocket~Connection: Upgrade~Sec-WebSocket-Version: 13~Sec-WebSocket-Key: a~";

#[tokio::test]
async fn each_request_has_its_response_and_its_line_in_the_log() -> Result {
    run_table(None).await
}

#[tokio::test]
async fn the_same_holds_with_tls_12_and_rsa() -> Result {
    let Ok(output) = Command::new("openssl").args(["genpkey", "-algorithm", "RSA"]).output() else {
        assert!(env::var_os("HAMOK_REQUIRE_ALL").is_none(), "install openssl");
        return Ok(io::Write::write_all(&mut io::stderr(), b"skipped: RSA; install openssl\n")?);
    };

    let key = KeyPair::from_pem(&String::from_utf8(output.stdout)?)?;
    run_table(Some(Issued::with(&key, 3000)?)).await
}

#[tokio::test]
async fn a_server_is_only_ready_while_it_has_a_leader() -> Result {
    let places = Places::new(2);
    let address = reserve_address();
    let _first = places.builder(0).clients(ClientPort::new(&address, TOKEN)).start().await?;
    let responds = async |status: &str| -> Result {
        while !exchange(TcpStream::connect(&address).await?, PROBE).await?.contains(status) {
            sleep(SECOND / 50).await;
        }
        Ok(())
    };
    within("it waits for its group", responds("503")).await?;

    let second = places.builder(1).start().await?;
    within("both vote", second.ready()).await?;
    within("it is ready", responds("200")).await?;

    second.shutdown().await?;
    within("it has lost its majority", responds("503")).await
}

#[tokio::test]
async fn failed_handshakes_are_logged_at_a_bounded_rate_and_hide_no_refusal() -> Result {
    let issued = Issued::new()?;
    let address = reserve_address();
    let _node = serve(ClientPort::new(&address, TOKEN).certificate(issued.load()?)).await;

    let begun = Instant::now();
    for _ in 0..100 {
        exchange(TcpStream::connect(&address).await?, PROBE).await?;
    }
    Client::connect([url_of(&address)]).tls(&issued.root)?.await.expect_err("it has no token");
    wait_until("that is logged", || Log::of_this_thread().text().contains("token is refused"))
        .await;

    let lines = failures();
    assert!((10..=11 + begun.elapsed().as_secs()).contains(&(lines.len() as u64)), "{lines:?}");
    assert!(lines[0].contains("must use TLS 1.2 or 1.3"), "{lines:?}");
    Ok(())
}

#[test]
fn the_reason_of_a_failed_handshake_is_short_and_plain() {
    let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    let mut gateway = Gateway::new(GatewaySettings::default(), &config, SECOND);
    gateway.accept(SECOND, GatewayInput::HandshakeFailed(7, "a\n\x1b\u{9b}b".repeat(1000)));

    let mut outputs = Vec::new();
    gateway.close_all(&mut outputs);
    let [GatewayOutput::Notice(7, notice)] = &outputs[..] else { panic!("{outputs:?}") };
    assert_eq!(notice.text, format!("a handshake has failed: {}", "a   b".repeat(51)));
}

#[tokio::test]
async fn a_certificate_is_replaced_while_the_port_runs() -> Result {
    let first = Issued::new()?;
    let second = Issued::new()?;
    let certificate = first.load()?;
    let address = reserve_address();
    let node = serve(ClientPort::new(&address, TOKEN).certificate(certificate.clone())).await;
    let client = Client::connect([url_of(&address)]).token(TOKEN).tls(&first.root)?.await?;

    PortCertificate::from_pem(&second.chain, &first.key).expect_err("the key is the old one");
    certificate.replace(&second.load()?);
    second.connect_with_tls_12(&address).await?;
    within("the old connection continues", client.retry(sync())).await?;

    certificate.replace(&Issued::with(&KeyPair::generate()?, 2001)?.load()?);
    let is_reported = async {
        while !node
            .admin()
            .status()
            .await?
            .problems
            .iter()
            .any(|problem| problem.kind == "certificate_expired")
        {
            sleep(SECOND / 10).await;
        }
        Ok(())
    };
    within("the expiry is reported", is_reported).await
}

#[tokio::test]
async fn members_refuse_tls_12() -> Result {
    let issued = Issued::new()?;
    let tls = Tls::from_pem(&issued.root, &issued.chain, &issued.key)?;

    for tls in [tls.clone(), tls.with_operators(Issued::new()?.root)?] {
        let for_members = reserve_address();
        let for_clients = reserve_address();
        let port = ClientPort::new(&for_clients, TOKEN).tls(tls.clone());
        let _node = Node::builder(&for_members).in_memory().tls(tls).clients(port).start().await?;

        issued.connect_with_tls_12(&for_clients).await?;
        let error = issued.connect_with_tls_12(&for_members).await.expect_err("it needs 1.3");
        assert!(error.to_string().contains("ProtocolVersion"), "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn a_client_sends_its_path_and_its_host_to_a_proxy_with_tls_12() -> Result {
    let issued = Issued::new()?;
    let address = reserve_address();
    let _node = serve(ClientPort::new(&address, TOKEN)).await;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let host = format!("localhost:{}", listener.local_addr()?.port());

    let proxy = async {
        let (stream, _) = listener.accept().await?;
        let stream = issued.acceptor_with_tls_12()?.accept(stream).await?;
        assert_eq!(stream.get_ref().1.server_name(), Some("localhost"));

        let mut stream = BufReader::new(stream);
        let expected = format!("GET /a/b?c=d HTTP/1.1\r\nHost: {host}\r\n");
        assert!(stream.fill_buf().await?.starts_with(expected.as_bytes()));
        tokio::io::copy_bidirectional(&mut stream, &mut TcpStream::connect(&address).await?)
            .await?;
        Result::Ok(())
    };
    let client = async {
        let client = Client::connect([format!("wss://{host}/a/b?c=d")])
            .token(TOKEN)
            .tls(&issued.root)?
            .await?;
        client.call(sync()).await?;
        Ok(())
    };
    tokio::select! {
        ended = proxy => panic!("the proxy has ended: {ended:?}"),
        result = client => result,
    }
}

#[tokio::test]
async fn a_certificate_for_another_host_is_refused_and_the_error_has_no_query() -> Result {
    let issued = Issued::new()?;
    let address = reserve_address();
    let _node = serve(ClientPort::new(&address, TOKEN).certificate(issued.load()?)).await;

    let connect =
        Client::connect([format!("wss://{address}/a?hunter2")]).token(TOKEN).allow_unencrypted();
    let error =
        connect.tls(&issued.root)?.timeout(2 * SECOND).await.expect_err("it is for localhost");
    let text = error.to_string();
    assert!(text.contains("not valid for name") && !text.contains("hunter2"), "{text}");
    Ok(())
}

/// It runs itself as the client, since only a new process can safely get another environment.
#[tokio::test]
async fn without_an_authority_a_url_uses_those_of_the_system() -> Result {
    if let Ok(url) = env::var("URL_OF_TEST") {
        println!("{:?}", Client::connect([url]).token(TOKEN).await.map(|_| "connected"));
        return Ok(());
    }

    let issued = Issued::new()?;
    let address = reserve_address();
    let _node = serve(ClientPort::new(&address, TOKEN).certificate(issued.load()?)).await;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("authorities");

    for (authorities, expected) in [(&*issued.root, r#"Ok("connected")"#), ("", "NoAuthorities")] {
        std::fs::write(&file, authorities)?;
        let mut client = Command::new(env::current_exe()?);
        client.args(["a_url_uses_those_of_the_system", "--nocapture"]);
        client
            .env("URL_OF_TEST", url_of(&address))
            .env("SSL_CERT_FILE", &file)
            .env_remove("SSL_CERT_DIR");

        let output = tokio::task::spawn_blocking(move || client.output()).await??;
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{output:?}");
    }
    Ok(())
}

/// An address of IPv4 within IPv6 does not count as loopback, but no other machine can reach this one.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn both_sides_need_a_setting_beyond_loopback_also_for_learned_addresses() -> Result {
    let public = reserve_address().replace("127.0.0.1", "[::ffff:127.0.0.1]");
    let local = reserve_address();
    let port = || ClientPort::new(&public, TOKEN).advertise(&public);
    let refused = Node::builder(reserve_address()).in_memory().clients(port()).start().await;
    assert!(refused.is_err_and(|error| error.to_string().contains("allow_unencrypted")));

    let places = Places::new(3);
    let nodes = [
        places.builder(0).clients(ClientPort::new(&local, TOKEN)).start().await?,
        places.builder(1).clients(port().allow_unencrypted()).start().await?,
        places.builder(2).start().await?,
    ];
    for node in &nodes {
        within("it is ready", node.ready()).await?;
    }

    let url = format!("ws://{public}/hamok");
    Client::connect([&url]).token(TOKEN).allow_unencrypted().await?;
    let refused = Client::connect([&url]).token(TOKEN).timeout(SECOND).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("allow_unencrypted")));

    let connect = || Client::connect([format!("ws://{local}")]).token(TOKEN);
    let allowed = connect().allow_unencrypted().await?;
    let by_default = connect().await?;
    let with_tls = connect().allow_unencrypted().tls(Issued::new()?.root)?.await?;
    nodes[0].shutdown().await?;

    within("it moves", allowed.retry(sync())).await?;
    for client in [by_default, with_tls] {
        assert!(client.timeout(SECOND, client.retry(sync())).await.is_none());
    }
    Ok(())
}

async fn run_table(issued: Option<Issued>) -> Result {
    let address = reserve_address();
    let mut port = ClientPort::new(&address, TOKEN);
    if let Some(issued) = &issued {
        port = port.certificate(issued.load()?);
    }
    let _node = serve(port).await;

    // HAProxy ends its check of TCP with a reset.
    TcpStream::connect(&address).await?.set_zero_linger()?;
    exchange(TcpStream::connect(&address).await?, "").await?;

    let mut logged = 0;
    for row in
        include_str!("requests.txt").lines().filter(|row| !row.is_empty() && !row.starts_with('#'))
    {
        let columns: Vec<String> = row.split('|').map(expand).collect();
        let [request, status, end, reason] = &columns[..] else { panic!("{row}") };
        let response = match &issued {
            Some(issued) => exchange(issued.connect_with_tls_12(&address).await?, request).await?,
            None => exchange(TcpStream::connect(&address).await?, request).await?,
        };
        assert_eq!(response.split(' ').nth(1).unwrap_or_default(), status, "{row}");
        assert!(response.ends_with(end), "{row}: {response}");

        if !reason.is_empty() {
            wait_until(row, || failures().len() > logged).await;
            let line = &failures()[logged];
            assert!(line.contains(reason) && line.contains("from=127."), "{row}: {line}");
            assert!(!line.contains("hunter2"), "{line}");
            logged += 1;
        }
    }
    Ok(())
}

fn expand(column: &str) -> String {
    let mut text = column.trim().replace("UPGRADE", UPGRADE);
    if let [before, part, count, after] = text.split(['{', '*', '}']).collect::<Vec<_>>()[..] {
        text = format!("{before}{}{after}", part.repeat(count.parse().expect("it is a number")));
    }
    text.replace('~', "\r\n").replace("\\n", "\n").replace("\\x16", "\x16")
}

async fn serve(port: ClientPort) -> Node {
    // Without a global subscriber, the thread of another test may disable a line for all threads.
    Places::show_log();
    Log::of_this_thread();
    alone(|builder| builder.clients(port)).await
}

fn failures() -> Vec<String> {
    let log = Log::of_this_thread().text();
    log.lines().filter(|line| line.contains("a handshake has failed")).map(String::from).collect()
}

async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &str,
) -> Result<String> {
    stream.write_all(request.as_bytes()).await?;
    // The server may end the connection at once, and without the last message of TLS.
    drop(stream.shutdown().await);

    let mut response = Vec::new();
    drop(within("the server closes", stream.read_to_end(&mut response)).await);
    Ok(String::from_utf8_lossy(&response).into())
}

fn url_of(address: &str) -> String {
    address.replace("127.0.0.1", "wss://localhost")
}

/// A certificate for `localhost` as public authorities issue them: only for servers, and with an intermediate one.
struct Issued {
    root: String,
    chain: String,
    key: String,
}

impl Issued {
    fn new() -> Result<Self> {
        Self::with(&KeyPair::generate()?, 3000)
    }

    fn with(key: &KeyPair, last_year: i32) -> Result<Self> {
        let authority = |name: &str| {
            let mut fields = CertificateParams::default();
            fields.distinguished_name.push(DnType::CommonName, name);
            fields.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            fields
        };
        let root_key = KeyPair::generate()?;
        let root = authority("root").self_signed(&root_key)?;

        let issuer_key = KeyPair::generate()?;
        let intermediate = authority("issuer")
            .signed_by(&issuer_key, &Issuer::new(authority("root"), root_key))?;
        let issuer = Issuer::new(authority("issuer"), issuer_key);

        let mut fields = CertificateParams::new(["localhost".to_owned()])?;
        fields.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        fields.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let chain = fields.signed_by(key, &issuer)?.pem() + &intermediate.pem();
        Ok(Self { root: root.pem(), chain, key: key.serialize_pem() })
    }

    fn load(&self) -> Result<PortCertificate> {
        Ok(PortCertificate::from_pem(&self.chain, &self.key)?)
    }

    async fn connect_with_tls_12(&self, address: &str) -> Result<TlsStream<TcpStream>> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(self.root.as_bytes())?)?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS12])?
            .with_root_certificates(roots)
            .with_no_client_auth();

        let stream = TcpStream::connect(address).await?;
        Ok(TlsConnector::from(Arc::new(config)).connect("localhost".try_into()?, stream).await?)
    }

    fn acceptor_with_tls_12(&self) -> Result<TlsAcceptor> {
        let chain = CertificateDer::pem_slice_iter(self.chain.as_bytes()).flatten().collect();
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS12])?
            .with_no_client_auth()
            .with_single_cert(chain, PrivateKeyDer::from_pem_slice(self.key.as_bytes())?)?;
        Ok(Arc::new(config).into())
    }
}

#[expect(deprecated, reason = "the library uses `ring`, too")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
