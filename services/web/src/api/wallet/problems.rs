//! Refusals by the ledger, as HTTP has them.

use crate::api::problem::{Code, Problem};
use crate::api::refusals;
use axum::http::StatusCode;
use wire::Nanos;
use wire::event::RejectReason;
use zerocopy::TryFromBytes;

/// The error for a request that the ledger refused.
pub(super) fn of(reason: RejectReason) -> Problem {
    use RejectReason as R;
    let refused = |code, detail: &str| Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail);
    match reason {
        R::UnknownAccount => refused(Code::UnknownAccount, "there is no such account: open it first"),
        R::AccountNotPermitted => Problem::new(
            StatusCode::FORBIDDEN,
            Code::NotPermitted,
            "the account that pays does not belong to this key's owner",
        ),
        R::InsufficientFunds => {
            refused(Code::InsufficientFunds, "the account that pays has not enough money")
        }
        R::AccountStatus => {
            refused(Code::AccountStatus, "an account is frozen or closed, or may only receive")
        }
        R::AccountMoved => moved(None),
        R::UnknownCurrency => refused(Code::UnknownCurrency, "there is no such currency"),
        R::AlreadyDefined => {
            Problem::new(StatusCode::CONFLICT, Code::AccountExists, "this name is taken: choose another one")
        }
        R::Unbalanced => {
            refused(Code::Unbalanced, "the amounts do not add up to zero, or an account is named twice")
        }
        R::UnknownHold => unknown_hold(),
        R::IdReused => reused(),
        R::OutOfRange => refused(
            Code::InvalidField,
            "an amount is above the limit, the name of the account consists of digits only, or the transaction_id begins with ~>",
        ),
        R::DuplicateClOrdId => reused(),
        R::BookFull => refused(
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
                .later(Nanos::SECOND)
        }
        other => refusals::of(other, None),
    }
}

/// The account that pays is in another cluster now.
pub(super) fn moved(cluster: Option<&str>) -> Problem {
    let detail = match cluster {
        Some(cluster) => format!("the account is in the cluster {cluster} now: send the request there"),
        None => "the account is in another cluster now: `moved_to` of the account has its name".to_owned(),
    };
    Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::AccountMoved, detail)
}

/// The hold was posted, voided or expired, or never was.
pub(super) fn unknown_hold() -> Problem {
    let detail =
        "this hold is no longer open: GET /v1/wallet/transfers/{transaction_id} says what became of it";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// A request that was refused since there was no hold for it to end: also one that was cancelled before it came.
pub(super) fn cancelled() -> Problem {
    let detail = "it was cancelled before it could be executed, or named a hold that was not open";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// No money with this id is on its way to another cluster.
pub(super) fn not_on_its_way() -> Problem {
    let detail = "no money with this credit_id is on its way through an account of this key's owner: it was posted or voided, or never sent";
    Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail)
}

/// No money can be sent to this cluster.
pub(super) fn unknown_cluster() -> Problem {
    let detail = "no money can be sent to this cluster at the moment: see its spelling, or ask the exchange";
    Problem::rule("to_cluster", Code::UnknownCluster, detail)
}

/// The reason behind the code of an error.
pub(super) fn reason_of(code: &str) -> Option<RejectReason> {
    let reasons = (1..=u8::MAX).filter_map(|number| RejectReason::try_read_from_bytes(&[number]).ok());
    let text = |code| serde_json::to_value(code).ok();
    reasons.into_iter().find(|reason| text(of(*reason).code).is_some_and(|text| text == code))
}

/// The id was used for another request.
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
