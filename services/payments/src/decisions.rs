//! Records the finance team's decisions on disputes, debts and holds, made on the command line or the staff pages.
//! The executor makes the resulting transfers.

use crate::bookings::Author;
use crate::database::stories::{self, Fact};
use crate::database::{Connection, checkouts, debtors, disputes};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::executor::flows::story_of;
use crate::executor::{BANK, FEES, is_own_account};
use crate::money::{Amount, Currency};
use crate::time::Time;
use anyhow::{Context, bail, ensure};

/// A decision about a dispute.
#[derive(Clone, Debug)]
pub(crate) enum DisputeDecision {
    /// Assign the dispute to the order with this id.
    Order(String),
    /// Set the total amount that the provider has returned.
    Returned(String),
}

fn amount_of(field: &str, text: &str, currency: Currency, most: Amount) -> anyhow::Result<Amount> {
    let amount = Amount::parse_payable(text, currency)
        .with_context(|| format!("{field} must be a number such as 12.50"))?;
    ensure!(amount <= most, "{field} can be at most {} {currency}", most.to_text(currency));
    Ok(amount)
}

fn record(
    connection: &mut Connection,
    story: &str,
    author: &Author,
    what: &str,
    now: Time,
) -> anyhow::Result<()> {
    let note = Fact::Operator.note(format!("{} {what}: {}", author.name, author.reason));
    Ok(stories::record(connection, story, now, &note)?)
}

/// Stores a decision about a dispute.
pub(crate) fn dispute(
    connection: &mut Connection,
    id: &str,
    decision: &DisputeDecision,
    author: &Author,
    clearing: &str,
    keeps_commission: bool,
    now: Time,
) -> anyhow::Result<()> {
    let before =
        disputes::load(connection, id)?.with_context(|| format!("there is no dispute with the id {id:?}"))?;
    let mut after = before.clone();
    let what = match decision {
        DisputeDecision::Order(order) if before.order.as_ref() == Some(order) => return Ok(()),
        DisputeDecision::Order(order) => {
            ensure!(
                !before.parts.is_empty(),
                "nobody pays for this dispute yet: assign it once the provider has withdrawn the money"
            );
            let (checkout, parts) =
                disputes::locate(connection, &before, Some(order), keeps_commission, now)?
                    .unwrap_or_default();
            let has_money = parts.iter().any(|part| !part.is_unowned() && part.order == *order);
            ensure!(
                has_money,
                "the checkout {checkout} has no order {order:?} with money of the disputed payment"
            );
            after.assign(order, parts, now);
            format!("assigns it to the order {order}")
        }
        DisputeDecision::Returned(text) => {
            ensure!(
                before.needs_returned_amount(),
                "the provider's transactions of this dispute already say how much it has returned"
            );
            let amount = amount_of("the returned amount", text, before.currency, before.amount)?;
            after.set_returned(amount, now);
            format!("says that {} {} were returned", amount.to_text(before.currency), before.currency)
        }
    };
    disputes::store(connection, &before, &after, clearing, now)?;
    record(connection, &story_of::<Dispute>(id), author, &what, now)
}

/// What staff want to release.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReleaseRequest<'a> {
    pub(crate) order: &'a str,
    /// The release's name, which makes a repetition harmless. The default is the next free one.
    pub(crate) name: Option<&'a str>,
    /// The default is the rest.
    pub(crate) amount: Option<&'a str>,
    /// The account that gets the money of a seller who cannot receive it.
    pub(crate) recipient: Option<&'a str>,
}

/// Releases an order's held money.
pub(crate) fn release(
    connection: &mut Connection,
    ReleaseRequest { order, name, amount, recipient }: ReleaseRequest<'_>,
    author: &Author,
    clearing: &str,
    now: Time,
) -> anyhow::Result<()> {
    let unknown = || format!("there is no order with the id {order:?}");
    let id = checkouts::of_order(connection, order)?.with_context(unknown)?;
    let before = checkouts::load(connection, &id)?.with_context(unknown)?;
    let (mut after, currency) = (before.clone(), before.currency);
    let amount = amount.map(|text| amount_of("the amount", text, currency, before.total())).transpose()?;
    ensure!(amount.is_none_or(|amount| amount > Amount::ZERO), "the amount must be above zero");
    // An order whose money the policy holds back has no releases yet.
    let next_name = after.hold_mut(order).cloned().unwrap_or_default().next_name("staff");
    let (name, recipient) = (name.unwrap_or(&next_name), recipient.map(str::trim));
    let is_new = match recipient {
        None => after.request_release(name, order, amount, now)?,
        Some(account) => {
            let is_allowed =
                [FEES, BANK].contains(&account) || !(account.is_empty() || is_own_account(account));
            ensure!(
                is_allowed,
                "the recipient must be {FEES}, {BANK}, or an account that is not the service's"
            );
            after.redirect_release([name, order, account], amount, now)?
        }
    };
    if !is_new {
        return Ok(());
    }
    checkouts::store(connection, &before, &after, clearing, now)?;
    let what =
        amount.map_or("the rest".to_owned(), |amount| format!("{} {currency}", amount.to_text(currency)));
    let to = recipient.map_or_else(String::new, |account| format!(" to {account}"));
    record(connection, &id, author, &format!("releases {what} of the order {order}{to}"), now)
}

/// Requests a write-off of `amount`, or of the whole debt if none is given. Returns the formatted amount and
/// currency.
pub(crate) fn write_off(
    connection: &mut Connection,
    account: &str,
    [currency, amount]: [Option<&str>; 2],
    author: &Author,
    now: Time,
) -> anyhow::Result<String> {
    let mut debts = debtors::of_account(connection, account)?;
    debts.retain(|debt| currency.is_none_or(|code| code.eq_ignore_ascii_case(debt.currency.code())));
    let currency = match &debts[..] {
        [debt] => debt.currency,
        [] => bail!("{account} has no such debt: `payments debtors` lists all"),
        _ => bail!("{account} has debts in several currencies: name one with --currency"),
    };
    let before = debtors::load(connection, account, currency)?.context("the debt is gone")?;
    let amount =
        amount.map_or(Ok(before.owed), |text| amount_of("the amount", text, currency, before.owed))?;
    ensure!(amount > Amount::ZERO, "the amount must be above zero");
    let mut after = before.clone();
    after.request_write_off(amount, format!("written off by {}: {}", author.name, author.reason), now);
    debtors::store(connection, &before, &after, now)?;
    let text = format!("{} {currency}", amount.to_text(currency));
    record(
        connection,
        &story_of::<Debtor>(&format!("{currency}/{account}")),
        author,
        &format!("writes off {text}"),
        now,
    )?;
    Ok(text)
}
