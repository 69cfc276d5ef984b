//! An earlier version of the program has stored a value. A call that compares it must go by what the new type reads.

use std::time::Duration;

use futures_util::future::{OptionFuture, join};
use hamok::clients::{AtMost, Rights};
use hamok::internal::UncheckedRecord;
use hamok::{Cbor, Collection, Field, Map, Record, Transaction};
use hamok_app::AppNode;
use serde::{Deserialize, Serialize};

use super::as_each;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::neighbours::errands::Errand;
use crate::deployments::neighbours::group::{Process, Tuning};
use crate::deployments::neighbours::scene::User;
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 4;
    old_values_compare_as_they_read,
}

const PLAYERS: Map<u8, Player, Cbor> = Map::new("players");
const FORMER_PLAYERS: Map<u8, FormerPlayer, Cbor> = Map::new("players");
const TEAM: Record<Team> = Record::new("team");
const CAPTAIN: Field<Player, Cbor> = Field::new("captain");
const FORMER_CAPTAIN: Field<FormerPlayer, Cbor> = Field::new("captain");

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Player {
    level: u8,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct FormerPlayer {
    level: u8,
    is_guest: bool,
}

#[derive(Serialize, Deserialize)]
struct Team {
    captain: Player,
}

#[derive(Clone, Copy, Debug)]
struct Comparison {
    call: Comparing,
    expected: Player,
    /// What the same process writes just before, without waiting for that call.
    written: Option<Player>,
}

#[derive(Clone, Copy, Debug)]
enum Comparing {
    UpdateIf,
    RemoveIf,
    Condition,
    /// One transaction has the earlier write and `update_if`.
    Transaction,
    Field,
    FieldInTransaction,
}

const NEW: Player = Player { level: 9 };

fn old_values_compare_as_they_read(rng: &mut Rng) -> Checked {
    as_each(&[User::Member, User::Trusted, User::Limited], rng, run)
}

fn run(mut errand: Errand) -> Checked {
    use Comparing::{Condition, FieldInTransaction, RemoveIf, UpdateIf};

    let mut group = errand.group(Tuning::default());
    let rate = *errand.rng.pick(&[1, 100]);
    let rights = Rights::user("eve").read(&PLAYERS).write(&PLAYERS, AtMost(9));
    let user = errand.process(&mut group, rights.configure(|limits| limits.rate = rate));
    if errand.rng.chance(300_000) {
        group.retry(user, PLAYERS.follow())?;
    }

    // A limited client cannot write a record.
    let calls = [
        UpdateIf,
        RemoveIf,
        Condition,
        Comparing::Transaction,
        Comparing::Field,
        FieldInTransaction,
    ];
    let calls = if errand.user == User::Limited { &calls[..4] } else { &calls };
    for _ in 0..6 {
        let rng = &mut errand.rng;
        let stored = FormerPlayer { level: rng.below(2) as u8, is_guest: true };
        let expected = Player { level: rng.below(2) as u8 };
        let written = rng.chance(400_000).then(|| Player { level: rng.below(2) as u8 });
        let call = *rng.pick(calls);

        // A member compares with its own copy, so the manual lets a write that is still under way make a comparison fail.
        let is_atomic = matches!(call, Comparing::Transaction | FieldInTransaction);
        let written = written.filter(|_| is_atomic || errand.user != User::Member);
        let comparison = Comparison { call, expected, written };

        let unchecked: &UncheckedRecord = &TEAM;
        group.retry(Process::HOST, FORMER_PLAYERS.delete(0))?;
        group.retry(Process::HOST, FORMER_PLAYERS.set(0, stored))?;
        group.retry(Process::HOST, TEAM.clear())?;
        group.retry(Process::HOST, unchecked.set(&FORMER_CAPTAIN, stored))?;
        group.run_for(Duration::from_millis(200));

        let is_equal = group.perform(user, async move |node| comparison.perform(&node).await)?;
        let current = written.map_or(stored.level, |player| player.level);
        let what = format!("{comparison:?} with the stored level {}", stored.level);
        same(what, is_equal, current == expected.level)?;
    }
    Ok(())
}

impl Comparison {
    /// Returns whether the group has found the values equal.
    async fn perform(self, node: &AppNode) -> Checked<bool> {
        let Self { call, expected, written } = self;
        let (write, compare) = match call {
            Comparing::UpdateIf | Comparing::Condition | Comparing::Transaction => {
                (written.map(|it| PLAYERS.set(0, it)), PLAYERS.update_if(0, NEW, expected))
            }
            Comparing::RemoveIf => {
                (written.map(|it| PLAYERS.set(0, it)), PLAYERS.remove_if(0, expected))
            }
            Comparing::Field | Comparing::FieldInTransaction => {
                (written.map(|it| TEAM.set(&CAPTAIN, it)), TEAM.update_if(&CAPTAIN, NEW, expected))
            }
        };

        let mut transaction = Transaction::new();
        match call {
            Comparing::Transaction | Comparing::FieldInTransaction => {
                if let Some(write) = write {
                    transaction.add(write);
                }
                let is_equal = transaction.add(compare);
                Ok(node.retry(transaction.commit()).await??.get(is_equal)?)
            }
            Comparing::Condition => {
                transaction.require(PLAYERS.has(0, expected));
                transaction.add(PLAYERS.set(0, NEW));
                let write = OptionFuture::from(write.map(|write| node.retry(write)));
                let (_, committed) = join(write, node.retry(transaction.commit())).await;
                Ok(committed?.is_ok())
            }
            Comparing::UpdateIf | Comparing::RemoveIf | Comparing::Field => {
                let write = OptionFuture::from(write.map(|write| node.retry(write)));
                let (_, is_equal) = join(write, node.retry(compare)).await;
                Ok(is_equal?)
            }
        }
    }
}
