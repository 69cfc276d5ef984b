//! Compares the types that a command expects with those that collections contain.
//!
//! A command only states its types if this node does not know that they are right, or if it schedules a
//! transaction, which will be compared again when it is executed. If a collection is dropped and created
//! again with other types, other commands that were proposed before are not compared.

use alloc::vec;
use alloc::vec::Vec;

use super::apply::Executor;
use super::older_forms::{Expected, accept_older_form, accept_older_forms};
use super::state::ReplicatedState;
use crate::commands::{Answer, Operation, Query, Refusal};
use crate::interface::ExpectedTypes;
use crate::tables::CollectionRef;
use crate::types::{HandleTypes, Name, Shape, SortedMap};

impl ReplicatedState {
    /// Compares the types that an operation expects with those in the collections. Returns the shapes
    /// that the command has to state.
    pub(crate) fn compare_types(
        &self,
        operation: &mut Operation,
        types: ExpectedTypes,
    ) -> Vec<(Name, Shape)> {
        let types = match types {
            ExpectedTypes::OfHandle(types) => {
                let Some((types, Operation::Collection { name, command })) =
                    types.zip(Some(operation))
                else {
                    return Vec::new();
                };
                accept_older_form(name, command, types, |expected| self.older_form(expected));
                return self
                    .unknown_shape(name, types)
                    .map_or_else(Vec::new, |it| vec![(name.clone(), it)]);
            }
            ExpectedTypes::Stated(shapes) => {
                return self.unknown_shapes(operation, &shapes);
            }
            ExpectedTypes::OfCollections(types) => {
                let find = &mut |expected: Expected<'_>| self.older_form(expected);
                accept_older_forms(operation, &types, find);
                types.handles
            }
        };
        let mut stated = Vec::new();
        for (name, types) in types {
            let shape = if operation.schedules() {
                (types.shape)()
            } else {
                self.unknown_shape(&name, types)
            };
            let shape = shape.map(|shape| (name, shape));
            stated.extend(shape.filter(|shape| !stated.contains(shape)));
        }
        stated
    }

    /// Returns the shape of a handle, unless the collection is known to have it.
    fn unknown_shape(&self, name: &Name, types: HandleTypes) -> Option<Shape> {
        match self.shape(name) {
            Some(stored) => types.unless(stored),
            None => (types.shape)(),
        }
    }

    /// Reads the applied state like [`query`](Self::query), but refuses to read other types.
    pub(crate) fn query_types(
        &self,
        query: &Query,
        expected: Option<HandleTypes>,
    ) -> Result<Answer, Refusal> {
        let answer = self.query(query)?;
        match expected.and_then(|expected| expected.unless(self.shape(query.collection()?)?)) {
            Some(_) => Err(Refusal::OtherShape),
            None => Ok(answer),
        }
    }

    /// Returns whether a query reads a collection with another shape than a client has stated.
    pub(crate) fn has_other_shape(&self, query: &Query, stated: Option<&Shape>) -> bool {
        let Some(stated) = stated else { return false };
        let stored = query.collection().and_then(|name| self.shape(name));
        stored.is_some_and(|stored| stored != stated)
    }

    pub(crate) fn shape(&self, name: &Name) -> Option<&Shape> {
        self.collections.get(name).and_then(CollectionRef::shape)
    }

    /// Returns those shapes of a client that its command must state.
    #[inline(never)]
    fn unknown_shapes(
        &self,
        operation: &Operation,
        shapes: &[(Name, Shape)],
    ) -> Vec<(Name, Shape)> {
        let unknown = shapes
            .iter()
            .filter(|(name, shape)| operation.schedules() || self.shape(name) != Some(shape));
        unknown.cloned().collect()
    }
}

impl Executor<'_> {
    /// Returns whether all collections have the shapes that the command states, or none yet.
    pub(super) fn has_stated_shapes(&self) -> bool {
        let mut shapes = SortedMap::<_, _>::new();
        self.shapes.iter().all(|(name, stated)| {
            // An earlier part of the command may determine the shape.
            *shapes.entry(name).or_insert_with(|| self.state.shape(name).unwrap_or(stated))
                == stated
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::commands::{CollectionCommand, Command, QueueCommand};
    use crate::interface::Outcome;
    use crate::replica::{Applied, Effect};
    use crate::types::{Identity, Incarnation, Index, Life, NodeId, Peer, Sequence, SessionId};

    fn name(name: &str) -> Name {
        Name::new(name).expect("short")
    }

    /// Pushes a value as entry `index`, with this shape.
    fn push(state: &mut ReplicatedState, index: u64, shape: Option<&str>) -> Option<Refusal> {
        let command = CollectionCommand::Queue(QueueCommand::Push(vec![[1][..].into()].into()));
        let shapes = shape.map(|shape| (name("q"), Shape::new(shape)));
        let command = Command::ExecuteWithShapes {
            session: SessionId::new(Index::new(1)),
            sequence: Sequence::new(index),
            answered_below: Sequence::new(index),
            operation: Operation::Collection { name: name("q"), command },
            shapes: shapes.into_iter().collect(),
        };
        let Applied { effect: Some(Effect::Executed { outcome, .. }), .. } =
            state.applied(Index::new(index), command)
        else {
            panic!("the command was not executed");
        };
        if let Outcome::Refused { reason, .. } = outcome { Some(reason) } else { None }
    }

    #[test]
    fn the_first_stated_shape_determines_that_of_the_collection() {
        let mut state = ReplicatedState::new(0);
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let owner = Identity { peer, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        assert_eq!(push(&mut state, 2, None), None);
        assert_eq!(push(&mut state, 3, Some("u8")), None);
        // A node that had not applied the last command yet.
        assert_eq!(push(&mut state, 4, Some("u16")), Some(Refusal::OtherShape));
        assert_eq!(push(&mut state, 5, Some("u8")), None);
        assert_eq!(state.collection("q").map(CollectionRef::len), Some(3));

        let [same, other] = ["u8", "u16"].map(Shape::new);
        let types: [fn() -> Option<Shape>; 3] =
            [|| None, || Some(Shape::new("u8")), || Some(Shape::new("u16"))];
        let [unchecked, bytes, numbers] = types.map(HandleTypes::new);
        assert_eq!(state.unknown_shape(&name("q"), bytes), None);
        assert_eq!(state.unknown_shape(&name("q"), numbers), Some(other));
        assert_eq!(state.unknown_shape(&name("r"), bytes), Some(same));
        assert_eq!(state.unknown_shape(&name("r"), unchecked), None);
    }
}
