//! Reads a URL, or a list of `key=value`.
//!
//! The client lacks most of libpq's options for TLS. They are taken out here, by the client's own grammar, and the
//! client parses the rest.

use std::error::Error as _;

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use tokio_postgres::{Config, Error};

/// The options for TLS. An empty path counts as none, as in libpq.
#[derive(Debug, Default)]
pub(super) struct TlsOptions {
    sslmode: Option<String>,
    pub(super) sslrootcert: String,
    pub(super) sslcert: String,
    pub(super) sslkey: String,
}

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

pub(super) fn parse(text: &str) -> Result<(Config, TlsOptions), Error> {
    let mut options = TlsOptions::default();
    let is_url = text.starts_with("postgres://") || text.starts_with("postgresql://");
    let rest = if is_url { options.take_from_url(text) } else { options.take_from_list(text) };
    Ok((rest.parse().map_err(without_quotation)?, options))
}

/// The client has no constructor for errors, so the advice becomes the name of an unknown option.
pub(super) fn refusal(advice: &str) -> Error {
    let url = format!("postgres://?({})=", utf8_percent_encode(advice, NON_ALPHANUMERIC));
    url.parse::<Config>().expect_err("there is no such option")
}

impl TlsOptions {
    pub(super) fn mode(&self) -> Result<Mode, Error> {
        match self.sslmode.as_deref() {
            Some("verify-full") => Ok(Mode::VerifyFull),
            None if self.trusts_system() => Ok(Mode::VerifyFull),
            // A public authority signs a certificate for anyone, so only the name proves something.
            Some(_) if self.trusts_system() => {
                Err(refusal("`sslrootcert=system` needs `sslmode=verify-full`"))
            }
            Some("disable") => Ok(Mode::Disable),
            Some("allow") => Ok(Mode::Allow),
            Some("prefer") | None => Ok(Mode::Prefer),
            Some("require") => Ok(Mode::Require),
            Some("verify-ca") => Ok(Mode::VerifyCa),
            Some(_) => Err("sslmode=''".parse::<Config>().expect_err("there is no such mode")),
        }
    }

    pub(super) fn trusts_system(&self) -> bool {
        self.sslrootcert == "system"
    }

    /// Returns the URL without the options for TLS.
    fn take_from_url(&mut self, url: &str) -> String {
        // A password may contain `?`.
        let host = url.find('@').unwrap_or(0);
        let Some(mark) = url[host..].find('?') else { return url.to_owned() };
        let (start, query) = url.split_at(host + mark + 1);

        let decode = |text| percent_decode_str(text).decode_utf8_lossy();
        let mut kept = Vec::new();
        for pair in query.split('&') {
            match pair.split_once('=') {
                Some((key, value)) if self.take(&decode(key), &decode(value)) => {}
                Some(_) | None => kept.push(pair),
            }
        }
        start.to_owned() + &kept.join("&")
    }

    /// Returns the list without the options for TLS. A malformed end is left for the client to report.
    fn take_from_list(&mut self, mut list: &str) -> String {
        let mut kept = String::new();
        while let Some((key, after_key)) = list.split_once('=')
            && let Some((value, rest)) = split_value(after_key.trim_start())
        {
            if !self.take(key.trim(), &value) {
                kept.push_str(&list[..list.len() - rest.len()]);
            }
            list = rest;
        }
        kept + list
    }

    /// Stores an option if it is one for TLS. Returns whether it is.
    fn take(&mut self, key: &str, value: &str) -> bool {
        match key {
            "sslmode" => self.sslmode = Some(value.into()),
            "sslrootcert" => self.sslrootcert = value.into(),
            "sslcert" => self.sslcert = value.into(),
            "sslkey" => self.sslkey = value.into(),
            "ssl" if value == "true" => self.sslmode = Some("require".into()),
            // The client always does what these ask for. The first two are hints in the URLs of Supabase.
            "pgbouncer" | "supa" => {}
            "sslsni" => return value == "1",
            "gssencmode" => return matches!(value, "disable" | "prefer"),
            "client_encoding" => return value.eq_ignore_ascii_case("utf8"),
            _ => return false,
        }
        true
    }
}

/// Returns the value at the start of a text, and the text after its closing quote or space.
fn split_value(text: &str) -> Option<(String, &str)> {
    let quoted = text.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(text).chars();
    let mut value = String::new();
    while let Some(character) = characters.next() {
        let is_end = if quoted.is_some() { character == '\'' } else { character.is_whitespace() };
        if is_end {
            return Some((value, characters.as_str()));
        }
        value.extend(if character == '\\' { characters.next() } else { Some(character) });
    }
    quoted.is_none().then_some((value, ""))
}

/// Replaces the errors that quote a URL. After a mistyped scheme, for example, the client reports all up to the
/// first `=` as an unknown option, including the password.
fn without_quotation(error: Error) -> Error {
    let reason = error.source().map(ToString::to_string).unwrap_or_default();
    let harmless = ["invalid value for option", "unterminated", "unexpected EOF"];
    if harmless.iter().any(|start| reason.starts_with(start)) {
        return error;
    }
    refusal(
        "not shown, since it may contain a password; begin the URL with postgres://, \
        percent-encode the password, and check the names of the options",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_of_the_url_are_kept() {
        for text in [
            "postgres://ada@localhost/game?options=-c%20search_path%3Dlobby",
            "postgresql://ada:a?sslmode=b&c@localhost?sslmode=prefer&port=1&",
            "postgres://localhost?sslmode=prefer",
            r"password='a\' sslmode=b' sslmode = 'prefer'user=ada",
            r"password=a\ sslmode=b sslmode=disable sslmode=prefer",
        ] {
            let (config, options) = parse(text).expect(text);
            assert_eq!(config, text.parse().expect(text), "{text}");
            assert_eq!(options.mode().expect(text), Mode::Prefer, "{text}");
        }
    }

    #[test]
    fn options_for_tls_are_decoded() {
        for text in [
            "postgres://localhost?sslrootcert=%2Fa%20b&ssl%6dode=verify-ca",
            "sslrootcert='/a b' host=localhost sslmode=verify-ca",
            r" sslmode =verify-ca  sslrootcert= /a\ b",
        ] {
            let (_, options) = parse(text).expect(text);
            assert_eq!(options.mode().expect(text), Mode::VerifyCa, "{text}");
            assert_eq!(options.sslrootcert, "/a b", "{text}");
        }
    }
}
