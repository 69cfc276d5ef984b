//! What an adapter measures for the checks of health: the space on its disk, and its certificates.

/// The space on the disk of a data folder, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskSpace {
    /// What the server may still use.
    pub free: u64,
    /// The size of the file system.
    pub total: u64,
    /// The size of the file `log`.
    pub log: u64,
}

/// A certificate that the transport uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    pub(super) role: CertificateRole,
    pub(super) subject: String,
    pub(super) lifetime: i64,
    pub(super) seconds_left: i64,
    pub(super) is_for_clients: bool,
}

/// What a certificate is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateRole {
    /// The certificate of this server.
    Own,
    /// A certificate that follows it in its chain.
    Intermediate,
    /// An authority of the servers.
    Authority,
    /// An authority of the operators.
    Operators,
}

impl DiskSpace {
    /// Describes a disk with this free and total space, and a log of this size.
    #[must_use]
    pub fn new(free: u64, total: u64, log: u64) -> Self {
        Self { free, total, log }
    }

    /// Returns how much should be free: the log can double, and is then written again beside itself.
    #[must_use]
    pub fn needed(self) -> u64 {
        self.log.saturating_mul(2).saturating_add((self.total / 10).min(1 << 30))
    }
}

impl Certificate {
    /// Describes a certificate that is valid from `start` to `end`. All times are seconds since 1970.
    #[must_use]
    pub fn new(role: CertificateRole, subject: String, (start, end): (i64, i64), now: i64) -> Self {
        Self {
            role,
            subject,
            lifetime: end.saturating_sub(start),
            seconds_left: end.saturating_sub(now),
            is_for_clients: false,
        }
    }

    /// Marks it as a certificate of the port for clients. Its problem then names that port.
    #[must_use]
    pub fn for_clients(self) -> Self {
        Self { is_for_clients: true, ..self }
    }
}
