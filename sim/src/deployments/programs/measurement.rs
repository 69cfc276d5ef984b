//! The application of `--real-servers`: each server writes steadily, and in the end looks for all acknowledged writes.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use hamok::internal::SortedSet;
use hamok::{Map, NodeId, Ticks};
use hamok_server::Settings;

use super::application::Application;
use super::machine::Machine;
use super::process::Process;
use super::series::FAULT_TIME;
use crate::history::Tally;
use crate::recording::{Line, Note, Place, Row, Story, Topic};
use crate::setup::{Moment, Plan, SimTime, request_of};
use crate::simulation::{Remark, Report, Simulation};

const WRITES: Map<u64, ()> = Map::new("writes");
const PAUSE: Duration = Duration::from_millis(50);

/// What the writers share.
#[derive(Default)]
struct Book {
    last_key: u64,
    /// In the order of their replies.
    acknowledged: Vec<Write>,
    /// Whether the final check has asked the writers to stop.
    is_closed: bool,
    stopped: SortedSet<Machine>,
    /// The servers that have found all acknowledged writes in their own data.
    complete: SortedSet<Machine>,
}

struct Write {
    key: u64,
    server: Machine,
    at: Duration,
}

/// Executes a run whose plan is [that of a measurement](crate::searches::Plan::of_measurement).
#[must_use]
pub fn measure(simulation: Simulation) -> (Report, Tally) {
    let plan = simulation.plan_or(Plan::of_measurement);
    let servers = plan.servers.map_or(0, |setup| setup.deployment.size);
    let book = Rc::new(RefCell::new(Book::default()));

    let (of_writers, of_check) = (Rc::clone(&book), Rc::clone(&book));
    let mut writers = Application::new(async move |node| {
        write(&node, &of_writers).await;
        verify(&node, &of_writers, servers).await;
    })
    .finally(async move |_| {
        let mut book = of_check.borrow_mut();
        book.is_closed = true;
        if book.complete.len() == servers {
            Ok(())
        } else {
            Err("a server does not catch up".into())
        }
    });
    if let Some(time) = plan.election_timeout {
        writers = writers.settings(move |settings| set_election_timeout(settings, time));
    }

    let is_recorded = simulation.records_steps;
    let mut report = simulation.test(writers);
    report.timeline.pace = Some(PAUSE.as_micros() as u64);
    add_findings(&mut report, &book.borrow(), servers);
    if is_recorded && report.passed() {
        draw(&mut report);
    }
    let tally = report.work.as_ref().expect("it has an application").calls.clone();
    (report, tally)
}

async fn write(node: &Process, book: &RefCell<Book>) {
    while !book.borrow().is_closed {
        book.borrow_mut().last_key += 1;
        let key = book.borrow().last_key;

        // The report counts the failures.
        if node.retry(WRITES.set(key, ())).await.is_ok() {
            let write = Write { key, server: node.machine(), at: node.true_time() };
            book.borrow_mut().acknowledged.push(write);
        }
        node.sleep(PAUSE).await;
    }
    book.borrow_mut().stopped.insert(node.machine());
}

async fn verify(node: &Process, book: &RefCell<Book>, servers: usize) {
    // A raw call does not count as an operation.
    while book.borrow().stopped.len() < servers
        || node.retry_raw(request_of(hamok::sync())).await.is_err()
    {
        node.sleep(PAUSE).await;
    }

    let stored: SortedSet<u64> = node.read(|view| view.map(&WRITES).keys().flatten().collect());
    let mut book = book.borrow_mut();
    for Write { key, server, at } in &book.acknowledged {
        assert!(
            stored.contains(key),
            "write {key}, which {server} has acknowledged at {at:.3?}, is lost"
        );
    }
    book.complete.insert(node.machine());
}

/// Adds how soon writes have succeeded after each fault, and what the servers have verified.
fn add_findings(report: &mut Report, book: &Book, servers: usize) {
    let median = report.timeline.timing().latencies.percentile(50).unwrap_or(0);
    let usual = (2 * (PAUSE + Duration::from_micros(median))).min(LATE);
    let work = report.work.as_mut().expect("it has an application");

    for fault in &report.timeline.faults {
        let begun = Duration::from_micros(fault.start);
        let episode = begun..begun + 2 * FAULT_TIME;
        work.remarks.extend(book.recovery_from(&episode, servers, usual));
    }
    // A long pause belongs to several faults.
    work.remarks.sort_by_key(|remark| remark.at);
    work.remarks.dedup_by(|one, other| one.at == other.at && one.text == other.text);

    if book.complete.len() == servers {
        let count = book.acknowledged.len();
        let mut text = format!("all {count} acknowledged writes are in the data of every server");
        if work.calls.total.unknown > 0 {
            text += "\nthe unknown ones were under way when their server ended, and were never acknowledged";
        }
        work.verified = Some(text);
    }
}

impl Book {
    /// Describes the first pause of the whole group and its longest one, and each server that has needed longer.
    fn recovery_from(
        &self,
        episode: &Range<Duration>,
        servers: usize,
        usual: Duration,
    ) -> Vec<Remark> {
        let remark = |at, server, text| Remark { at, server, text, is_fault: false };
        let length = |pause: &Range<Duration>| pause.end - pause.start;
        let end_of = |pause: &Range<Duration>| {
            let text = if pause.start.is_zero() {
                "the first write succeeds".to_owned()
            } else {
                format!("writes succeed again, after a pause of {:.1?}", length(pause))
            };
            remark(pause.end, None, text)
        };

        let pauses = self.pauses(episode, None);
        let Some(longest) = pauses.iter().max_by_key(|pause| length(pause)) else {
            return vec![remark(episode.start, None, "no further write succeeds".to_owned())];
        };
        let first = pauses.iter().find(|pause| length(pause) > usual);
        let mut remarks = match first {
            Some(first) if first == longest => vec![end_of(first)],
            Some(first) => vec![end_of(first), end_of(longest)],
            None => {
                let text = format!("writes continue; the longest pause is {:.1?}", length(longest));
                vec![remark(episode.start, None, text)]
            }
        };

        let recovered = first.map_or(episode.start, |pause| pause.end);
        for server in (0..servers).map(Machine::Server) {
            if let Some(own) = self.pauses(episode, Some(server)).into_iter().max_by_key(length)
                && own.start < recovered + LATE
                && own.end > recovered + 2 * LATE
            {
                remarks.push(remark(
                    own.end,
                    Some(server.number()),
                    format!("{server} writes again, too"),
                ));
            }
        }
        remarks
    }

    /// Returns the times between two acknowledged writes that overlap an episode. The first one of a run begins at 0.
    fn pauses(&self, episode: &Range<Duration>, server: Option<Machine>) -> Vec<Range<Duration>> {
        let mut pauses = Vec::new();
        let mut last = Duration::ZERO;
        for write in
            self.acknowledged.iter().filter(|it| server.is_none_or(|server| it.server == server))
        {
            if last < episode.end && episode.start < write.at {
                pauses.push(last..write.at);
            }
            last = write.at;
        }
        pauses
    }
}

/// Lets the picture open on the remarks.
fn draw(report: &mut Report) {
    let work = report.work.as_ref().expect("it has an application");
    let row = |at: Duration, server: Option<usize>, text: &str| Row {
        moment: Moment { at: SimTime::from_micros(at.as_micros() as u64), step: 0 },
        place: server.map_or(Place::Run, |number| Place::Node(NodeId::new(number as u64))),
        lines: vec![Line::Note(Note::new(Topic::Story, text))],
        state: None,
    };

    let mut rows = Vec::new();
    let mut whole = String::new();
    for Remark { at, server, text, is_fault } in &work.remarks {
        let text = if *is_fault { format!("FAULT: {text}") } else { text.clone() };
        rows.push(row(*at, *server, &text));
        whole += &format!("{:8.3}  {text}\n", at.as_secs_f64());
    }
    if let Some(verified) = work.verified.as_ref().and_then(|text| text.lines().next()) {
        rows.push(row(Duration::from_micros(report.ended.at.micros()), None, verified));
    }

    report.recording.merge(rows);
    report.recording.story = Some(Story { summary: None, whole, edits: Vec::new() });
}

/// Also raises the timeout of locks, if the node would refuse it otherwise.
fn set_election_timeout(settings: &mut Settings, time: SimTime) {
    let ticks = time.micros().div_ceil(settings.tick.as_micros() as u64);
    settings.configure_further(move |config| {
        config.election_timeout = Ticks::new(ticks);
        config.lock_timeout = config.lock_timeout.max(Ticks::new(ticks.saturating_mul(2)));
    });
}

/// A longer pause is never usual. A server that needs twice this time after the group gets its own remark.
const LATE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the remarks about a fault at 10 s, for writes at these seconds.
    fn story(times: &[u64]) -> Vec<String> {
        let write =
            |at: &u64| Write { key: *at, server: Machine::Server(0), at: Duration::from_secs(*at) };
        let book = Book { acknowledged: times.iter().map(write).collect(), ..Book::default() };
        let remarks = book.recovery_from(&(FAULT_TIME..3 * FAULT_TIME), 0, LATE);
        remarks.iter().map(|remark| format!("{:?} {}", remark.at, remark.text)).collect()
    }

    #[test]
    fn the_story_has_the_first_pause_after_a_fault_and_then_a_longer_one() {
        let expected = [
            "13s writes succeed again, after a pause of 3.0s",
            "20s writes succeed again, after a pause of 6.0s",
        ];
        assert_eq!(story(&[9, 10, 13, 14, 20]), expected);
        assert_eq!(story(&[50]), ["50s the first write succeeds"]);
        assert_eq!(story(&[10, 11, 12]), ["10s writes continue; the longest pause is 1.0s"]);
        assert_eq!(story(&[9]), ["10s no further write succeeds"]);
    }
}
