//! HTTP support shared by `web`, `payments`, `coordinator` and `reporter`.
//!
//! | module | what it does |
//! |---|---|
//! | [`cleartext`] | decides whether a URL is safe for a password, token or key |
//! | [`client`] | sends requests, with or without TLS, within time and size limits |
//! | [`server`] | accepts connections, with or without TLS, and limits their number and the header size |
//! | [`monitoring`] | request metrics, request ids and the access log |
//! | [`openapi`] | adapts OpenAPI documents to client generators |
//! | [`private_links`] | the hosts to which the operator lets secrets go unencrypted |
//! | [`problem`] | errors as `application/problem+json` (RFC 9457) |
//! | [`webhooks`] | Standard Webhooks: signs requests and validates receivers' URLs |

#![forbid(unsafe_code)]

pub mod cleartext;
pub mod client;
pub mod monitoring;
pub mod openapi;
pub mod private_links;
pub mod problem;
mod problem_stream;
pub mod server;
mod upload;
pub mod webhooks;
