//! Keeps a connection to each node for which there are messages.

use std::time::Duration;

use hamok::{NodeId, Ticks};

use super::backoff::Backoff;
use super::dialing::{Greeted, Redial};
use super::link::queue::Queue;
use super::link::sender::Sender;
use super::routes::ATTEMPT_DELAY;
use super::shared::Network;
use crate::machine::io::{Cause, Level};

/// The messages for one node, and their connection.
pub(super) struct Link {
    id: NodeId,
    pub(super) queue: Queue,
    state: State,
    /// When the last connection was opened, unless its process is known to have ended.
    connected_at: Option<Duration>,
    /// For the pauses after connections that have ended soon.
    backoff: Backoff,
    /// The last reason for which the node has refused a connection.
    refusal: String,
}

enum State {
    /// Opens a connection at this time.
    Paused(Duration),
    Opening(Redial),
    Stream {
        sender: Box<Sender>,
        replacement: Replacement,
    },
}

/// Another connection for a stream whose connection is silent, or is relayed without need.
enum Replacement {
    Unneeded,
    Opening(Redial),
    /// It is used from this time on.
    Ready {
        greeted: Box<Greeted>,
        at: Duration,
    },
}

/// The time after which an unused link is closed.
const MAX_IDLE: Duration = Duration::from_secs(60);
/// A connection that has lasted longer is opened again at once.
const SHORT_CONNECTION: Duration = Duration::from_secs(2);
/// The longest pause after a shorter one.
const MAX_PAUSE: Duration = Duration::from_millis(400);
/// The time for which a replacement waits. A process that was paused answers on both connections.
const GRACE: Duration = Duration::from_millis(30);

impl Link {
    pub(super) fn new(id: NodeId, now: Duration) -> Self {
        Self {
            id,
            queue: Queue::new(now),
            state: State::Paused(now),
            connected_at: None,
            backoff: Backoff::new(MAX_PAUSE),
            refusal: String::new(),
        }
    }

    /// Returns the uptime at which the node sent the oldest message that waits for a working link.
    pub(super) fn backlog_since(&self) -> Option<Ticks> {
        let State::Stream { replacement: Replacement::Unneeded, .. } = self.state else {
            return None;
        };
        self.queue.backlog.front().map(|oldest| oldest.uptime)
    }

    /// Whether its round trip is known to be long.
    pub(super) fn is_distant(&self) -> bool {
        matches!(&self.state, State::Stream { sender, .. } if sender.is_distant())
    }

    /// Whether no message waits for the connection, or for its acknowledgement.
    pub(super) fn is_drained(&self) -> bool {
        self.queue.is_empty()
            && match &self.state {
                State::Paused(_) | State::Opening(_) => true,
                State::Stream { sender, .. } => sender.is_acknowledged(),
            }
    }

    /// Whether the server at its address has refused it since its last connection.
    fn is_refused(&self) -> bool {
        !self.refusal.is_empty()
    }

    /// Sends what the connection allows. Adds the node to `ended` if its process has ended.
    pub(super) fn poll(&mut self, network: &mut Network, ended: &mut Vec<NodeId>) {
        self.queue.end_bundle(&mut network.context);

        loop {
            self.open(network, ended);
            match self.send(network) {
                Ok(()) => break,
                Err(cause) => self.on_disconnected(network, &cause),
            }
        }
        network.context.wake_at(self.idle_at());

        if cfg!(debug_assertions) {
            self.queue.assert_sums();
            let has_stream = matches!(self.state, State::Stream { .. });
            assert!(has_stream || self.queue.backlog.is_empty(), "a backlog ends with its stream");
            assert!(!has_stream || !self.is_refused(), "a connection ends a refusal");
        }
    }

    /// Whether it was used recently, or its connection still has messages to deliver.
    pub(super) fn is_needed(&self, network: &Network) -> bool {
        let is_connected = matches!(self.state, State::Stream { .. });
        let is_sending = is_connected && !self.is_drained();
        network.context.now < self.idle_at() || is_sending
    }

    fn idle_at(&self) -> Duration {
        self.queue.used_at + MAX_IDLE
    }

    fn on_disconnected(&mut self, network: &mut Network, cause: &Cause) {
        let id = self.id;
        let now = network.context.now;
        network.context.log(Level::Debug, format!("a connection ended id={id} error={cause}"));
        self.queue.drop_backlog();

        if self.connected_at.is_some_and(|at| now - at > SHORT_CONNECTION) {
            // No pause: if the process has ended, all nodes should detect it at the same time.
            self.backoff.reset();
            self.state = State::Paused(now);
        } else {
            self.state = State::Paused(now + self.backoff.next(&mut network.context));
        }
    }

    fn open(&mut self, network: &mut Network, ended: &mut Vec<NodeId>) {
        if let State::Paused(until) = self.state
            && network.context.is_due(until)
        {
            self.state = State::Opening(Redial::with_lookup(network, self.id));
        }

        while let State::Opening(redial) = &mut self.state
            && let Some(result) = redial.poll(network)
        {
            let error = match result {
                Ok(greeted) => return self.on_connected(network, greeted),
                Err(error) => error,
            };

            let address = network.addresses.get(self.id).unwrap_or("a player");
            let problem = error.to_string();
            let is_new = error.is_refusal() && problem != self.refusal;
            // The private address of another home may lead to any computer in this one.
            let is_stranger =
                network.own.profile.is_in_lobby() && !network.players.contains(self.id);
            let level = if is_new && !is_stranger { Level::Warn } else { Level::Debug };
            network.context.log(level, format!("cannot connect to {address}: {problem}"));
            if is_new {
                self.refusal = problem;
            }

            if error.is_from_ended_process()
                && network.players.trusts_refusal(self.id)
                && self.connected_at.is_some()
            {
                self.connected_at = None;
                ended.push(self.id);
            }
            self.queue.drop_older_than(network.context.now.saturating_sub(2 * ATTEMPT_DELAY));
        }
    }

    fn on_connected(&mut self, network: &mut Network, greeted: Greeted) {
        let now = network.context.now;

        // Messages from the time of an outage would only delay later ones. The handshakes of TCP, TLS and
        // the servers need three round trips.
        let age = 2 * ATTEMPT_DELAY + 5 * greeted.round_trip;
        self.queue.drop_older_than(now.saturating_sub(age));

        self.connected_at = Some(now);
        self.refusal.clear();

        let Network { context, sockets, .. } = network;
        let sender = Box::new(Sender::new(context, sockets, greeted.socket, greeted.round_trip));
        self.state = State::Stream { sender, replacement: Replacement::Unneeded };
    }

    fn send(&mut self, network: &mut Network) -> Result<(), Cause> {
        let State::Stream { sender, replacement } = &mut self.state else { return Ok(()) };

        let state = sender.poll(&mut network.context, &mut network.sockets, &mut self.queue)?;
        let is_detour = network.is_next_to(self.id) && network.sockets.is_relayed(&sender.socket);
        if state.is_flowing() && !is_detour {
            *replacement = Replacement::Unneeded;
            return Ok(());
        }

        if let Replacement::Unneeded = replacement {
            let fault = if is_detour { "needs no relay" } else { "is silent" };
            network.context.log(Level::Debug, format!("a connection {fault} id={}", self.id));
            *replacement = Replacement::Opening(Redial::new(network, self.id));
        }
        while let Replacement::Opening(redial) = replacement
            && let Some(result) = redial.poll(network)
        {
            if let Ok(greeted) = result {
                *replacement = Replacement::Ready {
                    greeted: Box::new(greeted),
                    at: network.context.now + GRACE,
                };
            }
        }

        if let Replacement::Ready { greeted, at } = replacement
            && network.context.is_due(*at)
        {
            sender.continue_on(
                &mut network.context,
                &mut network.sockets,
                greeted.socket.clone(),
                greeted.round_trip,
            );
            *replacement = Replacement::Unneeded;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::network::link::queue::tests::envelope;
    use crate::machine::network::testing::Adapter;
    use crate::machine::testing::{card, id, ms};

    /// A link to `b`, which begins in the first second.
    struct Scene {
        adapter: Adapter,
        link: Link,
        ended: Vec<NodeId>,
    }

    impl Scene {
        fn new(hosts: &'static str) -> Self {
            let mut adapter = Adapter::new("a", hosts);
            adapter.network.addresses.learn(&card("b"));
            adapter.network.context.now = ms(1_000);
            Self { adapter, link: Link::new(id('b'), ms(1_000)), ended: Vec::new() }
        }

        fn run_until(&mut self, end: u64) {
            self.adapter.run(end, |network| {
                self.link.poll(network, &mut self.ended);
                None::<()>
            });
        }

        fn send(&mut self) {
            self.link.queue.add(&mut self.adapter.network.context, &envelope(), Ticks::ZERO);
        }

        fn cut(&mut self) {
            let cause = Cause::Unreachable("cut".into());
            self.adapter.network.sockets.on_closed(self.adapter.last_connection, cause);
        }
    }

    #[test]
    fn only_a_long_connection_is_opened_again_at_once_and_an_ended_process_is_reported_once() {
        for (cut_at, dials) in [(3_000, 1), (3_010, 2)] {
            let mut scene = Scene::new("b");
            scene.run_until(cut_at);
            scene.cut();
            scene.adapter.hosts = "b: unreachable";
            scene.run_until(cut_at + 20);
            assert_eq!(scene.adapter.dials.len(), dials);
            assert_eq!(scene.ended, []);

            scene.adapter.hosts = "b: closed";
            scene.run_until(4_000);
            assert_eq!(scene.ended, [id('b')]);
        }
    }

    #[test]
    fn a_refusal_is_one_warning_and_lasts_until_the_next_connection() {
        let mut scene = Scene::new("");
        for (hosts, end, warnings, is_refused) in
            [("b: closed", 1_100, 0, false), ("b: foreign", 1_900, 1, true), ("b", 2_900, 1, false)]
        {
            scene.adapter.hosts = hosts;
            scene.run_until(end);
            assert_eq!(scene.adapter.warnings.len(), warnings);
            assert_eq!(scene.link.is_refused(), is_refused);
        }
    }

    #[test]
    fn messages_outlast_only_a_short_outage() {
        for (hosts, end, is_sent) in [
            ("", 1_390, true),
            ("", 1_400, false),
            ("b: closed", 1_200, true),
            ("b: closed", 1_600, false),
        ] {
            let mut scene = Scene::new(hosts);
            scene.send();
            scene.run_until(end);
            scene.adapter.hosts = "b";
            scene.run_until(end + 200);

            // Nothing is acknowledged.
            assert_eq!(scene.link.is_drained(), !is_sent, "{end}");
        }
    }

    #[test]
    fn a_link_ends_after_an_unused_minute_unless_a_message_is_on_its_way() {
        for (hosts, remains) in [("", false), ("b", true)] {
            let mut scene = Scene::new(hosts);
            scene.send();
            scene.run_until(1_000);

            for (now, expected) in [(60_999, true), (61_000, remains)] {
                scene.adapter.network.context.now = ms(now);
                assert_eq!(scene.link.is_needed(&scene.adapter.network), expected, "{hosts}");
            }
        }
    }

    #[test]
    fn a_silent_stream_continues_on_a_new_connection() {
        let mut scene = Scene::new("b");
        scene.send();
        scene.run_until(2_000);
        assert_eq!(scene.adapter.dials, ["b@1000", "b@1300", "b@1930"]);
    }
}
