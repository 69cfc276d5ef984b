//! Reads a URL, or a list of `key=value`, by the grammar of libpq.
//!
//! The client has its own grammar, in which an `@` in a parameter ends the password. So the client never sees the text.
//! The rules here follow `conninfo_uri_parse_options` and `conninfo_parse` in libpq's `fe-connect.c`.

use percent_encoding::percent_decode_str;

use super::options::{self, Options};
use super::refusal::PostgresUrlError as Error;

pub(super) fn parse(text: &str) -> Result<Options, Error> {
    let mut options = Options::default();
    match text.strip_prefix("postgres://").or(text.strip_prefix("postgresql://")) {
        Some(url) => read_url(url, &mut options)?,
        None => read_list(text, &mut options)?,
    }
    Ok(options)
}

/// Reads `user:password@host:port,host:port/dbname?key=value&key=value`, of which each part is optional.
fn read_url(url: &str, options: &mut Options) -> Result<(), Error> {
    let (login, rest) = match url.split_once('@') {
        Some((login, rest)) if !login.contains('/') => (login, rest),
        Some(_) | None => ("", url),
    };
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (location, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (addresses, dbname) = location.split_once('/').unwrap_or((location, ""));

    // In `host?password=a@b` and `ada:12/3@host`, libpq takes a part of the password for the host, and connects to it.
    let is_parameter =
        |text: &str| text.split_once('=').is_some_and(|(key, _)| options::is_known(key));
    if login.split('?').skip(1).any(is_parameter) || location.contains('@') {
        return Err(Error::new(MISPLACED_AT_SIGN));
    }

    let (hosts, ports): (Vec<_>, Vec<_>) =
        addresses.split(',').map(split_address).collect::<Result<_, _>>()?;
    let parts = [
        ("user", user),
        ("password", password),
        ("host", &hosts.join(",")),
        ("port", &ports.join(",")),
        ("dbname", dbname),
    ];
    for (key, value) in parts.into_iter().filter(|(_, value)| !value.is_empty()) {
        options.set(key, decode(value)?)?;
    }

    for parameter in query.split_terminator('&') {
        let [key, value] = parameter.split('=').collect::<Vec<_>>()[..] else {
            return Err(Error::new(MALFORMED_PARAMETER));
        };
        match (&*decode(key)?, decode(value)?) {
            ("ssl", value) if value == "true" => options.set("sslmode", "require".into())?,
            (key, value) => options.set(key, value)?,
        }
    }
    Ok(())
}

/// Returns the host and the port. Each may be empty.
fn split_address(address: &str) -> Result<(&str, &str), Error> {
    let Some(bracketed) = address.strip_prefix('[') else {
        return Ok(address.split_once(':').unwrap_or((address, "")));
    };
    match bracketed.split_once(']') {
        Some((host, "")) if !host.is_empty() => Ok((host, "")),
        Some((host, port)) if !host.is_empty() && port.starts_with(':') => Ok((host, &port[1..])),
        Some(_) | None => Err(Error::new("write an IPv6 address as in `[::1]:5432`")),
    }
}

fn decode(text: &str) -> Result<String, Error> {
    let text = text.trim_matches(' ');
    let is_escape = |rest: &str| {
        let digits = rest.get(..2).filter(|digits| *digits != "00");
        digits.is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    let is_valid = !text.contains(' ') && text.split('%').skip(1).all(is_escape);

    let decoded = percent_decode_str(text).decode_utf8().ok().filter(|_| is_valid);
    decoded.map(String::from).ok_or_else(|| Error::new(MALFORMED_ESCAPE))
}

fn read_list(mut list: &str, options: &mut Options) -> Result<(), Error> {
    while !list.trim_ascii().is_empty() {
        let (key, rest) = list.split_once('=').ok_or_else(|| Error::new(MALFORMED_LIST))?;
        let (value, rest) =
            split_value(rest.trim_ascii_start()).ok_or_else(|| Error::new(MALFORMED_LIST))?;
        options.set(key.trim_ascii(), value)?;
        list = rest;
    }
    Ok(())
}

/// Returns the value at the start of a text, and the text after its closing quote or space.
fn split_value(text: &str) -> Option<(String, &str)> {
    let quoted = text.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(text).chars();
    let mut value = String::new();
    while let Some(character) = characters.next() {
        let is_end =
            if quoted.is_some() { character == '\'' } else { character.is_ascii_whitespace() };
        if is_end {
            return Some((value, characters.as_str()));
        }
        value.extend(if character == '\\' { characters.next() } else { Some(character) });
    }
    quoted.is_none().then_some((value, ""))
}

const MISPLACED_AT_SIGN: &str = "it is unclear which `@` ends the password; percent-encode `@`, `/` and `?` in each \
    value, as `%40`, `%2F` and `%3F`";
const MALFORMED_PARAMETER: &str = "each parameter needs exactly one `=`; separate them with `&`, and percent-encode \
    `=` and `&` in a value, as `%3D` and `%26`";
const MALFORMED_ESCAPE: &str =
    "a value is not percent-encoded UTF-8; write `%` as `%25`, and a space as `%20`";
const MALFORMED_LIST: &str = "it is no list of `key=value` with closed quotes; to pass a URL, begin the URL with \
    postgres://";

#[cfg(test)]
mod tests {
    use super::*;

    /// `psql` has the same values for each text.
    #[test]
    fn a_text_has_the_options_that_libpq_reads() {
        for (text, expected) in [
            ("postgres://", ""),
            ("postgresql://ada:a?b&c@db/game?", "user=ada|password=a?b&c|host=db|dbname=game"),
            ("postgres://db/game?user=ada@example.com", "user=ada@example.com|host=db|dbname=game"),
            ("postgres://db/?password=p@ss&ssl=true&", "password=p@ss|host=db|sslmode=require"),
            ("postgres://a,[::1]:2,%2Frun", "host=a,::1,/run|port=,2,"),
            ("postgres://ada@:1?host=/b&port=2", "user=ada|host=/b|port=2"),
            ("postgres://?ssl%6dode=a%20b+c&user= ada ", "user=ada|sslmode=a b+c"),
            (r"password='a\' port=b' port = '1'user=ada", "user=ada|password=a' port=b|port=1"),
            (r" password=a\ b sslmode=a sslmode= b ", "password=a b|sslmode=b"),
        ] {
            let mut options = parse(text).expect(text);
            let mut found = Vec::new();
            for key in ["user", "password", "host", "port", "dbname", "sslmode"] {
                found.extend(options.take(key).map(|value| format!("{key}={value}")));
            }
            assert_eq!(found.join("|"), expected, "{text}");
        }
    }

    #[test]
    fn a_text_that_libpq_refuses_or_misreads_is_refused() {
        for (text, advice) in [
            ("postgres://db?password=p@ss", "which `@`"),
            ("postgres://db:1?user=ada@example.com", "which `@`"),
            ("postgres://ada:12/3@db", "which `@`"),
            ("postgres://ada:p@ss@db", "which `@`"),
            ("postgres://db?options=-cb=c", "exactly one `=`"),
            ("postgres://db?port=1&&user=a", "exactly one `=`"),
            ("postgres://ada:100%@db", "`%25`"),
            ("postgres://ada:a b@db", "`%20`"),
            ("postgres://db/%00", "percent-encoded"),
            ("postgres://[::1", "IPv6"),
            ("host='db", "closed quotes"),
            ("postgres://ada@localhost/game?host=/cloudsql/a", "`hamok_entries`"),
            ("host=a host=b", "`hamok_entries`"),
        ] {
            let error = parse(text).err().expect(text).to_string();
            assert!(error.contains(advice), "{text}: {error}");
        }
    }
}
