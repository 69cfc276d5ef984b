//! Finds the user at the other end of a TCP connection within one Linux machine.
//!
//! An unencrypted port for members on loopback only talks to its own user and root. The kernel lists each socket with its user
//! in `/proc/net/tcp` and `tcp6`. The adapters read those tables.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The tables of the network namespace of the calling thread.
pub const TABLES: [&str; 2] = ["/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"];

/// The kernel may skip a socket if others are closed while a table is read. So an adapter reads them up to this often.
pub const READS: usize = 3;

/// A connection, as one of its ends sees it.
#[derive(Clone, Copy, Debug)]
pub struct Ends {
    /// The address of this end.
    pub own: SocketAddr,
    /// The address of the other end.
    pub other: SocketAddr,
    /// Whether this end has opened it.
    pub is_outgoing: bool,
}

/// Whether a server may use a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The other end belongs to the user of the server, or to root.
    Trusted,
    /// The text has the reason and the remedy.
    Refused(String),
    /// No process has the other end. It was probably closed.
    NotFound,
}

/// The open sockets of a machine.
#[derive(Debug)]
pub struct Sockets(Vec<Socket>);

#[derive(Debug)]
struct Socket {
    own: SocketAddr,
    other: SocketAddr,
    user: u32,
}

const ROOT: u32 = 0;

impl Sockets {
    /// Takes the text of both tables.
    #[must_use]
    pub fn parse(tables: &str) -> Self {
        Self(tables.lines().filter_map(Socket::parse).collect())
    }

    /// Judges a connection of a server that runs as `user`.
    #[must_use]
    pub fn judge(&self, ends: Ends, user: u32) -> Verdict {
        // The server's own listener is in any table that works.
        if self.0.is_empty() {
            return Verdict::Refused(format!(
                "cannot find the user of a connection, since /proc lists no sockets; {REMEDY}"
            ));
        }

        let users = self.users_at_other_end(ends);
        match users.iter().find(|other| ![user, ROOT].contains(other)) {
            Some(other) => Verdict::Refused(format!(
                "it runs as the user {other}, and without TLS, this server only talks to the user {user} and \
                root; use the same user, or {REMEDY}"
            )),
            None if users.is_empty() => Verdict::NotFound,
            None => Verdict::Trusted,
        }
    }

    /// Returns the users that may have the other end of a connection.
    #[must_use]
    pub fn users_at_other_end(&self, ends: Ends) -> Vec<u32> {
        let own = plain(ends.own);
        let other = plain(ends.other);
        let mut listeners = Vec::new();
        for socket in &self.0 {
            if socket.own == other && socket.other == own {
                return vec![socket.user];
            }

            // An outgoing connection has no process at its other end until a listener accepts it.
            let covers = socket.own.ip() == other.ip() || socket.own.ip().is_unspecified();
            let is_listener = socket.other.port() == 0 && socket.own.port() == other.port();
            if ends.is_outgoing && is_listener && covers {
                listeners.push(socket.user);
            }
        }
        listeners
    }
}

impl Socket {
    /// Returns `None` for a socket without a process. The kernel lists such a socket as that of root, so another user
    /// would only have to close its connection right after its request.
    fn parse(line: &str) -> Option<Self> {
        let columns: Vec<_> = line.split_whitespace().take(10).collect();
        let [_, own, other, _, _, _, _, user, _, inode] = columns[..] else { return None };
        let socket = Self { own: address(own)?, other: address(other)?, user: user.parse().ok()? };
        (inode != "0").then_some(socket)
    }
}

/// Reads `0100007F:1CE9`. The kernel prints each four bytes of an IP address as a number of the machine.
fn address(text: &str) -> Option<SocketAddr> {
    let (digits, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..digits.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(digits.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }

    let ip: IpAddr = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(bytes) => Ipv4Addr::from(bytes).into(),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).into(),
    };
    Some(plain(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?)))
}

/// A socket of IPv6 shows an IPv4 address in another form.
fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

const REMEDY: &str = "set up TLS, or admit all users with `allow_unencrypted`, `allowUnencrypted` or \
    `--unencrypted-members`";

#[cfg(all(test, target_endian = "little"))]
mod tests {
    use super::*;

    /// The server has the port 0x10, and the user 1000.
    const TABLES: &str = "
        sl local_address rem_address st tx_queue rx_queue tr tm->when retrnsmt uid timeout inode
        0: 0100007F:0010 00000000:0000 0A 0:0 0:0 0 1000 0 1
        1: 0100007F:0001 0100007F:0010 01 0:0 0:0 0 1000 0 2
        2: 0100007F:0002 0100007F:0010 01 0:0 0:0 0 0 0 3
        3: 0100007F:0003 0100007F:0010 01 0:0 0:0 0 1001 0 4
        4: 0100007F:0004 0100007F:0010 05 0:0 0:0 0 0 0 0
        5: 00000000:0004 00000000:0000 0A 0:0 0:0 0 0 0 5
        6: 00000000:0005 00000000:0000 0A 0:0 0:0 0 1001 0 6
        0: 0000000000000000FFFF00000100007F:0006 0000000000000000FFFF00000100007F:0010 01 0:0 0:0 0 1000 0 7";

    fn verdict(tables: &str, port: u16, is_outgoing: bool) -> Verdict {
        let [own, other] = [0x10, port].map(|port| (Ipv4Addr::LOCALHOST, port).into());
        Sockets::parse(tables).judge(Ends { own, other, is_outgoing }, 1000)
    }

    #[test]
    fn only_an_open_socket_of_the_same_user_or_of_root_is_trusted() {
        for port in [1, 2, 6] {
            assert_eq!(verdict(TABLES, port, false), Verdict::Trusted, "{port}");
        }
        assert!(matches!(verdict(TABLES, 3, false), Verdict::Refused(it) if it.contains("1001")));
        assert_eq!(verdict(TABLES, 4, false), Verdict::NotFound, "it was closed");
        assert!(matches!(verdict("", 1, false), Verdict::Refused(it) if it.contains("/proc")));
    }

    #[test]
    fn the_listener_stands_for_a_connection_that_it_has_not_accepted() {
        assert_eq!(verdict(TABLES, 4, true), Verdict::Trusted);
        assert!(matches!(verdict(TABLES, 5, true), Verdict::Refused(_)));
        assert_eq!(verdict(TABLES, 7, true), Verdict::NotFound);
    }
}
