//! Wraps a user's service in the state machine that an engine runs, adding request deduplication, timers and
//! rollback after a panic.

use crate::protocol::{
    self, CALLER, COMMAND_KIND, EventBody, Head, Kind, MAX_BODY_BYTES, READS_LONG_REPLIES, Route,
};
use crate::revision::Revision;
use crate::service::Published;
use crate::table::SessionTable;
use crate::timers::Timers;
use crate::{Context, Failures, Service};
use app::{Decoded, Divergence, EventSink, Executor, Gauges, Machine, RestoreError, UnknownRules};
use cluster::schema::{REVISION, revision_of};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::fmt;
use std::io::{self, Read, Write};
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::command::RulesVersion;
use wire::event::EventMetadata;
use wire::{
    AttachmentBuffer, ClusterAttachmentKind, ClusterCommand, Frame, MAX_FRAME_LEN, Nanos, Outbound, Position,
    ReportSeq, Rules, SessionId,
};

/// The first byte of a snapshot of version 2. Version 1 begins with an integer in bincode's encoding, which
/// never has this first byte.
const EXTENDED_SNAPSHOT: u8 = 0xFF;

/// A service with its sessions and timers.
#[derive(Default)]
pub struct ServiceMachine<S> {
    sessions: SessionTable,
    runner: Runner<S>,
}

/// Calls the service, applies the effects of each call, and rolls back calls that panic.
#[derive(Default)]
struct Runner<S> {
    service: S,
    /// A second copy of the service, used to roll back after a panic. It receives a call only after `service`
    /// has completed that call without panicking.
    spare: S,
    state: RunnerState,
    context: Context,
    writer: EventWriter,
    failures: Failures,
}

#[derive(Default, Serialize, Deserialize)]
struct RunnerState {
    version: u8,
    /// The number of the last publication.
    published: u64,
    timers: Timers,
    /// The level of this crate's features that the log has activated. Serde skips it, so that this struct's
    /// encoding stays as in snapshot version 1. Version 2 stores it separately, after the struct.
    #[serde(skip)]
    revision: Revision,
}

#[derive(Default)]
struct EventWriter(AttachmentBuffer);

impl EventWriter {
    fn emit(&mut self, route: Route, head: Head, recipient: &[u8], payload: &[u8], events: &mut EventSink) {
        let (session, report) = if matches!(head.kind, Kind::Publication | Kind::PublicationPart) {
            protocol::address_of(head.number)
        } else {
            (SessionId(0), ReportSeq(0))
        };
        let (to, metadata) = events.add(session, report);
        EventBody { route, head }.write(to, metadata);
        self.0.clear();
        if !recipient.is_empty() {
            self.0.add_bytes(CALLER, recipient);
        }
        if !payload.is_empty() {
            self.0.add_bytes(ClusterAttachmentKind::Payload, payload);
        }
        events.attach(self.0.get());
    }

    /// Emits the response to a command. The gateway joins the parts of a long reply.
    fn respond(&mut self, route: Route, head: Head, mut payload: &[u8], events: &mut EventSink) {
        while payload.len() > MAX_BODY_BYTES {
            self.emit(route, head.answer(Kind::ReplyPart), &[], &payload[..MAX_BODY_BYTES], events);
            payload = &payload[MAX_BODY_BYTES..];
        }
        self.emit(route, head, &[], payload, events);
    }

    /// Emits a publication and returns its number. `last` is the previous publication's number. A long
    /// publication is split over several events, and each of them takes its own number so that loggers can
    /// look it up. The `token` field of the final event holds the count of the events that precede it.
    fn publish(&mut self, last: u64, published: &Published, events: &mut EventSink) -> u64 {
        let (mut rest, mut parts) = (&published.body[..], 0);
        while rest.len() > MAX_BODY_BYTES {
            parts += 1;
            let head = Head::new(Kind::PublicationPart, last + parts);
            self.emit(Route::default(), head, &published.recipient, &rest[..MAX_BODY_BYTES], events);
            rest = &rest[MAX_BODY_BYTES..];
        }
        let head = Head::new(Kind::Publication, last + parts + 1).in_session(0, parts);
        self.emit(Route::default(), head, &published.recipient, rest, events);
        head.number
    }
}

impl RunnerState {
    /// Builds the message header that tells gateways the number of the next publication and, by the kind
    /// `Activated`, that callers may log on. A gateway of release 0.3.0 cannot parse that kind and stops.
    /// This is intended, since it would otherwise send private publications to every subscriber. Since revision
    /// 3, the token holds the revision.
    fn announcement(&self) -> Head {
        let kind = if self.revision.has_callers() { Kind::Activated } else { Kind::Following };
        let mut head = Head::new(kind, self.published + 1);
        // Earlier revisions must keep their events, which do not name the revision.
        if self.revision.shares_frames() {
            head.token = self.revision.0.into();
        }
        head
    }
}

impl<S: Service> Runner<S> {
    /// Calls the service and carries out the effects. Returns its reply, or `None` if it has panicked.
    fn call(
        &mut self,
        now: Nanos,
        caller: &[u8],
        events: &mut EventSink,
        call: impl Fn(&mut S, &mut Context),
    ) -> Option<&[u8]> {
        let Self { service, spare, state, context, writer, failures } = self;
        context.begin(now, state.version, state.revision, caller);
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| call(service, context))) {
            failures.record_panic(&*panic);
            let mut bytes = Vec::new();
            let restored = spare
                .snapshot_at_version(state.version, &mut bytes)
                .and_then(|()| S::restore(&mut &bytes[..]));
            *service = restored.unwrap_or_else(|error| {
                panic!("cannot undo a panic, since the service does not restore its own snapshot: {error}")
            });
            return None;
        }
        // Repeat the call on the spare copy. A panic here is not caught: it means that the service is
        // nondeterministic, so the engine must stop.
        context.begin(now, state.version, state.revision, caller);
        call(spare, context);
        for &(id, due) in &context.timers {
            state.timers.set(id, due);
        }
        for published in &context.publications {
            state.published = writer.publish(state.published, published, events);
        }
        Some(&context.reply)
    }

    fn fire_timers(&mut self, now: Nanos, events: &mut EventSink) {
        while let Some(id) = self.state.timers.poll(now) {
            if self.call(now, &[], events, |service, context| service.timer(context, id)).is_none() {
                self.failures.lost_timers += 1;
            }
        }
    }

    /// Executes an operator's activation command. It can raise both the version of the user's service and the
    /// revision (feature level) of this crate. Neither is ever lowered.
    fn activate(&mut self, command: &RulesVersion, events: &mut EventSink) -> Result<(), UnknownRules> {
        let known = |asked: Rules, newest: u8| {
            let known = u8::try_from(asked.0).ok().filter(|asked| *asked <= newest);
            known.ok_or(UnknownRules { asked, known: Rules(newest.into()) })
        };
        let revision = Revision(known(Rules(revision_of(command).into()), REVISION)?);
        self.state.version = self.state.version.max(known(command.rules, S::VERSION)?);
        if revision > self.state.revision {
            self.state.revision = revision;
            self.writer.respond(Route::default(), self.state.announcement(), &[], events);
        }
        Ok(())
    }
}

impl<S> ServiceMachine<S> {
    /// The calls into the service that have failed since this machine was created or restored.
    #[must_use]
    pub fn failures(&self) -> &Failures {
        &self.runner.failures
    }

    /// When each pending timer is due, earliest first.
    pub fn due_times(&self) -> impl Iterator<Item = Nanos> {
        self.runner.state.timers.due_times()
    }
}

impl<S: Service> ServiceMachine<S> {
    /// Executes one frame. If `is_skipped`, sessions are still updated but the service is not called, and a
    /// new request is answered as failed.
    fn execute(
        &mut self,
        frame: &Frame<'_>,
        is_skipped: bool,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        let (at, now) = (frame.position(), frame.header().timestamp);
        let message = (frame.header().kind == COMMAND_KIND).then(|| protocol::read_command(frame));
        let message = message.transpose().map_err(|reason| Divergence::Unreadable { at, reason })?;
        if message.is_none() {
            self.handle_cluster_command(frame, events)?;
        }
        let runner = &mut self.runner;
        if !is_skipped {
            runner.fire_timers(now, events);
        } else if runner.state.revision.quarantines_timers() {
            let is_request = message.is_some_and(|(head, _)| head.kind == Kind::Request);
            runner.failures.lost_timers += runner.state.timers.quarantine(at.seq, now, is_request);
        }
        if let Some((head, body)) = message {
            self.handle_message(frame, head, body, is_skipped, events);
        }
        Ok(())
    }

    /// Executes a client's message, and emits the response.
    fn handle_message(
        &mut self,
        frame: &Frame<'_>,
        head: Head,
        body: &[u8],
        is_skipped: bool,
        events: &mut EventSink,
    ) {
        let Self { sessions, runner } = self;
        let (seq, now, revision) = (frame.position().seq.0, frame.header().timestamp, runner.state.revision);
        let caller = if revision.has_callers() { protocol::caller_in(frame.parts().1) } else { &[] };
        let (answer, payload) = match head.kind {
            Kind::Open => {
                sessions.open(
                    seq,
                    head.token,
                    caller,
                    revision.has_long_messages() && body == READS_LONG_REPLIES,
                );
                (head.answer(Kind::Opened).in_session(seq, head.token), &[][..])
            }
            Kind::Close => {
                sessions.close(head, caller);
                (head.answer(Kind::Done), &[][..])
            }
            _ => {
                let (kind, payload) = sessions.request(seq, head, caller, || {
                    if is_skipped {
                        return None;
                    }
                    runner.call(now, caller, events, |service, context| service.request(context, body))
                });
                (head.answer(kind), payload)
            }
        };
        runner.writer.respond(Route::of(frame), answer, payload, events);
    }

    fn handle_cluster_command(
        &mut self,
        frame: &Frame<'_>,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        match frame.cluster_command() {
            Ok(ClusterCommand::GatewayOpen(_)) => {
                self.runner.writer.respond(Route::of(frame), Head::new(Kind::Done, 0), &[], events);
            }
            Ok(ClusterCommand::RulesVersion(body)) => {
                let activated = self.runner.activate(body, events);
                activated.map_err(|reason| Divergence::UnknownRules { at: frame.position(), reason })?;
            }
            _ => {}
        }
        Ok(())
    }
}

impl<S: Service> Executor for ServiceMachine<S> {
    type Command<'a> = ();

    fn decode(_: &Frame<'_>) {}

    fn apply(&mut self, decoded: &Decoded<'_, ()>, events: &mut EventSink) -> Result<(), Divergence> {
        self.execute(&decoded.frame, false, events)
    }

    fn skip(&mut self, frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence> {
        self.execute(frame, true, events)
    }
}

impl<S: Service> Machine for ServiceMachine<S> {
    type Config = ();
    type ConfigError = Infallible;
    type StateError = io::Error;

    const NEWEST_RULES: Rules = Rules(S::VERSION as u32);
    const SNAPSHOT_VERSIONS: RangeInclusive<u32> = 1..=2;

    fn new((): &()) -> Result<Self, Infallible> {
        Ok(Self::default())
    }

    fn rules(&self) -> Rules {
        Rules(self.runner.state.version.into())
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        // Buffer the output, because serializers write a few bytes at a time.
        let mut to = io::BufWriter::new(to);
        write_own_state(&self.sessions, &self.runner.state, &mut to)?;
        // The version is 0 until the log activates one, and a snapshot can be taken before that. A service's
        // versions start at 1, so pass at least 1.
        self.runner.spare.snapshot_at_version(self.runner.state.version.max(1), &mut to)?;
        to.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
    }

    fn snapshot_version(&self) -> u32 {
        if self.runner.state.revision.extends_snapshots() { 2 } else { 1 }
    }

    /// Checks that a snapshot can be restored. To save memory, this builds only one copy of the service
    /// instead of the usual two, since the running engine's two copies are still in memory.
    fn check_snapshot(from: &mut impl Read) -> io::Result<()> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes)?;
        let (_, _, length) = read_own_state(&bytes)?;
        S::restore(&mut &bytes[length..]).map(drop)
    }

    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<io::Error>> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).map_err(RestoreError::Io)?;
        let (sessions, state, length) = read_own_state(&bytes).map_err(RestoreError::Invalid)?;
        let copy = || {
            let restored = catch_unwind(|| S::restore(&mut &bytes[length..]));
            restored
                .unwrap_or_else(|_| Err(io::Error::other("the service's `restore` has panicked")))
                .map_err(RestoreError::Invalid)
        };
        Ok(Self { sessions, runner: Runner { service: copy()?, spare: copy()?, state, ..self.runner } })
    }

    fn definitions(&self, cause: Position, timestamp: Nanos, next: Outbound) -> Vec<u8> {
        let body = EventBody { route: Route::default(), head: self.runner.state.announcement() };
        let mut event = [0; MAX_FRAME_LEN];
        let length = body.write(
            &mut event,
            EventMetadata { outbound: next, cause, timestamp, session: SessionId(0), report: ReportSeq(0) },
        );
        wire::prelude::seal(&mut event[..length]);
        event[..length].to_vec()
    }

    fn panics(&self) -> u64 {
        self.runner.failures.panics
    }

    fn lost_timers(&self) -> u64 {
        self.runner.failures.lost_timers
    }

    fn gauges(&self) -> Gauges {
        Gauges { remembered_ids: self.sessions.count() as u64, ..Gauges::default() }
    }
}

/// Writes the part of a snapshot that precedes the service's own bytes.
fn write_own_state(sessions: &SessionTable, state: &RunnerState, mut to: &mut dyn Write) -> io::Result<()> {
    let config = bincode::config::standard();
    let written = if state.revision.extends_snapshots() {
        let all = (EXTENDED_SNAPSHOT, sessions, state, state.revision, sessions.extension());
        bincode::serde::encode_into_std_write(all, &mut to, config)
    } else {
        bincode::serde::encode_into_std_write((sessions, state), &mut to, config)
    };
    written.map(drop).map_err(io::Error::other)
}

/// Reads what [`write_own_state`] wrote, and also returns its length.
fn read_own_state(bytes: &[u8]) -> io::Result<(SessionTable, RunnerState, usize)> {
    let is_extended = bytes.first() == Some(&EXTENDED_SNAPSHOT);
    let mut at = usize::from(is_extended);
    let (mut sessions, mut state): (SessionTable, RunnerState) = decode_at(bytes, &mut at)?;
    if is_extended {
        state.revision = decode_at(bytes, &mut at)?;
        sessions.restore_extension(decode_at(bytes, &mut at)?);
    }
    sessions.restore_shares();
    Ok((sessions, state, at))
}

fn decode_at<T: DeserializeOwned>(bytes: &[u8], at: &mut usize) -> io::Result<T> {
    let decoded = bincode::serde::decode_from_slice(&bytes[*at..], bincode::config::standard());
    let (value, length) = decoded.map_err(io::Error::other)?;
    *at += length;
    Ok(value)
}

impl<S: Service> fmt::Debug for ServiceMachine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, version {}", S::NAME, self.runner.state.version)
    }
}
