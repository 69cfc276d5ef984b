//! A worker whose jobs run until the test ends them.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

use hamok::Jobs;
use hamok::events::{Event, JobsEvent};
use hamok::results::JobFailure;
use hamok_app::Job;

use super::bench::{AppBench, Called};

pub(super) const JOBS: Jobs<u64> = Jobs::new("jobs").with_max_attempts(20);

pub(super) struct Worker {
    pub(super) future: Called<()>,
    /// The future of the job owns the execution.
    current: Rc<RefCell<Weak<RefCell<Execution>>>>,
}

struct Execution {
    job: Job<u64>,
    rest: Option<Rest>,
    waker: Waker,
}

/// The code with which a job ends.
pub(super) type Rest = fn() -> Result<(), String>;

impl Worker {
    pub(super) fn start(bench: &mut AppBench) -> Self {
        Self::stopping(bench, None)
    }

    /// Pushes a job, and returns a worker that executes it.
    #[track_caller]
    pub(super) fn busy(bench: &mut AppBench) -> Self {
        let worker = Self::start(bench);
        bench.execute(JOBS.push(5));
        assert_eq!(worker.job().value, 5);
        worker
    }

    pub(super) fn stopping(bench: &mut AppBench, after: Option<Duration>) -> Self {
        let current = Rc::new(RefCell::new(Weak::new()));
        let shared = Rc::clone(&current);
        let execute = move |job| {
            let execution = Execution { job, rest: None, waker: Waker::noop().clone() };
            let execution = Rc::new(RefCell::new(execution));
            shared.replace(Rc::downgrade(&execution));
            poll_fn(move |context| {
                let mut execution = execution.borrow_mut();
                execution.waker = context.waker().clone();
                execution.rest.map_or(Poll::Pending, |rest| Poll::Ready(rest()))
            })
        };

        let future = bench.spawn(async move |node| match after {
            Some(time) => node.work_until(&JOBS, node.sleep(time), execute).await,
            None => node.work(&JOBS, execute).await,
        });
        Self { future, current }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.current.borrow().strong_count() > 0
    }

    #[track_caller]
    pub(super) fn job(&self) -> Job<u64> {
        self.execution().borrow().job.clone()
    }

    #[track_caller]
    pub(super) fn finish(&self, bench: &mut AppBench, rest: Rest) {
        self.execution().borrow_mut().rest = Some(rest);
        self.execution().borrow().waker.wake_by_ref();
        bench.settle();
    }

    #[track_caller]
    fn execution(&self) -> Rc<RefCell<Execution>> {
        self.current.borrow().upgrade().expect("a job should run")
    }
}

impl AppBench {
    pub(super) fn claims(&self) -> usize {
        self.subject.runner.node().jobs(&JOBS).own_claims().count()
    }

    pub(super) fn jobs(&self) -> usize {
        self.subject.runner.node().jobs(&JOBS).iter().count()
    }

    pub(super) fn job_events(&self) -> Vec<JobsEvent<u64>> {
        let mut events = Vec::new();
        for event in &self.subject.events {
            if let Event::Changed(change) = event
                && let Some(Ok(event)) = JOBS.event(change)
            {
                events.push(event);
            }
        }
        events
    }

    /// Returns why attempts have failed.
    pub(super) fn job_failures(&self) -> Vec<JobFailure> {
        let mut failures = Vec::new();
        for event in self.job_events() {
            if let JobsEvent::Returned { failure, .. } = event {
                failures.push(failure);
            }
        }
        failures
    }
}
