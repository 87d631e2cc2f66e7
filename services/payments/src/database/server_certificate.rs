//! Verifies a PostgreSQL server's certificate as libpq does.
//!
//! rustls is tried first. Its WebPKI rules reject three things that the recipes in PostgreSQL's manual
//! produce: X.509 version 1 certificates, a self-signed CA used as the server's certificate, and a host name
//! given only in the common name. This module handles those cases, and only against the CAs in an
//! `sslrootcert` file.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};
use std::net::IpAddr;
use std::sync::Arc;
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::der::{Decode, Encode, EncodeValue};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName};
use x509_cert::{Certificate, Version};

/// The authorities that a server must be signed by.
#[derive(Debug)]
pub(super) struct Authorities {
    pub(super) standard: Arc<WebPkiServerVerifier>,
    /// The content of `sslrootcert`; empty for the system's authorities.
    pub(super) from_file: Vec<CertificateDer<'static>>,
    pub(super) checks_revocation: bool,
}

/// Verifies the server's certificate as strictly as the database URL requires.
#[derive(Debug)]
pub(super) struct Verifier {
    /// `None` accepts any certificate.
    pub(super) authorities: Option<Authorities>,
    pub(super) verifies_host: bool,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(authorities) = &self.authorities else { return Ok(ServerCertVerified::assertion()) };
        let Err(error) = authorities.standard.verify_server_cert(certificate, intermediates, name, ocsp, now)
        else {
            return Ok(ServerCertVerified::assertion());
        };
        // rustls checks the name last, so this error means that the chain is valid.
        let is_chain_valid = matches!(
            error,
            Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
            )
        );
        if is_chain_valid && !self.verifies_host {
            return Ok(ServerCertVerified::assertion());
        }
        let parse_all = |all: &[CertificateDer<'_>]| all.iter().map(parse).collect::<Result<Vec<_>, _>>();
        let (server, chain, roots) =
            (parse(certificate)?, parse_all(intermediates)?, parse_all(&authorities.from_file)?);
        // This fallback enforces neither name constraints nor revocation lists, so keep rustls's verdict
        // where they apply.
        if roots.is_empty() || chain.iter().chain(&roots).any(has_extension::<NameConstraints>) {
            return Err(error);
        }
        if !is_chain_valid {
            let is_pinned = roots.contains(&server);
            if authorities.checks_revocation || !(is_pinned || is_version_1(&server)) {
                return Err(error);
            }
            if !is_current(&server, now) {
                return Err(CertificateError::Expired.into());
            }
            if !is_pinned && !self.leads_to_root(&server, &chain, &roots, now) {
                return Err(CertificateError::UnknownIssuer.into());
            }
        }
        if self.verifies_host && !names_host(&server, name) {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(server) = parse(certificate).ok().filter(is_version_1) else {
            return verify_tls12_signature(message, certificate, signed, &self.algorithms);
        };
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| *algorithms);
        if algorithms.any(|algorithm| has_signed(&server, *algorithm, message, signed.signature())) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(server) = parse(certificate).ok().filter(is_version_1) else {
            return verify_tls13_signature(message, certificate, signed, &self.algorithms);
        };
        let key = server
            .tbs_certificate
            .subject_public_key_info
            .to_der()
            .map_err(|_| CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl Verifier {
    /// Whether `chain`, in the order sent, links the server's certificate to one of `roots`.
    fn leads_to_root(
        &self,
        server: &Certificate,
        chain: &[Certificate],
        roots: &[Certificate],
        now: UnixTime,
    ) -> bool {
        let mut subject = server;
        for depth in 0..=chain.len() {
            let has_issued =
                |issuer: &Certificate| is_current(issuer, now) && self.has_issued(issuer, subject);
            if roots.iter().any(|root| (is_version_1(root) || may_issue(root, depth)) && has_issued(root)) {
                return true;
            }
            match chain.get(depth) {
                Some(issuer) if may_issue(issuer, depth) && has_issued(issuer) => subject = issuer,
                _ => break,
            }
        }
        false
    }

    fn has_issued(&self, issuer: &Certificate, subject: &Certificate) -> bool {
        let (Ok(message), Some(signature)) = (subject.tbs_certificate.to_der(), subject.signature.as_bytes())
        else {
            return false;
        };
        issuer.tbs_certificate.subject == subject.tbs_certificate.issuer
            && self.algorithms.all.iter().any(|algorithm| {
                is_encoded_as(&subject.signature_algorithm, &algorithm.signature_alg_id())
                    && has_signed(issuer, *algorithm, &message, signature)
            })
    }
}

fn parse(certificate: &CertificateDer<'_>) -> Result<Certificate, Error> {
    Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding.into())
}

fn is_version_1(certificate: &Certificate) -> bool {
    certificate.tbs_certificate.version == Version::V1 && certificate.tbs_certificate.extensions.is_none()
}

fn has_extension<T: AssociatedOid>(certificate: &Certificate) -> bool {
    certificate.tbs_certificate.extensions.iter().flatten().any(|extension| extension.extn_id == T::OID)
}

fn is_current(certificate: &Certificate, now: UnixTime) -> bool {
    let validity = certificate.tbs_certificate.validity;
    let [from, until] =
        [validity.not_before, validity.not_after].map(|time| time.to_unix_duration().as_secs());
    (from..=until).contains(&now.as_secs())
}

/// Whether the certificate is a CA that allows `depth` intermediates below it. A CA with restrictions that
/// this module cannot enforce is rejected.
fn may_issue(certificate: &Certificate, depth: usize) -> bool {
    let fields = &certificate.tbs_certificate;
    let Ok(Some((_, basic))) = fields.get::<BasicConstraints>() else { return false };
    let mut critical = fields.extensions.iter().flatten().filter(|extension| extension.critical);
    basic.ca
        && basic.path_len_constraint.is_none_or(|limit| depth <= usize::from(limit))
        && fields.get::<KeyUsage>().is_ok_and(|usage| usage.is_none_or(|(_, usage)| usage.key_cert_sign()))
        && !has_extension::<ExtendedKeyUsage>(certificate)
        && critical.all(|extension| [BasicConstraints::OID, KeyUsage::OID].contains(&extension.extn_id))
}

fn is_encoded_as(value: &impl EncodeValue, expected: &[u8]) -> bool {
    let mut encoded = Vec::new();
    value.encode_value(&mut encoded).is_ok() && encoded == expected
}

fn has_signed(
    signer: &Certificate,
    algorithm: &dyn SignatureVerificationAlgorithm,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = &signer.tbs_certificate.subject_public_key_info;
    is_encoded_as(&key.algorithm, &algorithm.public_key_alg_id())
        && key
            .subject_public_key
            .as_bytes()
            .is_some_and(|key| algorithm.verify_signature(key, message, signature).is_ok())
}

/// Matches the host by libpq's rule: check the subject alternative names, and fall back to the common name
/// only if none has the host's type (DNS name or IP address).
fn names_host(certificate: &Certificate, host: &ServerName<'_>) -> bool {
    let fields = &certificate.tbs_certificate;
    let Ok(alternatives) = fields.get::<SubjectAltName>() else { return false };
    let alternatives = alternatives.map(|(_, names)| names.0).unwrap_or_default();
    let host = host.to_str();
    let address = host.parse().ok().map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    let is_host = |pattern: &[u8]| match (pattern.strip_prefix(b"*."), host.split_once('.')) {
        (Some(domain), Some((_, parent))) => domain.eq_ignore_ascii_case(parent.as_bytes()),
        _ => pattern.eq_ignore_ascii_case(host.as_bytes()),
    };
    let mut uses_common_name = true;
    for name in &alternatives {
        match name {
            GeneralName::DnsName(name) if is_host(name.as_bytes()) => return true,
            GeneralName::IpAddress(octets) if address.as_deref() == Some(octets.as_bytes()) => return true,
            GeneralName::DnsName(_) => uses_common_name &= address.is_some(),
            GeneralName::IpAddress(_) => uses_common_name &= address.is_none(),
            _ => {}
        }
    }
    let common_name =
        fields.subject.0.iter().flat_map(|part| part.0.iter()).find(|part| part.oid == COMMON_NAME);
    uses_common_name && common_name.is_some_and(|name| is_host(name.value.value()))
}
