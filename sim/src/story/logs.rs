//! Receives the lines that an application logs with `tracing`, and the spans around them.

use std::fmt::Debug;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use hamok::internal::SortedMap;
use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::subscriber::NoSubscriber;
use tracing_core::{Dispatch, Event, Field, Interest, Level, Metadata, Subscriber, dispatcher};

/// Gets an event, and its text.
type Receive = fn(&Event<'_>, &str);

/// Passes events to the story, and events and spans to the subscriber of the test.
struct Tee {
    receive: Receive,
    outer: Dispatch,
    spans: Mutex<Spans>,
}

/// A span keeps the id that the subscriber of the test gives it. Those that it does not want get ids from the top.
#[derive(Default)]
struct Spans {
    open: SortedMap<u64, Span>,
    /// The entered spans of each task. All machines share this thread, but no span.
    entered: SortedMap<usize, Vec<u64>>,
    task: usize,
    own_ids: u64,
}

struct Span {
    metadata: &'static Metadata<'static>,
    /// The text of its ancestors, as of its creation.
    context: String,
    fields: String,
    handles: usize,
    is_own: bool,
}

/// Returns a subscriber that also serves the current one of this thread.
pub(super) fn subscriber(receive: Receive) -> Dispatch {
    // While only one subscriber exists, `tracing` asks the thread that first reaches a log line, and caches the
    // result for all threads. A thread without a subscriber would switch the line off.
    static SECOND: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::default()));
    LazyLock::force(&SECOND);

    let outer = dispatcher::get_default(Dispatch::clone);
    Dispatch::new(Tee { receive, outer, spans: Mutex::default() })
}

/// Names the task that runs next.
pub(super) fn set_task(subscriber: &Dispatch, task: usize) {
    subscriber.downcast_ref::<Tee>().expect("it is from this module").spans().task = task;
}

fn is_captured(metadata: &Metadata<'_>) -> bool {
    *metadata.level() <= Level::DEBUG
}

/// Returns a visitor that appends each field after a space.
fn writer(text: &mut String) -> impl FnMut(&Field, &dyn Debug) {
    |field: &Field, value: &dyn Debug| match field.name() {
        "message" => *text += &format!(" {value:?}"),
        name => *text += &format!(" {name}={value:?}"),
    }
}

impl Spans {
    fn current(&self) -> Option<u64> {
        self.entered.get(&self.task)?.last().copied()
    }

    fn entered(&mut self) -> &mut Vec<u64> {
        self.entered.entry(self.task).or_default()
    }

    /// Returns a span and its ancestors, such as ` order{id=7}: payment:`.
    fn text(&self, parent: Option<&Id>, is_contextual: bool) -> String {
        let current = self.current().filter(|_| is_contextual);
        let Some(span) = parent.map(Id::into_u64).or(current).and_then(|id| self.open.get(&id))
        else {
            return String::new();
        };

        let Span { metadata, context, fields, .. } = span;
        match fields.trim_start() {
            "" => format!("{context} {}:", metadata.name()),
            fields => format!("{context} {}{{{fields}}}:", metadata.name()),
        }
    }
}

impl Tee {
    /// No code of the application may run while this is locked.
    fn spans(&self) -> MutexGuard<'_, Spans> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_own(&self, span: &Id) -> bool {
        self.spans().open.get(&span.into_u64()).is_some_and(|span| span.is_own)
    }
}

impl Subscriber for Tee {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_captured(metadata) || self.outer.enabled(metadata)
    }

    fn event(&self, event: &Event<'_>) {
        if is_captured(event.metadata()) {
            let context = self.spans().text(event.parent(), event.is_contextual());
            let mut text = format!("{}{context}", event.metadata().level());
            event.record(&mut writer(&mut text));
            (self.receive)(event, &text);
        }
        if self.outer.enabled(event.metadata()) {
            self.outer.event(event);
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let metadata = span.metadata();
        let mut fields = String::new();
        span.record(&mut writer(&mut fields));

        let is_own = !self.outer.enabled(metadata);
        let id = if is_own {
            let mut spans = self.spans();
            spans.own_ids += 1;
            Id::from_u64(u64::MAX - spans.own_ids)
        } else if span.parent().is_some_and(|parent| self.is_own(parent)) {
            self.outer.new_span(&Attributes::new_root(metadata, span.values()))
        } else {
            self.outer.new_span(span)
        };

        let mut spans = self.spans();
        let context = spans.text(span.parent(), span.is_contextual());
        spans.open.insert(id.into_u64(), Span { metadata, context, fields, handles: 1, is_own });
        id
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        let mut fields = String::new();
        values.record(&mut writer(&mut fields));
        if let Some(span) = self.spans().open.get_mut(&span.into_u64()) {
            span.fields += &fields;
        }

        if !self.is_own(span) {
            self.outer.record(span, values);
        }
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        if !self.is_own(span) && !self.is_own(follows) {
            self.outer.record_follows_from(span, follows);
        }
    }

    fn enter(&self, span: &Id) {
        self.spans().entered().push(span.into_u64());
        if !self.is_own(span) {
            self.outer.enter(span);
        }
    }

    fn exit(&self, span: &Id) {
        let mut spans = self.spans();
        if let Some(position) = spans.entered().iter().rposition(|id| *id == span.into_u64()) {
            spans.entered().remove(position);
        }
        drop(spans);

        if !self.is_own(span) {
            self.outer.exit(span);
        }
    }

    fn clone_span(&self, span: &Id) -> Id {
        if let Some(span) = self.spans().open.get_mut(&span.into_u64()) {
            span.handles += 1;
        }
        if self.is_own(span) { span.clone() } else { self.outer.clone_span(span) }
    }

    fn try_close(&self, id: Id) -> bool {
        // The subscriber of the test may count handles that it has not got from this one.
        let is_last = if self.is_own(&id) {
            let mut spans = self.spans();
            let span = spans.open.get_mut(&id.into_u64()).expect("an own span is open");
            span.handles -= 1;
            span.handles == 0
        } else {
            self.outer.try_close(id.clone())
        };

        if is_last {
            self.spans().open.remove(&id.into_u64());
        }
        is_last
    }

    fn current_span(&self) -> Current {
        let spans = self.spans();
        if let Some(id) = spans.current()
            && let Some(span) = spans.open.get(&id).filter(|span| span.is_own)
        {
            return Current::new(Id::from_u64(id), span.metadata);
        }
        drop(spans);
        self.outer.current_span()
    }
}
