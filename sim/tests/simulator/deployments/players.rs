//! The players with which tests of lobbies begin.

use hamok::operating::ProblemKind;
use hamok_server::{Invitation, Settings};
use hamok_sim::internal::deployments::{FolderId, Pid, Spec, World};

use super::{MS, SECOND};

/// A lobby whose players have disks, and step at different frame rates.
pub(super) struct Lobby {
    pub(super) world: World,
    pub(super) addresses: Vec<String>,
    pub(super) folders: Vec<FolderId>,
    pub(super) players: Vec<Pid>,
    /// The first one, which contains only the address of the host.
    pub(super) invitation: Invitation,
}

impl Lobby {
    /// Each player joins with the invitation of the one before. All then have key 0.
    pub(super) fn new(seed: u64, size: usize) -> Self {
        let mut world = World::new(seed);
        world.set_links(|link| link.round_trip = 100 * MS);
        let addresses: Vec<_> = (0..size).map(|_| world.address()).collect();
        let folders: Vec<_> = (0..size).map(|_| world.folder()).collect();
        let host = world.start_ready(host(&addresses[0]).folder(folders[0]));
        let invitation = world.node(host).invitation().expect("it is a lobby");
        let mut lobby = Self { world, addresses, folders, players: vec![host], invitation };
        for n in 1..size {
            let spec = guest(&lobby.addresses[n], &lobby.invitation_of(n - 1));
            let spec = spec.folder(lobby.folders[n]).steps_per_second([30, 60, 144][n % 3]);
            lobby.players.push(lobby.world.start_ready(spec));
        }
        lobby.world.write(host, 0);
        lobby.world.run_for(SECOND);
        lobby
    }

    pub(super) fn invitation_of(&self, n: usize) -> Invitation {
        self.world.node(self.players[n]).invitation().expect("it is a lobby")
    }

    pub(super) fn kill(&mut self, players: &[usize]) {
        players.iter().for_each(|n| self.world.kill(self.players[*n]));
    }

    pub(super) fn restart(&mut self, n: usize) {
        let spec = guest(&self.addresses[n], &self.invitation).folder(self.folders[n]);
        self.players[n] = self.world.start(spec);
    }

    pub(super) fn begin_recovery(&mut self, n: usize) {
        self.world.spawn(self.players[n], async |node| drop(node.recover().await.expect("it can")));
    }

    /// Lets these players recover at once, and checks that they form one group with this number of keys.
    pub(super) fn recover(&mut self, players: &[usize], keys: u64) {
        players
            .iter()
            .for_each(|n| drop(self.world.report(self.players[*n], ProblemKind::MajorityLost)));
        players.iter().for_each(|n| self.begin_recovery(*n));
        self.expect_group(players, keys);
    }

    pub(super) fn expect_group(&mut self, players: &[usize], keys: u64) {
        let pids: Vec<Pid> = players.iter().map(|n| self.players[*n]).collect();
        self.world.wait_until("the players form one group", |world| {
            pids.iter().all(|pid| {
                let status = world.status(*pid);
                (status.ready, status.problem, world.voters(*pid)) == (true, None, pids.len())
                    && status.group == world.status(pids[0]).group
                    && status.leader.is_some()
            })
        });
        for pid in pids {
            self.world.ready(pid);
            assert_eq!(self.world.keys(pid), keys);
        }
    }
}

pub(super) fn host(address: &str) -> Spec {
    Spec::new(address, &[]).with(Settings::host)
}

pub(super) fn guest(address: &str, invitation: &Invitation) -> Spec {
    Spec::new(address, &[]).with(|it| it.join(invitation.clone()))
}
