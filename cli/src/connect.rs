//! The client for the server that the arguments name.

use hamok_tokio::admin::Client;
use pollster::block_on;

use crate::arguments::{Access, require_address};
use crate::exit::{Code, Result};
use crate::files::Files;

pub(crate) fn client(address: &str, access: &Access) -> Result<Client> {
    require_address(address)?;
    let client = access.cluster.iter().fold(block_on(Client::new(address))?, Client::cluster);
    match (&access.ca, &access.cert, &access.key) {
        (None, None, None) => Ok(client),
        (Some(ca), Some(cert), Some(key)) => {
            Ok(client.tls(crate::tls::load(&mut Files::default(), ca, cert, key)?))
        }
        _ => Err(Code::Usage.with("TLS needs all of --ca, --cert and --key")),
    }
}
