//! Accounts that operators open and, since rules version 7, customers' quotas and default risk limits.
//!
//! A customer is a participant that an operator created at runtime. Besides its quota, a second limit keeps
//! it from filling a table: it gets another slot only while it holds fewer slots than remain free.

use crate::{Ledger, strings};
use app::EventSink;
use exchange_messages::command::{SetCustomerLimits, SetCustomerTerms};
use exchange_messages::customers::{CustomerTerms, FIRST_CREATED};
use exchange_messages::event::{AccountOpened, RejectReason};
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::terms::{RiskLimits, SelfTrade, Trading, Verification};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, ExchangeRules, InstrumentId, Money, ParticipantId, Qty,
};
use std::collections::{BTreeMap, BTreeSet};
use wire::{AttachmentBuffer, Attachments};

/// The quotas and default risk limits that operators have set for customers (participants created at
/// runtime).
#[derive(Clone, Debug, Default)]
pub(crate) struct CustomerSettings {
    /// The terms of each customer. The entry for participant 0 holds the defaults.
    pub(crate) terms: BTreeMap<ParticipantId, CustomerTerms>,
    pub(crate) limits: BTreeMap<InstrumentId, RiskLimits>,
}

impl Ledger {
    /// Sets a customer's quotas, or for participant 0 the defaults.
    pub fn set_customer_terms(&mut self, command: &SetCustomerTerms) -> Result<(), RejectReason> {
        let SetCustomerTerms { participant, terms, .. } = *command;
        if participant != ParticipantId(0) && self.first_account(participant).is_none() {
            return Err(RejectReason::UnknownParticipant);
        }
        self.customers.terms.insert(participant, terms);
        Ok(())
    }

    /// Sets customers' default risk limits in an instrument that the caller has found, or in all.
    pub fn set_customer_limits(&mut self, command: &SetCustomerLimits) -> Result<(), RejectReason> {
        let SetCustomerLimits { instrument, limits, .. } = *command;
        if { limits.order_value } < Money(0) {
            return Err(RejectReason::OutOfRange);
        }
        self.customers.limits.insert(instrument, RiskLimits { reserved: [0; 4], ..limits });
        Ok(())
    }

    /// The risk limits that customers have in an instrument without limits of its own.
    pub fn general_customer_limits(&self) -> RiskLimits {
        self.customers.limits.get(&InstrumentId::ALL).copied().unwrap_or_default()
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
    pub fn customer_terms(&self, participant: ParticipantId) -> Option<CustomerTerms> {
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
    pub fn self_trade_of(&self, participant: ParticipantId, asked: SelfTrade) -> SelfTrade {
        match asked {
            _ if participant == ParticipantId(0) => SelfTrade::Allow,
            SelfTrade::Allow => self.customer_terms(participant).map_or(asked, |terms| terms.self_trade),
            _ => asked,
        }
    }

    /// Checks that there is capacity for another holding, and that the participant's quota allows it.
    #[inline]
    pub fn check_share_of_holdings(&self, participant: ParticipantId) -> Result<(), RejectReason> {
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
    #[inline]
    pub(crate) fn has_share_of_holds(&self, participant: ParticipantId) -> bool {
        let holds = self.holds.shares();
        holds.has_capacity(participant)
            && self.customer_terms(participant).is_none_or(|terms| holds.taken(participant) < terms.holds)
    }

    /// Returns the default risk limits for a customer's account that has no limits of its own, and whether
    /// the account may trade under those defaults. The limits on position, daily volume and open orders are
    /// counted per account, so a customer could evade them by opening more accounts. If any of the three is
    /// set, only the customer's first account may trade.
    #[inline]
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
    /// them. A customer has an id in the runtime range, an opened account, and no configured account. Returns
    /// the customers that get quotas of their own. `open_orders` counts a participant's open orders.
    pub fn find_customers(
        &mut self,
        open_orders: impl Fn(ParticipantId) -> u32,
    ) -> Vec<(ParticipantId, CustomerTerms)> {
        let configured: BTreeSet<_> =
            self.accounts.accounts.iter().flatten().map(|found| found.participant).collect();
        let mut first = BTreeMap::new();
        for (account, name, terms) in self.accounts.opened.iter() {
            if terms.participant.0 >= FIRST_CREATED && !configured.contains(&terms.participant) {
                first.entry(terms.participant).or_insert((account, name));
            }
        }
        self.accounts.count_holdings();
        let mut raised = Vec::new();
        for (participant, (account, name)) in first {
            self.make_customer(participant, account, name);
            // A customer that already uses more than half of a default quota gets twice its usage, so that it
            // can keep growing until an operator reviews it.
            let (initial, twice) =
                (CustomerTerms::INITIAL, |taken: u32, share| if 2 * taken > share { 2 * taken } else { 0 });
            let terms = CustomerTerms {
                accounts: twice(self.accounts.opened.places().taken(participant), initial.accounts),
                holdings: twice(self.accounts.holdings_of(participant), initial.holdings),
                open_orders: twice(open_orders(participant), initial.open_orders),
                holds: twice(self.holds.shares().taken(participant), initial.holds),
                ..CustomerTerms::UNSET
            };
            if terms != CustomerTerms::UNSET {
                self.customers.terms.insert(participant, terms);
                raised.push((participant, terms));
            }
        }
        raised
    }

    /// Checks that an operator may open this account for the participant. Participant 0 stands for a customer
    /// that is being created.
    pub fn check_account_for(
        &self,
        participant: ParticipantId,
        name: AccountName,
        attachments: Attachments<'_>,
    ) -> Result<(), RejectReason> {
        if !self.rules.has_changing_markets() {
            return Err(RejectReason::OutOfRange);
        }
        let owner =
            self.find_opened(&name).and_then(|found| Some((found, self.accounts.terms(found)?.participant)));
        if let Some((found, owner)) = owner.filter(|_| self.rules.isolates_customers()) {
            // The name is taken. Return `AlreadyDefined` only if this command is a retry of the one that
            // opened the account. A sign-up service treats that reason as success, and would otherwise send
            // the customer's money to someone else's account.
            let is_repeated = if participant == ParticipantId(0) {
                self.first_account(owner) == Some(found)
            } else {
                owner == participant
            };
            return Err(if is_repeated {
                RejectReason::AlreadyDefined
            } else {
                RejectReason::AccountNotPermitted
            });
        }
        self.check_unused_name(&name)?;
        let string = attachments.string_of(name.to_id());
        if self.is_deceptive_name(&string) {
            return Err(RejectReason::OutOfRange);
        }
        // Participant 0 stands for a customer that is being created. It may have chosen its account's name
        // itself, through a sign-up service, so it must not take a name reserved for the payment service.
        if participant == ParticipantId(0) && self.is_service_name(&string)
            || self.is_reserved_name(&name, participant)
            || self.is_name_of_another(name, participant, [attachments, Attachments::NONE])
        {
            return Err(RejectReason::NotPermitted);
        }
        if self.accounts.opened.places().has_capacity(participant) {
            Ok(())
        } else {
            Err(RejectReason::BookFull)
        }
    }

    /// Opens and announces an account that has passed [`Ledger::check_account_for`].
    pub fn open_for(
        &mut self,
        participant: ParticipantId,
        name: AccountName,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) -> AccountId {
        let account = self.open_named(name, participant);
        events.announce(&AccountOpened { account, participant, name, request: ClOrdId::default() });
        if let Some(string) = attachments.attached_string(name.to_id()) {
            self.strings.kept.insert(strings::of_account(name), string.into());
            let mut attached = AttachmentBuffer::default();
            attached.add_string(string.as_bytes());
            events.attach(attached.get());
        }
        if self.rules.isolates_customers() {
            self.reserve_prefix(name, participant);
        }
        account
    }

    /// Whether the participant is verified and not stopped by the kill switch.
    #[inline(always)]
    pub fn check_participant(&self, participant: ParticipantId) -> Result<(), RejectReason> {
        let Some(found) = self.accounts.participant(participant) else { return Ok(()) };
        if found.trading == Trading::Stopped {
            return Err(RejectReason::ParticipantStopped);
        }
        match found.verification {
            Verification::Verified => Ok(()),
            Verification::Pending | Verification::Suspended => Err(RejectReason::NotVerified),
        }
    }

    /// Forgets the contracts with these ids, which are settled and sorted, and all risk limits and permissions in them.
    pub fn remove_contracts(&mut self, ids: &[InstrumentId]) {
        for id in ids {
            self.accounts.contracts.listed.remove(id);
            self.customers.limits.remove(id);
        }
        if !ids.is_empty() {
            self.accounts.clear_rights(|id| ids.binary_search(&id).is_ok());
        }
    }
}
