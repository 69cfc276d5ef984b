//! The machine for a program that makes its own requests.

use std::fmt;
use std::time::Duration;

use hamok::clients::GatewayStatus;
use hamok::operating::Status;
use hamok::{Node, NodeId};

use super::finding::Finding;
use super::io::{Input, Output};
use super::lifecycle::{Lifecycle, Phase};
use super::members::MemberReport;
use super::slot::Owned;
use crate::error::Error;
use crate::lobby::{Invitation, LobbyPhase, LobbyStatus, Ticket};
use crate::settings::Settings;

/// A whole server as one deterministic state machine. [The module](super) explains how to run it.
pub struct Machine {
    pub(super) lifecycle: Lifecycle<Owned>,
    next_step: Duration,
}

impl Machine {
    /// Returns a machine that starts with its first step. Listen for its connections before that.
    ///
    /// `random` must differ at each start, and come from the operating system except in tests. The settings for
    /// handles have no effect: `shutdown_timeout`, `stuck_after`, `waiting_bytes` and `stream_bytes`.
    ///
    /// # Errors
    /// If an address or the seeds are not valid. [`Output::Stopped`] reports other reasons.
    pub fn new(settings: Settings, random: [u8; 32]) -> Result<Self, Error> {
        let lifecycle = Lifecycle::new(settings, random, Owned::default())?;
        Ok(Self { lifecycle, next_step: Duration::ZERO })
    }

    /// Processes one input at the time `now`, and returns the outputs in order.
    ///
    /// `now` is the time since any fixed moment of the last 500 years. Read it after the input has arrived: an earlier
    /// time can shorten a lease at the leader. It should include the sleep of the computer; otherwise pass
    /// [`Input::Slept`]. A time before that of the last step counts as that time.
    ///
    /// Accepts any input. No code of the application runs within a step, except for codecs and
    /// [`Settings::configure`].
    pub fn step(&mut self, now: Duration, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.step_all(now, [input], &mut outputs);
        outputs
    }

    /// Processes all inputs in one [step](Machine::step), and adds to `outputs`. Returns the time of the
    /// [next step](Machine::next_step).
    ///
    /// The inputs share one write to the disk and one message per member, which raises the throughput.
    pub fn step_all(
        &mut self,
        now: Duration,
        inputs: impl IntoIterator<Item = Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        self.step_dyn(now, &mut inputs.into_iter(), outputs)
    }

    /// Returns the time at which the machine needs a step, with [`Input::Wakeup`] if nothing has arrived. It may
    /// have passed already.
    ///
    /// A step that is half an election timeout late is a [pause](hamok::manual::bare_core#pauses).
    #[must_use]
    pub fn next_step(&self) -> Duration {
        self.next_step
    }

    /// Returns the node for local reads, from [`Output::Started`] on. It remains readable after it has ended.
    #[must_use]
    pub fn node(&self) -> Option<&Node> {
        self.lifecycle.slot.node.as_deref()
    }

    /// Returns the status of the node, with the problem that the server has found.
    ///
    /// After [`Output::Stopping`], it is the last status that the node had, which may be that of a ready leader.
    #[must_use]
    pub fn status(&self) -> Option<Status> {
        self.lifecycle.status()
    }

    /// Returns the time until which this process can use the locks and the jobs that its node holds.
    ///
    /// Compare it with the clock at each use, since the process may pause between two steps. It is zero while
    /// no node runs.
    #[must_use]
    pub fn locks_until(&self) -> Duration {
        match self.lifecycle.phase {
            Phase::Running | Phase::Leaving { .. } => self.lifecycle.slot.locks_until,
            Phase::Opening(_) | Phase::Claiming(_) | Phase::Closing { .. } | Phase::Stopped => {
                Duration::ZERO
            }
        }
    }

    /// Returns an invitation with the addresses of this server and the current members. Returns `None` if
    /// the server is not in a [lobby](hamok::manual::lobbies).
    #[must_use]
    pub fn invitation(&self) -> Option<Invitation> {
        self.lifecycle.invitation()
    }

    /// Returns the ticket of a player, from [`Output::Started`] on.
    #[must_use]
    pub fn ticket(&self) -> Option<Ticket> {
        self.lifecycle.ticket()
    }

    /// Returns the state of the lobby, from [`Output::Started`] on.
    #[must_use]
    pub fn lobby_status(&self) -> Option<LobbyStatus> {
        let mut status = self.lifecycle.lobby()?.status.clone();
        match self.lifecycle.phase {
            Phase::Opening(_) | Phase::Claiming(_) => status.phase = LobbyPhase::Joining,
            Phase::Running | Phase::Leaving { .. } => {}
            Phase::Closing { .. } | Phase::Stopped => status.phase = LobbyPhase::Over,
        }
        Some(status)
    }

    /// Returns the last known address of a node.
    #[must_use]
    pub fn address_of(&self, id: NodeId) -> Option<&str> {
        self.lifecycle.address_of(id)
    }

    /// Returns the load of the gateway, while the server [serves clients](Settings::clients).
    #[must_use]
    pub fn clients(&self) -> Option<GatewayStatus> {
        self.lifecycle.clients()
    }

    /// Returns the state of the members at the last regular survey. That takes place every five seconds.
    #[must_use]
    pub fn members(&self) -> Vec<MemberReport> {
        self.lifecycle.members()
    }

    /// Returns the problems of this server, of its group, and of the other members. The gravest is first.
    ///
    /// `members` is the result of [`Machine::members`] or of a [survey](crate::Command::Survey).
    #[must_use]
    pub fn findings(&self, members: &[MemberReport]) -> Vec<Finding> {
        self.lifecycle.findings(members)
    }

    /// Lets the steps of the node become outputs. Only for the simulator, and before the first step.
    #[doc(hidden)]
    pub fn observe(&mut self) {
        self.lifecycle.endpoint.network.context.is_traced = true;
    }

    /// It is not generic, so the machine is compiled once, in this crate.
    fn step_dyn(
        &mut self,
        now: Duration,
        inputs: &mut dyn Iterator<Item = Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        self.lifecycle.begin_step(now, inputs);
        while self.lifecycle.needs_round() {
            self.lifecycle.next_round(&mut std::iter::empty());
        }
        self.next_step = self.lifecycle.end_step();
        self.lifecycle.take_outputs(outputs);
        self.next_step
    }
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Machine")
            .field("settings", &self.lifecycle.settings)
            .finish_non_exhaustive()
    }
}
