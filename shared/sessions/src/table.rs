//! The sessions of all clients, each with its last reply.

use crate::protocol::Head;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// With one more, the session that was unused for longest is evicted. The number decides outcomes, so it never changes.
pub const MAX_SESSIONS: usize = 65_536;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Session {
    token: u64,
    /// The frame that has used it last.
    used: u64,
    /// Its key in [`SessionTable::by_use`].
    listed: u64,
    /// The last request that was executed.
    pub(crate) number: u64,
    pub(crate) has_failed: bool,
    pub(crate) reply: Vec<u8>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SessionTable {
    by_id: BTreeMap<u64, Session>,
    /// Each session by a frame that has used it. A request leaves this alone, and an eviction brings it up to date.
    by_use: BTreeMap<u64, u64>,
}

impl SessionTable {
    /// Opens a session whose id is the number of this frame.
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

    /// The session that this frame uses.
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
