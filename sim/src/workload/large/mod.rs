//! Collections that grow to many thousands of entries and shrink again, compared whole with plain models.
//!
//! With faults and all checkers, such sizes would take seconds. So some runs begin with a second group
//! that has neither.
//!
//! `group.rs` is that group. `bulk.rs` changes a map and a queue by bulk calls, and `single.rs` the other kinds.

mod bulk;
mod group;
mod single;

use hamok::Node;
use hamok::backup::Image;
use hamok::embedding::Stored;
use hamok::operating::{CollectionKind, GroupId};

use self::group::{Group, Model, assert_same};
use super::context::Context;
use crate::coverage::Mark;
use crate::observation::Invariant;
use crate::setup::{Options, Rng, Stream};
use crate::world::catch_panic;

pub(super) const COMPLETE: Invariant =
    Invariant::new("LG", "a large collection, its views and its snapshots equal a plain model");

pub(super) fn run(context: &mut Context<'_>) {
    let rng = &mut context.rng(Stream::Large, 0, 0);
    let is_large = context.plan().options != Options::default() && rng.chance(SHARE);
    if !is_large || !context.happens(Stream::Large, 0, 0) {
        return;
    }
    let result = catch_panic(|| match single::KINDS.get(rng.below(15)) {
        Some(kind) => {
            grow_and_shrink(single::Numbers(*kind, [].into()), 4_100 + rng.below(1_000), rng)
        }
        None => grow_and_shrink(bulk::Contents::default(), 4_100 << rng.below(3), rng),
    });
    if result == Ok(true) {
        context.reached(Mark::LargeSnapshotOverlapped);
    }
    context.judge(COMPLETE, None, result.map(drop));
}

/// Returns whether the largest contents have changed while their snapshot was written.
fn grow_and_shrink(mut model: impl Model, peak: usize, rng: &mut Rng) -> bool {
    let (group, mut overlapped) = (&mut Group::new(rng), false);
    let mut earlier = (group.leader.view(), model.clone());
    for size in [peak, rng.below(peak / 2), rng.below(peak / 2), 0] {
        let grows = model.len() < size;
        while if grows { model.len() < size } else { model.len() > size } {
            model.change(group, rng, grows);
        }
        let (view, then) = std::mem::replace(&mut earlier, (group.leader.view(), model.clone()));
        then.compare(&view);
        if size == peak {
            check_backup(&group.leader);
        }
        group.call(hamok::operating::take_snapshot());
        for grows in [rng.chance(500_000), false, true] {
            model.change(group, rng, grows);
            let load = group.leader.status().load;
            overlapped |= size == peak && load.snapshot_bytes > load.state_bytes;
        }
        group.update_learner();
        model.compare(&group.learner);
    }
    overlapped
}

/// Restores a backup. It loses all owned entries, and keeps those without an owner or a deadline.
fn check_backup(node: &Node) {
    let image = node.image().expect("it has applied entries");
    let stored = Stored::decode(&Vec::from_iter(image.frames()).concat()).expect("it is valid");
    let restored = Image::for_new_group(stored, GroupId::new(1), node.status().identity.peer);
    let items = |image: &Image| {
        let found = image.collections().filter(|it| it.kind() != CollectionKind::Emitter);
        Vec::from_iter(found.flat_map(|it| it.items()).filter(|it| it.time_left.is_none()))
    };
    let expected = items(&image).into_iter().filter(|it| !it.is_owned);
    assert_same(items(&restored.expect("it can be restored")), expected);
}

/// The share of a swarm's runs with large collections, in parts per million.
const SHARE: u32 = 50_000;
