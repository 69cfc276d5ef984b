//! `lock`: runs a command while this process holds a lock.

#[cfg(unix)]
mod groups;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod processes;

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::process::{self, Child, Command, ExitStatus};
use std::time::Duration;

use clap::Args;
use hamok::{Cbor, Fence};
use hamok_tokio::LockGuard;
use tokio::time::{sleep, timeout};

#[cfg(unix)]
pub(crate) use self::processes::watchdog;
use self::processes::{POLL_INTERVAL, Processes};
use crate::connection::{Connection, Servers};
use crate::exit::{Code, Failure, Result};
use crate::signals::{Signal, Signals};

#[derive(Args)]
pub(crate) struct Lock {
    #[command(flatten)]
    servers: Servers,
    /// The name of the lock
    name: String,
    /// Wait up to this time for the lock [default: without a limit]
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u32>,
    /// The program and its arguments. It gets the variables HAMOK_FENCE and HAMOK_FENCE_INDEX
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

enum End {
    Exited(ExitStatus),
    /// A signal has arrived before the command started.
    Interrupted(Signal),
}

impl Lock {
    /// Returns only if the exit code is not that of the command.
    pub(crate) async fn run(self) -> Result {
        let run = async |connection: &Connection| self.run_locked(connection).await;
        match Connection::run(&self.servers, run).await? {
            End::Interrupted(signal) => signal.exit(),
            End::Exited(status) => processes::exit_like(status),
        }
    }

    async fn run_locked(&self, connection: &Connection) -> Result<End> {
        let mut signals = Signals::catch()?;
        let mut processes = Processes::new()?;

        let guard = tokio::select! {
            biased;
            signal = signals.next() => return Ok(End::Interrupted(signal)),
            guard = self.acquire(connection) => guard?,
        };
        let fence = guard.fence().ok_or_else(|| self.lost("was not started"))?;
        let mut child =
            processes.spawn(&mut self.command(fence)).map_err(|error| self.not_started(&error))?;

        let end = self.supervise(&mut child, &mut processes, &guard, &mut signals).await;
        // The next holder must not meet a process of this one.
        processes.end(&mut child).await;
        drop(guard);
        end
    }

    async fn acquire(&self, connection: &Connection) -> Result<LockGuard> {
        let lock: hamok::Lock<String, Cbor> = hamok::Lock::named(self.name.clone())?;
        let value = format!("hamok lock, process {}", process::id());
        let client = &connection.client;

        let guard = match self.wait {
            None => Some(client.lock(&lock, value).await?),
            Some(0) => connection.in_time(client.try_lock(&lock, value)).await??,
            Some(seconds) => {
                let time = Duration::from_secs(seconds.into());
                timeout(time, client.lock(&lock, value)).await.ok().transpose()?
            }
        };
        if let Some(guard) = guard {
            return Ok(guard);
        }

        // A script must be able to distinguish a held lock from a group that does not work.
        connection.call(hamok::sync()).await?;
        Err(Code::Refused
            .with(format!("the lock {:?} is held; the command was not started", self.name)))
    }

    fn command(&self, fence: Fence) -> Command {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]);
        command.env("HAMOK_FENCE", fence.to_string());
        command.env("HAMOK_FENCE_INDEX", fence.index().get().to_string());
        command
    }

    /// Passes signals on, until the command or the guard ends.
    async fn supervise(
        &self,
        child: &mut Child,
        processes: &mut Processes,
        guard: &LockGuard,
        signals: &mut Signals,
    ) -> Result<End> {
        loop {
            let status = child.try_wait()?;
            // This check comes second, so that it covers the last moment of the command.
            if guard.fence().is_none() {
                return Err(self.lost("has been ended"));
            }
            if let Some(status) = status {
                return Ok(End::Exited(status));
            }

            tokio::select! {
                signal = signals.next() => processes.forward(signal),
                () = sleep(POLL_INTERVAL) => processes.poll(),
            }
        }
    }

    fn lost(&self, consequence: &str) -> Failure {
        Code::LockLost.with(format!(
            "the group has not confirmed the lock {:?} in time, so the command {consequence}; \
             check the token, and run `hamok status`",
            self.name
        ))
    }

    fn not_started(&self, error: &io::Error) -> Failure {
        let is_missing = error.kind() == ErrorKind::NotFound;
        let code = if is_missing { Code::NoProgram } else { Code::NotExecutable };
        code.with(format!("cannot run {:?}: {error}", self.command[0]))
    }
}
