//! Finds a request by its id.

use super::answers::{TransferView, details_of_hold};
use super::{owner_of, problems};
use crate::api::guard::Trader;
use crate::api::history_unavailable;
use crate::api::problem::Problem;
use crate::app::App;
use crate::history::{LogKey, LogView, RemovedHistory};
use crate::wallet::{DetailsLog, IdKind, Posting, PostingKind};
use std::cell::Cell;
use std::io;
use wire::{ClOrdId, Outbound, ParticipantId};

/// A request as it stands in the log, with the end of its hold.
pub(super) struct KnownTransfer {
    /// Its legs, or its one posting in the log of its participant.
    pub(super) postings: Vec<Posting>,
    pub(super) end: Option<Posting>,
    /// The other side of its transfer or post, if that is in the same log.
    pub(super) credit: Option<Posting>,
}

impl KnownTransfer {
    /// The request whose first posting has this number.
    pub(super) fn at(log: &LogView<Posting>, (number, first): (u64, Posting)) -> io::Result<Self> {
        let postings = if first.legs > 1 { log.range(number, first.legs.into())? } else { vec![first] };
        let is_paid = matches!(first.kind, PostingKind::Transfer | PostingKind::Post);
        // A custodian's copy may stand between the two.
        let later = if is_paid { log.range(number + 1, 2)? } else { Vec::new() };
        let is_credit = |posting: &Posting| {
            (posting.event, posting.account, posting.id, posting.hold)
                == (first.event, first.other, first.id, first.hold)
        };
        Ok(Self { postings, end: None, credit: later.into_iter().find(is_credit) })
    }

    /// By which the engine recognises the request; `None` before rules 6.
    pub(super) fn fingerprint(&self) -> Option<u64> {
        self.postings.first().map(|first| first.fingerprint).filter(|fingerprint| *fingerprint != 0)
    }

    /// The answer that shows it, with its metadata. `asked` is its id as the client has written it.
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
        if first.kind == PostingKind::Refused && !{ first.hold }.is_empty() {
            let held = find_request(app, first.requester, first.hold)?
                .and_then(|known| known.postings.first().copied());
            let problem = match held {
                Some(held) if { held.event } <= { first.event } => problems::unknown_hold(),
                _ => problems::overtook_its_hold(),
            };
            (view.refusal, view.detail) = (Some(problem.code), Some(problem.detail));
        }
        if first.kind == PostingKind::Executed {
            // Only the key of a long id is stored.
            asked.clone_into(&mut view.transaction_id);
        }
        if let Some((id, end)) = view.resolved_by.as_mut().zip(self.end.as_ref()) {
            log.read(end).map_err(|error| history_unavailable(&error))?.expand(id);
        }
        Ok(view)
    }
}

/// The request of the key's owner with this id. See [`find_request`].
pub(super) fn find_transfer(
    app: &App,
    trader: Trader,
    id: ClOrdId,
) -> Result<Option<KnownTransfer>, Problem> {
    let owner = owner_of(&app.state(), trader);
    find_request(app, owner, id)
}

/// The request of a participant with this id. `None` means that the id is unused up to the node's position. If the node lacks the history
/// to tell, the error is `historyUnavailable`.
pub(super) fn find_request(
    app: &App,
    owner: ParticipantId,
    id: ClOrdId,
) -> Result<Option<KnownTransfer>, Problem> {
    find_with_position(app, owner, id).map(|(known, _)| known)
}

/// The same, with the position of the log that it shows.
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
        let Some(first) = request.find(&log)? else { return Ok(None) };
        let known = KnownTransfer::at(&log, first)?;
        let is_held = matches!(first.1.kind, PostingKind::Hold | PostingKind::Sent);
        let Some(end) = is_held.then(|| end.find(&log)).transpose()?.flatten() else {
            return Ok(Some(known));
        };
        Ok(Some(KnownTransfer { end: Some(end.1), credit: KnownTransfer::at(&log, end)?.credit, ..known }))
    };
    find().map(|known| (known, position)).map_err(|error| history_unavailable(&error))
}

/// Finds the first postings of repeated requests. Those of a batch stand one after the other, and then need no index.
pub(super) struct Repetitions {
    owner: ParticipantId,
    log: LogView<Posting>,
    /// The number behind the postings that were found last.
    next: Cell<Option<u64>>,
}

impl Repetitions {
    /// For the requests that the state has now.
    pub(super) fn new(app: &App, trader: Trader) -> Self {
        let state = app.state();
        let owner = owner_of(&state, trader);
        Self { owner, log: state.history.log(LogKey::Postings(owner)), next: Cell::new(None) }
    }

    /// `None` if the request has not arrived here, or its postings were removed.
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
            let Some(first) = first else { return Ok(None) };
            let known = KnownTransfer::at(&self.log, first)?;
            self.next.set(Some(first.0 + known.postings.len() as u64 + u64::from(known.credit.is_some())));
            Ok(Some(known))
        };
        find().or_else(|error| {
            if RemovedHistory::is_cause_of(&error) { Ok(None) } else { Err(history_unavailable(&error)) }
        })
    }
}
