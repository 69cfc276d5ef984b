//! The players of an evening, and what the simulator has recorded about them.

use std::cell::RefCell;
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use hamok::codecs::Postcard;
use hamok::embedding::{Identity, Peer};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{GroupId, Index, Role, Status, Term};
use hamok::{Lock, Map, NodeId};
use hamok_server::{Handle, Invitation, LobbyStatus, MatchId, Ticket};

use super::saves::Saves;
use crate::deployments::homes::{Advertised, Resident, Router};
use crate::deployments::pid::Pid;
use crate::deployments::spec::FolderId;
use crate::deployments::world::{Subject, World};
use crate::setup::Rng;
use crate::setup::servers::ServerSetup;

/// Each player has an entry and a permit, both with the number of its process.
pub(super) const ONLINE: Map<u64, ()> = Map::new("online").owned();
pub(super) const CHAIRS: Lock<u64> = Lock::new("chairs").with_permits(32);
/// The reserved map of a lobby. Its status does not show all rules.
const STORED_RULES: Map<String, u64, Postcard> = Map::new("hamok.lobby");

pub(super) struct Evening<'a> {
    pub(super) world: &'a mut World,
    pub(super) setup: ServerSetup,
    pub(super) players: Vec<Player>,
    pub(super) game: Match,
    /// The players that have a node, as of the last look at them.
    pub(super) present: Vec<Present>,
    /// When all faults so far have ended.
    pub(super) calm_at: Duration,
    /// When the last action began.
    pub(super) acted_at: Duration,
    /// Whether a running player has had a fault since the lobby was last settled.
    pub(super) has_stalled: bool,
    /// The processes that have played, and have ended, and since when each is silent.
    pub(super) ended: SortedMap<Pid, Duration>,
}

/// One lobby, from its founding until all players have stopped.
#[derive(Default)]
pub(super) struct Match {
    pub(super) number: usize,
    /// The invitation that a playing member has published last.
    pub(super) invitation: Option<Invitation>,
    /// The rules that a group must have. `None` while a change has an unknown outcome.
    pub(super) rules: Option<Rules>,
    /// The calls whose player has ended before their result. They may still be on their way.
    pub(super) late_calls: Vec<Call>,
    /// Whether a player has tried to close the lobby, and to limit it.
    pub(super) may_be_closed: bool,
    pub(super) may_be_full: bool,
    /// Whether a player has called `end`, or a voter in `quit_now` has had no certain heir.
    pub(super) may_end: bool,
    /// The players that have tried to leave, or that another one has tried to remove.
    pub(super) dismissed: SortedSet<NodeId>,
    /// The players whose call to leave has succeeded.
    pub(super) departed: SortedSet<usize>,
    pub(super) origins: SortedMap<Option<GroupId>, Origin>,
}

/// The recovery that has founded a group.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    pub(super) parent: Option<GroupId>,
    /// How many writes had begun by then.
    pub(super) writes: usize,
    /// The most recent log of a survivor. The person who recovers accepts the loss of what the founder lacks of it.
    pub(super) newest_log: LogEnd,
    /// Whether `recover` has founded it, and its founder has certainly heard less than half of the seats.
    pub(super) is_minor: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    pub(super) group: Option<GroupId>,
    pub(super) is_closed: bool,
    pub(super) max_players: Option<usize>,
    pub(super) avoids_two_voters: bool,
}

pub(super) struct Player {
    pub(super) resident: Resident,
    pub(super) folder: Option<FolderId>,
    pub(super) contents: Contents,
    pub(super) saves: Saves,
    /// What its game has stored.
    pub(super) ticket: Option<Ticket>,
    pub(super) invitation: Option<Invitation>,
    /// The seat that it had when the lobby was last settled, while it can prove that.
    pub(super) seat: Option<Seat>,
    pub(super) run: Option<Run>,
    /// Until when its uplink is slow.
    pub(super) slow_until: Duration,
    /// Draws the details of its starts.
    pub(super) rng: Rng,
}

/// What a folder contains. The number is that of a match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Contents {
    Free,
    Perhaps(usize),
    Certainly(usize),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Seat {
    pub(super) group: Option<GroupId>,
    pub(super) id: NodeId,
}

/// The process of a player.
pub(super) struct Run {
    pub(super) pid: Pid,
    pub(super) start: Start,
    /// The node that has last asked for its entry and its permit.
    pub(super) entered_as: Option<Identity>,
    /// Whether it was playing when the lobby was last settled.
    pub(super) is_steady: bool,
    pub(super) call: Option<PendingCall>,
    pub(super) follows_recovery: bool,
    pub(super) kept_data: Option<KeptData>,
    /// The most recent log among the players of its group that it may have reached since it has lost its leader.
    pub(super) newest_log: LogEnd,
    /// The players that it may have reached since then, including itself.
    pub(super) heard: SortedSet<usize>,
    /// The processes in its group when the lobby was last settled.
    pub(super) companions: Vec<Pid>,
}

/// The last entry of a log. A more recent log has a greater one.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LogEnd {
    term: Term,
    index: Index,
}

/// What a player had before it began to join another group.
pub(super) struct KeptData {
    pub(super) former: Present,
    pub(super) is_pressed: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Start {
    /// `None` for a host.
    pub(super) invitation: Option<Invitation>,
    pub(super) max_players: Option<usize>,
    pub(super) avoids_two_voters: bool,
    pub(super) replaces_other_lobby: bool,
}

/// A call that concerns the lobby. A player makes one at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Leave,
    Quit,
    QuitNow,
    Shutdown,
    End,
    Recover,
    SwitchGroup,
    Continue(MatchId),
    Discard(MatchId),
    Remove(NodeId),
    SetClosed(bool),
    SetMaxPlayers(Option<usize>),
    /// Pushes a job with a result.
    Ask,
}

pub(super) struct PendingCall {
    pub(super) call: Call,
    pub(super) begun: Duration,
    /// Whether the player had its entry and its permit then.
    pub(super) had_entered: bool,
    /// Whether it reached a majority then, while another player had a pending call.
    pub(super) may_lose_majority: bool,
    /// Whether nothing could have prevented a `leave` then.
    pub(super) could_leave: bool,
    /// Whether it was one of at most two voters then.
    pub(super) was_needed: bool,
    /// Whether a player has crashed after that, even at the same time.
    pub(super) precedes_crash: bool,
    /// The rules before a call that changes them.
    pub(super) rules: Option<Rules>,
    pub(super) result: Rc<RefCell<Option<Result<(), String>>>>,
}

/// A player that has a node.
#[derive(Clone)]
pub(super) struct Present {
    /// Its position among the players.
    pub(super) n: usize,
    pub(super) pid: Pid,
    pub(super) status: Status,
    pub(super) rules: Rules,
    pub(super) lobby: LobbyStatus,
    pub(super) node: Handle,
    /// Since when it has its group, its term and its role.
    pub(super) since: Duration,
}

impl<'a> Evening<'a> {
    /// Draws the homes. The first player has a forwarded port.
    pub(super) fn new(world: &'a mut World, mut rng: Rng, setup: ServerSetup) -> Self {
        let plan = setup.deployment;
        world.note(format_args!("{plan:?}"));
        world.set_links(|link| *link = plan.link);
        world.run_workload();

        let forwarding = *rng.pick(&[0, 300_000, 600_000, 1_000_000]);
        let mut homes = Vec::new();
        let mut players = Vec::new();
        for n in 0..plan.size {
            let home = if n > 0 && rng.chance(350_000) {
                *rng.pick(&homes)
            } else {
                world.home(Router::draw(&mut rng))
            };
            homes.push(home);

            let is_forwarded = n == 0 || rng.chance(forwarding);
            let advertised = *rng.pick(if is_forwarded { FORWARDED } else { UNREACHABLE });
            let resident = world.resident(home, advertised);
            let Resident { name, addresses, .. } = &resident;
            world
                .note(format_args!("player {n} at {name} advertises {advertised:?} {addresses:?}"));

            let has_disk = rng.chance(800_000) && plan.has_disks;
            players.push(Player {
                resident,
                folder: has_disk.then(|| world.folder()),
                contents: Contents::Free,
                saves: Saves::default(),
                ticket: None,
                invitation: None,
                seat: None,
                run: None,
                slow_until: Duration::ZERO,
                rng: rng.fork(),
            });
        }

        Self {
            world,
            setup,
            players,
            game: Match::default(),
            present: Vec::new(),
            calm_at: Duration::ZERO,
            acted_at: Duration::ZERO,
            has_stalled: false,
            ended: SortedMap::new(),
        }
    }

    pub(super) fn run_of(&mut self, n: usize) -> &mut Run {
        self.players[n].run.as_mut().expect("the player runs")
    }

    pub(super) fn everyone(&self) -> Vec<usize> {
        Vec::from_iter(0..self.players.len())
    }

    pub(super) fn find(&self, n: usize) -> Option<&Present> {
        self.present.iter().find(|player| player.n == n)
    }

    /// Returns the running players in the group of this one, including itself.
    pub(super) fn group_of(&self, player: &Present) -> Vec<&Present> {
        self.present.iter().filter(|other| other.status.group == player.status.group).collect()
    }

    /// Returns whether a player has its entry and its permit, in its own view.
    pub(super) fn has_entered(&self, pid: Pid) -> bool {
        self.world.node(pid).read(|view| {
            view.map(&ONLINE).contains_key(pid.0 as u64) == Ok(true)
                && view.lock(&CHAIRS).own_requests().next().is_some()
        })
    }

    /// Logs what a player does or experiences.
    pub(super) fn note(&mut self, n: usize, text: impl Display) {
        let run = self.players[n].run.as_ref();
        let subject = run.map_or(Subject::Run, |run| Subject::Process(run.pid));
        self.world.note_fault(subject, format_args!("player {n} {text}"));
    }
}

impl Player {
    pub(super) fn call(&self) -> Option<Call> {
        Some(self.run.as_ref()?.call.as_ref()?.call)
    }

    pub(super) fn is_steady(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.is_steady)
    }

    /// Records that its log may be set aside from now on.
    pub(super) fn doubt_contents(&mut self) {
        self.saves.give_up_current();
        if let Contents::Certainly(number) = self.contents {
            self.contents = Contents::Perhaps(number);
        }
    }
}

impl Call {
    pub(super) fn changes_rules(self) -> bool {
        matches!(self, Self::SetClosed(_) | Self::SetMaxPlayers(_))
    }
}

impl Present {
    /// Reads a node, which is still possible after it has ended.
    pub(super) fn new(n: usize, pid: Pid, node: Handle, now: Duration) -> Self {
        let status = node.status();
        let lobby = node.lobby_status().expect("it is a player");
        let stored = node.read(|view| view.map(&STORED_RULES).contains_key("avoids_two_voters"));
        let rules = Rules {
            group: status.group,
            is_closed: lobby.is_closed,
            max_players: lobby.max_players,
            avoids_two_voters: stored == Ok(true),
        };
        Self { n, pid, status, rules, lobby, node, since: now }
    }

    pub(super) fn peer(&self) -> Peer {
        self.status.identity.peer
    }

    pub(super) fn log_end(&self) -> LogEnd {
        LogEnd { term: self.status.last.term, index: self.status.last.index }
    }

    pub(super) fn leads(&self) -> bool {
        self.status.role == Role::Leader
    }

    /// Returns whether another player is a voter in the configuration of this one.
    pub(super) fn has_voter(&self, other: &Self) -> bool {
        self.status.configuration.is_voter(other.peer())
    }

    pub(super) fn is_only_voter(&self) -> bool {
        self.status.configuration.voters().eq([self.peer()])
    }

    /// Returns whether it votes after the current change.
    pub(super) fn remains_voter(&self) -> bool {
        self.status.configuration.new_voters().any(|voter| voter == self.peer())
    }

    pub(super) fn seats(&self) -> SortedSet<NodeId> {
        let members = &self.status.configuration;
        members.peers().chain(members.absent()).map(|peer| peer.id).collect()
    }
}

const FORWARDED: &[Advertised] =
    &[Advertised::Forwarded, Advertised::PrivateAndForwarded, Advertised::ForwardedAndPrivate];
const UNREACHABLE: &[Advertised] = {
    use Advertised::{ClosedPort, Nothing, Private};
    &[Nothing, Nothing, Nothing, Private, Private, Private, ClosedPort]
};
