//! Combines events into report records: a trade with both its sides, an order's whole lifecycle, or a
//! transfer.

use crate::cells::Amount;
use crate::contracts::ContractContext;
use crate::records::{
    AttributedOrder, EndReason, LogReference, Movement, Order, OrderOutcome, Party, Record, Trade,
    TradeAction, Transfer,
};
use exchange_messages::attributes::{Attribute, OrderAttributes};
use exchange_messages::event::Cancellation;
use exchange_messages::event::{OrderStatus, OrderView, Rejected, TradeSide};
use exchange_messages::stops::{StopLoss, TrailedStop};
use exchange_messages::terms::{Checks, EngineLimit, PostOnly, Side, Transfer as Way, TransferMode};
use exchange_messages::{
    AccountId, ClOrdId, CurrencyCode, CurrencyId, EventData, ExchangeEvent, InstrumentId, Money, Notional,
    OrderId, ParticipantId, ParticipantName, Price, Qty, TradeId,
};
use hashbrown::HashMap;
use orders::{
    Execution, Inconsistent, OrderManager, Outcome, TrackedOrder, TransferDetails, TransferTracker,
};
use rustc_hash::FxBuildHasher;
use std::collections::{BTreeMap, VecDeque};
use wire::event::EventHeader;
use wire::operators::OperatorAction;
use wire::{Event, Nanos, OperatorName, ReasonText, SessionId};

/// How many finished orders and executions to retain. A few suffice, because each is needed only until the
/// next event.
const FINISHED_KEPT: u32 = 64;

/// Data about an open order that its record needs but its final event does not carry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub(crate) entered: Nanos,
    pub(crate) fees: Amount,
}

/// Combines events into report records. It must see every event, starting from event 1 or from a checkpoint.
#[derive(Clone, Debug)]
pub struct RecordBuilder {
    pub(crate) orders: OrderManager,
    /// The entry time and accumulated fees of each open order.
    pub(crate) entries: HashMap<OrderId, Entry, FxBuildHasher>,
    /// The day's most recent trades, which can still be corrected or busted. Trade ids are consecutive, so
    /// they serve as an index.
    pub(crate) trades: VecDeque<Trade>,
    /// The number of trades that are kept.
    capacity: usize,
    pub(crate) currencies: BTreeMap<CurrencyId, (CurrencyCode, u8)>,
    pub(crate) participants: BTreeMap<ParticipantId, ParticipantName>,
    pub(crate) accounts: BTreeMap<AccountId, ParticipantId>,
    /// The owners of the accounts that clients have opened: the id of the first such account, and a vector of
    /// owners. These accounts have consecutive ids, so an account's index is its id minus the first id.
    pub(crate) opened: (AccountId, Vec<ParticipantId>),
    pub(crate) sessions: BTreeMap<SessionId, ParticipantId>,
    pub(crate) transfers: TransferTracker,
    pub(crate) contracts: ContractContext,
}

/// Why an event cannot be turned into records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// It contradicts earlier events.
    #[error(transparent)]
    Inconsistent(#[from] Inconsistent),
    /// The event corrects or busts a trade that has already been evicted.
    #[error(
        "trade {0} was changed, and is no longer kept: `trades` in the section [engine] of the configuration is below what the \
         engines run with"
    )]
    Forgotten(TradeId),
}

impl RecordBuilder {
    /// Creates an empty builder, sized for the engine's limits on open orders and correctable trades.
    #[must_use]
    pub fn new(open_orders: u32, trades: u32) -> Self {
        // Add one slot for the incoming order that is being matched.
        let limits = orders::Limits {
            open_orders: open_orders.saturating_add(1),
            done_orders: FINISHED_KEPT,
            executions: FINISHED_KEPT,
            ..orders::Limits::default()
        };
        Self {
            orders: OrderManager::new(&limits),
            entries: HashMap::default(),
            trades: VecDeque::new(),
            capacity: trades.max(1) as usize,
            currencies: BTreeMap::new(),
            participants: BTreeMap::new(),
            accounts: BTreeMap::new(),
            opened: (AccountId(0), Vec::new()),
            sessions: BTreeMap::new(),
            transfers: TransferTracker::default(),
            contracts: ContractContext::default(),
        }
    }

    /// Applies the next event, and passes the records that it completes to `out`.
    ///
    /// # Errors
    /// The event contradicts earlier ones.
    pub fn apply(&mut self, event: &Event<'_>, out: &mut dyn FnMut(Record<'_>)) -> Result<(), RecordError> {
        let header = event.header();
        let outcome = self.orders.apply(event)?;
        self.apply_contract(event, out);
        match outcome {
            Outcome::Opened { order, .. } => {
                self.entries.insert(order.order, Entry { entered: header.timestamp, fees: Amount::ZERO });
            }
            Outcome::Filled { after, trade, .. } => self.filled(event, &after, trade, out),
            Outcome::Done { after, .. } => self.finish(event, after.order, out),
            Outcome::TradeChanged(trade) => self.changed(event, trade, out)?,
            // An exchange that never closes can still bust the trades of the day that has ended.
            Outcome::DayEnded if self.orders.executions().next().is_some() => {}
            Outcome::DayEnded => self.trades.clear(),
            Outcome::Changed { after, .. } => {
                // An order that was replaced down to its filled quantity is finished.
                if { after.leaves } == Qty(0) && matches!(event.data(), Ok(EventData::Replaced(_))) {
                    self.finish(event, after.order, out);
                }
            }
            Outcome::InstrumentChanged(id) => self.record_description(event, id),
            Outcome::Nothing if header.copied().is_none() => self.apply_other(event, out),
            Outcome::Nothing => {}
        }
        Ok(())
    }

    /// The participant that owns an account, and its name.
    #[must_use]
    pub fn owner(&self, account: AccountId) -> (Option<ParticipantId>, Option<ParticipantName>) {
        let (first, owners) = &self.opened;
        let opened = || owners.get(account.0.checked_sub(first.0)? as usize);
        self.with_name(self.accounts.get(&account).or_else(opened).copied())
    }

    /// The participant that placed an order, and its name: the session's participant, or else the account's
    /// owner.
    fn party(
        &self,
        session: SessionId,
        account: AccountId,
    ) -> (Option<ParticipantId>, Option<ParticipantName>) {
        let assigned = self.sessions.get(&session).filter(|participant| participant.0 != 0);
        self.with_name(assigned.or_else(|| self.accounts.get(&account)).copied())
    }

    fn with_name(
        &self,
        participant: Option<ParticipantId>,
    ) -> (Option<ParticipantId>, Option<ParticipantName>) {
        (participant, participant.and_then(|participant| self.participants.get(&participant).copied()))
    }

    /// The price decimals of an instrument.
    fn decimals(&self, instrument: InstrumentId) -> u8 {
        self.orders.instrument(instrument).map_or(0, |known| known.terms.price_decimals)
    }

    /// The quantity decimals of an instrument.
    fn qty_decimals(&self, instrument: InstrumentId) -> u8 {
        self.orders.instrument(instrument).map_or(0, |known| known.terms.quantity_decimals())
    }

    /// The currency in which trades of an instrument are settled, and its decimals.
    pub(crate) fn currency(&self, instrument: InstrumentId) -> Option<(CurrencyCode, u8)> {
        let terms = self.orders.instrument(instrument)?.terms;
        (terms.checks == Checks::Funds || instrument.is_contract())
            .then(|| self.currencies.get(&{ terms.currency }).copied())?
    }

    fn filled(
        &mut self,
        event: &Event<'_>,
        after: &OrderView,
        trade: TradeId,
        out: &mut dyn FnMut(Record<'_>),
    ) {
        let decimals = self.currency({ after.terms }.instrument).map_or(0, |(_, decimals)| decimals);
        if let (Ok(EventData::Filled(body)), Some(entry)) =
            (event.data(), self.entries.get_mut(&{ after.order }))
        {
            entry.fees.add_fee(Amount::money(body.fee, decimals));
        }
        self.contracts.record_fill(event, after.terms.side, decimals);
        let execution = self.orders.execution(trade).copied();
        if let Some(trade) = execution.and_then(|execution| self.trade(event.header(), &execution)) {
            out(Record::Trade(&trade, self.contracts.payments.take().as_ref()));
            if self.trades.len() == self.capacity {
                self.trades.pop_front();
            }
            self.trades.push_back(trade);
        }
        if { after.leaves } == Qty(0) {
            self.finish(event, after.order, out);
        }
    }

    /// Builds a trade's record, or returns `None` until both sides' fills have been applied.
    fn trade(&self, header: &EventHeader, execution: &Execution) -> Option<Trade> {
        let Execution { trade, instrument, price, qty, .. } = *execution;
        let (buyer, seller) = (self.side(execution, Side::Buy)?, self.side(execution, Side::Sell)?);
        let terms = self.orders.instrument(instrument)?.terms;
        let decimals = terms.price_decimals;
        Some(Trade {
            what: TradeAction::Trade,
            trade,
            time: header.timestamp,
            symbol: terms.symbol,
            instrument,
            price: Amount::price(price, decimals),
            quantity: qty,
            value: value(price, qty, terms.value_decimals()),
            checks: terms.checks,
            currency: self.currency(instrument).map(|(code, _)| code),
            buyer,
            seller,
            changed: None,
            changed_by: None,
            changed_why: None,
            log: log(header),
            quantity_decimals: some(terms.quantity_decimals().into()),
        })
    }

    fn side(&self, execution: &Execution, side: Side) -> Option<Party> {
        let party = execution.party(side)?;
        let view = self.orders.order(party.order)?.view;
        let (terms, decimals) = (view.terms, self.decimals(execution.instrument));
        let (participant, name) = self.party(party.session, party.account);
        let money = self.currency(execution.instrument).map_or(0, |(_, decimals)| decimals);
        Some(Party {
            order: party.order,
            client_order: party.cl_ord_id,
            session: party.session,
            participant,
            name,
            account: some(party.account),
            fee: Amount::money(party.fee, money),
            liquidity: party.liquidity,
            order_type: terms.order_type,
            time_in_force: terms.time_in_force,
            post_only: terms.post_only == PostOnly::Yes,
            limit: some(terms.price).map(|price| Amount::price(price, decimals)),
            stop: some(terms.stop_price).map(|price| Amount::price(price, decimals)),
            quantity: terms.qty,
            shown: some(terms.display),
            filled: view.cum,
            open: view.leaves,
        })
    }

    /// Applies the correction or bust of one side of a trade. The engine emits one event per side, the
    /// buyer's first, so the updated record is passed to `out` on the seller's event.
    fn changed(
        &mut self,
        event: &Event<'_>,
        trade: TradeId,
        out: &mut dyn FnMut(Record<'_>),
    ) -> Result<(), RecordError> {
        let (reported, act, what): (TradeSide, OperatorAction, TradeAction) = match event.data() {
            Ok(EventData::TradeBusted(body)) => (body.trade, body.act, TradeAction::Bust),
            Ok(EventData::TradeCorrected(body)) => (body.trade, body.act, TradeAction::Correction),
            _ => return Ok(()),
        };
        let (decimals, currency) = (self.decimals(reported.instrument), self.currency(reported.instrument));
        let value_decimals = decimals + self.qty_decimals(reported.instrument);
        let first = self.trades.front().map_or(TradeId(0), |first| first.trade);
        let place = trade.0.checked_sub(first.0).and_then(|place| usize::try_from(place).ok());
        let known =
            place.and_then(|place| self.trades.get_mut(place)).ok_or(RecordError::Forgotten(trade))?;
        known.what = what;
        let party = if reported.side == Side::Buy { &known.buyer } else { &known.seller };
        let fee_before = party.fee;
        if what == TradeAction::Correction {
            known.price = Amount::price(reported.price, decimals);
            known.quantity = reported.qty;
            known.value = value(reported.price, reported.qty, value_decimals);
            let fee = Amount::money(reported.fee, currency.map_or(0, |(_, decimals)| decimals));
            match reported.side {
                Side::Buy => known.buyer.fee = fee,
                Side::Sell => known.seller.fee = fee,
            }
        }
        // Since rules version 2, a correction or bust also adjusts the order if it is still open, so update
        // its fees too.
        if event.extension().is_some()
            && let Some(entry) = self.entries.get_mut(&{ reported.order })
        {
            let party = if reported.side == Side::Buy { &known.buyer } else { &known.seller };
            let fee_now = if what == TradeAction::Bust { Amount::ZERO } else { party.fee };
            entry.fees.add_fee(-fee_before);
            entry.fees.add_fee(fee_now);
        }
        if reported.side == Side::Sell {
            let header = event.header();
            known.changed = Some(header.timestamp);
            (known.changed_by, known.changed_why) = operator(&act);
            known.log = log(header);
            out(Record::Trade(known, None));
        }
        Ok(())
    }

    /// Emits the record of an order that has been filled, cancelled or expired.
    fn finish(&mut self, event: &Event<'_>, order: OrderId, out: &mut dyn FnMut(Record<'_>)) {
        let (Some(entry), Some(known)) = (self.entries.remove(&order), self.orders.order(order)) else {
            return;
        };
        let header = event.header();
        let (reason, request) = match event.data() {
            Ok(EventData::Cancelled(body)) => match Cancellation::of(body.reason, event.attachments()) {
                Cancellation::PositionShrank => (Some(EndReason::PositionShrank), None),
                Cancellation::Stated(reason) => (Some(EndReason::Cancelled(reason)), some(body.request)),
            },
            _ => (None, None),
        };
        let TrackedOrder { session, view, triggered, fills, filled, notional, former_names, .. } = known;
        let decimals = self.decimals({ view.terms }.instrument);
        let value = Amount::value(*notional, decimals + self.qty_decimals({ view.terms }.instrument));
        let row = Order {
            order: Some(order),
            first_client_order: former_names.first().copied(),
            entered: entry.entered,
            outcome: match view.status {
                OrderStatus::Filled => OrderOutcome::Filled,
                OrderStatus::Expired => OrderOutcome::Expired,
                _ => OrderOutcome::Cancelled,
            },
            reason,
            request,
            replaced: u32::try_from(former_names.len()).unwrap_or(u32::MAX),
            triggered: *triggered,
            fills: *fills,
            filled: *filled,
            value,
            average_price: Amount::value(*notional, decimals).by(*filled),
            fees: entry.fees,
            ..self.entered_order(header, *session, &with_last_stop_price(view, event))
        };
        out(Record::Order(&self.with_attributes(row, event)));
    }

    /// Adds the attributes that an event about the order has attached.
    fn with_attributes(&self, order: Order, event: &Event<'_>) -> AttributedOrder {
        let cell =
            |(attribute, value): (&Attribute, i64)| (attribute.id, value, self.decimals(order.instrument));
        AttributedOrder {
            order,
            attributes: OrderAttributes::of(event.attachments()).iter().map(cell).collect(),
        }
    }

    /// Builds an order record with the defaults of a rejected order. For an accepted order, the caller
    /// overrides the outcome fields.
    fn entered_order(&self, header: &EventHeader, session: SessionId, view: &OrderView) -> Order {
        let (terms, account) = (view.terms, view.account);
        let instrument = terms.instrument;
        let (known, decimals) = (self.orders.instrument(instrument), self.decimals(instrument));
        let price = |price: Price| known.and(some(price)).map(|price| Amount::price(price, decimals));
        let (participant, name) = self.party(session, account);
        Order {
            order: None,
            client_order: view.cl_ord_id,
            first_client_order: None,
            session,
            participant,
            name,
            account: some(account),
            symbol: known.map(|known| known.terms.symbol),
            instrument,
            side: terms.side,
            order_type: terms.order_type,
            time_in_force: terms.time_in_force,
            self_trade: terms.self_trade,
            post_only: terms.post_only == PostOnly::Yes,
            limit: price(terms.price),
            stop: price(terms.stop_price),
            quantity: terms.qty,
            shown: some(terms.display),
            minimum: some(terms.min_qty),
            expires: some(terms.expire),
            entered: header.timestamp,
            ended: header.timestamp,
            outcome: OrderOutcome::Refused,
            reason: None,
            request: None,
            replaced: 0,
            triggered: false,
            fills: 0,
            filled: Qty(0),
            value: Amount::ZERO,
            average_price: None,
            fees: Amount::ZERO,
            log: log(header),
            quantity_decimals: some(self.qty_decimals(instrument).into()),
        }
    }

    /// Handles events that change no open order or trade: rejections, reference data and transfers.
    fn apply_other(&mut self, event: &Event<'_>, out: &mut dyn FnMut(Record<'_>)) {
        let header = event.header();
        let details =
            Some(self.transfers.apply(event)).filter(|details| *details != TransferDetails::default());
        let mut row = |movement| {
            let details = details.clone().map(Box::new);
            out(Record::Transfer(&Transfer { movement, details, settlement: None }));
        };
        match event.data() {
            Ok(EventData::Rejected(Rejected { order, reason, .. })) => {
                let reason = Some(EndReason::Refused(*reason));
                out(Record::Order(&self.with_attributes(
                    Order { reason, ..self.entered_order(header, header.session, order) },
                    event,
                )));
            }
            Ok(EventData::LimitRaised(body)) if body.limit == EngineLimit::Trades => {
                self.capacity = self.capacity.max(body.value as usize);
            }
            Ok(EventData::CurrencyDefined(body)) => {
                self.currencies.insert(body.currency, (body.code, body.decimals));
            }
            Ok(EventData::ParticipantDefined(body)) => {
                self.participants.insert(body.participant, body.name);
            }
            Ok(EventData::AccountDefined(body)) => {
                self.accounts.insert(body.account, body.participant);
            }
            Ok(EventData::SessionAssigned(body) | EventData::KeyChanged(body, _)) => {
                self.sessions.insert(body.session, body.participant);
            }
            Ok(EventData::AccountOpened(body)) => {
                let (first, owners) = &mut self.opened;
                if owners.is_empty() {
                    *first = body.account;
                }
                owners.push(body.participant);
            }
            Ok(EventData::MoneyMoved(body)) => {
                let amount =
                    if body.direction == Way::Deposit { body.amount } else { Money(-{ body.amount }.0) };
                let (done_by, done_why) = operator(&{ body.act });
                if let Some(transfer) = self.money(header, body.account, body.currency, amount) {
                    row(Movement { done_by, done_why, ..transfer });
                }
            }
            Ok(EventData::MoneyTransferred(body)) if body.mode != TransferMode::Hold => {
                self.moved(header, [body.debit, body.credit], body.currency, body.amount, body.id, &mut row);
            }
            Ok(EventData::HoldResolved(body)) if { body.posted } != Money(0) => {
                self.moved(
                    header,
                    [body.debit, body.credit],
                    body.currency,
                    body.posted,
                    body.hold,
                    &mut row,
                );
            }
            Ok(EventData::LegPosted(body)) => {
                if let Some(transfer) = self.money(header, body.account, body.currency, body.amount) {
                    row(Movement { client_transfer: Some(body.id), ..transfer });
                }
            }
            Ok(EventData::SharesMoved(body)) => {
                let Some(symbol) = self.orders.instrument(body.instrument).map(|known| known.terms.symbol)
                else {
                    return;
                };
                let decimals = self.qty_decimals(body.instrument);
                let amount = Amount::value(Notional({ body.qty }.0.into()), decimals);
                let amount = if body.direction == Way::Deposit { amount } else { -amount };
                let (done_by, done_why) = operator(&{ body.act });
                let transfer = self.transfer(header, body.account, amount);
                row(Movement { symbol: Some(symbol), done_by, done_why, ..transfer });
            }
            _ => {}
        }
    }

    /// Emits the debit row and the credit row of a transfer between two accounts.
    fn moved(
        &self,
        header: &EventHeader,
        [debit, credit]: [AccountId; 2],
        currency: CurrencyId,
        amount: Money,
        id: ClOrdId,
        row: &mut dyn FnMut(Movement),
    ) {
        for (account, other, amount) in [(debit, credit, Money(-amount.0)), (credit, debit, amount)] {
            if let Some(transfer) = self.money(header, account, currency, amount) {
                let (other_account, client_transfer) = (Some(other), Some(id));
                row(Movement { other_account, client_transfer, ..transfer });
            }
        }
    }

    /// Builds the row for a change in an account's money: positive for a credit, negative for a debit.
    fn money(
        &self,
        header: &EventHeader,
        account: AccountId,
        currency: CurrencyId,
        amount: Money,
    ) -> Option<Movement> {
        let (currency, decimals) = self.currencies.get(&currency).copied()?;
        let transfer = self.transfer(header, account, Amount::money(amount, decimals));
        Some(Movement { currency: Some(currency), ..transfer })
    }

    pub(crate) fn transfer(&self, header: &EventHeader, account: AccountId, amount: Amount) -> Movement {
        let (participant, name) = self.owner(account);
        Movement {
            time: header.timestamp,
            account,
            participant,
            name,
            currency: None,
            symbol: None,
            amount,
            done_by: None,
            done_why: None,
            log: log(header),
            other_account: None,
            client_transfer: None,
        }
    }
}

/// Price times quantity.
fn value(price: Price, qty: Qty, decimals: u8) -> Amount {
    Amount::value(Notional(u128::from(price.0.unsigned_abs()) * u128::from(qty.0)), decimals)
}

pub(crate) fn log(header: &EventHeader) -> LogReference {
    LogReference { event: header.outbound, sequence: header.cause_seq, epoch: header.cause_epoch }
}

pub(crate) fn operator(act: &OperatorAction) -> (Option<OperatorName>, Option<ReasonText>) {
    (some(act.by), some(act.why))
}

/// Converts a wire field whose default value means "absent" into an `Option`.
pub(crate) fn some<T: Default + PartialEq>(value: T) -> Option<T> {
    (value != T::default()).then_some(value)
}

/// The order with the stop price of its stop-loss, or the one at which it triggered as a trailing stop.
fn with_last_stop_price(view: &OrderView, event: &Event<'_>) -> OrderView {
    let trailed = event.attachments().value().map(|TrailedStop(stop_price)| stop_price);
    let of_stop_loss = event.attachments().value().map(|StopLoss { stop_price, .. }| stop_price);
    let mut view = *view;
    view.terms.stop_price = trailed.or(of_stop_loss).unwrap_or(view.terms.stop_price);
    view
}
