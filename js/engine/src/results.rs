//! Converts the results of the library into values.

use hamok::codecs::Bytes;
use hamok::operating::Index;
use hamok::results::{
    Delivered, Fields, JobFailure, JobResult, JobState, JobStatus, JobTicket, Pusher, RequestState,
};
use hamok::{Fence, JobId, Lease, NodeId, Ticks};

use crate::handles::{Data, token};
use crate::list;
use crate::value::Value;

macro_rules! conversions {
    ($($name:tt: $type:ty => $value:expr;)*) => {$(
        impl From<$type> for Value {
            fn from($name: $type) -> Self {
                $value
            }
        }
    )*};
}

conversions! {
    (): () => Self::Nothing;
    flag: bool => Self::Flag(flag);
    number: u64 => Self::Number(number as f64);
    number: i64 => Self::Text(number.to_string());
    number: u32 => Self::Number(number.into());
    number: usize => Self::Number(number as f64);
    text: &str => Self::Text(text.to_owned());
    text: String => Self::Text(text);
    data: Data => Self::Bytes(data.0);
    bytes: &Bytes => Self::Bytes(bytes.to_vec());
    index: Index => index.get().into();
    ticks: Ticks => ticks.get().into();
    node: NodeId => Self::id(node.get());
    job: JobId => token(&job);
    ticket: JobTicket => token(&ticket);
    lease: Lease => token(&lease);
    fence: Fence => list![Self::id(fence.group().get()), fence.index(), fence.position()];
    fields: Fields => Self::List(fields.encoded().map(|(name, value)| list![Self::Bytes(name.to_vec()), Self::Bytes(value.to_vec())]).collect());
    delivered: Delivered => list![delivered.received, delivered.unanswered];
    failure: JobFailure => match failure {
        JobFailure::Reported(reason) => reason.into(),
        other => other.to_string().into(),
    };
    pusher: Pusher => match pusher {
        Pusher::Trusted { user } => list!["trusted", user],
        Pusher::Limited { user } => list!["limited", user],
        _ => list!["unknown"],
    };
    result: JobResult<Data> => match result {
        JobResult::Pending => list!["pending"],
        JobResult::Answered(result) => list!["answered", result],
        JobResult::Unanswered => list!["unanswered"],
        JobResult::Failed(reason) => list!["failed", reason],
        JobResult::Gone => list!["gone"],
    };
    state: RequestState<Data> => match state {
        RequestState::Pending => list!["pending"],
        RequestState::Answered(result) => list!["answered", result],
        RequestState::Unanswered => list!["unanswered"],
        RequestState::Failed => list!["failed"],
        RequestState::Expired => list!["expired"],
        _ => list!["gone"],
    };
    job: JobStatus<Data> => {
        let (state, failure) = match job.state {
            JobState::Ready => ("ready", None),
            JobState::Delayed => ("delayed", None),
            JobState::Claimed(_) => ("running", None),
            JobState::Failed(failure) => ("failed", Some(failure)),
            _ => ("blocked", None),
        };
        list![job.id, job.value.ok(), state, job.attempts, failure]
    };
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(option: Option<T>) -> Self {
        option.map_or(Self::Nothing, Into::into)
    }
}

impl<T: Into<Self>> From<Vec<T>> for Value {
    fn from(items: Vec<T>) -> Self {
        Self::list(items)
    }
}

impl<A: Into<Self>, B: Into<Self>> From<(A, B)> for Value {
    fn from((first, second): (A, B)) -> Self {
        Self::List(vec![first.into(), second.into()])
    }
}
