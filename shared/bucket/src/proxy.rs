//! Connects through the proxy that the environment names.

use hyper::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use object_store::{ClientConfigKey, ClientOptions};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::net::TcpStream;
use tower_service::Service;

/// Reads the proxy settings. `AWS_PROXY_URL` and `AWS_PROXY_EXCLUDES` take precedence; otherwise
/// `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` apply as they do in curl.
pub(crate) fn proxies(options: &ClientOptions) -> Result<Matcher, &'static str> {
    let Some(url) = options.get_config_value(&ClientConfigKey::ProxyUrl) else {
        return Ok(Matcher::from_env());
    };
    Matcher::builder()
        .all(url)
        .no(options.get_config_value(&ClientConfigKey::ProxyExcludes).unwrap_or_default())
        .build_strict()
        .map_err(|_| "AWS_PROXY_URL is not a proxy's URL: write it like http://proxy:3128")
}

/// Connects to a host or its proxy. TLS goes through a tunnel.
#[derive(Clone, Debug)]
pub(crate) struct ProxyConnector {
    pub(crate) direct: HttpConnector,
    pub(crate) proxies: Arc<Matcher>,
}

impl Service<Uri> for ProxyConnector {
    type Response = Stream;
    type Error = crate::Error;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, crate::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        let (mut direct, proxy) = (self.direct.clone(), self.proxies.intercept(&target));
        Box::pin(async move {
            let Some(proxy) = proxy else {
                return Ok(Stream { tcp: direct.call(target).await?, is_proxy: false });
            };
            let address = proxy.uri().clone();
            if address.scheme_str() != Some("http") {
                return Err(format!(
                    "the proxy {address} cannot be used: only http:// proxies are supported"
                )
                .into());
            }
            let failed =
                |error: &dyn std::error::Error| format!("the proxy {address} does not connect: {error}");
            if target.scheme_str() == Some("http") {
                let tcp = direct.call(address.clone()).await.map_err(|error| failed(&error))?;
                return Ok(Stream { tcp, is_proxy: true });
            }
            let mut tunnel = Tunnel::new(address.clone(), direct);
            if let Some(login) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(login.clone());
            }
            Ok(Stream { tcp: tunnel.call(target).await.map_err(|error| failed(&error))?, is_proxy: false })
        })
    }
}

/// A TCP connection. `is_proxy` tells hyper to send absolute URLs, as an HTTP proxy requires.
#[derive(Debug)]
pub(crate) struct Stream {
    tcp: TokioIo<TcpStream>,
    is_proxy: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.tcp.connected().proxy(self.is_proxy)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_read(context, to)
    }
}

impl Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(context)
    }
}
