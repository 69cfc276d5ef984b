//! What the seeds of a test have done together. A pass means little if they have done nothing.

use std::ops::Range;

use hamok::internal::SortedMap;

use crate::reports::{counted, labelled, outcomes};
use crate::simulation::{Report, Work};

#[derive(Default)]
pub(super) struct Summary {
    seeds: u64,
    faults: u64,
    /// Those that have reached a node.
    requests: u64,
    /// Only an application or an adapter has it.
    work: Option<Work>,
    /// Whether any run has reached each [stated](crate::Application::sometimes) situation.
    situations: SortedMap<String, bool>,
}

impl Summary {
    pub(super) fn add(&mut self, report: &Report) {
        let counts = &report.counts;
        self.seeds += 1;
        self.faults += counts.faults.values().chain(counts.server_faults.values()).sum::<u64>();
        self.requests += counts.requests;

        if let Some(work) = &report.work {
            let sum = self.work.get_or_insert_default();
            sum.rounds += work.rounds;
            sum.calls += &work.calls;
            sum.efforts += &work.efforts;
            for (subject, count) in &work.checked {
                *sum.checked.entry(subject).or_default() += count;
            }
        }
        for (name, is_reached) in &report.situations {
            *self.situations.entry(name.clone()).or_default() |= is_reached;
        }
    }

    /// Describes the passed runs of a test.
    pub(super) fn text(&self, test: &str) -> String {
        let name = if test.is_empty() { String::new() } else { format!("{test}: ") };
        let runs = format!(
            "{name}{}, {}",
            counted(self.seeds, "seed"),
            counted(self.faults, "random fault")
        );
        let Some(work) = &self.work else {
            return labelled(&[(
                "passed",
                format!("{runs}, {}", counted(self.requests, "request")),
            )]);
        };

        let mut calls = outcomes(&work.calls);
        let without_effect = work.efforts.calls_without_effect();
        if without_effect > 0 {
            calls += &format!("\n{without_effect} of the calls that are done have changed nothing");
        }

        let mut lines = if work.checked.is_empty() {
            vec![("passed", format!("{runs}, {}", counted(work.rounds, "round"))), ("calls", calls)]
        } else {
            let mut lines = vec![("passed", runs), ("calls", calls)];
            lines.extend(self.checks_of_adapter(work));
            lines
        };
        if work.calls.total.done == 0 {
            lines.push(("warning", "no useful work: no call has succeeded".to_owned()));
        }
        for text in work.efforts.warnings() {
            lines.push(("warning", text));
        }
        labelled(&lines)
    }

    /// Lists what the runs of an adapter have checked, and what they have not.
    fn checks_of_adapter(&self, work: &Work) -> Vec<(&'static str, String)> {
        let counts = work.checked.iter().map(|(subject, count)| counted(*count, subject));
        let mut lines = vec![("checked", Vec::from_iter(counts).join(", "))];
        if self.faults == 0 {
            lines.push(("warning", "no fault has occurred".to_owned()));
        }
        for (subject, count) in &work.checked {
            if *count == 0 {
                lines.push(("warning", format!("no {subject} was checked")));
            }
        }
        lines
    }

    pub(super) fn require_situations(&self, seeds: &Range<u64>) -> Result<(), String> {
        let mut missed = Vec::new();
        for (name, is_reached) in &self.situations {
            if !is_reached {
                missed.push(format!("{name:?}"));
            }
        }

        if missed.is_empty() {
            return Ok(());
        }
        Err(format!(
            "the seeds {seeds:?} pass, but none has reached {}\nRun more seeds, raise the rate of a \
             fault, or write a script for that case.",
            missed.join(" or ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::time::Duration;

    use hamok::{Failure, Jobs, Lock, Map, Queue, Service, Transaction};

    use super::*;
    use crate::{Application, Process, Profile, SimTime, Simulation};

    const STOCK: Map<u64, i64> = Map::new("stock");
    const DESK: Service<u64, u64> = Service::new(Jobs::new("desk"));
    const LIMITS: Map<u64, i64> = Map::new("limits");
    const ARCHIVE: Service<u64, u64> = Service::new(Jobs::new("archive"));
    const MAILS: Jobs<u64> = Jobs::new("mails");
    const INBOX: Queue<u64> = Queue::new("inbox");
    const LOCKS: [Lock<()>; 2] = [Lock::new("books"), Lock::new("prices")];

    /// Returns the warnings of a run that passes. Its servers also make writes that succeed.
    fn warnings(start: fn(&Process), round: impl AsyncFn(&Process) + 'static) -> Vec<String> {
        let application = Application::new(async move |node| {
            start(&node);
            node.repeat(async |_| {
                _ = node.retry(STOCK.set(0, 1)).await;
                round(&node).await;
            })
            .await;
        });
        let simulation = Simulation::new(0).profile(Profile::Calm).time(SimTime::from_secs(5));
        let report = simulation.test(application);
        assert!(report.passed(), "{report}");

        let mut summary = Summary::default();
        summary.add(&report);
        let text = summary.text("");
        text.lines()
            .filter_map(|line| Some(line.strip_prefix("warning")?.trim().to_owned()))
            .collect()
    }

    #[track_caller]
    fn assert_warns(warnings: &[String], parts: &[&str]) {
        assert_eq!(warnings.len(), parts.len(), "{warnings:#?}");
        for part in parts {
            assert!(
                warnings.iter().any(|it| it.contains(part)),
                "{part:?} is not in {warnings:#?}"
            );
        }
    }

    #[test]
    fn calls_that_never_have_their_effect_are_named() {
        let round = async |node: &Process| {
            let mut sale = Transaction::new();
            sale.require(STOCK.has_key(1));
            sale.add(STOCK.add(1, -1));
            _ = node.retry(sale.commit()).await;
            _ = node.retry(STOCK.update_if(0, 2, 7)).await;
            _ = node.retry(INBOX.pop()).await;
            _ = node.update(&STOCK, 0, |_| Err::<(), _>("sold out")).await;
            _ = node.update(&LIMITS, 0, |_| Ok::<(), ()>(())).await;
            _ = node.timeout(Duration::from_millis(500), node.request(&ARCHIVE, 1)).await;
            _ = node.request(&DESK.with_deadline(Duration::from_millis(200)), 1).await;
        };
        let expected = [
            "stock.has_key does not hold",
            "stock.update_if has never had an effect",
            "inbox.pop has never had an effect",
            "stock.update has never had an effect",
            "leaves the value as it is",
            "all requests of servers to archive in task",
            "all requests of servers to desk have failed",
        ];
        assert_warns(&warnings(|_| {}, round), &expected);
    }

    #[test]
    fn the_calls_of_a_shutdown_are_no_useful_work() {
        let restarts = Application::new(async |_| {}).script(|script| {
            let leader = script.leader().expect("the group has a leader");
            script.restart(leader);
            script.run_for(Duration::from_secs(2));
        });
        let mut summary = Summary::default();
        summary.add(&Simulation::new(0).test(restarts));
        assert!(summary.text("").contains("no useful work"), "{}", summary.text(""));
    }

    #[test]
    fn waits_that_never_end_are_named() {
        let start = |node: &Process| {
            let first = node.number() % 2;
            node.spawn("nightly", async move |node| {
                let _first = node.lock(&LOCKS[first], ()).await?;
                node.sleep(Duration::from_secs(1)).await;
                node.lock(&LOCKS[1 - first], ()).await.map(drop)
            });
            node.spawn("asker", async |node| node.ask(&DESK, 1).await.is_ok());
            node.spawn("worker", async |node| {
                node.retry(MAILS.push(1)).await?;
                node.work(&MAILS, async |_| pending::<Result<(), Failure>>().await).await
            });
        };
        let expected = [
            "the lock books, in a deadlock",
            "the lock prices, in a deadlock",
            "the outcome of a job of desk",
            "the function of a job of mails",
        ];
        assert_warns(&warnings(start, async |_| {}), &expected);
    }

    #[test]
    fn idle_workers_streams_standbys_and_polls_cause_no_warning() {
        let start = |node: &Process| {
            node.spawn("work", async |node| {
                node.work(&MAILS, async |_| Ok::<(), Failure>(())).await
            });
            node.spawn("serve", async |node| {
                node.serve(&DESK, async |_| Ok::<_, Failure>(1)).await
            });
            node.spawn("stream", async |node| node.changes(&INBOX).next().await.is_some());
            node.spawn("consumer", async |node| node.next_value(&INBOX).await);
            node.spawn("standby", async |node| {
                node.lock(&LOCKS[0], ()).await?.lost().await;
                Ok::<(), Failure>(())
            });

            // This one passes its guard on, and stands by again.
            node.spawn("election", async |node| {
                while let Ok(guard) = node.lock(&LOCKS[1], ()).await {
                    node.spawn("leader", async move |node| {
                        while guard.fence().is_some() {
                            node.sleep(Duration::from_secs(1)).await;
                        }
                    });
                }
            });
        };
        let round = async |node: &Process| _ = node.retry(STOCK.insert(1, 1)).await;
        assert_warns(&warnings(start, round), &[]);
    }
}
