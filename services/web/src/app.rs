//! The state that all request handlers share.

use crate::answered::AnsweredOrders;
use crate::api::consistency::ConsistentReads;
use crate::api::wallet::probes::Probes;
use crate::api::{BatchParsers, RequestQueue};
use crate::deadlines::Deadlines;
use crate::feed::Channels;
use crate::idempotency::ClOrdIdGenerator;
use crate::keys::ApiKeys;
use crate::rate_limit::RateLimiter;
use crate::router::OrderRouter;
use cluster::Status;
use exchange_config::{ExchangeConfiguration as _, WebSettings};
use follower::Progress;
use http_common::monitoring::RequestMonitor;
use node::{Clock, Configuration};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use views::ExchangeState;
use wire::NodeId;

/// The state that all request handlers share.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) configuration: Configuration,
    pub(crate) clock: Clock,
    pub(crate) state: Arc<RwLock<ExchangeState>>,
    /// The position of the last applied event, and whether `state` has caught up with the cluster.
    pub(crate) progress: Progress,
    pub(crate) channels: Arc<Channels>,
    pub(crate) keys: ApiKeys,
    /// `None` if this node accepts no orders.
    pub(crate) router: Option<OrderRouter>,
    /// `None` if customers cannot deposit and withdraw here.
    pub(crate) payments: Option<crate::api::funding::Payments>,
    pub(crate) answered: AnsweredOrders,
    pub(crate) probes: Arc<Probes>,
    pub(crate) consistent_reads: Arc<ConsistentReads>,
    /// The cross-cluster transfer coordinators that have polled this node recently.
    pub(crate) shares: Mutex<transit::Shares>,
    /// The order-changing requests that are in progress.
    pub(crate) changes: RequestQueue,
    pub(crate) deadlines: Deadlines,
    pub(crate) requests: RateLimiter,
    /// The rate limiter for reads and subscriptions. It is separate from `requests`, so that heavy reading
    /// never keeps a client from cancelling.
    pub(crate) reads: RateLimiter,
    /// The rate limiter for updates on private channels.
    pub(crate) updates: RateLimiter,
    /// The runtime that answers reads, and sends updates.
    pub(crate) reader: tokio::runtime::Handle,
    /// Generates ClOrdIDs for requests without an Idempotency-Key.
    pub(crate) cl_ord_ids: ClOrdIdGenerator,
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) monitor: RequestMonitor,
    pub(crate) batch_parsers: BatchParsers,
}

/// The last status message of each node.
pub(crate) type Nodes = Mutex<BTreeMap<NodeId, Status>>;

impl App {
    /// Read-locks the exchange's state. Release the guard quickly: no events can be applied while it is held.
    pub(crate) fn state(&self) -> RwLockReadGuard<'_, ExchangeState> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts records to their API representation, releasing the state lock after every few. Holding it
    /// throughout would delay events, and with them the responses to orders. The caller must not hold the
    /// lock.
    pub(crate) fn show<R, T>(&self, records: &[R], mut show: impl FnMut(&R, &ExchangeState) -> T) -> Vec<T> {
        const AT_ONCE: usize = 32;
        let mut shown = Vec::with_capacity(records.len());
        for part in records.chunks(AT_ONCE) {
            let state = self.state();
            shown.extend(part.iter().map(|record| show(record, &state)));
        }
        shown
    }

    /// The last status message of each node.
    pub(crate) fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, Status>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The configured limits and permissions of web nodes.
    #[must_use]
    pub(crate) fn settings(&self) -> &WebSettings {
        &self.configuration.venue().web
    }
}
