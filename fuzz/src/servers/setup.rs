//! The settings of the servers.

use arbitrary::{Arbitrary, Result, Unstructured};
use hamok::clients::GatewaySettings;
use hamok::{Config, Ticks};
use hamok_server::{Invitation, Settings};

/// What all servers of a run have in common.
#[derive(Clone, Copy, Debug, Default)]
pub struct Setup {
    pub servers: usize,
    pub is_lobby: bool,
    pub has_disk: bool,
    pub has_gateway: bool,
    pub rejoins_if_damaged: bool,
    /// Whether the servers interpret their addresses as hosts and ports.
    pub has_sockets: bool,
    /// Whether each machine is compared with a second one, which doubles the work.
    pub has_twins: bool,
}

impl Setup {
    /// Returns the settings of a server. Without an invitation, the server of a lobby is its host.
    pub fn settings(self, server: usize, invitation: Option<&Invitation>) -> Settings {
        let address = ADDRESSES[server];
        let mut settings = Settings::new(address);
        settings.has_disk = self.has_disk;
        settings.is_in_memory = !self.has_disk;
        settings.rejoins_if_damaged = self.rejoins_if_damaged;
        settings.clients = self.has_gateway.then(GatewaySettings::default);
        settings.listens_at = address.parse().ok().filter(|_| self.has_sockets);
        settings.configure(lower_limits);

        match invitation {
            Some(invitation) => settings.join(invitation.clone()),
            None if self.is_lobby => settings.host(),
            None => settings.seeds = ADDRESSES.map(String::from)[..self.servers].to_vec(),
        }
        settings
    }
}

impl<'a> Arbitrary<'a> for Setup {
    fn arbitrary(u: &mut Unstructured<'a>) -> Result<Self> {
        Ok(Self {
            servers: *u.choose(&[3, 3, 2, 1])?,
            is_lobby: u.arbitrary()?,
            has_disk: u.arbitrary()?,
            has_gateway: u.arbitrary()?,
            rejoins_if_damaged: u.arbitrary()?,
            has_sockets: u.arbitrary()?,
            has_twins: true,
        })
    }
}

/// Lets a short run contain elections, timeouts and snapshots.
fn lower_limits(config: &mut Config) {
    config.election_timeout = Ticks::new(6);
    config.heartbeat_interval = Ticks::new(2);
    config.request_timeout = Ticks::new(20);
    config.max_log_entries = 16;
    config.trailing_log_bytes = 0;
}

/// Only texts: nothing opens a socket.
pub const ADDRESSES: [&str; 3] = ["192.0.2.1:7401", "192.0.2.2:7401", "192.0.2.3:7401"];
