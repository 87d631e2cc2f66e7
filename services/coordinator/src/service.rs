//! The process: asks the web nodes what the core says, until it is told to stop. It keeps nothing, so it can end at any moment.

use crate::configuration::{ClusterEntry, Configuration};
use crate::core::{Answer, Coordinator, Event, Request};
use crate::http::{HttpClient, Response};
use crate::web_node::{HttpRequest, bulk_entry, bulk_request, read_answer, split_bulk};
use anyhow::Context;
use node::{Clock, Shutdown};
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use wire::Nanos;

/// The process looks this often whether it is to stop.
const STOP_INTERVAL: Nanos = Nanos::from_millis(100);
/// HTTP requests to one cluster at the same time.
const CONNECTIONS: usize = 32;
/// A cluster that does not answer is logged once in this time.
const LOG_INTERVAL: Nanos = Nanos(10 * Nanos::SECOND.0);

/// Transfers that take longer are logged, once in this time.
const LATE: Nanos = Nanos(60 * Nanos::SECOND.0);

/// A cluster's web nodes.
#[derive(Debug)]
pub struct WebNodes {
    entry: ClusterEntry,
    /// The one that is asked at present.
    current: AtomicUsize,
    connections: Semaphore,
}

impl WebNodes {
    /// The web nodes of a cluster.
    #[must_use]
    pub fn new(entry: ClusterEntry) -> Self {
        Self { entry, current: AtomicUsize::new(0), connections: Semaphore::new(CONNECTIONS) }
    }

    /// Sends a request. After one without an answer the next web node is asked.
    ///
    /// # Errors
    /// There is no answer, or one that says to ask another web node.
    pub async fn send(&self, http: &HttpClient, request: &HttpRequest) -> Result<Response, String> {
        let _connection = self.connections.acquire().await.map_err(|error| error.to_string())?;
        let at = self.current.load(Ordering::Acquire);
        let base = &self.entry.urls[at % self.entry.urls.len()];
        let url = format!("{base}{}", request.path);
        let response = http.send(request.method, &url, &self.entry.token, &request.body).await;
        let is_down = response.as_ref().map_or(true, |response| matches!(response.status, 502 | 503));
        if is_down {
            // Only the first of several requests that fail together moves on.
            let _ = self.current.compare_exchange(at, at + 1, Ordering::AcqRel, Ordering::Acquire);
        }
        response.map_err(|error| format!("{base}: {error}"))
    }
}

/// Carries money until the process is told to stop.
///
/// # Errors
/// The process has no threads or certificates.
pub fn run(configuration: Configuration, shutdown: &Shutdown) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start a runtime")?;
    let http = HttpClient::new().context("cannot read the certificates of this host")?;
    runtime.block_on(carry(configuration, http, shutdown));
    Ok(())
}

async fn carry(configuration: Configuration, http: HttpClient, shutdown: &Shutdown) {
    let clock = Clock::start();
    let (sender, mut answers) = mpsc::unbounded_channel();
    let client = |entry| ClusterClient {
        web_nodes: Arc::new(WebNodes::new(entry)),
        http: http.clone(),
        answers: sender.clone(),
    };
    let clients: Vec<_> = configuration.clusters.into_iter().map(client).collect();
    let mut coordinator = Coordinator::new(clients.len());
    let mut logged = vec![Nanos(0); clients.len()];
    let mut looked = clock.now();
    tracing::info!(clusters = clients.len(), "money is carried between the clusters");
    while !shutdown.requested() {
        let now = clock.now();
        let mut bulks = vec![Vec::new(); clients.len()];
        while let Some(request) = coordinator.poll_request(now) {
            match bulk_entry(&request.action) {
                Some(entry) => bulks[request.cluster.0].push((request, entry)),
                None => clients[request.cluster.0].send(request),
            }
        }
        for (client, bulk) in clients.iter().zip(bulks).filter(|(_, bulk)| !bulk.is_empty()) {
            client.send_bulk(bulk);
        }
        while let Some(event) = coordinator.poll_event() {
            log(&event);
        }
        let now = clock.now();
        if now.since(looked) >= LATE {
            looked = now;
            if let Some(oldest) = coordinator.oldest().filter(|oldest| now.since(*oldest) >= LATE) {
                let (transfers, seconds) = (coordinator.open(), now.since(oldest).0 / Nanos::SECOND.0);
                tracing::warn!(
                    transfers,
                    seconds,
                    "transfers are on their way, the oldest for so many seconds"
                );
            }
        }
        let next = coordinator.next_deadline().map_or(STOP_INTERVAL, |at| at.since(now)).min(STOP_INTERVAL);
        let pause = tokio::time::sleep(Duration::from_nanos(next.0));
        let received = tokio::select! {
            received = answers.recv() => received,
            () = pause => None,
        };
        let mut next = received;
        while let Some((Request { number, cluster, .. }, answer, problem)) = next {
            let now = clock.now();
            if let Some(problem) = problem
                && (logged[cluster.0] == Nanos(0) || now.since(logged[cluster.0]) >= LOG_INTERVAL)
            {
                logged[cluster.0] = now;
                tracing::warn!(cluster = cluster.0 + 1, "{problem}; it is tried again");
            }
            coordinator.handle_answer(now, number, answer);
            next = answers.try_recv().ok();
        }
    }
    tracing::info!(open = coordinator.open(), "stops; another coordinator, or the next one here, carries on");
}

/// Sends requests to one cluster, each in a task of its own.
#[derive(Clone)]
struct ClusterClient {
    web_nodes: Arc<WebNodes>,
    http: HttpClient,
    /// If an answer settles nothing, it comes with a text for people.
    answers: mpsc::UnboundedSender<(Request, Answer, Option<String>)>,
}

impl ClusterClient {
    fn send(&self, request: Request) {
        let client = self.clone();
        tokio::spawn(async move {
            let response = client.web_nodes.send(&client.http, &HttpRequest::of(&request.action)).await;
            client.handle_response(request, response);
        });
    }

    fn send_bulk(&self, bulk: Vec<(Request, Value)>) {
        let (client, (requests, entries)): (_, (Vec<_>, _)) = (self.clone(), bulk.into_iter().unzip());
        tokio::spawn(async move {
            let response = client.web_nodes.send(&client.http, &bulk_request(entries)).await;
            match response.map(|response| split_bulk(response, requests.len())) {
                Ok(Some(responses)) => {
                    for (request, response) in requests.into_iter().zip(responses) {
                        client.handle_response(request, Ok(response));
                    }
                }
                Ok(None) => requests.into_iter().for_each(|request| client.send(request)),
                Err(error) => {
                    for request in requests {
                        client.handle_response(request, Err(error.clone()));
                    }
                }
            }
        });
    }

    fn handle_response(&self, request: Request, response: Result<Response, String>) {
        let (answer, problem) = match response {
            Ok(response) => {
                let answer = read_answer(&request.action, &response);
                let text = |name: &str| response.body[name].as_str().unwrap_or_default();
                // Several coordinators send the same requests, so one is often in progress.
                let is_problem =
                    matches!(answer, Answer::Unanswered { .. }) && text("code") != "requestInProgress";
                let problem = is_problem.then(|| {
                    format!("a web node answers {} {} {}", response.status, text("code"), text("detail"))
                });
                (answer, problem)
            }
            Err(error) => (Answer::Unanswered { wait: Nanos(0) }, Some(error)),
        };
        // Without a receiver the process ends.
        let _ = self.answers.send((request, answer, problem));
    }
}

fn log(event: &Event) {
    match event {
        Event::Posted { id } => tracing::debug!(id, "money has arrived"),
        Event::Voided { id, refusal } => {
            let refusal = refusal.as_deref().unwrap_or("no reason is known");
            tracing::info!(id, refusal, "money was refused, and is released");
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
                "two clusters have this name, so none of them gets money: one must be founded with another [cluster] name"
            );
        }
        Event::Blocked { id, reason } => {
            tracing::error!(
                id,
                reason,
                "a transfer cannot go on, and its money stays withheld: `lockstep coordinate --compare` shows both sides"
            );
        }
    }
}
