//! Snapshot sections for the state of rules version 11, added in snapshot version 15.

use crate::contracts::questions::Watch;
use crate::exchange::Exchange;
use collections::records;
use collections::sections::{Flag, SectionError, read_record, read_section, write_section};
use exchange_messages::InstrumentId;
use exchange_messages::Price;
use exchange_messages::contracts::{Announcement, ContractState, QuestionTerms};
use exchange_messages::drafts::{self, Draft, DraftId};
use exchange_messages::terms::Phase;
use std::io::{self, Read, Write};
use wire::{Epoch, Nanos, OperatorName, SessionId};
use zerocopy::IntoBytes;

records! {
    MakerRecord { key: SessionId, maker: SessionId, }
    HaltedRecord { instrument: InstrumentId, }
    QuestionRecord { instrument: InstrumentId, terms: QuestionTerms, is_pending: Flag, }
    ResultRecord { instrument: InstrumentId, result: Announcement, }
    WatchRecord { epoch: Epoch, at: Nanos, was_closed: Flag, closed_at: Nanos, }
    /// A header, followed by `length` bytes.
    DraftRecord { id: DraftId, by: OperatorName, until: Nanos, length: u32, }
}

impl Exchange {
    pub(super) fn write_rules_11(&self, to: &mut dyn Write) -> io::Result<()> {
        let keys = self.sessions.keys.iter();
        write_section(to, keys.filter_map(|(key, found)| Some(MakerRecord { key, maker: found.maker? })))?;
        to.write_all(Flag::from(self.general_halt.is_active).as_bytes())?;
        write_section(
            to,
            self.general_halt.instruments.iter().map(|&instrument| HaltedRecord { instrument }),
        )?;
        to.write_all(self.ledger.books.as_bytes())?;
        let questions = &self.questions;
        let record = |(&instrument, &terms)| QuestionRecord {
            instrument,
            terms,
            is_pending: questions.is_pending(instrument).into(),
        };
        write_section(to, questions.terms.iter().map(record))?;
        write_section(
            to,
            questions.results.iter().map(|(&instrument, &result)| ResultRecord { instrument, result }),
        )?;
        let (Watch { epoch, at }, closed_at) = (questions.watch, questions.closed_at);
        let was_closed = closed_at.is_some().into();
        to.write_all(
            WatchRecord { epoch, at, was_closed, closed_at: closed_at.unwrap_or(Nanos(0)) }.as_bytes(),
        )?;
        to.write_all(&(self.drafts.0.len() as u64).to_le_bytes())?;
        for (&id, &Draft { by, until, ref bytes }) in &self.drafts.0 {
            to.write_all(DraftRecord { id, by, until, length: bytes.len() as u32 }.as_bytes())?;
            to.write_all(bytes)?;
        }
        Ok(())
    }

    fn read_questions(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let (contracts, questions) = (self.ledger.accounts.contracts(), &mut self.questions);
        read_section(from, "questions", |QuestionRecord { instrument, terms, is_pending }| {
            let is_pending = is_pending == Flag::Yes;
            contracts
                .get(instrument)
                .filter(|contract| !is_pending || contract.state == ContractState::Trading)?;
            (!questions.terms.contains_key(&instrument)).then(|| questions.add(instrument, terms, is_pending))
        })?;
        read_section(from, "results", |ResultRecord { instrument, result }| {
            let contract =
                contracts.get(instrument).filter(|contract| contract.state != ContractState::Trading)?;
            (Price(0)..=contract.cap).contains(&{ result.price }).then(|| {
                questions.set_result(instrument, Some(result), contract.state == ContractState::Ended);
            })
        })?;
        let WatchRecord { epoch, at, was_closed, closed_at } = read_record(from, "results")?;
        (questions.watch, questions.closed_at) =
            (Watch { epoch, at }, (was_closed == Flag::Yes).then_some(closed_at));
        self.contract_timers.update(questions);
        let section = "drafts";
        for _ in 0..read_record::<u64>(from, section)? {
            let DraftRecord { id, by, until, length } = read_record(from, section)?;
            let length = Some(length as usize).filter(|length| *length <= drafts::MAX_LEN);
            let mut bytes = vec![0; length.ok_or(SectionError::Record { section })?];
            from.read_exact(&mut bytes)?;
            self.drafts.0.insert(id, Draft { by, until, bytes });
        }
        Ok(())
    }

    pub(super) fn read_rules_11(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "makers of keys", |MakerRecord { key, maker }| {
            self.sessions.keys.restore_maker(key, maker)
        })?;
        self.general_halt.is_active = read_record::<Flag>(from, "general halt")? == Flag::Yes;
        read_section(from, "general halt", |HaltedRecord { instrument }| {
            self.instruments.get(instrument).filter(|found| found.market.phase == Phase::Halted)?;
            self.general_halt.instruments.insert(instrument).then_some(())
        })?;
        self.ledger.books = read_record(from, "books")?;
        self.read_questions(from)
    }
}
