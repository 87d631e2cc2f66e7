//! What the benchmark needs of the exchange that release `45bf03f1` lacks. `scripts/bench release` replaces this file there.

use crate::flow::{BenchExchange, CLIENTS, CommandReceiver, MIDDLE, instrument_terms, limits};
use exchange::{DecodedFrame, Exchange, Replica, to_announce};
use smallvec::SmallVec;
use wire::auction::{Corridor, PriceControls};
use wire::command::{
    Bands, Checks, DefineCurrency, DefineInstrument, DropCopy, MassScope, MoveMoney, OperatorAction,
    SetBands, SetDropCopy, SetLimits, Transfer,
};
use wire::event::PublishingEngine;
use wire::market::BaseAsset;
use wire::{
    AccountId, AttachmentBuffer, Command, CurrencyCode, CurrencyId, Frame, InstrumentId, Money, Price,
    SessionId,
};

/// One cycle of the matching thread (`engine/src/node/matcher.rs`), whose receiving thread has checked the frames.
pub(crate) fn execute_cycle<'a>(
    replica: &mut Replica<Exchange>,
    frames: impl Iterator<Item = &'a [u8]>,
    publisher: PublishingEngine,
    mut publish: impl FnMut(&[u8]),
) {
    let mut decoded = SmallVec::<[_; 128]>::new();
    decoded.extend(frames.map(|bytes| DecodedFrame::new(Frame::of_bytes(bytes).expect("it was stamped"))));
    for (at, frame) in decoded.iter().enumerate() {
        to_announce(&decoded, at).iter().for_each(|next| replica.announce_decoded(next));
        replica.apply_decoded(Some(replica.position()), frame).expect("it follows");
        replica.finish_events(publisher, &mut publish);
    }
}

/// Defines instrument 0 with a base asset and a price corridor. Each account has limits of its own there, and each participant a drop copy.
/// Returns whether the exchange has these.
pub(crate) fn set_up_all_features(venue: &mut BenchExchange) -> bool {
    let (base, instrument, act) = (CurrencyId(2), InstrumentId(0), OperatorAction::default());
    let code = CurrencyCode::new(b"BTC").expect("short and printable");
    venue.receive(&DefineCurrency { currency: base, decimals: 8, reserved: [0; 5], code });
    let mut attached = |command, attachments: AttachmentBuffer| {
        let (input, _) = venue.next_input(command);
        exchange::StateMachine::apply_attached(
            &mut venue.exchange,
            &input,
            None,
            attachments.get(),
            &mut venue.sink,
        );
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
    true
}
