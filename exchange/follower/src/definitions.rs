//! Reads the log's current definitions, such as instruments, without replaying it from the beginning.

use anyhow::{Context, bail};
use archive::{ClientError, HistoryClient};
use exchange_messages::{EventData, ExchangeEvent};
use seal::Peer;
use std::time::Duration;
use wire::{Attachments, Event, Outbound, prelude};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Alignment of events in the journal.
const EVENT_ALIGNMENT: usize = 8;

/// Builds a summary of the cluster's present history from one of `loggers`, which must be all of them. `apply` adds the
/// definitions in the newest snapshot, and every event after it. Also returns the number of the last event covered.
///
/// # Errors
/// No logger is known to have that history, or it has an event that is unknown to this release and not safe to skip.
pub fn read_definitions<T: Default>(
    loggers: &[Peer],
    apply: impl Fn(&mut T, &EventData<'_>, Attachments<'_>),
) -> anyhow::Result<(T, Outbound)> {
    let mut reasons = Vec::new();
    for logger in archive::current_loggers(loggers)? {
        let mut summary = T::default();
        match read_from(logger, &mut |data, attached| apply(&mut summary, data, attached)) {
            Ok(last) => return Ok((summary, last)),
            Err(error) => reasons.push(format!("{error:#}")),
        }
    }
    bail!("no logger returned the definitions of the log: {}", reasons.join("; "))
}

fn read_from(
    logger: Peer,
    handle: &mut dyn FnMut(&EventData<'_>, Attachments<'_>),
) -> anyhow::Result<Outbound> {
    let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
    let mut next = Outbound(1);
    if let Some(newest) = client.list_snapshots()?.last() {
        let beginning = client.fetch_metadata(newest.position.seq, newest.position)?;
        read_events(beginning.definitions(), 1, handle)?;
        next = beginning.info().outbound;
    }
    let last = HistoryClient::connect(logger, CONNECT_TIMEOUT)?.last_event()?;
    let mut last_read = Outbound(next.0.saturating_sub(1));
    if last_read < last {
        let mut events = match client.follow_events(next) {
            Ok(events) => events,
            // The logger has no events after the snapshot.
            Err(ClientError::EventsEnd { .. }) => return Ok(last_read),
            Err(error) => return Err(error.into()),
        };
        while last_read < last {
            last_read = read_events(events.next_piece()?, EVENT_ALIGNMENT, handle)?.unwrap_or(last_read);
        }
    }
    Ok(last_read)
}

/// Calls `handle` for each event in `bytes`, where events start at multiples of `align`. Returns the number
/// of the last event.
fn read_events(
    mut bytes: &[u8],
    align: usize,
    handle: &mut dyn FnMut(&EventData<'_>, Attachments<'_>),
) -> anyhow::Result<Option<Outbound>> {
    let mut last = None;
    while !bytes.is_empty() {
        let length = usize::from(prelude::peek(bytes).context("a logger sent an invalid event")?.length);
        let event = Event::read(bytes.get(..length).context("a logger sent a truncated event")?)?;
        if let Some(data) = event.known_data()? {
            handle(&data, event.attachments());
        }
        last = Some(event.header().outbound);
        bytes = &bytes[length.next_multiple_of(align).min(bytes.len())..];
    }
    Ok(last)
}
