//! A password that changes while a server runs.

use std::io;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hamok::stores::StoreError;
use tokio::time::timeout;

/// The function of the program that returns the current password.
pub(super) struct PasswordSource(Box<Get>);

type Get = dyn Fn() -> BoxFuture<'static, io::Result<String>> + Send + Sync;

const TIMEOUT: Duration = Duration::from_secs(10);

impl PasswordSource {
    pub(super) fn new<F>(get: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        Self(Box::new(move || Box::pin(get())))
    }

    /// The error is a text for operators.
    pub(super) async fn get(&self) -> Result<String, String> {
        match timeout(TIMEOUT, self.0()).await {
            Ok(Ok(password)) => Ok(password),
            Ok(Err(error)) => {
                let error = StoreError::new(&error.to_string()).without_secrets();
                Err(format!("the function of `password_from` has failed: {error}"))
            }
            Err(_) => {
                Err(format!("the function of `password_from` has no result within {TIMEOUT:?}"))
            }
        }
    }
}
