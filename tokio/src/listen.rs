//! Checks the addresses that the program has set, and listens for connections.

use std::io;
use std::net::SocketAddr;

use hamok_server::address::{MAX_ADDRESS_BYTES, NO_ADDRESS, is_unspecified, shown, split};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, lookup_host};

use crate::builder::{Builder, LobbyStart};
use crate::error::StartError;

/// Returns the listener of a node, or `None` for a guest.
pub(crate) async fn open(
    builder: &mut Builder,
    may_be_public: bool,
) -> Result<Option<TcpListener>, StartError> {
    if builder.settings.address != NO_ADDRESS {
        return bind(builder, may_be_public).await.map(Some);
    }

    let Builder { settings, listen, lobby, .. } = builder;
    if *lobby != Some(LobbyStart::Join)
        || listen.is_some()
        || !settings.further_addresses.is_empty()
    {
        return Err(StartError::GuestWithAddress);
    }

    // A saved invitation of release 0.1.2 may list guests.
    for seed in settings.seeds.iter().filter(|seed| *seed != NO_ADDRESS) {
        let address = shown(seed).to_owned();
        let Some((host, _)) = split(seed) else {
            return Err(StartError::InvalidAddress { address });
        };
        let is_loopback = seed.parse().is_ok_and(|target: SocketAddr| target.ip().is_loopback());
        if !may_be_public && !is_loopback && !is_local_name(host) {
            return Err(StartError::UnencryptedInvitation { address });
        }
    }
    Ok(None)
}

/// Listens at `listen`, or else at the advertised address. Adds the socket to the settings.
async fn bind(builder: &mut Builder, may_be_public: bool) -> Result<TcpListener, StartError> {
    let Builder { settings, listen, lobby, .. } = builder;
    let advertised = settings.address.as_str();
    if advertised.len() > MAX_ADDRESS_BYTES {
        return Err(StartError::AddressTooLong { bytes: advertised.len() });
    }
    let address = listen.as_deref().unwrap_or(advertised);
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

    let listener = match targets[..] {
        [any @ SocketAddr::V6(_)] if lobby.is_some() && any.ip().is_unspecified() => {
            bind_dual_stack(any)
        }
        _ => TcpListener::bind(&*targets).await,
    };
    let listener = listener.map_err(|error| {
        let is_foreign = error.kind() == io::ErrorKind::AddrNotAvailable;
        if is_foreign { with_advice(error) } else { failed(error) }
    })?;
    let local = listener.local_addr().map_err(failed)?;

    warn_if_loopback(address, local);
    if is_unspecified(advertised) {
        if lobby.is_none() {
            tracing::warn!(
                "other machines cannot connect to {advertised}; pass it to `listen`, and a name or an \
                 IP address of this machine to `Node::builder`"
            );
        } else if local.ip().is_unspecified() {
            match addresses_of_machine(local) {
                Ok(addresses) => settings.further_addresses.extend(addresses),
                Err(error) => tracing::warn!(%error, "cannot list the addresses of this machine"),
            }
        }
    }

    let is_other_socket = |seed: &String| seed.parse().is_ok_and(|it: SocketAddr| it != local);
    if settings.seeds.iter().any(is_other_socket) {
        let targets: Vec<_> = lookup_host(advertised).await.into_iter().flatten().collect();
        settings.resolves_to = if let [only] = targets[..] { Some(only) } else { None };
    }
    (settings.listens_at, settings.is_forwarded) = (Some(local), address != advertised);
    Ok(listener)
}

/// Accepts both IPv6 and IPv4. That is the default on Linux, but not on Windows.
fn bind_dual_stack(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    SockRef::from(&socket).set_only_v6(false)?;
    // On Windows, this option would allow a second listener on the port.
    socket.set_reuseaddr(!cfg!(windows))?;

    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Returns where other machines may reach a listener on all interfaces. It sends no packet.
fn addresses_of_machine(listener: SocketAddr) -> io::Result<Vec<String>> {
    let mut interfaces = if_addrs::get_if_addrs()?;
    // An invitation contains only some addresses, and a machine may have many temporary ones of IPv6.
    interfaces.sort_by_key(|interface| interface.ip().is_ipv6());

    let mut addresses = Vec::new();
    for interface in interfaces {
        let ip = interface.ip();
        // A link-local address of IPv6 needs a zone, which differs on each machine.
        let is_usable = ip.is_ipv4() || listener.is_ipv6() && !interface.is_link_local();
        if is_usable && interface.is_oper_up() && !ip.is_loopback() {
            addresses.push(SocketAddr::new(ip, listener.port()).to_string());
        }
    }
    Ok(addresses)
}

fn warn_if_loopback(listen: &str, local: SocketAddr) {
    let is_name = listen.parse::<SocketAddr>().is_err()
        && !split(listen).is_some_and(|(host, _)| is_local_name(host));
    let (ip, port) = (local.ip(), local.port());
    if is_name && ip.is_loopback() {
        tracing::warn!(
            "{listen} resolves to {ip} on this machine, so other machines cannot connect; call \
             `listen(\"0.0.0.0:{port}\")`, or correct the name in /etc/hosts"
        );
    }
}

fn is_local_name(host: &str) -> bool {
    host.rsplit('.').next() == Some("localhost")
}

/// The most connections that wait to be accepted.
const BACKLOG: u32 = 128;
