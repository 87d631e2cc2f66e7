//! Formats operator commands and their results for display. The generic log formatter shows money in its
//! smallest unit, whereas this module shows decimals and the currency, as the operator typed them.

use anyhow::{Context, bail};
use cluster::AdminCommand;
use exchange_config::ExchangeConfiguration as _;
use exchange_control::actions::{self, Names, describe_command, describe_debts, describe_event};
use exchange_messages::batch::{MovementId, NamedAccount};
use exchange_messages::event::RejectReason;
use exchange_messages::market::HouseFees;
use exchange_messages::operators::Debt;
use exchange_messages::terms::{InstrumentTerms, Transfer};
use exchange_messages::{
    AccountId, Command, CurrencyCode, CurrencyId, EventData, ExchangeEvent, ExchangeFrame, InstrumentId,
    Money, ParticipantId, TradeId,
};
use exchange_schema::ExchangeAdminCommand;
use node::Configuration;
use std::io::Write;
use wire::operators::Approval;
use wire::{Attachments, Event, Frame, SessionId};

const LINES_PER_WRITE: usize = 1_000;

/// Resolves ids to names using the configuration file.
struct Configured<'a>(&'a Configuration);

impl Names for Configured<'_> {
    fn currency(&self, id: CurrencyId) -> Option<(CurrencyCode, u8)> {
        self.0
            .venue()
            .currencies
            .iter()
            .find(|entry| entry.id == id)
            .map(|entry| (entry.code, entry.decimals))
    }

    fn instrument(&self, id: InstrumentId) -> Option<InstrumentTerms> {
        self.0.venue().instruments.iter().find(|terms| { terms.instrument } == id).copied()
    }

    fn participant(&self, id: ParticipantId) -> Option<String> {
        self.0.venue().participants.iter().find(|entry| entry.id == id).map(|entry| entry.name.to_string())
    }

    fn account(&self, _: AccountId) -> Option<String> {
        None
    }

    fn session(&self, id: SessionId) -> Option<String> {
        self.0.venue().sessions.iter().find(|entry| entry.id == id).map(|entry| entry.comp_id.clone())
    }

    fn traded_instrument(&self, _: TradeId) -> Option<InstrumentId> {
        None
    }

    fn draft(&self, _: exchange_messages::drafts::DraftId) -> Option<&[u8]> {
        None
    }
}

/// Attaches the names under which `configuration` has the command's instrument and currency.
pub(super) fn with_names(order: AdminCommand, configuration: &Configuration) -> AdminCommand {
    actions::with_names(order, &Configured(configuration))
}

/// Says which object of the command `configuration` lacks or has under another name, if there is one.
pub(super) fn misnamed(order: &AdminCommand, configuration: &Configuration) -> Option<String> {
    actions::misnamed_object(order, &Configured(configuration))
}

/// An amount such as "12.50 USD".
fn money(amount: Money, currency: CurrencyId, configuration: &Configuration) -> String {
    match configuration.venue().currencies.iter().find(|entry| entry.id == currency) {
        Some(entry) => format!("{} {}", fix::amount::format(amount.0, entry.decimals), entry.code),
        None => format!("{amount} units of currency {currency}"),
    }
}

/// Formats an account by its name if the command has one attached, and by its number otherwise.
fn account(number: AccountId, attached: Attachments<'_>) -> String {
    attached
        .value()
        .map_or_else(|| format!("account {number}"), |NamedAccount { name }| format!("account {name:?}"))
}

/// Describes a deposit or withdrawal. Returns `None` for other commands.
fn movement(
    command: &Command<'_>,
    attached: Attachments<'_>,
    configuration: &Configuration,
) -> Option<String> {
    let Command::MoveMoney(body) = command else { return None };
    // Skip payments from the house fee account, since the wording below suits only external deposits and
    // withdrawals.
    attached.value::<HouseFees>().is_none().then_some(())?;
    let (verb, preposition) =
        if body.direction == Transfer::Deposit { ("deposit", "into") } else { ("withdraw", "from") };
    let (amount, account) =
        (money(body.amount, body.currency, configuration), account(body.account, attached));
    let id = attached.value().map_or_else(String::new, |MovementId { id }| format!(", id {id:?}"));
    Some(format!(
        "move money: {verb} {amount} {preposition} {account}{id}, by {:?}: {:?}",
        body.act.by, body.act.why
    ))
}

/// Describes a command before it is sent.
pub(super) fn command(order: &AdminCommand, configuration: &Configuration) -> anyhow::Result<String> {
    let (command, attached) = (order.command()?, order.attachments());
    Ok(movement(&command, attached, configuration).unwrap_or_else(|| {
        let exact =
            exchange_schema::format_command(&command) + &exchange_schema::format_attachments(attached);
        let words = describe_command(&command, attached, &Configured(configuration));
        words.map_or_else(|| exact.clone(), |words| format!("{words}\n  in the log: {exact}"))
    }))
}

/// Describes the committed frame of a command.
fn frame(bytes: &[u8], configuration: &Configuration) -> anyhow::Result<String> {
    let frame = Frame::read(bytes).context("a logger's frame cannot be read")?;
    Ok(match movement(&frame.command()?, frame.attachments(), configuration) {
        Some(text) => {
            format!("{} {}: {text}", frame.position(), cluster::text::Utc(frame.header().timestamp))
        }
        None => exchange_schema::format_frame(bytes),
    })
}

/// Prints a committed command and its events. If the exchange rejected the command, prints nothing and
/// returns an error. An idempotent retry of a deposit or withdrawal is not an error.
pub(super) fn result(
    frame: &[u8],
    events: &[Vec<u8>],
    configuration: &Configuration,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    let sent = Frame::read(frame).context("a logger's frame cannot be read")?;
    let attached = sent.attachments();
    let id = attached.value().map(|MovementId { id }| id);
    let (mut lines, mut done) = (vec![self::frame(frame, configuration)?], Vec::new());
    for bytes in events {
        let event = Event::read(bytes).context("an event cannot be read")?;
        // Only the first slice of a settlement is fetched, and a part of the payments would be mistaken for all.
        if matches!(event.data(), Ok(EventData::PositionSettled(_))) {
            continue;
        }
        let balance = |available, withheld, currency| {
            let money = |amount| money(amount, currency, configuration);
            format!("{} available and {} reserved", money(available), money(withheld))
        };
        let line = match (event.data(), id) {
            (Ok(EventData::MoneyMoved(body)), _) => format!(
                "money moved: {} {}; {} has {}",
                money(body.amount, body.currency, configuration),
                if body.direction == Transfer::Deposit { "deposited" } else { "withdrawn" },
                account(body.account, attached),
                balance(body.available, body.withheld, body.currency)
            ),
            (Ok(EventData::AccountMoved(body)), _) if { body.currency } != CurrencyId(0) => {
                let left = balance(body.available, body.withheld, body.currency);
                format!("{}\n  still here: {left}", exchange_schema::format_event(bytes))
            }
            (Ok(EventData::AdministrationRefused(body)), Some(id))
                if body.reason == RejectReason::DuplicateClOrdId =>
            {
                format!("This was done before under the id {id:?}, and is not executed again.")
            }
            (Ok(EventData::AdministrationRefused(body)), Some(id))
                if body.reason == RejectReason::IdReused =>
            {
                bail!(
                    "the exchange rejects it, since another deposit or withdrawal has the id {id:?}: nothing was changed. Choose another --id"
                )
            }
            (Ok(EventData::AdministrationRefused(_)), _) if !Debt::all_of(event.attachments()).is_empty() => {
                let debts = describe_debts(event.attachments(), &Configured(configuration));
                bail!("after it, {debts}; nothing was changed. Add --allow-debt if it must be done anyway")
            }
            (Ok(EventData::AdministrationRefused(body)), _)
                if body.reason == RejectReason::TooLate && attached.value::<Approval>().is_some() =>
            {
                bail!(
                    "the exchange rejects it, since it was discarded or its order has ended; nothing was changed"
                )
            }
            (Ok(EventData::AdministrationRefused(body)), _) => {
                let reason = match (actions::explain_refusal(body, event.attachments()), body.reason) {
                    (Some((_, text)), _) => text,
                    // No other instrument gives an operator this reason.
                    (None, RejectReason::UnsupportedOrder) => {
                        "a contract has no corridors, shares, busts or corrections, and is ended instead of delisted".to_owned()
                    }
                    (None, reason) => exchange_schema::format_rejection(reason).to_owned(),
                };
                bail!("the exchange rejects it: {reason}; nothing was changed")
            }
            (Ok(EventData::KeyChanged(body, key)), _) => {
                let done = if key.is_revoked == 0 { "created" } else { "revoked" };
                format!("API key {} of participant {} is {done}", { body.session }, { body.participant })
            }
            _ => exchange_schema::format_event(bytes),
        };
        lines.push(line);
        // Print in batches, since cancelling a large book produces millions of events. A rejection is always
        // a command's first event, so nothing is printed before one.
        if lines.len() == LINES_PER_WRITE {
            writeln!(out, "{}", lines.join("\n"))?;
            lines.clear();
        }
        done.extend(describe_event(&event, &Configured(configuration)).map(|(words, _)| words));
    }
    done.dedup();
    lines.extend((!done.is_empty()).then(|| format!("Done: {}", done.join("; "))));
    Ok(lines.iter().try_for_each(|line| writeln!(out, "{line}"))?)
}
