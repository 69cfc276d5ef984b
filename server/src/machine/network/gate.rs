//! Decides whether a process that connects may send messages for its seat.
//!
//! The core takes any later run of a member for a restart, and ends the earlier one and its locks. So
//! the messages of a new process only reach the core if the former process no longer replies.

use std::time::Duration;

use super::dialing::{Dial, Greeted};
use super::handshake::{HandshakeError, Hello, Purpose};
use super::shared::Network;
use crate::machine::identity::claims::{competes, has_seat_of};

/// A server that has introduced itself, and waits for the reply.
pub(super) struct Gate {
    pub(super) hello: Hello,
    /// Asks the former process of the seat.
    probe: Option<Dial>,
}

pub(super) type Verdict = Result<(), HandshakeError>;

/// The time in which the former process of a seat must reply to keep it.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Gate {
    pub(super) fn new(hello: Hello) -> Self {
        Self { hello, probe: None }
    }

    pub(super) fn poll(&mut self, network: &mut Network) -> Option<Verdict> {
        let Some(probe) = &mut self.probe else {
            return self.check_identity(network).or_else(|| self.check_seat(network, None));
        };

        let reply = probe.poll(network)?;
        if let Ok(Greeted { card: other, .. }) = reply
            && other.is_running()
            && has_seat_of(&other, &self.hello.card)
            && !other.is_same_process(&self.hello.card)
            && !other.is_foreign_to(&network.card())
        {
            return Some(Err(HandshakeError::SeatTaken { by: other.to_string() }));
        }

        // Another process may have taken the seat during the probe.
        let silent = self.probe.take().map(|probe| probe.address);
        self.check_seat(network, silent)
    }

    /// Returns the verdict, unless it depends on the former process of the seat.
    fn check_identity(&self, network: &mut Network) -> Option<Verdict> {
        let me = network.card();
        let Hello { card: visitor, purpose, .. } = &self.hello;
        if visitor.is_foreign_to(&me) {
            // The deployment may have two groups. Surveys then reach the other one, and report it.
            if me.reports(|profile| !profile.seeds.is_empty()) {
                network.has_news |= network.own.record_visit(visitor, network.context.now);
            }
            return Some(Err(HandshakeError::OtherGroup));
        }

        network.addresses.correct(visitor);

        // In the first release, a node that searches for its group may not have its final id.
        let is_anonymous = visitor.profile.is_none() && *purpose == Purpose::Search;
        if *purpose == Purpose::Probe || is_anonymous || visitor.is_same_process(&me) {
            return Some(Ok(()));
        }

        if competes(&me, visitor) {
            network.own.record_claim(visitor);
        }
        let is_news = network.own.record_visit(visitor, network.context.now);
        if is_news && !me.has_group {
            network.has_news = true;
        }

        if visitor.id != me.id {
            return None;
        }
        if me.is_running() || *purpose == Purpose::Messages {
            return Some(Err(HandshakeError::SeatTaken { by: me.to_string() }));
        }
        // Two processes that are starting compare their cards.
        Some(Ok(()))
    }

    /// Accepts the visitor, or asks the process that may run in its seat. None has replied at `silent`.
    fn check_seat(&mut self, network: &mut Network, silent: Option<String>) -> Option<Verdict> {
        let Hello { card: visitor, purpose, .. } = &self.hello;
        if let Some(holder) = network.addresses.other_holder(visitor)
            && silent.as_ref() != Some(&holder)
        {
            self.probe = Some(Dial::probe(network, &holder, PROBE_TIMEOUT));
            return self.poll(network);
        }

        let is_member = visitor.is_running() && visitor.is_in_group_of(&network.card());
        if *purpose == Purpose::Messages || is_member {
            network.addresses.learn(visitor);
        }
        Some(Ok(()))
    }
}
