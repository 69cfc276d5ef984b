//! The consensus state of one node, and the invariants between its parts.

use alloc::boxed::Box;

use litemap::LiteMap;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64;

use super::backlogs::Backlogs;
use super::outbox::Outbox;
use super::ownership::Confirmation;
use super::parts::{Clock, Outgoing, OwnCommits, Snapshots};
use super::peers::Peers;
use super::policy::Policy;
use super::roles::{Candidate, Follower, Leader, PreCandidate};
use super::symptoms::{DiskProgress, Probes, Repetition, SecondGroup};
use crate::config::Config;
use crate::interface::{Counters, Role as RoleName};
use crate::log::{HardState, Log};
use crate::raft::membership::discovery::Discovery;
use crate::raft::membership::history::ConfigurationHistory;
use crate::raft::membership::replaceable::Seats;
use crate::types::{EntryId, Identity, Index, Life, NodeId, Peer, Ticks};

/// The consensus state of one node.
#[derive(Debug)]
pub(crate) struct Raft {
    pub(super) role: Role,
    pub(super) core: Core,
}

/// The state that outlasts a role. Its methods can neither read nor change the role.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) me: Identity,
    pub(super) config: Config,
    pub(super) policy: &'static dyn Policy,
    pub(super) hard: HardState,
    pub(super) log: Log,
    pub(super) snapshots: Snapshots,
    pub(super) configurations: ConfigurationHistory,
    /// All entries up to here are committed. Never decreases.
    pub(super) commit_index: Index,
    /// All entries up to here are applied to the replicated state.
    pub(super) last_applied: Index,
    /// Whether the replicated state stopped at a command that needs a newer version of the library.
    pub(super) halted: bool,
    /// Whether its steps are so late that another voter should lead.
    pub(super) yields: bool,
    /// The log is equal to that of this term's leader up to here, durable or not.
    pub(super) matched: Index,
    pub(super) own_commits: OwnCommits,
    /// The last leader that this node has had in this life.
    pub(super) last_leader: Option<NodeId>,
    /// The search for peers to found a group with, or for a group to join.
    pub(super) discovery: Option<Discovery>,
    /// A candidate whose log is behind has requested this node's vote since there was a leader.
    pub(super) has_refused_candidate: bool,
    /// Whether the group may still lack its [first command](super::first_command).
    pub(super) may_lack_first_command: bool,
    /// The highest number of a `Hello`, to an applicant or in a search. The next applicant gets a higher one, since
    /// a reply shows neither its term nor why it was asked for.
    pub(super) last_hello: u64,
    pub(super) peers: Peers,
    pub(super) backlogs: Backlogs,
    pub(super) seats: Seats,
    pub(super) outbox: Outbox,
    pub(super) disk_stall: Option<DiskStall>,
    pub(super) disk_progress: DiskProgress,
    pub(super) probes: Probes,
    pub(super) repetitions: LiteMap<NodeId, Repetition>,
    pub(super) second_group: Option<SecondGroup>,
    /// The node neither sends nor accepts messages until this write is durable: the first write of
    /// a life, or the write that founds a group. `u64::MAX` once the node is out of service.
    pub(super) muted_until_write: u64,
    /// The first commit index that a leader is known to have reached in its own term. A node that
    /// has applied it has caught up.
    pub(super) catch_up_index: Option<Index>,
    pub(super) rng: ChaCha8Rng,
    pub(super) clock: Clock,
    pub(super) outgoing: Outgoing,
    pub(super) confirmation: Confirmation,
    pub(super) counters: Counters,
}

/// A node's role in its term, with the state that only this role has.
#[derive(Debug)]
pub(super) enum Role {
    Follower(Follower),
    PreCandidate(PreCandidate),
    Candidate(Candidate),
    Leader(Box<Leader>),
}

/// A period in which the disk has confirmed no write, although one is pending.
#[derive(Clone, Copy, Debug)]
pub(super) struct DiskStall {
    /// The number of the last durable write.
    pub(super) confirmed: u64,
    pub(super) since: u64,
    /// The commit index in the last heartbeat.
    pub(super) leader_commit: Index,
}

impl Raft {
    pub(super) fn with_state(
        config: Config,
        policy: &'static dyn Policy,
        peer: Peer,
        hard: HardState,
        log: Log,
    ) -> Self {
        let life = Life::new(hard.life).with_mark(draw_mark(&config, &hard, log.last()));
        let me = Identity { peer, life };
        // The sequence differs between nodes and between lives of a node.
        let mut rng =
            seeded([config.seed, peer.id.get(), peer.incarnation.get(), hard.life.into()]);
        let min_timeout = config.election_timeout;
        let follower = Follower::new(None, 0, min_timeout, draw_timeout(&mut rng, min_timeout));
        let is_new = log.last().index.get() <= 1;
        let core = Core {
            may_lack_first_command: is_new && policy.has_first_command(&config),
            last_hello: 0,
            me,
            config,
            policy,
            hard,
            log,
            snapshots: Snapshots::default(),
            configurations: ConfigurationHistory::new(peer),
            commit_index: Index::ZERO,
            last_applied: Index::ZERO,
            halted: false,
            yields: false,
            matched: Index::ZERO,
            own_commits: OwnCommits::default(),
            last_leader: None,
            discovery: None,
            has_refused_candidate: false,
            peers: Peers::default(),
            backlogs: Backlogs::default(),
            seats: Seats::default(),
            outbox: Outbox::new(me.life),
            disk_stall: None,
            disk_progress: DiskProgress::default(),
            probes: Probes::new(),
            repetitions: LiteMap::new(),
            second_group: None,
            muted_until_write: 1,
            catch_up_index: None,
            rng,
            clock: Clock { now: 0, elapsed: 0, counted_from: 1, in_contact: 0, last_contact: 0 },
            confirmation: Confirmation::default(),
            outgoing: Outgoing::default(),
            counters: Counters::default(),
        };
        Self { role: Role::Follower(follower), core }
    }
}

impl Core {
    /// Asserts the invariants that one node can check alone. The simulator's checkers cover those
    /// that involve several nodes.
    #[inline]
    pub(super) fn check_invariants(&self) {
        let (commit, last, snapshot) = (self.commit_index, self.log.last(), self.snapshot_last());
        assert!(commit <= last.index, "the commit index is after the last entry");
        assert!(self.durable() <= last.index, "the durable index is after the last entry");
        assert!(last.term <= self.hard.term, "the last entry is of a later term");
        assert!(self.log.start().index <= snapshot.index, "the log starts after the snapshot");
        assert!(snapshot.index <= commit, "the snapshot is not committed");
        assert!(self.hard.group.is_some() || last.index.get() == 0, "a log without a group");
    }
}

impl Role {
    pub(super) fn as_leader(&self) -> Option<&Leader> {
        if let Self::Leader(leader) = self { Some(leader) } else { None }
    }

    pub(super) fn name(&self) -> RoleName {
        match self {
            Self::Follower(_) => RoleName::Follower,
            Self::PreCandidate(_) => RoleName::PreCandidate,
            Self::Candidate(_) => RoleName::Candidate,
            Self::Leader(_) => RoleName::Leader,
        }
    }
}

/// Raft §5.2: a random timeout between `minimum` and twice that, so that split votes are rare and
/// quickly resolved.
pub(super) fn draw_timeout(rng: &mut ChaCha8Rng, minimum: Ticks) -> u64 {
    minimum.get() + rng.next_u64() % minimum.get()
}

/// Returns the number that distinguishes two starts from copies of one file.
///
/// Each input has its own part of ChaCha's key. So no relation between the seed and the incarnation
/// cancels them out, and the mark reveals no bit of the seed, which also keys the hash tables. If a
/// program passes the same numbers at each start, then the stored state still differs unless the
/// copies are equal. The last part is the number of the life in the node's own generator, never 0.
fn draw_mark(config: &Config, hard: &HardState, last: EntryId) -> u32 {
    let vote = hard.vote.map_or(0, |peer| peer.id.get());
    let stored = [hard.term.get(), vote, last.index.get(), last.term.get()].map(u64::to_le_bytes);
    seeded([config.seed, config.incarnation.get(), xxh3_64(stored.as_flattened()), 0]).next_u32()
}

fn seeded(parts: [u64; 4]) -> ChaCha8Rng {
    let mut key = [0; 32];
    key.copy_from_slice(parts.map(u64::to_le_bytes).as_flattened());
    ChaCha8Rng::from_seed(key)
}
