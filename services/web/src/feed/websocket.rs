//! A WebSocket client: its subscriptions, the updates that are sent at its own pace, and its orders.

use super::channel::Channel;
use super::disconnect::{self, CancelOnDisconnect};
use super::orders::OrderCursor;
use super::postings::{self, PostingUpdate};
use super::{Channels, Topic};
use crate::answered::{AnsweredOrders, wait_for};
use crate::api::fields::Fields;
use crate::api::{
    BatchResult, Code, MAX_MESSAGE_LEN, Problem, RequestQueue, Trader, history_unavailable, instrument,
    trading,
};
use crate::app::App;
use crate::intervals::Interval;
use crate::rate_limit;
use axum::extract::ws::{CloseFrame, Message, Utf8Bytes, WebSocket, close_code};
use futures_util::FutureExt;
use serde_json::{Map, Value, json};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::{Instant, sleep, timeout};
use wire::ParticipantId;
use wire::keys::Scopes;

/// The most subscriptions of a connection.
const MAX_SUBSCRIPTIONS: usize = 64;
/// The interval of pings, and the time limit for sending a message.
const PING_INTERVAL: Duration = Duration::from_secs(20);
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// The time in which a client must answer the end of the connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause of a connection that subscribes faster than its rate.
const SUBSCRIBE_PAUSE: Duration = Duration::from_millis(100);
/// The most requests for orders that may be in progress.
const MAX_REQUESTS: usize = 64;

/// A subscription, with the last event that the client has seen.
struct Subscription {
    topic: Topic,
    channel: Arc<Channel>,
    seen: Option<u64>,
    /// Takes the place of `seen` in the channel `orders`.
    orders: Option<OrderCursor>,
    /// The key of a private channel.
    trader: Option<Trader>,
}

/// A request of a client.
#[derive(Clone, Copy)]
enum ClientRequest {
    Subscribe(Topic, Option<u64>, Option<Trader>),
    Unsubscribe(Topic),
    /// A request about the exchange while its present state is unknown here, so that even its symbols cannot
    /// be checked.
    NotCurrent,
}

/// The client has disconnected or does not read.
struct Disconnected;

/// Why a connection ends.
enum End {
    /// The client closes it, and waits for the answer.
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
    socket: WebSocket,
    address: IpAddr,
    wakeup: Arc<Notify>,
    subscriptions: Vec<Subscription>,
    /// Requests that are carried out when the exchange's state is current again.
    postponed: Vec<Utf8Bytes>,
    /// Where the answers to requests for orders are sent, and the owner of the last token.
    answers: Sender<String>,
    trader: Option<Trader>,
    queue: RequestQueue,
    on_disconnect: CancelOnDisconnect,
}

/// Serves a client until it disconnects.
pub(crate) async fn serve_client(socket: WebSocket, address: IpAddr, app: Arc<App>) {
    let (answers, answered) = channel(MAX_REQUESTS);
    let mut client = Client {
        socket,
        address,
        wakeup: Arc::default(),
        subscriptions: Vec::new(),
        postponed: Vec::new(),
        answers,
        trader: None,
        queue: RequestQueue::default(),
        on_disconnect: CancelOnDisconnect::new(),
    };
    let end = client.run(&app, answered).await;
    client.on_disconnect.handle_end(&app, &client.queue);
    client.subscriptions.iter().for_each(|subscription| subscription.channel.unsubscribe(&client.wakeup));
    // The client may be gone already.
    let _ = timeout(CLOSE_TIMEOUT, client.close(end.err().unwrap_or(End::Disconnected))).await;
}

impl Client {
    /// Ends the connection so that the client knows why.
    async fn close(&mut self, end: End) {
        match end {
            End::Disconnected => {}
            // The answer to the client's close frame is sent with the next read.
            End::Closed => while self.socket.recv().await.is_some_and(|message| message.is_ok()) {},
            End::TooLong => {
                let reason = format!("a message has {MAX_MESSAGE_LEN} bytes at the most").into();
                let frame = CloseFrame { code: close_code::SIZE, reason };
                if self.socket.send(Message::Close(Some(frame))).await.is_ok() {
                    while self.socket.recv().await.is_some_and(|message| message.is_ok()) {}
                    // Unread bytes make the system drop what the client has not received.
                    sleep(CLOSE_TIMEOUT).await;
                }
            }
        }
    }

    async fn run(&mut self, app: &Arc<App>, mut answered: Receiver<String>) -> Result<(), End> {
        let (mut pinged_at, mut received_at) = (Instant::now(), Instant::now());
        let mut ping = std::pin::pin!(sleep(PING_INTERVAL));
        let mut current = app.channels.watch_current();
        loop {
            let (interval, max_silence) =
                self.on_disconnect.timing().unwrap_or((PING_INTERVAL, 2 * PING_INTERVAL));
            let due = pinged_at + interval;
            if ping.deadline() != due {
                ping.as_mut().reset(due);
            }
            tokio::select! {
                message = self.socket.recv() => {
                    received_at = Instant::now();
                    match message {
                        Some(Ok(Message::Text(text))) if text.len() > MAX_MESSAGE_LEN => return Err(End::TooLong),
                        Some(Ok(Message::Text(text))) => self.handle_message(app, &text).await?,
                        Some(Ok(Message::Close(_))) => return Err(End::Closed),
                        Some(Err(error)) if is_too_long(&error) => return Err(End::TooLong),
                        Some(Err(_)) | None => return Err(End::Disconnected),
                        Some(Ok(Message::Binary(_))) => self.send_error(&binary()).await?,
                        Some(Ok(_)) => {}
                    }
                }
                // This task has a sender itself.
                Some(answer) = answered.recv() => self.send(Message::Text(answer.into())).await?,
                () = self.wakeup.notified() => self.send_updates(app).await?,
                // The sender outlives all connections.
                Ok(()) = current.changed() => self.handle_current_changed(app).await?,
                () = &mut ping => {
                    if received_at.elapsed() > max_silence {
                        return Err(End::Disconnected);
                    }
                    pinged_at = Instant::now();
                    self.on_disconnect.renew(app, received_at.elapsed());
                    self.send(Message::Ping(Vec::new().into())).await?;
                }
            }
        }
    }

    async fn send(&mut self, message: Message) -> Result<(), Disconnected> {
        match timeout(SEND_TIMEOUT, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Disconnected),
        }
    }

    /// The exchange's state has become current or outdated.
    async fn handle_current_changed(&mut self, app: &App) -> Result<(), Disconnected> {
        if !app.channels.is_current() {
            let listens = self.subscriptions.iter().any(|subscription| subscription.topic.is_of_exchange());
            return if listens { self.send_error(&not_current(app)).await } else { Ok(()) };
        }
        // Clients that saw the old state get a snapshot, so that they know the valid state. Logs lose nothing by that.
        for subscription in &mut self.subscriptions {
            if let Some(orders) = &mut subscription.orders {
                orders.request_snapshot();
            } else if subscription.topic.is_of_exchange() && !matches!(subscription.topic, Topic::Postings(_))
            {
                subscription.seen = None;
            }
        }
        for text in std::mem::take(&mut self.postponed) {
            self.handle_request(app, &text).await?;
        }
        self.send_updates(app).await
    }

    async fn send_error(&mut self, problem: &Problem) -> Result<(), Disconnected> {
        self.send(Message::Text(json!({ "error": error_json(problem) }).to_string().into())).await
    }

    /// Rejects a message. The answer repeats what names it, as far as the message is JSON.
    async fn reject(&mut self, text: &str, problem: &Problem) -> Result<(), Disconnected> {
        let mut answer: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
        answer.retain(|name, _| {
            ["request", "subscribe", "unsubscribe", "symbol", "resolution"].contains(&name.as_str())
        });
        answer.insert("status".to_owned(), problem.status.into());
        answer.insert("error".to_owned(), error_json(problem));
        self.send(Message::Text(Value::Object(answer).to_string().into())).await
    }

    /// Sends all updates. A slow client gets the newest state, not everything in between. Nothing is sent
    /// about the exchange while its present state is unknown here.
    async fn send_updates(&mut self, app: &App) -> Result<(), Disconnected> {
        let current = app.channels.is_current();
        self.end_invalid_subscriptions(app).await?;
        for at in 0..self.subscriptions.len() {
            let subscription = &mut self.subscriptions[at];
            if subscription.topic.is_of_exchange() && !current {
                continue;
            }
            if let Some(orders) = &mut subscription.orders {
                let messages = orders.next_messages(app);
                self.send_orders(messages).await?;
                continue;
            }
            if let Topic::Postings(owner) = subscription.topic {
                self.send_postings(app, at, owner).await?;
                continue;
            }
            let new = subscription.channel.updates_since(subscription.seen);
            subscription.seen = new.seen;
            for text in new.texts {
                self.send(Message::Text(text)).await?;
            }
        }
        Ok(())
    }

    /// Ends the subscriptions whose key was revoked or has expired.
    async fn end_invalid_subscriptions(&mut self, app: &App) -> Result<(), Disconnected> {
        let invalid =
            |(at, subscription): (_, &Subscription)| Some((at, subscription.trader?.renewed(app).err()?));
        while let Some((at, problem)) = self.subscriptions.iter().enumerate().find_map(invalid) {
            self.subscriptions.remove(at).channel.unsubscribe(&self.wakeup);
            self.send_error(&problem).await?;
        }
        Ok(())
    }

    /// Sends messages of the channel `orders`. Further ones follow after the client's requests were handled.
    async fn send_orders(&mut self, messages: std::io::Result<Vec<String>>) -> Result<(), Disconnected> {
        match messages {
            Ok(messages) => {
                for text in messages {
                    self.wakeup.notify_one();
                    self.send(Message::Text(text.into())).await?;
                }
                Ok(())
            }
            Err(error) => self.send_error(&history_unavailable(&error)).await,
        }
    }

    /// Sends the next postings. A client that has missed many gets them one message after another, and its requests are
    /// handled in between.
    async fn send_postings(
        &mut self,
        app: &App,
        at: usize,
        owner: ParticipantId,
    ) -> Result<(), Disconnected> {
        let subscription = &mut self.subscriptions[at];
        match postings::next_update(app, owner, subscription.seen) {
            Ok(PostingUpdate { text, seen, has_more }) => {
                subscription.seen = Some(seen);
                if has_more {
                    self.wakeup.notify_one();
                }
                match text {
                    Some(text) => self.send(Message::Text(text.into())).await,
                    None => Ok(()),
                }
            }
            Err(error) => self.send_error(&history_unavailable(&error)).await,
        }
    }

    /// Handles a request for orders, or one for subscriptions.
    async fn handle_message(&mut self, app: &Arc<App>, text: &Utf8Bytes) -> Result<(), Disconnected> {
        match self.start_trading(app, text) {
            Ok(true) => Ok(()),
            Ok(false) => self.handle_request(app, text).await,
            Err(problem) => self.reject(text, &problem).await,
        }
    }

    /// Begins to carry out a request for orders. The answer is sent when it is there, so that requests about
    /// different orders do not wait for each other. Returns false for any other request.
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
        trader.renewed(app)?.require(Scopes::TRADE)?;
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
        tokio::spawn(async move {
            let result = executed.await;
            let retry_after = result.as_ref().err().and_then(Problem::retry_after);
            let mut answer = json!(BatchResult::from(result));
            if let Some(seconds) = retry_after {
                answer["error"]["retryAfter"] = seconds.into();
            }
            answer["request"] = request.into();
            permit.send(answer.to_string());
        });
        Ok(true)
    }

    async fn handle_request(&mut self, app: &App, text: &Utf8Bytes) -> Result<(), Disconnected> {
        // Each subscription costs a snapshot. A client that subscribes to many channels at once is slowed down, and loses none.
        let key = self.trader.map(|trader| rate_limit::Client::Key(trader.session));
        let client = key.unwrap_or(rate_limit::Client::Address(self.address));
        while app.reads.acquire(app.clock.now(), client, 1).is_err() {
            sleep(SUBSCRIBE_PAUSE).await;
        }
        // A subscription includes what was answered before. If that does not arrive, the state is outdated.
        AnsweredOrders::arrived(app).await;
        let request = parse_request(app, text);
        if let Ok(ClientRequest::Subscribe(Topic::Orders(_), Some(seen), _)) = request {
            // The client may come from a node that is some milliseconds ahead.
            wait_for(app, |state| (state.place.outbound.0 >= seen).then_some(())).await;
        }
        let done = request.and_then(|request| match request {
            ClientRequest::NotCurrent if self.postponed.len() < MAX_SUBSCRIPTIONS => {
                self.postponed.push(text.clone());
                Err(not_current(app))
            }
            ClientRequest::NotCurrent => Err(too_many()),
            request => self.change_subscriptions(request, &app.channels),
        });
        match done {
            Ok(()) => self.send_updates(app).await,
            Err(problem) => self.reject(text, &problem).await,
        }
    }

    fn change_subscriptions(&mut self, request: ClientRequest, channels: &Channels) -> Result<(), Problem> {
        let (topic, seen, trader) = match request {
            ClientRequest::Unsubscribe(topic) => {
                let left = self.subscriptions.extract_if(.., |subscription| subscription.topic == topic);
                left.for_each(|subscription| subscription.channel.unsubscribe(&self.wakeup));
                return Ok(());
            }
            ClientRequest::Subscribe(topic, seen, trader) => (topic, seen, trader),
            ClientRequest::NotCurrent => return Ok(()),
        };
        let orders =
            if let Topic::Orders(session) = topic { Some(OrderCursor::new(session, seen)) } else { None };
        if let Some(known) = self.subscriptions.iter_mut().find(|subscription| subscription.topic == topic) {
            (known.seen, known.orders, known.trader) = (seen, orders, trader);
            return Ok(());
        }
        if self.subscriptions.len() == MAX_SUBSCRIPTIONS {
            return Err(too_many());
        }
        let channel = channels.channel(topic);
        channel.subscribe(&self.wakeup);
        self.subscriptions.push(Subscription { topic, channel, seen, orders, trader });
        Ok(())
    }
}

/// Whether a message was not read because of its length.
fn is_too_long(error: &axum::Error) -> bool {
    // The library has no type for that here. It begins all such errors in this way.
    error.to_string().contains("too long")
}

fn error_json(problem: &Problem) -> Value {
    let Problem { status, code, detail, field, .. } = problem;
    let mut error = json!({ "status": status, "code": code, "detail": detail, "field": field });
    if let Some(seconds) = problem.retry_after() {
        error["retryAfter"] = seconds.into();
    }
    error
}

fn binary() -> Problem {
    let detail = "binary messages are not read: send JSON as a text message";
    Problem::new(axum::http::StatusCode::BAD_REQUEST, Code::MalformedRequest, detail)
}

fn not_current(app: &App) -> Problem {
    let then = "the channels about it continue by themselves as soon as it has, each with the whole";
    Problem::not_current(&app.progress, app.clock.now(), then)
}

fn too_many() -> Problem {
    let detail = format!("one connection listens to {MAX_SUBSCRIPTIONS} channels at the most");
    Problem::rule("subscribe", Code::TooManyRequests, detail)
}

/// Parses `{"subscribe": CHANNEL, ...}` or `{"unsubscribe": CHANNEL, ...}`.
fn parse_request(app: &App, text: &str) -> Result<ClientRequest, Problem> {
    const CHANNELS: [(&str, &str); 9] = [
        ("book", "book"),
        ("ticker", "ticker"),
        ("trades", "trades"),
        ("candles", "candles"),
        ("phases", "phases"),
        ("orders", "orders"),
        ("postings", "postings"),
        ("cluster", "cluster"),
        ("happenings", "happenings"),
    ];
    let mut fields = Fields::of_body(text.as_bytes())?;
    let (listens, leaves) = (fields.word("subscribe", &CHANNELS)?, fields.word("unsubscribe", &CHANNELS)?);
    let channel = Fields::required("subscribe", listens.or(leaves))?;
    // Only a rejection repeats it.
    fields.text("request")?;
    let seen = fields.number("after", 0..=u64::MAX)?;
    let mut trader = None;
    let topic = match channel {
        "cluster" => Topic::Cluster,
        "happenings" => Topic::ClusterEvents,
        _ if !app.channels.is_current() => return Ok(ClientRequest::NotCurrent),
        "phases" => Topic::Phases,
        "orders" | "postings" => {
            let token = Fields::required("token", fields.text("token")?)?;
            let session = trader.insert(Trader::of(app, &token, Scopes::READ)?).session;
            match channel {
                "orders" => Topic::Orders(session),
                _ => Topic::Postings(app.state().ledger.participant_of(session).unwrap_or_default()),
            }
        }
        _ => {
            let symbol = Fields::required("symbol", fields.text("symbol")?)?;
            let id = instrument(&app.state(), &symbol)?.terms.instrument;
            match channel {
                "book" => Topic::Book(id),
                "ticker" => Topic::Ticker(id),
                "trades" => Topic::Trades(id),
                _ => Topic::Candles(
                    id,
                    Fields::required("resolution", fields.word("resolution", &Interval::names())?)?,
                ),
            }
        }
    };
    fields.finish()?;
    Ok(if listens.is_some() {
        ClientRequest::Subscribe(topic, seen, trader)
    } else {
        ClientRequest::Unsubscribe(topic)
    })
}
