//! The shapes that a call of a limited client states. They come from its rights, and not from the client.

use alloc::vec::Vec;

use super::check::Check;
use super::objection::Objection;
use crate::protocol::Method;
use crate::types::{Name, Shape};

impl Check<'_> {
    /// Returns the shapes that a checked call must state.
    pub(crate) fn shapes(&mut self, method: &Method) -> Result<Vec<(Name, Shape)>, Objection> {
        let mut shapes = Vec::new();
        for grant in &self.used {
            let Some(shape) = grant.types.shape.clone() else { continue };
            // The first command would otherwise give a collection the client's types for good.
            let differs =
                |stated: &Shape| shape.main() != stated.main() || shape.fit(stated).differs();
            if self.stated.iter().any(|(name, stated)| *name == grant.name && differs(stated)) {
                self.part = Some(grant.name.clone());
                return Err(Objection::OtherShape);
            }
            shapes.push((grant.name.clone(), shape));
        }

        // What the client states for a read or a condition is only compared, and never recorded.
        let only_reads = |name: &Name| match method {
            Method::Read(query) => query.collection() == Some(name),
            Method::RemoteRead(read) => read.map == *name,
            Method::Transaction(transaction) => {
                transaction.conditions.iter().any(|condition| condition.name == *name)
                    && transaction.commands.iter().all(|(changed, _)| changed != name)
            }
            Method::Command(..)
            | Method::Submit(_)
            | Method::Process(_)
            | Method::OpenSession
            | Method::Publish(_)
            | Method::Follow { .. }
            | Method::OpenOwnSession
            | Method::OpenOwnLease
            | Method::CloseOwnSession => false,
        };
        shapes.extend(self.stated.iter().filter(|(name, _)| only_reads(name)).cloned());
        Ok(shapes)
    }
}
