//! Human-readable explanations for the engine's rejections of operators' commands.

use crate::api::{Code, Problem};
use axum::http::StatusCode;
use exchange_control::actions::explain_refusal;
use exchange_messages::CommandKind;
use exchange_messages::event::{AdministrationRefused, RejectReason};
use wire::Attachments;

/// Explains to an operator what the engine's reject reason means for a command of this kind. Returns `None`
/// if there is no prepared text for the reason.
fn explain_rejection(kind: u8, reason: RejectReason) -> Option<&'static str> {
    use CommandKind::{
        CorrectTrade, CreateCustomer, DefineCurrency, OpenAccountFor, Propose, SetAccountStatus,
        SetCustomerTerms, SetReference, SetSession, VoidHold,
    };
    use RejectReason as R;
    Some(match (reason, CommandKind::of(kind)) {
        (R::AlreadyDefined, Some(CreateCustomer | OpenAccountFor)) => "an account has this name already",
        (R::AlreadyDefined, Some(SetSession)) => {
            "the CompID is that of a [[session]], or of a session with another owner or FIX version"
        }
        (R::AlreadyDefined, _) => "the name is taken",
        (R::AccountNotPermitted, Some(CreateCustomer | OpenAccountFor)) => {
            "another participant has an account of this name: send no money there, and choose another name"
        }
        (R::NotPermitted, Some(CreateCustomer | OpenAccountFor)) => {
            "the name is reserved for another participant, the payment service or the account of another cluster"
        }
        (R::AccountStatus, Some(SetAccountStatus)) => "the account is closed permanently",
        (R::OutOfRange, Some(DefineCurrency)) => "there is no capacity for it: raise the limit currencies",
        (R::OutOfRange, Some(CorrectTrade)) => {
            "price and quantity must be above zero and multiples of the tick and the lot, and the quantity cannot rise"
        }
        (R::OutOfRange, Some(SetReference)) => "the price must be above zero and a multiple of the tick",
        (R::UnknownHold, Some(VoidHold)) => {
            "the account's owner has no open hold with this id on it; a service's hold and money in transit cannot be voided"
        }
        (R::NotPermitted, Some(VoidHold)) => {
            "only a customer's hold can be voided: ask the service or member that placed this one to end it"
        }
        (R::UnknownAccount, _) => "there is no such account",
        (R::OutOfRange, Some(CreateCustomer | OpenAccountFor)) => {
            "a value is out of range, or the account's name is a number, has a blank at an end or has an invisible character"
        }
        (R::OutOfRange, _) => "a value is out of range",
        (R::BookFull, Some(Propose)) => {
            "1,000 such instructions of yours wait for a second operator: have some approved or discarded"
        }
        (R::BookFull, _) => "a limit of the exchange is reached: raise it",
        (R::UnknownParticipant, Some(SetCustomerTerms)) => {
            "the participant is one of the configuration, which has no such terms"
        }
        (R::InstrumentRefused, _) => {
            "another instrument was listed meanwhile, or the limit instruments is reached"
        }
        (R::InsufficientFunds, _) => "the available balance is too low",
        (R::InsufficientShares, _) => "too few shares are available",
        (R::IdReused, _) => "another deposit or withdrawal has this id",
        (R::UnsupportedOrder, _) => "a contract does not support this",
        (R::UnknownTrade, _) => "the trade is busted already, or too old",
        (R::PhaseNotReachable, _) => "no instrument can go from its phase into this one",
        (R::AccountInUse, _) => "the account has money, shares, positions, orders or holds",
        (R::TooLate, _) => "the instruction was approved or discarded meanwhile",
        _ => return None,
    })
}

/// The error response for a rejected command. `debts` describes the negative balances that a bust or
/// correction would have left, and is empty for other rejections.
pub(super) fn rejected(refused: &AdministrationRefused, attached: Attachments<'_>, debts: &str) -> Problem {
    let AdministrationRefused { kind, reason, .. } = *refused;
    if !debts.is_empty() {
        let detail =
            format!("after it, {debts}; nothing was changed. Allow the debt if it must be done anyway");
        return Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::Rejected, detail).of("allowDebt");
    }
    let (field, text) = explain_refusal(refused, attached).unzip();
    let text = text
        .or_else(|| explain_rejection(kind, reason).map(str::to_owned))
        .unwrap_or_else(|| format!("{reason:?}"));
    let status = if reason == RejectReason::AlreadyDefined {
        StatusCode::CONFLICT
    } else {
        StatusCode::UNPROCESSABLE_ENTITY
    };
    let problem =
        Problem::new(status, Code::Rejected, format!("the exchange rejects it: {text}; nothing was changed"));
    match field {
        Some(field) => problem.of(field),
        None => problem,
    }
}
