//! Derives the postings to one balance, with descriptions, from a frame's events.

use crate::at::document::decimal;
use anyhow::Context;
use app::Replica;
use exchange::Exchange;
use exchange_messages::batch::MovementId;
use exchange_messages::event::{PositionSettled, TradeSide};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{InstrumentTerms, Side, Transfer, TransferMode};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, EventData, ExchangeEvent, ParticipantId};
use orders::{TransferDetails, TransferTracker, ValueDateTracker};
use std::collections::BTreeMap;
use wire::operators::OperatorAction;
use wire::{Event, Nanos, SessionId};

/// A change to the total balance (available plus reserved).
#[derive(Clone, Debug, Default)]
pub(super) struct Posting {
    pub(super) amount: i128,
    pub(super) causes: Vec<String>,
    /// The client's id of the transfer, or the operator's id of the deposit or withdrawal.
    pub(super) transaction_id: Option<String>,
    pub(super) details: TransferDetails,
    /// The value date, if its sender had the right to set one. This is known only if the replay began with the log.
    pub(super) counts_at: Option<Nanos>,
    /// Whether it was dated into the statement's period after that had ended.
    pub(super) is_late: bool,
}

/// Finds the postings of one balance, frame by frame.
#[derive(Debug, Default)]
pub(super) struct PostingFinder {
    transfers: TransferTracker,
    value_dates: ValueDateTracker,
    /// The participant of each session and API key.
    senders: BTreeMap<SessionId, ParticipantId>,
    /// Maps a `ClOrdId` key to the id as the client sent it, for ids too long to fit in the key. An entry is
    /// kept while its hold is open, or until the last leg of its multi-leg transfer has been read.
    long_ids: BTreeMap<ClOrdId, String>,
}

impl PostingFinder {
    /// The id of an event's transfer, hold, deposit or withdrawal, exactly as it was sent.
    fn id_of(&mut self, event: &Event<'_>, data: &EventData<'_>) -> Option<String> {
        let (key, is_last) = match data {
            EventData::MoneyMoved(_) => {
                let MovementId { id } = event.attachments().value()?;
                return Some(event.attachments().string_of(id).to_string());
            }
            EventData::MoneyTransferred(body) => (body.id, body.mode != TransferMode::Hold),
            EventData::MoneySent(body) => (body.id, false),
            EventData::HoldResolved(body) => (body.hold, true),
            EventData::LegPosted(body) => (body.id, body.nth == body.total),
            _ => return None,
        };
        self.long_ids.extend(event.attachments().attached_string(key).map(|id| (key, id.to_owned())));
        let long = if is_last { self.long_ids.remove(&key) } else { self.long_ids.get(&key).cloned() };
        Some(long.unwrap_or_else(|| key.to_string()))
    }

    /// The postings of the frame just executed, which changed the total balance by `change`. Each transfer
    /// gets its own posting, since transfers in a batch can net to zero. The remaining change becomes one
    /// posting for all of the frame's trades. That posting comes first, because a frame has both trades and
    /// transfers only if an auction ended just before its command, and the transfers may spend the proceeds.
    pub(super) fn postings(
        &mut self,
        replica: &Replica<Exchange>,
        account: AccountId,
        currency: CurrencyId,
        change: i128,
    ) -> anyhow::Result<Vec<Posting>> {
        let exchange = replica.machine();
        let (mut postings, mut trades) = (Vec::new(), Posting { amount: change, ..Posting::default() });
        let mut apply = |event: &Event<'_>| {
            if let Some(body) = event.body::<exchange_messages::event::PositionSettled>()
                && { body.account } == account
            {
                match exchange.instrument(body.instrument).map(|known| known.terms) {
                    Some(terms) if { terms.currency } == currency => {
                        trades.amount -= { body.paid }.0;
                        postings.push(settlement(body, &terms));
                    }
                    Some(_) => {}
                    // This frame has also ended the day, which has removed the contract and its terms.
                    None => trades
                        .causes
                        .push(format!("settlement of the contract with id {}", { body.instrument })),
                }
            }
            let Some(data) = event.known_data()? else { return Ok(()) };
            if let EventData::SessionAssigned(body) | EventData::KeyChanged(body, _) = data {
                self.senders.insert(body.session, body.participant);
            }
            let counts_at =
                self.value_dates.apply(event, &data, self.senders.get(&{ event.header().session }).copied());
            if !concerns(&data, account, currency) {
                trades.causes.extend(trade(exchange, &data, account));
                return Ok(());
            }
            let (details, transaction_id) = (self.transfers.apply(event), self.id_of(event, &data));
            let id = transaction_id.as_deref().unwrap_or_default();
            if let Some((amount, cause)) = movement(exchange, &data, account, id) {
                trades.amount -= amount;
                postings.push(Posting {
                    amount,
                    causes: vec![cause],
                    transaction_id,
                    details,
                    counts_at,
                    is_late: false,
                });
            }
            anyhow::Ok(())
        };
        for bytes in replica.events() {
            let event = Event::read_verified(bytes).context("an event of this build")?;
            if event.header().copied().is_none() {
                event.try_for_each_part(&mut apply)?;
            }
        }
        if trades.amount != 0 {
            postings.insert(0, trades);
        }
        Ok(postings)
    }
}

/// Whether a ledger event can affect this balance. Only such events are passed to the transfer tracker, so
/// that it stores only this account's holds.
fn concerns(data: &EventData<'_>, account: AccountId, currency: CurrencyId) -> bool {
    let (accounts, of) = match data {
        EventData::MoneyMoved(body) => ([body.account; 2], body.currency),
        EventData::MoneyTransferred(body) => ([body.debit, body.credit], body.currency),
        EventData::MoneySent(body) => ([body.debit, body.via], body.currency),
        EventData::HoldResolved(body) => ([body.debit, body.credit], body.currency),
        // Accept the legs of any account, because the first leg carries the details of the whole transfer.
        EventData::LegPosted(body) => ([account; 2], body.currency),
        _ => return false,
    };
    of == currency && accounts.contains(&account)
}

/// The signed amount and description of a ledger event, or `None` if it leaves the account's total balance
/// unchanged.
fn movement(
    exchange: &Exchange,
    data: &EventData<'_>,
    account: AccountId,
    id: &str,
) -> Option<(i128, String)> {
    let transferred = |what: &str, [debit, credit]: [AccountId; 2], amount: i128| {
        let (amount, way, other) =
            if debit == account { (-amount, "to", credit) } else { (amount, "from", debit) };
        let other = exchange
            .account_name(other)
            .map_or_else(|| other.to_string(), |name| exchange.account_string(name).to_string());
        Some((amount, format!("{what} {id} {way} {other}")))
    };
    match data {
        EventData::MoneyMoved(body) => {
            let (sign, what) =
                if body.direction == Transfer::Deposit { (1, "deposit") } else { (-1, "withdrawal") };
            Some((sign * { body.amount }.0, format!("{what}{}", operator(body.act))))
        }
        EventData::MoneyTransferred(body) if body.mode != TransferMode::Hold => {
            transferred("transfer", [body.debit, body.credit], { body.amount }.0)
        }
        EventData::HoldResolved(body) if { body.posted }.0 != 0 => {
            transferred("held transfer", [body.debit, body.credit], { body.posted }.0)
        }
        EventData::LegPosted(body) if { body.account } == account => {
            Some(({ body.amount }.0, format!("leg {} of {} of transfer {id}", body.nth, body.total)))
        }
        _ => None,
    }
}

/// The payment for a position. It has a posting even if it is zero, because that explains where the stake went.
fn settlement(body: &PositionSettled, terms: &InstrumentTerms) -> Posting {
    let (size, price) =
        (decimal(body.size, terms.quantity_decimals()), decimal({ body.price }.0, terms.price_decimals));
    let cause = format!("settlement of {size} {} at {price}", terms.symbol);
    Posting { amount: { body.paid }.0, causes: vec![cause], ..Posting::default() }
}

/// Describes a fill, bust or correction that involves the account.
fn trade(exchange: &Exchange, data: &EventData<'_>, account: AccountId) -> Option<String> {
    let changed = |side: &TradeSide, what: &str, act: OperatorAction| {
        ({ side.account } == account).then(|| format!("trade {} was {what}{}", { side.trade }, operator(act)))
    };
    match data {
        EventData::Filled(body) if { body.order.account } == account => {
            let terms = body.order.terms;
            let known = exchange.instrument(terms.instrument)?.terms;
            let way = if terms.side == Side::Buy { "bought" } else { "sold" };
            let quantity = decimal({ body.last_qty }.0, known.quantity_decimals());
            let price = decimal({ body.last_price }.0, known.price_decimals);
            Some(format!("trade {}: {way} {quantity} {} at {price}", { body.trade }, { known.symbol }))
        }
        EventData::TradeBusted(body) => changed(&{ body.trade }, "busted", body.act),
        EventData::TradeCorrected(body) => changed(&{ body.trade }, "corrected", body.act),
        _ => None,
    }
}

fn operator(act: OperatorAction) -> String {
    match (act.by.is_empty(), act.why.is_empty()) {
        (true, _) => String::new(),
        (false, true) => format!(" by {}", act.by),
        (false, false) => format!(" by {}: {}", act.by, act.why),
    }
}
