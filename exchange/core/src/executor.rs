//! Implements the cluster's application traits for the exchange, so that the generic engine can run it.

use crate::snapshot::{OLDEST_SNAPSHOT_VERSION, SNAPSHOT_VERSION};
use crate::{Exchange, Limits, LimitsError, RULES, Sequenced, SnapshotError};
use app::{Decoded, Divergence, EventSink, Executor, Gauges, Machine, RestoreError, UnknownRules, Usage};
use exchange_messages::{Command, CommandKind, ExchangeFrame};
use std::io::{self, Read, Write};
use std::ops::RangeInclusive;
use wire::{Frame, Nanos, Outbound, Position, Rules};

impl Executor for Exchange {
    /// `None` for a command that cannot be decoded.
    type Command<'a> = Option<Command<'a>>;

    #[inline]
    fn decode<'a>(frame: &Frame<'a>) -> Option<Command<'a>> {
        frame.command().ok()
    }

    #[inline]
    fn announce(&mut self, next: &Decoded<'_, Option<Command<'_>>>) {
        if let Some(command) = &next.command {
            self.announce_command(next.frame.position().seq, command);
        }
    }

    #[inline(always)]
    fn apply(
        &mut self,
        decoded: &Decoded<'_, Option<Command<'_>>>,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        let frame = &decoded.frame;
        let input = sequenced(frame, decoded.command)?;
        if let Command::RulesVersion(version) = input.command
            && { version.rules } > RULES
        {
            let reason = UnknownRules { asked: version.rules, known: RULES };
            return Err(Divergence::UnknownRules { at: input.at, reason });
        }
        if frame.header().age() > self.max_order_age {
            self.execute_too_old(&input, frame.extension(), frame.attachments(), events);
        } else {
            self.execute(&input, frame.extension(), frame.attachments(), events);
        }
        Ok(())
    }

    fn skip(&mut self, frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence> {
        let input = sequenced(frame, frame.command().ok())?;
        self.skip_command(&input, frame.attachments(), events);
        Ok(())
    }
}

impl Machine for Exchange {
    type Config = Limits;
    type ConfigError = LimitsError;
    type StateError = SnapshotError;

    const NEWEST_RULES: Rules = RULES;
    const SNAPSHOT_VERSIONS: RangeInclusive<u32> = OLDEST_SNAPSHOT_VERSION..=SNAPSHOT_VERSION;

    fn new(limits: &Limits) -> Result<Self, LimitsError> {
        Self::new(*limits)
    }

    fn command_name(kind: u8) -> Option<&'static str> {
        CommandKind::of(kind).map(CommandKind::name)
    }

    fn rules(&self) -> Rules {
        Self::rules(self)
    }

    fn snapshot(&self, to: &mut impl Write) -> io::Result<()> {
        Self::snapshot(self, to)
    }

    fn restore(self, from: &mut impl Read) -> Result<Self, RestoreError<SnapshotError>> {
        Self::restore(self, from).map_err(|error| match error {
            SnapshotError::Io(error) => RestoreError::Io(error),
            SnapshotError::OtherLimits { .. } => RestoreError::OtherConfig(error),
            _ => RestoreError::Invalid(error),
        })
    }

    fn snapshot_version(&self) -> u32 {
        Self::snapshot_version(self)
    }

    fn definitions(&self, cause: Position, timestamp: Nanos, next: Outbound) -> Vec<u8> {
        Self::definitions(self, cause, timestamp, next)
    }

    fn reserved_events(limits: &Limits) -> usize {
        limits.events_reserved as usize
    }

    fn prefault(&mut self) {
        Self::prefault(self);
    }

    /// The limits that affect what is rejected, on which all engines must agree. Preallocation sizes are
    /// omitted, because they may differ.
    fn deciding_values(limits: &Limits) -> Vec<(String, u64)> {
        let Limits {
            instruments,
            sessions,
            resting_orders,
            names,
            accounts,
            holdings,
            participants,
            currencies,
            trades,
            levels: _,
            events_reserved: _,
        } = *limits;
        let deciding = [
            ("instruments", instruments),
            ("sessions", sessions),
            ("resting_orders", resting_orders),
            ("names", names),
            ("accounts", accounts),
            ("holdings", holdings),
            ("participants", participants),
            ("currencies", currencies),
            ("trades", trades),
        ];
        deciding.map(|(name, limit)| (name.to_owned(), u64::from(limit))).into()
    }

    /// Since rules version 4, the limits come from the log instead of the configuration.
    fn depends_on_config(rules: Rules) -> bool {
        rules < CommandKind::RaiseLimit.since()
    }

    fn gauges(&self) -> Gauges {
        let limits =
            self.limit_usage().map(|it| Usage { name: it.limit.name(), used: it.used, limit: it.value });
        Gauges {
            entries: self.resting_orders() as u64,
            remembered_ids: self.names_needed() as u64,
            open_problems: self.unpaid_debts() as u64,
            limits: limits.into(),
            tables: self.table_usage().map(|(name, used, limit)| Usage { name, used, limit }).into(),
        }
    }

    #[cfg(lockstep_planted)]
    fn misread(&mut self, misreading: app::Misreading) {
        self.misread_orders(misreading);
    }
}

/// Builds the exchange's input from a frame and its decoded command.
#[inline(always)]
fn sequenced<'a>(frame: &Frame<'a>, command: Option<Command<'a>>) -> Result<Sequenced<'a>, Divergence> {
    let at = frame.position();
    let command = match command {
        Some(command) => command,
        // Decoding again gives the reason, which would make every decoded command larger.
        None => frame.command().map_err(|reason| Divergence::Unreadable { at, reason })?,
    };
    let wire::FrameHeader { timestamp, source, incarnation, .. } = *frame.header();
    Ok(Sequenced { at, timestamp, source, incarnation, command })
}
