//! The channels `postings` and `accounts`: every change in a participant's accounts. Updates are read from the
//! participant's history logs, so a client can resume from any position that is still retained.

use crate::account_changes::ChangePage;
use crate::api::wallet::answers::entry_views;
use crate::api::wallet::position::history_of;
use crate::app::App;
use exchange_messages::ParticipantId;
use serde_json::json;
use std::io;
use views::account_changes::ChangeLog;
use views::wallet::Statement;
use wire::Outbound;

/// The most postings or changes in one message. It can be exceeded, because those at the same log position
/// are never split.
const MAX_RECORDS: usize = 200;

/// The next message for a client.
pub(super) struct LedgerUpdate {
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
) -> io::Result<LedgerUpdate> {
    let (statement, last, history) = {
        let state = app.state();
        (Statement::of(&state.history, owner, has_all), state.place.outbound.0, history_of(&state))
    };
    let Some(seen) = seen else {
        let text =
            json!({ "channel": "postings", "seq": last, "history": history, "postings": [] }).to_string();
        return Ok(LedgerUpdate { text: Some(text), seen: last, has_more: false });
    };
    let found = statement.after(Outbound(seen), MAX_RECORDS)?;
    if found.postings.is_empty() && found.further.is_empty() && !found.has_more {
        return Ok(LedgerUpdate { text: None, seen, has_more: false });
    }
    let (newest, postings) = (found.last.0, entry_views(app, &found)?);
    let text =
        json!({ "channel": "postings", "after": seen, "seq": newest, "history": history, "postings": postings }).to_string();
    Ok(LedgerUpdate { text: Some(text), seen: newest, has_more: found.has_more })
}

/// The changes of accounts after event `seen`. A new subscriber gets only the current position.
///
/// # Errors
/// The log cannot be read.
pub(super) fn next_account_update(
    app: &App,
    owner: ParticipantId,
    seen: Option<u64>,
) -> io::Result<LedgerUpdate> {
    let (log, last, history) = {
        let state = app.state();
        (ChangeLog::of(&state.history, owner), state.place.outbound.0, history_of(&state))
    };
    let Some(seen) = seen else {
        let text =
            json!({ "channel": "accounts", "seq": last, "history": history, "changes": [] }).to_string();
        return Ok(LedgerUpdate { text: Some(text), seen: last, has_more: false });
    };
    let page = ChangePage::after(&log, app, Outbound(seen), MAX_RECORDS as u64)?;
    let (newest, changes): (_, Vec<_>) =
        (page.last.0, page.changes.iter().map(|(_, change)| change).collect());
    let text = (!changes.is_empty()).then(|| {
        json!({ "channel": "accounts", "after": seen, "seq": newest, "history": history, "changes": changes }).to_string()
    });
    Ok(LedgerUpdate { text, seen: newest, has_more: page.has_more })
}
