//! `jobs` and `retry`. They work with any codec, since they write no value.

use std::collections::BTreeSet;

use clap::Args;
use hamok::codecs::Codec;
use hamok::internal::describe::Type;
use hamok::results::{JobState, JobStatus};
use hamok::{Collection, EncodeError, JobId, Jobs, ValueError};
use serde_json::{Value, json};

use crate::connection::{Connection, Servers};
use crate::console::{Console, print_lines, unless_closed};
use crate::encoded::{Data, Encoded};
use crate::exit::{Code, Result};
use crate::readable::decode;

#[derive(Args)]
pub(crate) struct List {
    #[command(flatten)]
    servers: Servers,
    /// The name of the job queue
    queue: String,
    /// Only the jobs that have used all their attempts
    #[arg(long)]
    failed: bool,
}

#[derive(Args)]
pub(crate) struct Retry {
    #[command(flatten)]
    servers: Servers,
    /// The name of the job queue
    queue: String,
    /// The ids of failed jobs, as `hamok jobs` prints them
    #[arg(required_unless_present = "all", value_parser = job_id)]
    ids: Vec<JobId>,
    /// All failed jobs
    #[arg(long, conflicts_with = "ids")]
    all: bool,
}

/// A codec without a shape, which reads the bytes of any type.
enum Untyped {}

type UntypedJobs = Jobs<Vec<u8>, Untyped>;

impl List {
    pub(super) async fn run(self) -> Result {
        let jobs = UntypedJobs::named(self.queue)?;
        let connection = Connection::open(&self.servers).await?;
        connection.follow_with_details(&jobs).await?;

        let lines: Vec<Value> = connection.client.read(|view| {
            let known = type_of_values(view, jobs.name());
            let line = |job| line_of(job, &known);
            if self.failed {
                view.jobs(&jobs).failed().map(line).collect()
            } else {
                view.jobs(&jobs).iter().map(line).collect()
            }
        });
        unless_closed(print_lines(lines))
    }
}

impl Retry {
    pub(super) async fn run(self, console: Console) -> Result {
        let jobs = UntypedJobs::named(self.queue.clone())?;

        let retried = Connection::run(&self.servers, async |connection| {
            let ids = self.select(connection, &jobs).await?;
            let mut retried = 0;
            for id in &ids {
                match connection.call(jobs.retry_failed(*id)).await {
                    Ok(had_failed) => retried += usize::from(had_failed),
                    Err(failure) => return Err(failure.after(retried, ids.len())),
                }
            }
            Ok(retried)
        })
        .await?;
        console.result(retried, &json!({ "retried": retried }))
    }

    async fn select(&self, connection: &Connection, jobs: &UntypedJobs) -> Result<Vec<JobId>> {
        connection.follow_with_details(jobs).await?;
        let failed: BTreeSet<JobId> =
            connection.client.read(|view| view.jobs(jobs).failed().map(|job| job.id).collect());
        connection.call(jobs.unfollow()).await?;

        if let Some(id) = self.ids.iter().find(|id| !failed.contains(id)) {
            let text = format!("{:?} has no failed {id}; nothing has changed", self.queue);
            return Err(Code::NotFound.with(text));
        }
        Ok(if self.all { failed.into_iter().collect() } else { self.ids.clone() })
    }
}

impl Codec<Vec<u8>> for Untyped {
    fn encode(bytes: &Vec<u8>) -> std::result::Result<Vec<u8>, EncodeError> {
        Ok(bytes.clone())
    }

    fn decode(bytes: &[u8]) -> std::result::Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }
}

/// A view reports the stored shape only to a handle that has another one.
fn type_of_values(view: &hamok::Node, name: &str) -> Type {
    let in_cbor: Jobs<Data, Encoded> = Jobs::named(name.into()).expect("the name was checked");
    match view.jobs(&in_cbor).iter().next().map(|job| job.value) {
        Some(Err(ValueError::OtherShape { stored, .. })) => Type::of(stored.main()),
        Some(_) | None => Type::of("CBOR"),
    }
}

fn line_of(job: JobStatus<Vec<u8>>, known: &Type) -> Value {
    let mut line = json!({ "id": job.id, "attempts": job.attempts });
    let state = match job.state {
        JobState::Ready => "ready",
        JobState::Delayed => "delayed",
        JobState::Blocked => "blocked",
        JobState::Claimed(_) => "claimed",
        JobState::Failed(failure) => {
            line["reason"] = failure.to_string().into();
            "failed"
        }
        _ => "unknown",
    };
    line["state"] = state.into();

    let bytes = job.value.expect("the codec accepts any bytes");
    match decode(known, &bytes) {
        Some(value) => line["value"] = value,
        None => line["value_hex"] = hex::encode(bytes).into(),
    }
    line
}

fn job_id(text: &str) -> std::result::Result<JobId, &'static str> {
    serde_json::from_str(text).map_err(|_| "the id of a job is a whole number")
}
