//! What explains the difference between a configuration and the next one.
//!
//! Checker SI judges the members that lose their role for silence, and MP those that ask to join.

use hamok::embedding::Peer;
use hamok::operating::MemberRole::{Incoming, Learner, Outgoing, Voter};
use hamok::operating::{Configuration, MemberRole, NextRole};

use crate::observation::Step;

/// Returns a member whose change has no cause. `is_requested` gets the text of a change, such as `demote n1`.
pub(crate) fn unexplained_change(
    step: &Step<'_>,
    [old, new]: [&Configuration; 2],
    is_requested: &dyn Fn(&str) -> bool,
    is_lobby: bool,
) -> Option<Peer> {
    let (before, after) = (&step.before.counters, &step.after.counters);
    let is_explained = |peer: Peer| {
        let roles = [old, new].map(|it| role(it, peer));
        let [was_absent, is_absent] = [old, new].map(|it| it.absent().any(|it| it == peer));
        if old.is_joint() {
            let leaves = roles[0] == Some(Outgoing { next: NextRole::Absent });
            return roles[1] == roles[0].and_then(after_joint)
                && is_absent == (was_absent || leaves);
        }
        let asks = |word: &str| is_requested(&format!("{word}{}", peer.id));
        let is_succeeded = new.peers().chain(old.peers()).any(|it| succeeds(it, peer, [old, new]));
        let is_added = || asks("+") || asks("~");
        match roles {
            [None, None] if was_absent && !is_absent => {
                is_succeeded || asks("-") || new.absent().any(|it| it.id == peer.id)
            }
            [None, None] => was_absent && !is_succeeded,
            [None, Some(Learner { promote, .. })] => {
                after.admissions > before.admissions || asks(if promote { "+" } else { "~" })
            }
            [Some(Learner { .. }), None] => is_succeeded || is_absent || asks("-"),
            [Some(Voter), Some(Outgoing { next: NextRole::Removed })] => {
                let has_later =
                    old.peers().chain(old.absent()).any(|it| it.id == peer.id && it != peer);
                let is_silent = after.silent_removals + after.demotions + after.promotions
                    > before.silent_removals + before.demotions + before.promotions;
                // A lobby demotes silent voters together with a removal.
                let is_demoted = asks("demote ")
                    || is_lobby
                        && old.voters().any(|voter| is_requested(&format!("-{}", voter.id)));
                is_succeeded || asks("-") || has_later && (is_silent || is_demoted)
            }
            _ if is_succeeded => false,
            [Some(Learner { promote: true, .. }), Some(Incoming)] | [Some(Voter), Some(Voter)] => {
                true
            }
            [
                Some(Learner { promote: was, replaces: replaced }),
                Some(Learner { promote, replaces }),
            ] => {
                let is_asked =
                    || if promote { asks("promote ") || asks("+") } else { asks("demote ") };
                (was == promote || is_asked()) && (replaced == replaces || is_added())
            }
            [Some(Voter), Some(Outgoing { next })] => {
                next != NextRole::Learner { promote: false } || asks("demote ")
            }
            _ => false,
        }
    };
    [old, new]
        .into_iter()
        .flat_map(|it| it.peers().chain(it.absent()))
        .find(|it| !is_explained(*it))
}

/// Returns whether `next` takes the place of `peer` in this change, so that `peer` must leave.
fn succeeds(next: Peer, peer: Peer, [old, new]: [&Configuration; 2]) -> bool {
    next != peer
        && match [old, new].map(|it| role(it, next)) {
            [Some(Learner { replaces, .. }), Some(Incoming)] => {
                replaces == Some(peer.id) || next.id == peer.id && old.contains(peer)
            }
            [None, Some(Learner { promote, .. })] => {
                next.id == peer.id && !(promote && old.is_voter(peer))
            }
            _ => false,
        }
}

fn after_joint(role: MemberRole) -> Option<MemberRole> {
    if let Outgoing { next } = role {
        let NextRole::Learner { promote } = next else { return None };
        return Some(Learner { promote, replaces: None });
    }
    Some(if role == Incoming { Voter } else { role })
}

fn role(members: &Configuration, peer: Peer) -> Option<MemberRole> {
    members.member(peer).map(|member| member.role)
}
