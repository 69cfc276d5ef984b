//! Decides which errors reject an operation, and describes the others without secrets.

use std::collections::BTreeSet;
use std::error::Error as _;
use std::io;
use std::time::Duration;

use hamok::stores::StoreError;
use rustls::CertificateError;
use tokio_postgres::Config;
use tokio_postgres::error::{DbError, SqlState};

/// Why a statement has no result.
pub(super) enum Error {
    /// The statement takes longer than this, or the connection is lost.
    TimedOut(Duration),
    ConnectTimedOut(Duration),
    /// Other calls have used all connections for this long.
    Busy(Duration),
    Failed(tokio_postgres::Error),
    NoTables(Box<Self>),
    NoPassword(String),
    Lookup(io::Error),
    /// The server is not what `target_session_attrs` asks for.
    Unwanted(&'static str),
    /// All attempts to connect have failed.
    NoConnection(Vec<Failure>),
}

/// An attempt to connect that has failed.
pub(super) struct Failure {
    /// Names the host.
    pub(super) label: String,
    pub(super) error: Error,
}

/// The codes of a refused operation: invalid data (22), a constraint (23, 44), a limit (54), or a trigger (all others).
/// A full disk (53100) counts, too, since the deletions that help wait behind this operation.
const OF_OPERATION: &[&str] =
    &["09", "22", "23", "27", "2F", "38", "39", "44", "53100", "54", "P0"];
/// The codes of a state that passes: a lost connection (08), a read-only server (25), a deadlock (40), a lack of
/// resources (53), a lock (55), a shutdown (57), or a fault of the server (58, XX).
const OF_STATE: &[&str] = &["08", "25", "40", "53", "55", "57", "58", "XX"];

impl Error {
    /// Returns the reason for the caller, if the database refuses an operation permanently.
    pub(super) fn rejection(&self) -> Option<StoreError> {
        let error = self.of_server()?;
        // A policy for rows has the same code as a missing `GRANT`, which concerns all operations.
        let is_of_policy = error.routine() == Some("ExecWithCheckOptions");
        let is_of_trigger = is_raised(error) && !has_code(error, OF_STATE);
        let is_final = has_code(error, OF_OPERATION) || is_of_policy || is_of_trigger;
        is_final.then(|| StoreError::new(&error.to_string()))
    }

    pub(super) fn of_server(&self) -> Option<&DbError> {
        let Self::Failed(error) = self else { return None };
        error.as_db_error()
    }

    /// Returns a text for operators. It contains no password, and no key or value of a map.
    pub(super) fn describe(&self, config: &Config) -> String {
        match self {
            Self::TimedOut(limit) => format!("no result within {limit:?}"),
            Self::ConnectTimedOut(limit) => format!("no connection within {limit:?}"),
            Self::Busy(limit) => format!(
                "all connections were in use for {limit:?}; see `PostgresStore::max_connections`"
            ),
            Self::Failed(error) => match error.as_db_error() {
                Some(error) => {
                    let code = error.code().code();
                    format!("{} (SQLSTATE {code}){}", message(error, config), remedy(error))
                }
                None => describe_client_error(error),
            },
            Self::NoTables(cause) => format!(
                "cannot create the tables `hamok_entries` and `hamok_rows`: {}; grant `CREATE` on \
                 the schema, or create them as the manual's chapter on remote maps shows",
                cause.describe(config)
            ),
            Self::NoPassword(reason) => reason.clone(),
            Self::Lookup(error) => format!("cannot resolve the name of the host: {error}"),
            Self::Unwanted(fault) => format!("{fault}, so `target_session_attrs` excludes it"),
            Self::NoConnection(failures) => describe_failures(failures, config),
        }
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Self {
        Self::Failed(error)
    }
}

/// The text does not depend on the order of the attempts, since a node reports each change of it.
fn describe_failures(failures: &[Failure], config: &Config) -> String {
    let (mut causes, mut lines) = (BTreeSet::new(), BTreeSet::new());
    for Failure { label, error } in failures {
        let cause = error.describe(config);
        lines.insert(format!("{label}: {cause}"));
        causes.insert(cause);
    }
    Vec::from_iter(if causes.len() == 1 { causes } else { lines }).join("; ")
}

fn has_code(error: &DbError, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| error.code().code().starts_with(prefix))
}

/// Whether the error is from `RAISE` in PL/pgSQL, which may choose any code and any message.
fn is_raised(error: &DbError) -> bool {
    error.routine() == Some("exec_stmt_raise")
}

/// Returns the message without its `DETAIL`, which quotes rows.
fn message(error: &DbError, config: &Config) -> String {
    let is_of_function = error.where_().is_some() && !has_code(error, OF_STATE);
    if is_raised(error) || is_of_function {
        return "a trigger or a function has failed; the log of the server has the message".into();
    }

    // After a mistyped separator, a name contains the password. The server may quote only a part of the name.
    let names = [config.get_user(), config.get_dbname()];
    let is_mistyped = names.iter().flatten().any(|name| name.contains([':', '=']))
        || config.get_options().is_some_and(|options| options.contains("password"));
    if is_mistyped && error.severity() != "ERROR" {
        return "the server refuses the session; check the separators and the password in the URL"
            .into();
    }

    if has_code(error, &["22"]) {
        return "a value or a setting is not valid; the log of the server has the message".into();
    }

    // A name may equal the password.
    let mut message = error.message().to_owned();
    for name in names.iter().flatten() {
        message = message.replace(&format!("\"{name}\""), "\"…\"");
    }
    message
}

fn remedy(error: &DbError) -> &'static str {
    if *error.code() == SqlState::TOO_MANY_CONNECTIONS {
        "; lower `PostgresStore::max_connections` on all members, or raise the limit of the server"
    } else if *error.code() == SqlState::INVALID_AUTHORIZATION_SPECIFICATION
        && !cfg!(feature = "postgres-tls")
    {
        "; if the server requires TLS, enable the feature `postgres-tls` of hamok-tokio"
    } else {
        ""
    }
}

fn describe_client_error(error: &tokio_postgres::Error) -> String {
    let Some(source) = error.source() else { return error.to_string() };
    let Some(source) = source.downcast_ref::<io::Error>() else {
        let remedy = match source.to_string().as_str() {
            "server does not support TLS" => WITHOUT_TLS,
            "password missing" => WITHOUT_PASSWORD,
            _ => "",
        };
        return format!("{error}: {source}{remedy}");
    };
    let reason = match source.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => UNTRUSTED.into(),
        Some(rustls::Error::General(reason)) => reason.clone(),
        Some(rustls::Error::InvalidCertificate(_)) => crate::tls::explain(source),
        Some(_) | None => source.to_string(),
    };
    format!("{error}: {reason}")
}

const WITHOUT_TLS: &str =
    "; enable it on the server, or accept unencrypted connections with `sslmode=disable`";
const WITHOUT_PASSWORD: &str = "; pass it in the URL, in `PGPASSWORD` or with `password_from`, since the store reads no `.pgpass`";
const UNTRUSTED: &str = "its certificate is not signed by an authority in `sslrootcert`; set that to the file of your \
    provider";
