//! One connection between two players, and its tunnels.

use std::mem;
use std::time::Duration;

use bytes::BytesMut;
use hamok::internal::SortedMap;

use super::frame::{Frame, MAX_DATA, damaged};
use crate::address::{MAX_ADDRESS_BYTES, MAX_FURTHER_ADDRESSES};
use crate::machine::context::Context;
use crate::machine::io::Cause;
use crate::machine::network::players::Presence;
use crate::machine::network::sockets::{MAX_STALL, Socket, Sockets, timed_out};

pub(super) struct Trunk {
    socket: Socket,
    /// The process at the other end.
    pub(super) process: u64,
    /// Whether the other end is an [old player](super::super::old_players). Its trunk only carries its refusal.
    pub(super) is_old: bool,
    /// The address of the other end, if this player has opened the trunk.
    pub(super) dialed_at: Option<String>,
    /// The other end, and the processes to which it can relay.
    pub(super) heard: SortedMap<u64, Presence>,
    /// What the other end has in `heard`.
    told: SortedMap<u64, Presence>,
    /// Whether a frame has arrived recently. The handshake counts as one.
    pub(super) responds: bool,
    /// Whether `heard` or `responds` has changed since this was last reset.
    pub(super) has_changed: bool,
    heard_at: Duration,
    tunnels: SortedMap<u64, Socket>,
    /// The side that has dialed uses the even numbers.
    next_tunnel: u64,
    /// The frames of the current step.
    output: BytesMut,
    frames_sent: u64,
    frames_received: u64,
}

/// A tunnel that the other end has opened.
pub(super) struct Arrival {
    pub(super) socket: Socket,
    /// The process at the other end of the trunk.
    pub(super) from: u64,
    /// The process to which the tunnel leads.
    pub(super) to: u64,
}

/// Both ends send a ping this often. That also keeps the connection in the table of a router.
pub(super) const PING_INTERVAL: Duration = Duration::from_millis(300);
/// After this time without a frame, a trunk gets no new tunnels, and its dialer opens another one.
const SILENCE: Duration = Duration::from_secs(1);
const MAX_TUNNELS: usize = 1024;
/// The most trunks of a player, and so the most processes that one can describe.
pub(super) const MAX_TRUNKS: usize = 256;

impl Trunk {
    pub(super) fn new(
        socket: Socket,
        process: u64,
        dialed_at: Option<String>,
        now: Duration,
    ) -> Self {
        Self {
            socket,
            process,
            is_old: false,
            next_tunnel: u64::from(dialed_at.is_none()),
            dialed_at,
            heard: SortedMap::new(),
            told: SortedMap::new(),
            responds: true,
            has_changed: true,
            heard_at: now,
            tunnels: SortedMap::new(),
            output: BytesMut::new(),
            frames_sent: 0,
            frames_received: 0,
        }
    }

    /// Returns the other end, while the trunk can get new tunnels. A player may dial several times at once, and
    /// describes itself only on the connection that it keeps.
    pub(super) fn neighbour(&self) -> Option<&Presence> {
        self.heard.get(&self.process).filter(|_| self.responds && !self.is_old)
    }

    /// Whether a new tunnel in it would reach this process.
    pub(super) fn leads_to(&self, process: u64) -> bool {
        if self.is_old {
            self.responds && self.process == process
        } else {
            self.neighbour().is_some() && self.heard.contains_key(&process)
        }
    }

    pub(super) fn has_tunnels(&self) -> bool {
        !self.tunnels.is_empty()
    }

    /// Passes the bytes that have arrived to their tunnels. Fails if the trunk has ended.
    pub(super) fn read(
        &mut self,
        context: &mut Context,
        sockets: &mut Sockets,
        arrivals: &mut Vec<Arrival>,
    ) -> Result<(), Cause> {
        while let Some(bytes) = sockets.take_frame(&self.socket).map_err(|_| damaged())? {
            let frame = Frame::decode(&bytes, self.frames_received)?;
            self.frames_received += 1;
            self.heard_at = context.now;
            self.on_frame(sockets, frame, arrivals)?;
        }
        sockets.check(&self.socket)?;

        let responds = !context.is_due(self.heard_at + SILENCE);
        self.has_changed |= responds != self.responds;
        self.responds = responds;

        if context.is_due(self.heard_at + SILENCE + MAX_STALL) { Err(timed_out()) } else { Ok(()) }
    }

    fn on_frame(
        &mut self,
        sockets: &mut Sockets,
        frame: Frame<'_>,
        arrivals: &mut Vec<Arrival>,
    ) -> Result<(), Cause> {
        match frame {
            Frame::Ping => {}
            Frame::Present(presence) => {
                if !is_valid(&presence) || self.heard.len() > MAX_TRUNKS {
                    return Err(damaged());
                }
                self.heard.insert(presence.process, presence);
                self.has_changed = true;
            }
            Frame::Gone { process } => {
                self.heard.remove(&process);
                self.has_changed = true;
            }
            Frame::Open { tunnel, process } => {
                if tunnel % 2 == self.next_tunnel % 2 || self.tunnels.contains_key(&tunnel) {
                    return Err(damaged());
                }
                if self.tunnels.len() >= MAX_TUNNELS {
                    self.add(&Frame::Close { tunnel });
                    return Ok(());
                }

                let socket = sockets.new_tunnel();
                self.tunnels.insert(tunnel, socket.clone());
                arrivals.push(Arrival { socket, from: self.process, to: process });
            }
            // This side may have closed the tunnel meanwhile.
            Frame::Data { tunnel, bytes } => {
                if let Some(socket) = self.tunnels.get(&tunnel) {
                    sockets.on_received(socket.id, bytes);
                }
            }
            Frame::Close { tunnel } => {
                if let Some(socket) = self.tunnels.remove(&tunnel) {
                    sockets
                        .on_closed(socket.id, Cause::Unreachable("its tunnel was closed".into()));
                }
            }
        }
        Ok(())
    }

    /// Carries a tunnel to the other end, or to a process behind it.
    pub(super) fn open(&mut self, socket: Socket, process: u64) {
        let tunnel = self.next_tunnel;
        self.next_tunnel += 2;
        self.tunnels.insert(tunnel, socket);
        self.add(&Frame::Open { tunnel, process });
    }

    /// Sends what the other end needs in order to have exactly these processes.
    pub(super) fn tell(&mut self, presences: SortedMap<u64, Presence>) {
        let told = mem::take(&mut self.told);
        for &process in told.keys() {
            if !presences.contains_key(&process) {
                self.add(&Frame::Gone { process });
            }
        }
        for (process, presence) in &presences {
            if told.get(process) != Some(presence) {
                self.add(&Frame::Present(presence.clone()));
            }
        }
        self.told = presences;
    }

    pub(super) fn ping(&mut self) {
        self.add(&Frame::Ping);
    }

    /// Sends the frames of this step and the bytes of the tunnels. Closes the tunnels that nothing uses.
    pub(super) fn write(&mut self, context: &mut Context, sockets: &mut Sockets) {
        for (tunnel, socket) in mem::take(&mut self.tunnels) {
            for bytes in sockets.take_output(&socket).chunks(MAX_DATA) {
                self.add(&Frame::Data { tunnel, bytes });
            }

            if socket.is_shared() && sockets.check(&socket).is_ok() {
                self.tunnels.insert(tunnel, socket);
            } else {
                self.add(&Frame::Close { tunnel });
            }
        }

        if !self.output.is_empty() {
            let frames = mem::take(&mut self.output);
            sockets.send(context, &self.socket, |output| output.unsplit(frames));
        }
    }

    /// Ends the trunk and its tunnels. That shows nothing about the processes behind it.
    pub(super) fn close(self, sockets: &mut Sockets, cause: &Cause) {
        for socket in self.tunnels.values() {
            sockets.on_closed(socket.id, Cause::Unreachable(cause.to_string()));
        }
    }

    fn add(&mut self, frame: &Frame<'_>) {
        frame.write(self.frames_sent, &mut self.output);
        self.frames_sent += 1;
    }
}

fn is_valid(Presence { addresses, dialed, dialed_by, distant, .. }: &Presence) -> bool {
    (1..=1 + MAX_FURTHER_ADDRESSES).contains(&addresses.len())
        && addresses.iter().all(|address| address.len() <= MAX_ADDRESS_BYTES)
        && dialed.len().max(dialed_by.len()).max(distant.len()) <= MAX_TRUNKS
}
