//! The web page, built from `services/web/page` and embedded in the binary.

use super::bodies;
use super::problem::{Code, Problem};
use crate::app::App;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::http::header::{CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use std::sync::{Arc, LazyLock};

const INDEX: &str = include_str!("../../assets/index.html");
/// The name, content type and content of each asset. The names contain no content hash, so browsers may cache
/// the assets only briefly.
const ASSETS: [(&str, &str, &[u8]); 5] = [
    ("page.js", "text/javascript; charset=utf-8", include_bytes!("../../assets/page.js")),
    ("operator.js", "text/javascript; charset=utf-8", include_bytes!("../../assets/operator.js")),
    ("shared.js", "text/javascript; charset=utf-8", include_bytes!("../../assets/shared.js")),
    ("page.css", "text/css; charset=utf-8", include_bytes!("../../assets/page.css")),
    ("icon.svg", "image/svg+xml", include_bytes!("../../assets/icon.svg")),
];
/// The gzipped contents of `ASSETS`.
static COMPRESSED: LazyLock<[Vec<u8>; ASSETS.len()]> =
    LazyLock::new(|| ASSETS.map(|(.., bytes)| bodies::gzip(bytes)));
/// The Content-Security-Policy. It allows only this server's resources, plus the inline styles that the chart
/// needs.
pub(crate) const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
     connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The page, with attributes that enable the features of this node.
pub(super) async fn index(State(app): State<Arc<App>>) -> Response {
    let mark = |name: &str, there: bool| if there { format!(" data-{name}") } else { String::new() };
    let marks = mark("trading", app.router.is_some()) + &mark("demo", app.configuration.web.demo);
    let page = INDEX.replacen("<html", &format!("<html{marks}"), 1);
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CACHE_CONTROL, "no-cache"),
        (CONTENT_SECURITY_POLICY, POLICY),
    ];
    (headers, page).into_response()
}

pub(crate) async fn asset(Path(name): Path<String>, headers: HeaderMap) -> Result<Response, Problem> {
    let found = ASSETS.iter().position(|(known, ..)| *known == name);
    let index = found.ok_or_else(|| Problem::not_found(Code::NotFound, "no such file"))?;
    let (_, kind, bytes) = ASSETS[index];
    let about = [(CONTENT_TYPE, kind), (CACHE_CONTROL, "public, max-age=60"), (VARY, "accept-encoding")];
    Ok(if bodies::accepts_gzip(&headers) {
        (about, [(CONTENT_ENCODING, "gzip")], COMPRESSED[index].as_slice()).into_response()
    } else {
        (about, bytes).into_response()
    })
}
