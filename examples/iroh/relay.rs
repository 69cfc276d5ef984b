//! A relay for the game. It reports to each player its public address, and carries the encrypted packets of players
//! who cannot connect directly. It admits everyone and has no limits; the program `iroh-relay` has such settings.
//!
//! ```text
//! openssl req -x509 -newkey ed25519 -nodes -days 3650 -subj /CN=relay -keyout key.pem -out certificate.pem \
//!     -addext subjectAltName=IP:203.0.113.7 -addext basicConstraints=CA:FALSE
//! cargo run --features relay --bin relay -- 0.0.0.0:8443 certificate.pem key.pem
//! ```
//!
//! The certificate has the public address. The relay listens at all local addresses, since a machine in a cloud only has a private one.
//! Its URL is then `https://203.0.113.7:8443`. Players must reach that TCP port, and UDP port 7842.

use std::env;
use std::error::Error;
use std::net::{Ipv4Addr, SocketAddr};

use iroh_relay::defaults::DEFAULT_RELAY_QUIC_PORT;
use iroh_relay::server::{CertConfig, QuicConfig, RelayConfig, Server, ServerConfig, TlsConfig};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [address, certificates, key] = arguments.as_slice() else {
        return Err("expected ADDRESS CERTIFICATE KEY".into());
    };
    let address: SocketAddr = address.parse()?;

    let chain = CertificateDer::pem_file_iter(certificates)?.collect::<Result<_, _>>()?;
    let server_config = rustls::ServerConfig::builder_with_provider(iroh::tls::default_provider())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_file(key)?)?;

    // Plain HTTP only serves the check for captive portals, which the game does not make.
    let mut relay = RelayConfig::new((Ipv4Addr::LOCALHOST, 0));
    relay.tls = Some(TlsConfig::new(address, CertConfig::Manual { server_config }));
    let mut config = ServerConfig::default();
    config.relay = Some(relay);
    config.quic = Some(QuicConfig::new((address.ip(), DEFAULT_RELAY_QUIC_PORT)));

    let mut server = Server::spawn(config).await?;
    println!("listening at {address}");
    Ok(server.join().await??)
}
