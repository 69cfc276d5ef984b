//! Collects what servers log.

use std::io;
use std::sync::{Arc, Mutex};

#[derive(Clone, Default)]
pub(crate) struct Log(Arc<Mutex<String>>);

impl Log {
    /// Returns the log of the servers that this thread starts after its first call.
    pub(crate) fn of_this_thread() -> Self {
        thread_local!(static LOG: Log = Log::install());
        LOG.with(Self::clone)
    }

    fn install() -> Self {
        let log = Self::default();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).with_writer(Mutex::new(log.clone()));
        std::mem::forget(tracing::subscriber::set_default(subscriber.finish()));
        log
    }

    pub(crate) fn text(&self) -> String {
        self.0.lock().expect("no thread panicked").clone()
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(bytes);
        print!("{line}");
        self.0.lock().expect("no thread panicked").push_str(&line);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
