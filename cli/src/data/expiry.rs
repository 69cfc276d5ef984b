//! `expire`, `ttl`, and the time of `set --ttl`.

use std::time::Duration;

use clap::Args;
use hamok::Ticks;
use serde_json::json;

use super::target::Target;
use crate::arguments::time;
use crate::connection::Connection;
use crate::console::Console;
use crate::encoded::DataMap;
use crate::exit::Result;

#[derive(Args)]
pub(crate) struct Expire {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string
    #[arg(allow_negative_numbers = true)]
    key: String,
    /// Seconds, a time such as 500ms, 10min or 2h, or `never`
    #[arg(value_parser = Lifetime::parse)]
    time: Lifetime,
}

#[derive(Args)]
pub(crate) struct Ttl {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string
    #[arg(allow_negative_numbers = true)]
    key: String,
}

#[derive(Clone, Copy)]
pub(super) enum Lifetime {
    Limited(Duration),
    Unlimited,
}

/// A hundred years.
const MAX_TIME: Duration = Duration::from_secs(36_525 * 24 * 60 * 60);

impl Expire {
    pub(super) async fn run(self, console: Console) -> Result {
        let map = self.target.map()?;
        let key = self.target.key(&self.key)?;

        let exists = Connection::run(&self.target.servers, async |connection| {
            let key = self.target.find(connection, &key).await?;
            connection.call(self.time.apply(map, connection).renew(&key)).await
        })
        .await?;
        if !exists {
            return Err(self.target.missing(&key.data));
        }

        let seconds = match self.time {
            Lifetime::Limited(time) => Some(time.as_secs_f64()),
            Lifetime::Unlimited => None,
        };
        console.result("Stored.", &json!({ "seconds": seconds }))
    }
}

impl Ttl {
    pub(super) async fn run(self, console: Console) -> Result {
        let map = self.target.map()?;
        let given = self.target.key(&self.key)?;
        let connection = Connection::open(&self.target.servers).await?;
        let key = self.target.find(&connection, &given).await?;

        let Some(left) = connection.call(map.read_time_left(&key)).await? else {
            self.target.confirm_absence(&connection, &key).await?;
            return Err(self.target.missing(&given.data));
        };

        let Some(left) = left else { return console.result("never", &json!({ "seconds": null })) };
        let nanos = u128::from(left.get()) * nanos_per_tick(&connection);
        let seconds = u64::try_from(nanos.div_ceil(1_000_000_000)).unwrap_or(u64::MAX);
        console.result(seconds, &json!({ "seconds": seconds }))
    }
}

impl Lifetime {
    pub(super) fn limited(text: &str) -> std::result::Result<Self, &'static str> {
        match time(text)? {
            time if !time.is_zero() && time <= MAX_TIME => Ok(Self::Limited(time)),
            _ => Err("the time must be more than 0, and at most 100 years"),
        }
    }

    /// Returns a handle that writes entries with this lifetime. It rounds up, so that none expires early.
    pub(super) fn apply(self, map: DataMap, connection: &Connection) -> DataMap {
        let Self::Limited(time) = self else { return map };
        let ticks = time.as_nanos().div_ceil(nanos_per_tick(connection));
        map.expires_after(Ticks::new(ticks.try_into().expect("the time is limited")))
    }

    fn parse(text: &str) -> std::result::Result<Self, &'static str> {
        if text == "never" { Ok(Self::Unlimited) } else { Self::limited(text) }
    }
}

fn nanos_per_tick(connection: &Connection) -> u128 {
    MAX_TIME.as_nanos() / u128::from(connection.client.ticks(MAX_TIME).get().max(1))
}
