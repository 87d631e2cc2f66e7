//! The FIX thread: listeners, a task for each connection, and the updates of the publishing thread.

use super::logon::{Passwords, certifies, read_logon};
use super::{Member, MemberLimits, PublicBooks, Updates};
use anyhow::Context;
use gateway::{ConnectionRefusal, RefusalLog};
use node::configuration::SessionEntry;
use node::{Clock, Configuration, Shutdown, Started};
use secrets::TlsIdentity;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc};
use tokio::task::{AbortHandle, LocalSet, spawn_local};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use wire::Nanos;

/// How often the thread checks whether to stop, and the pause after a failure to accept.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for a member to read its last messages.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for the members' answers to the Logout of a shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);
/// Bytes of one read.
const READ_BYTES: usize = 4 << 10;
/// The most files and sockets that a publisher opens beside its members' connections.
const MAX_OWN_FILES: usize = 1_024;

/// The publishing thread's end of the channel to the FIX thread.
pub(crate) type UpdateSender = mpsc::Sender<Updates>;

trait Stream: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Stream for T {}

/// The server before its thread runs.
pub(crate) struct FixServer {
    listeners: Vec<(std::net::TcpListener, Option<TlsIdentity>)>,
    updates: mpsc::Receiver<Updates>,
    configuration: Configuration,
    passwords: Option<Passwords>,
    clock: Clock,
}

/// What the tasks share. No borrow lasts over an `await`.
struct Shared {
    configuration: Configuration,
    passwords: Option<Passwords>,
    clock: Clock,
    books: RefCell<PublicBooks>,
    /// By a number that rises with each connection.
    connections: RefCell<BTreeMap<u64, Connection>>,
    refusals: RefCell<RefusalLog>,
}

struct Connection {
    address: IpAddr,
    task: AbortHandle,
    /// `None` until it is known who has connected.
    session: Option<Rc<MemberSession>>,
}

struct MemberSession {
    comp_id: String,
    member: RefCell<Member>,
    /// Wakes the connection's task when another task has given the member something to send.
    wake: Notify,
}

impl FixServer {
    /// Opens the publisher's addresses for FIX; `None` if it has none.
    pub(crate) fn open(started: &Started) -> anyhow::Result<Option<(Self, UpdateSender)>> {
        let Started { description: configuration, node, clock, .. } = started;
        let (settings, fix) = (configuration.publisher_settings(node), &configuration.fix);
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
        node::process::raise_file_limit((fix.max_connections + MAX_OWN_FILES) as u64);
        let passwords =
            fix.credentials.as_ref().map(|file| Passwords::open(file, configuration)).transpose()?;
        if passwords.is_none()
            && (settings.market_fix.is_some() || fix.tls.as_ref().is_none_or(|tls| !tls.client_required))
        {
            tracing::warn!(
                "no fix.credentials: anybody who reaches this publisher can log on as any session. It trusts its network"
            );
        }
        let (sender, updates) = mpsc::channel(1);
        Ok(Some((
            Self {
                listeners,
                updates,
                configuration: Configuration::clone(configuration),
                passwords,
                clock: *clock,
            },
            sender,
        )))
    }

    /// Serves until the process is to stop.
    pub(crate) fn run(self, shutdown: &Shutdown) -> anyhow::Result<()> {
        let Self { listeners, mut updates, configuration, passwords, clock } = self;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build();
        let runtime = runtime.context("cannot set up waiting for FIX clients")?;
        let (books, connections, refusals) = Default::default();
        let shared = Rc::new(Shared { configuration, passwords, clock, books, connections, refusals });
        LocalSet::new().block_on(&runtime, async {
            for (listener, tls) in listeners {
                spawn_local(accept(Rc::clone(&shared), TcpListener::from_std(listener)?, tls));
            }
            while !shutdown.requested() {
                match timeout(POLL_INTERVAL, updates.recv()).await {
                    Ok(Some(updates)) => shared.publish(updates),
                    Ok(None) => break,
                    Err(_) => {}
                }
                // The connections send what they have got before more is added.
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

    /// Works on the members with certain CompIDs, and wakes their connections.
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

    fn refuse(&self, refusal: ConnectionRefusal, from: IpAddr, comp_id: &[u8]) {
        self.refusals.borrow_mut().log_refusal(self.clock.now(), refusal, from, comp_id);
    }

    /// Makes room for a connection within the limits of `[fix]`. Of those that have not logged on, the address with the most loses its
    /// oldest, so a flood from one address does not lock out the others.
    fn admit(&self, address: IpAddr) -> Result<(), ConnectionRefusal> {
        let (fix, mut connections) = (&self.configuration.fix, self.connections.borrow_mut());
        let of_address = || connections.values().filter(|connection| connection.address == address).count();
        if fix.max_per_address.is_some_and(|most| of_address() >= most) {
            return Err(ConnectionRefusal::TooManyFromAddress);
        }
        let mut pending = BTreeMap::<IpAddr, Vec<u64>>::new();
        for (number, connection) in connections.iter().filter(|(_, connection)| connection.session.is_none())
        {
            pending.entry(connection.address).or_default().push(*number);
        }
        let refusal = if connections.len() >= fix.max_connections {
            ConnectionRefusal::TooManyConnections
        } else if pending.values().map(Vec::len).sum::<usize>() >= fix.max_strangers {
            ConnectionRefusal::TooManyPending
        } else {
            return Ok(());
        };
        let oldest = pending.values().max_by_key(|numbers| numbers.len()).and_then(|numbers| numbers.first());
        let evicted = oldest.and_then(|number| connections.remove(number)).ok_or(refusal)?;
        evicted.task.abort();
        self.refuse(refusal, evicted.address, &[]);
        Ok(())
    }

    /// Creates a member from its Logon. A session has one connection, so an accepted Logon ends an earlier one.
    fn log_on(&self, number: u64, entry: &SessionEntry, logon: &[u8]) -> Rc<MemberSession> {
        let (fix, now) = (&self.configuration.fix, self.clock.now());
        let seconds = |nanos: Nanos| nanos.0 / Nanos::SECOND.0;
        let config = fix::Config {
            version: entry.version,
            heartbeat_limits_secs: (seconds(fix.heartbeat_min), seconds(fix.heartbeat_max)),
            ..fix::Config::acceptor(&fix.comp_id, &entry.comp_id)
        };
        let mut member =
            Member::new(now, config, MemberLimits { unsent_bytes: fix.max_unsent, rate: entry.limits.rate });
        member.handle_bytes(now, logon, &self.books.borrow());
        if member.is_logged_on() {
            self.log_out(
                |comp_id| comp_id == entry.comp_id,
                "this session has logged on over another connection",
            );
            tracing::info!(client = entry.comp_id, "logged on for market data");
        }
        let session = Rc::new(MemberSession {
            comp_id: entry.comp_id.clone(),
            member: RefCell::new(member),
            wake: Notify::new(),
        });
        if let Some(connection) = self.connections.borrow_mut().get_mut(&number) {
            connection.session = Some(Rc::clone(&session));
        }
        session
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
        if let Err(refusal) = shared.admit(address) {
            shared.refuse(refusal, address, &[]);
            continue;
        }
        let mut connections = shared.connections.borrow_mut();
        // A number is free again once its connection has ended or was aborted, and neither task runs any more.
        let number = connections.last_key_value().map_or(0, |(last, _)| last + 1);
        let tls = tls.as_ref().map(|identity| TlsAcceptor::from(identity.current()));
        let shared = Rc::clone(&shared);
        let task = spawn_local(async move {
            serve(&shared, number, socket, address, tls).await;
            shared.connections.borrow_mut().remove(&number);
        });
        connections.insert(number, Connection { address, task: task.abort_handle(), session: None });
    }
}

async fn serve(shared: &Shared, number: u64, socket: TcpStream, address: IpAddr, tls: Option<TlsAcceptor>) {
    let patience = Duration::from_nanos(shared.configuration.fix.logon_timeout.0);
    let Ok(identified) = timeout(patience, identify(shared, number, socket, address, tls)).await else {
        return shared.refuse(ConnectionRefusal::LogonTimeout, address, &[]);
    };
    let Some((stream, session)) = identified else { return };
    let ended = exchange(shared, stream, &session).await;
    let why = ended.map_or_else(|error| error.to_string(), |why| why.to_string());
    tracing::info!(client = session.comp_id, why, "a market data connection has ended");
}

/// Finds out who has connected, and hands the Logon to its session. A peer that fails learns nothing; the log has the reason.
async fn identify(
    shared: &Shared,
    number: u64,
    socket: TcpStream,
    address: IpAddr,
    tls: Option<TlsAcceptor>,
) -> Option<(Box<dyn Stream>, Rc<MemberSession>)> {
    socket.set_nodelay(true).ok()?;
    let (mut stream, certificate): (Box<dyn Stream>, _) = match tls {
        None => (Box::new(socket), None),
        Some(tls) => {
            let log = |error: &std::io::Error| {
                shared.refusals.borrow_mut().log_tls_error(shared.clock.now(), address, error);
            };
            let stream = tls.accept(socket).await.inspect_err(log).ok()?;
            let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first()).cloned();
            (Box::new(stream), certificate)
        }
    };
    let read = read_logon(&mut stream, shared.configuration.fix.max_logon).await;
    let (credentials, logon) = read.inspect_err(|refusal| shared.refuse(*refusal, address, &[])).ok()??;
    let comp_id = credentials.comp_id.clone();
    let checked = async {
        if certificate.is_some_and(|certificate| !certifies(&certificate, &comp_id)) {
            return Err(ConnectionRefusal::CertificateMismatch);
        }
        if let Some(passwords) = &shared.passwords {
            passwords.check(credentials, address, shared.clock).await?;
        }
        let mut sessions = shared.configuration.sessions.iter();
        sessions.find(|entry| entry.comp_id.as_bytes() == comp_id).ok_or(ConnectionRefusal::UnknownCompId)
    };
    let entry = checked.await.inspect_err(|refusal| shared.refuse(*refusal, address, &comp_id)).ok()?;
    Some((stream, shared.log_on(number, entry, &logon)))
}

/// Carries bytes between a connection and its member until the session ends.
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
                // Closing with unread input would discard the bytes in flight, so the member closes first.
                tokio::io::copy(&mut reader, &mut tokio::io::sink()).await
            };
            let _ = timeout(CLOSE_TIMEOUT, close).await;
            return Ok(why);
        }
        let wait = Duration::from_nanos(deadline.map_or(0, |deadline| deadline.since(shared.clock.now()).0));
        // TLS keeps what the socket has not accepted, until it is flushed.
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
