//! The auction calls that end automatically.

use exchange_messages::InstrumentId;
use exchange_messages::auction::Call;
use std::collections::BTreeMap;
use wire::{Event, Nanos};

/// The reason and earliest end of each auction call that ends automatically. The actual end time is not
/// stored, because clients must not learn it.
#[derive(Clone, Debug, Default)]
pub struct Calls(pub BTreeMap<InstrumentId, (u8, Nanos)>);

impl Calls {
    /// Records or clears an instrument's auction call when its trading phase changes.
    pub(crate) fn handle_phase(&mut self, instrument: InstrumentId, event: &Event<'_>) {
        match event.attachments().value::<Call>() {
            Some(call) => self.0.insert(instrument, (call.reason as u8, call.earliest)),
            None => self.0.remove(&instrument),
        };
    }
}
