//! Customers' quotas of the shared tables, and their default risk limits. Since rules version 7.
//!
//! A customer is a participant that an operator created at runtime. Besides its quota, a second limit keeps
//! it from filling a table: it gets another slot only while it holds fewer slots than remain free.

use crate::exchange::{CommandContext, Exchange};
use std::collections::{BTreeMap, BTreeSet};
use wire::command::{OperatorAction, RiskLimits, SelfTrade};
use wire::customers::{CustomerTerms, FIRST_CREATED};
use wire::event::RejectReason;
use wire::extra::{SetCustomerLimits, SetCustomerTerms};
use wire::{AccountId, InstrumentId, Money, ParticipantId, Qty};

/// The quotas and default risk limits that operators have set for customers (participants created at
/// runtime).
#[derive(Clone, Debug, Default)]
pub(crate) struct CustomerSettings {
    /// The terms of each customer. The entry for participant 0 holds the defaults.
    pub(crate) terms: BTreeMap<ParticipantId, CustomerTerms>,
    pub(crate) limits: BTreeMap<InstrumentId, RiskLimits>,
}

impl Exchange {
    pub(crate) fn set_customer_terms(&mut self, command: &SetCustomerTerms) -> Result<(), RejectReason> {
        let SetCustomerTerms { participant, terms, .. } = *command;
        if participant != ParticipantId(0) && self.first_account(participant).is_none() {
            return Err(RejectReason::UnknownParticipant);
        }
        self.customers.terms.insert(participant, terms);
        Ok(())
    }

    pub(crate) fn set_customer_limits(&mut self, command: &SetCustomerLimits) -> Result<(), RejectReason> {
        let SetCustomerLimits { instrument, limits, .. } = *command;
        if instrument != InstrumentId::ALL && self.instruments.get(instrument).is_none() {
            return Err(RejectReason::UnknownInstrument);
        }
        if { limits.order_value } < Money(0) {
            return Err(RejectReason::OutOfRange);
        }
        self.customers.limits.insert(instrument, RiskLimits { reserved: [0; 4], ..limits });
        Ok(())
    }

    /// The account that was opened when this participant was created as a customer. `None` if the participant
    /// is not a customer, and always before rules version 7.
    #[inline(always)]
    pub(crate) fn first_account(&self, participant: ParticipantId) -> Option<AccountId> {
        let found = (participant.0 >= FIRST_CREATED).then(|| self.accounts.participant(participant))??;
        (found.first_account != AccountId(0)).then_some(found.first_account)
    }

    /// The participant's effective quotas and defaults; `None` if it is not a customer (created at runtime).
    #[inline(always)]
    pub(crate) fn customer_terms(&self, participant: ParticipantId) -> Option<CustomerTerms> {
        self.first_account(participant).map(|_| self.terms_of(participant))
    }

    #[inline(never)]
    fn terms_of(&self, customer: ParticipantId) -> CustomerTerms {
        let set = |of| self.customers.terms.get(&of).copied().unwrap_or(CustomerTerms::UNSET);
        set(customer).or(set(ParticipantId(0))).or(CustomerTerms::INITIAL)
    }

    /// The effective self-trade prevention mode: the order's own (`asked`), or the customer's default if the
    /// order requests none. Orders without a participant get no prevention.
    #[inline(always)]
    pub(crate) fn self_trade_of(&self, participant: ParticipantId, asked: SelfTrade) -> SelfTrade {
        match asked {
            _ if participant == ParticipantId(0) => SelfTrade::Allow,
            SelfTrade::Allow => self.customer_terms(participant).map_or(asked, |terms| terms.self_trade),
            _ => asked,
        }
    }

    /// Checks that there is capacity for another holding, and that the participant's quota allows it.
    pub(crate) fn check_share_of_holdings(&self, participant: ParticipantId) -> Result<(), RejectReason> {
        let terms = self.customer_terms(participant);
        let taken = terms.map_or(0, |_| self.accounts.holdings_of(participant));
        let is_over_quota = terms.is_some_and(|terms| taken >= terms.holdings);
        if is_over_quota && self.rules.rejects_holdings_over_quota_finally() {
            Err(RejectReason::PositionLimit)
        } else if is_over_quota || taken as usize >= self.accounts.free_holdings() {
            Err(RejectReason::BookFull)
        } else {
            Ok(())
        }
    }

    /// Whether the participant may open another account.
    pub(crate) fn has_share_of_accounts(&self, participant: ParticipantId) -> bool {
        let places = self.accounts.opened.places();
        places.has_capacity(participant)
            && self.customer_terms(participant).is_none_or(|terms| places.taken(participant) < terms.accounts)
    }

    /// Whether the participant may place another hold.
    pub(crate) fn has_share_of_holds(&self, participant: ParticipantId) -> bool {
        let holds = self.ledger.holds.shares();
        holds.has_capacity(participant)
            && self.customer_terms(participant).is_none_or(|terms| holds.taken(participant) < terms.holds)
    }

    /// Returns the default risk limits for a customer's account that has no limits of its own, and whether
    /// the account may trade under those defaults. The limits on position, daily volume and open orders are
    /// counted per account, so a customer could evade them by opening more accounts. If any of the three is
    /// set, only the customer's first account may trade.
    pub(crate) fn default_limits(
        &self,
        account: AccountId,
        owner: ParticipantId,
        instrument: InstrumentId,
    ) -> (RiskLimits, bool) {
        let all = &self.customers.limits;
        let found =
            self.first_account(owner).zip(all.get(&instrument).or_else(|| all.get(&InstrumentId::ALL)));
        let Some((first, &limits)) = found else { return (RiskLimits::default(), true) };
        let has_sums = (limits.position, limits.day_volume, limits.open_orders) != (Qty(0), Qty(0), 0);
        (limits, account == first || !has_sums)
    }

    /// Identifies existing customers when rules version 7 is activated, since earlier versions do not record
    /// them. A customer has an id in the runtime range, an opened account, and no configured account.
    pub(crate) fn find_customers(&mut self, context: &mut CommandContext<'_>) {
        let configured: BTreeSet<_> =
            self.accounts.accounts.iter().flatten().map(|found| found.participant).collect();
        let mut first = BTreeMap::new();
        for (account, name, terms) in self.accounts.opened.iter() {
            if terms.participant.0 >= FIRST_CREATED && !configured.contains(&terms.participant) {
                first.entry(terms.participant).or_insert((account, name));
            }
        }
        self.accounts.count_holdings();
        for (participant, (account, name)) in first {
            self.make_customer(participant, account, name);
            // A customer that already uses more than half of a default quota gets twice its usage, so that it
            // can keep growing until an operator reviews it.
            let (initial, twice) =
                (CustomerTerms::INITIAL, |taken: u32, share| if 2 * taken > share { 2 * taken } else { 0 });
            let terms = CustomerTerms {
                accounts: twice(self.accounts.opened.places().taken(participant), initial.accounts),
                holdings: twice(self.accounts.holdings_of(participant), initial.holdings),
                open_orders: twice(
                    self.session_orders.count_of_participant(participant),
                    initial.open_orders,
                ),
                holds: twice(self.ledger.holds.shares().taken(participant), initial.holds),
                ..CustomerTerms::UNSET
            };
            if terms != CustomerTerms::UNSET {
                self.customers.terms.insert(participant, terms);
                let command = SetCustomerTerms { participant, terms, act: OperatorAction::default() };
                self.announce_executed(&command, command.act, context);
            }
        }
    }
}
