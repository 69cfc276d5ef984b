//! The pushers of jobs, and their results.

use hamok::clients::{AtMost, Rights};
use hamok::results::JobResult::{Answered, Failed, Gone, Pending, Unanswered};
use hamok::results::{ClaimedJob, JobResult, JobTicket, Pusher};
use hamok::{Collection, Failure, Jobs, NotExecuted, Service, Ticks, Transaction};

use super::{World, patient};

const JOBS: Jobs<u8> = Jobs::new("orders").with_max_attempts(2);
const ORDERS: Service<u8, String> = Service::new(JOBS);
const TIME: Ticks = Ticks::new(500);

impl World {
    fn customer(&mut self, user: &'static str) -> usize {
        self.guest(user, Rights::user(user).push(&JOBS, AtMost(99)).read(&JOBS))
    }

    fn next_order(&mut self) -> ClaimedJob<u8> {
        let claim = self.on_member(0, JOBS.claim(1, TIME)).unwrap();
        self.members[0].node.jobs(&JOBS).claimed(claim).next().unwrap()
    }

    fn answer(&mut self, text: &str) {
        let receipt = self.next_order().receipt;
        assert_eq!(self.on_member(0, ORDERS.complete(receipt, text)), Ok(true));
    }

    fn answered(&mut self, client: usize, text: &str) -> JobTicket {
        let ticket = self.call(client, ORDERS.ask(1)).unwrap();
        self.answer(text);
        ticket
    }

    fn result_of(&mut self, client: usize, ticket: JobTicket) -> JobResult<String> {
        self.call(client, patient(ORDERS.read_result(ticket, Ticks::ZERO))).unwrap()
    }
}

#[test]
fn a_worker_sees_who_has_pushed() {
    let mut world = World::new();
    let ada = world.customer("ada");
    let program = world.client(2);
    let mut transaction = Transaction::new();
    transaction.add(JOBS.push(2));

    world.call(ada, JOBS.push(1)).unwrap();
    world.call(ada, transaction.commit()).unwrap().unwrap();
    world.call(program, JOBS.push(3)).unwrap();
    world.on_member(1, JOBS.push(4)).unwrap();

    let claim = world.call(program, JOBS.claim(9, TIME)).unwrap();
    world.advance(2);
    let limited = Pusher::Limited { user: "ada".into() };
    let trusted = |user: Option<&str>| Pusher::Trusted { user: user.map(Into::into) };
    let expected = [limited.clone(), limited, trusted(Some("program")), trusted(None)];
    for view in [world.view(program), world.members[0].node.view()] {
        assert_eq!(Vec::from_iter(view.jobs(&JOBS).claimed(claim).map(|job| job.pusher)), expected);
    }
}

#[test]
fn a_push_without_room_for_its_user_succeeds_and_is_not_trusted() {
    let mut world = World::with(|config, _| config.max_entry_bytes = 2_000);
    let texts = Jobs::<String>::new("texts");
    let client = world.guest("long", Rights::user(&"a".repeat(200)).push(&texts, AtMost(9)));
    world.call(client, texts.push("x".repeat(1_900))).unwrap();

    let claim = world.on_member(0, texts.claim(1, TIME)).unwrap();
    let job = world.members[0].node.jobs(&texts).claimed(claim).next().unwrap();
    assert_eq!(job.pusher, Pusher::Unknown);
}

#[test]
fn a_read_waits_for_the_end_of_its_job_also_on_another_server() {
    let mut world = World::new();
    let ada = world.customer("ada");
    let ticket = world.call(ada, ORDERS.ask(1)).unwrap();
    assert_eq!(world.call(ada, ORDERS.read_result(ticket, Ticks::new(5))), Ok(Pending));

    let read = world.request(ada, patient(ORDERS.read_result(ticket, TIME)));
    world.advance(100);
    world.move_to(ada, 2);
    world.advance(100);
    assert!(world.replies.is_empty());

    let answered_at = world.now;
    world.answer("done");
    assert_eq!(world.result(read), Ok(Answered("done".into())));
    assert_eq!(world.now, answered_at);
}

#[test]
fn waiting_reads_are_bounded_and_delay_no_other_call() {
    let mut world = World::new();
    let client = world.client(1);
    let ticket = world.call(client, ORDERS.ask(1)).unwrap();

    let mut reads =
        world.request_all(client, (0..257).map(|_| patient(ORDERS.read_result(ticket, TIME))));
    assert_eq!(world.result(reads.pop().unwrap()), Err(Failure::NotExecuted(NotExecuted::Busy)));
    assert_eq!(world.call(client, JOBS.remove(ticket.job())), Ok(true));
    for read in reads {
        assert_eq!(world.result(read), Ok(Gone));
    }
}

#[test]
fn another_user_gets_neither_the_user_nor_the_result_nor_the_reason() {
    let mut world = World::new();
    let ada = world.customer("ada lovelace");
    let bob = world.customer("bob");
    world.call(bob, JOBS.follow()).unwrap();

    let answered = world.answered(ada, "secret result");
    let failed = world.call(ada, ORDERS.ask(2)).unwrap();
    for _ in 0..2 {
        let receipt = world.next_order().receipt;
        world.on_member(0, JOBS.retry(receipt, Ticks::ZERO, "secret reason")).unwrap();
    }
    let waiting = world.call(ada, ORDERS.ask(3)).unwrap();

    let tickets = [answered, failed, waiting];
    let own = [Answered("secret result".into()), Failed("secret reason".into()), Pending];
    assert_eq!(tickets.map(|ticket| world.result_of(ada, ticket)), own);
    assert_eq!(tickets.map(|ticket| world.result_of(bob, ticket)), [Gone, Gone, Gone]);

    let seen = format!("{:?}", world.events(bob));
    assert!(
        seen.contains("Failed") && !seen.contains("secret") && !seen.contains("lovelace"),
        "{seen}"
    );
}

#[test]
fn a_user_displaces_only_its_own_oldest_results() {
    let mut world = World::new();
    let ada = world.customer("ada");
    let bob = world.customer("bob");
    let of_bob = world.answered(bob, "small");
    let large = "x".repeat(1_000_000);

    // The first job is completed last.
    let slow = world.call(ada, ORDERS.ask(1)).unwrap();
    let receipt = world.next_order().receipt;
    let [first, second, ..] = [(); 4].map(|()| world.answered(ada, &large));
    world.on_member(0, ORDERS.complete(receipt, &large)).unwrap();

    let are_kept = [first, second, slow].map(|ticket| world.result_of(ada, ticket) != Gone);
    assert_eq!(are_kept, [false, true, true]);
    assert_eq!(world.result_of(bob, of_bob), Answered("small".into()));
}

#[test]
fn a_result_outlasts_a_restart_from_a_snapshot_and_then_expires_without_a_trace() {
    let mut world = World::new();
    let ada = world.customer("ada");
    let ticket = world.answered(ada, "done");
    world.on_member(2, hamok::operating::take_snapshot()).unwrap();
    world.advance(5);
    world.restart(2);
    world.move_to(ada, 2);

    world.advance(11_900);
    assert_eq!(world.result_of(ada, ticket), Answered("done".into()));
    assert_eq!(world.on_member(0, JOBS.drop_if_empty()), Ok(false));
    world.advance(400);
    assert_eq!(world.result_of(ada, ticket), Gone);
    assert_eq!(world.on_member(0, JOBS.drop_if_empty()), Ok(true));
}

#[test]
fn a_ticket_never_finds_a_later_job_with_its_id() {
    let mut world = World::new();
    let ada = world.customer("ada");
    let old = world.call(ada, ORDERS.ask(1)).unwrap();
    world.on_member(0, JOBS.drop_collection()).unwrap();
    let new = world.call(ada, ORDERS.ask(2)).unwrap();
    let receipt = world.next_order().receipt;
    world.on_member(0, JOBS.complete(receipt)).unwrap();
    assert_eq!(world.on_member(0, ORDERS.complete(receipt, "late")), Ok(false));

    assert_eq!(old.job(), new.job());
    assert_eq!([old, new].map(|ticket| world.result_of(ada, ticket)), [Gone, Unanswered]);
}
