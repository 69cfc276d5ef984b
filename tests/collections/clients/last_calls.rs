//! Calls that reach a gateway in the same step as the end of their connection.

use hamok::Queue;
use hamok::clients::{AtMost, GatewayInput, Rights};

use super::World;

const LINE: Queue<u8> = Queue::new("line");

#[test]
fn a_last_write_runs_and_a_last_pop_loses_no_value() {
    for rights in [Rights::trusted("ada"), Rights::user("ada").push(&LINE, AtMost(9)).pop(&LINE)] {
        let mut world = World::new();
        let client = world.guest("ada", rights);
        world.call(client, LINE.push(1)).unwrap();

        let link = world.link(client);
        world.held_calls.insert(link);
        world.request(client, LINE.push(2));
        world.request(client, LINE.pop());
        world.clients[client].is_paused = true;
        // The adapter uses the number again at once.
        world
            .to_gateways
            .extend([(link, GatewayInput::Closed(link)), (link, GatewayInput::Opened(link))]);
        world.held_calls.clear();
        world.advance(2);

        assert_eq!(Vec::from_iter(world.members[0].node.queue(&LINE).iter().flatten()), [1, 2]);
        assert_eq!(world.members[1].gateway.status().clients, 1);
    }
}
