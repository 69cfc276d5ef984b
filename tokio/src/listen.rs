//! Checks the addresses that the program has set, and listens for connections.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::{TcpListener, lookup_host};

use crate::error::{MAX_ADDRESS_BYTES, StartError};

/// Listens at `listen`, or else at the advertised address.
pub(crate) async fn bind(
    advertised: &str,
    listen: Option<&str>,
    may_be_public: bool,
) -> Result<TcpListener, StartError> {
    if advertised.len() > MAX_ADDRESS_BYTES {
        return Err(StartError::AddressTooLong { bytes: advertised.len() });
    }
    let address = listen.unwrap_or(advertised);
    let failed = |error| StartError::Listen { address: shown(address).into(), error };
    let with_advice = |error: io::Error| {
        let advice = match split(address) {
            Some((_, port)) => format!(
                "use a name or an IP address of this machine, or call `listen(\"0.0.0.0:{port}\")` \
                 if only the other servers can resolve or reach this one"
            ),
            None => "write a host and a port, such as `server1:7401`".to_owned(),
        };
        failed(io::Error::new(error.kind(), format!("{error}; {advice}")))
    };
    let targets: Vec<SocketAddr> = lookup_host(address).await.map_err(with_advice)?.collect();
    if !may_be_public && let Some(open) = targets.iter().find(|it| !it.ip().is_loopback()) {
        return Err(StartError::Unencrypted { address: *open });
    }
    let listener = TcpListener::bind(&*targets).await.map_err(|error| {
        let is_foreign = error.kind() == io::ErrorKind::AddrNotAvailable;
        if is_foreign { with_advice(error) } else { failed(error) }
    })?;
    warn_if_unreachable(advertised, address, listener.local_addr().map_err(failed)?);
    Ok(listener)
}

/// Fails unless an address consists of a host and a port.
pub(crate) fn check(address: &str) -> Result<(), StartError> {
    split(address)
        .map(drop)
        .ok_or_else(|| StartError::InvalidAddress { address: shown(address).into() })
}

/// Returns an address for a message. The URL of a store or a key may have been passed in its place.
pub(crate) fn shown(address: &str) -> &str {
    let is_secret = address.contains(['@', '=']) || address.contains("-----BEGIN");
    if is_secret { "(not shown, since it may contain a password)" } else { address }
}

/// Whether a seed can only ever lead to this node. Another name may lead to more servers later.
pub(crate) async fn is_own(seed: &str, advertised: &str, listener: &TcpListener) -> bool {
    let Ok(local) = listener.local_addr() else { return seed == advertised };
    let accepts = |target: SocketAddr| {
        let is_covered = local.ip().is_unspecified() && target.ip().is_loopback();
        target == local || is_covered && target.port() == local.port()
    };
    match (seed.parse(), split(seed)) {
        _ if seed == advertised => true,
        (Ok(target), _) => {
            accepts(target) || lookup_host(advertised).await.is_ok_and(|own| own.eq([target]))
        }
        (Err(_), Some(("localhost", port))) => {
            accepts((Ipv4Addr::LOCALHOST, port).into())
                || accepts((Ipv6Addr::LOCALHOST, port).into())
        }
        (Err(_), _) => false,
    }
}

fn warn_if_unreachable(advertised: &str, listen: &str, local: SocketAddr) {
    let is_local_name = |(host, _): (&str, u16)| host.rsplit('.').next() == Some("localhost");
    let is_name =
        listen.parse::<SocketAddr>().is_err() && !split(listen).is_some_and(is_local_name);
    let (ip, port) = (local.ip(), local.port());
    if is_name && ip.is_loopback() {
        tracing::warn!(
            "{listen} resolves to {ip} on this machine, so other machines cannot connect; call \
             `listen(\"0.0.0.0:{port}\")`, or correct the name in /etc/hosts"
        );
    }
    if advertised.parse().is_ok_and(|address: SocketAddr| address.ip().is_unspecified()) {
        tracing::warn!(
            "other machines cannot connect to {advertised}; pass it to `listen`, and a name or an \
             IP address of this machine to `Node::builder`"
        );
    }
}

/// Returns the host and the port of an address.
fn split(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_name = !host.is_empty() && !host.contains([':', '/', ',', ' ']);
    let without_zone = host.split('%').next()?.trim_matches(['[', ']']);
    (is_name || without_zone.parse::<Ipv6Addr>().is_ok()).then_some((host, port.parse().ok()?))
}
