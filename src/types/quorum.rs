//! The quorum function that votes, commits, reads and liveness checks share.

use super::limits::MAX_MEMBERS;

/// Returns the largest value that a majority has reached, or 0 without voters.
#[inline]
pub(super) fn reached_by_majority(mut voters: impl Iterator<Item = u64>) -> u64 {
    // Most groups are small.
    let mut few = [0; 7];
    let count = sort_into(&mut few, 0, &mut voters);
    let Some(next) = voters.next() else {
        return if count == 0 { 0 } else { few[majority(count) - 1] };
    };
    reached_by_many(&few, &mut [next].into_iter().chain(voters))
}

/// Continues with the `others` of a large group. The `first` values are in descending order.
#[cold]
fn reached_by_many(first: &[u64], mut others: &mut dyn Iterator<Item = u64>) -> u64 {
    let mut values = [0; MAX_MEMBERS];
    values[..first.len()].copy_from_slice(first);
    let count = sort_into(&mut values, first.len(), &mut others);
    values[majority(count) - 1]
}

/// Adds values to the `count` ones in `sorted`, which are in descending order, until it is full.
/// Returns their new number.
#[inline(always)]
fn sort_into(
    sorted: &mut [u64],
    mut count: usize,
    values: &mut impl Iterator<Item = u64>,
) -> usize {
    while count < sorted.len()
        && let Some(value) = values.next()
    {
        let mut place = count;
        while place > 0 && sorted[place - 1] < value {
            sorted[place] = sorted[place - 1];
            place -= 1;
        }
        sorted[place] = value;
        count += 1;
    }
    count
}

/// Returns the size of the smallest majority. Any two majorities overlap.
fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::super::bytes::Bytes;
    use super::super::configuration::Configuration;
    use super::super::ids::{Incarnation, NodeId, Peer};
    use super::super::member::{Member, MemberRole, NextRole};
    use super::*;

    fn reached_by(values: &[u64]) -> u64 {
        let configuration = Configuration::from_voters(
            (0..values.len() as u64)
                .map(|id| Peer { id: NodeId::new(id), incarnation: Incarnation::new(0) }),
        );
        configuration.reached_by_quorum(|peer| values[usize::try_from(peer.id.get()).unwrap()])
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (values, expected) in [
            (&[][..], 0),
            (&[7], 7),
            (&[7, 3], 3),
            (&[7, 3, 5], 5),
            (&[9, 9, 1, 1], 1),
            (&[9, 9, 9, 1], 9),
            (&[1, 2, 3, 4, 5], 3),
        ] {
            assert_eq!(reached_by(values), expected, "{values:?}");
        }
    }

    #[test]
    fn any_two_majorities_overlap() {
        for voters in 1..=9_u32 {
            let sets: Vec<u32> = (0..1 << voters)
                .filter(|set: &u32| set.count_ones() as usize >= majority(voters as usize))
                .collect();
            for a in &sets {
                assert!(sets.iter().all(|b| a & b != 0), "{voters} voters, {a:b}");
            }
        }
    }

    /// A configuration whose members are old voters, new voters, both or neither.
    fn of_sides(sides: &[(bool, bool, u64)]) -> Configuration {
        let members: Vec<(Peer, Member)> = (0..)
            .zip(sides)
            .map(|(id, &(old, new, _))| {
                let role = match (old, new) {
                    (true, true) => MemberRole::Voter,
                    (false, true) => MemberRole::Incoming,
                    (true, false) => MemberRole::Outgoing { next: NextRole::Removed },
                    (false, false) => MemberRole::Learner { promote: false, replaces: None },
                };
                let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(0) };
                (peer, Member { role, metadata: Bytes::default() })
            })
            .collect();
        let bytes = postcard::to_vec(&(1_u8, 0_u32, members, [(); 0].as_slice())).unwrap();
        postcard::from_bytes(&bytes).unwrap()
    }

    fn at(peer: Peer) -> usize {
        usize::try_from(peer.id.get()).unwrap()
    }

    /// Whether more than half of the members selected by `counts` have reached `value`. True if it
    /// selects none.
    fn more_than_half(
        sides: &[(bool, bool, u64)],
        counts: impl Fn(&(bool, bool, u64)) -> bool,
        value: u64,
    ) -> bool {
        let voters = sides.iter().filter(|side| counts(side));
        let (all, reached) = voters
            .fold((0, 0), |(all, reached), side| (all + 1, reached + usize::from(side.2 >= value)));
        all == 0 || 2 * reached > all
    }

    proptest::proptest! {
        #![proptest_config(proptest::prelude::ProptestConfig::with_cases(50_000))]

        #[test]
        fn a_joint_quorum_needs_a_majority_of_old_and_new_voters(
            sides in proptest::collection::vec(proptest::prelude::any::<(bool, bool)>(), 1..10),
            values in proptest::collection::vec(0..12_u64, 10),
        ) {
            let mut sides: Vec<(bool, bool, u64)> =
                sides.iter().zip(&values).map(|(&(old, new), &value)| (old, new, value)).collect();
            // There are voters on both sides.
            let last = sides.len() - 1;
            sides[0].0 = true;
            sides[last].1 = true;
            let configuration = of_sides(&sides);
            let both = |value| {
                more_than_half(&sides, |side| side.0, value)
                    && more_than_half(&sides, |side| side.1, value)
            };
            let expected = (0..12).rev().find(|&value| both(value)).expect("all have reached 0");
            let reached = configuration.reached_by_quorum(|peer| values[at(peer)]);
            proptest::prop_assert_eq!(reached, expected);
            for value in 1..12 {
                let is_quorum = configuration.is_quorum(|peer| values[at(peer)] >= value);
                proptest::prop_assert_eq!(is_quorum, both(value), "{} of {:?}", value, sides);
            }
        }
    }
}
