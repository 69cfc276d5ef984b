//! `lock`: runs a command while this process holds a lock.
//!
//! `unix.rs` and `windows.rs` start and end the command, and report an `outcome.rs`. On Unix, `family.rs` finds its
//! descendants, `terminal.rs` shares the terminal, and `watchdog.rs` survives `lock`. `holder.rs` is the subcommand
//! `holder`.

#[cfg(unix)]
mod family;
mod holder;
mod outcome;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod processes;
#[cfg(unix)]
mod terminal;
#[cfg(unix)]
mod watchdog;

use std::ffi::OsString;
use std::process::{self, Command, ExitStatus};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use hamok::{Cbor, Fence};
use hamok_tokio::LockGuard;
use tokio::time::{sleep, timeout};

pub(crate) use self::holder::Holder;
use self::outcome::{Ending, Remains, not_started};
#[cfg(unix)]
pub(crate) use self::processes::run_helper;
use self::processes::{POLL_INTERVAL, Processes};
use crate::arguments::time;
use crate::connection::{Connection, Servers};
use crate::console::{Console, note};
use crate::exit::{Code, Failure, Result};
use crate::signals::{Signal, Signals};

#[derive(Args)]
pub(crate) struct Lock {
    #[command(flatten)]
    servers: Servers,
    /// The name of the lock
    name: String,
    /// Wait up to this time for the lock: seconds, or such as 500ms or 10min [default: without a limit]
    #[arg(long, value_name = "TIME", value_parser = time)]
    wait: Option<Duration>,
    /// The exit code if the lock is still held after --wait [default: 5, as for a refused token]
    #[arg(long, short = 'E', value_name = "CODE", requires = "wait")]
    conflict_exit_code: Option<u8>,
    /// On Linux: what to do with a process that has left the session and the parent, as after `setsid`
    #[arg(long, value_name = "ACTION", value_enum, default_value_t)]
    daemons: Daemons,
    /// The program and its arguments. It gets the variables HAMOK_FENCE and HAMOK_FENCE_INDEX
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

#[derive(Clone, Copy, Default, PartialEq, ValueEnum)]
enum Daemons {
    /// Report it, and let it run without the lock
    #[default]
    Leave,
    /// End it like the other descendants
    End,
    /// Keep the lock until it exits, and end it if the lock is lost
    Wait,
}

enum End {
    Exited(ExitStatus),
    /// A signal has arrived before the command started.
    Interrupted(Signal),
}

/// How long the descendants may run after the command has exited. A filter of its output needs that.
const TIME_TO_FINISH: Duration = Duration::from_secs(1);
/// Enough for a change of the leader.
const TIME_TO_RELEASE: Duration = Duration::from_secs(5);
/// Each check for daemons reads the list of all processes.
const DAEMON_INTERVAL: Duration = Duration::from_millis(200);
/// A shorter wait could end before the group has granted a free lock.
const SHORT_WAIT: Duration = Duration::from_secs(1);

impl Lock {
    /// Returns only if the exit code is not that of the command.
    pub(crate) async fn run(self, console: Console) -> Result {
        let run = async |connection: &Connection| self.run_locked(console, connection).await;
        match Connection::run(&self.servers, run).await? {
            End::Interrupted(signal) => signal.exit(),
            End::Exited(status) => processes::exit_like(status),
        }
    }

    async fn run_locked(&self, console: Console, connection: &Connection) -> Result<End> {
        let mut signals = Signals::catch()?;
        let mut processes = Processes::new(self.daemons != Daemons::Leave)?;

        let guard = tokio::select! {
            biased;
            signal = signals.next() => return Ok(End::Interrupted(signal)),
            guard = self.acquire(connection) => guard?,
        };
        let fence = guard.fence().ok_or_else(|| self.lost("was not started"))?;
        processes
            .spawn(console, self.command(fence))
            .map_err(|error| not_started(&self.command[0], &error))?;

        let status = self.supervise(&mut processes, &guard, &mut signals).await;
        // The next holder must not meet a process of this one.
        let ending = processes.end().await;
        if status.is_some() {
            self.release(guard).await;
        }

        status.map(End::Exited).ok_or_else(|| {
            self.lost(match ending {
                Ending::Complete => "has been ended",
                Ending::NotPermitted => "had to stop, and has exited",
                Ending::Incomplete => "must stop, but some of its processes still run",
            })
        })
    }

    async fn acquire(&self, connection: &Connection) -> Result<LockGuard> {
        let lock: hamok::Lock<String, Cbor> = hamok::Lock::named(self.name.clone())?;
        let client = &connection.client;
        let Some(wait) = self.wait else { return Ok(client.lock(&lock, description()).await?) };

        let mut guard = None;
        if wait < SHORT_WAIT {
            guard = connection.in_time(client.try_lock(&lock, description())).await??;
        }
        if guard.is_none() && !wait.is_zero() {
            guard = timeout(wait, client.lock(&lock, description())).await.ok().transpose()?;
        }
        if let Some(guard) = guard {
            return Ok(guard);
        }

        // A script must be able to distinguish a held lock from a group that does not work.
        connection.call(hamok::sync()).await?;
        Err(self.conflict_exit_code.map_or(Code::Refused, Code::Chosen).with(format!(
            "the lock {:?} is held; the command was not started; `hamok holder` shows the holder",
            self.name
        )))
    }

    async fn release(&self, guard: LockGuard) {
        if !matches!(timeout(TIME_TO_RELEASE, guard.release()).await, Ok(Ok(()))) {
            note(format_args!(
                "warning: the group has not confirmed the release of the lock {:?}, so it may stay held until its \
                 lease ends",
                self.name
            ));
        }
    }

    fn command(&self, fence: Fence) -> Command {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]);
        command.env("HAMOK_FENCE", fence.to_string());
        command.env("HAMOK_FENCE_INDEX", fence.index().get().to_string());
        command
    }

    /// Passes signals on, until the command and its descendants have had their time. Returns `None` if the lock is lost.
    async fn supervise(
        &self,
        processes: &mut Processes,
        guard: &LockGuard,
        signals: &mut Signals,
    ) -> Option<ExitStatus> {
        let status = loop {
            let status = processes.poll();
            // This check comes second, so that it covers the last moment of the command.
            guard.fence()?;
            match status {
                Some(status) => break status,
                None => forward_for(POLL_INTERVAL, processes, signals).await,
            }
        };

        let deadline = Instant::now() + TIME_TO_FINISH;
        loop {
            processes.poll();
            let remains = processes.remains();
            if remains == Remains::Daemons && self.daemons == Daemons::Wait {
                guard.fence()?;
                forward_for(DAEMON_INTERVAL, processes, signals).await;
            } else if remains == Remains::Nothing
                || Instant::now() >= deadline
                || guard.fence().is_none()
            {
                return Some(status);
            } else {
                forward_for(POLL_INTERVAL, processes, signals).await;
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
}

/// Waits for this time, or until it has passed a signal on.
async fn forward_for(time: Duration, processes: &mut Processes, signals: &mut Signals) {
    tokio::select! {
        signal = signals.next() => processes.forward(signal),
        () = sleep(time) => {}
    }
}

/// Returns the value of the request, which `holder` shows.
fn description() -> String {
    #[cfg(unix)]
    let host = nix::unistd::gethostname().ok();
    #[cfg(windows)]
    let host = std::env::var_os("COMPUTERNAME");

    let place = host.map(|host| format!(" on {}", host.display())).unwrap_or_default();
    format!("hamok lock, process {}{place}", process::id())
}
