//! Finds a request by its id.

use super::owner_of;
use crate::api::guard::Trader;
use crate::api::history_unavailable;
use crate::api::problem::Problem;
use crate::app::App;
use crate::history::LogKey;
use crate::wallet::{IdKind, Posting, PostingKind};
use wire::ClOrdId;

/// A request as it stands in the log, with the end of its hold.
pub(super) struct KnownTransfer {
    pub(super) postings: Vec<Posting>,
    pub(super) end: Option<Posting>,
}

/// The request of the key's owner with this id.
pub(super) fn find_transfer(
    app: &App,
    trader: Trader,
    id: ClOrdId,
) -> Result<Option<KnownTransfer>, Problem> {
    let (request, end, log) = {
        let state = app.state();
        let owner = owner_of(&state, trader);
        let search = |kind| state.wallet.transfers.search(owner, kind, id);
        let log = state.history.log::<Posting>(LogKey::Postings(owner));
        (search(IdKind::Request), search(IdKind::Resolution), log)
    };
    let find = || {
        let Some((number, first)) = request.find(&log)? else { return Ok(None) };
        let is_held = matches!(first.kind, PostingKind::Hold | PostingKind::Sent);
        let end = if is_held { end.find(&log)? } else { None };
        let postings = log.range(number, u64::from(first.legs.max(1)))?;
        Ok(Some(KnownTransfer { postings, end: end.map(|(_, posting)| posting) }))
    };
    find().map_err(|error| history_unavailable(&error))
}
