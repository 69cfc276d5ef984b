//! The files of `--ca`, `--cert` and `--key`.

use std::fs;
use std::path::Path;

use hamok_tokio::{Tls, TlsError};

use crate::exit::{Code, Result};

pub(crate) fn load(ca: &Path, cert: &Path, key: &Path) -> Result<Tls> {
    Tls::from_pem(read("ca", ca)?, read("cert", cert)?, read("key", key)?).map_err(|error| {
        let [ca, cert, key] = [ca, cert, key].map(Path::display);
        let files = match error {
            TlsError::Pem { expected: "private key", .. } => format!("--key {key}"),
            TlsError::Pem { expected: "certificate of the node", .. } => format!("--cert {cert}"),
            TlsError::Certificate(_) => format!("--cert {cert} and --key {key}"),
            TlsError::Pem { .. } | TlsError::Authority(_) | TlsError::SameAuthority | _ => {
                format!("--ca {ca}")
            }
        };
        Code::BadFile.with(format!("{files}: {error}"))
    })
}

/// A path is only shown once it names a file, since a key may have been pasted in its place.
fn read(option: &str, path: &Path) -> Result<Vec<u8>> {
    let text = fs::read(path).map_err(|error| {
        Code::Failed.with(format!(
            "cannot read the file of --{option} or HAMOK_{}: {error}; pass the path of a PEM file, \
             not its contents",
            option.to_uppercase()
        ))
    })?;
    if text.is_empty() {
        let advice = "the file is empty; check the step that writes it";
        return Err(Code::BadFile.with(format!("--{option} {}: {advice}", path.display())));
    }
    Ok(text)
}
