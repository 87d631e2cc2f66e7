//! A PostgreSQL server's certificate under the values of `sslmode` that are weaker than `verify-full`.
//!
//! rustls makes every check. This module only selects the checks that apply, and explains a rejection.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use std::sync::Arc;

/// Accepts a certificate for any host name. The server must still prove that it has the certificate's key,
/// because channel binding relies on that.
#[derive(Debug)]
pub(super) struct AnyHost {
    /// The verifier of the certificate's chain. `None` accepts any issuer.
    pub(super) authorities: Option<Arc<WebPkiServerVerifier>>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for AnyHost {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(authorities) = &self.authorities else { return Ok(ServerCertVerified::assertion()) };
        match authorities.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // rustls checks the name last, so this error means that the chain is valid.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Ok(ServerCertVerified::assertion()),
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// The remedy, if rustls has rejected the server's certificate for its form or its names. The recipes in
/// PostgreSQL's manual produce such certificates, and libpq accepts them.
pub(super) fn remedy(error: &tokio_postgres::Error) -> Option<&'static str> {
    let io = std::error::Error::source(error)?.downcast_ref::<std::io::Error>()?;
    let Error::InvalidCertificate(cause) = io.get_ref()?.downcast_ref::<Error>()? else { return None };
    // rustls reports version 1, and a CA used as a server, as `Other`.
    matches!(
        cause,
        CertificateError::Other(_)
            | CertificateError::NotValidForName
            | CertificateError::NotValidForNameContext { .. }
    )
    .then_some(
        "The server's certificate must have X.509 version 3, must not be a CA's, and must name the URL's host \
         in subjectAltName. Make one with `openssl req -x509 -nodes -days 365 -subj /CN=HOST -addext \
         subjectAltName=DNS:HOST -addext basicConstraints=CA:FALSE -keyout server.key -out server.crt`, and \
         name server.crt in sslrootcert, or add `-CA root.crt -CAkey root.key` to sign it with your authority. \
         For an IP address, write IP: in place of DNS:",
    )
}
