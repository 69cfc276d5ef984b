//! A stream of changes reports what it cannot deliver.

use std::cell::RefCell;
use std::rc::Rc;

use hamok::events::{Event, MapEvent};
use hamok::{Config, Map};
use hamok_sim::Missed;
use hamok_sim::internal::deployments::{Cut, Spec, World};

use super::{SECOND, newcomer, three_with_disks};

const FLAGS: Map<u8, bool> = Map::new("flags");

#[test]
fn a_value_that_cannot_be_decoded_is_reported() {
    const NUMBERS: Map<u8, u8> = Map::new("flags");
    let world = &mut World::new(1);
    let spec = newcomer(world, &[]);
    let node = world.start_ready(spec);
    let (mut flags, mut numbers) =
        (world.node(node).changes(&FLAGS), world.node(node).changes(&NUMBERS));
    world.call(node, async |it| it.retry(NUMBERS.set(1, 2)).await).expect("it leads");
    let (flag, number) = (flags.try_take(), numbers.try_take());
    assert!(matches!(flag, Some(Err(Missed::Undecodable(_)))), "{flag:?}");
    assert_eq!(number, Some(Ok(MapEvent::Insert { key: 1, value: 2 })));
}

#[test]
fn changes_that_arrive_in_a_snapshot_are_reported() {
    for (max_log_entries, is_restored) in [(10, true), (1_000, false)] {
        let limit = move |it: &mut Config| {
            (it.max_log_entries, it.trailing_log_bytes) = (max_log_entries, 0)
        };
        let world = &mut World::new(1);
        let (seeds, folders) = (world.addresses::<3>(), [(); 3].map(|()| world.folder()));
        let spec = |n: usize| Spec::new(&seeds[n], &seeds).folder(folders[n]).configure(limit);
        let nodes = world.group((0..3).map(spec));
        let leader = world.leader(&nodes).expect("the group is ready");
        let (writer, reader) = (nodes[leader], nodes[(leader + 1) % 3]);
        let mut changes = world.node(reader).changes(&FLAGS);
        // The connections end in this time, so the entries on them are lost.
        world.cut(reader, Cut::Host, 30 * SECOND);
        world.run_for(15 * SECOND);
        for key in 0..50 {
            world
                .call(writer, async move |it| it.retry(FLAGS.set(key, true)).await)
                .expect("two voters are left");
        }
        world.wait_until("it has caught up", |it| {
            it.node(reader).read(|view| view.map(&FLAGS).len()) == 50
        });
        let first = changes.try_take().expect("the map has changed");
        assert_eq!(first.err(), is_restored.then_some(Missed::Restored));
    }
}

#[test]
fn a_stream_waits_while_its_node_is_cut_off_and_an_event_tells_of_the_outage() {
    let world = &mut World::new(1);
    let (_, _, nodes) = three_with_disks(world);
    let leader = world.leader(&nodes).expect("the group is ready");
    let (writer, reader) = (nodes[leader], nodes[(leader + 1) % 3]);

    let mut events = world.node(reader).events();
    let mut changes = world.node(reader).changes(&FLAGS);
    let result = Rc::new(RefCell::new(None));
    let slot = Rc::clone(&result);
    world.spawn(reader, async move |_| {
        slot.replace(Some(changes.next().await));
    });

    world.cut(reader, Cut::Host, 30 * SECOND);
    world.call(writer, async |it| it.retry(FLAGS.set(1, true)).await).expect("two voters are left");
    world.run_for(25 * SECOND);
    assert_eq!(*result.borrow(), None);
    let is_outage = |event| matches!(event, Ok(Event::LeaderChanged { leader: None, .. }));
    assert!(std::iter::from_fn(|| events.try_take()).any(is_outage));

    world.wait_until("the stream continues", |_| result.borrow().is_some());
    assert_eq!(result.take(), Some(Some(Ok(MapEvent::Insert { key: 1, value: true }))));
}
