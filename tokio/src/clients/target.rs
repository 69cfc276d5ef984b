//! The addresses of a client: `host:port`, or a URL with `ws` or `wss`.

use hamok_server::address::split;
use http::Uri;

/// Where an address leads.
pub(super) struct Target {
    pub(super) host_and_port: String,
    pub(super) is_encrypted: bool,
    /// It provides the path and the header `Host` of the request.
    pub(super) url: String,
    /// Whether it has more than a host and a port, which is all that a server can advertise.
    pub(super) has_path: bool,
}

impl Target {
    /// `uses_tls` applies to an address without a scheme.
    pub(super) fn parse(address: &str, uses_tls: bool) -> Option<Self> {
        Self::parse_address(address, uses_tls).or_else(|| Self::parse_url(address))
    }

    pub(super) fn parse_address(address: &str, uses_tls: bool) -> Option<Self> {
        split(address)?;
        Some(Self {
            host_and_port: address.to_owned(),
            is_encrypted: uses_tls,
            url: format!("ws://{address}/"),
            has_path: false,
        })
    }

    pub(super) fn parse_url(text: &str) -> Option<Self> {
        let url: Uri = text.parse().ok()?;
        let is_encrypted = match url.scheme_str()?.to_ascii_lowercase().as_str() {
            "ws" => false,
            "wss" => true,
            _ => return None,
        };

        // A user, a password or a fragment would be dropped silently.
        let authority = url.authority()?.as_str();
        if authority.contains('@') || text.contains('#') {
            return None;
        }

        let mut host_and_port = authority.to_owned();
        if authority == url.host()? {
            host_and_port += if is_encrypted { ":443" } else { ":80" };
        }
        split(&host_and_port)?;

        let has_path = url.path() != "/" || url.query().is_some();
        Some(Self { host_and_port, is_encrypted, url: text.to_owned(), has_path })
    }
}

/// Returns an address for errors and logs. Its query may contain a secret for a proxy.
pub(super) fn without_query(address: &str) -> &str {
    address.split_once('?').map_or(address, |(start, _)| start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scheme_determines_tls_and_the_default_port() {
        for (url, host_and_port, is_encrypted) in [
            ("ws://a", "a:80", false),
            ("wss://a/b/c:1?d=e@f", "a:443", true),
            ("WSS://a:7?b", "a:7", true),
            ("ws://[::1]/a", "[::1]:80", false),
            ("wss://[::1]:7", "[::1]:7", true),
        ] {
            let target = Target::parse(url, !is_encrypted).expect(url);
            assert_eq!(target.host_and_port, host_and_port);
            assert_eq!(target.is_encrypted, is_encrypted, "{url}");
        }
    }

    #[test]
    fn a_url_is_used_whole_or_refused() {
        for rest in ["", "/a", ":7", "a:", "a:65536", "a:b", "::1", "b@a", "a/#b", "a/ b", "a/\r\n"]
        {
            assert!(Target::parse(&format!("ws://{rest}"), false).is_none(), "{rest}");
        }
        for address in ["a", "a:7/b", "https://a", "ws:/a"] {
            assert!(Target::parse(address, false).is_none(), "{address}");
        }
    }
}
