//! Encrypted connections between nodes that authenticate each other.
//!
//! `pem.rs` reads the files, and `certificate.rs` reads the names and dates of a certificate. `clients.rs` encrypts
//! the connections of clients, and `key.rs` those of a lobby with a key.

pub(crate) mod certificate;
#[cfg(feature = "clients")]
pub(crate) mod clients;
pub(crate) mod key;
pub(crate) mod pem;

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::Error as PemError;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::TLS13;
use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore, ServerConfig};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::certificate::Fields;
pub(crate) use self::certificate::{Role, Validity};

/// The certificates of a node. Pass them to [`Builder::tls`](crate::Builder::tls).
///
/// Each node proves with its certificate that it belongs to the cluster, and that it is at the
/// address to which the other node connects. **Everyone with a certificate of the authority can
/// read and change all data**, so use an authority for this cluster only.
///
/// Renew certificates with [`replace`](Tls::replace) before they expire. The example `tls` shows how
/// to create them.
///
/// The algorithms are those of the `ring` crate, which are not post-quantum. To use others, install
/// a [`CryptoProvider`] before [`from_pem`](Tls::from_pem).
#[derive(Clone)]
pub struct Tls(Arc<Mutex<Endpoints>>);

/// Both sides of new connections.
#[derive(Clone)]
struct Endpoints {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
    /// The authority of the members.
    roots: Arc<RootCertStore>,
    /// Distinguish members from operators, in this order. Empty if only members are accepted.
    verifiers: Vec<(Access, Arc<dyn ClientCertVerifier>)>,
    validities: Arc<[Validity]>,
}

/// Returns the validities of the certificates that a port presents now.
pub(crate) type CurrentValidities = Box<dyn Fn() -> Arc<[Validity]> + Send>;

/// What is known about the other side of an accepted connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// It has the certificate of a member, and may only act as a node.
    Member,
    /// It has the certificate of an operator, and may only administer.
    Operator,
    /// Without TLS, from this machine. It may do both.
    Loopback,
    /// Without TLS, from another address. It may only act as a node.
    Unencrypted,
}

impl Access {
    pub(crate) fn without_tls(from: IpAddr) -> Self {
        if from.to_canonical().is_loopback() { Self::Loopback } else { Self::Unencrypted }
    }
}

/// Why certificates cannot be used. Its text names the cause and the remedy, and contains no key.
#[non_exhaustive]
pub enum TlsError {
    /// A PEM text does not contain what it should.
    Pem {
        /// The text: `"certificate of the authority"`, `"certificate of the node"`, `"private key"`,
        /// `"certificate of the port"` or `"authority of the operators"`.
        expected: &'static str,
        /// The reason. It contains no part of the text.
        error: PemError,
    },
    /// The authority's certificates cannot verify others.
    Authority(VerifierBuilderError),
    /// The certificates or the key are not valid, or do not belong together.
    Certificate(rustls::Error),
    /// The authority of the operators is that of the nodes.
    SameAuthority,
}

impl Tls {
    /// Loads certificates from PEM texts.
    ///
    /// - `authority` contains the certificate of the authority that signs those of all nodes.
    /// - `certificates` contains the certificate of this node, followed by intermediate ones. It
    ///   must be valid for the host in the node's address. If it lists extended key usages, it needs
    ///   both `serverAuth` and `clientAuth`.
    /// - `key` contains the private key of this node, without a password.
    ///
    /// Every certificate in `authority` is trusted, also an intermediate one. Its issuer is not. A text is used
    /// whole or refused. It may contain comments, and both a key and its certificates. Its encoding is UTF-8, or
    /// UTF-16 with a byte order mark and only ASCII.
    ///
    /// # Errors
    /// See [`TlsError`].
    pub fn from_pem(
        authority: impl AsRef<[u8]>,
        certificates: impl AsRef<[u8]>,
        key: impl AsRef<[u8]>,
    ) -> Result<Self, TlsError> {
        let (authorities, roots) =
            authorities_in(authority.as_ref(), "certificate of the authority")?;
        let roots = Arc::new(roots);
        let chain = certificates_in(certificates.as_ref(), OWN)?;
        let key = pem::key(key.as_ref()).map_err(refusal("private key"))?;
        let validities = validities(&chain[..1], Role::Own)
            .chain(validities(&chain[1..], Role::Intermediate))
            .chain(validities(&authorities, Role::Authority))
            .collect();

        let provider = provider();
        let own = Arc::new(SingleCertAndKey::from(certify(chain, key, &provider)?));
        let servers =
            WebPkiServerVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])
            .map_err(TlsError::Certificate)?
            .with_webpki_verifier(servers.build().map_err(TlsError::Authority)?)
            .with_client_cert_resolver(own.clone());
        let server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .map_err(TlsError::Certificate)?
            .with_client_cert_verifier(clients.build().map_err(TlsError::Authority)?)
            .with_cert_resolver(own);
        let (connector, acceptor) = (Arc::new(client).into(), Arc::new(server).into());
        Ok(Self(Arc::new(Mutex::new(Endpoints {
            connector,
            acceptor,
            roots,
            verifiers: Vec::new(),
            validities,
        }))))
    }

    /// Returns certificates with which a node also accepts [operators](crate::admin::Client), if this
    /// authority has signed theirs. Call it on renewed certificates, too.
    ///
    /// Operators can read all data and change the members, but cannot act as a node. They need a separate
    /// authority: everything that leads to the authority of the nodes counts as a member.
    ///
    /// # Errors
    /// See [`TlsError`].
    pub fn with_operators(self, authority: impl AsRef<[u8]>) -> Result<Self, TlsError> {
        let mut endpoints = self.endpoints();
        let members = (*endpoints.roots).clone();
        let (authorities, operators) =
            authorities_in(authority.as_ref(), "authority of the operators")?;
        let kept = endpoints.validities.iter().filter(|it| it.role != Role::Operators).cloned();
        endpoints.validities = kept.chain(validities(&authorities, Role::Operators)).collect();
        if operators.roots.iter().any(|root| members.roots.contains(root)) {
            return Err(TlsError::SameAuthority);
        }
        let before = Arc::clone(endpoints.acceptor.config());
        let provider = || Arc::clone(before.crypto_provider());
        let verifier = |roots: RootCertStore| {
            let builder = WebPkiClientVerifier::builder_with_provider(roots.into(), provider());
            builder.build().map_err(TlsError::Authority)
        };
        let both = members.roots.iter().chain(&operators.roots).cloned().collect();
        let server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(TlsError::Certificate)?
            .with_client_cert_verifier(verifier(both)?)
            .with_cert_resolver(Arc::clone(&before.cert_resolver));
        endpoints.acceptor = Arc::new(server).into();
        endpoints.verifiers =
            vec![(Access::Member, verifier(members)?), (Access::Operator, verifier(operators)?)];
        Ok(Self(Arc::new(Mutex::new(endpoints))))
    }

    /// Uses other certificates for all new connections. Existing connections continue.
    ///
    /// This changes all clones, so keep one when you pass the certificates to the builder.
    pub fn replace(&self, new: &Self) {
        let new = new.endpoints();
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = new;
    }

    /// Returns the validity of each certificate that new connections use, the node's own first.
    pub(crate) fn validities(&self) -> Arc<[Validity]> {
        self.endpoints().validities
    }

    fn endpoints(&self) -> Endpoints {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Encrypts a connection to the node at `address`.
    pub(crate) async fn connect(
        &self,
        address: &str,
        stream: TcpStream,
    ) -> io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
        let name = ServerName::try_from(host(address).to_owned()).map_err(io::Error::other)?;
        or_close(self.endpoints().connector.connect(name, stream).into_fallible().await).await
    }

    /// Encrypts a connection from another node or an operator.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
    ) -> io::Result<(tokio_rustls::server::TlsStream<TcpStream>, Access)> {
        let Endpoints { acceptor, verifiers, .. } = self.endpoints();
        let stream = or_close(acceptor.accept(stream).into_fallible().await).await?;
        if verifiers.is_empty() {
            return Ok((stream, Access::Member));
        }
        let chain = stream.get_ref().1.peer_certificates().and_then(<[_]>::split_first);
        let now = UnixTime::now();
        let found = verifiers.iter().find(|(_, verifier)| {
            chain.is_some_and(|(own, rest)| verifier.verify_client_cert(own, rest, now).is_ok())
        });
        // A resumed session outlasts its certificate.
        let expired = || io::Error::other(rustls::Error::from(CertificateError::Expired));
        Ok((stream, found.ok_or_else(expired)?.0))
    }
}

/// After a failed handshake, lets the other side read the reason. Closing a connection with unread
/// bytes would reset it.
async fn or_close<T>(result: Result<T, (io::Error, TcpStream)>) -> io::Result<T> {
    let (error, mut stream) = match result {
        Ok(encrypted) => return Ok(encrypted),
        Err(failed) => failed,
    };
    let close = async {
        stream.shutdown().await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    // The first error is the reason.
    let _ = timeout(CLOSE_TIMEOUT, close).await;
    Err(error)
}

/// Returns why a TLS handshake has failed, and what to do. Repeated attempts give the same text.
pub(crate) fn explain(error: &io::Error) -> String {
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(reason)) => match fault_of(reason) {
            Some(fault) => format!("its certificate {fault}"),
            None => format!("its certificate is not valid: {reason}"),
        },
        Some(rustls::Error::AlertReceived(alert)) => {
            match ALERTS.iter().find(|(known, _)| known == alert) {
                Some((_, fault)) => format!("it reports that the certificate of this node {fault}"),
                None => format!("{error}; the log of the other node has the reason"),
            }
        }
        Some(rustls::Error::InvalidMessage(_)) => format!("{error}; {NO_TLS}"),
        None if error.kind() == io::ErrorKind::UnexpectedEof => format!("{error}; {NO_TLS}"),
        Some(_) | None => error.to_string(),
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "rustls explains the other reasons")]
fn fault_of(reason: &CertificateError) -> Option<&'static str> {
    use CertificateError as Reason;
    Some(match reason {
        Reason::Expired | Reason::ExpiredContext { .. } => "has expired; renew it",
        Reason::NotValidYet | Reason::NotValidYetContext { .. } => {
            "is not valid yet; check the clocks"
        }
        Reason::InvalidPurpose | Reason::InvalidPurposeContext { .. } => WRONG_PURPOSE,
        Reason::UnknownIssuer | Reason::BadSignature => OTHER_AUTHORITY,
        Reason::NotValidForNameContext { presented, .. } if presented.is_empty() => {
            "is not valid for any name; issue it with the extension `subjectAltName`"
        }
        // rustls does not export the type of these reasons.
        Reason::Other(other) => match other.to_string().as_str() {
            "UnsupportedCertVersion" => NO_EXTENSIONS,
            "CaUsedAsEndEntity" => {
                "is that of an authority; issue it with `basicConstraints=CA:false`"
            }
            "EndEntityUsedAsCa" => {
                "has an issuer that is not an authority; issue that one with `basicConstraints=CA:true`"
            }
            _ => return None,
        },
        _ => return None,
    })
}

const OWN: &str = "certificate of the node";
const NO_EXTENSIONS: &str = "has no extensions (X.509 version 1); sign it again with `subjectAltName` and \
    `basicConstraints`, for example with `openssl x509 -req -extfile FILE`";
const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
const NO_TLS: &str = "check that it uses TLS, too";
const WRONG_PURPOSE: &str = "does not allow both server and client authentication; issue it with \
    the extended key usages `serverAuth` and `clientAuth`";
const OTHER_AUTHORITY: &str = "is not signed by a trusted authority; use the same one on all nodes, \
    and append intermediate certificates to that of the node";
/// What the alerts of the other side mean for the certificate of this node.
const ALERTS: [(AlertDescription, &str); 5] = [
    (
        AlertDescription::CertificateExpired,
        "has expired or is not valid yet; renew it, or check the clocks",
    ),
    (AlertDescription::UnsupportedCertificate, WRONG_PURPOSE),
    (AlertDescription::UnknownCA, OTHER_AUTHORITY),
    (AlertDescription::DecryptError, OTHER_AUTHORITY),
    (
        AlertDescription::BadCertificate,
        "is not valid for the name or IP address that it has dialed",
    ),
];

/// Returns the host of an address. An IPv6 address is in brackets.
fn host(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_start_matches('[').trim_end_matches(']')
}

/// Returns the algorithms that the program has installed, or those of `ring`.
#[expect(deprecated, reason = "`ring` needs no further build tools, but is not post-quantum")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    let installed = CryptoProvider::get_default();
    installed.cloned().unwrap_or_else(|| Arc::new(rustls::crypto::ring::default_provider()))
}

fn validities(certificates: &[CertificateDer<'_>], role: Role) -> impl Iterator<Item = Validity> {
    certificates.iter().filter_map(move |certificate| Some(Fields::of(certificate)?.validity(role)))
}

fn authorities_in(
    text: &[u8],
    expected: &'static str,
) -> Result<(Vec<CertificateDer<'static>>, RootCertStore), TlsError> {
    let (certificates, mut roots) = (certificates_in(text, expected)?, RootCertStore::empty());
    for (certificate, number) in certificates.iter().zip(1..) {
        let reason =
            |error| format!("certificate {number} is malformed ({error}); copy or issue it again");
        roots.add(certificate.clone()).map_err(reason).map_err(refusal(expected))?;
    }
    Ok((certificates, roots))
}

fn certificates_in(
    text: &[u8],
    expected: &'static str,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    pem::certificates(text).map_err(refusal(expected))
}

fn refusal(expected: &'static str) -> impl Fn(String) -> TlsError {
    move |reason| {
        let error = PemError::Io(io::Error::new(io::ErrorKind::InvalidData, reason));
        TlsError::Pem { expected, error }
    }
}

/// Checks that a key belongs to the first certificate of a chain.
fn certify(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, TlsError> {
    let unusable = |reason: String| TlsError::Certificate(rustls::Error::General(reason));
    let signer = provider.key_provider.load_private_key(key.clone_key());
    let signer = signer.map_err(|_| refusal("private key")(pem::UNUSABLE_KEY.to_owned()))?;
    let is_own = |certificate: &CertificateDer<'static>| {
        CertifiedKey::new(vec![certificate.clone()], Arc::clone(&signer)).keys_match().is_ok()
    };
    if let Some(position @ 1..) = chain.iter().position(is_own) {
        return Err(unusable(format!(
            "the chain is in the wrong order, since the key belongs to certificate {}; put that one \
             first, followed by its issuers",
            position + 1
        )));
    }
    if Fields::of(&chain[0]).is_some_and(|fields| !fields.has_version) {
        return Err(unusable(format!("the certificate {NO_EXTENSIONS}")));
    }
    CertifiedKey::from_der(chain, key, provider).map_err(TlsError::Certificate)
}

/// Does not show the private key.
impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").finish_non_exhaustive()
    }
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pem { expected, error: PemError::Io(reason) } => {
                write!(f, "no valid {expected}: {reason}")
            }
            Self::Pem { expected, error } => write!(f, "no valid {expected}: {error}"),
            Self::SameAuthority => f.write_str("operators need another authority than the nodes"),
            Self::Authority(error) => write!(f, "unusable authority: {error}"),
            Self::Certificate(rustls::Error::General(reason)) => f.write_str(reason),
            Self::Certificate(rustls::Error::InconsistentKeys(_)) => f.write_str(
                "the key does not belong to the certificate; use the key for which it was issued, and \
                 replace both files when you renew them",
            ),
            Self::Certificate(error) => write!(f, "unusable certificate or key: {error}"),
        }
    }
}

/// Shows the remedy, too, since `main` prints an error in this form.
impl fmt::Debug for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TlsError").field(&format_args!("{self}")).finish()
    }
}

impl std::error::Error for TlsError {}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn certificates_are_checked_for_the_host_of_an_address() {
        assert_eq!(host("lobby-1.example.com:7401"), "lobby-1.example.com");
        assert_eq!(host("10.0.0.1:7401"), "10.0.0.1");
        assert_eq!(host("[::1]:7401"), "::1");
    }

    /// Years up to 2049 have two digits in a certificate, and later ones have four.
    #[test]
    fn validities_are_those_of_the_certificates_in_use() {
        let issue = |name: &str, year| {
            let (key, mut fields) = (KeyPair::generate().unwrap(), CertificateParams::default());
            fields.distinguished_name.push(DnType::CommonName, name);
            fields.not_before = date_time_ymd(2001, 1, 1);
            fields.not_after = date_time_ymd(year, 1, 1);
            (fields.self_signed(&key).unwrap().pem(), key.serialize_pem())
        };
        let [(own, key), (authority, _), (operators, _)] =
            [issue("own", 2030), issue("äuthority", 2050), issue("operators", 2031)];
        let tls = Tls::from_pem(&own, &own, &key).unwrap();
        let new = Tls::from_pem(&authority, own + &authority, key).unwrap();
        tls.replace(&new.with_operators(operators).unwrap());
        let at = |seconds| std::time::UNIX_EPOCH + Duration::from_secs(seconds);
        let expected = [
            (Role::Own, "CN=own", 1_893_456_000),
            (Role::Intermediate, "CN=äuthority", 2_524_608_000),
            (Role::Authority, "CN=äuthority", 2_524_608_000),
            (Role::Operators, "CN=operators", 1_924_992_000),
        ]
        .map(|(role, subject, end)| Validity {
            role,
            subject: subject.to_owned(),
            start: at(978_307_200),
            end: at(end),
        });
        assert_eq!(*tls.validities(), expected);
    }
}
