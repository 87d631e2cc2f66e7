//! Splits the money that the provider returns among a dispute's parts.
//!
//! The split depends on refunds, and a refund can fail later. A restored database may therefore compute
//! another split than the one that the wallet has already paid. Transfers that the wallet has already made
//! take precedence, and only the remainder of the returned money is split again, so the parts never receive
//! more than the provider has returned.

use super::{Dispute, Part};
use crate::money::Amount;

impl Dispute {
    /// For each part (one account's share of the dispute), the total that it has been repaid after the
    /// provider's first `count` transactions, without fees.
    pub(super) fn shares(&self, count: u32) -> Vec<Amount> {
        let mut before = vec![Amount::ZERO; self.parts.len()];
        let totals = self.transactions.iter().map_while(|transaction| transaction.returned);
        for (position, returned) in (0..count).zip(totals) {
            let mut after: Vec<Amount> = Vec::new();
            for peers in self.parts.chunk_by(|one, next| one.assignment == next.assignment) {
                let received = |(part, index): (&Part, usize)| {
                    // A part added by a staff assignment transfers only the difference from the same payer's
                    // previous part, so add what that previous part received from this transaction.
                    let inherited = self.former(index).map_or(Amount::ZERO, |at| after[at] - before[at]);
                    before[index]
                        + inherited
                        + part.transferred.get(&position).copied().unwrap_or(Amount::ZERO)
                };
                let received: Vec<Amount> = peers.iter().zip(after.len()..).map(received).collect();
                after.extend(self.complete(peers, &received, position, returned));
            }
            before = after;
        }
        before
    }

    /// Splits `returned`, the total that the provider has returned up to its transaction at `position`, among
    /// the parts in `peers`. `received` is what each part has been repaid so far. A part that the wallet has
    /// already paid for this transaction keeps that amount.
    fn complete(&self, peers: &[Part], received: &[Amount], position: u32, returned: Amount) -> Vec<Amount> {
        let fair = self.fair_shares(peers, returned);
        let rest = returned - received.iter().copied().sum::<Amount>();
        // A part is open if the wallet has made no transfer for it at or after `position`. Transfers are made
        // in order, so a part that has only a later transfer got a zero share of this transaction.
        let is_open = |at: usize| peers[at].transferred.keys().all(|known| *known < position);
        if rest.is_zero() && !(0..peers.len()).all(is_open) {
            return received.to_vec();
        }
        if (0..peers.len()).all(|at| is_open(at) || received[at] == fair[at]) {
            return fair;
        }
        // Before a database restore, the wallet paid some parts according to a different split. Keep those
        // payments, and divide the remainder among the parts that have not been paid yet.
        let weight = |at: usize| match (is_open(at), rest.is_negative()) {
            (false, _) => Amount::ZERO,
            (true, true) => peers[at].amount,
            (true, false) => (peers[at].amount - received[at]).max(Amount::ZERO),
        };
        let added = self.split(rest, (0..peers.len()).map(weight));
        received.iter().zip(added).map(|(share, more)| *share + more).collect()
    }

    /// Splits `returned` among the parts in `peers`. Accounts that paid twice, for a refund and for the
    /// dispute, are repaid first, and the remainder is split pro rata. A negative amount is a further
    /// withdrawal by the provider, and is split in the same proportions as the initial withdrawal.
    fn fair_shares(&self, peers: &[Part], returned: Amount) -> Vec<Amount> {
        if returned.is_negative() {
            return self.split(returned, peers.iter().map(|part| part.amount));
        }
        let first = returned.min(peers.iter().map(Part::paid_twice).sum());
        let twice = self.split(first, peers.iter().map(Part::paid_twice));
        let once = self.split(returned - first, peers.iter().map(|part| part.amount - part.paid_twice()));
        twice.into_iter().zip(once).map(|(twice, once)| twice + once).collect()
    }

    /// Divides an amount of either sign in proportion to `weights`.
    fn split(&self, amount: Amount, weights: impl Iterator<Item = Amount>) -> Vec<Amount> {
        let shares = amount.abs().divide(&weights.collect::<Vec<_>>(), self.currency);
        shares.into_iter().map(|share| if amount.is_negative() { -share } else { share }).collect()
    }
}
