//! Local reads for the reports of the simulator.

use super::{Node, NodeView};
use crate::collections::{ReadObserver, Visible};
use crate::tables::CollectionRef;

impl Node {
    /// Returns a view that reports what is read of it. Only for the simulator.
    #[doc(hidden)]
    #[must_use]
    pub fn observed_by(&self, observer: &'static ReadObserver) -> NodeView {
        let mut captured = self.0.capture();
        captured.observer = Some(observer);
        NodeView::new(captured)
    }

    /// Returns a collection of any kind, and the part of it that local reads can use.
    pub(crate) fn untyped(&self, name: &str) -> (Option<CollectionRef<'_>>, Visible<'_>) {
        (self.0.directory().get(name), self.0.visible(name))
    }
}
