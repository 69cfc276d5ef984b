//! Checks the certificate of a server as far as `sslmode` demands.

use std::time::{Duration, SystemTime};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::security::Mode;
use super::version_1;
use crate::tls::certificate::{Fields, public_key};
use crate::tls::{Role, provider};

/// In every mode, the server must prove that it has the key of its certificate. Channel binding relies on that.
#[derive(Debug)]
pub(super) struct Verifier {
    /// `None` if any certificate is accepted.
    trusted: Option<Vec<CertificateDer<'static>>>,
    roots: RootCertStore,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(super) fn new(trusted: Option<Vec<CertificateDer<'static>>>, mode: Mode) -> Self {
        assert!(trusted.is_some() || mode < Mode::VerifyCa, "this mode has authorities");
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().flatten().cloned());
        let algorithms = provider().signature_verification_algorithms;
        Self { trusted, roots, checks_name: mode == Mode::VerifyFull, algorithms }
    }

    fn verify_version_1(
        &self,
        certificate: &CertificateDer<'_>,
        trusted: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.checks_name {
            return Err(Error::General(VERSION_1_HAS_NO_NAME.into()));
        }
        if !trusted.contains(certificate)
            && !version_1::is_issued_by(certificate, &self.roots, self.algorithms.all)
        {
            return Err(Error::General(VERSION_1_IS_UNTRUSTED.into()));
        }
        check_dates(certificate, now)?;
        Ok(ServerCertVerified::assertion())
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trusted) = &self.trusted else { return Ok(ServerCertVerified::assertion()) };
        if version_1::is_one(certificate) {
            return self.verify_version_1(certificate, trusted, now);
        }
        let parsed = ParsedCertificate::try_from(certificate)?;

        // `openssl req -x509` marks a self-signed certificate as an authority, which rustls refuses for a server.
        if trusted.contains(certificate) {
            check_dates(certificate, now)?;
        } else {
            let all = self.algorithms.all;
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &self.roots,
                intermediates,
                now,
                all,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if version_1::is_one(certificate) {
            return version_1::verify_tls12_signature(
                message,
                certificate,
                signature,
                &self.algorithms,
            );
        }
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        // rustls cannot read a certificate of version 1, which `openssl x509 -req` may issue.
        let key = public_key(certificate).ok_or(CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn check_dates(certificate: &[u8], now: UnixTime) -> Result<(), CertificateError> {
    let fields = Fields::of(certificate).ok_or(CertificateError::BadEncoding)?;
    let validity = fields.validity(Role::Authority);
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(now.as_secs());
    if now < validity.start {
        Err(CertificateError::NotValidYet)
    } else if now > validity.end {
        Err(CertificateError::Expired)
    } else {
        Ok(())
    }
}

const VERSION_1_HAS_NO_NAME: &str = "its certificate has X.509 version 1, and so no name for `verify-full`; sign it \
    again with `subjectAltName`, for example with `openssl x509 -req -extfile FILE`";
const VERSION_1_IS_UNTRUSTED: &str = "its certificate has X.509 version 1, and is not signed directly by an authority \
    in `sslrootcert`; add its issuer to that file, or sign it again with `subjectAltName`";
