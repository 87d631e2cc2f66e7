//! The replicated table of client sessions. Each stores its last reply, to make retries idempotent.

use crate::protocol::Head;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of open sessions. Opening another evicts the least recently used one. The limit affects
/// the outcome of replaying a log, so it must never change.
pub const MAX_SESSIONS: usize = 65_536;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Session {
    token: u64,
    /// The sequence number of the last frame that used this session.
    used: u64,
    /// This session's key in [`SessionTable::by_use`], which may lag `used`.
    listed: u64,
    /// The number of the last executed request.
    pub(crate) number: u64,
    pub(crate) has_failed: bool,
    pub(crate) reply: Vec<u8>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SessionTable {
    by_id: BTreeMap<u64, Session>,
    /// The LRU order: maps the sequence number of a frame that used a session to the session's id. Entries
    /// are refreshed lazily during eviction, not on every request.
    by_use: BTreeMap<u64, u64>,
}

impl SessionTable {
    /// Opens a session whose id is the sequence number `frame`. If the table is full, evicts the least
    /// recently used session first.
    pub(crate) fn open(&mut self, frame: u64, token: u64) {
        while self.by_id.len() >= MAX_SESSIONS
            && let Some((listed, id)) = self.by_use.pop_first()
        {
            match self.by_id.get_mut(&id).filter(|session| session.used > listed) {
                Some(session) => {
                    session.listed = session.used;
                    self.by_use.insert(session.used, id);
                }
                None => drop(self.by_id.remove(&id)),
            }
        }
        self.by_id.insert(frame, Session { token, used: frame, listed: frame, ..Session::default() });
        self.by_use.insert(frame, frame);
    }

    /// Looks up the session with the id and token in `head`, and marks it as used by `frame`.
    pub(crate) fn find(&mut self, frame: u64, head: Head) -> Option<&mut Session> {
        let session = self.by_id.get_mut(&head.session).filter(|session| session.token == head.token)?;
        session.used = frame;
        Some(session)
    }

    pub(crate) fn close(&mut self, frame: u64, head: Head) {
        if let Some(&mut Session { listed, .. }) = self.find(frame, head) {
            self.by_use.remove(&listed);
            self.by_id.remove(&head.session);
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.by_id.len()
    }
}
