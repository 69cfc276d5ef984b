//! Records what happens in the world, to show it.

use hamok::NodeId;
use hamok::embedding::{Envelope, Input, Output, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::internal::{DurabilityClaim, LogPart, SortedMap};

use super::events::Requester;
use super::network::Delivery;
use crate::collections::{Kind, Operation, Report};
use crate::history::{CallId, History, HistoryEvent};
use crate::observation::{NodeState, Violation};
use crate::recording::{
    Line, Message, Note, Period, PeriodKind, Place, Recording, Row, Summary, Topic,
};
use crate::setup::{Moment, SimTime};

/// Creates a [`Recording`]. Everything is added to the current row: see [`Recorder::begin`].
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    recording: Recording,
    /// The messages that no one has received, by receiver.
    in_transit: SortedMap<Place, Vec<usize>>,
    states: SortedMap<NodeId, Summary>,
    /// The running call of each client, as text and with its keys.
    calls: SortedMap<u64, (String, Vec<String>)>,
    /// The number of events of the history that were added.
    added_history: usize,
}

impl Recorder {
    /// Returns a recorder for a run in which these nodes are down.
    pub(crate) fn new(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let mut recorder = Self::default();
        let down = |node| Period {
            place: Place::Node(node),
            kind: PeriodKind::Down,
            text: "not started".to_owned(),
            begins: 0,
            ends: None,
        };
        recorder.recording.periods = nodes.into_iter().map(down).collect();
        recorder
    }

    /// Continues with what happens at `place`. Replaces the current row if it is empty.
    pub(crate) fn begin(&mut self, moment: Moment, place: Place) {
        let rows = &mut self.recording.rows;
        if rows.last().is_some_and(|row| row.lines.is_empty() && row.state.is_none()) {
            rows.pop();
        }
        if rows.last().is_none_or(|row| (row.moment, row.place) != (moment, place)) {
            rows.push(Row { moment, place, lines: Vec::new(), state: None });
        }
    }

    pub(crate) fn note(&mut self, topic: Topic, text: impl Into<String>) {
        self.add(Line::Note(Note::new(topic, text)));
    }

    /// Adds the inputs of a step. `pending` contains the requests of this node without a reply.
    pub(crate) fn inputs(&mut self, inputs: &[Input], pending: &SortedMap<RequestId, Requester>) {
        for input in inputs {
            match input {
                Input::Tick(_) | Input::Resumed | Input::PeerEnded(_) => {}
                Input::Receive(envelope) => self.receive_envelope(envelope),
                Input::Persisted(id) => self.note(Topic::Disk, format!("write {id} is durable")),
                Input::PersistFailed(id) => self.note(Topic::Disk, format!("write {id} failed")),
                Input::Request(id, request) => match pending.get(id) {
                    Some(Requester::Client { client, token }) => {
                        let (from, token) = (Place::Client(*client), Some(*token));
                        self.receive(|message| (message.from, message.token) == (from, token));
                    }
                    requester => {
                        let origin = origin_of(requester);
                        self.note(Topic::Calls, format!("request {id} from {origin}: {request}"));
                    }
                },
                Input::Remote(id, result) => {
                    self.note(Topic::ExternalStore, format!("result of {id}: {result}"));
                }
                _ => unreachable!("the simulator knows each input"),
            }
        }
    }

    /// Adds an output of a step, unless it is sent over the network.
    pub(crate) fn output(&mut self, output: &Output, pending: &SortedMap<RequestId, Requester>) {
        match output {
            Output::Send(_) => {}
            Output::Persist(write) => self.note(Topic::Disk, format!("begins write {write}")),
            Output::Reply(reply) => {
                if !matches!(pending.get(&reply.id()), Some(Requester::Client { .. })) {
                    self.note(Topic::Calls, format!("reply to {reply}"));
                }
            }
            Output::Event(Event::Changed(change)) => self.add(Line::Note(change_note(change))),
            Output::Event(event) => {
                if let Some(topic) = Topic::of_event(event) {
                    self.note(topic, event.to_string());
                }
            }
            Output::Remote(call) => self.note(Topic::ExternalStore, format!("calls {call}")),
        }
    }

    /// Adds the state of the node, if it has changed.
    pub(crate) fn state(&mut self, node: &NodeState) {
        let Some(state) = Summary::of(node) else { return };
        if self.states.get(&node.id) != Some(&state) {
            self.states.insert(node.id, state.clone());
            if let Some(row) = self.recording.rows.last_mut() {
                row.state = Some(Box::new(state));
            }
        }
    }

    /// Adds a message between two nodes.
    pub(crate) fn send_envelope(&mut self, from: NodeId, envelope: &Envelope, delivery: &Delivery) {
        let mut message = message_of(from, envelope);
        message.arrives = delivery.arrives;
        if delivery.duplicate.is_some() {
            self.send(Message { arrives: delivery.duplicate, ..message.clone() });
        }
        self.send(message);
    }

    /// Adds the request of a client.
    pub(crate) fn send_request(
        &mut self,
        (client, token): (u64, u64),
        (node, request): (NodeId, &Request),
        arrives: Option<SimTime>,
    ) {
        let call = self.calls.get(&client).cloned();
        let (text, keys) = call.unwrap_or_else(|| (request.to_string(), Vec::new()));
        let (from, to) = (Place::Client(client), Place::Node(node));
        let token = Some(token);
        self.send(Message { token, arrives, keys, ..message(from, to, Topic::Calls, text) });
    }

    /// Adds the reply to a client.
    pub(crate) fn send_reply(
        &mut self,
        node: NodeId,
        (client, token): (u64, u64),
        reply: &Reply,
        arrives: Option<SimTime>,
    ) {
        let (from, to) = (Place::Node(node), Place::Client(client));
        let keys = self.calls.get(&client).map(|(_, keys)| keys.clone()).unwrap_or_default();
        let (token, text) = (Some(token), reply.outcome().to_string());
        self.send(Message { token, arrives, keys, ..message(from, to, Topic::Calls, text) });
    }

    /// The current client receives the reply to a request.
    pub(crate) fn receive_reply(&mut self, token: u64) {
        self.receive(|message| message.token == Some(token));
    }

    /// Adds the calls that have started or ended since the last time.
    pub(crate) fn calls(&mut self, moment: Moment, history: &History) {
        let events = history.events();
        for event in &events[self.added_history..] {
            match event {
                HistoryEvent::Invoke { call, name, operation, .. } => {
                    self.start_call(*call, name, operation);
                }
                HistoryEvent::Complete { call, outcome, .. } => {
                    self.begin(moment, Place::Client(call.client));
                    let (text, keys) = self.calls.remove(&call.client).unwrap_or_default();
                    let text = format!("{text} = {outcome}");
                    let entry = outcome.index();
                    self.add(Line::Note(Note { topic: Topic::Calls, text, entry, keys }));
                }
            }
        }
        self.added_history = events.len();
    }

    /// A node or client becomes unreachable.
    pub(crate) fn begin_period(&mut self, place: Place, kind: PeriodKind, text: String) {
        self.note(Topic::Faults, text.clone());
        let begins = self.recording.rows.len() - 1;
        self.recording.periods.push(Period { place, kind, text, begins, ends: None });
    }

    /// The latest of these periods at `place` ends.
    pub(crate) fn end_period(&mut self, place: Place, kind: PeriodKind, text: &str) {
        let row = self.recording.rows.len().saturating_sub(1);
        let open =
            |period: &&mut Period| (period.place, period.kind, period.ends) == (place, kind, None);
        if let Some(period) = self.recording.periods.iter_mut().rev().find(open) {
            period.ends = Some(row);
            self.note(Topic::Faults, text);
        }
    }

    /// All faults end, except that nodes may be down.
    pub(crate) fn heal(&mut self) {
        let row = self.recording.rows.len().saturating_sub(1);
        for period in &mut self.recording.periods {
            if period.kind != PeriodKind::Down {
                period.ends.get_or_insert(row);
            }
        }
    }

    /// The current node loses the messages that it has received but not handled.
    pub(crate) fn lose_received(&mut self) {
        let Some(Row { moment, place, .. }) = self.recording.rows.last() else { return };
        let messages = &self.recording.messages;
        if let Some(waiting) = self.in_transit.get_mut(place) {
            waiting.retain(|message| messages[*message].arrives.is_some_and(|at| at > moment.at));
        }
    }

    /// Ends the recording, with the violation if there was one.
    pub(crate) fn finish(mut self, violation: Option<&Violation>, moment: Moment) -> Recording {
        let Some(violation) = violation else { return self.recording };
        let place = violation.node.map_or(Place::Run, Place::Node);
        let rows = &self.recording.rows;
        let found = rows.iter().rposition(|row| (row.moment, row.place) == (moment, place));
        let row = found.unwrap_or_else(|| {
            self.begin(moment, place);
            self.recording.rows.len() - 1
        });
        let note = Note::new(Topic::Violation, format!("violation: {}", violation.text));
        self.recording.rows[row].lines.push(Line::Note(note));
        self.recording.violation = Some(row);
        self.recording
    }

    fn add(&mut self, line: Line) {
        let row = self.recording.rows.last_mut().expect("a row begins before its first line");
        row.lines.push(line);
    }

    fn start_call(&mut self, call: CallId, name: &str, operation: &Operation) {
        let text = format!("{call} {name}.{operation}");
        let keys = keys_of(name, operation);
        // Its first request has been sent already.
        let row = self.recording.rows.last().filter(|row| row.place == Place::Client(call.client));
        for line in row.into_iter().flat_map(|row| &row.lines) {
            if let Line::Sends(number) = line {
                let request = &mut self.recording.messages[*number];
                (request.text, request.keys) = (text.clone(), keys.clone());
            }
        }
        self.calls.insert(call.client, (text, keys));
    }

    fn send(&mut self, mut message: Message) {
        let number = self.recording.messages.len();
        message.sent = Some(self.recording.rows.len() - 1);
        self.in_transit.entry(message.to).or_default().push(number);
        self.recording.messages.push(message);
        self.add(Line::Sends(number));
    }

    fn receive_envelope(&mut self, envelope: &Envelope) {
        let from = envelope.from().peer.id;
        let old = message_of(from, envelope);
        let is_it = |message: &Message| message.from == old.from && message.text == old.text;
        if !self.receive(is_it) {
            // A fault delivers an older message again, or has forged it.
            let received = Some(self.recording.rows.len() - 1);
            let text = format!("{} (an old copy)", old.text);
            self.recording.messages.push(Message { received, text, ..old });
            self.add(Line::Receives(self.recording.messages.len() - 1));
        }
    }

    /// The place of the current row receives the first message to it that matches and has arrived.
    /// Returns whether there is one.
    fn receive(&mut self, matches: impl Fn(&Message) -> bool) -> bool {
        let Some(row) = self.recording.rows.last() else { return false };
        let (now, number) = (row.moment.at, self.recording.rows.len() - 1);
        let Some(waiting) = self.in_transit.get_mut(&row.place) else { return false };
        let messages = &mut self.recording.messages;
        let has_arrived = |message: &Message| message.arrives.is_some_and(|at| at <= now);
        let is_it = |message: &Message| has_arrived(message) && matches(message);
        let Some(position) = waiting.iter().position(|message| is_it(&messages[*message])) else {
            return false;
        };
        let message = waiting.remove(position);
        messages[message].received = Some(number);
        self.add(Line::Receives(message));
        true
    }
}

/// What only whole servers need.
impl Recorder {
    /// Adds a message that a node passes to its connections. It can be received at any later time.
    pub(crate) fn send_on_connection(&mut self, from: NodeId, envelope: &Envelope, now: SimTime) {
        self.send(Message { arrives: Some(now), ..message_of(from, envelope) });
    }

    /// Adds the start or the end of a call, as a message between `caller` and `server` that takes no time.
    pub(crate) fn call_through(
        &mut self,
        moment: Moment,
        caller: Place,
        server: Place,
        event: &HistoryEvent,
    ) {
        let message = match event {
            HistoryEvent::Invoke { call, name, operation, .. } => {
                let text = format!("{call} {name}.{operation}");
                let keys = keys_of(name, operation);
                self.calls.insert(call.client, (text.clone(), keys.clone()));
                Message { keys, ..message(caller, server, Topic::Calls, text) }
            }
            HistoryEvent::Complete { call, outcome, .. } => {
                let (text, keys) = self.calls.remove(&call.client).unwrap_or_default();
                let text = format!("{text} = {outcome}");
                Message { keys, ..message(server, caller, Topic::Calls, text) }
            }
        };

        // A client without a connection has no server.
        if server == Place::Run {
            let Message { topic, text, keys, .. } = message;
            self.begin(moment, caller);
            return self.add(Line::Note(Note { topic, text, entry: None, keys }));
        }

        let sent = Message { arrives: Some(moment.at), ..message };
        self.begin(moment, sent.from);
        self.send(sent.clone());
        self.begin(moment, sent.to);
        self.receive(|message| message.text == sent.text);
    }
}

fn message(from: Place, to: Place, topic: Topic, text: String) -> Message {
    Message {
        from,
        to,
        topic,
        text,
        token: None,
        sent: None,
        arrives: None,
        received: None,
        entries: None,
        acknowledged: None,
        keys: Vec::new(),
    }
}

fn message_of(from: NodeId, envelope: &Envelope) -> Message {
    // The lanes show the sender and the receiver.
    let text = envelope.to_string();
    let text = text.split_once(' ').map_or(text.as_str(), |(_, text)| text).to_owned();
    let (from, to) = (Place::Node(from), Place::Node(envelope.to()));
    let entries = match envelope.log_part() {
        Some(LogPart::Entries { previous, last }) if previous < last => {
            Some((previous.get() + 1, last.get()))
        }
        Some(LogPart::SnapshotChunk { last, .. }) => Some((1, last.index.get())),
        Some(LogPart::Entries { .. } | _) | None => None,
    };
    let acknowledged = match envelope.durability_claim() {
        Some(DurabilityClaim::Matched { index, .. }) => Some(index.get()),
        Some(DurabilityClaim::Voted { .. } | _) | None => None,
    };
    let topic = Topic::of_message(envelope.kind());
    Message { entries, acknowledged, ..message(from, to, topic, text) }
}

fn origin_of(requester: Option<&Requester>) -> &'static str {
    match requester {
        Some(Requester::Client { .. } | Requester::LocalClient { .. }) => "a program on this node",
        Some(Requester::WriteProbe) => "the simulator, to test writes",
        Some(Requester::ReadProbe) => "the simulator, to test reads",
        Some(Requester::SteadyLoad { .. }) => "the simulator, as load",
        Some(Requester::Admin) => "the administrator",
        Some(Requester::AdminJoin) => "the administrator, to join the group",
        None => "an unknown sender",
    }
}

/// Describes a change of a collection. The contents of the clients' collections are text.
fn change_note(change: &hamok::events::Change) -> Note {
    let (name, index) = (change.collection(), change.index());
    let report = Kind::ALL.into_iter().find_map(|kind| kind.report(change));
    let Some(Report::Change(reported)) = report else {
        return Note { entry: Some(index.get()), ..Note::new(Topic::Changes, change.to_string()) };
    };
    let keys = vec![reported.key().map_or_else(|| name.to_owned(), |key| format!("{name}.{key}"))];
    let text = format!("entry {index} changes {name}: {reported}");
    Note { topic: Topic::Changes, text, entry: Some(index.get()), keys }
}

fn keys_of(name: &str, operation: &Operation) -> Vec<String> {
    match operation.keys() {
        Some(keys) => keys.iter().map(|key| format!("{name}.{key}")).collect(),
        None => vec![name.to_owned()],
    }
}
