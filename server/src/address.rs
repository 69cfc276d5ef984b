//! Addresses of the form `host:port`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The maximum length of an advertised address.
pub const MAX_ADDRESS_BYTES: usize = 255;

/// The most [further addresses](crate::Settings::further_addresses) of a player.
pub const MAX_FURTHER_ADDRESSES: usize = 15;

/// The address of a [guest](crate::Settings::guest), which accepts no connections. It is never dialed.
///
/// Logs and invitations store it, so it is fixed. No name
/// that ends with `.invalid` exists (RFC 6761, section 6.4).
pub const NO_ADDRESS: &str = "guest.invalid:0";

/// Whether an address is `0.0.0.0` or `[::]` with a port. A server can listen there, but nobody can reach it.
#[must_use]
pub fn is_unspecified(address: &str) -> bool {
    let Some((host, _)) = split(address) else { return false };
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
}

/// Whether each home may have its own computer at an address.
pub(crate) fn is_private(address: &str) -> bool {
    let Some((host, _)) = split(address) else { return false };
    host.parse::<Ipv4Addr>().is_ok_and(|ip| ip.is_private() || ip.is_link_local())
}

/// Whether an invitation may contain an address.
pub(crate) fn can_be_dialed(address: &str) -> bool {
    !address.is_empty() && address != NO_ADDRESS && !is_unspecified(address)
}

/// Returns the host and the port of an address, if it has that form.
#[must_use]
pub fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;

    let is_name = !host.is_empty() && !host.contains([':', '/', ',', ' ']);
    let without_zone = host.split('%').next()?.trim_matches(['[', ']']);
    (is_name || without_zone.parse::<Ipv6Addr>().is_ok()).then_some((host, port))
}

/// Returns an address for a message. The URL of a store or a key may have been passed in its place.
#[must_use]
pub fn shown(address: &str) -> &str {
    let is_secret = address.contains(['@', '=', '?', '#']) || address.contains("-----BEGIN");
    if is_secret { "(not shown, since it may contain a password)" } else { address }
}

/// Whether a seed can only ever lead to the server that listens at `local`, and whose address leads to
/// `resolved`. Another name may lead to more servers later.
pub(crate) fn is_own(seed: &str, local: SocketAddr, resolved: Option<SocketAddr>) -> bool {
    let accepts = |target: SocketAddr| {
        let is_covered = local.ip().is_unspecified() && target.ip().is_loopback();
        target == local || is_covered && target.port() == local.port()
    };
    if let Ok(target) = seed.parse() {
        return accepts(target) || resolved == Some(target);
    }

    let Some(("localhost", port)) = split(seed) else { return false };
    accepts((Ipv4Addr::LOCALHOST, port).into()) || accepts((Ipv6Addr::LOCALHOST, port).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_name_or_an_ip_address_and_a_port() {
        for host in ["a", "127.0.0.1", "[::1]", "::1", "[::1%lo]"] {
            assert_eq!(split(&format!("{host}:7")), Some((host, 7)));
        }
        for invalid in ["a", ":7", "a:", "a:65536", "a:1,b:7", "tcp://a:7", "a b:7"] {
            assert_eq!(split(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn a_possible_secret_is_not_shown() {
        assert_eq!(shown("a:7"), "a:7");
        for secret in
            ["user:word@a", "password=word", "wss://a?word", "wss://a#word", "-----BEGIN KEY"]
        {
            assert!(shown(secret).starts_with("(not shown"), "{secret}");
        }
    }

    #[test]
    fn a_seed_is_its_own_only_if_it_cannot_lead_to_another_server() {
        for (seed, local, expected) in [
            ("192.0.2.1:7", "192.0.2.1:7", true),
            ("192.0.2.1:7", "0.0.0.0:7", false),
            ("192.0.2.9:9", "0.0.0.0:7", true),
            ("127.0.0.1:7", "0.0.0.0:7", true),
            ("127.0.0.1:8", "0.0.0.0:7", false),
            ("127.0.0.1:7", "192.0.2.1:7", false),
            ("localhost:7", "127.0.0.1:7", true),
            ("localhost:7", "[::1]:7", true),
            ("localhost:8", "[::1]:7", false),
            ("a:7", "0.0.0.0:7", false),
        ] {
            let found =
                is_own(seed, local.parse().expect("it is valid"), "192.0.2.9:9".parse().ok());
            assert_eq!(found, expected, "{seed} at {local}");
        }
    }
}
