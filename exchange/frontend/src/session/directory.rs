//! A gateway's table of sessions. Each session has a stable index, which can be looked up by CompID, session
//! id or connection.

use crate::session::ConnectionId;
use crate::session::client::ClientSession;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;
use std::ops::{Index, IndexMut, Range};
use wire::SessionId;

#[derive(Default)]
pub(super) struct Directory {
    /// Each session, paired with whether it is currently counted in `logged_on`.
    clients: Vec<(ClientSession, bool)>,
    pub(super) by_comp_id: BTreeMap<Vec<u8>, usize>,
    pub(super) by_session: HashMap<SessionId, usize, FxBuildHasher>,
    pub(super) by_connection: HashMap<ConnectionId, usize, FxBuildHasher>,
    pub(super) logged_on: usize,
}

impl Directory {
    pub(super) fn add(&mut self, client: ClientSession) {
        let index = self.clients.len();
        self.by_comp_id.insert(client.core.comp_id.clone().into_bytes(), index);
        self.by_session.insert(client.core.id, index);
        self.clients.push((client, false));
    }

    pub(super) fn indexes(&self) -> Range<usize> {
        0..self.clients.len()
    }

    /// Updates the number of sessions that are logged on.
    pub(super) fn update_count(&mut self, index: usize) {
        let (client, is_counted) = &mut self.clients[index];
        let is_logged_on = client.core.connection.is_some() && client.is_logged_on();
        let was_counted = std::mem::replace(is_counted, is_logged_on);
        self.logged_on = self.logged_on + usize::from(is_logged_on) - usize::from(was_counted);
    }
}

impl Index<usize> for Directory {
    type Output = ClientSession;

    #[inline]
    fn index(&self, index: usize) -> &ClientSession {
        &self.clients[index].0
    }
}

impl IndexMut<usize> for Directory {
    #[inline]
    fn index_mut(&mut self, index: usize) -> &mut ClientSession {
        &mut self.clients[index].0
    }
}
