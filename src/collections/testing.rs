//! A store that replaces the group in the tests of handles.

use alloc::string::String;
use alloc::vec::Vec;

use super::call::{Call, Failure};
use crate::commands::{Change, CollectionCommand, Command, Operation};
use crate::interface::{ExpectedTypes, Outcome, Reply, RequestKind};
use crate::replica::{Applied, Effect, ReplicatedState};
use crate::tables::CollectionRef;
use crate::types::{
    Configuration, Identity, Incarnation, Index, KnownShapes, Life, NodeId, Peer, RequestId,
    Sequence, SessionId,
};

/// A store, and the session that all commands belong to. Its only member is [`Group::MEMBER`].
pub(super) struct Group {
    state: ReplicatedState,
    last: Index,
    /// The changes by the last command.
    pub(super) changes: Vec<Change>,
}

impl Group {
    pub(super) const MEMBER: Peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };

    pub(super) fn new() -> Self {
        let mut state = ReplicatedState::new(0);
        state.set_members(Index::new(1), Configuration::latest([Self::MEMBER]));
        let owner = Identity { peer: Self::MEMBER, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        Self { state, last: Index::new(1), changes: Vec::new() }
    }

    pub(super) fn run<R>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts()?;
        let outcome = match *request.kind {
            RequestKind::Read(query) | RequestKind::Ready(query) => {
                match self.state.query(&query) {
                    Ok(answer) => Outcome::Done { index: self.last, answer },
                    Err(reason) => Outcome::Refused { index: self.last, reason },
                }
            }
            RequestKind::Command { operation, .. } => self.execute(operation, &request.types),
            RequestKind::Subscription { emitter: name, change, .. } => {
                let command = CollectionCommand::Emitter { subscriber: Self::MEMBER, change };
                self.execute(Operation::Collection { name, command }, &request.types)
            }
            RequestKind::RemoteRead(_)
            | RequestKind::Publish(_)
            | RequestKind::NodeRequest(_)
            | RequestKind::AdminRequest(_) => {
                panic!("the replicated state does not execute this request")
            }
        };
        ticket.redeem(Reply { id: RequestId::new(1), outcome })
    }

    pub(super) fn collection(&self, name: &str) -> Option<CollectionRef<'_>> {
        self.state.collection(name)
    }

    fn execute(&mut self, operation: Operation, types: &ExpectedTypes) -> Outcome {
        let name =
            if let Operation::Collection { name, .. } = &operation { Some(name) } else { None };
        let shapes = types.shapes(name, &mut KnownShapes::default()).into_vec();

        self.last = self.last.next();
        let sequence = Sequence::new(self.last.get());
        let session = SessionId::new(Index::new(1));
        let command = Command::ExecuteWithShapes {
            session,
            sequence,
            answered_below: sequence,
            operation,
            shapes,
        };
        let applied = self.state.applied(self.last, command);
        let Applied { effect: Some(Effect::Executed { outcome, .. }), changes, .. } = applied
        else {
            panic!("{applied:?}");
        };
        self.changes = changes;
        outcome
    }
}

pub(super) fn text(text: &str) -> String {
    text.into()
}
