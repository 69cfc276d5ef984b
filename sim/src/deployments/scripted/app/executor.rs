//! Runs the futures of a test. A future is only polled after it was woken.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Waker};

use futures_util::future::LocalBoxFuture;

use super::probe::Probe;
use crate::deployments::process::Wakeup;

#[derive(Default)]
pub(super) struct Executor(Vec<Weak<Slot>>);

/// A future of the application. It is dropped with this handle.
pub(super) struct Spawned<T> {
    slot: Rc<Slot>,
    output: Rc<Cell<Option<T>>>,
}

struct Slot {
    /// `None` once it has completed.
    future: RefCell<Option<LocalBoxFuture<'static, ()>>>,
    wakeup: Arc<Wakeup>,
    task: Option<u64>,
    is_blocked: Cell<bool>,
}

impl Executor {
    pub(super) fn spawn<T: 'static>(
        &mut self,
        task: Option<u64>,
        future: LocalBoxFuture<'static, T>,
    ) -> Spawned<T> {
        let output = Rc::new(Cell::new(None));
        let target = Rc::clone(&output);
        let slot = Rc::new(Slot {
            future: RefCell::new(Some(Box::pin(async move { target.set(Some(future.await)) }))),
            wakeup: Arc::default(),
            task,
            is_blocked: Cell::new(false),
        });

        slot.waker().wake();
        self.0.push(Rc::downgrade(&slot));
        Spawned { slot, output }
    }

    /// Polls each woken future once. Returns whether there was one.
    pub(super) fn poll(&mut self, probe: &Probe) -> bool {
        self.0.retain(|slot| slot.strong_count() > 0);

        let mut has_polled = false;
        for slot in self.0.iter().filter_map(Weak::upgrade) {
            if !slot.is_blocked.get() && slot.wakeup.take() {
                let outer = std::mem::replace(&mut probe.get().task, slot.task);
                slot.poll();
                probe.get().task = outer;
                has_polled = true;
            }
        }
        has_polled
    }
}

impl<T> Spawned<T> {
    pub(super) fn has_ended(&self) -> bool {
        self.slot.future.borrow().is_none()
    }

    #[track_caller]
    pub(super) fn output(&self) -> T {
        self.output.take().expect("the future should have completed")
    }

    /// A blocked future is not polled, as if its thread were computing.
    pub(super) fn set_blocked(&self, is_blocked: bool) {
        self.slot.is_blocked.set(is_blocked);
    }
}

impl Slot {
    fn waker(&self) -> Waker {
        Arc::clone(&self.wakeup).into()
    }

    fn poll(&self) {
        let mut future = self.future.borrow_mut();
        if let Some(running) = &mut *future
            && running.as_mut().poll(&mut Context::from_waker(&self.waker())).is_ready()
        {
            *future = None;
        }
    }
}
