//! Turns parsed ledger requests into engine operations.
//!
//! Most requests are complete as parsed. A post with an amount needs its hold's currency, and a reversal
//! needs the original's accounts and amounts, so both look up the earlier request in this node's state. That
//! state may lag, so the caller catches up and retries before it reports such a request as unknown.

use super::lookup::{KnownTransfer, find_transfer};
use super::requests::{self, PostOrVoid, Reference, Request, Reversal};
use super::{owner_of, problems, submit};
use crate::api::guard::Trader;
use crate::api::history_unavailable;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::json::millis;
use crate::router::OwnedOperation;
use axum::http::StatusCode;
use exchange_messages::batch::{Action, Leg, Reverses, ValueDate};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{AccountId, AccountName, AttachmentKind, ClOrdId, CurrencyId, Money, batch};
use views::history::Record as _;
use views::wallet::{DetailsLog, Posting, PostingKind};
use zerocopy::IntoBytes;

/// Builds the operation for a request. `before` holds the preceding operations of its group.
pub(super) fn operation(
    app: &App,
    trader: Trader,
    request: &Request,
    before: &[OwnedOperation],
) -> Result<OwnedOperation, Problem> {
    match request {
        Request::Ready(operation) => Ok(operation.clone()),
        Request::EndHold(end) => Ok(end_hold(app, trader, end, before)?.with_strings(&end.strings)),
        Request::Reverse(reversal) => Ok(reverse(app, trader, reversal)?.with_strings(&reversal.strings)),
    }
}

/// Whether an error from [`operation`] could be caused merely by this node's state lagging behind.
pub(super) fn may_be_outdated(problem: &Problem) -> bool {
    matches!(problem.code, Code::UnknownTransfer | Code::NotReversible)
}

/// Finds a hold's posting and, if the hold is resolved, its post, void or expiry.
pub(super) fn find_hold(
    app: &App,
    trader: Trader,
    id: ClOrdId,
) -> Result<(Posting, Option<KnownTransfer>), Problem> {
    let mut known = find_transfer(app, trader, id)?.ok_or_else(problems::unknown_transfer)?;
    let Some(held) = known.postings.first().filter(|posting| posting.kind == PostingKind::Hold) else {
        let detail = "no hold has this transaction_id";
        return Err(Problem::new(StatusCode::CONFLICT, Code::HoldFinished, detail));
    };
    let held = *held;
    Ok((held, known.end.take().map(|end| KnownTransfer { postings: vec![end], ..known })))
}

/// Builds a post or void. The engine validates the hold, so it is looked up here only if an amount must be
/// parsed in its currency.
fn end_hold(
    app: &App,
    trader: Trader,
    end: &PostOrVoid,
    before: &[OwnedOperation],
) -> Result<OwnedOperation, Problem> {
    let PostOrVoid { id, hold, action, .. } = *end;
    let mut amount = Money(0);
    if let Some(text) = &end.amount {
        let in_group = before.iter().find_map(|operation| match operation.get().action {
            Action::Transfer(held) if held.id == hold => Some((held.currency, held.amount)),
            _ => None,
        });
        let (currency, whole): (CurrencyId, Money) = match in_group {
            Some(found) => found,
            None => {
                find_hold(app, trader, hold).map(|(held, _)| (held.currency, Money(-{ held.amount }.0)))?
            }
        };
        let currency = submit::currency(&app.state(), currency);
        let currency = currency.ok_or_else(|| problems::of(RejectReason::UnknownCurrency))?;
        amount = requests::amount(text, currency, false)?;
        if amount > whole {
            return Err(Problem::rule("amount", Code::InvalidField, "amount is above what is reserved"));
        }
    }
    Ok(OwnedOperation::new(&batch::Resolve { id, hold, amount, action, reserved: [0; 7] }))
}

/// Checks whether the hold that `asked` wants to post or void has already been resolved in the same way, and
/// if so returns the request that resolved it. Returns `None` if this node still sees the hold as open, and
/// an error if it was resolved differently.
pub(super) fn same_end(
    app: &App,
    trader: Trader,
    asked: &batch::Resolve,
) -> Result<Option<KnownTransfer>, Problem> {
    let (held, Some(known)) = find_hold(app, trader, asked.hold)? else { return Ok(None) };
    let end = known.postings[0];
    let paid = if { asked.amount } == Money(0) { held.amount } else { Money(-{ asked.amount }.0) };
    let is_same = match asked.action {
        HoldAction::Post => (end.kind, end.amount) == (PostingKind::Post, paid),
        _ => end.kind == PostingKind::Void,
    };
    if is_same { Ok(Some(known)) } else { Err(problems::unknown_hold()) }
}

/// Fails if this post or void was rejected because it arrived before its hold. That rejection consumed its id
/// and stays final, whatever has happened to the hold since.
pub(super) fn check_not_overtaken(app: &App, trader: Trader, asked: &batch::Resolve) -> Result<(), Problem> {
    let position = |id| {
        Ok::<_, Problem>(
            find_transfer(app, trader, id)?.and_then(|known| Some(known.postings.first()?.event)),
        )
    };
    if position(asked.id)?.zip(position(asked.hold)?).is_some_and(|(rejected, held)| rejected < held) {
        return Err(problems::overtook_its_hold());
    }
    Ok(())
}

/// Builds the transfer that undoes the original one.
fn reverse(app: &App, trader: Trader, reversal: &Reversal) -> Result<OwnedOperation, Problem> {
    let known = find_transfer(app, trader, reversal.original)?.ok_or_else(problems::unknown_transfer)?;
    let first = known.postings.first().ok_or_else(problems::unknown_transfer)?;
    let posted = known.end.filter(|end| end.kind == PostingKind::Post);
    let mut details = reversal.details.clone();
    let stored =
        || DetailsLog::of(&app.state().history).read(first).map_err(|error| history_unavailable(&error));
    if details.reference.is_none() {
        details.reference = Some(Reference {
            bytes: first.reference,
            text: stored()?.reference().unwrap_or_default().to_owned(),
        });
    }
    if let Some(date) = details.value_date {
        let earliest =
            stored()?.attachments().value().map_or(posted.unwrap_or(*first).at(), |ValueDate { at }| at);
        let state = app.state();
        // A retry gets the engine's answer. The API shows milliseconds, so a client cannot name a finer time.
        if millis(date) < millis(earliest)
            && !state.wallet.reversed.contains(&(owner_of(&state, trader), reversal.original))
        {
            let detail = format!(
                "value_date is before that of the transfer, {}: choose a later one, or leave it out",
                millis(earliest)
            );
            return Err(Problem::rule("value_date", Code::InvalidField, detail));
        }
    }
    let state = app.state();
    let name = |account: AccountId| -> Result<AccountName, Problem> {
        let name = state.wallet.accounts.name(account);
        name.map_or_else(|| requests::account("account", &account.to_string()), Ok)
    };
    let (id, currency) = (ClOrdId::of_reversal(reversal.original), first.currency);
    let (code, reference) = (reversal.code.unwrap_or(first.code), details.reference_bytes());
    let transfer = |debit: &Posting| {
        Ok::<_, Problem>(OwnedOperation::new(&batch::Transfer {
            id,
            debit: name(debit.other)?,
            credit: name(debit.account)?,
            amount: Money(-{ debit.amount }.0),
            currency,
            code,
            mode: TransferMode::Immediate,
            rule: AmountRule::Exact,
            reserved: [0; 2],
            timeout: 0,
            reference,
        }))
    };
    let reject = |why: &str| Err(Problem::new(StatusCode::CONFLICT, Code::NotReversible, why));
    let operation = match (first.kind, posted) {
        (PostingKind::Transfer, _) => transfer(first)?,
        (PostingKind::Hold, Some(posted)) => transfer(&posted)?,
        (PostingKind::Leg | PostingKind::ForeignLeg, _) => {
            let leg = |posting: &Posting| {
                Ok(Leg { account: name(posting.account)?, amount: Money(-{ posting.amount }.0) })
            };
            let legs = known.postings.iter().map(leg).collect::<Result<Vec<_>, Problem>>()?;
            OwnedOperation::new(&batch::Legs { id, currency, code, reference })
                .with_bytes(AttachmentKind::Legs, legs.as_bytes())
        }
        (PostingKind::Hold, None) => return reject("this hold was not posted: void it if it is still open"),
        // Allow reversal only under the hold's id. Accepting the post's id too would let the same money be
        // reversed twice.
        (PostingKind::Post, _) => return reject("this is the id of a post: reverse the hold, under its id"),
        (PostingKind::Sent, _) => {
            return reject("this money went to another cluster: send it back from there");
        }
        _ => return reject("this request has moved no money, so there is nothing to reverse"),
    };
    Ok(details.attach(operation.with(&Reverses { original: reversal.original })))
}
