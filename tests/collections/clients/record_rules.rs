//! Records one log for each rule that changes a replay. It needs release 0.1.6, which can still run older groups.

use hamok::backup::Image;
use hamok::clients::AtMost;
use hamok::{
    GroupId, Jobs, Leases, Lock, Map, Peer, Queue, RoomFor, Schedule, Sequence, Service, SessionId,
    Transaction, set_state_limit,
};

use super::*;

const ME: Peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(7) };
const LONG: Ticks = Ticks::new(10_000);
const NUMBERS: Map<u64, u64> = Map::new("crowd");
const TEXTS: Map<u8, String> = Map::new("texts");
const JOBS: Jobs<u16> = Jobs::new("reports").with_max_attempts(1);
const REPORTS: Service<u16, String> = Service::new(JOBS);

fn start(version: u8, stored: Option<Stored>) -> World {
    let mut config = Config::latest(ME.id, ME.incarnation, Bootstrap::Found);
    config.newest_version = version;
    let node = match stored {
        Some(stored) => Node::restore(config.clone(), stored).unwrap(),
        None => Node::new(config.clone()).unwrap(),
    };
    let gateway = Gateway::new(GatewaySettings::default(), &config, TICK);
    let (inputs, disk) = (Vec::new(), Stored::new());

    let mut world = World::default();
    world.members.push(Member { config, node, gateway, inputs, disk, is_isolated: false });
    world.advance(60);
    world
}

fn record(name: &str, version: u8, scenario: impl FnOnce(&mut World)) {
    let mut world = start(version, None);
    scenario(&mut world);

    let Member { config, node, .. } = &world.members[0];
    assert_eq!(node.status().version, version);
    let mut restored = Node::restore(config.clone(), node.stored()).unwrap();
    let outputs = restored.step(Input::Tick(Ticks::ZERO));
    let Some(Output::Persist(image)) = outputs.iter().find(|it| matches!(it, Output::Persist(_)))
    else {
        panic!("a restart begins with an image");
    };
    std::fs::write(format!("tests/released/rules/{name}.log"), image.encode()).unwrap();
}

fn claim(
    world: &mut World,
    jobs: &Jobs<u16>,
    call: Call<hamok::JobClaim>,
) -> Option<hamok::JobReceipt> {
    let claim = world.on_member(0, call).unwrap();
    world.members[0].node.jobs(jobs).claimed(claim).next().map(|job| job.receipt)
}

#[test]
fn record_rules() {
    record("keeps_rhythm", 1, |world| {
        for value in 1..=2 {
            let mut report = Transaction::new();
            report.add(NUMBERS.set(0, value));
            let every = Schedule::<u64>::new("later").every(1, Ticks::new(100), report);
            world.on_member(0, every).unwrap();
            world.advance(70);
        }
    });

    record("shares_removals", 2, |world| {
        let players = Leases::<u64>::new("players");
        world.on_member(0, JOBS.push(1)).unwrap();
        world.on_member(0, NUMBERS.owned().set_all((0..600).map(|key| (key, 0)))).unwrap();
        world.on_member(0, JOBS.claim(1, LONG)).unwrap();
        world.on_member(0, Lock::<u64>::new("lock").acquire(1)).unwrap();
        world.restart(0);
        world.advance(200);

        let large = world.on_member(0, players.open(1, LONG)).unwrap();
        let small = world.on_member(0, players.open(2, LONG)).unwrap();
        world.on_member(0, NUMBERS.owned_by(large).set_all((0..600).map(|key| (key, 0)))).unwrap();
        world.on_member(0, TEXTS.owned_by(small).set(1, "small")).unwrap();
        let mut end = Transaction::new();
        end.add(players.end(large));
        end.add(players.end(small));
        end.add(TEXTS.expires_after(Ticks::ZERO).set(2, "timed"));
        world.on_member(0, end.commit()).unwrap().unwrap();
        world.advance(20);
    });

    // A network that reorders two proposals causes the same entries.
    record("orders_calls", 3, |world| {
        let moves = Queue::<u64>::new("moves");
        let opening = world.members[0].node.status().last.index.next();
        world.on_member(0, moves.push(1)).unwrap();
        let own: SessionId = postcard::from_bytes(&postcard::to_vec(&opening).unwrap()).unwrap();
        for step in [3, 2] {
            let call = moves.push(step).in_session(own, Sequence::new(step), Sequence::new(2));
            world.on_member(0, call).unwrap();
        }
    });

    record("skips_job_ids", 3, |world| {
        world.on_member(0, NUMBERS.set(1, 1)).unwrap();
        let image =
            Image::for_new_group(world.members[0].node.stored(), GroupId::new(5), ME).unwrap();
        let stored = Stored::decode(&image.frames().flatten().collect::<Vec<u8>>()).unwrap();
        *world = start(3, Some(stored));
        world.on_member(0, JOBS.push(1)).unwrap();
    });

    record("reserves_client_leases", 3, |world| {
        world.on_member(0, Leases::<u64>::new("\0clients").open(1, LONG)).unwrap();
    });

    record("limits_kept_results", 4, |world| {
        world.on_member(0, TEXTS.set(0, "x".repeat(20_000))).unwrap();
        for _ in 0..45 {
            let client = world.client(0);
            let mut inserts = Transaction::new();
            for _ in 0..40 {
                inserts.add(TEXTS.insert(0, ""));
            }
            world.call(client, inserts.commit()).unwrap().unwrap();
            world.clients[client].is_paused = true;
        }
        assert!(world.members[0].node.status().load.client_result_bytes > 32 << 20);
    });

    record("records_pushers", 4, |world| {
        world.on_member(0, JOBS.push(1)).unwrap();
    });

    record("has_result_budget", 5, |world| {
        world.on_member(0, set_state_limit(Some(10_000))).unwrap();
        world.on_member(0, REPORTS.ask(1)).unwrap();
        world.on_member(0, REPORTS.ask(2)).unwrap();
        for _ in 0..2 {
            let receipt = claim(world, &JOBS, JOBS.claim(1, LONG)).unwrap();
            world.on_member(0, REPORTS.complete(receipt, "x".repeat(3_000))).unwrap();
        }
        world.on_member(0, TEXTS.set(0, "x".repeat(5_000))).unwrap();
        world.on_member(0, TEXTS.set(1, "refused")).unwrap_err();
    });

    record("records_waiting_results", 6, |world| {
        let payments = Jobs::<u16>::new("payments").with_max_attempts(1);
        world.on_member(0, set_state_limit(Some(10_000))).unwrap();
        for value in 0..5 {
            world.on_member(0, REPORTS.ask(value)).unwrap();
        }
        let first = claim(world, &JOBS, JOBS.claim(1, LONG)).unwrap();
        world.on_member(0, REPORTS.complete(first, "x".repeat(2_000))).unwrap();

        world.on_member(0, payments.push(17)).unwrap();
        let payment = claim(world, &payments, payments.claim(1, LONG)).unwrap();
        let manual = claim(world, &JOBS, JOBS.claim(1, LONG)).unwrap();
        let of_worker = claim(world, &JOBS, JOBS.claim_for_worker(LONG)).unwrap();
        let mut both = Transaction::new();
        both.add(REPORTS.complete(manual, "late"));
        both.add(REPORTS.complete(of_worker, "late"));
        world.on_member(0, both.commit()).unwrap_err();
        world.on_member(0, JOBS.read_room(RoomFor::Ask)).unwrap_err();

        claim(world, &JOBS, JOBS.claim_for_worker(LONG)).unwrap();
        for (queue, receipt) in [(payments, payment), (JOBS, manual), (JOBS, of_worker)] {
            world.on_member(0, queue.retry(receipt, Ticks::ZERO, "failed")).unwrap();
        }
    });

    record("has_one_share", 7, |world| {
        let services = ["a", "b", "c"].map(|name| Service::<u16, String>::new(Jobs::new(name)));
        world.on_member(0, set_state_limit(Some(50_000))).unwrap();
        let mut rights = Rights::user("eve");
        for service in &services {
            rights = rights.request(service, AtMost(50));
        }
        world.rights.insert("eve", rights);
        let eve = world.connect(0, "eve");

        for service in &services {
            while world.call(eve, service.request(0, LONG)).is_ok() {
                let receipt = claim(world, service.jobs(), service.jobs().claim(1, LONG)).unwrap();
                if world.on_member(0, service.complete(receipt, "x".repeat(1_500))).is_err() {
                    break;
                }
            }
        }
    });
}
