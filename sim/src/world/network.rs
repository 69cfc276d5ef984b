//! The network: whether, when and how often a message arrives.

use hamok::embedding::Envelope;

use super::link::Link;
use crate::setup::{Draws, FastMap, Fault, Plan, Rates, Rng, SimTime, Stream};

/// The network between nodes and clients.
#[derive(Debug, Default)]
pub(crate) struct Network {
    links: FastMap<Link, LinkState>,
    /// Read from the plan at the first message.
    rates: Option<Rates>,
    healed: bool,
    keeps_order: bool,
}

#[derive(Debug, Default)]
struct LinkState {
    sent: u64,
    /// The number of faults that cut the link.
    cuts: u64,
    clogged_until: SimTime,
    /// A random sample of the messages that were sent: runs of consecutive messages.
    sample: Vec<Vec<Vec<u8>>>,
    /// The run in the sample that the next message belongs to.
    last_run: usize,
    /// The last message of each kind, sorted by kind. Some kinds are too rare for a sample.
    last_of_kind: FastMap<&'static str, Vec<u8>>,
    is_slow: bool,
    last_arrival: SimTime,
}

/// The delivery of one message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Delivery {
    /// `None` if the message is lost.
    pub(crate) arrives: Option<SimTime>,
    /// The time when a second copy arrives.
    pub(crate) duplicate: Option<SimTime>,
    /// Selects the damage to the first copy.
    pub(crate) damage: Option<u64>,
    /// A fault delays it.
    pub(crate) delayed: bool,
    /// It is lost although the link is not cut.
    pub(crate) dropped: bool,
}

impl Network {
    /// Draws the delivery of the next message on `link`.
    pub(crate) fn send(
        &mut self,
        plan: &Plan,
        draws: &Draws,
        now: SimTime,
        link: Link,
    ) -> Delivery {
        let state = self.links.entry(link).or_default();
        let number = state.sent;
        state.sent += 1;
        if state.cuts > 0 {
            return Delivery::default();
        }
        let key = link.key();
        let (low, high) = match (state.is_slow, self.healed) {
            (true, _) => plan.slow_latency(),
            (false, true) => plan.healed_latency(),
            (false, false) => plan.latency,
        };
        let latency = draws.between(low, high, Stream::Latency, key, number);
        let mut delivery = Delivery { arrives: Some(now.plus(latency)), ..Delivery::default() };
        if self.keeps_order {
            state.last_arrival = now.plus(latency).max(state.last_arrival);
            delivery.arrives = Some(state.last_arrival);
        }
        if self.healed {
            return delivery;
        }
        let rates = self.rates.get_or_insert_with(|| Rates::new(plan));
        let occurs = |fault| draws.chance(rates.of(fault), fault.stream(), key, number);
        if occurs(Fault::Delay) {
            let longer = draws.rng(Stream::Delay, key, number).magnitude(200_000, LONGEST);
            delivery.arrives = Some(now.plus(longer));
            delivery.delayed = true;
        }
        // A clogged link delivers the held messages at the end, in any order.
        if state.clogged_until > now {
            delivery.arrives = delivery.arrives.max(Some(state.clogged_until.plus(latency)));
        }
        if occurs(Fault::Duplicate) {
            let longer = draws.rng(Stream::Duplicate, key, number).magnitude(1_000, LONGEST);
            delivery.duplicate = Some(now.plus(longer));
        }
        if occurs(Fault::Damage) {
            delivery.damage = Some(draws.rng(Stream::Damage, key, number).raw());
        }
        if occurs(Fault::Drop) {
            delivery.arrives = None;
            delivery.dropped = true;
        }
        delivery
    }

    /// Keeps a message that was just sent in the sample of its link. The first message of a run replaces
    /// another run.
    pub(crate) fn keep(&mut self, draws: &Draws, link: Link, (kind, bytes): (&'static str, &[u8])) {
        let Some(state) = self.links.get_mut(&link) else { return };
        let (run, position) = ((state.sent - 1) / RUN, (state.sent - 1) % RUN);
        if position == 0 {
            let place = draws.between(0, RUNS - 1, Stream::KeptMessage, link.key(), run);
            let place = usize::try_from(place).expect("a sample is small");
            state.last_run = place.min(state.sample.len());
            match state.sample.get_mut(place) {
                Some(kept) => kept.clear(),
                None => state.sample.push(Vec::new()),
            }
        }
        state.sample[state.last_run].push(bytes.to_vec());
        match state.last_of_kind.get_mut(kind) {
            Some(last) => bytes.clone_into(last),
            None => _ = state.last_of_kind.insert_sorted(kind, bytes.to_vec()),
        }
    }

    /// Returns messages that were sent on a link: some runs of consecutive messages from all times, and
    /// the last message of each kind.
    pub(crate) fn sample(&self, link: Link) -> impl Iterator<Item = &[Vec<u8>]> {
        self.links.get(&link).into_iter().flat_map(|state| {
            let runs = state.sample.iter().map(Vec::as_slice);
            runs.chain(state.last_of_kind.values().map(std::slice::from_ref))
        })
    }

    /// Returns a forged copy of the last message on `link`, and its delay. The copy can be decoded.
    pub(crate) fn forge(
        &self,
        rates: &Rates,
        draws: &Draws,
        link: Link,
        bytes: &[u8],
    ) -> Option<(u64, Vec<u8>)> {
        let rate = Some(rates.of(Fault::Forge)).filter(|rate| *rate > 0)?;
        let number = self.links.get(&link)?.sent;
        if !draws.chance(rate, Stream::Forge, link.key(), number) {
            return None;
        }
        let mut rng = draws.rng(Stream::Forge, link.key(), number);
        let forged = (0..FORGERIES).map(|_| altered(bytes, &mut rng));
        let forged = forged.into_iter().find(|forged| Envelope::decode(forged).is_ok())?;
        Some((rng.magnitude(100, LONGEST), forged))
    }

    /// Returns whether the link is cut.
    pub(crate) fn is_cut(&self, link: Link) -> bool {
        self.links.get(&link).is_some_and(|state| state.cuts > 0)
    }

    pub(crate) fn cut(&mut self, links: &[Link]) {
        for &link in links {
            self.links.entry(link).or_default().cuts += 1;
        }
    }

    /// Undoes one [`cut`](Network::cut) of these links.
    pub(crate) fn restore(&mut self, links: &[Link]) {
        for link in links {
            if let Some(state) = self.links.get_mut(link) {
                state.cuts = state.cuts.saturating_sub(1);
            }
        }
    }

    /// Delivers the messages of each link in order from now on, like TCP.
    pub(crate) fn keep_order(&mut self) {
        self.keeps_order = true;
    }

    /// Makes links permanently slow.
    pub(crate) fn slow_down(&mut self, links: &[Link]) {
        for &link in links {
            self.links.entry(link).or_default().is_slow = true;
        }
    }

    pub(crate) fn clog(&mut self, links: &[Link], until: SimTime) {
        for &link in links {
            let state = self.links.entry(link).or_default();
            state.clogged_until = state.clogged_until.max(until);
        }
    }

    /// Ends all faults permanently. Later cuts still work.
    pub(crate) fn heal(&mut self) {
        self.healed = true;
        for state in self.links.values_mut() {
            state.cuts = 0;
        }
    }
}

/// Returns a damaged copy of `bytes`: truncated, or with flipped bits.
pub(crate) fn damaged(bytes: &[u8], damage: u64) -> Vec<u8> {
    let mut rng = Draws::new(damage, &[]).rng(Stream::Damage, 0, 0);
    let mut damaged = bytes.to_vec();

    if rng.chance(500_000) {
        damaged.truncate(rng.below(bytes.len()));
    } else {
        for _ in 0..rng.between(1, 4) {
            let at = rng.below(bytes.len());
            if let Some(byte) = damaged.get_mut(at) {
                *byte ^= 1 << rng.between(0, 7);
            }
        }
    }
    damaged
}

/// Returns a copy with some changed bytes, mostly after the addresses, and a valid checksum.
fn altered(bytes: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut altered = bytes.to_vec();
    let last = bytes.len().saturating_sub(1);
    for _ in 0..rng.between(1, 3) {
        let first = if rng.chance(800_000) { last.min(ADDRESSES) } else { 0 };
        let at = first + rng.below(last - first + 1);
        let small = u8::try_from(rng.between(0, 20)).expect("a small number");
        if let Some(byte) = altered.get_mut(at) {
            *byte = match rng.between(0, 3) {
                0 => small,
                1 => byte.wrapping_add(small),
                2 => byte.wrapping_sub(small),
                _ => byte.wrapping_add(1),
            };
        }
    }
    Envelope::update_checksum(&mut altered);
    altered
}

/// The number of runs in the sample of a link, and of messages in each.
const RUNS: u64 = 4;
const RUN: u64 = 50;
/// The number of attempts to forge a message that can be decoded.
const FORGERIES: u64 = 8;
/// The approximate length of the addresses in an envelope.
const ADDRESSES: usize = 40;
/// The maximum delay of a message.
const LONGEST: u64 = 30_000_000;

#[cfg(test)]
mod tests {
    use hamok::NodeId;

    use super::*;

    use crate::world::link::Endpoint;
    use crate::world::testing::calm_plan;

    fn link(from: u64, to: u64) -> Link {
        Link::new(Endpoint::node(NodeId::new(from)), Endpoint::node(NodeId::new(to)))
    }

    fn deliveries(faults: &[(Fault, u32)], count: usize) -> Vec<Delivery> {
        let (plan, draws) = (calm_plan(faults), Draws::new(1, &[]));
        let mut network = Network::default();
        (0..count).map(|_| network.send(&plan, &draws, SimTime::ZERO, link(1, 2))).collect()
    }

    #[test]
    fn without_faults_every_message_arrives_once() {
        for delivery in deliveries(&[], 1000) {
            let at = delivery.arrives.expect("it arrives").micros();
            assert!((500..=10_000).contains(&at), "{at}");
            assert_eq!(delivery, Delivery { arrives: delivery.arrives, ..Delivery::default() });
        }
    }

    #[test]
    fn removing_one_fault_leaves_the_others_unchanged() {
        let both = deliveries(&[(Fault::Drop, 300_000), (Fault::Duplicate, 300_000)], 300);
        let one = deliveries(&[(Fault::Duplicate, 300_000)], 300);
        assert!(both.iter().any(|delivery| delivery.arrives.is_none()));
        assert!(both.iter().any(|delivery| delivery.duplicate.is_some()));
        for (with, without) in both.iter().zip(&one) {
            assert_eq!(with.duplicate, without.duplicate);
            assert!(with.arrives.is_none() || with.arrives == without.arrives);
        }
    }

    #[test]
    fn overlapping_cuts_end_separately() {
        let (plan, draws) = (calm_plan(&[]), Draws::new(1, &[]));
        let mut network = Network::default();
        network.cut(&[link(1, 2), link(1, 3)]);
        network.cut(&[link(1, 2)]);
        network.restore(&[link(1, 2), link(1, 3)]);
        assert!(network.is_cut(link(1, 2)) && !network.is_cut(link(2, 1)));
        assert!(!network.is_cut(link(1, 3)));
        assert_eq!(network.send(&plan, &draws, SimTime::ZERO, link(1, 2)), Delivery::default());
        network.heal();
        assert!(!network.is_cut(link(1, 2)));
        network.cut(&[link(1, 2)]);
        assert!(network.is_cut(link(1, 2)));
    }

    #[test]
    fn a_clogged_link_delivers_everything_at_the_end() {
        let (plan, draws) = (calm_plan(&[]), Draws::new(1, &[]));
        let mut network = Network::default();
        let opens = SimTime::from_secs(3);
        network.clog(&[link(1, 2)], opens);
        for sent in [0, 1_000_000, 2_999_999] {
            let now = SimTime::from_micros(sent);
            let delivery = network.send(&plan, &draws, now, link(1, 2));
            let late = delivery.arrives.expect("it arrives").since(opens);
            assert!((500..=10_000).contains(&late), "{late}");
        }
    }

    #[test]
    fn a_slow_link_keeps_the_order() {
        let (plan, draws) = (calm_plan(&[]), Draws::new(1, &[]));
        let mut network = Network::default();
        network.keep_order();
        network.slow_down(&[link(1, 2)]);
        let mut arrivals = |to| {
            let send = |sent: u64| {
                let now = SimTime::from_micros(sent * 100);
                network.send(&plan, &draws, now, link(1, to)).arrives.expect("it arrives")
            };
            (0..100).map(send).collect::<Vec<SimTime>>()
        };
        let (slow, fast) = (arrivals(2), arrivals(3));
        assert!(slow.is_sorted() && fast.is_sorted());
        assert!(slow[99].micros() > plan.slow_latency().1 / 2 && fast[99].micros() < 30_000);
    }

    #[test]
    fn damaged_bytes_differ() {
        let bytes = [7_u8; 40];
        let kinds: Vec<Vec<u8>> = (0..100).map(|damage| damaged(&bytes, damage)).collect();
        assert!(kinds.iter().any(|damaged| damaged.len() < bytes.len()));
        assert!(kinds.iter().filter(|damaged| damaged.as_slice() == bytes).count() < 5);
    }
}
