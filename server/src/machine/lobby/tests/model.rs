//! Real [players](Player) and their games, on an abstract [`Log`].
//!
//! A player always reads the committed state, but any other move may come before its step, and before the execution of
//! its request. That covers outdated views, since a player acts only through requests and through its policy.
//!
//! Messages are faster than timeouts: time only passes when no node has anything to do.

use std::mem;
use std::time::Duration;

use hamok::embedding::{Peer, RequestId};
use hamok::operating::{Index, JoinRefusal, Membership};
use hamok::{NotExecuted, Ticks};

use super::log::{LEARNER, Log, Process};
use crate::machine::io::LobbyCall;
use crate::machine::lobby::io::{Action, CallFailure, Event, Request, RequestNumber};
use crate::machine::lobby::testing::{member, membership, peer, player};
use crate::machine::lobby::{Player, Role, Rules, View};

/// Who takes part, and what may happen. Each member may also leave, once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Bounds {
    /// `V` is a voter and `G` a guest, which nobody can dial. `v` and `g` may join later. The first player leads.
    pub(super) players: &'static str,
    pub(super) avoids_two_voters: bool,
    /// How many players may call `quit`, `quit_now` and `end` in place of `leave`.
    pub(super) quits: u8,
    pub(super) quits_now: u8,
    pub(super) ends: u8,
    pub(super) transfers: u8,
    /// A player that has crashed may return.
    pub(super) crashes: u8,
    /// How many players may need longer than a request timeout to wind down.
    pub(super) delays: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct World {
    /// What may still happen.
    bounds: Bounds,
    pub(super) log: Log,
    pub(super) seats: Vec<Seat>,
    /// What the leader has last decided. `None` if it admits and promotes nobody.
    policy: Option<Policy>,
    seconds: u64,
    /// Whether a member has crashed, or has stopped without leaving.
    had_fault: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Seat {
    player: Player,
    is_reachable: bool,
    pub(super) game: Game,
    /// The second at which the server stops even if it has not left.
    quits_at: Option<u64>,
    requests: Vec<(RequestNumber, Request)>,
    replies: Vec<(RequestNumber, Result<(), CallFailure>)>,
}

/// What the program of a player does. It follows `Handle::leave`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Game {
    Idle,
    Preparing,
    /// It has released its entries, and makes its second call from this second on.
    WindingDown(u64),
    Leaving,
    Ending,
    Succeeded,
    Failed,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Policy {
    refusal: Option<JoinRefusal>,
    promotable: Vec<usize>,
    demoted: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Move {
    // What may happen or not.
    Start(usize),
    Leave(usize),
    Quit(usize),
    QuitNow(usize),
    End(usize),
    Transfer(usize),
    Crash(usize),
    Return(usize),
    Delay(usize),

    // What happens before time passes.
    Step(usize),
    Execute(usize),
    FinishWindingDown(usize),
    Admit(usize),
    Promote(usize),
    Demote(usize),
    Elect(usize),
    Detect(usize),
    Stop(usize),

    Wait,
}

/// A rule that a move has violated.
pub(super) type Violation = &'static str;

const TICKS_PER_SECOND: u64 = 20;
const QUIT_TIME: u64 = 5;
const QUIT_NOW_TIME: u64 = 2;
/// The seconds for which a delayed player winds down.
const DELAY: u64 = 6;
/// Each call has ended after these seconds: two request timeouts, and a delay.
const HORIZON: u64 = 17;

impl World {
    pub(super) fn new(bounds: Bounds) -> Self {
        let mut log = Log {
            roles: Vec::new(),
            processes: Vec::new(),
            rules: Rules { avoids_two_voters: bounds.avoids_two_voters, ..Rules::default() },
            leader: Some(0),
        };
        let mut seats = Vec::new();
        for letter in bounds.players.chars() {
            let is_reachable = letter.eq_ignore_ascii_case(&'v');
            let is_member = letter.is_uppercase();
            log.roles.push(is_member.then_some(if is_reachable { Role::Voter } else { LEARNER }));
            log.processes.push(if is_member { Process::Running } else { Process::NotStarted });
            seats.push(Seat {
                player: player(),
                is_reachable,
                game: Game::Idle,
                quits_at: None,
                requests: Vec::new(),
                replies: Vec::new(),
            });
        }

        let mut world = Self { bounds, log, seats, policy: None, seconds: 0, had_fault: false };
        world.step_all().expect("nobody has made a call");
        world
    }

    /// Returns a world in which these members have stopped for good before any call. That excuses nothing.
    pub(super) fn without(bounds: Bounds, stopped: &[usize]) -> Self {
        let mut world = Self::new(bounds);
        for n in stopped {
            world.log.end_process(*n, Process::Stopped);
        }
        world
    }

    /// Returns the moves that games and faults may make. Calls begin in the first second.
    pub(super) fn choices(&self) -> Vec<Move> {
        let Self { bounds, log, .. } = self;
        let mut moves = Vec::new();
        for (n, seat) in self.seats.iter().enumerate() {
            let is_active = self.seconds == 0 && log.runs(n) && log.roles[n].is_some();
            let may_call = is_active && seat.game == Game::Idle;
            let may_lead = is_active && log.roles[n] == Some(Role::Voter) && log.leader != Some(n);

            for (is_possible, choice) in [
                (log.processes[n] == Process::NotStarted, Move::Start(n)),
                (log.processes[n] == Process::Silent && seat.game == Game::Idle, Move::Return(n)),
                (may_call, Move::Leave(n)),
                (may_call && bounds.quits > 0, Move::Quit(n)),
                (may_call && bounds.quits_now > 0, Move::QuitNow(n)),
                (may_call && bounds.ends > 0, Move::End(n)),
                (may_lead && bounds.transfers > 0 && log.can_commit(), Move::Transfer(n)),
                (is_active && bounds.crashes > 0, Move::Crash(n)),
                (seat.game == Game::WindingDown(0) && bounds.delays > 0, Move::Delay(n)),
            ] {
                moves.extend(is_possible.then_some(choice));
            }
        }
        moves
    }

    /// Returns the moves of the nodes and the players. Some may change nothing.
    pub(super) fn duties(&self) -> Vec<Move> {
        let log = &self.log;
        let policy = self.policy.as_ref().filter(|_| log.can_commit());

        let mut moves = Vec::new();
        for (n, seat) in self.seats.iter().enumerate() {
            if log.processes[n] == Process::Crashed {
                moves.push(Move::Detect(n));
            }
            if !log.runs(n) {
                continue;
            }

            let has_news = seat.game != Game::Idle || log.leader == Some(n) || log.rules.has_ended;
            let has_request = seat.requests.first().is_some_and(|(_, it)| log.can_execute(*it));
            let has_wound_down = matches!(seat.game, Game::WindingDown(end) if end <= self.seconds);
            let applies = log.roles[n].is_none() && seat.game == Game::Idle;
            let may_lead = log.roles[n] == Some(Role::Voter) && log.has_majority();
            let must_stop = seat.player.stops_at().is_some_and(|time| time <= self.now())
                || seat.quits_at.is_some_and(|at| at <= self.seconds || seat.game == Game::Failed);

            for (is_possible, duty) in [
                (has_news, Move::Step(n)),
                (has_request, Move::Execute(n)),
                (has_wound_down, Move::FinishWindingDown(n)),
                (applies && policy.is_some(), Move::Admit(n)),
                (policy.is_some_and(|policy| policy.promotable.contains(&n)), Move::Promote(n)),
                (policy.is_some_and(|policy| policy.demoted == Some(n)), Move::Demote(n)),
                (may_lead && log.leader.is_none(), Move::Elect(n)),
                (must_stop, Move::Stop(n)),
            ] {
                moves.extend(is_possible.then_some(duty));
            }
        }
        moves
    }

    /// Whether a player waits for a time.
    pub(super) fn needs_time(&self) -> bool {
        let waits = |seat: &Seat| {
            !matches!(seat.game, Game::Idle | Game::Succeeded | Game::Failed)
                || seat.player.stops_at().is_some()
        };
        self.seats.iter().enumerate().any(|(n, seat)| self.log.runs(n) && waits(seat))
    }

    pub(super) fn make(&mut self, next: Move) -> Result<(), Violation> {
        let roles = self.log.roles.clone();
        let leader = self.log.leader;
        self.carry_out(next)?;

        // A leader sees its own changes of the members at once.
        if roles != self.log.roles || leader != self.log.leader {
            self.policy = None;
            if let Some(leader) = self.log.leader {
                self.step(leader, Event::ViewChanged)?;
            }
        }
        Ok(())
    }

    /// Checks a world in which nothing more must happen.
    pub(super) fn check_rest(&self) -> Result<(), Violation> {
        for n in (0..self.seats.len()).filter(|n| self.log.runs(*n) && self.log.can_commit()) {
            if self.log.rules.leaving.contains(&peer(letter(n)).id) {
                return Err("a player that stays has not withdrawn its announcement");
            }
        }

        let is_reachable = |n: &usize| self.log.runs(*n) && self.seats[*n].is_reachable;
        let waiting = self.log.with_role(LEARNER).filter(is_reachable).count();
        let voters = self.log.with_role(Role::Voter).count();
        let expected = match voters + waiting {
            2 if self.bounds.avoids_two_voters => 1,
            all => all,
        };
        if self.log.can_commit() && voters != expected {
            return Err("the lobby has too few or too many voters");
        }
        Ok(())
    }

    fn carry_out(&mut self, next: Move) -> Result<(), Violation> {
        match next {
            Move::Start(n) | Move::Return(n) => self.log.processes[n] = Process::Running,
            Move::Leave(n) => self.call(n, Game::Preparing, LobbyCall::PrepareLeave)?,
            Move::Quit(n) => {
                self.bounds.quits -= 1;
                self.seats[n].quits_at = Some(QUIT_TIME);
                self.call(n, Game::Preparing, LobbyCall::PrepareLeave)?;
            }
            Move::QuitNow(n) => {
                self.bounds.quits_now -= 1;
                self.seats[n].quits_at = Some(QUIT_NOW_TIME);
                self.step(n, Event::StopsAt(Duration::from_secs(QUIT_NOW_TIME)))?;
                self.call(n, Game::Preparing, LobbyCall::PrepareLeave)?;
            }
            Move::End(n) => {
                self.bounds.ends -= 1;
                self.call(n, Game::Ending, LobbyCall::End)?;
            }
            Move::Transfer(n) => {
                self.bounds.transfers -= 1;
                self.log.leader = Some(n);
            }
            Move::Crash(n) => {
                self.bounds.crashes -= 1;
                self.had_fault = true;
                self.log.end_process(n, Process::Crashed);
            }
            Move::Delay(n) => {
                self.bounds.delays -= 1;
                self.seats[n].game = Game::WindingDown(DELAY);
            }

            Move::Step(n) => self.step(n, Event::ViewChanged)?,
            Move::Execute(n) => {
                let (number, request) = self.seats[n].requests.remove(0);
                self.seats[n].replies.push((number, self.log.execute(n, request)));

                // The leader has applied the write before this request, and its player has made a step since.
                if let (Request::Settle, Some(leader)) = (request, self.log.leader) {
                    self.step(leader, Event::ViewChanged)?;
                }
            }
            Move::FinishWindingDown(n) => self.call(n, Game::Leaving, LobbyCall::Leave)?,
            Move::Admit(n) => match self.policy.as_ref().and_then(|policy| policy.refusal) {
                Some(reason) => self.step(n, Event::Refused(reason))?,
                None => self.log.roles[n] = Some(LEARNER),
            },
            Move::Promote(n) => self.log.roles[n] = Some(Role::Voter),
            Move::Demote(n) => self.log.roles[n] = Some(LEARNER),
            Move::Elect(n) => self.log.leader = Some(n),
            Move::Detect(n) => self.log.processes[n] = Process::Silent,
            Move::Stop(n) => self.stop(n)?,

            Move::Wait => self.wait()?,
        }
        Ok(())
    }

    fn stop(&mut self, n: usize) -> Result<(), Violation> {
        self.log.end_process(n, Process::Stopped);
        self.had_fault |=
            self.seats[n].quits_at == Some(QUIT_TIME) && self.seats[n].game != Game::Succeeded;
        // Worlds that differ only in the past of this player are the same.
        self.seats[n].player = player();

        let is_missed = self.log.roles[n].is_some() && !self.log.rules.has_ended;
        let plays = |other: usize| self.log.runs(other) && self.log.roles[other].is_some();
        if is_missed && !self.had_fault && (0..self.seats.len()).any(plays) {
            return Err("a member has stopped without a fault, and has told nobody");
        }
        Ok(())
    }

    /// Lets a second pass. The requests that remain have no majority.
    fn wait(&mut self) -> Result<(), Violation> {
        self.seconds += 1;
        if self.seconds > HORIZON {
            return Err("a call does not end");
        }

        let failure = CallFailure::NotExecuted(NotExecuted::NoLeader);
        for seat in &mut self.seats {
            seat.replies.extend(seat.requests.drain(..).map(|(number, _)| (number, Err(failure))));
        }
        self.step_all()
    }

    fn call(&mut self, n: usize, game: Game, call: LobbyCall) -> Result<(), Violation> {
        self.seats[n].game = game;
        self.step(n, Event::Call(RequestId::new(1), call))
    }

    fn step_all(&mut self) -> Result<(), Violation> {
        for n in 0..self.seats.len() {
            if self.log.runs(n) {
                self.step(n, Event::ViewChanged)?;
            }
        }
        Ok(())
    }

    fn step(&mut self, n: usize, event: Event) -> Result<(), Violation> {
        let mut events = vec![Event::ViewChanged, event];
        for (number, result) in mem::take(&mut self.seats[n].replies) {
            events.push(Event::Reply(number, result));
        }

        let now = self.now();
        let view = self.view(n);
        for action in self.seats[n].player.step(now, &view, &events) {
            if let Action::Request { number, request, .. } = action {
                self.seats[n].requests.push((number, request));
            } else if let Action::Reply(_, result) = action {
                self.on_result(n, result)?;
            } else if let Action::SetPolicy(policy) = action
                && self.log.leader == Some(n)
            {
                self.policy = (policy.index == view.members_index).then(|| Policy {
                    refusal: policy.refusal.map(JoinRefusal::Change),
                    promotable: policy.promotable.into_iter().map(position).collect(),
                    demoted: policy.demoted.map(position),
                });
            }
        }

        // No other player depends on the time at which a former member stops.
        if self.seats[n].player.has_left() { self.stop(n) } else { Ok(()) }
    }

    fn on_result(&mut self, n: usize, result: Result<(), CallFailure>) -> Result<(), Violation> {
        let game = self.seats[n].game;
        self.seats[n].game = match result {
            Ok(()) if game == Game::Preparing => Game::WindingDown(0),
            Ok(()) => Game::Succeeded,
            Err(_) => Game::Failed,
        };
        if result.is_ok() || !self.log.has_majority() {
            return Ok(());
        }

        // A silent learner may return, so a voter still waits for a slow one that has announced before it.
        let is_slow = |seat: &Seat| seat.game == Game::WindingDown(DELAY);
        let has_silent_learner = self.log.with_role(LEARNER).any(|it| !self.log.runs(it));
        if game == Game::Preparing && has_silent_learner && self.seats.iter().any(is_slow) {
            return Ok(());
        }

        let mut learners = self.log.with_role(LEARNER);
        if !learners.any(|learner| self.log.runs(learner) && !self.seats[learner].is_reachable) {
            Err("a player is refused, although no guest needs it")
        } else if game == Game::Leaving && !self.had_fault {
            Err("a player is refused after it has wound down")
        } else {
            Ok(())
        }
    }

    fn view(&self, n: usize) -> View {
        let log = &self.log;
        let mut view = View::new(peer(letter(n)));
        view.has_address = self.seats[n].is_reachable;
        view.uptime = Ticks::new(self.seconds * TICKS_PER_SECOND);
        if log.roles[n].is_none() && self.seats[n].game == Game::Idle {
            return view;
        }

        let players = 0..self.seats.len();
        let dialed: String = players.filter(|n| self.seats[*n].is_reachable).map(letter).collect();
        for (other, role) in log.roles.iter().enumerate() {
            let Some(role) = role else { continue };
            let responds = matches!(log.processes[other], Process::Running | Process::Crashed);
            let mut member = member(letter(other), *role, if responds { &dialed } else { "" });
            member.responds = responds;
            view.members.push(member);
        }

        view.membership =
            if log.roles[n].is_some() { membership(&view) } else { Membership::Removed };
        view.leader = log.leader.map(|leader| peer(letter(leader)).id);
        view.is_ready = log.leader.is_some();
        view.leads_with_latest_rules = log.leader == Some(n);
        view.members_index = Index::new(1);
        view.rules = log.rules.clone();
        view
    }

    fn now(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }
}

fn letter(n: usize) -> char {
    char::from(b'a' + n as u8)
}

fn position(peer: Peer) -> usize {
    peer.id.get() as usize - 1
}
