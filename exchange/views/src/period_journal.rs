//! Collects the lines of a period's journal for an accountant: every change of a balance, with its cause and the date at
//! which it counts.

use crate::journal::transaction_id;
use crate::ledger::Ledger;
use decimals::amount::format;
use exchange_control::period_report::{Entry, Holder};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::Transfer;
use exchange_messages::{AccountId, EventData, ExchangeEvent};
use orders::{OrderManager, TransferDetails, TransferTracker};
use std::ops::Range;
use std::rc::Rc;
use wire::{Event, Nanos, Outbound};

/// A change of one balance.
#[derive(Debug)]
pub struct JournalLine {
    /// The instant at which it counts.
    pub counts_at: Nanos,
    /// Which date that is: `log_time`, `value_date`, or `start of open period`.
    pub counts_by: &'static str,
    /// The log time.
    pub booked: Nanos,
    /// The position in the log.
    pub seq: Outbound,
    /// The kind of its cause, such as `transfer` or `trade`.
    pub kind: &'static str,
    /// The id of the transfer, hold, deposit or trade. It is empty if there is none.
    pub id: String,
    /// The account's name or number, a house account, or a contract's pool.
    pub account: String,
    /// The currency's code or the instrument's symbol.
    pub asset: String,
    /// The amount, which is negative for a debit.
    pub amount: String,
    /// What the sender has attached.
    pub details: TransferDetails,
}

/// What the entries of one event share.
#[derive(Debug)]
struct Cause {
    kind: &'static str,
    id: String,
    details: TransferDetails,
}

#[derive(Clone, Debug)]
pub(crate) struct PeriodJournal {
    period: Range<Nanos>,
    transfers: TransferTracker,
    entries: Vec<(Entry, Rc<Cause>)>,
}

fn counts_at(entry: &Entry) -> Nanos {
    entry.value_date.unwrap_or(entry.booked)
}

impl PeriodJournal {
    pub(crate) fn new(period: Range<Nanos>) -> Self {
        Self { period, transfers: TransferTracker::default(), entries: Vec::new() }
    }

    /// Takes the next event with its entries. It must see all events, since an earlier hold may be posted in the period.
    pub(crate) fn add(&mut self, event: &Event<'_>, entries: impl Iterator<Item = Entry>) {
        if event.header().copied().is_some() {
            return;
        }
        let details = self.transfers.apply(event);
        let mut entries = entries.filter(|entry| self.period.contains(&counts_at(entry))).peekable();
        if entries.peek().is_none() {
            return;
        }
        let key = details.movement_id.unwrap_or_else(|| transaction_id(event));
        let own_id = || event.attachments().string_of(key).to_string();
        let direction = |way| if way == Transfer::Deposit { "deposit" } else { "withdrawal" };
        let (kind, id) = match event.data() {
            Ok(EventData::MoneyMoved(body)) => (direction(body.direction), own_id()),
            Ok(EventData::SharesMoved(body)) => (direction(body.direction), own_id()),
            Ok(EventData::HoldResolved(_)) => ("post", own_id()),
            Ok(EventData::MoneyTransferred(_) | EventData::LegPosted(_)) => {
                (if details.reverses.is_some() { "reversal" } else { "transfer" }, own_id())
            }
            Ok(EventData::Filled(body)) => ("trade", { body.trade }.to_string()),
            Ok(EventData::TradeBusted(body)) => ("bust", { body.trade.trade }.to_string()),
            Ok(EventData::TradeCorrected(body)) => ("correction", { body.trade.trade }.to_string()),
            _ => ("settlement", String::new()),
        };
        let cause = Rc::new(Cause { kind, id, details });
        self.entries.extend(entries.map(|entry| (entry, Rc::clone(&cause))));
    }

    /// The lines, ordered by the instant at which they count, and then as in the log.
    pub(crate) fn into_lines(
        mut self,
        name_of: impl Fn(AccountId) -> Option<String>,
        ledger: Ledger,
        orders: OrderManager,
    ) -> impl Iterator<Item = JournalLine> {
        self.entries.sort_by_key(|(entry, _)| counts_at(entry));
        self.entries.into_iter().map(move |(entry, cause)| {
            let (asset, decimals) = ledger.describe(&orders, entry.asset);
            JournalLine {
                counts_at: counts_at(&entry),
                counts_by: match entry.value_date {
                    None => "log_time",
                    date if date == cause.details.value_date => "value_date",
                    Some(_) => "start of open period",
                },
                booked: entry.booked,
                seq: entry.seq,
                kind: cause.kind,
                id: cause.id.clone(),
                account: match entry.holder {
                    Holder::Account(account) => name_of(account).unwrap_or_else(|| account.to_string()),
                    Holder::Pool(contract) => format!("pool of contract {contract}"),
                    Holder::Fees => "fees".to_owned(),
                    Holder::Bank => "bank".to_owned(),
                },
                asset,
                amount: format(entry.amount, decimals),
                details: cause.details.clone(),
            }
        })
    }
}
