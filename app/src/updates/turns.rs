//! The calls with which a line takes turns. [`Queue`] has their commands.

use std::panic::Location;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use hamok::codecs::Bytes;
use hamok::internal::update_parts::line::{Facts, Input, Standing};
use hamok::internal::update_parts::{LineId, Queue, Subject};
use hamok::results::LockRequest;
use hamok::{Call, Cbor, Collection, Failure, Lock, Ticks};

use crate::calls::inbox::Origin;
use crate::calls::retry::Persistence::{self, Once, Retry};
use crate::holdings::holding::{self, End};
use crate::holdings::keeper::Held;
use crate::shared::Shared;
use crate::support::watch::unless;

pub(super) struct Turns {
    shared: Arc<Shared>,
    pub(super) queue: Queue,
    lock: Lock<(), Cbor>,
    is_client: bool,
    /// The place with which the line has last joined, until it has left.
    place: Option<u32>,
    /// Only a client uses it.
    ahead: Ahead,
    /// Dropping it ends the request for the lock.
    lock_request: Option<oneshot::Sender<()>>,
    answers: FuturesUnordered<BoxFuture<'static, Answer>>,
}

/// The place before that of a client.
enum Ahead {
    Unknown,
    /// Its follow is under way.
    Requested(Bytes),
    Followed(Bytes),
    Gone,
}

/// The end of a call for a place.
enum Answer {
    /// With the key of the place before it.
    Joined(u32, Option<Bytes>),
    Followed(u32),
    Other(Input),
}

impl Turns {
    pub(super) fn new(shared: &Arc<Shared>, subject: &Subject, id: LineId) -> Self {
        Self {
            shared: Arc::clone(shared),
            queue: Queue::new(subject, id),
            lock: subject.turns(),
            is_client: shared.holdings.process.get().is_client,
            place: None,
            ahead: Ahead::Unknown,
            lock_request: None,
            answers: FuturesUnordered::new(),
        }
    }

    /// Adds what the process sees of the queue.
    pub(super) fn look(&mut self, facts: &mut Facts) {
        if self.is_client {
            facts.standing = self.standing_of_client();
            return;
        }

        let key = self.place.map(|place| self.queue.key(place));
        *facts = self.shared.inspect(|node| Facts {
            sees_queue: node.sees_places(&self.queue),
            standing: key.as_ref().map_or(Standing::Unseen, |key| node.standing(&self.queue, key)),
            ..*facts
        });
    }

    fn standing_of_client(&mut self) -> Standing {
        if let Ahead::Followed(key) = &self.ahead
            && self.shared.inspect(|node| node.standing(&self.queue, key)) == Standing::Unseen
        {
            self.set_ahead(Ahead::Gone);
        }
        match self.ahead {
            Ahead::Unknown => Standing::Unseen,
            Ahead::Requested(_) | Ahead::Followed(_) => Standing::Behind,
            Ahead::Gone => Standing::First,
        }
    }

    /// Ends the follow, if there is one.
    fn set_ahead(&mut self, ahead: Ahead) {
        if let Ahead::Requested(key) | Ahead::Followed(key) =
            std::mem::replace(&mut self.ahead, ahead)
        {
            self.shared.spawn(submit(&self.shared, self.queue.follow(key, false), Retry).map(drop));
        }
    }

    pub(super) fn poll_input(&mut self, context: &mut Context<'_>) -> Poll<Input> {
        let Poll::Ready(Some(answer)) = self.answers.poll_next_unpin(context) else {
            return Poll::Pending;
        };
        Poll::Ready(match answer {
            Answer::Joined(place, previous) => {
                if self.is_client && self.place == Some(place) {
                    self.follow(place, previous);
                }
                Input::Kept(place)
            }
            Answer::Followed(place) => {
                if let Ahead::Requested(key) = &self.ahead
                    && self.place == Some(place)
                {
                    self.ahead = Ahead::Followed(key.clone());
                }
                Input::Look
            }
            Answer::Other(input) => input,
        })
    }

    pub(super) fn join(&mut self, place: u32, lifetime: u64) {
        self.place = Some(place);
        self.set_ahead(Ahead::Unknown);

        let joined = submit(&self.shared, self.queue.join(place, self.ticks(lifetime)), Once);
        self.await_answer(joined.map(move |result| match result {
            Ok(previous) => Answer::Joined(place, previous),
            Err(_) => Answer::Other(Input::Lapsed(place)),
        }));
    }

    fn follow(&mut self, place: u32, previous: Option<Bytes>) {
        let Some(key) = previous else { return self.set_ahead(Ahead::Gone) };
        let followed = submit(&self.shared, self.queue.follow(key.clone(), true), Retry);
        self.set_ahead(Ahead::Requested(key));
        self.await_answer(followed.map(move |result| match result {
            Ok(()) => Answer::Followed(place),
            Err(_) => Answer::Other(Input::Lapsed(place)),
        }));
    }

    pub(super) fn renew(&mut self, place: u32, lifetime: u64) {
        let renewed = submit(&self.shared, self.queue.renew(place, self.ticks(lifetime)), Once);
        self.await_answer(renewed.map(move |result| match result {
            Ok(Ok(_)) => Answer::Other(Input::Kept(place)),
            Ok(Err(_)) => Answer::Other(Input::Lapsed(place)),
            Err(_) => Answer::Other(Input::Look),
        }));
    }

    /// The calls continue after the end of the line.
    pub(super) fn leave(&mut self, place: u32) {
        self.place = None;
        self.set_ahead(Ahead::Unknown);
        // The task of the lock leaves the queue once it has released the lock.
        if self.lock_request.take().is_none() {
            self.shared.spawn(submit(&self.shared, self.queue.leave(place), Retry).map(drop));
        }
    }

    pub(super) fn request_lock(&mut self, place: u32) {
        let (request, has_ended) = oneshot::channel();
        let (grant, is_granted) = oneshot::channel::<()>();
        self.lock_request = Some(request);

        let shared = Arc::clone(&self.shared);
        let lock = self.lock.clone();
        let leave = self.queue.leave(place);
        self.shared.spawn(async move {
            hold(&shared, &lock, grant, has_ended).await;
            drop(submit(&shared, leave, Retry).await);
        });
        self.await_answer(is_granted.map(move |_| Answer::Other(Input::LockAnswered(place))));
    }

    fn await_answer(&mut self, answer: impl Future<Output = Answer> + Send + 'static) {
        self.answers.push(answer.boxed());
    }

    fn ticks(&self, milliseconds: u64) -> Ticks {
        self.shared.settings.ticks(Duration::from_millis(milliseconds)).max(Ticks::new(1))
    }
}

/// Submits a call at once, so that the calls keep their order.
fn submit<R: Send + 'static>(
    shared: &Shared,
    call: Call<R>,
    persistence: Persistence,
) -> impl Future<Output = Result<R, Failure>> + use<R> {
    let (request, ticket) = call.into_parts().expect("it encodes nothing");
    let origin = Origin { is_of_update: true, ..Origin::default() };
    let reply = shared.request_with(request, persistence, origin);
    async move { ticket.redeem(reply.await?) }
}

/// Requests the lock, and releases it once `has_ended` completes. Drops `grant` when the request is granted, or has failed.
async fn hold(
    shared: &Arc<Shared>,
    lock: &Lock<(), Cbor>,
    grant: impl Sized,
    mut has_ended: impl Future + Unpin,
) {
    // A process that shuts down requests no lock.
    let untyped = Lock::named(lock.name().to_owned()).expect("the name is that of a handle");
    let subject = holding::Subject::Lock(untyped, Location::caller());
    let index = |request: LockRequest| Some(request.index());
    let is_open = shared.holdings.process.get().is_open();
    let held = if is_open {
        Held::request(shared, subject, lock.acquire(()), index).await.ok()
    } else {
        None
    };

    let is_awaited = match &held {
        Some(held) => unless(&mut has_ended, granted(shared, held)).await.is_some(),
        None => true,
    };
    drop(grant);
    if is_awaited {
        has_ended.await;
    }

    let Some(held) = held else { return };
    held.end(End::Release);
    // If this fails, the group removes the request later.
    drop(held.removed().await);
}

/// Also returns if the request has failed.
async fn granted(shared: &Shared, held: &Held) {
    loop {
        let changed = held.state.changed();
        let may_be_granted = held.touch();
        let index = held.state.get().index;
        let is_granted = |index| shared.inspect(|node| held.subject.is_granted(node, index));
        if !may_be_granted || index.is_some_and(is_granted) {
            return;
        }
        changed.await;
    }
}
