//! The client for the server that the arguments name.

use hamok_tokio::admin::{Client, GroupStatus, Health};
use pollster::block_on;

use crate::arguments::{Access, address_list, require_address};
use crate::exit::{Code, Failure, Result};
use crate::files::Files;

/// A client for each address of a list.
pub(crate) struct Candidates(Vec<Chosen>);

#[derive(Clone)]
pub(crate) struct Chosen {
    pub(crate) address: String,
    pub(crate) client: Client,
}

/// Returns the only server of a list, or the one that [`Candidates::status`] chooses.
pub(crate) fn choose(addresses: &str, access: &Access) -> Result<Chosen> {
    let candidates = Candidates::new(addresses, access)?;
    match candidates.0.as_slice() {
        [only] => Ok(only.clone()),
        _ => Ok(candidates.status()?.0.clone()),
    }
}

pub(crate) fn client(addresses: &str, access: &Access) -> Result<Client> {
    Ok(choose(addresses, access)?.client)
}

impl Candidates {
    pub(crate) fn new(addresses: &str, access: &Access) -> Result<Self> {
        let addresses = address_list(addresses);
        addresses.iter().try_for_each(|address| require_address(address))?;
        let tls = match (&access.ca, &access.cert, &access.key) {
            (None, None, None) => None,
            (Some(ca), Some(cert), Some(key)) => {
                Some(crate::tls::load(&mut Files::default(), ca, cert, key)?)
            }
            _ => return Err(Code::Usage.with("TLS needs all of --ca, --cert and --key")),
        };

        let mut all = Vec::new();
        for address in addresses {
            let client =
                access.cluster.iter().fold(block_on(Client::new(address))?, Client::cluster);
            let client = tls.iter().cloned().fold(client, Client::tls);
            all.push(Chosen { address: address.into(), client });
        }
        Ok(Self(all))
    }

    /// Returns the first server whose group works, or else the first one that answers.
    pub(crate) fn status(&self) -> Result<(&Chosen, GroupStatus)> {
        let mut answer = None;
        let mut failures = Vec::new();
        for server in &self.0 {
            match block_on(server.client.status()) {
                Ok(status) if status.health() != Health::Unavailable => {
                    return Ok((server, status));
                }
                Ok(status) => answer = answer.or(Some((server, status))),
                Err(error) => failures.push(Failure::from(error)),
            }
        }

        answer.ok_or_else(|| {
            // Unlike a server that is down, a refusal does not pass by itself.
            let refusal = failures.iter().map(|it| it.code).find(|it| *it != Code::Unavailable);
            let texts: Vec<_> = failures.into_iter().map(|failure| failure.text).collect();
            refusal.unwrap_or(Code::Unavailable).with(texts.join("; "))
        })
    }
}
