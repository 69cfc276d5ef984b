//! The parts of the command line that subcommands share.

use std::net::{IpAddr, Ipv6Addr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use hamok_server::address::shown;

use crate::exit::{Code, Result};
use crate::text::BYTE_ORDER_MARK;

#[derive(Args)]
pub(crate) struct TokenFile {
    /// A file with one token per line, or - for standard input. A client uses the first [default: the token in HAMOK_TOKEN, or else hamok.tokens, which `serve` creates]
    ///
    /// A token has 16 to 8,192 ASCII characters. A line that begins with # is a comment.
    ///
    /// The text is UTF-8, or UTF-16 with a byte order mark. That mark, CRLF and spaces around a token are ignored.
    ///
    /// A running `lock`, `watch` or `subscribe` reads the file again for each connection.
    #[arg(
        long = "token-file",
        env = "HAMOK_TOKEN_FILE",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub(crate) path: Option<PathBuf>,
}

#[derive(Subcommand)]
pub(crate) enum Removal {
    /// Remove all contents of a collection
    Clear {
        /// Its name
        name: String,
    },
    /// Remove a collection with its contents and its types
    Drop {
        /// Its name
        name: String,
    },
}

/// A limit in bytes, or none.
#[derive(Clone, Copy)]
pub(crate) struct Limit(pub(crate) Option<u64>);

#[derive(Subcommand)]
pub(crate) enum Change {
    /// Remove a member that will not return
    Remove {
        /// Its address or id
        member: String,
        /// Remove it although it answers
        #[arg(long)]
        alive: bool,
    },
    /// Make a learner a voter
    Promote {
        /// Its address or id
        member: String,
    },
    /// Make a voter a learner, which has the data but no vote
    Demote {
        /// Its address or id
        member: String,
    },
}

#[derive(Args)]
pub(crate) struct Server {
    /// The address of any server, such as 127.0.0.1:7401, or several separated by commas. Optional if HAMOK_ADDRESS is set
    ///
    /// Of several servers, it uses the first one whose group works, or else the first one that answers.
    pub(crate) address: String,
    #[command(flatten)]
    pub(crate) access: Access,
}

#[derive(Args)]
pub(crate) struct Access {
    /// Refuse a server with another cluster name
    #[arg(long, global = true, env = "HAMOK_CLUSTER", value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// For TLS: the certificate of the servers' authority
    #[arg(long, global = true, env = "HAMOK_CA", hide_env_values = true, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
    /// For TLS: the certificate of an operator
    #[arg(long, global = true, env = "HAMOK_CERT", hide_env_values = true, value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// For TLS: the private key of that operator
    #[arg(long, global = true, env = "HAMOK_KEY", hide_env_values = true, value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
}

/// Whether a text consists of a host and a port.
pub(crate) fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let is_cut = text.parse::<Ipv6Addr>().is_ok() && host.parse::<Ipv6Addr>().is_err();
        !host.contains('/') && port.parse::<u16>().is_ok() && !is_cut
    })
}

/// Splits a list at commas, spaces and line breaks.
///
/// A part between commas without an address remains as an empty one, since it may come from an unset variable.
pub(crate) fn address_list(text: &str) -> Vec<&str> {
    let mut addresses = Vec::new();
    for part in text.trim_start_matches(BYTE_ORDER_MARK).split(',') {
        let mut words = part.split_whitespace();
        addresses.push(words.next().unwrap_or_default());
        addresses.extend(words);
    }
    addresses
}

/// Returns the addresses of a flag that may be repeated.
pub(crate) fn addresses_of(flag: &str, lists: &[String]) -> Result<Vec<String>> {
    let mut addresses = Vec::new();
    for address in lists.iter().flat_map(|list| address_list(list)) {
        require_address(address).map_err(|failure| failure.at(flag))?;
        addresses.push(address.to_owned());
    }
    Ok(addresses)
}

pub(crate) fn require_address(text: &str) -> Result<()> {
    let example = match text.parse::<Ipv6Addr>() {
        _ if is_address(text) => return Ok(()),
        _ if shown(text) != text => "127.0.0.1".into(),
        Ok(_) => format!("[{text}]"),
        Err(_) if is_host(text) || !text.is_empty() && !text.contains([':', '/']) => text.into(),
        Err(_) => "127.0.0.1".into(),
    };
    Err(Code::Usage.with(format!(
        "{:?} is not an address; it needs a host and a port, such as {example}:7401",
        shown(text)
    )))
}

/// Whether a text is certainly a host.
pub(crate) fn is_host(text: &str) -> bool {
    text == "localhost" || text.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

pub(crate) fn limit(text: &str) -> std::result::Result<Limit, &'static str> {
    if text == "none" {
        return Ok(Limit(None));
    }
    let bytes = bytes(text).or(Err(
        "expected a whole number with an optional kB, MB, GB, KiB, MiB or GiB, or `none`",
    ))?;
    Ok(Limit(Some(bytes)))
}

pub(crate) fn bytes(text: &str) -> std::result::Result<u64, &'static str> {
    let (number, unit) =
        text.split_at(text.find(|it: char| !it.is_ascii_digit()).unwrap_or(text.len()));
    let power = |units: [&str; 4]| {
        (0..).zip(units).find(|(_, it)| it.eq_ignore_ascii_case(unit.trim())).map(|it| it.0)
    };
    let factor = power(["", "kB", "MB", "GB"]).map(|power| 1000_u64.pow(power));
    let factor = factor.or(power(["B", "KiB", "MiB", "GiB"]).map(|power| 1024_u64.pow(power)));
    let bytes =
        number.parse().ok().zip(factor).and_then(|(number, factor)| factor.checked_mul(number));
    bytes.ok_or("expected a whole number with an optional kB, MB, GB, KiB, MiB or GiB")
}

/// Parses whole seconds, or a time with a unit. It shortens a time to 136 years, which a clock can add.
pub(crate) fn time(text: &str) -> std::result::Result<Duration, &'static str> {
    let time = text.parse().map(Duration::from_secs).or_else(|_| humantime::parse_duration(text));
    let time = time.or(Err("expected whole seconds, or a time such as 500ms, 10min or 2h"))?;
    Ok(time.min(Duration::from_secs(u32::MAX.into())))
}

pub(crate) fn positive_time(text: &str) -> std::result::Result<Duration, &'static str> {
    Some(time(text)?).filter(|time| !time.is_zero()).ok_or("the time must be more than 0")
}

/// Whether a path stands for the standard input or output. `./-` does not.
pub(crate) fn is_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}
