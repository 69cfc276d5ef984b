//! The bits with which a [handshake](super::handshake) announces what its sender supports.

/// The features that announce [streams](super::link) and bundles. Release 0.1.6 uses neither without them.
pub(super) const HAS_STREAMS: u64 = 1;
pub(super) const HAS_BUNDLES: u64 = 2;
/// The feature that announces a checksum. It reveals a frame whose end is missing or damaged.
pub(super) const HAS_CHECKSUM: u64 = 4;
/// The feature of a player, which has [trunks](super::trunks).
const HAS_TRUNKS: u64 = 8;
/// The sender of an introduction asks for a trunk.
pub(super) const WANTS_TRUNK: u64 = 16;
/// The feature of a player whose lobby takes its format version like any group. Releases up to 0.1.6 lack it.
const IS_CURRENT_PLAYER: u64 = 32;
pub(super) const PLAYER_FEATURES: u64 = HAS_TRUNKS | IS_CURRENT_PLAYER;
