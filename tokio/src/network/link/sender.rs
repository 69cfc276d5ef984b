//! The sending end of a stream.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use tokio::time::{Instant, sleep, sleep_until};

use super::frame::{Frame, Kind, MAX_CONTENT, damaged};
use super::queue::{MAX_IDLE, Queue, Queued};
use super::window::{self, Window};
use crate::network::connection::{Connection, MAX_STALL, release_memory};

/// Sends the messages of a queue.
pub(crate) struct Sender<'a> {
    queue: &'a mut Queue,
    connection: Connection,
    /// The random id of the stream.
    id: u64,
    /// The position up to which the receiver has the stream.
    acknowledged: u64,
    /// The frames after that position.
    unacknowledged: BytesMut,
    /// The messages that wait for the window.
    backlog: VecDeque<Queued>,
    /// How many bytes of the first of them were written.
    written: usize,
    window: Window,
    /// The time of the last acknowledgement, or of the first frame after it if it left none open.
    waiting_since: Instant,
    /// Whether it is the latter, so that the next acknowledgement completes a round trip.
    measures_round_trip: bool,
    /// The time for an acknowledgement. It doubles with each replacement that brings no progress,
    /// since a link may need longer for a single frame.
    patience: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Flowing,
    /// An acknowledgement is overdue.
    Silent,
    /// There are no more messages.
    Ended,
}

/// The time after which an acknowledgement is overdue, besides two round trips. TCP has repeated a
/// single lost packet by then.
const SILENCE: Duration = Duration::from_millis(300);
/// The time for which a replacement waits. A process that was paused answers on both connections.
const GRACE: Duration = Duration::from_millis(30);

impl<'a> Sender<'a> {
    pub(crate) fn new(connection: Connection, queue: &'a mut Queue) -> io::Result<Self> {
        let mut sender = Self {
            queue,
            window: Window::new(connection.round_trip),
            connection,
            id: getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?,
            acknowledged: 0,
            unacknowledged: BytesMut::new(),
            backlog: VecDeque::new(),
            written: 0,
            waiting_since: Instant::now(),
            measures_round_trip: false,
            patience: SILENCE,
        };
        sender.start();
        Ok(sender)
    }

    /// Sends messages until there are none for a while, or the stream fails. While the connection is
    /// silent, `reconnect` runs to open another one.
    pub(crate) async fn run<F>(mut self, mut reconnect: impl FnMut() -> F) -> io::Result<()>
    where
        F: Future<Output = io::Result<Connection>>,
    {
        while self.send_while(State::Flowing).await? == State::Silent {
            let reconnect = reconnect();
            let replacement = async {
                let connection = reconnect.await;
                sleep(GRACE).await;
                connection
            };
            tokio::select! {
                biased;
                state = self.send_while(State::Silent) => { state?; }
                connection = replacement => {
                    self.connection = connection?;
                    self.window = Window::new(self.connection.round_trip);
                    self.patience = (2 * self.patience).min(MAX_STALL);
                    self.start();
                }
            }
        }
        Ok(())
    }

    /// Begins or continues the stream on a new connection.
    fn start(&mut self) {
        Kind::Start.write_numbers([self.id, self.acknowledged], &mut self.connection.output);
        self.connection.output.extend_from_slice(&self.unacknowledged);
        self.waiting_since = Instant::now();
    }

    /// Sends messages until the state changes, and returns the new one. Cancel-safe.
    async fn send_while(&mut self, state: State) -> io::Result<State> {
        let mut batch = Vec::new();
        let mut alarm = pin!(sleep_until(Instant::now()));
        loop {
            let (current, until) = self.state()?;
            if current != state {
                return Ok(current);
            }
            if alarm.deadline() != until {
                alarm.as_mut().reset(until);
            }
            // Before a heartbeat that overtakes it can be answered.
            if let Some(oldest) = self.backlog.front().filter(|_| state == State::Flowing) {
                self.queue.report_backlog(oldest);
            }
            let has_room = self.unacknowledged.len() < 2 * window::MAX_BYTES;
            tokio::select! {
                biased;
                read = self.connection.exchange() => {
                    read?;
                    self.read_acknowledgements()?;
                }
                is_open = self.queue.receive(&mut batch), if has_room => {
                    if !is_open {
                        return Ok(State::Ended);
                    }
                }
                () = &mut alarm => {}
            }
            self.write(batch.drain(..));
        }
    }

    /// Returns the state, and when it ends without an acknowledgement or a message.
    fn state(&self) -> io::Result<(State, Instant)> {
        let now = Instant::now();
        if self.unacknowledged.is_empty() {
            let end = self.waiting_since + MAX_IDLE;
            return Ok((if now < end { State::Flowing } else { State::Ended }, end));
        }
        let overdue = self.waiting_since + self.patience + 2 * self.window.round_trip();
        if now < overdue {
            Ok((State::Flowing, overdue))
        } else if now < overdue + MAX_STALL {
            Ok((State::Silent, overdue + MAX_STALL))
        } else {
            Err(ErrorKind::TimedOut.into())
        }
    }

    fn read_acknowledgements(&mut self) -> io::Result<()> {
        let now = Instant::now();
        while let Some(frame) = Frame::take(&mut self.connection.input)? {
            let [position] = frame.numbers(Kind::Received)?;
            let bytes = position.checked_sub(self.acknowledged).and_then(|it| it.try_into().ok());
            let bytes = bytes.filter(|it| *it <= self.unacknowledged.len()).ok_or_else(damaged)?;
            self.unacknowledged.advance(bytes);
            self.acknowledged = position;
            self.window.on_arrived(bytes, now);
            if std::mem::take(&mut self.measures_round_trip) && bytes > 0 {
                self.window.on_round_trip(now - self.waiting_since);
            }
            (self.waiting_since, self.patience) = (now, SILENCE);
        }
        release_memory(&mut self.unacknowledged);
        Ok(())
    }

    /// Writes what the window allows. A message overtakes only those that remain in the backlog.
    fn write(&mut self, messages: impl Iterator<Item = Queued>) {
        let (now, before) = (Instant::now(), self.unacknowledged.len());
        let window = self.window.size(now);
        self.write_pieces(window);
        for message in messages {
            if message.may_overtake && message.bytes.len() <= MAX_CONTENT {
                Kind::Whole.write(&message.bytes, &mut self.unacknowledged);
                self.queue.recycle(message);
            } else {
                self.backlog.push_back(message);
                self.write_pieces(window);
            }
        }
        self.connection.output.extend_from_slice(&self.unacknowledged[before..]);
        if before == 0 && !self.unacknowledged.is_empty() {
            (self.waiting_since, self.measures_round_trip) = (now, true);
        }
    }

    fn write_pieces(&mut self, window: usize) {
        while self.unacknowledged.len() < window
            && let Some(message) = self.backlog.front()
        {
            let rest = &message.bytes[self.written..];
            if rest.len() > MAX_CONTENT {
                Kind::Piece.write(&rest[..MAX_CONTENT], &mut self.unacknowledged);
                self.written += MAX_CONTENT;
            } else {
                let kind = if self.written == 0 { Kind::Whole } else { Kind::LastPiece };
                kind.write(rest, &mut self.unacknowledged);
                self.written = 0;
                self.queue.recycle(self.backlog.pop_front().expect("it was just written"));
            }
        }
    }
}
