//! For local reads: the contents of each collection, as one node has applied them.
//!
//! A view needs no message, so it may lag behind the group. Get it from a [`Node`](crate::Node), as in `node.map(&SCORES)`. On a
//! server, that is `node.read(|view| view.map(&SCORES).len())`. To include all acknowledged changes, execute [`sync`](crate::sync) first.

pub use crate::collections::{
    EmitterView, JobsView, LeasesView, LockView, MapView, QueueView, RangeView, RecordView,
    RemoteMapView, ScheduleView,
};
pub use crate::node::NodeView;
