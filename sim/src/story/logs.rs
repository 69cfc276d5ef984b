//! Receives the lines that an application logs with `tracing`.

use std::fmt::Debug;
use std::sync::LazyLock;

use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::subscriber::NoSubscriber;
use tracing_core::{Dispatch, Event, Field, Interest, Level, Metadata, Subscriber, dispatcher};

/// Passes events to the story, and events and spans to the subscriber of the test.
struct Tee {
    receive: fn(&Event<'_>),
    outer: Dispatch,
}

/// Returns a subscriber that also serves the current one of this thread.
pub(super) fn subscriber(receive: fn(&Event<'_>)) -> Dispatch {
    // While only one subscriber exists, `tracing` asks the thread that first reaches a log line, and caches the
    // result for all threads. A thread without a subscriber would switch the line off.
    static SECOND: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::default()));
    LazyLock::force(&SECOND);

    Dispatch::new(Tee { receive, outer: dispatcher::get_default(Dispatch::clone) })
}

/// Returns the level, the message and the fields of an event.
pub(super) fn text_of(event: &Event<'_>) -> String {
    let mut text = event.metadata().level().to_string();
    event.record(&mut |field: &Field, value: &dyn Debug| match field.name() {
        "message" => text += &format!(" {value:?}"),
        name => text += &format!(" {name}={value:?}"),
    });
    text
}

fn is_captured(metadata: &Metadata<'_>) -> bool {
    !metadata.is_span() && *metadata.level() <= Level::DEBUG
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
            (self.receive)(event);
            if !self.outer.enabled(event.metadata()) {
                return;
            }
        }
        self.outer.event(event);
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.outer.new_span(span)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        self.outer.record(span, values);
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.outer.record_follows_from(span, follows);
    }

    fn enter(&self, span: &Id) {
        self.outer.enter(span);
    }

    fn exit(&self, span: &Id) {
        self.outer.exit(span);
    }

    fn clone_span(&self, span: &Id) -> Id {
        self.outer.clone_span(span)
    }

    fn try_close(&self, span: Id) -> bool {
        self.outer.try_close(span)
    }

    fn current_span(&self) -> Current {
        self.outer.current_span()
    }
}
