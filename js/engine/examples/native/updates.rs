//! Records the state machine of `update` with random inputs, for `js/test/update-replay.test.ts`.
//!
//! Each line is its length in 32 bits, followed by values: its settings, and then `[facts, input, outputs, timer]` for each step.

use std::io::Write as _;

use hamok::internal::update_parts::line::{
    Ending, Facts, Guard, Input, Line, Output, Settings, Span, Standing,
};
use hamok_js::{Value, list};

/// What a driver would know.
#[derive(Default)]
struct Driver {
    random: u64,
    facts: Facts,
    last_number: u64,
    /// The read, the run or the commit that awaits its answer.
    work: Option<Output>,
    place: u32,
    wants_lock: bool,
    /// Of 100 commits, how many conflict.
    conflicts: u64,
}

pub(crate) fn run(seed: u64) {
    let mut driver = Driver { random: seed, ..Driver::default() };
    let settings = Settings {
        election_timeout: [1, 500, 1_000, 5_000][driver.below(4) as usize],
        is_client: seed % 2 == 1,
        seed: driver.below(1 << 32) as u32,
    };
    driver.facts.is_limited = seed % 8 == 7;
    driver.facts.timeout = [300, 5_000, 60_000][driver.below(3) as usize];
    driver.conflicts = [30, 70, 97][driver.below(3) as usize];

    let mut line = Line::new(settings);
    let mut recording = Vec::new();
    list![settings.election_timeout, settings.is_client, settings.seed].write(&mut recording);

    let mut has_ended = false;
    let mut timer = None;
    for _ in 0..2_000 {
        let input = if has_ended { Input::Look } else { driver.next_input(timer) };
        driver.facts.last = driver.facts.first.map(|_| driver.last_number);
        driver.facts.last_awaited = driver
            .facts
            .last_awaited
            .filter(|last| driver.facts.first.is_some_and(|it| it <= *last));
        let facts = driver.facts;
        let mut outputs = Vec::new();
        line.step(&facts, input, &mut outputs);
        timer = line.timer(&facts);

        has_ended = outputs.iter().any(|output| matches!(output, Output::End { .. }));
        outputs.iter().for_each(|output| driver.carry_out(*output));
        let outputs = Value::List(outputs.into_iter().map(of_output).collect());
        list![of_facts(facts), of_input(input), outputs, timer].write(&mut recording);
    }

    let mut out = std::io::stdout().lock();
    let length = u32::try_from(recording.len()).expect("it is short");
    out.write_all(&length.to_le_bytes())
        .and_then(|()| out.write_all(&recording))
        .expect("it is open");
}

impl Driver {
    fn next_input(&mut self, timer: Option<u64>) -> Input {
        self.change_facts(timer);

        let place = self.place - u32::from(self.place > 0 && self.below(10) == 0);
        match self.below(40) {
            0 => Input::Lapsed(place),
            1..3 if self.wants_lock => {
                self.wants_lock = false;
                Input::LockAnswered(place)
            }
            1..12 => Input::Kept(place),
            12..16 => Input::Look,
            _ => self.work.take().map_or(Input::Look, |work| self.answer(work)),
        }
    }

    fn change_facts(&mut self, timer: Option<u64>) {
        self.facts.now = match self.below(60) {
            0 => self.facts.now + self.below(3_500),
            1..15 => timer.unwrap_or(0).max(self.facts.now),
            _ => self.facts.now + self.below(30),
        };

        match self.below(150) {
            0 => self.withdraw_through(self.last_number),
            1 => self.withdraw_through(self.facts.first.unwrap_or(0)),
            2..50 => {
                self.last_number += 1;
                self.facts.first.get_or_insert(self.last_number);
            }
            50..55 => self.facts.last_awaited = Some(self.last_number),
            55 => self.facts.last_awaited = None,
            _ => {}
        }

        if self.below(4) == 0 {
            self.facts.sees_queue = self.below(2) == 0;
            self.facts.standing =
                [Standing::Unseen, Standing::Behind, Standing::First][self.below(3) as usize];
        }
    }

    fn answer(&mut self, work: Output) -> Input {
        let through = self.last_number.saturating_sub(self.below(3));
        match (work, self.facts.first) {
            (Output::Read { .. }, _) if self.below(60) == 0 => Input::ReadFailed { through },
            (Output::Read { .. }, _) => Input::Read { through, is_base: self.below(2) == 0 },
            (Output::Run { most_updates, .. }, Some(first)) if self.below(20) > 0 => {
                let count = 1 + self.below(most_updates.min(self.last_number - first + 1));
                let batch = Span { first, last: first + count - 1, count };
                Input::Ran { batch, writes: self.below(100) < self.conflicts }
            }
            (Output::Run { .. }, _) => Input::RanInVain,
            _ if self.below(100) < self.conflicts => {
                if self.below(4) == 0 {
                    Input::Yielded
                } else {
                    Input::Conflict
                }
            }
            _ => match self.below(10) {
                0 => Input::Shorten(1 + self.below(4)),
                1 | 2 => Input::Rejected { is_too_large: self.below(2) == 0 },
                3 => Input::Failed,
                _ => Input::Committed,
            },
        }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Read { .. } | Output::Run { .. } | Output::Commit(_) => {
                self.work = Some(output)
            }
            Output::Cancel => self.work = None,
            Output::End { through, .. } => self.withdraw_through(through),
            Output::Join { place, .. } => self.place = place,
            Output::Lock(_) => self.wants_lock = true,
            Output::Leave(_) => self.wants_lock = false,
            Output::Renew { .. } | Output::Warn(_) | Output::Recover => {}
        }
    }

    fn withdraw_through(&mut self, number: u64) {
        let first = self.facts.first.map(|first| first.max(number + 1));
        self.facts.first = first.filter(|first| *first <= self.last_number);
    }

    /// The generator is SplitMix64.
    fn below(&mut self, end: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }
}

fn of_facts(facts: Facts) -> Value {
    let Facts { now, first, last, last_awaited, timeout, sees_queue, standing, is_limited } = facts;
    list![now, first, last, last_awaited, timeout, sees_queue, format!("{standing:?}"), is_limited]
}

/// A variant is its name, and then its fields in their order in TypeScript.
fn of_input(input: Input) -> Value {
    match input {
        Input::Read { through, is_base } => list!["Read", through, is_base],
        Input::ReadFailed { through } => list!["ReadFailed", through],
        Input::Ran { batch, writes } => {
            list!["Ran", list![batch.first, batch.last, batch.count], writes]
        }
        Input::Shorten(updates) => list!["Shorten", updates],
        Input::Rejected { is_too_large } => list!["Rejected", is_too_large],
        Input::Kept(place) => list!["Kept", place],
        Input::Lapsed(place) => list!["Lapsed", place],
        Input::LockAnswered(place) => list!["LockAnswered", place],
        Input::Look
        | Input::RanInVain
        | Input::Committed
        | Input::Conflict
        | Input::Yielded
        | Input::Failed => {
            list![format!("{input:?}")]
        }
    }
}

fn of_output(output: Output) -> Value {
    match output {
        Output::Run { most_updates, is_from_read } => list!["Run", most_updates, is_from_read],
        Output::Commit(Guard::Ends(place)) => list!["Commit", place],
        Output::Commit(guard) => list!["Commit", format!("{guard:?}")],
        Output::End { through, ending: Ending::Stalled(cause) } => {
            list!["End", through, format!("{cause:?}")]
        }
        Output::End { through, ending } => list!["End", through, format!("{ending:?}")],
        Output::Join { place, lifetime } => list!["Join", place, lifetime],
        Output::Renew { place, lifetime } => list!["Renew", place, lifetime],
        Output::Lock(place) => list!["Lock", place],
        Output::Leave(place) => list!["Leave", place],
        Output::Warn(cause) => list!["Warn", format!("{cause:?}")],
        Output::Read { is_in_turn } => list!["Read", is_in_turn],
        Output::Cancel | Output::Recover => list![format!("{output:?}")],
    }
}
