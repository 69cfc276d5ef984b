//! Names and load balancers.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use hamok_server::Cause;

#[derive(Debug, Default)]
pub struct Names {
    /// The targets of each name, and those before its last change.
    names: BTreeMap<String, [Vec<String>; 2]>,
    /// The targets of each load balancer. The first one gets the next connection.
    balancers: BTreeMap<String, Vec<String>>,
    pub(super) fails_until: Duration,
    pub(super) is_stale_until: Duration,
}

impl Names {
    /// Lets a name lead to these targets.
    pub fn set(&mut self, name: &str, targets: &[String]) {
        let [current, former] = self.names.entry(name.to_owned()).or_default();
        if current != targets {
            *former = std::mem::replace(current, targets.to_vec());
        }
    }

    /// Lets a load balancer at `address` connect to the running targets in turn.
    pub fn balance(&mut self, address: &str, targets: &[String]) {
        self.balancers.insert(address.to_owned(), targets.to_vec());
    }

    pub(super) fn resolve(&self, address: &str, now: Duration) -> Result<Vec<String>, Cause> {
        if address.parse::<SocketAddr>().is_ok() {
            return Ok(vec![address.to_owned()]);
        }
        let entry = self.names.get(address).filter(|_| now >= self.fails_until);
        let targets = entry.map(|it| it[usize::from(now < self.is_stale_until)].clone());
        let failed = || Cause::Unreachable("the lookup has failed".into());
        targets.filter(|it| !it.is_empty()).ok_or_else(failed)
    }

    /// Returns where a connection ends. `None` if that is a load balancer without a running target.
    pub(super) fn forward(&mut self, target: &str, runs: impl Fn(&str) -> bool) -> Option<String> {
        let Some(targets) = self.balancers.get_mut(target) else { return Some(target.to_owned()) };
        let position = targets.iter().position(|it| runs(it))?;
        targets.rotate_left(position + 1);
        targets.last().cloned()
    }
}
