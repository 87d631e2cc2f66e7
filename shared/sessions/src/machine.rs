//! Wraps a user's service in the state machine that an engine runs, adding request deduplication, timers and
//! rollback after a panic.

use crate::protocol::{self, COMMAND_KIND, EventBody, Head, Kind, Route};
use crate::table::SessionTable;
use crate::timers::Timers;
use crate::{Context, Service};
use app::{Decoded, Divergence, EventSink, Executor, Gauges, Machine, RestoreError, UnknownRules};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::fmt;
use std::io::{self, Read, Write};
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use wire::event::EventMetadata;
use wire::{
    AttachmentBuffer, AttachmentKind, Command, Frame, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq,
    Rules, SessionId,
};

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
}

#[derive(Default, Serialize, Deserialize)]
struct RunnerState {
    version: u8,
    /// The number of the last publication.
    published: u64,
    timers: Timers,
}

#[derive(Default)]
struct EventWriter(AttachmentBuffer);

impl EventWriter {
    fn emit(&mut self, route: Route, head: Head, payload: &[u8], events: &mut EventSink) {
        let (session, report) = if head.kind == Kind::Publication {
            protocol::address_of(head.number)
        } else {
            (SessionId(0), ReportSeq(0))
        };
        let (to, metadata) = events.add(session, report);
        EventBody { route, head }.write(to, metadata);
        if !payload.is_empty() {
            self.0.clear();
            self.0.add_bytes(AttachmentKind::Payload, payload);
            events.attach(self.0.get());
        }
    }
}

impl<S: Service> Runner<S> {
    /// Calls the service and carries out the effects. Returns its reply, or `None` if it has panicked.
    fn call(
        &mut self,
        now: Nanos,
        events: &mut EventSink,
        call: impl Fn(&mut S, &mut Context),
    ) -> Option<&[u8]> {
        let Self { service, spare, state, context, writer } = self;
        context.begin(now, state.version);
        if catch_unwind(AssertUnwindSafe(|| call(service, context))).is_err() {
            let mut bytes = Vec::new();
            let restored = spare.snapshot(&mut bytes).and_then(|()| S::restore(&mut &bytes[..]));
            *service = restored.unwrap_or_else(|error| {
                panic!("cannot undo a panic, since the service does not restore its own snapshot: {error}")
            });
            return None;
        }
        // Repeat the call on the spare copy. A panic here is not caught: it means that the service is
        // nondeterministic, so the engine must stop.
        context.begin(now, state.version);
        call(spare, context);
        for &(id, due) in &context.timers {
            state.timers.set(id, due);
        }
        for body in &context.publications {
            state.published += 1;
            writer.emit(Route::default(), Head::new(Kind::Publication, state.published), body, events);
        }
        Some(&context.reply)
    }

    fn fire_timers(&mut self, now: Nanos, events: &mut EventSink) {
        while let Some(id) = self.state.timers.poll(now) {
            self.call(now, events, |service, context| service.timer(context, id));
        }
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
        let Self { sessions, runner } = self;
        if !is_skipped {
            runner.fire_timers(now, events);
        }
        let Some((head, body)) = message else { return Ok(()) };
        let (answer, payload) = match head.kind {
            Kind::Open => {
                sessions.open(at.seq.0, head.token);
                (head.answer(Kind::Opened).in_session(at.seq.0, head.token), None)
            }
            Kind::Close => {
                sessions.close(at.seq.0, head);
                (head.answer(Kind::Done), None)
            }
            _ => match sessions.find(at.seq.0, head) {
                None => (head.answer(Kind::Expired), None),
                Some(session) if head.number < session.number.max(1) => (head.answer(Kind::Done), None),
                Some(session) => {
                    if head.number > session.number {
                        let reply = if is_skipped {
                            None
                        } else {
                            runner.call(now, events, |service, context| service.request(context, body))
                        };
                        (session.number, session.has_failed) = (head.number, reply.is_none());
                        reply.unwrap_or_default().clone_into(&mut session.reply);
                    }
                    (
                        head.answer(if session.has_failed { Kind::Failed } else { Kind::Reply }),
                        Some(&session.reply[..]),
                    )
                }
            },
        };
        runner.writer.emit(Route::of(frame), answer, payload.unwrap_or_default(), events);
        Ok(())
    }

    fn handle_cluster_command(
        &mut self,
        frame: &Frame<'_>,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        let Runner { state, writer, .. } = &mut self.runner;
        match frame.command() {
            Ok(Command::GatewayOpen(_)) => {
                writer.emit(Route::of(frame), Head::new(Kind::Done, 0), &[], events);
            }
            Ok(Command::RulesVersion(body)) => {
                let reason = UnknownRules { asked: body.rules, known: Self::NEWEST_RULES };
                let known = u8::try_from(reason.asked.0).ok().filter(|version| *version <= S::VERSION);
                state.version = state
                    .version
                    .max(known.ok_or(Divergence::UnknownRules { at: frame.position(), reason })?);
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
    const SNAPSHOT_VERSIONS: RangeInclusive<u32> = 1..=1;

    fn new((): &()) -> Result<Self, Infallible> {
        Ok(Self::default())
    }

    fn rules(&self) -> Rules {
        Rules(self.runner.state.version.into())
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        // Buffer the output, because serializers write a few bytes at a time.
        let mut to = io::BufWriter::new(to);
        bincode::serde::encode_into_std_write(
            (&self.sessions, &self.runner.state),
            &mut to,
            bincode::config::standard(),
        )
        .map_err(io::Error::other)?;
        self.runner.spare.snapshot(&mut to)?;
        to.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
    }

    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<io::Error>> {
        let mut bytes = Vec::new();
        from.read_to_end(&mut bytes).map_err(RestoreError::Io)?;
        let decoded = bincode::serde::decode_from_slice(&bytes, bincode::config::standard());
        let ((sessions, state), length) =
            decoded.map_err(|error| RestoreError::Invalid(io::Error::other(error)))?;
        let copy = || {
            let restored = catch_unwind(|| S::restore(&mut &bytes[length..]));
            restored
                .unwrap_or_else(|_| Err(io::Error::other("the service's `restore` has panicked")))
                .map_err(RestoreError::Invalid)
        };
        Ok(Self { sessions, runner: Runner { service: copy()?, spare: copy()?, state, ..self.runner } })
    }

    fn definitions(&self, cause: Position, timestamp: Nanos, next: Outbound) -> Vec<u8> {
        let body = EventBody {
            route: Route::default(),
            head: Head::new(Kind::Following, self.runner.state.published + 1),
        };
        let mut event = [0; MAX_FRAME_LEN];
        let length = body.write(
            &mut event,
            EventMetadata { outbound: next, cause, timestamp, session: SessionId(0), report: ReportSeq(0) },
        );
        wire::prelude::seal(&mut event[..length]);
        event[..length].to_vec()
    }

    fn gauges(&self) -> Gauges {
        Gauges { remembered_ids: self.sessions.count() as u64, ..Gauges::default() }
    }
}

impl<S: Service> fmt::Debug for ServiceMachine<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, version {}", S::NAME, self.runner.state.version)
    }
}
