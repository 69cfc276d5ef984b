//! The signals that end a subcommand. `pop` and `lock` catch them in order to clean up.

use std::future::poll_fn;
use std::task::{Context, Poll, Waker};
use std::{io, process};

use crate::exit::Result;

pub(crate) struct Signals {
    listeners: Vec<(Signal, Listener)>,
    last: Option<Signal>,
}

/// The number of a signal.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Signal(pub(crate) i32);

#[cfg(unix)]
type Listener = tokio::signal::unix::Signal;
#[cfg(windows)]
type Listener = tokio::signal::windows::CtrlC;

impl Signals {
    /// Catches the signals for the rest of the process.
    #[cfg(unix)]
    pub(crate) fn catch() -> io::Result<Self> {
        use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

        // A handler would undo `nohup`, also for child processes.
        let ignored = ignored_signals().unwrap_or(0);
        let mut listeners = Vec::new();
        for number in [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2] {
            if ignored & (1 << (number - 1)) == 0 {
                listeners.push((Signal(number), tokio::signal::unix::signal(number.into())?));
            }
        }
        Ok(Self { listeners, last: None })
    }

    /// Catches Ctrl-C for the rest of the process.
    #[cfg(windows)]
    pub(crate) fn catch() -> io::Result<Self> {
        let listeners = vec![(Signal::INTERRUPT, tokio::signal::windows::ctrl_c()?)];
        Ok(Self { listeners, last: None })
    }

    pub(crate) async fn next(&mut self) -> Signal {
        poll_fn(|context| self.poll(context)).await
    }

    /// Returns the latest signal that has arrived, without waiting.
    pub(crate) fn last(&mut self) -> Option<Signal> {
        let _ = self.poll(&mut Context::from_waker(Waker::noop()));
        self.last
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Signal> {
        for (signal, listener) in &mut self.listeners {
            if listener.poll_recv(context).is_ready() {
                self.last = Some(*signal);
                return Poll::Ready(*signal);
            }
        }
        Poll::Pending
    }
}

impl Signal {
    const INTERRUPT: Self = Self(2);

    /// Ends this process, so that a shell reports 128 plus the number.
    pub(crate) fn exit(self) -> ! {
        // After Ctrl-C, a shell leaves its loop only if the signal itself has ended the program.
        // No signal can end the first process of a container.
        #[cfg(unix)]
        if self == Self::INTERRUPT && process::id() != 1 {
            let _ = signal_hook::low_level::emulate_default_handler(self.0);
        }
        process::exit(128 + self.0)
    }
}

/// Lets a signal end a stream also in the first process of a container, which gets only the signals that it catches.
pub(crate) async fn until_signal(stream: impl Future<Output = Result>) -> Result {
    if process::id() != 1 {
        return stream.await;
    }

    let mut signals = Signals::catch()?;
    tokio::select! {
        result = stream => result,
        signal = signals.next() => signal.exit(),
    }
}

/// Returns one bit for each signal that this process ignores. Only Linux has the file.
#[cfg(unix)]
fn ignored_signals() -> Option<u128> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    u128::from_str_radix(mask.trim(), 16).ok()
}
