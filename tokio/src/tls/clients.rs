//! Encrypted connections of clients. Only the server has a certificate.
//!
//! Unlike members, both sides accept TLS 1.2, since many proxies offer no later version.

use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};

use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::{
    OTHER_AUTHORITY, Role, Tls, TlsError, Validity, authorities_in, certificates_in, certify,
    explain, host, pem, provider, refusal, validities,
};
use crate::sockets::Duplex;

/// A certificate that only the port for clients uses. Pass it to
/// [`ClientPort::certificate`](crate::ClientPort::certificate).
///
/// Any authority may have signed it, such as a public one. The status of the node reports it before it expires.
#[derive(Clone)]
pub struct PortCertificate(Arc<Mutex<Chain>>);

#[derive(Clone)]
struct Chain {
    with_key: Arc<SingleCertAndKey>,
    validities: Arc<[Validity]>,
}

/// The source of the certificate of a port. The program can replace the contents of both.
#[derive(Clone)]
pub(crate) enum PortTls {
    OfNode(Tls),
    Own(PortCertificate),
}

impl PortCertificate {
    /// Loads a certificate from PEM texts, by the rules of [`Tls::from_pem`].
    ///
    /// - `certificates` contains the certificate for the host to which clients connect, followed by intermediate ones.
    /// - `key` contains its private key, without a password.
    ///
    /// # Errors
    /// See [`TlsError`].
    pub fn from_pem(
        certificates: impl AsRef<[u8]>,
        key: impl AsRef<[u8]>,
    ) -> Result<Self, TlsError> {
        let chain = certificates_in(certificates.as_ref(), "certificate of the port")?;
        let key = pem::key(key.as_ref()).map_err(refusal("private key"))?;

        let validities = validities(&chain[..1], Role::Own)
            .chain(validities(&chain[1..], Role::Intermediate))
            .collect();
        let with_key = Arc::new(certify(chain, key, &provider())?.into());
        Ok(Self(Arc::new(Mutex::new(Chain { with_key, validities }))))
    }

    /// Uses another certificate for all new connections. Existing connections continue.
    ///
    /// This changes all clones, so keep one when you pass the certificate to the port.
    pub fn replace(&self, new: &Self) {
        let new = new.chain();
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = new;
    }

    fn chain(&self) -> Chain {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl PortTls {
    /// Accepts a client with the current certificate.
    pub(crate) async fn accept<S: Duplex>(&self, stream: S) -> io::Result<server::TlsStream<S>> {
        let certificate = match self {
            Self::OfNode(tls) => Arc::clone(&tls.endpoints().acceptor.config().cert_resolver),
            Self::Own(certificate) => certificate.chain().with_key,
        };
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_no_client_auth()
            .with_cert_resolver(certificate);

        // A client mostly reconnects to another server, which could not resume its session.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        TlsAcceptor::from(Arc::new(config)).accept(stream).await
    }

    pub(crate) fn validities(&self) -> Arc<[Validity]> {
        match self {
            Self::OfNode(tls) => tls.validities(),
            Self::Own(certificate) => certificate.chain().validities,
        }
    }
}

/// Does not show the private key.
impl fmt::Debug for PortCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PortCertificate").finish_non_exhaustive()
    }
}

pub(crate) fn connector(authority: &[u8]) -> Result<TlsConnector, TlsError> {
    let (_, roots) = authorities_in(authority, "certificate of the authority")?;
    connector_for(roots).map_err(TlsError::Certificate)
}

/// Returns a connector that trusts the authorities of the system, if it has any.
pub(crate) fn system_connector() -> Option<TlsConnector> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() { None } else { connector_for(roots).ok() }
}

fn connector_for(roots: RootCertStore) -> Result<TlsConnector, rustls::Error> {
    let config = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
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
    let failed = |error| io::Error::other(explain(&error).replace(OTHER_AUTHORITY, UNTRUSTED));
    connector.connect(name, stream).await.map_err(failed)
}

/// The advice for members does not apply to a client.
const UNTRUSTED: &str = "is not signed by a trusted authority; give the client that authority, and \
    append intermediate certificates to that of the server";
