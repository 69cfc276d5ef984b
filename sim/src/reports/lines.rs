//! Lines that start with a label, and how numbers are shown.

use std::fmt::{self, Write as _};

/// Text in labelled lines.
pub(super) struct Lines {
    text: String,
    colour: bool,
}

/// The colour of a label, with its code for terminals.
#[derive(Clone, Copy)]
pub(super) enum Colour {
    Red = 31,
    Green = 32,
    Yellow = 33,
}

/// Microseconds, shown as seconds.
pub(super) struct Seconds(pub(super) u64);

/// The ratio of simulated to real time, both in microseconds.
pub(super) struct Speed {
    pub(super) simulated: u64,
    pub(super) wall: u64,
}

impl Lines {
    pub(super) fn new(colour: bool) -> Self {
        Self { text: String::new(), colour }
    }

    /// Adds a line. Further lines of a longer text are indented.
    pub(super) fn add(&mut self, label: &str, text: impl fmt::Display) {
        self.add_padded(label, label.chars().count(), &text.to_string());
    }

    /// Adds a line with a coloured label.
    pub(super) fn add_coloured(&mut self, colour: Colour, label: &str, text: impl fmt::Display) {
        let painted = format!("\x1b[{}m{label}\x1b[0m", colour as u8);
        let shown = if self.colour { &painted } else { label };
        self.add_padded(shown, label.chars().count(), &text.to_string());
    }

    pub(super) fn finish(self) -> String {
        self.text
    }

    fn add_padded(&mut self, label: &str, width: usize, text: &str) {
        let pad = LABEL_WIDTH.saturating_sub(width);
        let mut lines = text.lines();
        let first = lines.next().unwrap_or_default();
        writeln!(self.text, "{label}{:pad$} {first}", "").expect("text grows in memory");
        for line in lines {
            writeln!(self.text, "{:LABEL_WIDTH$} {line}", "").expect("text grows in memory");
        }
    }
}

/// Returns these texts, each behind its label.
pub(crate) fn labelled(texts: &[(&str, String)]) -> String {
    let mut lines = Lines::new(false);
    for (label, text) in texts {
        lines.add(label, text);
    }
    lines.finish()
}

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03} s", self.0 / 1_000_000, self.0 / 1_000 % 1_000)
    }
}

impl fmt::Display for Speed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { simulated, wall } = *self;
        let ratio = simulated / wall.max(1);
        let (simulated, wall) = (Seconds(simulated), Seconds(wall));
        write!(f, "{simulated} of simulated time in {wall}, {ratio} times real time")
    }
}

/// Returns a number with its noun: "1 node", "2 nodes".
pub(crate) fn counted(count: u64, noun: &str) -> String {
    let ending = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{ending}")
}

/// Returns the text as one word of a shell command, in quotes if it needs them.
#[must_use]
pub fn shell_word(text: impl fmt::Display) -> String {
    let text = text.to_string();
    if text.chars().all(|letter| letter.is_alphanumeric() || "/._-:=".contains(letter)) {
        return text;
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

const LABEL_WIDTH: usize = 11;
