//! Commands for pay-outs, disputes, debts and identity checks.

use super::{now, open};
use crate::command::print;
use crate::configuration::{Configuration, OperatorEntry};
use crate::database::stories::{self, Fact};
use crate::database::values::name_of;
use crate::database::{Connection, account_checks, debtors, disputes, pay_outs};
use crate::dispute::{Dispute, DisputeStatus};
use crate::executor::flows::{Flow, House, apply, story_of};
use crate::pay_out::{PayOut, PayOutStatus, ReversalState};
use crate::time::Time;
use crate::verification::{Check, Level};
use crate::wallet::HttpWallet;
use anyhow::{Context, bail, ensure};
use http_common::client::HttpClient;
use serde_json::Value;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, ExitCode};

/// The maximum lengths of the operator's name and reason, which the exchange's log stores with each operator
/// command.
const LONGEST_NAME: usize = 16;
const LONGEST_REASON: usize = 32;

/// Appends a line to `text` for each dead-lettered pay-out, dispute and debt.
pub(super) fn stopped(connection: &mut Connection, text: &mut String) -> anyhow::Result<()> {
    let rows = connection.query(
        "SELECT 'pay-out' AS kind, pay_out_id AS id, created_at, stopped FROM pay_out WHERE stopped IS NOT NULL
         UNION ALL SELECT 'dispute', dispute_id, created_at, stopped FROM dispute WHERE stopped IS NOT NULL
         UNION ALL SELECT 'debt of', account, since, stopped FROM debtor WHERE stopped IS NOT NULL ORDER BY 3 DESC",
        &[],
    )?;
    for row in &rows {
        let [kind, id, at, reason] =
            [row.get::<String>("kind")?, row.get("id")?, row.get("created_at")?, row.get("stopped")?];
        let _ = writeln!(text, "{at} {kind} {id} stopped: {reason}");
    }
    Ok(())
}

/// Formats a pay-out or dispute with its history. Returns `None` if neither has this id.
pub(super) fn show(connection: &mut Connection, id: &str) -> anyhow::Result<Option<String>> {
    let (mut text, story, stopped) = if let Some(pay_out) = pay_outs::find(connection, id)? {
        let status = name_of(&PayOutStatus::NAMES, pay_out.status());
        let amount = pay_out.amount.to_text(pay_out.currency);
        let PayOut { id, account, currency, destination, created_at, .. } = &pay_out;
        let mut text = format!(
            "pay-out {id} of {created_at}: {amount} {currency} from {account} to {destination}, {status}\n"
        );
        if let Some(reason) = pay_out.explanation() {
            let _ = writeln!(text, "  {reason}");
        }
        for reversal in &pay_out.reversals {
            let (amount, state) =
                (reversal.amount.to_text(*currency), name_of(&ReversalState::NAMES, reversal.state));
            let _ = writeln!(text, "  reversal {}: {amount} {currency}, {state}", reversal.name);
        }
        (text, story_of::<PayOut>(id), pay_out.progress.stopped)
    } else if let Some(dispute) = disputes::load(connection, id)? {
        let mut text = describe(&dispute);
        for part in &dispute.parts {
            let [amount, taken] = [part.total(), part.taken].map(|amount| amount.to_text(dispute.currency));
            let _ = writeln!(text, "  {} pays {amount} for {}, and had {taken}", part.account, part.order);
        }
        (text, story_of::<Dispute>(id), dispute.progress.stopped)
    } else {
        return Ok(None);
    };
    if let Some(reason) = stopped {
        let _ = writeln!(text, "  LOOK AT THIS: {reason}");
    }
    super::write_story(connection, &story, &mut text)?;
    Ok(Some(text))
}

fn describe(dispute: &Dispute) -> String {
    let status = name_of(&DisputeStatus::NAMES, dispute.status);
    let (amount, currency) = (dispute.amount.to_text(dispute.currency), dispute.currency);
    let checkout = dispute.checkout.as_deref().unwrap_or(&dispute.payment);
    let due = dispute.evidence_due.filter(|_| dispute.status == DisputeStatus::EvidenceDue);
    let due = due.map_or(String::new(), |due| format!(", evidence until {due}"));
    let Dispute { id, reason, created_at, .. } = dispute;
    format!("{created_at} {id}: {amount} {currency} of {checkout} ({reason}), {status}{due}\n")
}

/// Resumes or abandons a pay-out or dispute. Returns `false` if neither has this id.
pub(crate) fn resume(
    connection: &mut Connection,
    id: &str,
    by: &str,
    gives_up: bool,
    clearing: &str,
) -> anyhow::Result<bool> {
    let (house, now) = (House { clearing: clearing.to_owned() }, now());
    let text = format!("{by} {}", if gives_up { "gives it up" } else { "resumes it" });
    let story = if let Some(pay_out) = pay_outs::find(connection, id)? {
        let change = |pay_out: &mut PayOut| {
            if gives_up { pay_out.give_up(now) } else { pay_out.resume(now) }
        };
        apply(connection, &pay_out.id, &house, now, change)?;
        connection.execute(PayOut::LEASE, &[(&pay_out.id).into(), Time(0).into()])?;
        story_of::<PayOut>(&pay_out.id)
    } else if disputes::load(connection, id)?.is_some() {
        let mut is_done = true;
        let change = |dispute: &mut Dispute| {
            if gives_up { is_done = dispute.give_up(now) } else { dispute.resume(now) }
        };
        apply(connection, id, &house, now, change)?;
        ensure!(is_done, "the buyer's bank decides a dispute: accept it at the provider");
        connection.execute(Dispute::LEASE, &[id.into(), Time(0).into()])?;
        story_of::<Dispute>(id)
    } else {
        return Ok(false);
    };
    stories::record(connection, &story, now, &Fact::Operator.note(text))?;
    Ok(true)
}

pub(crate) fn debtors(config: &Path) -> anyhow::Result<ExitCode> {
    let (mut connection, _) = open(config)?;
    let (mut text, now) = (String::new(), now());
    for debtor in debtors::list(&mut connection)? {
        let days = now.since(debtor.since).as_secs() / 86_400;
        let _ = writeln!(
            text,
            "{} owes {} {} for {days} days, since {}",
            debtor.account,
            debtor.owed.to_text(debtor.currency),
            debtor.currency,
            debtor.since
        );
    }
    print(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn disputes(config: &Path, all: bool, most: u32) -> anyhow::Result<ExitCode> {
    let (mut connection, _) = open(config)?;
    let found = disputes::list(&mut connection, !all, most)?;
    print(found.iter().map(describe).collect::<String>().as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// The arguments of `lockstep payments verify`.
#[derive(Clone, Debug)]
pub(crate) struct Verification<'a> {
    pub(crate) account: &'a str,
    pub(crate) level: Level,
    pub(crate) by: &'a str,
    pub(crate) why: &'a str,
    pub(crate) participant: Option<u32>,
}

/// Changes an account's verification level, first in the exchange's log and then in the database.
pub(crate) fn verify(config: &Path, wanted: &Verification<'_>) -> anyhow::Result<ExitCode> {
    let Verification { account, level, by, why, participant } = *wanted;
    for (name, text, longest) in [("--by", by, LONGEST_NAME), ("--why", why, LONGEST_REASON)] {
        let is_short = (1..=longest).contains(&text.trim().len()) && text.len() <= longest;
        let is_plain = text.bytes().all(|b| (b' '..=b'~').contains(&b));
        ensure!(
            is_short && is_plain,
            "{name} has 1 to {longest} ASCII characters, as the exchange's log keeps it"
        );
    }
    let (settings, secrets) = Configuration::load(config)?;
    let http = HttpClient::new().context("cannot read the certificates of this host")?;
    let wallet = HttpWallet::new(http, settings.wallet.url.clone(), secrets.wallet_token);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let found = runtime.block_on(wallet.account(account));
    let found = found.map_err(|answer| anyhow::anyhow!("the wallet does not answer: {}", answer.reason))?;
    let found =
        found.with_context(|| format!("the wallet has no account {account:?} of this service's key"))?;
    let number =
        found.get("number").and_then(Value::as_u64).context("the wallet does not show its number")?;
    // `lockstep account` sets both the status and the overdraft flag, so pass an existing overdraft again to
    // keep it.
    let has_overdraft =
        found.get("overdraft").and_then(Value::as_bool).context("the wallet does not show its overdraft")?;
    let mut commands =
        vec![vec!["account".to_owned(), number.to_string(), level.account_status().to_owned()]];
    if has_overdraft {
        commands[0].push("--overdraft".to_owned());
    }
    if let Some(participant) = participant {
        let state = level.participant_state().to_owned();
        commands.push(vec!["participant".to_owned(), participant.to_string(), state]);
    }
    let mut text = String::new();
    for command in &commands {
        match &settings.operator {
            Some(operator) => sequence(operator, command, by, why)?,
            None => {
                let _ = writeln!(
                    text,
                    "The exchange does not know it yet, since payments.toml has no [operator]. Have an operator run:\n  lockstep {} --by {by:?} --why {why:?}",
                    command.join(" ")
                );
            }
        }
    }
    let (mut connection, _) = open(config)?;
    let check = Check { level, changed_at: now(), changed_by: by.to_owned(), reason: why.to_owned() };
    connection.transaction(|connection| account_checks::change(connection, account, &check))?;
    let _ = writeln!(text, "{account} is {}", level.name());
    print(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Submits an operator command through the exchange's console. The exchange logs it with the name and reason.
fn sequence(operator: &OperatorEntry, command: &[String], by: &str, why: &str) -> anyhow::Result<()> {
    let mut console = Command::new(&operator.command);
    console.args(command).arg("--config").arg(&operator.config).args(["--yes", "--by", by, "--why", why]);
    if let Some(key) = &operator.key {
        console.arg("--key").arg(key);
    }
    let output = console
        .output()
        .with_context(|| format!("cannot run {} (operator.command)", operator.command.display()))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let said = if said.trim().is_empty() { String::from_utf8_lossy(&output.stdout) } else { said };
        bail!(
            "nothing was changed, since the exchange rejects `lockstep {}`: {}",
            command.join(" "),
            said.trim()
        );
    }
    Ok(())
}
