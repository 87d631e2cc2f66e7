//! Implements [`Frontend`] for the exchange, so that a gateway node can drive it. This module joins the
//! client sessions, which do no I/O, with the threads that check passwords and index used ids.

use crate::exchange::beginning::{self, RestoredState};
use crate::io::used_ids::{self, IdIndexWriter};
use crate::session::RECENT_EVENT_BYTES;
use crate::{ClientSessions, PasswordThread, PasswordVerifier, SessionsConfig, UsedIdIndex};
use anyhow::Context;
use archive::{FetchedReports, SnapshotMetadata};
use cluster::{Message, Role};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::CommandKind;
use frontend::{ClientEvent, CommandSender, ConnectionId, Frontend, FrontendStatus, Out, Restrictions};
use node::{Started, Waker};
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};
use wire::{Event, FrameError, Nanos, NodeId, SessionId};

/// The frontend of the exchange.
pub struct ExchangeFrontend {
    config: SessionsConfig,
    sessions: ClientSessions,
    /// Checks passwords against the credentials file. `None` if no such file is configured.
    verifier: Option<Box<dyn PasswordVerifier + Send>>,
    id_index: Option<IdIndexWriter>,
    /// Wakes the gateway's thread when a password was checked.
    waker: Arc<OnceLock<Waker>>,
}

impl ExchangeFrontend {
    /// Creates a frontend without helper threads or any knowledge of the exchange's state.
    #[must_use]
    pub fn new(config: &SessionsConfig) -> Self {
        Self {
            config: config.clone(),
            sessions: ClientSessions::new(config),
            verifier: None,
            id_index: None,
            waker: Arc::default(),
        }
    }

    /// Creates the frontend for a gateway process and starts its helper threads.
    ///
    /// # Errors
    /// A file cannot be opened, or a thread cannot be started.
    pub fn open(started: &Started, commit_gate: bool) -> anyhow::Result<Self> {
        let Started { description: configuration, node, .. } = started;
        let fix = &configuration.fix;
        let (used_ids, id_index) = used_ids::start(started, commit_gate)
            .context("cannot start the thread for used client order ids")?;
        let mut gateway = Self::new(&SessionsConfig::of(configuration, node))
            .with_used_ids(Box::new(used_ids))
            .with_recent_events(RECENT_EVENT_BYTES);
        gateway.id_index = Some(id_index);
        if let Some(file) = &fix.credentials {
            let waker = Arc::clone(&gateway.waker);
            let wake = move || waker.get().into_iter().for_each(Waker::wake);
            let sessions =
                started.description.venue().sessions.iter().map(|session| session.comp_id.clone()).collect();
            let passwords = PasswordThread::open(file, Some(sessions), started, wake)?;
            gateway = gateway.with_passwords(Box::new(passwords));
        } else if node.listeners.fix.is_some() || fix.tls.as_ref().is_none_or(|tls| !tls.client_required) {
            tracing::warn!(
                "no fix.credentials: anybody who reaches this gateway can log on as any session. It trusts its network"
            );
        }
        tracing::info!(
            comp_id = fix.comp_id,
            sessions = configuration.venue().sessions.len(),
            "taking the sessions' clients"
        );
        Ok(gateway)
    }

    /// Requires every Logon to carry a password, and uses `verifier` to check it.
    #[must_use]
    pub fn with_passwords(mut self, verifier: Box<dyn PasswordVerifier + Send>) -> Self {
        self.sessions.require_passwords();
        self.verifier = Some(verifier);
        self
    }

    /// Looks up each request's client order ids in `index` and sends the result with the command. Without an
    /// index, engines rely only on the ids that they still hold in memory.
    #[must_use]
    pub fn with_used_ids(mut self, index: Box<dyn UsedIdIndex>) -> Self {
        self.sessions.set_used_ids(index);
        self
    }

    /// Keeps up to this many bytes of events for clients that move here from another gateway. Otherwise all missed
    /// reports are fetched from the loggers.
    #[must_use]
    pub fn with_recent_events(mut self, bytes: usize) -> Self {
        self.sessions.cache_recent_events(bytes);
        self
    }

    /// The clients' sessions.
    #[must_use]
    pub fn sessions(&self) -> &ClientSessions {
        &self.sessions
    }
}

impl Frontend for ExchangeFrontend {
    const TIMED_KINDS: RangeInclusive<u8> = CommandKind::NewOrder as u8..=CommandKind::ReplaceOrder as u8;
    const BELOW_FLOOR: &'static str = cluster::closure::EXCHANGE_BELOW_FLOOR;

    #[inline]
    fn commands(&self) -> &CommandSender {
        &self.sessions.commands
    }

    #[inline]
    fn commands_mut(&mut self) -> &mut CommandSender {
        &mut self.sessions.commands
    }

    #[inline]
    fn status(&self) -> FrontendStatus<'_> {
        let sessions = &self.sessions;
        FrontendStatus {
            is_open: sessions.is_open(),
            sessions: sessions.logged_on(),
            unanswered: sessions.unanswered(),
            last_event: sessions.last_event(),
            cluster_rules: sessions.rules(),
            shed: sessions.shed(),
        }
    }

    fn handle_client(&mut self, now: Nanos, connection: ConnectionId, event: ClientEvent<'_>, out: Out<'_>) {
        self.sessions.handle_client(now, connection, event, out);
    }

    fn may_read(&mut self, now: Nanos, connection: ConnectionId) -> bool {
        self.sessions.may_read(now, connection)
    }

    fn handle_event(&mut self, now: Nanos, event: &Event<'_>) -> Result<(), FrameError> {
        self.sessions.handle_event(now, event)
    }

    fn handle_fetched(&mut self, now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError> {
        self.sessions.handle_fetched(now, fetched)
    }

    fn handle_control(&mut self, now: Nanos, from: NodeId, message: &Message) {
        self.sessions.handle_control(now, from, message);
        if matches!(message, Message::Heartbeat(heartbeat) if heartbeat.role == Role::Gateway) {
            self.sessions.handle_gateway_alive(now, from);
        }
    }

    fn set_restrictions(&mut self, now: Nanos, restrictions: Restrictions, out: Out<'_>) {
        self.sessions.set_halted(restrictions.is_halted);
        self.sessions.set_closure(restrictions.closure);
        self.sessions.set_drained(now, restrictions.is_drained, out);
    }

    fn do_work(&mut self, now: Nanos, answered: u64, out: Out<'_>) -> usize {
        let Self { sessions, verifier, .. } = self;
        sessions.end_events();
        sessions.handle_answered(answered);
        let mut work = 0;
        if let Some(verifier) = verifier {
            while let Some((connection, verdict)) = verifier.poll() {
                sessions.handle_verdict(now, connection, verdict, out);
                work += 1;
            }
            while let Some(comp_id) = verifier.poll_revoked() {
                sessions.handle_revoked(now, &comp_id, out);
                work += 1;
            }
            while verifier.has_room()
                && let Some(check) = sessions.poll_password_check_for(now, &**verifier)
            {
                verifier.submit(check);
                work += 1;
            }
        }
        work + sessions.handle_time(now, out)
    }

    fn is_idle(&self, now: Nanos) -> bool {
        self.sessions.is_idle(now)
    }

    fn awaits_events_of(&self, session: SessionId) -> bool {
        self.sessions.awaits_events_of(session)
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.sessions.next_deadline()
    }

    fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String> {
        beginning::check_snapshot(snapshot)
    }

    fn restore(&mut self, snapshot: &SnapshotMetadata) -> anyhow::Result<()> {
        Ok(self.sessions.initialize_from_snapshot(RestoredState::of(snapshot, self.config.gateway)?)?)
    }

    fn restart(&mut self, now: Nanos, out: Out<'_>) {
        self.sessions.restart(now, &self.config, out);
    }

    fn begin_shutdown(&mut self, now: Nanos) {
        self.sessions.begin_shutdown(now);
    }

    fn handle_shutdown(&mut self, now: Nanos, out: Out<'_>) {
        self.sessions.handle_shutdown(now, out);
    }

    fn on_start(&mut self, waker: &Waker) {
        self.waker.get_or_init(|| waker.clone());
    }

    fn close(&mut self) {
        if let Some(index) = self.id_index.take() {
            index.finish();
        }
    }
}
