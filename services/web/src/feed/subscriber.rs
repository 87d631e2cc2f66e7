//! Manages a WebSocket client's subscriptions, and sends it updates at its own pace. Each subscriber is a
//! task on the read thread, so subscribers cannot delay orders however many there are.

use super::channel::Channel;
use super::orders::{NextOrderMessage, OrderCursor};
use super::outlet::{Disconnected, Outlet};
use super::positions::PositionNews;
use super::postings::{self, LedgerUpdate};
use super::{Channels, Topic};
use crate::answered::{AnsweredOrders, wait_for};
use crate::api::fields::Fields;
use crate::api::query::Value as _;
use crate::api::wallet::position::check_not_lost;
use crate::api::wallet::reads::Included;
use crate::api::{Code, Problem, Trader, history_unavailable, instrument};
use crate::app::App;
use crate::intervals::Interval;
use crate::json::OrderCopy;
use crate::rate_limit::Client;
use axum::extract::ws::{Message, Utf8Bytes};
use exchange_messages::keys::Scopes;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Notify, oneshot};
use tokio::time::sleep;
use transit::Token;
use views::history::Owner;

/// The most subscriptions of a connection.
const MAX_SUBSCRIPTIONS: usize = 64;
/// How long a connection pauses when it exceeds its rate limit for subscriptions or private updates.
const PAUSE: Duration = Duration::from_millis(100);
/// An API key's rate limit for private updates, as a multiple of its request rate. All its connections share
/// the limit, so opening more does not raise it.
pub(crate) const UPDATES_PER_REQUEST: u32 = 8;
/// For the rate limit on private channels, a message counts as one update, plus one for every this many
/// bytes.
const BYTES_PER_UPDATE: usize = 4 << 10;

/// A client's subscribe or unsubscribe message.
pub(super) struct SubscriptionRequest {
    pub(super) text: Utf8Bytes,
    /// The client whose rate limit is charged.
    pub(super) client: Client,
    /// Signals completion. The connection handles no further messages until then.
    pub(super) done: oneshot::Sender<()>,
}

/// A subscription, with the last event that the client has seen.
struct Subscription {
    topic: Topic,
    channel: Arc<Channel>,
    seen: Option<u64>,
    /// The `history` token that came with `seen`. It identifies the cluster's last restore at that time. Only
    /// public channels use this field.
    history: Option<Token>,
    /// The client's position if this is a subscription to the channel `orders`, which does not use `seen`.
    orders: Option<OrderCursor>,
    /// The API key that authorized the subscription, if the channel is private.
    trader: Option<Trader>,
    /// Whether a `postings` subscription covers all balance changes.
    has_all: bool,
}

impl Subscription {
    /// Returns the messages of a public channel that the client lacks, and advances its position.
    ///
    /// A cluster that was restored reuses event numbers, and cannot know how many were lost. After a restore,
    /// each message therefore carries a `history` token that identifies the restore. A client that resumes
    /// without the current token gets a snapshot.
    fn next_public_messages(&mut self, channels: &Channels) -> Vec<Utf8Bytes> {
        let history = channels.history_of(self.topic);
        let new = self.channel.updates_since(self.seen.filter(|_| self.history == history));
        (self.seen, self.history) = (new.seen, history);
        let Some(history) = history.map(String::from) else { return new.texts };
        let with_history = |text: &Utf8Bytes| {
            let fields = text.strip_suffix('}').expect("a message is a JSON object");
            Utf8Bytes::from(format!("{fields},\"history\":\"{history}\"}}"))
        };
        new.texts.iter().map(with_history).collect()
    }
}

/// A request of a client.
#[derive(Clone, Copy)]
enum ClientRequest {
    Subscribe {
        topic: Topic,
        /// The last event that the client has seen. `history` is the token that came with that event, which
        /// reveals whether the cluster has been restored since.
        seen: Option<u64>,
        history: Option<Token>,
        /// The API key that authorized the subscription, if the channel is private.
        trader: Option<Trader>,
        has_all: bool,
    },
    Unsubscribe(Topic),
    /// A request for exchange data that arrived while this node's state was stale, so that not even its
    /// symbol can be validated.
    NotCurrent,
}

/// The subscriptions of one connection.
pub(super) struct Subscriber {
    outlet: Outlet,
    wakeup: Arc<Notify>,
    subscriptions: Vec<Subscription>,
    /// Requests that are deferred until this node's state is current again.
    postponed: Vec<(Utf8Bytes, Client)>,
    /// Whether private updates are being held back by their API key's rate limit.
    is_paused: bool,
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        self.subscriptions.iter().for_each(|subscription| subscription.channel.unsubscribe(&self.wakeup));
    }
}

impl Subscriber {
    pub(super) fn new(outlet: Outlet) -> Self {
        Self {
            outlet,
            wakeup: Arc::default(),
            subscriptions: Vec::new(),
            postponed: Vec::new(),
            is_paused: false,
        }
    }

    /// Serves the client until it is gone.
    pub(super) async fn run(
        mut self,
        app: Arc<App>,
        mut requests: Receiver<Box<SubscriptionRequest>>,
    ) -> Result<(), Disconnected> {
        let mut current = app.channels.watch_current();
        let mut grants = app.keys.subscribe();
        loop {
            tokio::select! {
                request = requests.recv() => {
                    let SubscriptionRequest { text, client, done } = *request.ok_or(Disconnected)?;
                    self.handle_request(&app, &text, client).await?;
                    done.send(()).map_err(|()| Disconnected)?;
                }
                () = self.wakeup.notified(), if !self.is_paused => self.send_updates(&app).await?,
                () = sleep(PAUSE), if self.is_paused => self.send_updates(&app).await?,
                // This cannot fail, because the sender outlives all connections.
                Ok(()) = current.changed() => self.handle_current_changed(&app).await?,
                Ok(()) = grants.changed() => self.end_invalid_subscriptions(&app).await?,
            }
        }
    }

    /// Tells the client that this node's state has become stale, or resumes its subscriptions once the state
    /// is current again.
    async fn handle_current_changed(&mut self, app: &App) -> Result<(), Disconnected> {
        if !app.channels.is_current() {
            let listens = self.subscriptions.iter().any(|subscription| subscription.topic.is_of_exchange());
            return if listens { self.outlet.send_error(&not_current(app)).await } else { Ok(()) };
        }
        // Resynchronize the client with snapshots. The log-backed channels `orders`, `postings`, `accounts`
        // and `positions` keep their position, so they lose no updates.
        for subscription in &mut self.subscriptions {
            if let Some(orders) = &mut subscription.orders {
                orders.request_snapshot();
            } else if subscription.topic.is_of_exchange()
                && !matches!(
                    subscription.topic,
                    Topic::Postings(_) | Topic::Accounts(_) | Topic::Positions(_)
                )
            {
                subscription.seen = None;
            }
        }
        for (text, client) in std::mem::take(&mut self.postponed) {
            self.handle_request(app, &text, client).await?;
        }
        self.send_updates(app).await
    }

    /// Sends the pending updates of all subscriptions. A slow client may get a snapshot instead of the
    /// updates that it missed. No exchange data is sent while this node's state is stale.
    async fn send_updates(&mut self, app: &App) -> Result<(), Disconnected> {
        let current = app.channels.is_current();
        self.end_invalid_subscriptions(app).await?;
        self.is_paused = false;
        for at in 0..self.subscriptions.len() {
            let subscription = &mut self.subscriptions[at];
            if subscription.topic.is_of_exchange() && !current {
                continue;
            }
            let must_wait =
                |trader: Trader| app.updates.acquire(app.clock.now(), trader.client(), 0).is_err();
            if subscription.trader.is_some_and(must_wait) {
                self.is_paused = true;
                continue;
            }
            if let Some(orders) = &mut subscription.orders {
                let news = orders.next_news(app);
                self.send_orders(app, at, news).await?;
                continue;
            }
            if let Topic::Postings(owner) = subscription.topic {
                let update = postings::next_update(app, owner, subscription.has_all, subscription.seen);
                self.send_ledger_update(app, at, update).await?;
                continue;
            }
            if let Topic::Accounts(owner) = subscription.topic {
                let update = postings::next_account_update(app, owner, subscription.seen);
                self.send_ledger_update(app, at, update).await?;
                continue;
            }
            if let Topic::Positions(owner) = subscription.topic {
                let news = PositionNews::after(app, owner, subscription.seen);
                self.send_positions(app, at, news).await?;
                continue;
            }
            for text in subscription.next_public_messages(&app.channels) {
                self.outlet.send(Message::Text(text)).await?;
            }
        }
        Ok(())
    }

    /// Ends the subscriptions whose key was revoked or has expired.
    async fn end_invalid_subscriptions(&mut self, app: &App) -> Result<(), Disconnected> {
        let invalid =
            |(at, subscription): (_, &Subscription)| Some((at, subscription.trader?.revalidated(app).err()?));
        while let Some((at, problem)) = self.subscriptions.iter().enumerate().find_map(invalid) {
            self.subscriptions.remove(at).channel.unsubscribe(&self.wakeup);
            self.outlet.send_error(&problem).await?;
        }
        Ok(())
    }

    /// Sends messages of the channel `orders`, and schedules another wakeup for the rest, so that the
    /// client's requests are handled in between.
    async fn send_orders(
        &self,
        app: &App,
        at: usize,
        news: std::io::Result<Option<NextOrderMessage>>,
    ) -> Result<(), Disconnected> {
        match news {
            Ok(None) => return Ok(()),
            Ok(Some(NextOrderMessage::Update(text))) => self.send_private(app, at, text).await?,
            Ok(Some(NextOrderMessage::Snapshot(snapshot))) => {
                // Charge the whole snapshot to the API key's rate limit before sending any of it. The key's
                // other connections then wait instead of starting snapshots too, even if this client never
                // reads.
                self.charge(app, at, snapshot.cost());
                for nth in 0..snapshot.parts() {
                    let text = snapshot.part(nth, |orders| app.show(orders, OrderCopy::show));
                    self.outlet.send(Message::Text(text.into())).await?;
                    // Yield between the snapshot's messages, because this thread also serves all other
                    // clients' reads.
                    tokio::task::yield_now().await;
                }
            }
            Err(error) => return self.outlet.send_error(&history_unavailable(&error)).await,
        }
        self.wakeup.notify_one();
        Ok(())
    }

    /// Sends messages of the channel `positions`, and schedules another wakeup for the rest.
    async fn send_positions(
        &mut self,
        app: &App,
        at: usize,
        news: std::io::Result<Option<PositionNews>>,
    ) -> Result<(), Disconnected> {
        let news = match news {
            Ok(Some(news)) => news,
            Ok(None) => return Ok(()),
            Err(error) => return self.outlet.send_error(&history_unavailable(&error)).await,
        };
        self.subscriptions[at].seen = Some(news.seq);
        for nth in 0..news.parts() {
            self.send_private(app, at, news.part(app, nth)).await?;
            // This thread also serves all other clients' reads.
            tokio::task::yield_now().await;
        }
        self.wakeup.notify_one();
        Ok(())
    }

    /// Sends the next postings or changes of accounts. A client that has missed many gets them one message
    /// after another, and its requests are handled in between.
    async fn send_ledger_update(
        &mut self,
        app: &App,
        at: usize,
        update: std::io::Result<LedgerUpdate>,
    ) -> Result<(), Disconnected> {
        match update {
            Ok(LedgerUpdate { text, seen, has_more }) => {
                self.subscriptions[at].seen = Some(seen);
                if has_more {
                    self.wakeup.notify_one();
                }
                match text {
                    Some(text) => self.send_private(app, at, text).await,
                    None => Ok(()),
                }
            }
            Err(error) => self.outlet.send_error(&history_unavailable(&error)).await,
        }
    }

    /// Sends an update for the private subscription at index `at`, and charges it to the key's rate limit.
    async fn send_private(&self, app: &App, at: usize, text: String) -> Result<(), Disconnected> {
        self.charge(app, at, 1 + text.len() / BYTES_PER_UPDATE);
        self.outlet.send(Message::Text(text.into())).await
    }

    /// Charges `updates` to the key of the private subscription at index `at`.
    fn charge(&self, app: &App, at: usize, updates: usize) {
        if let Some(trader) = self.subscriptions[at].trader {
            app.updates.charge(app.clock.now(), trader.client(), u32::try_from(updates).unwrap_or(u32::MAX));
        }
    }

    async fn handle_request(
        &mut self,
        app: &App,
        text: &Utf8Bytes,
        client: Client,
    ) -> Result<(), Disconnected> {
        // Each subscription costs a snapshot, so it is rate-limited. Throttle a burst of subscriptions
        // instead of rejecting them.
        while app.reads.acquire(app.clock.now(), client, 1).is_err() {
            sleep(PAUSE).await;
        }
        // Read your writes: wait until the state reflects earlier responses. If their events do not arrive,
        // the state is stale.
        AnsweredOrders::wait_until_reflected(app).await;
        let request = match parse_request(app, text) {
            Ok(request) => check_position(app, request).await.map(|()| request),
            invalid => invalid,
        };
        let done = request.and_then(|request| match request {
            ClientRequest::NotCurrent if self.postponed.len() < MAX_SUBSCRIPTIONS => {
                self.postponed.push((text.clone(), client));
                Err(not_current(app))
            }
            ClientRequest::NotCurrent => Err(too_many()),
            request => self.change_subscriptions(request, &app.channels),
        });
        match done {
            Ok(()) => self.send_updates(app).await,
            Err(problem) => self.outlet.reject(text, &problem).await,
        }
    }

    fn change_subscriptions(&mut self, request: ClientRequest, channels: &Channels) -> Result<(), Problem> {
        let (topic, seen, history, trader, has_all) = match request {
            ClientRequest::Unsubscribe(topic) => {
                let left = self.subscriptions.extract_if(.., |subscription| subscription.topic == topic);
                left.for_each(|subscription| subscription.channel.unsubscribe(&self.wakeup));
                return Ok(());
            }
            ClientRequest::Subscribe { topic, seen, history, trader, has_all } => {
                (topic, seen, history, trader, has_all)
            }
            ClientRequest::NotCurrent => return Ok(()),
        };
        let orders =
            if let Topic::Orders(owner) = topic { Some(OrderCursor::new(owner, seen)) } else { None };
        if let Some(known) = self.subscriptions.iter_mut().find(|subscription| subscription.topic == topic) {
            (known.seen, known.history) = (seen, history);
            (known.orders, known.trader, known.has_all) = (orders, trader, has_all);
            return Ok(());
        }
        // Subscriptions to contracts that were removed do not count towards the limit.
        self.subscriptions.retain(|subscription| channels.has(subscription.topic));
        if self.subscriptions.len() == MAX_SUBSCRIPTIONS {
            return Err(too_many());
        }
        let channel = channels.channel(topic);
        channel.subscribe(&self.wakeup);
        self.subscriptions.push(Subscription { topic, channel, seen, history, orders, trader, has_all });
        Ok(())
    }
}

/// Validates the position from which a client wants to resume a private channel.
async fn check_position(app: &App, request: ClientRequest) -> Result<(), Problem> {
    let ClientRequest::Subscribe { topic, seen: Some(seen), history, trader: Some(trader), .. } = request
    else {
        return Ok(());
    };
    if matches!(topic, Topic::Orders(_)) && history.is_none() {
        // The client may come from a node that is a few milliseconds ahead, so wait briefly. If this node
        // does not reach the position, the client gets a snapshot.
        wait_for(app, |state| (state.place.outbound.0 >= seen).then_some(())).await;
        return Ok(());
    }
    check_not_lost(app, trader, seen, history).await
}

fn not_current(app: &App) -> Problem {
    let then = "the affected channels resume with a snapshot once it has caught up";
    Problem::not_current(&app.progress, app.clock.now(), then)
}

fn too_many() -> Problem {
    let detail = format!("one connection can subscribe to {MAX_SUBSCRIPTIONS} channels at most");
    Problem::rule("subscribe", Code::TooManyRequests, detail)
}

/// Parses `{"subscribe": CHANNEL, ...}` or `{"unsubscribe": CHANNEL, ...}`.
fn parse_request(app: &App, text: &str) -> Result<ClientRequest, Problem> {
    const CHANNELS: [(&str, &str); 11] = [
        ("book", "book"),
        ("ticker", "ticker"),
        ("trades", "trades"),
        ("candles", "candles"),
        ("phases", "phases"),
        ("orders", "orders"),
        ("postings", "postings"),
        ("accounts", "accounts"),
        ("positions", "positions"),
        ("cluster", "cluster"),
        ("happenings", "happenings"),
    ];
    let mut fields = Fields::of_body(text.as_bytes())?;
    let (listens, leaves) = (fields.word("subscribe", &CHANNELS)?, fields.word("unsubscribe", &CHANNELS)?);
    let channel = Fields::required("subscribe", listens.or(leaves))?;
    // Accept and discard `request`, which is echoed only in rejections.
    fields.text("request")?;
    let seen = fields.number("after", 0..=u64::MAX)?;
    let (mut trader, mut has_all) = (None, false);
    let topic = match channel {
        "cluster" => Topic::Cluster,
        "happenings" => Topic::ClusterEvents,
        _ if !app.channels.is_current() => return Ok(ClientRequest::NotCurrent),
        "phases" => Topic::Phases,
        "orders" | "postings" | "accounts" | "positions" => {
            let token = Fields::required("token", fields.text("token")?)?;
            let session = trader.insert(Trader::of(app, &token, Scopes::READ)?).session;
            if channel == "postings" {
                has_all = Included::read(&mut fields, "include")? != Some(Included::Transfers);
                Topic::Postings(app.state().ledger.participant_of(session).unwrap_or_default())
            } else if channel == "accounts" {
                Topic::Accounts(app.state().ledger.participant_of(session).unwrap_or_default())
            } else if channel == "positions" {
                Topic::Positions(app.state().ledger.participant_of(session).unwrap_or_default())
            } else if fields.word("scope", &[("key", false), ("participant", true)])? == Some(true) {
                Topic::Orders(app.state().whole_owner(session))
            } else {
                Topic::Orders(Owner::Key(session))
            }
        }
        _ => {
            let symbol = Fields::required("symbol", fields.text("symbol")?)?;
            let id = instrument(&app.state(), &symbol)?.terms.instrument;
            if listens.is_some() && app.state().ledger.contracts.is_removed(id) {
                let detail =
                    "the contract is settled, and has no channels any more: ask for its history over HTTP";
                return Err(Problem::not_found(Code::UnknownSymbol, detail).of("symbol"));
            }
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
    let history = if topic.is_of_exchange() { transit::Token::read(&mut fields, "history")? } else { None };
    fields.finish()?;
    Ok(if listens.is_some() {
        ClientRequest::Subscribe { topic, seen, history, trader, has_all }
    } else {
        ClientRequest::Unsubscribe(topic)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::event::EpochStarted;
    use serde_json::{Value, json};
    use views::ExchangeState;
    use wire::command::AdoptedHistory;
    use wire::event::{EventMetadata, PublishingEngine, set_publisher, write};
    use wire::{
        Chain, Epoch, Event, MAX_FRAME_LEN, Nanos, NodeId, Outbound, Position, ReportSeq, Seq, SessionId,
    };

    /// The channels of a node that starts from a checkpoint taken after these epochs. The nth epoch starts at
    /// the hash chain n.
    fn channels_after(epochs: &[AdoptedHistory]) -> Channels {
        let mut state = ExchangeState::new(&market::Limits::default());
        let mut restarted = state.clone();
        for (nth, &adopted) in (1_u64..).zip(epochs) {
            let metadata = EventMetadata {
                outbound: Outbound(nth),
                cause: Position { epoch: Epoch(1), seq: Seq(nth), chain: Chain(nth) },
                timestamp: Nanos(nth),
                session: SessionId(0),
                report: ReportSeq(0),
            };
            let body = EpochStarted { sequencer: NodeId(1), adopted, reserved: [0; 5] };
            let mut buffer = [0; MAX_FRAME_LEN];
            let length = write(&mut buffer, metadata, &body);
            set_publisher(&mut buffer[..length], PublishingEngine::default());
            state.apply(&Event::read(&buffer[..length]).unwrap()).unwrap();
        }
        let mut checkpoint = Vec::new();
        state.save(&mut checkpoint);
        restarted.restore(&mut persist::Reader::new(&checkpoint)).unwrap();
        let channels = Channels::default();
        channels.set_history(restarted.last_restore);
        publish(&channels, 20);
        channels
    }

    fn publish(channels: &Channels, seq: u64) {
        let text = move || json!({ "seq": seq }).to_string();
        channels.channel(Topic::Phases).publish(seq, &text(), Arc::new(text));
    }

    fn resume_after_10(channels: &Channels, history: Option<Token>) -> Subscription {
        let (topic, channel) = (Topic::Phases, channels.channel(Topic::Phases));
        Subscription { topic, channel, seen: Some(10), history, orders: None, trader: None, has_all: false }
    }

    fn receive(channels: &Channels, subscription: &mut Subscription) -> Vec<Value> {
        let texts = subscription.next_public_messages(channels);
        texts.iter().map(|text| serde_json::from_str(text.as_str()).unwrap()).collect()
    }

    #[test]
    fn a_public_channel_resumes_across_a_failover_but_not_across_a_restore() {
        use AdoptedHistory::{MayLack, Whole};
        let channels = channels_after(&[Whole, Whole]);
        let resumed = receive(&channels, &mut resume_after_10(&channels, None));
        assert_eq!(resumed, [json!({ "after": 10, "seq": 20 })]);

        let (channels, history) = (channels_after(&[Whole, MayLack, MayLack, Whole]), Token(3));
        let resumed = receive(&channels, &mut resume_after_10(&channels, Some(history)));
        assert_eq!(resumed, [json!({ "after": 10, "seq": 20, "history": history })]);

        let mut stale = [None, Some(Token(2))].map(|earlier| resume_after_10(&channels, earlier));
        for subscription in &mut stale {
            assert_eq!(receive(&channels, subscription), [json!({ "seq": 20, "history": history })]);
        }
        publish(&channels, 30);
        assert_eq!(
            receive(&channels, &mut stale[0]),
            [json!({ "after": 20, "seq": 30, "history": history })]
        );
    }
}
