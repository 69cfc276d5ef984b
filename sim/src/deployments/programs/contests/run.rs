//! The course of a contest: the players begin, the situation comes and passes, and the last moves end.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use hamok::Collection;
use hamok::clients::{AtMost, Rights};
use hamok::internal::SortedMap;
use hamok::operating::{MemberChange, Membership, ProblemKind};

use super::outcome::{Outcome, Warning};
use super::plan::{Plan, Situation, Way};
use super::players::{BOARD, KEY, Method, Moves, write_plainly};
use crate::deployments::programs::application::Application;
use crate::deployments::programs::machine::Machine;
use crate::deployments::programs::process::Process;
use crate::deployments::programs::script::Script;
use crate::setup::{Draws, Profile, Stream};
use crate::simulation::Simulation;

struct Contest<'a, 'b> {
    plan: Plan,
    script: &'a mut Script<'b>,
    leader: Machine,
    actor: Machine,
    moves: Moves,
    /// When the players make their last moves.
    end: Duration,
    warnings: SortedMap<Machine, Warning>,
}

pub(super) fn play(plan: Plan) -> Outcome {
    let rights = move |client| {
        if plan.situation == Situation::IsLimited && client + 1 == plan.clients {
            Rights::user("page").read(&BOARD).write(&BOARD, AtMost(1))
        } else {
            Rights::trusted("player")
        }
    };

    let measured = Rc::new(RefCell::new(None));
    let sink = Rc::clone(&measured);
    // Without disks, all times consist of round trips.
    let mut application = Application::new(async |_| {})
        .settings(|settings| settings.has_disk = false)
        .script(move |script| *sink.borrow_mut() = Some(Contest::prepare(plan, script).run()));
    if plan.clients > 0 {
        application = application.clients(plan.clients, async |_| {}).rights(rights);
    }

    let simulation = Simulation::new(plan.seed).profile(Profile::Calm).round_trip(plan.round_trip);
    let report = simulation.nodes(plan.members as u64).test(application);
    let mut outcome = measured.take().unwrap_or_else(|| Outcome::empty(plan));
    outcome.violation = report.verdict.violation().cloned();
    outcome
}

impl<'a, 'b> Contest<'a, 'b> {
    fn prepare(plan: Plan, script: &'a mut Script<'b>) -> Self {
        let members = Vec::from_iter((0..plan.members).map(Machine::Server));
        script.run_until("all vote", |script| {
            let votes = |member: &Machine| {
                script
                    .process(*member)
                    .is_some_and(|it| it.status().membership == Membership::Voter)
            };
            members.iter().all(votes)
        });

        let leader = script.leader().expect("the group is calm");
        let followers = Vec::from_iter(members.into_iter().filter(|member| *member != leader));
        for &learner in &followers[2..] {
            script.run_on(learner, async |node| {
                let demote = MemberChange::Demote(node.status().identity.peer.id);
                node.retry(hamok::operating::change_members([demote]))
                    .await
                    .expect("the group is calm");
            });
        }
        script.run_on(leader, async |node| node.retry(BOARD.set(KEY, (0, 0))).await.is_ok());

        let last_follower = *followers.last().expect("there are three members");
        let actor = plan.clients.checked_sub(1).map_or(last_follower, Machine::Client);
        if let Situation::IsFar(round_trip) = plan.situation {
            // A connection has the mean of the round trips of its two hosts.
            script.set_round_trip(actor, 2 * round_trip - plan.round_trip);
        }

        script.run_for(2 * SECOND);
        let end = script.now() + plan.time;
        Self {
            plan,
            script,
            leader,
            actor,
            moves: Moves::default(),
            end,
            warnings: SortedMap::new(),
        }
    }

    fn run(mut self) -> Outcome {
        let first_entry = self.process(self.leader).status().last.index;
        self.start_players();

        let mut rng = Draws::new(self.plan.seed, &[]).rng(Stream::Think, 0, 0);
        self.watch_until(self.script.now() + Duration::from_millis(rng.between(3_000, 5_000)));
        if self.plan.situation.stops_actor() {
            self.await_contention();
        }
        let period = self.begin_situation();
        self.watch_until(period.end);
        if let Situation::IsCutOff(_) = self.plan.situation {
            self.script.heal();
        }
        self.watch_until(self.end);
        self.await_last_moves();
        self.watch_until(self.script.now() + SETTLING_TIME);

        let leader = self.script.leader().unwrap_or(self.leader);
        let entries = self.process(leader).status().last.index.get() - first_entry.get();
        let board = self.script.run_on(leader, async |node| node.retry(BOARD.read(KEY)).await);
        let (count, plain_writes) = board.ok().flatten().unwrap_or_default();
        let leftovers = self.process(leader).read(|view| {
            let is_left = |name: &&str| ![BOARD.name(), "\0clients"].contains(name);
            view.collections().map(|it| it.name).filter(is_left).map(str::to_owned).collect()
        });

        Outcome {
            actor: self.actor,
            period,
            moves: self.moves.all(),
            warnings: self.warnings,
            count,
            plain_writes,
            leftovers,
            conflicts: self
                .script
                .process(self.actor)
                .map_or(0, |it| it.status().counters.update_conflicts),
            entries,
            ..Outcome::empty(self.plan)
        }
    }

    fn start_players(&mut self) {
        let Plan { seed, way, situation, interval, .. } = self.plan;
        for player in self.script.machines() {
            let node = self.process(player);
            node.context.stop_repeating_updates();

            let is_actor = player == self.actor;
            // The plain writes replace the count, so no other move could be checked.
            if is_actor && situation.has_single_burst() || situation == Situation::MeetsPlainWrites
            {
                continue;
            }
            let method = match way {
                Way::Loop => Method::Loop(Duration::ZERO),
                Way::Update if is_actor && situation == Situation::IsOld => Method::OldUpdate,
                Way::Update if is_actor && situation == Situation::Watches => Method::Look,
                Way::Update => QUICK,
            };
            let interval = if method == Method::Look { interval / 10 } else { interval };

            let moves = self.moves.clone();
            let end = self.end;
            let rng = Draws::new(seed, &[]).rng(Stream::Operation, player.key(), 0);
            node.spawn("moves", async move |node| {
                moves.play(node, method, interval, end, rng).await
            });
        }
    }

    /// Waits for a while until the actor has repeated a move twice, so that it probably awaits its turn.
    fn await_contention(&mut self) {
        let end = self.script.now() + 3 * SECOND;
        while self.script.now() < end && !self.moves.is_struggling(self.actor) {
            self.script.run_for(self.plan.round_trip / 2);
        }
        self.script.run_for(2 * self.plan.round_trip);
    }

    /// Returns the time in which it lasts.
    fn begin_situation(&mut self) -> Range<Duration> {
        let now = self.script.now();
        let mut end = self.end;
        match self.plan.situation {
            Situation::Ordinary | Situation::Watches | Situation::IsFar(_) | Situation::IsOld => {}
            Situation::Stutters(gap) => {
                while self.script.now() < end {
                    self.script.pause(self.actor, gap);
                    self.watch_until(self.script.now() + gap + SECOND / 200);
                }
            }
            Situation::Crashes => self.script.crash(self.actor),
            Situation::Sleeps(time) => {
                self.script.pause(self.actor, time);
                end = now + time;
            }
            Situation::IsCutOff(time) => {
                self.script.partition(&[self.actor]);
                end = now + time;
            }
            Situation::Hangs(time) => {
                self.process(self.actor).spawn("hang", async move |node| node.block(time).await);
                end = now + time;
            }
            Situation::HasBacklog(count, time) => self.burst(time, count as usize),
            Situation::IsSlow(time) => self.burst(time, 1),
            Situation::MeetsPlainWrites | Situation::IsLimited => {
                self.start_rival();
                self.watch_until(now + SECOND);
                self.burst(Duration::ZERO, 1);
            }
        }
        now..end
    }

    /// Lets the leader change the key so often that a client loses each conflict.
    fn start_rival(&self) {
        let Self { plan, end, .. } = *self;
        let moves = self.moves.clone();
        self.process(self.leader).spawn("rival", async move |node| {
            if plan.situation == Situation::MeetsPlainWrites {
                return write_plainly(node, (plan.round_trip / 2).max(SECOND / 50), end).await;
            }
            while node.true_time() < end {
                moves.make(&node, QUICK).await;
            }
        });
    }

    fn burst(&self, time: Duration, count: usize) {
        let moves = self.moves.clone();
        let method =
            if self.plan.way == Way::Loop { Method::Loop(time) } else { Method::Update(time) };
        self.process(self.actor)
            .spawn("burst", async move |node| moves.burst(node, method, count).await);
    }

    /// The moves of a crashed player never end, so this does not wait for them.
    fn await_last_moves(&mut self) {
        let mut players = self.script.machines();
        players.retain(|player| self.script.process(*player).is_some());

        while self.script.now() < self.end + LONGEST_WAIT
            && players.iter().any(|player| self.moves.is_moving(*player))
        {
            self.watch_until(self.script.now() + SECOND / 4);
        }
    }

    /// Lets the time pass, and collects the warnings.
    fn watch_until(&mut self, end: Duration) {
        while self.script.now() < end {
            self.script.run_for((end - self.script.now()).min(SECOND / 4));
            for player in self.script.machines() {
                let problem = self.script.process(player).and_then(|node| node.status().problem);
                if let Some(problem) =
                    problem.filter(|it| it.kind() == ProblemKind::UpdateConflicts)
                {
                    let warning = Warning { at: self.script.now(), text: problem.to_string() };
                    self.warnings.entry(player).or_insert(warning);
                }
            }
        }
    }

    fn process(&self, machine: Machine) -> Process {
        self.script.process(machine).expect("it runs")
    }
}

impl Outcome {
    pub(super) fn empty(plan: Plan) -> Self {
        Self {
            plan,
            actor: Machine::Server(0),
            period: Duration::ZERO..Duration::ZERO,
            moves: Vec::new(),
            warnings: SortedMap::new(),
            count: 0,
            leftovers: Vec::new(),
            conflicts: 0,
            plain_writes: 0,
            entries: 0,
            violation: None,
        }
    }
}

const QUICK: Method = Method::Update(Duration::ZERO);
const SECOND: Duration = Duration::from_secs(1);
/// How long a contest waits for its last moves. A move that has not ended by then has exceeded each limit of the rules.
pub(super) const LONGEST_WAIT: Duration = Duration::from_secs(180);
/// The time after the last move in which the queue and the lock must disappear.
const SETTLING_TIME: Duration = Duration::from_secs(12);
