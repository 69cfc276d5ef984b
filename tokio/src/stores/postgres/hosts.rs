//! The hosts of a URL, and their addresses.
//!
//! The client limits only the time until TCP connects. If a server hangs, its kernel still accepts connections, so the
//! client would never try the next host. Therefore the client gets one address at a time.

use std::net::IpAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::time::timeout;
use tokio_postgres::Config;

use super::error::Error;
use super::options::Options;
use super::refusal::PostgresUrlError;

pub(super) struct Hosts {
    list: Vec<Host>,
    is_random: bool,
}

#[derive(Clone)]
pub(super) struct Host {
    /// A name, an IP address, or the folder of a Unix socket.
    name: String,
    /// `None` for a Unix socket, and for a name that is not resolved yet.
    address: Option<IpAddr>,
    port: u16,
}

/// How far connections go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    UnixSockets,
    Loopback,
    OtherMachines,
}

const DEFAULT_PORT: u16 = 5432;

impl Hosts {
    pub(super) fn new(options: &mut Options) -> Result<Self, PostgresUrlError> {
        let [names, addresses, ports] = ["host", "hostaddr", "port"].map(|name| {
            let list = options.take(name);
            list.map_or(Vec::new(), |list| list.split(',').map(String::from).collect())
        });
        let count = names.len().max(addresses.len()).max(1);
        if !names.is_empty() && !addresses.is_empty() && names.len() != addresses.len() {
            return Err(options.invalid("hostaddr", "a list with one address for each host"));
        }
        if ports.len() > 1 && ports.len() != count {
            return Err(options.invalid("port", "one for all hosts, or a list with one for each"));
        }

        let mut list = Vec::new();
        for position in 0..count {
            let name = names.get(position).map_or("", String::as_str);
            let address = addresses.get(position).map_or("", String::as_str);
            let port = ports.get(position).or(ports.first()).map_or("", String::as_str);
            list.push(Host::new(name, address, port, options)?);
        }

        let orders = [("disable", false), ("random", true)];
        let is_random = options.take_choice("load_balance_hosts", &orders)?.unwrap_or(false);
        Ok(Self { list, is_random })
    }

    pub(super) fn reach(&self) -> Reach {
        self.list.iter().map(Host::reach).max().expect("there is a host")
    }

    /// Returns the hosts in the order in which a connection tries them.
    pub(super) fn in_order(&self) -> Vec<Host> {
        self.ordered(self.list.clone())
    }

    /// Returns a host once for each of its addresses.
    pub(super) async fn resolve(&self, host: &Host, limit: Duration) -> Result<Vec<Host>, Error> {
        if host.address.is_some() || host.reach() == Reach::UnixSockets {
            return Ok(vec![host.clone()]);
        }
        let found = timeout(limit, lookup_host((host.name.as_str(), host.port))).await;
        let found = found.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(Error::Lookup)?;
        let with_address = found.map(|found| Host { address: Some(found.ip()), ..host.clone() });
        Ok(self.ordered(with_address.collect()))
    }

    fn ordered(&self, mut hosts: Vec<Host>) -> Vec<Host> {
        if self.is_random {
            hosts.sort_by_cached_key(|_| getrandom::u32().ok());
        }
        hosts
    }
}

impl Host {
    /// Each text may be empty.
    fn new(
        name: &str,
        address: &str,
        port: &str,
        options: &Options,
    ) -> Result<Self, PostgresUrlError> {
        // The client begins no handshake without a name. After a mistyped separator, a name contains the password.
        let name = if name.is_empty() { address } else { name };
        if name.is_empty() || name.contains('=') || (name.contains('@') && !name.starts_with('/')) {
            let expected = "a name, an IP address, or the folder of a Unix socket";
            return Err(options.invalid("host", expected));
        }

        let address = match address {
            "" => name.parse().ok(),
            text => Some(text.parse().map_err(|_| options.invalid("hostaddr", "an IP address"))?),
        };
        let port =
            if port.is_empty() { Some(DEFAULT_PORT) } else { port.trim_ascii().parse().ok() };
        let port = port.filter(|port| *port > 0);
        let port = port.ok_or_else(|| options.invalid("port", "a number from 1 to 65535"))?;
        Ok(Self { name: name.into(), address, port })
    }

    /// Decides without DNS, since a name could resolve to loopback now, and to another machine later.
    pub(super) fn reach(&self) -> Reach {
        match self.address {
            Some(address) if address.to_canonical().is_loopback() => Reach::Loopback,
            None if self.name.eq_ignore_ascii_case("localhost") => Reach::Loopback,
            None if cfg!(unix) && self.name.starts_with('/') => Reach::UnixSockets,
            Some(_) | None => Reach::OtherMachines,
        }
    }

    /// Names the host in messages.
    pub(super) fn label(&self) -> String {
        format!("`{}` (port {})", self.name, self.port)
    }

    /// Returns `settings`, which have no host, with this one.
    pub(super) fn add_to(&self, settings: &Config) -> Config {
        let mut config = settings.clone();
        config.host(&self.name).port(self.port);
        if let Some(address) = self.address {
            config.hostaddr(address);
        }
        config
    }
}

#[cfg(test)]
mod tests {
    use super::super::url::parse;
    use super::*;

    #[test]
    fn each_host_has_its_port() {
        for (url, expected) in [
            ("postgres://a,b:2/game", "`a` (port 5432), `b` (port 2)"),
            ("postgres://a,b/game?port=1", "`a` (port 1), `b` (port 1)"),
            ("postgres:///game?host=a,b&port=1,2", "`a` (port 1), `b` (port 2)"),
            ("hostaddr=::1", "`::1` (port 5432)"),
            ("host=a,b port=1,2,3", "`port` must be one for all hosts"),
            ("host=a port=0", "`port` must be a number"),
            ("host=a,b hostaddr=::1", "one address for each host"),
            ("host=a;password=b", "`host` must be a name"),
            ("postgres:///game", "`host` must be a name"),
        ] {
            match Hosts::new(&mut parse(url).expect(url)) {
                Ok(hosts) => {
                    let labels: Vec<_> = hosts.list.iter().map(Host::label).collect();
                    assert_eq!(labels.join(", "), expected, "{url}");
                }
                Err(error) => assert!(error.to_string().contains(expected), "{url}: {error}"),
            }
        }
    }
}
