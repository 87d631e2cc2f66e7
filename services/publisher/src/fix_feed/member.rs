//! One member's FIX market data session and its subscriptions. It does no I/O: the caller supplies the time
//! and the received bytes.

use super::books::{Book, Changes, PublicBooks};
use super::messages;
use super::requests::{Action, RejectCode, Rejection, Request, Scope, id_rule};
use super::subscription::{Refresh, Subscription};
use exchange_messages::{InstrumentId, Symbol};
use fix::error::Excerpt;
use fix::tags::msg_type;
use fix::{Config, DisconnectReason, MemoryOutbox, Output, Session};
use node::TokenBucket;
use std::collections::btree_map::{BTreeMap, Entry};
use wire::Nanos;

/// The maximum number of book subscriptions per session. Each symbol in a request counts as one.
const MAX_SUBSCRIPTIONS: usize = 10_000;
/// The maximum number of entries in one incremental refresh message.
const MAX_ENTRIES: usize = 200;
/// BusinessRejectReason(380): other.
const OTHER: u64 = 0;

/// The limits of a member's session.
#[derive(Clone, Copy, Debug)]
pub struct MemberLimits {
    /// The maximum backlog of unsent bytes before the member is logged out as a slow consumer.
    pub unsent_bytes: usize,
    /// The number of symbols that the member may request per second, or 0 for no limit.
    pub rate: u32,
}

/// A member's session.
#[derive(Debug)]
pub struct Member {
    /// Sent messages are not stored. Stale market data is useless, so a ResendRequest is answered with a gap
    /// fill and fresh snapshots.
    session: Session<MemoryOutbox>,
    limits: MemberLimits,
    quota: TokenBucket,
    subscriptions: BTreeMap<InstrumentId, Vec<Subscription>>,
    /// The instruments of each MDReqID(262) that has subscriptions.
    requests: BTreeMap<Vec<u8>, Vec<InstrumentId>>,
    subscription_count: usize,
    /// The SecurityStatusReqID(324) for each instrument whose trading status the member has subscribed to.
    statuses: BTreeMap<InstrumentId, Vec<u8>>,
    unsent: Vec<u8>,
    ended: Option<DisconnectReason>,
}

impl Member {
    /// Creates the session for a connection that has passed any required authentication. The caller then
    /// feeds it the Logon as its first bytes.
    #[must_use]
    pub fn new(now: Nanos, config: Config, limits: MemberLimits) -> Self {
        let mut session = Session::new(config, MemoryOutbox::default());
        session.set_explains_refusals(true);
        session.connected(now);
        Self {
            session,
            limits,
            quota: TokenBucket::full(limits.rate),
            subscriptions: BTreeMap::new(),
            requests: BTreeMap::new(),
            subscription_count: 0,
            statuses: BTreeMap::new(),
            unsent: Vec::new(),
            ended: None,
        }
    }

    /// Handles bytes from the member.
    pub fn handle_bytes(&mut self, now: Nanos, bytes: &[u8], books: &PublicBooks) {
        let gap_filled = self.session.counters().gap_filled;
        self.session.handle_bytes(now, bytes);
        self.poll(now, books);
        if self.session.counters().gap_filled != gap_filled && self.session.is_logged_on() {
            self.send_all_again(now, books);
        }
    }

    /// Runs any timers that are due, such as the heartbeat. Calling it early is harmless.
    pub fn handle_timeout(&mut self, now: Nanos, books: &PublicBooks) {
        self.session.handle_timeout(now);
        self.poll(now, books);
    }

    /// Sends the changes that the member has subscribed to.
    pub fn handle_changes(&mut self, now: Nanos, books: &PublicBooks, changes: &Changes) {
        if !self.session.is_logged_on() {
            return;
        }
        if changes.has_gap {
            return self.log_out(
                now,
                books,
                "market data was lost, since this publisher is overloaded: log on and subscribe again",
            );
        }
        if self.is_slow() {
            let text = "too many messages are unread (fix.max_unsent): read faster or subscribe to less, and log on again";
            return self.log_out(now, books, text);
        }
        for (instrument, changed) in &changes.books {
            if let Some(symbol) = changed.removed {
                self.end_subscriptions(now, *instrument, symbol);
            }
            let Some(book) = books.get(*instrument) else { continue };
            for subscription in self.subscriptions.get_mut(instrument).into_iter().flatten() {
                match subscription.refresh(book, changed) {
                    Refresh::Full => {
                        send_snapshot(&mut self.session, now, &subscription.id, book, &subscription.scope);
                    }
                    Refresh::Incremental(entries) => {
                        for entries in entries.chunks(MAX_ENTRIES) {
                            self.session.send(now, msg_type::MARKET_DATA_INCREMENTAL_REFRESH, |fields| {
                                messages::incremental(fields, &subscription.id, &book.status, entries);
                            });
                        }
                    }
                }
            }
            if let Some(id) = self.statuses.get(instrument).filter(|_| changed.has_new_status) {
                send_status(&mut self.session, now, id, book, true);
            }
        }
        self.poll(now, books);
    }

    /// Ends the subscriptions to a contract that was removed, so that they no longer count against the limit.
    fn end_subscriptions(&mut self, now: Nanos, instrument: InstrumentId, symbol: Symbol) {
        for Subscription { id, .. } in self.subscriptions.remove(&instrument).into_iter().flatten() {
            self.subscription_count -= 1;
            if let Entry::Occupied(mut request) = self.requests.entry(id) {
                request.get_mut().retain(|other| *other != instrument);
                if request.get().is_empty() {
                    request.remove();
                }
            }
        }
        if let Some(id) = self.statuses.remove(&instrument) {
            self.session.send(now, msg_type::SECURITY_STATUS, |fields| {
                messages::unknown_status(fields, &id, symbol.as_bytes(), true);
            });
        }
    }

    /// Sends a Logout. The session ends when the member answers, or after some seconds.
    pub fn log_out(&mut self, now: Nanos, books: &PublicBooks, text: &str) {
        if self.session.is_logged_on() {
            tracing::warn!(
                client = self.session.config().target,
                text,
                "a market data session is logged out"
            );
            self.session.logout(now, format_args!("{text}"));
            self.poll(now, books);
        }
    }

    /// The latest time for the next call of [`Member::handle_timeout`].
    #[must_use]
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.session.next_deadline()
    }

    /// Takes the bytes that are to be sent. Until then they count against [`MemberLimits::unsent_bytes`].
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.unsent)
    }

    /// Whether the driver has something to do: bytes to send, or a connection to close.
    #[must_use]
    pub fn has_output(&self) -> bool {
        !self.unsent.is_empty() || self.ended.is_some()
    }

    /// Whether the unsent backlog exceeds its limit. The server then stops reading from the connection, so
    /// that no more responses accumulate.
    #[must_use]
    pub fn is_slow(&self) -> bool {
        self.unsent.len() > self.limits.unsent_bytes
    }

    /// Whether the member's Logon was accepted, and neither side has logged out.
    #[must_use]
    pub fn is_logged_on(&self) -> bool {
        self.session.is_logged_on()
    }

    /// The reason for disconnecting, once the session has ended. The caller should send the remaining output
    /// and then close the connection.
    #[must_use]
    pub fn ended(&self) -> Option<DisconnectReason> {
        self.ended
    }

    fn poll(&mut self, now: Nanos, books: &PublicBooks) {
        let version = self.session.config().version;
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Transmit(bytes) => self.unsent.extend_from_slice(bytes),
                Output::LogonRequested(logon) => {
                    let seq = logon.seq;
                    self.answer_logon(now, seq, books);
                }
                Output::Application(message) => {
                    let request = Request::read(&message, version);
                    self.answer(now, request, books);
                }
                Output::PeerRejected(message) => {
                    let text = message.get(fix::tags::TEXT).unwrap_or_default();
                    tracing::debug!(text = %Excerpt::new(text), "a member has rejected market data");
                }
                Output::Disconnect(why) => self.ended = Some(why),
                _ => {}
            }
        }
    }

    fn answer_logon(&mut self, now: Nanos, seq: u64, books: &PublicBooks) {
        let obstacle = if !books.is_current() {
            Some("the publisher is still catching up with the exchange; try again in a moment")
        } else if seq != 1 {
            Some("each market data session begins with MsgSeqNum(34)=1: log on with ResetSeqNumFlag(141)=Y")
        } else {
            None
        };
        let answered = match obstacle {
            None => self.session.accept_logon(now),
            Some(text) => self.session.refuse_logon(now, Some(format_args!("{text}"))),
        };
        answered.expect("the session has just asked for this decision");
    }

    fn answer(&mut self, now: Nanos, request: Request, books: &PublicBooks) {
        match request {
            Request::MarketData { id, action, symbols, scope } => {
                let answered = match action {
                    Action::Unsubscribe => self.unsubscribe(&id),
                    _ => scope.and_then(|scope| self.send_books(now, &id, action, &symbols, scope, books)),
                };
                if let Err(rejection) = answered {
                    self.session.send(now, msg_type::MARKET_DATA_REQUEST_REJECT, |fields| {
                        messages::reject(fields, &id, &rejection);
                    });
                }
            }
            Request::Status { id, action, symbol } => self.answer_status(now, id, action, &symbol, books),
            Request::LongId(error) => {
                _ = self.session.reject_current_because(now, &error, format_args!("{}", id_rule()));
            }
            Request::Malformed(error) => _ = self.session.reject_current(now, &error),
            Request::Unsupported => _ = self.session.unsupported_current(now),
        }
    }

    /// Charges a request for `symbols` symbols against the rate limit. Fails with the rejection text if the
    /// member is over that limit or is a slow consumer.
    fn admit(&mut self, now: Nanos, symbols: usize) -> Result<(), String> {
        let rate = self.limits.rate;
        if self.is_slow() {
            Err("too many messages are unread (fix.max_unsent): read them, then resend the request"
                .to_owned())
        } else if self.quota.take(now, (symbols as u64).min(rate.into())) {
            Ok(())
        } else {
            Err(format!(
                "more than {rate} symbols were requested in a second (max_rate): resend the request later"
            ))
        }
    }

    /// Sends a snapshot of each book, and subscribes if that is requested. A request that is rejected has no
    /// effect.
    fn send_books(
        &mut self,
        now: Nanos,
        id: &[u8],
        action: Action,
        symbols: &[Vec<u8>],
        scope: Scope,
        books: &PublicBooks,
    ) -> Result<(), Rejection> {
        if self.requests.contains_key(id) {
            return Err(Rejection::new(
                RejectCode::DuplicateId,
                "a subscription has this MDReqID(262): use another one, or end it first",
            ));
        }
        let unknown = |symbol: &[u8]| {
            Rejection::new(
                RejectCode::UnknownSymbol,
                format!("no instrument has Symbol(55)={}", Excerpt::new(symbol)),
            )
        };
        let found = symbols.iter().map(|symbol| books.find(symbol).ok_or_else(|| unknown(symbol)));
        let found: BTreeMap<_, _> = found.collect::<Result<_, _>>()?;
        if found.is_empty() {
            return Err(Rejection::new(
                RejectCode::UnknownSymbol,
                "NoRelatedSym(146) is 0: name at least one Symbol(55)",
            ));
        }
        let subscribes = action == Action::Subscribe;
        if subscribes && self.subscription_count + found.len() > MAX_SUBSCRIPTIONS {
            let text = format!(
                "a session has at most {MAX_SUBSCRIPTIONS} subscriptions: end some, or use another session"
            );
            return Err(Rejection::new(RejectCode::InsufficientBandwidth, text));
        }
        self.admit(now, found.len())
            .map_err(|text| Rejection::new(RejectCode::InsufficientBandwidth, text))?;
        for (instrument, book) in &found {
            send_snapshot(&mut self.session, now, id, book, &scope);
            if subscribes {
                self.subscriptions.entry(*instrument).or_default().push(Subscription::new(
                    id.to_vec(),
                    scope,
                    book,
                ));
            }
        }
        if subscribes {
            self.subscription_count += found.len();
            self.requests.insert(id.to_vec(), found.into_keys().collect());
        }
        Ok(())
    }

    fn unsubscribe(&mut self, id: &[u8]) -> Result<(), Rejection> {
        let unknown = || {
            Rejection(
                None,
                "no subscription has this MDReqID(262): send that of the request that began it".to_owned(),
            )
        };
        let instruments = self.requests.remove(id).ok_or_else(unknown)?;
        self.subscription_count -= instruments.len();
        for instrument in instruments {
            self.subscriptions.entry(instrument).or_default().retain(|subscription| subscription.id != id);
        }
        Ok(())
    }

    fn answer_status(&mut self, now: Nanos, id: Vec<u8>, action: Action, symbol: &[u8], books: &PublicBooks) {
        if action != Action::Unsubscribe
            && let Err(text) = self.admit(now, 1)
        {
            self.session.business_reject_current(
                now,
                OTHER,
                &String::from_utf8_lossy(&id),
                format_args!("{text}"),
            );
            return;
        }
        let Some((instrument, book)) = books.find(symbol) else {
            self.session.send(now, msg_type::SECURITY_STATUS, |fields| {
                messages::unknown_status(fields, &id, symbol, false);
            });
            return;
        };
        send_status(&mut self.session, now, &id, book, false);
        match action {
            Action::Snapshot => {}
            Action::Subscribe => _ = self.statuses.insert(instrument, id),
            Action::Unsubscribe => _ = self.statuses.remove(&instrument),
        }
    }

    /// Resends the current state of every subscription, to make up for messages skipped by a gap fill.
    fn send_all_again(&mut self, now: Nanos, books: &PublicBooks) {
        if self.admit(now, self.subscription_count + self.statuses.len()).is_err() {
            return self.log_out(now, books, "the snapshots that replace the missed messages exceed the limits: log on and subscribe again");
        }
        for (instrument, subscriptions) in &self.subscriptions {
            let Some(book) = books.get(*instrument) else { continue };
            for Subscription { id, scope, .. } in subscriptions {
                send_snapshot(&mut self.session, now, id, book, scope);
            }
        }
        for (instrument, id) in &self.statuses {
            let Some(book) = books.get(*instrument) else { continue };
            send_status(&mut self.session, now, id, book, true);
        }
        self.poll(now, books);
    }
}

fn send_snapshot(session: &mut Session<MemoryOutbox>, now: Nanos, id: &[u8], book: &Book, scope: &Scope) {
    session.send(now, msg_type::MARKET_DATA_SNAPSHOT, |fields| messages::snapshot(fields, id, book, scope));
}

fn send_status(session: &mut Session<MemoryOutbox>, now: Nanos, id: &[u8], book: &Book, is_update: bool) {
    let version = session.config().version;
    session.send(now, msg_type::SECURITY_STATUS, |fields| {
        messages::status(fields, version, id, book, is_update);
    });
}
