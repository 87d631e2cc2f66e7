//! The snapshot sections for what operators have set for customers, and for batches and debts.

use crate::Ledger;
use collections::records;
use collections::sections::{Flag, SectionError, once, read_section, write_section};
use exchange_messages::customers::CustomerTerms;
use exchange_messages::terms::{Permission, RiskLimits};
use exchange_messages::{AccountId, AccountName, InstrumentId, ParticipantId};
use std::io::{self, Read, Write};
use wire::SessionId;

records! {
    TierRecord {
        participant: ParticipantId,
        fee_tier: u8,
        is_limited: Flag,
    }
    RightsRecord {
        account: AccountId,
        limits: RiskLimits,
        permission: Permission,
    }
    CustomerRecord { participant: ParticipantId, first_account: AccountId, }
    TermsRecord { participant: ParticipantId, terms: CustomerTerms, }
    LimitsRecord { instrument: InstrumentId, limits: RiskLimits, }
    PrefixRecord { prefix: AccountName, owner: ParticipantId, }
    PassedBatchRecord { session: SessionId, token: u64, }
}

impl Ledger {
    pub(super) fn write_tiers(&self, to: &mut dyn Write) -> io::Result<()> {
        let participants = (0..).map(ParticipantId).zip(self.accounts.participants.iter());
        write_section(
            to,
            participants.filter_map(|(participant, found)| {
                let found = found.filter(|found| found.fee_tier != 0 || found.is_limited)?;
                Some(TierRecord {
                    participant,
                    fee_tier: found.fee_tier,
                    is_limited: found.is_limited.into(),
                })
            }),
        )?;
        let rights = self.accounts.opened_rights.iter();
        write_section(
            to,
            rights.map(|(&account, &(limits, permission))| RightsRecord { account, limits, permission }),
        )
    }

    pub(super) fn read_tiers(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "customers", |TierRecord { participant, fee_tier, is_limited }| {
            let found = self.accounts.participant_mut(participant).ok()?;
            (found.fee_tier, found.is_limited) = (fee_tier, is_limited == Flag::Yes);
            Some(())
        })?;
        read_section(from, "rights of opened accounts", |RightsRecord { account, limits, permission }| {
            self.accounts.opened.terms(account)?;
            self.accounts.opened_rights.insert(account, (limits, permission)).is_none().then_some(())
        })
    }

    pub(super) fn write_customers(&self, to: &mut dyn Write) -> io::Result<()> {
        let participants = (0..).map(ParticipantId).take(self.accounts.participants.used());
        let customer = |participant| {
            Some(CustomerRecord { participant, first_account: self.first_account(participant)? })
        };
        write_section(to, participants.filter_map(customer))?;
        let (terms, limits) = (self.customers.terms.iter(), self.customers.limits.iter());
        write_section(to, terms.map(|(&participant, &terms)| TermsRecord { participant, terms }))?;
        write_section(to, limits.map(|(&instrument, &limits)| LimitsRecord { instrument, limits }))?;
        write_section(to, self.name_prefixes.iter().map(|(&prefix, &owner)| PrefixRecord { prefix, owner }))
    }

    pub(super) fn read_customers(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "first accounts", |CustomerRecord { participant, first_account }| {
            self.accounts.opened.terms(first_account).filter(|terms| terms.participant == participant)?;
            self.accounts.participant_mut(participant).ok()?.first_account = first_account;
            Some(())
        })?;
        read_section(from, "terms of customers", |TermsRecord { participant, terms }| {
            once(self.customers.terms.insert(participant, terms))
        })?;
        read_section(from, "limits of customers", |LimitsRecord { instrument, limits }| {
            once(self.customers.limits.insert(instrument, limits))
        })?;
        read_section(from, "prefixes", |PrefixRecord { prefix, owner }| {
            once(self.name_prefixes.insert(prefix, owner))
        })
    }

    pub(super) fn write_batches_and_debts(&self, to: &mut dyn Write) -> io::Result<()> {
        let passed = self.settings.passed_batches.iter();
        write_section(to, passed.map(|(&session, &token)| PassedBatchRecord { session, token }))?;
        write_section(to, self.debts.iter().copied())
    }

    pub(super) fn read_batches_and_debts(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "passed batches", |PassedBatchRecord { session, token }| {
            once(self.settings.passed_batches.insert(session, token))
        })?;
        read_section(from, "debts", |balance| self.debts.insert(balance).then_some(()))
    }
}
