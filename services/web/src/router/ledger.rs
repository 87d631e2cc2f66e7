//! Ledger requests over FIX, one message each, as used under rules versions 3 to 5.
//!
//! The engine executes each id at most once, so a request is simply resent after a lost connection.

use super::report::{LedgerReport, LedgerResult};
use super::session::FixClient;
use fix::tags::{self, msg_type};
use fix::{Fields, Message};
use wire::batch::{self, Action, Operation};
use wire::event::RejectReason;
use wire::terms::{AmountRule, HoldAction, MAX_LEGS, TransferLeg, TransferMode};
use wire::{AccountId, AccountName, ClOrdId, CurrencyCode, CurrencyId, Money, ParticipantId};
use zerocopy::TryFromBytes;

/// A currency's id, code and decimals, as needed to parse and encode amounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Currency {
    pub(crate) id: CurrencyId,
    pub(crate) code: CurrencyCode,
    pub(crate) decimals: u8,
}

/// A request to the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LedgerRequest {
    /// OpenAccountRequest (UA).
    Open(AccountName),
    /// TransferRequest (UT).
    Transfer(TransferTerms),
    /// ResolveHoldRequest (UR). A post without an amount posts the whole hold.
    Resolve { hold: ClOrdId, action: HoldAction, amount: Option<(Money, Currency)> },
    /// TransferLegsRequest (UL). Unused legs are empty.
    Legs { legs: [TransferLeg; MAX_LEGS], currency: Currency },
    /// TransferRequest (UT) with ToCluster (5027).
    Send(SendTerms),
    /// ResolveHoldRequest (UR) with SentBy (5028). Posts a cross-cluster transfer, or voids it with `reason`.
    ResolveSent {
        participant: ParticipantId,
        sent: ClOrdId,
        action: HoldAction,
        reason: Option<RejectReason>,
    },
}

/// A transfer to another cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SendTerms {
    pub(crate) debit: AccountName,
    /// The local transit account for the destination cluster.
    pub(crate) via: AccountName,
    /// The credit account in the destination cluster.
    pub(crate) credit: AccountName,
    pub(crate) amount: Money,
    pub(crate) currency: Currency,
    pub(crate) code: u16,
    pub(crate) reference: [u8; 16],
}

/// A transfer between two accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TransferTerms {
    pub(crate) debit: AccountName,
    pub(crate) credit: AccountName,
    pub(crate) amount: Money,
    pub(crate) currency: Currency,
    pub(crate) mode: TransferMode,
    pub(crate) rule: AmountRule,
    /// Seconds after which a hold expires; 0 for never.
    pub(crate) timeout: u32,
    pub(crate) code: u16,
    pub(crate) reference: [u8; 16],
}

/// The outcome of a request to the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LedgerOutcome {
    /// The engine executed or rejected the request.
    Reported(Box<LedgerReport>),
    /// A gateway rejected the request, so it never reached the sequencer.
    GatewayRejected {
        /// The gateway's text.
        reason: String,
        /// Whether a retry may succeed soon.
        retryable: bool,
    },
    /// The connection was lost, so the request may or may not have been executed.
    Lost,
}

impl LedgerRequest {
    /// Converts an operation whose amounts are in `currency`. Returns `None` if the operation needs features
    /// that only batches support.
    pub(crate) fn of(operation: &Operation<'_>, currency: Option<Currency>) -> Option<Self> {
        let attachments = usize::from(!operation.legs().is_empty());
        if operation.is_linked || operation.attachments.iter().count() > attachments {
            return None;
        }
        Some(match operation.action {
            Action::Open(open) => Self::Open(open.name),
            Action::Transfer(&batch::Transfer {
                debit,
                credit,
                amount,
                mode,
                rule,
                timeout,
                code,
                reference,
                ..
            }) => {
                let currency = currency?;
                Self::Transfer(TransferTerms {
                    debit,
                    credit,
                    amount,
                    currency,
                    mode,
                    rule,
                    timeout,
                    code,
                    reference,
                })
            }
            Action::Remit(&batch::Remit { debit, via, credit, amount, code, reference, .. }) => {
                Self::Send(SendTerms { debit, via, credit, amount, currency: currency?, code, reference })
            }
            Action::Resolve(&batch::Resolve { hold, amount, action, .. }) => {
                let amount = if amount == Money(0) { None } else { Some((amount, currency?)) };
                Self::Resolve { hold, action, amount }
            }
            Action::ResolveSent(&batch::ResolveSent { participant, sent, action, reason, .. }) => {
                let reason = RejectReason::try_read_from_bytes(&[reason]).ok();
                Self::ResolveSent { participant, sent, action, reason }
            }
            Action::Legs(&batch::Legs { code: 0, reference, .. }) if reference == [0; 16] => {
                let mut legs = [TransferLeg::default(); MAX_LEGS];
                for (at, leg) in operation.legs().iter().enumerate() {
                    let amount = i64::try_from({ leg.amount }.0).ok()?;
                    *legs.get_mut(at)? = TransferLeg { account: leg.account, amount };
                }
                Self::Legs { legs, currency: currency? }
            }
            _ => return None,
        })
    }

    /// MsgType (35).
    pub(crate) const fn msg_type(&self) -> &'static str {
        match self {
            Self::Open(_) => msg_type::OPEN_ACCOUNT_REQUEST,
            Self::Transfer(_) | Self::Send(_) => msg_type::TRANSFER_REQUEST,
            Self::Resolve { .. } | Self::ResolveSent { .. } => msg_type::RESOLVE_HOLD_REQUEST,
            Self::Legs { .. } => msg_type::TRANSFER_LEGS_REQUEST,
        }
    }

    /// Writes the body of the message.
    pub(super) fn write(&self, id: ClOrdId, f: &mut Fields<'_>) {
        f.bytes(tags::LEDGER_REQ_ID, id.text().as_bytes());
        match self {
            Self::Open(name) => f.bytes(tags::LEDGER_ACCOUNT, name.text().as_bytes()),
            Self::Transfer(terms) => terms.write(f),
            Self::Send(terms) => terms.write(f),
            Self::ResolveSent { participant, sent, action, reason } => {
                f.bytes(tags::HOLD_ID, sent.text().as_bytes());
                f.char(tags::HOLD_ACTION, if *action == HoldAction::Post { '1' } else { '2' });
                f.u64(tags::SENT_BY, participant.0.into());
                if let Some(reason) = reason {
                    f.u64(tags::LEDGER_REJ_REASON, *reason as u64);
                }
            }
            Self::Resolve { hold, action, amount } => {
                f.bytes(tags::HOLD_ID, hold.text().as_bytes());
                f.char(tags::HOLD_ACTION, if *action == HoldAction::Post { '1' } else { '2' });
                if let Some((amount, currency)) = amount {
                    f.decimal(tags::TRANSFER_AMOUNT, amount.0, currency.decimals);
                    f.bytes(tags::CURRENCY, currency.code.as_bytes());
                }
            }
            Self::Legs { currency, .. } => {
                f.bytes(tags::CURRENCY, currency.code.as_bytes());
                f.u64(tags::NO_LEDGER_LEGS, self.legs().len() as u64);
                for leg in self.legs() {
                    f.bytes(tags::LEDGER_ACCOUNT, leg.account.text().as_bytes());
                    f.decimal(tags::LEG_AMOUNT, leg.amount, currency.decimals);
                }
            }
        }
    }

    /// The legs in use.
    fn legs(&self) -> &[TransferLeg] {
        let Self::Legs { legs, .. } = self else { return &[] };
        &legs[..legs.iter().position(|leg| leg.account.is_empty()).unwrap_or(MAX_LEGS)]
    }

    /// Whether a report matches this request, as opposed to an earlier one with the same id. `number_of`
    /// resolves account names; an account that it does not know counts as matching.
    pub(crate) fn was_executed_as(
        &self,
        report: &LedgerReport,
        number_of: impl Fn(AccountName) -> Option<AccountId>,
    ) -> bool {
        let done = &report.executed;
        let is_money = |value: i128, currency: &Currency| {
            (report.currency, done.amount) == (Some(currency.code), Some(Money(value)))
        };
        let is_account =
            |at: usize, name| number_of(name).is_none_or(|AccountId(number)| done.accounts[at] == number);
        let is_type = done.msg_type == self.msg_type().as_bytes();
        if report.result == LedgerResult::Repeated {
            // The engine reports a retry only after comparing all of its fields with the original. Such a
            // report carries only the amount, in minor units, so compare just that and the message type.
            return is_type
                && match self {
                    Self::Transfer(TransferTerms { rule: AmountRule::Exact, amount, .. })
                    | Self::Send(SendTerms { amount, .. }) => done.amount == Some(*amount),
                    _ => true,
                };
        }
        is_type
            && match self {
                Self::Open(name) => is_account(0, *name),
                Self::Transfer(terms) => {
                    let is_amount =
                        terms.rule == AmountRule::UpToAvailable || is_money(terms.amount.0, &terms.currency);
                    is_amount
                        && done.choice == mode(terms.mode).as_bytes()
                        && is_account(0, terms.debit)
                        && is_account(1, terms.credit)
                }
                Self::Send(terms) => {
                    is_money(terms.amount.0, &terms.currency)
                        && is_account(0, terms.debit)
                        && is_account(1, terms.via)
                }
                Self::ResolveSent { sent, action, .. } => {
                    done.hold == sent.text().as_bytes()
                        && (done.choice == b"1") == (*action == HoldAction::Post)
                }
                Self::Resolve { hold, action, amount } => {
                    done.hold == hold.text().as_bytes()
                        && (done.choice == b"1") == (*action == HoldAction::Post)
                        && amount.is_none_or(|(amount, currency)| is_money(amount.0, &currency))
                }
                Self::Legs { currency, .. } => {
                    self.legs().last().is_some_and(|leg| {
                        is_money(leg.amount.into(), currency) && is_account(0, leg.account)
                    }) && done.choice == self.legs().len().to_string().as_bytes()
                }
            }
    }
}

const fn mode(mode: TransferMode) -> &'static str {
    match mode {
        TransferMode::Immediate => "1",
        TransferMode::Hold => "2",
    }
}

impl TransferTerms {
    fn write(&self, f: &mut Fields<'_>) {
        f.bytes(tags::DEBIT_ACCOUNT, self.debit.text().as_bytes());
        f.bytes(tags::CREDIT_ACCOUNT, self.credit.text().as_bytes());
        f.decimal(tags::TRANSFER_AMOUNT, self.amount.0, self.currency.decimals);
        f.bytes(tags::CURRENCY, self.currency.code.as_bytes());
        f.str(tags::TRANSFER_MODE, mode(self.mode));
        if self.timeout > 0 {
            f.u64(tags::HOLD_TIMEOUT, self.timeout.into());
        }
        if self.rule == AmountRule::UpToAvailable {
            f.char(tags::AMOUNT_RULE, '2');
        }
        write_own_fields(f, self.code, self.reference);
    }
}

impl SendTerms {
    fn write(&self, f: &mut Fields<'_>) {
        f.bytes(tags::DEBIT_ACCOUNT, self.debit.text().as_bytes());
        f.bytes(tags::CREDIT_ACCOUNT, self.credit.text().as_bytes());
        f.decimal(tags::TRANSFER_AMOUNT, self.amount.0, self.currency.decimals);
        f.bytes(tags::CURRENCY, self.currency.code.as_bytes());
        f.bytes(tags::TO_CLUSTER, self.via.cluster().unwrap_or_default().as_bytes());
        write_own_fields(f, self.code, self.reference);
    }
}

/// Writes the client-defined code and reference, if set.
fn write_own_fields(f: &mut Fields<'_>, code: u16, reference: [u8; 16]) {
    if code > 0 {
        f.u64(tags::TRANSFER_CODE, code.into());
    }
    if reference != [0; 16] {
        f.text(tags::TRANSFER_REFERENCE, format_args!("{:032x}", u128::from_be_bytes(reference)));
    }
}

impl FixClient {
    /// Handles the outcome of a request to the ledger. Returns false for any other message.
    pub(super) fn handle_ledger_message(&mut self, message: &Message<'_>) -> bool {
        let get = |tag| message.get(tag).unwrap_or_default();
        let session = self.config.session;
        if message.msg_type() == msg_type::LEDGER_REPORT.as_bytes() {
            let Some(report) = self.reports.read(message) else { return true };
            if let Some(Ok(id)) = message.get(tags::LEDGER_REQ_ID).map(ClOrdId::encode) {
                self.ledger.resolve(session, id, LedgerOutcome::Reported(Box::new(report)));
            }
            return true;
        }
        if message.msg_type() != msg_type::BUSINESS_MESSAGE_REJECT.as_bytes()
            || !get(tags::REF_MSG_TYPE).starts_with(b"U")
        {
            return false;
        }
        let reason = String::from_utf8_lossy(get(tags::TEXT)).into_owned();
        let retryable = get(tags::BUSINESS_REJECT_REASON) != b"3";
        if let Ok(id) = ClOrdId::encode(get(tags::BUSINESS_REJECT_REF_ID)) {
            self.ledger.resolve(session, id, LedgerOutcome::GatewayRejected { reason, retryable });
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::router::report::ReportReader;
    use crate::router::report::tests::with_message;

    fn name(text: &str) -> AccountName {
        AccountName::encode(text.as_bytes()).expect("short")
    }

    fn transfer(amount: i128) -> LedgerRequest {
        let currency =
            Currency { id: CurrencyId(1), code: CurrencyCode::new(b"USD").expect("short"), decimals: 2 };
        LedgerRequest::Transfer(TransferTerms {
            debit: name("alice"),
            credit: name("bob"),
            amount: Money(amount),
            currency,
            mode: TransferMode::Immediate,
            rule: AmountRule::Exact,
            timeout: 0,
            code: 0,
            reference: [0; 16],
        })
    }

    fn report(text: &str) -> Option<LedgerReport> {
        with_message(&format!("35=UX|{text}"), |message| ReportReader::default().read(message))
    }

    #[test]
    fn a_transfer_is_written_with_the_decimals_of_its_currency() {
        let mut bytes = Vec::new();
        transfer(1250).write(ClOrdId::new(b"t-1").expect("short"), &mut Fields::new(&mut bytes));
        let text = String::from_utf8(bytes).expect("digits and letters").replace('\x01', "|");
        assert_eq!(text, "5001=t-1|5003=alice|5004=bob|5005=12.50|15=USD|5006=1|");
    }

    #[test]
    fn a_report_about_another_request_with_the_same_id_is_recognised() {
        let done = "17=9|5001=t-1|372=UT|5015=0|5017=7|5018=8|15=USD|5005=12.50|5006=1";
        let report = report(done).expect("complete");
        let number = |at: AccountName| Some(AccountId(if at == name("alice") { 7 } else { 8 }));
        assert!(transfer(1250).was_executed_as(&report, number));
        assert!(transfer(1250).was_executed_as(&report, |_| None));
        assert!(!transfer(1251).was_executed_as(&report, number));
        assert!(!transfer(1250).was_executed_as(&report, |_| Some(AccountId(7))));
        let again = self::report("17=10|5001=t-1|372=UT|5015=1|5025=3|5026=1250").expect("complete");
        assert!(transfer(1250).was_executed_as(&again, number));
        assert!(!transfer(1251).was_executed_as(&again, number));
    }
}
