//! Runs futures, each for one promise of TypeScript.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::mem;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use futures_channel::oneshot;

use crate::calls::Running;
use crate::list;
use crate::value::Value;

#[derive(Default)]
pub(crate) struct Tasks {
    running: BTreeMap<u64, (Running, Waker)>,
    woken: Woken,
    pub(crate) mail: Mail,
}

type Woken = Arc<Mutex<Vec<u64>>>;

/// Connects the tasks with TypeScript.
#[derive(Clone, Default)]
pub(crate) struct Mail(Rc<RefCell<Mailbox>>);

#[derive(Default)]
struct Mailbox {
    outputs: Vec<u8>,
    /// By the id of the task, and the subject of the signal.
    receivers: BTreeMap<(u64, Signal), oneshot::Sender<Value>>,
}

/// What TypeScript passes to a running task.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Signal {
    /// Release the lock, or take no further job.
    End,
    /// The job has ended, with `true` or the text of an error.
    JobEnded,
}

struct Wakeup(u64, Woken);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.1.lock().expect("a panic ends the engine").push(self.0);
    }
}

impl Tasks {
    /// Returns a waker for work that is no task. Ids begin at 1.
    pub(crate) fn waker(&self) -> Waker {
        Arc::new(Wakeup(0, Arc::clone(&self.woken))).into()
    }

    pub(crate) fn spawn(&mut self, id: u64, task: Running) {
        let waker = Waker::from(Arc::new(Wakeup(id, Arc::clone(&self.woken))));
        waker.wake_by_ref();
        self.running.insert(id, (task, waker));
    }

    pub(crate) fn remove(&mut self, id: u64) {
        self.running.remove(&id);
        for signal in [Signal::End, Signal::JobEnded] {
            self.mail.0.borrow_mut().receivers.remove(&(id, signal));
        }
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.woken.lock().expect("a panic ends the engine").is_empty()
    }

    /// Polls the tasks that were woken, in that order.
    pub(crate) fn poll(&mut self) {
        let woken = mem::take(&mut *self.woken.lock().expect("a panic ends the engine"));
        for id in woken {
            let Some((task, waker)) = self.running.get_mut(&id) else { continue };
            let Poll::Ready(result) = task.as_mut().poll(&mut Context::from_waker(waker)) else {
                continue;
            };
            self.remove(id);
            match result {
                Ok(value) => self.mail.send_named("done", &[id.into(), value]),
                Err(error) => self.mail.send(&list!["failed", id, error]),
            }
        }
    }
}

impl Mail {
    pub(crate) fn send(&self, output: &Value) {
        output.write(&mut self.0.borrow_mut().outputs);
    }

    /// Like `send` with a list that begins with `name`, but faster.
    pub(crate) fn send_named(&self, name: &str, items: &[Value]) {
        Value::write_named(name, items, &mut self.0.borrow_mut().outputs);
    }

    /// Moves the encoded outputs to the end of `to`.
    pub(crate) fn move_outputs(&self, to: &mut Vec<u8>) {
        to.append(&mut self.0.borrow_mut().outputs);
    }

    /// Returns the next such signal for a task.
    pub(crate) fn expect(&self, id: u64, signal: Signal) -> oneshot::Receiver<Value> {
        let (sender, receiver) = oneshot::channel();
        self.0.borrow_mut().receivers.insert((id, signal), sender);
        receiver
    }

    pub(crate) fn signal(&self, id: u64, signal: Signal, value: Value) {
        let receiver = self.0.borrow_mut().receivers.remove(&(id, signal));
        // The task may have ended.
        drop(receiver.map(|receiver| receiver.send(value)));
    }
}
