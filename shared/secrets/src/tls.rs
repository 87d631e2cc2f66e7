//! TLS configuration of servers and clients, from certificate and key files.

use crate::{CHECK_INTERVAL, WatchedFiles, read};
use anyhow::Context;
use node::configuration::Tls;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock, Weak};

/// The certificate, key and client authorities that a server presents to new connections. They are read again
/// when the files change; open connections keep the configuration that they began with.
#[derive(Clone, Debug)]
pub struct TlsIdentity(Arc<RwLock<Loaded>>);

/// One version of a server's TLS files.
#[derive(Debug)]
struct Loaded {
    config: Arc<ServerConfig>,
    /// The server's certificate chain and the client authorities, kept to tell whether a reload changes
    /// anything. The key cannot change without the certificate.
    certificates: Vec<CertificateDer<'static>>,
}

impl Loaded {
    fn read(files: &Tls) -> anyhow::Result<Self> {
        let mut all = certificates(&files.certificate)?;
        all.extend(files.client_ca.as_deref().map(certificates).transpose()?.into_iter().flatten());
        Ok(Self { config: server_config(files)?, certificates: all })
    }
}

impl TlsIdentity {
    /// Reads the files, and starts a thread that reads them again when they change.
    ///
    /// # Errors
    /// The files cannot be used, or the thread cannot be started.
    pub fn watch(files: &Tls) -> anyhow::Result<Self> {
        let paths = [Some(&files.certificate), Some(&files.key), files.client_ca.as_ref()];
        let mut changes =
            WatchedFiles::new(paths.into_iter().flatten().cloned().collect()).reload_on_sighup()?;
        let identity = Self::read(files)?;
        let (shared, files) = (Arc::downgrade(&identity.0), files.clone());
        let reload_on_change = move || {
            loop {
                std::thread::park_timeout(CHECK_INTERVAL);
                let Some(identity) = Weak::upgrade(&shared).map(Self) else { return };
                if changes.have_changed() {
                    identity.reload(&files);
                }
            }
        };
        std::thread::Builder::new()
            .name("certificates".to_owned())
            .spawn(node::health::inherit(reload_on_change))
            .context("cannot start the thread that reloads certificates")?;
        Ok(identity)
    }

    /// Reads the files once, without watching them.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn read(files: &Tls) -> anyhow::Result<Self> {
        Ok(Self(Arc::new(RwLock::new(Loaded::read(files)?))))
    }

    /// Reloads the files. If they are invalid, for example because an operator has replaced the certificate
    /// but not yet the key, the current configuration stays in effect.
    pub fn reload(&self, files: &Tls) {
        let loaded = Loaded::read(files);
        node::health::current().set_reload_failing("certificates", loaded.is_err());
        match loaded {
            Ok(loaded) => {
                let mut current = self.0.write().unwrap_or_else(PoisonError::into_inner);
                let changed = loaded.certificates != current.certificates;
                *current = loaded;
                drop(current);
                tracing::info!(file = %files.certificate.display(), changed, "the certificates were read again: they apply to new connections");
            }
            Err(error) => tracing::error!("{error:#}; the certificates that were read before stay in force"),
        }
    }

    /// The configuration for a new connection.
    #[must_use]
    pub fn current(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner).config)
    }
}

/// The cryptography of every TLS connection.
#[must_use]
#[expect(deprecated, reason = "ARCHITECTURE.md says why ring stays")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Builds a server's TLS configuration. The server requests client certificates if `client_ca` is set.
///
/// # Errors
/// A file is unreadable or invalid. The error names the file.
pub fn server_config(files: &Tls) -> anyhow::Result<Arc<ServerConfig>> {
    let provider = crypto_provider();
    let builder =
        ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let builder = match &files.client_ca {
        None => builder.with_no_client_auth(),
        Some(file) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots(file)?), provider);
            let verifier = if files.client_required { verifier } else { verifier.allow_unauthenticated() };
            let verifier = verifier.build().with_context(|| format!("{} cannot be used", file.display()))?;
            builder.with_client_cert_verifier(verifier)
        }
    };
    let (chain, key) = (certificates(&files.certificate)?, key(&files.key)?);
    let mut config = builder.with_single_cert(chain, key).with_context(|| {
        format!("{} and {} do not match", files.certificate.display(), files.key.display())
    })?;
    // No session resumption: it would accept a client certificate that has expired since.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// Builds the TLS configuration of a client that trusts the authorities in the file `authority`. `own` holds
/// the paths of its certificate and private key, if it presents one.
///
/// # Errors
/// A file is unreadable or invalid. The error names the file.
pub fn client_config(authority: &Path, own: Option<(&Path, &Path)>) -> anyhow::Result<Arc<ClientConfig>> {
    let config = ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots(authority)?);
    let config = match own {
        None => config.with_no_client_auth(),
        Some((certificate, secret)) => config
            .with_client_auth_cert(certificates(certificate)?, key(secret)?)
            .with_context(|| format!("{} and {} do not match", certificate.display(), secret.display()))?,
    };
    Ok(Arc::new(config))
}

/// The certificates of a PEM file, at least one.
///
/// # Errors
/// The file cannot be read, or holds no certificate.
pub(crate) fn certificates(file: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let read = || CertificateDer::pem_file_iter(file)?.collect::<Result<Vec<_>, _>>();
    let chain = read().with_context(|| format!("cannot read certificates from {}", file.display()))?;
    anyhow::ensure!(!chain.is_empty(), "{} holds no certificate", file.display());
    Ok(chain)
}

/// Loads the certificate authorities in a PEM file.
///
/// # Errors
/// The file is unreadable, or contains a certificate that is not a valid trust anchor.
fn roots(file: &Path) -> anyhow::Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    for authority in certificates(file)? {
        roots.add(authority).with_context(|| format!("{}: no authority", file.display()))?;
    }
    Ok(roots)
}

/// Loads the private key in a PEM file.
///
/// # Errors
/// The file is unreadable, is accessible to other users, or contains no private key.
fn key(file: &Path) -> anyhow::Result<PrivateKeyDer<'static>> {
    let text = read(file)?;
    PrivateKeyDer::from_pem_slice(text.as_bytes())
        .with_context(|| format!("{} holds no private key", file.display()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_certificate_and_a_key_that_do_not_belong_together_are_refused_by_name() {
        let directory = tempfile::tempdir().unwrap();
        let self_signed = || rcgen::generate_simple_self_signed(["x".to_owned()]).unwrap();
        let (one, other) = (self_signed(), self_signed());
        let [certificate, key] = ["gateway.pem", "gateway.key"].map(|name| directory.path().join(name));
        let files = Tls { certificate, key, client_ca: None, client_required: false };
        let rejection = || format!("{:#}", server_config(&files).unwrap_err());
        assert!(rejection().contains("gateway.pem"), "{}", rejection());
        crate::write(&files.certificate, &one.cert.pem()).unwrap();
        crate::write(&files.key, "nothing").unwrap();
        assert!(rejection().contains("gateway.key holds no private key"), "{}", rejection());
        crate::write(&files.key, &other.signing_key.serialize_pem()).unwrap();
        assert!(rejection().contains("do not match"), "{}", rejection());
        std::fs::set_permissions(&files.key, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert!(rejection().contains("every user of this host"), "{}", rejection());
        crate::write(&files.key, &one.signing_key.serialize_pem()).unwrap();
        let identity = TlsIdentity::read(&files).unwrap();
        for (pair, is_failing) in [(&other, true), (&one, false)] {
            crate::write(&files.key, &pair.signing_key.serialize_pem()).unwrap();
            identity.reload(&files);
            assert_eq!(node::health::current().is_reload_failing(), is_failing);
        }
    }
}
