//! Maps ledger rejections to HTTP errors.

use crate::api::problem::{Code, Problem};
use crate::api::refusals;
use axum::http::StatusCode;
use exchange_control::period_report::iso;
use exchange_messages::AttachmentKind;
use exchange_messages::batch::{Action, Operation, RefusalDetail};
use exchange_messages::event::RejectReason;
use views::ExchangeState;
use wire::Nanos;
use zerocopy::TryFromBytes;

/// The error for a request that the ledger rejected.
pub(super) fn of(reason: RejectReason) -> Problem {
    use RejectReason as R;
    let rejected = |code, detail: &str| Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail);
    match reason {
        R::UnknownAccount => rejected(Code::UnknownAccount, "there is no such account: open it first"),
        R::AccountNotPermitted => Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "the debit account does not belong to this key's owner",
        ),
        R::InsufficientFunds => rejected(Code::InsufficientFunds, "the debit account has insufficient funds"),
        R::AccountStatus => {
            rejected(Code::AccountStatus, "an account is frozen or closed, or may only receive")
        }
        R::AccountMoved => moved(None),
        R::AccountInUse => Problem::new(
            StatusCode::CONFLICT,
            Code::AccountInUse,
            "the account has money, positions or open holds: empty it before you close it. GET /v1/wallet/holds?to_account= lists the holds towards it, which their payers or the exchange can void",
        ),
        R::UnknownCurrency => rejected(Code::UnknownCurrency, "there is no such currency"),
        R::AlreadyDefined => {
            Problem::new(StatusCode::CONFLICT, Code::AccountExists, "this name is taken: choose another one")
        }
        R::Unbalanced => {
            rejected(Code::Unbalanced, "the amounts do not add up to zero, or an account is named twice")
        }
        R::UnknownHold => unknown_hold(),
        R::IdReused => reused(),
        R::OutOfRange => rejected(
            Code::InvalidField,
            "an amount is above the limit, the name of the account consists of digits only or has a blank at an end or an invisible character, or the transaction_id begins with ~>",
        ),
        R::DuplicateClOrdId => reused(),
        R::BookFull => rejected(
            Code::Rejected,
            "this key's owner has as many accounts, balances or open holds as it may have: nothing was done",
        ),
        R::UnknownParticipant => Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "this key belongs to no participant, so it can have no accounts",
        ),
        R::IdUnchecked => {
            let detail = "the exchange could not compare the transaction_id with the oldest ones: nothing was done, try again";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
                .with_retry_after(Nanos::SECOND)
        }
        other => refusals::of(other, None),
    }
}

/// The error for a ledger rejection, refined by the engine's detail code if there is one.
pub(super) fn with_detail(reason: RejectReason, detail: Option<RefusalDetail>) -> Problem {
    use {RefusalDetail as D, StatusCode as S};
    let (status, code, text) = match detail {
        Some(D::LinkedFailed) => {
            let text = format!("another operation of its group was rejected: {}", of(reason).detail);
            return Problem::new(S::UNPROCESSABLE_ENTITY, Code::GroupFailed, text);
        }
        Some(D::InvalidChain) => (
            S::UNPROCESSABLE_ENTITY,
            Code::InvalidGroup,
            "the group has an id twice, or a transfer to another cluster: nothing was done",
        ),
        Some(D::UpperBound) => (
            S::UNPROCESSABLE_ENTITY,
            Code::MaxBalanceExceeded,
            "the credit account would exceed its max_balance: send less, or have the limit raised",
        ),
        Some(D::NoCreditRight) => (
            S::FORBIDDEN,
            Code::CreditNotPermitted,
            "this key's owner may not set a min_balance below zero: an operator allows it with `lockstep ledger-rights PARTICIPANT --credit`",
        ),
        Some(D::SetByOperator) => (
            S::FORBIDDEN,
            Code::StatusSetByOperator,
            "an operator has set the status of this account: ask the exchange to change it",
        ),
        Some(D::TransitAccount) => (
            S::FORBIDDEN,
            Code::TransitAccount,
            "the credit account stands for another cluster: send money there with to_cluster",
        ),
        Some(D::ReservedName) => (
            S::CONFLICT,
            Code::ReservedName,
            "this name is reserved, for another cluster (to-), the payment service (payments-, clearing-), another participant or the exchange: begin it with the name of your first account and a colon",
        ),
        Some(D::LinkChanged) => (
            S::CONFLICT,
            Code::LinkChanged,
            "the link to the other cluster is in another state than the request names: nothing was done, read it again",
        ),
        Some(D::KeyNotPermitted) => (
            S::FORBIDDEN,
            Code::NotPermitted,
            "this key may not do that: paying another owner needs the scope withdraw, and the key must be valid. Nothing was done",
        ),
        Some(D::BooksClosed) => (
            S::UNPROCESSABLE_ENTITY,
            Code::BooksClosed,
            "the books are closed at this value_date: nothing was done. Choose a date in the open period, or leave it out",
        ),
        Some(D::DateTooLate) => (
            S::UNPROCESSABLE_ENTITY,
            Code::InvalidField,
            "value_date must be before the year 2100: check its year and its unit",
        ),
        Some(D::OverQuota) => {
            let text = "this key's owner has sent too much, or an earlier request of its batch was rejected: nothing was done, try again later";
            return Problem::new(S::TOO_MANY_REQUESTS, Code::TooManyRequests, text)
                .with_retry_after(Nanos::SECOND);
        }
        _ => return of(reason),
    };
    Problem::new(status, code, text)
}

/// The error for a rejected operation, with the field at fault.
pub(super) fn rejected(
    state: &ExchangeState,
    operation: &Operation<'_>,
    reason: RejectReason,
    leg: u8,
    detail: Option<RefusalDetail>,
) -> Problem {
    use {RefusalDetail as D, RejectReason as R};
    let problem = match reason {
        _ if matches!(detail, Some(D::LinkedFailed | D::KeyNotPermitted | D::OverQuota)) => {
            return with_detail(reason, detail);
        }
        _ if detail == Some(D::BooksClosed) => {
            let problem = with_detail(reason, detail).of("value_date");
            let text =
                format!("{}. That period begins at {}", problem.detail, iso(state.books.closed_before));
            return problem.saying(text);
        }
        R::AccountMoved => moved(cluster_of_account(state, operation, leg).as_deref()),
        R::NotPermitted
            if detail.is_none() && operation.attachments.get(AttachmentKind::ValueDate).is_some() =>
        {
            let text = "this key's owner may not set a value_date: an operator allows it with `lockstep ledger-rights PARTICIPANT --value-dates`. A date that is only a label belongs in metadata";
            return Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, text).of("value_date");
        }
        _ => with_detail(reason, detail),
    };
    if operation.attachments.get(AttachmentKind::Reverses).is_some() {
        if reason == R::IdReused {
            let text = "this transfer was reversed before, by a request with other fields";
            return Problem::new(StatusCode::CONFLICT, Code::AlreadyReversed, text);
        }
        // Return without naming a field at fault. The code below names fields of a transfer request, such as
        // `from_account`, which a reversal request does not have.
        let text = format!("the money cannot be moved back: {}", problem.detail);
        return problem.saying(text);
    }
    match (operation.action, reason, leg) {
        (Action::Legs(_), _, 1..) => {
            let text = format!("leg {leg}: {}", problem.detail);
            problem.saying(text).of("legs")
        }
        (Action::Remit(_), _, 2) => unknown_cluster(),
        (Action::Transfer(_) | Action::Remit(_), R::InsufficientFunds, _) => problem.of("amount"),
        (Action::Transfer(_), _, _) if detail == Some(RefusalDetail::TransitAccount) => {
            problem.of("to_account")
        }
        (Action::Transfer(_), R::AccountNotPermitted, _)
        | (Action::Transfer(_) | Action::Remit(_), R::AccountMoved, _)
        | (Action::Transfer(_) | Action::Remit(_), _, 1) => problem.of("from_account"),
        (Action::Transfer(_), _, 2) => problem.of("to_account"),
        (Action::Open(_), R::AlreadyDefined | R::OutOfRange, _) => problem.of("account"),
        (Action::SetStatus(_) | Action::SetBounds(_) | Action::Describe(_), ..) => {
            change_rejected(problem, reason, detail)
        }
        _ => problem,
    }
}

/// The error for a change of an account's status, limits or metadata.
fn change_rejected(problem: Problem, reason: RejectReason, detail: Option<RefusalDetail>) -> Problem {
    use RejectReason as R;
    let text = match (reason, detail) {
        (_, Some(RefusalDetail::NoCreditRight)) => return problem.of("min_balance"),
        (_, Some(_)) | (R::UnknownAccount | R::AccountInUse | R::AccountMoved, _) => {
            return problem.of("account");
        }
        (R::OutOfRange, _) => {
            return problem.saying("a limit is above 2^100 units, or the transaction_id begins with ~>");
        }
        (R::AccountNotPermitted, _) => "the account does not belong to this key's owner",
        (R::NotPermitted, _) => {
            "only an operator changes an account that trades, or that stands for another cluster"
        }
        (R::AccountStatus, _) => "the account is closed permanently",
        _ => return problem,
    };
    problem.saying(text).of("account")
}

/// The cluster to which the operation's debit account, or the account that it changes, has moved.
fn cluster_of_account(state: &ExchangeState, operation: &Operation<'_>, leg: u8) -> Option<String> {
    let account = match operation.action {
        Action::Transfer(terms) => terms.debit,
        Action::Remit(terms) => terms.debit,
        Action::SetStatus(change) => change.account,
        Action::SetBounds(change) => change.account,
        Action::Describe(change) => change.account,
        _ => operation.legs().get(usize::from(leg.max(1)) - 1)?.account,
    };
    state.wallet.accounts.moved_to(state.wallet.find(&state.ledger, account)?)
}

/// The error for an API key that may not change the status or limits of accounts.
pub(super) fn not_a_manager() -> Problem {
    let detail = "this key may not change the status or limits of accounts: that needs the scope manage, or `manage_accounts = true` in the web node's key file";
    Problem::new(StatusCode::FORBIDDEN, Code::NotPermitted, detail)
}

/// The error for an account that has moved to another cluster.
pub(super) fn moved(cluster: Option<&str>) -> Problem {
    let detail = match cluster {
        Some(cluster) => format!("the account is in the cluster {cluster} now: send the request there"),
        None => "the account is in another cluster now: `moved_to` of the account has its name".to_owned(),
    };
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::AccountMoved, detail)
}

/// The error for a hold that was posted, voided or expired, or never existed.
pub(super) fn unknown_hold() -> Problem {
    let detail =
        "this hold is no longer open: GET /v1/wallet/transfers/{transaction_id} says what became of it";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// The error for an id that was rejected with `UnknownHold`. Either the request named a hold that was not
/// open, or the id was cancelled before the request arrived.
pub(super) fn cancelled() -> Problem {
    let detail = "it was cancelled before it could be executed, or named a hold that was not open";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// The error for a post or void that arrived before its hold, and so consumed its id.
pub(super) fn overtook_its_hold() -> Problem {
    let detail =
        "this request came before its hold, and was rejected permanently: send it with a new transaction_id";
    unknown_transfer().saying(detail)
}

/// The error for a cross-cluster transfer that the destination cluster refused to credit. The command that
/// voids the transfer here carries only the reject reason, without the detail code. A credit can fail in so
/// few ways that the detail can be inferred from the reason.
pub(super) fn of_other_cluster(reason: RejectReason) -> Problem {
    match reason {
        RejectReason::OutOfRange => with_detail(reason, Some(RefusalDetail::UpperBound)),
        RejectReason::AccountNotPermitted => with_detail(reason, Some(RefusalDetail::TransitAccount)),
        RejectReason::OffLot => of(RejectReason::OutOfRange)
            .saying("the amount does not fit the decimals of the currency in the other cluster"),
        RejectReason::UnknownHold => cancelled(),
        _ => of(reason),
    }
}

/// The error for a cross-cluster transfer that the destination cluster lost in a restore, and rejected when
/// it was resent. The money has been returned to the payer.
pub(super) fn returned() -> Problem {
    let detail = "the other cluster has lost the credit, and rejected it when it was sent again: the money was returned";
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, detail)
}

/// The error for a `credit_id` that matches no cross-cluster transfer in flight.
pub(super) fn not_on_its_way() -> Problem {
    let detail = "no money with this credit_id is in flight through an account of this key's owner: it was posted or voided, or never sent";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// The error for a destination cluster that cannot receive transfers.
pub(super) fn unknown_cluster() -> Problem {
    let detail =
        "no money can be sent to this cluster at the moment: check its spelling, or ask the exchange";
    Problem::rule("to_cluster", Code::UnknownCluster, detail)
}

/// Maps an API error code back to the first reject reason that produces it.
pub(super) fn reason_of(code: &str) -> Option<RejectReason> {
    let reasons = (1..=u8::MAX).filter_map(|number| RejectReason::try_read_from_bytes(&[number]).ok());
    let text = |code| serde_json::to_value(code).ok();
    reasons.into_iter().find(|reason| text(of(*reason).code).is_some_and(|text| text == code))
}

/// The error for a `transaction_id` that was already used for a different request.
pub(super) fn reused() -> Problem {
    let detail = "this transaction_id was used before, for another request: give each request its own";
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::TransactionIdReused, detail).of("transaction_id")
}

/// This participant has no such account.
pub(super) fn unknown_account() -> Problem {
    Problem::not_found(Code::UnknownAccount, "this key's owner has no such account")
}

/// This participant has sent no request with this id.
pub(super) fn unknown_transfer() -> Problem {
    Problem::not_found(Code::UnknownTransfer, "this key's owner has sent no request with this transaction_id")
}
