//! A client with many requests for one lock, or many claims of one queue, only gets those that change.

use hamok::embedding::JobClaim;
use hamok::results::LockRequest;
use hamok::{Collection, Jobs, Lock, Ticks};

use super::World;

const GATE: Lock<u8> = Lock::new("gate");
const JOBS: Jobs<u8> = Jobs::new("jobs");
const MANY: u8 = 200;
const ATTEMPT: Ticks = Ticks::new(100_000);
/// All requests or claims would take more bytes.
const SMALL_STEP: u64 = 3 * MANY as u64;

fn holding(world: &World, client: usize, requests: &[LockRequest]) -> Vec<usize> {
    let view = world.view(client);
    (0..requests.len()).filter(|&at| view.lock(&GATE).fence(requests[at]).is_some()).collect()
}

fn jobs_of(world: &World, client: usize, claim: JobClaim) -> Vec<u8> {
    world.view(client).jobs(&JOBS).claimed(claim).map(|job| job.value.unwrap()).collect()
}

#[test]
fn a_lock_passes_between_the_requests_of_a_client_and_of_a_member() {
    for follows in [false, true] {
        let mut world = World::new();
        let client = world.client(0);
        if follows {
            world.call(client, GATE.follow()).unwrap();
        }

        let gate = GATE.with_permits(2);
        let mut own = vec![world.call(client, gate.acquire(0)).unwrap()];
        own.push(world.call(client, gate.acquire(1)).unwrap());
        let other = world.on_member(1, gate.acquire(0)).unwrap();
        own.extend((2..MANY).map(|value| world.call(client, gate.acquire(value)).unwrap()));
        assert_eq!(holding(&world, client, &own), [0, 1]);

        world.largest_step = 0;
        world.call(client, gate.release(own[1])).unwrap();
        assert_eq!(holding(&world, client, &own), [0], "the member has the second permit");
        world.call(client, gate.release(own[2])).unwrap();
        world.call(client, gate.release(own[0])).unwrap();
        assert_eq!(holding(&world, client, &own), [3], "it passes the released request");
        world.on_member(1, gate.release(other)).unwrap();
        world.events(client);
        assert_eq!(holding(&world, client, &own), [3, 4]);

        let left: Vec<LockRequest> = world.view(client).lock(&GATE).own_requests().collect();
        assert_eq!(left, own[3..]);
        assert!((1..SMALL_STEP).contains(&world.largest_step), "{}", world.largest_step);
    }
}

#[test]
fn a_job_passes_between_the_claims_of_a_client() {
    for follows in [false, true] {
        let mut world = World::new();
        let client = world.client(0);
        if follows {
            world.call(client, JOBS.follow()).unwrap();
        }
        let claims: Vec<JobClaim> =
            (0..MANY).map(|_| world.call(client, JOBS.claim(1, ATTEMPT)).unwrap()).collect();

        world.largest_step = 0;
        for value in [7, 8] {
            world.on_member(1, JOBS.push(value)).unwrap();
        }
        world.events(client);
        assert_eq!(jobs_of(&world, client, claims[0]), [7]);

        world.call(client, JOBS.release(claims[0])).unwrap();
        world.events(client);
        assert_eq!(jobs_of(&world, client, claims[0]), []);
        assert_eq!(jobs_of(&world, client, claims[1]), [8]);
        assert_eq!(jobs_of(&world, client, claims[2]), [7]);

        let attempt = |world: &World| world.view(client).jobs(&JOBS).attempt(claims[1]);
        let (receipt, before) = attempt(&world).unwrap();
        world.call(client, JOBS.extend(receipt, Ticks::new(2 * ATTEMPT.get()))).unwrap();
        assert!(attempt(&world).unwrap().1 > before, "only its job has changed");
        world.call(client, JOBS.complete(receipt)).unwrap();
        assert_eq!(attempt(&world), None);

        assert_eq!(world.view(client).jobs(&JOBS).own_claims().count(), claims.len() - 2);
        assert!((1..SMALL_STEP).contains(&world.largest_step), "{}", world.largest_step);

        world.move_to(client, 2);
        world.events(client);
        assert_eq!(jobs_of(&world, client, claims[2]), [7], "another server sends all of them");
    }
}
