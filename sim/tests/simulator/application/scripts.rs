//! Each step of a script has its effect.

use std::cell::Cell;
use std::rc::Rc;

use hamok::Map;
use hamok_sim::Machine::{Client, Server};
use hamok_sim::{Application, Machine, Script};

use super::support::{SECOND, assert_fails, assert_passes, calm};

const KEYS: Map<u64, ()> = Map::new("keys");

fn scripted(script: impl FnOnce(&mut Script<'_>) + 'static) -> Application {
    Application::new(async |_| {}).clients(1, async |_| {}).script(script)
}

fn writes(script: &mut Script<'_>, machine: Machine, key: u64) -> bool {
    script.run_on(machine, async move |node| node.call(KEYS.set(key, ())).await.is_ok())
}

fn has(script: &Script<'_>, machine: Machine, key: u64) -> bool {
    let process = script.process(machine);
    process.is_some_and(|node| node.read(|view| view.map(&KEYS).get(key).unwrap().is_some()))
}

#[test]
fn a_partition_lasts_until_it_is_healed() {
    for machine in [Server(0), Client(0)] {
        assert_passes(&calm(scripted(move |script| {
            script.partition(&[machine]);
            script.run_for(5 * SECOND);
            assert!(!writes(script, machine, 1));
            assert!(writes(script, Server(1), 2));

            script.heal();
            script.run_for(20 * SECOND);
            assert!(writes(script, machine, 3));
        })));
    }
}

#[test]
fn a_one_way_partition_loses_the_call_or_only_its_reply() {
    const SERVERS: [Machine; 3] = [Server(0), Server(1), Server(2)];
    for loses_reply in [false, true] {
        assert_passes(&calm(scripted(move |script| {
            assert!(writes(script, Client(0), 0));
            if loses_reply {
                script.partition_one_way(&SERVERS, &[Client(0)]);
            } else {
                script.partition_one_way(&[Client(0)], &SERVERS);
            }

            assert!(!writes(script, Client(0), 1));
            assert_eq!(has(script, Server(0), 1), loses_reply);
        })));
    }
}

#[test]
fn crashed_servers_stay_down_and_keep_their_data() {
    assert_passes(&calm(scripted(|script| {
        assert!(writes(script, Server(0), 1));
        for machine in script.machines() {
            script.crash(machine);
        }
        script.run_for(5 * SECOND);
        assert_eq!(script.leader(), None);

        script.restart(Server(1));
        script.restart(Server(2));
        script.run_until("the data is back", |script| has(script, Server(2), 1));
        assert!(script.process(Server(0)).is_none());
    })));
}

#[test]
fn a_pause_stops_tasks_and_node_and_a_computation_only_the_tasks() {
    for is_paused in [false, true] {
        assert_passes(&calm(scripted(move |script| {
            let leader = script.leader().unwrap();
            let node = script.process(leader).unwrap();
            if is_paused {
                script.pause(leader, 8 * SECOND);
            } else {
                node.spawn("computation", async |node| node.block(8 * SECOND).await);
            }
            script.run_for(SECOND);

            let has_run = Rc::new(Cell::new(false));
            let runs = Rc::clone(&has_run);
            node.spawn("other", async move |_| runs.set(true));
            script.run_for(6 * SECOND);
            assert!(!has_run.get());
            assert_eq!(script.leader() != Some(leader), is_paused);

            script.run_for(2 * SECOND);
            assert!(has_run.get());
        })));
    }
}

#[test]
fn the_mistakes_of_a_script_are_explained() {
    let waits = scripted(|script| script.run_until("pigs fly", |_| false));
    assert_fails(&calm(waits.time_limit(5 * SECOND)), &["waiting until pigs fly"]);
    assert_fails(&calm(scripted(|script| script.crash(Server(3)))), &["no server 3", "scripts.rs"]);
    assert_fails(&calm(scripted(|script| script.upgrade(Client(0)))), &["no upgrade for client 0"]);
}
