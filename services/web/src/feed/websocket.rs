//! Serves one WebSocket connection: keepalives and trading requests.
//!
//! Each trading request runs as its own task, so responses can arrive out of order, but requests for the same
//! order take effect in arrival order. Subscription messages go to the connection's [`Subscriber`], which
//! runs on the read thread.

use super::disconnect::{self, CancelOnDisconnect};
use super::outlet::{Disconnected, Outlet};
use super::subscriber::{Subscriber, SubscriptionRequest};
use crate::api::fields::Fields;
use crate::api::{BatchResult, Code, MAX_MESSAGE_LEN, Problem, RequestQueue, Trader, guard, trading};
use crate::app::App;
use crate::rate_limit;
use axum::extract::ws::{CloseFrame, Message, Utf8Bytes, WebSocket, close_code};
use exchange_messages::keys::Scopes;
use futures_util::stream::SplitStream;
use futures_util::{FutureExt, StreamExt};
use serde::Serialize;
use serde_json::json;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

const PING_INTERVAL: Duration = Duration::from_secs(20);
/// The time limit for the closing handshake.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The most trading requests that one connection may have in progress.
const MAX_REQUESTS: usize = 64;

/// Why a connection ends.
enum End {
    /// The client sent a close frame and is waiting for the reply.
    Closed,
    /// A message was too long.
    TooLong,
    Disconnected,
}

impl From<Disconnected> for End {
    fn from(_: Disconnected) -> Self {
        Self::Disconnected
    }
}

/// The connection to a client.
struct Client {
    incoming: SplitStream<WebSocket>,
    outlet: Outlet,
    address: IpAddr,
    subscriber: Sender<Box<SubscriptionRequest>>,
    /// Carries the responses of trading tasks back to the connection. `trader` is the owner of the last token
    /// that the client sent.
    answers: Sender<String>,
    trader: Option<Trader>,
    queue: RequestQueue,
    on_disconnect: CancelOnDisconnect,
}

/// Serves a client until it disconnects.
pub(crate) async fn serve_client(socket: WebSocket, address: IpAddr, app: Arc<App>) {
    let ((answers, answered), (subscriber, requests)) = (channel(MAX_REQUESTS), channel(1));
    let (sink, incoming) = socket.split();
    let (outlet, mut updates) = (Outlet::new(sink), JoinSet::new());
    updates.spawn_on(Subscriber::new(outlet.clone()).run(Arc::clone(&app), requests), &app.reader);
    let mut client = Client {
        incoming,
        outlet,
        address,
        subscriber,
        answers,
        trader: None,
        queue: RequestQueue::default(),
        on_disconnect: CancelOnDisconnect::new(),
    };
    let end = tokio::select! {
        end = client.run(&app, answered) => end,
        _ = updates.join_next() => Err(End::Disconnected),
    };
    client.on_disconnect.handle_end(&app, &client.queue);
    updates.shutdown().await;
    // The client may be gone already.
    let _ = timeout(CLOSE_TIMEOUT, client.close(end.err().unwrap_or(End::Disconnected))).await;
}

impl Client {
    /// Ends the connection so that the client knows why.
    async fn close(&mut self, end: End) {
        match end {
            End::Disconnected => {}
            // Keep reading: the library sends its reply to the close frame during the next read.
            End::Closed => while self.incoming.next().await.is_some_and(|message| message.is_ok()) {},
            End::TooLong => {
                let reason = format!("a message has {MAX_MESSAGE_LEN} bytes at most").into();
                let frame = CloseFrame { code: close_code::SIZE, reason };
                if self.outlet.send(Message::Close(Some(frame))).await.is_ok() {
                    while self.incoming.next().await.is_some_and(|message| message.is_ok()) {}
                    // Linger. Closing a socket with unread input resets it, which could discard the close
                    // frame before the client receives it.
                    sleep(CLOSE_TIMEOUT).await;
                }
            }
        }
    }

    async fn run(&mut self, app: &Arc<App>, mut answered: Receiver<String>) -> Result<(), End> {
        let (mut pinged_at, mut received_at) = (Instant::now(), Instant::now());
        let mut ping = std::pin::pin!(sleep(PING_INTERVAL));
        loop {
            let (interval, max_silence) =
                self.on_disconnect.timing().unwrap_or((PING_INTERVAL, 2 * PING_INTERVAL));
            let due = pinged_at + interval;
            if ping.deadline() != due {
                ping.as_mut().reset(due);
            }
            tokio::select! {
                message = self.incoming.next() => {
                    received_at = Instant::now();
                    match message {
                        Some(Ok(Message::Text(text))) if text.len() > MAX_MESSAGE_LEN => return Err(End::TooLong),
                        Some(Ok(Message::Text(text))) => self.handle_message(app, &text).await?,
                        Some(Ok(Message::Close(_))) => return Err(End::Closed),
                        Some(Err(error)) if is_too_long(&error) => return Err(End::TooLong),
                        Some(Err(_)) | None => return Err(End::Disconnected),
                        Some(Ok(Message::Binary(_))) => self.outlet.send_error(&binary()).await?,
                        Some(Ok(_)) => {}
                    }
                }
                // The channel never closes, because this task holds a sender itself.
                Some(answer) = answered.recv() => self.outlet.send(Message::Text(answer.into())).await?,
                () = &mut ping => {
                    if received_at.elapsed() > max_silence {
                        return Err(End::Disconnected);
                    }
                    pinged_at = Instant::now();
                    self.on_disconnect.renew(app, received_at.elapsed());
                    self.outlet.send(Message::Ping(Vec::new().into())).await?;
                }
            }
        }
    }

    /// Dispatches a message as a trading request or a subscription request.
    async fn handle_message(&mut self, app: &Arc<App>, text: &Utf8Bytes) -> Result<(), Disconnected> {
        match self.start_trading(app, text) {
            Ok(true) => Ok(()),
            Ok(false) => self.handle_subscription(text).await,
            Err(problem) => {
                // Rejected messages are not rate-limited, so yield to keep a flood of them from starving
                // other connections.
                tokio::task::yield_now().await;
                self.outlet.reject(text, &problem).await
            }
        }
    }

    /// Starts a trading request in its own task, so that requests for different orders do not wait for each
    /// other. Returns false if the message is not a trading request.
    fn start_trading(&mut self, app: &Arc<App>, text: &str) -> Result<bool, Problem> {
        let mut fields = Fields::of_body(text.as_bytes())?;
        let is_for_disconnect = fields.has(disconnect::REQUEST);
        if !is_for_disconnect && !trading::REQUESTS.iter().any(|name| fields.has(name)) {
            return Ok(false);
        }
        let request = fields.text("request")?;
        if let Some(token) = fields.text("token")? {
            self.trader = Some(Trader::authenticate(app, &token)?);
        }
        let trader = self.trader.ok_or_else(|| Trader::missing_token("token"))?;
        trader.count(app, 1)?;
        trader.revalidated(app)?.require(Scopes::TRADE)?;
        guard::check_rules(app)?;
        let Ok(permit) = self.answers.clone().try_reserve_owned() else {
            let detail = format!("one connection may have {MAX_REQUESTS} requests in progress");
            let status = axum::http::StatusCode::TOO_MANY_REQUESTS;
            return Err(Problem::new(status, Code::TooManyRequests, detail));
        };
        let executed = if is_for_disconnect {
            self.on_disconnect.submit(app, &self.queue, trader, fields)?.left_future()
        } else {
            trading::submit(app, &self.queue, trader, fields).right_future()
        };
        // Box the future, because spawning moves it several times.
        let executed = Box::pin(executed);
        tokio::spawn(async move {
            permit.send(answer_text(request, executed.await.into()));
        });
        Ok(true)
    }

    /// Forwards a message to the subscriber and waits until it is handled, so that the snapshot precedes the
    /// effects of later orders.
    async fn handle_subscription(&mut self, text: &Utf8Bytes) -> Result<(), Disconnected> {
        let client = self.trader.map_or(rate_limit::Client::Address(self.address), Trader::client);
        let (done, answered) = oneshot::channel();
        let request = Box::new(SubscriptionRequest { text: text.clone(), client, done });
        self.subscriber.send(request).await.map_err(|_| Disconnected)?;
        answered.await.map_err(|_| Disconnected)
    }
}

/// Serializes the response to a trading request.
fn answer_text(request: Option<String>, result: BatchResult) -> String {
    #[derive(Serialize)]
    struct Answer {
        request: Option<String>,
        #[serde(flatten)]
        result: BatchResult,
    }
    let answer = Answer { request, result };
    let Some(seconds) = answer.result.error.as_ref().and_then(Problem::retry_after) else {
        return serde_json::to_string(&answer).expect("texts and numbers");
    };
    let mut answer = json!(answer);
    answer["error"]["retryAfter"] = seconds.into();
    answer.to_string()
}

/// Whether a message was not read because of its length.
fn is_too_long(error: &axum::Error) -> bool {
    // axum exposes no error type for this, so match the text that all such errors contain.
    error.to_string().contains("too long")
}

fn binary() -> Problem {
    let detail = "binary messages are not read: send JSON as a text message";
    Problem::new(axum::http::StatusCode::BAD_REQUEST, Code::MalformedRequest, detail)
}
