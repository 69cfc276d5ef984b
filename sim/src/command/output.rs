//! Standard output, real time and exit codes.

use std::fmt::{self, Display};
use std::fs::{self, File};
use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

use hamok_sim::reports::{Format, Style};
use hamok_sim::searches::{Stopwatch, SwarmReport};
use hamok_sim::{Report, RunVerdict};

/// The exit code of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Pass = 0,
    Violation = 1,
    Unknown = 3,
    Nondeterminism = 4,
    /// No checker objects to a planted bug.
    Survived = 5,
    /// A swarm has not reached a required situation.
    NotReached = 6,
    Interrupted = 130,
}

/// The reason why the program failed.
#[derive(Debug)]
pub(super) struct Error {
    text: String,
    code: u8,
}

/// Measures real time since its creation.
#[derive(Clone, Copy, Debug)]
pub(super) struct RealTime {
    began: Instant,
}

#[expect(clippy::disallowed_types, reason = "real time has no effect on a run")]
type Instant = std::time::Instant;

/// Prints results. A closed pipe is no error, so that the exit code still reports the verdict.
pub(super) fn print(text: &str) -> Result<(), Error> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Error::internal(&"cannot print results", &error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Prints a line to standard error. A failure is ignored, since it cannot be reported anywhere.
pub(super) fn note(text: &str) {
    _ = writeln!(io::stderr(), "{text}");
}

/// Fails if a file with results could not be written. It leaves an existing file as it is, and creates none.
pub(super) fn check_writable(path: &Path) -> Result<(), Error> {
    let opened = match fs::metadata(path) {
        // To open a pipe would wait for its reader, and to close it would end that reader.
        Ok(found) if !found.is_file() && !found.is_dir() => Ok(()),
        Ok(_) => File::options().append(true).open(path).map(drop),
        Err(_) if path.is_symlink() => Ok(()),
        Err(_) => File::create_new(path).map(drop).and_then(|()| fs::remove_file(path)),
    };
    opened.map_err(|error| Error::internal(&path.display(), &error))
}

/// Writes a file with results. Returns its path.
pub(super) fn save(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<String, Error> {
    let file = File::create(path).map(BufWriter::new);
    let written = file.and_then(|mut file| write(&mut file).and_then(|()| file.flush()));
    written.map_err(|error| Error::internal(&path.display(), &error))?;
    Ok(path.display().to_string())
}

/// Returns how results are printed: with colours on a terminal.
pub(super) fn style(format: Format, verbose: bool) -> Style {
    #[expect(clippy::disallowed_methods, reason = "https://no-color.org")]
    let refused = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    Style { format, colour: io::stdout().is_terminal() && !refused, verbose }
}

impl Exit {
    pub(super) fn of(report: &Report) -> Self {
        match report.verdict {
            RunVerdict::Passed => Self::Pass,
            RunVerdict::Violated(_) => Self::Violation,
            RunVerdict::Unknown(_) => Self::Unknown,
        }
    }

    /// The verdict about up to one seed in a thousand may be unknown.
    pub(super) fn of_swarm(report: &SwarmReport) -> Self {
        if !report.failures.is_empty() {
            Self::Violation
        } else if !report.nondeterministic.is_empty() {
            Self::Nondeterminism
        } else if report.is_interrupted {
            Self::Interrupted
        } else if report.unknown.len() as u64 > report.seeds / TOLERATED {
            Self::Unknown
        } else {
            Self::Pass
        }
    }
}

impl Error {
    /// Returns the error for a file that an argument names.
    pub(super) fn file(path: &Path, reason: &dyn Display) -> Self {
        Self { text: format!("{}: {reason}", path.display()), code: 2 }
    }

    /// Returns the error for a result that cannot be saved.
    pub(super) fn internal(what: &dyn Display, reason: &dyn Display) -> Self {
        Self { text: format!("{what}: {reason}"), code: 70 }
    }

    pub(super) fn usage(text: &str) -> Self {
        Self { text: text.to_owned(), code: 2 }
    }

    pub(super) fn interrupted() -> Self {
        Self { text: "interrupted".to_owned(), code: Exit::Interrupted as u8 }
    }

    /// Ends a command that has a verdict, but has failed to write a file. The exit code only reports this error if the
    /// run has passed.
    pub(super) fn beside(self, verdict: Exit) -> Self {
        if verdict == Exit::Pass { self } else { Self { code: verdict as u8, ..self } }
    }

    pub(super) fn exit(&self) -> u8 {
        self.code
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl RealTime {
    pub(super) fn start() -> Self {
        Self { began: Instant::now() }
    }
}

impl Stopwatch for RealTime {
    fn micros(&self) -> u64 {
        super::values::micros(self.began.elapsed())
    }
}

/// The verdict about one in this many seeds may be unknown.
const TOLERATED: u64 = 1_000;
