//! The replicated table of client sessions. Each stores its last reply, to make retries idempotent.

use crate::protocol::{Head, Kind, MAX_BODY_BYTES};
use crate::shares::Shares;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The maximum number of open sessions. Opening another evicts the least recently used session of the caller
/// that has the most. The limit affects the outcome of replaying a log, so it must never change.
pub const MAX_SESSIONS: usize = 65_536;
/// The maximum total size of the long replies (over [`MAX_BODY_BYTES`]) that are kept for retries. The limit
/// affects the outcome of replaying a log, so it may change only with a new revision that the log activates.
const MAX_LONG_REPLY_BYTES: usize = 64 << 20;
/// How many times a long reply is sent to a client that did not declare support for long replies when it
/// opened its session. Some such clients can read one anyway. The Rust client of release 0.3.0 cannot, and
/// without this limit it would reconnect and retry until it timed out.
const MAX_UNANNOUNCED_COPIES: u8 = 8;
/// The payload of the `Expired` response when a request was executed but its long reply cannot be delivered.
/// This response is sent only to a retry. That matters for a client of release 0.3.0: on `Expired` after a
/// retry, it reports that the request may have been executed, instead of repeating it in a new session.
const REPLY_LOST: &[u8] =
    b"the request was executed, but its reply is no longer kept, or too long for this client";

#[derive(Debug, Default, Serialize, Deserialize)]
struct Session {
    token: u64,
    /// The sequence number of the last frame that used this session.
    used: u64,
    /// This session's key in [`SessionTable::by_use`], which may lag `used`.
    listed: u64,
    /// The number of the last executed request.
    number: u64,
    has_failed: bool,
    /// The last reply, unless it is a long one.
    reply: Vec<u8>,
    #[serde(skip)]
    details: Details,
}

/// The session fields that revision 1 added for named callers and long replies. Snapshots store them
/// separately from the rest of the session.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Details {
    /// The caller that opened the session. It is empty for an anonymous client.
    caller: Vec<u8>,
    reads_long_replies: bool,
    /// The key of the last reply in [`LongReplies`], if it was a long one.
    long_reply: Option<u64>,
    /// How often that long reply has been sent.
    copies: u8,
}

impl Session {
    fn accepts(&self, head: Head, caller: &[u8]) -> bool {
        self.token == head.token && self.details.caller == caller
    }

    /// Stores the reply to the request with sequence number `frame`, replacing the session's previous reply.
    /// A `reply` of `None` means that the request failed.
    fn set_reply(&mut self, frame: u64, reply: Option<&[u8]>, long: &mut LongReplies) {
        long.remove(self.details.long_reply.take());
        self.has_failed = reply.is_none();
        self.reply.clear();
        match reply {
            Some(reply) if reply.len() > MAX_BODY_BYTES => {
                long.insert(frame, &self.details.caller, reply);
                (self.details.long_reply, self.details.copies) = (Some(frame), 0);
            }
            Some(reply) => self.reply.extend_from_slice(reply),
            None => {}
        }
    }

    /// Returns the response to the session's last request. Called for the first transmission and for every
    /// retry.
    fn respond<'a>(&'a mut self, long: &'a LongReplies) -> (Kind, &'a [u8]) {
        let Some(key) = self.details.long_reply else {
            return (if self.has_failed { Kind::Failed } else { Kind::Reply }, &self.reply[..]);
        };
        self.details.copies = self.details.copies.saturating_add(1);
        let is_wanted = self.details.reads_long_replies || self.details.copies <= MAX_UNANNOUNCED_COPIES;
        match long.by_frame.get(&key) {
            Some(reply) if is_wanted => (Kind::Reply, &reply.body[..]),
            _ => (Kind::Expired, REPLY_LOST),
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct LongReply {
    caller: Vec<u8>,
    body: Vec<u8>,
}

/// The long replies that are kept for retries.
#[derive(Debug, Default)]
struct LongReplies {
    /// Each reply, under the sequence number of the frame that produced it.
    by_frame: BTreeMap<u64, LongReply>,
    /// Tracks how many bytes of `by_frame` each caller holds, to choose which reply to evict.
    shares: Shares,
}

impl LongReplies {
    fn insert(&mut self, frame: u64, caller: &[u8], body: &[u8]) {
        // Evict first, so that the new reply cannot be the victim before it has been sent once.
        while let Some(victim) = self.shares.victim_above(MAX_LONG_REPLY_BYTES - body.len()) {
            self.remove(Some(victim));
        }
        self.shares.insert(caller, frame, body.len());
        self.by_frame.insert(frame, LongReply { caller: caller.to_vec(), body: body.to_vec() });
    }

    fn remove(&mut self, frame: Option<u64>) {
        if let Some((frame, reply)) = frame.and_then(|frame| self.by_frame.remove_entry(&frame)) {
            self.shares.remove(&reply.caller, frame, reply.body.len());
        }
    }
}

/// The parts of a [`SessionTable`] that snapshot version 1 lacks. Version 2 stores them after the version 1
/// fields.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TableExtension<'a> {
    /// One entry for each session, in the order of their ids.
    details: Vec<Cow<'a, Details>>,
    long_replies: Cow<'a, BTreeMap<u64, LongReply>>,
}

/// The open sessions by id. It is a hash map because every request needs a lookup. Its iteration order can differ
/// between replicas, so iterate only through [`in_order_of_ids`]. A fast, unkeyed hash suffices, because a
/// session's id is a log sequence number, which the client does not choose.
type SessionsById = HashMap<u64, Session, FxBuildHasher>;

fn in_order_of_ids<'a, S>(sessions: impl IntoIterator<Item = (&'a u64, S)>) -> BTreeMap<u64, S> {
    sessions.into_iter().map(|(id, session)| (*id, session)).collect()
}

fn serialize_sorted<S: Serializer>(sessions: &SessionsById, to: S) -> Result<S::Ok, S::Error> {
    in_order_of_ids(sessions).serialize(to)
}

fn deserialize_sorted<'de, D: Deserializer<'de>>(from: D) -> Result<SessionsById, D::Error> {
    Ok(BTreeMap::deserialize(from)?.into_iter().collect())
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SessionTable {
    #[serde(serialize_with = "serialize_sorted", deserialize_with = "deserialize_sorted")]
    by_id: SessionsById,
    /// The LRU order: maps the sequence number of a frame that used a session to the session's id. Entries
    /// are refreshed lazily during eviction, not on every request.
    by_use: BTreeMap<u64, u64>,
    /// Tracks which keys of `by_use` belong to each caller, to choose which session to evict. Each session
    /// counts as size 1.
    #[serde(skip)]
    shares: Shares,
    #[serde(skip)]
    long_replies: LongReplies,
}

impl SessionTable {
    /// Opens a session whose id is the sequence number `frame`. If the table is full, evicts a session first.
    pub(crate) fn open(&mut self, frame: u64, token: u64, caller: &[u8], reads_long_replies: bool) {
        while let Some(listed) = self.shares.victim_above(MAX_SESSIONS - 1)
            && let Some(id) = self.by_use.remove(&listed)
        {
            match self.by_id.get_mut(&id).filter(|session| session.used > listed) {
                Some(session) => {
                    session.listed = session.used;
                    self.by_use.insert(session.used, id);
                    self.shares.remove(&session.details.caller, listed, 1);
                    self.shares.insert(&session.details.caller, session.used, 1);
                }
                None => self.remove(id),
            }
        }
        let details = Details { caller: caller.to_vec(), reads_long_replies, ..Details::default() };
        self.by_id
            .insert(frame, Session { token, used: frame, listed: frame, details, ..Session::default() });
        self.by_use.insert(frame, frame);
        self.shares.insert(caller, frame, 1);
    }

    /// Returns the response to the request in `frame`. Only a new request is passed to `execute`, which
    /// returns the reply, or `None` for a failure. If `caller` is not the one that opened the session, the
    /// response is the same as for a session that does not exist.
    pub(crate) fn request<'r>(
        &mut self,
        frame: u64,
        head: Head,
        caller: &[u8],
        execute: impl FnOnce() -> Option<&'r [u8]>,
    ) -> (Kind, &[u8]) {
        let Some(session) = self.by_id.get_mut(&head.session).filter(|session| session.accepts(head, caller))
        else {
            return (Kind::Expired, &[]);
        };
        session.used = frame;
        if head.number < session.number.max(1) {
            return (Kind::Done, &[]);
        }
        if head.number > session.number {
            session.number = head.number;
            session.set_reply(frame, execute(), &mut self.long_replies);
        }
        session.respond(&self.long_replies)
    }

    pub(crate) fn close(&mut self, head: Head, caller: &[u8]) {
        if self.by_id.get(&head.session).is_some_and(|session| session.accepts(head, caller)) {
            self.remove(head.session);
        }
    }

    fn remove(&mut self, id: u64) {
        if let Some(session) = self.by_id.remove(&id) {
            self.by_use.remove(&session.listed);
            self.shares.remove(&session.details.caller, session.listed, 1);
            self.long_replies.remove(session.details.long_reply);
        }
    }

    pub(crate) fn extension(&self) -> TableExtension<'_> {
        let sessions = in_order_of_ids(&self.by_id).into_values();
        let details = sessions.map(|session| Cow::Borrowed(&session.details)).collect();
        TableExtension { details, long_replies: Cow::Borrowed(&self.long_replies.by_frame) }
    }

    pub(crate) fn restore_extension(&mut self, extension: TableExtension<'_>) {
        self.long_replies.by_frame = extension.long_replies.into_owned();
        for (session, details) in in_order_of_ids(&mut self.by_id).into_values().zip(extension.details) {
            session.details = details.into_owned();
        }
    }

    /// Builds the indexes that snapshots do not store. This is the last step of a restore.
    pub(crate) fn restore_shares(&mut self) {
        for session in in_order_of_ids(&self.by_id).into_values() {
            self.shares.insert(&session.details.caller, session.listed, 1);
        }
        for (&frame, reply) in &self.long_replies.by_frame {
            self.long_replies.shares.insert(&reply.caller, frame, reply.body.len());
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.by_id.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_does_not_depend_on_the_layout_of_the_hash_map() {
        let encoded = |capacity| {
            let mut table = SessionTable::default();
            table.by_id.reserve(capacity);
            (1..=100_u8).for_each(|id| table.open(id.into(), 7, &[id], id % 2 == 0));
            bincode::serde::encode_to_vec((&table, table.extension()), bincode::config::standard()).unwrap()
        };
        let bytes = encoded(0);
        assert_eq!(bytes, encoded(10_000));
        let ((mut table, extension), _): ((SessionTable, TableExtension<'_>), _) =
            bincode::serde::decode_from_slice(&bytes, bincode::config::standard()).unwrap();
        table.restore_extension(extension);
        assert!(table.by_id.iter().all(|(id, session)| session.details.caller == [*id as u8]));
    }
}
