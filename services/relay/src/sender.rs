//! The sending site: a node that sends the committed frames and events to the secondary site, and reports the
//! replication lag in its status.

use crate::lag::{Lag, LagMonitor};
use crate::loggers::{Batch, CommitPosition, LocalLoggers, is_later, set_problem};
use crate::protocol::{
    BatchHeader, Hello, HelloReply, MAX_BATCH_LEN, PEER_TIMEOUT, Stream, VERSION, receive_message,
    send_message,
};
use crate::tls::TlsFiles;
use anyhow::Context;
use cluster::Message;
use cluster::status::{Detail, Traffic};
use node::status::StatusReport as NodeReport;
use node::{Clock, ControlGroup, Duty, Started, StatusPublisher, StreamPosition};
use rustls::pki_types::ServerName;
use std::os::fd::RawFd;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{Receiver, channel};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use wire::{Nanos, Outbound, Position};
use zerocopy::IntoBytes;

/// The pause before the next connection attempt.
const RECONNECT_PAUSE: Duration = Duration::from_secs(1);
/// The maximum number of batches queued for sending. A slow connection blocks only the thread that reads its
/// stream.
const QUEUED_BATCHES: usize = 16;
/// The interval at which delays are logged.
const LOG_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);

/// The address and identity of the receiving site.
#[derive(Clone, Debug)]
pub struct Destination {
    /// Host and port.
    pub to: String,
    /// The server name expected in the secondary's certificate.
    pub name: String,
    /// This site's certificate and key.
    pub tls: TlsFiles,
}

/// Runs a relay until its process is asked to stop.
///
/// # Errors
/// See [`send_streams`].
pub fn run(started: &Started) -> anyhow::Result<()> {
    let relay =
        started.description.relay.clone().context("validated: a relay node needs a section [relay]")?;
    secrets::report_expiry(&started.metrics, [relay.certificate.clone(), relay.authority.clone()]);
    let tls = TlsFiles { certificate: relay.certificate, key: relay.key, authority: relay.authority };
    send_streams(started, &Destination { to: relay.to, name: relay.name, tls })
}

/// Sends the committed frames and events to the secondary site until shutdown is requested.
///
/// # Errors
/// The certificates cannot be used.
pub fn send_streams(started: &Started, destination: &Destination) -> anyhow::Result<()> {
    let Started { description: configuration, node, clock, shutdown, .. } = started;
    let loggers = configuration.loggers();
    let loggers = Arc::new(LocalLoggers { loggers, committed: CommitPosition::default() });
    let monitors = [Stream::Frames, Stream::Events].map(|stream| (stream, Arc::new(LagMonitor::new(stream))));
    let name = ServerName::try_from(destination.name.clone())
        .with_context(|| format!("\"{}\" cannot be the name in a certificate", destination.name))?;
    let target = Target {
        to: destination.to.clone(),
        name,
        connector: TlsConnector::from(destination.tls.client()?),
        cluster: configuration.cluster_id(),
        clock: *clock,
    };
    let shipping = {
        let (loggers, monitors) = (Arc::clone(&loggers), monitors.clone());
        node::process::spawn_essential("ship", shutdown, move |shutdown| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let [frames, events] =
                monitors.map(|(stream, monitor)| send_stream(&target, stream, &loggers, monitor));
            let ended = runtime.block_on(async {
                tokio::select! {
                    ended = async { tokio::try_join!(frames, events) } => ended.map(|_| ()),
                    () = requested(shutdown) => Ok(()),
                }
            });
            runtime.shutdown_background();
            ended
        })?
    };
    let mut relay = RelayNode {
        control: configuration.control_group(node)?,
        beacon: StatusPublisher::open(configuration, node)?,
        loggers,
        monitors: monitors.map(|(_, monitor)| monitor),
        epoch: Position::GENESIS,
        log_at: Nanos(0),
    };
    let result = {
        let _stop = node::process::StopOnDrop(shutdown.clone());
        node::run(&mut relay, *clock, node.thread(0), shutdown)
    };
    let shipped = shipping.join().map_err(|_| anyhow::anyhow!("the shipping thread panicked"))?;
    relay.monitors.iter().for_each(|monitor| monitor.log_delays());
    shipped.and(result)
}

/// Waits until the process is told to stop.
async fn requested(shutdown: &node::Shutdown) {
    while !shutdown.requested() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// How to reach the receiving site.
#[derive(Clone)]
struct Target {
    to: String,
    name: ServerName<'static>,
    connector: TlsConnector,
    cluster: u64,
    clock: Clock,
}

/// Replicates one stream, reconnecting whenever the connection fails.
async fn send_stream(
    target: &Target,
    stream: Stream,
    loggers: &Arc<LocalLoggers>,
    monitor: Arc<LagMonitor>,
) -> anyhow::Result<()> {
    let mut logged = String::new();
    loop {
        let ended = run_connection(target, stream, loggers, &monitor).await;
        monitor.disconnected();
        match ended {
            Ok(never) => return Ok(never),
            Err(ConnectionEnd::LocalFailure(error)) => {
                let problem = format!(
                    "the other site's copy cannot be continued: stop `lockstep relay keep` there, set its whole --data directory \
                     aside, and start it again. As to its {stream}, {error:#}"
                );
                if problem != logged {
                    tracing::error!("{problem}");
                    logged.clone_from(&problem);
                }
                set_problem(stream, Some(problem));
            }
            Err(ConnectionEnd::RemoteFailure(error)) => {
                // Log only when the reason changes, to avoid a warning for every retry.
                let reason = format!("{error:#}");
                if reason != logged {
                    tracing::warn!(%stream, to = target.to, held = monitor.lag().held, "the other site cannot be reached, retrying: {reason}");
                    logged = reason;
                }
            }
        }
        tokio::time::sleep(RECONNECT_PAUSE).await;
    }
}

/// Why a connection has ended.
enum ConnectionEnd {
    /// The secondary's copy cannot be continued from this site's history until an operator replaces it.
    LocalFailure(anyhow::Error),
    /// The connection or the receiving site failed.
    RemoteFailure(anyhow::Error),
}

impl<E: Into<anyhow::Error>> From<E> for ConnectionEnd {
    fn from(error: E) -> Self {
        Self::RemoteFailure(error.into())
    }
}

async fn run_connection(
    target: &Target,
    stream: Stream,
    loggers: &Arc<LocalLoggers>,
    monitor: &LagMonitor,
) -> Result<(), ConnectionEnd> {
    let connect = async {
        let tcp = TcpStream::connect(&target.to).await.context("cannot connect")?;
        tcp.set_nodelay(true)?;
        let tls = target.connector.connect(target.name.clone(), tcp).await.context("no trust")?;
        let (mut from, mut to) = tokio::io::split(tls);
        send_message(&mut to, &Hello { version: VERSION, cluster: target.cluster, stream }).await?;
        match receive_message(&mut from).await? {
            HelloReply::Continue(held) => anyhow::Ok((from, to, held)),
            HelloReply::Refused(reason) => anyhow::bail!("it refuses: {reason}"),
        }
    };
    let (from, to, held) =
        timeout(PEER_TIMEOUT, connect).await.map_err(|_| anyhow::anyhow!("no answer"))??;
    tracing::info!(%stream, to = target.to, held = held.number, "shipping");
    monitor.connected(held.number);
    let (batches, next) = channel(QUEUED_BATCHES);
    let reading = {
        let loggers = Arc::clone(loggers);
        tokio::task::spawn_blocking(node::health::inherit(move || loggers.read(stream, held, &batches)))
    };
    tokio::select! {
        sent = send(to, next, monitor, target.clock) => sent.map_err(ConnectionEnd::RemoteFailure)?,
        acknowledged = receive_acknowledgements(from, monitor, target.clock) => acknowledged.map_err(ConnectionEnd::RemoteFailure)?,
    }
    // `send` returns `Ok` only when the reader thread has exited, so report that thread's result.
    match reading.await {
        Ok(read) => read.map_err(ConnectionEnd::LocalFailure),
        Err(error) => Err(ConnectionEnd::LocalFailure(error.into())),
    }
}

/// Sends batches until there are no more.
async fn send(
    mut to: impl AsyncWrite + Unpin,
    mut batches: Receiver<Batch>,
    monitor: &LagMonitor,
    clock: Clock,
) -> anyhow::Result<()> {
    while let Some(Batch { bytes, last, stamp, known }) = batches.recv().await {
        assert!(bytes.len() <= MAX_BATCH_LEN, "batches fit the protocol's limit");
        monitor.known(known);
        if !bytes.is_empty() {
            monitor.sent(last, stamp);
        }
        let head = BatchHeader { length: bytes.len() as u32, known, at: clock.now() };
        let write = async {
            to.write_all(head.as_bytes()).await?;
            to.write_all(&bytes).await?;
            to.flush().await
        };
        timeout(PEER_TIMEOUT, write).await.context("it accepts no more data")??;
    }
    Ok(())
}

/// Passes the secondary's acknowledgements to `monitor` until the connection fails or times out.
async fn receive_acknowledgements(
    mut from: impl AsyncRead + Unpin,
    monitor: &LagMonitor,
    clock: Clock,
) -> anyhow::Result<()> {
    loop {
        let held = timeout(PEER_TIMEOUT, from.read_u64_le()).await.context("it has stopped sending")??;
        monitor.held(clock.now(), held);
    }
}

/// The relay's part in the cluster: it tracks the commit position that the leading sequencer announces, and
/// reports the secondary site's replication lag.
struct RelayNode {
    control: ControlGroup,
    beacon: StatusPublisher,
    loggers: Arc<LocalLoggers>,
    monitors: [Arc<LagMonitor>; 2],
    /// The last announced commit position.
    epoch: Position,
    log_at: Nanos,
}

impl Duty for RelayNode {
    fn do_work(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let Self { control, loggers, epoch, .. } = self;
        let work = control.poll(now, &mut |_, message| {
            if let Message::Leader(leading) = message
                && is_later(leading.committed, *epoch)
            {
                *epoch = leading.committed;
                loggers.committed.update(leading.committed);
            }
        })?;
        if now >= self.log_at {
            self.log_at = now.saturating_add(LOG_INTERVAL);
            self.monitors.iter().for_each(|monitor| monitor.log_delays());
        }
        if self.beacon.is_due(now) {
            let [frames, events] = self.monitors.each_ref().map(|monitor| monitor.lag());
            let Lag { connected, held, delay, .. } = frames;
            let committed = self.epoch;
            self.beacon.publish(
                now,
                NodeReport {
                    epoch: committed.epoch,
                    position: committed,
                    lag: committed.seq.0.saturating_sub(held),
                    traffic: Traffic::default(),
                    detail: Detail::Relay {
                        connected: connected && events.connected,
                        held: wire::Seq(held),
                        outbound: Outbound(events.held),
                        delay,
                    },
                },
            );
        }
        Ok(work)
    }

    fn position(&self) -> Option<StreamPosition> {
        Some(StreamPosition { epoch: self.epoch.epoch, seq: self.epoch.seq })
    }

    fn next_deadline(&self) -> Option<Nanos> {
        let own = self.beacon.next_deadline().min(self.log_at);
        Some(self.control.next_deadline().map_or(own, |control| control.min(own)))
    }

    fn descriptors(&self, out: &mut Vec<RawFd>) {
        self.control.descriptors(out);
    }
}
