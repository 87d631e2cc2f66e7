//! Starts the web node's threads, and applies the committed events to its state.
//!
//! One thread applies events, one tracks the cluster's status, one serves public requests, and several serve
//! authenticated reads. Writes have one or more dedicated threads, so that no other work delays an order. The
//! admin API has two more.

use crate::admin::{self, Control, Results, TrustedSession};
use crate::answered::AnsweredOrders;
use crate::api;
use crate::api::consistency::ConsistentReads;
use crate::api::wallet::probes::Probes;
use crate::app::{App, Nodes};
use crate::deadlines::Deadlines;
use crate::feed::LatencySamples;
use crate::feed::{self, Channels, FeedConflator, Topic};
use crate::idempotency::ClOrdIdGenerator;
use crate::keys::ApiKeys;
use crate::pending::{OutcomeTracker, PendingRequests};
use crate::rate_limit::RateLimiter;
use crate::router::{OrderRouter, SessionConfig, TlsTrust};
use anyhow::Context;
use axum::Router;
use axum::http::StatusCode;
use cluster::Role;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::{EventData, ExchangeEvent, ParticipantId};
use follower::{Follower, FollowerNode, Progress, Received, StatusThread, View};
use http_common::monitoring::RequestMonitor;
use http_common::server::{ServerLimits, serve_on};
use node::configuration::GatewayTls;
use node::process::spawn_essential;
use node::{Clock, Configuration, NodeEntry, Shutdown, Started};
use orders::{Inconsistent, Outcome};
use secrets::TlsIdentity;
use std::net::SocketAddr;
use std::slice;
use std::sync::{Arc, PoisonError, RwLock};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::rustls::pki_types::ServerName;
use views::commands::{CommandBuffer, EventList};
use views::state::{Applied, limits};
use views::{ExchangeState, Storage};
use wire::{Event, Nanos};

/// How often the server threads check for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The bytes of events applied per acquisition of the write lock, about 100 µs of work. Without batching, the
/// server threads would block once per command.
const BYTES_PER_LOCK: usize = 8 << 10;
/// Caps the default number of threads for writes. More would only wait for the single thread that applies
/// events.
const MAX_DEFAULT_THREADS: usize = 4;

/// Serves requests until the process is told to stop.
///
/// # Errors
/// The node cannot start, or one of its threads has failed.
pub fn run(started: &Started) -> anyhow::Result<()> {
    // The public and the private listener may each have this many connections.
    let connections = started.description.venue().web.max_connections.saturating_mul(2);
    node::client_files::provide(connections, "web.max_connections");
    let keys = read_keys(started)?;
    let shared = Shared::new(started, &keys)?;
    let servers = Servers::new(started, &shared, &keys)?;
    let router = servers.open_router(&keys)?;
    let serving = servers.start(keys, router)?;
    let watching = watch_cluster(started, shared.clone())?;
    let followed = EventHandler::follow_log(started, shared);
    started.shutdown.request();
    for thread in serving {
        anyhow::ensure!(thread.join().is_ok(), "a thread that serves requests has panicked");
    }
    let watched = watching
        .join()
        .unwrap_or_else(|_| anyhow::bail!("the thread that follows the cluster's status has panicked"));
    followed.and(watched)
}

/// Reads the node's key file, if it has one.
fn read_keys(started: &Started) -> anyhow::Result<ApiKeys> {
    let Started { description: configuration, node, .. } = started;
    let keys = node.keys.as_deref().map_or_else(
        || Ok(ApiKeys::default()),
        |path| ApiKeys::watch(path, configuration, &started.shutdown),
    )?;
    if let Some(own) = &keys.trusted {
        let (session, hash) = (&own.session.comp_id, own.hash());
        tracing::info!(
            "the API keys of the log work here after `lockstep trust {session} --token-hash {hash}`"
        );
    }
    Ok(keys)
}

/// The handles through which the node's threads share their data.
#[derive(Clone)]
struct Shared {
    state: Arc<RwLock<ExchangeState>>,
    progress: Progress,
    pending: Arc<PendingRequests>,
    probes: Arc<Probes>,
    consistent_reads: Arc<ConsistentReads>,
    results: Arc<Results>,
    channels: Arc<Channels>,
    latency: Arc<LatencySamples>,
    nodes: Arc<Nodes>,
}

impl Shared {
    fn new(started: &Started, keys: &ApiKeys) -> anyhow::Result<Self> {
        let consistent_reads =
            ConsistentReads::start(&started.description).context("cannot start a thread")?;
        Ok(Self {
            consistent_reads: Arc::new(consistent_reads),
            state: Arc::new(RwLock::new(initial_state(started, keys))),
            progress: Progress::default(),
            pending: Arc::default(),
            probes: Arc::default(),
            results: Arc::default(),
            channels: Arc::default(),
            latency: Arc::default(),
            nodes: Arc::default(),
        })
    }
}

/// Starts the thread that tracks the cluster's status.
fn watch_cluster(started: &Started, shared: Shared) -> anyhow::Result<JoinHandle<anyhow::Result<()>>> {
    let Shared { channels, latency, nodes, progress, .. } = shared;
    let watcher = started.clone();
    spawn_essential("cluster", &started.shutdown, move |_| {
        feed::publish_cluster_state(&watcher, &channels, &latency, &nodes, &progress)
    })
}

/// The node's HTTP servers, before their threads start.
struct Servers<'a> {
    started: &'a Started,
    shared: &'a Shared,
    public: Runtime,
    /// The runtimes that serve writes. There is at least one.
    private: Vec<Runtime>,
    /// The runtime that serves authenticated reads.
    reads: Runtime,
    payments: Option<api::funding::Payments>,
    tls_identity: Option<TlsIdentity>,
    monitor: RequestMonitor,
}

impl<'a> Servers<'a> {
    fn new(started: &'a Started, shared: &'a Shared, keys: &ApiKeys) -> anyhow::Result<Self> {
        let configuration = &started.description;
        let public = runtime()?;
        let private =
            (0..threads_for_changes(configuration)).map(|_| runtime()).collect::<Result<Vec<_>, _>>()?;
        // Reads get as many threads as writes, and at least two, so that one long read holds up no other. Long searches of
        // the history run on further threads, whose number is bounded so that they cannot use every core.
        let threads = private.len().max(2);
        let reads = Builder::new_multi_thread()
            .thread_name("reads")
            .worker_threads(threads)
            .max_blocking_threads(threads)
            .enable_all()
            .build();
        let reads = reads.context("cannot create the runtime for reads")?;
        let payments = configuration.venue().web.payments.as_ref().filter(|_| keys.trusted.is_some());
        let payments = payments.map(api::funding::Payments::open).transpose()?;
        let tls_identity = configuration.web.tls.as_ref().map(TlsIdentity::watch).transpose()?;
        secrets::report_expiry(
            &started.metrics,
            configuration.web.tls.iter().map(|files| files.certificate.clone()),
        );
        let monitor = RequestMonitor::default();
        started.metrics.add(
            "lockstep_http_requests",
            "Requests by `listener`, `method`, `route` and `status`. The status is 499 if the client did not wait for the response",
            monitor.counts(),
        );
        started.metrics.add(
            "lockstep_http_request_seconds",
            "The time from a request's headers to its response, by `listener`, `method` and `route`",
            monitor.durations(),
        );
        Ok(Self { started, shared, public, private, reads, payments, tls_identity, monitor })
    }

    /// Opens the gateway sessions of the API keys. Returns `None` if this node accepts no orders.
    fn open_router(&self, keys: &ApiKeys) -> anyhow::Result<Option<OrderRouter>> {
        if self.started.node.api.is_none() {
            return Ok(None);
        }
        let _inside = self.private[0].enter();
        let sessions = session_configs(&self.started.description, keys)?;
        Ok(Some(OrderRouter::open(sessions, &self.shared.pending, &keys.subscribe())))
    }

    /// Binds the configured listeners, and starts the threads of all servers and of the webhooks.
    fn start(self, keys: ApiKeys, router: Option<OrderRouter>) -> anyhow::Result<Vec<JoinHandle<()>>> {
        let Started { description: configuration, node, shutdown, .. } = self.started;
        self.public.spawn(Arc::clone(&self.shared.channels).notify_subscribers(self.started.token()));
        if let Some(address) = node.listeners.http {
            let routes = api::public(&self.app(ApiKeys::default(), None), Listener::Public.field());
            self.listen(slice::from_ref(&self.public), address, routes, Listener::Public)?;
        }
        let mut threads = Vec::new();
        if let Some(address) = node.listeners.admin {
            threads.extend(self.start_admin(address, &keys)?);
        }
        if let Some(address) = node.listeners.api {
            let routes = api::private(&self.app(keys, router), Listener::Private.field());
            self.listen(&self.private, address, routes, Listener::Private)?;
        }
        if let Some(file) = &configuration.venue().web.webhooks {
            let (sending, app) = (runtime()?, self.app(ApiKeys::default(), None));
            crate::webhooks::start(
                file,
                &configuration.data_of(node),
                &app,
                &self.started.metrics,
                &sending,
            )?;
            threads.push(start_server(sending, "webhooks", shutdown)?);
        }
        let private = self.private.into_iter().map(|runtime| (runtime, "private"));
        for (runtime, name) in private.chain([(self.public, "public"), (self.reads, "reads")]) {
            threads.push(start_server(runtime, name, shutdown)?);
        }
        Ok(threads)
    }

    /// Starts the admin API's threads: one sends instructions to the supervisors, and one serves requests.
    fn start_admin(&self, address: SocketAddr, keys: &ApiKeys) -> anyhow::Result<[JoinHandle<()>; 2]> {
        let own = keys.trusted.as_ref().context(
            "admin needs an entry with `trusted = true` in this node's key file: see docs/guides/administration.md",
        )?;
        let own = TrustedSession { session: own.session.id, token: own.hash() };
        let operators = runtime()?;
        let (control, thread) = Control::start(self.started)?;
        let app = self.app(ApiKeys::default(), None);
        let results = Arc::clone(&self.shared.results);
        let routes = admin::router(&app, control, results, own, self.started)?;
        let routes = self.monitor.observe(Listener::Admin.field(), routes);
        self.listen(slice::from_ref(&operators), address, routes, Listener::Admin)?;
        Ok([thread, start_server(operators, "admin", &self.started.shutdown)?])
    }

    /// Creates one server's `App`. Each gets its own, so that the public one has no access to the API keys.
    fn app(&self, keys: ApiKeys, router: Option<OrderRouter>) -> Arc<App> {
        let Started { description: configuration, clock, .. } = self.started;
        Arc::new(App {
            configuration: configuration.clone(),
            clock: *clock,
            state: Arc::clone(&self.shared.state),
            progress: self.shared.progress.clone(),
            channels: Arc::clone(&self.shared.channels),
            requests: RateLimiter::of(configuration, 1),
            reads: RateLimiter::of(configuration, 1),
            updates: RateLimiter::of(configuration, crate::feed::UPDATES_PER_REQUEST),
            reader: if router.is_some() { &self.reads } else { &self.public }.handle().clone(),
            payments: self.payments.clone(),
            answered: AnsweredOrders::default(),
            probes: Arc::clone(&self.shared.probes),
            consistent_reads: Arc::clone(&self.shared.consistent_reads),
            shares: Default::default(),
            changes: api::RequestQueue::default(),
            deadlines: Deadlines::default(),
            cl_ord_ids: ClOrdIdGenerator::new(self.started.token()),
            nodes: Arc::clone(&self.shared.nodes),
            monitor: self.monitor.clone(),
            batch_parsers: api::BatchParsers::new(self.private.len()),
            keys,
            router,
        })
    }

    /// Accepts connections on the first runtime, and spreads them over all of `runtimes`.
    fn listen(
        &self,
        runtimes: &[Runtime],
        address: SocketAddr,
        router: Router,
        kind: Listener,
    ) -> anyhow::Result<()> {
        let Started { description: configuration, node, .. } = self.started;
        let field = kind.field();
        let _inside = runtimes[0].enter();
        let listener = node::listen(configuration.listen_address(node, address))
            .and_then(tokio::net::TcpListener::from_std);
        let listener =
            listener.with_context(|| format!("cannot listen at {address} (the node's field `{field}`)"))?;
        let metrics = self.started.metrics.clone();
        let readiness = move || {
            let (status, text) = match metrics.readiness() {
                Ok(_) => (StatusCode::OK, "ready\n"),
                // The reason can name files and hosts, so only the address for metrics gives it.
                Err(_) => (StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
            };
            std::future::ready((status, text))
        };
        // Load balancers ask at the address that they forward to. The route bypasses the rate limits.
        let router = router.route("/readyz", axum::routing::get(readiness));
        let handles = runtimes.iter().map(|runtime| runtime.handle().clone()).collect();
        tokio::spawn(serve_on(
            handles,
            listener,
            router,
            server_limits(configuration),
            self.tls_identity.clone(),
        ));
        let scheme = if self.tls_identity.is_some() { "https" } else { "http" };
        tracing::info!("answering at {scheme}://{address} ({field})");
        Ok(())
    }
}

/// The API that a listener serves.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Listener {
    Public,
    Private,
    Admin,
}

impl Listener {
    /// The field of the node's configuration that holds the listener's address.
    const fn field(self) -> &'static str {
        match self {
            Self::Public => "http",
            Self::Private => "api",
            Self::Admin => "admin",
        }
    }
}

/// Creates the empty state.
fn initial_state(started: &Started, keys: &ApiKeys) -> ExchangeState {
    let traders = keys.all().map(|key| {
        let participant = key.session.participant;
        (key.session.id, (participant != ParticipantId(0)).then_some(participant))
    });
    let mut state = ExchangeState::new(&limits(&started.description)).with_traders(traders);
    state.participants.extend(crate::webhooks::participants(&started.description));
    state.own_tokens =
        keys.all().map(|key| (key.hash(), (key.session.id, key.session.participant))).collect();
    state.serves_customers = keys.trusted.is_some();
    state.wallet.set_seed(started.token());
    state.wallet.set_cluster(&started.description.name);
    state
}

fn server_limits(configuration: &Configuration) -> ServerLimits {
    let web = &configuration.venue().web;
    ServerLimits {
        max_connections: web.max_connections,
        max_per_address: web.max_per_address,
        blocked: web.blocked.clone(),
        proxies: web.proxies.clone(),
        stall_timeout: Duration::from_secs(30),
        head_timeout: Duration::from_secs(15),
        max_head_bytes: 16 << 10,
        max_headers: 64,
    }
}

/// The number of threads that serve writes, at least one. The default leaves half of the cores to the other
/// threads and to other nodes on the same host.
fn threads_for_changes(configuration: &Configuration) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    configuration.venue().web.threads.unwrap_or((cores / 2).min(MAX_DEFAULT_THREADS)).max(1)
}

/// Creates a single-threaded runtime. A work-stealing runtime would reorder a WebSocket's requests.
fn runtime() -> anyhow::Result<Runtime> {
    Builder::new_current_thread().enable_all().build().context("cannot create the runtime of a server")
}

/// Runs a server in a thread of its own until the process is told to stop.
fn start_server(runtime: Runtime, name: &str, shutdown: &Shutdown) -> anyhow::Result<JoinHandle<()>> {
    spawn_essential(name, shutdown, move |shutdown| {
        runtime.block_on(async {
            while !shutdown.requested() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
    })
}

/// Builds a session configuration for each API key, rotating the gateway list to spread the sessions over the
/// gateways.
fn session_configs(configuration: &Configuration, keys: &ApiKeys) -> anyhow::Result<Vec<SessionConfig>> {
    let trust = configuration.web.gateways.as_ref().map(trust).transpose()?;
    let listens = |node: &NodeEntry| {
        let listener = if trust.is_some() { node.listeners.fix_tls } else { node.listeners.fix };
        listener.map(|listener| configuration.route(node, node.reachable(listener)))
    };
    let gateways: Vec<_> = configuration.nodes_of(Role::Gateway).filter_map(listens).collect();
    let session_config = |(at, key): (usize, &crate::keys::ApiKey)| {
        let (before, first) = gateways.split_at(at % gateways.len().max(1));
        let gateways = [first, before].concat();
        SessionConfig {
            session: key.session.id,
            comp_id: key.session.comp_id.clone(),
            password: key.password.clone(),
            token: key.token.clone(),
            is_trusted: keys.trusted.as_ref().is_some_and(|own| own.session.id == key.session.id),
            gateways,
            trust: trust.clone(),
        }
    };
    Ok(keys.all().enumerate().map(session_config).collect())
}

/// How gateways with TLS are authenticated.
fn trust(GatewayTls { authority, name }: &GatewayTls) -> anyhow::Result<TlsTrust> {
    let name = name.clone().map(ServerName::try_from).transpose();
    let name = name.context("gateway_name in the section [web] is not a name that a certificate can have")?;
    Ok(TlsTrust { connector: secrets::client_config(authority, None)?.into(), name })
}

/// Applies committed events to the state, the pending requests and the feed.
pub(crate) struct EventHandler {
    pub(crate) state: Arc<RwLock<ExchangeState>>,
    pub(crate) pending: Arc<PendingRequests>,
    probes: Arc<Probes>,
    consistent_reads: Arc<ConsistentReads>,
    results: Arc<Results>,
    pub(crate) channels: Arc<Channels>,
    pub(crate) latency: Arc<LatencySamples>,
    pub(crate) clock: Clock,
    pub(crate) progress: Progress,
    pub(crate) conflator: FeedConflator,
    pub(crate) outcomes: OutcomeTracker,
    commands: CommandBuffer,
    gathered: EventList,
    storage: Storage,
}

impl EventHandler {
    /// Applies events until the process is told to stop. After an error, no final checkpoint is written,
    /// because the state may be inconsistent.
    fn follow_log(started: &Started, shared: Shared) -> anyhow::Result<()> {
        let Shared { state, progress, pending, probes, consistent_reads, results, channels, latency, .. } =
            shared;
        let status = StatusThread::start(started, &progress)?;
        let (storage, position) = Storage::open(started, &state, &progress)?;
        let mut handler = Self {
            conflator: FeedConflator::new(&state, started.clock),
            state,
            pending,
            probes,
            consistent_reads,
            results,
            channels,
            latency,
            clock: started.clock,
            progress: progress.clone(),
            outcomes: OutcomeTracker::default(),
            commands: CommandBuffer::default(),
            gathered: EventList::default(),
            storage,
        };
        follower::follow(
            started,
            &mut Follower::of_node(started, position),
            &mut handler,
            &progress,
            status,
        )?;
        handler.storage.close();
        Ok(())
    }

    fn apply_command(&mut self, state: &mut ExchangeState, events: &[Event<'_>]) -> Result<(), Inconsistent> {
        // Nothing is published until the node has caught up. The channels then start with a snapshot.
        let is_current = self.channels.is_current();
        for event in events {
            let Applied { change, outcome, account_owner, position_owner } = state.apply(event)?;
            let session = event.header().session;
            if outcome != Outcome::Nothing {
                state.owners_of(session).for_each(|owner| self.conflator.record_log(Topic::Orders(owner)));
            }
            if let Some(instrument) = state.call_changed_by(&outcome) {
                self.conflator.record_book(instrument);
            } else if let Outcome::TradeChanged(trade) = outcome {
                // A bust or correction changes the ticker, which is published with the book.
                state
                    .orders
                    .execution(trade)
                    .into_iter()
                    .for_each(|trade| self.conflator.record_book(trade.instrument));
            } else if let Ok(EventData::ContractChanged(body)) = event.data() {
                self.conflator.record_book(body.instrument);
            } else if let Ok(EventData::RulesActivated(_)) = event.data() {
                // Republish every book, because rules version 6 removes market orders from their price
                // levels.
                state
                    .orders
                    .instruments()
                    .for_each(|known| self.conflator.record_book(known.terms.instrument));
            }
            state
                .wallet
                .changed()
                .iter()
                .for_each(|owner| self.conflator.record_log(Topic::Postings(*owner)));
            if let Some(owner) = account_owner {
                self.conflator.record_log(Topic::Accounts(owner));
            }
            if let Some(owner) = position_owner {
                self.conflator.record_log(Topic::Positions(owner));
            }
            if is_current {
                self.conflator.record(event.header().outbound, &change);
            }
        }
        self.results.record(events, state);
        for event in events {
            self.outcomes.record(event, &self.pending);
            self.probes.handle_event(event);
            if is_current {
                self.latency.record(event.header().timestamp, self.clock.now());
            }
        }
        Ok(())
    }
}

impl View for EventHandler {
    type Error = Inconsistent;

    fn handle(&mut self, event: &Event<'_>) -> Result<(), Inconsistent> {
        self.gathered.push(event);
        if self.gathered.size() >= BYTES_PER_LOCK { self.apply_gathered() } else { Ok(()) }
    }

    fn reads_compact_events(&self) -> bool {
        true
    }
}

impl FollowerNode for EventHandler {
    fn apply_gathered(&mut self) -> Result<(), Inconsistent> {
        let (mut commands, mut gathered) =
            (std::mem::take(&mut self.commands), std::mem::take(&mut self.gathered));
        let shared = Arc::clone(&self.state);
        let applied = gathered.flush(&mut |events| {
            let mut state = shared.write().unwrap_or_else(PoisonError::into_inner);
            let apply = &mut |command: &[Event<'_>]| self.apply_command(&mut state, command);
            events.iter().try_for_each(|event| commands.push(event, apply))
        });
        (self.commands, self.gathered) = (commands, gathered);
        self.consistent_reads.handle_applied();
        applied
    }

    fn rest(&mut self, now: Nanos, received: Received) -> anyhow::Result<()> {
        if self.storage.poll(now, received) {
            // Notify the subscribers of postings and accounts, who may be waiting for records that were missing
            // before the rebuild.
            let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
            for topic in
                state.participants.iter().flat_map(|owner| [Topic::Postings(*owner), Topic::Accounts(*owner)])
            {
                self.conflator.record_log(topic);
            }
        }
        let current = self.progress.is_current(now);
        let begins = current && !self.channels.is_current();
        if self.outcomes.is_idle() && !self.conflator.is_due(now) && !begins {
            return Ok(());
        }
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        self.outcomes.complete_requests(&state, received == Received::Quiet, &self.pending);
        if begins {
            if self.conflator.begin(now, &state, &self.channels) {
                self.channels.set_current(true);
            }
        } else if current && self.conflator.is_due(now) {
            self.conflator.publish(now, &state, &self.channels);
        }
        Ok(())
    }
}
