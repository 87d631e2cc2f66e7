//! Applies the provider's refund reports. They cover refunds that this service sent, refunds made in the
//! provider's dashboard, and refunds missing from a restored database.

use super::redirection::REDIRECTED_REFUND;
use super::{Checkout, LONGEST_POLL, Refund, RefundReport, RefundState};
use crate::money::Amount;
use crate::time::Time;

/// Parses a report's reference into the refund's name and attempt number. Returns `None` if the reference
/// does not belong to `checkout`.
fn read_reference<'a>(checkout: &str, report: &'a RefundReport) -> Option<(&'a str, u32)> {
    let rest = report.reference.as_deref()?.strip_prefix(checkout)?.strip_prefix("/refund/")?;
    let (name, attempt) = rest.rsplit_once('/')?;
    Some((name, attempt.parse().ok()?))
}

fn is_reported(refund: &Refund, checkout: &str, report: &RefundReport) -> bool {
    match &refund.token {
        Some(token) => *token == report.token,
        None => {
            refund.state == RefundState::Requested
                && report.reference.as_deref() == Some(&refund.reference(checkout))
        }
    }
}

impl Checkout {
    /// Whether a report is about a refund that is known here.
    #[must_use]
    pub fn knows_refund(&self, report: &RefundReport) -> bool {
        self.refunds.iter().any(|refund| is_reported(refund, &self.id, report))
    }

    /// Whether the checkout is ready to record refunds that it did not request, such as those made in the
    /// provider's dashboard. Charging them to sellers requires knowing who received the buyer's money. Until
    /// then, the caller must store the provider's reports of such refunds and apply them later.
    #[must_use]
    pub fn takes_new_refunds(&self) -> bool {
        self.is_decided() && !self.sessions.iter().any(|session| self.is_unsorted(session))
    }

    pub(super) fn handle_refund(&mut self, now: Time, report: &RefundReport) {
        if !self.knows_refund(report) && self.takes_new_refunds() {
            self.adopt_refund(report);
        }
        for refund in self.refunds.iter_mut().filter(|refund| is_reported(refund, &self.id, report)) {
            refund.token = Some(report.token.clone());
            refund.next_poll = now.after(LONGEST_POLL);
            refund.is_in_doubt = false;
            // Ignore stale reports, since events arrive out of order. `Done` can still become `Failed`,
            // because a bank may return a refund days later, but `Failed` is final.
            let is_old = refund.state == RefundState::Failed
                || (refund.state, report.state) == (RefundState::Done, RefundState::Pending);
            if !is_old {
                refund.state = report.state;
                refund.failure.clone_from(&report.failure);
            }
        }
    }

    /// Records a refund that the provider reports but the checkout lacks, because it was made in the
    /// provider's dashboard or lost in a database restore.
    fn adopt_refund(&mut self, report: &RefundReport) {
        let session = self.sessions.iter().find(|session| session.payment.as_ref() == Some(&report.payment));
        let (Some(session), Some(amount)) = (session.map(|session| session.number), report.amount) else {
            return;
        };
        let own = read_reference(&self.id, report);
        let namesake = own.and_then(|(name, _)| self.refunds.iter().find(|refund| refund.name == name));
        if own.zip(namesake).is_some_and(|((_, attempt), known)| attempt < known.failed_attempts) {
            // The report is about an earlier attempt, which failed and was resent under a new reference.
            return;
        }
        let parts = match report.order.as_deref().and_then(|order| self.order(order)) {
            Some(order) if own.is_some() => vec![(Some(order.id.clone()), amount)],
            _ => self.divide_refund(session, amount),
        };
        // A refund lost in a database restore keeps its original name. Its transfers then derive the same
        // ids, and the wallet deduplicates them.
        let restored = own.filter(|_| namesake.is_none() && parts.len() == 1);
        for (order, amount) in parts {
            let name = match (restored, &order) {
                (Some((name, _)), _) => name.to_owned(),
                (None, order) => format!("{}/{}", report.token, order.as_deref().unwrap_or_default()),
            };
            let paid = order.as_deref().and_then(|order| self.order(order));
            let commission =
                paid.map_or(Amount::ZERO, |paid| self.commission_of(paid, amount, Refund::is_accepted));
            // One of our own refunds charges redirected money to the seller only if staff have chosen that.
            let redirected =
                paid.filter(|_| own.is_none()).map(|paid| self.redirected_part(paid, amount - commission));
            let redirected = redirected.unwrap_or(Amount::ZERO);
            let held = self.take_held(
                order.as_deref().unwrap_or_default(),
                amount - commission - redirected,
                report.created_at,
            );
            let reason =
                if restored.is_some() { "the shop asked for it" } else { "it was made at the provider" };
            let of_marketplace =
                (format!("{name}{REDIRECTED_REFUND}"), redirected, Amount::ZERO, Amount::ZERO);
            let of_seller = (redirected.is_zero() || amount > redirected).then_some((
                name,
                amount - redirected,
                commission,
                held,
            ));
            for (name, amount, commission, held) in
                of_seller.into_iter().chain((!redirected.is_zero()).then_some(of_marketplace))
            {
                let refund = self.add_refund(name, session, Some(amount), reason, report.created_at);
                refund.token = Some(report.token.clone());
                refund.failed_attempts = restored.map_or(0, |(_, attempt)| attempt);
                if let Some(order) = &order {
                    refund.charge_to(order, commission, held);
                }
            }
        }
    }
}
