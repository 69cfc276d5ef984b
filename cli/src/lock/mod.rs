//! `lock`: runs a command while this process holds a lock.
//!
//! `acquire.rs` waits for the lock. `supervisor.rs` then decides what happens to the command, and `unix.rs` or
//! `windows.rs` carries that out. On Unix, `starter.rs` starts it, `family.rs` finds its descendants in the `tree.rs`,
//! `terminal.rs` shares the terminal, and `watchdog.rs` survives `lock`. `holder.rs` is the subcommand `holder`.

mod acquire;
#[cfg(unix)]
mod family;
mod holder;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod processes;
#[cfg(unix)]
mod starter;
mod supervisor;
#[cfg(unix)]
mod terminal;
#[cfg(unix)]
mod tree;
#[cfg(unix)]
mod watchdog;

use std::ffi::OsString;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use hamok_tokio::LockGuard;
use tokio::time::{sleep, timeout};

pub(crate) use self::holder::Holder;
use self::processes::Processes;
#[cfg(unix)]
pub(crate) use self::processes::run_helper;
use self::supervisor::{POLL_INTERVAL, Step, Supervisor};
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
    /// The exit code if somebody holds the lock, and --wait has passed [default: 5, as for a refused token]
    #[arg(long, short = 'E', value_name = "CODE", requires = "wait")]
    conflict_exit_code: Option<u8>,
    /// On Linux: what to do with a process that has left the session and the parent, as after `setsid`
    #[arg(long, value_name = "ACTION", value_enum, default_value_t)]
    daemons: Daemons,
    /// Who gets a signal that `lock` passes on. A lost lock always ends all descendants
    #[arg(long, value_name = "WHOM", value_enum, default_value_t)]
    forward_to: ForwardTo,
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

#[derive(Clone, Copy, Default, PartialEq, ValueEnum)]
enum ForwardTo {
    /// The command and its descendants
    #[default]
    All,
    /// Only the command, so that a script can complete its current step
    Command,
}

enum End {
    Exited(ExitStatus),
    /// A signal has arrived before the command started.
    Interrupted(Signal),
}

/// Enough for a change of the leader.
const TIME_TO_RELEASE: Duration = Duration::from_secs(5);
const DAEMON_INTERVAL: Duration = Duration::from_millis(200);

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
        let mut processes =
            Processes::new(self.daemons != Daemons::Leave, self.forward_to == ForwardTo::Command)?;
        let mut signals = Signals::catch()?;

        let guard = tokio::select! {
            biased;
            signal = signals.next() => return Ok(End::Interrupted(signal)),
            guard = acquire::acquire(connection, &self.name, self.wait) => guard?.ok_or_else(|| self.held())?,
        };
        let fence = guard.fence().ok_or_else(|| self.lost("was not started"))?;
        let variables = [
            ("HAMOK_FENCE", fence.to_string()),
            ("HAMOK_FENCE_INDEX", fence.index().get().to_string()),
            (acquire::ANCESTORS, acquire::ancestors_of_command()),
        ];
        let spawned = processes.spawn(console, &self.command, &variables);
        spawned.map_err(|error| Failure::not_started(&self.command[0], &error))?;

        let mut supervisor = Supervisor::new(Instant::now(), self.daemons == Daemons::Wait);
        loop {
            let remains = processes.poll();
            let mut pause = POLL_INTERVAL;
            match supervisor.step(Instant::now(), remains, guard.fence().is_some()) {
                Step::Wait => {}
                Step::AwaitDaemons => pause = DAEMON_INTERVAL,
                Step::Terminate => processes.terminate(),
                Step::Kill => processes.kill(),
                Step::Exit => break,
            }
            tokio::select! {
                signal = signals.next() => processes.forward(signal),
                () = sleep(pause) => {}
            }
        }

        let have_all_ended = processes.finish();
        match processes.status {
            Some(status) if !supervisor.has_lost_lock => {
                self.release(guard).await;
                Ok(End::Exited(status))
            }
            Some(_) if have_all_ended => Err(self.lost("had to stop, and has exited")),
            Some(_) | None => Err(self.lost("must stop, but some of its processes still run")),
        }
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

    fn held(&self) -> Failure {
        self.conflict_exit_code.map_or(Code::Refused, Code::Chosen).with(format!(
            "the lock {:?} is held; the command was not started; `hamok holder` shows the holder",
            self.name
        ))
    }

    fn lost(&self, consequence: &str) -> Failure {
        Code::LockLost.with(format!(
            "the group has not confirmed the lock {:?} in time, so the command {consequence}; \
             check the token, and run `hamok status`",
            self.name
        ))
    }
}
