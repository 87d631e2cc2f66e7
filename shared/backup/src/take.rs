//! One backup run: copies committed frames, events and the newest snapshot from a logger over the network.

use super::place::{self, Place};
use super::segments::{OtherLog, SegmentWriter, first_header};
use super::{EVENTS, LOG, SNAPSHOTS};
use anyhow::{Context, bail, ensure};
use archive::{ClientError, EventStream, HistoryClient, SnapshotEntry, SnapshotStore};
use journal::Stream;
use node::Configuration;
use seal::Peer;
use std::cmp::Reverse;
use std::fmt;
use std::path::Path;
use std::time::Duration;
use wire::{Event, Frame, Outbound, Position, Seq, prelude};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time allowed for committed events to reach the loggers' journals, which takes a few leader heartbeats.
const EVENT_DELAY: Duration = Duration::from_millis(200);
/// Give up on a logger after this many consecutive empty chunks. A logger with no events to send emits
/// several per second.
const MAX_EMPTY_PIECES: usize = 50;

/// The result of a complete run.
#[derive(Clone, Debug)]
pub struct Taken {
    /// The name of the logger that supplied the data.
    logger: String,
    /// The number of the backup's last frame before this run, and after it.
    frames: (Seq, Seq),
    last_event: Seq,
    snapshot: Option<Seq>,
    /// A description of any damage found in data from earlier runs, including the remedy.
    pub damage: Option<String>,
    /// Whether a majority of the loggers has confirmed that this is the cluster's present history.
    is_confirmed: bool,
}

/// Formats a summary to be printed after the backup's location: "… has the frames up to …".
impl fmt::Display for Taken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { logger, frames: (before, last), last_event, .. } = self;
        let (new, snapshot) =
            (last.0 - before.0, self.snapshot.map_or("none".to_owned(), |seq| seq.to_string()));
        write!(
            f,
            "has the frames up to {last} ({new} are new, from {logger}) and the events up to {last_event}. Newest snapshot: {snapshot}."
        )?;
        if !self.is_confirmed {
            write!(
                f,
                " No majority of the loggers has answered, so the cluster may have a later history than {logger}."
            )?;
        }
        Ok(())
    }
}

/// Creates or extends the backup at `to`, a directory or a bucket. If `turn` is given, a few old segments are
/// also re-verified; consecutive values select different segments.
///
/// # Errors
/// No logger supplies the history, the existing backup belongs to a different history, or `to` cannot be
/// written.
pub fn take(configuration: &Configuration, to: &str, turn: Option<u64>) -> anyhow::Result<Taken> {
    let place = place::open(to)?;
    let scratch = crate::scratch(&configuration.data)?;
    let open = |folder, stream| {
        SegmentWriter::open(&*place, folder, scratch.path(), first_header(configuration, stream))
            .with_context(|| to.to_owned())
    };
    let (frames, events) = (open(LOG, Stream::Frames)?, open(EVENTS, Stream::Events)?);
    let before = frames.last().seq;
    let mut backup = Backup { place: &*place, scratch: scratch.path(), frames, events };

    // Wait for the loggers' event journals to catch up, so that the backup includes everything acknowledged
    // before it started.
    std::thread::park_timeout(EVENT_DELAY);
    let (mut offers, mut errors) = (Vec::new(), Vec::new());
    // A logger that an operator has given up may have the longest log.
    let current = archive::current_loggers(&configuration.loggers());
    let is_confirmed = current.is_ok();
    // The last logger of a cluster is most worth a backup.
    let usable = current.unwrap_or_else(|_| archive::without_outdated(&configuration.loggers()));
    for logger in configuration.event_loggers() {
        let peer = configuration.peer(logger);
        if usable.iter().all(|other| other.address != peer.address) {
            errors.push(format!(
                "{}: it does not answer, or its log is behind the cluster's epoch",
                logger.name
            ));
            continue;
        }
        match Offer::of(peer) {
            Ok(offer) => offers.push((&logger.name, offer)),
            Err(error) => errors.push(format!("{}: {error:#}", logger.name)),
        }
    }
    offers.sort_by_key(|(_, offer)| Reverse(offer.committed.seq));
    for (name, offer) in &offers {
        match backup.copy(offer) {
            Ok(()) => {
                let damage = backup.frames.find_damage(turn)?.or(backup.events.find_damage(turn)?);
                return Ok(Taken {
                    logger: (*name).clone(),
                    frames: (before, backup.frames.last().seq),
                    last_event: backup.events.last().seq,
                    is_confirmed,
                    snapshot: offer.snapshots.last().map(|last| last.seq),
                    damage: damage.map(|damage| {
                        format!("the backup {to} is damaged: {damage}. Make a new one in an empty place")
                    }),
                });
            }
            Err(error) if error.is::<ClientError>() || error.is::<Unsuitable>() => {
                errors.push(format!("{name}: {error:#}"));
            }
            Err(error) => return Err(error),
        }
    }
    if backup.is_of_other_log(&offers.iter().map(|(_, offer)| offer).collect::<Vec<_>>())? {
        return Err(OtherLog).with_context(|| to.to_owned());
    }
    bail!(
        "no logger has completed the backup; does the cluster run (`lockstep status`)? {}",
        errors.join("; ")
    )
}

/// Why this logger cannot complete the backup. Another may.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unsuitable(String);

/// The committed history that one logger can supply.
struct Offer {
    logger: Peer,
    /// The last frame known to be committed, because the logger stores an event or a snapshot for it.
    committed: Position,
    last_event: Outbound,
    snapshots: Vec<SnapshotEntry>,
    /// Whether its last event shows that no release without packing will have to read the backup.
    allows_packing: bool,
}

impl Offer {
    fn of(logger: Peer) -> anyhow::Result<Self> {
        let mut client = HistoryClient::connect(logger, CONNECT_TIMEOUT)?;
        let snapshots = client.list_snapshots()?;
        // The last synced event would leave the backup behind when the logger's disk is slow.
        let last_event = HistoryClient::connect(logger, CONNECT_TIMEOUT)?.last_event()?;
        ensure!(last_event != Outbound(0), "it has no events yet");
        let (mut committed, mut allows_packing) = (Position::GENESIS, false);
        read_events(client.follow_events(last_event)?, last_event, last_event, &mut |event, bytes| {
            (committed, allows_packing) =
                (event.cause(), journal::Form::allowed_by(Stream::Events, bytes).packs());
            Ok(())
        })?;
        let committed = snapshots
            .iter()
            .map(|snapshot| snapshot.position)
            .fold(committed, |one, other| if other.seq > one.seq { other } else { one });
        Ok(Self { logger, committed, last_event, snapshots, allows_packing })
    }

    fn connect(&self) -> Result<HistoryClient, ClientError> {
        HistoryClient::connect(self.logger, CONNECT_TIMEOUT)
    }

    /// Whether the logger's log contains the frame at this position, or begins right after it.
    fn holds(&self, position: Position) -> Result<bool, ClientError> {
        match self.connect()?.fetch_log(position, position) {
            Err(ClientError::NotHeld { .. }) => Ok(false),
            held => held.map(|_| true),
        }
    }
}

/// Reads the events `next..=last`, validates them and passes them to `each`.
fn read_events(
    mut stream: EventStream,
    mut next: Outbound,
    last: Outbound,
    each: &mut dyn FnMut(Event<'_>, &[u8]) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut empty = 0;
    while next <= last {
        let mut piece = stream.next_piece()?;
        empty = if piece.is_empty() { empty + 1 } else { 0 };
        ensure!(empty < MAX_EMPTY_PIECES, Unsuitable(format!("it does not send event {next}")));
        while !piece.is_empty() && next <= last {
            let length = prelude::peek(piece).map_or(0, |prelude| usize::from(prelude.length));
            let bytes = piece.get(..length).unwrap_or_default();
            let Some(event) = Event::read(bytes).ok().filter(|event| { event.header().outbound } == next)
            else {
                stream.report_damage(next);
                bail!(Unsuitable(format!("its event {next} is damaged")));
            };
            each(event, bytes)?;
            piece = piece.get(length.next_multiple_of(8)..).unwrap_or_default();
            next = next.next();
        }
    }
    Ok(())
}

struct Backup<'a> {
    place: &'a dyn Place,
    scratch: &'a Path,
    frames: SegmentWriter<'a>,
    events: SegmentWriter<'a>,
}

impl Backup<'_> {
    /// Whether some loggers respond, and all of them lack both the first and the last frame of the backup. A
    /// log that was merely cut short, by a restore or an accepted loss, still has the first frame.
    fn is_of_other_log(&self, offers: &[&Offer]) -> anyhow::Result<bool> {
        let lacks = |offer: &Offer, position| matches!(offer.holds(position), Ok(false));
        if offers.is_empty() || !offers.iter().all(|offer| lacks(offer, self.frames.last())) {
            return Ok(false);
        }
        Ok(self.frames.read_first()?.is_some_and(|first| offers.iter().all(|offer| lacks(offer, first))))
    }

    /// Copies frames, events and the newest snapshot, in that order, so that an interrupted backup never has
    /// an event or snapshot without its frame.
    fn copy(&mut self, offer: &Offer) -> anyhow::Result<()> {
        if offer.allows_packing {
            self.frames.start_packing();
            self.events.start_packing();
        }
        self.copy_frames(offer)?;
        self.copy_events(offer)?;
        offer.snapshots.last().map_or(Ok(()), |newest| self.copy_snapshot(offer, newest.seq))
    }

    fn copy_frames(&mut self, offer: &Offer) -> anyhow::Result<()> {
        let last = self.frames.last();
        if !offer.holds(last)? {
            let base =
                offer.snapshots.iter().find(|snapshot| offer.holds(snapshot.position).unwrap_or(false));
            let Some(base) = base.filter(|_| self.frames.is_empty()) else {
                bail!(Unsuitable(format!(
                    "its log does not hold frame {}, with which the backup ends. After a restore, an accepted loss or the removal of \
                     archived segments, make a new backup in an empty place",
                    last.seq
                )));
            };
            tracing::warn!(
                "the log's first frames are gone: the backup begins with the snapshot {}",
                base.seq
            );
            self.copy_snapshot(offer, base.seq)?;
            self.frames.begin_after(base.position);
        }
        if offer.committed.seq > self.frames.last().seq {
            let mut client = offer.connect()?;
            let mut frames = client.fetch_log(self.frames.last(), offer.committed)?;
            while let Some(frame) = frames.next_frame()? {
                self.frames.append(frame, Frame::read_verified(frame)?.position())?;
            }
        }
        self.frames.flush()
    }

    fn copy_events(&mut self, offer: &Offer) -> anyhow::Result<()> {
        let at = |number: Outbound| Position { seq: Seq(number.0), ..Position::GENESIS };
        let mut next = Outbound(self.events.last().seq.0 + 1);
        if next <= offer.last_event {
            let stream = match offer.connect()?.follow_events(next) {
                Err(ClientError::EventsBegin { first, .. }) if self.events.is_empty() => {
                    tracing::warn!("the first events are gone: the backup begins with event {first}");
                    self.events.begin_after(at(Outbound(first.0 - 1)));
                    next = first;
                    offer.connect()?.follow_events(next)?
                }
                stream => stream?,
            };
            read_events(stream, next, offer.last_event, &mut |event, bytes| {
                self.events.append(bytes, at(event.header().outbound))
            })?;
        }
        self.events.flush()
    }

    fn copy_snapshot(&self, offer: &Offer, seq: Seq) -> anyhow::Result<()> {
        let store = SnapshotStore::open(&self.scratch.join(SNAPSHOTS))?;
        let path = store.path(seq);
        let name = path.file_name().context("a snapshot has a name")?.to_string_lossy().into_owned();
        if !self.place.list(SNAPSHOTS)?.contains(&name) {
            offer.connect()?.fetch_snapshot(seq, &store)?;
            self.place.upload(SNAPSHOTS, &name, &path)?;
            std::fs::remove_file(&path)?;
        }
        Ok(())
    }
}
