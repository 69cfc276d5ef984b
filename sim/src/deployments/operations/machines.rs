//! A player without handles joins a lobby, with `Machine::step`. Each request gets one result, an acknowledged write
//! outlasts the player, and its lock is never certain while another player has it.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::GatewaySettings;
use hamok::embedding::RequestId;
use hamok::{Call, Lock, Ticks};
use hamok_server::health::{Certificate, CertificateRole};
use hamok_server::machine::{Input, Machine, Output};
use hamok_server::{Invitation, LobbyPhase, Settings};

use super::bare::Bare;
use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::faults::Cut;
use crate::deployments::pid::Pid;
use crate::deployments::spec::{FolderId, Spec};
use crate::deployments::workload::KEYS;
use crate::deployments::world::World;

const TURN: Lock<()> = Lock::new("turn");

struct Player {
    pid: Pid,
    bare: Rc<RefCell<Bare>>,
    last_request: u64,
}

pub(super) fn play(stage: &mut Stage) -> Checked {
    stage.world.has_unobserved_nodes = true;
    // The host then stays the only voter.
    let spec = stage.server(&[]).with(|settings| {
        settings.host();
        settings.avoids_two_voters = true;
    });
    let host = stage.world.start_ready(spec);
    let invitation = stage.world.node(host).invitation().ok_or("a host has no invitation")?;
    let address = stage.world.address();
    let folder = stage.world.folder();

    let mut acknowledged = 0;
    for _ in 0..2 {
        let mut player = Player::join(stage, &invitation, &address, folder)?;
        for _ in 0..stage.rng.between(1, 4) {
            player.execute(stage, KEYS.set(acknowledged, ()))?;
            acknowledged += 1;
        }
        player.check_readings(stage, host)?;
        if stage.rng.chance(500_000) {
            player.lose_lock(stage, host)?;
        }

        stage.world.kill(player.pid);
        same("the keys of the host", stage.world.keys(host), acknowledged)?;
    }
    Ok(())
}

impl Player {
    fn join(
        stage: &mut Stage,
        invitation: &Invitation,
        address: &str,
        folder: FolderId,
    ) -> Checked<Self> {
        let mut settings = Settings::new(address);
        settings.join(invitation.clone());
        settings.has_disk = true;
        settings.clients = Some(GatewaySettings::default());
        let machine = Machine::new(settings, std::array::from_fn(|_| stage.rng.raw() as u8))?;
        let has_nothing = machine.locks_until().is_zero() && machine.members().is_empty();
        require(
            has_nothing && machine.node().is_none(),
            "a machine has a node before its first step",
        )?;

        let bare = Bare::new(machine, stage.rng.chance(500_000));
        let (pid, bare) =
            stage.world.launch_program(Spec::new(address, &[]).folder(folder), |_| bare);
        stage.world.wait_until("the machine is ready", |_| {
            bare.borrow().machine.status().is_some_and(|status| status.ready)
        });
        Ok(Self { pid, bare, last_request: 0 })
    }

    fn execute<R>(&mut self, stage: &mut Stage, call: Call<R>) -> Checked<R> {
        let (request, ticket) = call.with_timeout(Ticks::FOREVER).into_parts()?;
        self.last_request += 1;
        let id = RequestId::new(self.last_request);
        self.bare.borrow_mut().inputs.push(Input::Request(id, request));
        stage.world.wake(self.pid);
        stage.world.wait_until("the machine replies", |_| !self.bare.borrow().results.is_empty());
        stage.pass(0, 300);

        match &std::mem::take(&mut self.bare.borrow_mut().results)[..] {
            [Output::Reply(reply)] if reply.id() == id => Ok(ticket.redeem(reply.clone())?),
            results => Err(format!("request {id} has the results {results:?}").into()),
        }
    }

    /// What the machine shows agrees with what the host shows.
    fn check_readings(&self, stage: &mut Stage, host: Pid) -> Checked {
        let expired = Certificate::new(CertificateRole::Own, "a".into(), (0, 1), 2).for_clients();
        self.bare.borrow_mut().inputs.push(Input::Certificates(vec![expired]));
        stage.pass(1_000, 1_500);

        let machine = &self.bare.borrow().machine;
        let keys = machine.node().map(|node| node.map(&KEYS).len() as u64);
        same("the keys of a machine", keys, Some(stage.world.keys(host)))?;
        let id = machine.status().map(|status| status.identity.peer.id);
        same("the ticket of a machine", machine.ticket().map(|ticket| ticket.player()), id)?;
        same(
            "the phase",
            machine.lobby_status().map(|lobby| lobby.phase),
            Some(LobbyPhase::Playing),
        )?;
        same("the clients", machine.clients().map(|gateway| gateway.clients), Some(0))?;

        let of_host = stage.world.status(host).identity.peer.id;
        same(
            "the address of the host",
            machine.address_of(of_host),
            Some(&stage.address_of(host)),
        )?;
        let lobby = |invitation: Option<Invitation>| invitation.map(|it| it.name());
        same("the lobby", lobby(machine.invitation()), lobby(stage.world.node(host).invitation()))?;

        let findings = machine.findings(&machine.members());
        let names_port = findings.iter().any(|finding| finding.text.contains("clients"));
        require(names_port, format_args!("an expired certificate for clients gives {findings:?}"))
    }

    /// The player is cut off while it has a lock, which the host then gets.
    fn lose_lock(&mut self, stage: &mut Stage, host: Pid) -> Checked {
        let request = self.execute(stage, TURN.acquire(()))?;
        let has_lock = |world: &World| {
            let machine = &self.bare.borrow().machine;
            let fence = machine.node().and_then(|node| node.lock(&TURN).fence(request));
            fence.is_some() && world.now() < machine.locks_until()
        };
        stage.world.wait_until("the machine has the lock", has_lock);

        stage.world.cut(self.pid, Cut::Host, Duration::from_secs(12));
        let guard = stage.world.call(host, async |node| node.lock(&TURN, ()).await)?;
        require(!has_lock(&stage.world), "a machine and the host both have the lock")?;
        stage.world.call(host, async |_| guard.release().await)?;
        stage.world.run_for(Duration::from_secs(12));
        Ok(())
    }
}
