//! Homes: private networks behind routers that translate addresses.

use hamok::internal::SortedMap;

use crate::setup::Rng;

#[derive(Debug, Default)]
pub(super) struct Homes {
    homes: Vec<Home>,
    /// The home of each host that has one.
    of_hosts: SortedMap<usize, HomeId>,
    /// The public addresses of the routers.
    ports: SortedMap<String, Port>,
}

/// Identifies a home of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeId(pub(super) usize);

/// How the router of a home behaves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Router {
    /// Whether its own hosts reach the ports that it forwards.
    pub hairpins: bool,
    /// Whether it refuses a connection that leads to no host. Otherwise it drops the packets.
    pub refuses: bool,
}

/// The addresses that a player in a home advertises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Advertised {
    /// It has no listener either.
    Nothing,
    Private,
    /// A port of its router that is not forwarded.
    ClosedPort,
    Forwarded,
    PrivateAndForwarded,
    ForwardedAndPrivate,
}

/// A host in a home.
#[derive(Clone, Debug)]
pub struct Resident {
    /// Its name for [`World::host`](super::World::host), since its address may exist in other homes.
    pub name: String,
    pub addresses: Vec<String>,
    pub(super) host: usize,
}

/// Where an attempt to connect ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Host(usize),
    Refused,
    Dropped,
}

#[derive(Debug)]
struct Home {
    router: Router,
    /// The host at each private address.
    hosts: SortedMap<String, usize>,
}

#[derive(Debug)]
struct Port {
    home: HomeId,
    /// `None` if the port is not forwarded.
    host: Option<usize>,
}

impl Homes {
    pub(super) fn add(&mut self, router: Router) -> HomeId {
        self.homes.push(Home { router, hosts: SortedMap::new() });
        HomeId(self.homes.len() - 1)
    }

    /// Returns the next private address of a home. All homes give out the same ones.
    pub(super) fn free_address(&self, home: HomeId) -> String {
        format!("{PRIVATE}1.{}:7401", self.homes[home.0].hosts.len() + 2)
    }

    pub(super) fn add_host(&mut self, home: HomeId, host: usize, address: &str) {
        assert!(address.starts_with(PRIVATE), "{address} is public");
        self.homes[home.0].hosts.insert(address.to_owned(), host);
        self.of_hosts.insert(host, home);
    }

    /// Returns a new public address of a router, which it forwards to `host`.
    pub(super) fn add_port(&mut self, home: HomeId, host: Option<usize>) -> String {
        let address = format!("198.51.100.{}:{}", home.0 + 1, 7_401 + self.ports.len());
        self.ports.insert(address.clone(), Port { home, host });
        address
    }

    pub(super) fn are_together(&self, one: usize, other: usize) -> bool {
        self.of_hosts.get(&one).is_some_and(|home| self.of_hosts.get(&other) == Some(home))
    }

    /// Returns where a connection from a host ends. `None` if the address belongs to no home.
    pub(super) fn route(&self, from: usize, address: &str) -> Option<Route> {
        let origin = self.of_hosts.get(&from).copied();
        if address.starts_with(PRIVATE) {
            let Some(origin) = origin else { return Some(Route::Dropped) };
            let home = &self.homes[origin.0];
            return Some(home.router.route(home.hosts.get(address).copied()));
        }

        let port = self.ports.get(address)?;
        let router = self.homes[port.home.0].router;
        let is_passed = router.hairpins || origin != Some(port.home);
        Some(router.route(port.host.filter(|_| is_passed)))
    }
}

impl Router {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        Self { hairpins: rng.chance(400_000), refuses: rng.chance(400_000) }
    }

    fn route(self, host: Option<usize>) -> Route {
        match host {
            Some(host) => Route::Host(host),
            None if self.refuses => Route::Refused,
            None => Route::Dropped,
        }
    }
}

/// The start of all private addresses.
pub(super) const PRIVATE: &str = "192.168.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_leads_to_different_hosts_from_different_homes() {
        let mut homes = Homes::default();
        let plain = homes.add(Router::default());
        let other = homes.add(Router { hairpins: true, refuses: true });
        for (host, home) in [plain, plain, other].into_iter().enumerate() {
            homes.add_host(home, host, &homes.free_address(home));
        }
        let to_first = homes.add_port(plain, Some(0));
        let to_last = homes.add_port(other, Some(2));
        let closed = homes.add_port(other, None);

        for (from, address, expected) in [
            (1, "192.168.1.2:7401", Route::Host(0)),
            (2, "192.168.1.2:7401", Route::Host(2)),
            (2, "192.168.1.3:7401", Route::Refused),
            (9, "192.168.1.2:7401", Route::Dropped),
            (2, &to_first, Route::Host(0)),
            (1, &to_first, Route::Dropped),
            (2, &to_last, Route::Host(2)),
            (0, &closed, Route::Refused),
        ] {
            assert_eq!(homes.route(from, address), Some(expected), "{from} to {address}");
        }
        assert_eq!(homes.route(0, "10.0.0.1:7401"), None);
    }
}
