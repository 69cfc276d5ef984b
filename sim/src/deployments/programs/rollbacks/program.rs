//! One version of the application. It writes to every kind of collection, and judges all that it reads.

use std::cell::RefCell;
use std::convert::Infallible;
use std::error::Error;
use std::fmt::Debug;
use std::rc::Rc;

use futures_util::future::{join3, ready};
use hamok::codecs::{Codec, RecordCodec};
use hamok::internal::SortedSet;
use hamok::{
    Collection, Emitter, Failure, Jobs, Lock, Map, Queue, Record, Refusal, RemoteMap, Ticks,
    ViewError,
};

use super::profiles::{OldProfile, Profile};
use crate::deployments::programs::process::Process;

#[derive(Clone, Copy, Debug)]
pub(super) struct Codecs {
    pub(super) is_old_postcard: bool,
    pub(super) is_new_postcard: bool,
}

/// What all processes have written. It survives their crashes.
pub(super) struct Book {
    pub(super) codecs: Codecs,
    /// The name and the value of each field.
    written: RefCell<SortedSet<(&'static str, String)>>,
    /// The fields that an acknowledged update has set in the entry [`UPDATED`].
    updated: RefCell<SortedSet<&'static str>>,
}

pub(super) struct Program<'a, P, C> {
    node: &'a Process,
    book: &'a Rc<Book>,
    map: Map<u8, P, C>,
    /// It is often dropped, so the versions race for its types.
    scratch: Map<u8, P, C>,
    queue: Queue<P, C>,
    record: Record<P, C>,
    remote: RemoteMap<u8, P, C>,
    lock: Lock<P, C>,
    emitter: Emitter<P, (), C>,
    jobs: Jobs<P, C>,
}

const JOBS: &str = "jobs";

/// The key that only updates change.
const UPDATED: u8 = 9;

impl Codecs {
    pub(super) fn situations(self) -> &'static [&'static str] {
        if !self.are_default() {
            return &["a call is refused for its types"];
        }
        &[
            "a version reads a value of the other",
            "a field survives an update of the other version",
            "a job waits for the new version",
        ]
    }

    fn are_default(self) -> bool {
        !self.is_old_postcard && !self.is_new_postcard
    }
}

impl Book {
    pub(super) fn new(codecs: Codecs) -> Self {
        Self { codecs, written: RefCell::default(), updated: RefCell::default() }
    }
}

impl<'a, P: Profile, C: RecordCodec + Codec<P> + Codec<u8>> Program<'a, P, C> {
    pub(super) fn new(node: &'a Process, book: &'a Rc<Book>) -> Self {
        Self {
            node,
            book,
            map: Map::new("map"),
            scratch: Map::new("scratch"),
            queue: Queue::new("queue"),
            record: Record::new("record"),
            remote: RemoteMap::new("remote"),
            lock: Lock::new("lock"),
            emitter: Emitter::new("emitter"),
            // Crashes use up attempts.
            jobs: Jobs::new(JOBS).with_max_attempts(50),
        }
    }

    pub(super) async fn run(&self) {
        let rounds = self.node.repeat(async |_| {
            let result = self.round().await;
            self.judge_failure(result);
        });
        let work = self.node.work(&self.jobs, |job| {
            self.judge(Some(job.value));
            ready(Ok::<_, Infallible>(()))
        });
        let ((), worked, listened) = join3(rounds, work, self.listen()).await;
        self.judge_failure(worked.and(listened));
    }

    async fn round(&self) -> Result<(), Failure> {
        let (node, key) = (self.node, self.node.random(0..3) as u8);
        match node.random(0..13) {
            0 => self.judge(node.retry(self.map.set(key, self.write(false))).await?),
            1 => self.judge(node.retry(self.map.read(key)).await?),
            2 => self.update().await?,
            3 => node.retry(self.queue.push(self.write(false))).await?,
            4 => self.judge(node.retry(self.queue.pop()).await?),
            5 => self.use_record().await?,
            6 => self.judge(node.retry(self.remote.set(key, self.write(false))).await?),
            7 => self.judge(node.retry(self.remote.get(key)).await?),
            8 => self.use_lock().await?,
            9 => drop(node.call(self.emitter.notify("news", self.write(false))).await?),
            10 => {
                // Some are due after the rollback.
                let jobs = self.jobs.clone().with_delay(Ticks::new(node.random(0..200)));
                node.retry(jobs.push(self.write(key > 0))).await?;
            }
            11 => self.judge(node.retry(self.scratch.set(key, self.write(false))).await?),
            _ => drop(node.retry(self.scratch.drop_collection()).await?),
        }
        if node.server().is_some() {
            self.judge_local(node.read(|view| view.map(&self.map).get(key)));
            self.judge_local(node.read(|view| view.map(&self.scratch).get(key)));
            self.judge_local(node.read(|view| view.queue(&self.queue).peek()));
        }
        Ok(())
    }

    /// Sets the own field of an entry. The other version must not have erased it since the last time.
    async fn update(&self) -> Result<(), Failure> {
        let must_remain = self.book.updated.borrow().contains(&P::OWN_FIELD);
        let text = self.write(false).own_field().to_owned();
        let replace = move |value: &mut Option<P>| {
            Ok::<_, Infallible>(value.replace(P::new(text.clone(), false)))
        };
        let Ok(before) = self.node.update(&self.map, UPDATED, replace).await?;

        let has_field = before.as_ref().is_some_and(|before| !before.own_field().is_empty());
        assert!(has_field || !must_remain, "an update has erased the field {}", P::OWN_FIELD);
        if must_remain && self.book.updated.borrow().len() == 2 {
            self.node.reached("a field survives an update of the other version");
        }
        self.book.updated.borrow_mut().insert(P::OWN_FIELD);
        self.judge(before);
        Ok(())
    }

    async fn use_record(&self) -> Result<(), Failure> {
        let before = self.node.retry(self.record.insert_instance(&self.write(false))).await?;
        self.judge(before.instance().ok());
        self.judge(self.node.retry(self.record.read_instance()).await?.instance().ok());
        Ok(())
    }

    async fn use_lock(&self) -> Result<(), Failure> {
        let guard = self.node.try_lock(&self.lock, self.write(false)).await?;
        if self.node.server().is_some() {
            let holder = self.node.read(|view| view.lock(&self.lock).holder());
            self.judge_local(holder.map(|holder| holder.map(|holder| holder.value)));
        }
        drop(guard);
        Ok(())
    }

    async fn listen(&self) -> Result<(), Failure> {
        let mut events = self.node.emitted(&self.emitter);
        self.node.retry(self.emitter.subscribe("news", ())).await?;
        while let Some(event) = events.next().await {
            self.judge(event.ok().map(|event| event.payload));
        }
        Ok(())
    }

    fn write(&self, is_special: bool) -> P {
        let mut written = self.book.written.borrow_mut();
        let text = written.len().to_string();
        written.insert((P::OWN_FIELD, text.clone()));
        P::new(text, is_special)
    }

    /// The field is empty if the other version has written the value.
    fn judge(&self, read: Option<P>) {
        let Some(read) = read else { return };
        if read.own_field().is_empty() && self.book.codecs.are_default() {
            return self.node.reached("a version reads a value of the other");
        }
        let field = (P::OWN_FIELD, read.own_field().to_owned());
        assert!(self.book.written.borrow().contains(&field), "nobody has written {read:?}");
    }

    fn judge_local(&self, read: Result<Option<P>, ViewError>) {
        match read {
            Ok(read) => self.judge(read),
            Err(error) => self.refused(&error),
        }
    }

    /// Faults may end a call in many ways, which other programs judge.
    fn judge_failure(&self, result: Result<(), Failure>) {
        if let Err(
            failure @ (Failure::Refused(Refusal::OtherShape)
            | Failure::NeedsCodec(_)
            | Failure::Value(_)),
        ) = result
        {
            self.refused(&failure);
        }
    }

    fn refused(&self, error: &dyn Debug) {
        assert!(!self.book.codecs.are_default(), "the default codec fails with {error:?}");
        self.node.reached("a call is refused for its types");
    }
}

/// After the rollback, only the jobs remain that the old version cannot decode, and they wait.
pub(super) async fn check_jobs(node: &Process, codecs: Codecs) -> Result<(), Box<dyn Error>> {
    let jobs = Jobs::<OldProfile>::new(JOBS);
    node.retry(hamok::sync()).await?;
    let counts = node.read(|view| view.jobs(&jobs).counts());
    assert_eq!(counts.failed, 0, "a job has become a dead letter");
    if !codecs.are_default() {
        return Ok(());
    }

    let is_runnable = node.read(|view| view.jobs(&jobs).iter().any(|job| job.value.is_ok()));
    if is_runnable || counts.total() != counts.ready {
        return Err(format!("jobs remain: {counts:?}").into());
    }
    if counts.ready > 0 {
        node.reached("a job waits for the new version");
    }
    Ok(())
}
