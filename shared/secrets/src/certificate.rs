//! What a certificate says about its subject.

use crate::tls::certificates;
use anyhow::Context;
use std::net::IpAddr;
use std::path::Path;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// The subject of a certificate.
#[derive(Clone, Debug)]
pub struct Subject {
    /// Its host names and IP addresses.
    pub names: Vec<String>,
    /// Its public key, without the algorithm's identifier.
    pub public_key: Vec<u8>,
}

impl Subject {
    /// Reads the first certificate of a PEM file.
    ///
    /// # Errors
    /// The file cannot be read, or holds no valid certificate.
    pub fn read(file: &Path) -> anyhow::Result<Self> {
        let invalid = || format!("{} holds no valid certificate", file.display());
        let chain = certificates(file)?;
        let certificate =
            Certificate::from_der(chain.first().with_context(invalid)?).with_context(invalid)?;
        let signed = certificate.tbs_certificate();
        let names = signed.get_extension::<SubjectAltName>().with_context(invalid)?;
        let names = names.iter().flat_map(|(_, SubjectAltName(names))| names).filter_map(text_of).collect();
        Ok(Self {
            names,
            public_key: signed.subject_public_key_info().subject_public_key.raw_bytes().to_vec(),
        })
    }
}

fn text_of(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(octets) => {
            let ipv4 = <[u8; 4]>::try_from(octets.as_bytes()).map(IpAddr::from);
            Some(
                ipv4.or_else(|_| <[u8; 16]>::try_from(octets.as_bytes()).map(IpAddr::from)).ok()?.to_string(),
            )
        }
        _ => None,
    }
}
