//! Opens connections, with or without TLS.
//!
//! A connection tries each address in the first way that `sslmode` permits. Only then does it fall back to the second
//! way, so with `prefer`, a host with TLS precedes one without.

use std::time::Duration;

use tokio::time::timeout;
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::{Config, NoTls};

use super::connection::{Connection, TIMEOUT};
use super::error::{Error, Failure};
use super::hosts::{self, Host, Hosts};
use super::refusal::unusable_tls;
#[cfg(feature = "postgres-tls")]
use super::tls::{Handshake, Tls};
use super::url::{self, Mode, Options, Wanted};
use super::warnings::Warnings;
use crate::stores::password::PasswordSource;

/// The settings of a URL that this build can serve.
pub(super) struct Connector {
    /// They have no host and no TLS.
    pub(super) settings: Config,
    pub(super) password: Option<PasswordSource>,
    hosts: Hosts,
    wanted: Wanted,
    /// The time for each attempt.
    limit: Duration,
    #[cfg(feature = "postgres-tls")]
    tls: Option<Tls>,
    /// Where the URL may not do what its author expects. A program may create the store before its logger, so
    /// connections log these.
    doubts: Vec<String>,
    warnings: Warnings,
}

/// How an attempt connects.
enum Way {
    Plain,
    #[cfg(feature = "postgres-tls")]
    Tls(Handshake),
}

/// It suffices to skip an address that drops packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
/// The least `connect_timeout` of libpq before version 17.
const MIN_TIMEOUT: Duration = Duration::from_secs(2);

impl Connector {
    pub(super) fn new(url: &str) -> Result<Self, tokio_postgres::Error> {
        let (config, options) = url::parse(url)?;
        let mode = mode(&config, &options)?;

        let mut doubts = Vec::from_iter(hosts::ambiguity(&config, &options));
        let names_files = !options.sslrootcert.is_empty() || !options.sslcert.is_empty();
        if names_files && mode != Mode::Disable && !cfg!(feature = "postgres-tls") {
            doubts.push(FILES_ARE_IGNORED.into());
        }

        Ok(Self {
            settings: settings(&config, &options),
            password: None,
            hosts: Hosts::new(&config, &options),
            wanted: options.wanted,
            limit: config.get_connect_timeout().map_or(CONNECT_TIMEOUT, |it| MIN_TIMEOUT.max(*it)),
            #[cfg(feature = "postgres-tls")]
            tls: (mode != Mode::Disable).then(|| Tls::new(mode, &options)).transpose()?,
            doubts,
            warnings: Warnings::default(),
        })
    }

    pub(super) async fn open(&self) -> Result<Connection, Error> {
        for doubt in &self.doubts {
            self.warnings.log(doubt);
        }
        let settings = self.current_settings().await?;
        let (first_way, second_way) = self.ways().await;

        let (mut failures, mut fallbacks) = (Vec::new(), Vec::new());
        for host in self.hosts.in_order()? {
            let addresses = self.hosts.resolve(&host, self.limit).await.unwrap_or_else(|error| {
                failures.push(Failure { label: host.label, error });
                Vec::new()
            });
            for host in addresses {
                let error = match self.attempt(&host.add_to(&settings), &first_way).await {
                    Ok(connection) => return Ok(connection),
                    Err(error) => error,
                };
                if first_way.may_fall_back(&error) {
                    fallbacks.push((host.clone(), error.describe(&settings)));
                }
                failures.push(Failure { label: host.label, error });
            }
        }

        let Some(way) = second_way else { return Err(Error::NoConnection(failures)) };
        for (host, cause) in fallbacks {
            match self.attempt(&host.add_to(&settings), &way).await {
                Ok(connection) => {
                    self.on_fallback(&host, &way, &cause);
                    return Ok(connection);
                }
                Err(error) => {
                    failures
                        .push(Failure { label: format!("{} {}", host.label, way.name()), error });
                }
            }
        }
        Err(Error::NoConnection(failures))
    }

    async fn current_settings(&self) -> Result<Config, Error> {
        let mut settings = self.settings.clone();
        if let Some(source) = &self.password {
            settings.password(source.get().await.map_err(Error::NoPassword)?);
        }
        Ok(settings)
    }

    /// Returns the first way, and the fallback.
    async fn ways(&self) -> (Way, Option<Way>) {
        #[cfg(feature = "postgres-tls")]
        if let Some(tls) = &self.tls {
            let with_tls = Way::Tls(tls.prepare(&self.warnings).await);
            return match tls.mode {
                Mode::Disable => (Way::Plain, None),
                Mode::Allow => (Way::Plain, Some(with_tls)),
                Mode::Prefer => (with_tls, Some(Way::Plain)),
                Mode::Require | Mode::VerifyCa | Mode::VerifyFull => (with_tls, None),
            };
        }
        (Way::Plain, None)
    }

    async fn attempt(&self, config: &Config, way: &Way) -> Result<Connection, Error> {
        let attempt = async {
            let connection = match way {
                Way::Plain => Connection::open(config, NoTls).await?,
                #[cfg(feature = "postgres-tls")]
                Way::Tls(handshake) => handshake.open(config).await?,
            };
            require_wanted(connection, self.wanted).await
        };
        timeout(self.limit, attempt).await.map_err(|_| Error::ConnectTimedOut(self.limit))?
    }

    fn on_fallback(&self, host: &Host, way: &Way, cause: &str) {
        if matches!(way, Way::Plain) {
            self.warnings.log(&format!(
                "the connection to PostgreSQL at {} is not encrypted, because the attempt with TLS has failed: \
                {cause}; set `sslmode=require` to forbid this fallback, or `sslmode=disable` to accept it",
                host.label
            ));
        }
    }
}

impl Way {
    /// Whether the other way may succeed after the latest attempt has failed with this error.
    fn may_fall_back(&self, error: &Error) -> bool {
        match self {
            Self::Plain => error.of_server().is_some(),
            #[cfg(feature = "postgres-tls")]
            Self::Tls(handshake) => handshake.has_begun() && !matches!(error, Error::Unwanted(_)),
        }
    }

    fn name(&self) -> &'static str {
        if matches!(self, Self::Plain) { "without TLS" } else { "with TLS" }
    }
}

fn mode(config: &Config, options: &Options) -> Result<Mode, tokio_postgres::Error> {
    let mode = options.mode()?;
    let mode = if hosts::are_unix_sockets(config) { Mode::Disable } else { mode };
    let needs_binding = config.get_channel_binding() == ChannelBinding::Require;
    if needs_binding && mode == Mode::Disable {
        return Err(unusable_tls(
            "`channel_binding=require` needs TLS; use TCP and `sslmode=require`",
        ));
    }

    let mode = if needs_binding { mode.max(Mode::Require) } else { mode };
    if mode >= Mode::Require && !cfg!(feature = "postgres-tls") {
        return Err(unusable_tls(
            "the URL requires TLS; enable the feature `postgres-tls` of hamok-tokio",
        ));
    }
    Ok(mode)
}

/// Copies all but the hosts, which the client cannot remove.
fn settings(url: &Config, options: &Options) -> Config {
    let mut settings = Config::default();
    if let Some(user) = url.get_user() {
        settings.user(user);
    }
    if let Some(password) = url.get_password() {
        settings.password(password);
    }
    if let Some(name) = url.get_dbname() {
        settings.dbname(name);
    }
    if let Some(options) = url.get_options() {
        settings.options(options);
    }
    if let Some(name) = url.get_application_name().or(options.fallback_application_name.as_deref())
    {
        settings.application_name(name);
    }
    settings.ssl_mode(SslMode::Disable).ssl_negotiation(url.get_ssl_negotiation());
    settings.channel_binding(url.get_channel_binding());

    let is_idle_set = url.get_keepalives_idle() != settings.get_keepalives_idle();
    settings.keepalives(url.get_keepalives());
    settings.keepalives_idle(if is_idle_set { url.get_keepalives_idle() } else { TIMEOUT });
    settings.keepalives_interval(url.get_keepalives_interval().unwrap_or(TIMEOUT));
    if let Some(count) = options.keepalives_count.or(url.get_keepalives_retries()) {
        settings.keepalives_retries(count);
    }

    let unacknowledged = url.get_tcp_user_timeout().map(|limit| MIN_TIMEOUT.max(*limit));
    settings.tcp_user_timeout(unacknowledged.unwrap_or(TIMEOUT));
    settings
}

async fn require_wanted(connection: Connection, wanted: Wanted) -> Result<Connection, Error> {
    let (condition, fault) = match wanted {
        Wanted::Any => return Ok(connection),
        Wanted::ReadWrite => {
            ("current_setting('transaction_read_only') = 'off'", "the server is read-only")
        }
        Wanted::ReadOnly => {
            ("current_setting('transaction_read_only') = 'on'", "the server is not read-only")
        }
        Wanted::Primary => ("NOT pg_catalog.pg_is_in_recovery()", "the server is a standby"),
    };
    if connection.query(&format!("SELECT 1 WHERE {condition}"), &[]).await?.is_empty() {
        tokio::spawn(connection.close());
        return Err(Error::Unwanted(fault));
    }
    Ok(connection)
}

const FILES_ARE_IGNORED: &str = "the connections to PostgreSQL are not encrypted, although the URL has `sslrootcert` \
    or `sslcert`; enable the feature `postgres-tls` of hamok-tokio";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_a_url_reach_the_client() {
        let common = "user=ada password=a dbname=game options=-cb=c channel_binding=disable keepalives=0 \
            sslnegotiation=direct keepalives_idle=60 keepalives_interval=7 sslmode=disable";
        let of_libpq =
            "host=a fallback_application_name=d keepalives_count=3 tcp_user_timeout=9000";
        let of_client = "application_name=d keepalives_retries=3 tcp_user_timeout=9000";
        let connector = Connector::new(&format!("{common} {of_libpq}")).expect("it is valid");
        assert_eq!(
            connector.settings,
            format!("{common} {of_client}").parse().expect("it is valid")
        );
        assert_eq!(connector.settings.get_tcp_user_timeout(), Some(&Duration::from_secs(9)));
    }

    #[test]
    fn only_a_url_that_requires_tls_needs_the_feature() {
        let with = |option| Connector::new(&format!("postgres://localhost?{option}"));
        for option in [
            "",
            "sslmode=disable",
            "sslmode=allow",
            "sslmode=prefer",
            "pgbouncer=true&supa=x&sslsni=1&gssencmode=disable&client_encoding=UTF8",
        ] {
            assert!(with(option).is_ok(), "{option}");
        }
        for option in ["sslmode=require", "ssl=true", "channel_binding=require"] {
            let error = format!("{:?}", with(option).err());
            let expected = if cfg!(feature = "postgres-tls") { "None" } else { "`postgres-tls`" };
            assert!(error.contains(expected), "{option}: {error}");
        }
    }
}
