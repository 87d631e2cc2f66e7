//! The channel `postings`: every change in a participant's accounts. Updates are read from the participant's
//! postings log, so a client can resume from any position that is still retained.

use crate::api::wallet::answers::entry_views;
use crate::api::wallet::position::history_of;
use crate::app::App;
use crate::wallet::Statement;
use serde_json::json;
use std::io;
use wire::{Outbound, ParticipantId};

/// The most postings in one message. It can be exceeded, because postings at the same log position are never
/// split.
const MAX_POSTINGS: usize = 200;

/// The next message for a client.
pub(super) struct PostingUpdate {
    /// `None` if there is nothing new.
    pub(super) text: Option<String>,
    /// The client's position after this message.
    pub(super) seen: u64,
    pub(super) has_more: bool,
}

/// The postings after event `seen`. A new subscriber gets only the current position.
///
/// # Errors
/// The log cannot be read.
pub(super) fn next_update(
    app: &App,
    owner: ParticipantId,
    has_all: bool,
    seen: Option<u64>,
) -> io::Result<PostingUpdate> {
    let (statement, last, history) = {
        let state = app.state();
        (Statement::of(&state.history, owner, has_all), state.place.outbound.0, history_of(&state))
    };
    let Some(seen) = seen else {
        let text =
            json!({ "channel": "postings", "seq": last, "history": history, "postings": [] }).to_string();
        return Ok(PostingUpdate { text: Some(text), seen: last, has_more: false });
    };
    let found = statement.after(Outbound(seen), MAX_POSTINGS)?;
    if found.postings.is_empty() && found.further.is_empty() && !found.has_more {
        return Ok(PostingUpdate { text: None, seen, has_more: false });
    }
    let (newest, postings) = (found.last.0, entry_views(app, &found)?);
    let text =
        json!({ "channel": "postings", "after": seen, "seq": newest, "history": history, "postings": postings }).to_string();
    Ok(PostingUpdate { text: Some(text), seen: newest, has_more: found.has_more })
}
