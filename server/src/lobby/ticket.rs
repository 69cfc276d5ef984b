//! The text with which a player without a data folder returns to its seat.

use std::fmt;
use std::str::FromStr;

use hamok::NodeId;

/// The seat of a player in a lobby. With it, the player [returns](crate::Settings::ticket) without its data folder,
/// also if the lobby is full or closed.
///
/// Its text has one word. It authenticates nobody, since all players can read each other's ids.
///
/// A player keeps its seat when it crashes, when the leader removes it for its silence, and through a recovery. In the
/// last two cases, `status().configuration.absent()` lists it. It returns to that seat with its data folder or with this
/// ticket. A player without a disk also gets its seat back at an address at which other players have reached it before.
/// If that address is private, such as `192.168.1.5`, one of those players must be in the same home network.
///
/// ```
/// use hamok_server::Ticket;
///
/// let text = "hamok-ticket:5f0c83a1d4e6b7920000000000000007";
/// let ticket: Ticket = text.parse()?;
/// assert_eq!(ticket.player().get(), 7);
/// assert_eq!(ticket.to_string(), text);
/// assert!(text[..44].parse::<Ticket>().is_err());
/// # Ok::<(), hamok_server::TicketError>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct Ticket {
    pub(crate) lobby: u64,
    pub(crate) player: NodeId,
}

/// A text is no [`Ticket`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TicketError;

impl Ticket {
    /// Returns the id of the player.
    #[must_use]
    pub fn player(&self) -> NodeId {
        self.player
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{:016x}{:016x}", self.lobby, self.player.get())
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket").finish_non_exhaustive()
    }
}

impl FromStr for Ticket {
    type Err = TicketError;

    /// Ignores white space around the text.
    fn from_str(text: &str) -> Result<Self, TicketError> {
        let digits = text.trim().strip_prefix(SCHEME).ok_or(TicketError)?;
        if digits.len() != 32 || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(TicketError);
        }

        let number = |digits| u64::from_str_radix(digits, 16).map_err(|_| TicketError);
        Ok(Self { lobby: number(&digits[..16])?, player: NodeId::new(number(&digits[16..])?) })
    }
}

impl fmt::Display for TicketError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not a ticket, which consists of `{SCHEME}` and 32 hexadecimal digits")
    }
}

impl std::error::Error for TicketError {}

const SCHEME: &str = "hamok-ticket:";
