//! Adds a problem details body to hyper's own error responses.
//!
//! hyper rejects malformed requests and oversized headers with an empty body, before any handler runs. This
//! wrapper rewrites those responses on the stream, so that clients see one error format throughout.

use crate::problem::{MEDIA_TYPE, ProblemDetails};
use crate::server::ServerLimits;
use axum::http::StatusCode;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A connection that adds a body to hyper's empty error responses.
pub(crate) struct ProblemStream<S> {
    stream: S,
    limits: Arc<ServerLimits>,
    /// The rewritten response, of which the first `sent` bytes have been written.
    replacement: Vec<u8>,
    sent: usize,
}

impl<S> ProblemStream<S> {
    pub(crate) fn new(stream: S, limits: Arc<ServerLimits>) -> Self {
        Self { stream, limits, replacement: Vec::new(), sent: 0 }
    }
}

/// Builds the replacement for one of hyper's empty error responses, or returns `None` for any other bytes.
/// Handlers' errors never match, because they have a body.
fn describe(response: &[u8], limits: &ServerLimits) -> Option<Vec<u8>> {
    let rest = response.strip_prefix(b"HTTP/1.1 4").filter(|rest| rest.ends_with(b"\r\n\r\n"))?;
    let is_bare = rest.windows(19).any(|part| part.eq_ignore_ascii_case(b"content-length: 0\r\n"));
    let (status, code, detail) = match rest.first_chunk::<2>().filter(|_| is_bare)? {
        b"00" => (StatusCode::BAD_REQUEST, "malformedRequest", "this is not an HTTP request".to_owned()),
        b"14" => (StatusCode::URI_TOO_LONG, "headTooLarge", "the URL is too long".to_owned()),
        b"31" => (
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            "headTooLarge",
            format!(
                "URL and headers must have {} bytes and {} lines at most",
                limits.max_head_bytes, limits.max_headers
            ),
        ),
        _ => return None,
    };
    let body = ProblemDetails::new(status, code, &detail).body();
    let head = format!(
        "HTTP/1.1 {status}\r\ncontent-type: {MEDIA_TYPE}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    Some([head.into_bytes(), body].concat())
}

impl<S: AsyncWrite + Unpin> ProblemStream<S> {
    fn send_replacement(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.sent < self.replacement.len() {
            let written = Pin::new(&mut self.stream).poll_write(context, &self.replacement[self.sent..]);
            match ready!(written)? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.sent += written,
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ProblemStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ProblemStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.send_replacement(context))?;
        match describe(bytes, &self.limits) {
            None => Pin::new(&mut self.stream).poll_write(context, bytes),
            Some(replacement) => {
                (self.replacement, self.sent) = (replacement, 0);
                Poll::Ready(Ok(bytes.len()))
            }
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.send_replacement(context))?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.send_replacement(context))?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::tests::limits;

    #[test]
    fn only_bare_errors_are_described() {
        let bare = b"HTTP/1.1 431 Request Header Fields Too Large\r\ncontent-length: 0\r\ndate: now\r\n\r\n";
        let text = String::from_utf8(describe(bare, &limits()).expect("it is one")).expect("text");
        assert!(text.starts_with("HTTP/1.1 431 ") && text.contains("application/problem+json"), "{text}");
        assert!(text.ends_with('}') && text.contains("\"code\":\"headTooLarge\""), "{text}");
        for other in [
            &b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"[..],
            b"HTTP/1.1 404 Not Found\r\ncontent-length: 20\r\n\r\n",
            b"HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n",
        ] {
            assert_eq!(describe(other, &limits()), None);
        }
    }
}
