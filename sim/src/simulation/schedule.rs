//! Runs saved to files.
//!
//! A schedule is one JSON object with everything that a run depends on, and its result if it has
//! been executed. It contains the plan instead of the settings, so it keeps its meaning when later
//! versions draw plans differently.

use std::fmt;
use std::io::{self, Read, Write};

use serde::{Deserialize, Serialize};

use super::report::Report;
use super::runner::Simulation;
use crate::setup::{Override, Plan, PlanError, RandomEvent};

/// A saved run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Schedule {
    pub(super) format: String,
    pub(super) version: u32,
    /// The name of the test, if [`check`](crate::check) has saved the run. Only that test can repeat it. The name is
    /// empty if the test ran on the main thread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<String>,
    /// The seed.
    pub seed: u64,
    /// The plan.
    pub plan: Plan,
    /// The replaced random decisions.
    pub overrides: Vec<Override>,
    /// The only faults and operations that happen. By default, they are a matter of chance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<RandomEvent>>,
    /// The result when the run was saved, if it had been executed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<Expected>,
}

/// The result of a run when it was saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Expected {
    /// The code of the violated invariant, if there was one.
    pub violated: Option<String>,
    /// The number of the last step.
    pub step: u64,
    /// The trace hash, as 16 hexadecimal digits.
    pub trace: String,
}

/// The reason why a file is not a valid schedule.
#[derive(Debug)]
#[non_exhaustive]
pub enum ScheduleError {
    /// The file could not be read.
    Io(io::Error),
    /// The file does not have the required format.
    Malformed(serde_json::Error),
    /// The file has another format or version.
    Format {
        /// The format of the file.
        format: String,
        /// The version of the file.
        version: u32,
    },
    /// The plan cannot be run.
    Plan(PlanError),
}

impl Schedule {
    /// Creates a schedule of a run that has not been executed.
    #[must_use]
    pub fn new(seed: u64, plan: Plan) -> Self {
        Self {
            format: FORMAT.to_owned(),
            version: VERSION,
            test: None,
            seed,
            plan,
            overrides: Vec::new(),
            events: None,
            result: None,
        }
    }

    /// Returns the run that a report describes.
    #[must_use]
    pub fn of(report: &Report) -> Self {
        let violated = report.verdict.violation().map(|it| it.invariant.code.to_owned());
        let trace = format!("{:016x}", report.trace_hash);
        Self {
            overrides: report.overrides.clone(),
            events: report.has_chosen_events.then(|| report.events.clone()),
            result: Some(Expected { violated, step: report.ended.step, trace }),
            ..Self::new(report.seed, report.plan.clone())
        }
    }

    /// Returns the same run, to execute it again.
    #[must_use]
    pub fn simulation(&self) -> Simulation {
        let simulation = Simulation::new(self.seed).plan(self.plan.clone());
        let simulation = simulation.overrides(self.overrides.clone());
        match &self.events {
            Some(events) => simulation.events(events.clone()),
            None => simulation,
        }
    }

    /// Writes the schedule as a file.
    ///
    /// # Errors
    /// Returns the errors of `writer`.
    pub fn write(&self, mut writer: impl Write) -> io::Result<()> {
        writer.write_all(&self.to_json())
    }

    pub(super) fn to_json(&self) -> Vec<u8> {
        let mut bytes = serde_json::to_vec_pretty(self).expect("a schedule can be serialized");
        bytes.push(b'\n');
        bytes
    }

    /// Reads a file.
    ///
    /// # Errors
    /// If the input is not a valid schedule, or if its plan cannot be run.
    pub fn read(mut reader: impl Read) -> Result<Self, ScheduleError> {
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).map_err(ScheduleError::Io)?;
        Self::from_json(&bytes)
    }

    /// It is not generic, so the decoder is compiled once for all readers.
    fn from_json(bytes: &[u8]) -> Result<Self, ScheduleError> {
        let Head { format, version } =
            serde_json::from_slice(bytes).map_err(ScheduleError::Malformed)?;
        if format != FORMAT || version != VERSION {
            return Err(ScheduleError::Format { format, version });
        }

        let schedule: Self = serde_json::from_slice(bytes).map_err(ScheduleError::Malformed)?;
        schedule.plan.validate().map_err(ScheduleError::Plan)?;
        Ok(schedule)
    }
}

/// The fields that every version has.
#[derive(Deserialize)]
struct Head {
    format: String,
    version: u32,
}

impl fmt::Display for ScheduleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => write!(f, "the file cannot be read: {error}"),
            Self::Malformed(error) => write!(f, "not a valid schedule: {error}"),
            Self::Plan(error) => write!(f, "not a valid schedule: {error}"),
            Self::Format { format, version } => write!(
                f,
                "unsupported format {format:?}, version {version}; this program reads {FORMAT:?}, \
                 version {VERSION}"
            ),
        }
    }
}

impl std::error::Error for ScheduleError {}

const FORMAT: &str = "hamok-sim schedule";
const VERSION: u32 = 1;
