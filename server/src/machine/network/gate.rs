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
        if self.hello.is_old_player {
            // It gets no seat, since its messages never reach the node.
            return Some(Ok(()));
        }

        let me = network.card();
        let Hello { card: visitor, purpose, .. } = &self.hello;
        if visitor.is_foreign_to(&me) {
            // The deployment may have two groups. Surveys then reach the other one, and report it.
            if !me.profile.seeds.is_empty() {
                network.has_news |= network.own.record_visit(visitor, network.context.now);
            }
            return Some(Err(HandshakeError::OtherGroup));
        }

        if purpose.is_probe() || visitor.is_same_process(&me) {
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
        if let Some(holder) = network.way_to_other_holder(visitor)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::network::testing::Adapter;
    use crate::machine::testing::{card, id};

    fn is_admitted(adapter: &mut Adapter, visitor: &str, purpose: Purpose) -> bool {
        let mut gate = Gate::new(Hello { card: card(visitor), purpose, is_old_player: false });
        adapter.run(1_000, |network| gate.poll(network)).expect("it decides in a second").is_ok()
    }

    #[test]
    fn a_new_process_gets_a_seat_unless_the_former_one_still_runs_in_it() {
        for (hosts, expected) in [
            ("b group=1", false),
            ("", true),
            ("b: closed", true),
            ("b group=1 starting", true),
            ("b: c group=1", true),
            ("b process=9", true),
            ("b group=2", true),
        ] {
            let mut adapter = Adapter::new("a group=1", hosts);
            adapter.network.addresses.learn(&card("b"));

            assert_eq!(
                is_admitted(&mut adapter, "b process=9 address=x", Purpose::Messages),
                expected,
                "{hosts}"
            );
            assert_eq!(adapter.network.addresses.get(id('b')) == Some("x"), expected);
            assert_eq!(adapter.dials, ["b@0"]);
        }
    }

    #[test]
    fn the_card_and_the_purpose_of_a_visitor_determine_what_is_recorded() {
        use Purpose::{Messages, Probe, Search};

        for (me, visitor, purpose, expected) in [
            ("a", "b", Messages, "admitted address visit news"),
            ("a", "b", Search, "admitted visit news"),
            ("a", "b", Probe, "admitted"),
            ("a", "a", Search, "admitted"),
            ("a group=1", "b group=1", Search, "admitted address visit"),
            ("a group=1", "b group=1 starting", Search, "admitted visit"),
            ("a group=1", "b group=2", Search, ""),
            ("a group=1 seeds=a", "b group=2", Search, "visit news"),
            ("a", "a process=9", Search, "visit news claim"),
            ("a starting", "a process=9", Messages, "visit news claim"),
            ("a starting", "a process=9", Search, "admitted visit news claim"),
        ] {
            let mut adapter = Adapter::new(me, "");
            let is_admitted = is_admitted(&mut adapter, visitor, purpose);

            let Network { addresses, own, has_news, context, .. } = &adapter.network;
            for (word, applies) in [
                ("admitted", is_admitted),
                ("address", addresses.get(id('b')).is_some()),
                ("visit", own.visitors(context.now).count() == 1),
                ("news", *has_news),
                ("claim", own.claimants.len() == 1),
            ] {
                assert_eq!(
                    applies,
                    expected.contains(word),
                    "{word}: {me}, {visitor}, {purpose:?}"
                );
            }
        }
    }
}
