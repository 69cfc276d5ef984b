//! Shows calls, and the log entries that contain them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::catalog::{Catalog, Description, Printer};
use super::job_outcome::JobOutcome;
use crate::collections::Call;
use crate::collections::update::Subject;
use crate::commands::{
    Answer, AnswerData, Command, EmitterQuery, MapQuery, Operation, Query, QueueQuery, RangeQuery,
    RecordQuery, RemoteQuery, Window,
};
use crate::interface::{AdminRequest, NodeRequest, RemoteRead, Request, RequestKind};
use crate::log::{Entry, Payload};
use crate::types::{KnownShapes, Name, Shape};

/// A call without the type of its result.
#[derive(Clone, Debug)]
pub struct UntypedCall {
    /// `None` if a key or value could not be encoded.
    pub(super) request: Option<Request>,
    /// If so, the request is the read of the updated keys.
    is_update: bool,
}

impl UntypedCall {
    /// Copies a call.
    #[must_use]
    pub fn of<R>(call: &Call<R>) -> Self {
        Self { request: call.request.clone().ok(), is_update: false }
    }

    /// Returns the call that stands for an update.
    #[must_use]
    pub fn of_update(subject: &Subject) -> Self {
        Self { is_update: true, ..Self::of(&subject.read()) }
    }

    /// Returns whether it stands for an update.
    #[must_use]
    pub fn is_update(&self) -> bool {
        self.is_update
    }

    /// Returns whether the call enters the log.
    #[must_use]
    pub fn is_command(&self) -> bool {
        self.is_update || self.request.as_ref().is_some_and(Request::is_command)
    }

    /// Returns the shapes that the call expects of its collections.
    #[must_use]
    pub fn shapes(&self) -> Vec<(String, Shape)> {
        let Some(request) = &self.request else { return Vec::new() };
        let shapes = request.types.shapes(request.kind.collection(), &mut KnownShapes::default());
        shapes.into_iter().map(|(name, shape)| (name.as_str().into(), shape)).collect()
    }

    /// Returns the name of its collection. A transaction has none.
    #[must_use]
    pub fn collection(&self) -> Option<&str> {
        let name = match &*self.request.as_ref()?.kind {
            RequestKind::Command { operation: Operation::Collection { name, .. }, .. }
            | RequestKind::Subscription { emitter: name, .. }
            | RequestKind::NodeRequest(NodeRequest::Close(name) | NodeRequest::Reopen(name)) => {
                name
            }
            RequestKind::NodeRequest(NodeRequest::Follow { follow, .. }) => &follow.name,
            RequestKind::Read(query) | RequestKind::Ready(query) => query.collection()?,
            RequestKind::RemoteRead(read) => &read.map,
            RequestKind::Publish(publish) => &publish.emitter,
            RequestKind::Command { .. }
            | RequestKind::NodeRequest(_)
            | RequestKind::AdminRequest(_) => return None,
        };
        Some(Name::as_str(name))
    }
}

impl Catalog {
    /// Adds the types that a call uses.
    pub fn add_call(&mut self, call: &UntypedCall) {
        // The shape of a subscription is that of its metadata.
        if call
            .request
            .as_ref()
            .is_some_and(|it| matches!(*it.kind, RequestKind::Subscription { .. }))
        {
            return;
        }
        for (name, shape) in call.shapes() {
            self.add_shape(&name, &shape);
        }
    }

    /// Describes a call, and its result if it has one.
    #[must_use]
    pub fn call(&self, call: &UntypedCall, answer: Option<&Answer>) -> Description {
        let Some(request) = &call.request else { return plain("a call".into()) };
        let answer = answer.filter(|_| !call.is_update).map(|answer| &answer.0);
        if let RequestKind::Command { operation, .. } = &*request.kind {
            return self.operation(operation, answer).unwrap_or_else(|| plain(request.to_string()));
        }

        let mut printer = self.printer(call.collection().unwrap_or_default());
        let mut method = printer.request(request);
        if call.is_update {
            method = method.replacen("read", "update", 1);
        }
        let Some(name) = call.collection() else { return plain(method) };

        let result = match (&*request.kind, answer) {
            // The last entry of a page contains its position.
            (
                RequestKind::Read(Query::Map { query: MapQuery::Range(_), .. }),
                Some(AnswerData::Entries(page)),
            ) => printer.entries(&page[..page.len().saturating_sub(1)]),
            (RequestKind::Read(Query::JobResult { .. }), Some(answer)) => {
                match JobOutcome::of(answer) {
                    JobOutcome::Pending => "pending".into(),
                    JobOutcome::Result(result) => printer.result(result),
                    JobOutcome::NoResult(reason) => reason.into(),
                }
            }
            _ => printer.answer(answer, printer.keys.len() <= 1),
        };
        printer.finish(format!("{name}.{method}"), result)
    }

    /// Describes the call in a log entry, with the same text as [`call`](Self::call).
    #[must_use]
    pub fn entry(&self, entry: &Entry) -> Option<Description> {
        let Payload::Command(bytes) = &entry.payload else { return None };
        let command = Command::decode(bytes, u8::MAX).ok()?;
        self.operation(command.execution()?.1, None)
    }

    fn operation(&self, operation: &Operation, answer: Option<&AnswerData>) -> Option<Description> {
        if let Operation::Transaction(transaction) = operation {
            return Some(self.transaction(transaction, answer));
        }
        let Operation::Collection { name, command } = operation else { return None };
        Some(self.command(name.as_str(), command, answer))
    }
}

impl Printer<'_> {
    fn request(&mut self, request: &Request) -> String {
        match &*request.kind {
            RequestKind::Subscription { change, .. } => self.subscription(change),
            RequestKind::Read(query) => self.query(query),
            RequestKind::Ready(_) => "ready()".into(),
            RequestKind::RemoteRead(read) => self.remote_read(read),
            RequestKind::Publish(publish) => {
                self.has_text_keys = true;
                self.nature.publishes = true;
                let method = if publish.answered { "publish" } else { "notify" };
                format!("{method}({}, {})", self.key(&publish.event), self.item(&publish.payload))
            }
            RequestKind::NodeRequest(NodeRequest::Follow { follow, is_wanted, .. }) => {
                let method = if *is_wanted { "follow()" } else { "unfollow()" };
                if follow.is_whole() {
                    return method.into();
                }
                let part = if follow.bounds.is_some() { "range" } else { "prefix" };
                format!("{part}({}).{method}", self.prefix(&follow.prefix))
            }
            RequestKind::NodeRequest(NodeRequest::Close(_)) => "close()".into(),
            RequestKind::NodeRequest(NodeRequest::Reopen(_)) => "reopen()".into(),
            RequestKind::NodeRequest(NodeRequest::Stop) => "stop()".into(),
            RequestKind::AdminRequest(AdminRequest::Leave) => "leave()".into(),
            RequestKind::Command { .. }
            | RequestKind::NodeRequest(_)
            | RequestKind::AdminRequest(_) => request.to_string(),
        }
    }

    fn query(&mut self, query: &Query) -> String {
        self.has_text_keys = matches!(query, Query::Record { .. } | Query::Emitter { .. });
        match query {
            Query::Nothing => "sync()".into(),
            Query::JobResult { query, .. } => {
                format!("read_result({})", self.job(query.ticket.job))
            }
            Query::JobRoom { .. } => "read_room()".into(),
            Query::Usable { .. } => "ready()".into(),
            Query::Map { query: MapQuery::Get(keys), .. }
            | Query::Record { query: RecordQuery::Get(keys), .. } => self.with_keys("read", keys),
            Query::Map { query: MapQuery::Range(range), .. } => self.range(range),
            Query::Map { query: MapQuery::TimeLeft(key), .. } => {
                format!("read_time_left({})", self.key(key))
            }
            Query::Map { query: MapQuery::Len, .. }
            | Query::Queue { query: QueueQuery::Len, .. } => "read_len()".into(),
            Query::Queue { query: QueueQuery::Front, .. } => "read_front()".into(),
            Query::Emitter { query: EmitterQuery::HasSubscribers(event), .. } => {
                format!("has_subscribers({})", self.key(event))
            }
            Query::Lease { lease, .. } => format!("renew({})", self.concerns(lease.to_string())),
        }
    }

    fn range(&mut self, query: &RangeQuery) -> String {
        let method = match &query.window {
            Window::From { rank: 0, .. } => "read()".into(),
            Window::From { rank, limit } => format!("read_from({rank}, {limit})"),
            Window::After { key, .. } => format!("read_after({})", self.key_text(key)),
            Window::Around { key, distance } => {
                format!("read_around({}, {distance})", self.key_text(key))
            }
        };
        format!("range({}).{method}", self.prefix(query.range.common_prefix()))
    }

    fn remote_read(&mut self, read: &RemoteRead) -> String {
        let prefix = if read.ordered { "read_" } else { "" };
        match &read.query {
            None => "sync()".into(),
            Some(RemoteQuery::Get(keys)) => {
                self.with_keys(if read.ordered { "read" } else { "get" }, keys)
            }
            Some(RemoteQuery::Len) => format!("{prefix}len()"),
            Some(RemoteQuery::Keys { limit, .. }) => format!("{prefix}keys({limit})"),
            Some(RemoteQuery::Entries { limit, .. }) => format!("{prefix}entries({limit})"),
        }
    }
}

fn plain(text: String) -> Description {
    Description { text, ..Description::default() }
}
