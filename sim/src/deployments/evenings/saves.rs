//! The matches that a folder has had, and the rule of a player about them:
//!
//! > If its folder has had a match, and the player has not given that up, then some offered press leads back to it.
//!
//! A match is the set of keys that the folder has stored. The simulator reads no file of a kept match. It assumes that each
//! offered match has the keys that were displaced when the offer appeared, and checks that when the player continues it.

use hamok::embedding::Peer;
use hamok::internal::SortedSet;
use hamok::operating::GroupId;
use hamok_server::{KeptMatch, MatchId};

use crate::deployments::workload::KEYS;

pub(super) type Keys = SortedSet<u64>;

#[derive(Default)]
pub(super) struct Saves {
    /// The keys that the current match has had in the folder.
    pub(super) current: Keys,
    /// The oldest is first.
    displaced: Vec<Save>,
}

struct Save {
    keys: Keys,
    /// The node that had it.
    peer: Peer,
    group: Option<GroupId>,
    is_pressed: bool,
    /// Set while the status offers it.
    id: Option<MatchId>,
    wish: Option<Wish>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wish {
    Continue,
    Discard,
}

/// The number that the manual states.
const KEPT_MATCHES: usize = 3;

impl Saves {
    pub(super) fn on_displaced(&mut self, peer: Peer, group: Option<GroupId>, is_pressed: bool) {
        let keys = std::mem::take(&mut self.current);
        self.displaced.push(Save { keys, peer, group, is_pressed, id: None, wish: None });
    }

    /// A member's log has all that its group has committed before its admission, even if its node has not applied that.
    pub(super) fn on_stored_as_member(&mut self, peer: Peer, group: Option<GroupId>) {
        for save in &self.displaced {
            if save.group == group && lobby_of(save.peer) == lobby_of(peer) {
                self.current.extend(save.keys.iter().copied());
            }
        }
    }

    /// A continuation that has failed leaves its match as an ordinary kept one.
    pub(super) fn on_press(&mut self, continued: Option<MatchId>) {
        for save in &mut self.displaced {
            save.wish.take_if(|wish| *wish == Wish::Continue);
        }
        if let Some(id) = continued {
            self.set_wish(id, Wish::Continue);
        }
    }

    pub(super) fn on_discard(&mut self, id: MatchId) {
        self.set_wish(id, Wish::Discard);
    }

    /// A match without an offer may have been a part of the current one.
    pub(super) fn give_up_current(&mut self) {
        self.current.clear();
        self.displaced.retain(|save| save.id.is_some());
    }

    pub(super) fn group_of(&self, id: MatchId) -> Option<GroupId> {
        self.displaced.iter().find(|save| save.id == Some(id))?.group
    }

    /// Follows the status of a node. Returns whether a press has evicted a match for a later one.
    pub(super) fn on_status(
        &mut self,
        peer: Peer,
        group: Option<GroupId>,
        offers: &[KeptMatch],
    ) -> bool {
        for offer in offers {
            let is_new = self.displaced.iter().all(|save| save.id != Some(offer.id));
            if is_new && let Some(save) = self.displaced.last_mut().filter(|save| save.id.is_none())
            {
                save.id = Some(offer.id);
            }
        }

        // The player has returned to the match that it was about to displace.
        if let Some(save) = self.displaced.last()
            && (save.peer, save.group) == (peer, group)
        {
            self.current.extend(save.keys.iter().copied());
            self.displaced.pop_if(|save| save.id.is_none());
        }

        let mut has_evicted = false;
        let is_gone = |save: &Save| save.id.is_some_and(|id| offers.iter().all(|it| it.id != id));
        while let Some(position) = self.displaced.iter().position(is_gone) {
            has_evicted |= self.on_offer_ended(position, offers.len());
        }
        has_evicted
    }

    /// Checks that the current match, which has these keys, and the offers contain each match.
    pub(super) fn check(&self, keys: &Keys, offers: &[KeptMatch]) -> Result<(), String> {
        let lost = self.current.difference(keys).count();
        if lost > 0 {
            return Err(format!("lacks {lost} keys of the match that it has continued"));
        }

        for save in &self.displaced {
            let lacking = save.keys.difference(keys).count();
            let contains = |offer: &&Save| offer.id.is_some() && save.keys.is_subset(&offer.keys);
            if lacking > 0 && !self.displaced.iter().any(|offer| contains(&offer)) {
                return Err(format!(
                    "is offered no way back to {lacking} keys that its folder has had"
                ));
            }

            let offer = offers.iter().find(|offer| Some(offer.id) == save.id);
            if lacking > 0 && offer.is_some_and(|offer| offer.changes.own == Some(0)) {
                return Err(format!(
                    "reads that a kept match has no changes, but lacks {lacking} of its keys"
                ));
            }
        }
        Ok(())
    }

    /// Forgets the matches without an offer, once [`check`](Self::check) has found them in other ones.
    pub(super) fn on_checked(&mut self) {
        self.displaced.retain(|save| save.id.is_some());
    }

    /// Returns whether the match was evicted.
    fn on_offer_ended(&mut self, position: usize, offers: usize) -> bool {
        let is_crowded_out =
            offers >= KEPT_MATCHES && self.displaced.last().is_some_and(|it| it.is_pressed);
        let save = &mut self.displaced[position];
        save.id = None;

        if save.wish == Some(Wish::Continue) {
            self.current.extend(save.keys.iter().copied());
        } else if save.wish == Some(Wish::Discard) || is_crowded_out && self.may_evict(position) {
            let given_up = self.displaced.remove(position);
            self.displaced.retain(|save| save.id.is_some() || !save.keys.is_subset(&given_up.keys));
            return given_up.wish.is_none();
        }
        false
    }

    /// A player expects to lose its oldest match, or one of an earlier lobby.
    fn may_evict(&self, position: usize) -> bool {
        let latest = self.displaced.last().expect("it has this match");
        lobby_of(self.displaced[position].peer) != lobby_of(latest.peer)
            || self.displaced[..position].iter().all(|earlier| earlier.id.is_none())
    }

    fn set_wish(&mut self, id: MatchId, wish: Wish) {
        if let Some(save) = self.displaced.iter_mut().find(|save| save.id == Some(id)) {
            save.wish = Some(wish);
        }
    }
}

fn lobby_of(peer: Peer) -> u64 {
    peer.incarnation.get() >> 40
}

pub(super) fn keys_of(node: &hamok::Node) -> Keys {
    node.map(&KEYS).keys().flatten().collect()
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::embedding::Incarnation;

    use super::*;

    /// The folder has evicted a match of group 1. The player has then joined a group, and has left it after only one key
    /// was applied.
    fn check_after_joining(group: u64) -> Result<(), String> {
        let peer =
            |incarnation| Peer { id: NodeId::new(1), incarnation: Incarnation::new(incarnation) };
        let mut saves = Saves { current: Keys::from([1, 2]), ..Saves::default() };
        saves.on_displaced(peer(1), Some(GroupId::new(1)), true);

        saves.current.insert(1);
        saves.on_stored_as_member(peer(2), Some(GroupId::new(group)));
        saves.on_displaced(peer(2), Some(GroupId::new(group)), true);
        saves.displaced[1].id = Some(MatchId::CURRENT);
        saves.check(&Keys::new(), &[])
    }

    #[test]
    fn only_a_later_match_of_the_same_group_has_keys_that_its_node_has_not_applied() {
        assert_eq!(check_after_joining(1), Ok(()));
        assert!(check_after_joining(2).is_err_and(|text| text.contains("no way back to 2 keys")));
    }
}
