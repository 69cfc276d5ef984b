//! The node: combines consensus, the replicated state and pending requests in one state machine.
//!
//! - `running.rs` and `reads.rs` have the main public methods.
//! - `step.rs` passes an input to the components in `engine.rs`. `apply.rs` applies what was committed, and
//!   `status.rs` collects the status.
//! - `policy.rs` answers the questions of Raft about commands, such as the one with which a new group begins.
//! - `locks.rs` ends silent processes and leases, and `losses.rs` reports what this process has lost by that.
//!   `deployment.rs` takes what an embedder has detected about other nodes.
//! - `source.rs` provides the state for local reads while the node continues, `image.rs` for backups, and
//!   `observed.rs` for the simulator.
//! - For clients: `serving.rs` and `for_clients.rs` are what a gateway uses. `history.rs` keeps the latest changes,
//!   and `shared_write.rs` lets it share large values with the log.

// The reference lists the methods of `Node` in the order of these modules.
mod running;

mod reads;

mod apply;
mod deployment;
mod engine;
mod for_clients;
mod history;
mod image;
mod locks;
mod losses;
mod observed;
pub(crate) mod policy;
mod serving;
mod shared_write;
mod source;
mod status;
mod step;

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::ops::Deref;

use self::engine::Engine;
pub(crate) use self::serving::Serving;
pub(crate) use self::source::Followed;
use self::source::{Captured, Source};
use crate::config::Config;
use crate::raft::Raft;
use crate::tables::Journal;

/// A member of a group that replicates collections.
///
/// A node is a synchronous state machine. It performs no I/O, starts no threads and has no clock.
/// The program passes messages, elapsed time and requests to [`step`](Node::step) as [`Input`](crate::embedding::Input)s,
/// and carries out the [`Output`](crate::embedding::Output)s that `step` returns. The same inputs always produce the
/// same outputs, on every platform.
///
/// The other methods read the state that this node has applied, which may lag behind the group. For
/// a linearizable read, make a request such as [`Map::read`](crate::Map::read).
///
/// # Examples
///
/// This group has a single node, without a disk or a network:
///
/// ```
/// use std::collections::VecDeque;
///
/// use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
/// use hamok::{Config, Node, NodeId, Ticks};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let incarnation = Incarnation::new(0x6f3a_91c2); // Use a new random number for each new node.
/// let config = Config::latest(NodeId::new(1), incarnation, Bootstrap::Found);
/// let mut node = Node::new(config)?;
///
/// let mut inputs = VecDeque::from([Input::Tick(Ticks::new(1))]);
/// while let Some(input) = inputs.pop_front() {
///     for output in node.step(input) {
///         match output {
///             // With a disk, first store and sync the write.
///             Output::Persist(write) => inputs.push_back(Input::Persisted(write.id())),
///             Output::Event(event) => println!("{event}"),
///             // With other nodes, send the messages. With requests, handle the replies.
///             Output::Send(_) | Output::Reply(_) | Output::Remote(_) => {}
///         }
///     }
/// }
/// assert_eq!(node.status().leader, Some(NodeId::new(1)));
/// # Ok(())
/// # }
/// ```
///
/// [Another example](crate::embedding#three-nodes-on-step) connects three nodes.
/// For tests and examples, [`Cluster`](crate::Cluster) runs one or more nodes in memory.
#[derive(Debug)]
pub struct Node(Source);

impl Node {
    pub(crate) fn journal_mut(&mut self) -> &mut Journal {
        self.engine().machine.journal_mut()
    }

    fn with_raft(config: &Config, raft: Raft) -> Self {
        Self(Source::Engine(Box::new(Engine::new(config, raft))))
    }

    #[inline]
    fn engine(&mut self) -> &mut Engine {
        match &mut self.0 {
            Source::Engine(engine) => engine,
            Source::Captured(_) => unreachable!("a view only lends a shared reference"),
        }
    }
}

/// The state of a [`Node`] at one moment. Returned by [`Node::view`].
///
/// It has all methods of `Node` that read, and it never changes. So a lock that it reports may have been
/// lost since.
///
/// # Memory
///
/// A view shares the memory of its node. While it exists, the node copies each page of up to 256 entries
/// before it changes one of them, without the keys and values. The first change of a collection also
/// copies its list of pages. Replaced and removed values remain in memory until the view is dropped. If
/// every entry is replaced meanwhile, the data is in memory twice.
#[derive(Clone, Debug)]
pub struct NodeView(Arc<Node>);

impl NodeView {
    fn new(captured: Captured) -> Self {
        Self(Arc::new(Node(Source::Captured(Box::new(captured)))))
    }

    /// Returns the same state, in which this process has no [fence](crate::views::LockView::fence) of a lock.
    #[must_use]
    pub fn without_locks(&self) -> Self {
        Self::new(self.0.0.capture().without_locks())
    }

    /// Returns whether a clone of this view exists.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

impl Deref for NodeView {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0
    }
}
