//! The configuration of iroh, and the address of a player.

use std::str::FromStr;
use std::time::Duration;
use std::{env, fmt};

use iroh::dns::DnsResolver;
use iroh::endpoint::{PortmapperConfig, QuicTransportConfig, presets};
use iroh::tls::CaTlsConfig;
use iroh::{Endpoint, EndpointId, NetReportConfig, RelayMode, RelayUrl};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::time::timeout;

use crate::game::Result;

/// The name of the protocol in the TLS handshake.
pub(crate) const ALPN: &[u8] = b"hamok-coins/1";

/// Returns an endpoint with a new id, once other players can reach it through the relay.
///
/// It contacts only that relay and the players. If the relay has a name, it also asks the system's name servers.
pub(crate) async fn bind(relay: &RelayUrl) -> Result<Endpoint> {
    // A session outlasts its streams, so it must end if its peer is silent.
    let transport = QuicTransportConfig::builder()
        .keep_alive_interval(Duration::from_secs(1))
        .max_idle_timeout(Some(Duration::from_secs(5).try_into()?));

    // iroh only uses a relay that has answered a probe. By default, `iroh-relay` answers none over QUIC.
    let mut probes = NetReportConfig::minimal();
    probes.https_probes = true;

    // Unlike `presets::N0`, this preset uses no public relay, and publishes no address.
    let endpoint = Endpoint::builder(presets::Minimal)
        .relay_mode(RelayMode::custom([relay.clone()]))
        .ca_tls_config(trusted_certificates()?)
        // By default, a failed lookup is repeated at public name servers.
        .dns_resolver(DnsResolver::builder().with_system_defaults().disable_fallback().build())
        .portmapper_config(PortmapperConfig::Disabled)
        .net_report_config(probes)
        .transport_config(transport.build())
        .alpns(vec![ALPN.into()])
        .bind()
        .await?;

    if timeout(Duration::from_secs(15), endpoint.online()).await.is_err() {
        return Err(format!("no connection to {relay}; check its ports and its certificate").into());
    }
    Ok(endpoint)
}

fn trusted_certificates() -> Result<CaTlsConfig> {
    let Ok(file) = env::var("RELAY_CERTIFICATE") else { return Ok(CaTlsConfig::embedded()) };
    let certificate = CertificateDer::from_pem_file(&file)
        .map_err(|error| format!("cannot read the certificate in {file}: {error}"))?;
    Ok(CaTlsConfig::custom_roots([certificate]))
}

/// Where a player is reached. Its text is `ID:URL`, which the server stores and puts into invitations.
pub(crate) struct Address {
    /// The player's public key.
    pub(crate) id: EndpointId,
    pub(crate) relay: RelayUrl,
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.id, self.relay)
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        let (id, relay) = text.split_once(':').unwrap_or_default();
        match (id.parse(), relay.parse()) {
            (Ok(id), Ok(relay)) => Ok(Self { id, relay }),
            _ => Err(format!("{text} is not the address of a player on iroh")),
        }
    }
}
