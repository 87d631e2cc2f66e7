//! The events of a contract must account for its pool and its positions.

use crate::support::{Log, QTY, TestRun, order, stamp_of, view};
use checker::Promise::EventsSound;
use exchange_messages::contracts::{Contract, ContractPosition, ContractState, PositionChange};
use exchange_messages::event::{
    ContractChanged, Filled, InstrumentDefined, Liquidity, OrderStatus, PositionSettled,
};
use exchange_messages::terms::{InstrumentTerms, Side};
use exchange_messages::{InstrumentId, Money, OrderId, Price, Qty, Symbol, TradeId};
use wire::event::{EventMetadata, PublishingEngine};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, MAX_FRAME_LEN, Nanos, Outbound, ReportSeq, SessionId, event};

const ID: InstrumentId = InstrumentId::of_contract(9, 1);

/// Adds an event to all journals. The run's last frame is its cause.
fn add_event(
    run: &mut TestRun,
    write: impl FnOnce(&mut [u8; MAX_FRAME_LEN], EventMetadata) -> usize,
    attached: &AttachmentBuffer,
) {
    let metadata = EventMetadata {
        outbound: Outbound(run.journals[0].len() as u64 + 1),
        cause: run.logs[0].position(7),
        timestamp: Nanos(stamp_of(7)),
        session: SessionId(0),
        report: ReportSeq(0),
    };
    let mut bytes = [0; MAX_FRAME_LEN];
    let length = write(&mut bytes, metadata);
    let mut bytes = [&bytes[..length], &vec![0; attached.get().added_len()]].concat();
    attached.get().append_to(&mut bytes, length);
    event::set_publisher(&mut bytes, PublishingEngine::default());
    run.journals.iter_mut().for_each(|journal| journal.push(bytes.clone()));
}

/// A contract with one position, which has paid 100 into the pool. Each payment is a size, an amount and the pool after it.
fn settled_with(payments: &[(i64, i128, i128)]) -> TestRun {
    let mut log = Log::started();
    log.order(1, Side::Buy, "a");
    log.tick();
    let (mut run, none) = (TestRun::of(&log), AttachmentBuffer::default());
    let contract =
        Contract { cap: Price(100), expiry: Nanos(1), final_price: Price(0), state: ContractState::Settled };
    let terms = InstrumentTerms::plain(ID, Symbol::new(b"RAIN").unwrap(), 2, Price(1), Qty(1));
    add_event(
        &mut run,
        |to, metadata| event::write(to, metadata, &InstrumentDefined { terms }),
        &AttachmentBuffer::of(&contract),
    );
    let mut order = view(log.position(6), &order(1, Side::Buy, "a"), OrderStatus::Filled, QTY);
    order.terms.instrument = ID;
    let filled = Filled {
        order,
        last_price: Price(20),
        last_qty: Qty(QTY),
        trade: TradeId(1),
        contra: OrderId(99),
        fee: Money(0),
        liquidity: Liquidity::Maker,
        reserved: [0; 7],
    };
    let position = ContractPosition { size: 5, cost: 100, ..ContractPosition::default() };
    let change = PositionChange { paid: Money(-100), realized: Money(0), position, pool: Money(100) };
    add_event(&mut run, |to, metadata| event::write(to, metadata, &filled), &AttachmentBuffer::of(&change));
    for &(size, paid, pool) in payments {
        let (account, paid, pool) = (order.account, Money(paid), Money(pool));
        let settled = PositionSettled {
            account,
            instrument: ID,
            size,
            price: Price(20),
            paid,
            realized: Money(0),
            pool,
        };
        add_event(&mut run, |to, metadata| wire::event::write(to, metadata, &settled), &none);
    }
    let pool = Money(payments.last().map_or(100, |(.., pool)| *pool));
    let changed = ContractChanged { instrument: ID, contract, pool, act: OperatorAction::default() };
    add_event(&mut run, |to, metadata| wire::event::write(to, metadata, &changed), &none);
    run
}

#[test]
fn a_settlement_that_pays_each_position_once_and_empties_the_pool_is_sound() {
    settled_with(&[(5, 100, 0)]).is_clean();
}

#[test]
fn a_missing_repeated_or_wrong_payment_is_found() {
    for (payments, words) in [
        (&[][..], "settled with 1 positions and a pool of 100"),
        (&[(5, 99, 1)], "settled with 0 positions and a pool of 1"),
        (&[(5, 99, 0)], "its pool should hold 1, and holds 0"),
        (&[(5, 50, 50), (5, 50, 0)], "is paid for 5, and held 0"),
    ] {
        settled_with(payments).assert_broken(&[EventsSound], &[words]);
    }
}
