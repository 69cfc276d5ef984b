//! Fencing tokens, which protect a resource from a former leader.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::ids::{GroupId, Index, OutOfRange};

/// A fencing token, with which a resource rejects the accesses of a former leader.
///
/// A leader that was paused or cut off may continue its work although another node has replaced it.
/// If it sends its [`Status::fence`](crate::operating::Status::fence) with each access, the resource can
/// [check](Fence::check) whether it has seen a later leader.
///
/// - **The leader** takes its fence once, before it starts the task, and sends it with every access
///   of that task, including the first read. A node that loses leadership and regains it has a new
///   fence, but its task may still use old data.
/// - **The resource** stores the last fence that it accepted. It checks the fence, stores it and
///   performs the access in one atomic step.
///
/// The holder of a [lock](crate::manual::locks#protect-what-the-lock-protects) has a fence, too.
///
/// ```
/// use hamok::operating::transfer_leadership;
/// use hamok::{Cluster, Fence, FenceCheck};
///
/// /// A resource outside the group, such as a table in a database.
/// #[derive(Default)]
/// struct Report {
///     last_seen: Option<Fence>,
///     lines: Vec<&'static str>,
/// }
///
/// impl Report {
///     /// Checks the fence, stores it and makes the change. In a database, this is one transaction.
///     fn append(&mut self, fence: Fence, line: &'static str) -> FenceCheck {
///         let check = fence.check(self.last_seen);
///         if check == FenceCheck::Accept {
///             self.last_seen = Some(fence);
///             self.lines.push(line);
///         }
///         check
///     }
/// }
///
/// fn main() -> Result<(), Box<dyn std::error::Error>> {
///     let mut cluster = Cluster::new(3)?;
///     let mut report = Report::default();
///
///     let first = cluster.node(1).status().fence.ok_or("node 1 does not lead")?;
///     assert_eq!(report.append(first, "by node 1"), FenceCheck::Accept);
///
///     cluster.call(transfer_leadership(Some(2.into())))?;
///     let second = cluster.node(2).status().fence.ok_or("node 2 does not lead")?;
///     assert_eq!(report.append(second, "by node 2"), FenceCheck::Accept);
///
///     // Node 1 has not noticed the change and continues its task.
///     assert_eq!(report.append(first, "by node 1"), FenceCheck::Stale);
///     assert_eq!(report.lines, ["by node 1", "by node 2"]);
///     Ok(())
/// }
/// ```
///
/// # Order
///
/// A fence consists of a group, the log index of a committed entry of that group, and a position in
/// that entry. The fence of a leader is the first entry that it appended in its term, at position
/// 0. Within a group, a fence is later if its index is higher, or its position if the indexes are
/// equal. Later leaders have later fences, because their logs contain all entries that were
/// committed before.
///
/// There is no order between groups. A term is not suitable as a fencing token, because a newly
/// founded group starts again with the first term.
///
/// Displayed as `g1122334455667788:7.0`, which is the group, the index and the position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fence {
    group: GroupId,
    index: Index,
    position: u32,
}

/// The result of [`Fence::check`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FenceCheck {
    /// The fence is as late as the last one, or later. Store it and perform the access.
    Accept,
    /// The resource has seen a later fence of the same group. Reject the access.
    Stale,
    /// The last fence belongs to another group. Reject the access.
    ///
    /// The resource cannot detect which group is the current one. Once you have made sure that the
    /// other group no longer exists, delete the stored fence.
    OtherGroup,
}

impl Fence {
    /// The length of an encoded fence.
    pub const BYTES: usize = 20;

    /// Creates a fence from its parts.
    #[must_use]
    pub const fn new(group: GroupId, index: Index, position: u32) -> Self {
        Self { group, index, position }
    }

    /// Returns the group.
    #[must_use]
    pub const fn group(self) -> GroupId {
        self.group
    }

    /// Returns the log index of the committed entry.
    #[must_use]
    pub const fn index(self) -> Index {
        self.index
    }

    /// Returns the position in the entry.
    #[must_use]
    pub const fn position(self) -> u32 {
        self.position
    }

    /// Compares the fence of an access with the last one that the resource accepted, or `None` if
    /// it has not accepted any.
    ///
    /// ```
    /// use hamok::operating::{GroupId, Index};
    /// use hamok::{Fence, FenceCheck};
    ///
    /// let fence = |group, index| Fence::new(GroupId::new(group), Index::new(index), 0);
    /// assert_eq!(fence(1, 7).check(None), FenceCheck::Accept);
    /// assert_eq!(fence(1, 7).check(fence(1, 7)), FenceCheck::Accept);
    /// assert_eq!(fence(1, 7).check(fence(1, 9)), FenceCheck::Stale);
    /// assert_eq!(fence(2, 7).check(fence(1, 3)), FenceCheck::OtherGroup);
    /// ```
    #[must_use]
    pub fn check(self, last_seen: impl Into<Option<Self>>) -> FenceCheck {
        let Some(last) = last_seen.into() else { return FenceCheck::Accept };
        if self.group != last.group {
            FenceCheck::OtherGroup
        } else if (self.index, self.position) < (last.index, last.position) {
            FenceCheck::Stale
        } else {
            FenceCheck::Accept
        }
    }

    /// Encodes the fence, to store it in the resource.
    ///
    /// The encoding consists of the group (8 bytes), the index (8 bytes) and the position (4
    /// bytes), all big-endian. So a database can compare fences itself: within a group, a later
    /// fence has greater bytes.
    #[must_use]
    pub fn to_bytes(self) -> [u8; Self::BYTES] {
        let mut bytes = [0; Self::BYTES];
        bytes[..8].copy_from_slice(&self.group.get().to_be_bytes());
        bytes[8..16].copy_from_slice(&self.index.get().to_be_bytes());
        bytes[16..].copy_from_slice(&self.position.to_be_bytes());
        bytes
    }

    /// Decodes a fence.
    ///
    /// # Errors
    /// If the index is greater than [`Index::MAX`].
    pub fn from_bytes(bytes: [u8; Self::BYTES]) -> Result<Self, OutOfRange> {
        let number = |range: &[u8]| range.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let position = u32::from_be_bytes([bytes[16], bytes[17], bytes[18], bytes[19]]);
        let index = Index::try_from(number(&bytes[8..16]))?;
        Ok(Self::new(GroupId::new(number(&bytes[..8])), index, position))
    }
}

impl fmt::Display for Fence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}.{}", self.group, self.index, self.position)
    }
}

impl fmt::Display for FenceCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Accept => "accepted",
            Self::Stale => "stale fence: the resource has seen a later one",
            Self::OtherGroup => "the resource has seen a fence of another group",
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    fn fence(group: u64, index: u64, position: u32) -> Fence {
        Fence::new(GroupId::new(group), Index::new(index), position)
    }

    #[test]
    fn only_fences_of_one_group_are_ordered() {
        use FenceCheck::{Accept, OtherGroup, Stale};

        for (access, last, expected) in [
            (fence(1, 7, 1), None, Accept),
            (fence(1, 7, 1), Some(fence(1, 7, 1)), Accept),
            (fence(1, 7, 2), Some(fence(1, 7, 1)), Accept),
            (fence(1, 8, 0), Some(fence(1, 7, 1)), Accept),
            (fence(1, 7, 0), Some(fence(1, 7, 1)), Stale),
            (fence(1, 6, 2), Some(fence(1, 7, 1)), Stale),
            (fence(2, 8, 0), Some(fence(1, 7, 1)), OtherGroup),
            (fence(0, 6, 0), Some(fence(1, 7, 1)), OtherGroup),
        ] {
            assert_eq!(access.check(last), expected, "{access} after {last:?}");
        }
    }

    #[test]
    fn a_fence_can_be_stored_and_compared_as_bytes() {
        let first = fence(0x1122_3344_5566_7788, 0x0102, 3);
        let bytes = first.to_bytes();
        let expected =
            [&first.group.get().to_be_bytes()[..], &[0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 3]];
        assert_eq!(bytes[..], expected.concat());
        assert_eq!(Fence::from_bytes(bytes), Ok(first));
        assert_eq!(first.to_string(), "g1122334455667788:258.3");
        for later in [fence(first.group.get(), 0x0102, 4), fence(first.group.get(), 0x0200, 0)] {
            assert!(later.to_bytes() > bytes, "{later}");
        }
        assert!(Fence::from_bytes([0xff; Fence::BYTES]).is_err(), "no group reaches this index");
    }

    #[test]
    fn serde_uses_the_same_parts() {
        let first = fence(300, 258, 3);
        let encoded = postcard::to_vec(&first).expect("a fence can be encoded");
        assert_eq!(encoded, [0xac, 2, 0x82, 2, 3]);
        assert_eq!(postcard::from_bytes(&encoded), Ok(first));
    }
}
