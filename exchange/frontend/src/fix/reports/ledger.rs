//! Encodes ledger events as LedgerReport (UX) messages.
//!
//! A client sees the balances of debit accounts, which are its own. A credit account may belong to another
//! participant, so its balance is shown only if the client owns it.

use super::{Report, codes};
use exchange_messages::batch::{Action, ActionKind, HistoryId, Label, RefusalDetail, Step};
use exchange_messages::event::{
    AccountOpened, EventData, HoldResolved, LegPosted, MoneySent, MoneyTransferred, RejectReason,
    SentResolved, TransferRejected, TransferRepeated,
};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{HoldAction, TransferMode};
use exchange_messages::{ClOrdId, CurrencyId, EventExtension, Money};
use fix::tags::{self, msg_type};
use fix::{Fields, Outbox, Session};
use wire::{Nanos, Seq};

/// LedgerResult (5015).
#[derive(Clone, Copy)]
enum LedgerResult {
    Done,
    /// The request duplicates an earlier one and was not executed again.
    Repeated,
    Rejected,
}

impl Report<'_> {
    /// Sends a LedgerReport (UX) for a ledger event. Returns false for any other event.
    pub(super) fn send_ledger<O: Outbox>(
        &self,
        fix: &mut Session<O>,
        now: Nanos,
        data: &EventData<'_>,
    ) -> bool {
        let mut send = |write: &dyn Fn(&mut Fields<'_>)| fix.send(now, msg_type::LEDGER_REPORT, |f| write(f));
        match data {
            EventData::AccountOpened(body) => send(&|f| self.account_opened(f, body)),
            EventData::MoneyTransferred(body) => send(&|f| self.money_transferred(f, body)),
            EventData::HoldResolved(body) => send(&|f| self.hold_resolved(f, body)),
            EventData::LegPosted(body) => send(&|f| self.leg_posted(f, body)),
            EventData::MoneySent(body) => send(&|f| self.money_sent(f, body)),
            EventData::SentResolved(body) => send(&|f| self.sent_resolved(f, body)),
            EventData::TransferRejected(body) => send(&|f| self.transfer_rejected(f, body)),
            EventData::TransferRepeated(body) => send(&|f| self.transfer_repeated(f, body)),
            EventData::AccountStatusChanged(body) => {
                // A status change made by an operator answers no client request, so it has no report.
                let Some(action) = Action::of_event(self.attached) else { return false };
                send(&|f| {
                    self.outcome(f, action.id(), Some(action.kind()), LedgerResult::Done);
                    f.u64(tags::ACCOUNT_NUMBER, { body.account }.0.into());
                })
            }
            _ => return false,
        };
        true
    }

    /// The fields that every report begins with.
    fn outcome(&self, f: &mut Fields<'_>, request: ClOrdId, kind: Option<ActionKind>, result: LedgerResult) {
        f.u64(tags::EXEC_ID, { self.header.outbound }.0);
        f.bytes(tags::LEDGER_REQ_ID, self.attached.string_of(request).as_bytes());
        f.str(tags::REF_MSG_TYPE, kind.map_or("", request_type));
        let result = match result {
            LedgerResult::Done => '0',
            LedgerResult::Repeated => '1',
            LedgerResult::Rejected => '8',
        };
        f.char(tags::LEDGER_RESULT, result);
        f.timestamp(tags::TRANSACT_TIME, self.header.timestamp);
        let Some(step) = self.batch_step() else { return };
        f.u64(tags::BATCH_ID, step.token);
        f.u64(tags::OPERATION_NUMBER, step.number.into());
        f.u64(tags::LOG_POSITION, step.position(self.header.outbound).0);
        f.u64(tags::REQUEST_HASH, step.fingerprint);
        if let Some(history) = self.attached.value::<HistoryId>() {
            f.u64(tags::HISTORY_ID, history.chain);
        }
    }

    /// If the event answers an operation in a client's ledger batch, returns the batch's token and the
    /// operation's number. Only such reports may carry tags 5030 and above, which clients with an older FIX
    /// dictionary would reject.
    fn batch_step(&self) -> Option<Step> {
        self.attached.value::<Step>().filter(|step| { step.token } != 0)
    }

    /// Whether the credit account belongs to the client.
    fn is_own_credit(&self) -> bool {
        self.attached.value::<Step>().is_some_and(|step| step.has(Step::OWN_CREDIT))
    }

    fn credit_available(&self, f: &mut Fields<'_>, currency: CurrencyId, available: Money) {
        if self.is_own_credit() && self.batch_step().is_some() {
            self.money(f, tags::CREDIT_AVAILABLE, currency, available);
        }
    }

    /// Writes the transfer code and reference from the attachments, for events whose body lacks them.
    fn label(&self, f: &mut Fields<'_>) {
        if let Some(Label { code, reference }) = self.attached.value() {
            own_fields(f, code, reference);
        }
    }

    fn money(&self, f: &mut Fields<'_>, tag: u32, currency: CurrencyId, amount: Money) {
        let decimals = self.context.instruments.currency(currency).map_or(0, |currency| currency.decimals);
        f.decimal(tag, amount.0, decimals);
    }

    fn currency(&self, f: &mut Fields<'_>, currency: CurrencyId) {
        if let Some(currency) = self.context.instruments.currency(currency) {
            f.bytes(tags::CURRENCY, currency.code.as_bytes());
        }
    }

    fn account_opened(&self, f: &mut Fields<'_>, opened: &AccountOpened) {
        self.outcome(f, opened.request, Some(ActionKind::Open), LedgerResult::Done);
        f.bytes(tags::LEDGER_ACCOUNT, self.attached.string_of(opened.name.to_id()).as_bytes());
        f.u64(tags::ACCOUNT_NUMBER, { opened.account }.0.into());
    }

    fn money_transferred(&self, f: &mut Fields<'_>, transferred: &MoneyTransferred) {
        let currency = transferred.currency;
        self.outcome(f, transferred.id, Some(ActionKind::Transfer), LedgerResult::Done);
        f.u64(tags::DEBIT_NUMBER, { transferred.debit }.0.into());
        f.u64(tags::CREDIT_NUMBER, { transferred.credit }.0.into());
        self.currency(f, currency);
        self.money(f, tags::TRANSFER_AMOUNT, currency, transferred.amount);
        let mode = match transferred.mode {
            TransferMode::Immediate => '1',
            TransferMode::Hold => '2',
        };
        f.char(tags::TRANSFER_MODE, mode);
        if { transferred.expires } != Nanos(0) {
            f.timestamp(tags::EXPIRE_TIME, transferred.expires);
        }
        self.money(f, tags::AVAILABLE_BALANCE, currency, transferred.debit_available);
        self.money(f, tags::WITHHELD_BALANCE, currency, transferred.debit_withheld);
        self.credit_available(f, currency, transferred.credit_available);
        own_fields(f, transferred.code, transferred.reference);
    }

    fn money_sent(&self, f: &mut Fields<'_>, sent: &MoneySent) {
        let currency = sent.currency;
        self.outcome(f, sent.id, Some(ActionKind::Remit), LedgerResult::Done);
        f.u64(tags::DEBIT_NUMBER, { sent.debit }.0.into());
        f.u64(tags::CREDIT_NUMBER, { sent.via }.0.into());
        self.currency(f, currency);
        self.money(f, tags::TRANSFER_AMOUNT, currency, sent.amount);
        // Report a cross-cluster transfer as a hold: the funds stay reserved until they arrive.
        f.char(tags::TRANSFER_MODE, '2');
        self.money(f, tags::AVAILABLE_BALANCE, currency, sent.debit_available);
        self.money(f, tags::WITHHELD_BALANCE, currency, sent.debit_withheld);
        own_fields(f, sent.code, sent.reference);
    }

    fn sent_resolved(&self, f: &mut Fields<'_>, resolved: &SentResolved) {
        self.outcome(f, resolved.id, Some(ActionKind::ResolveSent), LedgerResult::Done);
        f.bytes(tags::HOLD_ID, self.attached.string_of(resolved.sent).as_bytes());
        f.char(tags::HOLD_ACTION, hold_action(resolved.action));
        f.u64(tags::SENT_BY, { resolved.participant }.0.into());
        self.currency(f, resolved.currency);
        self.money(f, tags::TRANSFER_AMOUNT, resolved.currency, resolved.amount);
    }

    fn hold_resolved(&self, f: &mut Fields<'_>, resolved: &HoldResolved) {
        let (id, currency) = (resolved.id, resolved.currency);
        // The id is empty if no request caused the event, as when a hold expires. RefMsgType (372) is then
        // omitted.
        let kind = (!id.is_empty()).then_some(ActionKind::Resolve);
        self.outcome(f, id, kind, LedgerResult::Done);
        f.bytes(tags::HOLD_ID, self.attached.string_of(resolved.hold).as_bytes());
        f.char(tags::HOLD_ACTION, hold_action(resolved.action));
        f.u64(tags::DEBIT_NUMBER, { resolved.debit }.0.into());
        f.u64(tags::CREDIT_NUMBER, { resolved.credit }.0.into());
        self.currency(f, currency);
        self.money(f, tags::TRANSFER_AMOUNT, currency, resolved.posted);
        self.money(f, tags::RELEASED_AMOUNT, currency, resolved.released);
        self.money(f, tags::AVAILABLE_BALANCE, currency, resolved.debit_available);
        self.money(f, tags::WITHHELD_BALANCE, currency, resolved.debit_withheld);
        self.credit_available(f, currency, resolved.credit_available);
        self.label(f);
        if let Some(reason) = resolved.refusal() {
            f.u64(tags::LEDGER_REJ_REASON, reason as u64);
            f.str(tags::TEXT, reject_text(reason));
        }
    }

    fn leg_posted(&self, f: &mut Fields<'_>, leg: &LegPosted) {
        let (currency, amount) = (leg.currency, leg.amount);
        self.outcome(f, leg.id, Some(ActionKind::Legs), LedgerResult::Done);
        f.u64(tags::ACCOUNT_NUMBER, { leg.account }.0.into());
        self.currency(f, currency);
        self.money(f, tags::TRANSFER_AMOUNT, currency, amount);
        if amount < Money(0) || self.is_own_credit() {
            self.money(f, tags::AVAILABLE_BALANCE, currency, leg.available);
            self.money(f, tags::WITHHELD_BALANCE, currency, leg.withheld);
        }
        self.label(f);
        f.u64(tags::LEG_NUMBER, leg.nth.into());
        f.u64(tags::LEG_COUNT, leg.total.into());
    }

    fn transfer_rejected(&self, f: &mut Fields<'_>, rejected: &TransferRejected) {
        self.outcome(f, rejected.id, ActionKind::of(rejected.kind), LedgerResult::Rejected);
        first_request(f, rejected.first);
        if rejected.leg != 0 {
            f.u64(tags::LEG_NUMBER, rejected.leg.into());
        }
        f.u64(tags::LEDGER_REJ_REASON, rejected.reason as u64);
        if let Some(detail) = rejected.detail() {
            if self.batch_step().is_some() {
                f.u64(tags::LEDGER_REJ_DETAIL, detail as u64);
            }
            return f.str(tags::TEXT, detail_text(detail).unwrap_or(reject_text(rejected.reason)));
        }
        if let Some(EventExtension::MovedTo(account)) = self.extension
            && let Some(cluster) = account.cluster()
        {
            f.text(
                tags::TEXT,
                format_args!("the account is in the cluster {cluster} now: send the request there"),
            );
            return;
        }
        let is_of_cluster = rejected.kind == ActionKind::Remit as u8 && rejected.leg == 2;
        let text = if is_of_cluster { NO_SUCH_CLUSTER } else { reject_text(rejected.reason) };
        f.str(tags::TEXT, text);
    }

    fn transfer_repeated(&self, f: &mut Fields<'_>, repeated: &TransferRepeated) {
        self.outcome(f, repeated.id, ActionKind::of(repeated.kind), LedgerResult::Repeated);
        first_request(f, repeated.first);
        // Report the amount in minor units, because the event does not name the currency.
        f.decimal(tags::TRANSFER_UNITS, { repeated.amount }.0, 0);
    }
}

/// Text (58) for when the account that represents the destination cluster is missing or accepts no funds.
const NO_SUCH_CLUSTER: &str =
    "no money can be sent to ToCluster(5027) from here: check its spelling, or ask the exchange";

/// HoldAction (5012).
const fn hold_action(action: HoldAction) -> char {
    match action {
        HoldAction::Post => '1',
        HoldAction::Void => '2',
        HoldAction::Expire => '3',
    }
}

/// Writes the client-defined transfer code and reference, if set.
fn own_fields(f: &mut Fields<'_>, code: u16, reference: [u8; 16]) {
    if code != 0 {
        f.u64(tags::TRANSFER_CODE, code.into());
    }
    if reference != [0; 16] {
        f.text(tags::TRANSFER_REFERENCE, format_args!("{:032x}", u128::from_be_bytes(reference)));
    }
}

fn first_request(f: &mut Fields<'_>, first: Seq) {
    if first != Seq(0) {
        f.u64(tags::FIRST_REQUEST, first.0);
    }
}

/// Returns the MsgType (35) of the FIX request that asks for this kind of ledger action.
const fn request_type(kind: ActionKind) -> &'static str {
    match kind {
        ActionKind::Open => msg_type::OPEN_ACCOUNT_REQUEST,
        ActionKind::Transfer | ActionKind::Remit => msg_type::TRANSFER_REQUEST,
        ActionKind::Resolve | ActionKind::ResolveSent => msg_type::RESOLVE_HOLD_REQUEST,
        ActionKind::Legs => msg_type::TRANSFER_LEGS_REQUEST,
        _ => msg_type::LEDGER_BATCH_REQUEST,
    }
}

/// Text (58) of a rejection with LedgerRejDetail (5034).
const fn detail_text(detail: RefusalDetail) -> Option<&'static str> {
    Some(match detail {
        RefusalDetail::LinkedFailed => "another operation of the chain was rejected: see its report",
        RefusalDetail::InvalidChain => {
            "the chain has no end, has an id twice, mixes or changes API keys, or has an operation with another cluster: nothing was done"
        }
        RefusalDetail::UpperBound => "the credit account would exceed its upper bound",
        RefusalDetail::NoCreditRight => {
            "this participant may not give credit: an operator allows it with `lockstep ledger-rights`"
        }
        RefusalDetail::SetByOperator => {
            "an operator has set the account's status, and only an operator changes it"
        }
        RefusalDetail::TransitAccount => {
            "the account stands for another cluster: send money there with ToCluster(5027)"
        }
        RefusalDetail::ReservedName => {
            "this name is reserved for another cluster, participant or service: choose another one"
        }
        RefusalDetail::LinkChanged => "the link to the other cluster has changed: read it again",
        RefusalDetail::BooksClosed => "the books are closed at this value date: choose a later one",
        RefusalDetail::DateTooLate => "the value date must be before the year 2100",
        _ => return None,
    })
}

/// Text (58) of a rejection by the ledger.
const fn reject_text(reason: RejectReason) -> &'static str {
    match reason {
        RejectReason::UnknownAccount => "there is no such account: open it first",
        RejectReason::AccountNotPermitted => "the debit account is not of the session's participant",
        RejectReason::InsufficientFunds => "the debit account has insufficient funds",
        RejectReason::AlreadyDefined => "LedgerAccount(5002) is taken: choose another name",
        RejectReason::OutOfRange => {
            "an amount is above the limit, LedgerAccount(5002) is all digits or has invisible characters, or LedgerReqID(5001) begins with ~>"
        }
        RejectReason::IdReused => {
            "LedgerReqID(5001) was used for another request of this participant: give each request its own"
        }
        RejectReason::DuplicateClOrdId => {
            "LedgerReqID(5001) was used long ago, by the request in FirstRequest(5025): nothing is done again"
        }
        RejectReason::BookFull => {
            "this participant has as many accounts, balances or open holds as it may have: nothing was done"
        }
        RejectReason::IdUnchecked => {
            "LedgerReqID(5001) could not be compared with the oldest ones: send the request again as it is"
        }
        RejectReason::UnknownHold => "HoldID(5011) names no open hold of this participant",
        RejectReason::Unbalanced => "the amounts do not add up to zero, or an account is named twice",
        other => codes::reject_text(other),
    }
}
