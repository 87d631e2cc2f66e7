//! Streams a statement as a table or as one JSON document. The closing balance comes last, so a statement
//! that an error cut short is recognizable: it has no closing balance and is not valid JSON.

use super::StatementArgs;
use super::postings::Posting;
use crate::at::document::{decimal, moment};
use app::Replica;
use exchange::{Cash, Exchange};
use exchange_messages::batch::CountsAt;
use exchange_messages::strings::is_hidden;
use serde_json::{Value, json};
use std::io::{self, Write};
use wire::{Nanos, Position};

/// A balance after a frame.
#[derive(Clone, Copy, Debug)]
pub(super) struct Balance {
    pub(super) after: Position,
    pub(super) cash: Cash,
}

impl Balance {
    pub(super) fn total(self) -> i128 {
        self.cash.available.0 + self.cash.withheld.0
    }
}

pub(super) struct StatementWriter<'a> {
    args: &'a StatementArgs,
    out: &'a mut dyn Write,
    decimals: u8,
    has_begun: bool,
    has_postings: bool,
}

impl<'a> StatementWriter<'a> {
    pub(super) fn new(args: &'a StatementArgs, out: &'a mut dyn Write) -> Self {
        Self { args, out, decimals: 0, has_begun: false, has_postings: false }
    }

    /// Writes the header and the opening balance. Later calls do nothing.
    pub(super) fn begin(&mut self, opening: Balance, decimals: u8) -> io::Result<()> {
        if std::mem::replace(&mut self.has_begun, true) {
            return Ok(());
        }
        self.decimals = decimals;
        let StatementArgs { account, currency, .. } = self.args;
        if self.args.json {
            let (account, currency, opening) =
                (escape(&json!(account).to_string()), json!(currency), self.balance_json(opening));
            return write!(
                self.out,
                "{{\n  \"account\": {account},\n  \"currency\": {currency},\n  \"opening\": {opening},\n  \"postings\": ["
            );
        }
        let account = escape(account);
        let basis = if self.args.by_value_date { ", by value date" } else { "" };
        writeln!(self.out, "account {account}, {currency}{basis}\nopening {}\n", self.balance_text(opening))?;
        self.row(["TIME", "FRAME", "CHAIN", "AMOUNT", "BALANCE", "CAUSE"])
    }

    /// Writes a posting from the frame `at`. `total` is the balance after the posting.
    pub(super) fn posting(
        &mut self,
        at: Position,
        time: Nanos,
        posting: &Posting,
        total: i128,
    ) -> io::Result<()> {
        let (time, amount, total) = (moment(time), self.money(posting.amount), self.money(total));
        if !self.args.json {
            let details =
                details(posting).map(|(name, value)| format!(", {} {value}", name.replace('_', " ")));
            let late = if posting.is_late { ", booked after the period" } else { "" };
            let cause = posting.causes.join("; ") + &details.collect::<String>() + late;
            return self.row([&time, &frame(at), &chain(at), &amount, &total, &escape(&cause)]);
        }
        let mut fields = json!({ "time": time, "frame": position(at), "amount": amount, "balance": total, "causes": posting.causes });
        let id = posting.transaction_id.as_deref().map(|id| ("transaction_id", id.into()));
        let late = posting.is_late.then_some(("late", true.into()));
        id.into_iter().chain(details(posting)).chain(late).for_each(|(name, value)| fields[name] = value);
        let comma = if std::mem::replace(&mut self.has_postings, true) { "," } else { "" };
        write!(self.out, "{comma}\n    {}", escape(&fields.to_string()))
    }

    /// Writes the closing balance, and which part of the log was executed.
    pub(super) fn finish(
        self,
        closing: Balance,
        closed_at: Nanos,
        begun_at: Position,
        replica: &Replica<Exchange>,
    ) -> io::Result<()> {
        let [digest, state_digest] =
            [replica.digest().0, replica.machine().digest().0].map(|digest| format!("{digest:016x}"));
        if !self.args.json {
            let (closing, begun_at, ended_at) =
                (self.balance_text(closing), frame(begun_at), frame(replica.position()));
            return writeln!(
                self.out,
                "\nclosing {closing}\nexecuted after frame {begun_at} up to {ended_at}: running digest {digest}, state digest {state_digest}"
            );
        }
        let log = json!({
            "executed_behind": position(begun_at),
            "executed_up_to": position(replica.position()),
            "digest": digest,
            "state_digest": state_digest,
        });
        let (closing, closed_at) = (self.balance_json(closing), json!(moment(closed_at)));
        writeln!(
            self.out,
            "\n  ],\n  \"closing\": {closing},\n  \"closed_at\": {closed_at},\n  \"log\": {log}\n}}"
        )
    }

    fn row(&mut self, [time, frame, chain, amount, balance, cause]: [&str; 6]) -> io::Result<()> {
        // Amounts with many decimals need wider columns.
        let width = 17 + usize::from(self.decimals.saturating_sub(6));
        writeln!(self.out, "{time:<32}{frame:>14}  {chain:<18} {amount:>width$}   {balance:>width$}  {cause}")
    }

    fn money(&self, amount: i128) -> String {
        decimal(amount, self.decimals)
    }

    fn balance_json(&self, balance: Balance) -> Value {
        if self.args.by_value_date {
            return json!({ "balance": self.money(balance.total()), "basis": "value_date" });
        }
        json!({
            "balance": self.money(balance.total()),
            "available": self.money(balance.cash.available.0),
            "withheld": self.money(balance.cash.withheld.0),
            "behind": position(balance.after),
        })
    }

    fn balance_text(&self, balance: Balance) -> String {
        let [total, available, withheld] =
            [balance.total(), balance.cash.available.0, balance.cash.withheld.0]
                .map(|amount| self.money(amount));
        if self.args.by_value_date {
            return format!("balance {total}");
        }
        let (frame, chain) = (frame(balance.after), chain(balance.after));
        format!(
            "balance {total} ({available} available, {withheld} reserved) after frame {frame}, chain {chain}"
        )
    }
}

/// Replaces invisible characters with JSON's escapes. Clients choose ids, names and metadata, and could
/// otherwise send commands to an auditor's terminal or reorder what it shows.
#[must_use]
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_hidden(character) {
            escaped.extend(character.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// The optional details that are present on a posting, with their JSON field names.
fn details(Posting { details, transaction_id, .. }: &Posting) -> impl Iterator<Item = (&'static str, Value)> {
    // Metadata from a FIX client need not be a JSON object, so fall back to a string.
    let metadata = |bytes: &[u8]| {
        serde_json::from_slice(bytes).map_or_else(|_| String::from_utf8_lossy(bytes).into(), Value::Object)
    };
    let moved = details.counts_at.filter(|at| details.value_date != Some(*at) && *at != CountsAt::LOG_TIME);
    [
        ("movement_id", details.movement_id.and(transaction_id.as_deref()).map(Value::from)),
        ("code", details.code.map(Value::from)),
        ("reference", details.reference_text().map(Value::from)),
        ("value_date", details.value_date.map(|at| moment(at).into())),
        ("counts_at", moved.map(|at| moment(at).into())),
        ("reverses", details.reverses.map(|id| id.to_string().into())),
        ("rebooked_for", details.rebooked_for.map(|participant| participant.0.into())),
        ("metadata", details.metadata.as_ref().map(|bytes| metadata(&bytes.0))),
    ]
    .into_iter()
    .filter_map(|(name, value)| Some((name, value?)))
}

fn frame(at: Position) -> String {
    format!("{}.{}", at.epoch.0, at.seq.0)
}

fn chain(at: Position) -> String {
    format!("{:016x}", at.chain.0)
}

fn position(at: Position) -> Value {
    json!({ "epoch": at.epoch.0, "sequence": at.seq.0, "chain": chain(at) })
}
