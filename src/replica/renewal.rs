//! Renews an entry of a map, and marks that for the clients that follow it.

use super::apply::Executor;
use super::marks::Mark;
use crate::collections::map::state as map;
use crate::commands::{Answer, AnswerData, CollectionKind, Expiry, MapCommand, Refusal};
use crate::types::{Bytes, Name};

impl Executor<'_> {
    pub(super) fn renew(
        &mut self,
        name: &Name,
        key: &Bytes,
        expiry: Option<Expiry>,
    ) -> Result<Answer, Refusal> {
        let command = MapCommand::Renew(key.clone());
        let answer =
            self.edit(name, CollectionKind::Map, |map| map::apply(map, &command, expiry))?;
        if answer.0 == AnswerData::Flag(true) {
            self.state.marks.add(self.index, Mark::Renewed(name.clone(), Bytes::copy_from(key)));
        }
        Ok(answer)
    }
}
