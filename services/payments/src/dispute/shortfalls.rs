//! Attributes an account's debt and write-offs to the disputes and refunds that caused them.
//!
//! Money can come back after its debt was written off: a dispute is won, or a refund fails. That money
//! belongs to the marketplace, which bore the loss. It must undo only the write-off for that same dispute or
//! refund, so each cause is tracked separately.

use crate::money::Amount;

/// The placeholder cause for debts stored before version 7 of the database schema. Older versions recorded
/// only an account's total debt, not the disputes and refunds behind it.
const UNRECORDED: &str = "";

/// The part of one dispute or refund that an account could not pay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Shortfall {
    /// Identifies the dispute or refund.
    pub(crate) cause: String,
    pub(crate) unpaid: Amount,
    /// The amount that was written off and has not been recovered since.
    pub(crate) written_off: Amount,
}

/// Money that comes back to an account because a dispute was won or a refund failed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Returned<'a> {
    /// Identifies the dispute or refund.
    pub(crate) cause: &'a str,
    pub(crate) amount: Amount,
    /// How much of the dispute or refund originally became a debt.
    pub(crate) original_debt: Amount,
}

/// An account's shortfalls in one currency. Collections and write-offs apply to the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shortfalls(pub(crate) Vec<Shortfall>);

/// Subtracts as much of `wanted` as `from` has, and returns that amount.
fn take(from: &mut Amount, wanted: Amount) -> Amount {
    let taken = wanted.min(*from).max(Amount::ZERO);
    *from = *from - taken;
    taken
}

impl Shortfalls {
    /// Creates the shortfalls for a debt stored before version 7 of the database schema, which recorded only
    /// totals. The result is a single shortfall with a placeholder cause.
    pub(crate) fn unrecorded(owed: Amount, written_off: Amount) -> Self {
        Self(vec![Shortfall { cause: UNRECORDED.to_owned(), unpaid: owed.max(Amount::ZERO), written_off }])
    }

    fn position(&self, cause: &str) -> Option<usize> {
        self.0.iter().position(|shortfall| shortfall.cause == cause)
    }

    /// What is unpaid or written off of the dispute or refund that `cause` identifies.
    pub(crate) fn of(&self, cause: &str) -> Option<&Shortfall> {
        self.position(cause).map(|index| &self.0[index])
    }

    pub(super) fn add(&mut self, cause: &str, unpaid: Amount) {
        match self.position(cause) {
            Some(index) => self.0[index].unpaid += unpaid,
            None => self.0.push(Shortfall { cause: cause.to_owned(), unpaid, written_off: Amount::ZERO }),
        }
    }

    /// Marks shortfalls as paid until no more than `owed` is unpaid.
    pub(super) fn reduce_to(&mut self, owed: Amount) {
        let mut paid = self.0.iter().map(|shortfall| shortfall.unpaid).sum::<Amount>() - owed;
        for shortfall in &mut self.0 {
            paid = paid - take(&mut shortfall.unpaid, paid);
        }
        // Drop the fully paid shortfalls, unless the account still has an old debt without a recorded cause.
        // `recover` attributes returned money to that old debt if its cause has no entry, so dropping an
        // entry could later undo an unrelated write-off.
        let is_open = |shortfall: &Shortfall| !(shortfall.unpaid + shortfall.written_off).is_zero();
        if self.position(UNRECORDED).is_none_or(|index| !is_open(&self.0[index])) {
            self.0.retain(is_open);
        }
    }

    pub(super) fn write_off(&mut self, mut amount: Amount) {
        for shortfall in &mut self.0 {
            let part = take(&mut shortfall.unpaid, amount);
            shortfall.written_off += part;
            amount = amount - part;
        }
    }

    /// Applies money from a won dispute or failed refund to the shortfall that the same dispute or refund
    /// caused. Returns how much of that money covers a write-off.
    pub(super) fn recover(&mut self, returned: Returned<'_>) -> Amount {
        let index = match (self.position(returned.cause), self.position(UNRECORDED)) {
            (Some(index), _) => index,
            (None, Some(index)) => {
                // This dispute or refund is part of an old debt without recorded causes. Move its share into
                // an entry of its own, so that several returns together cannot recover more than the debt
                // that it caused.
                let written_off = take(&mut self.0[index].written_off, returned.original_debt);
                let unpaid = take(&mut self.0[index].unpaid, returned.original_debt - written_off);
                self.0.insert(index, Shortfall { cause: returned.cause.to_owned(), unpaid, written_off });
                index
            }
            (None, None) => return Amount::ZERO,
        };
        let shortfall = &mut self.0[index];
        let recovered = take(&mut shortfall.written_off, returned.amount);
        take(&mut shortfall.unpaid, returned.amount - recovered);
        recovered
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_off_from_before_schema_7_is_recovered_only_from_older_debts() {
        let euros = |count| Amount::from_units(count, 0);
        let mut shortfalls = Shortfalls::unrecorded(Amount::ZERO, euros(100));
        shortfalls.add("newer", euros(80));
        shortfalls.reduce_to(Amount::ZERO);
        for (cause, debt, recovered) in
            [("newer", 80, 0), ("paid in full", 0, 0), ("older", 70, 70), ("older", 70, 0)]
        {
            let returned = Returned { cause, amount: euros(80), original_debt: euros(debt) };
            assert_eq!(shortfalls.recover(returned), euros(recovered), "{cause}");
        }
    }
}
