//! The thread that resends operators' instructions until the supervisors accept or reject them. It also
//! collects the cluster status for the admin page.

use cluster::status::Detail;
use cluster::{EngineMode, InstructionRefusal, Message, Priority, Role, SignedInstruction};
use node::process::spawn_essential;
use node::{LimitUsage, Started};
use serde_json::Value;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{JoinHandle, Thread};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot, watch as latest};
use watch::monitor::ClusterMonitor;
use wire::Nanos;

/// How often an unanswered instruction is resent.
const REPEAT_INTERVAL: Nanos = Nanos::from_millis(100);
/// The pause between two polls. Each answer lets the next instruction be sent, so it is short while any is open.
const IDLE_PAUSE: Duration = Duration::from_millis(10);
const BUSY_PAUSE: Duration = Duration::from_micros(200);
const STATUS_INTERVAL: Nanos = Nanos::from_millis(500);
/// The most non-urgent instructions that may wait for the supervisors. Urgent ones are not limited.
const MAX_WAITING: usize = 1_024;
/// The most instructions in flight, counted apart for bulk ones (sign-ups) and normal ones, so that a backlog of sign-ups
/// delays nothing else. All web nodes share the supervisors' limited queue.
const MAX_SENT: usize = 32;

#[derive(Debug)]
struct Submission {
    id: u64,
    signed: SignedInstruction,
    priority: Priority,
    send_at: Nanos,
    /// Delivers the supervisors' decision. It is closed if the HTTP request has ended.
    verdict: oneshot::Sender<Result<(), InstructionRefusal>>,
}

/// The cluster's status, as reported by its nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct ClusterView {
    /// The document that `lockstep status --json` prints.
    pub(super) status: Value,
    pub(super) limits: Vec<LimitUsage>,
}

#[derive(Debug)]
pub(crate) struct Control {
    submissions: Sender<Submission>,
    places: Semaphore,
    instance: latest::Receiver<Option<u64>>,
    thread: Thread,
    view: Arc<Mutex<ClusterView>>,
}

impl Control {
    pub(crate) fn start(started: &Started) -> anyhow::Result<(Self, JoinHandle<()>)> {
        let (configuration, interface) =
            (started.description.clone(), started.description.interface_of(&started.node));
        let ((submissions, received), view) = (channel(), Arc::<Mutex<ClusterView>>::default());
        let (shown, (heard, instance)) = (Arc::clone(&view), latest::channel(None));
        let handle = spawn_essential("instructions", &started.shutdown, move |shutdown| {
            let ran = ClusterMonitor::open(configuration, Some(interface))
                .and_then(|monitor| run(monitor, &received, &shown, &heard, &|| shutdown.requested()));
            if let Err(error) = ran {
                tracing::error!("the administration API cannot reach the supervisors: {error:#}");
            }
        })?;
        let places = Semaphore::new(MAX_WAITING);
        Ok((Self { submissions, places, instance, thread: handle.thread().clone(), view }, handle))
    }

    /// Sends an instruction and waits for the supervisors' decision. Returns `None` if the queue is full.
    /// Dropping the future stops the resends.
    pub(super) async fn submit(
        &self,
        id: u64,
        signed: SignedInstruction,
        priority: Priority,
    ) -> Option<Result<(), InstructionRefusal>> {
        let (verdict, decided) = oneshot::channel();
        let _place = if priority == Priority::Urgent { None } else { Some(self.places.try_acquire().ok()?) };
        self.submissions.send(Submission { id, signed, priority, send_at: Nanos(0), verdict }).ok()?;
        self.thread.unpark();
        decided.await.ok()
    }

    /// The cluster's instance id, as last reported by a leading supervisor. Waits for the first report.
    pub(super) async fn instance(&self) -> Option<u64> {
        *self.instance.clone().wait_for(Option::is_some).await.ok()?
    }

    /// The cluster's instance id, or `None` if no leading supervisor has reported it yet.
    pub(super) fn known_instance(&self) -> Option<u64> {
        *self.instance.borrow()
    }

    pub(super) fn view(&self) -> ClusterView {
        self.view.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn run(
    mut monitor: ClusterMonitor,
    received: &Receiver<Submission>,
    view: &Mutex<ClusterView>,
    instance: &latest::Sender<Option<u64>>,
    has_to_stop: &dyn Fn() -> bool,
) -> anyhow::Result<()> {
    let (mut open, mut show_at) = (Vec::<Submission>::new(), Nanos(0));
    while !has_to_stop() {
        monitor.receive(&mut |_, message| {
            let (id, verdict) = match message {
                Message::InstructionAccepted { id, .. } => (id, Ok(())),
                // Ignore `TooManyPending` and keep resending. Capacity frees up as earlier commands commit.
                Message::InstructionRefused { id, why } if why != InstructionRefusal::TooManyPending => {
                    (id, Err(why))
                }
                _ => return,
            };
            for decided in open.extract_if(.., |submission| submission.id == id) {
                _ = decided.verdict.send(verdict.clone());
            }
        })?;
        open.retain(|submission| !submission.verdict.is_closed());
        open.extend(received.try_iter());

        let (now, mut bulk, mut normal) = (monitor.now(), 0..MAX_SENT, 0..MAX_SENT);
        for submission in &mut open {
            let has_turn = match submission.priority {
                Priority::Urgent => true,
                Priority::Normal => normal.next().is_some(),
                Priority::Bulk => bulk.next().is_some(),
            };
            if has_turn && submission.send_at <= now {
                submission.send_at = now.saturating_add(REPEAT_INTERVAL);
                monitor.send(Message::Instruction(submission.signed.clone()));
            }
        }
        if let Some(heard) = monitor.board.instance() {
            instance.send_if_modified(|known| known.replace(heard) != Some(heard));
        }
        if now >= show_at {
            show_at = now.saturating_add(STATUS_INTERVAL);
            *view.lock().unwrap_or_else(PoisonError::into_inner) = view_of(&monitor, now);
        }
        std::thread::park_timeout(if open.is_empty() { IDLE_PAUSE } else { BUSY_PAUSE });
    }
    Ok(())
}

fn view_of(monitor: &ClusterMonitor, now: Nanos) -> ClusterView {
    let board = &monitor.board;
    let is_hot = |id| {
        board
            .status(id)
            .is_some_and(|status| matches!(status.detail, Detail::Engine { mode: EngineMode::Hot, .. }))
    };
    let hot = monitor.configuration.nodes_of(Role::Engine).find(|node| is_hot(node.id));
    let limits = hot.and_then(|node| board.supplement(node.id)).map(|found| found.limits.clone());
    ClusterView { status: board.document(now), limits: limits.unwrap_or_default() }
}
