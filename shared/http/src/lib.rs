//! The HTTP that `web`, `payments`, `coordinator` and `reporter` have in common.
//!
//! | module | what it does |
//! |---|---|
//! | [`client`] | sends requests, with or without TLS, with limits on time and size |
//! | [`server`] | accepts connections, with or without TLS, with limits on their number and on a request's head |
//! | [`problem`] | errors as `application/problem+json` (RFC 9457) |
//! | [`webhooks`] | Standard Webhooks: the signed headers, and the URLs that may receive them |

#![forbid(unsafe_code)]

pub mod client;
pub mod problem;
mod problem_stream;
pub mod server;
mod upload;
pub mod webhooks;
