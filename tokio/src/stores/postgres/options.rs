//! The options of libpq that a URL and the environment have set, as text.
//!
//! The store takes out each option that it applies. [`Options::finish`] refuses the others, so none is ignored by mistake.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::str::FromStr;

use super::refusal::PostgresUrlError as Error;

#[derive(Default)]
pub(super) struct Options {
    values: BTreeMap<&'static str, String>,
    /// The variable of each option that has its value from the environment.
    variables: BTreeMap<&'static str, &'static str>,
}

pub(super) fn is_known(key: &str) -> bool {
    known_name(key).is_some()
}

fn known_name(key: &str) -> Option<&'static str> {
    let with_variable = VARIABLES.iter().map(|(name, _)| *name);
    with_variable.chain(WITHOUT_VARIABLE.split_whitespace()).find(|name| *name == key)
}

impl Options {
    /// Replaces an earlier value, as libpq does.
    pub(super) fn set(&mut self, key: &str, value: String) -> Result<(), Error> {
        let name = known_name(key).ok_or_else(|| Error::new(UNKNOWN_OPTION))?;
        let replaces = self.values.get(name).is_some_and(|it| !it.is_empty() && *it != value);
        if replaces && matches!(name, "host" | "hostaddr") {
            return Err(Error::new(REPLACED_HOST));
        }
        self.values.insert(name, value);
        Ok(())
    }

    /// Adds the variables of the options that are not set. An empty one counts as unset.
    pub(super) fn add_variables(
        &mut self,
        read: impl Fn(&str) -> Option<OsString>,
    ) -> Result<(), Error> {
        for (name, variable) in VARIABLES {
            if !self.values.contains_key(name)
                && let Some(value) = read(variable).filter(|value| !value.is_empty())
            {
                self.variables.insert(name, variable);
                let value = value.into_string().map_err(|_| self.invalid(name, "UTF-8"))?;
                self.values.insert(name, value);
            }
        }

        if read("PGREQUIRESSL").is_some_and(|value| value.as_encoded_bytes().starts_with(b"1")) {
            self.values.entry("sslmode").or_insert_with(|| "require".into());
        }
        Ok(())
    }

    /// An empty text counts as none, as in libpq.
    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        self.values.remove(name).filter(|value| !value.is_empty())
    }

    pub(super) fn take_number<N: FromStr>(&mut self, name: &str) -> Result<Option<N>, Error> {
        let number = self.values.remove(name).map(|value| value.trim_ascii().parse());
        number.transpose().map_err(|_| self.invalid(name, "a whole number within its range"))
    }

    pub(super) fn take_choice<T: Copy>(
        &mut self,
        name: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, Error> {
        let Some(value) = self.values.remove(name) else { return Ok(None) };
        let Some((_, chosen)) = choices.iter().find(|(text, _)| *text == value) else {
            let texts: Vec<_> = choices.iter().map(|(text, _)| format!("`{text}`")).collect();
            return Err(self.invalid(name, &texts.join(" or ")));
        };
        Ok(Some(*chosen))
    }

    pub(super) fn invalid(&self, name: &str, expected: &str) -> Error {
        Error::new(format!("{} must be {expected}", self.label(name)))
    }

    /// Refuses the options that nobody has taken, unless they ask for what the store does anyway.
    pub(super) fn finish(self) -> Result<(), Error> {
        for (name, value) in &self.values {
            let advice = match (*name, value.as_str()) {
                // These two are hints in the URLs of Supabase.
                ("pgbouncer" | "supa", _)
                | ("sslsni", "1")
                | ("sslcompression", "0")
                | ("sslcertmode", "allow")
                | ("ssl_min_protocol_version", "TLSv1" | "TLSv1.1" | "TLSv1.2")
                | ("gssencmode", "disable" | "prefer") => continue,
                ("client_encoding", value) if value.eq_ignore_ascii_case("utf8") => continue,
                ("passfile", _) => "read the file in `PostgresStore::password_from` instead",
                ("service", _) => "write the options of the service into the URL instead",
                ("sslpassword", _) => "decrypt the key with `openssl pkey` instead",
                _ => "remove it, if you can do without its effect",
            };
            let label = self.label(name);
            return Err(Error::new(format!("the store does not support this {label}; {advice}")));
        }
        Ok(())
    }

    fn label(&self, name: &str) -> String {
        format!("`{}`", self.variables.get(name).unwrap_or(&name))
    }
}

const VARIABLES: [(&str, &str); 30] = [
    ("application_name", "PGAPPNAME"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("dbname", "PGDATABASE"),
    ("gssencmode", "PGGSSENCMODE"),
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("max_protocol_version", "PGMAXPROTOCOLVERSION"),
    ("min_protocol_version", "PGMINPROTOCOLVERSION"),
    ("options", "PGOPTIONS"),
    ("password", "PGPASSWORD"),
    ("port", "PGPORT"),
    ("require_auth", "PGREQUIREAUTH"),
    ("requirepeer", "PGREQUIREPEER"),
    ("service", "PGSERVICE"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslcompression", "PGSSLCOMPRESSION"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcrldir", "PGSSLCRLDIR"),
    ("sslkey", "PGSSLKEY"),
    ("sslmode", "PGSSLMODE"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslsni", "PGSSLSNI"),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
    ("user", "PGUSER"),
];

/// libpq has variables for some of these, such as `PGPASSFILE`. The store ignores those, since at worst its login then fails.
const WITHOUT_VARIABLE: &str = "client_encoding fallback_application_name gssdelegation gsslib keepalives \
    keepalives_count keepalives_idle keepalives_interval krbsrvname oauth_ca_file oauth_client_id oauth_client_secret \
    oauth_issuer oauth_scope passfile pgbouncer replication requiressl scram_client_key scram_server_key ssl \
    sslkeylogfile sslpassword supa tcp_user_timeout";

const UNKNOWN_OPTION: &str = "it has an unknown option, which is not shown since it may contain a password; begin the \
    URL with postgres://, percent-encode the password, and check the names of the options";
const REPLACED_HOST: &str = "a parameter `host` or `hostaddr` follows another host. libpq only uses the parameter, and \
    hamok 0.1.6 has preferred the first host. Keep the one that has the table `hamok_entries`, and remove the other, as \
    in `postgres://game@/game?host=/cloudsql/instance`";
