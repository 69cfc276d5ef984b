//! Lets the read of a job's result wait until the job ends (long polling).
//!
//! Such a read is confirmed, and takes none of the node's pending requests. It waits once, and is then answered from
//! the state of that moment.

use core::mem::{replace, take};
use core::time::Duration;

use super::Gateway;
use super::inbox::{Read, WaitingRead};
use crate::clients::ids::ConnectionId;
use crate::clients::limits::duration;
use crate::collections::jobs::results::PENDING;
use crate::commands::{JobId, Query};
use crate::interface::{NotExecuted, Outcome};
use crate::types::{Name, Ticks};

impl Read {
    /// Returns whether it waits instead of returning this outcome.
    pub(super) fn awaits_job(&self, outcome: &Outcome) -> bool {
        matches!(&self.query, Query::JobResult { query, .. } if query.wait > Ticks::ZERO)
            && matches!(outcome, Outcome::Done { answer, .. } if answer.0 == PENDING)
    }
}

impl Gateway {
    pub(super) fn await_job(&mut self, id: ConnectionId, mut read: Read) {
        let connection = self.connections.get_mut(&id).expect("it has sent the read");
        if connection.awaited_jobs == MAX_AWAITED_JOBS {
            self.reply(id, read.id, Outcome::NotExecuted(NotExecuted::Busy));
            return;
        }
        connection.awaited_jobs += 1;

        let Query::JobResult { name, query } = &mut read.query else {
            unreachable!("only this read waits");
        };
        let wait = duration(replace(&mut query.wait, Ticks::ZERO), self.tick);
        let waiting = self.awaited.entry((name.clone(), query.ticket.job)).or_default();
        waiting.push(WaitingRead {
            connection: id,
            read,
            until: self.now + wait.min(LONGEST_WAIT),
        });
    }

    pub(super) fn on_job_ended(&mut self, queue: &Name, job: JobId) {
        for waiting in self.awaited.remove(&(queue.clone(), job)).unwrap_or_default() {
            self.end_wait(waiting);
        }
    }

    /// Ends the waits whose time has passed, and those of closed connections.
    pub(super) fn sweep_awaited(&mut self) {
        for (job, all) in take(&mut self.awaited) {
            for waiting in all {
                if waiting.until > self.now && self.connections.contains_key(&waiting.connection) {
                    self.awaited.entry(job.clone()).or_default().push(waiting);
                } else {
                    self.end_wait(waiting);
                }
            }
        }
    }

    fn end_wait(&mut self, WaitingRead { connection: id, read, .. }: WaitingRead) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.awaited_jobs -= 1;
        self.on_read_confirmed(id, read);
    }
}

/// For each connection. It leaves room for the other calls of its client.
const MAX_AWAITED_JOBS: usize = 256;
const LONGEST_WAIT: Duration = Duration::from_secs(30);
