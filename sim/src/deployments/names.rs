//! Names and load balancers.

use std::net::SocketAddr;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok_server::Cause;

#[derive(Debug, Default)]
pub struct Names {
    names: SortedMap<String, Targets>,
    /// The targets of each load balancer. The first one gets the next connection.
    balancers: SortedMap<String, Vec<String>>,
    /// The socket address of each host that is known by its name.
    sockets: SortedMap<String, String>,
    pub(super) fails_until: Duration,
    pub(super) is_stale_until: Duration,
}

/// The addresses of a name.
#[derive(Debug, Default)]
struct Targets {
    current: Vec<String>,
    /// Those before its last change.
    former: Vec<String>,
}

impl Names {
    /// Lets a name lead to these targets.
    pub fn set(&mut self, name: &str, targets: &[String]) {
        let entry = self.names.entry(name.to_owned()).or_default();
        if entry.current != targets {
            entry.former = std::mem::replace(&mut entry.current, targets.to_vec());
        }
    }

    /// Lets a load balancer at `address` connect to the running targets in turn.
    pub fn balance(&mut self, address: &str, targets: &[String]) {
        self.balancers.insert(address.to_owned(), targets.to_vec());
    }

    /// Lets the name of a host lead to a socket address, which leads to that host.
    pub(super) fn add_host(&mut self, name: &str, socket: String) {
        let targets = Targets { current: vec![socket.clone()], former: vec![socket.clone()] };
        self.names.insert(name.to_owned(), targets);
        self.sockets.insert(name.to_owned(), socket);
    }

    pub(super) fn resolve(&self, address: &str, now: Duration) -> Result<Vec<String>, Cause> {
        if address.parse::<SocketAddr>().is_ok() {
            return Ok(vec![address.to_owned()]);
        }

        let targets = match self.names.get(address) {
            Some(_) if now < self.fails_until => &[][..],
            Some(targets) if now < self.is_stale_until => &targets.former,
            Some(targets) => &targets.current,
            None => &[],
        };
        if targets.is_empty() {
            return Err(Cause::Unreachable("the lookup has failed".into()));
        }
        Ok(targets
            .iter()
            .map(|target| self.sockets.get(target).unwrap_or(target).clone())
            .collect())
    }

    /// Returns where a connection ends. `None` if that is a load balancer without a running target.
    pub(super) fn forward(
        &mut self,
        address: &str,
        is_running: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let Some(targets) = self.balancers.get_mut(address) else {
            let host = self.sockets.iter().find(|(_, socket)| *socket == address);
            return Some(host.map_or(address, |(name, _)| name).to_owned());
        };

        let position = targets.iter().position(|target| is_running(target))?;
        let chosen = targets[position].clone();
        targets.rotate_left(position + 1);
        Some(chosen)
    }
}
