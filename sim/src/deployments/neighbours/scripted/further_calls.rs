//! Updates with further calls and conditions. However they share a commit, each must act as if it ran alone.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use futures_util::future::join_all;
use hamok::clients::Rights;
use hamok::embedding::{Bootstrap, Incarnation, Reply, Update};
use hamok::results::JobReceipt;
use hamok::{
    Collection, Config, EncodeError, Failure, Field, Jobs, Map, NodeId, Queue, Record, Ticks,
    Transaction,
};
use hamok_app::AppNode;

use super::as_each;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::neighbours::errands::Errand;
use crate::deployments::neighbours::group::Tuning;
use crate::deployments::neighbours::scene::User;
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::Shipment;
use crate::setup::Rng;

tests! {
    seeds: 4;
    updates_act_as_if_alone,
}

const COUNTS: Map<Key, i64> = Map::new("counts");
const LAST: Record<Shipment> = Record::new("last").with_extra_fields(&["is_open"]);
const IS_OPEN: Field<bool> = Field::new("is_open");
const TASKS: Jobs<()> = Jobs::new("tasks");
const INBOX: Queue<()> = Queue::new("inbox");

type Key = (u8, u8);
/// Each update adds 1 to the value of this key.
const OWN: Key = (0, 0);
const KEYS: [Key; 4] = [OWN, (0, 1), (1, 0), (1, 0)];

#[derive(Clone, Copy, Debug)]
struct Step {
    condition: Option<Check>,
    further: Option<Further>,
    /// Whether its function returns an error.
    refuses: bool,
}

#[derive(Clone, Copy, Debug)]
enum Check {
    Has(Key, i64),
    HasKey(Key),
    Lacks(Key),
    IsAtMost(Key, i64),
    HasContents,
    HasField,
    HasJob,
}

#[derive(Clone, Copy, Debug)]
enum Further {
    Set(Key),
    Add(Key),
    Delete(Key),
    RemoveIf(Key, i64),
    DeletePrefix(u8),
    Clear,
    SetField,
    DeleteField,
    ClearFields,
    PushJob,
    CompleteJob,
    ReturnJob,
    Pop,
}

#[derive(Clone, Debug, PartialEq)]
enum Ending {
    /// With the value that the function has seen.
    Committed(Option<i64>),
    Refused(Option<i64>),
    ConditionFailed,
    Failed(Failure),
}

/// What the group has.
#[derive(Debug, Default)]
struct Model {
    counts: BTreeMap<Key, i64>,
    has_field: bool,
    has_job: bool,
}

fn updates_act_as_if_alone(rng: &mut Rng) -> Checked {
    as_each(&[User::Member, User::Trusted], rng, run)
}

fn run(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let user = errand.process(&mut group, Rights::user("eve"));
    group.retry(user, COUNTS.build_index())?;

    let mut model = Model::default();
    for _ in 0..4 {
        let rng = errand.rng.fork();
        model = group.perform(user, async move |node| round(&node, model, rng).await)?;
    }
    Ok(())
}

async fn round(node: &AppNode, mut model: Model, mut rng: Rng) -> Checked<Model> {
    let receipt = claim_job(node).await?;
    model.has_job = true;

    let steps = Vec::from_iter((0..rng.between(2, 10)).map(|_| Step::draw(&mut rng)));
    let expected = Vec::from_iter(steps.iter().map(|step| model.apply(*step)));
    let updates = steps.iter().map(|&step| {
        node.update_with(&COUNTS, OWN, move |count, also| step.perform(count, also, receipt))
    });
    let found = join_all(updates).await.into_iter().map(Ending::of).collect();
    same(format_args!("the results of {steps:?}"), found, expected)?;

    let step = Step::draw(&mut rng);
    let found = update_without_futures(node, step, receipt, &mut model, &mut rng).await?;
    same(format_args!("the result of {step:?} without futures"), found, model.apply(step))?;

    let stored = BTreeMap::from_iter(node.retry(COUNTS.read_all(KEYS)).await?);
    same(format_args!("the entries after {steps:?} and {step:?}"), &stored, &model.counts)?;
    same(
        "whether the field is set",
        node.retry(LAST.read(&IS_OPEN)).await?.is_some(),
        model.has_field,
    )?;
    Ok(model)
}

async fn claim_job(node: &AppNode) -> Checked<JobReceipt> {
    node.retry(TASKS.drop_collection()).await?;
    node.retry(TASKS.push(())).await?;
    let claim = node.retry(TASKS.claim(1, Ticks::new(10_000))).await?;
    let attempt = node.read(|view| view.jobs(&TASKS).attempt(claim));
    Ok(attempt.ok_or("a claim has no job")?.0)
}

/// Another writer may come between the read and the commit. The update must then see its value.
async fn update_without_futures(
    node: &AppNode,
    step: Step,
    receipt: JobReceipt,
    model: &mut Model,
    rng: &mut Rng,
) -> Checked<Ending> {
    let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
    let function =
        move |count: &mut Option<i64>, also: &mut Transaction| step.perform(count, also, receipt);
    let (mut update, mut request) = if step.condition.is_none() && step.further.is_none() {
        Update::begin(&config, &COUNTS, OWN, move |count| function(count, &mut Transaction::new()))?
    } else {
        Update::begin_with(&config, &COUNTS, OWN, function)?
    };

    loop {
        if rng.chance(300_000) {
            node.retry(COUNTS.add(OWN, 1)).await?;
            *model.counts.entry(OWN).or_default() += 1;
        }

        let reply = node.retry_raw(request).await?;
        let copy = Reply::new(reply.id(), reply.outcome().clone());
        match update.on_reply(reply) {
            ControlFlow::Continue(next) => request = next,
            ControlFlow::Break(result) => {
                let again = update.on_reply(copy).break_value();
                same("a reply after the result", again, Some(Err(Failure::WrongReply)))?;
                return Ok(Ending::of(result));
            }
        }
    }
}

impl Step {
    fn draw(rng: &mut Rng) -> Self {
        use Check::{Has, HasContents, HasField, HasJob, HasKey, IsAtMost, Lacks};
        use Further::*;

        let key = *rng.pick(&KEYS);
        let value = rng.between(0, 2) as i64;
        let checks = [
            Has(key, value),
            HasKey(key),
            Lacks(key),
            IsAtMost(key, value),
            HasContents,
            HasField,
            HasJob,
        ];
        let condition = rng.chance(600_000).then(|| *rng.pick(&checks));

        let key = *rng.pick(&KEYS);
        let calls = match rng.below(4) {
            0 => vec![SetField, DeleteField, ClearFields],
            1 => vec![PushJob, CompleteJob, ReturnJob],
            _ => vec![
                Set(key),
                Add(key),
                Delete(key),
                RemoveIf(key, value),
                DeletePrefix(key.0),
                Clear,
                Pop,
            ],
        };
        let further = rng.chance(800_000).then(|| *rng.pick(&calls));
        Self { condition, further, refuses: rng.chance(100_000) }
    }

    fn perform(
        self,
        count: &mut Option<i64>,
        also: &mut Transaction,
        receipt: JobReceipt,
    ) -> Result<Option<i64>, Option<i64>> {
        let seen = count.replace(count.unwrap_or(0) + 1);
        if let Some(condition) = self.condition {
            condition.require(also, receipt);
        }
        if let Some(further) = self.further {
            further.add(also, receipt);
        }
        if self.refuses { Err(seen) } else { Ok(seen) }
    }
}

impl Check {
    fn require(self, also: &mut Transaction, receipt: JobReceipt) {
        also.require(match self {
            Self::Has(key, value) => COUNTS.has(key, value),
            Self::HasKey(key) => COUNTS.has_key(key),
            Self::Lacks(key) => COUNTS.lacks(key),
            Self::IsAtMost(key, value) => COUNTS.is_within(key, 0..=value),
            Self::HasContents => COUNTS.has_contents(),
            Self::HasField => LAST.has_field(&IS_OPEN),
            Self::HasJob => TASKS.is_valid(receipt),
        });
    }
}

impl Further {
    fn add(self, also: &mut Transaction, receipt: JobReceipt) {
        match self {
            Self::Set(key) => _ = also.add(COUNTS.set(key, 0)),
            Self::Add(key) => _ = also.add(COUNTS.add(key, 1)),
            Self::Delete(key) => _ = also.add(COUNTS.delete(key)),
            Self::RemoveIf(key, value) => _ = also.add(COUNTS.remove_if(key, value)),
            Self::DeletePrefix(first) => {
                _ = also.add(COUNTS.prefix(first).expect("it is a number").delete_up_to(9));
            }
            Self::Clear => _ = also.add(COUNTS.clear()),
            Self::SetField => _ = also.add(LAST.set(&IS_OPEN, true)),
            Self::DeleteField => _ = also.add(LAST.delete(&IS_OPEN)),
            Self::ClearFields => _ = also.add(LAST.clear()),
            Self::PushJob => _ = also.add(TASKS.push(())),
            Self::CompleteJob => _ = also.add(TASKS.complete(receipt)),
            Self::ReturnJob => _ = also.add(TASKS.retry(receipt, Ticks::FOREVER, "later")),
            Self::Pop => _ = also.add(INBOX.pop()),
        }
    }

    /// A call may neither write the updated key, nor take a value that nobody would get.
    fn error(self) -> Option<EncodeError> {
        match self {
            Self::Set(OWN)
            | Self::Add(OWN)
            | Self::Delete(OWN)
            | Self::RemoveIf(OWN, _)
            | Self::DeletePrefix(0)
            | Self::Clear => Some(EncodeError::UpdatedKey),
            Self::Pop => Some(EncodeError::NotTransactional),
            Self::Set(_)
            | Self::Add(_)
            | Self::Delete(_)
            | Self::RemoveIf(..)
            | Self::DeletePrefix(_)
            | Self::SetField
            | Self::DeleteField
            | Self::ClearFields
            | Self::PushJob
            | Self::CompleteJob
            | Self::ReturnJob => None,
        }
    }
}

impl Model {
    fn apply(&mut self, step: Step) -> Ending {
        let seen = self.counts.get(&OWN).copied();
        if step.refuses {
            return Ending::Refused(seen);
        }
        if let Some(error) = step.further.and_then(Further::error) {
            return Ending::Failed(error.into());
        }
        if step.condition.is_some_and(|condition| !self.holds(condition)) {
            return Ending::ConditionFailed;
        }

        *self.counts.entry(OWN).or_default() += 1;
        if let Some(further) = step.further {
            self.execute(further);
        }
        Ending::Committed(seen)
    }

    fn holds(&self, condition: Check) -> bool {
        match condition {
            Check::Has(key, value) => self.counts.get(&key) == Some(&value),
            Check::HasKey(key) => self.counts.contains_key(&key),
            Check::Lacks(key) => !self.counts.contains_key(&key),
            Check::IsAtMost(key, most) => self.counts.get(&key).is_none_or(|value| *value <= most),
            Check::HasContents => !self.counts.is_empty(),
            Check::HasField => self.has_field,
            Check::HasJob => self.has_job,
        }
    }

    fn execute(&mut self, further: Further) {
        match further {
            Further::Set(key) => _ = self.counts.insert(key, 0),
            Further::Add(key) => *self.counts.entry(key).or_default() += 1,
            Further::Delete(key) => _ = self.counts.remove(&key),
            Further::RemoveIf(key, value) => self.counts.retain(|k, v| (*k, *v) != (key, value)),
            Further::DeletePrefix(first) => self.counts.retain(|key, _| key.0 != first),
            Further::SetField => self.has_field = true,
            Further::DeleteField | Further::ClearFields => self.has_field = false,
            Further::CompleteJob | Further::ReturnJob => self.has_job = false,
            Further::PushJob => {}
            Further::Clear | Further::Pop => unreachable!("no update may make this call"),
        }
    }
}

impl Ending {
    fn of(result: Result<Result<Option<i64>, Option<i64>>, Failure>) -> Self {
        match result {
            Ok(Ok(seen)) => Self::Committed(seen),
            Ok(Err(seen)) => Self::Refused(seen),
            Err(Failure::Condition(_)) => Self::ConditionFailed,
            Err(failure) => Self::Failed(failure),
        }
    }
}
