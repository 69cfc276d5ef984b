//! The text with which a player joins a lobby.

use std::fmt::{self, Write};
use std::str::FromStr;

use crate::address::MAX_ADDRESS_BYTES;

/// The name of a lobby, the addresses of its members, and its key if it has one.
///
/// Its text has one word, which players can paste: `hamok:10.0.0.1:7401,10.0.0.2:7401/5f0c83a1d4e6b792`.
/// It works as long as a member runs at one of the addresses.
///
/// An invitation never contains `0.0.0.0`. In its place, `hamok-tokio` lists the IPv4 addresses that the machine has at
/// the start, and for `[::]` also those of IPv6. A `Server` takes the address of its listener, or else the first further
/// address. With neither, it takes loopback, and only players on the same computer can join.
///
/// **An invitation with a [key](Invitation::key) is a secret.** Its text starts with `hamoks:`, and ends with
/// `/key=` and 64 hexadecimal digits. `Display` shows the key, and `Debug` does not.
///
/// **An invitation without a key is no password**, since a server reveals the name of its lobby when it refuses a
/// connection. Only the transport authenticates players.
///
/// ```
/// use hamok_server::{Invitation, InvitationError};
///
/// let invitation: Invitation = "hamok:10.0.0.1:7401/5f0c83a1d4e6b792".parse()?;
/// assert_eq!(invitation.addresses(), ["10.0.0.1:7401"]);
/// assert_eq!("hamok:10.0.0.1:7401/5f0c".parse::<Invitation>(), Err(InvitationError::Incomplete));
/// # Ok::<(), InvitationError>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invitation {
    pub(crate) lobby: u64,
    pub(crate) addresses: Vec<String>,
    pub(crate) key: Option<LobbyKey>,
}

/// The secret with which an adapter encrypts the connections of a lobby, and admits its players.
#[derive(Clone, PartialEq, Eq)]
pub struct LobbyKey(pub [u8; 32]);

/// Why a text is no [`Invitation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InvitationError {
    /// It does not start with `hamok:` or `hamoks:`.
    NoInvitation,
    /// It does not end with the name of a lobby. Probably only a part was copied.
    Incomplete,
    /// An address is empty, too long or wrongly encoded.
    InvalidAddress {
        /// Its position, from 0.
        position: usize,
    },
    /// It starts with `hamoks:`, but does not end with a key. Probably only a part was copied.
    IncompleteKey,
}

impl Invitation {
    /// Returns the name of the lobby, which is also its [cluster name](crate::Settings::cluster). It has 16
    /// hexadecimal digits, and is the same in all invitations to the lobby.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{:016x}", self.lobby)
    }

    /// Returns the addresses of the members, as of the creation of the invitation.
    #[must_use]
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Returns the key of the lobby, if it has one. An adapter that cannot use it should refuse the invitation.
    #[must_use]
    pub fn key(&self) -> Option<&LobbyKey> {
        self.key.as_ref()
    }
}

impl fmt::Debug for LobbyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LobbyKey(..)")
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.key.is_some() { SCHEME_WITH_KEY } else { SCHEME };
        for (position, address) in self.addresses.iter().enumerate() {
            f.write_str(if position == 0 { scheme } else { "," })?;
            for byte in address.bytes() {
                if byte.is_ascii_alphanumeric() || b".:-_[]".contains(&byte) {
                    f.write_char(byte.into())?;
                } else {
                    write!(f, "%{byte:02X}")?;
                }
            }
        }

        // The scheme determines the last part, which has a fixed length. So no prefix of an invitation is valid.
        write!(f, "/{}", self.name())?;
        if let Some(key) = &self.key {
            f.write_str(KEY_MARK)?;
            f.write_str(&hex::encode(key.0))?;
        }
        Ok(())
    }
}

impl FromStr for Invitation {
    type Err = InvitationError;

    /// Ignores white space, since mail programs and terminals break long lines. Also ignores surrounding
    /// quotes, invisible characters, and the case of everything but the addresses.
    fn from_str(text: &str) -> Result<Self, InvitationError> {
        let text = without_decoration(text);
        let (rest, key) = split_off_key(&text)?;
        let (list, name) = rest.rsplit_once('/').ok_or(InvitationError::Incomplete)?;
        let lobby = hexadecimal(name, 16).ok_or(InvitationError::Incomplete)?;

        let mut addresses = Vec::new();
        for (position, address) in list.split(',').enumerate() {
            addresses.push(decode(address).ok_or(InvitationError::InvalidAddress { position })?);
        }
        Ok(Self { lobby, addresses, key })
    }
}

impl fmt::Display for InvitationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoInvitation => write!(f, "not an invitation, which starts with `{SCHEME}` or `{SCHEME_WITH_KEY}`"),
            Self::Incomplete => f.write_str(
                "the invitation does not end with `/` and 16 hexadecimal digits; copy exactly its text",
            ),
            Self::InvalidAddress { position } => {
                write!(f, "address {} of the invitation is invalid", position + 1)
            }
            Self::IncompleteKey => f.write_str(
                "the invitation does not end with a key of 64 hexadecimal digits; copy exactly its text",
            ),
        }
    }
}

impl std::error::Error for InvitationError {}

/// Removes what editors, chats and mail programs add. `Display` writes none of these characters.
fn without_decoration(text: &str) -> String {
    let visible = text.replace(INVISIBLE, "");
    visible.split_whitespace().map(|word| word.trim_matches(QUOTES)).collect()
}

/// Returns the text between the scheme and the key, and the key.
fn split_off_key(text: &str) -> Result<(&str, Option<LobbyKey>), InvitationError> {
    let lowercase = text.to_ascii_lowercase();
    if lowercase.starts_with(SCHEME) {
        return Ok((&text[SCHEME.len()..], None));
    }
    if !lowercase.starts_with(SCHEME_WITH_KEY) {
        return Err(InvitationError::NoInvitation);
    }

    let (before, digits) = lowercase.split_once(KEY_MARK).ok_or(InvitationError::IncompleteKey)?;
    let key = hex::FromHex::from_hex(digits).map_err(|_| InvitationError::IncompleteKey)?;
    Ok((&text[SCHEME_WITH_KEY.len()..before.len()], Some(LobbyKey(key))))
}

fn decode(address: &str) -> Option<String> {
    // If several invitations are pasted together, a key must not become part of an address, which logs show.
    if address.to_ascii_lowercase().contains(KEY_MARK) {
        return None;
    }

    let mut parts = address.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(hexadecimal(digits, 2)?.try_into().ok()?);
        bytes.extend(rest.bytes());
    }

    String::from_utf8(bytes).ok().filter(|text| (1..=MAX_ADDRESS_BYTES).contains(&text.len()))
}

fn hexadecimal(text: &str, digits: usize) -> Option<u64> {
    if text.len() != digits || text.starts_with('+') {
        return None;
    }
    u64::from_str_radix(text, 16).ok()
}

const SCHEME: &str = "hamok:";
/// Release 0.1.2 refuses it, and so never connects without the key.
const SCHEME_WITH_KEY: &str = "hamoks:";
/// Because of the `=`, [`shown`](crate::address::shown) hides an invitation that is passed as an address.
const KEY_MARK: &str = "/key=";
/// The soft hyphen, the zero-width space, the marks of direction, the word joiner, and the byte order mark.
const INVISIBLE: [char; 6] = ['\u{ad}', '\u{200b}', '\u{200e}', '\u{200f}', '\u{2060}', '\u{feff}'];
const QUOTES: [char; 12] = ['"', '\'', '`', '<', '>', '“', '”', '„', '‘', '’', '«', '»'];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_address_survives_as_one_word_and_no_prefix_is_valid() {
        let addresses = ["[::1]:7401", "steam:7656", "a b,c/0123456789abcdef%é"].map(String::from);
        let invitation = Invitation { lobby: 0xabc, addresses: addresses.into(), key: None };
        let text = invitation.to_string();
        assert_eq!(
            text,
            "hamok:[::1]:7401,steam:7656,a%20b%2Cc%2F0123456789abcdef%25%C3%A9/0000000000000abc"
        );
        assert_eq!(format!(" {}\r\n{}\n", &text[..20], &text[20..]).parse(), Ok(invitation));
        assert!((0..text.len()).all(|end| text[..end].parse::<Invitation>().is_err()));
    }

    const WITH_KEY: &str = "hamoks:10.0.0.1:7401,[::1]:7401/0000000000000abc/key=\
        000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

    #[test]
    fn only_the_whole_text_has_the_key() {
        let invitation: Invitation = WITH_KEY.parse().expect("it is valid");
        assert!(invitation.key().expect("it has one").0.into_iter().eq(0..32));
        assert_eq!(invitation.to_string(), WITH_KEY);
        assert!(format!("{invitation:?}").ends_with("key: Some(LobbyKey(..)) }"));

        for end in SCHEME_WITH_KEY.len()..WITH_KEY.len() {
            assert_eq!(WITH_KEY[..end].parse::<Invitation>(), Err(InvitationError::IncompleteKey));
        }
    }

    #[test]
    fn an_invitation_survives_pasting() {
        for text in [WITH_KEY, "hamok:10.0.0.1:7401/0000000000000abc"] {
            let (start, end) = text.split_at(12);
            for pasted in [
                format!("\u{feff}{text}\r\n"),
                format!("> {start}\r\n> {end}"),
                format!("{start}\u{200b}\u{ad}{end}\u{a0}"),
                format!("```\n{text}\n```"),
                format!("“{text}”"),
                format!("<{text}>"),
                text.to_uppercase(),
            ] {
                assert_eq!(pasted.parse::<Invitation>().expect(&pasted).to_string(), text);
            }
        }
    }

    #[test]
    fn each_mistake_has_its_error() {
        use InvitationError::{Incomplete, IncompleteKey, InvalidAddress, NoInvitation};
        let with = |addresses: &str| format!("hamok:{addresses}/0000000000000abc");
        for (text, error) in [
            ("10.0.0.1:7401".to_owned(), NoInvitation),
            (with("a") + ".", Incomplete),
            ("hamok:a/+000000000000abc".to_owned(), Incomplete),
            (WITH_KEY.repeat(2), IncompleteKey),
            (WITH_KEY.replace("1f", "é"), IncompleteKey),
            (WITH_KEY.replace("hamoks", "hamok"), Incomplete),
            (with(WITH_KEY), InvalidAddress { position: 1 }),
            (with(""), InvalidAddress { position: 0 }),
            (with("a,%é"), InvalidAddress { position: 1 }),
            (with("a,b,%FF"), InvalidAddress { position: 2 }),
            (with(&"a".repeat(256)), InvalidAddress { position: 0 }),
        ] {
            assert_eq!(text.parse::<Invitation>(), Err(error), "{text}");
        }
    }
}
