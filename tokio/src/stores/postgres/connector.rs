//! Opens connections, with or without TLS.

use std::num::NonZeroU32;
use std::time::Duration;

use tokio::time::timeout;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};
use tokio_postgres::{Config, NoTls};

use super::connection::{Connection, TIMEOUT};
use super::error::{Error, Failure};
use super::hosts::{Host, Hosts, Reach};
use super::options::Options;
use super::refusal::PostgresUrlError;
use super::security::Security;
#[cfg(feature = "postgres-tls")]
use super::{
    security::Mode,
    tls::{Handshake, Tls},
};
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
}

/// How an attempt connects.
enum Way {
    Plain,
    #[cfg(feature = "postgres-tls")]
    Tls(Handshake),
}

/// The values of `target_session_attrs`.
#[derive(Clone, Copy, Debug)]
enum Wanted {
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
}

const WANTED: [(&str, Wanted); 4] = [
    ("any", Wanted::Any),
    ("read-write", Wanted::ReadWrite),
    ("read-only", Wanted::ReadOnly),
    ("primary", Wanted::Primary),
];

/// It suffices to skip an address that drops packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);

impl Connector {
    pub(super) fn new(mut options: Options) -> Result<Self, PostgresUrlError> {
        let hosts = Hosts::new(&mut options)?;
        let mut settings = login(&mut options)?;
        add_keepalives(&mut settings, &mut options)?;
        #[cfg_attr(not(feature = "postgres-tls"), expect(unused, reason = "it refuses TLS"))]
        let security = Security::new(&mut options, &settings, hosts.reach())?;

        let wanted = options.take_choice("target_session_attrs", &WANTED)?.unwrap_or(Wanted::Any);
        let limit = match options.take_number::<i32>("connect_timeout")? {
            None => CONNECT_TIMEOUT,
            Some(..=0) => Duration::MAX,
            Some(seconds) => Duration::from_secs(seconds.unsigned_abs().into()),
        };
        options.finish()?;

        Ok(Self {
            settings,
            password: None,
            hosts,
            wanted,
            limit,
            #[cfg(feature = "postgres-tls")]
            tls: (security.mode != Mode::Disable).then(|| Tls::new(security)).transpose()?,
        })
    }

    pub(super) async fn open(&self) -> Result<Connection, Error> {
        let settings = self.current_settings().await?;
        let ways = self.ways().await;

        let mut failures = Vec::new();
        for host in self.hosts.in_order() {
            let addresses = self.hosts.resolve(&host, self.limit).await.unwrap_or_else(|error| {
                failures.push(Failure { label: host.label(), error });
                Vec::new()
            });
            for host in addresses {
                if let Some(open) = self.try_host(&host, &settings, &ways, &mut failures).await {
                    return Ok(open);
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

    /// Returns the ways that `sslmode` permits, in their order.
    async fn ways(&self) -> Vec<Way> {
        #[cfg(feature = "postgres-tls")]
        if let Some(tls) = &self.tls {
            let with_tls = Way::Tls(tls.prepare().await);
            return match tls.mode {
                Mode::Disable => vec![Way::Plain],
                Mode::Allow => vec![Way::Plain, with_tls],
                Mode::Prefer => vec![with_tls, Way::Plain],
                Mode::Require | Mode::VerifyCa | Mode::VerifyFull => vec![with_tls],
            };
        }
        vec![Way::Plain]
    }

    async fn try_host(
        &self,
        host: &Host,
        settings: &Config,
        ways: &[Way],
        failures: &mut Vec<Failure>,
    ) -> Option<Connection> {
        let config = host.add_to(settings);
        let ways = if host.reach() == Reach::UnixSockets { &[Way::Plain] } else { ways };
        for way in ways {
            let error = match self.attempt(&config, way).await {
                Ok(connection) => return Some(connection),
                Err(error) => error,
            };

            // A server that hangs, or is a standby, is the same in the other way.
            let may_fall_back = matches!(error, Error::Failed(_));
            failures.push(Failure { label: host.label(), error });
            if !may_fall_back {
                break;
            }
        }
        None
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
}

fn login(options: &mut Options) -> Result<Config, PostgresUrlError> {
    let mut settings = Config::new();
    settings.ssl_mode(SslMode::Disable);
    if let Some(user) = options.take("user") {
        settings.user(user);
    }
    if let Some(password) = options.take("password") {
        settings.password(password);
    }
    if let Some(name) = options.take("dbname") {
        settings.dbname(name);
    }
    if let Some(text) = options.take("options") {
        settings.options(text);
    }
    if let Some(name) =
        options.take("application_name").or(options.take("fallback_application_name"))
    {
        settings.application_name(name);
    }

    let negotiations = [("postgres", SslNegotiation::Postgres), ("direct", SslNegotiation::Direct)];
    if let Some(negotiation) = options.take_choice("sslnegotiation", &negotiations)? {
        settings.ssl_negotiation(negotiation);
    }
    let bindings = [
        ("disable", ChannelBinding::Disable),
        ("prefer", ChannelBinding::Prefer),
        ("require", ChannelBinding::Require),
    ];
    if let Some(binding) = options.take_choice("channel_binding", &bindings)? {
        settings.channel_binding(binding);
    }
    Ok(settings)
}

/// A 0 leaves a setting to the system. The client cannot do that for `keepalives_idle`.
fn add_keepalives(settings: &mut Config, options: &mut Options) -> Result<(), PostgresUrlError> {
    let seconds = |number: u32| Duration::from_secs(number.into());
    settings.keepalives(options.take_number::<i32>("keepalives")? != Some(0));

    let idle = options.take_number::<NonZeroU32>("keepalives_idle")?;
    settings.keepalives_idle(idle.map_or(TIMEOUT, |idle| seconds(idle.get())));

    let interval = options.take_number("keepalives_interval")?.map_or(TIMEOUT, seconds);
    if !interval.is_zero() {
        settings.keepalives_interval(interval);
    }
    if let Some(count @ 1..) = options.take_number("keepalives_count")? {
        settings.keepalives_retries(count);
    }

    let unacknowledged = options.take_number::<u32>("tcp_user_timeout")?;
    let unacknowledged = unacknowledged.map_or(TIMEOUT, |it| Duration::from_millis(it.into()));
    if !unacknowledged.is_zero() {
        settings.tcp_user_timeout(unacknowledged);
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::super::url::parse;
    use super::*;

    fn with(options: &str) -> Result<Connector, PostgresUrlError> {
        Connector::new(parse(&format!("host=localhost sslmode=disable {options}"))?)
    }

    #[test]
    fn the_options_of_a_url_reach_the_client() {
        let common = "user=ada password=a dbname=game options=-cb=c channel_binding=disable keepalives=0 \
            keepalives_idle=7200 keepalives_interval=7 tcp_user_timeout=900 sslmode=disable";
        let of_libpq = "fallback_application_name=d keepalives_count=3 pgbouncer=true supa=x sslsni=1 \
            gssencmode=disable client_encoding=UTF8";
        let of_client = "application_name=d keepalives_retries=3";
        let connector = with(&format!("{common} {of_libpq}")).expect("it is valid");
        assert_eq!(
            connector.settings,
            format!("{common} {of_client}").parse().expect("it is valid")
        );
    }

    #[test]
    fn a_number_applies_or_is_refused() {
        let limit = |options| with(options).expect(options).limit;
        assert_eq!(limit(""), CONNECT_TIMEOUT);
        assert_eq!(limit("connect_timeout=1"), Duration::from_secs(1));
        assert_eq!(limit("connect_timeout=0"), Duration::MAX);

        let zeros = "tcp_user_timeout=0 keepalives_interval=0 keepalives_count=0";
        let settings = with(zeros).expect("it is valid").settings;
        assert_eq!(settings.get_tcp_user_timeout(), None);
        assert_eq!(settings.get_keepalives_interval(), None);
        assert_eq!(settings.get_keepalives_retries(), None);

        for options in ["keepalives_idle=0", "tcp_user_timeout=-1", "connect_timeout=1.5"] {
            assert!(with(options).is_err(), "{options}");
        }
    }

    #[test]
    fn a_variable_that_the_store_cannot_obey_is_refused_by_its_name() {
        for variable in ["PGSSLCRL", "PGSERVICE", "PGREQUIREAUTH", "PGSSLMODE", "PGPORT"] {
            let mut options = parse("host=localhost").expect("it is valid");
            options
                .add_variables(|name| (name == variable).then(|| "x".into()))
                .expect("it is text");
            let error = Connector::new(options).err().expect(variable).to_string();
            assert!(error.contains(variable), "{error}");
        }
    }
}
