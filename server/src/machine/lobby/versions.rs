//! Which format version a lobby may have. It keeps a low one, so that players of earlier releases can join.
//!
//! `decides` is true if this player leads, and has applied the latest rules.

use hamok::{Config, Peer};

use super::view::{Absent, Member, View};

/// The latest format version of release 0.1.2, the first one with lobbies.
const OPEN_VERSION: u8 = 4;
/// That of release 0.1.3, the first one with keys and trunks. Clients need this version for some calls.
const TRUNKS_VERSION: u8 = 5;

/// Returns the version to which the leader switches without a call.
pub(super) fn default_version(view: &View, decides: bool) -> u8 {
    let switches_for_clients = view.has_clients && decides && !view.rules.keeps_version;
    if view.has_key || switches_for_clients { TRUNKS_VERSION } else { OPEN_VERSION }
}

/// Returns the latest version that the host allows, and that all players with a seat may support.
///
/// The core of the leader checks the members that respond. The leader must have met the other players.
pub(super) fn max_version(view: &View, decides: bool) -> u8 {
    let has_old_player = view.members.iter().any(|member| member.is_old)
        || view.absent.iter().any(|absent| absent.is_old);

    if view.rules.keeps_version {
        default_version(view, decides)
    } else if has_old_player {
        OPEN_VERSION
    } else if decides {
        let of_members = view.members.iter().filter_map(|member| member.newest_version);
        of_members
            .chain(view.absent.iter().map(version_of_absent))
            .fold(Config::LATEST_VERSION, u8::min)
    } else {
        Config::LATEST_VERSION
    }
}

fn version_of_absent(absent: &Absent) -> u8 {
    absent.newest_version.unwrap_or(if absent.was_met { TRUNKS_VERSION } else { OPEN_VERSION })
}

/// Returns the members that have announced their version. [`max_version`] is no later than any of those versions.
pub(super) fn announced(view: &View, decides: bool) -> Vec<Peer> {
    let lowest = default_version(view, decides);
    let is_known = |member: &&Member| decides && member.newest_version >= Some(lowest);
    view.members.iter().filter(is_known).map(|member| member.peer).collect()
}

/// A leader of release 0.1.3 ignores the rule of the host, but waits for a member that reports an earlier version.
pub(super) fn hides_later_versions(view: &View) -> bool {
    view.rules.keeps_version || view.may_lack_rules
}
