//! Lets the member receive all events of the emitters that its clients follow (`delivery/relayed.rs`).
//!
//! A follow begins or resumes only after the group has the subscription. The subscription outlasts its last follower
//! by a minute, so a client cannot fill the log by following again and again. The requests are commands in the session
//! of the member, so a late end of a subscription never overtakes a new one.

use core::mem::take;
use core::time::Duration;

use super::Gateway;
use super::connection::{Connection, Turn};
use super::pending::Purpose;
use super::relay_table::{Relay, RelayState};
use crate::clients::ids::ConnectionId;
use crate::collections::emitter::state::events_of;
use crate::commands::{CollectionKind, SubscriptionChange};
use crate::delivery::RELAYS;
use crate::interface::{Follow, Input, NotExecuted, Outcome, Request, RequestKind};
use crate::node::Serving;
use crate::types::{Bytes, Name, SortedSet};

impl Gateway {
    /// Begins to relay an emitter. Returns whether the connection must wait for that, and is woken later.
    pub(super) fn waits_for_relay(
        &mut self,
        id: ConnectionId,
        emitter: &Name,
        node: &Serving<'_>,
    ) -> bool {
        if !may_be_emitter(emitter, node) {
            return false;
        }

        let relay = self.relays.by_emitter.entry(emitter.clone()).or_insert_with(|| {
            self.relays.due.push(emitter.clone());
            Relay { state: RelayState::Subscribing, used_at: self.now }
        });
        relay.used_at = self.now;

        let waits = matches!(relay.state, RelayState::Subscribing | RelayState::Postponed);
        if waits {
            self.relays.waiters.insert(id);
        }
        waits
    }

    /// The same for all follows of a connection that resumes.
    ///
    /// `Resume` has no kinds, and an emitter without subscribers may not exist. So each missing collection of a trusted
    /// client counts as an emitter, unless no client of this group has ever followed one.
    pub(super) fn waits_for_relays(
        &mut self,
        id: ConnectionId,
        connection: &Connection,
        node: &Serving<'_>,
    ) -> bool {
        let exists = |name: &Name| node.state.collection(name.as_str()).is_some();

        let mut waits = false;
        for Follow { name, .. } in connection.follows.iter() {
            let may_get_events = match connection.access.limited() {
                Some(rights) => rights.reads_some(name, CollectionKind::Emitter),
                None => exists(name) || exists(&RELAYS),
            };
            waits |= may_get_events && self.waits_for_relay(id, name, node);
        }
        waits
    }

    pub(super) fn make_subscriptions(&mut self, add: &mut dyn FnMut(Input)) {
        while self.relays.may_request()
            && let Some(name) = self.relays.due.pop()
        {
            let event = name.as_str().as_bytes().into();
            let is_wanted = self.relays.by_emitter.contains_key(&name);
            let change = if is_wanted {
                SubscriptionChange::Subscribe { event, metadata: Bytes::default() }
            } else {
                SubscriptionChange::Unsubscribe { event }
            };

            // A busy member could refuse the request of each sweep, while a client waits for its first update.
            let kind = RequestKind::Subscription { emitter: RELAYS, change, id: None };
            let request = Request::new(kind).while_busy();
            self.relays.pending += 1;
            add(self.calls.make(request, Purpose::Subscription(is_wanted.then_some(name))));
        }
    }

    pub(super) fn on_subscription_answered(&mut self, emitter: Option<Name>, outcome: Outcome) {
        self.relays.pending -= 1;
        let Some(relay) = emitter.and_then(|name| self.relays.by_emitter.get_mut(&name)) else {
            return;
        };

        if matches!(outcome, Outcome::Refused { .. }) {
            self.relays.is_refused = true;
        } else if matches!(outcome, Outcome::Done { .. }) && self.relays.is_refused {
            self.relays.is_refused = false;
            self.next_sweep = self.now;
        }

        relay.state = match outcome {
            Outcome::Done { .. } => RelayState::Active,
            Outcome::Refused { .. } | Outcome::NotExecuted(NotExecuted::TooLarge { .. }) => {
                RelayState::Refused(outcome)
            }
            Outcome::NotExecuted(_) | Outcome::Unknown(_) | Outcome::Partial { .. } => {
                RelayState::Postponed
            }
        };
        self.wake_relay_waiters();
    }

    /// Repeats the subscriptions that the group lacks. Ends unused ones, also those from before a restart.
    pub(super) fn sweep_relays(&mut self, node: &Serving<'_>) {
        let mut unused = subscriptions(node);
        let table = &mut self.relays;
        let count = table.by_emitter.len();

        table.by_emitter.retain(|name, relay| {
            if self.routes.is_followed(name) && may_be_emitter(name, node) {
                relay.used_at = self.now;
            }
            self.now < relay.used_at + LINGER
        });
        table.due.retain(|name| table.by_emitter.contains_key(name));

        // A full state refuses all subscriptions alike, and each attempt is an entry of the log. So one probes for all.
        let mut has_probe = false;
        for (name, relay) in table.by_emitter.iter_mut() {
            let is_active = unused.remove(name) && relay.state == RelayState::Active;
            if table.is_refused
                && matches!(relay.state, RelayState::Refused(Outcome::Refused { .. }))
            {
                if has_probe {
                    continue;
                }
                has_probe = true;
            }

            if !is_active && relay.state != RelayState::Subscribing {
                relay.state = RelayState::Subscribing;
                table.due.push(name.clone());
            }
        }
        if table.pending == 0 && node.leader.is_some() && !self.is_unavailable {
            table.due.extend(unused);
        }

        if table.by_emitter.len() < count {
            self.wake_relay_waiters();
        }
    }

    fn wake_relay_waiters(&mut self) {
        for id in take(&mut self.relays.waiters) {
            self.wake(id, Turn::AtOnce);
        }
    }
}

fn may_be_emitter(name: &Name, node: &Serving<'_>) -> bool {
    node.state.collection(name.as_str()).is_none_or(|found| found.kind() == CollectionKind::Emitter)
}

/// Returns the emitters that this member relays, according to the group.
fn subscriptions(node: &Serving<'_>) -> SortedSet<Name> {
    let mut names = SortedSet::new();
    if let Some(relays) = node.state.collection(RELAYS.as_str())
        && relays.kind() == CollectionKind::Emitter
    {
        for event in events_of(relays, node.me) {
            names.extend(core::str::from_utf8(&event).ok().and_then(|name| Name::new(name).ok()));
        }
    }
    names
}

const LINGER: Duration = Duration::from_secs(60);
