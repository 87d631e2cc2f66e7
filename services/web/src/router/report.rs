//! The protocol-independent result of a ledger operation, and a parser for its FIX form, LedgerReport (UX).

use fix::Message;
use fix::tags;
use smallvec::SmallVec;
use wire::batch::{HistoryId, RefusalDetail};
use wire::event::RejectReason;
use wire::{AccountId, CurrencyCode, Money, Outbound, Seq};
use zerocopy::TryFromBytes;

/// The engine's result for one ledger operation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LedgerReport {
    /// The operation's last event.
    pub(crate) event: Outbound,
    /// The log position from which reads include the operation's effect.
    pub(crate) position: Outbound,
    pub(crate) result: LedgerResult,
    /// A more specific cause for a rejection.
    pub(crate) detail: Option<RefusalDetail>,
    /// The engine's hash of this request. Since rules version 6.
    pub(crate) fingerprint: Option<u64>,
    /// Identifies this cluster's log in the current epoch, so that the caller can later detect that a restore
    /// has undone this result. Present only if the operation names a partner cluster.
    pub(crate) history: Option<HistoryId>,
    /// For a retry, the command that first used this id, whether it was executed or rejected.
    pub(crate) first: Option<Seq>,
    /// The amount moved or put on hold. For a multi-leg transfer, the sum of the credits.
    pub(crate) amount: Option<Money>,
    /// The currency of the amount and the balances. The report for a retry omits it.
    pub(crate) currency: Option<CurrencyCode>,
    /// The resulting balances of the requester's own accounts.
    pub(crate) balances: SmallVec<[ReportedBalance; 2]>,
    /// The fields used to match a FIX report to its request.
    pub(super) executed: ExecutedFields,
}

/// Whether the engine executed or rejected a ledger operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LedgerResult {
    #[default]
    Done,
    /// The operation is a retry of an executed one, and had no further effect.
    Repeated,
    Rejected {
        reason: RejectReason,
        leg: u8,
    },
}

/// A balance after an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportedBalance {
    pub(crate) account: AccountId,
    pub(crate) available: Money,
    /// The reserved balance. Not reported for a transfer's credit account, where it does not change.
    pub(crate) withheld: Option<Money>,
}

/// The fields of a FIX LedgerReport that describe the executed request. A report names its request only by
/// id, so these fields are compared to tell apart two requests that used the same id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ExecutedFields {
    pub(super) msg_type: Vec<u8>,
    /// The debit and credit account numbers. For a multi-leg transfer or an account opening, the first is the
    /// last leg's account or the new account.
    pub(super) accounts: [u32; 2],
    /// The FIX field TransferAmount. For a multi-leg transfer, which has one report per leg, it is the last
    /// leg's.
    pub(super) amount: Option<Money>,
    /// TransferMode, HoldAction or LegCount.
    pub(super) choice: Vec<u8>,
    pub(super) hold: Vec<u8>,
}

/// Merges the consecutive per-leg reports of a multi-leg transfer into one.
#[derive(Debug, Default)]
pub(super) struct ReportReader {
    earlier_legs: Option<LedgerReport>,
}

impl ReportReader {
    /// Reads one LedgerReport message. Returns `None` if more legs follow, or if the message is malformed.
    pub(super) fn read(&mut self, message: &Message<'_>) -> Option<LedgerReport> {
        let mut report = read_message(message)?;
        let Ok(count) = message.u64(tags::LEG_COUNT) else { return Some(report) };
        let leg = message.u64(tags::LEG_NUMBER).ok()?;
        report.amount = report.amount.max(Some(Money(0)));
        if let Some(mut earlier) = self.earlier_legs.take().filter(|_| leg > 1) {
            earlier.balances.append(&mut report.balances);
            (report.position, report.balances) = (earlier.position, earlier.balances);
            report.amount = earlier.amount.zip(report.amount).map(|(a, b)| Money(a.0.saturating_add(b.0)));
        }
        if leg == count {
            return Some(report);
        }
        self.earlier_legs = Some(report);
        None
    }
}

fn read_message(message: &Message<'_>) -> Option<LedgerReport> {
    let get = |tag| message.get(tag).unwrap_or_default();
    let number = |tag| message.u64(tag).ok();
    let narrow = |tag| number(tag).and_then(|number| u32::try_from(number).ok()).unwrap_or(0);
    let byte = |tag| number(tag).and_then(|number| u8::try_from(number).ok());
    // The gateway always writes all of the currency's decimals, so dropping the point yields minor units.
    let money = |tag| message.str(tag).ok()?.replacen('.', "", 1).parse().ok().map(Money);
    let event = Outbound(number(tags::EXEC_ID)?);
    let result = match message.get(tags::LEDGER_RESULT)? {
        b"0" => LedgerResult::Done,
        b"1" => LedgerResult::Repeated,
        _ => LedgerResult::Rejected {
            reason: RejectReason::try_read_from_bytes(&[byte(tags::LEDGER_REJ_REASON)?]).ok()?,
            leg: byte(tags::LEG_NUMBER).unwrap_or(0),
        },
    };
    let accounts =
        [narrow(tags::DEBIT_NUMBER).max(narrow(tags::ACCOUNT_NUMBER)), narrow(tags::CREDIT_NUMBER)];
    let balance = |account, available, withheld| {
        Some(ReportedBalance { account: AccountId(account), available: money(available)?, withheld })
    };
    let balance = balance(accounts[0], tags::AVAILABLE_BALANCE, money(tags::WITHHELD_BALANCE));
    let amount = money(tags::TRANSFER_UNITS).or_else(|| money(tags::TRANSFER_AMOUNT));
    let choice = [tags::HOLD_ACTION, tags::TRANSFER_MODE, tags::LEG_COUNT];
    Some(LedgerReport {
        event,
        position: event,
        result,
        detail: None,
        fingerprint: None,
        history: None,
        first: number(tags::FIRST_REQUEST).map(Seq),
        amount,
        currency: message.get(tags::CURRENCY).and_then(|code| CurrencyCode::new(code).ok()),
        balances: balance.into_iter().collect(),
        executed: ExecutedFields {
            msg_type: get(tags::REF_MSG_TYPE).into(),
            accounts,
            amount,
            choice: choice.into_iter().find_map(|tag| message.get(tag)).unwrap_or_default().into(),
            hold: get(tags::HOLD_ID).into(),
        },
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use fix::FieldTable;

    /// Hands a message with these fields to a function.
    pub(in crate::router) fn with_message<T>(fields: &str, read: impl FnOnce(&Message<'_>) -> T) -> T {
        let bytes = format!("8=FIX.4.4|9=1|{fields}|10=000|").replace('|', "\x01");
        read(&FieldTable::new().parse(bytes.as_bytes()))
    }

    #[test]
    fn the_reports_of_legs_are_one_answer() {
        let mut reader = ReportReader::default();
        let mut leg = |nth: u8, more: &str| {
            let fields = format!("35=UX|17={}|5015=0|5016={nth}|15=USD|{more}|5022={nth}|5023=3", 9 + nth);
            with_message(&fields, |message| reader.read(message))
        };
        // The first two legs are left over from a lost connection, and must be discarded.
        assert_eq!((leg(1, "5005=-9.00|5019=0.00|5020=0.00"), leg(2, "5005=8.00")), (None, None));
        assert_eq!((leg(1, "5005=-3.00|5019=-0.50|5020=1.00"), leg(2, "5005=2.75")), (None, None));
        let report = leg(3, "5005=0.25|5019=0.25|5020=0.00").expect("the last leg");
        assert_eq!(
            (report.event, report.position, report.amount),
            (Outbound(12), Outbound(10), Some(Money(300)))
        );
        let balance = |account, available, withheld| ReportedBalance {
            account: AccountId(account),
            available: Money(available),
            withheld: Some(Money(withheld)),
        };
        assert_eq!(report.balances[..], [balance(1, -50, 100), balance(3, 25, 0)]);
    }
}
