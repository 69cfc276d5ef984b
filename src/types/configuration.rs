//! The members of a group and their roles.
//!
//! Every change of the voters goes through a joint configuration (Raft §6). It needs a majority of
//! the old voters and a majority of the new voters. One map of members with a [`MemberRole`] each
//! represents both sets, so they cannot contradict each other. The configuration also contains the
//! versions that all members support, because they change in the same way.

use alloc::vec::Vec;
use core::fmt;

use litemap::LiteMap;
use serde::de::{Deserialize, Deserializer, Error as _};
use serde::{Serialize, Serializer};

use super::absent::{AbsentPeer, AbsentPeers};
use super::bytes::Bytes;
use super::ids::{NodeId, Peer};
use super::limits::{MAX_MEMBERS, MAX_METADATA_BYTES, OLDEST_VERSION};
use super::member::{Member, MemberRole, NextRole};
use super::member_change::{ChangeRefusal, MEMBER_BYTES, MemberChange};
use super::quorum::reached_by_majority;
use super::small_map::small_map;
use super::versions::Versions;

/// The members of a group and their roles.
///
/// While the voters change, the configuration is *joint*: elections and commits need a majority of
/// the old voters and a majority of the new voters (Raft §6).
#[derive(Clone, PartialEq, Eq, Serialize, Hash)]
pub struct Configuration {
    versions: Versions,
    #[serde(serialize_with = "as_list")]
    members: LiteMap<Peer, Member>,
    absent: AbsentPeers,
}

impl Configuration {
    pub(crate) fn from_voters(voters: impl IntoIterator<Item = Peer>) -> Self {
        let voter = || Member { role: MemberRole::Voter, metadata: Bytes::default() };
        Self {
            versions: Versions { format: OLDEST_VERSION, schema: 0 },
            members: small_map(voters.into_iter().map(|peer| (peer, voter()))),
            absent: AbsentPeers::default(),
        }
    }

    /// Returns the members, ordered by id.
    pub fn members(&self) -> impl Iterator<Item = (Peer, &Member)> + '_ {
        self.members.iter().map(|(peer, member)| (*peer, member))
    }

    /// Returns the ids and incarnations of all members, ordered by id.
    pub fn peers(&self) -> impl Iterator<Item = Peer> + '_ {
        self.members.keys().copied()
    }

    /// Returns all voters, ordered by id. In a joint configuration these are the old and the new
    /// voters.
    pub fn voters(&self) -> impl Iterator<Item = Peer> + '_ {
        self.with_role(|role| role.is_old_voter() || role.is_new_voter())
    }

    /// Returns the old voters of a joint configuration, or all voters if it is not joint.
    pub fn old_voters(&self) -> impl Iterator<Item = Peer> + '_ {
        self.with_role(MemberRole::is_old_voter)
    }

    /// Returns the new voters of a joint configuration, or all voters if it is not joint.
    pub fn new_voters(&self) -> impl Iterator<Item = Peer> + '_ {
        self.with_role(MemberRole::is_new_voter)
    }

    /// Returns the learners, ordered by id.
    pub fn learners(&self) -> impl Iterator<Item = Peer> + '_ {
        self.with_role(|role| matches!(role, MemberRole::Learner { .. }))
    }

    /// Whether `peer` is a voter. In a joint configuration it may be an old or a new one.
    #[must_use]
    pub fn is_voter(&self, peer: Peer) -> bool {
        let counts = |member: &Member| member.role.is_old_voter() || member.role.is_new_voter();
        self.members.get(&peer).is_some_and(counts)
    }

    /// Returns the member `peer`.
    #[must_use]
    pub fn member(&self, peer: Peer) -> Option<&Member> {
        self.members.get(&peer)
    }

    /// Whether `peer` is a member, and still is one after the current change.
    pub(crate) fn remains_member(&self, peer: Peer) -> bool {
        self.member(peer).is_some_and(|member| !member.role.is_leaving())
    }

    /// Whether `peer` is a member.
    #[must_use]
    #[inline]
    pub fn contains(&self, peer: Peer) -> bool {
        self.members.contains_key(&peer)
    }

    /// Returns the members with the id `id`. There are several while a new incarnation replaces
    /// another.
    pub fn incarnations(&self, id: NodeId) -> impl Iterator<Item = Peer> + '_ {
        self.peers().filter(move |peer| peer.id == id)
    }

    /// Returns the former members that the group removed because they did not respond, in the order
    /// of their removal. They join again when they return.
    ///
    /// See [`Config::remove_after`](crate::Config::remove_after). The group remembers the last 63.
    pub fn absent(&self) -> impl Iterator<Item = Peer> + '_ {
        self.absent.iter().map(|absent| absent.peer)
    }

    /// Whether a member or an absent one has this id.
    pub(crate) fn has_seat(&self, id: NodeId) -> bool {
        self.incarnations(id).next().is_some() || self.absent.contains_id(id)
    }

    /// Returns what the group remembers of a member that it removed because it did not respond.
    pub(crate) fn absent_peer(&self, peer: Peer) -> Option<AbsentPeer> {
        self.absent.get(peer)
    }

    /// Whether `holds` is true for a majority of the voters. In a joint configuration it must be
    /// true for a majority of the old voters and a majority of the new voters.
    pub fn is_quorum(&self, mut holds: impl FnMut(Peer) -> bool) -> bool {
        self.reached_by_quorum(|peer| u64::from(holds(peer))) == 1
    }

    /// Returns the largest value that a quorum has reached, or 0 without voters. `value` returns
    /// the value of each voter.
    ///
    /// The value is 0 or 1 for votes and liveness, the match index for commits, and the
    /// acknowledged round of heartbeats for reads.
    pub(crate) fn reached_by_quorum(&self, mut value: impl FnMut(Peer) -> u64) -> u64 {
        let old = reached_by_majority(self.old_voters().map(&mut value));
        if !self.is_joint() {
            return old;
        }
        old.min(reached_by_majority(self.new_voters().map(value)))
    }

    /// Whether the configuration is joint, that is, whether the voters are changing (Raft §6).
    #[must_use]
    pub fn is_joint(&self) -> bool {
        self.members.values().any(|member| member.role.is_changing())
    }

    /// Whether there are no members. This is so until the first entry of the log arrives.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns the format version in which the group writes its commands.
    #[must_use]
    pub fn version(&self) -> u8 {
        self.versions.format
    }

    /// Returns the schema version that all members support. See
    /// [`Config::schema_version`](crate::Config::schema_version).
    #[must_use]
    pub fn schema_version(&self) -> u32 {
        self.versions.schema
    }

    /// Returns the versions that all members support.
    pub(crate) fn versions(&self) -> Versions {
        self.versions
    }

    pub(crate) fn len(&self) -> u64 {
        self.members.len() as u64
    }

    /// Returns the bytes that count against limits.
    #[cold]
    pub(crate) fn size(&self) -> u64 {
        let members = self.members.values().map(|member| MEMBER_BYTES + member.metadata.len_u64());
        members.sum::<u64>() + MEMBER_BYTES * self.absent.iter().count() as u64
    }

    /// Applies `changes`. The result is joint if they affect voters, and equal to `self` if they
    /// have no effect.
    pub(crate) fn changed(&self, changes: &[MemberChange]) -> Result<Self, ChangeRefusal> {
        assert!(!self.is_joint(), "cannot change {self}: it is joint");
        if changes.len() > 2 * MAX_MEMBERS {
            return Err(ChangeRefusal::TooManyMembers);
        }
        let mut target = self.clone();
        for change in changes {
            target.change(change)?;
        }
        target.remove_replaced_learners();
        target.validate()?;
        Ok(target)
    }

    /// Makes `learners` voters and removes the members that they replace.
    pub(crate) fn promoted(&self, learners: &[Peer]) -> Result<Self, ChangeRefusal> {
        assert!(!self.is_joint(), "cannot promote learners in {self}: it is joint");
        let mut target = self.clone();
        for &peer in learners {
            let Some(member) = target.members.get_mut(&peer) else { continue };
            let MemberRole::Learner { replaces, .. } = member.role else { continue };
            member.role = MemberRole::Incoming;
            let replaced =
                |other: Peer| other != peer && (other.id == peer.id || Some(other.id) == replaces);
            target.reassign(replaced, NextRole::Removed);
            if let Some(id) = replaces {
                target.absent.forget(id);
            }
        }
        target.validate()?;
        Ok(target)
    }

    /// Returns the configuration that follows a joint one (Raft §6: C_new after C_old,new).
    pub(crate) fn leave_joint(&self) -> Self {
        let mut absent = self.absent.clone();
        let members = self.members().filter_map(|(peer, member)| {
            let role = match member.role {
                MemberRole::Voter | MemberRole::Incoming => MemberRole::Voter,
                MemberRole::Outgoing { next: NextRole::Removed } => return None,
                MemberRole::Outgoing { next: NextRole::Absent } => {
                    absent.insert(AbsentPeer { peer, voter: true, replaces: None });
                    return None;
                }
                MemberRole::Outgoing { next: NextRole::Learner { promote } } => {
                    MemberRole::Learner { promote, replaces: None }
                }
                MemberRole::Learner { .. } => member.role,
            };
            Some((peer, Member { role, metadata: member.metadata.clone() }))
        });
        let members = small_map(members);
        Self { members, absent, ..*self }
    }

    /// Makes an unresponsive voter a learner, to be promoted once it has caught up.
    pub(crate) fn demoted(&self, voter: Peer) -> Result<Self, ChangeRefusal> {
        let mut target = self.clone();
        target.reassign(|peer| peer == voter, NextRole::Learner { promote: true });
        target.remove_replaced_learners();
        target.validate()?;
        Ok(target)
    }

    /// Adds the demotion of an unresponsive voter to a change. The result may have no voters.
    pub(crate) fn demote_if_voter(&mut self, peer: Peer) {
        if let Some(Member { role: role @ MemberRole::Voter, .. }) = self.members.get_mut(&peer) {
            *role = MemberRole::Outgoing { next: NextRole::Learner { promote: true } };
            self.remove_replaced_learners();
        }
    }

    /// Lists as absent who had a seat in `former`, and has none here.
    pub(crate) fn keep_seats_of(&mut self, former: &Self) {
        for peer in former.absent().chain(former.peers()) {
            if !self.has_seat(peer.id) {
                self.absent.insert(AbsentPeer { peer, voter: true, replaces: None });
            }
        }
    }

    /// Removes an unresponsive member. The group remembers it, unless a later incarnation of it has
    /// joined.
    pub(crate) fn without_silent(&self, silent: Peer) -> Result<Self, ChangeRefusal> {
        assert!(!self.is_joint(), "cannot remove {silent} from {self}: it is joint");
        let mut target = self.clone();
        if let Some(MemberRole::Learner { promote, replaces }) = self.role(silent) {
            target.members.remove(&silent);
            target.absent.insert(AbsentPeer { peer: silent, voter: promote, replaces });
        } else {
            target.remove_silent_voter(silent);
        }
        target.validate()?;
        Ok(target)
    }

    /// Makes an unresponsive voter an outgoing one.
    pub(crate) fn remove_silent_voter(&mut self, silent: Peer) {
        // An absent peer with this id is a later incarnation: a new member replaces absent ones.
        let is_replaced =
            self.incarnations(silent.id).count() > 1 || self.absent.contains_id(silent.id);
        let next = if is_replaced { NextRole::Removed } else { NextRole::Absent };
        self.reassign(|peer| peer == silent, next);
    }

    /// Replaces all members by `voters`, but keeps the metadata of known ones.
    pub(crate) fn with_voters(&self, voters: impl IntoIterator<Item = Peer>) -> Self {
        let known = |peer| self.members.get(&peer).map(|member| member.metadata.clone());
        let voter = |peer| {
            let metadata = known(peer).unwrap_or_default();
            (peer, Member { role: MemberRole::Voter, metadata })
        };
        let members = small_map(voters.into_iter().map(voter));
        Self { members, absent: AbsentPeers::default(), ..*self }
    }

    pub(crate) fn with_metadata(&self, peer: Peer, metadata: &Bytes) -> Self {
        let mut changed = self.clone();
        if let Some(member) = changed.members.get_mut(&peer) {
            member.metadata = metadata.clone();
        }
        changed
    }

    pub(crate) fn with_versions(&self, versions: Versions) -> Self {
        Self { versions, ..self.clone() }
    }

    /// Whether a learner will become a voter once it has caught up.
    pub(crate) fn has_pending_promotion(&self) -> bool {
        let waits =
            |member: &Member| matches!(member.role, MemberRole::Learner { promote: true, .. });
        self.members.values().any(waits)
    }

    fn role(&self, peer: Peer) -> Option<MemberRole> {
        self.members.get(&peer).map(|member| member.role)
    }

    fn with_role(&self, is: impl Fn(MemberRole) -> bool) -> impl Iterator<Item = Peer> {
        self.members().filter(move |(_, member)| is(member.role)).map(|(peer, _)| peer)
    }

    fn change(&mut self, change: &MemberChange) -> Result<(), ChangeRefusal> {
        match change {
            MemberChange::Add { peer, metadata, voter, replaces } => {
                let bytes = metadata.len_u64();
                if bytes > MAX_METADATA_BYTES {
                    return Err(ChangeRefusal::MetadataTooLong { bytes });
                }
                self.add(*peer, metadata.clone(), *voter, *replaces);
            }
            MemberChange::Remove(id) => {
                self.reassign(|peer| peer.id == *id, NextRole::Removed);
                self.absent.forget(*id);
            }
            MemberChange::Promote(id) => {
                let mut found = false;
                for (_, member) in self.members.iter_mut().filter(|(peer, _)| peer.id == *id) {
                    found = true;
                    if let MemberRole::Learner { promote, .. } = &mut member.role {
                        *promote = true;
                    }
                }
                if !found {
                    return Err(ChangeRefusal::NoSuchMember { id: *id });
                }
            }
            MemberChange::Demote(id) => {
                if self.incarnations(*id).next().is_none() {
                    return Err(ChangeRefusal::NoSuchMember { id: *id });
                }
                let then = NextRole::Learner { promote: false };
                self.reassign(|peer| peer.id == *id, then);
            }
        }
        Ok(())
    }

    fn add(&mut self, peer: Peer, metadata: Bytes, voter: bool, replaces: Option<NodeId>) {
        if let Some(member) = self.members.get_mut(&peer) {
            member.metadata = metadata;
            if let MemberRole::Learner { promote, replaces: current } = &mut member.role {
                *promote |= voter;
                *current = replaces.or(*current);
            }
            return;
        }
        self.absent.forget(peer.id);
        // The new incarnation replaces earlier ones that are still learners.
        self.members.retain(|other, member| {
            other.id != peer.id || !matches!(member.role, MemberRole::Learner { .. })
        });
        if !voter {
            // The new incarnation will not become a voter, so nothing else would remove the earlier
            // ones.
            self.reassign(|other| other.id == peer.id, NextRole::Removed);
        }
        let role = MemberRole::Learner { promote: voter, replaces };
        self.members.insert(peer, Member { role, metadata });
    }

    /// Removes the voters that would become learners although a later incarnation of them is one.
    ///
    /// A new incarnation starts as a learner, so a voter with the same id is an earlier one.
    fn remove_replaced_learners(&mut self) {
        let learners: Vec<Peer> = self.learners().collect();
        for (peer, member) in self.members.iter_mut() {
            let is_replaced = learners.iter().any(|learner| learner.id == peer.id);
            if let MemberRole::Outgoing { next } = &mut member.role
                && is_replaced
            {
                *next = NextRole::Removed;
            }
        }
    }

    /// Gives the selected members the role `next`. Voters get it after the change, others
    /// immediately.
    fn reassign(&mut self, selects: impl Fn(Peer) -> bool, next: NextRole) {
        for peer in self.peers().filter(|peer| selects(*peer)).collect::<Vec<_>>() {
            match (&mut self.members[&peer].role, next) {
                (role @ (MemberRole::Voter | MemberRole::Outgoing { .. }), _) => {
                    *role = MemberRole::Outgoing { next };
                }
                (MemberRole::Learner { promote, .. }, NextRole::Learner { promote: again }) => {
                    *promote = again;
                }
                (MemberRole::Incoming, _)
                | (MemberRole::Learner { .. }, NextRole::Removed | NextRole::Absent) => {
                    self.members.remove(&peer);
                }
            }
        }
    }

    fn validate(&self) -> Result<(), ChangeRefusal> {
        if self.new_voters().next().is_none() {
            return Err(ChangeRefusal::NoVoterLeft);
        }
        if self.members.len() > MAX_MEMBERS {
            return Err(ChangeRefusal::TooManyMembers);
        }
        Ok(())
    }
}

impl Default for Configuration {
    /// Returns a configuration without members.
    fn default() -> Self {
        Self::from_voters([])
    }
}

fn as_list<S: Serializer>(members: &LiteMap<Peer, Member>, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(members.as_slice())
}

// The encoding is an ordered list. The checks reject duplicate members and groups without voters.
impl<'de> Deserialize<'de> for Configuration {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (versions, members, absent) =
            <(Versions, Vec<(Peer, Member)>, AbsentPeers)>::deserialize(deserializer)?;
        let invalid = || D::Error::custom("invalid configuration");
        // First, since a long or unordered list would take long to convert.
        if members.len() > MAX_MEMBERS || !members.is_sorted_by(|one, next| one.0 < next.0) {
            return Err(invalid());
        }
        let short_metadata =
            members.iter().all(|(_, member)| member.metadata.len_u64() <= MAX_METADATA_BYTES);
        let members = small_map(members);
        let configuration = Self { versions, members, absent };
        let is_valid = configuration.old_voters().next().is_some()
            && configuration.validate().is_ok()
            && configuration.absent.is_valid()
            && configuration.absent().all(|peer| !configuration.contains(peer));
        let is_valid = short_metadata && is_valid && versions.format >= OLDEST_VERSION;
        if is_valid { Ok(configuration) } else { Err(invalid()) }
    }
}

impl fmt::Debug for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Configuration")
            .field("versions", &self.versions)
            .field("members", &self.members.as_slice())
            .field("absent", &self.absent)
            .finish()
    }
}

/// Shows voters as `n1`, incoming voters as `+n1`, outgoing voters as `-n1` and learners as `~n1`.
impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (position, (peer, member)) in self.members().enumerate() {
            if position > 0 {
                f.write_str(" ")?;
            }
            f.write_str(match member.role {
                MemberRole::Voter => "",
                MemberRole::Incoming => "+",
                MemberRole::Outgoing { .. } => "-",
                MemberRole::Learner { .. } => "~",
            })?;
            if self.incarnations(peer.id).count() > 1 {
                write!(f, "{peer}")?;
            } else {
                write!(f, "{}", peer.id)?;
            }
        }
        f.write_str("}")?;
        if self.versions.format > OLDEST_VERSION {
            write!(f, " v{}", self.versions.format)?;
        }
        if self.versions.schema > 0 {
            write!(f, " schema {}", self.versions.schema)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;
    use alloc::string::ToString;

    use proptest::prelude::*;

    use super::super::ids::Incarnation;
    use super::*;

    fn peer(id: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) }
    }

    /// Another incarnation of `peer(id)`.
    fn new_incarnation(id: u64) -> Peer {
        Peer { id: NodeId::new(id), incarnation: Incarnation::new(id + 100) }
    }

    fn add(peer: Peer, voter: bool, replaces: Option<u64>) -> MemberChange {
        let replaces = replaces.map(NodeId::new);
        MemberChange::Add { peer, metadata: Bytes::default(), voter, replaces }
    }

    fn of(voters: u64) -> Configuration {
        Configuration::from_voters((1..=voters).map(peer))
    }

    fn remove(id: u64) -> MemberChange {
        MemberChange::Remove(NodeId::new(id))
    }

    /// Applies `changes` and then promotes the learners, as if they had caught up.
    fn completed(configuration: &Configuration, changes: &[MemberChange]) -> Configuration {
        let mut configuration = configuration.changed(changes).unwrap().leave_joint();
        while configuration.has_pending_promotion() {
            let ready = to_be_promoted(&configuration);
            configuration = configuration.promoted(&ready).unwrap().leave_joint();
        }
        configuration
    }

    #[test]
    fn only_changes_of_voters_need_a_joint_configuration() {
        let demote = MemberChange::Demote(NodeId::new(1));
        let promote = MemberChange::Promote(NodeId::new(1));
        for (changes, first, last) in [
            (&[][..], "{n1 n2 n3}", "{n1 n2 n3}"),
            (&[add(peer(4), true, None)], "{n1 n2 n3 ~n4}", "{n1 n2 n3 ~n4}"),
            (&[add(peer(4), false, None)], "{n1 n2 n3 ~n4}", "{n1 n2 n3 ~n4}"),
            (&[remove(1)], "{-n1 n2 n3}", "{n2 n3}"),
            (&[remove(1), remove(2)], "{-n1 -n2 n3}", "{n3}"),
            (&[remove(9)], "{n1 n2 n3}", "{n1 n2 n3}"),
            (core::slice::from_ref(&demote), "{-n1 n2 n3}", "{~n1 n2 n3}"),
            (&[promote], "{n1 n2 n3}", "{n1 n2 n3}"),
            (&[demote.clone(), remove(1)], "{-n1 n2 n3}", "{n2 n3}"),
            (&[add(new_incarnation(1), true, None)], "{n1#1 ~n1#65 n2 n3}", "{n1#1 ~n1#65 n2 n3}"),
            (&[add(new_incarnation(1), false, None)], "{-n1#1 ~n1#65 n2 n3}", "{~n1 n2 n3}"),
        ] {
            let changed = of(3).changed(changes).unwrap();
            assert_eq!(changed.to_string(), first, "{changes:?}");
            assert_eq!(changed.leave_joint().to_string(), last, "{changes:?}");
        }
    }

    #[test]
    fn impossible_changes_are_refused() {
        let unknown = ChangeRefusal::NoSuchMember { id: NodeId::new(9) };
        for (changes, reason) in [
            (&[remove(1)][..], ChangeRefusal::NoVoterLeft),
            (&[remove(1), add(peer(2), true, None)], ChangeRefusal::NoVoterLeft),
            (&[MemberChange::Demote(NodeId::new(1))], ChangeRefusal::NoVoterLeft),
            (&[MemberChange::Demote(NodeId::new(9))], unknown),
            (&[MemberChange::Promote(NodeId::new(9))], unknown),
        ] {
            assert_eq!(of(1).changed(changes), Err(reason), "{changes:?}");
        }
        let many: Vec<MemberChange> = (2..=64).map(|id| add(peer(id), false, None)).collect();
        assert_eq!(of(1).changed(&many), Err(ChangeRefusal::TooManyMembers));
        assert!(of(1).changed(&many[1..]).is_ok());
        let metadata = Bytes::from(alloc::vec![0; 1025]);
        let long = MemberChange::Add { peer: peer(2), metadata, voter: false, replaces: None };
        assert_eq!(of(1).changed(&[long]), Err(ChangeRefusal::MetadataTooLong { bytes: 1025 }));
    }

    #[test]
    fn a_replaced_member_is_removed_when_the_new_one_becomes_a_voter() {
        let with = of(3).changed(&[add(peer(4), true, Some(2))]).unwrap();
        assert_eq!(with.to_string(), "{n1 n2 n3 ~n4}");
        let joint = with.promoted(&[peer(4)]).unwrap();
        assert_eq!(joint.to_string(), "{n1 -n2 n3 +n4}");
        assert_eq!(joint.leave_joint().to_string(), "{n1 n3 n4}");
        let with = of(3).changed(&[add(new_incarnation(2), true, None)]).unwrap();
        let joint = with.promoted(&[new_incarnation(2)]).unwrap();
        assert_eq!(joint.to_string(), "{n1 -n2#2 +n2#66 n3}");
        assert_eq!(
            joint.leave_joint().voters().collect::<Vec<_>>(),
            [peer(1), new_incarnation(2), peer(3)]
        );
    }

    #[test]
    fn a_third_incarnation_replaces_the_second_if_that_is_a_learner() {
        let once = of(3).changed(&[add(new_incarnation(2), true, None)]).unwrap();
        let third = Peer { id: NodeId::new(2), incarnation: Incarnation::new(7) };
        let twice = once.changed(&[add(third, true, None)]).unwrap();
        assert_eq!(twice.incarnations(NodeId::new(2)).collect::<Vec<_>>(), [peer(2), third]);
    }

    #[test]
    fn a_demotion_removes_the_incarnation_that_is_being_replaced() {
        let replacing = of(3).changed(&[add(new_incarnation(2), true, None)]).unwrap();
        let demote = MemberChange::Demote(NodeId::new(2));
        let joint = replacing.changed(core::slice::from_ref(&demote)).unwrap();
        assert_eq!(joint.to_string(), "{n1 -n2#2 ~n2#66 n3}");
        assert_eq!(joint.leave_joint().to_string(), "{n1 ~n2 n3}");
        let joint = of(3).changed(&[demote, add(new_incarnation(2), true, None)]).unwrap();
        assert_eq!(joint.leave_joint().to_string(), "{n1 ~n2 n3}");
        assert_eq!(replacing.demoted(peer(2)).unwrap().leave_joint().to_string(), "{n1 ~n2 n3}");
    }

    #[test]
    fn a_silent_member_is_remembered_until_it_is_added_removed_or_replaced() {
        let absent = |configuration: &Configuration| configuration.absent().collect::<Vec<_>>();
        let joint = of(4).without_silent(peer(4)).unwrap();
        assert_eq!((joint.to_string().as_str(), absent(&joint)), ("{n1 n2 n3 -n4}", Vec::new()));
        assert!(!joint.remains_member(peer(4)));
        let without = joint.leave_joint();
        assert_eq!(
            (without.to_string().as_str(), absent(&without)),
            ("{n1 n2 n3}", [peer(4)].into())
        );
        for change in [add(peer(4), true, None), add(new_incarnation(4), true, None), remove(4)] {
            let changed = without.changed(core::slice::from_ref(&change)).unwrap();
            assert!(absent(&changed).is_empty(), "{change}");
        }
        // A learner that was to replace n2 does so after its return.
        let learner = of(3).changed(&[add(peer(4), true, Some(2))]).unwrap();
        let without = learner.without_silent(peer(4)).unwrap();
        let remembered = AbsentPeer { peer: peer(4), voter: true, replaces: Some(NodeId::new(2)) };
        assert_eq!(without.absent_peer(peer(4)), Some(remembered));
    }

    #[test]
    fn a_silent_incarnation_is_not_remembered_if_a_later_one_has_joined() {
        let replacing = of(4).changed(&[add(new_incarnation(2), true, None)]).unwrap();
        let without = replacing.without_silent(peer(2)).unwrap().leave_joint();
        assert_eq!((without.to_string().as_str(), without.absent().count()), ("{n1 ~n2 n3 n4}", 0));
        // The later incarnation is silent first.
        let both = replacing.without_silent(new_incarnation(2)).unwrap();
        let both = both.without_silent(peer(2)).unwrap().leave_joint();
        assert_eq!(both.to_string(), "{n1 n3 n4}");
        assert!(both.absent().eq([new_incarnation(2)]));
    }

    #[test]
    fn the_last_63_absent_members_are_remembered() {
        let mut configuration = of(1);
        for id in 2..100 {
            let with = configuration.changed(&[add(peer(id), false, None)]).unwrap();
            configuration = with.without_silent(peer(id)).unwrap();
        }
        assert!(configuration.absent().eq((37..100).map(peer)));
        let bytes = postcard::to_vec(&configuration).unwrap();
        assert_eq!(postcard::from_bytes::<Configuration>(&bytes), Ok(configuration));
    }

    /// Each member would otherwise be inserted before all others, which takes minutes.
    #[test]
    fn a_long_list_of_members_is_rejected_at_once() {
        let member = Member { role: MemberRole::Voter, metadata: Bytes::default() };
        let members: Vec<(Peer, Member)> =
            (0..400_000).rev().map(|id| (peer(id), member.clone())).collect();
        let bytes = postcard::to_vec(&(OLDEST_VERSION, 0_u32, members, AbsentPeers::default()));
        let decoded = postcard::from_bytes::<Configuration>(&bytes.unwrap());
        assert!(decoded.is_err(), "{decoded:?}");
    }

    /// A change by a leader.
    #[derive(Clone, Debug)]
    enum Step {
        Requested(Vec<MemberChange>),
        /// Demotes or removes the member at this position, as if it did not respond.
        Silent {
            position: usize,
            is_removed: bool,
        },
        Promoted,
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            4 => prop::collection::vec(change(), 1..4).prop_map(Step::Requested),
            2 => (any::<usize>(), any::<bool>())
                .prop_map(|(position, is_removed)| Step::Silent { position, is_removed }),
            1 => Just(Step::Promoted),
        ]
    }

    fn apply(configuration: &Configuration, step: &Step) -> Result<Configuration, ChangeRefusal> {
        match step {
            Step::Requested(changes) => configuration.changed(changes),
            Step::Silent { position, is_removed } => {
                let count = configuration.members().count();
                let peer = configuration.peers().nth(position % count).expect("a member");
                if *is_removed {
                    configuration.without_silent(peer)
                } else if configuration.is_voter(peer) {
                    configuration.demoted(peer)
                } else {
                    Ok(configuration.clone())
                }
            }
            Step::Promoted => configuration.promoted(&to_be_promoted(configuration)),
        }
    }

    fn change() -> impl Strategy<Value = MemberChange> {
        let id = || 1..7_u64;
        prop_oneof![
            3 => (id(), any::<bool>()).prop_map(|(id, voter)| add(peer(id), voter, None)),
            1 => (id(), any::<bool>())
                .prop_map(|(id, voter)| add(new_incarnation(id), voter, None)),
            1 => (id(), id()).prop_map(|(id, gone)| add(peer(id), true, Some(gone))),
            2 => id().prop_map(remove),
            1 => id().prop_map(|id| MemberChange::Promote(NodeId::new(id))),
            1 => id().prop_map(|id| MemberChange::Demote(NodeId::new(id))),
        ]
    }

    fn to_be_promoted(configuration: &Configuration) -> Vec<Peer> {
        let waits =
            |member: &Member| matches!(member.role, MemberRole::Learner { promote: true, .. });
        let waiting = configuration.members().filter(|(_, member)| waits(member));
        waiting.map(|(peer, _)| peer).collect()
    }

    /// Checks a change from `before` to `joint`:
    ///
    /// - The old voters are the voters of `before`.
    /// - The configuration after `joint` is not joint and has the new voters.
    /// - No node is a voter in two incarnations.
    fn check_change(before: &Configuration, joint: &Configuration) -> Result<(), TestCaseError> {
        prop_assert!(joint.old_voters().eq(before.voters()), "{} after {}", joint, before);
        let after = joint.leave_joint();
        prop_assert!(!after.is_joint());
        prop_assert!(after.voters().eq(joint.new_voters()));
        prop_assert!(after.voters().next().is_some());
        if !joint.is_joint() {
            prop_assert_eq!(&after, joint);
        }
        let ids: BTreeSet<NodeId> = after.voters().map(|voter| voter.id).collect();
        prop_assert_eq!(ids.len(), after.voters().count(), "two incarnations in {}", after);
        let bytes = postcard::to_vec(joint).unwrap();
        prop_assert_eq!(postcard::from_bytes::<Configuration>(&bytes), Ok(joint.clone()));
        Ok(())
    }

    /// Whether every majority of one set overlaps with every majority of the other.
    fn majorities_overlap(a: &BTreeSet<Peer>, b: &BTreeSet<Peer>) -> bool {
        let common = a.intersection(b).count();
        let all = a.union(b).count();
        // Two minimal majorities must overlap if they have more than `all` members together.
        let needed = (a.len() / 2 + 1) + (b.len() / 2 + 1);
        common > 0 && needed > all
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(4000))]

        /// See [`check_change`].
        #[test]
        fn every_change_results_in_a_valid_configuration(
            rounds in prop::collection::vec(prop::collection::vec(change(), 1..4), 1..6),
        ) {
            let mut configuration = of(3);
            for changes in &rounds {
                let Ok(joint) = configuration.changed(changes) else { continue };
                check_change(&configuration, &joint)?;
                configuration = joint.leave_joint();
                let learners = to_be_promoted(&configuration);
                let Ok(joint) = configuration.promoted(&learners) else { continue };
                check_change(&configuration, &joint)?;
                configuration = joint.leave_joint();
                prop_assert!(!configuration.has_pending_promotion());
            }
        }

        /// A node has two incarnations only until the later one has caught up.
        #[test]
        fn an_earlier_incarnation_does_not_remain(steps in prop::collection::vec(step(), 1..12)) {
            let mut configuration = of(3);
            for step in &steps {
                let Ok(joint) = apply(&configuration, step) else { continue };
                check_change(&configuration, &joint)?;
                configuration = joint.leave_joint();
                let ids: BTreeSet<NodeId> = configuration.peers().map(|peer| peer.id).collect();
                let has_one_each = ids.len() as u64 == configuration.len();
                prop_assert!(has_one_each || configuration.has_pending_promotion(), "{}", configuration);
                let is_member = |peer| configuration.contains(peer);
                prop_assert!(!configuration.absent().any(is_member), "{:?}", configuration);
            }
        }

        /// If members change one at a time, the majorities of consecutive configurations overlap.
        #[test]
        fn single_changes_have_the_same_result_as_a_combined_one(
            added in prop::collection::btree_set(4..8_u64, 0..4),
            gone in prop::collection::btree_set(1..4_u64, 0..3),
        ) {
            let steps: Vec<MemberChange> = added
                .iter()
                .map(|&id| add(peer(id), true, None))
                .chain(gone.iter().map(|&id| remove(id)))
                .collect();
            let mut by_steps = of(3);
            for step in &steps {
                let before: BTreeSet<Peer> = by_steps.voters().collect();
                by_steps = completed(&by_steps, core::slice::from_ref(step));
                prop_assert!(majorities_overlap(&before, &by_steps.voters().collect()));
            }
            prop_assert_eq!(by_steps, completed(&of(3), &steps));
        }
    }
}
