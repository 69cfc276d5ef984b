//! A scripted adapter for the unit tests of one state machine. It has no sockets, and answers at once.

use std::mem;

use bytes::BytesMut;

use super::features::PLAYER_FEATURES;
use super::handshake;
use super::shared::Network;
use super::sockets::write_frame;
use crate::machine::identity::card::Card;
use crate::machine::io::{Access, Cause, Connection, Level, Output};
use crate::machine::testing::{card, ms, network};

pub(super) struct Adapter {
    pub(super) network: Network,
    /// The targets of the name `n`, one per letter. With `None`, its lookups get no result. Any other address is
    /// its own target.
    pub(super) name: Option<&'static str>,
    /// What is at each target, as in [`survey`](crate::machine::testing::survey). Other targets are silent.
    pub(super) hosts: &'static str,
    /// The addresses and the targets so far, each with its millisecond: `b@200`.
    pub(super) lookups: Vec<String>,
    pub(super) dials: Vec<String>,
    pub(super) warnings: Vec<String>,
    pub(super) last_connection: Connection,
}

impl Adapter {
    pub(super) fn new(me: &str, hosts: &'static str) -> Self {
        Self {
            network: network(me),
            name: None,
            hosts,
            lookups: Vec::new(),
            dials: Vec::new(),
            warnings: Vec::new(),
            last_connection: Connection(0),
        }
    }

    pub(super) fn now(&self) -> u64 {
        self.network.context.now.as_millis() as u64
    }

    /// Polls every ten milliseconds and after each answer, until there is a result or the time is `end`.
    pub(super) fn run<R>(
        &mut self,
        end: u64,
        mut poll: impl FnMut(&mut Network) -> Option<R>,
    ) -> Option<R> {
        for _ in 0..100_000 {
            let result = poll(&mut self.network);
            self.network.end_step(ms(10));

            let outputs = mem::take(&mut self.network.context.outputs);
            let is_idle = outputs.is_empty();
            for output in outputs {
                self.carry_out(output);
            }

            if result.is_some() || is_idle && self.now() >= end {
                return result;
            }
            if is_idle {
                self.network.context.now += ms(10);
            }
        }
        panic!("the state machine never waits");
    }

    fn carry_out(&mut self, output: Output) {
        if let Output::Resolve(lookup, address) = output {
            self.lookups.push(format!("{address}@{}", self.now()));
            let targets = if address == "n" { self.name } else { Some(address.as_str()) };
            if let Some(targets) = targets {
                self.network
                    .sockets
                    .on_resolved(lookup, Ok(targets.chars().map(String::from).collect()));
            }
        } else if let Output::Connect { connection, target, .. } = output {
            self.dials.push(format!("{target}@{}", self.now()));
            self.last_connection = connection;
            self.answer(connection, &target);
        } else if let Output::Send(connection, bytes) = output {
            self.network.sockets.on_sent(connection, bytes.len(), self.network.context.now);
        } else if let Output::Notice(Level::Warn, text) = output {
            self.warnings.push(text);
        }
    }

    fn answer(&mut self, connection: Connection, target: &str) {
        let Some(host) = self.hosts.split(", ").find(|host| host.starts_with(target)) else {
            return;
        };
        let text = host.split_once(": ").map_or(host, |(_, text)| text);

        let sockets = &mut self.network.sockets;
        match text {
            "closed" => sockets.on_closed(connection, Cause::Refused(text.into())),
            "unreachable" => sockets.on_closed(connection, Cause::Unreachable(text.into())),
            "foreign" => sockets.on_closed(connection, Cause::Incompatible(text.into())),
            _ => {
                let mut frame = BytesMut::new();
                write_frame(&reply(&card(text)), &mut frame);
                sockets.on_opened(connection, Access::Member);
                sockets.on_received(connection, &frame);
            }
        }
    }
}

/// Returns the reply to an introduction.
pub(super) fn reply(card: &Card) -> Vec<u8> {
    handshake::encode_reply(card, PLAYER_FEATURES)
}

/// Returns the first frame of a stream, at position 0.
pub(super) fn start_of_stream(id: u64) -> Vec<u8> {
    let mut frame = vec![0, 0, 0, 36, 0, !0, !36, !0];
    frame.extend([id, !id, 0, !0].map(u64::to_be_bytes).concat());
    frame
}
