//! TLS to PostgreSQL, with the settings that its own clients know: `sslmode` and `sslrootcert` in the address.
//!
//! | `sslmode` | |
//! |---|---|
//! | `disable` | none |
//! | `prefer` (default) | if the server has it; its certificate is not verified |
//! | `require` | always; the authority is verified if `sslrootcert` names one |
//! | `verify-ca` | always, and the authority is verified |
//! | `verify-full` | also that the certificate names the host |
//!
//! Without `sslrootcert` the authorities of this host count.

use postgres::Socket;
use postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// What is verified of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verification {
    Nothing,
    Authority,
    AuthorityAndHost,
}

/// Connects to a server.
///
/// # Errors
/// It cannot be reached, or is not the expected one.
pub(super) fn connect(address: &str) -> Result<postgres::Client, postgres::Error> {
    let (address, settings) = split(address);
    match settings.connector() {
        Ok(connector) => postgres::Client::connect(&address, connector),
        // The client reports it when it needs TLS.
        Err(error) => postgres::Client::connect(&address, Broken(error)),
    }
}

/// The part of an address that is about TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Settings {
    mode: String,
    root_certificate: Option<PathBuf>,
}

/// Takes from an address what the client does not know.
fn split(address: &str) -> (String, Settings) {
    let mut settings = Settings::default();
    let Some((server, query)) = address.split_once('?') else { return (address.to_owned(), settings) };
    let mut kept = Vec::new();
    for pair in query.split('&') {
        let decoded = form_urlencoded::parse(pair.as_bytes()).next();
        match decoded.as_ref().map(|(name, value)| (&**name, &**value)) {
            Some(("sslrootcert", file)) => {
                settings.root_certificate = Some(file).filter(|file| *file != "system").map(PathBuf::from);
            }
            Some(("sslmode", mode)) => {
                mode.clone_into(&mut settings.mode);
                let is_verified = matches!(mode, "verify-ca" | "verify-full");
                kept.push(if is_verified { "sslmode=require" } else { pair });
            }
            _ => kept.push(pair),
        }
    }
    let query = kept.join("&");
    (if query.is_empty() { server.to_owned() } else { format!("{server}?{query}") }, settings)
}

impl Settings {
    fn connector(&self) -> io::Result<Connector> {
        let verification = match (self.mode.as_str(), &self.root_certificate) {
            ("verify-full", _) => Verification::AuthorityAndHost,
            ("verify-ca", _) | ("require", Some(_)) => Verification::Authority,
            _ => Verification::Nothing,
        };
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let authorities = match verification {
            Verification::Nothing => None,
            _ => {
                let roots = Arc::new(self.roots()?);
                let builder = WebPkiServerVerifier::builder_with_provider(roots, Arc::clone(&provider));
                Some(builder.build().map_err(io::Error::other)?)
            }
        };
        let verifier = Verifier { verification, authorities, provider: Arc::clone(&provider) };
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        Ok(Connector { config: Arc::new(config), host: String::new() })
    }

    fn roots(&self) -> io::Result<RootCertStore> {
        let mut roots = RootCertStore::empty();
        if let Some(path) = &self.root_certificate {
            let unreadable =
                |error: String| io::Error::other(format!("sslrootcert {}: {error}", path.display()));
            let found = CertificateDer::pem_file_iter(path).map_err(|error| unreadable(error.to_string()))?;
            for certificate in found {
                let certificate = certificate.map_err(|error| unreadable(error.to_string()))?;
                roots.add(certificate).map_err(|error| unreadable(error.to_string()))?;
            }
        } else {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        if roots.is_empty() {
            return Err(io::Error::other(
                "no authority is known that could have signed the server's certificate: name it with sslrootcert",
            ));
        }
        Ok(roots)
    }
}

/// Verifies as much as the address asks for.
#[derive(Debug)]
struct Verifier {
    verification: Verification,
    authorities: Option<Arc<WebPkiServerVerifier>>,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(authorities) = &self.authorities else { return Ok(ServerCertVerified::assertion()) };
        match authorities.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // The name is checked last.
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.verification == Verification::Authority => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

/// Makes the TLS connections of a client.
#[derive(Clone)]
struct Connector {
    config: Arc<ClientConfig>,
    host: String,
}

type Handshake<S> = Pin<Box<dyn Future<Output = io::Result<S>> + Send>>;

impl MakeTlsConnect<Socket> for Connector {
    type Stream = Stream;
    type TlsConnect = Self;
    type Error = io::Error;

    fn make_tls_connect(&mut self, host: &str) -> io::Result<Self> {
        Ok(Self { config: Arc::clone(&self.config), host: host.to_owned() })
    }
}

impl TlsConnect<Socket> for Connector {
    type Stream = Stream;
    type Error = io::Error;
    type Future = Handshake<Stream>;

    fn connect(self, socket: Socket) -> Self::Future {
        Box::pin(async move {
            let name = ServerName::try_from(self.host).map_err(io::Error::other)?;
            tokio_rustls::TlsConnector::from(self.config).connect(name, socket).await.map(Stream)
        })
    }
}

/// Settings that cannot be used: each attempt to encrypt reports why.
struct Broken(io::Error);

impl MakeTlsConnect<Socket> for Broken {
    type Stream = Stream;
    type TlsConnect = Connector;
    type Error = io::Error;

    fn make_tls_connect(&mut self, _: &str) -> io::Result<Connector> {
        Err(io::Error::new(self.0.kind(), self.0.to_string()))
    }
}

/// An encrypted connection.
struct Stream(tokio_rustls::client::TlsStream<Socket>);

impl TlsStream for Stream {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_of_tls_are_taken_out_of_an_address() {
        let settings = |mode: &str, file: Option<&str>| Settings {
            mode: mode.to_owned(),
            root_certificate: file.map(PathBuf::from),
        };
        for (address, server, expected) in [
            ("postgres://u:p@h/db", "postgres://u:p@h/db", settings("", None)),
            ("postgres://h/db?sslmode=require", "postgres://h/db?sslmode=require", settings("require", None)),
            (
                "postgres://h/db?connect_timeout=5&sslmode=verify-full&sslrootcert=%2Fetc%2Fca.pem",
                "postgres://h/db?connect_timeout=5&sslmode=require",
                settings("verify-full", Some("/etc/ca.pem")),
            ),
            ("postgres://h/db?sslrootcert=system", "postgres://h/db", settings("", None)),
        ] {
            assert_eq!(split(address), (server.to_owned(), expected), "{address}");
        }
    }
}
