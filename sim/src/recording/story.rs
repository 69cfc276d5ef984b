//! What an application has done, in its own terms.

use std::time::Duration;

use hamok::internal::describe::Edit;

/// The story of an application's run.
#[derive(Clone, Debug)]
pub(crate) struct Story {
    /// A heading, and the lines that explain the failure. `None` unless the application has failed.
    pub(crate) summary: Option<String>,
    pub(crate) whole: String,
    /// All changes of the collections, in order.
    pub(crate) edits: Vec<TimedEdit>,
}

#[derive(Clone, Debug)]
pub(crate) struct TimedEdit {
    pub(crate) at: Duration,
    pub(crate) collection: String,
    pub(crate) edit: Edit,
}
