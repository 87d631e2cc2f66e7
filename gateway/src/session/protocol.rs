//! What a session does alike in FIX and in the binary protocol, each with messages of its own. A connection that begins with a binary
//! Logon is in [`ClientSession::binary`]; the FIX session is disconnected meanwhile.

use crate::binary::connection::BinaryConnection;
use crate::session::client::ClientSession;
use fix::session::Counters;
use sbe::session::RejectCode;
use std::fmt;
use wire::keys::TokenHash;
use wire::{ClOrdId, Nanos};

/// Why a valid request is not sent to the exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The session has asked for too much.
    Quota,
    /// The exchange cannot take it now.
    Unavailable,
}

impl ClientSession {
    /// The session gets a connection that has sent these bytes.
    pub(super) fn connected(&mut self, now: Nanos, bytes: &[u8]) {
        self.token = TokenHash::NONE;
        if sbe::begins_message(bytes) {
            self.binary = Some(Box::new(BinaryConnection::new(now)));
        } else {
            self.fix.connected(now);
        }
        self.handle_bytes(now, bytes);
    }

    pub(super) fn disconnected(&mut self, now: Nanos) {
        self.binary_messages += self.binary.take().map_or(0, |binary| binary.received());
        self.fix.disconnected(now);
    }

    pub(super) fn handle_bytes(&mut self, now: Nanos, bytes: &[u8]) {
        match &mut self.binary {
            Some(binary) => binary.handle_bytes(now, bytes),
            None => self.fix.handle_bytes(now, bytes),
        }
    }

    pub(super) fn is_logged_on(&self) -> bool {
        self.binary.as_ref().map_or(self.fix.is_logged_on(), |binary| binary.is_logged_on())
    }

    /// Messages since the first connection, with those that could not be read.
    pub(super) fn received_messages(&self) -> u64 {
        let Counters { received, garbled, .. } = self.fix.counters();
        received + garbled + self.binary_messages + self.binary.as_ref().map_or(0, |binary| binary.received())
    }

    pub(super) fn next_deadline(&self) -> Option<Nanos> {
        match &self.binary {
            Some(binary) => binary.next_deadline(),
            None => self.fix.next_deadline(),
        }
    }

    pub(super) fn handle_timeout(&mut self, now: Nanos) {
        match &mut self.binary {
            Some(binary) => binary.handle_timeout(now),
            None => self.fix.handle_timeout(now),
        }
    }

    /// Asks the client for a sign of life.
    pub(super) fn probe(&mut self, now: Nanos) {
        match &mut self.binary {
            Some(binary) => binary.probe(now),
            None => self.fix.send_test_request(now),
        }
    }

    /// Refuses the pending Logon with a text.
    pub(super) fn refuse_logon(&mut self, now: Nanos, text: &str) {
        self.queued_logon = None;
        if let Some(binary) = &mut self.binary {
            return binary.refuse_logon(now, text);
        }
        self.refused_logons += u64::from(!self.is_owned);
        // This fails if the client is gone, and then needs no answer.
        let _ = self.fix.refuse_logon(now, Some(format_args!("{text}")));
    }

    /// Nothing happens unless the client is logged on.
    pub(super) fn logout(&mut self, now: Nanos, text: fmt::Arguments<'_>) {
        match &mut self.binary {
            Some(binary) => binary.logout(now, text),
            None => self.fix.logout(now, text),
        }
    }

    /// Refuses the last request, which has this id and may be accepted later.
    pub(super) fn refuse_for_now(
        &mut self,
        now: Nanos,
        obstacle: Obstacle,
        id: ClOrdId,
        text: impl fmt::Display,
    ) {
        if let Some(binary) = &mut self.binary {
            return binary.reject(now, RejectCode::Busy, text);
        }
        // BusinessRejectReason (380): other, or application not available.
        let reason = if obstacle == Obstacle::Quota { 0 } else { 4 };
        self.fix.business_reject_current(
            now,
            reason,
            &self.attached.get().string_of(id),
            format_args!("{text}"),
        );
    }
}
