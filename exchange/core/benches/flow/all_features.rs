//! An instrument that uses every feature which the fast path supports.

use crate::flow::{BenchExchange, CLIENTS, CommandReceiver, MIDDLE, instrument_terms, limits};
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::{
    DefineCurrency, DefineInstrument, MoveMoney, SetBands, SetDropCopy, SetLimits,
};
use exchange_messages::market::BaseAsset;
use exchange_messages::terms::{Bands, Checks, DropCopy, MassScope, Transfer};
use exchange_messages::{AccountId, Command, CurrencyCode, CurrencyId, InstrumentId, Money, Price};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, SessionId};

/// Defines instrument 0 with a base asset and a price corridor. Each account has limits of its own there, and each participant a drop copy.
pub(crate) fn set_up(venue: &mut BenchExchange) {
    let (base, instrument, act) = (CurrencyId(2), InstrumentId(0), OperatorAction::default());
    let code = CurrencyCode::new(b"BTC").expect("short and printable");
    venue.receive(&DefineCurrency { currency: base, decimals: 8, reserved: [0; 5], code });
    let mut attached = |command, attachments: AttachmentBuffer| {
        let (input, _) = venue.next_input(command);
        venue.exchange.execute(&input, None, attachments.get(), &mut venue.sink);
    };
    let definition = DefineInstrument { terms: instrument_terms(0, Checks::Funds) };
    attached(Command::DefineInstrument(&definition), AttachmentBuffer::of(&BaseAsset(base)));
    let (static_corridor, dynamic_corridor) = (Corridor(1_000), Corridor(500));
    let controls =
        PriceControls { static_corridor, dynamic_corridor, interruption_ms: 1, ..Default::default() };
    let bands = Bands { reference: Price(MIDDLE), ..Bands::default() };
    let bands = SetBands { instrument, reserved: [0; 4], bands, act };
    attached(Command::SetBands(&bands), AttachmentBuffer::of(&controls));
    for number in 1..=CLIENTS {
        let (account, direction, amount) = (AccountId(number), Transfer::Deposit, Money(1 << 70));
        venue.receive(&MoveMoney { account, currency: base, direction, reserved: 0, amount, act });
        venue.receive(&SetLimits { account, instrument, limits: limits(), act });
        let (session, scope, copies) = (SessionId(CLIENTS + number), MassScope::Participant, DropCopy::Given);
        venue.receive(&SetDropCopy { session, scope, copies, reserved: [0; 2], subject: number, act });
    }
}
