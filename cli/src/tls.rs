//! The files with certificates and keys. Errors name the flag of the file.

use std::path::Path;

use hamok_tokio::{PortCertificate, Tls, TlsError};

use crate::exit::{Code, Result};
use crate::files::Files;

pub(crate) fn load(files: &mut Files, ca: &Path, cert: &Path, key: &Path) -> Result<Tls> {
    let authority = read(files, "ca", ca)?;
    let chain = read(files, "cert", cert)?;

    Tls::from_pem(authority, chain, read(files, "key", key)?).map_err(|error| {
        let [ca, cert, key] = [ca, cert, key].map(Path::display);
        let flags = match error {
            TlsError::Pem { expected: "private key", .. } => format!("--key {key}"),
            TlsError::Pem { expected: "certificate of the node", .. } => format!("--cert {cert}"),
            TlsError::Certificate(_) => format!("--cert {cert} and --key {key}"),
            TlsError::Pem { .. } | TlsError::Authority(_) | TlsError::SameAuthority | _ => {
                format!("--ca {ca}")
            }
        };
        Code::BadFile.with(format!("{flags}: {error}"))
    })
}

pub(crate) fn with_operators(files: &mut Files, tls: Tls, authority: &Path) -> Result<Tls> {
    tls.with_operators(read(files, "operators", authority)?).map_err(|error| {
        Code::BadFile.with(format!("--operators {}: {error}", authority.display()))
    })
}

pub(crate) fn load_for_port(files: &mut Files, cert: &Path, key: &Path) -> Result<PortCertificate> {
    let chain = read(files, "clients-cert", cert)?;

    PortCertificate::from_pem(chain, read(files, "clients-key", key)?).map_err(|error| {
        let [cert, key] = [cert, key].map(Path::display);
        let flags = match error {
            TlsError::Pem { expected: "private key", .. } => format!("--clients-key {key}"),
            TlsError::Pem { .. } => format!("--clients-cert {cert}"),
            TlsError::Certificate(_) | TlsError::Authority(_) | TlsError::SameAuthority | _ => {
                format!("--clients-cert {cert} and --clients-key {key}")
            }
        };
        Code::BadFile.with(format!("{flags}: {error}"))
    })
}

/// A path is only shown once it names a file, since a key may have been pasted in its place.
pub(crate) fn read(files: &mut Files, option: &str, path: &Path) -> Result<Vec<u8>> {
    let text = files.read(path).map_err(|error| {
        let variable = format!(" or HAMOK_{}", option.to_uppercase());
        Code::Failed.with(format!(
            "cannot read the file of --{option}{}: {error}; pass the path of a PEM file, not its contents",
            if matches!(option, "ca" | "cert" | "key") { &variable } else { "" }
        ))
    })?;
    if text.is_empty() {
        let advice = "the file is empty; check the step that writes it";
        return Err(Code::BadFile.with(format!("--{option} {}: {advice}", path.display())));
    }
    Ok(text)
}
