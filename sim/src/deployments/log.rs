//! The log of a world, its counts, and how a run ends early.
//!
//! Each line of the log is part of the trace hash, and is also drawn if the run is recorded.

use std::fmt::{Debug, Display, Write};
use std::hash::Hasher;
use std::panic::resume_unwind;
use std::time::Duration;

use super::pid::Pid;
use super::world::{Interruption, Subject, World};
use crate::observation::{Invariant, Violation};
use crate::recording::{PeriodKind, Place, Topic};
use crate::setup::{Moment, SimTime, Stream};

impl World {
    /// Returns whether a fault or an action of the operator happens that the seed has drawn. Only a smaller run
    /// omits some. `number` identifies `kind` within its stream.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the other streams of servers are faults")]
    pub(super) fn happens(&mut self, stream: Stream, number: u64, kind: impl Debug) -> bool {
        let drawn = self.drawn_events.entry((stream, number)).or_default();
        *drawn += 1;
        if !self.draws.happens(stream, number, *drawn) {
            return false;
        }

        let counts = match stream {
            Stream::Operator | Stream::OperatorDrill => &mut self.counts.operator_actions,
            _ => &mut self.counts.server_faults,
        };
        *counts.entry(format!("{kind:?}")).or_default() += 1;
        true
    }

    pub(super) fn require(&mut self, holds: bool, rule: Invariant, text: impl Display) {
        if !holds {
            self.judge(Err(rule.violated(None, text.to_string())));
        }
    }

    /// Ends the run after a violation, unless its rule is switched off.
    pub(super) fn judge(&mut self, verdict: Result<(), Violation>) {
        if let Err(violation) = verdict
            && self.is_checked(violation.invariant)
        {
            self.fail(violation);
        }
    }

    /// Ends a run that cannot continue. If the rule is switched off, the run passes.
    pub(super) fn fail(&mut self, violation: Violation) -> ! {
        self.write_line(Subject::Run, &violation);
        if !self.is_checked(violation.invariant) {
            self.interrupt(Interruption::Unchecked);
        }

        let text = violation.to_string();
        self.interruption = Some(Interruption::Violated(violation));
        panic!("{text}");
    }

    /// Leaves the script of a random run, which is a series of nested waits.
    pub(super) fn interrupt(&mut self, interruption: Interruption) -> ! {
        self.interruption = Some(interruption);
        resume_unwind(Box::new(()));
    }

    /// Logs a part of the run.
    pub(super) fn note(&mut self, text: impl Display) {
        self.log(Subject::Run, Topic::Phases, text);
    }

    /// Logs a notice of a server.
    pub(super) fn note_of(&mut self, pid: Pid, text: impl Display) {
        self.log(Subject::Process(pid), Topic::Notices, text);
    }

    pub(super) fn note_client(&mut self, number: usize, text: impl Display) {
        self.log(Subject::Client(number), Topic::Notices, text);
    }

    /// Logs a fault or an action of the operator.
    pub(super) fn note_fault(&mut self, subject: Subject, text: impl Display) {
        self.log(subject, Topic::Faults, text);
    }

    /// Logs a fault that makes its subject unreachable for some time.
    pub(super) fn note_period(
        &mut self,
        subject: Subject,
        kind: PeriodKind,
        time: Duration,
        text: impl Display,
    ) {
        self.write_line(subject, &text);
        self.draw_period(subject, kind, time, text);
    }

    pub(super) fn draw_period(
        &mut self,
        subject: Subject,
        kind: PeriodKind,
        time: Duration,
        text: impl Display,
    ) {
        let moment = self.moment();
        let place = self.place_of(subject);
        if let Some(drawing) = &mut self.drawing {
            let ends = moment.at.plus(time.as_micros() as u64);
            drawing.period(moment, place, kind, ends, text.to_string());
        }
    }

    /// Adds a line to a verbose log. It does not change the hash.
    pub(super) fn note_detail(&mut self, pid: Pid, text: impl Display) {
        if self.is_verbose {
            self.append_line(Subject::Process(pid), &text);
        }
    }

    /// Draws the calls that have started or ended since the last time. `caller` has made them through `server`.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only a node has a second lane")]
    pub(super) fn draw_calls(&mut self, caller: Subject, server: Option<Pid>) {
        let Some(drawing) = &self.drawing else { return };
        let events = self.calls.events_from(drawing.added_calls);
        let server = server.map_or(Place::Run, |pid| drawing.place_of(pid));
        let caller = match self.place_of(caller) {
            Place::Node(id) => Place::Application(id),
            other => other,
        };

        let moment = self.moment();
        let drawing = self.drawing.as_mut().expect("the run is recorded");
        for event in &events {
            drawing.on_call(moment, caller, server, event);
        }
    }

    pub(super) fn moment(&self) -> Moment {
        let at = SimTime::from_micros(self.now().as_micros() as u64);
        Moment { at, step: self.counts.steps }
    }

    fn is_checked(&self, rule: Invariant) -> bool {
        !self.audit.unchecked.contains(rule.code)
    }

    fn log(&mut self, subject: Subject, topic: Topic, text: impl Display) {
        self.write_line(subject, &text);
        if self.drawing.is_none() {
            return;
        }

        let moment = self.moment();
        let place = self.place_of(subject);
        // Violations name processes and addresses.
        let text = match subject {
            Subject::Process(_) => format!("{}{text}", self.prefix(subject)),
            Subject::Run | Subject::Client(_) => text.to_string(),
        };
        if let Some(drawing) = &mut self.drawing {
            drawing.note(moment, place, topic, text);
        }
    }

    fn place_of(&self, subject: Subject) -> Place {
        match (subject, &self.drawing) {
            (Subject::Process(pid), Some(drawing)) => drawing.place_of(pid),
            (Subject::Client(number), _) => Place::GatewayClient(number),
            (Subject::Run | Subject::Process(_), _) => Place::Run,
        }
    }

    fn write_line(&mut self, subject: Subject, text: &dyn Display) {
        let start = self.trace.len();
        self.append_line(subject, text);
        self.hash.write(&self.trace.as_bytes()[start..]);
    }

    fn append_line(&mut self, subject: Subject, text: &dyn Display) {
        let seconds = self.now().as_secs_f64();
        let prefix = self.prefix(subject);
        writeln!(self.trace, "{seconds:8.3}  {prefix}{text}").expect("text grows in memory");
    }

    fn prefix(&self, subject: Subject) -> String {
        match subject {
            Subject::Run => String::new(),
            Subject::Process(pid) => {
                format!("process {} at {}  ", pid.0, self.processes[pid.0].address)
            }
            Subject::Client(number) => format!("client {number}  "),
        }
    }
}
