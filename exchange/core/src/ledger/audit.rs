//! The invariants of the ledger.

use super::Outcome;
use crate::audit::Violation;
use crate::exchange::Exchange;
use std::collections::BTreeMap;
use wire::command::AccountStatus;
use wire::{AccountId, ParticipantId};

/// Checks the holds, their idempotency keys and each participant's slot counts. [`crate::audit`] checks the
/// balances.
pub(crate) fn audit_ledger(exchange: &Exchange) -> Result<(), Violation> {
    let (ledger, opened) = (&exchange.ledger, &exchange.accounts.opened);
    let mut incoming: BTreeMap<AccountId, u32> = BTreeMap::new();
    let mut held: BTreeMap<ParticipantId, u32> = BTreeMap::new();
    let mut timed = 0;
    for hold in ledger.holds.iter() {
        *incoming.entry(hold.credit).or_default() += 1;
        *held.entry(hold.participant).or_default() += 1;
        timed += usize::from(ledger.holds.expires(hold).0 != 0);
        let known = ledger.find_id(hold.participant, &hold.id);
        let is_known =
            known.is_some_and(|used| used.first == hold.first && used.outcome == Outcome::Executed);
        if !is_known || hold.amount.0 <= 0 {
            return Err(Violation::Hold { request: hold.first });
        }
    }
    if timed != ledger.holds.timed() {
        return Err(Violation::Ledger { what: "the number of holds that expire" });
    }
    let receives = |account: &AccountId| {
        opened.terms(*account).is_some_and(|terms| terms.status == AccountStatus::ReceiveOnly)
    };
    if let Some(account) = ledger.moved.keys().find(|account| !receives(account)) {
        return Err(Violation::Account { account: *account });
    }
    let mut places: BTreeMap<ParticipantId, u32> = BTreeMap::new();
    for (account, name, terms) in opened.iter() {
        let currencies = opened.balances(account).count();
        *places.entry(terms.participant).or_default() += u32::try_from(currencies.max(1)).unwrap_or(u32::MAX);
        // Looking up millions of names takes about a second, so do it only in debug builds.
        if cfg!(debug_assertions) && exchange.find_opened(&name) != Some(account) {
            return Err(Violation::Account { account });
        }
    }
    for (counts, shares) in [(&places, opened.places()), (&held, ledger.holds.shares())] {
        let is_equal = counts.iter().all(|(participant, count)| shares.taken(*participant) == *count);
        if !is_equal || counts.values().sum::<u32>() != shares.total() {
            return Err(Violation::Ledger { what: "the places of a participant" });
        }
    }
    let kept = exchange.accounts.all_incoming().chain(opened.all_incoming());
    for (account, kept) in kept.filter(|(_, kept)| *kept != 0) {
        if incoming.remove(&account) != Some(kept) {
            return Err(Violation::Account { account });
        }
    }
    match incoming.first_key_value() {
        Some((account, _)) => Err(Violation::Account { account: *account }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Limits;

    /// The other tests rely on the audit to notice a broken ledger.
    #[test]
    fn a_broken_invariant_is_found() {
        let limits =
            Limits { resting_orders: 4, names: 8, holdings: 4, trades: 4, levels: 16, ..Limits::default() };
        let mut exchange = Exchange::new(limits).expect("small");
        assert_eq!(audit_ledger(&exchange), Ok(()));
        let (account, transit) = (AccountId(1 << 20), AccountId((1 << 20) + 1));
        exchange.ledger.moved.insert(account, transit);
        assert_eq!(
            audit_ledger(&exchange),
            Err(Violation::Account { account }),
            "an account that was never opened has moved"
        );
    }
}
