//! Looks up past ledger requests by id, for status queries, retries and reversals.
//!
//! A lookup never mistakes missing history for an unused id. It returns an error instead, because a client
//! would take "unknown" to mean "not executed".

use super::answers::{TransferView, details_of_hold};
use super::{owner_of, problems};
use crate::api::guard::Trader;
use crate::api::history_unavailable;
use crate::api::problem::Problem;
use crate::app::App;
use exchange_messages::{ClOrdId, ParticipantId};
use std::cell::Cell;
use std::io;
use views::history::{LogKey, LogView, RemovedHistory};
use views::wallet::{DetailsLog, IdKind, Posting, PostingKind};
use wire::Outbound;

/// A past ledger request, as recorded in the postings. For a resolved hold, `end` is its post, void or
/// expiry.
pub(super) struct KnownTransfer {
    /// The request's legs, or its single posting, from the requester's postings log.
    pub(super) postings: Vec<Posting>,
    pub(super) end: Option<Posting>,
    /// The credit side of the transfer or post, if it is in the same postings log.
    pub(super) credit: Option<Posting>,
}

impl KnownTransfer {
    /// Reads the rest of a request, given its first posting and that posting's record number.
    pub(super) fn at(log: &LogView<Posting>, number: u64, first: Posting) -> io::Result<Self> {
        let postings = if first.legs > 1 { log.range(number, first.legs.into())? } else { vec![first] };
        let is_paid = matches!(first.kind, PostingKind::Transfer | PostingKind::Post);
        // Search the next two records for the credit posting. It usually follows the debit directly, but if
        // the requester is a custodian (a participant that may pay from others' accounts), its own copy of
        // the debit may lie in between.
        let later = if is_paid { log.range(number + 1, 2)? } else { Vec::new() };
        let is_credit = |posting: &Posting| {
            (posting.event, posting.account, posting.id, posting.hold)
                == (first.event, first.other, first.id, first.hold)
        };
        Ok(Self { postings, end: None, credit: later.into_iter().find(is_credit) })
    }

    /// The hash by which the engine recognises a retry of the request. `None` before rules version 6.
    pub(super) fn fingerprint(&self) -> Option<u64> {
        self.postings.first().map(|first| first.fingerprint).filter(|fingerprint| *fingerprint != 0)
    }

    /// Builds the request's API representation, including its metadata. `asked` is the id as the client wrote
    /// it.
    pub(super) fn view(&self, app: &App, asked: &str) -> Result<TransferView, Problem> {
        let first = self.postings.first().ok_or_else(problems::unknown_transfer)?;
        let log = DetailsLog::of(&app.state().history);
        let details = log.read(first).map_err(|error| history_unavailable(&error))?;
        let view = TransferView::of(&app.state(), &self.postings, self.end.as_ref());
        let mut view = view.ok_or_else(problems::unknown_transfer)?.with_details(&details);
        if let Some(of_hold) =
            details_of_hold(app, &log, first).map_err(|error| history_unavailable(&error))?
        {
            view.reference = of_hold.reference().map(str::to_owned).or(view.reference);
        }
        if first.kind == PostingKind::Rejected && !{ first.hold }.is_empty() {
            let held = find_request(app, first.requester, first.hold)?
                .and_then(|known| known.postings.first().copied());
            let problem = match held {
                Some(held) if { held.event } <= { first.event } => problems::unknown_hold(),
                _ => problems::overtook_its_hold(),
            };
            (view.refusal, view.detail) = (Some(problem.code), Some(problem.detail));
        }
        if first.kind == PostingKind::Executed {
            // An `Executed` posting stores only the hash of a long id, so return the id as the client wrote
            // it.
            asked.clone_into(&mut view.transaction_id);
        }
        if let Some((id, end)) = view.resolved_by.as_mut().zip(self.end.as_ref()) {
            log.read(end).map_err(|error| history_unavailable(&error))?.expand(id);
        }
        Ok(view)
    }
}

/// Looks up a request of the API key's owner by id. See [`find_request`].
pub(super) fn find_transfer(
    app: &App,
    trader: Trader,
    id: ClOrdId,
) -> Result<Option<KnownTransfer>, Problem> {
    let owner = owner_of(&app.state(), trader);
    find_request(app, owner, id)
}

/// Looks up a participant's request by id. `None` means that the id is unused as of this node's position. If
/// the node lacks the history to tell, the error is `historyUnavailable`.
pub(super) fn find_request(
    app: &App,
    owner: ParticipantId,
    id: ClOrdId,
) -> Result<Option<KnownTransfer>, Problem> {
    find_with_position(app, owner, id).map(|(known, _)| known)
}

/// Looks up a participant's request by id, and also returns the log position that the result reflects.
pub(super) fn find_with_position(
    app: &App,
    owner: ParticipantId,
    id: ClOrdId,
) -> Result<(Option<KnownTransfer>, Outbound), Problem> {
    let (request, end, log, position) = {
        let state = app.state();
        let position = state.place.outbound;
        if let Some(hold) = state.wallet.holds.find(owner, id) {
            return Ok((Some(KnownTransfer { postings: vec![*hold], end: None, credit: None }), position));
        }
        let search = |kind| state.wallet.transfers.search(owner, kind, id);
        let log = state.history.log::<Posting>(LogKey::Postings(owner));
        (search(IdKind::Request), search(IdKind::Resolution), log, position)
    };
    let find = || {
        let Some((number, first)) = request.find(&log)? else { return Ok(None) };
        let known = KnownTransfer::at(&log, number, first)?;
        let is_held = matches!(first.kind, PostingKind::Hold | PostingKind::Sent);
        let Some((number, end)) = is_held.then(|| end.find(&log)).transpose()?.flatten() else {
            return Ok(Some(known));
        };
        Ok(Some(KnownTransfer {
            end: Some(end),
            credit: KnownTransfer::at(&log, number, end)?.credit,
            ..known
        }))
    };
    find().map(|known| (known, position)).map_err(|error| history_unavailable(&error))
}

/// Finds the original postings of retried requests. When a whole batch is retried, its original postings are
/// consecutive, so the record after the previous match is tried first, and the index only if that fails.
pub(super) struct RetryLookup {
    owner: ParticipantId,
    log: LogView<Posting>,
    /// The record number that follows the last match.
    next: Cell<Option<u64>>,
}

impl RetryLookup {
    /// Creates a lookup over the postings that the state has at this moment.
    pub(super) fn new(app: &App, trader: Trader) -> Self {
        let state = app.state();
        let owner = owner_of(&state, trader);
        Self { owner, log: state.history.log(LogKey::Postings(owner)), next: Cell::new(None) }
    }

    /// Finds the original request. Returns `None` if it has not reached this node, or retention has removed
    /// its postings.
    pub(super) fn find(
        &self,
        app: &App,
        id: ClOrdId,
        fingerprint: Option<u64>,
    ) -> Result<Option<KnownTransfer>, Problem> {
        let is_meant = |posting: &Posting| {
            (posting.requester, posting.id, Some(posting.fingerprint)) == (self.owner, id, fingerprint)
        };
        let find = || {
            let mut first =
                self.next.get().and_then(|next| Some((next, self.log.get(next).ok()?.filter(is_meant)?)));
            if first.is_none() {
                let search = app.state().wallet.transfers.search(self.owner, IdKind::Request, id);
                first = search.find(&self.log)?;
            }
            let Some((number, first)) = first else { return Ok(None) };
            let known = KnownTransfer::at(&self.log, number, first)?;
            self.next.set(Some(number + known.postings.len() as u64 + u64::from(known.credit.is_some())));
            Ok(Some(known))
        };
        find().or_else(|error| {
            if RemovedHistory::is_cause_of(&error) { Ok(None) } else { Err(history_unavailable(&error)) }
        })
    }
}
