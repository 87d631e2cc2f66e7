//! The channel `postings`: every change in the accounts of a participant. Its updates are read from the participant's
//! log, so a client can go on from any position, however long it was away.

use crate::api::wallet::answers::posting_views;
use crate::app::App;
use crate::history::LogKey;
use crate::wallet::postings_after;
use serde_json::json;
use std::io;
use wire::{Outbound, ParticipantId};

/// The most postings in one message, apart from those of the same moment.
const MAX_POSTINGS: usize = 200;

/// The next message for a client.
pub(super) struct PostingUpdate {
    /// `None` if there is nothing new.
    pub(super) text: Option<String>,
    /// The event up to which the client is informed then.
    pub(super) seen: u64,
    pub(super) has_more: bool,
}

/// The changes behind event `seen`; the present position alone for a client that has seen nothing.
///
/// # Errors
/// The log cannot be read.
pub(super) fn next_update(app: &App, owner: ParticipantId, seen: Option<u64>) -> io::Result<PostingUpdate> {
    let (log, last) = {
        let state = app.state();
        (state.history.log(LogKey::Postings(owner)), state.place.outbound.0)
    };
    let Some(seen) = seen else {
        let text = json!({ "channel": "postings", "seq": last, "postings": [] }).to_string();
        return Ok(PostingUpdate { text: Some(text), seen: last, has_more: false });
    };
    let found = postings_after(&log, Outbound(seen), MAX_POSTINGS)?;
    let Some(newest) = found.postings.last().map(|posting| { posting.event }.0) else {
        return Ok(PostingUpdate { text: None, seen, has_more: false });
    };
    let postings = posting_views(app, &found.postings)?;
    let text =
        json!({ "channel": "postings", "after": seen, "seq": newest, "postings": postings }).to_string();
    Ok(PostingUpdate { text: Some(text), seen: newest, has_more: found.has_more })
}
