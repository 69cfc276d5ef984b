//! Links that are cut, and how the picture of a run describes them.

use hamok::internal::{SortedMap, SortedSet};

use super::link::{Endpoint, Link};
use super::state::World;
use crate::recording::{PeriodKind, Place};

impl World {
    /// Cuts links until they are [restored](World::restore).
    pub(crate) fn cut(&mut self, links: &[Link]) {
        self.network.cut(links);
        let moment = self.moment();
        let Some(recorder) = &mut self.recorder else { return };
        for (place, text) in describe(links) {
            recorder.begin(moment, place);
            recorder.begin_period(place, PeriodKind::CutOff, text);
        }
    }

    /// Undoes one [`cut`](World::cut) of these links.
    pub(crate) fn restore(&mut self, links: &[Link]) {
        self.network.restore(links);
        let moment = self.moment();
        let Some(recorder) = &mut self.recorder else { return };
        for (place, _) in describe(links) {
            recorder.begin(moment, place);
            recorder.end_period(place, PeriodKind::CutOff, "is connected again");
        }
    }
}

/// Describes links that are cut, by a few places that all of them begin or end at.
fn describe(links: &[Link]) -> SortedMap<Place, String> {
    let mut rest: SortedSet<Link> = links.iter().copied().collect();
    let mut described = SortedMap::new();
    while !rest.is_empty() {
        let mut counts: SortedMap<Endpoint, usize> = SortedMap::new();
        for link in &rest {
            *counts.entry(link.from).or_default() += 1;
            *counts.entry(link.to).or_default() += 1;
        }
        let most = counts.values().max().copied();
        let busiest = counts.iter().find(|(_, count)| Some(**count) == most);
        let (&end, _) = busiest.expect("each link has two ends");
        let to: SortedSet<Endpoint> =
            rest.iter().filter(|link| link.from == end).map(|link| link.to).collect();
        let from: SortedSet<Endpoint> =
            rest.iter().filter(|link| link.to == end).map(|link| link.from).collect();
        rest.retain(|link| link.from != end && link.to != end);
        let both: SortedSet<Endpoint> = to.intersection(&from).copied().collect();
        let parts = [
            ("is cut off from", both),
            ("cannot send to", to.difference(&from).copied().collect()),
            ("receives nothing from", from.difference(&to).copied().collect()),
        ];
        let parts = parts.into_iter().filter(|(_, others)| !others.is_empty());
        let parts: Vec<String> =
            parts.map(|(text, others)| format!("{text} {}", list(&others))).collect();
        described.insert(end.place(), parts.join(", "));
    }
    described
}

fn list(ends: &SortedSet<Endpoint>) -> String {
    let names: Vec<String> = ends.iter().map(|end| end.place().to_string()).collect();
    names.join(" ")
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;

    use super::*;

    #[test]
    fn cuts_are_described_by_the_fewest_places() {
        let ends: Vec<Endpoint> = (1..=4).map(|id| Endpoint::node(NodeId::new(id))).collect();
        let between = |a: usize, b: usize| Link::both_ways(ends[a], ends[b]);
        let partition = [between(0, 1), between(0, 2), between(0, 3)].concat();
        let texts = |links: &[Link]| describe(links).into_values().collect::<Vec<_>>();
        assert_eq!(texts(&partition), ["is cut off from n2 n3 n4"]);
        let halves = [between(0, 2), between(0, 3), between(1, 2), between(1, 3)].concat();
        assert_eq!(texts(&halves), ["is cut off from n3 n4", "is cut off from n3 n4"]);
        assert_eq!(texts(&[Link::new(ends[2], ends[0])]), ["receives nothing from n3"]);
        assert_eq!(texts(&[]), Vec::<String>::new());
    }
}
