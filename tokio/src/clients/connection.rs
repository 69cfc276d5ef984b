//! One connection of a client, from its first token to its end.
//!
//! The driver polls the open socket itself. With a separate task, each frame would wait for a turn of all other
//! clients of the process.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};

use hamok::clients::ClientInput;
use hamok::codecs::Bytes;
use hamok_app::internal::panics::contain;
use tokio::runtime::Handle;
use tokio::task::JoinSet;

use super::connect::Connect;
use super::socket::{Ended, OpenSocket, Outgoing, Progress};
use super::target::Target;

/// It ends when it is dropped.
pub(super) struct Connection {
    pub(super) address: String,
    number: u64,
    socket: Option<Box<OpenSocket>>,
    /// They open and close the socket, and wait for further tokens.
    tasks: JoinSet<Completed>,
}

/// What the tasks of all connections of a client use.
pub(super) struct Shared {
    pub(super) settings: Connect,
    /// The runtime that has connected the client.
    pub(super) caller: Option<Handle>,
}

enum Completed {
    Opened { socket: Box<OpenSocket>, token: String },
    Renewal(io::Result<String>),
    Closed { reason: String },
}

impl Connection {
    pub(super) fn new(number: u64, address: String) -> Self {
        Self { address, number, socket: None, tasks: JoinSet::new() }
    }

    #[cfg(test)]
    pub(super) fn with_socket(socket: OpenSocket) -> Self {
        Self { socket: Some(Box::new(socket)), ..Self::new(0, String::new()) }
    }

    pub(super) fn open(&mut self, shared: Arc<Shared>, target: Option<Target>, turn: usize) {
        self.tasks.spawn(async move {
            let opened = shared.open(target, turn).await;
            opened.unwrap_or_else(|error| Completed::Closed { reason: error.to_string() })
        });
    }

    pub(super) fn renew_token(&mut self, shared: Arc<Shared>) {
        self.tasks.spawn(async move { Completed::Renewal(shared.next_token().await) });
    }

    /// The next poll writes the frame.
    pub(super) fn send(&mut self, frame: Bytes) {
        // The connection may have ended, which the next input reports.
        let Some(socket) = &mut self.socket else { return };
        if let Err(error) = socket.push(Outgoing { frame, limit: None }) {
            self.close(Err(error));
        }
    }

    /// Writes what waits, and adds what has arrived to `inputs`.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, inputs: &mut Vec<ClientInput>) {
        while let Poll::Ready(Some(joined)) = self.tasks.poll_join_next(context) {
            // The source of tokens may panic. The client then tries again after its timeout.
            if let Ok(completed) = joined {
                self.on_completed(completed, inputs);
            }
        }

        let Some(socket) = &mut self.socket else { return };
        let report = |progress| {
            if let Progress::Received(frame) = progress {
                inputs.push(ClientInput::Received(self.number, frame));
            }
        };
        if let Poll::Ready(ended) = socket.poll(context, report) {
            self.close(ended);
            // The new task must be polled, too.
            context.waker().wake_by_ref();
        }
    }

    fn on_completed(&mut self, completed: Completed, inputs: &mut Vec<ClientInput>) {
        match completed {
            Completed::Opened { socket, token } => {
                self.socket = Some(socket);
                inputs.push(ClientInput::Opened(self.number, token));
            }
            Completed::Renewal(Ok(token)) => inputs.push(ClientInput::Token(self.number, token)),
            Completed::Renewal(Err(error)) => {
                contain(|| tracing::warn!(%error, "the client cannot renew its token"));
            }
            Completed::Closed { reason } => inputs.push(ClientInput::Closed(self.number, reason)),
        }
    }

    fn close(&mut self, ended: Ended) {
        let mut socket = self.socket.take().expect("only an open socket ends");
        self.tasks.spawn(async move { Completed::Closed { reason: socket.finish(ended).await } });
    }
}

impl Shared {
    async fn open(&self, target: Option<Target>, turn: usize) -> io::Result<Completed> {
        let target = target.ok_or_else(|| io::Error::other("the advertised address is invalid"))?;
        let token = self.next_token().await?;
        let socket = self.settings.open(&target, turn).await?;
        Ok(Completed::Opened { socket: Box::new(OpenSocket::new(socket, None)), token })
    }

    async fn next_token(&self) -> io::Result<String> {
        self.settings.next_token(self.caller.clone()).await
    }
}
