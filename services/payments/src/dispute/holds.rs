//! Charges a dispute to the money that is held for its order, before the seller's wallet.
//!
//! The hold bears the seller's net cost of the dispute as far as it can. Money that comes back therefore repays
//! the seller's wallet first, and then returns to the hold, where it waits for its release.

use super::{Dispute, Part, PartState};
use crate::money::Amount;

impl Part {
    /// What this part has taken from its order's hold, or has reserved there.
    #[must_use]
    pub fn claim_on_hold(&self) -> Amount {
        self.from_hold + self.next_from_hold.unwrap_or_default().max(Amount::ZERO)
    }

    /// Records that the part's next transfer was executed.
    pub(super) fn confirm_hold(&mut self) {
        self.from_hold += self.next_from_hold.take().unwrap_or_default();
    }
}

impl Dispute {
    /// What a hold of `held` pays in the next transfer of the part at `index`. Negative if it gets money back.
    #[must_use]
    pub fn next_from_hold(&self, index: usize, held: Amount) -> Amount {
        let (part, held) = (&self.parts[index], held.max(Amount::ZERO));
        if part.state == PartState::Due {
            return held.min(part.total());
        }
        // After an assignment, a seller has several parts, whose transfers partly cancel each other out.
        let own = || self.parts.iter().enumerate().filter(|(_, other)| other.is_same_payer(part));
        let paid_by = |(index, part): (usize, &Part)| {
            let former = self.former(index).map(|former| self.cost(former, part.applied)).unwrap_or_default();
            (self.cost(index, part.applied) - former).total()
        };
        let before: Amount = own().map(paid_by).sum();
        let [before, after] =
            [before, before - self.next_change(index).total()].map(|cost| cost.max(Amount::ZERO));
        let from_hold: Amount = own().map(|(_, part)| part.from_hold).sum();
        if after > before {
            held.min(after - before)
        } else {
            (after - from_hold).clamp(after - before, Amount::ZERO)
        }
    }
}
