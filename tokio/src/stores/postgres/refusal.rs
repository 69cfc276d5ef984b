//! The error of `PostgresStore::new`.

use std::fmt;

/// Why [`PostgresStore::new`](super::PostgresStore::new) refuses a URL, or a variable of libpq.
///
/// Its text has the remedy. It contains no value, since a mistyped separator can move the password into any of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PostgresUrlError(Box<str>);

impl PostgresUrlError {
    pub(super) fn new(reason: impl Into<Box<str>>) -> Self {
        Self(reason.into())
    }
}

impl fmt::Display for PostgresUrlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot use the URL of PostgreSQL: {}", self.0)
    }
}

impl std::error::Error for PostgresUrlError {}
