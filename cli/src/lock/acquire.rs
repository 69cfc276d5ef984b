//! Waits for the lock, and says for whom.

use std::future::pending;
use std::io::{IsTerminal, stderr};
use std::pin::pin;
use std::time::{Duration, Instant};
use std::{env, process};

use hamok::{Cbor, Lock};
use hamok_tokio::LockGuard;
use tokio::time::timeout;

use super::holder;
use crate::connection::Connection;
use crate::console::note;
use crate::exit::Result;

/// It has a line with the [`description`] of each `lock` among the ancestors of a process.
pub(super) const ANCESTORS: &str = "HAMOK_LOCK_ANCESTORS";

/// Returns `None` only if the group has replied that somebody holds the lock, and still works after the wait.
pub(super) async fn acquire(
    connection: &Connection,
    name: &str,
    wait: Option<Duration>,
) -> Result<Option<LockGuard>> {
    let lock: Lock<String, Cbor> = Lock::named(name.into())?;
    let wait = wait.unwrap_or(Duration::MAX);
    let begun = Instant::now();

    // A slow group says nothing about the lock, so the first attempt may outlast the wait.
    let mut attempt = pin!(connection.client.try_lock(&lock, description()));
    let guard = match timeout(wait, &mut attempt).await {
        Ok(guard) => guard?,
        Err(_) => connection.in_time(attempt).await??,
    };
    if guard.is_some() || wait.is_zero() {
        return Ok(guard);
    }

    let queued =
        timeout(wait.saturating_sub(begun.elapsed()), connection.client.lock(&lock, description()));
    let announcement = async {
        announce(connection, name).await;
        pending().await
    };
    let queued =
        tokio::select! { biased; queued = queued => queued, never = announcement => never };
    match queued {
        Ok(guard) => Ok(Some(guard?)),
        Err(_) => connection.call(hamok::sync()).await.map(|()| None),
    }
}

/// Returns the value of [`ANCESTORS`] for the command.
pub(super) fn ancestors_of_command() -> String {
    format!("{}{}\n", env::var(ANCESTORS).unwrap_or_default(), description())
}

/// Cron mails all output. So without a terminal, this only reports a wait that may never end.
async fn announce(connection: &Connection, name: &str) {
    let ancestors = env::var(ANCESTORS).unwrap_or_default();
    if ancestors.is_empty() && !stderr().is_terminal() {
        return;
    }

    let Ok(holders) = holder::read(connection, name).await else { return };
    for holder in holders.texts {
        if ancestors.lines().any(|ancestor| ancestor == holder) {
            note(format_args!(
                "warning: waiting for the lock {name:?}, which an ancestor of this process holds: {holder}"
            ));
        } else if stderr().is_terminal() {
            note(format_args!("note: waiting for the lock {name:?}, which is held by: {holder}"));
        }
    }
}

/// Returns the value of the request, which `holder` shows.
fn description() -> String {
    #[cfg(unix)]
    let host = nix::unistd::gethostname().ok();
    #[cfg(windows)]
    let host = env::var_os("COMPUTERNAME");

    let place = host.map(|host| format!(" on {}", host.display())).unwrap_or_default();
    format!("hamok lock, process {}{place}", process::id())
}
