//! The channel `positions`: a participant's positions in contracts. Updates are read from its history log, so a
//! client can resume from any position. A client whose updates this node does not have gets a snapshot.

use crate::api::wallet::position::history_of;
use crate::app::App;
use crate::contracts::ContractPosition;
use exchange_messages::ParticipantId;
use serde_json::{Value, json};
use std::io;
use views::contracts::{PositionKey, PositionRecord};
use views::history::LogKey;
use wire::Outbound;

/// The most positions in one message, so that it fits a connection's write buffer.
const MAX_POSITIONS: usize = 1_000;

/// An update, or a snapshot of one or more messages.
pub(super) struct PositionNews {
    records: Vec<PositionRecord>,
    /// `None` for a snapshot.
    after: Option<u64>,
    pub(super) seq: u64,
    history: Value,
}

impl PositionNews {
    /// What follows the event `seen`, or `None` if the client has everything.
    ///
    /// # Errors
    /// The log cannot be read.
    pub(super) fn after(app: &App, owner: ParticipantId, seen: Option<u64>) -> io::Result<Option<Self>> {
        if let Some(seen) = seen {
            let log = app.state().history.log::<PositionRecord>(LogKey::Positions(owner));
            let first = log.first_after(Outbound(seen), &|record| record.event)?;
            if first >= log.begin() {
                let records = log.range(first, MAX_POSITIONS as u64)?;
                let (seq, history) =
                    (records.last().map(|last| last.event.0), history_of(&app.state()).into());
                return Ok(seq.map(|seq| Self { records, after: Some(seen), seq, history }));
            }
        }
        let state = app.state();
        let records = state.positions_of(owner, PositionKey::default()).collect();
        Ok(Some(Self {
            records,
            after: None,
            seq: state.place.outbound.0,
            history: history_of(&state).into(),
        }))
    }

    /// The number of messages. A snapshot without positions has one too.
    pub(super) fn parts(&self) -> usize {
        self.records.len().div_ceil(MAX_POSITIONS).max(1)
    }

    /// Writes the `nth` message, counted from 0.
    pub(super) fn part(&self, app: &App, nth: usize) -> String {
        let records = self.records.chunks(MAX_POSITIONS).nth(nth).unwrap_or_default();
        let positions: Vec<_> = app.show(records, ContractPosition::of).into_iter().flatten().collect();
        let mut message = json!({ "channel": "positions", "seq": self.seq, "history": self.history, "positions": positions });
        if let Some(after) = if nth == 0 { self.after } else { Some(self.seq) } {
            message["after"] = after.into();
        }
        if nth + 1 < self.parts() {
            message["more"] = true.into();
        }
        message.to_string()
    }
}
