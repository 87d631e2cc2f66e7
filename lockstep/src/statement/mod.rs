//! `lockstep statement`: lists every posting to one balance, for auditing. The log is verified and replayed,
//! and each posting cites its log position. Postings are streamed to the output, so memory use does not grow
//! with their number.

mod by_value_date;
mod output;
mod postings;

pub use output::escape;

use crate::at::books::{Days, parse_when};
use crate::at::{restore_snapshot, state_in_log};
use anyhow::{Context, ensure};
use app::Replica;
use cluster_console::replay::{Span, execute, fresh};
use exchange::limits::MAX_CURRENCIES;
use exchange::{Exchange, Limits};
use exchange_config::ExchangeConfiguration as _;
use exchange_control::books::{When, zone_of};
use exchange_messages::{AccountId, AccountName, CurrencyId};
use exchange_state::limits_of;
use node::Configuration;
use output::{Balance, StatementWriter};
use postings::PostingFinder;
use std::io::{BufWriter, Write};
use std::ops::ControlFlow;
use std::path::PathBuf;
use wire::{Nanos, Seq};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct StatementArgs {
    /// The account: its name, or the number of a trading account.
    #[arg(value_name = "ACCOUNT", value_parser = account_name)]
    account: String,
    /// The currency, such as USD.
    #[arg(value_name = "CURRENCY")]
    currency: String,
    /// The directory of a log, such as data/logger-1/log. It is only read.
    #[arg(value_name = "DIR")]
    log: PathBuf,
    /// The start: a day of the books, or a time with its offset such as 2026-12-19T14:30:00Z; by default the beginning of
    /// the log.
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    from: Option<When>,
    /// The first day or time that is left out, and thus the next period's `--from`. By default the statement goes to the end of the log.
    #[arg(long, value_name = "TIME", value_parser = parse_when)]
    before: Option<When>,
    /// Start from the newest snapshot before the start time. This is faster, but does not verify earlier
    /// history.
    #[arg(long, requires = "from")]
    from_snapshot: bool,
    /// Select and order the postings by their value dates, where the sender had the right to set one. This replays
    /// the log to its end, and holds the period's postings in memory.
    #[arg(long, conflicts_with = "from_snapshot")]
    by_value_date: bool,
    /// Repeat an earlier statement: stop after the frame with this sequence number.
    #[arg(long, value_name = "N", conflicts_with = "from_snapshot")]
    up_to_frame: Option<u64>,
    /// The cluster's configuration, for the engine's limits; by default these have their default values.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

fn account_name(text: &str) -> Result<String, String> {
    AccountName::key_of(text.as_bytes()).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

impl StatementArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The log cannot be executed, or has no such account or currency.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        progress::show("replaying the log", "commands", out, |out| self.replay(out))
    }

    fn replay(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let limits = match &self.config {
            Some(config) => limits_of(&Configuration::load(config)?),
            None => Limits::default(),
        };
        let days =
            Days::new(|| Ok(zone_of(state_in_log(&self.log, Nanos(u64::MAX), limits)?.machine().books())?));
        let from = self.from.map_or(Ok(Nanos(0)), |when| days.instant(when))?;
        let before = self.before.map_or(Ok(Nanos(u64::MAX)), |when| days.instant(when))?;
        ensure!(from < before, "--from must be earlier than --before");
        let to = if before == Nanos(u64::MAX) { before } else { Nanos(before.0 - 1) };
        let snapshot = if self.from_snapshot { restore_snapshot(&self.log, from, limits)? } else { None };
        let mut replica = match snapshot {
            Some(replica) => replica,
            None => fresh::<Exchange>(&limits)?,
        };
        let mut out = BufWriter::new(out);
        if self.by_value_date {
            self.write_by_value_date(&mut replica, from, to, &mut out)?;
        } else {
            self.write(&mut replica, from, to, &mut out)?;
        }
        Ok(out.flush()?)
    }

    /// Replays the log up to the time `to`, and writes each posting in the period as it is found.
    fn write(
        &self,
        replica: &mut Replica<Exchange>,
        from: Nanos,
        to: Nanos,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let begun_at = replica.position();
        let mut found = self.find(replica.machine());
        let balance_in = |exchange: &Exchange, found: Option<(AccountId, CurrencyId)>| {
            found.map(|(account, currency)| exchange.cash(account, currency)).unwrap_or_default()
        };
        let mut last = Balance { after: begun_at, cash: balance_in(replica.machine(), found) };
        let (mut opening, mut finder) = (None, PostingFinder::default());
        let mut writer = StatementWriter::new(self, out);
        let [before, until] =
            [Nanos(from.0.saturating_sub(1)), to].map(|time| crate::at::locate_time(&self.log, time));
        // The time of the closing balance. Initialise it with the time of the starting state (a snapshot, if
        // one was loaded), in case no frame is replayed after that.
        let mut closed_at = replica.stream_state().timestamp();
        execute(replica, self.span(), |replica| {
            let (exchange, at) = (replica.machine(), replica.position());
            let time = replica.stream_state().timestamp();
            if !until.includes(at.seq, time) {
                return Ok(ControlFlow::Break(()));
            }
            if found.is_none() {
                found = self.find(exchange);
            }
            if (from == Nanos(0) || !before.includes(at.seq, time)) && opening.is_none() {
                opening = Some(last);
            }
            let now = Balance { after: at, cash: balance_in(exchange, found) };
            if let Some((account, currency)) = found {
                // Process frames before the period too, since a hold placed then may be posted within it.
                let postings = finder.postings(replica, account, currency, now.total() - last.total())?;
                if let Some(opening) = opening.filter(|_| !postings.is_empty()) {
                    writer.begin(opening, decimals(exchange, currency))?;
                    let mut total = last.total();
                    for posting in &postings {
                        total += posting.amount;
                        writer.posting(at, time, posting, total)?;
                    }
                }
            }
            (last, closed_at) = (now, time);
            Ok(ControlFlow::Continue(()))
        })?;
        let currency = self.require(found)?;
        writer.begin(opening.unwrap_or(last), decimals(replica.machine(), currency))?;
        Ok(writer.finish(last, closed_at, begun_at, replica)?)
    }

    fn span(&self) -> Span<'_> {
        Span { log: &self.log, until: Seq(self.up_to_frame.unwrap_or(u64::MAX)) }
    }

    /// Returns the currency, if the replay has found the balance.
    fn require(&self, found: Option<(AccountId, CurrencyId)>) -> anyhow::Result<CurrencyId> {
        let missing = || {
            format!("the log has no account {:?} until then, or no currency {}", self.account, self.currency)
        };
        found.map(|(_, currency)| currency).with_context(missing)
    }

    /// Resolves the requested account and currency. Returns `None` until both exist in the replayed state.
    fn find(&self, exchange: &Exchange) -> Option<(AccountId, CurrencyId)> {
        let account = exchange.account(&AccountName::key_of(self.account.as_bytes()).ok()?)?;
        let has_code = |id: &CurrencyId| {
            exchange
                .currency(*id)
                .is_some_and(|(code, _)| self.currency.eq_ignore_ascii_case(&code.to_string()))
        };
        let currency = (0..=u16::MAX).map(CurrencyId).take(MAX_CURRENCIES as usize).find(has_code)?;
        Some((account, currency))
    }
}

fn decimals(exchange: &Exchange, currency: CurrencyId) -> u8 {
    exchange.currency(currency).map_or(0, |(_, decimals)| decimals)
}
