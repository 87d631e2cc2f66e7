//! Filters out poison commands. The engine skips commands that an operator has quarantined, and stops before
//! a command that made it panic in an earlier run.

use super::poison::{PoisonCommand, PoisonStore};
use super::ring::Disposition;
use cluster::{Quarantine, StoppedEngine};
use wire::{ClusterCommand, ClusterCommandKind, Frame, Nanos, Position, Seq};

/// How often to log why the engine has stopped.
const LOG_INTERVAL: Nanos = Nanos(3 * Nanos::SECOND.0);

/// The commands that this engine must not execute.
#[derive(Debug)]
pub(super) struct QuarantineFilter {
    poison: Option<PoisonCommand>,
    /// Where the poison command is recorded, for log messages.
    place: String,
    /// The quarantined positions. `None` until a supervisor has sent the list; nothing may execute before
    /// then.
    quarantined: Option<Vec<Position>>,
    /// `generation` counts the engine's state rebuilds, and the next two fields cover the time since the last
    /// one. `passed` is the inclusive range of frames handed to the matching thread, and `skipped` lists
    /// those that it was told to skip as quarantined.
    generation: u32,
    passed: Option<(Seq, Seq)>,
    skipped: Vec<Position>,
    /// Whether the engine has stopped because the next frame is the poison command.
    stopped: bool,
    next_log_at: Nanos,
}

impl QuarantineFilter {
    /// Loads the poison record. The filter blocks every frame until a supervisor sends the quarantine list.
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

    /// Decides whether to execute or skip the frame at `at`. Returns `None` if the engine must wait, because
    /// the quarantine list is unknown or the frame is the poison command.
    #[inline]
    pub(super) fn check(&mut self, at: Position) -> Option<Disposition> {
        let quarantined = self.quarantined.as_ref()?;
        if quarantined.contains(&at) {
            self.stopped = false;
            return Some(Disposition::Skip);
        }
        self.stopped = self.poison.as_ref().is_some_and(|poison| poison.at == at);
        (!self.stopped).then_some(Disposition::Execute)
    }

    /// Whether no command after `last` needs [`QuarantineFilter::check`], because none is quarantined or poison.
    #[inline]
    pub(super) fn is_clear_after(&self, last: Seq) -> bool {
        self.poison.is_none()
            && self
                .quarantined
                .as_ref()
                .is_some_and(|quarantined| quarantined.iter().all(|at| at.seq <= last))
    }

    /// Records that the commands with these sequence numbers were handed to the matching thread.
    #[inline]
    pub(super) fn handle_passed(&mut self, generation: u32, first: Seq, last: Seq) {
        if generation != self.generation {
            (self.generation, self.passed) = (generation, None);
            self.skipped.clear();
        }
        self.passed = Some((self.passed.map_or(first, |(first, _)| first), last));
        self.stopped = false;
    }

    /// Records that a frame was handed to the matching thread. Returns true if it is a `Quarantine` frame for
    /// a command that the engine has already executed since its last state rebuild, in which case the state
    /// must be rebuilt again.
    #[inline]
    pub(super) fn handle_taken(
        &mut self,
        generation: u32,
        frame: &Frame<'_>,
        disposition: Disposition,
    ) -> bool {
        let at = frame.position();
        self.handle_passed(generation, at.seq, at.seq);
        if disposition == Disposition::Skip {
            tracing::warn!(%at, "skipped: this command is quarantined");
            self.skipped.push(at);
        } else if let Some(poison) = &self.poison {
            cluster::invariant!(poison.at != at, "the poison command at {} is executed again", poison.at);
        }
        if self.poison.as_ref().is_some_and(|poison| poison.at.seq <= at.seq && poison.at != at) {
            // The engine has moved past the position of the command that once made it panic, so that command
            // was either skipped or is not in this log. Stop watching for it.
            self.poison = None;
        }
        // Check the kind first, so that other commands are decoded only once, by the matching thread.
        if frame.header().kind != ClusterCommandKind::Quarantine as u8 {
            return false;
        }
        match frame.cluster_command() {
            Ok(ClusterCommand::Quarantine(body)) => {
                self.add(Position { epoch: body.epoch, seq: body.seq, chain: body.chain })
            }
            _ => false,
        }
    }

    /// Merges a supervisor's quarantine list. Returns true if the engine has already executed a newly listed
    /// command since its last state rebuild, in which case the state must be rebuilt again.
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

    /// Whether the engine is unable to execute up to frame `known`. That is the case until the supervisors
    /// have sent the quarantine list, and while a command that made the engine panic lies at or before
    /// `known` and is not quarantined.
    #[inline]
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

    /// Returns the report for the supervisors if the engine has stopped before a poison command.
    pub(super) fn stop_message(&self, token: u64) -> Option<StoppedEngine> {
        let PoisonCommand { at, words, frame } = self.poison.clone().filter(|_| self.stopped)?;
        // Strip the attachments from an oversized frame so that it fits in the report.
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

    /// Periodically logs why execution is blocked, if it is.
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
