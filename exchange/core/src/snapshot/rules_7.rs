//! Snapshot sections for the state of rules version 7, added in snapshot version 12.

use super::{Flag, SnapshotError, read_section, write_section};
use crate::administration::proposals::Proposal;
use crate::exchange::Exchange;
use crate::quotes::protection::GroupState;
use std::io::{self, Read, Write};
use wire::command::RiskLimits;
use wire::customers::CustomerTerms;
use wire::{AccountId, AccountName, InstrumentId, Nanos, OperatorName, ParticipantId, Qty, SessionId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

records! {
    ProposalRecord { id: u64, until: Nanos, by: OperatorName, kind: u8, is_withdrawn: Flag, }
    CustomerRecord { participant: ParticipantId, first_account: AccountId, }
    TermsRecord { participant: ParticipantId, terms: CustomerTerms, }
    LimitsRecord { instrument: InstrumentId, limits: RiskLimits, }
    PrefixRecord { prefix: AccountName, owner: ParticipantId, }
    CreatedKeysRecord { participant: ParticipantId, since: Nanos, count: u32, }
    PassedBatchRecord { session: SessionId, token: u64, }
    WatchedBuysRecord { instrument: InstrumentId, reported: Qty, next_check: Nanos, }
    /// An instrument with a market maker's quantity limits, and the counters of its protection group.
    MemberRecord { participant: ParticipantId, session: SessionId, instrument: InstrumentId, group: u16, state: GroupState, }
}

/// Rejects duplicate records: takes the result of a map insertion, and returns `None` if the key already
/// existed.
fn once<T>(before: Option<T>) -> Option<()> {
    before.map_or(Some(()), |_| None)
}

impl Exchange {
    pub(super) fn write_rules_7(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(
            to,
            self.proposals.iter().map(|(&id, &Proposal { until, by, kind, is_withdrawn })| ProposalRecord {
                id,
                until,
                by,
                kind,
                is_withdrawn: is_withdrawn.into(),
            }),
        )?;
        let participants = (0..).map(ParticipantId).take(self.accounts.participants.used());
        let customer = |participant| {
            Some(CustomerRecord { participant, first_account: self.first_account(participant)? })
        };
        write_section(to, participants.filter_map(customer))?;
        let (terms, limits) = (self.customers.terms.iter(), self.customers.limits.iter());
        write_section(to, terms.map(|(&participant, &terms)| TermsRecord { participant, terms }))?;
        write_section(to, limits.map(|(&instrument, &limits)| LimitsRecord { instrument, limits }))?;
        write_section(to, self.name_prefixes.iter().map(|(&prefix, &owner)| PrefixRecord { prefix, owner }))?;
        let created = self.sessions.keys.created.iter();
        write_section(
            to,
            created.map(|(&participant, &(since, count))| CreatedKeysRecord { participant, since, count }),
        )?;
        let passed = self.ledger.settings.passed_batches.iter();
        write_section(to, passed.map(|(&session, &token)| PassedBatchRecord { session, token }))?;
        write_section(to, self.debts.iter().copied())?;
        let (watched, next_check) = (self.watched_buys.reported.iter(), self.watched_buys.next_check);
        write_section(
            to,
            watched.map(|(&instrument, &reported)| WatchedBuysRecord { instrument, reported, next_check }),
        )?;
        let protections = &self.protections;
        let members = protections.members.iter().filter_map(|(&(maker, instrument), &group)| {
            let state = *protections.groups.get(&protections.group_of(maker, instrument)?)?;
            Some(MemberRecord { participant: maker.0, session: maker.1, instrument, group, state })
        });
        write_section(to, members)?;
        write_section(to, protections.at_halt.iter().copied())?;
        write_section(to, protections.on_disconnect.iter().copied())
    }

    pub(super) fn read_rules_7(&mut self, from: &mut dyn Read) -> Result<(), SnapshotError> {
        read_section(from, "proposals", |ProposalRecord { id, until, by, kind, is_withdrawn }| {
            once(
                self.proposals
                    .insert(id, Proposal { until, by, kind, is_withdrawn: is_withdrawn == Flag::Yes }),
            )
        })?;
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
        })?;
        read_section(from, "created keys", |CreatedKeysRecord { participant, since, count }| {
            once(self.sessions.keys.created.insert(participant, (since, count)))
        })?;
        read_section(from, "passed batches", |PassedBatchRecord { session, token }| {
            once(self.ledger.settings.passed_batches.insert(session, token))
        })?;
        read_section(from, "debts", |balance| self.debts.insert(balance).then_some(()))?;
        read_section(
            from,
            "market buys of calls",
            |WatchedBuysRecord { instrument, reported, next_check }| {
                self.instruments.get(instrument)?;
                self.watched_buys.reported.insert(instrument, reported);
                self.schedule_market_buys(next_check);
                Some(())
            },
        )?;
        let protections = &mut self.protections;
        read_section(
            from,
            "protected quantities",
            |MemberRecord { participant, session, instrument, group, state }| {
                let maker = (participant, session);
                once(protections.members.insert((maker, instrument), group))?;
                protections.groups.insert(protections.group_of(maker, instrument)?, state);
                Some(())
            },
        )?;
        read_section(from, "quotes that a halt pulls", |session| {
            protections.at_halt.insert(session).then_some(())
        })?;
        read_section(from, "quotes that a disconnect pulls", |session| {
            protections.on_disconnect.insert(session).then_some(())
        })
    }
}
