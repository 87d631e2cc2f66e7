//! Places, replaces and cancels orders. Single HTTP requests, batches and WebSockets all share this code.
//!
//! A request is parsed, checked against the day's executed requests, and sent to a gateway by the router. The
//! response is built from the gateway's report if possible, because the report arrives before the events
//! reach this node's state.
//!
//! An order is placed at most once per idempotency key, because the key becomes its ClOrdID.
//! This node's state may lag, so the local check alone is not enough. If the engine rejects the ClOrdID as a
//! duplicate, the handler waits for the original request's events and responds with that order. The engine forgets
//! the keys at the end of the day, and this node 24 hours later. So a new order says how far this node had come when it
//! checked the key, and the engine rejects it if a day has ended since.

use super::entry::{self, Changes, RequestedOrder};
use super::fields::{Fields, whole};
use super::guard::Trader;
use super::preview::{self, Preview};
use super::problem::{Code, Problem};
use super::queue::{RequestQueue, Subject};
use super::wallet::position::catch_up;
use super::{attributes, contract_orders, instrument, refusals, successors, trading_day};
use crate::answered::{AnsweredOrders, KnownOrder, wait_for};
use crate::app::App;
use crate::deadlines::{Deadlines, MAX_TIMEOUT_MS};
use crate::idempotency::{self, IdempotencyKey};
use crate::json::{Decimals, Order, millis};
use crate::pending::{OrderReport, RequestOutcome};
use crate::router::{CancelScope, ExchangeRequest, RequestError, RequestKind};
use axum::http::StatusCode;
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::event::RejectReason;
use exchange_messages::keys::KeyId;
use exchange_messages::terms::{SelfTrade, Side, Trading};
use exchange_messages::{ClOrdId, InstrumentId, OrderId};
use smallvec::SmallVec;
use std::pin::Pin;
use std::sync::Arc;
use views::history::{FinishedOrder, LogKey, OrderUpdate, Owner, cancel_reason_of};
use views::order_attributes::AttributedTerms;
use views::state::{ExchangeState, ExecutedRequest};
use wire::{Nanos, SessionId};

/// The most history records scanned when looking up a finished order by id.
pub(super) const MAX_SEARCHED: u64 = 100_000;

/// An order for an API key from the key file can be routed only once the log shows this node's logon for that
/// key. This is how many times a request waits one second for that logon.
const LOGON_WAITS: usize = 5;

/// The result of a successful trading request.
#[derive(Clone, Debug)]
pub(crate) enum Answer {
    /// The order's current state.
    Order(Order),
    /// What a new order would do. Nothing was placed.
    Preview(Preview),
    /// The number of orders that were cancelled.
    CancelledAll(u32),
    /// When all orders will be cancelled; `None` if the switch is off.
    CancelTime(Option<Nanos>),
}

/// A trading request's HTTP status and result, or its error.
pub(crate) type Answered = Result<(StatusCode, Answer), Problem>;

fn order(status: StatusCode, order: Order) -> Answered {
    Ok((status, Answer::Order(order)))
}

/// The order that a request is about.
#[derive(Clone, Debug)]
pub(super) enum Target {
    Id(OrderId),
    /// The idempotency key with which the order was placed.
    ClientOrderId(IdempotencyKey),
}

impl Target {
    /// Parses an order id, as given in a request's path.
    pub(super) fn of_id(id: &str) -> Result<Self, Problem> {
        let id = whole(id).map(OrderId).map(Self::Id);
        id.ok_or_else(|| Problem::not_found(Code::UnknownOrder, "an order's id is a number in digits"))
    }

    /// Parses a client order id, as given in a request's path.
    pub(super) fn of_client_order_id(text: &str) -> Result<Self, Problem> {
        let unknown = || Problem::not_found(Code::UnknownOrder, "no order can have this clientOrderId");
        IdempotencyKey::new(text).map(Self::ClientOrderId).ok_or_else(unknown)
    }

    /// Reads exactly one of the fields `id` and `clientOrderId`.
    fn read(fields: &mut Fields) -> Result<Self, Problem> {
        let (id, client_order_id) = (fields.text("id")?, fields.text("clientOrderId")?);
        match (id, client_order_id) {
            (Some(id), None) => Self::of_id(&id),
            (None, Some(client_order_id)) => Self::of_client_order_id(&client_order_id),
            _ => Err(Problem::field("id", "give id or clientOrderId").coded(Code::MissingField)),
        }
    }

    /// Resolves the target to an order id. A client concludes from "unknown order" that it has none, so that
    /// answer needs a state that has caught up with the log.
    async fn resolve(&self, app: &App, trader: Trader) -> Result<OrderId, Problem> {
        trading_day::check(app, trader).await?;
        let key = match self {
            Self::Id(id) => {
                // An order's id is the sequence number of its command, so the state knows all earlier ones.
                let is_ahead = id.0 >= app.state().place.cause.seq.0;
                if is_ahead && app.answered.find(&app.state(), trader.session, *id).is_none() {
                    catch_up(app, trader).await?;
                }
                return Ok(*id);
            }
            Self::ClientOrderId(key) => key,
        };
        let search = |state: &ExchangeState| {
            key.cl_ord_ids.into_iter().find_map(|id| state.order_entered_as(trader.session, id))
        };
        let mut found = search(&app.state());
        if found.is_none() && AnsweredOrders::wait_until_reflected(app).await {
            found = search(&app.state());
        }
        if found.is_none() {
            catch_up(app, trader).await?;
            found = search(&app.state());
        }
        // Check the trading day again. Its end evicts the client order ids of finished orders, so if it ended
        // during the search, an "unknown order" error would wrongly suggest that the order never existed.
        trading_day::check(app, trader).await?;
        found.ok_or_else(|| {
            let detail = format!(
                "this key has no open order with the clientOrderId {:?}, and has had none lately",
                key.text
            );
            Problem::not_found(Code::UnknownOrder, detail)
        })
    }
}

/// Places an order, or previews it if `dryRun` is set.
pub(crate) async fn place(
    app: &App,
    trader: Trader,
    header: Option<IdempotencyKey>,
    fields: Fields,
) -> Answered {
    let has_amount = fields.has("amount");
    let placed = place_order(app, trader, header, fields).await;
    placed.map_err(|problem| if has_amount { refusals::of_order_by_amount(problem) } else { problem })
}

async fn place_order(
    app: &App,
    trader: Trader,
    header: Option<IdempotencyKey>,
    mut fields: Fields,
) -> Answered {
    trading_day::check(app, trader).await?;
    let key = entry::read_key(header, &mut fields)?;
    let is_dry_run = fields.flag("dryRun")?;
    let named_account = fields.text("account")?;
    if is_dry_run {
        // A dry run is a read, so it must reflect all earlier responses.
        AnsweredOrders::wait_until_reflected(app).await;
    }
    let cl_ord_id = cl_ord_id_of(app, key.as_ref());
    let session = if is_dry_run { trader.session } else { owner_of_new_orders(app, trader).await? };
    let (mut request, requested, mut known) = {
        let state = app.state();
        let owner = state.ledger.participant_of(trader.session);
        let self_trade = owner.and_then(|owner| app.configuration.venue().self_trade.get(&owner).copied());
        let (instrument, requested) = entry::read(&state, self_trade.unwrap_or(SelfTrade::Allow), fields)?;
        let (order, terms, owner) = (requested.order, requested.order.terms, owner.unwrap_or_default());
        let account = match &named_account {
            Some(name) => entry::read_account(&state, owner, name)?,
            None => state.default_account(owner).unwrap_or_default(),
        };
        if is_dry_run {
            let preview = preview::of(&state, owner, account, instrument, &requested)?;
            return Ok((StatusCode::OK, Answer::Preview(preview)));
        }
        let decimals = Decimals::of(&instrument.terms);
        let request = ExchangeRequest {
            first_attempt: trader.first_attempt,
            cl_ord_id,
            string: key.as_ref().and_then(|key| key.full_text_if_needed(cl_ord_id)),
            instrument: terms.instrument,
            side: terms.side,
            account,
            kind: RequestKind::New(order, requested.amount),
        };
        if let Some(key) = &key {
            state.hashed_keys.remember(cl_ord_id, &key.text);
        }
        let json = Order::requested(order, cl_ord_id, account, &state);
        let known = KnownOrder { owner: session, cl_ord_id, entered_as: cl_ord_id, order, decimals, json };
        (request, requested, Box::new(known))
    };
    let key = key.ok_or_else(|| {
        let detail =
            "give the order a clientOrderId or an Idempotency-Key, so that a retry cannot place it again";
        Problem::field("clientOrderId", detail).coded(Code::MissingField)
    })?;
    let account = known.json.account.clone();
    let repeated = |first| match find_order(app, trader, first)? {
        first if named_account.is_some() && first.account != account => Err(idempotency::reused()),
        first => order(StatusCode::OK, first),
    };
    let mut is_resent = false;
    let outcome = loop {
        let (day, checked_at) = {
            let state = app.state();
            (state.day_began, state.history.time.max(state.day_began))
        };
        if let Some(first) = find_placed(app, trader, &key, &requested)? {
            return repeated(first);
        }
        request.first_attempt = trader.first_attempt.or(Some(checked_at));
        let outcome = send_request(app, trader, session, &request).await?;
        let is_unchecked =
            matches!(outcome, RequestOutcome::EngineRejected { reason: RejectReason::IdUnchecked, .. });
        let has_new_day = |state: &ExchangeState| (state.day_began != day).then_some(());
        if !is_unchecked || is_resent || Box::pin(wait_for(app, has_new_day)).await.is_none() {
            break outcome;
        }
        is_resent = true;
    };
    match outcome {
        RequestOutcome::Reported(report) => {
            known.update(&report);
            (known.json.id, known.json.creation_time) = (report.order.to_string(), millis(report.at));
            order(StatusCode::CREATED, record_answer(app, trader, &report, known).await)
        }
        RequestOutcome::EngineRejected { reason: RejectReason::DuplicateClOrdId, .. } => {
            let search = |state: &ExchangeState| state.executed.get(trader.session, cl_ord_id).map(|_| ());
            wait_for(app, search).await;
            let first = find_placed(app, trader, &key, &requested)?.ok_or_else(idempotency::reused)?;
            repeated(first)
        }
        outcome => {
            check_rejection(app, &requested.order, &outcome)?;
            let id = executed_order(app, requested.order.terms.instrument, outcome)?;
            // This outcome came from an event that was matched only by ClOrdID. It may belong to a different
            // request that used the same idempotency key at another web node. If so, fail with a key reuse
            // error.
            find_placed(app, trader, &key, &requested)?;
            order(StatusCode::CREATED, find_order(app, trader, id)?)
        }
    }
}

/// Caches an order that the gateway has reported, and returns it for the response.
async fn record_answer(app: &App, trader: Trader, report: &OrderReport, known: Box<KnownOrder>) -> Order {
    let (json, has_condition) = (known.json.clone(), attributes::has_condition(&known.order.attributes));
    app.answered.record(app.state().place.outbound, trader.session, report, known);
    // Only the events give a trailing stop's price, or say that a stop-loss has triggered at once.
    if has_condition && Box::pin(AnsweredOrders::wait_until_reflected(app)).await {
        return find_order(app, trader, report.order).unwrap_or(json);
    }
    json
}

/// The ClOrdID for a request: derived from its idempotency key, or generated if it has none.
fn cl_ord_id_of(app: &App, key: Option<&IdempotencyKey>) -> ClOrdId {
    key.map_or_else(|| app.cl_ord_ids.next(), |key| key.cl_ord_id(app.state().key_encoding))
}

/// The order already placed with this idempotency key, if any. Fails if the key was used for a different
/// request.
fn find_placed(
    app: &App,
    trader: Trader,
    key: &IdempotencyKey,
    requested: &RequestedOrder,
) -> Result<Option<OrderId>, Problem> {
    let is_same = |first: &ExecutedRequest| matches!(first, ExecutedRequest::Placed { terms, amount, .. } if requested.repeats(terms.get(), *amount));
    Ok(find_repeated(app, trader, Some(key), is_same)?.and_then(|first| match first {
        ExecutedRequest::Placed { order, .. } => Some(order),
        _ => None,
    }))
}

/// The earlier request with this idempotency key, under any of the key's encodings. Fails unless it satisfies
/// `is_same`.
fn find_repeated(
    app: &App,
    trader: Trader,
    key: Option<&IdempotencyKey>,
    is_same: impl Fn(&ExecutedRequest) -> bool,
) -> Result<Option<ExecutedRequest>, Problem> {
    let Some(key) = key else { return Ok(None) };
    let state = app.state();
    for cl_ord_id in key.cl_ord_ids {
        if let Some(first) = idempotency::find_repeated(&state.executed, trader.session, cl_ord_id, &is_same)?
        {
            return Ok(Some(*first));
        }
    }
    Ok(None)
}

/// Changes an order.
pub(super) async fn change(
    app: &App,
    trader: Trader,
    target: &Target,
    key: Option<IdempotencyKey>,
    fields: Fields,
) -> Answered {
    let id = target.resolve(app, trader).await?;
    let subject = Subject::Order(trader.session, [find_known(app, trader, id)?.entered_as; 4]);
    // A replace resends the terms that it leaves unchanged, so it could undo a concurrent replace from
    // another connection. Serialize them.
    app.changes.push(subject).run(|| change_known(app, trader, id, key, fields)).await
}

async fn change_known(
    app: &App,
    trader: Trader,
    id: OrderId,
    key: Option<IdempotencyKey>,
    fields: Fields,
) -> Answered {
    let known = find_known(app, trader, id)?;
    let decimals = known.decimals;
    let changes = Changes::read(fields, decimals)?;
    let is_same = |first: &ExecutedRequest| {
        matches!(first, ExecutedRequest::Changed { order, before, after }
            if *order == id && entry::has_same_terms(&after.get(), &changes.apply(before.get())))
    };
    if find_repeated(app, trader, key.as_ref(), is_same)?.is_some() {
        return order(StatusCode::OK, find_order(app, trader, id)?);
    }
    changes.check(&known.order, app.state().rules)?;
    let terms = changes.apply(known.order);
    let mut changed = Box::new(known.clone());
    changed.json.set_prices(terms, decimals);
    changed.order = terms;
    let kind = RequestKind::Replace(known.cl_ord_id, terms);
    alter(app, trader, id, key.as_ref(), changed, kind, &is_same).await
}

/// Cancels an order.
pub(super) async fn cancel(
    app: &App,
    trader: Trader,
    target: &Target,
    key: Option<IdempotencyKey>,
) -> Answered {
    let id = target.resolve(app, trader).await?;
    let id = successors::in_memory(&app.state(), trader.session, id).map_or(id, |successor| successor.order);
    let is_same =
        |first: &ExecutedRequest| matches!(first, ExecutedRequest::Cancelled { order } if *order == id);
    if find_repeated(app, trader, key.as_ref(), is_same)?.is_some() {
        return order(StatusCode::OK, find_order(app, trader, id)?);
    }
    let known = find_known(app, trader, id)?;
    let kind = RequestKind::Cancel(known.cl_ord_id);
    alter(app, trader, id, key.as_ref(), Box::new(known), kind, &is_same).await
}

/// Sends a replace or cancel. `known` is the order's expected state afterwards; the quantities and status are
/// filled in from the report.
async fn alter(
    app: &App,
    trader: Trader,
    id: OrderId,
    key: Option<&IdempotencyKey>,
    mut known: Box<KnownOrder>,
    kind: RequestKind,
    is_same: &impl Fn(&ExecutedRequest) -> bool,
) -> Answered {
    let cl_ord_id = cl_ord_id_of(app, key);
    let request = ExchangeRequest {
        first_attempt: trader.first_attempt,
        cl_ord_id,
        string: key.and_then(|key| key.full_text_if_needed(cl_ord_id)),
        instrument: known.order.terms.instrument,
        side: known.order.terms.side,
        account: exchange_messages::AccountId(0),
        kind,
    };
    match send_request(app, trader, known.owner, &request).await? {
        RequestOutcome::Reported(report) if report.order == id => {
            if matches!(kind, RequestKind::Replace(..)) {
                known.cl_ord_id = cl_ord_id;
            }
            known.update(&report);
            order(StatusCode::OK, record_answer(app, trader, &report, known).await)
        }
        // The engine has seen this ClOrdID before, perhaps in a first attempt sent through another web node.
        // Wait for that request's events, to tell a retry from a different request with the same key.
        RequestOutcome::EngineRejected { reason: RejectReason::DuplicateClOrdId, .. } => {
            let search = |state: &ExchangeState| state.executed.get(trader.session, cl_ord_id).map(|_| ());
            wait_for(app, search).await;
            find_repeated(app, trader, key, is_same)?.ok_or_else(idempotency::reused)?;
            order(StatusCode::OK, find_order(app, trader, id)?)
        }
        outcome => {
            check_rejection(app, &known.order, &outcome)?;
            executed_order(app, known.order.terms.instrument, outcome)?;
            order(StatusCode::OK, find_order(app, trader, id)?)
        }
    }
}

/// Cancels all open orders of the key, or those of a symbol.
pub(crate) async fn cancel_all(
    app: &App,
    trader: Trader,
    symbol: Option<&str>,
    key: Option<IdempotencyKey>,
) -> Answered {
    trading_day::check(app, trader).await?;
    let cancelled = |orders| Ok((StatusCode::OK, Answer::CancelledAll(orders)));
    let (scope, instrument) = match symbol {
        Some(symbol) => (CancelScope::Instrument, instrument(&app.state(), symbol)?.terms.instrument),
        None => (CancelScope::Session, InstrumentId(0)),
    };
    let is_same = |first: &ExecutedRequest| matches!(first, ExecutedRequest::CancelledAll { only, .. } if only.is_none_or(|only| only == instrument));
    if let Some(ExecutedRequest::CancelledAll { orders, .. }) =
        find_repeated(app, trader, key.as_ref(), is_same)?
    {
        return cancelled(orders);
    }
    let scope = if key.is_some() { CancelScope::Idempotent } else { scope };
    let orders = mass_cancel(app, trader, cl_ord_id_of(app, key.as_ref()), scope, instrument).await?;
    // Check again whether the idempotency key was used for another symbol. A lagging node misses that above,
    // and then mistakes the earlier request's event for this request's result, because their keys are equal.
    find_repeated(app, trader, key.as_ref(), is_same)?;
    cancelled(orders)
}

/// Cancels all orders of the key's participant, or the order `only`, and turns its kill switch if `trading` is given.
/// Returns how many orders were cancelled; for a retry, by the first attempt.
pub(super) async fn cancel_for_participant(
    app: &App,
    trader: Trader,
    key: Option<IdempotencyKey>,
    only: Option<OrderId>,
    trading: Option<Trading>,
) -> Result<u32, Problem> {
    let request =
        format!("participant {} {}", only.map_or(0, |order| order.0), trading.map_or(0, |it| 1 + it as u8));
    let key = key.map(|key| key.for_request(&request));
    if key.is_some() {
        trading_day::check(app, trader).await?;
        // This may be a retry of a request that another web node has just executed. Cancelling again would remove
        // the orders placed since, so catch up with the log. If that fails the request goes on, because leaving the
        // old orders in the book would be worse.
        _ = catch_up(app, trader).await;
        AnsweredOrders::wait_until_reflected(app).await;
    }
    if let Some(ExecutedRequest::CancelledAll { orders, .. }) =
        find_repeated(app, trader, key.as_ref(), |_| true)?
    {
        return Ok(orders);
    }
    let (cl_ord_id, scope) = (cl_ord_id_of(app, key.as_ref()), CancelScope::Participant { only, trading });
    mass_cancel(app, trader, cl_ord_id, scope, InstrumentId(0)).await
}

/// Sends a mass cancel, and returns how many orders it has cancelled.
async fn mass_cancel(
    app: &App,
    trader: Trader,
    cl_ord_id: ClOrdId,
    scope: CancelScope,
    instrument: InstrumentId,
) -> Result<u32, Problem> {
    let kind = RequestKind::CancelAll(scope);
    let request = ExchangeRequest {
        first_attempt: trader.first_attempt,
        cl_ord_id,
        string: None,
        instrument,
        account: exchange_messages::AccountId(0),
        side: Side::Buy,
        kind,
    };
    match send_request(app, trader, owner_of_new_orders(app, trader).await?, &request).await? {
        RequestOutcome::CancelledAll { orders, event } => {
            app.answered.record_event(event);
            Ok(orders)
        }
        outcome => executed_order(app, InstrumentId(0), outcome).map(|_| 0),
    }
}

/// Sets the key's dead man's switch.
pub(super) async fn cancel_all_after(app: &App, trader: Trader, mut fields: Fields) -> Answered {
    let timeout_ms = Fields::required("timeout", fields.number("timeout", 0..=MAX_TIMEOUT_MS)?)?;
    fields.finish()?;
    let deadline = (timeout_ms > 0).then(|| app.clock.now().saturating_add(Nanos::from_millis(timeout_ms)));
    Deadlines::set_for_key(app, trader, timeout_ms).await?;
    Ok((StatusCode::OK, Answer::CancelTime(deadline)))
}

/// Sends the engine the deadline of a dead man's switch.
pub(crate) async fn cancel_after(
    app: &App,
    mut trader: Trader,
    cl_ord_id: ClOrdId,
    scope: CancelScope,
) -> Result<(), Problem> {
    // Disable the check that rejects retries from an earlier trading day: setting a deadline twice is
    // harmless.
    trader.first_attempt = None;
    mass_cancel(app, trader, cl_ord_id, scope, InstrumentId(0)).await.map(|_| ())
}

/// The id under which the engine records this API key's new orders. Every web node uses the same one, so that
/// the engine recognises retries across nodes. For a key stored in the log, it is the key's own id. For a key
/// from the key file, it is the first session that logged on with the key's token. The call may then have to
/// wait until the log shows this node's own logon with that token.
async fn owner_of_new_orders(app: &App, trader: Trader) -> Result<SessionId, Problem> {
    let search = |state: &ExchangeState| {
        state.sessions_of(trader.session).next().filter(|_| !awaits_logon(state, trader))
    };
    for _ in 0..LOGON_WAITS {
        if let Some(owner) = wait_for(app, search).await {
            return Ok(owner);
        }
    }
    Err(unanswered(RequestError::Unreachable))
}

/// Whether this web node must delay the trader's new orders because it has not yet seen its own gateway logon
/// in the log. An API key from the key file has a separate session at each web node, and only the logon event
/// shows which sessions share the key. [`owner_of_new_orders`] needs that to choose the order's session. API
/// keys that are stored in the log never wait.
fn awaits_logon(state: &ExchangeState, trader: Trader) -> bool {
    !trader.session.is_key() && state.keyring.logon_token(trader.session) != Some(trader.token)
}

/// The request types in a batch or on a WebSocket. Each request is an object with exactly one of these
/// fields.
pub(crate) const REQUESTS: [&str; 5] = ["place", "change", "cancel", "cancelAll", "cancelAllAfter"];

/// Enqueues a batch or WebSocket request immediately, which fixes its position, and returns the future that
/// executes it.
pub(crate) fn submit(
    app: &Arc<App>,
    queue: &RequestQueue,
    trader: Trader,
    fields: Fields,
) -> impl Future<Output = Answered> + use<> {
    let turn = queue.push(subject(app, trader, &fields));
    let app = Arc::clone(app);
    turn.run(move || execute_request(app, trader, fields))
}

/// The orders that a request is about, whether it names them by `id` or by `clientOrderId`.
fn subject(app: &App, trader: Trader, fields: &Fields) -> Subject {
    // Until this web node's gateway logon appears in the log, each new order waits for it in a polling loop of
    // its own. A later order could see the logon first, overtake an earlier order, and take its funds or time
    // priority. `Subject::All` prevents that by making each of these orders a barrier in the request queue.
    if fields.has("place") && awaits_logon(&app.state(), trader) {
        return Subject::All;
    }
    let named =
        |name| ["place", "change", "cancel"].into_iter().find_map(|request| fields.peek(request, name));
    if let Some(key) = named("clientOrderId").and_then(IdempotencyKey::new) {
        return Subject::Order(trader.session, key.cl_ord_ids);
    }
    let known = |id| app.answered.find(&app.state(), trader.session, OrderId(id));
    match named("id").and_then(whole).map(known) {
        Some(Some(known)) => Subject::Order(trader.session, [known.entered_as; 4]),
        // An unknown id may belong to an order whose placement is still in flight, so wait for all earlier
        // requests.
        Some(None) => Subject::All,
        None if fields.has("cancelAll") => Subject::All,
        None => Subject::Nothing,
    }
}

/// A request of a batch or on a WebSocket, with its fields.
fn read_request(mut fields: Fields) -> Result<(&'static str, Fields), Problem> {
    let mut requests = SmallVec::<_, 1>::new();
    for name in REQUESTS {
        requests.extend(fields.object(name)?.map(|request| (name, request)));
    }
    fields.finish()?;
    requests.pop().filter(|_| requests.is_empty()).ok_or_else(|| {
        let detail = "give exactly one of place, change, cancel, cancelAll and cancelAllAfter";
        Problem::rule("place", Code::MalformedRequest, detail)
    })
}

/// A batch has a future for each request, as large as the largest kind of request needs. All kinds but new
/// orders are therefore boxed.
async fn execute_request(app: Arc<App>, trader: Trader, fields: Fields) -> Answered {
    let (app, now) = (&*app, app.clock.now());
    if !app.progress.is_current(now) {
        return Err(Problem::not_current(&app.progress, now, "nothing was done; try again later"));
    }
    let (name, mut request) = read_request(fields)?;
    trader.require_trusted_node(app).await?;
    let boxed: Pin<Box<dyn Future<Output = Answered> + Send>> = match name {
        "place" => return place(app, trader, None, request).await,
        "change" => {
            let (target, key) = (Target::read(&mut request)?, read_own_key(&mut request)?);
            Box::pin(async move { change(app, trader, &target, key, request).await })
        }
        "cancel" => {
            let (target, key) = (Target::read(&mut request)?, read_own_key(&mut request)?);
            request.finish()?;
            Box::pin(async move { cancel(app, trader, &target, key).await })
        }
        "cancelAll" => {
            let (symbol, key) = (request.text("symbol")?, read_own_key(&mut request)?);
            request.finish()?;
            Box::pin(async move { cancel_all(app, trader, symbol.as_deref(), key).await })
        }
        _ => Box::pin(cancel_all_after(app, trader, request)),
    };
    boxed.await
}

/// Reads the field `idempotencyKey`, which replaces the header in batches and on WebSockets.
fn read_own_key(fields: &mut Fields) -> Result<Option<IdempotencyKey>, Problem> {
    let Some(text) = fields.text("idempotencyKey")? else { return Ok(None) };
    IdempotencyKey::of_field("idempotencyKey", &text).map(Some)
}

async fn send_request(
    app: &App,
    trader: Trader,
    owner: SessionId,
    request: &ExchangeRequest,
) -> Result<RequestOutcome, Problem> {
    let Some(router) = &app.router else {
        let detail = "this listener accepts no orders";
        return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail));
    };
    trading_day::check(app, trader).await?;
    router.request(trader.session, owner, request).await.map_err(unanswered)
}

/// The error for a request without an outcome.
pub(super) fn unanswered(error: RequestError) -> Problem {
    let (status, code) = match error {
        RequestError::Duplicate => return idempotency::in_progress(),
        RequestError::Unreachable => (StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable),
        RequestError::Unknown => (StatusCode::GATEWAY_TIMEOUT, Code::OutcomeUnknown),
    };
    Problem::new(status, code, error.to_string()).with_retry_after(Nanos::SECOND)
}

/// Fails if the engine has rejected an order with these terms by a rule of contracts, because of its condition, or
/// because its stop price is already reached.
fn check_rejection(app: &App, order: &AttributedTerms, outcome: &RequestOutcome) -> Result<(), Problem> {
    if let RequestOutcome::EngineRejected { reason, .. } = outcome {
        contract_orders::explain(order, *reason).map_or(Ok(()), Err)?;
    }
    match outcome {
        RequestOutcome::EngineRejected { reason, .. } if attributes::has_condition(&order.attributes) => {
            attributes::explain(&app.state(), order, *reason).map_or(Ok(()), Err)
        }
        RequestOutcome::EngineRejected { reason: RejectReason::StopPriceRefused, .. } => {
            refusals::of_reached_stop(&app.state(), &order.terms).map_or(Ok(()), Err)
        }
        _ => Ok(()),
    }
}

/// Converts an outcome into the affected order's id, or into an HTTP error.
fn executed_order(app: &App, instrument: InstrumentId, outcome: RequestOutcome) -> Result<OrderId, Problem> {
    match outcome {
        RequestOutcome::Done(order) => Ok(order),
        RequestOutcome::Reported(report) => Ok(report.order),
        RequestOutcome::CancelledAll { .. } => Ok(OrderId(0)),
        RequestOutcome::EngineRejected { reason, .. } => {
            Err(refusals::of_order(reason, &app.state(), instrument))
        }
        RequestOutcome::TooOld => {
            let detail = exchange_messages::attachment::TooOld::TEXT;
            Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::OrderTooOld, detail)
                .with_retry_after(Nanos::SECOND))
        }
        RequestOutcome::GatewayRejected { reason, retryable: true } => {
            Err(Problem::new(StatusCode::TOO_MANY_REQUESTS, Code::ExchangeBusy, reason)
                .with_retry_after(Nanos::SECOND))
        }
        RequestOutcome::GatewayRejected { reason, retryable: false } => {
            Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, reason))
        }
    }
}

fn unknown_order(id: OrderId) -> Problem {
    Problem::not_found(Code::UnknownOrder, format!("this key has no order {id}"))
}

/// Finds the order to replace or cancel. An order that remains only in the history is rejected as already
/// finished.
fn find_known(app: &App, trader: Trader, id: OrderId) -> Result<KnownOrder, Problem> {
    let known = app.answered.find(&app.state(), trader.session, id);
    match known {
        Some(known) => Ok(known),
        None => find_finished(app, trader, id).and_then(|finished| {
            finished.ok_or_else(|| unknown_order(id))?;
            Err(refusals::of(RejectReason::TooLate, None))
        }),
    }
}

/// An order's current state, from memory or else from the history.
pub(super) fn find_order(app: &App, trader: Trader, id: OrderId) -> Result<Order, Problem> {
    let known = app.answered.find(&app.state(), trader.session, id);
    match known {
        // Only the history records why an order was cancelled.
        Some(KnownOrder { mut json, .. }) if json.lacks_cancel_reason() => {
            let finished = find_finished(app, trader, id).ok().flatten();
            json.set_cancel_reason(finished.and_then(|it| cancel_reason_of(&{ it.view })));
            Ok(json)
        }
        Some(known) => Ok(known.json),
        None => {
            let finished = find_finished(app, trader, id)?.ok_or_else(|| unknown_order(id))?;
            Ok(Order::of_finished(&finished, &app.state()))
        }
    }
}

/// The order that a request names.
pub(super) async fn show(app: &App, trader: Trader, target: &Target) -> Result<Order, Problem> {
    let id = target.resolve(app, trader).await?;
    let order = find_order(app, trader, id)?;
    if !successors::may_have_one(&order) {
        return Ok(order);
    }
    // This node may have applied the cancellation, and not yet the events that follow it.
    catch_up(app, trader).await?;
    Ok(successors::joined(app, trader, id)?.unwrap_or(order))
}

/// Searches the history for a finished order that has been evicted from memory.
pub(super) fn find_finished(
    app: &App,
    trader: Trader,
    id: OrderId,
) -> Result<Option<FinishedOrder>, Problem> {
    let log = app.state().history.log::<FinishedOrder>(LogKey::Orders(Owner::Key(trader.session)));
    // Skip the orders that ended before this one was placed. An order's id is the sequence number of its command, but
    // that of a successor comes from the number of its first event.
    let from = if id.is_quote() {
        let updates =
            app.state().history.log::<OrderUpdate>(LogKey::OrderUpdates(Owner::Key(trader.session)));
        updates
            .partition_point(&|update| OrderId::of_quote(update.event) >= id)
            .and_then(|first| updates.get(updates.skip_removed(first)))
            .and_then(|first| {
                log.partition_point(&|finished| first.is_some_and(|first| { finished.ended } >= { first.at }))
            })
    } else {
        log.partition_point(&|finished| { finished.ended_by }.0 >= id.0)
    };
    let found =
        from.and_then(|from| log.find_from(from, MAX_SEARCHED, &|finished| { finished.view.order } == id));
    found.map_err(|error| super::history_unavailable(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A future is copied several times before it runs, and a batch has one for each of its requests.
    #[test]
    fn the_future_of_a_request_in_a_batch_stays_small() {
        fn size_of_result<'a, F>(_: impl Fn(&'a Arc<App>, &'a RequestQueue, Trader, Fields) -> F) -> usize {
            size_of::<F>()
        }
        let size = size_of_result(submit);
        assert!(size <= 3_072, "it has {size} bytes: box the rare cases that await something");
    }
}
