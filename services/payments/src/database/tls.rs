//! TLS for PostgreSQL: loads the certificate files named in the database URL. They are reread for each
//! connection, so renewing a certificate needs no restart.

use super::DatabaseError;
use super::address::{Roots, TlsSettings};
use super::server_certificate::AnyHost;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, RootCertStore};
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use tokio_postgres_rustls::MakeRustlsConnect;

pub(super) fn connector(settings: &TlsSettings) -> Result<MakeRustlsConnect, DatabaseError> {
    let provider = secrets::crypto_provider();
    let versions =
        [(2, &TLS12), (3, &TLS13)].into_iter().filter(|(minor, _)| settings.versions.contains(minor));
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&versions.map(|(_, version)| version).collect::<Vec<_>>())
        .map_err(|_| {
            let reason =
                "ssl_min_protocol_version and ssl_max_protocol_version must permit TLSv1.2 or TLSv1.3";
            DatabaseError::Address(reason.to_owned())
        })?;
    let builder = match authorities(settings, &provider)? {
        Some(authorities) if settings.verifies_host => builder.with_webpki_verifier(authorities),
        authorities => {
            let algorithms = provider.signature_verification_algorithms;
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(AnyHost { authorities, algorithms }))
        }
    };
    let mut config = match &settings.identity {
        Some((certificate, key)) => {
            builder.with_client_cert_resolver(Arc::new(identity(certificate, key, &provider)?))
        }
        None => builder.with_no_client_auth(),
    };
    config.enable_sni = settings.sends_server_name;
    // Required by `sslnegotiation=direct`.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(MakeRustlsConnect::new(config))
}

fn unusable(parameter: &str, path: &Path, reason: impl Display) -> DatabaseError {
    DatabaseError::Address(format!("{parameter} {}: {reason}", path.display()))
}

/// Reads all objects of type `T` from a PEM file. It is an error if there are none.
fn read_pem<T: PemObject>(parameter: &str, path: &Path, expected: &str) -> Result<Vec<T>, DatabaseError> {
    let objects: Vec<T> = T::pem_file_iter(path)
        .and_then(Iterator::collect)
        .map_err(|error| unusable(parameter, path, error))?;
    if objects.is_empty() {
        return Err(unusable(parameter, path, format!("the file must contain {expected} in PEM format")));
    }
    Ok(objects)
}

fn identity(
    certificate: &Path,
    key: &Path,
    provider: &CryptoProvider,
) -> Result<SingleCertAndKey, DatabaseError> {
    let chain = read_pem("sslcert", certificate, "a certificate")?;
    let text = secrets::read(key).map_err(|error| DatabaseError::Address(format!("sslkey: {error}")))?;
    let secret = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| {
        unusable("sslkey", key, "the file must contain an unencrypted private key in PEM format")
    })?;
    let signer =
        provider.key_provider.load_private_key(secret).map_err(|error| unusable("sslkey", key, error))?;
    let identity = CertifiedKey::new(chain, signer);
    // Fail only on a definite mismatch. Other errors mean that rustls cannot parse the certificate (X.509
    // version 1, for example), which the server still can.
    if identity.keys_match() == Err(rustls::InconsistentKeys::KeyMismatch.into()) {
        return Err(unusable("sslkey", key, "the key does not belong to the certificate in sslcert"));
    }
    Ok(identity.into())
}

fn authorities(
    settings: &TlsSettings,
    provider: &Arc<CryptoProvider>,
) -> Result<Option<Arc<WebPkiServerVerifier>>, DatabaseError> {
    let mut store = RootCertStore::empty();
    match &settings.roots {
        Roots::None => return Ok(None),
        Roots::System => {
            store.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        Roots::File(path) => {
            for root in read_pem("sslrootcert", path, "a certificate")? {
                store.add(root).map_err(|error| unusable("sslrootcert", path, error))?;
            }
        }
    }
    if store.is_empty() {
        let reason = "this host has no certificate authorities: name the server's in sslrootcert";
        return Err(DatabaseError::Address(reason.to_owned()));
    }
    let lists = settings.revocations.as_ref().map(|path| read_pem("sslcrl", path, "a revocation list"));
    WebPkiServerVerifier::builder_with_provider(Arc::new(store), Arc::clone(provider))
        .with_crls(lists.transpose()?.unwrap_or_default())
        .enforce_revocation_expiration()
        .build()
        .map(Some)
        .map_err(|error| {
            DatabaseError::Address(format!("sslcrl must be a revocation list of version 2: {error}"))
        })
}
