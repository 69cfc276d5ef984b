//! Logs what a client has lost or was denied. The adapter logs the connections, since it has their addresses.

use std::mem;
use std::time::Duration;

use hamok::clients::ClientEvent;

/// Programs filter their logs by it, so it does not follow the path of this file.
const LOG_TARGET: &str = "hamok_app::client_log";

#[derive(Debug, Default)]
pub(crate) struct ClientLog {
    /// Whether a refusal was logged since the last connection.
    is_refused: bool,
    /// The end of the period in which `denials` were logged.
    period_end: Duration,
    denials: u32,
    /// The denials that were left out since the last logged one.
    skipped: u64,
}

const PERIOD: Duration = Duration::from_secs(10);
const DENIALS_PER_PERIOD: u32 = 10;

impl ClientLog {
    pub(crate) fn on_event(&mut self, now: Duration, event: &ClientEvent) {
        match event {
            ClientEvent::Disconnected(_) | ClientEvent::Reconnected => self.is_refused = false,
            ClientEvent::Refused(_) if self.is_refused => {}
            ClientEvent::Refused(_) => {
                self.is_refused = true;
                tracing::warn!(target: LOG_TARGET, "{event}");
            }
            ClientEvent::Denied { .. } => self.on_denied(now, event),
            ClientEvent::UserChanged => tracing::info!(target: LOG_TARGET, "{event}"),
            ClientEvent::LeaseLost | ClientEvent::FollowEnded { .. } | _ => {
                tracing::warn!(target: LOG_TARGET, "{event}")
            }
        }
    }

    fn on_denied(&mut self, now: Duration, event: &ClientEvent) {
        if self.period_end <= now {
            self.period_end = now + PERIOD;
            self.denials = 0;
        }
        if self.denials == DENIALS_PER_PERIOD {
            self.skipped += 1;
            return;
        }

        self.denials += 1;
        let text = event.to_string().replace(char::is_control, " ");
        match mem::take(&mut self.skipped) {
            0 => tracing::warn!(target: LOG_TARGET, "{text}"),
            skipped => {
                tracing::warn!(target: LOG_TARGET, "{text}; {skipped} earlier denials were left out")
            }
        }
    }
}
