//! Checks the addresses that the program has set, and listens for connections.

use std::io;
use std::net::SocketAddr;

use hamok_server::Settings;
use hamok_server::address::{MAX_ADDRESS_BYTES, shown, split};
use tokio::net::{TcpListener, lookup_host};

use crate::error::StartError;

/// Listens at `listen`, or else at the advertised address. Adds the socket to the settings.
pub(crate) async fn bind(
    settings: &mut Settings,
    listen: Option<&str>,
    may_be_public: bool,
) -> Result<TcpListener, StartError> {
    let advertised = settings.address.as_str();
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
    let local = listener.local_addr().map_err(failed)?;
    warn_if_unreachable(advertised, address, local);
    let is_other_socket = |seed: &String| seed.parse().is_ok_and(|it: SocketAddr| it != local);
    if settings.seeds.iter().any(is_other_socket) {
        let targets: Vec<_> = lookup_host(advertised).await.into_iter().flatten().collect();
        settings.resolves_to = if let [only] = targets[..] { Some(only) } else { None };
    }
    (settings.listens_at, settings.is_forwarded) = (Some(local), address != advertised);
    Ok(listener)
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
