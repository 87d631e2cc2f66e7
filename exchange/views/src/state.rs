//! The read model: the market, orders, accounts and their history.
//!
//! It is built only from committed events, so reads never reach the engine and never show a result that a
//! failover could undo. Public data is always recorded. Private history is recorded only for the API keys
//! that this node serves, called traders here, and for their participants.

use crate::calls::Calls;
use crate::contracts::Positions;
use crate::corrections::{Amendments, Correction};
use crate::directory::Directory;
use crate::history::{
    FinishedOrder, HistoricExecution, HistoricTrade, History, LogKey, MovementKind, OrderUpdate, Owner,
    StoredTerms, with_cancel_reason,
};
use crate::idempotency::{ExecutedRequests, HashedKeys, KeyEncoding};
use crate::journal::Journal;
use crate::keyring::Keyring;
use crate::ledger::Ledger;
use crate::market_buys::MarketBuys;
use crate::order_attributes::{AttributedTerms, TrackedAttributes};
use crate::reservations::Reservations;
use crate::wallet::{FurtherEntry, Wallet};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::attachment::{Amount, IdempotentCancel};
use exchange_messages::books::Books;
use exchange_messages::event::{EventData, Liquidity, OrderStatus, OrderView};
use exchange_messages::keys::{KeyId, TokenHash};
use exchange_messages::terms::{EngineLimit, Side, Terms};
use exchange_messages::{
    AccountId, ClOrdId, ExchangeEvent, ExchangeRules, InstrumentId, Money, Notional, OrderId, ParticipantId,
    Price, Qty, Symbol, TradeId,
};
use follower::EventPosition;
use market::{Change, Market, TradeStatus};
use orders::{Inconsistent, Instrument, OrderManager, Outcome, TrackedOrder};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use store::Store;
use transit::Token;
use wire::command::AdoptedHistory;
use wire::event::EventHeader;
use wire::{Event, Nanos, Outbound, SessionId};

/// The exchange's state as of the last applied event.
#[derive(Clone, Debug)]
pub struct ExchangeState {
    /// Books, recent trades and candles.
    pub market: Market,
    /// Orders and executions.
    pub orders: OrderManager,
    /// Account balances and positions.
    pub ledger: Ledger,
    /// Client-opened accounts and their history. Maintained only if this node has API keys, since no one else
    /// can query them.
    pub wallet: Wallet,
    /// The last applied event.
    pub place: EventPosition,
    /// Open orders by session.
    pub(crate) by_session: BTreeSet<(SessionId, OrderId)>,
    pub(crate) reservations: Reservations,
    pub(crate) journal: Journal,
    /// The sessions of the API keys that this node serves. Private history is kept only for them and for
    /// `participants`, their owners.
    pub(crate) traders: BTreeSet<SessionId>,
    /// The participants whose history this node keeps, unless it keeps everybody's.
    pub participants: BTreeSet<ParticipantId>,
    /// The session and configured participant of each token in this node's key file.
    pub own_tokens: BTreeMap<TokenHash, (SessionId, ParticipantId)>,
    /// Whether this node serves the API keys stored in the replicated log, in addition to those in its key
    /// file. If so, each such key is added to `traders`, and every participant's history is kept, because any
    /// participant may get a key later.
    pub serves_customers: bool,
    /// The API keys in the log, and the sessions' tokens.
    pub keyring: Keyring,
    /// Data for the admin API. Complete only if `serves_customers` is set.
    pub directory: Directory,
    /// The order requests that this node's API keys have executed lately, used to recognise retries.
    pub executed: ExecutedRequests<ExecutedRequest>,
    /// When the trading day began. Checkpoints from release 0.3 or earlier lack this, so the checkpoint's own
    /// time is used instead.
    pub day_began: Nanos,
    /// Identifies the last restore from a backup or forced recovery. Either can discard the end of the log,
    /// whose event numbers are then reused. The value is the log's chained hash at the restore, or zero if
    /// this node knows of no restore.
    pub last_restore: Token,
    /// The history logs, which spill to disk.
    pub history: History,
    /// The order update logs cover only events after this one. It is 0 unless the node started from a
    /// checkpoint without those logs.
    pub updates_after: Outbound,
    /// The auction calls that end automatically.
    pub calls: Calls,
    pub(crate) market_buys: MarketBuys,
    /// The optional attributes of orders.
    pub attributes: TrackedAttributes,
    /// Trades that were corrected or busted, of all days.
    pub(crate) corrections: BTreeMap<TradeId, Correction>,
    /// What busts and corrections have changed in the history.
    pub amendments: Amendments,
    /// The sessions that have ever had an order. `None` if unknown, because the node started from a
    /// checkpoint of an earlier release.
    pub(crate) sessions_with_orders: Option<BTreeSet<SessionId>>,
    /// The active rules version. Reliable only from version 7 on, since older checkpoints do not store it.
    pub rules: wire::Rules,
    /// The texts of recent idempotency keys that were hashed.
    pub hashed_keys: Arc<HashedKeys>,
    /// How idempotency keys become ClOrdIDs in this trading day. Every web node, also one of release 0.6.0, must map
    /// a key to the same ClOrdID, so the encoding changes only when a day ends.
    pub key_encoding: KeyEncoding,
    /// The best encoding that the active rules allow, which the next trading day will use.
    pub(crate) next_key_encoding: KeyEncoding,
    /// The drafts of operators, so that an approver can see what they would do.
    pub drafts: exchange_messages::drafts::Drafts,
    /// The closed period and the time zone of the books.
    pub books: Books,
    /// The open positions in contracts. Like `wallet`, they are maintained only if this node has API keys.
    pub positions: Positions,
    /// The newest instrument with each symbol, which may be a removed contract.
    pub(crate) symbols: BTreeMap<Symbol, InstrumentId>,
}

/// What an event has changed.
#[derive(Debug)]
pub struct Applied {
    /// The change of the public market.
    pub change: Change,
    /// The change of an order.
    pub outcome: Outcome,
    /// The owner of the account whose status, limits or metadata were set, if any.
    pub account_owner: Option<ParticipantId>,
    /// The owner of the position in a contract that has changed, if any.
    pub position_owner: Option<ParticipantId>,
}

/// Sizes the state from the engine's limits. Trades must be kept for as long as the engine can correct them,
/// because a correction changes balances.
pub fn limits(configuration: &node::Configuration) -> market::Limits {
    let engine = &configuration.venue().engine;
    let books = orders::Limits {
        open_orders: engine.resting_orders + 1,
        executions: engine.trades,
        levels: engine.levels,
        instruments: engine.instruments,
        sessions: engine.sessions,
        ..orders::Limits::default()
    };
    market::Limits { books, ..market::Limits::default() }
}

/// The effect of an executed request, kept to recognise its retries.
#[derive(Clone, Copy, Debug)]
pub enum ExecutedRequest {
    /// A new order. `amount` is set if the order was sized by an amount of money instead of a quantity.
    Placed {
        /// The order's id.
        order: OrderId,
        /// The terms with which it was entered.
        terms: StoredTerms,
        /// The amount of money by which it was sized.
        amount: Option<Money>,
    },
    /// A replace.
    Changed {
        /// The order's id.
        order: OrderId,
        /// The terms before the replace.
        before: StoredTerms,
        /// The terms after it.
        after: StoredTerms,
    },
    /// A cancel of one order.
    Cancelled {
        /// The order's id.
        order: OrderId,
    },
    /// A mass cancel.
    CancelledAll {
        /// The number of orders that it cancelled.
        orders: u32,
        /// The instrument whose orders were cancelled, or 0 for all. `None` if the event does not name it,
        /// as before rules version 9.
        only: Option<InstrumentId>,
    },
}

/// The placeholder in an order update that has no execution.
pub const NO_EXECUTION: HistoricExecution = HistoricExecution {
    trade: TradeId(0),
    at: Nanos(0),
    order: OrderId(0),
    instrument: InstrumentId(0),
    side: Side::Buy,
    order_type: exchange_messages::terms::OrderType::Limit,
    liquidity: Liquidity::Maker,
    reserved: 0,
    price: Price(0),
    qty: Qty(0),
    fee: Money(0),
};

const ALL: RangeInclusive<OrderId> = OrderId(0)..=OrderId(u64::MAX);

impl ExchangeState {
    /// Creates the state before the first event.
    #[must_use]
    pub fn new(limits: &market::Limits) -> Self {
        Self {
            market: Market::new(limits),
            orders: OrderManager::new(&limits.books),
            ledger: Ledger::default(),
            wallet: Wallet::default(),
            place: EventPosition::default(),
            by_session: BTreeSet::new(),
            reservations: Reservations::default(),
            journal: Journal::NONE,
            traders: BTreeSet::new(),
            participants: BTreeSet::new(),
            own_tokens: BTreeMap::new(),
            serves_customers: false,
            keyring: Keyring::default(),
            directory: Directory::default(),
            executed: ExecutedRequests::default(),
            day_began: Nanos(0),
            last_restore: Token(0),
            history: History::default(),
            updates_after: Outbound(0),
            calls: Calls::default(),
            market_buys: MarketBuys::default(),
            attributes: TrackedAttributes::default(),
            corrections: BTreeMap::new(),
            amendments: Amendments::default(),
            sessions_with_orders: Some(BTreeSet::new()),
            rules: wire::Rules(0),
            hashed_keys: Arc::default(),
            key_encoding: KeyEncoding::Printable,
            next_key_encoding: KeyEncoding::Printable,
            drafts: Default::default(),
            books: Books::default(),
            positions: Positions::new(),
            symbols: BTreeMap::new(),
        }
    }

    /// Records the private history of these sessions and their participants.
    #[must_use]
    pub fn with_traders(
        mut self,
        traders: impl IntoIterator<Item = (SessionId, Option<ParticipantId>)>,
    ) -> Self {
        for (session, participant) in traders {
            self.traders.insert(session);
            self.participants.extend(participant);
        }
        self
    }

    /// Keeps the full history in a store.
    #[must_use]
    pub(crate) fn with_history(mut self, store: Store) -> Self {
        self.use_store(store);
        self
    }

    pub(crate) fn use_store(&mut self, store: Store) {
        self.wallet.use_store(&store);
        self.history = History::in_store(store);
    }

    /// Creates an empty state with the same API keys and store, into which a checkpoint can be
    /// loaded. `self` must not have applied any event.
    pub(crate) fn empty_copy(&self, limits: &market::Limits) -> Self {
        Self {
            wallet: self.wallet.clone(),
            traders: self.traders.clone(),
            participants: self.participants.clone(),
            own_tokens: self.own_tokens.clone(),
            serves_customers: self.serves_customers,
            history: self.history.clone(),
            ..Self::new(limits)
        }
    }

    /// Applies the next event and returns what it changed.
    ///
    /// # Errors
    /// The event contradicts earlier ones.
    pub fn apply(&mut self, event: &Event<'_>) -> Result<Applied, Inconsistent> {
        self.history.handle_time(event.header().timestamp);
        // An operator can set the log's time back. Keep the start of the day from ending up in the future.
        self.day_began = self.day_began.min(self.history.time);
        self.executed.handle_time(self.history.time);
        self.books.handle_time(self.history.time);
        self.ledger.apply(event, &self.orders);
        let mut account_owner = None;
        if !self.traders.is_empty() {
            let account_change = self.account_change_in(event);
            self.wallet.apply(event, &self.ledger, &mut self.history);
            account_owner =
                account_change.and_then(|(account, kind)| self.record_account_change(event, account, kind));
            self.wallet.apply_order(event, &self.ledger, &self.orders, &mut self.history);
            self.record_entries(event);
        }
        let outcome = self.orders.apply(event)?;
        let position_owner = self.record_position(event, &outcome);
        let former_terms = match &outcome {
            Outcome::Changed { before, .. } => Some(self.attributes.terms_of(before)),
            _ => None,
        };
        if let Ok(data) = event.data() {
            self.attributes.apply(event, &data, &outcome, &self.orders, self.rules);
            self.market_buys.apply(&data, &outcome, &self.orders, self.market.books());
        }
        let history = &mut self.history;
        let change = self.market.apply(event, &mut |closed| history.push_candle(&closed))?;
        market::removed_contract(event).into_iter().for_each(|id| history.close_instrument(id));
        match outcome {
            Outcome::Opened { session, order } => {
                self.by_session.insert((session, order.order));
                self.sessions_with_orders.iter_mut().for_each(|sessions| _ = sessions.insert(session));
                self.record_client_order_id(event, &order);
            }
            Outcome::Done { session, after, .. } => self.close(event.header(), session, &after, &outcome),
            // Like a fill, a replace can finish an order by leaving no open quantity.
            Outcome::Filled { session, after, .. } | Outcome::Changed { session, after, .. }
                if { after.leaves } == Qty(0) =>
            {
                self.close(event.header(), session, &after, &outcome);
            }
            _ => {}
        }
        self.update_reservation(&outcome);
        self.record(event, &change, &outcome, former_terms);
        if self.serves_customers {
            self.record_administration(event);
        }
        self.place = EventPosition::of(event);
        Ok(Applied { change, outcome, account_owner, position_owner })
    }

    fn close(&mut self, header: &EventHeader, session: SessionId, order: &OrderView, outcome: &Outcome) {
        self.by_session.remove(&(session, order.order));
        self.market_buys.0.remove(&{ order.order });
        let owners: SmallVec<_, 2> = self.owners_of(session).collect();
        if let Some(known) = self.orders.order(order.order) {
            let finished = FinishedOrder {
                ended_by: header.cause_seq,
                ended: header.timestamp,
                since: known.since,
                entered_as: entered_as(known),
                view: with_cancel_reason(self.attributes.record_of(known.view), outcome),
            };
            owners.into_iter().for_each(|owner| self.history.push(LogKey::Orders(owner), &finished));
        }
    }

    /// Records an event's data for later queries: public trades and, for the API keys that this node serves,
    /// their requests, executions and balance changes. `former_terms` are those of a changed order.
    fn record(
        &mut self,
        event: &Event<'_>,
        change: &Change,
        outcome: &Outcome,
        former_terms: Option<AttributedTerms>,
    ) {
        let header = event.header();
        if let Some(trade) = change.trade.filter(|trade| trade.standing == TradeStatus::Done) {
            self.amendments.add_trade(&trade);
            let market::Trade { trade, instrument, at, price, qty, taker, .. } = trade;
            let record = HistoricTrade { trade, at, price, qty, taker: taker.into(), reserved: [0; 7] };
            self.history.push(LogKey::Trades(instrument), &record);
        }
        for &movement in self.ledger.movements() {
            let owner = self.wallet.owner_of(&self.ledger, movement.account);
            let Some(owner) = owner.filter(|owner| self.keeps_past_of(*owner)) else { continue };
            if self.ledger.owner_of(movement.account).is_some() {
                self.history.push(LogKey::Movements(owner), &movement);
            }
            if movement.kind != MovementKind::Transfer {
                self.wallet.append_further(
                    &mut self.history,
                    owner,
                    &FurtherEntry { event: header.outbound, movement },
                );
            }
        }
        let Ok(data) = event.data() else { return };
        if header.copied().is_some() || matches!(data, EventData::MoneyTransferred(_)) {
            return;
        }
        for owner in self.owners_of(header.session).collect::<SmallVec<_, 2>>() {
            self.record_order(owner, header, &data, outcome);
            if let Owner::Key(trader) = owner {
                self.record_request(trader, event, &data, former_terms);
            }
        }
        match data {
            EventData::TradeBusted(body) => self.correct(event, &body.trade, TradeStatus::Busted),
            EventData::TradeCorrected(body) => self.correct(event, &body.trade, TradeStatus::Corrected),
            EventData::InstrumentDefined(body) => {
                self.symbols.insert(body.terms.symbol, body.terms.instrument);
            }
            EventData::PhaseChanged(body) => self.calls.handle_phase(body.instrument, event),
            // Keep as many trades as the engine does. It can correct any of them, which changes balances.
            EventData::LimitRaised(body) if body.limit == EngineLimit::Trades => {
                self.orders.raise_executions(body.value);
            }
            // The engine has accepted the command, so the result needs no check.
            EventData::Executed(_, command) => _ = self.books.apply(&command, header.timestamp),
            EventData::LogonTokenChanged(..) => self.keyring.apply(event),
            EventData::SessionAssigned(body) | EventData::KeyChanged(body, _) => {
                self.keyring.apply(event);
                if self.serves_customers && body.session.is_key() {
                    self.traders.insert(body.session);
                }
                if self.traders.contains(&{ body.session }) && { body.participant } != ParticipantId(0) {
                    self.participants.insert(body.participant);
                }
            }
            EventData::RulesActivated(body) => {
                self.rules = body.rules;
                self.recompute_reservations();
                if self.rules.has_journal_of_balances() {
                    self.begin_journal();
                }
                self.next_key_encoding =
                    KeyEncoding::best({ body.rules }.allows_long_ids(), { body.rules }.allows_any_id());
                // Without instruments, no order can have used the former encoding.
                if self.orders.instruments().next().is_none() {
                    self.key_encoding = self.next_key_encoding;
                }
            }
            EventData::EpochStarted(body) if body.adopted == AdoptedHistory::MayLack => {
                self.last_restore = Token(header.cause_chain.0);
            }
            EventData::DayEnded(_) => {
                self.day_began = header.timestamp;
                self.key_encoding = self.next_key_encoding;
                let orders = &self.orders;
                let is_open = |order| orders.order(order).is_some_and(|order| !order.done);
                self.executed.end_day(
                    header.timestamp,
                    |request| matches!(request, ExecutedRequest::Placed { order, .. } if is_open(*order)),
                );
            }
            _ => {}
        }
    }

    /// Appends an order's new state, and its execution if there is one, to the owner's history.
    fn record_order(&mut self, owner: Owner, header: &EventHeader, data: &EventData<'_>, outcome: &Outcome) {
        let (order, trade) = match (data, outcome) {
            (EventData::TradeBusted(body), _) => {
                (body.trade.order, Some((body.trade.trade, body.trade.side)))
            }
            (EventData::TradeCorrected(body), _) => {
                (body.trade.order, Some((body.trade.trade, body.trade.side)))
            }
            (_, Outcome::Filled { after, trade, .. }) => (after.order, Some((*trade, after.terms.side))),
            (_, Outcome::Opened { order, .. }) => (order.order, None),
            (_, Outcome::Changed { after, .. } | Outcome::Done { after, .. }) => (after.order, None),
            _ => return,
        };
        let known = self.orders.order(order);
        let view = known.map_or_else(
            || unplaced_order(Terms::limit(InstrumentId(0), Side::Buy, Price(0), Qty(0)), ClOrdId::default()),
            |known| known.view,
        );
        let execution = trade.and_then(|(trade, side)| {
            let execution = self.orders.execution(trade)?;
            let party = execution.party(side)?;
            Some(HistoricExecution {
                trade,
                at: execution.at,
                order,
                instrument: execution.instrument,
                side,
                order_type: view.terms.order_type,
                liquidity: party.liquidity,
                reserved: 0,
                price: execution.price,
                qty: execution.qty,
                fee: party.fee,
            })
        });
        let update = OrderUpdate {
            event: header.outbound,
            at: header.timestamp,
            since: known.map_or(Nanos(0), |known| known.since),
            entered_as: known.map(entered_as).unwrap_or_default(),
            view: with_cancel_reason(self.attributes.record_of(view), outcome),
            execution: execution.unwrap_or(NO_EXECUTION),
        };
        // Skip order updates for a participant without an API key, since it cannot have subscribers.
        if !matches!(owner, Owner::Participant(participant) if !self.participants.contains(&participant)) {
            self.history.push(LogKey::OrderUpdates(owner), &update);
        }
        if let Outcome::Filled { .. } = outcome {
            self.history.push(LogKey::Executions(owner), &update.execution);
        }
    }

    fn record_request(
        &mut self,
        trader: SessionId,
        event: &Event<'_>,
        data: &EventData<'_>,
        former_terms: Option<AttributedTerms>,
    ) {
        let (cl_ord_id, request) = match (*data, former_terms) {
            (EventData::Accepted(body), _) => {
                let OrderView { order, terms, cl_ord_id, .. } = body.order;
                let amount = event.attachments().value().map(|Amount(amount)| amount);
                (
                    cl_ord_id,
                    ExecutedRequest::Placed {
                        order,
                        terms: AttributedTerms::of_event(event, terms).into(),
                        amount,
                    },
                )
            }
            (EventData::Replaced(body), Some(before)) => {
                let OrderView { order, terms, cl_ord_id, .. } = body.order;
                (
                    cl_ord_id,
                    ExecutedRequest::Changed {
                        order,
                        before: before.into(),
                        after: AttributedTerms::of_event(event, terms).into(),
                    },
                )
            }
            (EventData::Cancelled(body), _) if !{ body.request }.is_empty() => {
                (body.request, ExecutedRequest::Cancelled { order: body.order.order })
            }
            (EventData::MassCancelled(body), _) => {
                let only = event.attachments().value().map(|IdempotentCancel(instrument)| instrument);
                (body.request, ExecutedRequest::CancelledAll { orders: body.count, only })
            }
            _ => return,
        };
        self.executed.insert(trader, cl_ord_id, request);
    }

    /// The instrument of the changed order, if that instrument is in an auction call.
    pub fn call_changed_by(&self, outcome: &Outcome) -> Option<InstrumentId> {
        let (Outcome::Opened { order, .. }
        | Outcome::Changed { after: order, .. }
        | Outcome::Done { after: order, .. }) = outcome
        else {
            return None;
        };
        let id = order.terms.instrument;
        self.orders.instrument(id)?.phase().is_call().then_some(id)
    }

    /// The customer that owns an API key. A customer is a participant that was created at runtime instead of
    /// in the configuration. Returns `None` for any other owner.
    pub fn customer_of(&self, key: SessionId) -> Option<exchange_messages::ParticipantId> {
        self.ledger.participant_of(key).filter(|owner| owner.0 >= exchange_messages::customers::FIRST_CREATED)
    }

    /// The newest instrument with this symbol, which may be a removed contract.
    #[must_use]
    pub fn instrument(&self, symbol: &str) -> Option<&Instrument> {
        let symbol = Symbol::new(symbol.as_bytes()).ok()?;
        self.orders.instrument(*self.symbols.get(&symbol)?)
    }

    /// All instruments except removed contracts.
    pub fn existing_instruments(&self) -> impl Iterator<Item = &Instrument> {
        self.orders.instruments().filter(|known| !self.ledger.contracts.is_removed(known.terms.instrument))
    }

    /// The sessions through which an API key trades: one per web node that has the key in its key file. New
    /// orders always use the first, so that the engine recognises a request that is retried at another node.
    pub fn sessions_of(&self, session: SessionId) -> impl Iterator<Item = SessionId> + Clone {
        let is_same_owner =
            move |other| self.ledger.participant_of(other) == self.ledger.participant_of(session);
        self.keyring.sharing(session).filter(move |other| *other == session || is_same_owner(*other))
    }

    /// The API keys served by this node whose history must include the events of `session`. Each key is
    /// identified by its session at this node.
    pub(crate) fn traders_of(&self, session: SessionId) -> impl Iterator<Item = SessionId> {
        // `session` may belong to another web node that has the same API key. If this node's own session for
        // that key has not logged on yet, the log does not show that the two share a token, so find it
        // through the key file.
        let token = self.keyring.logon_token(session);
        let waiting = token.and_then(|token| self.own_tokens.get(&token)).filter(|(own, configured)| {
            let owner = self.ledger.participant_of(*own).unwrap_or(*configured);
            self.keyring.logon_token(*own) != token && self.ledger.participant_of(session) == Some(owner)
        });
        let logged_on = self.sessions_of(session).filter(|session| self.traders.contains(session));
        logged_on.chain(waiting.map(|(own, _)| *own))
    }

    /// The owners whose history must include this session's events: the API keys that trade through it, and
    /// its participant. Only owners whose history this node keeps are returned.
    pub fn owners_of(&self, session: SessionId) -> impl Iterator<Item = Owner> {
        let participant = self.ledger.participant_of(session).filter(|owner| self.keeps_past_of(*owner));
        self.traders_of(session).map(Owner::Key).chain(participant.map(Owner::Participant))
    }

    pub(crate) fn keeps_past_of(&self, participant: ParticipantId) -> bool {
        self.serves_customers || self.participants.contains(&participant)
    }

    /// The participant that owns an API key, or the key itself if it has no participant.
    pub fn whole_owner(&self, key: SessionId) -> Owner {
        self.ledger.participant_of(key).map_or(Owner::Key(key), Owner::Participant)
    }

    /// The open orders of an owner, newest first.
    pub fn open_orders_of(&self, owner: Owner) -> Box<dyn DoubleEndedIterator<Item = &TrackedOrder> + '_> {
        match owner {
            Owner::Key(session) => Box::new(self.open_orders(session)),
            Owner::Participant(participant) => Box::new(self.open_orders_within(participant)),
        }
    }

    /// An order that is still in memory and belongs to this session's API key.
    #[must_use]
    pub fn order_of(&self, session: SessionId, id: OrderId) -> Option<&TrackedOrder> {
        self.orders.order(id).filter(|order| self.sessions_of(session).any(|own| own == order.session))
    }

    /// The session's order that was entered with this ClOrdID, as long as that key is remembered.
    #[must_use]
    pub fn order_entered_as(&self, session: SessionId, cl_ord_id: ClOrdId) -> Option<OrderId> {
        match self.executed.get(session, cl_ord_id) {
            Some(ExecutedRequest::Placed { order, .. }) => Some(*order),
            _ => None,
        }
    }

    /// The open orders of a session's key, newest first.
    pub(crate) fn open_orders(&self, session: SessionId) -> impl DoubleEndedIterator<Item = &TrackedOrder> {
        let of = |session| {
            self.by_session.range((session, *ALL.start())..=(session, *ALL.end())).map(|(_, order)| *order)
        };
        let mut owners = self.sessions_of(session).filter(|session| of(*session).next().is_some());
        // An API key has one session per web node, but usually only one of them has open orders. Several
        // lists need merging only while orders from before rules version 6 remain open.
        let (only, mut merged) = match owners.clone().count() {
            0 | 1 => (owners.next().map(of), Vec::new()),
            _ => (None, owners.flat_map(of).collect()),
        };
        merged.sort_unstable();
        only.into_iter().flatten().chain(merged).rev().filter_map(|order| self.orders.order(order))
    }

    /// The open orders of all sessions and keys of a participant, newest first.
    pub fn open_orders_within(
        &self,
        participant: ParticipantId,
    ) -> impl DoubleEndedIterator<Item = &TrackedOrder> {
        let owners = self.ledger.sessions_of(participant);
        let entries =
            owners.flat_map(|session| self.by_session.range((session, *ALL.start())..=(session, *ALL.end())));
        let mut ids: Vec<_> = entries.map(|(_, order)| *order).collect();
        ids.sort_unstable();
        ids.into_iter().rev().filter_map(|order| self.orders.order(order))
    }

    /// The account for orders that specify none: the participant's first configured account, or else the
    /// first that it opened.
    pub fn default_account(&self, owner: ParticipantId) -> Option<AccountId> {
        let configured = self
            .ledger
            .trading_accounts(owner)
            .next()
            .filter(|account| self.ledger.owner_of(*account).is_some());
        configured.or_else(|| self.wallet.accounts.first_of(owner))
    }

    /// Whether all events of an order's command appear to have arrived: the order is finished, or it rests in
    /// an uncrossed book.
    #[must_use]
    pub fn is_complete(&self, id: OrderId) -> bool {
        let Some(order) = self.orders.order(id).filter(|order| !order.done) else { return true };
        let terms = order.view.terms;
        let rests = self.market.books().order(id).is_some_and(|(_, resting)| resting.shown > Qty(0));
        rests && !is_immediate(&terms) && self.is_command_complete(terms.instrument)
    }

    /// Whether the current command appears to have finished matching in this instrument's book. `false` means
    /// that more of its events must follow; `true` does not prove that none will.
    #[must_use]
    pub fn is_command_complete(&self, instrument: InstrumentId) -> bool {
        self.market.books().is_settled(instrument)
    }
}

/// The ClOrdID with which an order was entered. Each replace gives the order a new one.
pub fn entered_as(order: &TrackedOrder) -> ClOrdId {
    order.former_names.first().copied().unwrap_or(order.view.cl_ord_id)
}

/// A view of an order that has not been placed, and so has no id.
pub fn unplaced_order(terms: Terms, cl_ord_id: ClOrdId) -> OrderView {
    OrderView {
        order: OrderId(0),
        terms,
        status: OrderStatus::New,
        reserved: [0; 3],
        cum: Qty(0),
        leaves: terms.qty,
        notional: Notional(0),
        cl_ord_id,
        account: AccountId(0),
    }
}

/// Whether an order never rests in continuous trading.
fn is_immediate(terms: &Terms) -> bool {
    use exchange_messages::terms::{OrderType, TimeInForce};
    matches!(terms.time_in_force, TimeInForce::ImmediateOrCancel | TimeInForce::FillOrKill)
        || matches!(terms.order_type, OrderType::Market)
}
