//! Handles retried ledger requests using this node's postings.
//!
//! A retry must get the original response, but the engine's report for it has no balances, so the response is
//! rebuilt here. If the engine has evicted the id and reports only that it is a duplicate, this module also
//! decides whether the retry matches the original request.

use super::lookup::KnownTransfer;
use crate::app::App;
use crate::router::{LedgerReport, LedgerResult, ReportedBalance};
use exchange_messages::batch::{Action, Leg, Operation};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{AttachmentKind, Money, batch};
use views::ExchangeState;
use views::wallet::{Posting, PostingKind};
use wire::Nanos;
use zerocopy::TryFromBytes;

/// Whether an operation is a retry of the request that first used its id. `known` is the result of looking up
/// that request in the complete history.
pub(super) fn is_same(
    state: &ExchangeState,
    operation: &Operation<'_>,
    fingerprint: Option<u64>,
    known: Option<&KnownTransfer>,
) -> bool {
    if let Some((stored, present)) = known.and_then(KnownTransfer::fingerprint).zip(fingerprint) {
        return stored == present;
    }
    // There is no request hash (fingerprint) to compare, so the original predates rules version 6. Atomic
    // groups, metadata, value dates and reversals did not exist then, so an operation that uses one is not a
    // retry.
    let compared = [AttachmentKind::Metadata, AttachmentKind::ValueDate, AttachmentKind::Reverses];
    if operation.is_linked || compared.iter().any(|kind| operation.attachments.get(*kind).is_some()) {
        return false;
    }
    match (known, operation.action) {
        (Some(known), _) => could_have_caused(state, operation, &known.postings),
        // Before rules version 6, opening an account left no posting, so check that the account exists.
        (None, Action::Open(open)) => state.wallet.find(&state.ledger, open.name).is_some(),
        (None, _) => false,
    }
}

/// Whether this operation could have produced these postings, judged field by field. This recognises retries
/// of requests from before rules version 6, whose postings store no hash of the request.
fn could_have_caused(state: &ExchangeState, operation: &Operation<'_>, postings: &[Posting]) -> bool {
    let Some(first) = postings.first() else { return false };
    let paid = Money(-{ first.amount }.0);
    let is_account = |name, account| state.wallet.find(&state.ledger, name) == Some(account);
    let has_terms = |currency, code, reference| {
        (first.currency, first.code, first.reference) == (currency, code, reference)
    };
    match operation.action {
        // The original request was rejected, and its posting records only the reason, so there is nothing to
        // compare. Treat the operation as a retry; it is rejected either way.
        _ if first.kind == PostingKind::Rejected => true,
        Action::Transfer(terms) => {
            let timeout = Nanos(u64::from(terms.timeout) * Nanos::SECOND.0);
            let expires = if timeout == Nanos(0) { Nanos(0) } else { { first.at }.saturating_add(timeout) };
            let kind = match terms.mode {
                TransferMode::Immediate => PostingKind::Transfer,
                TransferMode::Hold => PostingKind::Hold,
            };
            is_amount(terms, paid, first.available)
                && (first.kind, first.expires) == (kind, expires)
                && has_terms(terms.currency, terms.code, terms.reference)
                && is_account(terms.debit, first.account)
                && is_account(terms.credit, first.other)
        }
        Action::Legs(terms) => {
            let is_leg = |(posting, leg): (&Posting, &Leg)| {
                ({ leg.amount } == { posting.amount }) && is_account(leg.account, posting.account)
            };
            has_terms(terms.currency, terms.code, terms.reference)
                && postings.len() == operation.legs().len()
                && postings.iter().zip(operation.legs()).all(is_leg)
        }
        Action::Remit(terms) => {
            (paid, first.account_there()) == (terms.amount, Some(terms.credit))
                && has_terms(terms.currency, terms.code, terms.reference)
                && is_account(terms.debit, first.account)
                && is_account(terms.via, first.other)
        }
        Action::Resolve(terms) => {
            let is_end = match terms.action {
                HoldAction::Post => {
                    first.kind == PostingKind::Post && [Money(0), paid].contains(&{ terms.amount })
                }
                _ => first.kind == PostingKind::Void,
            };
            is_end && first.hold == terms.hold
        }
        _ => false,
    }
}

/// Whether a transfer with these terms could have moved `paid` and left the balance `available`.
fn is_amount(terms: &batch::Transfer, paid: Money, available: Money) -> bool {
    let asked = terms.amount;
    match terms.rule {
        AmountRule::Exact => paid == asked,
        // Such a transfer never overdraws the account, and moves less than requested only if it empties the
        // account.
        AmountRule::UpToAvailable => {
            paid == asked && available >= Money(0) || paid < asked && available == Money(0)
        }
    }
}

/// Overwrites a retry's report with the original request's outcome, amount and balances.
pub(super) fn fill(app: &App, known: &KnownTransfer, report: &mut LedgerReport) {
    let postings = &known.postings;
    let Some((first, last)) = postings.first().zip(postings.last()) else { return };
    (report.position, report.result, report.detail) = (last.event, LedgerResult::Repeated, None);
    if first.kind == PostingKind::Rejected {
        let reason = RejectReason::try_read_from_bytes(&[first.reason]).unwrap_or(RejectReason::IdReused);
        (report.result, report.detail) =
            (LedgerResult::Rejected { reason, leg: first.leg }, first.rejection_detail());
        return;
    }
    if first.kind == PostingKind::Executed {
        return;
    }
    let Some(currency) = app.state().ledger.currency(first.currency).copied() else { return };
    let amounts = postings.iter().map(|posting| { posting.amount }.0);
    let amount = match first.kind {
        PostingKind::Leg | PostingKind::ForeignLeg => amounts.filter(|amount| *amount > 0).sum(),
        PostingKind::Void => 0,
        _ => { first.amount }.0.abs(),
    };
    let own = postings.iter().filter(|posting| posting.changes_account()).map(|posting| ReportedBalance {
        account: posting.account,
        available: posting.available,
        withheld: Some(posting.withheld),
    });
    (report.currency, report.amount) = (Some(currency.code), Some(Money(amount)));
    let receiver = known.credit.filter(|_| matches!(first.kind, PostingKind::Transfer | PostingKind::Post));
    let receiver = receiver.map(|credit| ReportedBalance {
        account: credit.account,
        available: credit.available,
        withheld: None,
    });
    report.balances = own.chain(receiver).collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn up_to_available_equals_an_old_transfer_only_if_it_would_have_moved_the_same() {
        let mut bytes = [0; size_of::<batch::Transfer>()];
        bytes[std::mem::offset_of!(batch::Transfer, mode)] = TransferMode::Immediate as u8;
        bytes[std::mem::offset_of!(batch::Transfer, rule)] = AmountRule::UpToAvailable as u8;
        let up_to = batch::Transfer::try_read_from_bytes(&bytes).expect("valid");
        for (before, paid, asked) in
            (-3..8).flat_map(|a| (1..8).flat_map(move |b| (1..8).map(move |c| (a, b, c))))
        {
            let terms = batch::Transfer { amount: Money(asked), ..up_to };
            let found = is_amount(&terms, Money(paid), Money(before - paid));
            assert_eq!(found, asked.min(before) == paid, "{asked} of {before}, and {paid} was paid");
            let exact = batch::Transfer { rule: AmountRule::Exact, ..terms };
            assert_eq!(is_amount(&exact, Money(paid), Money(before - paid)), asked == paid);
        }
    }
}
