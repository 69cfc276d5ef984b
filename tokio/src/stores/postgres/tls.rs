//! The options for TLS, with the meanings that they have in libpq.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use tokio_postgres::config::{SslMode, SslNegotiation};
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::{Config, NoTls, Socket};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::connection::Connection;
use super::error::Error;
use super::url::{Mode, TlsOptions, refusal};
use super::verifier::Verifier;
use crate::tls::{pem, provider};

/// The settings for connections with TLS.
pub(super) struct Tls {
    config: Config,
    mode: Mode,
    rustls: MakeRustlsConnect,
}

/// Records whether a server has agreed to TLS, which the errors of the client do not show.
struct Watched<T> {
    inner: T,
    has_begun: Arc<AtomicBool>,
}

impl Tls {
    pub(super) fn new(
        plain: &Config,
        mode: Mode,
        options: &TlsOptions,
    ) -> Result<Self, tokio_postgres::Error> {
        let mut config = plain.clone();
        config.ssl_mode(if mode == Mode::Prefer { SslMode::Prefer } else { SslMode::Require });
        // The client begins no handshake without a host.
        if plain.get_hosts().is_empty() {
            for address in plain.get_hostaddrs() {
                config.host(address.to_string());
            }
        }

        let rustls = client_config(mode, options).map_err(|advice| refusal(&advice))?;
        Ok(Self { config, mode, rustls: MakeRustlsConnect::new(rustls) })
    }

    /// Makes at most two attempts: one with TLS, and one with the settings `plain` if the mode permits it.
    pub(super) async fn open(&self, plain: &Config) -> Result<Connection, Error> {
        let has_begun = Arc::new(AtomicBool::new(false));
        let watched = Watched { inner: self.rustls.clone(), has_begun: Arc::clone(&has_begun) };
        let with_tls = Connection::open(&self.config, watched);
        let without_tls = Connection::open(plain, NoTls);

        match self.mode {
            Mode::Disable => without_tls.await,
            Mode::Allow => match without_tls.await {
                Err(first) if first.of_server().is_some() => {
                    with_tls.await.map_err(|second| both(second, first))
                }
                result => result,
            },
            Mode::Prefer => match with_tls.await {
                // The client refuses `sslnegotiation=direct` in this mode, before any handshake.
                Err(first) if has_begun.load(Ordering::Relaxed) || is_direct(plain) => {
                    without_tls.await.map_err(|second| both(first, second))
                }
                result => result,
            },
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => with_tls.await,
        }
    }
}

impl<T: MakeTlsConnect<Socket>> MakeTlsConnect<Socket> for Watched<T> {
    type Stream = T::Stream;
    type TlsConnect = Watched<T::TlsConnect>;
    type Error = T::Error;

    fn make_tls_connect(&mut self, host: &str) -> Result<Self::TlsConnect, T::Error> {
        Ok(Watched {
            inner: self.inner.make_tls_connect(host)?,
            has_begun: Arc::clone(&self.has_begun),
        })
    }
}

impl<T: TlsConnect<Socket>> TlsConnect<Socket> for Watched<T> {
    type Stream = T::Stream;
    type Error = T::Error;
    type Future = T::Future;

    fn connect(self, socket: Socket) -> T::Future {
        self.has_begun.store(true, Ordering::Relaxed);
        self.inner.connect(socket)
    }
}

fn is_direct(config: &Config) -> bool {
    config.get_ssl_negotiation() == SslNegotiation::Direct
}

fn both(with_tls: Error, without_tls: Error) -> Error {
    Error::BothAttempts { with_tls: with_tls.into(), without_tls: without_tls.into() }
}

fn client_config(mode: Mode, options: &TlsOptions) -> Result<ClientConfig, String> {
    let verifier = Verifier::new(authorities(mode, options)?, mode);
    let builder = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));

    let mut config = if options.sslcert.is_empty() && options.sslkey.is_empty() {
        builder.with_no_client_auth()
    } else {
        let chain = read("sslcert", &options.sslcert, pem::certificates)?;
        let key = read("sslkey", &options.sslkey, pem::key)?;
        let config = builder.with_client_auth_cert(chain, key);
        config.map_err(|error| format!("cannot use `sslcert` with `sslkey`: {error}"))?
    };
    // A server requires this for `sslnegotiation=direct`.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(config)
}

/// Returns `None` if any certificate is accepted.
fn authorities(
    mode: Mode,
    options: &TlsOptions,
) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
    if options.trusts_system() {
        let found = rustls_native_certs::load_native_certs().certs;
        return if found.is_empty() { Err(NONE_IN_SYSTEM.into()) } else { Ok(Some(found)) };
    }

    let file = match &*options.sslrootcert {
        // A damaged file must not stop a program that has not asked for TLS.
        "" if mode < Mode::Require => None,
        "" => default_file().filter(|file| file.exists()),
        named => Some(named.into()),
    };
    match file {
        Some(file) => read("sslrootcert", file, pem::certificates).map(Some),
        None if mode >= Mode::VerifyCa => Err(NO_AUTHORITY.into()),
        None => Ok(None),
    }
}

fn default_file() -> Option<PathBuf> {
    if cfg!(windows) {
        Some(Path::new(&std::env::var_os("APPDATA")?).join("postgresql/root.crt"))
    } else {
        Some(std::env::home_dir()?.join(".postgresql/root.crt"))
    }
}

/// The error omits the path. After a mistyped separator, the path may contain the password.
fn read<T>(
    option: &str,
    file: impl AsRef<Path>,
    parse: fn(&[u8]) -> Result<T, String>,
) -> Result<T, String> {
    let text = std::fs::read(file).map_err(|error| error.to_string());
    let parsed = text.and_then(|text| parse(&text));
    parsed.map_err(|reason| format!("cannot use the file of `{option}`: {reason}"))
}

const NO_AUTHORITY: &str = "this `sslmode` needs an authority; set `sslrootcert` to the file of your \
    provider, or to `system` with `sslmode=verify-full`";
const NONE_IN_SYSTEM: &str =
    "the system has no certificates; install `ca-certificates`, or set `sslrootcert` to a file";
