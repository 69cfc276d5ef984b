//! Encrypted connections of clients. Only the server has a certificate.

use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ServerConfig};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::{Tls, TlsError, authorities_in, explain, host, provider};
use crate::sockets::Duplex;

/// Accepts a client with the current certificate of `tls`.
pub(crate) async fn accept<S: Duplex>(tls: &Tls, stream: S) -> io::Result<server::TlsStream<S>> {
    let of_members = Arc::clone(tls.endpoints().acceptor.config());
    let mut config = ServerConfig::builder_with_provider(Arc::clone(of_members.crypto_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_no_client_auth()
        .with_cert_resolver(Arc::clone(&of_members.cert_resolver));
    // A client mostly reconnects to another server, which could not resume its session.
    (config.session_storage, config.send_tls13_tickets) = (Arc::new(NoServerSessionStorage {}), 0);
    TlsAcceptor::from(Arc::new(config)).accept(stream).await
}

pub(crate) fn connector(authority: &[u8]) -> Result<TlsConnector, TlsError> {
    let (_, roots) = authorities_in(authority, "certificate of the authority")?;
    let config = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(TlsError::Certificate)?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config).into())
}

pub(crate) async fn connect(
    connector: &TlsConnector,
    address: &str,
    stream: TcpStream,
) -> io::Result<client::TlsStream<TcpStream>> {
    let name = ServerName::try_from(host(address).to_owned()).map_err(io::Error::other)?;
    connector.connect(name, stream).await.map_err(|error| io::Error::other(explain(&error)))
}
