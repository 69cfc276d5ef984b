//! How a simulated server is started.

use std::time::Duration;

use hamok::Config;
use hamok_server::Settings;
use hamok_server::address::NO_ADDRESS;

use super::homes::Resident;

/// The settings of a server, and the properties of its process.
#[derive(Debug)]
pub struct Spec {
    pub(super) settings: Settings,
    pub(super) listen: String,
    pub(super) folder: Option<FolderId>,
    pub(super) frame: Option<Duration>,
    /// The speed of its clock, in thousandths.
    pub(super) speed: u32,
}

/// Identifies a data folder of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FolderId(pub(super) usize);

/// The public address of a router that forwards ports.
pub(super) const ROUTER: &str = "203.0.113.1";

impl Spec {
    /// Describes a server without a disk.
    #[must_use]
    pub fn new(address: &str, seeds: &[String]) -> Self {
        let mut settings = Settings::new(address);
        settings.is_in_memory = true;
        settings.seeds = seeds.to_vec();
        settings.listens_at = address.parse().ok();

        let spec =
            Self { settings, listen: address.to_owned(), folder: None, frame: None, speed: 1_000 };
        spec.configure(|_| {})
    }

    /// Describes a player without a disk in a home. It still has to host or join a lobby.
    #[must_use]
    pub fn at_home(resident: &Resident) -> Self {
        let mut spec = Self::new(NO_ADDRESS, &[]);
        if let Some((first, further)) = resident.addresses.split_first() {
            spec = Self::new(first, &[]).listen("0.0.0.0:7401");
            spec.settings.further_addresses = further.to_vec();
        }
        Self { listen: resident.name.clone(), ..spec }
    }

    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut Settings)) -> Self {
        change(&mut self.settings);
        self
    }

    /// Use this instead of [`Settings::configure`], since the checkers need verbose events.
    #[must_use]
    pub fn configure(mut self, configure: impl FnOnce(&mut Config) + Send + 'static) -> Self {
        self.settings.configure(|config| {
            configure(config);
            config.verbose = true;
        });
        self
    }

    #[must_use]
    pub fn max_servers(self, count: usize) -> Self {
        self.with(|settings| settings.max_servers = Some(count))
    }

    #[must_use]
    pub fn folder(mut self, folder: FolderId) -> Self {
        self.folder = Some(folder);
        self.settings.has_disk = true;
        self
    }

    /// Lets it listen at another address than it advertises.
    #[must_use]
    pub fn listen(mut self, target: &str) -> Self {
        self.listen = target.to_owned();
        self.settings.listens_at = target.parse().ok();
        self.settings.is_forwarded = true;
        self
    }

    /// Lets it listen on all interfaces if its address is a name or a forwarded port.
    pub(super) fn with_socket_of_address(mut self) -> Self {
        let settings = &mut self.settings;
        settings.is_forwarded = settings.address.starts_with(ROUTER);
        if settings.is_forwarded || settings.listens_at.is_none() {
            settings.listens_at = "0.0.0.0:7401".parse().ok();
        }
        self
    }

    /// Lets it step at a fixed rate, as a game does. Otherwise it steps whenever it has work.
    #[must_use]
    pub fn steps_per_second(self, rate: u32) -> Self {
        Self { frame: Some(Duration::from_secs(1) / rate), ..self }
    }
}
