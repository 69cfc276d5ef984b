//! When a line asks for a turn, and what it does if that does not help.
//!
//! Without turns, the process nearest to the leader would win each conflict. But a turn costs an entry and a round trip, and makes all
//! others ask for one, too. So a line first tries again. Turns only give fairness: the compare-and-swap protects the value.
//!
//! 1. A commit outside a turn [yields](Guard::Yields) while any process waits for one.
//! 2. A line takes a [place](super::place) after its third conflict, or once another process has one.
//! 3. A turn lasts for one batch.
//! 4. A conflict that no turn can prevent is a *loss*. The line then pauses, for twice as long after each loss, and soon warns.
//!    In the end it [gives up](super::stall).

use alloc::vec::Vec;
use core::mem::replace;

use super::io::{Facts, Guard, Output, Settings, Standing};
use super::place::{Expiry, LONGEST_TURN, Lease, Place};
use crate::interface::UpdateStall;

#[derive(Debug)]
pub(super) struct Turns {
    settings: Settings,
    turn: Turn,
    last_place: u32,
    /// The state of a xorshift generator. It is never 0.
    random: u32,
    /// How long the last run and the last commit have taken.
    run_time: u64,
    commit_time: u64,
    /// Whether the line has ever had a conflict.
    is_contested: bool,
    attempts: Attempts,
}

#[derive(Debug)]
enum Turn {
    NotRequested,
    Requested(Place),
    /// The place is gone. The line makes one attempt without it, whose failure also reports a lost connection.
    Lost,
}

/// What has happened since the line has last ended an update.
#[derive(Debug, Default)]
struct Attempts {
    conflicts: u32,
    lapses: u32,
    losses: u32,
    /// Whether a turn has not helped. Each conflict is then a loss, since further turns would mostly add entries to the log.
    meets_writes: bool,
    first_loss: Option<u64>,
    /// The cause of the last loss.
    loss: Option<UpdateStall>,
    paused_until: Option<u64>,
    warning: Option<UpdateStall>,
}

impl Turns {
    pub(super) fn new(settings: Settings) -> Self {
        Self {
            settings,
            turn: Turn::NotRequested,
            last_place: 0,
            random: settings.seed.max(1),
            run_time: 0,
            commit_time: 0,
            is_contested: false,
            attempts: Attempts::default(),
        }
    }

    /// Keeps the place, or gives it up. `is_running` is whether the line waits for its functions.
    pub(super) fn advance(&mut self, facts: &Facts, is_running: bool, outputs: &mut Vec<Output>) {
        let Turn::Requested(place) = &mut self.turn else { return };
        let Err(expiry) = place.advance(facts, outputs) else { return };

        self.lose_place(outputs);
        // A function that never returns causes no conflict, so no loss would report it.
        if expiry == Expiry::TurnIsOver && is_running {
            self.warn(UpdateStall::LostTurn, outputs);
        }
    }

    /// Returns whether a round may begin. If it must have a turn, this requests one.
    pub(super) fn may_begin(&mut self, facts: &Facts, outputs: &mut Vec<Output>) -> bool {
        self.attempts.paused_until.take_if(|until| *until <= facts.now);
        if self.attempts.paused_until.is_some() {
            return false;
        }

        match &self.turn {
            Turn::Requested(place) => place.may_begin(facts),
            Turn::NotRequested if self.needs_turn(facts) => {
                self.last_place = self.last_place.wrapping_add(1);
                let place = Place::join(self.last_place, self.lease(), facts, outputs);
                self.turn = Turn::Requested(place);
                false
            }
            Turn::NotRequested | Turn::Lost => true,
        }
    }

    fn needs_turn(&self, facts: &Facts) -> bool {
        // If the functions take longer than a commit, a run in vain costs more than a turn.
        let is_costly = self.is_contested && self.run_time > self.commit_time;
        !facts.is_limited && (self.attempts.conflicts >= PATIENCE || facts.sees_queue || is_costly)
    }

    /// A link with long gaps lets a place lapse although its process runs. So each lapse doubles the permitted silence.
    fn lease(&self) -> Lease {
        let election_timeout = self.settings.election_timeout;
        let doubled = LONGEST_TURN.min(election_timeout << self.attempts.lapses);
        Lease { silence: election_timeout.max(doubled), run_time: self.run_time.min(LONGEST_TURN) }
    }

    pub(super) fn has_place(&self) -> bool {
        matches!(self.turn, Turn::Requested(_))
    }

    pub(super) fn awaits_turn(&self, facts: &Facts) -> bool {
        self.has_place() && facts.standing != Standing::First
    }

    /// Returns the cause of the last loss, unless an update has ended since.
    pub(super) fn loss(&self) -> Option<UpdateStall> {
        self.attempts.loss
    }

    pub(super) fn guard(&self, facts: &Facts) -> Guard {
        match &self.turn {
            Turn::NotRequested if facts.is_limited => Guard::None,
            Turn::NotRequested => Guard::Yields,
            Turn::Requested(place) => place.guard(),
            Turn::Lost => Guard::None,
        }
    }

    /// `is_waiting` is whether the line would begin a round.
    pub(super) fn timer(&self, is_waiting: bool) -> Option<u64> {
        match &self.turn {
            Turn::Requested(place) => Some(place.timer(is_waiting)),
            Turn::NotRequested | Turn::Lost => self.attempts.paused_until,
        }
    }

    pub(super) fn on_run(&mut self, time: u64) {
        self.run_time = time;
    }

    pub(super) fn on_commit(&mut self, time: u64) {
        self.commit_time = time;
    }

    pub(super) fn on_kept(&mut self, facts: &Facts, number: u32) {
        if let Some(place) = self.place(number) {
            place.on_kept(facts);
        }
    }

    pub(super) fn on_lapsed(&mut self, number: u32, outputs: &mut Vec<Output>) {
        if self.place(number).is_some() {
            self.attempts.lapses = MOST_DOUBLINGS.min(self.attempts.lapses + 1);
            self.lose_place(outputs);
        }
    }

    pub(super) fn on_lock_answered(&mut self, facts: &Facts, number: u32) {
        if let Some(place) = self.place(number) {
            place.on_lock_answered(facts);
        }
    }

    /// Returns `None` for an earlier place, whose answers may come late.
    fn place(&mut self, number: u32) -> Option<&mut Place> {
        match &mut self.turn {
            Turn::Requested(place) if place.number == number => Some(place),
            Turn::NotRequested | Turn::Requested(_) | Turn::Lost => None,
        }
    }

    pub(super) fn on_conflict(
        &mut self,
        facts: &Facts,
        has_yielded: bool,
        outputs: &mut Vec<Output>,
    ) {
        self.is_contested = true;
        let conflicts = &mut self.attempts.conflicts;
        *conflicts = if has_yielded { PATIENCE } else { PATIENCE.min(*conflicts + 1) };

        let cause = match &mut self.turn {
            Turn::NotRequested if facts.is_limited && *conflicts == PATIENCE => {
                UpdateStall::Limited
            }
            Turn::NotRequested if self.attempts.meets_writes && !has_yielded => {
                UpdateStall::OtherWrites
            }
            Turn::NotRequested => return,
            Turn::Requested(place) => {
                if place.tries_again(facts, has_yielded, self.settings.election_timeout, outputs) {
                    return;
                }
                *conflicts = 0;
                self.attempts.meets_writes = true;
                UpdateStall::OtherWrites
            }
            Turn::Lost => {
                *conflicts = PATIENCE;
                UpdateStall::LostTurn
            }
        };
        self.on_loss(facts, cause, outputs);
    }

    fn on_loss(&mut self, facts: &Facts, cause: UpdateStall, outputs: &mut Vec<Output>) {
        self.leave(outputs);
        self.attempts.loss = Some(cause);

        let longest = FIRST_PAUSE << self.attempts.losses;
        let pause = longest / 2 + u64::from(self.draw()) % (longest / 2);
        self.attempts.paused_until = Some(facts.now + pause);
        self.attempts.losses = MOST_DOUBLINGS.min(self.attempts.losses + 1);

        let first_loss = *self.attempts.first_loss.get_or_insert(facts.now);
        if facts.now >= first_loss + WARNING_TIME {
            self.warn(cause, outputs);
        }
    }

    /// Ends the turn, since updates have ended. `executed` is the guard of a commit that has taken effect.
    pub(super) fn on_served(&mut self, executed: Guard, outputs: &mut Vec<Output>) {
        if matches!(executed, Guard::Ends(_)) {
            self.turn = Turn::NotRequested;
        }
        self.leave(outputs);

        if self.attempts.warning.is_some() {
            outputs.push(Output::Recover);
        }
        self.attempts = Attempts::default();
    }

    pub(super) fn leave(&mut self, outputs: &mut Vec<Output>) {
        if let Turn::Requested(place) = replace(&mut self.turn, Turn::NotRequested) {
            outputs.push(Output::Leave(place.number));
        }
    }

    fn lose_place(&mut self, outputs: &mut Vec<Output>) {
        self.leave(outputs);
        self.turn = Turn::Lost;
    }

    fn warn(&mut self, cause: UpdateStall, outputs: &mut Vec<Output>) {
        if self.attempts.warning.replace(cause) != Some(cause) {
            outputs.push(Output::Warn(cause));
        }
    }

    fn draw(&mut self) -> u32 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 17;
        self.random ^= self.random << 5;
        self.random
    }
}

/// The conflicts after which a line asks for a turn. With 1, a move of the game in `docs/figures.md` writes twice as many entries.
const PATIENCE: u32 = 3;
/// The longest pause after the first loss. The shortest is half of that.
const FIRST_PAUSE: u64 = 100;
/// With it, the longest pause is 3.2 s.
const MOST_DOUBLINGS: u32 = 5;
/// A line warns if it still loses this long after its first loss.
const WARNING_TIME: u64 = 2_000;
