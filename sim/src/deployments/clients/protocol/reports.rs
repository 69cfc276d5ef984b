//! Predicts the reports that the application of a client receives.

use std::mem::take;
use std::time::Duration;

use hamok::clients::ClientOutput;

use super::field;
use super::item::Item;

#[derive(Default)]
pub(super) struct Reports {
    pub(super) was_ready: bool,
    /// Whether the present refusals have lasted for 10 s.
    pub(super) is_refused: bool,
    /// The names of those that this step must have, and of those that it may have.
    required: Vec<&'static str>,
    permitted: Vec<&'static str>,
    user: Option<Item>,
    refused_since: Option<Duration>,
    /// Whether the client itself has asked for the end of its lease.
    ends_lease: bool,
}

impl Reports {
    pub(super) fn on_call(&mut self, call: &Item) {
        let method = &call[field::CALL_METHOD];
        self.ends_lease |= method.name() == "Process" && *method == "[Process [End]]";
    }

    /// Handles a response of a server that is no refusal.
    pub(super) fn on_response(&mut self) {
        self.is_refused = false;
        self.refused_since = None;
    }

    pub(super) fn on_admitted(&mut self, user: &Item) {
        if self.user.replace(user.clone()).is_some_and(|former| former != *user) {
            self.required.push("UserChanged");
        }
    }

    pub(super) fn on_ready(&mut self) {
        if self.was_ready {
            self.required.push("Reconnected");
        }
        self.was_ready = true;
    }

    pub(super) fn on_lease_ended(&mut self) {
        let list =
            if take(&mut self.ends_lease) { &mut self.permitted } else { &mut self.required };
        list.push("LeaseLost");
    }

    /// The application may wait for an `unfollow` that is not sent yet. A journey requires the report.
    pub(super) fn on_unfollowed(&mut self) {
        self.permitted.push("FollowEnded");
    }

    pub(super) fn on_denied(&mut self) {
        self.required.push("Denied");
    }

    pub(super) fn on_closed(&mut self, now: Duration, reason: &str, was_open: bool) {
        if was_open {
            self.required.push("Disconnected");
        }

        match reason {
            "Transport" | "TimedOut" => {}
            "Unauthorized" | "Incompatible" | "WrongGroup" | "TokenTooLong" => {
                if *self.refused_since.get_or_insert(now) + Duration::from_secs(10) <= now {
                    self.is_refused = true;
                    self.required.push("Refused");
                }
            }
            _ => self.on_response(),
        }
    }

    pub(super) fn check_step(&mut self, outputs: &[ClientOutput]) -> Result<(), String> {
        let mut required = take(&mut self.required);
        let permitted = take(&mut self.permitted);
        for output in outputs {
            let ClientOutput::Report(report) = output else { continue };
            let text = format!("{report:?}");
            if let Some(position) = required.iter().position(|name| text.starts_with(name)) {
                required.remove(position);
            } else if !permitted.iter().any(|name| text.starts_with(name)) {
                return Err(format!("its application gets {text} without a cause"));
            }
        }

        if !required.is_empty() {
            return Err(format!("its application gets no report {required:?}"));
        }
        Ok(())
    }
}
