//! A bare machine that joins the lobby of a server.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::Lock;
use hamok::clients::{GatewayInput, GatewayOutput, GatewaySettings, Goodbye};
use hamok::embedding::{Request, RequestId};
use hamok::operating::ProblemKind;
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use hamok_server::machine::{Input, Machine, Output, Rejection};
use hamok_server::{Command, RecoverError, Settings};

use super::stage::ServerStage;
use crate::deployments::operations::bare::Bare;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::FolderId;
use crate::deployments::workload::KEYS;
use crate::setup::request_of;

tests! {
    seeds: 2;
    ServerStage::bare_machine,
    ServerStage::stopping_machine,
}

const TURN: Lock<()> = Lock::new("turn");

struct Player {
    pid: Pid,
    bare: Rc<RefCell<Bare>>,
}

impl ServerStage {
    fn bare_machine(&mut self) {
        let spec = self.single().with(Settings::host);
        let host = self.start(spec);
        let invitation = self.world.node(host).invitation().expect("it hosts a lobby");
        let folder = self.world.folder();
        let spec = self.single().folder(folder);
        let mut settings = Settings::new(&spec.listen);
        settings.join(invitation);
        settings.has_disk = true;
        settings.clients = Some(GatewaySettings::default());
        let random = std::array::from_fn(|_| self.rng.raw() as u8);
        let mut machine = Machine::new(settings, random).expect("its settings are valid");
        self.check_without_node(&machine);
        let results = machine.step(self.world.now(), Input::Recover);
        let is_refused =
            matches!(results.last(), Some(Output::RecoveryRefused(RecoverError::NoData)));
        self.require(
            is_refused,
            format_args!("a recovery before the start has caused {results:?}"),
        );

        let bare = Bare { results, ..Bare::new(machine, self.coin()) };
        let (pid, bare) = self.world.launch_program(spec, |_| bare);
        let player = Player { pid, bare };
        self.request(&player, 1, request_of(hamok::sync()), Some(Rejection::NotRunning));
        self.settle();
        self.request(&player, 1 << 63, request_of(hamok::sync()), Some(Rejection::ReservedId));
        self.request(&player, (1 << 63) - 1, request_of(KEYS.set(1, ())), None);
        self.request(&player, 2, request_of(TURN.acquire(())), None);
        player.bare.borrow_mut().inputs.extend([
            Input::DiskSpace(DiskSpace::new(0, 1_000, 0)),
            Input::Certificates(vec![Certificate::new(
                CertificateRole::Own,
                "a".into(),
                (0, 900),
                888,
            )]),
        ]);
        self.settle();
        self.run(1_000);
        self.within("the steps of an idle lobby", self.journal().steps as u64, ..200);
        self.check_readings(&player, host);

        self.stop_after_leaving(&player, folder);
        self.check_without_node(&player.bare.borrow().machine);
    }

    /// A machine that stops rejects the requests of that step, and closes the connections of clients.
    fn stopping_machine(&mut self) {
        let mut settings = Settings::new("ada");
        settings.is_in_memory = true;
        settings.clients = Some(GatewaySettings::default());
        let mut machine =
            Machine::new(settings, [self.rng.raw() as u8; 32]).expect("its settings are valid");
        let now = self.world.now();
        machine.step(now, Input::Wakeup);
        machine.step(now, Input::Client(GatewayInput::Opened(1)));

        let inputs = [
            Input::Recover,
            Input::Request(RequestId::new(1), request_of(hamok::sync())),
            Input::Command(Command::Stop),
            Input::Client(GatewayInput::Opened(2)),
        ];
        let mut outputs = Vec::new();
        let next_step = machine.step_all(now / 2, inputs, &mut outputs);
        let is_expected = matches!(
            outputs[..],
            [
                Output::RecoveryRefused(RecoverError::NoLobby),
                Output::Rejected(_, Rejection::NotRunning),
                Output::Client(GatewayOutput::Send(1, _)),
                Output::Client(GatewayOutput::Close(1, _)),
                Output::Stopping,
                Output::Client(GatewayOutput::Close(2, Goodbye::Unavailable)),
                Output::Stopped(Ok(())),
            ]
        );
        self.require(is_expected, format_args!("a stop has caused {outputs:?}"));
        self.same("the next step after a stop", next_step, now + Duration::from_secs(3_600));
        self.contains(&format!("{machine:?}"), "ada");
        self.contains(&Rejection::NotRunning.to_string(), "does not run");
    }

    /// Only a machine that has left sets its log aside.
    fn stop_after_leaving(&mut self, player: &Player, folder: FolderId) {
        let leaves = self.coin();
        if leaves {
            self.request(player, 3, request_of(hamok::operating::leave()), None);
        }

        player.bare.borrow_mut().inputs.push(Input::StopAfterLeaving);
        self.world.wake(player.pid);
        self.begin();
        let error = self.ending(player.pid);
        self.within("the stop after leaving", self.elapsed(), ..300);
        if leaves {
            self.same("the error after leaving", error.as_str(), "");
            self.has_files(folder, &["log.left", "id"]);
        } else {
            self.contains(&error, "has not left");
            self.has_files(folder, &["log", "id"]);
        }
    }

    fn check_without_node(&mut self, machine: &Machine) {
        self.same("the locks without a node", machine.locks_until(), Duration::ZERO);
        self.same("the clients without a node", machine.clients(), None);
    }

    /// What the machine shows agrees with what the host shows.
    fn check_readings(&mut self, player: &Player, host: Pid) {
        let machine = &player.bare.borrow().machine;
        let digest = machine.status().map(|status| status.digest);
        self.same("the state of a machine", digest, Some(self.world.status(host).digest));
        self.same(
            "the keys of a machine",
            machine.node().map(|node| node.map(&KEYS).keys().count()),
            Some(2),
        );
        self.same(
            "the host's address",
            machine.address_of(self.id(host)),
            Some(&self.address(host)),
        );
        self.same(
            "the clients of a machine",
            machine.clients().map(|gateway| gateway.clients),
            Some(0),
        );

        let locks = machine.locks_until().saturating_sub(self.world.now());
        self.within("the time for which a lock is certain", locks.as_millis() as u64, 1_000..6_000);
        let invitation =
            machine.invitation().map(|invitation| invitation.to_string()).unwrap_or_default();
        self.contains(&invitation, &self.address(host));
        self.contains(&invitation, &self.address(player.pid));

        let members = machine.members();
        self.same("the ready members", members.iter().filter(|member| member.is_ready).count(), 2);
        self.same("the findings of a machine", machine.findings(&members).len(), 2);
        self.finds(
            host,
            &[(ProblemKind::DiskNearlyFull, ""), (ProblemKind::CertificateExpiring, "")],
        );
    }

    /// A request has exactly one result: the expected rejection, or else its execution.
    fn request(
        &mut self,
        player: &Player,
        id: u64,
        request: Request,
        rejection: Option<Rejection>,
    ) {
        let id = RequestId::new(id);
        player.bare.borrow_mut().inputs.push(Input::Request(id, request));
        self.world.wake(player.pid);
        self.run(500);

        let results = std::mem::take(&mut player.bare.borrow_mut().results);
        let is_expected = match &results[..] {
            [Output::Rejected(found, reason)] => *found == id && Some(*reason) == rejection,
            [Output::Reply(reply)] => {
                reply.id() == id
                    && rejection.is_none()
                    && matches!(reply.outcome(), hamok::embedding::Outcome::Done { .. })
            }
            _ => false,
        };
        self.require(is_expected, format_args!("request {id:?} has caused {results:?}"));
    }
}
