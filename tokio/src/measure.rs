//! Measurements for the `metrics` facade. Without a recorder, they cost almost nothing.

use std::time::Duration;

use hamok::Failure;

/// Records the duration and the outcome of a call.
pub(crate) fn call(failure: Option<&Failure>, duration: Duration) {
    let outcome = match failure {
        // A literal label needs no allocation.
        None => {
            return metrics::histogram!("hamok_call_seconds", "outcome" => "done").record(duration);
        }
        Some(Failure::Refused(_)) => "refused",
        Some(Failure::NotExecuted(_)) => "not_executed",
        Some(Failure::Unknown(_)) => "unknown",
        Some(_) => "failed",
    };
    metrics::histogram!("hamok_call_seconds", "outcome" => outcome).record(duration);
}

/// Records the duration of a write to the disk, and the size of the log after it.
pub(crate) fn write(duration: Duration, log_bytes: u64) {
    metrics::histogram!("hamok_write_seconds").record(duration);
    // Exact up to 2^53.
    metrics::gauge!("hamok_log_bytes").set(log_bytes as f64);
}

/// Records a message that was dropped because its receiver is slow.
pub(crate) fn dropped_message() {
    metrics::counter!("hamok_dropped_messages_total").increment(1);
}

/// Records the total of dropped log lines, which may have grown before the program installed its recorder.
pub(crate) fn dropped_log_lines(total: u64) {
    metrics::counter!("hamok_dropped_log_lines_total").absolute(total);
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use hamok::{NotExecuted, Unknown};
    use metrics::{
        Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit,
    };

    use super::*;

    /// Remembers the names and labels of all metrics.
    #[derive(Debug, Default)]
    struct Names(Mutex<Vec<String>>);

    impl Names {
        fn add(&self, key: &Key) {
            let labels = key.labels().map(|label| format!(" {}={}", label.key(), label.value()));
            let name = format!("{}{}", key.name(), labels.collect::<String>());
            self.0.lock().expect("no thread panicked").push(name);
        }
    }

    impl Recorder for Names {
        fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
        fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
        fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

        fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
            self.add(key);
            Counter::noop()
        }

        fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
            self.add(key);
            Gauge::noop()
        }

        fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
            self.add(key);
            Histogram::noop()
        }
    }

    #[test]
    fn names_are_those_in_the_documentation() {
        let names = Names::default();
        metrics::with_local_recorder(&names, || {
            call(None, Duration::ZERO);
            call(Some(&Failure::NotExecuted(NotExecuted::Busy)), Duration::ZERO);
            call(Some(&Failure::Unknown(Unknown::TimedOut)), Duration::ZERO);
            write(Duration::ZERO, 1);
            dropped_message();
        });
        let expected = [
            "hamok_call_seconds outcome=done",
            "hamok_call_seconds outcome=not_executed",
            "hamok_call_seconds outcome=unknown",
            "hamok_write_seconds",
            "hamok_log_bytes",
            "hamok_dropped_messages_total",
        ];
        assert_eq!(*names.0.lock().expect("no thread panicked"), expected);
    }
}
