//! Where something happens.

use std::fmt;

use hamok::NodeId;

/// Where something happens. Each node and each client has a lane in the picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    Node(NodeId),
    Client(u64),
    /// The application in the process of a whole server.
    Application(NodeId),
    /// A client of whole servers.
    GatewayClient(usize),
    /// Not at a single node or client.
    Run,
}

/// Shown as `n1`, `c1`, `a1` or `cl1`.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "{node}"),
            Self::Client(number) => write!(f, "c{number}"),
            Self::Application(node) => write!(f, "a{}", node.get()),
            Self::GatewayClient(number) => write!(f, "cl{number}"),
            Self::Run => f.write_str("run"),
        }
    }
}
