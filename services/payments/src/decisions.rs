//! Records the finance team's decisions on disputes, debts, holds and refunds, made on the command line or the staff pages.
//! The executor makes the resulting transfers.

use crate::bookings::Author;
use crate::database::stories::{self, Fact};
use crate::database::{Connection, checkouts, debtors, disputes};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::executor::flows::story_of;
use crate::executor::{App, BANK, FEES, is_own_account};
use crate::money::{Amount, Currency};
use crate::pay_in::{Checkout, Hold, Order, ReleaseError};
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
    let example = Amount::from_minor(1250, currency).to_text(currency);
    let amount = Amount::parse_payable(text, currency).with_context(|| {
        format!("{field} must be a number such as {example}, without thousands separators")
    })?;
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

fn checkout_of(connection: &mut Connection, order: &str) -> anyhow::Result<Checkout> {
    let unknown = || format!("there is no order with the id {order:?}");
    let id = checkouts::of_order(connection, order)?.with_context(unknown)?;
    checkouts::load(connection, &id)?.with_context(unknown)
}

/// What staff want to release.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReleaseRequest<'a> {
    pub(crate) order: &'a str,
    /// The default is the rest.
    pub(crate) amount: Option<&'a str>,
    /// The account that gets the money of a seller who cannot receive it.
    pub(crate) recipient: Option<&'a str>,
}

/// Releases an order's held money.
pub(crate) fn release(
    connection: &mut Connection,
    ReleaseRequest { order, amount, recipient }: ReleaseRequest<'_>,
    author: &Author,
    clearing: &str,
    now: Time,
) -> anyhow::Result<()> {
    let before = checkout_of(connection, order)?;
    let (mut after, currency) = (before.clone(), before.currency);
    let held = before.order(order).map(Order::held_amount).filter(|held| !held.is_zero());
    // If nothing is held, the release itself says why.
    let most = held.unwrap_or_else(|| before.total());
    let amount = amount.map(|text| amount_of("the amount", text, currency, most)).transpose()?;
    ensure!(amount.is_none_or(|amount| amount > Amount::ZERO), "the amount must be above zero");
    let recipient = recipient.map(str::trim);
    if let Some(account) = recipient {
        let is_allowed = [FEES, BANK].contains(&account) || !(account.is_empty() || is_own_account(account));
        ensure!(is_allowed, "the account must be {FEES}, {BANK}, or one that is not the service's");
        after.redirect_release(order, account, amount, now)?;
    } else {
        let name = after.hold_mut(order).ok_or(ReleaseError::NotHeld)?.next_name(Hold::STAFF);
        after.request_release(&name, order, amount, now)?;
    }
    checkouts::store(connection, &before, &after, clearing, now)?;
    let what =
        amount.map_or("the rest".to_owned(), |amount| format!("{} {currency}", amount.to_text(currency)));
    let to = recipient.map_or_else(String::new, |account| format!(" to {account}"));
    record(connection, &before.id, author, &format!("releases {what} of the order {order}{to}"), now)
}

/// What staff want to refund.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RefundRequest<'a> {
    pub(crate) order: &'a str,
    /// The refund's id.
    pub(crate) name: &'a str,
    pub(crate) amount: &'a str,
    /// Whether the refund becomes a debt if the seller lacks the money.
    pub(crate) may_owe: bool,
    /// Whether the seller also pays for held money that went to another account.
    pub(crate) may_charge_redirected: bool,
}

/// Refunds a part or all of an order.
pub(crate) fn refund(
    connection: &mut Connection,
    app: &App,
    RefundRequest { order, name, amount, may_owe, may_charge_redirected }: RefundRequest<'_>,
    author: &Author,
) -> anyhow::Result<()> {
    let (before, now) = (checkout_of(connection, order)?, app.now());
    let (mut after, currency) = (before.clone(), before.currency);
    ensure!(
        !disputes::is_disputed(connection, &before.id)?,
        "the buyer's bank has taken the money back: a refund would return it twice"
    );
    let paid = before.order(order).context("the order is gone")?;
    let amount = amount_of("the amount", amount, currency, paid.amount - before.refunded(order))?;
    ensure!(amount > Amount::ZERO, "the amount must be above zero");
    if let Some(rejection) = app.provider.rejection(amount, currency) {
        bail!("the amount is not possible: {rejection}");
    }
    after.request_refund(name, order, Some(amount), now)?;
    let redirected = after.refunded_but_redirected(paid);
    ensure!(
        redirected.is_zero() || may_charge_redirected,
        "the seller never got {} {currency} of this amount, because that money was booked elsewhere: refund less, or choose to charge it to the seller",
        redirected.to_text(currency)
    );
    for refund in after.refunds.iter_mut().filter(|refund| refund.name == name) {
        (refund.may_owe, refund.reason) = (may_owe, "staff asked for it".to_owned());
    }
    checkouts::store(connection, &before, &after, &app.clearing(), now)?;
    let what = format!("refunds {} {currency} of the order {order}", amount.to_text(currency));
    record(connection, &before.id, author, &what, now)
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
