//! Snapshot sections for the state of rules version 11, added in snapshot version 15.

use crate::exchange::Exchange;
use collections::records;
use collections::sections::{Flag, SectionError, read_record, read_section, write_section};
use exchange_messages::InstrumentId;
use exchange_messages::terms::Phase;
use std::io::{self, Read, Write};
use wire::SessionId;
use zerocopy::IntoBytes;

records! {
    MakerRecord { key: SessionId, maker: SessionId, }
    HaltedRecord { instrument: InstrumentId, }
}

impl Exchange {
    pub(super) fn write_rules_11(&self, to: &mut dyn Write) -> io::Result<()> {
        let keys = self.sessions.keys.iter();
        write_section(to, keys.filter_map(|(key, found)| Some(MakerRecord { key, maker: found.maker? })))?;
        to.write_all(Flag::from(self.general_halt.is_active).as_bytes())?;
        write_section(to, self.general_halt.instruments.iter().map(|&instrument| HaltedRecord { instrument }))
    }

    pub(super) fn read_rules_11(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "makers of keys", |MakerRecord { key, maker }| {
            self.sessions.keys.restore_maker(key, maker)
        })?;
        self.general_halt.is_active = read_record::<Flag>(from, "general halt")? == Flag::Yes;
        read_section(from, "general halt", |HaltedRecord { instrument }| {
            self.instruments.get(instrument).filter(|found| found.market.phase == Phase::Halted)?;
            self.general_halt.instruments.insert(instrument).then_some(())
        })
    }
}
