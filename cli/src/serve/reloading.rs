//! Applies replaced files of tokens and certificates while the server runs.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{io, thread};

use crate::exit::Result;
use crate::files::Files;

/// Files that are only valid together, such as a certificate and its key.
pub(super) struct Watch {
    /// What the files contain, for the log.
    name: &'static str,
    apply: Box<Apply>,
    in_use: Files,
    latest: Files,
    /// The number of checks since `latest` has changed.
    quiet_checks: u64,
}

/// Uses the contents, or fails without an effect.
type Apply = dyn Fn(&mut Files) -> Result<()> + Send;

/// The thread that checks the files, so that a hung volume delays no probe and no shutdown. A drop ends it.
pub(super) struct Reloader(mpsc::Sender<()>);

const INTERVAL: Duration = Duration::from_secs(1);
/// A half-written file may be valid, so contents are only used once they have stopped changing.
const QUIET_CHECKS: u64 = 2;
/// The error about invalid files is repeated, since the next start would fail.
const CHECKS_PER_ERROR: u64 = 60;

impl Reloader {
    pub(super) fn start(mut watches: Vec<Watch>) -> io::Result<Self> {
        watches.retain(|watch| watch.in_use.can_change());

        let (sender, requests) = mpsc::channel();
        thread::Builder::new().name("hamok-reload".into()).spawn(move || {
            loop {
                let is_requested = match requests.recv_timeout(INTERVAL) {
                    Ok(()) => true,
                    Err(RecvTimeoutError::Timeout) => false,
                    Err(RecvTimeoutError::Disconnected) => return,
                };
                for watch in &mut watches {
                    if watch.check() || is_requested {
                        watch.reload();
                    }
                }
            }
        })?;
        Ok(Self(sender))
    }

    pub(super) fn reload_now(&self) {
        if self.0.send(()).is_err() {
            tracing::error!("cannot read the files again after a panic; restart the server");
        }
    }
}

impl Watch {
    pub(super) fn new(
        name: &'static str,
        in_use: Files,
        apply: impl Fn(&mut Files) -> Result<()> + Send + 'static,
    ) -> Self {
        Self { name, apply: Box::new(apply), latest: in_use.clone(), in_use, quiet_checks: 0 }
    }

    /// Reads the files. Returns whether a reload is due.
    fn check(&mut self) -> bool {
        let present = self.latest.read_again();
        self.quiet_checks = if present == self.latest { self.quiet_checks + 1 } else { 0 };
        self.latest = present;

        self.latest != self.in_use && self.quiet_checks % CHECKS_PER_ERROR == QUIET_CHECKS
    }

    fn reload(&mut self) {
        match (self.apply)(&mut self.latest) {
            Ok(()) => {
                self.in_use = self.latest.clone();
                tracing::info!("read the {} again", self.name);
            }
            Err(failure) => tracing::error!("keeping the former {}: {}", self.name, failure.text),
        }
    }
}
