//! The exchange's state according to the committed events: market, orders, accounts and their past. Requests are
//! answered from it.

use crate::auction::Calls;
use crate::corrections::{Amendments, Correction};
use crate::directory::Directory;
use crate::history::{
    FinishedOrder, HistoricExecution, HistoricTrade, History, LogKey, MovementKind, OrderUpdate, Owner,
};
use crate::idempotency::{ExecutedRequests, HashedKeys};
use crate::keyring::Keyring;
use crate::ledger::Ledger;
use crate::market_buys::MarketBuys;
use crate::wallet::{FurtherEntry, Wallet};
use follower::EventPosition;
use market::{Change, Market, TradeStatus};
use orders::{Inconsistent, Instrument, OrderManager, Outcome, TrackedOrder};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use wire::attachment::Amount;
use wire::event::{EventData, EventHeader, Liquidity, OrderStatus, OrderView};
use wire::keys::TokenHash;
use wire::terms::{EngineLimit, Side, Terms};
use wire::{
    AccountId, ClOrdId, CurrencyId, Event, InstrumentId, Money, Nanos, Notional, OrderId, Outbound,
    ParticipantId, Price, Qty, SessionId, Symbol, TradeId,
};

/// The state up to one event.
#[derive(Clone, Debug)]
pub struct ExchangeState {
    /// Books, recent trades and candles.
    pub market: Market,
    /// Orders and executions.
    pub orders: OrderManager,
    /// Accounts.
    pub ledger: Ledger,
    /// Accounts that clients have opened, and their past. Only the owners of API keys ask for them.
    pub(crate) wallet: Wallet,
    /// The last applied event.
    pub place: EventPosition,
    /// Open orders by session and by account.
    pub(crate) by_session: BTreeSet<(SessionId, OrderId)>,
    pub(crate) by_account: BTreeSet<(AccountId, OrderId)>,
    /// The sessions of API keys and their participants. Only their past is kept.
    pub(crate) traders: BTreeSet<SessionId>,
    pub(crate) participants: BTreeSet<ParticipantId>,
    /// The traders of this node's file by their tokens, with their configured participants.
    pub(crate) own_tokens: BTreeMap<TokenHash, (SessionId, ParticipantId)>,
    /// Every key of the log is a trader, and any participant may get one.
    pub(crate) serves_customers: bool,
    pub(crate) keyring: Keyring,
    /// Complete only if it serves customers.
    pub(crate) directory: Directory,
    /// What the traders' requests of this day did.
    pub(crate) executed: ExecutedRequests<ExecutedRequest>,
    /// When the trading day began. A checkpoint of release 0.3 or earlier does not say, and its own time stands in.
    pub(crate) day_began: Nanos,
    /// What no longer fits in memory.
    pub(crate) history: History,
    /// The logs of order updates begin after this event: 0, or that of a checkpoint that had no such logs.
    pub(crate) updates_after: Outbound,
    pub(crate) calls: Calls,
    pub(crate) market_buys: MarketBuys,
    /// Trades that were corrected or busted, of all days.
    pub(crate) corrections: BTreeMap<TradeId, Correction>,
    pub(crate) amendments: Amendments,
    /// The sessions that have had orders; `None` after a released checkpoint, which does not say.
    pub(crate) sessions_with_orders: Option<BTreeSet<SessionId>>,
    /// The active rules, if they are 7 or later.
    pub(crate) rules: wire::Rules,
    pub(crate) hashed_keys: Arc<HashedKeys>,
    /// Whether the exchange knows ClOrdIDs of more than 20 characters.
    pub(crate) knows_long_ids: bool,
    /// Whether new orders have such ClOrdIDs. Since a key must have the same ClOrdID at every web node, this
    /// begins with a trading day.
    pub(crate) has_long_ids: bool,
    /// The same for the ids of rules 6, which travel beside their keys.
    pub(crate) has_any_ids: bool,
}

/// What a trader's request did.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ExecutedRequest {
    /// `amount` is that of an order by amount.
    Placed {
        order: OrderId,
        terms: Terms,
        amount: Option<Money>,
    },
    Changed {
        order: OrderId,
        before: Terms,
        after: Terms,
    },
    Cancelled {
        order: OrderId,
    },
    CancelledAll {
        orders: u32,
    },
}

/// What stands in a record that has no execution.
const NO_EXECUTION: HistoricExecution = HistoricExecution {
    trade: TradeId(0),
    at: Nanos(0),
    order: OrderId(0),
    instrument: InstrumentId(0),
    side: Side::Buy,
    order_type: wire::terms::OrderType::Limit,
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
            by_account: BTreeSet::new(),
            traders: BTreeSet::new(),
            participants: BTreeSet::new(),
            own_tokens: BTreeMap::new(),
            serves_customers: false,
            keyring: Keyring::default(),
            directory: Directory::default(),
            executed: ExecutedRequests::default(),
            day_began: Nanos(0),
            history: History::default(),
            updates_after: Outbound(0),
            calls: Calls::default(),
            market_buys: MarketBuys::default(),
            corrections: BTreeMap::new(),
            amendments: Amendments::default(),
            sessions_with_orders: Some(BTreeSet::new()),
            rules: wire::Rules(0),
            hashed_keys: Arc::default(),
            knows_long_ids: false,
            has_long_ids: false,
            has_any_ids: false,
        }
    }

    /// Keeps the past of these sessions and their participants.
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

    /// Keeps all of the past, in files of this directory. It must exist.
    #[must_use]
    pub fn with_history(mut self, directory: PathBuf) -> Self {
        self.wallet.use_directory(&directory);
        self.history = History::in_directory(directory);
        self
    }

    /// A state before the first event that keeps the past of the same owners in the same directory. This one has applied no event either.
    pub(crate) fn begun_again(&self, limits: &market::Limits) -> Self {
        Self {
            wallet: self.wallet.clone(),
            traders: self.traders.clone(),
            participants: self.participants.clone(),
            own_tokens: self.own_tokens.clone(),
            serves_customers: self.serves_customers,
            history: self.history.clone(),
            hashed_keys: Arc::clone(&self.hashed_keys),
            ..Self::new(limits)
        }
    }

    /// Applies the next event and returns what it changed.
    ///
    /// # Errors
    /// The event contradicts earlier ones.
    pub fn apply(&mut self, event: &Event<'_>) -> Result<(Change, Outcome), Inconsistent> {
        self.history.handle_time(event.header().timestamp);
        // An operator can set the time of the log back.
        self.day_began = self.day_began.min(self.history.time);
        self.ledger.apply(event, &self.orders);
        if !self.traders.is_empty() {
            self.wallet.apply(event, &self.ledger, &mut self.history);
            self.wallet.apply_order(event, (&self.ledger, &self.orders), &mut self.history);
        }
        let outcome = self.orders.apply(event)?;
        if let Ok(data) = event.data() {
            self.market_buys.apply(&data, &outcome, &self.orders, self.market.books());
        }
        let history = &mut self.history;
        let change = self.market.apply(event, &mut |closed| history.push_candle(&closed))?;
        match outcome {
            Outcome::Opened { session, order } => {
                self.by_session.insert((session, order.order));
                self.by_account.insert((order.account, order.order));
                self.sessions_with_orders.iter_mut().for_each(|sessions| _ = sessions.insert(session));
                self.record_client_order_id(event, &order);
            }
            Outcome::Done { session, after, .. } => self.close(event.header(), session, &after),
            // A replace can leave nothing open too.
            Outcome::Filled { session, after, .. } | Outcome::Changed { session, after, .. }
                if { after.leaves } == Qty(0) =>
            {
                self.close(event.header(), session, &after);
            }
            _ => {}
        }
        self.record(event, &change, &outcome);
        if self.serves_customers {
            self.record_administration(event);
        }
        self.place = EventPosition::of(event);
        Ok((change, outcome))
    }

    fn close(&mut self, header: &EventHeader, session: SessionId, order: &OrderView) {
        self.by_session.remove(&(session, order.order));
        self.by_account.remove(&(order.account, order.order));
        self.market_buys.0.remove(&{ order.order });
        let owners: SmallVec<[_; 2]> = self.owners_of(session).collect();
        if let Some(known) = self.orders.order(order.order) {
            let finished = FinishedOrder {
                ended_by: header.cause_seq,
                ended: header.timestamp,
                since: known.since,
                entered_as: entered_as(known),
                view: known.view,
            };
            owners.into_iter().for_each(|owner| self.history.push(LogKey::Orders(owner), &finished));
        }
    }

    /// Records what is asked for later: trades, and the requests, executions and movements of traders.
    fn record(&mut self, event: &Event<'_>, change: &Change, outcome: &Outcome) {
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
        for owner in self.owners_of(header.session).collect::<SmallVec<[_; 2]>>() {
            self.record_order((owner, header), &data, outcome);
            if let Owner::Key(trader) = owner {
                self.record_request((trader, event), &data, outcome);
            }
        }
        match data {
            EventData::TradeBusted(body) => self.correct(event, &body.trade, TradeStatus::Busted),
            EventData::TradeCorrected(body) => self.correct(event, &body.trade, TradeStatus::Corrected),
            EventData::PhaseChanged(body) => self.calls.handle_phase(body.instrument, event),
            // Corrections of trades change the accounts.
            EventData::LimitRaised(body) if body.limit == EngineLimit::Trades => {
                self.orders.raise_executions(body.value);
            }
            EventData::SessionAssigned(body) => {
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
                self.knows_long_ids = { body.rules }.allows_long_ids();
                self.has_long_ids |= self.knows_long_ids && self.orders.instruments().next().is_none();
                self.has_any_ids |=
                    { body.rules }.has_ledger_batches() && self.orders.instruments().next().is_none();
            }
            EventData::DayEnded(_) => {
                self.day_began = header.timestamp;
                self.has_any_ids = self.has_rules_6();
                self.has_long_ids = self.knows_long_ids;
                let orders = &self.orders;
                let is_open = |order| orders.order(order).is_some_and(|order| !order.done);
                self.executed.end_day(
                    |request| matches!(request, ExecutedRequest::Placed { order, .. } if is_open(*order)),
                );
            }
            _ => {}
        }
    }

    /// Records what an event changed of a trader's order, and its execution.
    fn record_order(
        &mut self,
        (owner, header): (Owner, &EventHeader),
        data: &EventData<'_>,
        outcome: &Outcome,
    ) {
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
            || unplaced(Terms::limit(InstrumentId(0), Side::Buy, Price(0), Qty(0)), ClOrdId::default()),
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
            view,
            execution: execution.unwrap_or(NO_EXECUTION),
        };
        // Without a key, a participant has no subscriber that could miss them.
        if !matches!(owner, Owner::Participant(participant) if !self.participants.contains(&participant)) {
            self.history.push(LogKey::OrderUpdates(owner), &update);
        }
        if let Outcome::Filled { .. } = outcome {
            self.history.push(LogKey::Executions(owner), &update.execution);
        }
    }

    fn record_request(
        &mut self,
        (trader, event): (SessionId, &Event<'_>),
        data: &EventData<'_>,
        outcome: &Outcome,
    ) {
        let (cl_ord_id, request) = match (data, outcome) {
            (EventData::Accepted(body), _) => {
                let OrderView { order, terms, cl_ord_id, .. } = body.order;
                let amount = event.attachments().value().map(|Amount(amount)| amount);
                (cl_ord_id, ExecutedRequest::Placed { order, terms, amount })
            }
            (EventData::Replaced(_), Outcome::Changed { before, after, .. }) => {
                let (before, order, after, cl_ord_id) =
                    (before.terms, after.order, after.terms, after.cl_ord_id);
                (cl_ord_id, ExecutedRequest::Changed { order, before, after })
            }
            (EventData::Cancelled(body), _) if !{ body.request }.is_empty() => {
                (body.request, ExecutedRequest::Cancelled { order: body.order.order })
            }
            (EventData::MassCancelled(body), _) => {
                (body.request, ExecutedRequest::CancelledAll { orders: body.count })
            }
            _ => return,
        };
        self.executed.insert(trader, cl_ord_id, request);
    }

    /// The instrument whose order has changed, if it is in a call.
    pub(crate) fn call_changed_by(&self, outcome: &Outcome) -> Option<InstrumentId> {
        let (Outcome::Opened { order, .. }
        | Outcome::Changed { after: order, .. }
        | Outcome::Done { after: order, .. }) = outcome
        else {
            return None;
        };
        let id = order.terms.instrument;
        self.orders.instrument(id)?.phase().is_call().then_some(id)
    }

    /// Whether rules 6 or later are active.
    pub(crate) fn has_rules_6(&self) -> bool {
        self.market.books().market_orders_name_no_price()
    }

    /// The owner of a key, if it was created while the exchange ran, and the rules give such customers shares.
    pub(crate) fn customer_of(&self, key: SessionId) -> Option<wire::ParticipantId> {
        let owner = self.ledger.participant_of(key).filter(|owner| owner.0 >= wire::customers::FIRST_CREATED);
        owner.filter(|_| self.administered_rules().isolates_customers())
    }

    /// The active rules, as far as the administration API needs to know them: it does not work before rules 6.
    pub(crate) fn administered_rules(&self) -> wire::Rules {
        wire::Rules(self.directory.rules_7.rules.max(6))
    }

    /// The instrument with this symbol.
    #[must_use]
    pub fn instrument(&self, symbol: &str) -> Option<&Instrument> {
        let symbol = Symbol::new(symbol.as_bytes()).ok()?;
        self.orders.instruments().find(|instrument| { instrument.terms.symbol } == symbol)
    }

    /// The sessions through which a key trades, one for each web node that has it in its file. New orders go to the first, so that
    /// the engine recognises a request that is repeated at another node.
    pub(crate) fn sessions_of(&self, session: SessionId) -> impl Iterator<Item = SessionId> + Clone {
        let is_same_owner =
            move |other| self.ledger.participant_of(other) == self.ledger.participant_of(session);
        self.keyring.sharing(session).filter(move |other| *other == session || is_same_owner(*other))
    }

    /// The traders in whose past the events of a session belong.
    pub(crate) fn traders_of(&self, session: SessionId) -> impl Iterator<Item = SessionId> {
        // Until this node's session has shown its token at a logon, only the file says that it has the same one.
        let token = self.keyring.logon_token(session);
        let waiting = token.and_then(|token| self.own_tokens.get(&token)).filter(|(own, configured)| {
            let owner = self.ledger.participant_of(*own).unwrap_or(*configured);
            self.keyring.logon_token(*own) != token && self.ledger.participant_of(session) == Some(owner)
        });
        let logged_on = self.sessions_of(session).filter(|session| self.traders.contains(session));
        logged_on.chain(waiting.map(|(own, _)| *own))
    }

    /// The same with the session's participant.
    pub(crate) fn owners_of(&self, session: SessionId) -> impl Iterator<Item = Owner> {
        let participant = self.ledger.participant_of(session).filter(|owner| self.keeps_past_of(*owner));
        self.traders_of(session).map(Owner::Key).chain(participant.map(Owner::Participant))
    }

    pub(crate) fn keeps_past_of(&self, participant: ParticipantId) -> bool {
        self.serves_customers || self.participants.contains(&participant)
    }

    /// The participant of a key; the key itself if it has none.
    pub(crate) fn whole_owner(&self, key: SessionId) -> Owner {
        self.ledger.participant_of(key).map_or(Owner::Key(key), Owner::Participant)
    }

    /// The open orders of an owner, newest first.
    pub(crate) fn open_orders_of(
        &self,
        owner: Owner,
    ) -> Box<dyn DoubleEndedIterator<Item = &TrackedOrder> + '_> {
        match owner {
            Owner::Key(session) => Box::new(self.open_orders(session)),
            Owner::Participant(participant) => Box::new(self.open_orders_within(participant)),
        }
    }

    /// An order of this session's key that is still kept.
    #[must_use]
    pub fn order_of(&self, session: SessionId, id: OrderId) -> Option<&TrackedOrder> {
        self.orders.order(id).filter(|order| self.sessions_of(session).any(|own| own == order.session))
    }

    /// The order of this session that was entered with this ClOrdID: an open one, or one of this day.
    #[must_use]
    pub(crate) fn order_entered_as(&self, session: SessionId, cl_ord_id: ClOrdId) -> Option<OrderId> {
        match self.executed.get(session, cl_ord_id) {
            Some(ExecutedRequest::Placed { order, .. }) => Some(*order),
            _ => None,
        }
    }

    /// The open orders of a session's key, newest first.
    pub fn open_orders(&self, session: SessionId) -> impl DoubleEndedIterator<Item = &TrackedOrder> {
        let of = |session| {
            self.by_session.range((session, *ALL.start())..=(session, *ALL.end())).map(|(_, order)| *order)
        };
        let mut owners = self.sessions_of(session).filter(|session| of(*session).next().is_some());
        // Several have orders only until those from before rules 6 have ended.
        let (only, mut merged) = match owners.clone().count() {
            0 | 1 => (owners.next().map(of), Vec::new()),
            _ => (None, owners.flat_map(of).collect()),
        };
        merged.sort_unstable();
        only.into_iter().flatten().chain(merged).rev().filter_map(|order| self.orders.order(order))
    }

    /// The open orders of all sessions and keys of a participant, newest first.
    pub(crate) fn open_orders_within(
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

    /// The account of a participant's orders that name none: its first one of the configuration, or else the first that was opened.
    pub(crate) fn default_account(&self, owner: ParticipantId) -> Option<AccountId> {
        let configured = self
            .ledger
            .trading_accounts(owner)
            .next()
            .filter(|account| self.ledger.owner_of(*account).is_some());
        configured.or_else(|| self.wallet.accounts.first_of(owner))
    }

    /// The available and the withheld money of any account, by currency.
    pub(crate) fn balances(&self, account: AccountId) -> Vec<(CurrencyId, Money, Money)> {
        if self.ledger.owner_of(account).is_none() {
            let funds = self.wallet.accounts.funds(account).into_iter();
            return funds.map(|(currency, funds)| (currency, funds.available, funds.withheld)).collect();
        }
        let mut for_orders = BTreeMap::new();
        self.withheld(account, |instrument, order, needs| {
            *for_orders
                .entry(self.ledger.withheld_currency(&instrument.terms, order.terms.side))
                .or_insert(0) += needs;
        });
        let balance = |(currency, Money(total))| {
            let withheld =
                for_orders.get(&Some(currency)).copied().unwrap_or(0) + self.ledger.held(account, currency).0;
            (currency, Money(total - withheld), Money(withheld))
        };
        self.ledger.money_of(account).map(balance).collect()
    }

    /// The shares of an instrument that the open sells of an account withhold.
    pub(crate) fn withheld_shares(&self, account: AccountId, id: InstrumentId) -> i128 {
        let mut shares = 0;
        self.withheld(account, |_, order, needs| {
            shares += if (order.terms.instrument, order.terms.side) == (id, Side::Sell) { needs } else { 0 };
        });
        shares
    }

    /// Passes on what each open order of an account has withheld: money in the currency's unit, or shares of
    /// the instrument.
    pub fn withheld(&self, account: AccountId, mut tell: impl FnMut(&Instrument, OrderView, i128)) {
        for (_, order) in self.by_account.range((account, *ALL.start())..=(account, *ALL.end())) {
            let Some((_, mut resting)) = self.market.books().order(*order) else { continue };
            resting.price = self.market_buys.0.get(order).copied().unwrap_or(resting.price);
            let Some(instrument) = self.orders.instrument({ resting.view.terms }.instrument) else {
                continue;
            };
            tell(instrument, resting.view, self.ledger.needs(&instrument.terms, &resting));
        }
    }

    /// Whether all effects of an order's command have arrived, as far as that is visible: the order is
    /// finished, or it rests in a book that is not crossed.
    #[must_use]
    pub fn is_complete(&self, id: OrderId) -> bool {
        let Some(order) = self.orders.order(id).filter(|order| !order.done) else { return true };
        let terms = order.view.terms;
        let rests = self.market.books().order(id).is_some_and(|(_, resting)| resting.shown > Qty(0));
        rests && !is_immediate(&terms) && self.is_command_complete(terms.instrument)
    }

    /// Whether no further events of the present command must follow for this book.
    #[must_use]
    pub fn is_command_complete(&self, instrument: InstrumentId) -> bool {
        self.market.books().is_settled(instrument)
    }
}

/// The ClOrdID with which an order was entered. Each change gives it another one.
pub(crate) fn entered_as(order: &TrackedOrder) -> ClOrdId {
    order.former_names.first().copied().unwrap_or(order.view.cl_ord_id)
}

/// An order that has no id.
pub(crate) fn unplaced(terms: Terms, cl_ord_id: ClOrdId) -> OrderView {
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
    use wire::terms::{OrderType, TimeInForce};
    matches!(terms.time_in_force, TimeInForce::ImmediateOrCancel | TimeInForce::FillOrKill)
        || matches!(terms.order_type, OrderType::Market)
}
