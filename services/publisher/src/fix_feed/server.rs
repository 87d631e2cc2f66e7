//! The thread that serves market data over FIX. It accepts connections, runs a task for each, and distributes
//! the market updates that it receives from the publishing thread.

use super::sessions::{CreatedSession, SessionSender};
use super::{Member, MemberLimits, PublicBooks, Updates};
use anyhow::Context;
use exchange_config::ExchangeConfiguration as _;
use exchange_frontend::{
    IdentifiedConnection, LogonDecision, PasswordThread, PasswordVerifier, PendingLogonLimits, PendingLogons,
    REVOKED_TEXT,
};
use exchange_messages::customers::FixVersion;
use gateway::{ConnectionId, ConnectionRejection, RejectedConnections, certified_comp_ids};
use node::{Clock, Configuration, Shutdown, Started};
use secrets::TlsIdentity;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::{AbortHandle, LocalSet, spawn_local};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use wire::Nanos;
use zeroize::Zeroizing;

/// How often the thread checks whether to stop, and the pause after a failure to accept.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a closing connection waits for the member to read its final messages.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long shutdown waits for members to confirm the Logout.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);
/// The size of a connection's read buffer.
const READ_BYTES: usize = 4 << 10;

/// The publishing thread's end of the channel to the FIX thread.
pub(crate) type UpdateSender = mpsc::Sender<Updates>;

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

/// The FIX market data server, with its listeners bound but its thread not yet running.
pub(crate) struct FixServer {
    listeners: Vec<(std::net::TcpListener, Option<TlsIdentity>)>,
    updates: mpsc::Receiver<Updates>,
    sessions: mpsc::UnboundedReceiver<CreatedSession>,
    configuration: Configuration,
    passwords: Option<PasswordThread>,
    /// Notified when the password thread completes a check.
    checked: Arc<Notify>,
    clock: Clock,
}

/// The state shared by the FIX thread's tasks. No `RefCell` borrow may be held across an `await`.
struct Shared {
    configuration: Configuration,
    passwords: Option<RefCell<PasswordThread>>,
    logons: RefCell<PendingLogons>,
    /// The sessions that operators have created, by their CompIDs.
    created: RefCell<BTreeMap<String, fix::Version>>,
    clock: Clock,
    books: RefCell<PublicBooks>,
    connections: RefCell<BTreeMap<ConnectionId, Connection>>,
    last_connection: Cell<u64>,
    rejections: RefCell<RejectedConnections>,
}

struct Connection {
    address: IpAddr,
    task: AbortHandle,
    /// Delivers the peer's identity to the connection's task once its Logon has been checked.
    identified: Option<oneshot::Sender<IdentifiedConnection>>,
    /// The CompID, from the moment that the Logon has passed its check.
    comp_id: Option<Vec<u8>>,
    /// The member's session, or `None` until the peer has been identified.
    session: Option<Rc<MemberSession>>,
}

struct MemberSession {
    comp_id: String,
    member: RefCell<Member>,
    /// Wakes the connection's task when another task has given the member something to send.
    wake: Notify,
}

impl FixServer {
    /// Binds the publisher's FIX listeners, or returns `None` if none are configured.
    pub(crate) fn open(started: &Started) -> anyhow::Result<Option<(Self, UpdateSender, SessionSender)>> {
        let Started { description: configuration, node, clock, .. } = started;
        let (settings, fix) = (node.publisher, &configuration.fix);
        let mut listeners = Vec::new();
        for (key, address, tls) in [
            ("market_fix", settings.market_fix, None),
            ("market_fix_tls", settings.market_fix_tls, fix.tls.as_ref()),
        ] {
            let Some(address) = address else { continue };
            let listener = node::listen(configuration.listen_address(node, address))
                .with_context(|| format!("cannot listen at {address} ({key}): stop the process that does, or configure another address"))?;
            listener.set_nonblocking(true)?;
            tls.inspect(|files| secrets::report_expiry(&started.metrics, [files.certificate.clone()]));
            listeners.push((listener, tls.map(TlsIdentity::watch).transpose()?));
            tracing::info!(%address, key, "listening for FIX clients of market data");
        }
        if listeners.is_empty() {
            return Ok(None);
        }
        node::client_files::provide(fix.max_connections, "fix.max_connections");
        let checked = Arc::new(Notify::new());
        let wake = Arc::clone(&checked);
        let passwords = fix.credentials.as_ref().map(|file| {
            let sessions =
                started.description.venue().sessions.iter().map(|session| session.comp_id.clone()).collect();
            PasswordThread::open(file, Some(sessions), started, move || wake.notify_one())
        });
        let passwords = passwords.transpose()?;
        if passwords.is_none()
            && (settings.market_fix.is_some() || fix.tls.as_ref().is_none_or(|tls| !tls.client_required))
        {
            tracing::warn!(
                "no fix.credentials: anybody who reaches this publisher can log on as any session. It trusts its network"
            );
        }
        let ((sender, updates), (session_sender, sessions)) = (mpsc::channel(1), mpsc::unbounded_channel());
        let configuration = Configuration::clone(configuration);
        let server = Self { listeners, updates, sessions, configuration, passwords, checked, clock: *clock };
        Ok(Some((server, sender, SessionSender(session_sender))))
    }

    /// Serves FIX market data sessions until shutdown is requested.
    pub(crate) fn run(self, shutdown: &Shutdown) -> anyhow::Result<()> {
        let Self { listeners, mut updates, mut sessions, configuration, passwords, checked, clock } = self;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build();
        let runtime = runtime.context("cannot set up waiting for FIX clients")?;
        let mut logons = PendingLogons::new(PendingLogonLimits::of(&configuration.fix));
        if passwords.is_some() {
            logons.require_passwords();
        }
        let (passwords, logons) = (passwords.map(RefCell::new), RefCell::new(logons));
        let (created, books, connections, last_connection, rejections) = Default::default();
        let shared = Rc::new(Shared {
            configuration,
            passwords,
            logons,
            created,
            clock,
            books,
            connections,
            last_connection,
            rejections,
        });
        LocalSet::new().block_on(&runtime, async {
            for (listener, tls) in listeners {
                spawn_local(accept(Rc::clone(&shared), TcpListener::from_std(listener)?, tls));
            }
            while !shutdown.requested() {
                tokio::select! {
                    // Handle newly created sessions and password changes before market updates. Logons are
                    // accepted once the first market update has arrived, so all earlier password changes must
                    // have been applied by then.
                    biased;
                    Some(created) = sessions.recv() => shared.handle_created(created),
                    updates = updates.recv() => match updates {
                        Some(updates) => shared.publish(updates),
                        None => break,
                    },
                    () = checked.notified() => {}
                    () = sleep(POLL_INTERVAL) => {}
                }
                shared.poll_logons();
                // Yield so that the connection tasks can send their output before more is queued.
                tokio::task::yield_now().await;
            }
            shared.log_out(|_| true, "the publisher is shutting down: log on at another one");
            let all_closed = async {
                while shared.connections.borrow().values().any(|connection| connection.session.is_some()) {
                    sleep(POLL_INTERVAL / 10).await;
                }
            };
            let _ = timeout(SHUTDOWN_TIMEOUT, all_closed).await;
            Ok(())
        })
    }
}

impl Shared {
    fn publish(&self, updates: Updates) {
        let now = self.clock.now();
        self.books.borrow_mut().apply(updates, |books, changes| {
            self.each_member(|_| true, |member| member.handle_changes(now, books, changes));
        });
    }

    fn log_out(&self, is_meant: impl Fn(&str) -> bool, text: &str) {
        self.each_member(is_meant, |member| member.log_out(self.clock.now(), &self.books.borrow(), text));
    }

    /// Calls `work` on each member whose CompID satisfies `is_meant`, and wakes the connections that then
    /// have output.
    fn each_member(&self, is_meant: impl Fn(&str) -> bool, mut work: impl FnMut(&mut Member)) {
        let connections = self.connections.borrow();
        let sessions = connections.values().filter_map(|connection| connection.session.as_ref());
        for session in sessions.filter(|session| is_meant(&session.comp_id)) {
            let mut member = session.member.borrow_mut();
            work(&mut member);
            if member.has_output() {
                session.wake.notify_one();
            }
        }
    }

    fn log_rejection(&self, rejection: ConnectionRejection, from: IpAddr, comp_id: &[u8]) {
        self.rejections.borrow_mut().log_rejection(self.clock.now(), rejection, from, comp_id);
    }

    /// Registers a FIX session that an operator created at run time. If the session is already registered,
    /// applies its new password and logs out its client.
    fn handle_created(&self, CreatedSession { comp_id, login, is_earlier }: CreatedSession) {
        let is_configured = self.configuration.venue().sessions.iter().any(|entry| entry.comp_id == comp_id);
        if is_configured || is_earlier && self.created.borrow().contains_key(&comp_id) {
            return;
        }
        self.logons.borrow_mut().set_password(comp_id.clone().into_bytes(), login.password);
        self.log_out(
            |other| other == comp_id,
            "the exchange has changed or revoked the password of this session",
        );
        let version =
            if login.version == FixVersion::Fix42 { fix::Version::Fix42 } else { fix::Version::Fix44 };
        self.created.borrow_mut().insert(comp_id, version);
    }

    fn decide(&self, number: ConnectionId, decision: LogonDecision) {
        let mut connections = self.connections.borrow_mut();
        match decision {
            LogonDecision::Wait => {}
            LogonDecision::Close => {
                connections.remove(&number).into_iter().for_each(|closed| closed.task.abort());
            }
            LogonDecision::Accept(identified) => {
                let Some(connection) = connections.get_mut(&number) else { return };
                connection.comp_id = Some(identified.comp_id.clone());
                _ = connection.identified.take().map(|task| task.send(identified));
            }
        }
    }

    /// Logs out the member whose password was removed, and closes the connections that were about to become its
    /// session.
    fn handle_revoked(&self, comp_id: &str) {
        self.log_out(|other| other == comp_id, REVOKED_TEXT);
        self.connections.borrow_mut().retain(|_, connection| {
            let is_starting =
                connection.session.is_none() && connection.comp_id.as_deref() == Some(comp_id.as_bytes());
            if is_starting {
                connection.task.abort();
            }
            !is_starting
        });
    }

    /// Collects finished password checks, submits pending ones, and closes connections whose logon was
    /// rejected or timed out.
    fn poll_logons(&self) {
        let (now, mut logons) = (self.clock.now(), self.logons.borrow_mut());
        if let Some(mut passwords) = self.passwords.as_ref().map(RefCell::borrow_mut) {
            while let Some((number, verdict)) = passwords.poll() {
                self.decide(number, logons.handle_verdict(now, number, verdict));
            }
            while let Some(comp_id) = passwords.poll_revoked() {
                logons.handle_revoked(now, comp_id.as_bytes());
                self.handle_revoked(&comp_id);
            }
            while passwords.has_room()
                && let Some(check) = logons.poll_password_check(now)
            {
                passwords.submit(check);
            }
        }
        while let Some(number) = logons.poll_closed(now) {
            self.decide(number, LogonDecision::Close);
        }
    }

    /// Creates a member from its Logon if the CompID is known. A session may have only one connection, so an
    /// accepted Logon logs out the previous one.
    fn log_on(
        &self,
        number: ConnectionId,
        identified: &IdentifiedConnection,
    ) -> Result<Rc<MemberSession>, ConnectionRejection> {
        let (fix, now) = (&self.configuration.fix, self.clock.now());
        let IdentifiedConnection { comp_id, received: logon, .. } = identified;
        // Accept only FIX logons, because market data is not offered over the binary protocol.
        if !logon.starts_with(b"8=") {
            return Err(ConnectionRejection::NotLogon);
        }
        let comp_id = String::from_utf8(comp_id.clone()).map_err(|_| ConnectionRejection::UnknownCompId)?;
        let configured = self.configuration.venue().sessions.iter().find(|entry| entry.comp_id == comp_id);
        // Require authentication for operator-created sessions. This Logon may have been admitted without a
        // password just before the session was created.
        let created = self.created.borrow().get(&comp_id).copied().filter(|_| identified.is_authenticated);
        let created = created.map(|version| (version, self.configuration.venue().created_sessions.0));
        let (version, limits) = configured
            .map(|entry| (entry.version, entry.limits))
            .or(created)
            .ok_or(ConnectionRejection::UnknownCompId)?;
        let seconds = |nanos: Nanos| nanos.0 / Nanos::SECOND.0;
        let config = fix::Config {
            version,
            heartbeat_limits_secs: (seconds(fix.heartbeat_min), seconds(fix.heartbeat_max)),
            ..fix::Config::acceptor(&fix.comp_id, &comp_id)
        };
        let mut member =
            Member::new(now, config, MemberLimits { unsent_bytes: fix.max_unsent, rate: limits.rate });
        member.handle_bytes(now, logon, &self.books.borrow());
        if member.is_logged_on() {
            self.log_out(|other| other == comp_id, "this session has logged on over another connection");
            tracing::info!(client = comp_id, "logged on for market data");
        }
        let session = Rc::new(MemberSession { comp_id, member: RefCell::new(member), wake: Notify::new() });
        if let Some(connection) = self.connections.borrow_mut().get_mut(&number) {
            connection.session = Some(Rc::clone(&session));
        }
        Ok(session)
    }
}

async fn accept(shared: Rc<Shared>, listener: TcpListener, tls: Option<TlsIdentity>) {
    let mut is_failing = false;
    loop {
        let (socket, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // The process is most likely out of descriptors. Members that are connected continue.
                if !std::mem::replace(&mut is_failing, true) {
                    tracing::error!(%error, "cannot accept FIX clients; retrying");
                }
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        is_failing = false;
        let address = node::listener::client_network(peer.ip());
        if node::client_files::is_reserved(&socket) {
            shared.log_rejection(ConnectionRejection::TooFewFiles, address, &[]);
            continue;
        }
        let (fix, now) = (&shared.configuration.fix, shared.clock.now());
        let of_address =
            || shared.connections.borrow().values().filter(|other| other.address == address).count();
        if fix.max_per_address.is_some_and(|most| of_address() >= most) {
            shared.log_rejection(ConnectionRejection::TooManyFromAddress, address, &[]);
            continue;
        }
        shared.last_connection.set(shared.last_connection.get() + 1);
        let (number, (sender, identified)) = (ConnectionId(shared.last_connection.get()), oneshot::channel());
        let tls = tls.as_ref().map(|identity| TlsAcceptor::from(identity.current()));
        let own = Rc::clone(&shared);
        let task = spawn_local(async move {
            if let Some((stream, session)) = identify(&own, number, address, socket, tls, identified).await {
                let ended = exchange(&own, stream, &session).await;
                let why = ended.map_or_else(|error| error.to_string(), |why| why.to_string());
                tracing::info!(client = session.comp_id, why, "a market data connection has ended");
            }
            own.logons.borrow_mut().handle_disconnected(number);
            own.connections.borrow_mut().remove(&number);
        });
        let connection = Connection {
            address,
            task: task.abort_handle(),
            identified: Some(sender),
            comp_id: None,
            session: None,
        };
        shared.connections.borrow_mut().insert(number, connection);
        let mut logons = shared.logons.borrow_mut();
        let is_full = shared.connections.borrow().len() > fix.max_connections;
        let evicted = logons.handle_connected(now, number, address);
        let evicted = evicted
            .or_else(|| is_full.then(|| logons.make_room(now, ConnectionRejection::TooManyConnections))?);
        evicted.into_iter().for_each(|evicted| shared.decide(evicted, LogonDecision::Close));
    }
}

/// Performs the TLS handshake and authentication, then passes the Logon to a new session. The reason for a
/// failure is logged but not revealed to the peer.
async fn identify(
    shared: &Shared,
    number: ConnectionId,
    address: IpAddr,
    socket: TcpStream,
    tls: Option<TlsAcceptor>,
    mut identified: oneshot::Receiver<IdentifiedConnection>,
) -> Option<(Box<dyn Stream>, Rc<MemberSession>)> {
    socket.set_nodelay(true).ok()?;
    let mut stream: Box<dyn Stream> = match tls {
        None => Box::new(socket),
        Some(tls) => {
            let log = |error: &std::io::Error| {
                shared.rejections.borrow_mut().log_tls_error(shared.clock.now(), address, error);
            };
            let stream = tls.accept(socket).await.inspect_err(log).ok()?;
            if let Some([certificate, ..]) = stream.get_ref().1.peer_certificates() {
                shared.logons.borrow_mut().handle_certificate(number, certified_comp_ids(certificate));
            }
            Box::new(stream)
        }
    };
    let mut bytes = Zeroizing::new(vec![0; READ_BYTES]);
    let identified = loop {
        tokio::select! {
            // Check whether the Logon has been accepted before reading more. Bytes that arrive after that
            // must go to the FIX session, not to the logon check.
            biased;
            identified = &mut identified => break identified.ok()?,
            read = stream.read(&mut bytes) => {
                let bytes = &bytes[..read.ok().filter(|count| *count > 0)?];
                let decision = shared.logons.borrow_mut().handle_bytes(shared.clock.now(), number, bytes);
                shared.decide(number, decision);
                shared.poll_logons();
            }
        }
    };
    let session = shared.log_on(number, &identified);
    Some((
        stream,
        session
            .inspect_err(|rejection| shared.log_rejection(*rejection, address, &identified.comp_id))
            .ok()?,
    ))
}

/// Runs a connection's read, write and timer loop until its FIX session ends.
async fn exchange(
    shared: &Shared,
    stream: Box<dyn Stream>,
    session: &MemberSession,
) -> std::io::Result<fix::DisconnectReason> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut received = vec![0; READ_BYTES];
    let (mut sending, mut sent, mut is_flushed) = (Vec::new(), 0, true);
    loop {
        let (deadline, is_slow, ended) = {
            let mut member = session.member.borrow_mut();
            if sent == sending.len() {
                (sending, sent) = (member.take_output(), 0);
            }
            (member.next_deadline(), member.is_slow(), member.ended())
        };
        if let Some(why) = ended {
            sending.append(&mut session.member.borrow_mut().take_output());
            let close = async {
                writer.write_all(&sending[sent..]).await?;
                writer.shutdown().await?;
                // Drain input until the member closes. Closing with unread input would reset the connection
                // and discard our last messages.
                tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
            };
            let _ = timeout(CLOSE_TIMEOUT, close).await;
            return Ok(why);
        }
        let wait = Duration::from_nanos(deadline.map_or(0, |deadline| deadline.since(shared.clock.now()).0));
        // Flush after the last write, because TLS buffers whatever the socket did not accept.
        let write = async {
            if sent < sending.len() {
                writer.write(&sending[sent..]).await.map(Some)
            } else {
                writer.flush().await.map(|()| None)
            }
        };
        tokio::select! {
            written = write, if sent < sending.len() || !is_flushed => match written? {
                Some(count) => (sent, is_flushed) = (sent + count, false),
                None => is_flushed = true,
            },
            read = reader.read(&mut received), if !is_slow => match read? {
                0 => return Err(std::io::ErrorKind::UnexpectedEof.into()),
                count => session.member.borrow_mut().handle_bytes(shared.clock.now(), &received[..count], &shared.books.borrow()),
            },
            () = sleep(wait), if deadline.is_some() => {
                session.member.borrow_mut().handle_timeout(shared.clock.now(), &shared.books.borrow());
            }
            () = session.wake.notified() => {}
        }
    }
}
