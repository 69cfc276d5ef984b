//! Decides whether connections use TLS, and what they check. `tls.rs` carries that out.

use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslNegotiation};

use super::hosts::Reach;
use super::options::Options;
use super::refusal::PostgresUrlError as Error;

/// The values of `sslmode`, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

#[cfg_attr(not(feature = "postgres-tls"), expect(dead_code, reason = "only TLS needs the files"))]
pub(super) struct Security {
    pub(super) mode: Mode,
    /// Whether no `sslmode` is set.
    pub(super) is_default: bool,
    pub(super) sslrootcert: Option<String>,
    pub(super) sslcert: Option<String>,
    pub(super) sslkey: Option<String>,
}

/// The value of `sslrootcert` for the authorities of the system.
pub(super) const SYSTEM: &str = "system";

const MODES: [(&str, Mode); 6] = [
    ("disable", Mode::Disable),
    ("allow", Mode::Allow),
    ("prefer", Mode::Prefer),
    ("require", Mode::Require),
    ("verify-ca", Mode::VerifyCa),
    ("verify-full", Mode::VerifyFull),
];

impl Security {
    pub(super) fn new(options: &mut Options, client: &Config, reach: Reach) -> Result<Self, Error> {
        let asked = options.take_choice("sslmode", &MODES)?;
        let sslrootcert = options.take("sslrootcert");
        let trusts_system = sslrootcert.as_deref() == Some(SYSTEM);
        let is_remote = reach == Reach::OtherMachines;
        let mut mode = asked.unwrap_or(if trusts_system || is_remote {
            Mode::VerifyFull
        } else {
            Mode::Prefer
        });

        // A public authority signs a certificate for anyone, so only the name proves something.
        if trusts_system && mode != Mode::VerifyFull {
            return Err(Error::new("`sslrootcert=system` needs `sslmode=verify-full`"));
        }
        if client.get_ssl_negotiation() == SslNegotiation::Direct && mode < Mode::Require {
            return Err(Error::new("`sslnegotiation=direct` needs `sslmode=require` or more"));
        }

        // PostgreSQL has no TLS on these, so libpq ignores `sslmode`.
        if reach == Reach::UnixSockets {
            mode = Mode::Disable;
        }
        let needs_binding = client.get_channel_binding() == ChannelBinding::Require;
        if needs_binding && mode == Mode::Disable {
            return Err(Error::new(BINDING_NEEDS_TLS));
        }
        // With a fallback, a server with a wrong certificate would only have to fail the handshake.
        if mode != Mode::Disable && (needs_binding || sslrootcert.is_some()) {
            mode = mode.max(Mode::Require);
        }

        if mode >= Mode::Require && !cfg!(feature = "postgres-tls") {
            return Err(Error::new(NEEDS_FEATURE));
        }
        Ok(Self {
            mode,
            is_default: asked.is_none(),
            sslrootcert,
            sslcert: options.take("sslcert"),
            sslkey: options.take("sslkey"),
        })
    }
}

const BINDING_NEEDS_TLS: &str =
    "`channel_binding=require` needs TLS; use TCP and `sslmode=require`";
const NEEDS_FEATURE: &str = "its options or its host on another machine require TLS; enable the feature \
    `postgres-tls` of hamok-tokio, or accept unencrypted connections with `sslmode=disable`";

#[cfg(test)]
mod tests {
    use super::super::hosts::Hosts;
    use super::super::url::parse;
    use super::*;

    #[test]
    fn only_the_url_or_a_variable_gives_another_machine_less_than_verify_full() {
        for (url, variable, expected) in [
            ("host=db", "", Mode::VerifyFull),
            ("host=localhost,db", "", Mode::VerifyFull),
            ("host=localhost hostaddr=192.0.2.1", "", Mode::VerifyFull),
            ("host=db sslrootcert=ca", "", Mode::VerifyFull),
            ("host=db sslmode=require", "PGSSLMODE=disable", Mode::Require),
            ("host=db sslmode=prefer", "", Mode::Prefer),
            ("host=db", "PGSSLMODE=disable", Mode::Disable),
            ("host=db sslmode=allow sslrootcert=ca", "", Mode::Require),
            ("host=localhost,127.0.0.2,::1,/run", "", Mode::Prefer),
            ("host=localhost", "PGSSLMODE=require", Mode::Require),
            ("host=localhost", "PGREQUIRESSL=1", Mode::Require),
            ("host=localhost", "PGSSLROOTCERT=ca", Mode::Require),
            ("host=localhost sslrootcert=system", "", Mode::VerifyFull),
            ("host=/run sslmode=verify-full", "", Mode::Disable),
            ("", "PGHOST=db", Mode::VerifyFull),
        ] {
            let mut options = parse(url).expect(url);
            let read = |name: &str| Some(variable.strip_prefix(name)?.strip_prefix('=')?.into());
            options.add_variables(read).expect(url);
            let reach = Hosts::new(&mut options).expect(url).reach();

            let mode = Security::new(&mut options, &Config::new(), reach).map(|it| it.mode);
            if cfg!(feature = "postgres-tls") || expected < Mode::Require {
                assert_eq!(mode, Ok(expected), "{url}, {variable}");
            } else {
                assert_eq!(mode, Err(Error::new(NEEDS_FEATURE)), "{url}, {variable}");
            }
        }
    }
}
