//! Publisher settings other than the multicast groups: the feed format and market data over FIX.

use super::raw;
use cluster::Role;
use serde::Deserialize;
use std::net::SocketAddr;

/// The layout of the messages in a publisher's order-by-order feed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FeedFormat {
    /// ITCH 5.0, whose prices and quantities have 32 bits.
    #[default]
    Itch,
    /// The ITCH messages, with fields widened to fit every price, quantity and symbol that the exchange
    /// supports.
    Wide,
}

/// A publisher's feed format and its listeners for FIX.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PublisherSettings {
    /// The format of its order-by-order feed.
    pub feed_format: FeedFormat,
    /// Where the publisher serves market data over FIX.
    pub market_fix: Option<SocketAddr>,
    /// Where the publisher serves market data over FIX with TLS.
    pub market_fix_tls: Option<SocketAddr>,
}

impl PublisherSettings {
    /// The addresses at which the publisher listens for FIX clients.
    pub(super) fn listeners(&self) -> impl Iterator<Item = SocketAddr> + use<> {
        self.market_fix.into_iter().chain(self.market_fix_tls)
    }

    /// Returns an error message if these settings are invalid for `node`. `own` lists the node's other TCP
    /// addresses.
    pub(super) fn error(
        &self,
        node: &raw::Node,
        own: &[Option<SocketAddr>],
        fix: &raw::Fix,
    ) -> Option<&'static str> {
        let is_taken = |address: SocketAddr| {
            address.port() == 0 || own.contains(&Some(address)) || self.market_fix == self.market_fix_tls
        };
        if node.role != Role::Publisher && (node.feed_format.is_some() || self.listeners().next().is_some()) {
            Some("feed_format, market_fix and market_fix_tls belong to publishers only")
        } else if self.listeners().any(is_taken) {
            Some("market_fix and market_fix_tls need a port each, as in \"127.0.0.1:9880\"")
        } else if self.market_fix_tls.is_some() && fix.tls.is_none() {
            Some("market_fix_tls needs a section [fix.tls] with certificate and key")
        } else {
            None
        }
    }
}
