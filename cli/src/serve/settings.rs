//! The flags of `serve` for limits and timeouts. Each has the name of its setting in the library.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::{Args, value_parser};
use hamok::embedding::ConfigError;
use hamok::{Config, Ticks};
use hamok_tokio::{Builder, ClientPort};

#[derive(Args, Clone, Copy)]
#[command(next_help_heading = "Limits and timeouts")]
pub(crate) struct Settings {
    /// How many servers can run at a time. A new group needs it if a seed leads to several servers
    #[arg(long, value_name = "COUNT")]
    max_servers: Option<NonZeroUsize>,
    /// The least time without a leader before an election [default: 500ms]
    #[arg(long, value_name = "TIME", value_parser = ticks)]
    election_timeout: Option<Ticks>,
    /// How long one attempt of a call may take [default: 5 election timeouts, at least 2500ms]
    #[arg(long, value_name = "TIME", value_parser = ticks)]
    request_timeout: Option<Ticks>,
    /// In a new group: how long a silent member keeps its locks [default: 10 election timeouts, at least 5s]
    #[arg(long, value_name = "TIME", value_parser = ticks)]
    lock_timeout: Option<Ticks>,
    /// Remove a member that is silent for this time, if three voters remain [default: never]
    #[arg(long, value_name = "TIME", value_parser = ticks)]
    remove_after: Option<Ticks>,
    /// How long a silent client keeps what it owns; at least five election timeouts [default: 15s]
    #[arg(long, value_name = "TIME", value_parser = time)]
    lease_time: Option<Duration>,
    /// The most connections of clients [default: 20000]
    #[arg(long, value_name = "COUNT")]
    max_clients: Option<NonZeroUsize>,
    /// The most bytes that wait for one client. One result may have half of them [default: 64MiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_waiting_bytes: Option<u64>,
    /// The most bytes that wait for all clients [default: 256MiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_total_waiting_bytes: Option<u64>,
    /// The memory for the latest changes, with which clients continue [default: 64MiB]
    #[arg(long, value_name = "BYTES", value_parser = crate::arguments::bytes)]
    history_bytes: Option<u64>,
    /// The size of the log at which the server takes a snapshot [default: 64MiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_log_bytes: Option<u64>,
    /// The largest state that the server accepts from a leader [default: 1GiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_snapshot_bytes: Option<u64>,
    /// The largest command, with its keys and values; at most 16MiB [default: 1MiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_entry_bytes: Option<u64>,
    /// The most bytes of log entries in one message [default: 64KiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    max_message_bytes: Option<u64>,
    /// The size of one piece of a snapshot [default: 32KiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    snapshot_chunk_bytes: Option<u64>,
    /// The work in one step of the node. A lower value shortens its pauses [default: 128KiB]
    #[arg(long, value_name = "BYTES", value_parser = size)]
    step_budget_bytes: Option<u64>,
    /// Keep the group at this format version, so that an upgrade can be undone [default: the latest]
    #[arg(long, value_name = "VERSION", value_parser = value_parser!(u8).range(1..=i64::from(Config::LATEST_VERSION)))]
    pub(super) newest_version: Option<u8>,
    /// The version of your types, in a group that also has your own servers [default: 0]
    #[arg(long, value_name = "VERSION")]
    schema_version: Option<u32>,
}

const TICK: Duration = Duration::from_millis(50);

impl Settings {
    /// Applies the flags, and adds the port to the builder.
    pub(super) fn apply(self, mut builder: Builder, port: ClientPort) -> Builder {
        let port = port.configure(|gateway| {
            set(&mut gateway.lease_time, self.lease_time);
            set(&mut gateway.max_clients, self.max_clients.map(NonZeroUsize::get));
            set(&mut gateway.max_waiting_bytes, self.max_waiting_bytes);
            set(&mut gateway.max_total_waiting_bytes, self.max_total_waiting_bytes);
        });

        if let Some(count) = self.max_servers {
            builder = builder.max_servers(count.get());
        }
        if let Some(bytes) = self.history_bytes {
            builder = builder.history_bytes(bytes);
        }
        builder.clients(port).tick(TICK).configure(move |config| self.configure(config))
    }

    fn configure(self, config: &mut Config) {
        set(&mut config.election_timeout, self.election_timeout);

        // Calls and locks must outlast an election, so their defaults grow with it.
        let election = config.election_timeout.get();
        config.request_timeout = config.request_timeout.max(Ticks::new(5 * election));
        config.lock_timeout = config.lock_timeout.max(Ticks::new(10 * election));
        set(&mut config.request_timeout, self.request_timeout);
        set(&mut config.lock_timeout, self.lock_timeout);
        config.remove_after = self.remove_after;

        set(&mut config.max_log_bytes, self.max_log_bytes);
        set(&mut config.max_snapshot_bytes, self.max_snapshot_bytes);
        set(&mut config.max_entry_bytes, self.max_entry_bytes);
        set(&mut config.max_message_bytes, self.max_message_bytes);
        set(&mut config.snapshot_chunk_bytes, self.snapshot_chunk_bytes);
        set(&mut config.step_budget_bytes, self.step_budget_bytes);
        set(&mut config.newest_version, self.newest_version);
        set(&mut config.schema_version, self.schema_version);
    }
}

/// Describes an invalid setting with flags and times, in place of fields and ticks.
#[expect(clippy::wildcard_enum_match_arm, reason = "no flag causes the other errors")]
pub(super) fn explain(error: ConfigError) -> String {
    match error {
        ConfigError::HeartbeatTooLong { heartbeat, .. } => {
            let millis = TICK.as_millis() * u128::from(heartbeat.get());
            format!("--election-timeout must be more than {millis}ms, the interval of heartbeats")
        }
        ConfigError::RemovalTooEarly { .. } => {
            "--remove-after must be at least --election-timeout".into()
        }
        ConfigError::LockTimeoutTooShort { .. } => {
            "--lock-timeout must be at least twice --election-timeout".into()
        }
        ConfigError::TooLong { field } => format!("--{} is too long", field.replace('_', "-")),
        ConfigError::EntryTooLarge { limit } => {
            format!("--max-entry-bytes must be at most {limit}")
        }
        ConfigError::MessageTooLarge { limit } => {
            format!("--max-message-bytes and --snapshot-chunk-bytes must be at most {limit}")
        }
        _ => error.to_string(),
    }
}

fn set<T>(setting: &mut T, flag: Option<T>) {
    if let Some(value) = flag {
        *setting = value;
    }
}

fn time(text: &str) -> Result<Duration, &'static str> {
    let time = humantime::parse_duration(text).ok().filter(|time| !time.is_zero());
    time.ok_or("expected a time above 0 with a unit, such as 500ms, 2s or 10min; a tick is 50ms")
}

fn ticks(text: &str) -> Result<Ticks, &'static str> {
    let count = time(text)?.as_nanos().div_ceil(TICK.as_nanos());
    let count = u32::try_from(count).map_err(|_| "this time is too long")?;
    Ok(Ticks::new(count.into()))
}

/// A smaller limit would refuse nearly everything, and usually lacks its unit.
fn size(text: &str) -> Result<u64, &'static str> {
    let bytes = crate::arguments::bytes(text)?;
    if bytes < 1000 { Err("expected at least 1kB; add a unit, such as MiB") } else { Ok(bytes) }
}
