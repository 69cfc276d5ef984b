//! The tasks of an application, and what runs them.

use std::any::{Any, type_name};
use std::error::Error;
use std::hash::BuildHasher;
use std::panic::RefUnwindSafe;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::{io, thread};

use futures_channel::oneshot;
use hamok::Failure;

use super::observation::{Activity, Observed};
use super::panics::contained;

/// Runs the [tasks](crate::AppNode::spawn) of an application, and provides its random numbers and its date.
pub trait Runtime: Send + Sync + RefUnwindSafe {
    /// Polls a task until it completes. That must not happen within a step of the node.
    fn spawn(&self, name: &str, task: Pin<Box<dyn Future<Output = ()> + Send>>);

    /// Returns a random number below `end`, which is not 0.
    #[expect(clippy::disallowed_types, reason = "the simulator replaces this method")]
    fn random(&self, end: u64) -> u64 {
        std::hash::RandomState::new().hash_one(()) % end
    }

    /// Returns the [date](crate::AppNode::system_time) of the machine.
    #[expect(clippy::disallowed_types, reason = "the simulator replaces this method")]
    fn system_time(&self) -> std::time::SystemTime {
        std::time::SystemTime::now()
    }

    /// Whether the functions of the next updates run twice, as after a conflict. Only for the simulator.
    #[doc(hidden)]
    fn repeats_updates(&self) -> bool {
        false
    }
}

/// The result of a [spawned](crate::AppNode::spawn) task. The task continues if this is dropped.
///
/// The result is `None` if a panic or the end of its node has ended the task.
#[derive(Debug)]
pub struct Task<T>(oneshot::Receiver<T>);

/// The runtime of a platform that has none.
pub(crate) struct Threads;

impl<T: 'static> Task<T> {
    /// Returns the result of `work`, and the future that computes it. Only for the simulator.
    #[doc(hidden)]
    pub fn of(work: impl Future<Output = T>) -> (Self, impl Future<Output = ()>) {
        let (sender, result) = oneshot::channel();
        let sender = contained(sender);
        let run = async move {
            let output = work.await;
            Observed::begin(|| Activity::Return(error_in(&output, sender.is_canceled())));
            // The caller may have dropped the receiver.
            drop(sender.send(output));
        };
        (Self(result), run)
    }
}

impl<T> Future for Task<T> {
    type Output = Option<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<T>> {
        Pin::new(&mut self.0).poll(context).map(Result::ok)
    }
}

impl Runtime for Threads {
    #[expect(clippy::disallowed_methods, reason = "the simulator has its own runtime")]
    fn spawn(&self, name: &str, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(|| pollster::block_on(task)).expect("the system has a thread for the task");
    }
}

/// Describes the error that a task has returned. A task may return any type, so only the usual ones can be read.
fn error_in<T: 'static>(output: &T, is_ignored: bool) -> Option<String> {
    fn read<E: ToString + 'static>(output: &dyn Any) -> Option<Option<String>> {
        output.downcast_ref::<Result<(), E>>().map(|result| result.as_ref().err().map(E::to_string))
    }

    let known = read::<Failure>(output)
        .or_else(|| read::<Box<dyn Error>>(output))
        .or_else(|| read::<Box<dyn Error + Send + Sync>>(output))
        .or_else(|| read::<io::Error>(output))
        .or_else(|| read::<String>(output))
        .or_else(|| read::<&str>(output));
    known.unwrap_or_else(|| {
        let name = type_name::<T>().strip_prefix("core::result::").filter(|_| is_ignored)?;
        Some(format!("a {name} that nobody reads"))
    })
}
