//! Operators' commands for inspecting and resuming payments. They work directly on the database, so the
//! service need not be running.

pub(crate) mod money_out;

use crate::command::print;
use crate::configuration::Configuration;
use crate::database::stories::{self, Fact};
use crate::database::values::name_of;
use crate::database::{Connection, checkouts, disputes, migrations, pay_outs};
use crate::pay_in::{OrderStatus, RefundState, SessionState};
use crate::shop_webhooks::events;
use crate::time::{Time, TimeSource};
use anyhow::Context;
use node::Clock;
use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;

pub(crate) fn open(config: &Path) -> anyhow::Result<(Connection, String)> {
    let (settings, _) = Configuration::load(config)?;
    let mut connection = Connection::open(&settings.database)?;
    migrations::migrate(&mut connection)?;
    Ok((connection, format!("clearing-{}", settings.provider.name)))
}

pub(crate) fn system_time() -> TimeSource {
    let clock = Clock::start();
    TimeSource::new(move || Time(i64::try_from(clock.now().0 / 1_000_000).unwrap_or(i64::MAX)))
}

pub(crate) fn now() -> Time {
    system_time().now()
}

/// The object that an id on the command line refers to.
#[derive(Debug, PartialEq, Eq)]
enum Subject {
    Checkout(String),
    /// A pay-out or a dispute.
    MoneyOut(String),
}

/// Resolves an id from the command line. Checkouts, orders and pay-outs have separate id spaces, so an
/// ambiguous id needs a prefix such as `order/`.
fn find(connection: &mut Connection, typed: &str) -> anyhow::Result<Subject> {
    let (kind, id) = typed.split_once('/').map_or((None, typed), |(kind, id)| (Some(kind), id));
    let mut found = Vec::new();
    for (name, subject) in [
        ("checkout", checkouts::load(connection, id)?.map(|checkout| Subject::Checkout(checkout.id))),
        ("order", checkouts::of_order(connection, id)?.map(Subject::Checkout)),
        ("pay-out", pay_outs::find(connection, id)?.map(|pay_out| Subject::MoneyOut(pay_out.id))),
        ("dispute", disputes::load(connection, id)?.map(|dispute| Subject::MoneyOut(dispute.id))),
    ] {
        found.extend(subject.filter(|_| kind.is_none_or(|kind| kind == name)).map(|subject| (name, subject)));
    }
    found.dedup_by(|one, other| one.1 == other.1);
    if found.len() > 1 {
        let choices: Vec<String> = found.iter().map(|(name, _)| format!("{name}/{id}")).collect();
        anyhow::bail!("{id} has several meanings: write {}", choices.join(" or "));
    }
    match found.pop() {
        Some((_, subject)) => Ok(subject),
        None => checkouts::find(connection, typed)?
            .map(Subject::Checkout)
            .with_context(|| format!("there is no payment with the id {typed:?}")),
    }
}

pub(crate) fn list(config: &Path, only_stopped: bool, most: u32) -> anyhow::Result<ExitCode> {
    let (mut connection, _) = open(config)?;
    let mut text = String::new();
    for summary in checkouts::list(&mut connection, only_stopped, most)? {
        let state = match (&summary.stopped, summary.is_done) {
            (Some(reason), _) => format!("stopped: {reason}"),
            (None, true) => "done".to_owned(),
            (None, false) => "not paid".to_owned(),
        };
        let _ = writeln!(text, "{} {} {state}", summary.created_at, summary.id);
    }
    if only_stopped {
        money_out::stopped(&mut connection, &mut text)?;
    }
    print(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Appends the recorded history of `id` to `text`.
fn write_story(connection: &mut Connection, id: &str, text: &mut String) -> anyhow::Result<()> {
    for (at, note) in stories::story(connection, id)? {
        let kind = name_of(&Fact::NAMES, note.fact.kind());
        let _ = writeln!(text, "{at} {kind} {}", note.text.replace(['\n', '\r'], " "));
    }
    Ok(())
}

pub(crate) fn show(config: &Path, id: &str) -> anyhow::Result<ExitCode> {
    let (mut connection, _) = open(config)?;
    let checkout = match find(&mut connection, id)? {
        Subject::Checkout(id) => checkouts::load(&mut connection, &id)?.context("it is gone")?,
        Subject::MoneyOut(id) => {
            print(money_out::show(&mut connection, &id)?.unwrap_or_default().as_bytes())?;
            return Ok(ExitCode::SUCCESS);
        }
    };
    let currency = checkout.currency;
    let mut text = format!(
        "checkout {} of {}: {} {currency}\n",
        checkout.id,
        checkout.created_at,
        checkout.total().to_text(currency)
    );
    for order in &checkout.orders {
        let (status, amount) = (name_of(&OrderStatus::NAMES, order.status), order.amount.to_text(currency));
        let _ = writeln!(text, "  order {}: {amount} {currency} to {}, {status}", order.id, order.seller);
    }
    for session in &checkout.sessions {
        let state = name_of(&SessionState::NAMES, session.state);
        let ids = [&session.token, &session.payment].map(|id| id.as_deref().unwrap_or("-"));
        let _ = writeln!(text, "  page {}: {state} {}", session.number, ids.join(" "));
    }
    for refund in &checkout.refunds {
        let _ = writeln!(
            text,
            "  refund {}: {}, since {}",
            refund.number,
            name_of(&RefundState::NAMES, refund.state),
            refund.reason
        );
    }
    let failures =
        checkout.refunds.iter().filter_map(|refund| Some((refund.number, refund.failure.as_ref()?)));
    for (number, reason) in failures {
        let _ = writeln!(text, "  refund {number} has not reached the buyer: {reason}");
    }
    if let Some(failure) = &checkout.failure {
        let _ = writeln!(text, "  failed: {}", failure.reason);
    }
    if let Some(alert) = checkout.alert(now()) {
        let _ = writeln!(text, "  LOOK AT THIS: {alert}");
    }
    write_story(&mut connection, &checkout.id, &mut text)?;
    print(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// What an operator decides about a payment.
#[derive(Clone, Debug)]
pub(crate) struct Decision {
    /// The operator's name.
    pub(crate) by: String,
    /// Whether to abandon the payment instead of resuming it.
    pub(crate) gives_up: bool,
    /// The operator's reason, which may be empty.
    pub(crate) reason: String,
}

/// Resumes or abandons a checkout. The executor performs the resulting steps.
pub(crate) fn decide(
    connection: &mut Connection,
    id: &str,
    decision: &Decision,
    clearing: &str,
    now: Time,
) -> anyhow::Result<()> {
    let before = checkouts::load(connection, id)?.context("it is gone")?;
    let mut checkout = before.clone();
    if decision.gives_up {
        // Giving up would refund a buyer whose bank has already reclaimed the money. The dispute is charged
        // to the sellers, so they must still be credited.
        anyhow::ensure!(
            before.is_decided() || !disputes::is_disputed(connection, id)?,
            "the buyer's bank has taken the money back, so it cannot be refunded: correct the seller's account and resend"
        );
        if let Some(advice) = before.refused_release().filter(|_| before.stopped.is_none()) {
            anyhow::bail!("a release cannot be given up: {advice}");
        }
        checkout.give_up(now)?;
    } else {
        checkout.resend(now);
    }
    checkouts::store(connection, &before, &checkout, clearing, now)?;
    events::publish(connection, &before, &checkout, now)?;
    // Release the lease, which a killed process may still hold.
    checkouts::lease(connection, id, Time(0))?;
    let what = if decision.gives_up { "gives it up" } else { "resumes it" };
    let reason = if decision.reason.is_empty() { String::new() } else { format!(": {}", decision.reason) };
    stories::record(connection, id, now, &Fact::Operator.note(format!("{} {what}{reason}", decision.by)))?;
    Ok(())
}

/// Resumes or abandons several payments, pay-outs and disputes from the command line. A failure on one does
/// not block the others.
pub(crate) fn resume(
    config: &Path,
    ids: &[String],
    by: &str,
    reason: &str,
    gives_up: bool,
) -> anyhow::Result<ExitCode> {
    let (mut connection, clearing) = open(config)?;
    let decision = Decision { by: by.to_owned(), gives_up, reason: reason.to_owned() };
    let outcome = if gives_up { "given up" } else { "resumed" };
    let mut failures = Vec::new();
    for id in ids {
        match resume_one(&mut connection, id, &decision, &clearing) {
            Ok(id) => print(format!("{id} is {outcome}\n").as_bytes())?,
            Err(error) => failures.push(if ids.len() > 1 { error.context(id.clone()) } else { error }),
        }
    }
    let failures: Vec<String> = failures.iter().map(|error| format!("{error:#}")).collect();
    anyhow::ensure!(failures.is_empty(), failures.join("\n"));
    Ok(ExitCode::SUCCESS)
}

/// Applies the decision to one checkout, pay-out or dispute, and returns its resolved id.
fn resume_one(
    connection: &mut Connection,
    id: &str,
    decision: &Decision,
    clearing: &str,
) -> anyhow::Result<String> {
    match find(connection, id)? {
        Subject::Checkout(id) => {
            connection.transaction(|connection| decide(connection, &id, decision, clearing, now()))?;
            Ok(id)
        }
        Subject::MoneyOut(id) => {
            let Decision { by, gives_up, reason } = decision;
            let by = if reason.is_empty() { by.clone() } else { format!("{by} ({reason})") };
            connection
                .transaction(|connection| money_out::resume(connection, &id, &by, *gives_up, clearing))?;
            Ok(id)
        }
    }
}
