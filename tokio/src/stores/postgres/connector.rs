//! Opens connections, with or without TLS.

use tokio_postgres::config::{ChannelBinding, Host, SslMode};
use tokio_postgres::{Config, NoTls};

use super::connection::{Connection, TIMEOUT};
use super::error::Error;
#[cfg(feature = "postgres-tls")]
use super::tls::Tls;
use super::url::{self, Mode, refusal};

/// The settings of a URL that this build can serve.
pub(super) struct Connector {
    /// For connections without TLS.
    pub(super) config: Config,
    #[cfg(feature = "postgres-tls")]
    tls: Option<Tls>,
}

impl Connector {
    pub(super) fn new(url: &str) -> Result<Self, tokio_postgres::Error> {
        let (mut config, options) = url::parse(url)?;
        config.connect_timeout(TIMEOUT).tcp_user_timeout(TIMEOUT);
        config.keepalives_idle(TIMEOUT).keepalives_interval(TIMEOUT);
        config.ssl_mode(SslMode::Disable);

        let mode = options.mode()?;
        let mode = if has_only_unix_sockets(&config) { Mode::Disable } else { mode };
        let needs_binding = config.get_channel_binding() == ChannelBinding::Require;
        if needs_binding && mode == Mode::Disable {
            return Err(refusal(
                "`channel_binding=require` needs TLS; use TCP and `sslmode=require`",
            ));
        }
        let mode = if needs_binding { mode.max(Mode::Require) } else { mode };
        if mode >= Mode::Require && !cfg!(feature = "postgres-tls") {
            return Err(refusal(
                "the URL requires TLS; enable the feature `postgres-tls` of hamok-tokio",
            ));
        }

        Ok(Self {
            #[cfg(feature = "postgres-tls")]
            tls: (mode != Mode::Disable).then(|| Tls::new(&config, mode, &options)).transpose()?,
            config,
        })
    }

    pub(super) async fn open(&self) -> Result<Connection, Error> {
        #[cfg(feature = "postgres-tls")]
        if let Some(tls) = &self.tls {
            return tls.open(&self.config).await;
        }
        Connection::open(&self.config, NoTls).await
    }
}

/// PostgreSQL has no TLS on these, so libpq ignores `sslmode`.
fn has_only_unix_sockets(config: &Config) -> bool {
    let hosts = config.get_hosts();
    let has_tcp = hosts.iter().any(|host| matches!(host, Host::Tcp(_)));
    !hosts.is_empty() && !has_tcp && config.get_hostaddrs().is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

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
