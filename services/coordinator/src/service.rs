//! The coordinator's main loop, which sends the state machine's requests to the web nodes and feeds back the
//! responses. It persists nothing, so the process can be killed at any time.

use crate::configuration::Configuration;
use crate::core::{Answer, Coordinator, Event, Request};
use crate::http::WebNodes;
use crate::web_node;
use anyhow::Context;
use node::{Clock, Shutdown};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use transit::{Outcome, StepResult};
use wire::Nanos;

/// How often the main loop checks for a shutdown request.
const STOP_INTERVAL: Nanos = Nanos::from_millis(100);
/// The minimum interval between warnings about one unresponsive cluster.
const LOG_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);
/// The age at which an unfinished transfer triggers a warning, and the interval between such warnings.
const LATE: Nanos = Nanos(60 * Nanos::SECOND.0);

/// Creates a single-threaded Tokio runtime.
pub(crate) fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start a runtime")
}

/// Coordinates transfers until shutdown is requested.
///
/// # Errors
/// The runtime cannot be started, or the host's certificates cannot be read.
pub fn run(configuration: Configuration, shutdown: &Shutdown) -> anyhow::Result<()> {
    let clusters: Vec<_> = WebNodes::of(configuration.clusters)?.into_iter().map(Arc::new).collect();
    runtime()?.block_on(carry(&clusters, shutdown));
    Ok(())
}

async fn carry(clusters: &[Arc<WebNodes>], shutdown: &Shutdown) {
    let clock = Clock::start();
    let (sender, mut answers) = mpsc::unbounded_channel();
    let mut coordinator = Coordinator::new(clusters.len(), rand::random());
    let mut logged = vec![Nanos(0); clusters.len()];
    let mut looked = clock.now();
    tracing::info!(clusters = clusters.len(), "coordinating transfers between the clusters");
    while !shutdown.requested() {
        let now = clock.now();
        for requests in web_node::batches(std::iter::from_fn(|| coordinator.poll_request(now))) {
            let (web_nodes, sender) = (Arc::clone(&clusters[requests[0].cluster.0]), sender.clone());
            tokio::spawn(async move {
                let actions: Vec<_> = requests.iter().map(|request| &request.action).collect();
                let answers = web_node::ask_all(&web_nodes, &actions).await;
                // Sending fails only if the process is shutting down.
                requests.into_iter().zip(answers).for_each(|answered| _ = sender.send(answered));
            });
        }
        while let Some(event) = coordinator.poll_event() {
            log(&event);
        }
        let now = clock.now();
        if now.since(looked) >= LATE {
            looked = now;
            if let Some(oldest) = coordinator.oldest().filter(|oldest| now.since(*oldest) >= LATE) {
                let (transfers, seconds) = (coordinator.open(), now.since(oldest).0 / Nanos::SECOND.0);
                tracing::warn!(transfers, seconds, "transfers are in flight, the oldest for so many seconds");
            }
        }
        let next = coordinator.next_deadline().map_or(STOP_INTERVAL, |at| at.since(now)).min(STOP_INTERVAL);
        let pause = tokio::time::sleep(Duration::from_nanos(next.0));
        let received = tokio::select! {
            received = answers.recv() => received,
            () = pause => None,
        };
        let mut next = received;
        while let Some((Request { number, cluster, .. }, answer)) = next {
            let now = clock.now();
            // Do not log `requestInProgress`. It is routine, because several coordinators may send the same
            // request.
            if let Answer::Unanswered { problem, .. }
            | Answer::Step(StepResult { outcome: Outcome::Later(problem), .. }) = &answer
                && !problem.contains("requestInProgress")
                && (logged[cluster.0] == Nanos(0) || now.since(logged[cluster.0]) >= LOG_INTERVAL)
            {
                logged[cluster.0] = now;
                tracing::warn!(cluster = cluster.0 + 1, "{problem}; it is tried again");
            }
            coordinator.handle_answer(now, number, answer);
            next = answers.try_recv().ok();
        }
    }
    tracing::info!(
        open = coordinator.open(),
        "stopping; another coordinator, or the next start, continues the open transfers"
    );
}

fn log(event: &Event) {
    match event {
        Event::Posted { id } => tracing::debug!(%id, "money has arrived"),
        Event::Voided { id, refusal } => {
            let refusal = refusal.as_deref().unwrap_or("no reason is known");
            tracing::info!(%id, refusal, "money was refused, and is released");
        }
        Event::UnknownCluster { name } => {
            tracing::error!(
                name,
                "money waits for a cluster that the configuration does not have: add its [[cluster]]"
            );
        }
        Event::SameName { name } => {
            tracing::error!(
                name,
                "two clusters have this name, so none of them gets money: one must be created with another [cluster] name"
            );
        }
        Event::Stopped { clusters, stop } => tracing::error!("{}", stop.describe(clusters)),
        Event::Resumed { clusters: [first, second] } => {
            tracing::info!("transfers between {first} and {second} continue");
        }
        Event::Blocked { id, reason } => {
            tracing::error!(
                %id,
                reason,
                "a transfer cannot continue, and its money stays reserved: `lockstep coordinate --compare` shows both sides, and `--repair` settles them"
            );
        }
    }
}
