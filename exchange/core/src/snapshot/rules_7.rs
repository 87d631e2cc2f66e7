//! Snapshot sections for the state of rules version 7, added in snapshot version 12.

use crate::administration::proposals::Proposal;
use crate::exchange::Exchange;
use crate::quotes::protection::GroupState;
use collections::records;
use collections::sections::{Flag, SectionError, once, read_section, write_section};
use exchange_messages::{InstrumentId, ParticipantId, Qty};
use ledger::Section;
use std::io::{self, Read, Write};
use wire::{Nanos, OperatorName, SessionId};

records! {
    ProposalRecord { id: u64, until: Nanos, by: OperatorName, kind: u8, is_withdrawn: Flag, }
    CreatedKeysRecord { participant: ParticipantId, since: Nanos, count: u32, }
    WatchedBuysRecord { instrument: InstrumentId, reported: Qty, next_check: Nanos, }
    /// An instrument with a market maker's quantity limits, and the counters of its protection group.
    MemberRecord { participant: ParticipantId, session: SessionId, instrument: InstrumentId, group: u16, state: GroupState, }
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
        self.ledger.write(Section::Customers, to)?;
        let created = self.sessions.keys.created.iter();
        write_section(
            to,
            created.map(|(&participant, &(since, count))| CreatedKeysRecord { participant, since, count }),
        )?;
        self.ledger.write(Section::BatchesAndDebts, to)?;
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

    pub(super) fn read_rules_7(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "proposals", |ProposalRecord { id, until, by, kind, is_withdrawn }| {
            once(
                self.proposals
                    .insert(id, Proposal { until, by, kind, is_withdrawn: is_withdrawn == Flag::Yes }),
            )
        })?;
        self.ledger.read(Section::Customers, from)?;
        read_section(from, "created keys", |CreatedKeysRecord { participant, since, count }| {
            once(self.sessions.keys.created.insert(participant, (since, count)))
        })?;
        self.ledger.read(Section::BatchesAndDebts, from)?;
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
