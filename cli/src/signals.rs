//! The signals that end a subcommand. `pop` and `lock` catch them in order to clean up.

use std::{io, process};

#[cfg(unix)]
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
use tokio::sync::mpsc;

use crate::exit::{Code, Result};

pub(crate) struct Signals {
    arrived: mpsc::UnboundedReceiver<Signal>,
    last: Option<Signal>,
}

#[derive(Clone, Copy)]
pub(crate) struct Signal {
    pub(crate) number: i32,
    /// Whether a key has sent it to the whole process group. Only Linux reports that.
    #[cfg_attr(windows, expect(dead_code, reason = "Windows has no other signals"))]
    pub(crate) is_from_terminal: bool,
}

#[cfg(unix)]
pub(crate) const ENDING: [i32; 6] = [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2];
const INTERRUPT: i32 = 2;

impl Signals {
    /// Catches the signals for the rest of the process.
    #[cfg(unix)]
    pub(crate) fn catch() -> io::Result<Self> {
        use signal_hook::iterator::SignalsInfo;
        use signal_hook::iterator::exfiltrator::WithRawSiginfo;
        const SI_KERNEL: i32 = 0x80;

        // A handler would undo `nohup`, also for child processes.
        let numbers = heeded_in_proc().or_else(heeded_by_shell).unwrap_or(ENDING.into());
        let mut caught = SignalsInfo::<WithRawSiginfo>::new(numbers)?;

        let (sender, arrived) = mpsc::unbounded_channel();
        std::thread::Builder::new().name("hamok-signals".into()).spawn(move || {
            for info in caught.forever() {
                let number = info.si_signo;
                let is_from_terminal = info.si_code == SI_KERNEL && number != SIGHUP;
                let _ = sender.send(Signal { number, is_from_terminal });
            }
        })?;
        Ok(Self { arrived, last: None })
    }

    /// Catches Ctrl-C for the rest of the process.
    #[cfg(windows)]
    pub(crate) fn catch() -> io::Result<Self> {
        let mut caught = tokio::signal::windows::ctrl_c()?;
        let (sender, arrived) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            while caught.recv().await.is_some() {
                let _ = sender.send(Signal::new(INTERRUPT));
            }
        });
        Ok(Self { arrived, last: None })
    }

    pub(crate) async fn next(&mut self) -> Signal {
        let signal = self.arrived.recv().await.expect("the sender runs until the process ends");
        *self.last.insert(signal)
    }

    /// Returns the latest signal that has arrived, without waiting.
    pub(crate) fn last(&mut self) -> Option<Signal> {
        self.last = self.arrived.try_recv().ok().or(self.last);
        self.last
    }
}

impl Signal {
    pub(crate) fn new(number: i32) -> Self {
        Self { number, is_from_terminal: false }
    }

    /// Ends this process, so that a shell reports 128 plus the number.
    pub(crate) fn exit(self) -> ! {
        // After Ctrl-C, a shell leaves its loop only if the signal itself has ended the program.
        // No signal can end the first process of a container.
        #[cfg(unix)]
        if self.number == INTERRUPT && process::id() != 1 {
            let _ = signal_hook::low_level::emulate_default_handler(self.number);
        }
        process::exit(128 + self.number)
    }
}

/// Runs a subcommand that prints a stream, until its reader leaves or a signal arrives.
pub(crate) async fn until_stopped(stream: impl Future<Output = Result>) -> Result {
    // The first process of a container gets only the signals that it catches.
    let mut signals = if process::id() == 1 { Some(Signals::catch()?) } else { None };
    let signal = async { Some(signals.as_mut()?.next().await) };

    tokio::select! {
        biased;
        result = stream => result,
        Some(signal) = signal => signal.exit(),
        Some(()) = reader_has_left() => Ok(Code::Done),
    }
}

/// Returns `None` if that cannot be detected. The next write then fails.
#[cfg(unix)]
async fn reader_has_left() -> Option<()> {
    use std::os::fd::AsFd;

    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    let output = io::stdout();
    if !crate::console::is_pipe(&output) {
        return None;
    }

    let (sender, has_left) = tokio::sync::oneshot::channel();
    let wait = move || {
        let mut polled = [PollFd::new(output.as_fd(), PollFlags::POLLHUP)];
        while poll(&mut polled, PollTimeout::NONE) == Err(nix::Error::EINTR) {}
        if polled[0]
            .revents()
            .is_some_and(|it| it.intersects(PollFlags::POLLHUP | PollFlags::POLLERR))
        {
            let _ = sender.send(());
        }
    };
    std::thread::Builder::new().spawn(wait).ok()?;
    has_left.await.ok()
}

#[cfg(windows)]
async fn reader_has_left() -> Option<()> {
    None
}

/// Returns the signals that this process does not ignore. Only Linux has the file.
#[cfg(unix)]
fn heeded_in_proc() -> Option<Vec<i32>> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    let ignored = u128::from_str_radix(mask.trim(), 16).ok()?;
    Some(ENDING.into_iter().filter(|number| ignored & (1 << (number - 1)) == 0).collect())
}

/// Returns the same on any Unix. A child inherits the ignored signals, and by POSIX a shell cannot trap those.
#[cfg(unix)]
fn heeded_by_shell() -> Option<Vec<i32>> {
    let script = r#"for n do trap "echo $n" "$n"; kill "-$n" $$; done"#;
    let mut shell = process::Command::new("/bin/sh");
    shell.env_clear().args(["-c", script, "sh"]).args(ENDING.map(|number| number.to_string()));

    let output = shell.output().ok().filter(|output| output.status.success())?;
    str::from_utf8(&output.stdout).ok()?.lines().map(|line| line.parse().ok()).collect()
}
