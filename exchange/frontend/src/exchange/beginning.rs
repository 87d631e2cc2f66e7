//! Restores a gateway's view of the exchange from a snapshot.

use crate::exchange::reference_data::{DefaultAccounts, Instruments};
use crate::session::CommandId;
use anyhow::Context;
use archive::SnapshotMetadata;
use cluster::StreamState;
use exchange_config::Definitions;
use exchange_messages::{EventData, ExchangeEvent};
use wire::{Attachments, Event, Nanos, NodeId, Outbound, Position, prelude};

/// The state after all frames and events up to a snapshot's position.
#[derive(Debug)]
pub(crate) struct RestoredState {
    /// The position of the snapshot.
    pub(crate) at: Position,
    /// The number of the last event that the snapshot covers.
    pub(crate) outbound: Outbound,
    /// The timestamp of the last committed frame.
    pub(crate) timestamp: Nanos,
    /// The id of this gateway's last command that the snapshot covers, if any.
    pub(crate) last_command: Option<CommandId>,
    pub(crate) instruments: Instruments,
    pub(crate) accounts: DefaultAccounts,
    /// The reference data as the log defines it, kept so that the gateway can compare it with its
    /// configuration.
    pub(crate) definitions: Definitions,
}

impl RestoredState {
    /// Reads the state from a snapshot.
    ///
    /// # Errors
    /// The snapshot is invalid.
    pub(crate) fn of(snapshot: &SnapshotMetadata, gateway: NodeId) -> anyhow::Result<Self> {
        let info = snapshot.info();
        let stream_state = StreamState::read(snapshot.ledger())?;
        let mut state = Self {
            at: info.position,
            outbound: Outbound(info.outbound.0.saturating_sub(1)),
            timestamp: info.timestamp,
            last_command: CommandId::last_of(gateway, &stream_state),
            instruments: Instruments::default(),
            accounts: DefaultAccounts::default(),
            definitions: Definitions::default(),
        };
        let mut rest = snapshot.definitions();
        while !rest.is_empty() {
            let bytes = prelude::peek(rest).ok().and_then(|first| rest.get(..first.length.into()));
            let bytes = bytes.context("the definitions end within an event")?;
            rest = &rest[bytes.len()..];
            let event = Event::read(bytes)?;
            if let Some(data) = event.known_data()? {
                state.apply(&data, event.attachments());
            }
        }
        Ok(state)
    }

    fn apply(&mut self, data: &EventData<'_>, attached: Attachments<'_>) {
        let Self { instruments, accounts, definitions, .. } = self;
        apply_definition(data, attached, instruments, accounts);
        definitions.handle_attached(data, attached);
    }
}

/// Applies an event that defines or changes reference data.
pub(crate) fn apply_definition(
    data: &EventData<'_>,
    attached: Attachments<'_>,
    instruments: &mut Instruments,
    accounts: &mut DefaultAccounts,
) {
    match data {
        EventData::RulesActivated(activated) => instruments.rules = activated.rules,
        EventData::InstrumentDefined(defined) => {
            instruments.define(defined, attached);
            instruments.change_terms(defined.terms.instrument, defined.terms.bands, attached);
        }
        EventData::BandsChanged(changed)
        | EventData::MarketChanged(changed)
        | EventData::UnfundedBuysChanged(changed, _) => {
            instruments.change_terms(changed.instrument, changed.bands, attached);
        }
        EventData::CurrencyDefined(defined) => instruments.define_currency(defined),
        EventData::PhaseChanged(changed) => instruments.change_phase(changed),
        EventData::AccountDefined(defined) => accounts.define_account(defined),
        EventData::SessionAssigned(assigned) | EventData::KeyChanged(assigned, _) => {
            accounts.assign_session(assigned);
        }
        EventData::TradingDayBegan(began) => instruments.day_began = began.since,
        EventData::TrustChanged(body, token) => accounts.trust(body.session, **token),
        EventData::LoginChanged(body, login) => {
            accounts.created.insert(body.session, (body.comp_id, **login));
        }
        _ => {}
    }
}

/// Checks that a gateway can start from this snapshot.
///
/// # Errors
/// Describes why the snapshot is invalid.
pub(crate) fn check_snapshot(snapshot: &SnapshotMetadata) -> Result<(), String> {
    RestoredState::of(snapshot, NodeId(0)).map(|_| ()).map_err(|error| format!("{error:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ::exchange::{EventSink, Exchange, Limits, Replica};
    use engine_state::snapshots;
    use exchange_messages::command::{
        AssignSession, DefineAccount, DefineCurrency, DefineInstrument, DefineParticipant, SetBands, SetLead,
        SetPhase,
    };
    use exchange_messages::terms::{Bands, Checks, InstrumentTerms, LeadMarketMaker, Phase};
    use exchange_messages::{
        AccountId, CurrencyCode, CurrencyId, InstrumentId, ParticipantId, ParticipantName, Price, Qty, Symbol,
    };
    use proptest::prelude::*;
    use std::io::Cursor;
    use wire::command::GatewayOpen;
    use wire::frame::{self, Origin};
    use wire::{CommandBody, Epoch, Frame, Incarnation, MAX_FRAME_LEN, Nanos, SessionId, SourceSeq};

    const GATEWAY: NodeId = NodeId(5);

    /// An exchange, and the state of a gateway that has received all of its events.
    struct TestExchange {
        replica: Replica<Exchange>,
        at: Position,
        instruments: Instruments,
        accounts: DefaultAccounts,
        events: u64,
    }

    impl TestExchange {
        fn new() -> Self {
            let limits =
                Limits { resting_orders: 16, names: 16, levels: 16, trades: 16, ..Limits::default() };
            let exchange = Exchange::new(limits).expect("small");
            Self {
                replica: Replica::new(exchange, EventSink::with_capacity(16)),
                at: Position::GENESIS,
                instruments: Instruments::default(),
                accounts: DefaultAccounts::default(),
                events: 0,
            }
        }

        fn execute<B: CommandBody>(&mut self, (source, incarnation, number): (NodeId, u32, u64), body: &B) {
            let origin = Origin {
                source,
                incarnation: Incarnation(incarnation),
                source_seq: SourceSeq(number),
                received: Nanos(0),
            };
            let mut bytes = [0; MAX_FRAME_LEN];
            let length = frame::write(&mut bytes, origin, body);
            self.at = frame::stamp(&mut bytes[..length], self.at, Epoch(1), Nanos(self.at.seq.0));
            self.replica.apply(&Frame::read(&bytes[..length]).expect("just stamped")).expect("follows");
            for event in self.replica.events_mut() {
                wire::event::set_publisher(event, wire::event::PublishingEngine::default());
                let event = Event::read(event).expect("spoken");
                apply_definition(
                    &event.data().expect("known"),
                    event.attachments(),
                    &mut self.instruments,
                    &mut self.accounts,
                );
                self.events += 1;
            }
        }

        /// The restored state of a snapshot at the present position.
        fn restored(&self) -> RestoredState {
            let (head, to) = snapshots::write_to(
                self.replica.machine(),
                &self.replica.checkpoint(),
                7,
                Cursor::new(Vec::new()),
            )
            .expect("memory");
            let front = &to.get_ref()[..head.metadata_len() as usize];
            let snapshot = SnapshotMetadata::read(front).expect("just written");
            check_snapshot(&snapshot).expect("a gateway can begin with it");
            RestoredState::of(&snapshot, GATEWAY).expect("just written")
        }
    }

    /// Executes a command that defines or changes reference data, or is rejected.
    fn define(exchange: &mut TestExchange, (what, a, b, c): (u8, u8, u8, u8)) {
        let operator = (NodeId(1), 0, 0);
        let (few, participant) = (u32::from(a % 8), ParticipantId(u32::from(b % 5)));
        let instrument = InstrumentId(few);
        match what {
            0 => {
                let code = CurrencyCode::new(&[b'A' + b % 9, b'A', b'A']).expect("letters");
                let currency = CurrencyId(u16::from(a % 6));
                exchange
                    .execute(operator, &DefineCurrency { currency, decimals: c % 7, reserved: [0; 5], code });
            }
            1 => {
                let name = ParticipantName::new(b"Somebody").expect("letters");
                exchange.execute(operator, &DefineParticipant { participant, reserved: [0; 4], name });
            }
            2 => exchange
                .execute(operator, &DefineAccount { account: AccountId(u32::from(a % 40)), participant }),
            3 => exchange.execute(operator, &AssignSession { session: SessionId(few), participant }),
            4 => {
                let symbol = Symbol::new(&[b'A' + c % 12]).expect("a letter");
                let terms = InstrumentTerms {
                    currency: CurrencyId(u16::from(b % 6)),
                    checks: if c % 3 == 0 { Checks::Funds } else { Checks::None },
                    ..InstrumentTerms::plain(instrument, symbol, c % 5, Price(1), Qty(1))
                };
                exchange.execute(operator, &DefineInstrument { terms });
            }
            5 => {
                let bands = Bands { low: Price(1), high: Price(i64::from(b) + 1), ..Bands::default() };
                exchange.execute(
                    operator,
                    &SetBands { instrument, reserved: [0; 4], bands, act: Default::default() },
                );
            }
            6 => {
                let phase = Phase::ALL[usize::from(b) % Phase::ALL.len()];
                let instrument = if a > 200 { InstrumentId::ALL } else { instrument };
                exchange.execute(
                    operator,
                    &SetPhase { instrument, phase, reserved: [0; 3], act: Default::default() },
                );
            }
            _ => {
                let lead = LeadMarketMaker { participant, share: c % 100, reserved: [0; 3] };
                exchange.execute(operator, &SetLead { instrument, lead, act: Default::default() });
            }
        }
    }

    proptest! {
        #[test]
        fn a_restored_state_equals_the_state_after_all_events(
            commands in prop::collection::vec((0..8_u8, any::<u8>(), any::<u8>(), any::<u8>()), 0..300),
        ) {
            let mut exchange = TestExchange::new();
            for (nth, command) in commands.into_iter().enumerate() {
                define(&mut exchange, command);
                if nth % 50 == 7 {
                    exchange.execute((GATEWAY, 3, nth as u64 / 50 + 1), &GatewayOpen { version: 2, reserved: [0; 4] });
                }
            }
            let restored = exchange.restored();
            prop_assert_eq!(&restored.instruments, &exchange.instruments);
            prop_assert_eq!(&restored.accounts, &exchange.accounts);
            prop_assert_eq!((restored.at, restored.outbound), (exchange.at, Outbound(exchange.events)));
        }
    }

    #[test]
    fn only_the_last_command_of_this_gateway_is_restored() {
        let mut exchange = TestExchange::new();
        exchange.execute((NodeId(9), 8, 1), &GatewayOpen { version: 2, reserved: [0; 4] });
        assert_eq!(exchange.restored().last_command, None);
        exchange.execute((GATEWAY, 3, 1), &GatewayOpen { version: 2, reserved: [0; 4] });
        exchange.execute((NodeId(9), 8, 2), &GatewayOpen { version: 2, reserved: [0; 4] });
        assert_eq!(
            exchange.restored().last_command,
            Some(CommandId { incarnation: Incarnation(3), number: 1 })
        );
    }

    #[test]
    fn incomplete_definitions_are_refused() {
        let mut exchange = TestExchange::new();
        define(&mut exchange, (0, 1, 1, 1));
        let (head, to) = snapshots::write_to(
            exchange.replica.machine(),
            &exchange.replica.checkpoint(),
            7,
            Cursor::new(Vec::new()),
        )
        .expect("memory");
        let good =
            SnapshotMetadata::read(&to.get_ref()[..head.metadata_len() as usize]).expect("just written");
        let of = |definitions: &[u8]| {
            let to = Cursor::new(Vec::new());
            let writing = archive::SnapshotFileWriter::begin(to, *good.info(), good.ledger(), definitions)
                .expect("memory");
            let (_, to) = writing.finish().expect("memory");
            SnapshotMetadata::read(to.get_ref().as_slice()).expect("it is whole")
        };
        let whole = good.definitions();
        assert!(!whole.is_empty());
        for cut in 0..=whole.len() {
            assert_eq!(
                check_snapshot(&of(&whole[..cut])).is_ok(),
                cut == 0 || cut == whole.len(),
                "{cut} bytes"
            );
        }
    }
}
