//! Decides which commands this engine executes: quarantined ones are left out, and it stops before one that made it
//! panic.

use super::poison::{PoisonCommand, PoisonStore};
use super::ring::Disposition;
use cluster::{Quarantine, StoppedEngine};
use wire::{Command, Frame, Nanos, Position, Seq};

/// The interval in which the log says why this engine has stopped.
const LOG_INTERVAL: Nanos = Nanos(3 * Nanos::SECOND.0);

/// The commands that this engine must not execute.
#[derive(Debug)]
pub(super) struct QuarantineFilter {
    poison: Option<PoisonCommand>,
    /// Where that command is recorded.
    place: String,
    /// The quarantined positions; `None` before the first list of a supervisor.
    quarantined: Option<Vec<Position>>,
    /// The frames of this generation that were passed to the matching thread: the first and the last number, and the
    /// positions of those that were left out.
    generation: u32,
    passed: Option<(Seq, Seq)>,
    skipped: Vec<Position>,
    /// Whether the recorded command is the next frame, so that the engine has stopped.
    stopped: bool,
    next_log_at: Nanos,
}

impl QuarantineFilter {
    /// Before the first list of a supervisor.
    pub(super) fn new(store: &dyn PoisonStore) -> Self {
        Self {
            poison: store.load(),
            place: store.place(),
            quarantined: None,
            generation: 0,
            passed: None,
            skipped: Vec::new(),
            stopped: false,
            next_log_at: Nanos(0),
        }
    }

    /// Decides about the next frame; `None`: it has to wait.
    pub(super) fn check(&mut self, at: Position) -> Option<Disposition> {
        let quarantined = self.quarantined.as_ref()?;
        if quarantined.contains(&at) {
            self.stopped = false;
            return Some(Disposition::Skip);
        }
        self.stopped = self.poison.as_ref().is_some_and(|poison| poison.at == at);
        (!self.stopped).then_some(Disposition::Execute)
    }

    /// Handles a frame that was passed to the matching thread. Returns true if it quarantines a frame of this
    /// generation that was executed: the state must be rebuilt.
    pub(super) fn handle_taken(
        &mut self,
        generation: u32,
        frame: &Frame<'_>,
        disposition: Disposition,
    ) -> bool {
        if generation != self.generation {
            (self.generation, self.passed) = (generation, None);
            self.skipped.clear();
        }
        let at = frame.position();
        let first = self.passed.map_or(at.seq, |(first, _)| first);
        self.passed = Some((first, at.seq));
        if disposition == Disposition::Skip {
            tracing::warn!(%at, "skipped: this command is quarantined");
            self.skipped.push(at);
        }
        if self.poison.as_ref().is_some_and(|poison| poison.at.seq <= at.seq && poison.at != at) {
            // The recorded command was left out, or belongs to another history.
            self.poison = None;
        }
        match frame.command() {
            Ok(Command::Quarantine(body)) => {
                self.add(Position { epoch: body.epoch, seq: body.seq, chain: body.chain })
            }
            _ => false,
        }
    }

    /// Handles the list of a supervisor. Returns true if a frame of this generation was executed although it is
    /// quarantined: the state must be rebuilt.
    pub(super) fn handle_quarantined(&mut self, quarantined: &[Quarantine]) -> bool {
        if self.quarantined.is_none() {
            tracing::info!(quarantined = quarantined.len(), "received the list of quarantined commands");
            self.quarantined = Some(Vec::new());
        }
        quarantined.iter().fold(false, |must_rebuild, entry| self.add(entry.position) | must_rebuild)
    }

    fn add(&mut self, position: Position) -> bool {
        let quarantined = self.quarantined.get_or_insert_default();
        if quarantined.contains(&position) {
            return false;
        }
        quarantined.push(position);
        let passed = self.passed.is_some_and(|(first, last)| (first..=last).contains(&position.seq));
        passed && !self.skipped.contains(&position)
    }

    /// Whether this engine cannot execute all frames up to the last one that the cluster is known to have.
    pub(super) fn is_blocked(&self, known: Seq) -> bool {
        let listed =
            |at: &Position| self.quarantined.as_ref().is_some_and(|quarantined| quarantined.contains(at));
        let poison = self.poison.as_ref().filter(|poison| !listed(&poison.at));
        self.quarantined.is_none() || self.stopped || poison.is_some_and(|poison| poison.at.seq <= known)
    }

    /// The known quarantined positions.
    pub(super) fn quarantined(&self) -> &[Position] {
        self.quarantined.as_deref().unwrap_or_default()
    }

    /// The message that this engine has stopped, if it has.
    pub(super) fn stop_message(&self, token: u64) -> Option<StoppedEngine> {
        let PoisonCommand { at, words, frame } = self.poison.clone().filter(|_| self.stopped)?;
        // A report has room for the command, and not for long attachments.
        let frame = match wire::Frame::read(&frame) {
            Ok(long) if frame.len() > wire::MAX_FRAME_LEN => long.without_attachments(),
            _ => frame,
        };
        Some(StoppedEngine { token, at, panic_message: words, frame })
    }

    /// The command before which this engine has stopped.
    pub(super) fn stopped(&self) -> Option<Position> {
        self.poison.as_ref().filter(|_| self.stopped).map(|poison| poison.at)
    }

    /// Logs at an interval why this engine does not continue.
    pub(super) fn log_stop_reason(&mut self, now: Nanos) {
        if now < self.next_log_at {
            return;
        }
        if self.quarantined.is_none() {
            if self.next_log_at != Nanos(0) {
                tracing::warn!(
                    "waiting for a supervisor to say which commands are quarantined: nothing is executed before"
                );
            }
        } else if let Some(PoisonCommand { at, words, .. }) = self.poison.as_ref().filter(|_| self.stopped) {
            let (seq, place) = (at.seq, &self.place);
            tracing::error!(%at, words, "stopped before frame {seq}: it made this engine panic; run: lockstep quarantine {seq} --config cluster.toml --by NAME --why TEXT; or run a build that can execute it, and remove {place}");
        } else {
            return;
        }
        self.next_log_at = now.saturating_add(LOG_INTERVAL);
    }
}
