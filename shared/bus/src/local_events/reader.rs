//! A gateway's or logger's source of events: the engine of its process if that one keeps up, and otherwise
//! the multicast, which the reader then requests.

use super::channel::{Block, LocalReader, Progress};
use super::watch::{EngineWatch, Trouble};
use super::{LocalEvents, LocalTiming};
use crate::mold::Blocks;
use crate::{FrameBatch, Session, Subscription, SubscriptionStats, Verdict, Waker};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use wire::{Nanos, Seq};

/// A poll takes no further block after this many local events, so that a backlog cannot starve other work. The
/// limit must exceed what an engine on the same thread produces in one duty cycle, or the reader falls behind.
const MAX_EVENTS_PER_POLL: u64 = 32_768;
/// While events come from the local engine, the subscription expects this number. No stream reaches it, so the
/// subscription drops what other readers have requested as duplicates, by the header alone.
const BEYOND_ALL_EVENTS: u64 = u64::MAX / 2;
/// The limit for events from the network, whose senders the reader has chosen itself.
const ALL_COMMANDS: Seq = Seq(u64::MAX);

/// A callback that consumes a prefix of a batch of events, and returns how many it took. Its second argument is
/// the last command whose events may be stored permanently. Local events have no valid checksum.
pub type TakeEvents<'a> = &'a mut dyn FnMut(&FrameBatch<'_>, Seq) -> usize;

/// A reader's position among the events of its local engine.
#[derive(Debug)]
struct Cursor {
    next: u64,
    /// One past the last event that the engine had shared at the last poll.
    end: u64,
    /// A block of which a part is consumed, and the offset of event `next` in it.
    within: Option<(Arc<Block>, usize)>,
}

impl Cursor {
    /// Offers the rest of `block` to `take`. Returns whether it took all of it.
    fn deliver(&mut self, block: Arc<Block>, confirmed: Seq, take: TakeEvents<'_>) -> bool {
        let offset = match self.within.take() {
            Some((known, offset)) if Arc::ptr_eq(&known, &block) => offset,
            _ => length_of(&block.bytes, self.next - block.first),
        };
        let (rest, verdict) = (&block.bytes[offset..], Verdict::default());
        // The cast is lossless, because the block's events are in memory.
        let count = (block.end - self.next) as usize;
        let taken = take(&FrameBatch::of(self.next, count, Blocks::of(rest), &verdict), confirmed) as u64;
        self.next += taken;
        if self.next < block.end {
            let offset = offset + length_of(rest, taken);
            self.within = Some((block, offset));
        }
        self.within.is_none()
    }
}

/// The length of the first `count` events in a block's bytes.
fn length_of(bytes: &[u8], count: u64) -> usize {
    Blocks::of(bytes).zip(0..count).map(|(event, _)| size_of::<u16>() + event.len()).sum()
}

/// Delivers the events of a session in order and exactly once, from the better of two sources.
#[derive(Debug)]
pub struct EventReader<S> {
    network: S,
    /// The addresses of all engines. Each one gets the requests, so that a new successor needs no further one.
    engines: Vec<SocketAddr>,
    timing: LocalTiming,
    local: Option<LocalReader>,
    watch: EngineWatch,
    /// Set while events come from the local engine.
    cursor: Option<Cursor>,
    session: Option<Session>,
    /// Whether the reader stores events permanently, and so can use only confirmed ones.
    needs_confirmation: bool,
    /// Whether the subscription is to wake the thread while it is the source.
    wakes: bool,
    /// Whether an engine has announced that it multicasts only on request.
    must_request: bool,
    /// When the request is repeated. `None` before the first request since the last switch.
    renew_at: Option<Nanos>,
    /// When the next poll is due for the sake of a request or of the local engine.
    due: Option<Nanos>,
    local_events: u64,
}

impl<S: Subscription> EventReader<S> {
    /// Creates a reader that begins with the subscription `network`. `local` is given if the reader's process
    /// has an engine that may serve it.
    #[must_use]
    pub fn new(
        network: S,
        engines: Vec<SocketAddr>,
        timing: LocalTiming,
        local: Option<LocalEvents>,
    ) -> Self {
        Self {
            network,
            engines,
            timing,
            local: local.map(LocalReader::new),
            watch: EngineWatch::new(timing),
            cursor: None,
            session: None,
            needs_confirmation: false,
            wakes: true,
            must_request: false,
            renew_at: None,
            due: None,
            local_events: 0,
        }
    }

    /// Declares that the reader stores events permanently. It then also leaves a local engine whose events
    /// stay unconfirmed.
    pub fn require_confirmation(&mut self) {
        self.needs_confirmation = true;
    }

    /// Sets the waker with which the local engine requests a poll.
    pub fn set_waker(&mut self, waker: &Waker) {
        self.local.iter().for_each(|local| local.set_waker(waker));
    }

    /// Handles an engine's announcement that it multicasts only on request. Until then the reader sends no
    /// requests, because engines of earlier releases cannot read them.
    pub fn handle_multicast_on_request(&mut self) {
        self.must_request = true;
    }

    /// Handles the heartbeat of any engine, which has executed the commands up to `executed`.
    pub fn handle_engine_heartbeat(&mut self, executed: Seq) {
        self.watch.handle_heartbeat(executed);
    }

    /// The subscription, whichever source is in use.
    pub fn network(&self) -> &S {
        &self.network
    }

    /// The subscription, to choose its senders. Begin its sessions only through the reader.
    pub fn network_mut(&mut self) -> &mut S {
        &mut self.network
    }

    /// See [`Subscription::begin_session`]. Unless the session is a later one, the reader leaves the local
    /// engine, which may have supplied an event that the caller has rejected.
    pub fn begin_session(&mut self, session: Session, next: u64) {
        let is_later = self.session.replace(session).is_none_or(|known| known.number() < session.number());
        (self.due, self.renew_at) = (None, None);
        self.watch.handle_new_session();
        match &mut self.cursor {
            None => self.network.begin_session(session, next),
            Some(cursor) => {
                *cursor = Cursor { next, end: next, within: None };
                self.network.begin_session(session, BEYOND_ALL_EVENTS);
            }
        }
        if !is_later {
            self.leave_local_engine(session, Trouble::Resubscribed);
        }
    }

    /// Delivers events, chooses the source of the next ones, and requests the multicast if that is needed.
    /// `committed` is the caller's commit index. Returns a work count, like [`Subscription::poll`].
    ///
    /// # Errors
    /// Fails only on an unrecoverable socket error.
    pub fn poll(&mut self, now: Nanos, committed: Seq, take: TakeEvents<'_>) -> io::Result<usize> {
        let mut work = 0;
        if let Some(session) = self.session {
            work += self.poll_local_engine(now, session, committed, take);
        }
        work += self.network.poll_batches(now, &mut |batch| take(batch, ALL_COMMANDS))?;
        self.due = match self.cursor {
            Some(_) => self.watch.stalls_at(self.wakes),
            None => self.request_multicast(now)?,
        };
        Ok(work)
    }

    fn poll_local_engine(
        &mut self,
        now: Nanos,
        session: Session,
        committed: Seq,
        take: TakeEvents<'_>,
    ) -> usize {
        let Self { local: Some(local), cursor, network, needs_confirmation, .. } = self else { return 0 };
        let executed =
            |progress: Progress| if progress.session == session { progress.executed } else { Seq(0) };
        let available = |progress: Progress| {
            if *needs_confirmation { executed(progress).min(progress.confirmed) } else { executed(progress) }
        };
        let (first, is_source) = (cursor.as_ref().map_or(network.expected(), |it| it.next), cursor.is_some());
        let mut next = first;
        let offer = loop {
            let mut offer = local.look(next, |progress| is_source && available(progress) < committed);
            let usable = offer.as_mut().filter(|offer| offer.progress.session == session);
            let (Some(usable), Some(cursor)) = (usable, &mut *cursor) else { break offer };
            cursor.end = usable.end;
            let block = usable.block.take().filter(|_| next - first < MAX_EVENTS_PER_POLL);
            let is_consumed = block.is_some_and(|it| cursor.deliver(it, usable.progress.confirmed, take));
            next = cursor.next;
            if !is_consumed {
                break offer;
            }
        };
        let end = offer.as_ref().filter(|it| it.progress.session == session).map_or(0, |it| it.end);
        let health = match offer {
            Some(offer) if offer.is_next_gone => Err(Trouble::EventGone),
            Some(offer) if !offer.has_ended => {
                let executed = executed(offer.progress);
                let confirmed =
                    self.watch.check_confirmation(now, available(offer.progress), executed.min(committed));
                confirmed.and_then(|()| self.watch.check(now, executed, committed, self.wakes))
            }
            _ => Err(Trouble::NotServing),
        };
        if let Err(trouble) = health {
            self.leave_local_engine(session, trouble);
        }
        if !is_source && self.watch.has_recovered(now) {
            self.join_local_engine(session, "it keeps up");
        } else if !is_source && self.watch.is_network_slower(now, next, end) {
            self.join_local_engine(session, "it is ahead of the network");
        }
        self.local_events += next - first;
        usize::from(next > first || is_source != self.cursor.is_some())
    }

    fn join_local_engine(&mut self, session: Session, reason: &str) {
        let next = self.network.expected();
        tracing::info!(event = next, "taking events from the engine of this process: {reason}");
        self.cursor = Some(Cursor { next, end: next, within: None });
        self.network.begin_session(session, BEYOND_ALL_EVENTS);
        self.set_wakeups(self.wakes);
    }

    fn leave_local_engine(&mut self, session: Session, trouble: Trouble) {
        self.watch.handle_trouble(trouble, self.cursor.is_some());
        let Some(Cursor { next, .. }) = self.cursor.take() else { return };
        tracing::info!(event = next, "taking events from the network: {trouble}");
        // An engine serves its process only where the multicast must be requested.
        (self.must_request, self.renew_at) = (true, None);
        self.network.begin_session(session, next);
        self.network.schedule_read();
        self.set_wakeups(self.wakes);
    }

    /// Sends the request for the multicast if it is due, and returns when it is due next.
    fn request_multicast(&mut self, now: Nanos) -> io::Result<Option<Nanos>> {
        if self.must_request && self.session.is_some() && self.renew_at.is_none_or(|at| now >= at) {
            // Only the first request asks for earlier events. Later on, the stream itself reveals any gap.
            let resend_from = self.renew_at.is_none().then(|| self.network.expected());
            // A reader that would only drop the multicast spares all hosts its cost, and catches up by retransmission.
            if !self.network.is_beyond_window() {
                for engine in &self.engines {
                    self.network.request_multicast(*engine, resend_from)?;
                }
            }
            self.renew_at = Some(now.next_period(self.timing.renewal()));
        }
        Ok(self.renew_at)
    }

    /// Sets whether clients wait for events, so that each event wakes the thread.
    pub fn set_wakeups(&mut self, enabled: bool) {
        self.wakes = enabled;
        self.network.set_wakeups(enabled && self.cursor.is_none());
        // Tell the engine even while it is not the source, because it has to show that it keeps up.
        self.local.iter_mut().for_each(|local| local.set_awaiting(enabled));
    }

    /// See [`Subscription::prefer_own_thread`]. A reader that has left its local engine does not rely on that
    /// engine's multicast either.
    pub fn prefer_own_thread(&mut self) {
        if self.local.is_some() && self.must_request || self.cursor.is_some() {
            self.set_wakeups(true);
        } else {
            self.wakes = true;
            self.network.prefer_own_thread();
        }
    }

    /// See [`Subscription::may_have_data`].
    pub fn may_have_data(&self) -> bool {
        let has_local_news = self.cursor.is_some() && self.local.as_ref().is_some_and(LocalReader::has_news);
        has_local_news || self.network.may_have_data()
    }

    /// Whether events come from the engine of this process.
    pub fn is_local(&self) -> bool {
        self.cursor.is_some()
    }

    /// The number of the next event to deliver.
    pub fn expected(&self) -> u64 {
        self.cursor.as_ref().map_or_else(|| self.network.expected(), |cursor| cursor.next)
    }

    /// The number of events that are known to exist but have not been delivered yet.
    pub fn lag(&self) -> u64 {
        self.cursor.as_ref().map_or_else(|| self.network.lag(), |it| it.end.saturating_sub(it.next))
    }

    /// The time by which [`EventReader::poll`] must be called, even if nothing arrives.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.network.next_deadline().into_iter().chain(self.due).min()
    }

    /// The subscription's counters, in which local events count as delivered.
    pub fn stats(&self) -> SubscriptionStats {
        let mut stats = self.network.stats();
        stats.receiver.gap.delivered += self.local_events;
        stats
    }
}
