//! `lockstep statement`: the past of one balance, posting by posting, for an auditor. Each posting names its place in the log, whose
//! frames are checked and executed again on the way.

use crate::at::document::{decimal, moment};
use crate::at::{Time, restore_snapshot};
use crate::replay::{Span, execute, fresh};
use anyhow::{Context, ensure};
use engine::exchange::limits::MAX_CURRENCIES;
use engine::{Exchange, Limits, Replica, StateMachine, limits_of};
use node::Configuration;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::ops::ControlFlow;
use std::path::PathBuf;
use wire::event::TradeSide;
use wire::terms::{OperatorAction, Side, Transfer, TransferMode};
use wire::{AccountId, AccountName, CurrencyId, Event, EventData, Nanos, Position, Seq};

/// The options of the command.
#[derive(Clone, Debug, clap::Args)]
pub struct StatementArgs {
    /// The account: its name, or the number of a trading account.
    #[arg(value_name = "ACCOUNT", value_parser = account_name)]
    account: AccountName,
    /// The currency, such as USD.
    #[arg(value_name = "CURRENCY")]
    currency: String,
    /// The directory of a log, such as data/logger-1/log. It is only read.
    #[arg(value_name = "DIR")]
    log: PathBuf,
    /// The first moment, in UTC, as in 2026-12-19T14:30:00Z; by default the beginning of the log.
    #[arg(long, value_name = "TIME")]
    from: Option<Time>,
    /// The last moment; by default the end of the log.
    #[arg(long, value_name = "TIME")]
    to: Option<Time>,
    /// Begin with the newest snapshot before the first moment. That is quicker, and proves nothing about the time before.
    #[arg(long, requires = "from")]
    from_snapshot: bool,
    /// The cluster's configuration, for the engine's limits; by default these have their default values.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

fn account_name(text: &str) -> Result<AccountName, String> {
    AccountName::encode(text.as_bytes()).map_err(|error| error.to_string())
}

/// A balance behind a frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Balance {
    available: i128,
    withheld: i128,
}

impl Balance {
    fn total(self) -> i128 {
        self.available + self.withheld
    }
}

/// A frame that has changed the sum of a balance.
#[derive(Clone, Debug)]
struct Posting {
    at: Position,
    time: Nanos,
    amount: i128,
    after: Balance,
    causes: Vec<Cause>,
}

/// An event behind a posting.
#[derive(Clone, Debug)]
struct Cause {
    text: String,
    /// The account on the other side of a transfer.
    other: Option<AccountId>,
}

/// The past of a balance.
#[derive(Clone, Debug)]
struct Statement {
    /// The frame behind which the log was executed.
    begun_at: Position,
    opening: (Position, Balance),
    postings: Vec<Posting>,
    closing: (Position, Balance),
    closed_at: Nanos,
    decimals: u8,
}

impl StatementArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// The log cannot be executed, or has no such account or currency.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let limits = match &self.config {
            Some(config) => limits_of(&Configuration::load(config)?),
            None => Limits::default(),
        };
        let from = self.from.map_or(Nanos(0), |time| time.0);
        let to = self.to.map_or(Nanos(u64::MAX), |time| time.0);
        ensure!(from <= to, "--from is after --to");
        let snapshot = if self.from_snapshot { restore_snapshot(&self.log, from, limits)? } else { None };
        let mut replica = match snapshot {
            Some(replica) => replica,
            None => fresh(limits)?,
        };
        let statement = self.read(&mut replica, from, to)?;
        let names = names_of(replica.machine(), &statement);
        let document = self.document(&statement, &names, &replica);
        if self.json {
            writeln!(out, "{document:#}")?;
        } else {
            write_text(&document, out)?;
        }
        Ok(())
    }

    /// Executes the log up to the last moment.
    fn read(&self, replica: &mut Replica<Exchange>, from: Nanos, to: Nanos) -> anyhow::Result<Statement> {
        let begun_at = replica.position();
        let mut found = self.find(replica.machine());
        let balance_in = |exchange: &Exchange, found: Option<(AccountId, CurrencyId)>| {
            let cash = found.map(|(account, currency)| exchange.cash(account, currency)).unwrap_or_default();
            Balance { available: cash.available.0, withheld: cash.withheld.0 }
        };
        let mut last = (begun_at, balance_in(replica.machine(), found));
        let (mut opening, mut postings) = (None, Vec::new());
        let [before, until] =
            [Nanos(from.0.saturating_sub(1)), to].map(|time| crate::at::moment_in(&self.log, time));
        // A snapshot may be followed by no frame of this time.
        let mut closed_at = replica.stream_state().timestamp();
        execute(replica, Span { log: &self.log, until: Seq(u64::MAX) }, |replica| {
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
            let after = balance_in(exchange, found);
            let amount = after.total() - last.1.total();
            if amount != 0 && opening.is_some() {
                let account = found.map_or(AccountId(0), |(account, _)| account);
                postings.push(Posting { at, time, amount, after, causes: causes(replica, account)? });
            }
            (last, closed_at) = ((at, after), time);
            Ok(ControlFlow::Continue(()))
        })?;
        let (_, currency) = found.with_context(|| {
            format!(
                "the log has no account \"{}\" until then, or no currency {}",
                self.account, self.currency
            )
        })?;
        let decimals = replica.machine().currency(currency).map_or(0, |(_, decimals)| decimals);
        Ok(Statement {
            begun_at,
            opening: opening.unwrap_or(last),
            postings,
            closing: last,
            closed_at,
            decimals,
        })
    }

    /// The account and the currency, once both exist.
    fn find(&self, exchange: &Exchange) -> Option<(AccountId, CurrencyId)> {
        let account = exchange.account(&self.account)?;
        let has_code = |id: &CurrencyId| {
            exchange
                .currency(*id)
                .is_some_and(|(code, _)| self.currency.eq_ignore_ascii_case(&code.to_string()))
        };
        let currency = (0..=u16::MAX).map(CurrencyId).take(MAX_CURRENCIES as usize).find(has_code)?;
        Some((account, currency))
    }

    fn document(
        &self,
        statement: &Statement,
        names: &BTreeMap<AccountId, AccountName>,
        replica: &Replica<Exchange>,
    ) -> Value {
        let Statement { begun_at, opening, postings, closing, closed_at, decimals } = statement;
        let money = |amount: i128| decimal(amount, *decimals);
        let place = |at: Position| json!({ "epoch": at.epoch.0, "sequence": at.seq.0, "chain": format!("{:016x}", at.chain.0) });
        let balance = |(at, balance): (Position, Balance)| {
            json!({
                "balance": money(balance.total()),
                "available": money(balance.available),
                "withheld": money(balance.withheld),
                "behind": place(at),
            })
        };
        let cause = |cause: &Cause| match cause.other {
            None => cause.text.clone(),
            Some(other) => {
                let name = names.get(&other).map_or_else(|| other.to_string(), AccountName::to_string);
                format!("{} {name}", cause.text)
            }
        };
        let posting = |posting: &Posting| {
            json!({
                "time": moment(posting.time),
                "frame": place(posting.at),
                "amount": money(posting.amount),
                "balance": money(posting.after.total()),
                "causes": posting.causes.iter().map(cause).collect::<Vec<_>>(),
            })
        };
        json!({
            "account": self.account.to_string(),
            "currency": self.currency,
            "opening": balance(*opening),
            "postings": postings.iter().map(posting).collect::<Vec<_>>(),
            "closing": balance(*closing),
            "closed_at": moment(*closed_at),
            "log": {
                "executed_behind": place(*begun_at),
                "executed_up_to": place(replica.position()),
                "digest": format!("{:016x}", replica.digest().0),
                "state_digest": format!("{:016x}", replica.machine().digest().0),
            },
        })
    }
}

/// The names of the accounts on the other side.
fn names_of(exchange: &Exchange, statement: &Statement) -> BTreeMap<AccountId, AccountName> {
    let causes = statement.postings.iter().flat_map(|posting| &posting.causes);
    let others: std::collections::BTreeSet<_> = causes.filter_map(|cause| cause.other).collect();
    let opened = exchange.opened_accounts().filter(|(account, ..)| others.contains(account));
    opened.map(|(account, name, _)| (account, name)).collect()
}

/// The events of the last frame that have changed this account's money.
fn causes(replica: &Replica<Exchange>, account: AccountId) -> anyhow::Result<Vec<Cause>> {
    let mut causes = Vec::new();
    for bytes in replica.events() {
        let event = Event::read_verified(bytes).context("an event of this build")?;
        if event.header().copied().is_none()
            && let Some(cause) = cause(replica.machine(), &event.data()?, account)
        {
            causes.push(cause);
        }
    }
    Ok(causes)
}

fn cause(exchange: &Exchange, data: &EventData<'_>, account: AccountId) -> Option<Cause> {
    let operator = |act: OperatorAction| match (act.by.is_empty(), act.why.is_empty()) {
        (true, _) => String::new(),
        (false, true) => format!(" by {}", act.by),
        (false, false) => format!(" by {}: {}", act.by, act.why),
    };
    let transferred = |what: &str, debit: AccountId, credit: AccountId| {
        let (way, other) = if debit == account { ("to", credit) } else { ("from", debit) };
        [debit, credit]
            .contains(&account)
            .then(|| Cause { text: format!("{what} {way}"), other: Some(other) })
    };
    let alone = |text: String| Some(Cause { text, other: None });
    let trade = |side: &TradeSide, what: &str, act: OperatorAction| {
        let text = format!("trade {} was {what}{}", { side.trade }, operator(act));
        ({ side.account } == account).then_some(Cause { text, other: None })
    };
    match data {
        EventData::MoneyMoved(body) if { body.account } == account => {
            let what = if body.direction == Transfer::Deposit { "deposit" } else { "withdrawal" };
            alone(format!("{what}{}", operator(body.act)))
        }
        EventData::MoneyTransferred(body) if body.mode != TransferMode::Hold => {
            transferred(&format!("transfer {}", { body.id }), body.debit, body.credit)
        }
        EventData::HoldResolved(body) if { body.posted }.0 != 0 => {
            transferred(&format!("held transfer {}", { body.hold }), body.debit, body.credit)
        }
        EventData::LegPosted(body) if { body.account } == account => {
            alone(format!("leg {} of {} of transfer {}", body.nth, body.total, { body.id }))
        }
        EventData::Filled(body) if { body.order.account } == account => {
            let terms = body.order.terms;
            let known = exchange.instrument(terms.instrument)?.terms;
            let way = if terms.side == Side::Buy { "bought" } else { "sold" };
            let quantity = decimal({ body.last_qty }.0, known.quantity_decimals());
            let price = decimal({ body.last_price }.0, known.price_decimals);
            alone(format!("trade {}: {way} {quantity} {} at {price}", { body.trade }, { known.symbol }))
        }
        EventData::TradeBusted(body) => trade(&{ body.trade }, "busted", body.act),
        EventData::TradeCorrected(body) => trade(&{ body.trade }, "corrected", body.act),
        _ => None,
    }
}

fn write_text(document: &Value, out: &mut dyn Write) -> anyhow::Result<()> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let frame = |place: &Value| format!("{}.{}", place["epoch"], place["sequence"]);
    let balance = |out: &mut dyn Write, name: &str| -> anyhow::Result<()> {
        let (found, place) = (&document[name], &document[name]["behind"]);
        let chain = text(&place["chain"]);
        writeln!(
            out,
            "{name} balance {} ({} available, {} withheld) behind frame {}, chain {chain}",
            text(&found["balance"]),
            text(&found["available"]),
            text(&found["withheld"]),
            frame(place)
        )?;
        Ok(())
    };
    writeln!(out, "account {}, {}", text(&document["account"]), text(&document["currency"]))?;
    balance(out, "opening")?;
    writeln!(
        out,
        "\n{:<32}{:>14}  {:<18}{:>18}{:>20}  CAUSE",
        "TIME", "FRAME", "CHAIN", "AMOUNT", "BALANCE"
    )?;
    for posting in document["postings"].as_array().into_iter().flatten() {
        let causes: Vec<_> = posting["causes"].as_array().into_iter().flatten().map(text).collect();
        writeln!(
            out,
            "{:<32}{:>14}  {:<18}{:>18}{:>20}  {}",
            text(&posting["time"]),
            frame(&posting["frame"]),
            text(&posting["frame"]["chain"]),
            text(&posting["amount"]),
            text(&posting["balance"]),
            causes.join("; ")
        )?;
    }
    writeln!(out)?;
    balance(out, "closing")?;
    let log = &document["log"];
    writeln!(
        out,
        "executed behind frame {} up to {}: running digest {}, state digest {}",
        frame(&log["executed_behind"]),
        frame(&log["executed_up_to"]),
        text(&log["digest"]),
        text(&log["state_digest"])
    )?;
    Ok(())
}
