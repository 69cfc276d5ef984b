//! Exports collections from a node, imports them under other names, writes the same values again, and
//! compares the next exports.

use hamok::NodeId;
use hamok::embedding::{Outcome, Reply, Ticket};
use hamok::operating::{CollectionKind, Export};

use super::context::Context;
use super::pending_call;
use crate::collections::{EXPORTED, Exportable};
use crate::history::{CallOutcome, Tally};
use crate::observation::{Invariant, Violation};
use crate::setup::{Stream, parts_of};

/// Exports and imports one collection after the other.
#[derive(Debug, Default)]
pub(super) struct Exports {
    started: u64,
    running: Option<Import>,
    violation: Option<Violation>,
}

/// An import, or the request after it that writes the same values again.
#[derive(Debug)]
struct Import {
    /// The request without a reply.
    token: u64,
    node: NodeId,
    /// The imported collection. No client uses it.
    copy: Exportable,
    export: Export,
    /// Of the import. `None` while the values are written again.
    ticket: Option<Ticket<()>>,
}

impl Exports {
    /// Starts the next export and import, unless one is running.
    pub(super) fn start(&mut self, context: &mut Context<'_>, client: u64, tally: &mut Tally) {
        if context.is_quiet() || self.running.is_some() {
            if self.running.take().is_some_and(|import| import.ticket.is_some()) {
                tally.end(LABEL, &CallOutcome::Unknown);
            }
            return;
        }
        if context.plan().is_hostile() {
            return; // A forged command may have created another kind of collection under the name.
        }
        self.started += 1;
        if !context.happens(Stream::Export, self.started, 0) {
            return;
        }
        let mut rng = context.rng(Stream::Export, self.started, 0);
        let nodes: Vec<NodeId> = context.plan().node_ids().collect();
        let id = *rng.pick(&nodes);
        let Some(node) = context.node(id) else { return };
        let (kind, source) = *rng.pick(&EXPORTED);
        let collection = |name| kind.exportable(name).expect("a short name of an exportable kind");
        let export = collection(source.to_owned()).export(node);
        let export = export.expect("the clients use the name for this kind");
        let export = Export::decode(&export.encode()).expect("it was just encoded");
        let copy = collection(format!("copy{}", self.started));
        let (request, ticket) = parts_of(copy.import(&export, rng.chance(500_000)));
        let token = REQUESTS * self.started;
        tally.begin(LABEL);
        context.request_here(client, token, id, request);
        self.running = Some(Import { token, node: id, copy, export, ticket: Some(ticket) });
    }

    /// A request was completed: exports the copy, compares it, and sends the next request.
    pub(super) fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        client: u64,
        token: u64,
        reply: Reply,
        tally: &mut Tally,
    ) {
        let Some(mut import) = self.running.take_if(|import| import.token == token) else { return };
        let is_done = match import.ticket.take() {
            Some(ticket) => {
                let result = ticket.redeem(reply);
                pending_call::count(LABEL, &result, tally);
                result.is_ok()
            }
            None => matches!(reply.outcome(), Outcome::Done { .. }),
        };
        let id = import.node;
        let Some(node) = context.node(id).filter(|_| is_done) else { return };
        let again = import.copy.export(node);
        if again.as_ref() != Ok(&import.export) {
            let text = format!("imported {:?}, exported {again:?}", import.export);
            self.violation.get_or_insert_with(|| ROUND_TRIP.violated(Some(id), text));
            return;
        }
        let handle = HANDLES.iter().find(|(kind, _)| *kind == import.export.kind());
        import.token += 1;
        let is_first = token.is_multiple_of(REQUESTS);
        match import.copy.rewrite_request(node).filter(|_| is_first) {
            Some(request) => {
                context.request_here(client, import.token, id, request);
                self.running = Some(import);
            }
            None => context.request_here(client, import.token, id, import.copy.drop_request()),
        }
        context.used(handle.filter(|_| is_first).map(|it| (it.1, "import")).as_slice(), ROUND_TRIP);
    }

    /// Returns the first violation.
    pub(super) fn result(&mut self) -> Result<(), Violation> {
        self.violation.take().map_or(Ok(()), Err)
    }
}

pub(super) const ROUND_TRIP: Invariant =
    Invariant::new("EX", "an imported collection is exported without differences");
const HANDLES: [(CollectionKind, &str); 3] = [
    (CollectionKind::Map, "Map"),
    (CollectionKind::Queue, "Queue"),
    (CollectionKind::Record, "Record"),
];
/// The maximum number of requests for each export. The first is the import.
const REQUESTS: u64 = 3;
/// The label in the counts of operations.
const LABEL: &str = "collection.import";
