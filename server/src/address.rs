//! Addresses of the form `host:port`.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

/// The maximum length of an advertised address.
pub const MAX_ADDRESS_BYTES: usize = 255;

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
    let is_secret = address.contains(['@', '=']) || address.contains("-----BEGIN");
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
