//! Finds a request by its id.

use super::answers::TransferView;
use super::{owner_of, problems};
use crate::api::guard::Trader;
use crate::api::history_unavailable;
use crate::api::problem::Problem;
use crate::app::App;
use crate::history::LogKey;
use crate::wallet::{DetailsLog, IdKind, Posting, PostingKind};
use wire::{ClOrdId, Outbound, ParticipantId};

/// A request as it stands in the log, with the end of its hold.
pub(super) struct KnownTransfer {
    /// Its legs, or its one posting in the log of its participant.
    pub(super) postings: Vec<Posting>,
    pub(super) end: Option<Posting>,
}

impl KnownTransfer {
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
            return Ok((Some(KnownTransfer { postings: vec![*hold], end: None }), position));
        }
        let search = |kind| state.wallet.transfers.search(owner, kind, id);
        let log = state.history.log::<Posting>(LogKey::Postings(owner));
        (search(IdKind::Request), search(IdKind::Resolution), log, position)
    };
    let find = || {
        let Some((number, first)) = request.find(&log)? else { return Ok(None) };
        let is_held = matches!(first.kind, PostingKind::Hold | PostingKind::Sent);
        let end = if is_held { end.find(&log)? } else { None };
        let postings = log.range(number, first.legs.max(1).into())?;
        Ok(Some(KnownTransfer { postings, end: end.map(|(_, posting)| posting) }))
    };
    find().map(|known| (known, position)).map_err(|error| history_unavailable(&error))
}
