//! The options for TLS, with the meanings that they have in libpq.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_postgres::Config;
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::connection::{Connection, TIMEOUT};
use super::error::Error;
use super::refusal::PostgresUrlError;
use super::security::{Mode, SYSTEM, Security};
use super::verifier::Verifier;
use super::warnings::Warnings;
use crate::tls::certificate::public_key;
use crate::tls::{pem, provider};

/// The settings for connections with TLS.
pub(super) struct Tls {
    pub(super) mode: Mode,
    files: Files,
    /// From the last time that the files could be used.
    latest: Mutex<MakeRustlsConnect>,
    warnings: Warnings,
}

#[derive(Clone)]
struct Files {
    authorities: Authorities,
    identity: Option<Identity>,
}

#[derive(Clone)]
struct Identity {
    sslcert: PathBuf,
    sslkey: PathBuf,
}

/// It is chosen once, so that the loss of the default file does not end the checks.
#[derive(Clone)]
enum Authorities {
    Any,
    OfSystem,
    InFile(PathBuf),
}

/// Makes the attempts of one connection.
pub(super) struct Handshake {
    ssl_mode: SslMode,
    rustls: MakeRustlsConnect,
}

impl Tls {
    pub(super) fn new(security: Security) -> Result<Self, PostgresUrlError> {
        let mode = security.mode;
        let files =
            Files { authorities: Authorities::of(&security)?, identity: Identity::of(security)? };
        let latest = files.load(mode).map_err(PostgresUrlError::new)?;
        Ok(Self { mode, files, latest: Mutex::new(latest), warnings: Warnings::default() })
    }

    /// Reads the files again. During a renewal, a key may not match its certificate yet, so the former contents
    /// remain until the files can be used.
    pub(super) async fn prepare(&self) -> Handshake {
        let (files, mode) = (self.files.clone(), self.mode);
        let loaded = match timeout(TIMEOUT, spawn_blocking(move || files.load(mode))).await {
            Ok(Ok(loaded)) => loaded,
            Ok(Err(_)) | Err(_) => Err(format!("cannot read the files within {TIMEOUT:?}")),
        };

        let latest = || self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        match loaded {
            Ok(loaded) => *latest() = loaded,
            Err(reason) => self.warnings.log(&format!(
                "the connections to PostgreSQL use the former certificates: {reason}"
            )),
        }
        Handshake {
            ssl_mode: if mode == Mode::Prefer { SslMode::Prefer } else { SslMode::Require },
            rustls: latest().clone(),
        }
    }
}

impl Files {
    fn load(&self, mode: Mode) -> Result<MakeRustlsConnect, String> {
        let verifier = Verifier::new(self.authorities.load()?, mode);
        let builder = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));

        let mut config = match &self.identity {
            Some(identity) => builder
                .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.load()?))),
            None => builder.with_no_client_auth(),
        };
        // A server requires this for `sslnegotiation=direct`.
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(MakeRustlsConnect::new(config))
    }
}

impl Identity {
    fn of(security: Security) -> Result<Option<Self>, PostgresUrlError> {
        let sslcert = file_or_default(security.sslcert.as_deref(), "postgresql.crt", security.mode);
        let Some(sslcert) = sslcert else { return Ok(None) };
        let sslkey = security.sslkey.map(PathBuf::from).or_else(|| default_file("postgresql.key"));
        let sslkey = sslkey.ok_or_else(|| PostgresUrlError::new("`sslcert` needs `sslkey`"))?;
        Ok(Some(Self { sslcert, sslkey }))
    }

    fn load(&self) -> Result<CertifiedKey, String> {
        let chain = read("sslcert", &self.sslcert, pem::certificates)?;
        let key = read("sslkey", &self.sslkey, |text| {
            let key = provider().key_provider.load_private_key(pem::key(text)?);
            key.map_err(|_| pem::UNUSABLE_KEY.into())
        })?;

        // rustls would compare the keys, too, but it cannot read a certificate of version 1.
        if key.public_key().is_some_and(|own| Some(own.as_ref()) != public_key(&chain[0])) {
            return Err("`sslkey` is not the key of the first certificate in `sslcert`".into());
        }
        Ok(CertifiedKey::new(chain, key))
    }
}

impl Authorities {
    fn of(security: &Security) -> Result<Self, PostgresUrlError> {
        let named = security.sslrootcert.as_deref();
        if named == Some(SYSTEM) {
            return Ok(Self::OfSystem);
        }

        match file_or_default(named, "root.crt", security.mode) {
            Some(_) if default_file("root.crl").is_some() => {
                Err(PostgresUrlError::new(REVOCATIONS))
            }
            Some(file) => Ok(Self::InFile(file)),
            None if security.mode < Mode::VerifyCa => Ok(Self::Any),
            None if security.is_default => Ok(Self::OfSystem),
            None => Err(PostgresUrlError::new(NO_AUTHORITY)),
        }
    }

    /// Returns `None` if any certificate is accepted.
    fn load(&self) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
        match self {
            Self::Any => Ok(None),
            Self::OfSystem => {
                let found = rustls_native_certs::load_native_certs().certs;
                if found.is_empty() { Err(NONE_IN_SYSTEM.into()) } else { Ok(Some(found)) }
            }
            Self::InFile(file) => read("sslrootcert", file, pem::certificates).map(Some),
        }
    }
}

impl Handshake {
    pub(super) async fn open(&self, plain: &Config) -> Result<Connection, Error> {
        let mut config = plain.clone();
        config.ssl_mode(self.ssl_mode);
        Connection::open(&config, self.rustls.clone()).await
    }
}

fn file_or_default(named: Option<&str>, default: &str, mode: Mode) -> Option<PathBuf> {
    // A damaged file must not stop a program that has not asked for TLS.
    named.map(PathBuf::from).or_else(|| default_file(default).filter(|_| mode >= Mode::Require))
}

/// Returns a file in the folder of libpq, if it exists.
fn default_file(name: &str) -> Option<PathBuf> {
    let folder = if cfg!(windows) {
        Path::new(&std::env::var_os("APPDATA")?).join("postgresql")
    } else {
        std::env::home_dir()?.join(".postgresql")
    };
    Some(folder.join(name)).filter(|file| file.exists())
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
const REVOCATIONS: &str = "libpq would check the revocation list `root.crl` in your folder `.postgresql`, which the \
    store does not support; remove that file";
