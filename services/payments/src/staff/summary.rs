//! Says in a few sentences where a payment's money is.

use super::access::Member;
use crate::database::movements::{Kind, Movement};
use crate::money::Amount;
use crate::pay_in::{Checkout, Order, OrderStatus, RefundState, Release};

fn releases(order: &Order) -> impl Iterator<Item = &Release> {
    order.hold.iter().flat_map(|hold| &hold.releases)
}

/// Explains each rejected release of `orders`, and says what the payment's page offers as a remedy.
pub(super) fn rejected_releases<'a>(orders: impl IntoIterator<Item = &'a Order>) -> Option<String> {
    let explain = |order: &Order| {
        let reason = order.release_refusal().filter(|_| !order.held_amount().is_zero())?;
        Some(format!(
            "The wallet has rejected the release of {} to {} ({reason}), so the money stays held. Correct that account and resend, or book the money elsewhere.",
            order.id,
            order.rejected_recipient()
        ))
    };
    let sentences: Vec<String> = orders.into_iter().filter_map(explain).collect();
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// What keeps the sellers of these paid orders from having all of their money, each with its CSS class. The most
/// serious comes first.
fn exceptions(
    checkout: &Checkout,
    orders: &[&Order],
    movements: &[Movement],
) -> Vec<(&'static str, &'static str)> {
    let has_dispute = |states: &[&str]| {
        movements.iter().any(|movement| movement.kind == Kind::Dispute && states.contains(&&*movement.status))
    };
    let refunds = || {
        let is_shown = |id: &String| orders.iter().any(|order| order.id == *id);
        checkout.refunds.iter().filter(move |refund| refund.order.as_ref().is_some_and(is_shown))
    };
    let done = refunds().filter(|refund| refund.state == RefundState::Done);
    let refunded: Amount = done.map(|refund| checkout.amount_of(refund)).sum();
    let is_all_refunded = refunded >= orders.iter().map(|order| order.amount).sum();
    let is_refunding = refunds().any(|refund| refund.is_live() && refund.state != RefundState::Done);
    let is_held = orders.iter().any(|order| !order.held_amount().is_zero());
    let is_releasing = orders.iter().flat_map(|order| releases(order)).any(Release::is_pending);
    let is_redirected = orders.iter().any(|order| order.redirections().next().is_some());
    [
        (has_dispute(&["LOST"]), "bad", "A dispute was lost, and the buyer keeps the disputed money."),
        (
            has_dispute(&["EVIDENCE_DUE", "UNDER_REVIEW"]),
            "wait",
            "The buyer's bank has taken money back in an open dispute.",
        ),
        (is_refunding, "wait", "A refund is on its way to the buyer."),
        (is_releasing, "wait", "Held money is being released."),
        (is_all_refunded, "muted", "All of it went back to the buyer."),
        (!is_all_refunded && !refunded.is_zero(), "good", "Some of it went back to the buyer."),
        (is_redirected, "good", "Some of the sellers' money was booked to another account."),
        (is_held, "good", "Some of the sellers' money is still held."),
    ]
    .into_iter()
    .filter_map(|(applies, class, sentence)| applies.then_some((class, sentence)))
    .collect()
}

/// A CSS class and a summary of the orders that `member` may see. `movements` are the checkout's refunds and disputes.
pub(super) fn of(checkout: &Checkout, movements: &[Movement], member: &Member) -> (&'static str, String) {
    let orders: Vec<&Order> = checkout.orders.iter().filter(|order| member.sees(&order.seller)).collect();
    let (class, sentence) = if checkout.stopped.is_some() {
        ("bad", "This payment is stopped, and needs a decision.")
    } else if rejected_releases(orders.iter().copied()).is_some() {
        ("bad", "Paid. The wallet has rejected a release of held money, which needs a decision.")
    } else if orders.iter().all(|order| order.status == OrderStatus::Success) {
        let (classes, sentences): (Vec<_>, Vec<_>) =
            exceptions(checkout, &orders, movements).into_iter().unzip();
        if let Some(class) = classes.first() {
            return (class, format!("Paid. {}", sentences.join(" ")));
        }
        ("good", "Paid. The sellers have their money.")
    } else if checkout.accepted.is_some() && !checkout.is_decided() {
        ("wait", "The buyer has paid, and the sellers are being credited.")
    } else if checkout.accepted.is_some() {
        ("wait", "The buyer has paid, and not every seller could get the money. That part goes back.")
    } else if checkout.is_decided() {
        ("muted", "Not paid. What the buyer pays later goes back.")
    } else {
        ("", "The buyer has not paid yet.")
    };
    (class, sentence.to_owned())
}
