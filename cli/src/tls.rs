//! The files of `--ca`, `--cert`, `--key` and `--operators`.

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

pub(crate) fn with_operators(tls: Tls, authority: &Path) -> Result<Tls> {
    tls.with_operators(read("operators", authority)?).map_err(|error| {
        Code::BadFile.with(format!("--operators {}: {error}", authority.display()))
    })
}

/// A path is only shown once it names a file, since a key may have been pasted in its place.
pub(crate) fn read(option: &str, path: &Path) -> Result<Vec<u8>> {
    let text = fs::read(path).map_err(|error| {
        let variable = format!(" or HAMOK_{}", option.to_uppercase());
        Code::Failed.with(format!(
            "cannot read the file of --{option}{}: {error}; pass the path of a PEM file, not its contents",
            if option == "operators" { "" } else { &variable }
        ))
    })?;
    if text.is_empty() {
        let advice = "the file is empty; check the step that writes it";
        return Err(Code::BadFile.with(format!("--{option} {}: {advice}", path.display())));
    }
    Ok(text)
}
