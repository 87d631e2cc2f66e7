//! A certificate authority for one cluster, and the certificate that its gateways share.
//!
//! Clients trust the authority, so `add-hosts` can replace the gateways' certificate without them noticing.
//! Neither certificate expires, because nothing here would renew it.

use super::secure::{write_for_nodes, write_private};
use anyhow::Context;
use cluster::Role;
use node::Configuration;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use std::path::Path;
use zeroize::Zeroizing;

const AUTHORITY: &str = "ca.pem";
const AUTHORITY_KEY: &str = "ca-key.pem";
const CERTIFICATE: &str = "gateways.pem";
const KEY: &str = "gateways-key.pem";

/// The certificate and key files that are written next to the configuration. Each name comes with a
/// description for the user, which says who needs the file.
pub(super) const FILES: [(&str, &str); 4] = [
    (CERTIFICATE, "the gateways' certificate, for every host"),
    (KEY, "its key, for every host"),
    (AUTHORITY, "the authority that has signed it, for every client"),
    (AUTHORITY_KEY, "the authority's key, which add-hosts needs, for no host"),
];

/// The section of the configuration that names the gateways' certificate.
pub(super) fn section() -> String {
    format!("\n[fix.tls]\ncertificate = \"{CERTIFICATE}\"\nkey = \"{KEY}\"\n")
}

/// Writes all [`FILES`].
pub(super) fn create(configuration: &Configuration) -> anyhow::Result<()> {
    let beside = |name: &str| configuration.path.with_file_name(name);
    let (authority_key, key) = (KeyPair::generate()?, KeyPair::generate()?);
    write_private(&beside(AUTHORITY_KEY), &Zeroizing::new(authority_key.serialize_pem()))?;
    write_for_nodes(&beside(KEY), &Zeroizing::new(key.serialize_pem()))?;
    write_public(&beside(AUTHORITY), &authority().self_signed(&authority_key)?.pem())?;
    write_public(&beside(CERTIFICATE), &sign(configuration, &key, authority_key)?)
}

/// Reissues the gateways' shared certificate so that it covers newly added hosts, and returns a message for
/// the user. A certificate is replaced only if it is in the place where [`create`] put it, and the
/// authority's key is still here.
pub(super) fn extend(configuration: &Configuration) -> anyhow::Result<String> {
    let [authority_key, certificate, key] =
        [AUTHORITY_KEY, CERTIFICATE, KEY].map(|name| configuration.path.with_file_name(name));
    let is_ours = configuration.fix.tls.as_ref().is_some_and(|tls| tls.certificate.ends_with(CERTIFICATE));
    if !is_ours || !authority_key.exists() {
        return Ok("the new gateways use TLS: give each a fix.tls.certificate that names its host".to_owned());
    }
    write_public(&certificate, &sign(configuration, &read_key(&key)?, read_key(&authority_key)?)?)?;
    Ok(format!("wrote {}: it names the new hosts too, so copy it to them", certificate.display()))
}

fn authority() -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "Lockstep cluster authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

/// Returns a certificate for the hosts of all gateways, as PEM.
fn sign(configuration: &Configuration, key: &KeyPair, authority_key: KeyPair) -> anyhow::Result<String> {
    let mut hosts: Vec<String> =
        configuration.nodes_of(Role::Gateway).map(|node| configuration.host_of(node)).collect();
    hosts.dedup();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.push(DnType::CommonName, "Lockstep gateways");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    // Strict verifiers, such as that of Python 3.13, reject a certificate that does not identify its issuer's
    // key.
    params.use_authority_key_identifier_extension = true;
    Ok(params.signed_by(key, &Issuer::new(authority(), authority_key))?.pem())
}

fn read_key(path: &Path) -> anyhow::Result<KeyPair> {
    let text = secrets::read(path)?;
    KeyPair::from_pem(&text).with_context(|| format!("{} holds no private key", path.display()))
}

fn write_public(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = std::fs::write(path, text).and_then(|()| super::secure::share_with_directory_group(path));
    written.with_context(|| format!("cannot write {}", path.display()))
}
