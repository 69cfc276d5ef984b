//! Proxies between the nodes and their server, which can hold back traffic at a chosen moment.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;

/// A moment of an operation: the node has sent these words to the server, in this order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Moment {
    pub(crate) words: &'static [&'static str],
    pub(crate) held: Held,
}

/// The traffic that is held back from this moment on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Held {
    /// The message with the last word, before it reaches the server.
    Call,
    /// The response of the server.
    Response,
}

/// A proxy for all connections of one node to the server.
#[derive(Clone)]
pub(crate) struct Proxy {
    port: u16,
    state: Arc<(Mutex<State>, Condvar)>,
}

struct State {
    phase: Phase,
    /// Whether the traffic held back last is lost.
    lost: bool,
    /// Whether the server has refused a call because of its term.
    refused: bool,
}

enum Phase {
    Open,
    /// Waits for a moment. So many of its words were sent.
    Waiting(Moment, usize),
    /// Waits for the response of the server.
    Called,
    Holding(Held),
}

impl Proxy {
    /// Starts a proxy for the server at this port.
    pub(crate) fn new(server: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port is free");
        let port = listener.local_addr().expect("the listener is bound").port();
        let state = State { phase: Phase::Open, lost: false, refused: false };
        let proxy = Self { port, state: Arc::new((Mutex::new(state), Condvar::new())) };
        let acceptor = proxy.clone();
        thread::spawn(move || {
            for node in listener.incoming().filter_map(Result::ok) {
                // Without a server, the node's connection is closed.
                if let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, server)) {
                    acceptor.join(&node, &server);
                }
            }
        });
        proxy
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Holds back traffic from this moment on.
    pub(crate) fn hold(&self, moment: Moment) {
        let mut state = self.lock();
        (state.phase, state.refused) = (Phase::Waiting(moment, 0), false);
    }

    pub(crate) fn is_holding(&self) -> bool {
        matches!(self.lock().phase, Phase::Holding(_))
    }

    /// Forwards all traffic again, including what was held back.
    pub(crate) fn open(&self) {
        self.end(false);
    }

    /// Forwards new traffic again. What was held back is lost, and its connection is closed.
    pub(crate) fn drop_held(&self) {
        self.end(true);
    }

    /// Whether Redis has refused a call because of its term, since `hold` was called.
    pub(crate) fn has_refused(&self) -> bool {
        self.lock().refused
    }

    fn end(&self, lost: bool) {
        let mut state = self.lock();
        (state.phase, state.lost) = (Phase::Open, lost);
        self.state.1.notify_all();
    }

    fn join(&self, node: &TcpStream, server: &TcpStream) {
        for (from, to, held) in [(node, server, Held::Call), (server, node, Held::Response)] {
            to.set_nodelay(true).expect("the stream is a socket");
            let mut from = from.try_clone().expect("a descriptor is available");
            let mut to = to.try_clone().expect("a descriptor is available");
            let proxy = self.clone();
            thread::spawn(move || {
                let mut bytes = vec![0; 1 << 16];
                while let Ok(count @ 1..) = from.read(&mut bytes) {
                    if !proxy.pass(&bytes[..count], held) || to.write_all(&bytes[..count]).is_err()
                    {
                        // Either stream may be closed already.
                        let _ended = to.shutdown(Shutdown::Both);
                        let _ended = from.shutdown(Shutdown::Both);
                        return;
                    }
                }
                // The other direction remains open.
                let _ended = to.shutdown(Shutdown::Write);
            });
        }
    }

    /// Waits until the bytes may be forwarded. Returns false if they are lost.
    fn pass(&self, bytes: &[u8], held: Held) -> bool {
        let mut state = self.lock();
        state.observe(bytes, held);
        let mut passes = true;
        while matches!(state.phase, Phase::Holding(holding) if holding == held) {
            state = self.state.1.wait(state).expect("no thread panicked");
            passes = !state.lost;
        }
        passes
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.0.lock().expect("no thread panicked")
    }
}

impl State {
    fn observe(&mut self, bytes: &[u8], held: Held) {
        match (&mut self.phase, held) {
            (Phase::Waiting(moment, matched), Held::Call) => {
                let mut rest = bytes;
                while let Some(at) = moment.words.get(*matched).and_then(|word| find(rest, word)) {
                    (rest, *matched) = (&rest[at..], *matched + 1);
                }
                if *matched == moment.words.len() {
                    self.phase = match moment.held {
                        Held::Call => Phase::Holding(Held::Call),
                        Held::Response => Phase::Called,
                    };
                }
            }
            (Phase::Called, Held::Response) => self.phase = Phase::Holding(Held::Response),
            (Phase::Open | Phase::Waiting(..) | Phase::Called | Phase::Holding(_), _) => {}
        }
        self.refused |= held == Held::Response && find(bytes, "stale term").is_some();
    }
}

/// The position after the first occurrence of the word.
pub(crate) fn find(bytes: &[u8], word: &str) -> Option<usize> {
    let at = bytes.windows(word.len()).position(|window| window == word.as_bytes())?;
    Some(at + word.len())
}
