//! Keeps the panics of an application away from its node. It is not part of the stable API.
//!
//! A node runs some code of the application: wakers, hooks, the log and the metrics. The waker of macroquad always panics.
//!
//! | the node | use | cost |
//! |---|---|---|
//! | calls such code | [`contain`] | none |
//! | stores a waker, or a sender with one | `contained` | one branch |
//! | lets another crate store the waker | [`shielded`] | one allocation |
//!
//! An event needs the last form. A panic within its loop would skip the other waiters, and damage its list.
//!
//! A waker that has panicked is woken again, although the panic hook reports each panic. It may belong to a combinator
//! such as `FuturesUnordered`, which only polls a future after its waker was called.

#[cfg(not(panic = "unwind"))]
use aborting as strategy;
pub(crate) use strategy::{Contained, contained};
pub use strategy::{Shielded, contain, shield, shielded};
#[cfg(panic = "unwind")]
use unwinding as strategy;

/// The sender of a result that the application awaits. Its drop wakes the receiver, too.
pub(crate) type Sender<T> = Contained<futures_channel::oneshot::Sender<T>>;

#[cfg(panic = "unwind")]
mod unwinding {
    use std::ops::Deref;
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::pin::Pin;
    use std::sync::Arc;
    use std::task::{Context, Poll, Wake, Waker};

    /// A value that is consumed or dropped within [`contain`]. It is only `None` after that.
    #[derive(Debug)]
    pub(crate) struct Contained<T>(Option<T>);

    /// The future of [`shielded`].
    #[derive(Debug)]
    #[must_use]
    pub struct Shielded<F> {
        future: F,
        /// The waker of the last poll.
        waker: Option<Arc<Contained<Waker>>>,
    }

    /// Runs code of the application, and ignores its panic. The panic hook has already reported it.
    #[inline]
    pub fn contain(run: impl FnOnce()) {
        drop(catch_unwind(AssertUnwindSafe(run)));
    }

    pub(crate) fn contained<T>(value: T) -> Contained<T> {
        Contained(Some(value))
    }

    /// Returns a waker that wakes this one, and never panics.
    pub fn shield(waker: Waker) -> Waker {
        Arc::new(contained(waker)).into()
    }

    /// Polls a future with a waker that never panics.
    pub fn shielded<F: Future + Unpin>(future: F) -> Shielded<F> {
        Shielded { future, waker: None }
    }

    impl<T> Contained<T> {
        fn consume(&mut self, consume: impl FnOnce(T)) {
            if let Some(value) = self.0.take() {
                contain(|| consume(value));
            }
        }
    }

    impl Contained<Waker> {
        pub(crate) fn wake(mut self) {
            self.consume(Waker::wake);
        }
    }

    impl<T> super::Sender<T> {
        pub(crate) fn send(mut self, value: T) -> Result<(), T> {
            // The channel stores the value before it wakes the receiver.
            let mut result = Ok(());
            self.consume(|sender| result = sender.send(value));
            result
        }
    }

    impl<T> Deref for Contained<T> {
        type Target = T;

        fn deref(&self) -> &T {
            self.0.as_ref().expect("it is not consumed")
        }
    }

    impl<T> Drop for Contained<T> {
        fn drop(&mut self) {
            self.consume(drop);
        }
    }

    impl Wake for Contained<Waker> {
        fn wake(self: Arc<Self>) {
            self.wake_by_ref();
        }

        fn wake_by_ref(self: &Arc<Self>) {
            contain(|| Waker::wake_by_ref(self));
        }
    }

    impl<F: Future + Unpin> Future for Shielded<F> {
        type Output = F::Output;

        fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
            let Self { future, waker } = self.get_mut();
            waker.take_if(|last| !last.will_wake(context.waker()));
            let waker = waker.get_or_insert_with(|| Arc::new(contained(context.waker().clone())));

            Pin::new(future).poll(&mut Context::from_waker(&Arc::clone(waker).into()))
        }
    }
}

/// No panic can be caught, as in WebAssembly. So these forms add no code.
#[cfg(not(panic = "unwind"))]
mod aborting {
    pub(crate) use std::convert::identity as contained;
    pub use std::convert::{identity as shield, identity as shielded};

    pub(crate) type Contained<T> = T;
    /// The future itself.
    pub type Shielded<F> = F;

    /// Runs code of the application.
    #[inline(always)]
    pub fn contain(run: impl FnOnce()) {
        run();
    }
}
